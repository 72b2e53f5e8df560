//! Throttles flushes and compactions (Dynamo §6.5).
//!
//! They get the share of time that the core grants to background work, and more when they fall behind. A
//! compaction filter that keeps every row provides the place to pause.

use std::io;
use std::sync::atomic::{AtomicU8, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use lsm_tree::compaction::filter::{CompactionFilter, Context, Factory, ItemAccessor, Verdict};

use super::writeback::{TableFiles, Writeback};

/// The working time between two pauses.
const SLICE: Duration = Duration::from_millis(1);

/// Caps a pause, since a long slice was probably waiting for the disk.
const PAUSE_MAX: Duration = Duration::from_millis(50);

/// The minimum share of time.
const PERCENT_MIN: u8 = 10;

/// The smallest writeback step. It doubles for each quarter of the time that compaction needs.
const WRITEBACK_BYTES: u64 = 512 * 1024;

pub(crate) struct Throttle {
    granted_percent: AtomicU8,
    needed_percent: AtomicU8,
    bypasses: AtomicUsize,
}

impl Default for Throttle {
    fn default() -> Self {
        Self { granted_percent: 100.into(), needed_percent: 0.into(), bypasses: 0.into() }
    }
}

impl Throttle {
    /// Sets the share of time granted to background work.
    pub(crate) fn grant(&self, percent: u8) {
        self.granted_percent.store(percent, Relaxed);
    }

    /// Sets the share of time needed to keep up with writes.
    pub(crate) fn need(&self, percent: u8) {
        self.needed_percent.store(percent, Relaxed);
    }

    /// Disables all pauses while `run` executes.
    pub(crate) fn unthrottled<T>(&self, run: impl FnOnce() -> T) -> T {
        self.bypasses.fetch_add(1, Relaxed);
        let result = run();
        self.bypasses.fetch_sub(1, Relaxed);
        result
    }

    /// Whether requests miss their latency objective.
    pub(crate) fn is_throttled(&self) -> bool {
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
        if self.bypasses.load(Relaxed) > 0 {
            return 100;
        }
        self.granted_percent.load(Relaxed).max(self.needed_percent.load(Relaxed)).clamp(PERCENT_MIN, 100)
    }
}

/// Creates the filter for each compaction of a keyspace.
pub(super) struct ThrottleFactory {
    pub(crate) throttle: Arc<Throttle>,
    /// Known once the keyspace is open.
    pub(super) files: OnceLock<TableFiles>,
}

impl Factory for ThrottleFactory {
    fn name(&self) -> &'static str {
        "pace"
    }

    fn make_filter(&self, _: &Context) -> Box<dyn CompactionFilter> {
        Box::new(match self.files.get() {
            Some(files) => ThrottledWork::writing(&self.throttle, files.clone()),
            None => ThrottledWork::begin(&self.throttle),
        })
    }
}

/// One flush, compaction or verification.
pub(super) struct ThrottledWork {
    throttle: Arc<Throttle>,
    resumed: Instant,
    writeback: Option<Writeback>,
}

impl ThrottledWork {
    pub(crate) fn begin(throttle: &Arc<Throttle>) -> Self {
        Self { throttle: Arc::clone(throttle), resumed: Instant::now(), writeback: None }
    }

    /// Work that is about to write tables.
    pub(super) fn writing(throttle: &Arc<Throttle>, files: TableFiles) -> Self {
        let mut work = Self::begin(throttle);
        work.writeback = Some(Writeback::begin(files));
        work
    }

    /// Call this before writing each row.
    pub(crate) fn add_row(&mut self, row_bytes: usize) -> io::Result<()> {
        let step_bytes = self.throttle.writeback_bytes();
        self.writeback.as_mut().map_or(Ok(()), |writeback| writeback.add_row(row_bytes, step_bytes))
    }

    /// Pauses if it has worked for a slice.
    pub(crate) fn pause(&mut self) {
        self.pause_unless(|| false);
    }

    /// Like [`Self::pause`], unless the work is behind.
    pub(crate) fn pause_unless(&mut self, is_behind: impl Fn() -> bool) {
        let worked = self.resumed.elapsed();
        if worked < SLICE {
            return;
        }
        match self.throttle.pause_after(worked) {
            pause if pause.is_zero() || is_behind() => {}
            pause => std::thread::sleep(pause),
        }
        self.resumed = Instant::now();
    }
}

impl CompactionFilter for ThrottledWork {
    fn filter_item(&mut self, row: ItemAccessor<'_>, _: &Context) -> lsm_tree::Result<Verdict> {
        self.add_row(row.key().len() + row.value()?.len())?;
        self.pause();
        Ok(Verdict::Keep)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compaction_takes_its_granted_share_unless_it_is_behind() {
        let throttle = Throttle::default();
        assert_eq!(throttle.pause_after(SLICE), Duration::ZERO);
        throttle.grant(10);
        assert_eq!(throttle.pause_after(SLICE), SLICE * 9);
        assert_eq!(throttle.unthrottled(|| throttle.pause_after(SLICE)), Duration::ZERO);
        throttle.need(50);
        assert_eq!(throttle.pause_after(SLICE), SLICE);
    }
}
