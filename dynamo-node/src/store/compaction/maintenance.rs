//! The maintenance thread: triggers flushes, watches their progress and monitors free disk space.
//!
//! The writer wakes it every few megabytes, and it also runs once a second. It owns the flush, compaction,
//! repair and deletion threads.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender};
use std::time::{Duration, Instant};

use super::deletions::{Activity, Deletions};
use crate::diagnostics::warnings::HAS_FINDING;
use crate::store::StoreState;
use crate::store::datadir::reserve::{Reserve, check_inodes, free_bytes};
use crate::store::engine::flush::Flusher;
use crate::store::format::layout::Space;

/// How often free disk space is checked.
const INTERVAL: Duration = Duration::from_secs(1);

/// The retry interval when memtables cannot be sealed.
const RETRY: Duration = Duration::from_millis(20);

/// A warning is logged when flushes make no progress for this long.
const FLUSH_STALL: Duration = Duration::from_secs(30);

/// Deleting this fraction of the memtable limit triggers an early flush.
const REMOVED_PART: u64 = 8;

/// Deletions have ended after this many passes of tombstone collection without any.
const QUIET_PASSES: u64 = 3;

/// The minimum time between early flushes while throttled, since each causes compaction.
const EARLY_FLUSH_INTERVAL: Duration = Duration::from_mins(1);

/// With this much free above the low-water mark, reclaiming space is never urgent.
const AMPLE_BYTES: u64 = 4 << 30;

pub(crate) struct Maintenance {
    pub(crate) state: Arc<StoreState>,
    pub(crate) wakes: Receiver<()>,
    /// Dropping this stops the reclaim thread.
    pub(crate) _reclaim: SyncSender<()>,
}

/// The last observed flush progress, and when it changed.
struct Progress {
    seen: (usize, usize),
    since: Instant,
}

impl Maintenance {
    /// Runs until the writer stops or files are missing.
    pub(crate) fn work(self) {
        let state = &*self.state;
        std::thread::scope(|threads| {
            let _closing = Closing(state);
            let named = |name: &str| std::thread::Builder::new().name(name.to_owned());
            let repair = named("store-repair").spawn_scoped(threads, || state.repair());
            let deleter = named("store-delete").spawn_scoped(threads, || state.engine.deleter.work());
            let compactors = (0..state.config.compaction_threads())
                .map(|_| named("store-compact").spawn_scoped(threads, || state.compact()));

            if let Some(error) = compactors.chain([repair, deleter]).find_map(Result::err) {
                state.poison(format!("cannot start a store thread: {error}"));
            }
            self.watch(&mut Flusher::new(&state.engine, threads));
        });
    }

    fn watch(&self, flusher: &mut Flusher<'_, '_>) {
        let mut progress = Progress { seen: (0, 0), since: Instant::now() };
        let mut checked = Instant::now();
        let mut wanted = Instant::now();
        let mut removed_bytes = 0;
        let mut deletions = Deletions::new(Duration::from_millis(
            QUIET_PASSES.saturating_mul(self.state.config.purge_interval_ms),
        ));
        let mut wait = INTERVAL;
        let mut full_bytes = self.random_flush_size();
        loop {
            if self.wakes.recv_timeout(wait) == Err(RecvTimeoutError::Disconnected) {
                return;
            }
            self.state.engine.check_journals();
            let is_time = checked.elapsed() >= INTERVAL;
            let has_files = if is_time { self.state.check_files() } else { self.state.check_journal() };
            if !has_files {
                return;
            }
            if is_time {
                self.state.engine.open_tables();
                self.state.save_unrecovered();
                self.notice_removals(&mut deletions, &mut removed_bytes);
            }
            let may_want = is_time && wanted.elapsed() >= self.early_flush_interval();
            if may_want && self.state.wants_seal.load(Relaxed) {
                wanted = Instant::now();
            }
            let sealed = self.seal(flusher, may_want, &mut full_bytes);
            // Compaction is blocking the flush and will soon block writes, so it must not pause.
            self.state.engine.throttle.need(if sealed { self.state.compaction_need_percent() } else { 100 });
            self.state.scheduler.wake();
            let backlog = Space::ALL.map(|space| self.state.engine.level0_tables(space) as u64);
            self.state.counters.compaction_backlog.store(backlog.iter().sum(), Relaxed);
            if is_time {
                checked = Instant::now();
                self.state
                    .engine
                    .failing
                    .track("delete obsolete tables", &self.state.engine.delete_obsolete());
                self.state.check_disk();

                self.check(&mut progress);
            }
            wait = if sealed { INTERVAL } else { RETRY };
        }
    }

    /// The minimum time between two early flushes.
    fn early_flush_interval(&self) -> Duration {
        let can_wait = self.state.engine.throttle.is_throttled() && !self.state.needs_space();
        if can_wait { EARLY_FLUSH_INTERVAL } else { Duration::ZERO }
    }

    /// Requests a flush once a large run of deletions has ended. While it lasts, memtables fill by
    /// themselves.
    fn notice_removals(&self, deletions: &mut Deletions, before: &mut u64) {
        let state = &self.state;
        let needs_space = self.state.needs_space();
        let removed = state.counters.removed_bytes.load(Relaxed);
        let has_swept = state.has_swept.load(Relaxed);
        let is_moving = || {
            state.repair.persisted().0.is_some_and(|persisted| persisted.metadata.state.transition.is_some())
        };
        let expects_sweeps = has_swept && !needs_space && is_moving();
        let has_removed = std::mem::replace(before, removed) != removed && removed > 0;
        let activity =
            Activity { has_removed, is_after_last_sweep: has_swept && !expects_sweeps, needs_space };
        let have_ended = deletions.have_ended(Instant::now(), activity) && !expects_sweeps;
        let is_large = has_swept || removed >= state.config.memtable_bytes / REMOVED_PART;
        if (have_ended && is_large) || (has_swept && needs_space) {
            state.has_swept.store(false, Relaxed);
            state.wants_seal.store(true, Relaxed);
        }
        state.awaits_deletions.store(!have_ended, Relaxed);
    }

    /// Picks a size between half the limit and the limit. Replicas receive the same writes, so with a fixed
    /// size they would all flush at once and no quorum could avoid the slow one.
    fn random_flush_size(&self) -> u64 {
        let max = self.state.config.memtable_bytes;
        max - getrandom::u64().unwrap_or(0) % (max / 2 + 1)
    }

    /// Seals the memtables if they are full or an early flush is due. Returns `false` if that has to be
    /// retried.
    ///
    /// Early flushes bring tombstones into tables, where compaction can reclaim the space.
    fn seal(&self, flusher: &mut Flusher<'_, '_>, may_want: bool, full_bytes: &mut u64) -> bool {
        let state = &self.state;
        let is_full = state.engine.memtable_bytes() >= *full_bytes;
        let is_wanted = may_want && state.wants_seal.load(Relaxed);
        if (!is_full && !is_wanted) || !state.has_space() {
            return true;
        }
        if !state.may_seal() {
            // No write waits for an early flush, so compaction need not speed up.
            return !is_full;
        }
        *full_bytes = self.random_flush_size();
        // Reset before sealing, so that a sweep which ends meanwhile requests another flush.
        state.wants_seal.store(false, Relaxed);
        state.counters.removed_bytes.store(0, Relaxed);
        let sealed = flusher.seal().unwrap_or_else(|error| {
            state.engine_failed("cannot seal a memtable", &error);
            true
        });
        if !sealed {
            state.wants_seal.store(true, Relaxed);
        }
        sealed
    }

    /// Detects failed or stalled engine workers. The engine reports neither.
    fn check(&self, progress: &mut Progress) {
        if let Err(error) = self.state.engine.check() {
            self.state.engine_failed("a background task of the storage engine failed", &error);
        }
        let seen = self.state.engine.flush_progress();
        if seen != progress.seen || seen.0 == 0 {
            *progress = Progress { seen, since: Instant::now() };
        } else if progress.since.elapsed() >= FLUSH_STALL {
            tracing::warn!(waiting = seen.0, seconds = FLUSH_STALL.as_secs(), "flushes are stalled");
            progress.since = Instant::now();
        }
    }
}

/// Stops the repair, compaction and deletion threads when dropped.
struct Closing<'a>(&'a StoreState);

impl Drop for Closing<'_> {
    fn drop(&mut self) {
        self.0.repair.close();
        self.0.scheduler.close();
        self.0.engine.deleter.close();
    }
}

impl StoreState {
    /// Whether the disk is so full that space must be reclaimed at once.
    fn needs_space(&self) -> bool {
        self.counters.disk_free_bytes.load(Relaxed) < self.ample_free_bytes()
    }

    fn ample_free_bytes(&self) -> u64 {
        let used = self.counters.disk_used_bytes.load(Relaxed);
        used.min(AMPLE_BYTES).saturating_add(self.config.disk_free_bytes_min)
    }

    /// Measures the free space. If it is scarce, deleted files are freed first, so that they refuse no write.
    fn free_bytes(&self) -> rustix::io::Result<u64> {
        let free = free_bytes(&self.dir)?;
        let has_freed = self.engine.deleter.set_needs_space(free < self.ample_free_bytes());
        if has_freed { free_bytes(&self.dir) } else { Ok(free) }
    }

    /// Updates the disk usage counters and the reserve.
    pub(crate) fn check_disk(&self) {
        let failing = &self.engine.failing;
        let free = self.free_bytes();
        failing.track("read the free disk space", &free);
        if let Ok(free) = free {
            self.counters.disk_free_bytes.store(free, Relaxed);
            let mark = self.low_water_mark();
            self.counters.disk_free_bytes_min.store(mark, Relaxed);
            let needs = [self.needed_bytes(), self.blocked_reclaim_bytes()];
            let balanced = Reserve::of(&self.dir).balance(free, &needs, mark);
            failing.track("resize the disk space reserve", &balanced);
            failing.track("create many more files", &check_inodes(&self.dir));
            let is_full = free < mark;
            if self.counters.is_disk_full.swap(is_full, Relaxed) != is_full {
                tracing::warn!(
                    name: HAS_FINDING,
                    free_bytes = free,
                    refuses_writes = is_full,
                    "free disk space crossed the low-water mark"
                );
            }
        }
        if let Ok(used) = self.engine.disk_bytes() {
            self.counters.disk_used_bytes.store(used, Relaxed);
        }
    }
}
