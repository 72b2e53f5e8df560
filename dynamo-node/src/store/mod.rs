//! The store: operations in, completions out.
//!
//! ```text
//! submit ─→ lane: read, merge, apply ─→ Applied
//!                    │ rows
//!                    └─→ writer: one batch, one sync ─→ Synced
//! ```
//!
//! What an operation does is decided by the core's pure functions ([`dynamo_core::store`]); here is where rows lie
//! (`layout`, `form`), who runs them (`lane`, `backlog`), how they reach the disk (`writer`), and what the storage engine must be
//! kept from doing, and to doing (`engine`, `upkeep`, `flush`, `merging`, `reclaim`, `journals`, `keyspaces`). What cannot be read is taken out
//! (`mending`). Nothing here retries a write, and nothing hides that it failed.

mod backlog;
mod before;
mod blocks;
mod completion;
mod compression;
mod config;
mod contents;
mod copied;
mod damaged;
mod database;
mod directory;
mod disposal;
mod engine;
mod epochs;
mod error;
pub(crate) mod files;
mod filler;
mod flush;
mod form;
mod glance;
mod heard;
mod journal;
mod journals;
mod keyspaces;
mod lane;
mod layout;
mod ledger;
mod listing;
mod losing;
mod losses;
mod mending;
mod merging;
mod open;
mod overlay;
mod pace;
mod poison;
mod recent;
mod reclaim;
mod recovery;
mod reindex;
mod reserve;
mod restoring;
mod sizes;
mod staged;
mod survey;
mod tables;
mod tally;
mod tree;
mod unflushed;
mod upkeep;
mod view;
mod watermarks;
mod witness;
mod writeback;
mod writer;

#[cfg(test)]
mod model;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::mpsc::Sender;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::thread::JoinHandle;

use dynamo_core::durable::Durable;
use dynamo_core::row::Row;
use dynamo_core::store::change::leaf_ends;
use dynamo_core::store::{Found, Query, StoreOp, Ticket};
use shared::id::{Boot, ClusterId, NodeId};
use shared::token::Token;
use shared::wire::look::StoreStatus;

pub use completion::{Complete, Completion};
pub use config::StoreConfig;
pub use error::OpenError;
pub use sizes::RangeSize;

use backlog::Backlog;
use directory::Directory;
use engine::Engine;
use epochs::Epochs;
use lane::Task;
use ledger::Ledger;
use mending::Mending;
use merging::Merging;
use overlay::Overlay;
use poison::Poison;
use recent::Recent;
use sizes::Sizes;
use tally::Tally;
use tree::Leaves;
use writer::Job;

/// How many times their limit memtables may grow to while the disk is behind.
const MEMTABLES_MAX: u64 = 2;

/// A store that was opened, and what it knew.
#[derive(Debug)]
pub struct Opened {
    /// The store.
    pub store: Store,
    /// What survived; its start is counted and on the disk.
    pub durable: Durable,
}

/// The node's store. Dropping it closes it.
pub struct Store {
    inner: Arc<Inner>,
    /// One for each lane. Lanes end when these are closed, the writer when the lanes have, upkeep when the
    /// writer has, reclaim when upkeep has.
    backlogs: Vec<Arc<Backlog>>,
    /// Wakes the writer; `None` while the store closes.
    writer: Option<Sender<Vec<Job>>>,
    threads: Vec<JoinHandle<()>>,
}

impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store")
            .field("dir", &self.inner.dir)
            .field("boot", &self.inner.boot)
            .finish_non_exhaustive()
    }
}

/// What the store's threads share.
struct Inner {
    /// Dropped before the directory is unlocked.
    engine: Engine,
    config: StoreConfig,
    dir: PathBuf,
    boot: Boot,
    /// One for each lane.
    overlays: Vec<RwLock<Overlay>>,
    /// One for each lane.
    recent: Vec<Recent>,
    leaves: Leaves,
    epochs: Epochs,
    sizes: Sizes,
    ledger: Mutex<Ledger>,
    tally: Tally,
    mending: Mending,
    merging: Merging,
    /// Whether memtables are to be sealed however full they are: what was removed waits for it.
    wants_seal: AtomicBool,
    poison: Poison,
    complete: Complete,
    directory: Directory,
}

/// Whether a folder could be the store of this node, as far as can be told without touching it.
pub fn check(dir: &Path, cluster: ClusterId, node: NodeId) -> Result<(), OpenError> {
    directory::check(dir, cluster, node)
}

/// Which process has a store open; `None`: none that lives.
pub fn holder(dir: &Path) -> Option<u32> {
    directory::holder(dir)
}

impl Store {
    /// Opens the store of a node, or creates it; counts this start, and syncs the count.
    ///
    /// `complete` is told what becomes of operations, from the store's threads. It must not block.
    pub fn open(
        dir: &Path,
        cluster: ClusterId,
        node: NodeId,
        config: StoreConfig,
        complete: Complete,
    ) -> Result<Opened, OpenError> {
        open::open(dir, cluster, node, config, complete)
    }

    /// Hands operations over, each lane's together: a thread that is woken for each costs more than what it is woken for. Returns at once; all
    /// else is told by completions.
    pub fn submit(&self, ops: impl IntoIterator<Item = (Ticket, StoreOp)>) {
        let (mut tasks, mut ops) = (<[Vec<Task>; tree::RUNS]>::default(), ops.into_iter());
        while let Some((ticket, op)) = ops.next() {
            let (token, task) = task_of(ticket, op);
            if let Some(tasks) = tasks.get_mut(self.inner.lane_of(token)) {
                if tasks.is_empty() {
                    tasks.reserve(1 + ops.size_hint().0);
                }
                tasks.push(task);
            }
        }
        let mut wakes_writer = false;
        for (backlog, tasks) in self.backlogs.iter().zip(tasks).filter(|(_, tasks)| !tasks.is_empty()) {
            wakes_writer |= backlog.add(tasks);
        }
        if let Some(writer) = self.writer.as_ref().filter(|_| wakes_writer) {
            // A writer that is gone has failed, which was told as `Poisoned`: the process is about to leave.
            _ = writer.send(Vec::new());
        }
    }

    /// What a query finds, if that can be told at once; it need not be submitted then.
    pub fn glance(&self, query: &Query) -> Option<Found> {
        self.inner.glance(query)
    }

    /// What is kept, and what could be kept; from counters, so that it costs nothing. The disk's numbers are a second old.
    pub fn status(&self) -> StoreStatus {
        let Inner { tally, poison, .. } = &*self.inner;
        let held = RangeSize::sum(&self.bytes_by_range());
        let refuses_writes = poison.reason().or_else(|| self.inner.disk_refusal());
        StoreStatus {
            records: held.records,
            stored_bytes: held.bytes,
            conflicts: tally.conflicts.load(Relaxed),
            hints: tally.hint_rows(),
            quarantined: tally.quarantined.load(Relaxed),
            disk_used_bytes: tally.disk_used_bytes.load(Relaxed),
            disk_free_bytes: tally.disk_free_bytes.load(Relaxed),
            refuses_writes: refuses_writes.or_else(|| self.inner.hint_refusal()),
            compaction: self.inner.engine.compaction(),
        }
    }

    /// What is held as an owner in each of [`RANGES`](shared::wire::telemetry::RANGES) equal ranges of the ring, in order; as of what was applied.
    pub fn bytes_by_range(&self) -> Vec<RangeSize> {
        self.inner.sizes.by_range()
    }

    /// How many bytes is kept for each owner that is away; from counters.
    pub fn hint_bytes_by_owner(&self) -> BTreeMap<NodeId, u64> {
        self.inner.tally.hint_bytes_by_owner()
    }

    /// How many small batches were synced since the start, and in how many microseconds in all.
    pub fn syncs(&self) -> (u64, u64) {
        (self.inner.tally.syncs.load(Relaxed), self.inner.tally.syncs_us.load(Relaxed))
    }

    /// Lets flushes and merges of tables have so much of the time, in percent. They take more where they fall behind.
    pub fn pace_merges(&self, percent: u8) {
        self.inner.engine.pace.grant(percent);
    }

    /// How many rows could not be read since the start.
    pub fn damaged_records(&self) -> u64 {
        self.inner.tally.damaged.load(Relaxed)
    }

    /// How many marks were not kept since the start, for want of room.
    pub fn marks_skipped(&self) -> u64 {
        self.inner.tally.marks_skipped.load(Relaxed)
    }

    /// Finishes what was submitted, syncs it, and stops. Not to be called from a completion.
    pub fn close(self) {
        drop(self);
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        self.pace_merges(100);
        self.writer = None;
        self.backlogs.iter().for_each(|backlog| backlog.close());
        for thread in self.threads.drain(..) {
            // A thread that panicked was told as `Poisoned`.
            _ = thread.join();
        }
        if self.inner.poison.reason().is_none()
            && let Err(error) = self.inner.directory.note_closed()
        {
            tracing::warn!(%error, "a copy that is made of this store from now on will count as one that lacks data");
        }
    }
}

impl Inner {
    /// For the writer, and for whoever mends while it has nothing to write.
    fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Why nothing is written, if the disk is at its low-water mark, or has too little room for tables to be merged.
    fn disk_refusal(&self) -> Option<String> {
        let mark = self.config.disk_free_bytes_min;
        let why = if self.tally.is_disk_full.load(Relaxed) {
            format!("fewer than the low-water mark of {mark}")
        } else if self.merging.is_held_up() {
            "too few to merge tables".to_owned()
        } else if self.merging.is_resting() && self.engine.memtable_bytes() > self.memtables_bytes_max() {
            return Some(
                "tables on the disk cannot be merged, for the reason in the log; reads go on".to_owned(),
            );
        } else {
            return None;
        };
        let free = self.tally.disk_free_bytes.load(Relaxed);
        Some(format!(
            "the disk has {free} bytes free, {why}; what makes room still works: `delete`, `conflict resolve`, `bucket delete`"
        ))
    }

    /// How much memtables may hold while the disk is behind.
    fn memtables_bytes_max(&self) -> u64 {
        self.config.memtable_bytes.saturating_mul(MEMTABLES_MAX)
    }

    /// Whether a memtable can be written to the disk: if there is no room, trying it ends the storage engine.
    fn has_room(&self) -> bool {
        self.tally.disk_free_bytes.load(Relaxed) >= self.needed_bytes()
    }

    /// Gives the store up because the storage engine has failed, and says why in the words of whoever knows: the engine itself tells only
    /// that it has.
    fn engine_failed(&self, how: &str, error: &fjall::Error) {
        self.look_at_disk();
        let reason = match error {
            fjall::Error::Poisoned => heard::last().unwrap_or_else(|| error.to_string()),
            _ => error.to_string(),
        };
        let is_full = self.tally.disk_free_bytes.load(Relaxed) < reserve::FREE_BYTES_MIN;
        let what = if is_full {
            "the disk is full: make room and start the node again"
        } else if files::are_used_up(&reason) {
            files::USED_UP
        } else {
            "start the node again: damaged tables are mended before they are used"
        };
        self.poison(format!("{how} ({reason}): {what}; what was acknowledged is there"));
    }

    /// Why no hint is kept, if there is no room for any.
    fn hint_refusal(&self) -> Option<String> {
        let (kept, most) = (self.tally.hint_bytes(), self.config.hint_bytes_max);
        (kept >= most).then(|| format!("{kept} bytes of hints are kept, the limit is {most}"))
    }

    /// Gives the store up, once, and says so.
    fn poison(&self, reason: String) {
        if self.poison.set(&reason) {
            tracing::error!(%reason, "the store has failed");
            (self.complete)(vec![Completion::Poisoned(reason)]);
        }
    }
}

/// What a lane is given to do, and a token that says which lane.
fn task_of(ticket: Ticket, op: StoreOp) -> (Token, Task) {
    match op {
        StoreOp::Lane(op) => (op.row.token(), Task::Run(ticket, op)),
        StoreOp::Sweep(step) => (step.arc.first, Task::Sweep(ticket, step)),
        StoreOp::Raise(step) => (step.arc.first, Task::Raise(ticket, step)),
        StoreOp::Quarantine(step) => (step.arc.first, Task::Quarantine(ticket, step)),
        StoreOp::ForgetQuarantined { row } => (row.token(), Task::ForgetQuarantined(ticket, row)),
        StoreOp::MendLeaf { leaf, .. } => (leaf_ends(leaf).0, Task::MendLeaf(ticket, leaf)),
        StoreOp::Barrier { first, .. } => (first, Task::Barrier(ticket)),
        StoreOp::Query(query) => (first_token(&query), Task::Answer(ticket, query)),
        StoreOp::Keep(kept) => (Token(0), Task::Keep(ticket, kept)),
    }
}

/// Where a query is answered: in the lane that its rows belong to, so that it sees what was submitted there before.
fn first_token(query: &Query) -> Token {
    let start = Token(0);
    match query {
        Query::Held { row, .. } | Query::HeldUnless { row, .. } => row.token(),
        Query::HeldMany { rows, .. } => rows.first().map_or(start, Row::token),
        Query::Lacking { rows } | Query::Agreed { rows, .. } => {
            rows.first().map_or(start, |(row, _)| row.token())
        }

        Query::Scan { ranges, .. } => ranges.first().map_or(start, |range| range.first),
        Query::ScanHints { range: arc, .. }
        | Query::Hashes { arc, .. }
        | Query::Verify { arc, .. }
        | Query::KnownQuarantined { arc, .. }
        | Query::Garbage { arc, .. } => arc.first,
        Query::Roots { partitions } => partitions.first().map_or(start, |(_, arc)| arc.first),
        Query::Conflicts { after, .. } | Query::Quarantined { after, .. } => {
            after.as_ref().map_or(start, Row::token)
        }
        other => other.first_token().unwrap_or(start),
    }
}
