//! Opens a store: locks the directory, runs recovery and starts the threads.
//!
//! - Startup flushes what it has replayed from the journal. It skips that for a short journal with few deletions if the new
//!   table would start a compaction, which rewrites the first two levels however small the table is.

use std::io;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::sync::mpsc::{channel, sync_channel};
use std::sync::{Arc, Mutex, OnceLock, RwLock, Weak};
use std::thread::JoinHandle;
use std::time::Duration;

use dynamo_core::durable::{Durable, Recovery};
use dynamo_core::store::op::Minters;
use dynamo_types::id::{ClusterId, NodeId};

use super::compaction::maintenance::Maintenance;
use super::compaction::reclaim::Reclaim;
use super::compaction::scheduler::Scheduler;
use super::completion::Complete;
use super::config::StoreConfig;
use super::datadir::DataDir;
use super::datadir::reserve::{Reserve, free_bytes};
use super::datadir::unrecovered::Unrecovered;
use super::error::OpenError;
use super::format::sizes::Sizes;
use super::index::epochs::Epochs;
use super::index::keys::KeyIndex;
use super::index::merkle::{Leaves, STRIPES};
use super::read::overlay::Overlay;
use super::read::row_cache::RowCache;
use super::recovery::Recovered;
use super::recovery::repair::Repair;
use super::usage::{self, UsageReader};
use super::write::deferred::Deferred;
use super::write::key_build;
use super::write::queue::TaskQueue;
use super::write::readers::{Pools, Readers};
use super::write::shard::StoreShard;
use super::write::staged::Staged;
use super::write::writer::Writer;
use super::{Opened, Store, StoreState};

impl Store {
    /// Opens or creates a node's store, and durably records a new incarnation.
    ///
    /// `complete` is called on the store's threads and must not block.
    pub fn open(
        dir: &Path,
        cluster: ClusterId,
        node: NodeId,
        config: StoreConfig,
        complete: Complete,
    ) -> Result<Opened, OpenError> {
        if let Ok(free) = free_bytes(dir) {
            Reserve::of(dir).release_for_start(free).map_err(OpenError::at(dir))?;
        }
        let directory = DataDir::take(dir, cluster, node)?;
        let Recovered {
            engine,
            has_replayed,
            recovery,
            boot,
            mut counters,
            mut index,
            pre_open_loss,
            corruptions,
        } = Recovered::from(&directory, &config)?;

        let on_disk = index.persisted.clone();
        if let Some(lost) = &pre_open_loss {
            // The core is told the lost ranges, so it need not rebuild everything.
            index.persisted.clone_from(&lost.persisted);
        }
        let has_lost = pre_open_loss.is_some();
        let durable = Durable { boot, recovery, persisted: index.persisted, actors: index.actors };
        *counters.conflicts.get_mut() = index.conflicts;
        *counters.quarantined.get_mut() = index.quarantined;
        let lanes = config.lanes.clamp(1, STRIPES);
        let row_cache_bytes = config.row_cache_bytes() / lanes as u64;
        let state = Arc::new(StoreState {
            engine,
            dir: dir.to_owned(),
            config,
            boot,
            overlays: (0..lanes).map(|_| RwLock::new(Overlay::default())).collect(),
            row_cache: (0..lanes).map(|_| RowCache::new(row_cache_bytes)).collect(),
            leaves: Leaves::new(index.leaf_log.leaves()),
            keys: KeyIndex::new(index.keys_built),
            epochs: Epochs::new(index.epochs),
            sizes: Sizes::new(index.leaf_log.sizes()),
            leaf_log: Mutex::new(index.leaf_log),
            counters,
            usage: (0..lanes).map(|_| Mutex::default()).collect(),
            repair: Repair::new(on_disk, recovery != Recovery::LostData, has_lost),
            scheduler: Scheduler::default(),
            wants_seal: AtomicBool::new(false),
            has_swept: AtomicBool::new(false),
            awaits_deletions: AtomicBool::new(false),
            memory: OnceLock::new(),
            poison: OnceLock::new(),
            missing: OnceLock::new(),
            is_outdated: Arc::default(),
            corruptions,
            unrecovered: Unrecovered::load(&directory)?,
            #[cfg(test)]
            slow_disk: OnceLock::new(),
            complete,
            directory,
        });
        state.engine.open_tables();
        state.check_disk();
        if has_replayed {
            state.schedule_replay_flush();
        }
        state.load_usage();
        state.report_pre_open_losses(&pre_open_loss.map_or_default(|lost| lost.arcs));
        let store = start(&state).map_err(OpenError::at(dir))?;
        Ok(Opened { store, durable })
    }
}

impl Opened {
    /// The result of recovery, for the log. [`Durable::recovery`] omits single blocks, which need no full rebuild.
    pub(crate) fn outcome(&self) -> &'static str {
        let state = &self.store.state;
        let lacks_data = state.repair.persisted().0.is_some_and(|persisted| persisted.lacks_data);
        match self.durable.recovery {
            Recovery::Fresh => "Fresh",
            Recovery::Intact if !lacks_data && state.unrecovered.get().is_none() => {
                if self.store.damaged_records() == 0 { "Intact" } else { "Repaired" }
            }
            Recovery::Intact | Recovery::LostData => "LostData",
        }
    }
}

/// Starts the store's threads.
fn start(state: &Arc<StoreState>) -> io::Result<Store> {
    let (to_writer, jobs) = channel();
    let (to_maintenance, wakes) = sync_channel(1);
    let queues = Vec::new();
    let threads = Vec::new();
    let (to_usage, usage_jobs) = channel();
    let usage = UsageReader(to_usage);
    let mut store = Store {
        state: Arc::clone(state),
        queues,
        writer: Some(to_writer.clone()),
        key_build: None,
        usage,
        threads,
    };
    let pools = Arc::new(Pools::new(&state.config)?);
    for number in 0..state.overlays.len() {
        let state = Arc::clone(state);
        let queue = Arc::new_cyclic(|queue: &Weak<TaskQueue>| {
            let queue = Weak::clone(queue);
            let wake = Arc::new(move || queue.upgrade().iter().for_each(|queue| queue.wake()));
            TaskQueue::new(StoreShard {
                state: Arc::clone(&state),
                writer: to_writer.clone(),
                deferred: Deferred::new(Readers {
                    state: Arc::clone(&state),
                    pools: Arc::clone(&pools),
                    wake,
                }),
                minters: Minters::new(),
                completions: Vec::new(),
                staged: Staged::new(number, 0),
                jobs: Vec::new(),
                losses: 0,
            })
        });
        store.queues.push(Arc::clone(&queue));
        let work = move || queue.work(&state);
        store.threads.push(spawn(&store.state, format!("store-shard-{number}"), work)?);
    }
    let writer = Writer {
        state: Arc::clone(state),
        jobs,
        queues: if state.config.applies_in_writer() { store.queues.clone() } else { Vec::new() },
        maintenance: to_maintenance,
        sync_interval: Duration::from_millis(state.config.sync_interval_ms),
        unsynced_since: None,
        bytes_since_wakeup: 0,
        shared_sync: None,
    };
    store.threads.push(spawn(state, "store-writer".to_owned(), move || writer.work())?);
    let (to_reclaim, closing) = sync_channel(1);
    let maintenance = Maintenance { state: Arc::clone(state), wakes, _reclaim: to_reclaim };
    store.threads.push(spawn(state, "store-maintain".to_owned(), move || maintenance.work())?);
    let reclaim = Reclaim { state: Arc::clone(state), closing };
    store.threads.push(spawn(state, "store-reclaim".to_owned(), move || reclaim.work())?);
    let counted = Arc::clone(state);
    store.threads.push(spawn(state, "store-usage".to_owned(), move || usage::work(&counted, &usage_jobs))?);
    let (to_key_build, closing) = channel();
    let indexed = Arc::clone(state);
    let queues = store.queues.clone();
    store.key_build = Some(to_key_build);
    store
        .threads
        .push(spawn(state, "store-keys".to_owned(), move || key_build::work(&indexed, &queues, &closing))?);
    Ok(store)
}

/// Spawns a thread that poisons the store if it panics, so that no caller waits forever.
fn spawn(
    state: &Arc<StoreState>,
    name: String,
    work: impl FnOnce() + Send + 'static,
) -> io::Result<JoinHandle<()>> {
    let guard = PanicGuard { state: Arc::clone(state), name: name.clone() };
    std::thread::Builder::new().name(name).spawn(move || {
        let _guard = guard;
        work();
    })
}

/// Poisons the store when dropped during a panic.
struct PanicGuard {
    state: Arc<StoreState>,
    name: String,
}

impl Drop for PanicGuard {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.state.poison(format!("thread {} panicked", self.name));
        }
    }
}
