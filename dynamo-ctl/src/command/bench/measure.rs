//! Benchmark measurements: read and write latency histograms in microseconds, and failure counts.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use hdrhistogram::Histogram;

use super::timeline::{CompletedOperation, Timeline};
use crate::prelude::*;

/// The histogram's upper bound: one hour. Longer latencies saturate.
const LATENCY_MAX_US: u64 = 3_600_000_000;

/// Significant digits.
const DIGITS: u8 = 3;

/// Statistics for one kind of operation.
#[derive(Debug, Clone)]
pub(super) struct Stats {
    pub(super) histogram: Histogram<u64>,
    pub(super) failed: u64,
}

impl Default for Stats {
    fn default() -> Self {
        // The arguments are constants, and a test covers them.
        let histogram = Histogram::new_with_bounds(1, LATENCY_MAX_US, DIGITS).expect("the bounds are valid");
        Self { histogram, failed: 0 }
    }
}

impl Stats {
    fn record(&mut self, latency: Duration) {
        self.histogram.saturating_record(u64::try_from(latency.as_micros()).unwrap_or(u64::MAX));
    }

    fn merged(&self, other: &Self) -> Self {
        let mut both = self.clone();
        // Cannot fail, because both histograms have the same bounds.
        let _ = both.histogram.add(&other.histogram);
        both.failed += other.failed;
        both
    }

    /// The number of successful operations.
    pub(super) fn done(&self) -> u64 {
        self.histogram.len()
    }

    /// The latency of successful operations at a percentile from 0 to 100.
    pub(super) fn percentile_us(&self, percentile: f64) -> Option<u64> {
        (!self.histogram.is_empty()).then(|| self.histogram.value_at_percentile(percentile))
    }

    /// Like `percentile_us`, but counts failed operations as infinitely slow.
    #[expect(clippy::cast_precision_loss, reason = "a share is not exact")]
    pub(super) fn percentile_us_with_failures(&self, percentile: f64) -> Option<f64> {
        if self.failed == 0 {
            return self.percentile_us(percentile).map(|us| us as f64);
        }
        let all = self.done() + self.failed;
        let of_done = percentile * all as f64 / self.done() as f64;
        if of_done <= 100.0 { self.percentile_us(of_done).map(|us| us as f64) } else { Some(f64::INFINITY) }
    }

    /// The mean latency, which is infinite if any operation failed.
    pub(super) fn mean_us_with_failures(&self) -> Option<f64> {
        if self.failed == 0 { self.mean_us() } else { Some(f64::INFINITY) }
    }

    pub(super) fn mean_us(&self) -> Option<f64> {
        (!self.histogram.is_empty()).then(|| self.histogram.mean())
    }

    #[expect(clippy::cast_precision_loss, reason = "a rate is not exact")]
    pub(super) fn per_second(&self, elapsed: Duration) -> f64 {
        self.done() as f64 / elapsed.as_secs_f64().max(f64::MIN_POSITIVE)
    }

    #[expect(clippy::cast_precision_loss, reason = "a share is not exact")]
    pub(super) fn failed_percent(&self) -> Option<f64> {
        let all = self.done() + self.failed;
        (all > 0).then(|| self.failed as f64 * 100.0 / all as f64)
    }
}

/// A snapshot of the measurements.
#[derive(Debug, Clone, Default)]
pub(super) struct Measurements {
    pub(super) all: Stats,
    pub(super) read: Stats,
    pub(super) write: Stats,
    pub(super) elapsed: Duration,
    pub(super) failures: Vec<FailureCount>,
}

/// Operations that failed with the same error code.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct FailureCount {
    pub(super) code: &'static str,
    pub(super) operations: u64,
    /// The message of the first failure.
    pub(super) error: String,
}

/// Collects measurements from concurrent workers.
#[derive(Debug)]
pub(super) struct Recorder {
    totals: Mutex<Totals>,
    timeline: Mutex<Option<Timeline>>,
}

#[derive(Debug, Default)]
struct Totals {
    read: Stats,
    write: Stats,
    failures: BTreeMap<&'static str, FailureCount>,
    /// Operations not yet written to the timeline; `None` without --timeline.
    unwritten: Option<Vec<CompletedOperation>>,
}

impl Recorder {
    pub(super) fn new(timeline: Option<Timeline>) -> Self {
        let totals = Totals { unwritten: timeline.is_some().then(Vec::new), ..Totals::default() };
        Self { totals: totals.into(), timeline: timeline.into() }
    }

    /// Writes the operations completed since the last call. Workers never block on the file.
    pub(super) fn write_timeline(&self) {
        let pending =
            self.totals.lock().unwrap_or_else(PoisonError::into_inner).unwritten.as_mut().map(std::mem::take);
        if let Some(timeline) = &mut *self.timeline.lock().unwrap_or_else(PoisonError::into_inner) {
            timeline.add(&pending.unwrap_or_default());
        }
    }

    /// Flushes the timeline, and returns any write error.
    pub(super) fn end_timeline(&self) -> Result<(), Problem> {
        self.write_timeline();
        self.timeline.lock().unwrap_or_else(PoisonError::into_inner).take().map_or(Ok(()), Timeline::end)
    }

    /// Records a completed operation.
    pub(super) fn record(&self, is_read: bool, latency: Duration, result: Result<(), Problem>) {
        let mut totals = self.totals.lock().unwrap_or_else(PoisonError::into_inner);
        let failure = result.err();
        if let Some(unwritten) = &mut totals.unwritten {
            let failure = failure.as_ref().map(|problem| problem.code);
            unwritten.push(CompletedOperation { at: SystemTime::now(), latency, is_read, failure });
        }
        let stats = if is_read { &mut totals.read } else { &mut totals.write };
        match failure {
            None => stats.record(latency),
            Some(problem) => {
                stats.failed += 1;
                let first = || FailureCount { code: problem.code, operations: 0, error: problem.error };
                totals.failures.entry(problem.code).or_insert_with(first).operations += 1;
            }
        }
    }

    pub(super) fn snapshot(&self, elapsed: Duration) -> Measurements {
        let totals = self.totals.lock().unwrap_or_else(PoisonError::into_inner);
        Measurements {
            all: totals.read.merged(&totals.write),
            read: totals.read.clone(),
            write: totals.write.clone(),
            elapsed,
            failures: totals.failures.values().cloned().collect(),
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::exit::Exit;

    /// Builds the results of a ten-second run with the given write latencies and number of failures.
    pub(in crate::command::bench) fn measured(latencies_us: &[u64], failed: u64) -> Measurements {
        let recorder = Recorder::new(None);
        for us in latencies_us {
            recorder.record(false, Duration::from_micros(*us), Ok(()));
        }
        for _ in 0..failed {
            recorder.record(false, Duration::ZERO, Err(Problem::new(Exit::Quorum, "quorum-not-met", "no")));
        }
        recorder.snapshot(Duration::from_secs(10))
    }

    #[test]
    fn records_percentiles_and_failures_by_code() {
        let latencies: Vec<u64> = (1..=1000).collect();
        let measured = measured(&latencies, 2);
        assert_eq!((measured.all.done(), measured.read.done(), measured.write.done()), (1000, 0, 1000));
        assert_eq!(
            (measured.all.percentile_us(50.0), measured.all.percentile_us(99.0)),
            (Some(500), Some(990))
        );
        assert_eq!(
            (measured.all.percentile_us(100.0), measured.read.percentile_us(50.0)),
            (Some(1000), None)
        );
        let failed = FailureCount { code: "quorum-not-met", operations: 2, error: "no".into() };
        assert_eq!(measured.failures, [failed]);
    }
}
