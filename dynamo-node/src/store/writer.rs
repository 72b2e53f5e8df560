//! Writer: the one thread that writes the journal, and what "synced" means.
//!
//! fjall has no group commit of its own: it holds its journal across write, sync and insertion. So one thread takes
//! whatever the lanes have applied meanwhile, writes it as one batch with one row per key, and syncs once for all of
//! it. Every lane's order is kept, also by operations that changed nothing: their `Synced` says that what they read is
//! on the disk, so they wait like the others.
//!
//! It does not retry: a batch that could not be written may be half in the journal, and what is synced after a failed
//! sync is anybody's guess. The process has to leave and to read what is there.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender};
use std::sync::{Arc, PoisonError};
use std::time::{Duration, Instant};

use dynamo_core::durable::Kept;
use dynamo_core::store::Ticket;
use fjall::{PersistMode, Slice};
use shared::id::Boot;
use shared::level::Durability;
use shared::wire::Protocol;

use super::Inner;
use super::backlog::{Backlog, WriterComes};
use super::completion::Completion;
use super::engine::RowWrite;
use super::form;
use super::layout::{self, Space};
use super::sizes::{self, Growth};
use super::staged::Staged;
use super::tree::RUNS as LANES_MAX;

/// Most operations in a batch: at some microseconds each, more would only make the first of them wait.
const BATCH_OPS_MAX: usize = 1_024;

/// Most bytes in a batch, but for the last operation's: a batch is written and synced in a few milliseconds.
const BATCH_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Batches of this size are worth a delay. Fewer writes are no load, and more have paid for their sync.
const DELAYED_OPS: std::ops::Range<u64> = 6..64;

/// The longest delay of a commit. On a slow disk, writes gather during the sync itself.
const DELAY_MAX: Duration = Duration::from_millis(2);

/// How soon it is looked again whether the disk has caught up.
const FLUSH_WAIT: Duration = Duration::from_millis(2);

/// Requests wait while the database is reopened for compression, so that is done when memtables are this small.
const REPLAY_BYTES_MAX: u64 = 24 * 1024 * 1024;

/// What the writer is given.
pub(super) enum Job {
    Write(Staged),
    Keep(Ticket, Box<Kept>),
}

impl Job {
    /// How many operations wait for it.
    pub(super) fn operations(&self) -> u64 {
        match self {
            Self::Write(staged) => staged.waiting.len() as u64,
            Self::Keep(..) => 1,
        }
    }
}

/// The writer's own things.
pub(super) struct Writer {
    pub(super) inner: Arc<Inner>,
    pub(super) jobs: Receiver<Vec<Job>>,
    /// Of each lane. The writer runs their writes itself where it can.
    pub(super) backlogs: Vec<Arc<Backlog>>,
    /// Wakes the thread that seals memtables.
    pub(super) upkeep: SyncSender<()>,
    pub(super) sync_interval: Duration,
    /// When the oldest commit was made that is not synced.
    pub(super) unsynced_since: Option<Instant>,
    pub(super) bytes_since_upkeep: u64,
    /// How long the last batch took, if several writes shared its sync.
    pub(super) shared_sync: Option<Duration>,
}

/// What goes to the journal at once.
#[derive(Default)]
struct Batch {
    /// Of several with one key the last holds.
    rows: Vec<RowWrite>,
    bytes: usize,
    waiting: Vec<(Ticket, Durability)>,
    /// Of each lane the last one in the batch; zero: none.
    generations: [u64; LANES_MAX],
    leaves: Vec<(u32, u128)>,
    growths: Vec<Growth>,
    ends_sweep: bool,
    /// What it takes to read all of it.
    protocol: Protocol,
}

impl Writer {
    /// Works until every lane is gone, or until a write fails.
    pub(super) fn work(mut self) {
        if let Err(error) = self.work_on() {
            self.inner.engine_failed("the journal cannot be written", &error);
        }
        self.run_lanes(WriterComes::Never);
    }

    fn work_on(&mut self) -> fjall::Result<()> {
        let mut batch = Batch::default();
        loop {
            let is_awaited = self.backlogs.iter().filter(|backlog| backlog.await_writer()).count() > 0;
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
            self.run_lanes(if is_quick { WriterComes::Soon } else { WriterComes::Later });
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

    fn run_lanes(&self, comes: WriterComes) {
        self.backlogs.iter().for_each(|backlog| backlog.run_in_writer(&self.inner, comes));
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
        // What waits already goes to the other replicas meanwhile.
        self.run_lanes(WriterComes::Next);
        if self.inner.tally.unwritten.load(Relaxed) < DELAYED_OPS.end {
            std::thread::sleep(shared_sync.min(DELAY_MAX));
        }
    }

    /// Everything that waits, up to the limits of a batch.
    fn collect(&self, first: Vec<Job>, batch: &mut Batch) {
        first.into_iter().for_each(|job| batch.add(job, self.inner.boot));
        while batch.waiting.len() < BATCH_OPS_MAX && batch.bytes < BATCH_BYTES_MAX {
            let Ok(jobs) = self.jobs.try_recv() else { break };
            jobs.into_iter().for_each(|job| batch.add(job, self.inner.boot));
        }
    }

    fn write(&mut self, batch: &mut Batch) -> fjall::Result<()> {
        let jobs = batch.waiting.len() as u64;
        self.add_ledger(batch);
        if !batch.rows.is_empty() {
            batch.rows.extend(self.inner.engine.watermarks.take_tombstones().map(|key| (key, None)));
        }
        batch.sort_rows();
        self.wait_for_flush();
        if self.inner.tally.is_disk_full.load(Relaxed) {
            // What is written now is the node's own, and has to find room: the reserve gives some if nothing else does.
            self.inner.look_at_disk();
        }
        let wants_sync = batch.waiting.iter().any(|&(_, wanted)| wanted == Durability::Synced);
        if !batch.rows.is_empty() {
            // An older program has to learn it from the directory, before it takes a row that it cannot read for a damaged one.
            self.inner.directory.raise_format(batch.protocol)?;
            let mode = if wants_sync { PersistMode::SyncData } else { PersistMode::Buffer };
            self.inner.note_batch(&batch.rows);
            let began = Instant::now();
            self.inner.engine.commit_distinct(&mut batch.rows.drain(..), mode)?;
            // A large batch takes long on a good disk, too.
            if wants_sync && batch.bytes < BATCH_BYTES_MAX / 4 {
                let took_us = u64::try_from(began.elapsed().as_micros()).unwrap_or(0);
                self.inner.tally.syncs_us.fetch_add(took_us, Relaxed);
                self.inner.tally.syncs.fetch_add(1, Relaxed);
                if jobs >= DELAYED_OPS.start {
                    self.shared_sync = Some(began.elapsed());
                }
            }
            self.unsynced_since =
                if wants_sync { None } else { self.unsynced_since.or(Some(Instant::now())) };
        } else if wants_sync {
            self.sync()?;
        }
        if !self.inner.tally.is_disk_full.load(Relaxed) {
            self.inner.engine.enable_compression(self.inner.directory.protocol(), REPLAY_BYTES_MAX)?;
        }
        self.tell(&batch.waiting);
        self.settle(batch.generations);
        self.inner.tally.unwritten.fetch_sub(jobs, Relaxed);
        if batch.ends_sweep {
            self.inner.wants_seal.store(true, Relaxed);
        }
        self.wake_upkeep(batch.bytes as u64);
        Ok(())
    }

    /// Adds the rows for the leaves and sizes that a batch changes.
    fn add_ledger(&self, batch: &mut Batch) {
        let mut ledger = self.inner.ledger();
        batch.protocol = batch.protocol.max(ledger.follow(self.inner.directory.protocol()));
        let sizes = sizes::changed(&mut batch.growths, ledger.sizes());
        batch.rows.extend(ledger.change(&batch.leaves, &sizes));
    }

    /// Waits while memtables are far beyond their limit. Nothing else holds writes back when the disk cannot follow:
    /// they are not sealed by size, and fjall only counts sealed ones. Without room on the disk it would be for ever: then only the node's
    /// own notes are written.
    fn wait_for_flush(&self) {
        let inner = &self.inner;
        let most = inner.memtables_bytes_max();
        let is_of_use = || {
            let (merging, mending) = (&inner.merging, &inner.mending);
            inner.has_room()
                && !merging.is_held_up()
                && !merging.is_resting()
                && !mending.awaits_writer()
                && inner.poison.reason().is_none()
        };
        while inner.engine.memtable_bytes() > most && is_of_use() {
            _ = self.upkeep.try_send(());
            std::thread::sleep(FLUSH_WAIT);
        }
    }

    /// A sync covers all that was committed before, so that a buffered write may get more than it asked for.
    fn tell(&self, waiting: &[(Ticket, Durability)]) {
        let unsynced = self.unsynced_since.is_some();
        let reached = if unsynced { Durability::Buffered } else { Durability::Synced };
        if !unsynced {
            self.inner.note_synced();
        }
        let synced = waiting.iter().map(|&(ticket, _)| Completion::Synced(ticket, reached));
        (self.inner.complete)(synced.collect());
    }

    /// Drops from the overlays what the database has now.
    fn settle(&self, generations: [u64; LANES_MAX]) {
        for (overlay, generation) in self.inner.overlays.iter().zip(generations).filter(|(_, last)| *last > 0)
        {
            overlay.write().unwrap_or_else(PoisonError::into_inner).settle(generation);
        }
    }

    fn sync(&mut self) -> fjall::Result<()> {
        if self.unsynced_since.take().is_some() {
            self.inner.engine.sync()?;
        }
        Ok(())
    }

    /// Every eighth of a memtable, so that none grows far beyond its limit.
    fn wake_upkeep(&mut self, bytes: u64) {
        self.bytes_since_upkeep += bytes;
        if self.bytes_since_upkeep >= self.inner.config.memtable_bytes / 8 {
            self.bytes_since_upkeep = 0;
            // Full: it is awake already. Gone: the store is closing.
            _ = self.upkeep.try_send(());
        }
    }
}

impl Batch {
    fn add(&mut self, job: Job, boot: Boot) {
        match job {
            Job::Write(staged) => {
                let Staged { lane, generation, waiting, rows, leaves, growths, ends_sweep } = staged;
                let length = |value: &Option<Slice>| value.as_ref().map_or(0, |value| value.len());
                self.bytes += rows.iter().map(|((_, key), value)| key.len() + length(value)).sum::<usize>();
                // A lane's jobs come in its order, and a key belongs to one lane.
                self.rows.extend(rows);
                self.waiting.extend(waiting);
                self.generations.get_mut(lane).into_iter().for_each(|last| *last = generation);
                self.leaves.extend(leaves);
                self.growths.extend(growths);
                self.ends_sweep |= ends_sweep;
            }
            Job::Keep(ticket, kept) => {
                let (protocol, row) = form::encode_kept(&kept);
                self.protocol = self.protocol.max(protocol);
                self.put(layout::KEPT, row);
                // After a loss the start is not counted before: see `recovery::recovery`.
                self.put(layout::BOOT, boot.0.to_be_bytes().into());
                self.waiting.push((ticket, Durability::Synced));
            }
        }
    }

    fn put(&mut self, key: &[u8], value: Slice) {
        self.rows.push(((Space::Index, Slice::from(key)), Some(value)));
    }

    /// Leaves the last row of each key, in the order of keys: neighbours take the same way into a memtable.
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

    /// Its room is kept for the next one.
    fn clear(&mut self) {
        let Self { rows, bytes, waiting, generations, leaves, growths, ends_sweep, protocol } = self;
        rows.clear();
        waiting.clear();
        leaves.clear();
        growths.clear();
        (*bytes, *generations, *ends_sweep, *protocol) = Default::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_the_rows_of_one_key_the_last_is_written() {
        let row = |key: &str, value: Option<&str>| ((Space::Objects, key.into()), value.map(Slice::from));
        let [b1, a1, b2, a2, b3] =
            [("b", Some("1")), ("a", Some("1")), ("b", None), ("a", None), ("b", Some("3"))]
                .map(|(key, value)| row(key, value));
        let mut batch = Batch { rows: vec![b1, a1, b2, a2.clone(), b3.clone()], ..Batch::default() };
        batch.sort_rows();
        assert_eq!(batch.rows, [a2, b3]);
    }
}
