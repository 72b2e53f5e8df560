//! The state that the store's threads share, and the conditions under which it refuses writes.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, RwLock};

use dynamo_types::id::Boot;

use super::compaction::scheduler::Scheduler;
use super::completion::{Complete, Completion};
use super::config::StoreConfig;
use super::datadir::unrecovered::Unrecovered;
use super::datadir::{DataDir, reserve};
use super::engine::{Engine, EngineError};
use super::files;
use super::format::sizes::Sizes;
use super::index::counters::Counters;
use super::index::epochs::Epochs;
use super::index::keys::KeyIndex;
use super::index::leaf_log::LeafLog;
use super::index::merkle::Leaves;
use super::index::usage::ShardUsage;
use super::read::overlay::Overlay;
use super::read::row_cache::RowCache;
use super::recovery::corruption_log::CorruptionLog;
use super::recovery::repair::Repair;
use crate::record_memory::RecordMemory;

/// Writes stall when the active memtables reach this multiple of their limit.
const MEMTABLES_MAX: u64 = 2;

const FILES_MISSING: &str = "its data files were removed or replaced; take a backup, then restart the node";

/// What the store's threads share.
pub(super) struct StoreState {
    /// Dropped before the directory is unlocked.
    pub(super) engine: Engine,
    pub(super) config: StoreConfig,
    pub(super) dir: PathBuf,
    pub(super) boot: Boot,
    /// One per shard.
    pub(super) overlays: Vec<RwLock<Overlay>>,
    /// One per shard.
    pub(super) row_cache: Vec<RowCache>,
    pub(super) leaves: Leaves,
    pub(super) keys: KeyIndex,
    pub(super) epochs: Epochs,
    pub(super) sizes: Sizes,
    pub(super) leaf_log: Mutex<LeafLog>,
    pub(super) counters: Counters,
    /// One per shard.
    pub(super) usage: Vec<Mutex<ShardUsage>>,
    pub(super) repair: Repair,
    pub(super) scheduler: Scheduler,
    /// Requests an early flush, so that deleted space can be reclaimed.
    pub(super) wants_seal: AtomicBool,
    /// A partition was removed, and no flush was requested for that yet.
    pub(super) has_swept: AtomicBool,
    /// Whether more deletions are likely to follow.
    pub(super) awaits_deletions: AtomicBool,
    /// Unset until the node serves requests.
    pub(super) memory: OnceLock<Arc<RecordMemory>>,
    /// Why the store has failed, if it has. Only a restart recovers from that.
    pub(super) poison: OnceLock<String>,
    /// The first file that was found removed or replaced. From then on the store is read-only, and leaves
    /// whatever is now at its path alone.
    pub(super) missing: OnceLock<PathBuf>,
    /// Whether the read-only store has refused newer cluster metadata.
    pub(super) is_outdated: Arc<AtomicBool>,
    pub(super) corruptions: CorruptionLog,
    pub(super) unrecovered: Unrecovered,
    #[cfg(test)]
    pub(super) slow_disk: OnceLock<SlowDisk>,
    pub(super) complete: Complete,
    pub(super) directory: DataDir,
}

/// Lets a test decide which rows are on the disk, and when their reads finish.
#[cfg(test)]
pub(super) struct SlowDisk {
    pub(super) is_cold: Box<dyn Fn(&dynamo_core::record::row::Row) -> bool + Send + Sync>,
    pub(super) wait: Box<dyn Fn() + Send + Sync>,
}

#[cfg(test)]
impl StoreState {
    /// Treats all rows as cold, or none, whatever the page cache has.
    pub(super) fn assume_cold(&self, is_cold: bool) {
        let disk = SlowDisk { is_cold: Box::new(move |_| is_cold), wait: Box::new(|| {}) };
        assert!(self.slow_disk.set(disk).is_ok());
    }
}

impl StoreState {
    /// Staging holds this lock, so its holder sees rows, Merkle leaves and counters that agree.
    pub(super) fn usage(&self, shard: usize) -> MutexGuard<'_, ShardUsage> {
        self.usage.get(shard).expect("one for each shard").lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Used by the writer, and by repair while the writer is idle.
    pub(super) fn leaf_log(&self) -> MutexGuard<'_, LeafLog> {
        self.leaf_log.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the store has failed or is read-only.
    pub(super) fn is_stopped(&self) -> bool {
        self.poison.get().is_some() || self.missing.get().is_some()
    }

    /// Whether a restart would find what is written now. If not, the store becomes read-only.
    pub(super) fn check_journal(&self) -> bool {
        self.check_with(Engine::missing_journal)
    }

    /// Like [`Self::check_journal`], for all earlier journals and tables too.
    pub(super) fn check_files(&self) -> bool {
        self.check_with(Engine::missing_file)
    }

    fn check_with(&self, find_missing: fn(&Engine) -> Option<PathBuf>) -> bool {
        if self.missing.get().is_none()
            && let Some(path) = find_missing(&self.engine)
            && self.missing.set(path).is_ok()
        {
            tracing::error!(path = self.missing_path(), "the store is read-only: {FILES_MISSING}");
        }
        self.missing.get().is_none()
    }

    pub(super) fn missing_path(&self) -> Option<String> {
        self.missing.get().map(|path| path.display().to_string())
    }

    /// Why every change is refused, if files are missing.
    pub(super) fn missing_refusal(&self) -> Option<String> {
        self.missing.get().map(|_| FILES_MISSING.to_owned())
    }

    /// Persists a newly recorded loss. A failure is retried at the next call.
    pub(super) fn save_unrecovered(&self) {
        if self.check_journal()
            && let Err(error) = self.unrecovered.save(&self.directory)
        {
            tracing::warn!(%error, "cannot record the data loss on disk");
        }
    }

    /// Why writes are refused, if the disk is too full or compaction keeps failing.
    pub(super) fn disk_refusal(&self) -> Option<String> {
        let mark = self.counters.disk_free_bytes_min.load(Relaxed);
        let why = if self.counters.is_disk_full.load(Relaxed) {
            format!("below the low-water mark of {mark}")
        } else if self.scheduler.is_out_of_space() {
            "not enough for compaction".to_owned()
        } else if self.scheduler.is_backing_off() && self.engine.memtable_bytes() > self.memtables_bytes_max()
        {
            return Some("compaction is failing (see the node's log); reads still work".to_owned());
        } else {
            return None;
        };
        let free = self.counters.disk_free_bytes.load(Relaxed);
        Some(format!(
            "the disk has {free} bytes free, {why}; commands that free space still work: `delete`, `conflict \
         resolve`, `bucket delete`"
        ))
    }

    /// The memtable size at which writes stall.
    pub(super) fn memtables_bytes_max(&self) -> u64 {
        self.config.memtable_bytes.saturating_mul(MEMTABLES_MAX)
    }

    /// Whether a flush fits on the disk. One that does not would poison the engine.
    pub(super) fn has_space(&self) -> bool {
        self.counters.disk_free_bytes.load(Relaxed) >= self.needed_bytes()
    }

    /// Poisons the store after an engine failure, with the cause and a suggested fix.
    pub(super) fn engine_failed(&self, how: &str, error: &EngineError) {
        if !self.check_files() {
            // Exiting would close the deleted files, which may hold the last copy.
            return;
        }
        self.check_disk();
        let is_full = self.counters.disk_free_bytes.load(Relaxed) < reserve::FREE_BYTES_MIN;
        let what = if is_full {
            "the disk is full; free up space and restart the node"
        } else if error.is_out_of_files() {
            files::EXHAUSTED_ADVICE
        } else {
            "restart the node, which repairs any corrupt tables"
        };
        self.poison(format!("{how} ({error}): {what}; acknowledged writes are preserved"));
    }

    /// Why hints are refused, if they are at their limit.
    pub(super) fn hint_refusal(&self) -> Option<String> {
        let kept = self.counters.hint_bytes();
        let max = self.config.hint_bytes_max;
        (kept >= max).then(|| format!("hint storage is full ({kept} bytes of hints, limit {max})"))
    }

    /// Marks the store as failed, and reports the first reason.
    pub(super) fn poison(&self, reason: String) {
        if self.poison.set(reason.clone()).is_ok() {
            tracing::error!(%reason, "the store has failed");
            (self.complete)(vec![Completion::Poisoned(reason)]);
        }
    }
}
