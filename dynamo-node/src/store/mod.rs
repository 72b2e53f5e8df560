//! The local store: operations in, completions out.
//!
//! ```text
//!           readers: cache misses, scans
//!                     ↑↓
//! submit ─→ shard: read, merge, apply ─→ Applied
//!                     │ rows
//!                     └─→ writer: one batch, one sync ─→ Synced
//! ```
//!
//! The pure functions in [`dynamo_core::store`] define what an operation does. This module runs them and
//! persists the result. It never retries a write or hides a failure.
//!
//! From the lowest layer up: `format`, `engine`, `datadir`, `index`, `read`, `recovery`, `compaction`,
//! `write`, `usage`. The upper five share `StoreState`. See `shared/docs/internals/storage.md`.

mod compaction;
mod completion;
mod config;
mod datadir;
mod engine;
mod error;
pub(crate) mod files;
mod format;
#[cfg(fuzzing)]
pub mod fuzz;
mod index;
mod open;
mod read;
mod recovery;
mod state;
mod usage;
mod write;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::mpsc::Sender;
use std::thread::JoinHandle;

use dynamo_core::durable::Durable;
use dynamo_core::record::row::Row;
use dynamo_core::store::change::leaf_ends;
use dynamo_core::store::{Found, StoreOp, StoreQuery, Ticket};
use dynamo_types::id::NodeId;
use dynamo_types::token::{PartitionId, Token};
use dynamo_types::wire::node::StoreIntegrity;
use dynamo_types::wire::status::StoreStatus;

pub use completion::{Complete, Completion};
pub use config::StoreConfig;
pub use datadir::check;
pub use datadir::lock::holder;
pub use error::OpenError;
pub use format::sizes::RangeSize;
pub(crate) use usage::UsageReader;

use crate::record_memory::RecordMemory;
use index::merkle;
use state::StoreState;
use write::queue::TaskQueue;
use write::staged::Job;
use write::task::Task;

/// An open store and its recovered state.
#[derive(Debug)]
pub struct Opened {
    pub store: Store,
    /// The recovered state, with the new incarnation already on disk.
    pub durable: Durable,
}

/// The node's store. Dropping it closes it.
pub struct Store {
    state: Arc<StoreState>,
    /// One per shard. Closing them stops the shards, then the writer, then the background threads.
    queues: Vec<Arc<TaskQueue>>,
    /// Wakes the writer; `None` while the store closes.
    writer: Option<Sender<Vec<Job>>>,
    /// Dropping this stops the thread that builds the key index.
    key_build: Option<Sender<()>>,
    usage: UsageReader,
    threads: Vec<JoinHandle<()>>,
}

impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store")
            .field("dir", &self.state.dir)
            .field("boot", &self.state.boot)
            .finish_non_exhaustive()
    }
}

impl Store {
    /// Queues operations and returns at once. Submit them in batches: waking a thread costs more than an
    /// operation.
    pub fn submit(&self, ops: impl IntoIterator<Item = (Ticket, StoreOp)>) {
        let mut tasks = <[Vec<Task>; merkle::STRIPES]>::default();
        let mut ops = ops.into_iter();
        while let Some((ticket, op)) = ops.next() {
            let (token, task) = task_of(ticket, op);
            if let Some(tasks) = tasks.get_mut(self.state.shard_of(token)) {
                if tasks.is_empty() {
                    tasks.reserve(1 + ops.size_hint().0);
                }
                tasks.push(task);
            }
        }
        let mut wakes_writer = false;
        for (queue, tasks) in self.queues.iter().zip(tasks).filter(|(_, tasks)| !tasks.is_empty()) {
            wakes_writer |= queue.add(tasks);
        }
        if wakes_writer && let Some(writer) = &self.writer {
            // If the writer has stopped, it has already reported `Poisoned`.
            _ = writer.send(Vec::new());
        }
    }

    /// Answers a query from memory. On `None`, submit it instead.
    pub fn query_cached(&self, query: &StoreQuery) -> Option<Found> {
        self.state.charge_read(query, self.state.query_cached(query)?).ok()
    }

    /// From now on, requests for large records fail while they would exceed this budget.
    pub(crate) fn limit_memory(&self, memory: &Arc<RecordMemory>) {
        self.state.memory.get_or_init(|| Arc::clone(memory));
    }

    /// A cheap summary from counters. Disk figures are up to a second old.
    pub fn status(&self) -> StoreStatus {
        let StoreState { counters, poison, .. } = &*self.state;
        let held = RangeSize::sum(&self.bytes_by_range());
        let refuses_writes = poison
            .get()
            .cloned()
            .or_else(|| self.state.missing_refusal())
            .or_else(|| self.state.disk_refusal());
        StoreStatus {
            records: held.records,
            stored_bytes: held.bytes,
            conflicts: counters.conflicts.load(Relaxed),
            hints: counters.hint_rows(),
            quarantined: counters.quarantined.load(Relaxed),
            disk_used_bytes: counters.disk_used_bytes.load(Relaxed),
            disk_free_bytes: counters.disk_free_bytes.load(Relaxed),
            refuses_writes: refuses_writes.or_else(|| self.state.hint_refusal()),
            compaction: self.state.engine.compaction(),
        }
    }

    /// The objects in each of [`RANGES`](dynamo_types::wire::telemetry::RANGES) equal ranges of the ring.
    pub fn bytes_by_range(&self) -> Vec<RangeSize> {
        self.state.sizes.by_range()
    }

    pub(crate) fn usage(&self) -> UsageReader {
        self.usage.clone()
    }

    /// The size of the hints for each owner.
    pub fn hint_bytes_by_owner(&self) -> BTreeMap<NodeId, u64> {
        self.state.counters.hint_bytes_by_owner()
    }

    /// Level 0 tables and sealed memtables, in all keyspaces. It is up to a second old.
    pub fn compaction_backlog(&self) -> u64 {
        self.state.counters.compaction_backlog.load(Relaxed)
    }

    /// The number of small batches synced since the start, and their total duration in microseconds.
    pub fn syncs(&self) -> (u64, u64) {
        (self.state.counters.syncs.load(Relaxed), self.state.counters.syncs_us.load(Relaxed))
    }

    /// Sets the share of time for flushes and compactions. 100 means that the latency objective is met. They
    /// take more when they fall behind.
    pub fn throttle_compaction(&self, percent: u8) {
        self.state.engine.throttle.grant(percent);
    }

    /// The low-water mark in effect, which leaves room for a compaction.
    pub fn disk_free_bytes_min(&self) -> u64 {
        self.state.counters.disk_free_bytes_min.load(Relaxed)
    }

    /// How many rows, blocks and files could not be read during or since the start.
    pub fn damaged_records(&self) -> u64 {
        self.state.counters.damaged.load(Relaxed) + self.state.corruptions.summary().0
    }

    /// The sets and maps that are near a limit of their bucket.
    pub(crate) fn collections_near_limit(
        &self,
        cluster: &dynamo_core::metadata::ClusterState,
        now_ms: u64,
    ) -> Vec<dynamo_types::wire::node::LargeCollection> {
        self.state.collections_near_limit(cluster, now_ms)
    }

    /// The background work whose last attempt failed.
    pub(crate) fn failing(&self) -> Vec<dynamo_types::wire::node::FailingOperation> {
        self.state.engine.failing.list()
    }

    /// Missing files, corruption and unacknowledged loss.
    pub fn integrity(&self) -> StoreIntegrity {
        let mut integrity = StoreIntegrity::default();
        integrity.missing_path = self.state.missing_path();
        (integrity.corruptions, integrity.last_corruption) = self.state.corruptions.summary();
        integrity.loss = self.state.unrecovered.get();
        integrity
    }

    /// A flag that is set once missing files have kept the node from storing newer cluster metadata.
    pub(crate) fn outdated_flag(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.state.is_outdated)
    }

    /// Records a loss that no replica could restore. It is saved before any node state that is submitted later.
    pub(crate) fn record_loss(&self, partitions: &[PartitionId], now_ms: u64) {
        self.state.unrecovered.add(partitions, now_ms);
    }

    /// Returns a blocking job that forgets the recorded loss.
    pub(crate) fn acknowledge_loss(&self) -> impl FnOnce() -> Result<(), String> + use<> {
        let state = Arc::clone(&self.state);
        move || match state.missing_refusal() {
            Some(reason) => Err(reason),
            None => state.unrecovered.acknowledge(&state.directory).map_err(|error| error.to_string()),
        }
    }

    /// How many marks were dropped at the hint limit since the start.
    #[cfg(test)]
    fn marks_skipped(&self) -> u64 {
        self.state.counters.marks_skipped.load(Relaxed)
    }

    /// Finishes what was submitted, syncs it, and stops. Not to be called from a completion.
    pub fn close(self) {
        drop(self);
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        self.throttle_compaction(100);
        self.usage.stop();
        self.key_build = None;
        self.writer = None;
        self.queues.iter().for_each(|queue| queue.close());
        for thread in self.threads.drain(..) {
            // A panic has already been reported as `Poisoned`.
            _ = thread.join();
        }
        if self.state.poison.get().is_some() || !self.state.check_files() {
            return;
        }
        self.state.save_unrecovered();
        self.state.save_usage();
        if let Err(error) = self.state.directory.mark_closed() {
            tracing::warn!(%error, "cannot record a clean shutdown; copies will count as incomplete");
        }
    }
}

/// The task for an operation, and the token that selects its shard.
fn task_of(ticket: Ticket, op: StoreOp) -> (Token, Task) {
    match op {
        StoreOp::Row(op) => (op.row.token(), Task::Run(ticket, op)),
        StoreOp::Sweep(step) => (step.arc.first, Task::Sweep(ticket, step)),
        StoreOp::Raise(step) => (step.arc.first, Task::Raise(ticket, step)),
        StoreOp::Quarantine(step) => (step.arc.first, Task::Quarantine(ticket, step)),
        StoreOp::DeleteQuarantined { row } => (row.token(), Task::DeleteQuarantined(ticket, row)),
        StoreOp::RepairLeaf { partition, leaf } => {
            (leaf_ends(leaf).0, Task::RepairLeaf(ticket, partition, leaf))
        }
        StoreOp::Barrier { partition, first } => (first, Task::Barrier(ticket, partition)),
        StoreOp::Query(query) => (first_token(&query), Task::Answer(ticket, query)),
        StoreOp::Keep(persisted) => (Token(0), Task::Keep(ticket, persisted)),
    }
}

/// Routes a query to the shard of its rows, so that it sees the operations submitted before it.
fn first_token(query: &StoreQuery) -> Token {
    let start = Token(0);
    match query {
        StoreQuery::Held { row, .. } | StoreQuery::HeldUnless { row, .. } => row.token(),
        StoreQuery::HeldMany { rows, .. } => rows.first().map_or(start, Row::token),
        StoreQuery::Lacking { rows } | StoreQuery::Agreed { rows, .. } => {
            rows.first().map_or(start, |(row, _)| row.token())
        }
        StoreQuery::Scan { ranges, .. } | StoreQuery::ScanKeys { ranges, .. } => {
            ranges.first().map_or(start, |range| range.first)
        }
        StoreQuery::ScanHints { range: arc, .. }
        | StoreQuery::ScanHeld { range: arc, .. }
        | StoreQuery::Hashes { arc, .. }
        | StoreQuery::Verify { arc, .. }
        | StoreQuery::KnownQuarantined { arc, .. }
        | StoreQuery::Garbage { arc, .. } => arc.first,
        StoreQuery::Roots { partitions } | StoreQuery::Counts { partitions, .. } => {
            partitions.first().map_or(start, |(_, arc)| arc.first)
        }
        StoreQuery::Conflicts { after, .. } | StoreQuery::Quarantined { after, .. } => {
            after.as_ref().map_or(start, Row::token)
        }
        other => other.first_token().unwrap_or(start),
    }
}
