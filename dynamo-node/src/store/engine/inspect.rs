//! Access to the engine's tables, for tests.

use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use fjall::AbstractTree;

use super::{Engine, compression};
use crate::store::format::layout::Space;

impl Engine {
    pub(crate) fn is_compressing(&self) -> bool {
        compression::is_enabled(&self.db())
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
