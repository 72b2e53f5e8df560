//! Leaves and sizes on the disk, in both formats, and when entries have gone round all their places.

use fjall::PersistMode;
use shared::wire::Protocol;

use super::script::Script;
use super::sweeping::fill;
use super::{Fixture, fresh_dir, open, open_in, roomy, row};
use crate::store::engine::{Engine, Rows};
use crate::store::layout::{self, Space};
use crate::store::ledger::Ledger;
use crate::store::{RangeSize, survey};

/// How many entries the ledger has.
pub(super) fn entries(fixture: &Fixture) -> u64 {
    survey::count_kind(&fixture.store.inner.engine, layout::LEDGER).unwrap()
}

fn write(fixture: &mut Fixture, numbers: std::ops::Range<u32>) {
    fill(fixture, &numbers.map(|number| row(&format!("key {number}"))).collect::<Vec<_>>());
}

#[test]
fn the_released_format_has_a_row_for_each_leaf_and_the_next_writes_none() {
    let dir = fresh_dir();
    let leaf_rows =
        |fixture: &Fixture| survey::count_kind(&fixture.store.inner.engine, layout::LEAF).unwrap();
    let mut fixture = open_in(Protocol::FIRST, dir.path(), roomy()).unwrap();
    write(&mut fixture, 0..50);
    assert_eq!((leaf_rows(&fixture), entries(&fixture)), (50, 0));
    fixture.store.inner.directory.raise_format(Protocol::numbered(2)).unwrap();
    write(&mut fixture, 40..100);
    assert_eq!(leaf_rows(&fixture), 50);
    fixture.store.close();

    // Entries hold over rows, so they go on whatever `FORMAT` says.
    let format = std::fs::read_to_string(dir.path().join("FORMAT")).unwrap();
    std::fs::write(dir.path().join("FORMAT"), format.replace("store 5", "store 4")).unwrap();
    let mut fixture = open_in(Protocol::FIRST, dir.path(), roomy()).unwrap();
    fixture.check_derived();
    write(&mut fixture, 90..110);
    fixture.check_derived();
    assert_eq!(fixture.store.inner.directory.protocol(), Protocol::numbered(2));
}

#[test]
fn an_entry_that_is_overwritten_takes_nothing_along() {
    let dir = fresh_dir();
    let engine = Engine::open(dir.path(), &roomy()).unwrap();
    let (mut ledger, mut script) = (Ledger::default(), Script::new(1));
    for batch in 0..10_000 {
        ledger.follow(if batch < 100 { Protocol::FIRST } else { Protocol::NEWEST });
        let count = if script.one_in(50) { 200 } else { 1 };
        // Few enough that some change again, and some of them back to zero.
        let leaf = |_| (u32::try_from(script.draw() % 20_000).unwrap() * 13, u128::from(script.draw() % 4));
        let leaves: Vec<_> = (0..count).map(leaf).collect();
        let range = u8::try_from(script.draw() % if batch < 2_000 { 256 } else { 3 }).unwrap();
        let rows = ledger.change(&leaves, &[(range, RangeSize { records: batch, bytes: 1 })]);
        engine.commit(rows, PersistMode::Buffer).unwrap();
        if batch % 2_500 == 1_000 {
            let read = Ledger::read(&engine).unwrap();
            assert!(read.leaves() == ledger.leaves() && read.sizes() == ledger.sizes(), "batch {batch}");
            ledger = read;
        }
    }
    assert_eq!(survey::count_kind(&engine, layout::LEDGER).unwrap(), 4_096);
}

#[test]
fn a_ledger_that_lacks_an_entry_is_made_anew_from_the_objects() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), roomy()).unwrap();
    (0..5).for_each(|number| write(&mut fixture, number..number + 1));
    let second = ((Space::Index, layout::ledger_key(1).into()), None);
    fixture.store.inner.commit_synced(Rows::from([second])).unwrap();
    fixture.store.close();
    open(dir.path(), roomy()).unwrap().check_derived();
}
