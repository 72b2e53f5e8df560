//! Flushes and merges beside requests: they reach the disk in steps, lose nothing, and give back what they replace.

use std::collections::BTreeMap;
use std::fs;
use std::io::Read;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use fjall::{PersistMode, Slice};

use super::failed_sync::pass_on_own_disk;
use super::sweeping::fill;
use super::{Fixture, await_condition, fresh_dir, open, roomy, row};
use crate::store::StoreConfig;
use crate::store::engine::Engine;
use crate::store::layout::Space;

const MIB: u64 = 1024 * 1024;

/// So many rows of 4 KiB fill a memtable.
const ROWS: u16 = 1_024;

fn open_beside_requests(dir: &Path) -> Fixture {
    // Uncompressed, so that tables are as large as their rows.
    let fixture = super::open_in(
        shared::wire::Protocol::numbered(2),
        dir,
        StoreConfig { memtable_bytes: 4 * MIB, ..roomy() },
    )
    .unwrap();
    fixture.store.pace_merges(90);
    fixture
}

fn commit(engine: &Engine, numbers: std::ops::Range<u16>, value: Option<&[u8]>) {
    let row = |number: u16| ((Space::Objects, Slice::from(number.to_be_bytes())), value.map(Slice::from));
    engine.commit(numbers.map(row).collect(), PersistMode::Buffer).unwrap();
}

/// Fills the memtable, and waits until the store has made a table of it by itself.
fn fill_and_await_flush(engine: &Engine, first: u16, byte: u8) {
    commit(engine, first..first + ROWS, Some(&[byte; 4 * 1024]));
    await_condition("a flush", || engine.memtable_bytes() < MIB && engine.flush_progress().0 == 0);
}

/// How many descriptors of this process refer to deleted files of a directory.
fn deleted_but_open(dir: &Path) -> usize {
    let files = fs::read_dir("/proc/self/fd").unwrap().flatten().flat_map(|file| fs::read_link(file.path()));
    files.filter(|path| path.starts_with(dir) && path.to_string_lossy().ends_with("(deleted)")).count()
}

#[test]
#[ignore = "the child process of a test"]
fn child() {
    let dir = fresh_dir();
    let fixture = open_beside_requests(dir.path());
    let engine = &fixture.store.inner.engine;
    fill_and_await_flush(engine, 0, 1);
    engine.merge_whole(Space::Objects).unwrap();
}

#[test]
fn no_sync_of_a_table_holds_the_disk_for_more_than_a_small_part_of_it() {
    let lab = fresh_dir();
    pass_on_own_disk(concat!(module_path!(), "::child"), lab.path(), &[("TABLE_SYNCS", "syncs")]);
    let syncs = fs::read_to_string(lab.path().join("syncs")).unwrap();
    let mut synced_bytes = BTreeMap::new();
    for (bytes, table) in syncs.lines().map(|line| line.split_once(' ').unwrap()) {
        let bytes: u64 = bytes.parse().unwrap();
        assert!(bytes - synced_bytes.insert(table, bytes).unwrap_or(0) < MIB, "{syncs}");
    }
    assert_eq!(synced_bytes.values().filter(|bytes| **bytes >= 4 * MIB).count(), 2, "{syncs}");
}

#[test]
fn a_flush_keeps_the_last_of_each_key_and_a_removal_hides_what_older_tables_have() {
    let dir = fresh_dir();
    let fixture = open_beside_requests(dir.path());
    let engine = &fixture.store.inner.engine;
    fill_and_await_flush(engine, 0, 1);
    commit(engine, 0..3, Some(b"second"));
    commit(engine, 1..3, None);
    commit(engine, 2..3, Some(b"back"));
    fill_and_await_flush(engine, 3, 2);
    let held = |number: u16| engine.space(Space::Objects).get(number.to_be_bytes()).unwrap();
    assert_eq!([0, 1, 2].map(held), [Some("second".into()), None, Some("back".into())]);
    assert_eq!(held(3).unwrap()[0], 2);
}

#[test]
fn merged_tables_give_their_space_back_and_one_that_has_another_name_stays_whole() {
    let (dir, elsewhere) = (fresh_dir(), fresh_dir());
    let fixture = open_beside_requests(dir.path());
    let engine = &fixture.store.inner.engine;
    fill_and_await_flush(engine, 0, 1);
    fill_and_await_flush(engine, 0, 2);
    let tables = fs::read_dir(engine.space(Space::Objects).path().join("tables")).unwrap();
    let tables: Vec<_> = tables.map(|entry| entry.unwrap().path()).collect();
    let (linked, bytes) = (elsewhere.path().join("linked"), fs::read(&tables[0]).unwrap());
    fs::hard_link(&tables[0], &linked).unwrap();

    engine.merge_whole(Space::Objects).unwrap();
    await_condition("the old tables are gone", || {
        tables.iter().all(|table| !table.exists()) && deleted_but_open(dir.path()) == 0
    });
    assert!(fs::read(&linked).unwrap() == bytes);
}

#[test]
fn a_deleted_table_stays_whole_for_a_program_that_has_it_open() {
    let dir = fresh_dir();
    let fixture = open_beside_requests(dir.path());
    let engine = &fixture.store.inner.engine;
    fill_and_await_flush(engine, 0, 1);
    let mut tables = fs::read_dir(engine.space(Space::Objects).path().join("tables")).unwrap();
    let table = tables.next().unwrap().unwrap().path();
    let (mut reader, before) = (fs::File::open(&table).unwrap(), fs::read(&table).unwrap());

    engine.merge_whole(Space::Objects).unwrap();
    await_condition("only the reader has the table", || !table.exists() && deleted_but_open(dir.path()) == 1);
    let mut after = Vec::new();
    reader.read_to_end(&mut after).unwrap();
    assert!(after == before, "{} of {} bytes are left", after.len(), before.len());
}

#[test]
fn a_journal_is_deleted_though_a_compaction_has_dropped_the_rows_that_it_waits_for() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), StoreConfig { memtable_bytes: 256 * MIB, ..roomy() }).unwrap();
    let inner = Arc::clone(&fixture.store.inner);
    let (engine, hints) = (&inner.engine, inner.engine.space(Space::Hints));
    for value in [Some(Slice::from("hint")), None] {
        engine.commit([((Space::Hints, Slice::from("key")), value)].into(), PersistMode::Buffer).unwrap();
    }
    // A flush starts a new journal after 64 MB. The old one is still needed for these objects.
    (0..16).for_each(|_| commit(engine, 0..ROWS, Some(&[1; 4 * 1024])));
    hints.rotate_memtable().unwrap();
    await_condition("the hints are flushed", || engine.flush_progress().0 == 0);
    engine.merge_whole(Space::Hints).unwrap();
    assert_eq!((hints.table_count(), engine.compaction().journals), (0, 2));

    let mut writes = 0;
    await_condition("the old journal is deleted", || {
        writes += 1;
        fill(&mut fixture, &[row(&format!("key {writes}"))]);
        inner.wants_seal.store(true, Relaxed);
        engine.compaction().journals == 1
    });
    assert!(hints.range::<&[u8], _>(..).next().is_none(), "no row was added");
}
