//! Statistics and metrics of per-key consensus.

use dynamo_core::interface::measure::Decision;
use dynamo_types::wire::conditional::{ConditionalReport, ConditionalStats};

use super::{live, totals};
use crate::observe::prometheus::Page;

/// The recent window is the current period and the one before.
const PERIOD_SECONDS: u64 = 10;

/// One recorder's counts for the current second.
#[derive(Debug, Default)]
pub(super) struct Counts {
    stats: ConditionalStats,
    latency: live::Latencies,
}

impl Counts {
    pub(super) fn record(&mut self, decision: Decision, was_queued: bool, retries: u32, after_us: u64) {
        let stats = &mut self.stats;
        *match decision {
            Decision::Applied => &mut stats.applied,
            Decision::NotMet => &mut stats.not_met,
            Decision::Read => &mut stats.reads,
            Decision::Failed => &mut stats.failed,
            Decision::Unknown => &mut stats.unknown,
        } += 1;
        stats.queued += u64::from(was_queued);
        stats.retries += u64::from(retries);
        self.latency.record(after_us);
    }

    pub(super) fn into_stats(mut self) -> ConditionalStats {
        self.stats.latency = self.latency.into_sample();
        self.stats.latency.coarsen(5);
        self.stats
    }
}

/// Aggregates per-second statistics into totals and a recent window.
#[derive(Debug, Default)]
pub(crate) struct Conditional {
    pub(crate) report: ConditionalReport,
    period: ConditionalStats,
    period_seconds: u64,
}

impl Conditional {
    /// Adds one second.
    pub(crate) fn add(&mut self, second: &ConditionalStats) {
        if self.period_seconds == PERIOD_SECONDS {
            self.report.recent = std::mem::take(&mut self.period);
            self.report.window_ms = std::mem::take(&mut self.period_seconds) * 1_000;
        }
        for stats in [&mut self.report.total, &mut self.report.recent, &mut self.period] {
            stats.absorb(second);
        }
        self.period_seconds += 1;
        self.report.window_ms += 1_000;
    }
}

/// The metrics, in the Prometheus text format.
pub(crate) fn text(total: &ConditionalStats) -> String {
    let mut page = Page::default();
    let ConditionalStats { applied, not_met, reads, failed, unknown, queued, retries, latency, .. } = total;
    let outcomes = ["applied", "not_met", "read", "failed", "unknown"].into_iter();
    let counts = outcomes.zip([applied, not_met, reads, failed, unknown].map(Some));
    let help = "Conditional and linearizable requests proposed by this node, by outcome.";
    page.series("dynamo_conditional_requests_total", help, "outcome", counts);
    let help = "Requests that waited for an earlier round on their key.";
    page.single("dynamo_conditional_queued_total", "counter", help, queued);
    let help = "Times that a request's round was preempted by another proposer.";
    page.single("dynamo_conditional_retries_total", "counter", help, retries);
    let name = "dynamo_conditional_duration_seconds";
    let mut times = totals::Latencies::default();
    times.add(latency);
    page.family(name, "histogram", "Latency of conditional and linearizable requests.");
    page.histogram(name, &[], &times);
    page.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_leaves_the_recent_window_and_stays_in_the_metrics() {
        let mut counts = Counts::default();
        let mut sums = Conditional::default();
        counts.record(Decision::NotMet, true, 2, 900);
        sums.add(&counts.into_stats());
        assert_eq!((sums.report.recent.not_met, sums.report.window_ms), (1, 1_000));
        (0..20).for_each(|_| sums.add(&ConditionalStats::default()));
        assert_eq!((sums.report.recent.requests(), sums.report.window_ms), (0, 11_000));
        let text = text(&sums.report.total);
        for line in ["{outcome=\"not_met\"} 1\n", "retries_total 2\n", "seconds_count 1\n"] {
            assert!(text.contains(line), "{text}");
        }
    }
}
