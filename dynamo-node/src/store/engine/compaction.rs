//! Runs fjall's leveled compaction on the caller's thread, and deletes obsolete tables.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use super::strategy::{TABLE_BYTES, largest_compaction_bytes, level0_limit, strategy};
use super::writeback::TableFiles;
use super::{Engine, EngineResult};
use crate::store::format::layout::Space;
use dynamo_types::wire::status::CompactionStatus;
use lsm_tree::compaction::{Choice, CompactionStrategy};
use lsm_tree::{AbstractTree, AnyTree, InternalValue, SeqNo, Table, TableId};

/// The size limit for a major compaction, which then takes a few seconds.
pub(crate) const MAJOR_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// Statistics of the compactions run through this module.
#[derive(Default)]
pub(crate) struct Compactions {
    running: AtomicUsize,
    ended: AtomicU64,
    ended_us: AtomicU64,
    /// By keyspace and threshold. The engine takes time quadratic in a level's tables, and several threads ask every second.
    choices: Mutex<BTreeMap<(Space, u8), Chosen>>,
    /// Ids of tables that failed flushes and compactions may have left behind.
    orphans: Mutex<Vec<(Space, Range<TableId>)>>,
}

/// The id of a version of a tree, and the compaction that is due in it.
type Chosen = (u64, Option<Plan>);

/// The input of a compaction.
#[derive(Clone)]
pub(crate) struct Plan {
    pub(crate) tables: BTreeSet<TableId>,
    /// The expected size of the output, which needs space before the input is deleted.
    pub(crate) bytes: u64,
}

impl Engine {
    /// The number of tombstones in object tables.
    pub(crate) fn tombstones(&self) -> u64 {
        self.space(Space::Objects).tree.tombstone_count()
    }

    /// The number of tombstones in a keyspace's active memtable. It visits every row.
    pub(crate) fn unflushed_tombstones(&self, space: Space) -> u64 {
        self.tree(space).active_memtable().iter().filter(InternalValue::is_tombstone).count() as u64
    }

    /// All tables of a keyspace, if their tombstones cover a good part of the other rows.
    pub(crate) fn mostly_deleted(&self, space: Space) -> Option<Plan> {
        let tree = self.tree(space);
        let tables = tree.current_version().iter_tables().map(Table::id).collect();
        (tree.tombstone_count() * 4 > tree.approximate_len() as u64)
            .then(|| Plan { tables, bytes: tree.disk_space() })
    }

    /// The number of tables in level 0, counting pending flushes.
    pub(crate) fn level0_tables(&self, space: Space) -> usize {
        let keyspace = self.space(space);
        keyspace.l0_table_count() + keyspace.sealed_memtable_count()
    }

    /// The number of tables in level 0 that starts a compaction at this threshold.
    pub(crate) fn level0_limit(&self, space: Space, threshold: u8) -> usize {
        level0_limit(self.tree(space), space, threshold).into()
    }

    /// The space that a compaction of any keyspace may need, once the memtables are flushed.
    pub(crate) fn largest_compaction_bytes(&self) -> u64 {
        let largest = Space::ALL.map(|space| largest_compaction_bytes(self.tree(space)));
        largest.into_iter().max().unwrap_or(0) + self.memtable_bytes()
    }

    /// The next compaction at this threshold. A trivial move has an empty plan.
    pub(crate) fn due(&self, space: Space, threshold: u8) -> Option<Plan> {
        let tree = self.tree(space);
        let key = (space, threshold);
        let version = tree.current_version().id();
        let choices = || self.compactions.choices.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, plan)) = choices().get(&key).filter(|(chosen_in, _)| *chosen_in == version) {
            return plan.clone();
        }
        let plan = due(tree, space, threshold);
        choices().insert(key, (version, plan.clone()));
        plan
    }

    /// Runs the next compaction, unless another thread has its tables. Returns whether the tables changed.
    ///
    /// Only the newest version of a key is kept. The store takes no snapshots, and a running scan holds on to
    /// its tables.
    pub(crate) fn compact(&self, space: Space, threshold: u8) -> EngineResult<bool> {
        self.run_compaction(space, |tree| {
            tree.compact(Arc::new(strategy(tree, space, threshold)), SeqNo::MAX)
        })
    }

    /// A major compaction, if the keyspace is small enough for one.
    pub(crate) fn plan_all(&self, space: Space) -> Option<Plan> {
        let tree = self.tree(space);
        let tables = tree.current_version().iter_tables().map(Table::id).collect();
        Some(Plan { tables, bytes: tree.disk_space() }).filter(|due| due.bytes <= MAJOR_BYTES_MAX)
    }

    /// Runs a major compaction. It blocks all other compactions of the keyspace, so on a large one it can
    /// stall writes.
    pub(crate) fn compact_all(&self, space: Space) -> EngineResult<()> {
        let compact = |tree: &AnyTree| tree.major_compact(TABLE_BYTES, SeqNo::MAX);
        self.run_compaction(space, compact).map(|_| ())
    }

    /// The input of [`Self::compact_down`].
    pub(crate) fn plan_down(&self) -> Option<Plan> {
        self.due(Space::Objects, 0)
    }

    /// Pushes a few object tables toward the last level, by running the strategy with a threshold of zero. A
    /// table that extends beyond the level below has to wait for more writes.
    ///
    /// `drop_range` is no alternative: it drops tombstones with their tables, so older rows could reappear.
    pub(crate) fn compact_down(&self) -> EngineResult<bool> {
        self.compact(Space::Objects, 0)
    }

    fn run_compaction(
        &self,
        space: Space,
        compact: impl FnOnce(&AnyTree) -> Result<(), fjall::LsmError>,
    ) -> EngineResult<bool> {
        let tree = self.tree(space);
        let begun = Instant::now();
        let compactions = &self.compactions;
        // Holding this makes this thread delete the input tables. fjall would do so under the lock that reads
        // take.
        let before = tree.current_version();
        compactions.running.fetch_add(1, Relaxed);
        let compacted = self.write_tables(space, || Ok(compact(tree)?));
        compactions.running.fetch_sub(1, Relaxed);
        compacted?;
        drop_old_versions(tree)?;
        let after = tree.current_version();
        let has_changed = after.id() != before.id();
        if has_changed {
            let kept: BTreeSet<TableId> = after.iter_tables().map(Table::id).collect();
            for table in before.iter_tables().filter(|table| !kept.contains(&table.id())) {
                self.deleter.add(&table.path);
            }
            compactions.ended.fetch_add(1, Relaxed);
            compactions
                .ended_us
                .fetch_add(u64::try_from(begun.elapsed().as_micros()).unwrap_or(u64::MAX), Relaxed);
        }
        Ok(has_changed)
    }

    /// Runs a flush or compaction. If that fails, records its partial output for [`Self::delete_obsolete`].
    pub(crate) fn write_tables(
        &self,
        space: Space,
        write: impl FnOnce() -> EngineResult<()>,
    ) -> EngineResult<()> {
        let tree = self.tree(space);
        let orphans = &self.compactions.orphans;
        let first = tree.next_table_id();
        write().inspect(|()| self.open_tables()).inspect_err(|_| {
            orphans.lock().unwrap_or_else(PoisonError::into_inner).push((space, first..tree.next_table_id()));
        })
    }

    /// Deletes compacted tables and the output of failed compactions. The engine would wait for the next
    /// flush and the next start, respectively.
    pub(crate) fn delete_obsolete(&self) -> EngineResult<()> {
        let db = &self.database;
        db.keyspaces.iter().try_for_each(|keyspace| drop_old_versions(&keyspace.tree))?;
        let mut orphans = self.compactions.orphans.lock().unwrap_or_else(PoisonError::into_inner);
        if orphans.is_empty() || self.is_writing_tables() {
            return Ok(());
        }
        for (space, tables) in orphans.drain(..) {
            let keyspace = self.space(space);
            let _flush_lock = keyspace.tree.get_flush_lock();
            let used: BTreeSet<TableId> =
                keyspace.tree.current_version().iter_tables().map(Table::id).collect();
            for table in tables.filter(|table| !used.contains(table)) {
                match std::fs::remove_file(TableFiles::of(&keyspace.tree).path(table)) {
                    Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error.into()),
                    _ => {}
                }
            }
        }
        Ok(())
    }

    /// Whether a flush or compaction is in progress.
    fn is_writing_tables(&self) -> bool {
        self.compactions.running.load(Relaxed) > 0 || self.database.is_busy()
    }

    /// Flush and compaction statistics.
    pub(crate) fn compaction(&self) -> CompactionStatus {
        let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        CompactionStatus {
            running: count(self.compactions.running.load(Relaxed)),
            ended: self.compactions.ended.load(Relaxed),
            ended_ms: self.compactions.ended_us.load(Relaxed) / 1000,
            flushes_waiting: count(self.database.fjall.outstanding_flushes()),
            journals: count(self.journals.load(Relaxed)),
        }
    }
}

pub(super) fn due(tree: &AnyTree, space: Space, threshold: u8) -> Option<Plan> {
    let version = tree.current_version();
    #[expect(clippy::default_trait_access, reason = "the type is private to lsm-tree")]
    let choice = strategy(tree, space, threshold).choose(&version, tree.tree_config(), &Default::default());
    match choice {
        Choice::DoNothing => None,
        Choice::Move(_) | Choice::Drop(_) => Some(Plan { tables: BTreeSet::new(), bytes: 0 }),
        Choice::Merge(input) => {
            let taken = version.iter_tables().filter(|table| input.table_ids.contains(&table.id()));
            let bytes = taken.map(|table| table.metadata.file_size).sum();
            Some(Plan { tables: input.table_ids.into_iter().collect(), bytes })
        }
    }
}

/// Drops all but the current version of a tree, and with them flushed memtables and compacted tables.
pub(super) fn drop_old_versions(tree: &AnyTree) -> EngineResult<()> {
    if tree.version_free_list_len() > 0 {
        tree.get_version_history_lock().maintenance(&tree.tree_config().path, SeqNo::MAX)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {

    use std::sync::atomic::AtomicBool;
    use std::time::Duration;

    use byteview::ByteView;
    use dynamo_types::level::Durability;

    use super::*;
    use crate::store::engine::Rows;

    const ROWS: u16 = 1_024;

    /// Ascending keys, spread evenly over the key space.
    fn key(number: u16) -> (Space, ByteView) {
        (Space::Objects, ByteView::from([&(number * 64).to_be_bytes()[..], &[0; 22]].concat()))
    }

    fn commit(engine: &Engine, rows: Rows) {
        engine.commit(rows, Durability::Buffered).unwrap();
        assert!(engine.seal_memtables().unwrap());
        let begun = Instant::now();
        while engine.flush_progress().0 > 0 {
            assert!(begun.elapsed() < Duration::from_mins(1), "nothing is flushed");
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    #[test]
    fn incremental_compaction_drops_only_deleted_rows() {
        let dir = tempfile::tempdir().unwrap();
        let engine = Engine::open_uncompressed(dir.path());
        let value = Some(ByteView::from(vec![7; 4 * 1024]));
        commit(&engine, (0..ROWS).map(|number| (key(number), value.clone())).collect());
        let is_removed = |number: &u16| (256..768).contains(number);
        commit(&engine, (0..ROWS).filter(is_removed).map(|number| (key(number), None)).collect());
        let before = engine.space(Space::Objects).disk_space();

        let begun = Instant::now();
        while engine.tombstones() > 0 {
            // The workers may have the tables for a moment.
            engine.compact_down().unwrap();
            assert!(begun.elapsed() < Duration::from_mins(1), "removals are left");
        }
        assert!(!engine.compact_down().unwrap(), "there is nothing left to do");
        assert!(engine.space(Space::Objects).disk_space() < before * 5 / 8);
        for number in 0..ROWS {
            let (space, key) = key(number);
            assert_eq!(engine.space(space).get(key).unwrap().is_none(), is_removed(&number), "{number}");
        }
    }

    #[test]
    fn scans_may_start_while_tables_are_compacted_and_deleted() {
        const ROUNDS: u16 = 60;
        let dir = tempfile::tempdir().unwrap();
        let engine = Engine::open_uncompressed(dir.path());
        commit(&engine, (0..ROWS).map(|number| (key(number), Some(ByteView::from([0])))).collect());
        let is_over = AtomicBool::new(false);
        std::thread::scope(|threads| {
            let scans = [(); 3].map(|()| {
                threads.spawn(|| {
                    while !is_over.load(Relaxed) {
                        let (space, first) = key(0);
                        assert!(engine.space(space).range(first..).next().is_some());
                    }
                })
            });
            for round in 0..ROUNDS {
                commit(&engine, Rows::from([(key(round), Some(ByteView::from([1])))]));
                engine.compact_all(Space::Objects).unwrap();
                engine.delete_obsolete().unwrap();
            }
            is_over.store(true, Relaxed);
            for scan in scans {
                scan.join().unwrap();
            }
        });
    }
}
