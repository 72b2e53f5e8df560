//! The storage engine. No other module names types of fjall, lsm-tree or sfa.
//!
//! fjall's workers can deadlock on their own queue when they seal memtables. So its size limit is disabled,
//! and the store's threads seal, flush and compact. All writes are batches.
//!
//! # Private APIs and formats
//!
//! Both crates are pinned. Check every row against their source before upgrading.
//!
//! | Module | Depends on |
//! |---|---|
//! | this one | `Keyspace::{tree, id, rotate_memtable, sealed_memtable_count, table_count}`; `Database::{seqno, cache_capacity, journal_count}`; memtable contents, sizes and highest sequence numbers of a tree |
//! | `database` | `worker_threads_unchecked`, `active_compactions`; dropping a database stops its workers |
//! | `compaction` | `CompactionStrategy::choose`, `current_version`, `next_table_id`, `get_version_history_lock`, `version_free_list_len`, `l0_table_count`, `outstanding_flushes` |
//! | `strategy` | level 1 has as many tables as the level 0 threshold; the default table size and level ratio |
//! | `flush` | `get_flush_lock`, `flush_to_tables`, `register_tables`, `Memtable::iter`, `InternalValue` |
//! | `throttle`, `writeback` | sleeping in a compaction filter; `table_id_counter`; the path `tables/<id>` |
//! | `migration`, `options` | the keys and policy encoding of options in keyspace 0 |
//! | `partitioning` | the default pinning policies; the names of a table's sections; the number of shards of the block cache |
//! | `blocks` | `Table::{regions, metadata, cache, get}`, `Block`, `DataBlock`, `IndexBlock`, `get_internal_entry`, the Bloom hash; overwriting part of an immutable table |
//! | `prefetch` | the order in which a lookup visits tables and blocks; the cache's eviction policy; `Table::pinned_filter_block`, `Cache::{get_block, insert_block}` |
//! | `contents` | the property `user_data_size` in a table's metadata block |
//! | `filler` | the length and reserved bytes of the data block trailer |
//! | `verify` | `Table::checksum`; keyspace ids follow the order of creation |
//! | `manifest` | the formats of `v<N>`, `current` and `version`; keyspace names in keyspace 0 |
//! | `journal` | the batch format and its checksum |
//! | `journal_gc` | the rule by which journals are deleted |
//! | `deleter` | a deleted file is never opened again |
//! | `live_files` | `Config::descriptor_table` and its keys; journals are numbered consecutively; reads work in a poisoned database |
//! | `log_capture` | workers log fatal errors |
//! | `store::recovery` | the paths `<N>.jnl` and `keyspaces/<id>`; journals are padded with zeros |

pub(super) mod blocks;
mod compaction;
mod compression;
pub(super) mod contents;
pub(super) mod counts;
mod database;
mod deleter;
mod error;
mod filler;
pub(super) mod flush;
#[cfg(test)]
pub(super) mod inspect;
pub(super) mod journal;
mod journal_gc;
mod lease;
mod live_files;
mod log_capture;
pub(super) mod manifest;
pub(super) mod migration;
mod options;
mod partitioning;
mod prefetch;
mod strategy;
mod throttle;
pub(super) mod verify;
mod writeback;

use std::ops::RangeBounds;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};

use byteview::ByteView;
use dynamo_types::level::Durability;
use fjall::{AbstractTree, Keyspace, OwnedWriteBatch, PersistMode};
use lsm_tree::AnyTree;
use smallvec::SmallVec;

use super::config::StoreConfig;
use super::format::layout::Space;

pub(crate) use compaction::{MAJOR_BYTES_MAX, Plan};
pub(crate) use error::{EngineError, EngineResult, catch_panic};
pub(crate) use strategy::LEVEL0_TABLES;

use crate::diagnostics::failed_tasks::Failing;
use compaction::Compactions;
use database::Database;
use deleter::Deleter;
use journal_gc::JournalGc;
use live_files::LiveFiles;
use throttle::Throttle;

/// The size of the engine's worker pool. With one or two workers it was seen to deadlock.
const WORKERS: usize = 4;

/// How many sealed memtables of a keyspace may wait to be flushed. This bounds memory when the disk lags.
const SEALED_MAX: usize = 2;

/// A filler block must stay cached until its repair is on disk.
const CACHE_BYTES_MIN: u64 = 16 * 1024 * 1024;

/// The database and its keyspaces.
pub(crate) struct Engine {
    database: Database,
    path: PathBuf,
    compactions: Compactions,
    /// The number of journals at the last check. Counting them takes a lock that the engine holds across syncs.
    journals: AtomicUsize,
    live_files: Mutex<LiveFiles>,
    /// The capacity of the descriptor cache.
    descriptors_max: usize,
    pub(crate) deleter: Deleter,
    pub(crate) throttle: Arc<Throttle>,
    /// The store's background work that is failing.
    pub(crate) failing: Failing,
    pub(crate) journal_gc: JournalGc,
    #[cfg(test)]
    pub(crate) lookups: inspect::Lookups,
}

/// Rows to write. `None` deletes the key.
pub(crate) type Rows = std::collections::BTreeMap<(Space, ByteView), Option<ByteView>>;

pub(crate) type RowWrite = ((Space, ByteView), Option<ByteView>);

impl Engine {
    /// Opens or creates the database.
    pub(crate) fn open(path: &Path, config: &StoreConfig) -> EngineResult<Self> {
        Self::open_with_workers(path, config, WORKERS)
    }

    /// With no workers, nothing is flushed or compacted in the background.
    pub(crate) fn open_with_workers(path: &Path, config: &StoreConfig, workers: usize) -> EngineResult<Self> {
        log_capture::listen();
        let throttle = Arc::<Throttle>::default();
        let cache_bytes = (config.cache_bytes - config.row_cache_bytes()).max(CACHE_BYTES_MIN);
        if let Err(error) = catch_panic(|| options::update(path, cache_bytes)) {
            tracing::warn!(%error, "cannot update the storage engine's options; will retry at the next start");
        }
        let descriptors_max = super::files::cached_max();
        let deleter = Deleter::new(descriptors_max);
        let database = Database::open(path, cache_bytes, workers, &throttle)?;
        Ok(Self {
            journal_gc: JournalGc::new(database.fjall.seqno()),
            journals: database.fjall.journal_count().into(),
            database,
            path: path.to_owned(),
            compactions: Compactions::default(),
            live_files: Mutex::new(LiveFiles::of(path)?),
            descriptors_max,
            deleter,
            throttle,
            failing: Failing::default(),
            #[cfg(test)]
            lookups: inspect::Lookups::default(),
        })
    }

    fn space(&self, space: Space) -> &Keyspace {
        self.database.space(space)
    }

    /// The LSM tree of a keyspace.
    fn tree(&self, space: Space) -> &AnyTree {
        &self.space(space).tree
    }

    pub(crate) fn get(&self, space: Space, key: &[u8]) -> EngineResult<Option<ByteView>> {
        #[cfg(test)]
        self.lookups.count(space);
        Ok(self.space(space).get(key)?.map(Into::into))
    }

    /// Scans a key range. fjall's `iter` and `prefix` are avoided: they read a slightly older version, and
    /// panic if it is gone.
    pub(crate) fn range(
        &self,
        space: Space,
        keys: impl RangeBounds<Vec<u8>>,
    ) -> impl DoubleEndedIterator<Item = EngineResult<(ByteView, ByteView)>> {
        self.space(space).range(keys).map(|row| {
            let (key, value) = row.into_inner()?;
            Ok((key.into(), value.into()))
        })
    }

    /// The values that a key has had in the active memtable, newest first.
    pub(crate) fn unflushed_versions(&self, space: Space, key: &[u8]) -> impl Iterator<Item = ByteView> {
        let memtable = self.tree(space).active_memtable();
        let newest = memtable.get(key, lsm_tree::SeqNo::MAX);
        std::iter::successors(newest, move |newer| memtable.get(key, newer.key.seqno))
            .map(|row| row.value.into())
    }

    /// Changes whenever earlier commits may be missing from the active memtables after a crash.
    pub(crate) fn replay_start(&self) -> (u64, u64) {
        let journal = self.live_files.lock().unwrap_or_else(PoisonError::into_inner).journal;
        (journal, self.tree(Space::Index).active_memtable().id())
    }

    /// An upper bound on the number of rows.
    pub(crate) fn approximate_len(&self, space: Space) -> u64 {
        self.space(space).approximate_len() as u64
    }

    pub(crate) fn path(&self, space: Space) -> PathBuf {
        self.space(space).path().to_owned()
    }

    /// Whether no sealed memtable awaits its flush.
    pub(crate) fn is_flushed(&self, space: Space) -> bool {
        self.space(space).sealed_memtable_count() == 0
    }

    /// The checksum that a batch gets in the journal.
    pub(crate) fn batch_checksum(&self, rows: &[RowWrite]) -> u64 {
        let db = &self.database;
        journal::checksum(
            rows.iter().map(|((space, key), value)| (db.space(*space).id(), &**key, value.as_deref())),
        )
    }

    /// The highest sequence number in any memtable.
    pub(crate) fn last_in_memtables(&self) -> Option<u64> {
        self.database.keyspaces.iter().filter_map(|keyspace| keyspace.tree.get_highest_memtable_seqno()).max()
    }

    /// The highest sequence number in any table.
    pub(crate) fn last_in_tables(&self) -> Option<u64> {
        self.database
            .keyspaces
            .iter()
            .filter_map(|keyspace| keyspace.tree.get_highest_persisted_seqno())
            .max()
    }

    /// Writes rows atomically. May block while the disk is behind.
    pub(crate) fn commit(&self, rows: Rows, durability: Durability) -> EngineResult<()> {
        self.commit_distinct(&mut rows.into_iter(), durability)
    }

    /// Like [`Self::commit`]. Keys must be distinct, since all rows get the same sequence number.
    pub(crate) fn commit_distinct(
        &self,
        rows: &mut dyn ExactSizeIterator<Item = RowWrite>,
        durability: Durability,
    ) -> EngineResult<()> {
        let mode = if durability == Durability::Synced { PersistMode::SyncData } else { PersistMode::Buffer };
        let db = &self.database;
        let count = rows.len();
        let mut batch = OwnedWriteBatch::with_capacity(db.fjall.clone(), count).durability(Some(mode));

        let next = db.fjall.seqno();
        let mut spaces = SmallVec::<Space, 3>::new();
        for ((space, key), value) in rows {
            if !spaces.contains(&space) {
                spaces.push(space);
            }

            match value {
                Some(value) => batch.insert(db.space(space), key, value),
                None => batch.remove(db.space(space), key),
            }
        }
        let committed = batch.commit();

        self.journal_gc.committed(&spaces, next);
        Ok(committed?)
    }

    /// Ensures that the next flush lets the engine delete old journals. See [`journal_gc`]. The [`deleter`] then
    /// frees them.
    pub(crate) fn check_journals(&self) {
        let active = self.live_files.lock().unwrap_or_else(PoisonError::into_inner).journal;
        self.deleter.add(&live_files::journal_path(&self.path, active));
        let journals = self.database.fjall.journal_count();
        self.journals.store(journals, Relaxed);
        if journals > 1 {
            self.journal_gc.check(|space| self.tree(space).get_highest_seqno());
        }
    }

    /// Syncs everything committed so far.
    pub(crate) fn sync(&self) -> EngineResult<()> {
        Ok(self.database.fjall.persist(PersistMode::SyncData)?)
    }

    /// Fails if the engine is poisoned, which only a write reveals.
    pub(crate) fn check(&self) -> EngineResult<()> {
        Ok(self.database.fjall.persist(PersistMode::Buffer)?)
    }

    /// The size of all tables and journals.
    pub(crate) fn disk_bytes(&self) -> EngineResult<u64> {
        Ok(self.database.fjall.disk_space()?)
    }

    /// The size of the active memtables.
    pub(crate) fn memtable_bytes(&self) -> u64 {
        self.database.memtable_bytes()
    }

    /// Seals the memtables of all keyspaces, since one left behind would pin the oldest journal. Returns
    /// `false` if too many flushes are pending.
    pub(crate) fn seal_memtables(&self) -> EngineResult<bool> {
        if self.database.keyspaces.iter().any(|keyspace| keyspace.sealed_memtable_count() >= SEALED_MAX) {
            return Ok(false);
        }
        for keyspace in &self.database.keyspaces {
            keyspace.rotate_memtable()?;
        }
        Ok(true)
    }

    /// The number of pending flushes and the number of tables.
    pub(crate) fn flush_progress(&self) -> (usize, usize) {
        let waiting = self.database.keyspaces.iter().map(Keyspace::sealed_memtable_count).sum();
        (waiting, self.database.keyspaces.iter().map(Keyspace::table_count).sum())
    }
}
