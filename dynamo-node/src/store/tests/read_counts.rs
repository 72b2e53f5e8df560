//! How often operations read their rows, and on which threads.

use std::sync::Arc;
use std::sync::mpsc::channel;

use dynamo_core::record::row::Row;
use dynamo_core::store::{Found, HintBody, OpKind, Raise, StoreOp, StoreQuery, Sweep, Ticket};
use dynamo_types::id::NodeId;

use super::faults::corrupt_blocks::keys;
use super::model::partitions;
use super::script::Script;
use super::sweeping::{fill, op};
use super::{
    CLUSTER, Fixture, NODE, WAIT_MAX, arc_of, await_condition, fresh_dir, one_by_one, open, unlimited,
};
use crate::store::engine::inspect::bytes_read_by_thread;
use crate::store::format::layout::{self, Space};
use crate::store::{Completion, Store};

const OWNER: NodeId = NodeId(7);

/// Writes tables with an object and a mark for each row.
fn store_marked(fixture: &mut Fixture, rows: &[Row]) {
    for row in rows {
        let mark = OpKind::StoreHint { owner: OWNER, body: HintBody::Mark, purge_epoch: 0 };
        fixture.submit(StoreOp::Row(op(row, mark)));
    }
    fill(fixture, rows);
    fixture.flush();
}

#[test]
fn a_handoff_loads_each_object_once() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let state = Arc::clone(&fixture.store.state);
    state.assume_cold(false);
    store_marked(&mut fixture, &keys(0, 50));
    let lookups = || [Space::Objects, Space::Hints].map(|space| state.engine.lookups.take(space));
    lookups();

    let page = StoreQuery::Hints { owner: OWNER, after: None, limit: 100, partitions: partitions() };
    let Ok(Found::Hints(hints)) = fixture.ask(page) else { panic!("the scan failed") };
    for (row, record, _) in hints {
        let delete = OpKind::DeleteHint { owner: OWNER, hash: record.unwrap().hash() };
        assert!(fixture.run(op(&row, delete)).1.unwrap().forgot);
    }
    assert_eq!(lookups(), [50, 100], "a hint is read to send it and to delete it");
    assert_eq!(state.counters.hint_bytes(), 0);
}

/// A second lookup would make the block cache keep the value's block in place of an index block.
#[test]
fn a_cold_read_looks_its_object_up_once() {
    let dir = fresh_dir();
    let rows = keys(0, 20);
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    store_marked(&mut fixture, &rows);
    fixture.store.state.assume_cold(true);
    fixture.store.state.engine.lookups.take(Space::Objects);
    for row in rows {
        let found = fixture.ask(StoreQuery::Held { partition: arc_of(&row).0, row });
        assert!(matches!(found, Ok(Found::Held { record: Some(_), .. })));
    }
    assert_eq!(fixture.store.state.engine.lookups.take(Space::Objects), 20);
}

#[test]
fn an_overwrite_in_memory_looks_its_object_up_once() {
    let dir = fresh_dir();
    let rows = keys(0, 20);
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let state = Arc::clone(&fixture.store.state);
    fill(&mut fixture, &rows);
    fixture.flush();
    for row in &rows {
        await_condition("the commit", || state.pending_object(row).is_none());
        state.engine.prefetch(Space::Objects, &layout::lookup_key(row)).unwrap();
    }
    state.engine.lookups.take(Space::Objects);
    fill(&mut fixture, &rows);
    assert_eq!(state.engine.lookups.take(Space::Objects), 20);
}

#[test]
fn shards_read_no_file_to_raise_an_epoch_or_to_sweep() {
    let dir = fresh_dir();
    let rows = keys(0, 100);
    store_marked(&mut open(dir.path(), unlimited()).unwrap(), &rows);
    let row = rows.iter().max().unwrap();
    let (partition, arc) = arc_of(row);
    let ops = [
        StoreOp::Row(op(row, OpKind::Merge { record: Script::new(1).foreign(row), purge_epoch: 1 })),
        StoreOp::Raise(Raise { partition, arc, to: 2, is_owner: true, skips_epochs: false }),
        StoreOp::Sweep(Sweep { partition, arc, after: None, rows_max: 100 }),
    ];
    let bytes = ops.map(|op| {
        let (sender, bytes) = channel();
        // This runs on the thread that applied the operation.
        let complete = one_by_one(move |completion| {
            if matches!(completion, Completion::Applied(..)) {
                sender.send(bytes_read_by_thread()).unwrap();
            }
        });
        let store = Store::open(dir.path(), CLUSTER, NODE, unlimited(), complete).unwrap().store;
        store.state.assume_cold(true);
        // Startup has cached the hints, but not this new table of them.
        store.state.engine.compact_all(Space::Hints).unwrap();
        store.submit([(Ticket(1), op)]);
        bytes.recv_timeout(WAIT_MAX).unwrap()
    });
    // The C library may read a few bytes of kernel settings.
    assert!(bytes.iter().all(|&bytes| bytes < 64), "{bytes:?}");
}
