//! A corrupt block loses only its own rows.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use byteview::ByteView;
use dynamo_core::durable::Recovery;
use dynamo_core::record::row::Row;
use dynamo_core::store::TokenRange;
use dynamo_core::store::{Found, StoreFailure, StoreOp, StoreQuery};
use dynamo_types::level::Durability;
use dynamo_types::token::Token;

use super::corrupt_levels::patch_corrupt_blocks;
use crate::store::StoreConfig;
use crate::store::engine::blocks::{Suspect, find_corrupt};
use crate::store::engine::manifest::numbered;
use crate::store::engine::{Engine, LEVEL0_TABLES};
use crate::store::format::layout::Space;
use crate::store::tests::leaf_log::entries;
use crate::store::tests::migration::{format, make_format_4};
use crate::store::tests::model::Rows;
use crate::store::tests::sweeping::fill;
use crate::store::tests::writing::persisted;
use crate::store::tests::{Fixture, arc_of, await_condition, copy_dir, fresh_dir, open, row, unlimited};

const OBJECTS: &str = "1";
const INDEX: &str = "3";

/// Small memtables, so that tables appear early, and no row cache.
fn config() -> StoreConfig {
    StoreConfig { memtable_bytes: 256 * 1024, cache_bytes: 0, ..unlimited() }
}

pub(in crate::store::tests) fn keys(from: u32, count: u32) -> Vec<Row> {
    (from..from + count).map(|n| row(&format!("key {n}"))).collect()
}

/// The tables of a keyspace, by size, the largest first.
pub(in crate::store::tests) fn tables(dir: &Path, keyspace: &str) -> Vec<PathBuf> {
    let folder = dir.join("db/keyspaces").join(keyspace).join("tables");
    let files = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap());
    let mut files: Vec<_> = files.map(|file| (file.metadata().unwrap().len(), file.path())).collect();
    files.sort();
    files.into_iter().rev().map(|(_, path)| path).collect()
}

/// Overwrites a few bytes at a percentage of the file's length.
fn corrupt(path: &Path, percent: u64) {
    // A running store may have deleted the file.
    let Ok(file) = File::options().write(true).open(path) else { return };
    let at = file.metadata().unwrap().len() * percent / 100;
    file.write_all_at(&[0x5a; 24], at).unwrap();
}

/// Creates a closed store with 200 keys in tables, and returns its rows.
fn filled(dir: &Path) -> Rows {
    let mut fixture = open(dir, config()).unwrap();
    let ticket = fixture.submit(StoreOp::Keep(Box::new(persisted(1))));
    assert_eq!(fixture.synced(ticket), Durability::Synced);
    fill(&mut fixture, &keys(0, 200));
    let state = &fixture.store.state;
    await_condition("everything is in tables", || {
        state.wants_seal.store(true, std::sync::atomic::Ordering::Relaxed);
        state.engine.memtable_bytes() == 0
            && Space::ALL.iter().all(|&space| state.engine.level0_tables(space) < 3)
    });
    let rows = fixture.rows();
    fixture.store.close();
    rows
}

/// Writes rows once their blocks are repaired, then waits for due compactions, so that the engine's own
/// workers find none.
fn fill_and_compact(fixture: &mut Fixture, rows: &[Row]) {
    for row in rows {
        let held = |fixture: &mut Fixture| {
            fixture.ask(StoreQuery::Held { row: row.clone(), partition: arc_of(row).0 })
        };
        while matches!(held(fixture), Err(StoreFailure::Corrupt(_))) {
            fixture.store.state.repair.await_checks();
        }
    }
    fill(fixture, rows);
    let engine = &fixture.store.state.engine;
    await_condition("everything is compacted", || {
        Space::ALL.iter().all(|&space| engine.due(space, LEVEL0_TABLES).is_none())
    });
}

/// Whether every block of every table can be read.
fn is_intact(fixture: &Fixture) -> bool {
    let all = Suspect::Keys(Vec::new(), None);
    Space::ALL.iter().all(|&space| find_corrupt(&fixture.store.state.engine, space, &all).unwrap().is_none())
}

/// Asserts that only a few rows are missing, all within a reported loss, and that the rest are unchanged.
fn assert_lost_little(fixture: &Fixture, before: &Rows) {
    let after = fixture.rows();
    let missing: Vec<&Row> = before.objects.keys().filter(|row| !after.objects.contains_key(row)).collect();
    assert!((1..=3).contains(&missing.len()), "a block has one or two of these rows: {missing:?}");
    assert!(missing.iter().all(|row| fixture.lost.iter().any(|arc| arc.contains(row.token()))));
    assert!(after.objects.iter().all(|(row, record)| before.objects[row] == *record));
    assert!(fixture.store.integrity().corruptions > 0, "the block is counted");
    fixture.check_derived();
}

fn list(fixture: &mut Fixture, arc: TokenRange) -> Result<Found, StoreFailure> {
    fixture.ask(StoreQuery::Hashes { arc, after: None, limit: usize::MAX })
}

const RING: TokenRange = TokenRange { first: Token(0), last: Token(u128::MAX) };

#[test]
fn patching_keeps_newer_rows_and_resurrects_no_older_ones() {
    let dir = fresh_dir();
    let engine = Engine::open_uncompressed(dir.path());
    let key = |number: u8| (Space::Objects, ByteView::from([number; 20]));
    let write = |numbers: std::ops::Range<u8>, value: u8| {
        let rows = numbers.map(|number| (key(number), Some(ByteView::from(vec![value; 1_000])))).collect();
        engine.commit(rows, Durability::Buffered).unwrap();
        assert!(engine.seal_memtables().unwrap());
        await_condition("it is in a table", || engine.flush_progress().0 == 0);
    };
    write(0..100, 1);
    engine.compact_all(Space::Objects).unwrap();
    write(0..100, 2);
    write(50..51, 3);

    corrupt(&engine.tables(Space::Objects)[1].0, 50);
    assert_eq!(patch_corrupt_blocks(&engine).len(), 1);

    let check = || {
        let mut gone = Vec::new();
        for number in 0..100 {
            match engine.get(Space::Objects, &key(number).1).unwrap() {
                Some(value) => assert_eq!(value[0], if number == 50 { 3 } else { 2 }, "{number}"),
                None => gone.push(number),
            }
        }
        assert!((2..=5).contains(&gone.len()) && gone.iter().any(|gone| gone.abs_diff(50) < 5), "{gone:?}");
    };
    check();
    engine.compact_all(Space::Objects).unwrap();
    check();
}

/// The Bloom filter of a small table has many false positives.
#[test]
fn a_corrupt_first_block_loses_no_row_outside_its_table() {
    let dir = fresh_dir();
    let engine = Engine::open_uncompressed(dir.path());
    let key = |number: u16| (Space::Objects, ByteView::from(number.to_be_bytes().repeat(10)));
    let write = |numbers: std::ops::Range<u16>, bytes: usize| {
        let rows = numbers.map(|number| (key(number), Some(ByteView::from(vec![1; bytes])))).collect();
        engine.commit(rows, Durability::Buffered).unwrap();
        assert!(engine.seal_memtables().unwrap());
        await_condition("it is in a table", || engine.flush_progress().0 == 0);
    };
    write(0..1_000, 10);
    engine.compact_all(Space::Objects).unwrap();
    write(999..1_000, 20_000);

    corrupt(&engine.tables(Space::Objects)[0].0, 50);
    assert_eq!(patch_corrupt_blocks(&engine).len(), 1);
    engine.compact_all(Space::Objects).unwrap();

    let is_gone = |number: &u16| engine.get(Space::Objects, &key(*number).1).unwrap().is_none();
    assert_eq!((0..1_000).filter(is_gone).collect::<Vec<_>>(), [999]);
}

#[test]
fn usage_is_recounted_after_a_block_is_lost() {
    let dir = fresh_dir();
    let before = filled(dir.path());
    open(dir.path(), config()).unwrap().check_usage();
    corrupt(&tables(dir.path(), OBJECTS)[0], 50);
    let mut fixture = open(dir.path(), config()).unwrap();
    list(&mut fixture, RING).unwrap();
    assert!(fixture.rows().objects.len() < before.objects.len());
    fixture.check_usage();
}

#[test]
fn a_scan_continues_past_a_corrupt_block() {
    let dir = fresh_dir();
    let before = filled(dir.path());
    corrupt(&tables(dir.path(), OBJECTS)[0], 50);
    let mut fixture = open(dir.path(), config()).unwrap();
    let Ok(Found::Hashes { rows, .. }) = list(&mut fixture, RING) else { panic!("it ends there") };
    assert!(rows.len() < before.objects.len() && rows.len() + 3 >= before.objects.len(), "{}", rows.len());
    assert_lost_little(&fixture, &before);
    await_condition("the block is gone from the disk", || is_intact(&fixture));
    fixture.store.close();

    let fixture = open(dir.path(), config()).unwrap();
    assert_eq!(
        (fixture.durable.recovery, fixture.durable.persisted.clone()),
        (Recovery::Intact, Some(persisted(1)))
    );
    assert_eq!(fixture.rows().objects.len(), rows.len(), "nothing older has come back");
    fixture.check_derived();
}

#[test]
fn reads_of_a_lost_row_fail_until_the_loss_is_reported() {
    let dir = fresh_dir();
    let before = filled(dir.path());
    corrupt(&tables(dir.path(), OBJECTS)[0], 50);
    let mut fixture = open(dir.path(), config()).unwrap();
    let mut lost = None;
    for row in before.objects.keys() {
        let held = fixture.ask(StoreQuery::Held { row: row.clone(), partition: arc_of(row).0 });
        match held {
            Ok(Found::Held { record, .. }) if record.is_some() => {}
            Err(StoreFailure::Corrupt(_)) => lost = lost.or(Some(row.clone())),
            // Reading a neighbouring row has already triggered the repair.
            Ok(_) => assert!(fixture.lost.iter().any(|arc| arc.contains(row.token())), "it is no absence"),
            Err(failure) => panic!("{failure}"),
        }
    }
    let lost = lost.expect("a row that cannot be read");
    let state = &fixture.store.state;
    await_condition("it is looked into", || state.repair.losses() > 0);
    let held = fixture.ask(StoreQuery::Held { row: lost.clone(), partition: arc_of(&lost).0 });
    assert!(matches!(held, Ok(Found::Held { record: None, .. })), "{held:?}");
    assert_lost_little(&fixture, &before);
}

#[test]
fn compaction_survives_a_corrupt_block() {
    let dir = fresh_dir();
    let before = filled(dir.path());
    tables(dir.path(), OBJECTS).iter().for_each(|table| corrupt(table, 50));
    let mut fixture = open(dir.path(), config()).unwrap();
    // Enough for every table to be compacted.
    let more = keys(1_000, 400);
    more.chunks(20).for_each(|rows| fill_and_compact(&mut fixture, rows));
    let state = &fixture.store.state;
    let is_met = || state.repair.losses() > 0 || !fixture.lost.is_empty();
    await_condition("it was met", is_met);
    await_condition("it is repaired", || is_intact(&fixture));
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
#[ignore = "slow"]
fn a_corrupt_index_is_rebuilt_online_and_at_startup() {
    let dir = fresh_dir();
    let before = filled(dir.path());
    for percent in [0, 25, 50] {
        tables(dir.path(), INDEX).iter().for_each(|table| corrupt(table, percent));
        let fixture = open(dir.path(), config()).unwrap();
        assert_eq!(fixture.rows().objects, before.objects);
        assert!(percent > 0 || fixture.store.damaged_records() > 0, "startup counts what it repairs");
        fixture.check_derived();
        fixture.store.close();
    }

    let mut fixture = open(dir.path(), config()).unwrap();
    // Save the node state again, since a corrupt block may have lost it while the store was closed.
    let ticket = fixture.submit(StoreOp::Keep(Box::new(persisted(1))));
    assert_eq!(fixture.synced(ticket), Durability::Synced);
    tables(dir.path(), INDEX).iter().for_each(|table| corrupt(table, 40));
    keys(1_000, 400).chunks(20).for_each(|rows| fill_and_compact(&mut fixture, rows));
    await_condition("it is repaired", || is_intact(&fixture));
    fixture.check_derived();
    fixture.store.close();
    let fixture = open(dir.path(), config()).unwrap();
    fixture.check_derived();
    assert_eq!(fixture.durable.persisted, Some(persisted(1)));
}

#[test]
fn repairing_the_objects_of_an_old_store_leaves_its_format() {
    let dir = fresh_dir();
    let before = filled(dir.path());
    make_format_4(dir.path());
    corrupt(&tables(dir.path(), OBJECTS)[0], 50);
    let mut fixture = open(dir.path(), config()).unwrap();
    await_condition("it is repaired", || list(&mut fixture, RING).is_ok());
    assert!(fixture.rows().objects.len() < before.objects.len());
    assert_eq!((format(dir.path()), entries(&fixture)), (4, 0));
}

#[test]
fn a_store_opens_with_corrupt_leaf_log_and_objects() {
    let dir = fresh_dir();
    let before = filled(dir.path());
    corrupt(&tables(dir.path(), OBJECTS)[0], 50);
    // Hit blocks of rows. A small table, which some runs have, is almost all metadata.
    let is_large = |table: &&PathBuf| fs::metadata(table).unwrap().len() > 4_096;
    tables(dir.path(), INDEX).iter().filter(is_large).for_each(|table| corrupt(table, 30));
    let mut fixture = open(dir.path(), config()).unwrap();
    assert!(list(&mut fixture, RING).is_ok());
    assert_lost_little(&fixture, &before);
}

/// The offsets reach the table's rows, block index, filter and metadata.
#[test]
#[ignore = "slow"]
fn a_store_opens_wherever_its_newest_index_table_is_corrupt() {
    let intact = fresh_dir();
    let before = filled(intact.path());
    let fixture = open(intact.path(), config()).unwrap();
    fixture.flush();
    fixture.store.close();
    for percent in 0..98 {
        let dir = fresh_dir();
        copy_dir(intact.path(), dir.path());
        let number = |table: &PathBuf| table.file_name().unwrap().to_str().unwrap().parse::<u64>().unwrap();
        corrupt(&tables(dir.path(), INDEX).into_iter().max_by_key(number).unwrap(), percent);
        let fixture = open(dir.path(), config()).unwrap_or_else(|error| panic!("at {percent}%: {error}"));
        assert_eq!(fixture.rows().objects, before.objects, "at {percent}%");
        assert_eq!(fixture.durable.persisted, Some(persisted(1)), "at {percent}%");
        fixture.store.close();
    }
}

#[test]
#[ignore = "slow"]
fn a_store_opens_wherever_its_manifest_is_corrupt() {
    let intact = fresh_dir();
    let before = filled(intact.path());
    let folder = Path::new("db/keyspaces").join(OBJECTS);
    let newest = numbered(&intact.path().join(&folder), "v", "").unwrap().pop_last().unwrap();
    let manifest = folder.join(format!("v{newest}"));
    let bytes = fs::read(intact.path().join(&manifest)).unwrap();
    for at in (0..bytes.len()).step_by(8) {
        let dir = fresh_dir();
        let mut corrupted = bytes.clone();
        copy_dir(intact.path(), dir.path());
        corrupted.iter_mut().skip(at).take(8).for_each(|byte| *byte = 0x5a);
        fs::write(dir.path().join(&manifest), corrupted).unwrap();
        let fixture = open(dir.path(), config()).unwrap_or_else(|error| panic!("at {at}: {error}"));
        let reports_loss = fixture.durable.recovery == Recovery::LostData;
        assert!(reports_loss || fixture.rows().objects == before.objects, "at {at}");
        fixture.store.close();
    }
}

#[test]
fn a_lost_index_is_rebuilt_past_a_corrupt_block_of_objects() {
    let dir = fresh_dir();
    let before = filled(dir.path());
    corrupt(&tables(dir.path(), OBJECTS)[0], 50);
    tables(dir.path(), INDEX).iter().for_each(|table| fs::remove_file(table).unwrap());
    let fixture = open(dir.path(), config()).unwrap();
    assert_eq!(fixture.durable.recovery, Recovery::LostData);
    assert!((1..=3).contains(&(before.objects.len() - fixture.rows().objects.len())));
    fixture.check_derived();
}

/// A filler must fit in the block that it replaces, and tombstones are the shortest rows.
#[test]
fn a_corrupt_block_of_tombstones_resurrects_nothing() {
    let dir = fresh_dir();
    let engine = Engine::open_uncompressed(dir.path());
    let write = |value: Option<ByteView>| {
        let row =
            |number: u16| ((Space::Objects, ByteView::from(number.to_be_bytes().repeat(10))), value.clone());
        engine.commit((0..1_000).map(row).collect(), Durability::Buffered).unwrap();
        assert!(engine.seal_memtables().unwrap());
        await_condition("it is in a table", || engine.flush_progress().0 == 0);
    };
    write(Some(ByteView::from([1; 100])));
    engine.compact_all(Space::Objects).unwrap();
    write(None);

    corrupt(&engine.tables(Space::Objects)[0].0, 30);
    assert_eq!(patch_corrupt_blocks(&engine).len(), 1);
    engine.compact_all(Space::Objects).unwrap();
    assert_eq!(engine.range(Space::Objects, ..).count(), 0);
}
