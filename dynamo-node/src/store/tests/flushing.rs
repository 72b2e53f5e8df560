//! Throttled flushes and compactions sync incrementally, lose nothing and delete their input.

use std::collections::BTreeMap;
use std::fs;
use std::io::Read;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use byteview::ByteView;
use dynamo_types::level::Durability;

use super::faults::failed_sync::run_on_simulated_disk;
use super::sweeping::fill;
use super::{Fixture, await_condition, fresh_dir, open, row, unlimited};
use crate::store::StoreConfig;
use crate::store::engine::Engine;
use crate::store::format::layout::Space;

const MIB: u64 = 1024 * 1024;

/// This many rows of 4 KiB fill a memtable.
const ROWS: u16 = 1_024;

fn open_throttled(dir: &Path) -> Fixture {
    // Uncompressed, so that tables are as large as their rows.
    let fixture =
        super::migration::open_format_4(dir, StoreConfig { memtable_bytes: 4 * MIB, ..unlimited() });
    fixture.store.throttle_compaction(90);
    fixture
}

fn commit(engine: &Engine, numbers: std::ops::Range<u16>, value: Option<&[u8]>) {
    let row =
        |number: u16| ((Space::Objects, ByteView::from(number.to_be_bytes())), value.map(ByteView::from));
    engine.commit(numbers.map(row).collect(), Durability::Buffered).unwrap();
}

/// Fills the memtable, and waits for the automatic flush.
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
    let fixture = open_throttled(dir.path());
    let engine = &fixture.store.state.engine;
    fill_and_await_flush(engine, 0, 1);
    engine.compact_all(Space::Objects).unwrap();
}

#[test]
fn tables_are_synced_incrementally() {
    let lab = fresh_dir();
    run_on_simulated_disk(concat!(module_path!(), "::child"), lab.path(), &[("TABLE_SYNCS", "syncs")]);
    let syncs = fs::read_to_string(lab.path().join("syncs")).unwrap();
    let mut synced_bytes = BTreeMap::new();
    for (bytes, table) in syncs.lines().map(|line| line.split_once(' ').unwrap()) {
        let bytes: u64 = bytes.parse().unwrap();
        assert!(bytes - synced_bytes.insert(table, bytes).unwrap_or(0) < MIB, "{syncs}");
    }
    assert_eq!(synced_bytes.values().filter(|bytes| **bytes >= 4 * MIB).count(), 2, "{syncs}");
}

#[test]
fn a_flush_keeps_newest_versions_and_tombstones() {
    let dir = fresh_dir();
    let fixture = open_throttled(dir.path());
    let engine = &fixture.store.state.engine;
    fill_and_await_flush(engine, 0, 1);
    commit(engine, 0..3, Some(b"second"));
    commit(engine, 1..3, None);
    commit(engine, 2..3, Some(b"back"));
    fill_and_await_flush(engine, 3, 2);
    let held = |number: u16| engine.get(Space::Objects, &number.to_be_bytes()).unwrap();
    assert_eq!([0, 1, 2].map(held), [Some("second".into()), None, Some("back".into())]);
    assert_eq!(held(3).unwrap()[0], 2);
}

#[test]
fn compacted_tables_are_deleted_and_hard_links_stay_intact() {
    let dir = fresh_dir();
    let elsewhere = fresh_dir();
    let fixture = open_throttled(dir.path());
    let engine = &fixture.store.state.engine;
    fill_and_await_flush(engine, 0, 1);
    fill_and_await_flush(engine, 0, 2);
    let tables = fs::read_dir(engine.path(Space::Objects).join("tables")).unwrap();
    let tables: Vec<_> = tables.map(|entry| entry.unwrap().path()).collect();
    let linked = elsewhere.path().join("linked");
    let bytes = fs::read(&tables[0]).unwrap();
    fs::hard_link(&tables[0], &linked).unwrap();

    engine.compact_all(Space::Objects).unwrap();
    await_condition("the old tables are gone", || {
        tables.iter().all(|table| !table.exists()) && deleted_but_open(dir.path()) == 0
    });
    assert!(fs::read(&linked).unwrap() == bytes);
}

#[test]
fn a_deleted_table_stays_readable_through_an_open_descriptor() {
    let dir = fresh_dir();
    let fixture = open_throttled(dir.path());
    let engine = &fixture.store.state.engine;
    fill_and_await_flush(engine, 0, 1);
    let mut tables = fs::read_dir(engine.path(Space::Objects).join("tables")).unwrap();
    let table = tables.next().unwrap().unwrap().path();
    let mut reader = fs::File::open(&table).unwrap();
    let before = fs::read(&table).unwrap();

    engine.compact_all(Space::Objects).unwrap();
    await_condition("only the reader has the table", || !table.exists() && deleted_but_open(dir.path()) == 1);
    let mut after = Vec::new();
    reader.read_to_end(&mut after).unwrap();
    assert!(after == before, "{} of {} bytes are left", after.len(), before.len());
}

#[test]
fn a_journal_is_deleted_after_compaction_drops_its_last_rows() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), StoreConfig { memtable_bytes: 256 * MIB, ..unlimited() }).unwrap();
    let state = Arc::clone(&fixture.store.state);
    let engine = &state.engine;
    for value in [Some(ByteView::from("hint")), None] {
        engine.commit([((Space::Hints, ByteView::from("key")), value)].into(), Durability::Buffered).unwrap();
    }
    // A flush starts a new journal after 64 MB. The old one is still needed for these objects.
    (0..16).for_each(|_| commit(engine, 0..ROWS, Some(&[1; 4 * 1024])));
    engine.seal_memtable(Space::Hints);
    await_condition("the hints are flushed", || engine.flush_progress().0 == 0);
    engine.compact_all(Space::Hints).unwrap();
    await_condition("the new journal is counted", || engine.compaction().journals > 1);
    assert_eq!((engine.tables(Space::Hints).len(), engine.compaction().journals), (0, 2));

    let mut writes = 0;
    await_condition("the old journal is deleted", || {
        writes += 1;
        fill(&mut fixture, &[row(&format!("key {writes}"))]);
        state.wants_seal.store(true, Relaxed);
        engine.compaction().journals == 1
    });
    assert!(engine.range(Space::Hints, ..).next().is_none(), "no row was added");
}
