//! Pace: how much of the time flushes and merges of tables may take (Dynamo §6.5).
//!
//! They have the share that the core gives to all background work, and more as tables pile up: writes stop if merges fall behind. The
//! engine shows each row of a merge to a filter. Ours keeps every row, and pauses between them.

use std::io;
use std::sync::atomic::{AtomicU8, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use dynamo_core::lull;
use dynamo_core::time::Timestamp;
use lsm_tree::compaction::filter::{CompactionFilter, Context, Factory, ItemAccessor, Verdict};

use super::writeback::{TableFiles, Writeback};
use crate::clocks;

/// How long a merge works between two pauses.
const SLICE: Duration = Duration::from_millis(1);

/// How often it offers its processor meanwhile. The scheduler lets a thread that is woken for a request wait for the end of the slice.
const YIELD_EVERY: Duration = Duration::from_micros(50);

/// The longest pause: a slice that waited for the disk has taken nobody's time.
const PAUSE_MAX: Duration = Duration::from_millis(50);

/// They have this much, however little is granted: unlike a page, a merge costs only the time that it is seen to take.
const PERCENT_MIN: u8 = 2;

/// How much of a table is synced at once while merges keep up. Each quarter of the time that they need doubles it.
const WRITEBACK_BYTES: u64 = 512 * 1024;

/// What all merges of a store go by.
pub(super) struct Pace {
    granted_percent: AtomicU8,
    needed_percent: AtomicU8,
    hurrying: AtomicUsize,
    working: AtomicUsize,
}

impl Default for Pace {
    fn default() -> Self {
        Self { granted_percent: 100.into(), needed_percent: 0.into(), hurrying: 0.into(), working: 0.into() }
    }
}

impl Pace {
    /// Requests leave so much of the time.
    pub(super) fn grant(&self, percent: u8) {
        self.granted_percent.store(percent, Relaxed);
    }

    /// Merges need so much to keep up.
    pub(super) fn need(&self, percent: u8) {
        self.needed_percent.store(percent, Relaxed);
    }

    /// No merge pauses while this runs.
    pub(super) fn hurry<T>(&self, run: impl FnOnce() -> T) -> T {
        self.hurrying.fetch_add(1, Relaxed);
        let result = run();
        self.hurrying.fetch_sub(1, Relaxed);
        result
    }

    /// Whether a flush or a merge has begun and not ended.
    pub(super) fn is_working(&self) -> bool {
        self.working.load(Relaxed) > 0
    }

    /// Whether there are requests to make way for.
    pub(super) fn has_foreground(&self) -> bool {
        self.granted_percent.load(Relaxed) < 100
    }

    fn writeback_bytes(&self) -> u64 {
        if self.has_foreground() {
            WRITEBACK_BYTES << (self.needed_percent.load(Relaxed) / 25)
        } else {
            u64::MAX
        }
    }

    fn pause_after(&self, worked: Duration) -> Duration {
        let (percent, worked_us) = (self.percent(), u64::try_from(worked.as_micros()).unwrap_or(u64::MAX));
        let pause_us = worked_us.saturating_mul(u64::from(100 - percent)) / u64::from(percent);
        Duration::from_micros(lull::shorten_pause_us(pause_us, worked_us, percent)).min(PAUSE_MAX)
    }

    /// For how long to rest with all other background work.
    fn lull_left(&self, wall: Timestamp) -> Duration {
        Duration::from_millis(lull::left_ms(wall, self.percent()).unwrap_or(0))
    }

    fn percent(&self) -> u8 {
        if self.hurrying.load(Relaxed) > 0 {
            return 100;
        }
        self.granted_percent.load(Relaxed).max(self.needed_percent.load(Relaxed)).clamp(PERCENT_MIN, 100)
    }
}

/// Gives each merge of a keyspace its filter.
pub(super) struct Pacer {
    pub(super) pace: Arc<Pace>,
    /// Known once the keyspace is open.
    pub(super) files: OnceLock<TableFiles>,
}

impl Factory for Pacer {
    fn name(&self) -> &'static str {
        "pace"
    }

    fn make_filter(&self, _: &Context) -> Box<dyn CompactionFilter> {
        Box::new(match self.files.get() {
            Some(files) => PacedWork::writing(&self.pace, files.clone()),
            None => PacedWork::begin(&self.pace),
        })
    }
}

/// A flush, a merge, or what comes before and after them.
pub(super) struct PacedWork {
    pace: Arc<Pace>,
    slice: Slice,
    writeback: Option<Writeback>,
}

/// The work between two pauses.
struct Slice {
    worked: Duration,
    /// What others took when the processor was offered. It counts as part of the pause, so that a busy machine leaves the share whole.
    yielded: Duration,
    resumed: Instant,
}

/// How work makes way.
#[derive(Debug, PartialEq, Eq)]
enum Break {
    Yield,
    Pause(Duration),
}

impl Slice {
    fn begin(now: Instant) -> Self {
        Self { worked: Duration::ZERO, yielded: Duration::ZERO, resumed: now }
    }

    /// The break that is due, if any.
    fn due(&mut self, pace: &Pace, now: Instant) -> Option<Break> {
        if now - self.resumed < YIELD_EVERY {
            return None;
        }
        self.worked += now - std::mem::replace(&mut self.resumed, now);
        let left = pace.pause_after(self.worked).saturating_sub(self.yielded);
        if self.worked >= SLICE {
            Some(Break::Pause(left))
        } else {
            (!left.is_zero()).then_some(Break::Yield)
        }
    }

    fn has_yielded(&mut self, now: Instant) {
        self.yielded += now - std::mem::replace(&mut self.resumed, now);
    }
}

impl PacedWork {
    pub(super) fn begin(pace: &Arc<Pace>) -> Self {
        pace.working.fetch_add(1, Relaxed);
        Self { pace: Arc::clone(pace), slice: Slice::begin(Instant::now()), writeback: None }
    }

    /// Work that is about to write tables.
    pub(super) fn writing(pace: &Arc<Pace>, files: TableFiles) -> Self {
        let mut work = Self::begin(pace);
        work.writeback = Some(Writeback::begin(files));
        work
    }

    /// A row is about to go into a table.
    pub(super) fn add_row(&mut self, row_bytes: usize) -> io::Result<()> {
        let step_bytes = self.pace.writeback_bytes();
        self.writeback.as_mut().map_or(Ok(()), |writeback| writeback.add_row(row_bytes, step_bytes))
    }

    /// Lets others have the processor, and pauses if it has worked for a slice.
    pub(super) fn make_way(&mut self) {
        self.make_way_unless(|| false);
    }

    /// The same, unless it cannot afford to.
    pub(super) fn make_way_unless(&mut self, is_behind: impl Fn() -> bool) {
        match self.slice.due(&self.pace, Instant::now()) {
            None => {}
            Some(_) if is_behind() => self.slice = Slice::begin(Instant::now()),
            Some(Break::Yield) => {
                std::thread::yield_now();
                self.slice.has_yielded(Instant::now());
            }
            Some(Break::Pause(pause)) => {
                std::thread::sleep(pause);
                self.rest_in_lull(is_behind);
                self.slice = Slice::begin(Instant::now());
            }
        }
    }

    /// In steps, since it may fall behind or be hurried meanwhile. No more of them than a lull takes, whatever the wall clock does.
    fn rest_in_lull(&self, is_behind: impl Fn() -> bool) {
        let mut left = self.pace.lull_left(clocks::wall());
        while !left.is_zero() && !is_behind() {
            std::thread::sleep(left.min(PAUSE_MAX));
            left = left.saturating_sub(PAUSE_MAX).min(self.pace.lull_left(clocks::wall()));
        }
    }
}

impl CompactionFilter for PacedWork {
    fn filter_item(&mut self, row: ItemAccessor<'_>, _: &Context) -> lsm_tree::Result<Verdict> {
        self.add_row(row.key().len() + row.value()?.len())?;
        self.make_way();
        Ok(Verdict::Keep)
    }
}

impl Drop for PacedWork {
    fn drop(&mut self) {
        self.pace.working.fetch_sub(1, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merges_take_what_is_granted_unless_they_need_more() {
        let pace = Pace::default();
        assert_eq!(pace.pause_after(SLICE), Duration::ZERO);
        pace.grant(10);
        assert_eq!(pace.pause_after(SLICE), SLICE * 7, "a fifth of the time is lulls");
        assert_eq!(pace.hurry(|| pace.pause_after(SLICE)), Duration::ZERO);
        pace.need(50);
        assert_eq!(pace.pause_after(SLICE), SLICE * 3 / 5);
    }

    #[test]
    fn merges_rest_in_a_lull_unless_they_are_far_behind_or_hurried() {
        let (pace, in_lull) = (Pace::default(), Timestamp(100));
        assert_eq!(pace.lull_left(in_lull), Duration::ZERO, "there are no requests");
        pace.grant(10);
        assert_eq!(pace.lull_left(in_lull), Duration::from_millis(146));
        assert_eq!(pace.lull_left(Timestamp(246)), Duration::ZERO);
        assert_eq!(pace.hurry(|| pace.lull_left(in_lull)), Duration::ZERO);
        pace.need(83);
        assert_eq!(pace.lull_left(in_lull), Duration::ZERO);
    }

    /// How often a slice yields, and how long it takes with its pause, if others keep the processor for so long each time.
    fn go_through_a_slice(pace: &Pace, kept: Duration) -> (u32, Duration) {
        let began = Instant::now();
        let (mut slice, mut now, mut yields) = (Slice::begin(began), began, 0);
        loop {
            now += Duration::from_micros(10);
            match slice.due(pace, now) {
                None => {}
                Some(Break::Yield) => {
                    (now, yields) = (now + kept, yields + 1);
                    slice.has_yielded(now);
                }
                Some(Break::Pause(pause)) => return (yields, now + pause - began),
            }
        }
    }

    #[test]
    fn a_merge_offers_its_processor_beside_requests_and_keeps_its_share_on_a_busy_machine() {
        let pace = Pace::default();
        assert_eq!(go_through_a_slice(&pace, SLICE), (0, SLICE));
        pace.grant(10);
        assert_eq!(go_through_a_slice(&pace, Duration::from_micros(100)), (19, SLICE * 8));
        assert_eq!(go_through_a_slice(&pace, SLICE * 3), (3, SLICE * 10));
    }
}
