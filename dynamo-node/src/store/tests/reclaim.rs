//! A few tombstones cause a compaction only if they cover much space.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use dynamo_core::record::row::Row;
use dynamo_core::store::{OpKind, StoreOp};

use super::faults::corrupt_blocks::keys;
use super::script::Script;
use super::sweeping::{fill, op};
use super::{await_condition, fresh_dir, open, unlimited};
use crate::store::engine::contents::TableContents;
use crate::store::format::layout::Space;

const LARGE: u32 = 1_500;

#[test]
fn an_idle_store_reclaims_a_tenth_of_its_bytes_under_few_tombstones() {
    let dir = fresh_dir();
    let mut script = Script::new(1);
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let state = Arc::clone(&fixture.store.state);
    let large = keys(0, LARGE);
    let mut merge = |row: &Row| op(row, OpKind::Merge { record: script.foreign(row), purge_epoch: 0 });
    keys(LARGE, 2 * LARGE).iter().for_each(|row| _ = fixture.submit(StoreOp::Row(merge(row))));
    fill(&mut fixture, &large);
    assert!(state.engine.seal_memtables().unwrap());
    await_condition("a flush", || state.engine.flush_progress().0 == 0);
    // Otherwise any deletion would rewrite the store.
    let estimate = TableContents::default().value_bytes(&state.engine);
    let live = fixture.store.status().stored_bytes;
    assert!(estimate.abs_diff(live) < live / 50, "{estimate} for {live} bytes");

    let before = state.engine.table_bytes(Space::Objects);
    large.iter().step_by(10).for_each(|row| _ = fixture.run_durably(op(row, OpKind::Drop)));
    await_condition("the space is free", || state.engine.table_bytes(Space::Objects) < before * 92 / 100);
}

#[test]
fn a_restart_rewrites_tables_only_after_many_deletes() {
    let dir = fresh_dir();
    let rows = keys(0, 90);
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    for rows in rows.chunks(30) {
        fill(&mut fixture, rows);
        fixture.flush();
    }
    assert_eq!(fixture.store.state.engine.level0_tables(Space::Objects), 2, "one more starts a compaction");
    let before = fixture.store.state.engine.tables(Space::Objects);
    fixture.run_durably(op(&rows[0], OpKind::Drop));
    fixture.store.close();

    let mut fixture = open(dir.path(), unlimited()).unwrap();
    await_condition("no flush is pending", || {
        let state = &fixture.store.state;
        !state.wants_seal.load(Relaxed) && state.engine.is_flushed(Space::Objects)
    });
    assert_eq!(fixture.store.state.engine.tables(Space::Objects), before);
    let bytes = fixture.store.state.engine.table_bytes(Space::Objects);
    rows[1..20].iter().for_each(|row| _ = fixture.run_durably(op(row, OpKind::Drop)));
    fixture.store.close();

    let fixture = open(dir.path(), unlimited()).unwrap();
    await_condition("the space is free", || {
        fixture.store.state.engine.table_bytes(Space::Objects) < bytes * 9 / 10
    });
}
