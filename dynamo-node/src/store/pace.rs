//! Pace: how much of the time flushes and merges of tables may take (Dynamo §6.5).
//!
//! They have the share that the core gives to all background work, and more as tables pile up: writes stop if merges fall behind. The
//! engine shows each row of a merge to a filter. Ours keeps every row, and pauses between them.

use std::io;
use std::sync::atomic::{AtomicU8, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use lsm_tree::compaction::filter::{CompactionFilter, Context, Factory, ItemAccessor, Verdict};

use super::writeback::{TableFiles, Writeback};

/// How long a merge works between two pauses.
const SLICE: Duration = Duration::from_millis(1);

/// The longest pause: a slice that waited for the disk has taken nobody's time.
const PAUSE_MAX: Duration = Duration::from_millis(50);

/// They have this much, however little is granted: unlike a page, a merge costs only the time that it is seen to take.
const PERCENT_MIN: u8 = 10;

/// How much of a table is synced at once while merges keep up. Each quarter of the time that they need doubles it.
const WRITEBACK_BYTES: u64 = 512 * 1024;

/// What all merges of a store go by.
pub(super) struct Pace {
    granted_percent: AtomicU8,
    needed_percent: AtomicU8,
    hurrying: AtomicUsize,
}

impl Default for Pace {
    fn default() -> Self {
        Self { granted_percent: 100.into(), needed_percent: 0.into(), hurrying: 0.into() }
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

    /// Whether requests miss their latency objective.
    pub(super) fn is_throttled(&self) -> bool {
        self.granted_percent.load(Relaxed) < 100
    }

    fn writeback_bytes(&self) -> u64 {
        let doublings = self.needed_percent.load(Relaxed) / 25;
        WRITEBACK_BYTES << if self.is_throttled() { doublings } else { doublings.max(3) }
    }

    fn pause_after(&self, worked: Duration) -> Duration {
        let percent = u32::from(self.percent());
        (worked * (100 - percent) / percent).min(PAUSE_MAX)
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
    resumed: Instant,
    writeback: Option<Writeback>,
}

impl PacedWork {
    pub(super) fn begin(pace: &Arc<Pace>) -> Self {
        Self { pace: Arc::clone(pace), resumed: Instant::now(), writeback: None }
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

    /// Pauses if it has worked for a slice.
    pub(super) fn make_way(&mut self) {
        self.make_way_unless(|| false);
    }

    /// The same, unless it cannot afford to.
    pub(super) fn make_way_unless(&mut self, is_behind: impl Fn() -> bool) {
        let worked = self.resumed.elapsed();
        if worked < SLICE {
            return;
        }
        match self.pace.pause_after(worked) {
            pause if pause.is_zero() || is_behind() => {}
            pause => std::thread::sleep(pause),
        }
        self.resumed = Instant::now();
    }
}

impl CompactionFilter for PacedWork {
    fn filter_item(&mut self, row: ItemAccessor<'_>, _: &Context) -> lsm_tree::Result<Verdict> {
        self.add_row(row.key().len() + row.value()?.len())?;
        self.make_way();
        Ok(Verdict::Keep)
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
        assert_eq!(pace.pause_after(SLICE), SLICE * 9);
        assert_eq!(pace.hurry(|| pace.pause_after(SLICE)), Duration::ZERO);
        pace.need(50);
        assert_eq!(pace.pause_after(SLICE), SLICE);
    }
}
