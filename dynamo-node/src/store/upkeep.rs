//! Upkeep: seals memtables when they are full or a sweep is over, watches that they are flushed, and looks at the disk.
//!
//! One thread, woken by the writer every few megabytes and by itself every second. It has others flush, mend and merge as long as it works.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::{Duration, Instant};

use super::Inner;
use super::disposal::ROOM_BYTES;
use super::flush::Flusher;
use super::merging::MERGERS;
use super::reserve::Reserve;

/// How often the disk is looked at.
const INTERVAL: Duration = Duration::from_secs(1);

/// How soon memtables that could not be sealed are tried again.
const RETRY: Duration = Duration::from_millis(20);

/// For how long no table may be written while memtables wait for it, before it is said.
const FLUSH_PATIENCE: Duration = Duration::from_secs(30);

/// Which part of a memtable's limit is worth a table of its own, when so much was removed.
const REMOVED_PART: u64 = 8;

/// Beside requests, removals get a table of their own only so often: each such table has others merged.
const WANTED_REST: Duration = Duration::from_mins(1);

/// The upkeep's own things.
pub(super) struct Upkeep {
    pub(super) inner: Arc<Inner>,
    pub(super) wakes: Receiver<()>,
    /// Closes [`Reclaim`](super::reclaim::Reclaim) when it is dropped.
    pub(super) _reclaim: SyncSender<()>,
}

/// How far flushing was seen to come, and when that last changed.
struct Progress {
    seen: (usize, usize),
    since: Instant,
}

impl Upkeep {
    /// Works until the writer is gone.
    pub(super) fn work(self) {
        let inner = &*self.inner;
        std::thread::scope(|threads| {
            let _closing = Closing(inner);
            let named = |name: &str| std::thread::Builder::new().name(name.to_owned());
            let mending = named("store-mending").spawn_scoped(threads, || inner.mend());
            let merging =
                (0..MERGERS).map(|_| named("store-merging").spawn_scoped(threads, || inner.merge()));
            let (to_disposal, wakes) = sync_channel(1);
            let disposal = named("store-disposal").spawn_scoped(threads, move || inner.dispose(&wakes));
            if let Some(error) = merging.chain([mending, disposal]).find_map(Result::err) {
                inner.poison(format!("a thread of the store cannot be started: {error}"));
            }
            self.watch(&mut Flusher::new(inner, threads), &to_disposal);
        });
    }

    fn watch(&self, flusher: &mut Flusher<'_, '_>, disposal: &SyncSender<()>) {
        let mut progress = Progress { seen: (0, 0), since: Instant::now() };
        let (mut looked, mut wanted, mut removed_bytes) = (Instant::now(), Instant::now(), 0);
        let (mut wait, mut full_bytes) = (INTERVAL, self.draw_full_bytes());
        loop {
            if self.wakes.recv_timeout(wait) == Err(RecvTimeoutError::Disconnected) {
                return;
            }
            self.inner.engine.check_journals();
            let is_time = looked.elapsed() >= INTERVAL;
            if is_time {
                self.notice_removals(&mut removed_bytes);
            }
            let may_want = is_time && wanted.elapsed() >= self.rest_after_wanted();
            if may_want && self.inner.wants_seal.load(Relaxed) {
                wanted = Instant::now();
            }
            let sealed = self.seal(flusher, may_want, &mut full_bytes);
            // A memtable that cannot be sealed waits for merges, and soon the writes do.
            self.inner.engine.pace.need(if sealed { self.inner.merges_need_percent() } else { 100 });
            self.inner.merging.wake();
            if is_time {
                looked = Instant::now();
                if let Err(error) = self.inner.engine.let_go() {
                    tracing::warn!(%error, "tables that are of no use cannot be removed");
                }
                self.inner.look_at_disk();
                // Full: it is awake already.
                _ = disposal.try_send(());
                self.check(&mut progress);
            }
            wait = if sealed { INTERVAL } else { RETRY };
        }
    }

    /// How long after one table for removals the next may be written.
    fn rest_after_wanted(&self) -> Duration {
        let can_wait = self.inner.engine.pace.is_throttled() && !self.inner.needs_room();
        if can_wait { WANTED_REST } else { Duration::ZERO }
    }

    /// Wants memtables sealed when much was removed one by one, and nothing more is: a bucket that was deleted is gone, or what could
    /// be reaped. While it goes on they fill by themselves.
    fn notice_removals(&self, before: &mut u64) {
        let inner = &self.inner;
        let removed = inner.tally.removed_bytes.load(Relaxed);
        if removed == *before && removed >= inner.config.memtable_bytes / REMOVED_PART {
            inner.wants_seal.store(true, Relaxed);
        }
        *before = removed;
    }

    /// When the next memtable is full: between half of the limit and all of it. Replicas take the same writes; with the same size
    /// all of them would flush at once, and no quorum could pass the slow one by.
    fn draw_full_bytes(&self) -> u64 {
        let most = self.inner.config.memtable_bytes;
        most - getrandom::u64().unwrap_or(0) % (most / 2 + 1)
    }

    /// Seals memtables if they are full; `false`: they are, and it has to wait.
    ///
    /// After a sweep they are sealed however full they are, since what was removed takes its space until its removal
    /// reaches the tables; but not each time, so that sweeping many small partitions makes no table for each.
    fn seal(&self, flusher: &mut Flusher<'_, '_>, may_want: bool, full_bytes: &mut u64) -> bool {
        let inner = &self.inner;
        let is_full = inner.engine.memtable_bytes() >= *full_bytes;
        let is_wanted = may_want && inner.wants_seal.load(Relaxed);
        if (!is_full && !is_wanted) || !inner.has_room() {
            return true;
        }
        if !inner.may_seal() {
            // No write waits for a table that is only wanted, so merges need not hurry.
            return !is_full;
        }
        *full_bytes = self.draw_full_bytes();
        // Before they are sealed: a sweep that ends meanwhile asks anew.
        inner.wants_seal.store(false, Relaxed);
        inner.tally.removed_bytes.store(0, Relaxed);
        let sealed = flusher.seal().unwrap_or_else(|error| {
            inner.engine_failed("a memtable cannot be sealed", &error);
            true
        });
        if !sealed {
            inner.wants_seal.store(true, Relaxed);
        }
        sealed
    }

    /// A worker that failed poisons the engine without telling; a pool that stands still tells nobody either.
    fn check(&self, progress: &mut Progress) {
        if let Err(error) = self.inner.engine.check() {
            self.inner.engine_failed("the storage engine has failed in the background", &error);
        }
        let seen = self.inner.engine.flush_progress();
        if seen != progress.seen || seen.0 == 0 {
            *progress = Progress { seen, since: Instant::now() };
        } else if progress.since.elapsed() >= FLUSH_PATIENCE {
            tracing::warn!(waiting = seen.0, seconds = FLUSH_PATIENCE.as_secs(), "no memtable was flushed");
            progress.since = Instant::now();
        }
    }
}

/// Ends the threads that work beside the upkeep when it is dropped.
struct Closing<'a>(&'a Inner);

impl Drop for Closing<'_> {
    fn drop(&mut self) {
        self.0.mending.close();
        self.0.merging.close();
    }
}

impl Inner {
    /// Gives back what is of no more use each time that it is woken, until the upkeep ends.
    fn dispose(&self, wakes: &Receiver<()>) {
        wakes.iter().for_each(|()| self.engine.disposal.dispose(&self.engine.pace, || self.needs_room()));
    }

    /// Whether the disk is so nearly full that space has to come back at once.
    fn needs_room(&self) -> bool {
        let (free, used) = (&self.tally.disk_free_bytes, &self.tally.disk_used_bytes);
        free.load(Relaxed)
            < used.load(Relaxed).min(ROOM_BYTES).saturating_add(self.config.disk_free_bytes_min)
    }

    /// Reads how full the disk is.
    pub(super) fn look_at_disk(&self) {
        match free_bytes(&self.dir) {
            Ok(free) => {
                self.tally.disk_free_bytes.store(free, Relaxed);
                let reserve = Reserve::of(&self.dir);
                if let Err(error) = reserve.balance(free, self.config.disk_free_bytes_min) {
                    tracing::warn!(%error, "the reserve on the disk cannot be set right");
                }
                let is_full = free < self.config.disk_free_bytes_min;
                if self.tally.is_disk_full.swap(is_full, Relaxed) != is_full {
                    tracing::warn!(
                        free_bytes = free,
                        refuses_writes = is_full,
                        "the disk's low-water mark is crossed"
                    );
                }
            }
            Err(error) => tracing::warn!(%error, "the free space of the disk cannot be read"),
        }
        if let Ok(used) = self.engine.disk_bytes() {
            self.tally.disk_used_bytes.store(used, Relaxed);
        }
    }
}

pub(super) fn free_bytes(dir: &Path) -> rustix::io::Result<u64> {
    let disk = rustix::fs::statvfs(dir)?;
    Ok(disk.f_bavail.saturating_mul(disk.f_frsize))
}
