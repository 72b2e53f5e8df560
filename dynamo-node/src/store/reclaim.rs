//! Reclaim: brings back the space of what was removed.
//!
//! A removed row lies on the disk until a compaction meets it together with its removal, and fjall compacts only as
//! more is written: on a quiet node what was given up would stay for ever. So a thread of its own merges tables
//! downwards for as long as tables hold removals of objects. That they do is read from the tables themselves, so that
//! nothing has to be remembered across a restart.
//!
//! It rests for a multiple of the time that each merge takes, so that it never has more than a part of the disk; and while few
//! are removed beside what there is, as deleted keys are reaped all the time, it does not begin for each of them. While more
//! are being removed it waits until there are half as many removals as records, which bounds the wasted space.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use super::Inner;
use super::engine::Due;
use super::layout::Space;
use super::sizes::RangeSize;

/// How often it is looked whether there is anything to bring back.
const INTERVAL: Duration = Duration::from_secs(1);

/// How many times as long as a merge took it rests after it: a quarter of the time is spent merging, the rest is the
/// foreground's.
const REST_TIMES: u32 = 3;

/// Up to one removal in so many records is few: what they hide is a small part of the disk.
const FEW: u64 = 16;

/// More than one removal in this many records is compacted even while removals continue.
const MANY: u64 = 2;

/// Smaller hint tables are not worth a compaction of their own.
const HINT_BYTES_MIN: u64 = 1024 * 1024;

/// For how long removals may wait for more.
const PATIENCE: Duration = Duration::from_mins(10);

/// How soon it tries again when nothing can be merged: the engine's workers have the tables, or more has to be written.
const RETRY: Duration = Duration::from_secs(30);

/// The thread's own things.
pub(super) struct Reclaim {
    pub(super) inner: Arc<Inner>,
    /// Says nothing; closed when the store closes.
    pub(super) closing: Receiver<()>,
}

/// What decides whether a merge is worth it now.
#[derive(Clone, Copy)]
struct Seen {
    /// How many removals the tables hold.
    removals: u64,
    /// How many records there are.
    records: u64,
    /// Since when tables have held some.
    waited: Duration,
    /// More are being removed. The same tables would be merged again for those.
    awaits_more: bool,
    is_disk_full: bool,
}

impl Seen {
    fn is_due(self) -> bool {
        let one_in = if self.awaits_more { MANY } else { FEW };
        let is_worth_it = self.removals.saturating_mul(one_in) > self.records;
        self.removals > 0 && (self.is_disk_full || is_worth_it || self.waited >= PATIENCE)
    }
}

impl Reclaim {
    /// Works until the upkeep is gone.
    pub(super) fn work(self) {
        let mut rest = INTERVAL;
        let (mut none_since, mut removed_bytes) = (Instant::now(), 0);
        while self.closing.recv_timeout(rest) != Err(RecvTimeoutError::Disconnected) {
            let removals = self.inner.engine.removals();
            if removals == 0 {
                none_since = Instant::now();
            }
            let before = std::mem::replace(&mut removed_bytes, self.inner.tally.removed_bytes.load(Relaxed));
            let seen = Seen {
                removals,
                records: RangeSize::sum(&self.inner.sizes.by_range()).records,
                waited: none_since.elapsed(),
                awaits_more: removed_bytes != before,
                is_disk_full: self.inner.tally.is_disk_full.load(Relaxed),
            };
            rest = if !self.inner.has_room() || self.inner.poison.reason().is_some() {
                INTERVAL
            } else if seen.is_due() {
                self.reclaim_hints().max(self.bring_back())
            } else {
                self.reclaim_hints()
            };
        }
    }

    /// Compacts the hints after a handoff, since no further writes may come to trigger that. Returns how long to pause.
    fn reclaim_hints(&self) -> Duration {
        let inner = &*self.inner;
        let is_worth_it = |due: &Due| due.bytes >= HINT_BYTES_MIN && inner.tally.hint_rows() == 0;
        if let Some(due) = inner.engine.delivered_hints().filter(is_worth_it)
            && let Some(_claim) = inner.claim_room(due.bytes)
            && let Err(error) = inner.engine.merge_whole(Space::Hints)
        {
            inner.merge_failed(Space::Hints, due, &error);
            return RETRY;
        }
        INTERVAL
    }

    /// Merges once; says how long to rest.
    fn bring_back(&self) -> Duration {
        let engine = &self.inner.engine;
        let (removals, begun) = (engine.removals(), Instant::now());
        match self.merge_down() {
            Ok(true) => {
                let (left, took) = (engine.removals(), begun.elapsed());
                let took_ms = u64::try_from(took.as_millis()).unwrap_or(u64::MAX);
                tracing::debug!(removals, left, took_ms, "merged tables for the space of what was removed");
                took.saturating_mul(REST_TIMES).max(INTERVAL)
            }
            Ok(false) => RETRY,
            Err(error) => {
                tracing::warn!(%error, "the space of what was removed cannot be brought back");
                RETRY
            }
        }
    }

    /// Merges as much as there is room for: all objects if they are few, some tables otherwise. `false`: nothing can be gained now.
    fn merge_down(&self) -> fjall::Result<bool> {
        let (inner, engine) = (&*self.inner, &self.inner.engine);
        // No other merge can run beside a merge of all, so beside requests it is left for last. It speeds up when others are due.
        let is_disk_full = inner.tally.is_disk_full.load(Relaxed);
        let makes_way = engine.pace.is_throttled() && !is_disk_full;
        let is_whole_wanted = !makes_way || engine.due_down().is_none();
        let (due, merged) = if let Some(due) = engine.whole(Space::Objects).filter(|_| is_whole_wanted)
            && let Some(_claim) = inner.claim_room(due.bytes)
        {
            let merge = || inner.merge_whole().map(|()| true);
            (due, if is_disk_full { engine.pace.hurry(merge) } else { merge() })
        } else {
            let Some(due) = engine.due_down() else { return Ok(false) };
            let Some(_claim) = inner.claim_room(due.bytes) else { return Ok(false) };
            (due, engine.merge_some_down())
        };
        merged.or_else(
            |error| if inner.merge_failed(Space::Objects, due, &error) { Ok(false) } else { Err(error) },
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removals_wait_for_more_but_not_for_ever_and_not_on_a_full_disk() {
        let many =
            Seen { removals: 500, records: 1_000, waited: INTERVAL, awaits_more: false, is_disk_full: false };
        assert!(many.is_due());
        assert!(Seen { removals: 501, awaits_more: true, ..many }.is_due(), "removals may never end");
        for waiting in [Seen { awaits_more: true, ..many }, Seen { removals: 5, ..many }] {
            assert!(!waiting.is_due());
            assert!(Seen { waited: PATIENCE, ..waiting }.is_due());
            assert!(Seen { is_disk_full: true, ..waiting }.is_due());
        }
        assert!(!Seen { removals: 0, is_disk_full: true, ..many }.is_due());
    }
}
