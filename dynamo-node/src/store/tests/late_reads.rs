//! Disk reads that finish late, and in any order.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::Receiver;
use std::sync::{Arc, RwLock};
use std::time::Duration;

use dynamo_core::record::row::Row;
use dynamo_core::store::{
    Found, OpKind, Outcome, Quarantine, Raise, StoreFailure, StoreOp, StoreQuery, Sweep, Ticket, answer,
};
use dynamo_types::token::PartitionId;

use super::against_model::query;
use super::faults::corrupt_blocks::keys;
use super::model::Model;
use super::script::Script;
use super::sweeping::op;
use super::{Fixture, WAIT_MAX, arc_of, await_condition, fresh_dir, open, unlimited};
use crate::store::format::layout::Space;
use crate::store::state::SlowDisk;
use crate::store::{Completion, StoreConfig};

/// Flushes first, since a store without tables scans in its shards.
fn slow_down(fixture: &Fixture, disk: SlowDisk) {
    let state = &fixture.store.state;
    assert!(state.engine.seal_memtables().unwrap());
    await_condition("a flush", || state.engine.has_tables());
    assert!(state.slow_disk.set(disk).is_ok());
}

/// Every third row is cold, and reads take different times.
pub(super) fn erratic_disk() -> SlowDisk {
    let lookups = AtomicU64::new(0);
    let reads = AtomicU64::new(0);
    SlowDisk {
        is_cold: Box::new(move |_| lookups.fetch_add(1, Relaxed).is_multiple_of(3)),
        wait: Box::new(move || std::thread::sleep(Duration::from_millis(reads.fetch_add(3, Relaxed) % 5))),
    }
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

/// Submits writes and reads that know only the earlier batches.
fn submit_batch(fixture: &mut Fixture, script: &mut Script) -> BTreeMap<Ticket, StoreOp> {
    let ops = (0..20).flat_map(|_| [script.any_op(), StoreOp::Query(held(&script.row()))]);
    ops.map(|op| (fixture.submit(op.clone()), op)).collect()
}

/// An operation's partition, and its row if it uses only one.
fn place(op: &StoreOp) -> (PartitionId, Option<&Row>) {
    match op {
        StoreOp::Row(op) => (op.partition, Some(&op.row)),
        StoreOp::Query(StoreQuery::Held { row, partition }) => (*partition, Some(row)),
        StoreOp::DeleteQuarantined { row } => (arc_of(row).0, None),
        StoreOp::Sweep(Sweep { partition, .. })
        | StoreOp::Raise(Raise { partition, .. })
        | StoreOp::Quarantine(Quarantine { partition, .. })
        | StoreOp::RepairLeaf { partition, .. } => (*partition, None),
        other => panic!("{other:?} is not in the script"),
    }
}

type Reported = Result<Option<Outcome>, StoreFailure>;

/// Waits for a batch, and returns its results in the order in which they were applied.
fn results(batch: &BTreeMap<Ticket, StoreOp>, completions: &Receiver<Completion>) -> Vec<(Ticket, Reported)> {
    let is_silent = |ticket: &Ticket| matches!(batch.get(ticket), Some(StoreOp::DeleteQuarantined { .. }));
    let mut results = Vec::new();
    let mut silent = BTreeSet::new();
    while results.len() + silent.len() < batch.len() {
        match completions.recv_timeout(WAIT_MAX).unwrap() {
            Completion::Applied(ticket, outcome) => results.push((ticket, Ok(Some(comparable(outcome))))),
            Completion::Failed(ticket, failure) => results.push((ticket, Err(failure))),
            Completion::Synced(ticket, _) => silent.extend(Some(ticket).filter(is_silent)),
            other => panic!("{other:?}"),
        }
    }
    // A scan must see the whole batch, but its thread may report before the shard does.
    results.sort_by_key(|(ticket, _)| is_scan(&batch[ticket]));
    // These report only their sync. They must take effect before anything later in their partition.
    for ticket in silent {
        let partition = place(&batch[&ticket]).0;
        let is_later = |other: &Ticket| {
            *other > ticket && (is_scan(&batch[other]) || place(&batch[other]).0 == partition)
        };
        let position = results.iter().position(|(other, _)| is_later(other)).unwrap_or(results.len());
        results.insert(position, (ticket, Ok(None)));
    }
    results
}

fn is_scan(op: &StoreOp) -> bool {
    matches!(op, StoreOp::Query(query) if !matches!(query, StoreQuery::Held { .. } | StoreQuery::HeldUnless { .. }))
}

/// Runs a batch on the model in the store's order, and checks both the results and that order. Returns how often a write passed
/// another of its partition.
fn replay(batch: &BTreeMap<Ticket, StoreOp>, completions: &Receiver<Completion>, model: &mut Model) -> usize {
    let is_read = |op: &StoreOp| matches!(op, StoreOp::Query(_));
    let mut done = BTreeMap::new();
    let mut passes = 0;
    for (ticket, result) in results(batch, completions) {
        let op = &batch[&ticket];
        let epochs = model.store.epochs.clone();
        let expected = match op {
            StoreOp::Query(query) => Ok(Some(Outcome::Query(answer(query, &model.store).unwrap()))),
            write => model.run(write.clone()),
        };
        assert_eq!(result, expected.map(|outcome| outcome.map(comparable)), "{op:?}");
        if is_scan(op) {
            continue;
        }
        let (partition, row) = place(op);
        let is_local = row.is_some() && epochs == model.store.epochs;
        for (later, &is_later_local) in done.range(ticket..) {
            let later = &batch[later];
            if place(later).0 == partition {
                let is_removal = matches!(later, StoreOp::Sweep(_) | StoreOp::Quarantine(_));
                let may_pass = if is_read(op) { !is_removal } else { is_local && is_later_local };
                assert!(may_pass && place(later).1 != row, "{later:?} passed {op:?}");
                passes += usize::from(!is_read(op) && !is_read(later));
            }
        }
        done.insert(ticket, is_local);
    }
    passes
}

#[test]
fn the_store_matches_the_model_when_reads_finish_in_any_order() {
    let mut passes = 0;
    for (seed, lanes) in [(11, 1), (12, 1), (13, 8)] {
        let dir = fresh_dir();
        let mut script = Script::new(seed);
        let mut fixture = open(dir.path(), StoreConfig { lanes, ..unlimited() }).unwrap();
        slow_down(&fixture, erratic_disk());
        for _ in 0..25 {
            let mut batch = submit_batch(&mut fixture, &mut script);
            // A scan is ordered only after the writes of its own shard.
            let scan = StoreOp::Query(query(&mut script));
            if lanes == 1 && is_scan(&scan) {
                batch.insert(fixture.submit(scan.clone()), scan);
            }
            passes += replay(&batch, &fixture.completions, &mut script.model);
        }
        // Closing finishes the tasks that still wait for their reads.
        let batch = submit_batch(&mut fixture, &mut script);
        fixture.store.close();
        replay(&batch, &fixture.completions, &mut script.model);
        let fixture = open(dir.path(), unlimited()).unwrap();
        assert_eq!(fixture.rows(), script.model.rows(), "seed {seed}");
        fixture.check_derived();
    }
    assert!(passes > 0, "no write passed another");
}

#[test]
fn a_write_passes_a_stalled_one_unless_a_barrier_or_an_epoch_is_between() {
    let dir = fresh_dir();
    let mut script = Script::new(1);
    let mut fixture = open(dir.path(), StoreConfig { lanes: 1, ..unlimited() }).unwrap();
    let mut merge =
        |row: &Row, purge_epoch| op(row, OpKind::Merge { record: script.foreign(row), purge_epoch });
    let [first, second, other] = [0, 1, 2].map(|eighth| -> Vec<Row> {
        keys(0, 100).into_iter().filter(|row| row.token().eighth() == eighth).collect()
    });
    let gate = Arc::new(RwLock::new(()));
    let cold = [first[0].clone(), second[0].clone()];
    let stall = gate.write().unwrap();
    let disk = Arc::clone(&gate);
    // Without tables, raising an epoch needs no read of its own.
    let disk = SlowDisk {
        is_cold: Box::new(move |row| cold.contains(row)),
        wait: Box::new(move || drop(disk.read())),
    };
    assert!(fixture.store.state.slow_disk.set(disk).is_ok());

    let (partition, arc) = arc_of(&first[0]);
    let fences = [StoreOp::Barrier { partition, first: arc.first }, StoreOp::Row(merge(&second[1], 1))];
    let mut waiting = Vec::new();
    for ((rows, fence), epoch) in [first, second].iter().zip(fences).zip(0..) {
        waiting.push(fixture.submit(StoreOp::Row(merge(&rows[0], 0))));
        fixture.run_durably(merge(&rows[1], 0));
        waiting.extend([fence, StoreOp::Row(merge(&rows[2], epoch))].map(|op| fixture.submit(op)));
    }
    fixture.run_durably(merge(&other[0], 0));
    assert!(fixture.applied.is_empty() && fixture.synced.is_empty(), "{:?}", fixture.applied);

    drop(stall);
    waiting.into_iter().for_each(|ticket| _ = fixture.synced(ticket));
}

#[test]
fn a_read_that_ends_after_a_write_does_not_cache_the_old_version() {
    let dir = fresh_dir();
    let mut script = Script::new(1);
    let row = super::row("key");
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let state = Arc::clone(&fixture.store.state);
    let mut merge = || OpKind::Merge { record: script.foreign(&row), purge_epoch: 0 };
    let settle = || await_condition("the commit", || state.pending_object(&row).is_none());
    fixture.run_durably(op(&row, merge()));
    settle();
    for kind in [merge(), OpKind::Drop] {
        state.evict_cached(&row);
        let mut written = None;
        let old = state.load_object(&row, true, |key| {
            let old = state.engine.get(Space::Objects, key).unwrap();
            written = fixture.run_durably(op(&row, kind)).record;
            Ok(old)
        });
        assert_ne!(old.unwrap().map(|object| object.record), written);
        settle();
        assert_eq!(state.read_object(&row, false).unwrap().map(|object| object.record), written);
    }
}

#[test]
fn stalled_reads_overlap_and_hold_up_only_what_depends_on_them() {
    let dir = fresh_dir();
    let mut script = Script::new(1);
    let mut fixture = open(dir.path(), StoreConfig { lanes: 1, ..unlimited() }).unwrap();
    let mut merge = |row: &Row| op(row, OpKind::Merge { record: script.foreign(row), purge_epoch: 0 });
    let (cold, warm): (Vec<Row>, Vec<Row>) =
        keys(0, 48).into_iter().partition(|row| row.token().eighth() < 4);
    let (partition, arc) = arc_of(&warm[0]);
    fixture.run_durably(merge(&warm[0]));

    let gate = Arc::new(RwLock::new(()));
    let started = Arc::new(AtomicU64::new(0));
    let stall = gate.write().unwrap();
    let disk_gate = Arc::clone(&gate);
    let disk_started = Arc::clone(&started);
    let wait = Box::new(move || {
        disk_started.fetch_add(1, Relaxed);
        drop(disk_gate.read());
    });
    slow_down(&fixture, SlowDisk { is_cold: Box::new(|row| row.token().eighth() < 4), wait });
    let scan = fixture.submit(StoreOp::Query(StoreQuery::Hashes { arc, after: None, limit: 100 }));
    let writes: Vec<_> = cold.iter().map(|row| fixture.submit(StoreOp::Row(merge(row)))).collect();
    await_condition("all reads are in flight", || started.load(Relaxed) == 1 + cold.len() as u64);
    for row in &warm {
        fixture.run_durably(merge(row));
        assert!(matches!(fixture.ask(held(row)), Ok(Found::Held { record: Some(_), .. })));
    }
    fixture.submit(StoreOp::Row(op(&warm[0], OpKind::Drop)));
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
