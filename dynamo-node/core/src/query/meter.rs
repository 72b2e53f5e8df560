//! Turns successive readings of background work into rates and time remaining.

use std::collections::{BTreeMap, VecDeque};

use dynamo_types::wire::observed::background::{Job, JobKind, Limit};

use crate::time::Instant;

/// Rates are averaged over this time, in milliseconds.
const WINDOW_MS: u64 = 10_000;

/// A job's counters at one moment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Reading {
    pub(super) records: u64,
    pub(super) bytes: Option<u64>,
    /// The work left, in any unit that is proportional to time.
    pub(super) left: u64,
}

/// The recent readings of each running job.
#[derive(Debug, Default)]
pub(crate) struct Meter(BTreeMap<JobKind, VecDeque<(Instant, Reading)>>);

impl Meter {
    /// Fills in the rates of these jobs, and forgets all others.
    pub(crate) fn measure(&mut self, now: Instant, readings: Vec<(Job, Reading)>) -> Vec<Job> {
        let mut earlier = std::mem::take(&mut self.0);
        let measure = |(mut job, last): (Job, Reading)| {
            // Time spent blocked must not dilute the rate afterwards.
            if matches!(job.limit, Limit::Paused | Limit::Unreachable { .. }) {
                return job;
            }
            let mut window = earlier.remove(&job.kind).unwrap_or_default();
            while window.get(1).is_some_and(|(then, _)| now.since_ms(*then) >= WINDOW_MS) {
                window.pop_front();
            }
            if let Some(&(then, first)) = window.front() {
                let ms = now.since_ms(then);
                let rate = |from: u64, to: u64| to.checked_sub(from)?.saturating_mul(1_000).checked_div(ms);
                job.records_per_second = rate(first.records, last.records);
                job.bytes_per_second = first.bytes.zip(last.bytes).and_then(|(from, to)| rate(from, to));
                job.remaining_ms =
                    last.left.saturating_mul(ms).checked_div(first.left.saturating_sub(last.left));
            }
            window.push_back((now, last));
            self.0.insert(job.kind, window);
            job
        };
        readings.into_iter().map(measure).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_estimate_follows_the_recent_rate_and_restarts_after_a_pause() {
        let mut meter = Meter::default();
        let mut read = |second: u64, records, limit| {
            let mut job = Job::new(JobKind::Transfer, 1);
            job.limit = limit;
            let reading = Reading { records, bytes: None, left: 1_000 - records };
            let job =
                meter.measure(Instant::default().plus_ms(second * 1_000), vec![(job, reading)]).remove(0);
            (job.records_per_second, job.remaining_ms)
        };
        assert_eq!(read(0, 0, Limit::Hardware), (None, None));
        assert_eq!(read(1, 100, Limit::Hardware), (Some(100), Some(9_000)));
        assert_eq!(read(11, 100, Limit::Hardware), (Some(0), None));
        assert_eq!(read(12, 100, Limit::Paused), (None, None));
        read(13, 100, Limit::Hardware);
        assert_eq!(read(14, 400, Limit::Hardware), (Some(300), Some(2_000)));
    }
}
