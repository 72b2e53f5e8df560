//! Full disks, using a small private tmpfs.

use std::fs::{self, File};
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;

use dynamo_core::store::{OpKind, RowOp, StoreOp};
use dynamo_testkit::small_disk::{in_mount_namespace, mount_tmpfs, unmount};
use dynamo_types::level::Durability;
use rustix::fs::{FallocateFlags, fallocate};

use crate::store::StoreConfig;
use crate::store::datadir::reserve::free_bytes;
use crate::store::engine::{Engine, LEVEL0_TABLES};
use crate::store::format::layout::Space;
use crate::store::tests::sweeping::{fill, table_bytes};
use crate::store::tests::{Fixture, arc_of, await_condition, open, row, unlimited};

const MIB: u64 = 1024 * 1024;

/// Runs a test on a private tmpfs of `mib` MiB.
fn on_a_small_disk(mib: u32, run: impl FnOnce(&Path)) {
    in_mount_namespace(|| {
        let dir = tempfile::tempdir().unwrap();
        mount_tmpfs(dir.path(), mib);
        run(dir.path());
        unmount(dir.path());
    });
}

/// Fills the disk except for `left_bytes`, once no flush or compaction is running or due. One that had
/// already claimed its space would hit the full disk and poison the engine.
fn fill_disk(disk: &Path, left_bytes: u64, fixture: &Fixture) {
    let state = &fixture.store.state;
    let engine = &state.engine;
    // The flag is cleared before the seal, so only empty memtables show that no flush is still to come.
    await_condition("the memtables are sealed", || {
        state.wants_seal.store(true, Relaxed);
        engine.memtable_bytes() == 0
    });
    let is_calm = || {
        let is_idle = |space| engine.is_flushed(space) && engine.due(space, LEVEL0_TABLES).is_none();
        let compaction = engine.compaction();
        compaction.running == 0 && compaction.flushes_waiting == 0 && Space::ALL.into_iter().all(is_idle)
    };
    await_condition("everything is compacted", is_calm);
    take(disk, "other", left_bytes);
}

fn take(disk: &Path, file: &str, left_bytes: u64) {
    let file = File::create(disk.join(file)).unwrap();
    fallocate(&file, FallocateFlags::empty(), 0, free_bytes(disk).unwrap() - left_bytes).unwrap();
}

fn config() -> StoreConfig {
    StoreConfig { memtable_bytes: MIB, ..unlimited() }
}

fn drop_all(fixture: &mut Fixture, keys: std::ops::Range<u32>) {
    let drop_one = |key| {
        let row = row(&format!("key {key}"));
        let (partition, arc) = arc_of(&row);
        StoreOp::Row(RowOp { row, partition, arc, durability: Durability::Synced, kind: OpKind::Drop })
    };
    let tickets: Vec<_> = keys.map(|key| fixture.submit(drop_one(key))).collect();
    for ticket in tickets {
        fixture.outcome(ticket).unwrap();
        fixture.synced(ticket);
    }
}

#[test]
#[ignore = "needs user namespaces"]
fn reclaiming_space_never_fills_the_disk() {
    on_a_small_disk(384, |disk| {
        let dir = disk.join("data");
        fs::create_dir(&dir).unwrap();
        let mut fixture = open(&dir, config()).unwrap();
        let rows: Vec<_> = (0..6_000).map(|key| row(&format!("key {key}"))).collect();
        fill(&mut fixture, &rows);
        await_condition("the tables are written", || table_bytes(&dir.join("db")) > 45 * MIB);
        fill_disk(disk, 30 * MIB, &fixture);
        drop_all(&mut fixture, 0..3_000);
        let state = &fixture.store.state;
        // The released reserve may be just enough for the compaction.
        let is_tried = || state.scheduler.is_short() || state.engine.tombstones() == 0;
        await_condition("the space of what was removed is wanted", is_tried);
        assert_eq!((fixture.store.status().records, fixture.rows().objects.len()), (3_000, 3_000));

        fs::remove_file(disk.join("other")).unwrap();
        await_condition("the space is back", || table_bytes(&dir.join("db")) < 30 * MIB);
        assert!(fixture.poisoned.is_empty(), "{:?}", fixture.poisoned);
        fixture.check_derived();
    });
}

#[test]
#[ignore = "needs user namespaces"]
fn the_output_of_a_failed_compaction_is_deleted() {
    on_a_small_disk(352, |disk| {
        let dir = disk.join("data");
        fs::create_dir(&dir).unwrap();
        let mut fixture = open(&dir, config()).unwrap();
        let rows: Vec<_> = (0..5_000).map(|key| row(&format!("key {key}"))).collect();
        fill(&mut fixture, &rows);
        let engine = &fixture.store.state.engine;
        let bytes = || engine.table_bytes(Space::Objects);
        await_condition("the tables are written", || bytes() > 30 * MIB);
        let left_bytes = bytes() / 2;
        fill_disk(disk, left_bytes, &fixture);
        // Simulate another process filling the disk after the space check. It also takes all that could be
        // freed: obsolete tables, and the reserve, which is not recreated on a disk this full.
        await_condition("no other tables are left", || has_only_live_tables(engine));
        await_condition("their blocks are freed", || !has_unlinked_files(disk));
        fs::remove_file(dir.join("RESERVE")).unwrap();
        take(disk, "more", left_bytes);
        await_condition("there is room for a half of it", || engine.compact_all(Space::Objects).is_err());
        await_condition("what it had written is gone", || {
            assert_eq!(fixture.store.state.poison.get(), None);
            has_only_live_tables(engine)
        });
        assert_eq!(fixture.rows().objects.len(), 5_000);
        assert!(fixture.poisoned.is_empty(), "{:?}", fixture.poisoned);
    });
}

#[test]
fn obsolete_tables_are_deleted_on_an_idle_store() {
    let dir = tempfile::tempdir().unwrap();
    let mut fixture = open(dir.path(), config()).unwrap();
    let rows: Vec<_> = (0..1_000).map(|key| row(&format!("key {key}"))).collect();
    fill(&mut fixture, &rows);
    let engine = &fixture.store.state.engine;
    await_condition("the tables are written", || in_use_bytes(engine) > 4 * MIB);
    await_condition("no other tables are left", || has_only_live_tables(engine));
}

fn in_use_bytes(engine: &Engine) -> u64 {
    Space::ALL.iter().map(|&space| engine.table_bytes(space)).sum()
}

/// Whether this process still holds a deleted file of the disk, whose blocks the deleter will free.
fn has_unlinked_files(disk: &Path) -> bool {
    let descriptors = fs::read_dir("/proc/self/fd").unwrap();
    let mut targets = descriptors.filter_map(|entry| fs::read_link(entry.ok()?.path()).ok());
    targets.any(|target| target.starts_with(disk) && !target.exists())
}

/// Whether all table files are in use.
fn has_only_live_tables(engine: &Engine) -> bool {
    Space::ALL.iter().all(|&space| {
        fs::read_dir(engine.path(space).join("tables")).unwrap().count() == engine.tables(space).len()
    })
}
