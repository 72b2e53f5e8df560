//! The journal writer, with group commit.
//!
//! fjall holds its journal lock across write and sync. So one thread collects what the shards have applied,
//! commits it as one batch and syncs once. Operations that changed nothing wait too: their `Synced` promises
//! that what they read is durable.
//!
//! A failed commit is never retried, since the journal's state is then unknown. The process must restart and
//! recover.
//!
//! A sync costs as much as several writes. So under load the writer waits briefly for more writes before the next one. It
//! never waits longer than a sync takes, and a lone write does not wait.

use std::io;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender};
use std::sync::{Arc, PoisonError};
use std::time::{Duration, Instant};

use byteview::ByteView;
use dynamo_core::store::Ticket;
use dynamo_types::id::Boot;
use dynamo_types::level::Durability;
use dynamo_types::wire::Protocol;

use super::queue::{TaskQueue, WriterTurn};
use super::staged::{Job, Staged};
use super::task::INTERNAL;
use crate::store::StoreState;
use crate::store::completion::Completion;
use crate::store::engine::{EngineResult, RowWrite};
use crate::store::format::encoding;
use crate::store::format::layout::{self, Space};
use crate::store::format::sizes::{self, SizeDelta};
use crate::store::index::keys::IndexChanges;
use crate::store::index::merkle::STRIPES as SHARDS_MAX;
use crate::store::index::usage_log;

/// Larger batches would only add latency.
const BATCH_OPS_MAX: usize = 1_024;

/// A soft limit that keeps a commit within a few milliseconds.
const BATCH_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Batch sizes that justify a commit delay. Smaller ones mean light load, and larger ones already amortise
/// the sync.
const DELAYED_OPS: std::ops::Range<u64> = 6..64;

/// The longest delay of a commit. On a slow disk, writes gather during the sync itself.
const DELAY_MAX: Duration = Duration::from_millis(2);

/// The polling interval during a write stall.
const FLUSH_WAIT: Duration = Duration::from_millis(2);

pub(crate) struct Writer {
    pub(crate) state: Arc<StoreState>,
    pub(crate) jobs: Receiver<Vec<Job>>,
    /// The shards whose writes this thread may apply.
    pub(crate) queues: Vec<Arc<TaskQueue>>,
    /// Wakes the thread that seals memtables.
    pub(crate) maintenance: SyncSender<()>,
    pub(crate) sync_interval: Duration,
    /// The time of the oldest unsynced commit.
    pub(crate) unsynced_since: Option<Instant>,
    pub(crate) bytes_since_wakeup: u64,
    /// How long the last batch took, if several writes shared its sync.
    pub(crate) shared_sync: Option<Duration>,
}

/// One group commit.
#[derive(Default)]
struct Batch {
    /// The last row of a key wins.
    rows: Vec<RowWrite>,
    bytes: usize,
    waiting: Vec<(Ticket, Durability)>,
    /// Each shard's last generation in the batch, or zero.
    generations: [u64; SHARDS_MAX],
    leaves: Vec<(u32, u128)>,
    deltas: Vec<SizeDelta>,
    usage_log: Vec<usage_log::Entry>,
    ends_sweep: bool,
    /// The protocol needed to read the rows.
    protocol: Protocol,
}

impl Writer {
    /// Runs until all shards have stopped, a commit fails or files are missing.
    pub(crate) fn work(mut self) {
        if let Err(error) = self.work_on() {
            self.state.engine_failed("cannot write the journal", &error);
        }
        self.run_shards(WriterTurn::Never);
    }

    fn work_on(&mut self) -> EngineResult<()> {
        let mut batch = Batch::default();
        loop {
            let is_awaited = self.queues.iter().filter(|queue| queue.await_writer()).count() > 0;
            let jobs = match if is_awaited { Ok(Vec::new()) } else { self.next() } {
                Ok(jobs) => jobs,
                Err(RecvTimeoutError::Timeout) => Vec::new(),
                Err(RecvTimeoutError::Disconnected) => return self.sync(),
            };
            let shared_sync = self.shared_sync.take();
            if let Some(took) = shared_sync {
                self.delay_commit(took);
            }
            let is_quick = shared_sync.is_some_and(|took| took <= DELAY_MAX);
            self.run_shards(if is_quick { WriterTurn::Soon } else { WriterTurn::Later });
            self.collect(jobs, &mut batch);
            if !batch.waiting.is_empty() {
                self.write(&mut batch)?;
                batch.clear();
            }
            if self.unsynced_since.is_some_and(|since| since.elapsed() >= self.sync_interval) {
                self.sync()?;
            }
        }
    }

    fn run_shards(&self, turn: WriterTurn) {
        self.queues.iter().for_each(|queue| queue.run_in_writer(&self.state, turn));
    }

    /// The next jobs; times out when buffered writes are due to be synced.
    fn next(&self) -> Result<Vec<Job>, RecvTimeoutError> {
        match self.unsynced_since {
            Some(since) => self.jobs.recv_timeout(self.sync_interval.saturating_sub(since.elapsed())),
            None => self.jobs.recv().map_err(|_| RecvTimeoutError::Disconnected),
        }
    }

    /// Under load, waits for more writes to share the next sync, for as long as the last one took.
    fn delay_commit(&self, shared_sync: Duration) {
        // Apply queued writes first, so that they are replicated during the delay.
        self.run_shards(WriterTurn::Next);
        if self.state.counters.unwritten.load(Relaxed) < DELAYED_OPS.end {
            std::thread::sleep(shared_sync.min(DELAY_MAX));
        }
    }

    /// Drains pending jobs, up to the batch limits.
    fn collect(&self, first: Vec<Job>, batch: &mut Batch) {
        first.into_iter().for_each(|job| batch.add(job, self.state.boot));
        while batch.waiting.len() < BATCH_OPS_MAX && batch.bytes < BATCH_BYTES_MAX {
            let Ok(jobs) = self.jobs.try_recv() else { break };
            jobs.into_iter().for_each(|job| batch.add(job, self.state.boot));
        }
    }

    fn write(&mut self, batch: &mut Batch) -> EngineResult<()> {
        let jobs = batch.waiting.len() as u64;
        self.add_leaf_log(batch);
        if !batch.usage_log.is_empty() {
            batch.rows.push(usage_log::row(&batch.usage_log));
        }
        if !batch.rows.is_empty() {
            batch.rows.extend(self.state.engine.journal_gc.take_tombstones().map(|key| (key, None)));
        }
        batch.sort_rows();
        self.wait_for_flush();
        if self.state.counters.is_disk_full.load(Relaxed) {
            // This write must succeed, so release some of the reserve if needed.
            self.state.check_disk();
        }
        let wants_sync = batch.waiting.iter().any(|&(_, wanted)| wanted == Durability::Synced);
        if !batch.rows.is_empty() {
            if batch.protocol > self.state.directory.protocol() {
                self.require_journal()?;
            }
            // Raise the format first, or an older release would mistake new rows for corruption.
            self.state.directory.raise_format(batch.protocol)?;
            let mode = if wants_sync { Durability::Synced } else { Durability::Buffered };
            self.state.directory.watermark.record_batch(&self.state.engine, &batch.rows);
            let index_changes = IndexChanges::of(&batch.rows);
            let began = Instant::now();
            self.state.engine.commit_distinct(&mut batch.rows.drain(..), mode)?;
            self.state.keys.committed(&index_changes);
            // A large batch takes long on a good disk, too.
            if wants_sync && batch.bytes < BATCH_BYTES_MAX / 4 {
                let took_us = u64::try_from(began.elapsed().as_micros()).unwrap_or(0);
                self.state.counters.syncs_us.fetch_add(took_us, Relaxed);
                self.state.counters.syncs.fetch_add(1, Relaxed);
                if jobs >= DELAYED_OPS.start {
                    self.shared_sync = Some(began.elapsed());
                }
            }
            self.unsynced_since =
                if wants_sync { None } else { self.unsynced_since.or(Some(Instant::now())) };
        } else if wants_sync {
            self.sync()?;
        }
        // After the sync, so that no removal before it is missed.
        self.require_journal()?;
        self.acknowledge(&batch.waiting);
        self.settle(batch.generations);
        assert!(
            self.state.counters.unwritten.fetch_sub(jobs, Relaxed) >= jobs,
            "committed more operations than were staged"
        );
        if batch.ends_sweep {
            self.state.has_swept.store(true, Relaxed);
        }
        self.wake_maintenance(batch.bytes as u64);
        Ok(())
    }

    /// Stops the writer if a restart would not find the journal. As in a crash, operations that are already
    /// applied never complete: they may have been replicated, so they have not failed either.
    fn require_journal(&self) -> io::Result<()> {
        if self.state.check_journal() { Ok(()) } else { Err(io::ErrorKind::NotFound.into()) }
    }

    /// Adds the rows for the leaves and sizes that a batch changes.
    fn add_leaf_log(&self, batch: &mut Batch) {
        let mut leaf_log = self.state.leaf_log();
        let sizes = sizes::changed(&mut batch.deltas, leaf_log.sizes());
        batch.rows.extend(leaf_log.change(&batch.leaves, &sizes));
    }

    /// Stalls writes while the memtables are far over their limit. This is the only backpressure from a slow
    /// disk. It is skipped when flushes cannot make progress.
    fn wait_for_flush(&self) {
        let state = &self.state;
        let max = state.memtables_bytes_max();
        let can_progress = || {
            let scheduler = &state.scheduler;
            let repair = &state.repair;
            state.has_space()
                && !scheduler.is_out_of_space()
                && !scheduler.is_backing_off()
                && !repair.awaits_writer()
                && !state.is_stopped()
        };
        while state.engine.memtable_bytes() > max && can_progress() {
            _ = self.maintenance.try_send(());
            std::thread::sleep(FLUSH_WAIT);
        }
    }

    /// A sync covers all earlier commits, so a buffered write may report a higher durability than it
    /// requested.
    fn acknowledge(&self, waiting: &[(Ticket, Durability)]) {
        let unsynced = self.unsynced_since.is_some();
        let reached = if unsynced { Durability::Buffered } else { Durability::Synced };
        if !unsynced {
            self.state.directory.watermark.record_synced(&self.state.engine);
        }
        let reported = waiting.iter().filter(|&&(ticket, _)| ticket != INTERNAL);
        let synced = reported.map(|&(ticket, _)| Completion::Synced(ticket, reached));
        (self.state.complete)(synced.collect());
    }

    /// Drops committed rows from the overlays.
    fn settle(&self, generations: [u64; SHARDS_MAX]) {
        for (overlay, generation) in self.state.overlays.iter().zip(generations).filter(|(_, last)| *last > 0)
        {
            overlay.write().unwrap_or_else(PoisonError::into_inner).settle(generation);
        }
    }

    fn sync(&mut self) -> EngineResult<()> {
        if self.unsynced_since.take().is_some() {
            self.state.engine.sync()?;
        }
        Ok(())
    }

    /// Every eighth of a memtable, so that none grows far beyond its limit.
    fn wake_maintenance(&mut self, bytes: u64) {
        self.bytes_since_wakeup += bytes;
        if self.bytes_since_wakeup >= self.state.config.memtable_bytes / 8 {
            self.bytes_since_wakeup = 0;
            // Fails only if a wakeup is pending or the store is closing.
            _ = self.maintenance.try_send(());
        }
    }
}

impl Batch {
    fn add(&mut self, job: Job, boot: Boot) {
        match job {
            Job::Write(staged) => {
                let Staged { shard, generation, waiting, rows, leaves, deltas, usage_log, ends_sweep } =
                    staged;
                if !rows.is_empty() {
                    self.protocol = self.protocol.max(Protocol::OLDEST_LIVE);
                }
                let length = |value: &Option<ByteView>| value.as_ref().map_or(0, ByteView::len);
                self.bytes += rows.iter().map(|((_, key), value)| key.len() + length(value)).sum::<usize>();
                // A shard's jobs arrive in order, and each key belongs to one shard.
                self.rows.extend(rows);
                self.waiting.extend(waiting);
                let last = self.generations.get_mut(shard).expect("a valid shard number");
                assert!(
                    std::mem::replace(last, generation) < generation,
                    "jobs of a shard arrived out of order"
                );
                self.leaves.extend(leaves);
                self.deltas.extend(deltas);
                self.usage_log.extend(usage_log);
                self.ends_sweep |= ends_sweep;
            }
            Job::Keep(ticket, kept) => {
                let (protocol, row) = encoding::encode_state(&kept);
                self.protocol = self.protocol.max(protocol);
                self.put(layout::KEPT, row);
                // After data loss, this is what first records the incarnation. See `recovery::recovery`.
                self.put(layout::BOOT, boot.0.to_be_bytes().into());
                self.waiting.push((ticket, Durability::Synced));
            }
        }
    }

    fn put(&mut self, key: &[u8], value: ByteView) {
        self.rows.push(((Space::Index, ByteView::from(key)), Some(value)));
    }

    /// Keeps the last row of each key. Sorted rows are faster to insert into a memtable.
    fn sort_rows(&mut self) {
        self.rows.sort_by(|(left, _), (right, _)| left.cmp(right));
        self.rows.dedup_by(|(key, later), (kept_key, kept)| {
            let is_same = key == kept_key;
            if is_same {
                std::mem::swap(later, kept);
            }
            is_same
        });
    }

    /// Keeps the allocations.
    fn clear(&mut self) {
        let Self { rows, bytes, waiting, generations, leaves, deltas, usage_log, ends_sweep, protocol } =
            self;
        rows.clear();
        waiting.clear();
        leaves.clear();
        deltas.clear();
        usage_log.clear();
        (*bytes, *generations, *ends_sweep, *protocol) = Default::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_write_to_a_key_wins_in_a_batch() {
        let row = |key: &str, value: Option<&str>| ((Space::Objects, key.into()), value.map(ByteView::from));
        let [b1, a1, b2, a2, b3] =
            [("b", Some("1")), ("a", Some("1")), ("b", None), ("a", None), ("b", Some("3"))]
                .map(|(key, value)| row(key, value));
        let mut batch = Batch { rows: vec![b1, a1, b2, a2.clone(), b3.clone()], ..Batch::default() };
        batch.sort_rows();
        assert_eq!(batch.rows, [a2, b3]);
    }
}
