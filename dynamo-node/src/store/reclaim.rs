//! Reclaim: brings back the space of what was removed.
//!
//! A removed row lies on the disk until a compaction meets it together with its removal, and fjall compacts only as
//! more is written: on a quiet node what was given up would stay for ever. So a thread of its own merges tables
//! downwards for as long as tables hold removals of objects. That they do is read from the tables themselves, so that
//! nothing has to be remembered across a restart.
//!
//! It rests for a multiple of the time that each merge takes, so that it never has more than a part of the disk; and while few
//! are removed beside what there is, as deleted keys are reaped all the time, it does not begin for each of them. Beside requests it
//! also waits while more are being removed.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use super::Inner;
use super::layout::Space;
use super::sizes::RangeSize;

/// How often it is looked whether there is anything to bring back.
const INTERVAL: Duration = Duration::from_secs(1);

/// How many times as long as a merge took it rests after it: a quarter of the time is spent merging, the rest is the
/// foreground's.
const REST_TIMES: u32 = 3;

/// Up to one removal in so many records is few: what they hide is a small part of the disk.
const FEW: u64 = 16;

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
    /// More are being removed beside requests. The same tables would be merged again for those.
    awaits_more: bool,
    is_disk_full: bool,
}

impl Seen {
    fn is_due(self) -> bool {
        let are_few = self.removals.saturating_mul(FEW) <= self.records;
        let is_worth_it = !self.awaits_more && !are_few;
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
                awaits_more: removed_bytes != before && self.inner.engine.pace.has_foreground(),
                is_disk_full: self.inner.tally.is_disk_full.load(Relaxed),
            };
            let is_wanted = seen.is_due() && self.inner.has_room() && self.inner.poison.reason().is_none();
            rest = if is_wanted { self.bring_back() } else { INTERVAL };
        }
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
        let makes_way = engine.pace.has_foreground() && !inner.tally.is_disk_full.load(Relaxed);
        let is_whole_wanted = !makes_way || engine.due_down().is_none();
        let (due, merged) = if let Some(due) = engine.whole(Space::Objects).filter(|_| is_whole_wanted)
            && let Some(_claim) = inner.claim_room(due.bytes)
        {
            let merge = || inner.merge_whole().map(|()| true);
            (due, if makes_way { merge() } else { engine.pace.hurry(merge) })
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
        for waiting in [Seen { awaits_more: true, ..many }, Seen { removals: 5, ..many }] {
            assert!(!waiting.is_due());
            assert!(Seen { waited: PATIENCE, ..waiting }.is_due());
            assert!(Seen { is_disk_full: true, ..waiting }.is_due());
        }
        assert!(!Seen { removals: 0, is_disk_full: true, ..many }.is_due());
    }
}
