//! Bucket usage equals a scan, whatever happened to the store.

use std::fs;

use dynamo_core::store::OpKind;
use dynamo_types::wire::usage::{PartitionUsage, Usage};

use super::model::partitions;
use super::script::Script;
use super::sweeping::op;
use super::{Fixture, await_condition, fresh_dir, open, row, unlimited};
use crate::store::index::usage::{ByBucket, Recount, ShardUsage, adjust, usage_of};

impl Fixture {
    pub(super) fn usage(&self) -> PartitionUsage {
        self.store.state.sum_usage(partitions(), &partitions().iter().collect::<Vec<_>>())
    }

    pub(super) fn check_usage(&self) {
        await_condition("the recount", || !self.store.state.recount_usage() && !self.usage().is_estimate);
        let mut scanned = ByBucket::new();
        for (row, record) in self.rows().objects {
            adjust(&mut scanned, row.bucket(), Usage::default(), usage_of(&row, &record));
        }
        assert_eq!(self.usage().buckets, scanned);
    }

    /// Checks the usage at a time when every TTL has passed. Returns how many keys that leaves out.
    fn check_unexpired(&self) -> usize {
        let objects = self.rows().objects;
        let all = partitions().iter().collect::<Vec<_>>();
        let buckets = objects.keys().map(dynamo_core::record::row::Row::bucket).collect();
        let sum = || self.store.state.sum_unexpired(partitions(), &all, &buckets, u64::MAX / 2).buckets;
        let lasting = objects.values().filter(|record| record.valued_until().is_none()).count();
        await_condition("the deadlines", || {
            sum().values().map(|usage| usage.keys).sum::<u64>() == lasting as u64
        });
        objects.values().filter(|record| record.has_value()).count() - lasting
    }
}

#[test]
fn counters_follow_every_operation_and_recover_from_a_stale_corrupt_or_missing_file() {
    let dir = fresh_dir();
    let mut script = Script::new(5);
    let file = dir.path().join("USAGE");
    let mut run = |expects_recount: bool| {
        let mut fixture = open(dir.path(), unlimited()).unwrap();
        assert!(expects_recount || !fixture.usage().is_estimate);
        for step in 0..200 {
            let op = script.any_op();
            _ = script.model.run(op.clone());
            _ = fixture.run_any(op);
            if step % 20 == 19 {
                fixture.check_usage();
            }
        }
        assert!(!fixture.usage().buckets.is_empty());
    };
    run(false);
    let stale = fs::read(&file).unwrap();
    run(false);
    for contents in [&stale, &stale[1..]] {
        fs::write(&file, contents).unwrap();
        run(true);
    }
    fs::remove_file(&file).unwrap();
    run(true);
}

#[test]
fn counters_are_exact_after_a_crash_without_a_recount() {
    let dir = fresh_dir();
    let mut script = Script::new(6);
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let file = dir.path().join("USAGE");
    let mut write = |fixture: &mut Fixture| {
        for _ in 0..150 {
            let row = script.row();
            let merge = OpKind::Merge { record: script.foreign(&row), purge_epoch: 0 };
            fixture.run_durably(op(&row, if script.one_in(4) { OpKind::Drop } else { merge }));
        }
        fixture.check_usage();
    };
    write(&mut fixture);
    fixture.store.state.save_usage();
    let stale = fs::read(&file).unwrap();
    let before = fixture.usage();
    write(&mut fixture);
    let after = fixture.usage();
    assert_ne!(before, after);

    // The memtable holds what a restart would replay. Without its thread, the store cannot recount.
    fixture.store.usage.stop();
    fs::write(&file, &stale).unwrap();
    fixture.store.state.load_usage();
    assert_eq!(fixture.usage(), after);
}

#[tokio::test]
async fn the_first_query_includes_earlier_writes_without_a_file_and_with_a_stale_one() {
    let dir = fresh_dir();
    let mut script = Script::new(5);
    let check = async |fixture: &Fixture| {
        let first =
            fixture.store.usage().sum(partitions(), partitions().iter().collect(), [].into()).await.unwrap();
        fixture.check_usage();
        assert!(!first.buckets.is_empty());
        assert_eq!(first, fixture.usage());
    };
    let mut saved = Vec::new();
    for _ in 0..2 {
        let mut fixture = open(dir.path(), unlimited()).unwrap();
        for _ in 0..200 {
            let op = script.any_op();
            _ = script.model.run(op.clone());
            _ = fixture.run_any(op);
        }
        check(&fixture).await;
        drop(fixture);
        saved.push(fs::read(dir.path().join("USAGE")).unwrap());
    }
    fs::write(dir.path().join("USAGE"), &saved[0]).unwrap();
    check(&open(dir.path(), unlimited()).unwrap()).await;
}

#[test]
fn a_recount_takes_only_the_writes_that_its_scan_has_passed() {
    let partition = partitions().of(row("0").token());
    let mut rows: Vec<_> = (0..500).map(|number| row(&number.to_string())).collect();
    rows.retain(|row| partitions().of(row.token()) == partition);
    rows.sort();
    let mut usage = ShardUsage { partitions: Some(partitions()), ..ShardUsage::default() };
    usage.recounts.insert(partition, Recount { cursor: Some(rows[1].clone()), ..Recount::default() });
    for row in &rows[..3] {
        usage.replace(row, Some(Usage::default()), Usage::new(1, 5, 0));
    }
    assert_eq!(usage.recounts[&partition].counts[&rows[0].bucket()], Usage::new(2, 10, 0));
    usage.replace(&rows[0], None, Usage::default());
    assert_eq!(usage.recounts[&partition].cursor, None, "an unreadable record restarts it");
}

#[test]
fn expired_values_are_left_out_after_any_operation_and_after_a_restart() {
    let dir = fresh_dir();
    let mut script = Script::new(7);
    let mut expired = 0;
    for _ in 0..2 {
        let mut fixture = open(dir.path(), unlimited()).unwrap();
        for step in 0..300 {
            let op = script.any_op();
            _ = script.model.run(op.clone());
            _ = fixture.run_any(op);
            expired += if step % 50 == 0 { fixture.check_unexpired() } else { 0 };
        }
    }
    assert!(expired > 0);
}
