//! Bytes of tables that are no longer what was written: it costs the rows of a block, and nothing else.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use dynamo_core::durable::Recovery;
use dynamo_core::row::Row;
use dynamo_core::store::TokenRange;
use dynamo_core::store::{Found, Query, StoreFailure, StoreOp};
use fjall::{AbstractTree, PersistMode, Slice};
use shared::level::Durability;
use shared::token::Token;
use shared::wire::Protocol;

use super::layers::take_damage_out;
use super::ledger::entries;
use super::sweeping::fill;
use super::writing::kept;
use super::{Fixture, arc_of, await_condition, fresh_dir, open, open_in, roomy, row};
use crate::store::StoreConfig;
use crate::store::blocks::{Suspect, look};
use crate::store::engine::{Engine, LEVEL0_TABLES_MAX};
use crate::store::layout::Space;
use crate::store::model::Rows;

const OBJECTS: &str = "1";
const INDEX: &str = "3";

/// Small memtables, so that there are tables soon, and nothing is remembered of what was read.
fn config() -> StoreConfig {
    StoreConfig { memtable_bytes: 256 * 1024, cache_bytes: 0, ..roomy() }
}

fn keys(from: u32, count: u32) -> Vec<Row> {
    (from..from + count).map(|n| row(&format!("key {n}"))).collect()
}

/// The tables of a keyspace, by size, the largest first.
fn tables(dir: &Path, keyspace: &str) -> Vec<PathBuf> {
    let folder = dir.join("db/keyspaces").join(keyspace).join("tables");
    let files = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap());
    let mut files: Vec<_> = files.map(|file| (file.metadata().unwrap().len(), file.path())).collect();
    files.sort();
    files.into_iter().rev().map(|(_, path)| path).collect()
}

/// Writes other bytes over some of a file, at so many hundredths of its length.
fn spoil(path: &Path, hundredth: u64) {
    // The store may run, and have no use for it any more.
    let Ok(file) = File::options().write(true).open(path) else { return };
    let at = file.metadata().unwrap().len() * hundredth / 100;
    file.write_all_at(&[0x5a; 24], at).unwrap();
}

/// A closed store with some hundred keys in tables, and what it holds.
fn filled(dir: &Path) -> Rows {
    filled_in(Protocol::NEWEST, dir)
}

fn filled_in(protocol: Protocol, dir: &Path) -> Rows {
    let mut fixture = open_in(protocol, dir, config()).unwrap();
    let ticket = fixture.submit(StoreOp::Keep(Box::new(kept(1))));
    assert_eq!(fixture.synced(ticket), Durability::Synced);
    fill(&mut fixture, &keys(0, 200));
    let inner = &fixture.store.inner;
    await_condition("everything is in tables", || {
        inner.wants_seal.store(true, std::sync::atomic::Ordering::Relaxed);
        inner.engine.memtable_bytes() == 0
            && Space::ALL.iter().all(|&space| inner.engine.level0_tables(space) < 3)
    });
    let rows = fixture.rows();
    fixture.store.close();
    rows
}

/// Writes rows, each when nothing is damaged any more where it belongs, and waits until whatever is due was merged: the engine's own
/// workers find nothing to merge then.
fn fill_calmly(fixture: &mut Fixture, rows: &[Row]) {
    for row in rows {
        let held =
            |fixture: &mut Fixture| fixture.ask(Query::Held { row: row.clone(), partition: arc_of(row).0 });
        while matches!(held(fixture), Err(StoreFailure::Damaged(_))) {
            fixture.store.inner.mending.await_looks();
        }
    }
    fill(fixture, rows);
    let engine = &fixture.store.inner.engine;
    await_condition("everything is merged", || {
        Space::ALL.iter().all(|&space| engine.due(space, LEVEL0_TABLES_MAX).is_none())
    });
}

/// Whether every block of every table can be read.
fn is_whole(fixture: &Fixture) -> bool {
    let all = Suspect::Keys(Vec::new(), None);
    Space::ALL.iter().all(|&space| look(&fixture.store.inner.engine.tree(space), &all).unwrap().is_none())
}

/// What is missing is little, lies where the store says that it lost something, and nothing else has changed.
fn assert_lost_little(fixture: &Fixture, before: &Rows) {
    let after = fixture.rows();
    let missing: Vec<&Row> = before.objects.keys().filter(|row| !after.objects.contains_key(row)).collect();
    assert!((1..=3).contains(&missing.len()), "a block has one or two of these rows: {missing:?}");
    assert!(missing.iter().all(|row| fixture.lost.iter().any(|arc| arc.contains(row.token()))));
    assert!(after.objects.iter().all(|(row, record)| before.objects[row] == *record));
    fixture.check_derived();
}

fn list(fixture: &mut Fixture, arc: TokenRange) -> Result<Found, StoreFailure> {
    fixture.ask(Query::Hashes { arc, after: None, limit: usize::MAX })
}

const RING: TokenRange = TokenRange { first: Token(0), last: Token(u128::MAX) };

#[test]
fn older_rows_do_not_come_back_from_under_a_damaged_block_and_newer_ones_stay() {
    let dir = fresh_dir();
    let engine = Engine::open(dir.path(), &roomy()).unwrap();
    let key = |number: u8| (Space::Objects, Slice::from([number; 20]));
    let write = |numbers: std::ops::Range<u8>, value: u8| {
        let rows = numbers.map(|number| (key(number), Some(Slice::from(vec![value; 1_000])))).collect();
        engine.commit(rows, PersistMode::Buffer).unwrap();
        assert!(engine.seal_memtables().unwrap());
        await_condition("it is in a table", || engine.flush_progress().0 == 0);
    };
    write(0..100, 1);
    engine.merge_whole(Space::Objects).unwrap();
    write(0..100, 2);
    write(50..51, 3);

    let tree = engine.tree(Space::Objects);
    let damaged = tree.current_version().iter_tables().nth(1).unwrap().path.to_path_buf();
    spoil(&damaged, 50);
    assert_eq!(take_damage_out(&engine).len(), 1);

    let check = || {
        let mut gone = Vec::new();
        for number in 0..100 {
            match engine.space(Space::Objects).get(key(number).1).unwrap() {
                Some(value) => assert_eq!(value[0], if number == 50 { 3 } else { 2 }, "{number}"),
                None => gone.push(number),
            }
        }
        assert!((2..=5).contains(&gone.len()) && gone.iter().any(|gone| gone.abs_diff(50) < 5), "{gone:?}");
    };
    check();
    engine.merge_whole(Space::Objects).unwrap();
    check();
}

/// The filter of a small table takes many keys for its own.
#[test]
fn a_damaged_first_block_takes_no_row_along_that_lies_before_its_table() {
    let dir = fresh_dir();
    let engine = Engine::open(dir.path(), &roomy()).unwrap();
    let key = |number: u16| (Space::Objects, Slice::from(number.to_be_bytes().repeat(10)));
    let write = |numbers: std::ops::Range<u16>, bytes: usize| {
        let rows = numbers.map(|number| (key(number), Some(Slice::from(vec![1; bytes])))).collect();
        engine.commit(rows, PersistMode::Buffer).unwrap();
        assert!(engine.seal_memtables().unwrap());
        await_condition("it is in a table", || engine.flush_progress().0 == 0);
    };
    write(0..1_000, 10);
    engine.merge_whole(Space::Objects).unwrap();
    write(999..1_000, 20_000);

    let tree = engine.tree(Space::Objects);
    spoil(&tree.current_version().iter_tables().next().unwrap().path, 50);
    assert_eq!(take_damage_out(&engine).len(), 1);
    engine.merge_whole(Space::Objects).unwrap();

    let is_gone = |number: &u16| engine.space(Space::Objects).get(key(*number).1).unwrap().is_none();
    assert_eq!((0..1_000).filter(is_gone).collect::<Vec<_>>(), [999]);
}

#[test]
fn a_listing_goes_on_behind_a_block_that_cannot_be_read() {
    let dir = fresh_dir();
    let before = filled(dir.path());
    spoil(&tables(dir.path(), OBJECTS)[0], 50);
    let mut fixture = open(dir.path(), config()).unwrap();
    let Ok(Found::Hashes { rows, .. }) = list(&mut fixture, RING) else { panic!("it ends there") };
    assert!(rows.len() < before.objects.len() && rows.len() + 3 >= before.objects.len(), "{}", rows.len());
    assert_lost_little(&fixture, &before);
    await_condition("the block is gone from the disk", || is_whole(&fixture));
    fixture.store.close();

    let fixture = open(dir.path(), config()).unwrap();
    assert_eq!((fixture.durable.recovery, fixture.durable.kept.clone()), (Recovery::Intact, Some(kept(1))));
    assert_eq!(fixture.rows().objects.len(), rows.len(), "nothing older has come back");
    fixture.check_derived();
}

#[test]
fn a_read_of_a_lost_row_says_that_it_cannot_be_read_and_later_that_it_was_told_as_lost() {
    let dir = fresh_dir();
    let before = filled(dir.path());
    spoil(&tables(dir.path(), OBJECTS)[0], 50);
    let mut fixture = open(dir.path(), config()).unwrap();
    let mut lost = None;
    for row in before.objects.keys() {
        let held = fixture.ask(Query::Held { row: row.clone(), partition: arc_of(row).0 });
        match held {
            Ok(Found::Held { record, .. }) if record.is_some() => {}
            Err(StoreFailure::Damaged(_)) => lost = lost.or(Some(row.clone())),
            // Its neighbour was met first.
            Ok(_) => assert!(fixture.lost.iter().any(|arc| arc.contains(row.token())), "it is no absence"),
            Err(failure) => panic!("{failure}"),
        }
    }
    let lost = lost.expect("a row that cannot be read");
    let inner = &fixture.store.inner;
    await_condition("it is looked into", || inner.mending.losses() > 0);
    let held = fixture.ask(Query::Held { row: lost.clone(), partition: arc_of(&lost).0 });
    assert_eq!(held, Ok(Found::Held { record: None, hash: None, stamped: 0 }));
    assert_lost_little(&fixture, &before);
}

#[test]
fn a_merge_that_meets_a_damaged_block_does_not_end_the_store() {
    let dir = fresh_dir();
    let before = filled(dir.path());
    tables(dir.path(), OBJECTS).iter().for_each(|table| spoil(table, 50));
    let mut fixture = open(dir.path(), config()).unwrap();
    // Enough for every table to be merged.
    let more = keys(1_000, 400);
    more.chunks(20).for_each(|rows| fill_calmly(&mut fixture, rows));
    let inner = &fixture.store.inner;
    let is_met = || inner.mending.losses() > 0 || inner.engine.lost_before().is_some();
    await_condition("it was met", is_met);
    await_condition("it is mended", || is_whole(&fixture));
    assert_eq!(fixture.store.status().refuses_writes, None);
    fill(&mut fixture, &keys(2_000, 10));
    let after = fixture.rows();
    assert!(more.iter().all(|row| after.objects.contains_key(row)));
    let left = before.objects.keys().filter(|row| after.objects.contains_key(row)).count();
    assert!(left >= before.objects.len() * 9 / 10, "{left}");
    fixture.check_derived();
    assert!(fixture.poisoned.is_empty(), "{:?}", fixture.poisoned);
}

#[test]
fn a_damaged_index_is_made_anew_while_the_store_runs_and_when_it_is_opened() {
    Protocol::all().for_each(damage_the_index);
}

fn damage_the_index(protocol: Protocol) {
    let open = |dir, config| open_in(protocol, dir, config);
    let dir = fresh_dir();
    let before = filled_in(protocol, dir.path());
    for hundredth in [0, 25, 50] {
        tables(dir.path(), INDEX).iter().for_each(|table| spoil(table, hundredth));
        let fixture = open(dir.path(), config()).unwrap();
        assert_eq!(fixture.rows().objects, before.objects);
        fixture.check_derived();
        fixture.store.close();
    }

    let mut fixture = open(dir.path(), config()).unwrap();
    // What the node keeps of itself went with a block when nobody else knew it.
    let ticket = fixture.submit(StoreOp::Keep(Box::new(kept(1))));
    assert_eq!(fixture.synced(ticket), Durability::Synced);
    tables(dir.path(), INDEX).iter().for_each(|table| spoil(table, 40));
    keys(1_000, 400).chunks(20).for_each(|rows| fill_calmly(&mut fixture, rows));
    await_condition("it is mended", || is_whole(&fixture));
    fixture.check_derived();
    fixture.store.close();
    let fixture = open(dir.path(), config()).unwrap();
    fixture.check_derived();
    assert_eq!(fixture.durable.kept, Some(kept(1)));
    assert_eq!(fixture.store.inner.directory.protocol(), protocol, "mending leaves the format as it is");
    assert_eq!(entries(&fixture) > 0, protocol > Protocol::FIRST);
}

#[test]
fn a_store_opens_whose_ledger_and_objects_are_both_damaged() {
    let dir = fresh_dir();
    let before = filled(dir.path());
    spoil(&tables(dir.path(), OBJECTS)[0], 50);
    // Near the front: almost half of the smallest table describes the table itself, and without that it is not opened at all.
    tables(dir.path(), INDEX).iter().for_each(|table| spoil(table, 30));
    let mut fixture = open(dir.path(), config()).unwrap();
    assert!(list(&mut fixture, RING).is_ok());
    assert_lost_little(&fixture, &before);
}

/// What replaces a block has to fit in its place, and removals are the shortest of all rows.
#[test]
fn a_damaged_block_of_removals_is_taken_out_and_nothing_that_they_removed_comes_back() {
    let dir = fresh_dir();
    let engine = Engine::open(dir.path(), &roomy()).unwrap();
    let write = |value: Option<Slice>| {
        let row =
            |number: u16| ((Space::Objects, Slice::from(number.to_be_bytes().repeat(10))), value.clone());
        engine.commit((0..1_000).map(row).collect(), PersistMode::Buffer).unwrap();
        assert!(engine.seal_memtables().unwrap());
        await_condition("it is in a table", || engine.flush_progress().0 == 0);
    };
    write(Some(Slice::from([1; 100])));
    engine.merge_whole(Space::Objects).unwrap();
    write(None);

    spoil(&engine.tree(Space::Objects).current_version().iter_tables().next().unwrap().path, 30);
    assert_eq!(take_damage_out(&engine).len(), 1);
    engine.merge_whole(Space::Objects).unwrap();
    assert_eq!(engine.space(Space::Objects).range::<&[u8], _>(..).count(), 0);
}
