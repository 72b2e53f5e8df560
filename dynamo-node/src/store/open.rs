//! Opening: everything that has to be right before the first operation, in the order in which it can go wrong.

use std::io;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::sync::mpsc::{channel, sync_channel};
use std::sync::{Arc, Mutex, RwLock};
use std::thread::JoinHandle;
use std::time::Duration;

use dynamo_core::durable::{Durable, Recovery};
use dynamo_core::store::op::Minters;
use shared::id::{ClusterId, NodeId};

use super::backlog::Backlog;
use super::completion::Complete;
use super::config::StoreConfig;
use super::directory::Directory;
use super::epochs::Epochs;
use super::error::OpenError;
use super::lane::Lane;
use super::mending::Mending;
use super::merging::Merging;
use super::overlay::Overlay;
use super::poison::Poison;
use super::recent::Recent;
use super::reclaim::Reclaim;
use super::recovery::Recovered;
use super::reserve::Reserve;
use super::sizes::Sizes;
use super::staged::Staged;
use super::tree::{Leaves, RUNS};
use super::upkeep::{Upkeep, free_bytes};
use super::writer::Writer;
use super::{Inner, Opened, Store};

/// Opens or creates a store; see [`Store::open`].
pub(super) fn open(
    dir: &Path,
    cluster: ClusterId,
    node: NodeId,
    config: StoreConfig,
    complete: Complete,
) -> Result<Opened, OpenError> {
    if let Ok(free) = free_bytes(dir) {
        Reserve::of(dir).open_up(free).map_err(OpenError::at(dir))?;
    }
    let directory = Directory::take(dir, cluster, node)?;
    let Recovered { engine, has_replayed, recovery, boot, mut tally, mut index } =
        Recovered::from(&directory, &config)?;

    let on_disk = index.kept.clone();
    if let Some(lost) = engine.lost_before() {
        // The node hears where it was, and lacks no more than that.
        index.kept.clone_from(&lost.kept);
    }
    let has_lost = engine.lost_before().is_some();
    let durable = Durable { boot, recovery, kept: index.kept, actors: index.actors };
    (*tally.conflicts.get_mut(), *tally.quarantined.get_mut()) = (index.conflicts, index.quarantined);
    let lanes = config.lanes.clamp(1, RUNS);
    let recent_bytes_max = config.recent_bytes() / lanes as u64;
    let inner = Arc::new(Inner {
        engine,
        dir: dir.to_owned(),
        config,
        boot,
        overlays: (0..lanes).map(|_| RwLock::new(Overlay::default())).collect(),
        recent: (0..lanes).map(|_| Recent::new(recent_bytes_max)).collect(),
        leaves: Leaves::new(index.ledger.leaves()),
        epochs: Epochs::new(index.epochs),
        sizes: Sizes::new(index.ledger.sizes()),
        ledger: Mutex::new(index.ledger),
        tally,
        mending: Mending::new(on_disk, recovery != Recovery::LostData, has_lost),
        merging: Merging::default(),
        wants_seal: AtomicBool::new(has_replayed),
        poison: Poison::default(),
        complete,
        directory,
    });
    inner.look_at_disk();
    inner.tell_earlier_losses();
    let store = start(&inner).map_err(OpenError::at(dir))?;
    Ok(Opened { store, durable })
}

/// Starts the store's threads.
fn start(inner: &Arc<Inner>) -> io::Result<Store> {
    let (to_writer, jobs) = channel();
    let (to_upkeep, wakes) = sync_channel(1);
    let (backlogs, threads) = (Vec::new(), Vec::new());
    let mut store = Store { inner: Arc::clone(inner), backlogs, writer: Some(to_writer.clone()), threads };
    for number in 0..inner.overlays.len() {
        let (inner, writer) = (Arc::clone(inner), to_writer.clone());
        let (minters, told, jobs, staged) = (Minters::new(), Vec::new(), Vec::new(), Staged::new(number, 0));
        let lane = Lane { inner: Arc::clone(&inner), writer, minters, told, staged, jobs, losses: 0 };
        let backlog = Arc::new(Backlog::new(lane));
        store.backlogs.push(Arc::clone(&backlog));
        let work = move || backlog.work(&inner);
        store.threads.push(spawn(&store.inner, format!("store-lane-{number}"), work)?);
    }
    let writer = Writer {
        inner: Arc::clone(inner),
        jobs,
        backlogs: store.backlogs.clone(),
        upkeep: to_upkeep,
        sync_interval: Duration::from_millis(inner.config.sync_interval_ms),
        unsynced_since: None,
        bytes_since_upkeep: 0,
        shared_sync: None,
    };
    store.threads.push(spawn(inner, "store-writer".to_owned(), move || writer.work())?);
    let (to_reclaim, closing) = sync_channel(1);
    let upkeep = Upkeep { inner: Arc::clone(inner), wakes, _reclaim: to_reclaim };
    store.threads.push(spawn(inner, "store-upkeep".to_owned(), move || upkeep.work())?);
    let reclaim = Reclaim { inner: Arc::clone(inner), closing };
    store.threads.push(spawn(inner, "store-reclaim".to_owned(), move || reclaim.work())?);
    Ok(store)
}

/// A thread whose panic is not silent: without it, whoever waits for it would wait for ever.
fn spawn(
    inner: &Arc<Inner>,
    name: String,
    work: impl FnOnce() + Send + 'static,
) -> io::Result<JoinHandle<()>> {
    let bell = Bell { inner: Arc::clone(inner), name: name.clone() };
    std::thread::Builder::new().name(name).spawn(move || {
        let _bell = bell;
        work();
    })
}

/// Rings when its thread panics.
struct Bell {
    inner: Arc<Inner>,
    name: String,
}

impl Drop for Bell {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.inner.poison(format!("the thread {} has panicked", self.name));
        }
    }
}
