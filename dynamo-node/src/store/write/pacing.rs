//! Spaces journal syncs by the latency of reads.
//!
//! A sync costs as much CPU as several writes, and rewrites a page of the journal. On a busy node writes arrive too evenly to share
//! one, unless the writer waits. The latency of quorum reads shows how long a wait is in proportion, and does not itself depend
//! on syncs. A client with one request at a time rarely waits, since its write takes longer than a read.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

const INTERVAL_US_MAX: u64 = 4_000;

/// A shorter sleep would cost more than it saves.
const WAIT_MIN: Duration = Duration::from_micros(200);

/// A moving average of read latencies, in microseconds. Losing a concurrent update does no harm.
#[derive(Default)]
pub(crate) struct Pacing(AtomicU64);

impl Pacing {
    pub(crate) fn record_read(&self, took_us: u64) {
        self.0.store((7 * self.0.load(Relaxed) + took_us.min(INTERVAL_US_MAX)) / 8, Relaxed);
    }

    /// How long the next commit should wait. Each call lowers the average, so that the waits end when the reads do.
    pub(super) fn next_wait(&self, since_sync: Duration) -> Option<Duration> {
        let interval_us = self.0.load(Relaxed);
        self.0.store(interval_us * 31 / 32, Relaxed);
        Duration::from_micros(interval_us).checked_sub(since_sync).filter(|wait| *wait >= WAIT_MIN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commits_wait_briefly_and_only_while_reads_are_slow() {
        let (pacing, sync) = (Pacing::default(), Duration::from_micros(500));
        (0..50).for_each(|_| pacing.record_read(150));
        pacing.record_read(1_000_000);
        assert_eq!(pacing.next_wait(sync), None, "one slow read");

        (0..50).for_each(|_| pacing.record_read(80_000));
        assert_eq!(pacing.next_wait(sync).unwrap().as_millis(), 3);
        assert_eq!(pacing.next_wait(10 * sync), None, "writes are rare, or the disk is slow");
        assert!((0..100).any(|_| pacing.next_wait(sync).is_none()), "the reads have ended");
    }
}
