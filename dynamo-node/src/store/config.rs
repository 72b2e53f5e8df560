//! Store settings. The configuration man page is generated from these comments.

use serde::{Deserialize, Serialize};

const MIB: u64 = 1024 * 1024;

/// Resource limits of the local store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct StoreConfig {
    /// The number of store shards, from 1 to 8; larger values count as 8. Each has a thread for cached reads and
    /// for writes. With fewer than four processors, the journal writer applies some writes itself.
    ///
    /// Default: a quarter of the processors, and at least 2. The files on disk do not depend on it, so it may
    /// change between starts.
    pub lanes: usize,
    /// The maximum size of stored hints, in bytes.
    ///
    /// Default 8 GiB: hours of writes for a replica that is down. At the limit new hints are refused; an
    /// acknowledged hint is never evicted.
    pub hint_bytes_max: u64,
    /// The low-water mark: writes are refused while the disk has fewer free bytes.
    ///
    /// Default 1 GiB. The node raises it if that leaves too little room for a compaction. If the disk fills up completely, the
    /// node exits.
    pub disk_free_bytes_min: u64,
    /// The longest that a buffered write stays unsynced, in milliseconds.
    ///
    /// Default 100: a power failure can lose the buffered writes of this interval.
    pub sync_interval_ms: u64,
    /// The total size of the block cache and the row cache, in bytes.
    ///
    /// Default: 128 MiB, plus a fifth of the machine's or container's memory beyond 1.25 GiB. Indexes and Bloom
    /// filters take about 128 MiB for ten million keys. Set it if other programs share the machine.
    pub cache_bytes: u64,
    /// The maximum size of the memtables before they are flushed, in bytes.
    ///
    /// Default: 64 MiB, rising to 256 MiB with 13 GiB of memory. Smaller ones cause more compaction, and larger ones take
    /// longer to replay after a crash. When the disk lags, up to six times this much is held before writes stall.
    pub memtable_bytes: u64,
    /// The number of processors to size the thread pools for. Not a setting.
    #[serde(skip)]
    pub processors: usize,
    /// How often tombstone collection deletes records. It follows `reap_interval_ms`, and is not a setting.
    #[serde(skip)]
    pub purge_interval_ms: u64,
}

impl StoreConfig {
    /// Whether the journal writer also applies writes. That saves wakeups, but limits a node that has processors to spare.
    pub(super) fn applies_in_writer(&self) -> bool {
        self.processors < 4
    }

    /// The most lookups that wait for the disk at once. Their threads start on demand.
    pub(crate) fn reader_threads(&self) -> usize {
        (self.processors * 32).clamp(32, 256)
    }

    /// The most scans that run at once.
    pub(crate) fn scan_threads(&self) -> usize {
        (self.processors / 2).clamp(4, 16)
    }

    /// At least as many as the engine has compaction workers.
    pub(crate) fn compaction_threads(&self) -> usize {
        (self.processors / 4).clamp(3, 8)
    }

    /// The row cache's share of [`Self::cache_bytes`]. The block cache gets the rest.
    pub(super) fn row_cache_bytes(&self) -> u64 {
        self.cache_bytes / 8
    }
}

impl Default for StoreConfig {
    fn default() -> Self {
        Self {
            lanes: 2,
            hint_bytes_max: 8 * 1024 * MIB,
            disk_free_bytes_min: 1024 * MIB,
            sync_interval_ms: 100,
            cache_bytes: 128 * MIB,
            memtable_bytes: 64 * MIB,
            processors: 2,
            purge_interval_ms: 0,
        }
    }
}
