//! The open fjall database.

use std::path::Path;
use std::sync::{Arc, OnceLock};

use fjall::compaction::Leveled;
use fjall::config::PartitioningPolicy;
use fjall::{AbstractTree, CompressionType, Keyspace, KeyspaceCreateOptions};

use super::strategy::{WORKERS_TABLE_BYTES, workers_threshold};
use super::throttle::{Throttle, ThrottleFactory};
use super::writeback::TableFiles;
use super::{EngineResult, compression};
use crate::store::files;
use crate::store::format::layout::Space;

/// The database and its keyspaces.
pub(super) struct Database {
    pub(super) fjall: fjall::Database,
    /// In the order of [`Space::ALL`].
    pub(super) keyspaces: [Keyspace; 3],
}

impl Database {
    /// Opens or creates the database.
    pub(super) fn open(
        path: &Path,
        cache_bytes: u64,
        workers: usize,
        throttle: &Arc<Throttle>,
    ) -> EngineResult<Self> {
        let factories = Space::ALL
            .map(|_| Arc::new(ThrottleFactory { throttle: Arc::clone(throttle), files: OnceLock::new() }));
        let named = Space::ALL.into_iter().zip(factories.clone());
        let factory_of =
            move |name: &str| Some(named.clone().find(|(space, _)| space.name() == name)?.1 as _);
        let fjall = fjall::Database::builder(path)
            .with_compaction_filter_factories(Arc::new(factory_of))
            .cache_size(cache_bytes)
            .journal_compression(CompressionType::None)
            .worker_threads_unchecked(workers)
            .max_cached_files(Some(files::cached_max()))
            .open()?;
        let options = |space| {
            compression::configure(space, KeyspaceCreateOptions::default())
                .max_memtable_size(u64::MAX)
                .compaction_strategy(Arc::new(
                    Leveled::default()
                        .with_table_target_size(WORKERS_TABLE_BYTES)
                        .with_l0_threshold(workers_threshold(space)),
                ))
                .index_block_partitioning_policy(PartitioningPolicy::all(true))
                .filter_block_partitioning_policy(PartitioningPolicy::all(true))
        };
        let [objects, hints, index] = Space::ALL.map(|space| fjall.keyspace(space.name(), || options(space)));
        let keyspaces = [objects?, hints?, index?];

        for (factory, keyspace) in factories.iter().zip(&keyspaces) {
            factory.files.get_or_init(|| TableFiles::of(&keyspace.tree));
        }
        // fjall syncs the directory of a new keyspace, but not its name.
        dynamo_files::sync_directory(&path.join("keyspaces"))?;
        Ok(Self { fjall, keyspaces })
    }

    pub(super) fn space(&self, space: Space) -> &Keyspace {
        let [objects, hints, index] = &self.keyspaces;
        match space {
            Space::Objects => objects,
            Space::Hints => hints,
            Space::Index => index,
        }
    }

    /// The size of the active memtables.
    pub(super) fn memtable_bytes(&self) -> u64 {
        self.keyspaces.iter().map(|keyspace| keyspace.tree.active_memtable().size()).sum()
    }

    /// Whether a memtable awaits its flush, or one of fjall's workers is compacting.
    pub(super) fn is_busy(&self) -> bool {
        self.fjall.active_compactions() > 0
            || self.keyspaces.iter().any(|keyspace| keyspace.sealed_memtable_count() > 0)
    }
}
