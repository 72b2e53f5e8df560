//! The space of a few large values returns, although they leave few tombstones.

use std::sync::Arc;

use dynamo_core::row::Row;
use dynamo_core::store::{OpKind, StoreOp};

use super::corrupt_blocks::keys;
use super::script::Script;
use super::sweeping::{fill, op};
use super::{await_condition, fresh_dir, open, unlimited};
use crate::store::engine::contents::TableContents;
use crate::store::format::layout::Space;

const LARGE: u32 = 1_500;

#[test]
fn an_idle_store_reclaims_a_tenth_of_its_bytes_under_few_tombstones() {
    let (dir, mut script) = (fresh_dir(), Script::new(1));
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let (state, large) = (Arc::clone(&fixture.store.state), keys(0, LARGE));
    let mut merge = |row: &Row| op(row, OpKind::Merge { record: script.foreign(row), purge_epoch: 0 });
    keys(LARGE, 2 * LARGE).iter().for_each(|row| _ = fixture.submit(StoreOp::Lane(merge(row))));
    fill(&mut fixture, &large);
    assert!(state.engine.seal_memtables().unwrap());
    await_condition("a flush", || state.engine.flush_progress().0 == 0);
    // Otherwise any deletion would rewrite the store.
    let (estimate, live) =
        (TableContents::default().value_bytes(&state.engine), fixture.store.status().stored_bytes);
    assert!(estimate.abs_diff(live) < live / 50, "{estimate} for {live} bytes");

    let before = state.engine.table_bytes(Space::Objects);
    large.iter().step_by(10).for_each(|row| _ = fixture.run_durably(op(row, OpKind::Drop)));
    await_condition("the space is free", || state.engine.table_bytes(Space::Objects) < before * 92 / 100);
}
