//! Persisted leaves and sizes, also after the log wraps around.

use dynamo_types::level::Durability;

use super::script::Script;
use super::sweeping::fill;
use super::{Fixture, fresh_dir, open, row, unlimited};
use crate::store::RangeSize;
use crate::store::engine::{Engine, Rows};
use crate::store::format::layout::{self, Space};
use crate::store::index::leaf_log::LeafLog;
use crate::store::index::recount;

/// How many entries the leaf log has.
pub(super) fn entries(fixture: &Fixture) -> u64 {
    recount::count_kind(&fixture.store.state.engine, layout::LEAF_LOG).unwrap()
}

fn write(fixture: &mut Fixture, numbers: std::ops::Range<u32>) {
    fill(fixture, &numbers.map(|number| row(&format!("key {number}"))).collect::<Vec<_>>());
}

#[test]
fn wrapping_around_loses_no_leaf() {
    let dir = fresh_dir();
    let engine = Engine::open(dir.path(), &unlimited()).unwrap();
    let mut leaf_log = LeafLog::default();
    let mut script = Script::new(1);
    for batch in 0..10_000 {
        let count = if script.one_in(5) { 200 } else { 1 };
        // Few enough leaves that some change repeatedly, and some return to zero.
        let leaf = |_| (u32::try_from(script.draw() % 20_000).unwrap() * 13, u128::from(script.draw() % 4));
        let leaves: Vec<_> = (0..count).map(leaf).collect();
        let range = u8::try_from(script.draw() % if batch < 2_000 { 256 } else { 3 }).unwrap();
        let sizes = [(range, RangeSize { records: batch, bytes: 1 })];
        let is_repair = batch < 100 || script.one_in(50);
        let rows =
            if is_repair { leaf_log.correct(&leaves, &sizes) } else { leaf_log.change(&leaves, &sizes) };
        engine.commit(rows, Durability::Buffered).unwrap();
        if batch % 2_500 == 1_000 {
            let read = LeafLog::read(&engine).unwrap();
            assert!(read.leaves() == leaf_log.leaves() && read.sizes() == leaf_log.sizes(), "batch {batch}");
            leaf_log = read;
        }
    }
    assert!((4_097..=4_160).contains(&recount::count_kind(&engine, layout::LEAF_LOG).unwrap()));
}

#[test]
fn a_lone_write_logs_little_more_than_its_leaf() {
    let mut leaf_log = LeafLog::default();
    let rows = (0..1_000).flat_map(|leaf| leaf_log.change(&[(leaf, 1)], &[(0, RangeSize::default())]));
    assert!(rows.map(|(_, value)| value.unwrap().len()).sum::<usize>() < 150 * 1_000);
}

#[test]
fn a_leaf_log_with_a_gap_is_rebuilt() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    (0..5).for_each(|number| write(&mut fixture, number..number + 1));
    let second = ((Space::Index, layout::leaf_log_key(4_097).into()), None);
    fixture.store.state.commit_synced(Rows::from([second])).unwrap();
    fixture.store.close();
    open(dir.path(), unlimited()).unwrap().check_derived();
}
