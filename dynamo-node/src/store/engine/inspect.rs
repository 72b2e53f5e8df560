//! Access to the engine's tables, for tests.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use fjall::{AbstractTree, CompressionType};

use super::{Engine, compression, migration};
use crate::store::StoreConfig;
use crate::store::format::layout::Space;

/// Gives a closed database the options of formats 4 and 5.
pub(crate) fn disable_compression(database: &Path) {
    migration::set_compression(database, CompressionType::None, 4 * 1024).unwrap();
}

impl Engine {
    /// Opens a database whose tables are as large as their rows.
    pub(crate) fn open_uncompressed(path: &Path) -> Self {
        drop(Self::open(path, &StoreConfig::default()).unwrap());
        disable_compression(path);
        Self::open(path, &StoreConfig::default()).unwrap()
    }

    pub(crate) fn is_compressing(&self) -> bool {
        let policy = |space| &self.space(space).config.data_block_compression_policy;
        compression::SPACES.into_iter().all(|space| **policy(space) == [CompressionType::Lz4])
    }

    /// The path of each table, newest first, and where its data blocks end.
    pub(crate) fn tables(&self, space: Space) -> Vec<(PathBuf, u64)> {
        let version = self.tree(space).current_version();
        version
            .iter_tables()
            .map(|table| {
                (table.path.to_path_buf(), *table.regions.index.unwrap_or(table.regions.tli).offset())
            })
            .collect()
    }

    pub(crate) fn table_bytes(&self, space: Space) -> u64 {
        self.space(space).disk_space()
    }

    pub(crate) fn seal_memtable(&self, space: Space) {
        self.space(space).rotate_memtable().unwrap();
    }
}

/// Counts the point lookups in each keyspace.
#[derive(Default)]
pub(crate) struct Lookups([AtomicU64; 3]);

impl Lookups {
    pub(super) fn count(&self, space: Space) {
        self.0[space as usize].fetch_add(1, Relaxed);
    }

    /// The number since the last call.
    pub(crate) fn take(&self, space: Space) -> u64 {
        self.0[space as usize].swap(0, Relaxed)
    }
}

/// How many bytes this thread has read from files.
pub(crate) fn bytes_read_by_thread() -> u64 {
    let counters = std::fs::read_to_string("/proc/thread-self/io").unwrap();
    counters.split_whitespace().nth(1).unwrap().parse().unwrap()
}
