//! Disk reads that finish late, and in any order.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, RwLock};
use std::time::Duration;

use dynamo_core::row::Row;
use dynamo_core::store::{Found, OpKind, Outcome, StoreOp, StoreQuery, Sweep, answer};

use super::against_model::query;
use super::corrupt_blocks::keys;
use super::script::Script;
use super::sweeping::op;
use super::{Fixture, arc_of, await_condition, fresh_dir, open, unlimited};
use crate::store::StoreConfig;
use crate::store::state::SlowDisk;

/// Flushes first, since a store without tables scans in its shards.
fn slow_down(fixture: &Fixture, disk: SlowDisk) {
    let state = &fixture.store.state;
    assert!(state.engine.seal_memtables().unwrap());
    await_condition("a flush", || state.engine.has_tables());
    assert!(state.slow_disk.set(disk).is_ok());
}

fn held(row: &Row) -> StoreQuery {
    StoreQuery::Held { row: row.clone(), partition: arc_of(row).0 }
}

/// Only the record of a point read is ordered: its epoch and leaf may reflect later writes of other rows.
fn comparable(outcome: Outcome) -> Outcome {
    match outcome {
        Outcome::Query(Found::Held { record, .. }) => {
            Outcome::Query(Found::Held { record, hash: None, leaf: None, purge_epoch: 0 })
        }
        other => other,
    }
}

#[test]
fn the_store_matches_the_model_when_reads_finish_in_any_order() {
    for (seed, lanes) in [(11, 1), (12, 1), (13, 8)] {
        let (dir, mut script) = (fresh_dir(), Script::new(seed));
        let mut fixture = open(dir.path(), StoreConfig { lanes, ..unlimited() }).unwrap();
        let (lookups, reads) = (AtomicU64::new(0), AtomicU64::new(0));
        let is_cold = Box::new(move |_: &Row| lookups.fetch_add(1, Relaxed).is_multiple_of(3));
        let wait =
            Box::new(move || std::thread::sleep(Duration::from_millis(reads.fetch_add(3, Relaxed) % 5)));
        slow_down(&fixture, SlowDisk { is_cold, wait });
        for _ in 0..25 {
            let mut expected = Vec::new();
            for _ in 0..20 {
                let (write, read) = (script.any_op(), held(&script.row()));
                let outcome = script.model.run(write.clone());
                expected.push((fixture.submit(write), outcome));
                let found = answer(&read, &script.model.store).unwrap();
                expected.push((fixture.submit(StoreOp::Query(read)), Ok(Some(Outcome::Query(found)))));
            }
            // A scan is ordered only after the writes of its own shard.
            let scan = query(&mut script);
            if lanes == 1 && !matches!(scan, StoreQuery::Held { .. } | StoreQuery::HeldUnless { .. }) {
                assert_eq!(
                    fixture.ask(scan.clone()).ok(),
                    answer(&scan, &script.model.store).ok(),
                    "{scan:?}"
                );
            }
            for (ticket, outcome) in expected {
                match outcome.transpose() {
                    Some(outcome) => {
                        assert_eq!(fixture.outcome(ticket).map(comparable), outcome.map(comparable));
                    }
                    None => _ = fixture.synced(ticket),
                }
            }
        }
        // Closing finishes the tasks that still wait for their reads.
        for _ in 0..20 {
            let write = script.any_op();
            _ = script.model.run(write.clone());
            fixture.submit(write);
        }
        fixture.store.close();
        let fixture = open(dir.path(), unlimited()).unwrap();
        assert_eq!(fixture.rows(), script.model.rows(), "seed {seed}");
        fixture.check_derived();
    }
}

#[test]
fn stalled_reads_overlap_and_hold_up_only_what_depends_on_them() {
    let (dir, mut script) = (fresh_dir(), Script::new(1));
    let mut fixture = open(dir.path(), StoreConfig { lanes: 1, ..unlimited() }).unwrap();
    let mut merge = |row: &Row| op(row, OpKind::Merge { record: script.foreign(row), purge_epoch: 0 });
    let (cold, warm): (Vec<Row>, Vec<Row>) =
        keys(0, 48).into_iter().partition(|row| row.token().eighth() < 4);
    let (partition, arc) = arc_of(&warm[0]);
    fixture.run_durably(merge(&warm[0]));

    let (gate, started) = (Arc::new(RwLock::new(())), Arc::new(AtomicU64::new(0)));
    let (stall, disk) = (gate.write().unwrap(), (Arc::clone(&gate), Arc::clone(&started)));
    let wait = Box::new(move || {
        disk.1.fetch_add(1, Relaxed);
        drop(disk.0.read());
    });
    slow_down(&fixture, SlowDisk { is_cold: Box::new(|row| row.token().eighth() < 4), wait });
    let scan = fixture.submit(StoreOp::Query(StoreQuery::Hashes { arc, after: None, limit: 100 }));
    let writes: Vec<_> = cold.iter().map(|row| fixture.submit(StoreOp::Lane(merge(row)))).collect();
    await_condition("all reads are in flight", || started.load(Relaxed) == 1 + cold.len() as u64);
    for row in &warm {
        fixture.run_durably(merge(row));
        assert!(matches!(fixture.ask(held(row)), Ok(Found::Held { record: Some(_), .. })));
    }
    fixture.submit(StoreOp::Lane(op(&warm[0], OpKind::Drop)));
    fixture.submit(StoreOp::Sweep(Sweep { partition, arc, after: None, rows_max: 100 }));
    fixture.run_durably(merge(warm.iter().find(|row| arc_of(row).0 != partition).unwrap()));
    assert!(fixture.applied.is_empty(), "{:?}", fixture.applied);

    drop(stall);
    writes.into_iter().for_each(|ticket| _ = fixture.synced(ticket));
    let Ok(Outcome::Query(Found::Hashes { rows, .. })) = fixture.outcome(scan) else {
        panic!("the scan failed")
    };
    assert!(rows.iter().any(|(row, _)| *row == warm[0]), "a removal overtook the scan");
}
