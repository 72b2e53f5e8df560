//! The compaction scheduler.
//!
//! A compaction that fails in one of fjall's workers, on corruption or a full disk, poisons the engine. These
//! threads run the same strategy with a lower threshold, so that the workers find nothing to do. They verify
//! the input and claim disk space first, and retry after a failure.
//!
//! - Level 0 is compacted once it has a few tables. Each such compaction rewrites level 1, so objects wait for more tables
//!   while those are small beside the other levels. Tables and levels are larger in a very large store. `engine/strategy`
//!   has the sizes.
//! - The engine's time to choose a compaction grows at least quadratically with the number of tables in a level, and its
//!   strategy cannot be replaced. The store caches the choice until the tables change.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};

use crate::store::StoreState;
use crate::store::datadir::reserve::{self, free_bytes};
use crate::store::engine::blocks::{self, Suspect};
use crate::store::engine::{EngineError, EngineResult, LEVEL0_TABLES, Plan};
use crate::store::format::layout::Space;

/// How often an idle thread polls for work.
const INTERVAL: Duration = Duration::from_secs(1);

/// The backoff after a failed compaction, unless a repair happens first.
const RETRY: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(crate) struct Scheduler {
    is_closed: Mutex<bool>,
    wake: Condvar,
    spaces: [SpaceState; 3],
    /// Whether a major compaction of objects is running, which excludes all others.
    is_major: AtomicBool,

    /// The disk space that running compactions may still use.
    claimed_bytes: AtomicU64,

    /// The size of the largest compaction that lacked space, or zero once one that large has fitted.
    wanted_bytes: AtomicU64,
}

/// The compaction state of one keyspace.
#[derive(Default)]
struct SpaceState {
    running: AtomicUsize,
    /// The tables that were last verified. Locked by the thread that verifies.
    verified: Mutex<BTreeSet<u64>>,
    /// Set after a failed compaction.
    backoff: Mutex<Option<Backoff>>,
    backing_off: AtomicBool,
    /// Whether a due compaction lacks disk space though no other is running. That blocks flushes too.
    out_of_space: AtomicBool,
}

/// Lasts until `end`, or until the repair count changes.
#[derive(Clone, Copy)]
struct Backoff {
    end: Instant,
    repairs: u64,
}

impl Scheduler {
    fn of(&self, space: Space) -> &SpaceState {
        self.spaces.get(space as usize).expect("one for each keyspace")
    }

    /// Makes the threads check for work.
    pub(crate) fn wake(&self) {
        self.wake.notify_all();
    }

    /// Whether a compaction is waiting for disk space.
    #[cfg(test)]
    pub(crate) fn is_short(&self) -> bool {
        self.wanted_bytes.load(Relaxed) > 0
    }

    /// Whether a lack of disk space blocks flushes.
    pub(crate) fn is_out_of_space(&self) -> bool {
        self.spaces.iter().any(|space| space.out_of_space.load(Relaxed))
    }

    /// Whether a compaction has failed and nothing was repaired since.
    pub(crate) fn is_backing_off(&self) -> bool {
        self.spaces.iter().any(|space| space.backing_off.load(Relaxed))
    }

    /// Stops the threads after their current work.
    pub(crate) fn close(&self) {
        *self.is_closed.lock().unwrap_or_else(PoisonError::into_inner) = true;
        self.wake.notify_all();
    }

    /// Waits for work. Returns `false` once closed.
    fn wait(&self) -> bool {
        let is_closed = self.is_closed.lock().unwrap_or_else(PoisonError::into_inner);
        if *is_closed {
            return false;
        }
        let (is_closed, _) =
            self.wake.wait_timeout(is_closed, INTERVAL).unwrap_or_else(PoisonError::into_inner);
        !*is_closed
    }
}

/// Disk space claimed by a compaction, released on drop.
pub(crate) struct Claim<'a> {
    scheduler: &'a Scheduler,
    bytes: u64,
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        self.scheduler.claimed_bytes.fetch_sub(self.bytes, Relaxed);
    }
}

impl StoreState {
    /// Runs due compactions until the store closes.
    pub(crate) fn compact(&self) {
        loop {
            let has_compacted = Space::ALL.map(|space| self.compact_next(space)).contains(&true);
            if !has_compacted && !self.scheduler.wait() {
                return;
            }
        }
    }

    /// The level 0 threshold. It is lower on a full disk: a restart may add a table, which must not trigger
    /// the engine's workers.
    fn level0_threshold(&self) -> u8 {
        LEVEL0_TABLES - u8::from(self.counters.is_disk_full.load(Relaxed))
    }

    /// The share of time that compaction needs to keep up: 100% at six excess tables in level 0.
    pub(crate) fn compaction_need_percent(&self) -> u8 {
        let excess = |space| {
            self.engine.level0_tables(space).saturating_sub(self.engine.level0_limit(space, LEVEL0_TABLES))
        };
        let too_many = Space::ALL.map(excess).into_iter().max().unwrap_or(0);
        u8::try_from((too_many * 100 / 6).min(100)).unwrap_or(100)
    }

    /// Whether another flush may start. After a flush the engine's workers look for compactions, and should
    /// find none that is not already running here. When space is tight they must find none at all.
    pub(crate) fn may_seal(&self) -> bool {
        let max = self.level0_threshold();
        let needed_bytes = self.engine.disk_bytes().unwrap_or(u64::MAX).saturating_add(self.needed_bytes());
        let is_tight = free_bytes(&self.dir).unwrap_or_default() < needed_bytes;
        Space::ALL.into_iter().all(|space| {
            let is_compacting = self.scheduler.of(space).running.load(Relaxed) > 0;
            let is_due = || self.engine.due(space, max).is_some();
            // The compactions due after a pending flush are not known yet.
            let is_flushed = self.engine.is_flushed(space);
            let is_calm = || {
                self.engine.level0_tables(space) < self.engine.level0_limit(space, max)
                    || (is_flushed && !is_due())
            };
            if is_tight { !is_compacting && is_flushed && !is_due() } else { is_compacting || is_calm() }
        })
    }

    fn compact_next(&self, space: Space) -> bool {
        let SpaceState { running, verified, backoff, backing_off, out_of_space } = self.scheduler.of(space);
        let repairs = self.repair.repairs();
        let set_backoff = |new| *backoff.lock().unwrap_or_else(PoisonError::into_inner) = new;
        let is_backing_off = backoff
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .is_some_and(|backoff| backoff.repairs == repairs && Instant::now() < backoff.end);
        backing_off.store(is_backing_off, Relaxed);
        let is_taken = space == Space::Objects && self.scheduler.is_major.load(Relaxed);
        if is_taken || is_backing_off || self.is_stopped() {
            return false;
        }
        let due = self.engine.due(space, self.level0_threshold());
        let claim = due.as_ref().map(|due| self.claim_space(due.bytes));
        let is_alone = self.scheduler.claimed_bytes.load(Relaxed) == 0;
        out_of_space.store(matches!(claim, Some(None)) && is_alone, Relaxed);
        let (Some(due), Some(Some(_claim))) = (due, claim) else { return false };
        // A compaction stays due while it runs. Only one thread should verify its input.
        let Ok(mut intact) = verified.try_lock() else {
            return false;
        };
        let compacted = if self.is_corrupt(space, &(&due.tables - &*intact)) {
            Ok(None)
        } else {
            intact.clone_from(&due.tables);
            drop(intact);
            running.fetch_add(1, Relaxed);
            let compacted = self.engine.compact(space, self.level0_threshold());
            running.fetch_sub(1, Relaxed);
            compacted.map(Some)
        };
        if let Ok(Some(has_compacted)) = compacted {
            set_backoff(None);
            self.engine.failing.succeeded(&compacting(space));
            return has_compacted;
        }
        if let Err(error) = compacted {
            self.compaction_failed(space, due, &error);
        }
        set_backoff(Some(Backoff { end: Instant::now() + RETRY, repairs }));
        self.repair.repairs() != repairs
    }

    /// Verifies the input of a compaction and has any corruption repaired. A failed compaction would briefly
    /// expose its tables to the engine's workers.
    fn is_corrupt(&self, space: Space, unread: &BTreeSet<u64>) -> bool {
        let suspect = self.engine.verify_tables(space, unread);
        // A missing table has been compacted meanwhile.
        let found = blocks::find_corrupt(&self.engine, space, &suspect).unwrap_or_default();
        self.count_corrupt_tables(space, &found.tables);
        let is_corrupt = !found.blocks.is_empty();
        if is_corrupt {
            self.repair.suspect(space, suspect);
            self.repair.await_checks();
        }
        is_corrupt
    }

    /// Reports the failure. If corruption caused it, waits for the repair and returns `true`.
    pub(crate) fn compaction_failed(&self, space: Space, due: Plan, error: &EngineError) -> bool {
        let is_corrupt = error.is_corruption();
        if is_corrupt {
            tracing::warn!(space = space.name(), %error, "compaction failed; the tables are unchanged");
            self.repair.suspect(space, Suspect::Tables(due.tables));
            self.repair.await_checks();
        } else {
            self.engine.failing.failed(&compacting(space), error);
        }
        is_corrupt
    }

    /// Rewrites a small keyspace, which also replaces corrupt index and filter blocks.
    pub(crate) fn rewrite(&self, space: Space) -> EngineResult<()> {
        let Some(due) = self.engine.plan_all(space) else { return Ok(()) };
        let Some(_claim) = self.claim_space(due.bytes) else { return Ok(()) };
        if space == Space::Objects { self.compact_all() } else { self.engine.compact_all(space) }
    }

    /// Runs a major compaction of objects.
    pub(crate) fn compact_all(&self) -> EngineResult<()> {
        self.scheduler.is_major.store(true, Relaxed);
        let compacted = self.engine.compact_all(Space::Objects);
        self.scheduler.is_major.store(false, Relaxed);
        compacted
    }

    /// Claims disk space for a compaction, leaving enough for flushes and metadata. A shortage is logged
    /// once.
    pub(crate) fn claim_space(&self, bytes: u64) -> Option<Claim<'_>> {
        if !self.check_journal() {
            return None;
        }
        let scheduler = &self.scheduler;
        let claimed_bytes = scheduler.claimed_bytes.fetch_add(bytes, Relaxed) + bytes;
        let claim = Claim { scheduler, bytes };
        let needed_bytes = claimed_bytes.saturating_add(self.needed_bytes());
        let free_bytes = free_bytes(&self.dir).unwrap_or_default();
        let is_short = bytes > 0 && free_bytes < needed_bytes;
        let wanted_bytes = &scheduler.wanted_bytes;
        if is_short && wanted_bytes.fetch_max(bytes, Relaxed) == 0 {
            tracing::warn!(
                free_bytes,
                needed_bytes,
                "not enough disk space for compaction; deleted data cannot be reclaimed, but reads still work"
            );
        } else if !is_short && bytes >= wanted_bytes.load(Relaxed) {
            wanted_bytes.store(0, Relaxed);
        }
        (!is_short).then_some(claim)
    }

    /// The free space below which writes are refused. It leaves room for a compaction, without which no space could be
    /// freed again.
    pub(crate) fn low_water_mark(&self) -> u64 {
        let scheduler = &self.scheduler;
        let blocked_bytes =
            if scheduler.is_out_of_space() { scheduler.wanted_bytes.load(Relaxed) } else { 0 };
        let largest_bytes = self.engine.largest_compaction_bytes().max(blocked_bytes);
        // A running compaction is using its share already, and will free as much.
        let room_bytes = largest_bytes.saturating_sub(scheduler.claimed_bytes.load(Relaxed));
        self.config.disk_free_bytes_min.max(room_bytes + self.needed_bytes())
    }

    /// The free space for a compaction that has lacked it, if deleted rows are waiting for one. Otherwise zero.
    pub(crate) fn blocked_reclaim_bytes(&self) -> u64 {
        let wanted_bytes = self.scheduler.wanted_bytes.load(Relaxed);
        let has_deleted_rows =
            || self.counters.removed_bytes.load(Relaxed) > 0 || self.engine.tombstones() > 0;
        if wanted_bytes > 0 && has_deleted_rows() { wanted_bytes + self.needed_bytes() } else { 0 }
    }

    /// The free space needed for flushes and the node's metadata.
    pub(crate) fn needed_bytes(&self) -> u64 {
        self.engine.memtable_bytes().max(reserve::FREE_BYTES_MIN).saturating_mul(2)
    }
}

fn compacting(space: Space) -> String {
    format!("compact the {} keyspace", space.name())
}
