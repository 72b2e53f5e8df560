//! Tombstone compaction: reclaims the space of deleted rows.
//!
//! Leveled compaction is driven by writes, so an idle node would keep deleted data forever. This thread
//! compacts while the tables hold many tombstones or dead bytes, for at most a quarter of the time. The counts come from
//! the tables, so no state has to survive a restart.
//!
//! - Deleted rows are compacted away once the engine's tombstones are a noticeable share of the records. The threshold is
//!   higher while deletions continue, because the work would soon be repeated. Deletions have ended after several passes of
//!   tombstone collection without any, or after the last sweep of a ring change. A nearly full disk does not wait for that.
//!   An idle node also compacts if dead values take a noticeable share of its tables. Fewer deleted values stay in the
//!   files until later writes cause a compaction.
//! - Hint tables are compacted when hinted handoff completes, and a small index when many of its rows are tombstones.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use dynamo_core::record::RecordHash;

use crate::store::StoreState;
use crate::store::engine::contents::TableContents;
use crate::store::engine::{EngineResult, LEVEL0_TABLES, MAJOR_BYTES_MAX};
use crate::store::format::layout::Space;
use crate::store::format::sizes::RangeSize;

/// How often tombstones are counted.
const INTERVAL: Duration = Duration::from_secs(1);

/// The pause after a compaction, as a multiple of its duration.
const PAUSE_FACTOR: u32 = 3;

/// Up to one tombstone in this many records wastes too little space to compact at once.
const FEW: u64 = 16;

/// More than one tombstone in this many records is compacted even while deletions continue.
const MANY: u64 = 2;

/// Less than this is not worth a compaction of its own.
const BYTES_MIN: u64 = 1024 * 1024;

/// A few tombstones may cover large values. An idle store compacts them from this share of dead bytes, which leaves a margin
/// below a tenth for the error of the estimate.
const DEAD_PERCENT: u64 = 8;

/// A store is idle once its memtables have changed by less than this in each of so many intervals.
const IDLE_BYTES: u64 = 16 * 1024;
const IDLE_INTERVALS: u32 = if cfg!(test) { 2 } else { 60 };

/// The retry interval when nothing could be compacted.
const RETRY: Duration = Duration::from_secs(30);

pub(crate) struct Reclaim {
    pub(crate) state: Arc<StoreState>,
    /// Disconnects when the store closes.
    pub(crate) closing: Receiver<()>,
}

/// The inputs to the decision whether to compact.
#[derive(Clone, Copy)]
struct Backlog {
    /// In tables, not in memtables.
    tombstones: u64,
    records: u64,
    /// The store is idle, and much of its tables was dead when the compactions began.
    wastes_space: bool,
    /// Deletions continue, so the same tables would soon be compacted again.
    awaits_more: bool,
    is_disk_full: bool,
}

impl Backlog {
    fn is_due(self) -> bool {
        let one_in = if self.awaits_more { MANY } else { FEW };
        let is_worth_it = self.tombstones.saturating_mul(one_in) > self.records;
        self.tombstones > 0 && (self.is_disk_full || is_worth_it || self.wastes_space)
    }
}

/// Watches an idle store for dead bytes. In a busy one, leveled compaction removes them.
#[derive(Default)]
struct Waste {
    contents: TableContents,
    memtable_bytes: u64,
    idle_intervals: u32,
    is_reclaiming: bool,
}

impl Waste {
    /// Whether to compact. Once begun, that goes on until no tombstone is left or writes resume.
    fn check(&mut self, state: &StoreState, tombstones: u64) -> bool {
        let before = std::mem::replace(&mut self.memtable_bytes, state.engine.memtable_bytes());
        let is_quiet = before.abs_diff(self.memtable_bytes) < IDLE_BYTES;
        self.idle_intervals = if is_quiet { self.idle_intervals.saturating_add(1) } else { 0 };
        let has_unflushed = state.counters.removed_bytes.load(Relaxed) > 0;
        if self.idle_intervals < IDLE_INTERVALS || (tombstones == 0 && !has_unflushed) {
            self.is_reclaiming = false;
        } else if !self.is_reclaiming || tombstones == 0 {
            let live = RangeSize::sum(&state.sizes.by_range());
            let all = self.contents.value_bytes(&state.engine);
            let dead = all.saturating_sub(live.bytes + live.records * size_of::<RecordHash>() as u64);
            self.is_reclaiming = dead >= BYTES_MIN && dead * 100 >= all * DEAD_PERCENT;
            if self.is_reclaiming && has_unflushed {
                state.wants_seal.store(true, Relaxed);
            }
        }
        self.is_reclaiming
    }
}

impl StoreState {
    /// Requests a flush of what startup has replayed, since its tombstones free no space before that. A few rows are not worth it if
    /// their table would start a compaction: that rewrites the first two levels, however small the table is.
    pub(crate) fn schedule_replay_flush(&self) {
        let engine = &self.engine;
        let would_compact =
            |space| engine.level0_tables(space) + 1 >= engine.level0_limit(space, LEVEL0_TABLES);
        if engine.memtable_bytes() < BYTES_MIN
            && (would_compact(Space::Objects) || would_compact(Space::Index))
            && engine.unflushed_tombstones(Space::Hints) == 0
        {
            let unflushed = engine.unflushed_tombstones(Space::Objects);
            let backlog = Backlog {
                tombstones: unflushed + engine.tombstones(),
                records: RangeSize::sum(&self.sizes.by_range()).records,
                wastes_space: false,
                awaits_more: false,
                is_disk_full: self.counters.is_disk_full.load(Relaxed),
            };
            if !backlog.is_due() {
                // Their size is unknown, but any amount makes an idle store measure its dead bytes.
                self.counters.removed_bytes.store(unflushed, Relaxed);
                return;
            }
        }
        self.wants_seal.store(true, Relaxed);
    }
}

impl Reclaim {
    /// Runs until the maintenance thread stops.
    pub(crate) fn work(self) {
        let mut pause = INTERVAL;
        let mut waste = Waste::default();
        let mut is_finishing = false;
        while self.closing.recv_timeout(pause) != Err(RecvTimeoutError::Disconnected) {
            let tombstones = self.state.engine.tombstones();
            let backlog = Backlog {
                tombstones,
                records: RangeSize::sum(&self.state.sizes.by_range()).records,
                wastes_space: waste.check(&self.state, tombstones),
                awaits_more: !is_finishing && self.state.awaits_deletions.load(Relaxed),
                is_disk_full: self.state.counters.is_disk_full.load(Relaxed),
            };
            // The next burst of expiry does not interrupt the work that a sweep has left.
            is_finishing = !backlog.awaits_more && backlog.is_due();
            pause = if !self.state.has_space() || self.state.is_stopped() {
                INTERVAL
            } else if backlog.is_due() {
                self.reclaim_hints_and_index().max(self.reclaim_objects())
            } else {
                self.reclaim_hints_and_index()
            };
        }
    }

    /// Compacts the hints after a handoff, and the index after many deletions, which listings would have to skip. No further
    /// writes may come to trigger either. Returns how long to pause.
    fn reclaim_hints_and_index(&self) -> Duration {
        let state = &*self.state;
        let begun = Instant::now();
        for space in [Space::Hints, Space::Index] {
            if let Some(due) = state.engine.mostly_deleted(space).filter(|due| due.bytes >= BYTES_MIN)
                && if space == Space::Hints {
                    state.counters.hint_rows() == 0
                } else {
                    due.bytes <= MAJOR_BYTES_MAX
                }
                && let Some(_claim) = state.claim_space(due.bytes)
                && let Err(error) = state.engine.compact_all(space)
            {
                state.compaction_failed(space, due, &error);
                return RETRY;
            }
        }
        begun.elapsed().saturating_mul(PAUSE_FACTOR).max(INTERVAL)
    }

    /// Compacts once and returns how long to pause.
    fn reclaim_objects(&self) -> Duration {
        let engine = &self.state.engine;
        let tombstones = engine.tombstones();
        let begun = Instant::now();
        let compacted = self.compact_down();
        engine.failing.track("compact tombstones", &compacted);
        match compacted {
            Ok(true) => {
                let left = engine.tombstones();
                let took = begun.elapsed();
                let took_ms = u64::try_from(took.as_millis()).unwrap_or(u64::MAX);
                tracing::debug!(removals = tombstones, left, took_ms, "compacted tombstones");
                took.saturating_mul(PAUSE_FACTOR).max(INTERVAL)
            }
            Ok(false) | Err(_) => RETRY,
        }
    }

    /// Compacts all objects of a small store, or a few tables of a large one. Returns `false` if it made no
    /// progress.
    fn compact_down(&self) -> EngineResult<bool> {
        let state = &*self.state;
        let engine = &self.state.engine;
        // A major compaction blocks all others, so it is the last resort while throttled.
        let is_disk_full = state.counters.is_disk_full.load(Relaxed);
        let is_throttled = engine.throttle.is_throttled() && !is_disk_full;
        let prefers_major = !is_throttled || engine.plan_down().is_none();
        let (due, compacted) = if let Some(due) = engine.plan_all(Space::Objects)
            && prefers_major
            && let Some(_claim) = state.claim_space(due.bytes)
        {
            let compact = || state.compact_all().map(|()| true);
            (due, if is_disk_full { engine.throttle.unthrottled(compact) } else { compact() })
        } else {
            let Some(due) = engine.plan_down() else { return Ok(false) };
            let Some(_claim) = state.claim_space(due.bytes) else { return Ok(false) };
            (due, engine.compact_down())
        };
        compacted.or_else(|error| {
            if state.compaction_failed(Space::Objects, due, &error) { Ok(false) } else { Err(error) }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tombstones_accumulate_within_limits() {
        let many = Backlog {
            tombstones: 500,
            records: 1_000,
            wastes_space: false,
            awaits_more: false,
            is_disk_full: false,
        };
        assert!(many.is_due());
        assert!(Backlog { tombstones: 501, awaits_more: true, ..many }.is_due(), "removals may never end");
        for waiting in [Backlog { awaits_more: true, ..many }, Backlog { tombstones: 5, ..many }] {
            assert!(!waiting.is_due());
            assert!(Backlog { wastes_space: true, ..waiting }.is_due());
            assert!(Backlog { is_disk_full: true, ..waiting }.is_due());
        }
        assert!(!Backlog { tombstones: 0, is_disk_full: true, ..many }.is_due());
    }
}
