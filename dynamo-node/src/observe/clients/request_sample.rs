//! A fixed number of recent commands, from which tools estimate what the late, failed and costly ones have in common.
//!
//! This is priority sampling (Duffield, Lund and Thorup). A command's priority is its work divided by a random fraction,
//! and the highest priorities stay. Each ending is sampled apart, so that rare trouble is not crowded out.

use std::cmp::Reverse;
use std::collections::VecDeque;
use std::sync::Mutex;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use dynamo_types::wire::observed::evidence::{Ending, SampledRequest};

use super::lock;

/// For each ending and period.
const KEPT: usize = 12;

const PERIOD: Duration = Duration::from_secs(5);

/// Including the running one.
const PERIODS: usize = 6;

/// Priorities are in thousandths of a microsecond of work.
const SCALE: u64 = 1_000;

const FRACTIONS: u64 = 1 << 24;

const ENDINGS: usize = 3;

#[derive(Debug)]
pub(super) struct RequestSample {
    /// Those of the running period, so that most commands take no lock.
    thresholds: [AtomicU64; ENDINGS],
    /// Oldest first.
    periods: Mutex<VecDeque<Period>>,
}

#[derive(Debug)]
struct Period {
    began: Instant,
    strata: [Stratum; ENDINGS],
}

#[derive(Debug, Default)]
struct Stratum {
    /// Highest priority first, each with the time at which it ended.
    kept: Vec<(u64, Instant, SampledRequest)>,
    /// The highest priority that was not kept.
    threshold: u64,
}

impl RequestSample {
    pub(super) fn new(now: Instant) -> Self {
        let first = Period { began: now, strata: Default::default() };
        Self { thresholds: Default::default(), periods: Mutex::new([first].into()) }
    }

    /// Calls `describe` only for the few commands that may stay.
    pub(super) fn offer(&self, ending: Ending, work_us: u64, describe: impl FnOnce() -> SampledRequest) {
        let priority = work_us.saturating_mul(SCALE * FRACTIONS) / fastrand::u64(1..=FRACTIONS);
        let Some(threshold) = self.thresholds.get(ending as usize) else { return };
        if priority <= threshold.load(Relaxed) {
            return;
        }
        let request = describe();
        let mut periods = lock(&self.periods);
        let stratum = periods.back_mut().and_then(|period| period.strata.get_mut(ending as usize));
        let Some(stratum) = stratum else { return };
        stratum.kept.push((priority, Instant::now(), request));
        stratum.kept.sort_by_key(|(priority, ..)| Reverse(*priority));
        if stratum.kept.len() > KEPT
            && let Some((dropped, ..)) = stratum.kept.pop()
        {
            stratum.threshold = stratum.threshold.max(dropped);
            threshold.store(stratum.threshold, Relaxed);
        }
    }

    /// Begins a new period if one is due.
    pub(super) fn advance(&self, now: Instant) {
        let mut periods = lock(&self.periods);
        if periods.back().is_some_and(|period| now.duration_since(period.began) < PERIOD) {
            return;
        }
        if periods.len() == PERIODS {
            periods.pop_front();
        }
        periods.push_back(Period { began: now, strata: Default::default() });
        self.thresholds.iter().for_each(|threshold| threshold.store(0, Relaxed));
    }

    /// The sample, and the time that it covers.
    pub(super) fn report(&self, now: Instant) -> (Vec<SampledRequest>, u64) {
        let age_ms = |at: Instant| u64::try_from(now.duration_since(at).as_millis()).unwrap_or(u64::MAX);
        let periods = lock(&self.periods);
        let mut requests = Vec::new();
        for stratum in periods.iter().flat_map(|period| &period.strata) {
            requests.extend(stratum.kept.iter().map(|(_, ended, request)| SampledRequest {
                age_ms: age_ms(*ended),
                millirequests: (stratum.threshold / request.work_us.max(1)).max(SCALE),
                ..request.clone()
            }));
        }
        (requests, periods.front().map_or(0, |period| age_ms(period.began)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_sample_estimates_counts_and_keeps_rare_and_costly_commands() {
        fastrand::seed(7);
        let start = Instant::now();
        let sample = RequestSample::new(start);
        let offer = |ending, work_us| {
            sample.offer(ending, work_us, || SampledRequest { ending, work_us, ..SampledRequest::default() });
        };
        for period in 1..=8 {
            sample.advance(start + period * PERIOD);
            (0..10_000).for_each(|_| offer(Ending::Timely, 30));
            offer(Ending::Timely, 200_000);
            offer(Ending::Late, 30);
        }
        let (requests, window_ms) = sample.report(start + 9 * PERIOD);
        let count = |ending, work_us| {
            let alike =
                requests.iter().filter(|request| (request.ending, request.work_us) == (ending, work_us));
            alike.map(|request| request.millirequests).sum::<u64>() / 1_000
        };
        assert_eq!((requests.len(), window_ms), (PERIODS * (KEPT + 1), 30_000));
        assert_eq!((count(Ending::Late, 30), count(Ending::Timely, 200_000)), (6, 6));
        assert!((45_000..75_000).contains(&count(Ending::Timely, 30)), "{}", count(Ending::Timely, 30));
    }
}
