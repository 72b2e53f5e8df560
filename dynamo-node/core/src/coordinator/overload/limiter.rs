//! An adaptive concurrency limit, so that a saturated node rejects some requests instead of
//! delaying all.
//!
//! A standing queue, unlike a burst, delays even the fastest request of a period. The limit then falls until
//! the queue is short, and rises while it stays so. Requests waiting for a dead replica do not lower it while
//! others are fast.
//!
//! The limit learns only from completed requests. To withstand a sudden flood, the queue may at most double
//! between evaluations.
//!
//! Time on far links is not queueing. It is subtracted from each latency, and allows more requests in flight.

use crate::config::Config;
use crate::time::Instant;

/// Up to this many concurrent requests never trigger shedding, however slow they are.
const CONCURRENCY_THRESHOLD: usize = 64;

/// The minimum limit. Below it, batches shrink and throughput falls.
const LIMIT_MIN: usize = 32;

/// How often the limit is adjusted.
const PERIOD_MS: u64 = 100;

/// From this queue length on, the shorter period applies. A queue that grew for a full period would make
/// every new request late.
const LONG_QUEUE: usize = 3 * CONCURRENCY_THRESHOLD;
const LONG_QUEUE_PERIOD_MS: u64 = 10;

/// The minimum responses in a short period. Fewer may all have waited for a dead replica.
const LONG_QUEUE_ANSWERS_MIN: usize = 16;

/// The concurrency allowed regardless of the previous period's.
const BURST: usize = 4 * CONCURRENCY_THRESHOLD;

/// This many consecutive periods below the unloaded latency show that it was measured during a stall. One
/// could be chance.
const FASTER_PERIODS: usize = 3;

/// The limit for one kind of request.
#[derive(Debug, Default)]
pub(super) struct Limiter {
    /// `None`: there is no standing queue.
    limit: Option<usize>,
    waiting: usize,
    /// The baseline latency, from the last period without a queue. It keeps far replicas from looking like
    /// overload.
    unloaded_us: u64,
    /// Whether any period after the first had no queue.
    was_quiet: bool,
    /// The number of consecutive periods below `unloaded_us`, and their lowest latency.
    faster: Option<(usize, u64)>,
    /// The peak concurrency of the last period. It grows only if that period's last response was on time.
    last_peak: usize,
    period: Period,
}

#[derive(Debug, Default)]
struct Period {
    began: Instant,
    fastest_us: Option<u64>,
    waiting_max: usize,
    answers: usize,
    /// The total time that the period's requests spent on far links.
    distance_us: u64,
}

impl Limiter {
    /// Whether to admit another request. At a given rate, the number in flight grows with the round-trip
    /// time.
    pub(super) fn admits(&self, round_trip_ms: u64, config: &Config) -> bool {
        let scale = usize::try_from(round_trip_ms.div_ceil(config.overload_after_ms.max(1))).unwrap_or(0) + 1;
        self.waiting < (BURST * scale).max(2 * self.last_peak)
            && self.limit.is_none_or(|limit| self.waiting < limit)
    }

    pub(super) fn began(&mut self) {
        self.waiting += 1;
        self.period.waiting_max = self.period.waiting_max.max(self.waiting);
    }

    /// Records a finished request, and adjusts the limit if the period is over.
    pub(super) fn ended(&mut self, began: Instant, now: Instant, distance_ms: u64, config: &Config) {
        self.waiting = self.waiting.saturating_sub(1);
        // One lost packet delays everything on a link by another round trip. Zero would mean that nothing is known yet.
        let took_us = now.0.saturating_sub(began.plus_ms(2 * distance_ms).0).max((distance_ms > 0).into());
        self.period.distance_us += 2_000 * distance_ms;
        let fastest_us = self.period.fastest_us.map_or(took_us, |fastest_us| fastest_us.min(took_us));
        self.period.fastest_us = Some(fastest_us);
        self.period.answers += 1;
        let is_urgent = self.waiting >= LONG_QUEUE && self.period.answers >= LONG_QUEUE_ANSWERS_MIN;
        let period_ms = if is_urgent { LONG_QUEUE_PERIOD_MS } else { PERIOD_MS };
        if now.since_ms(self.period.began) >= period_ms {
            self.adjust_limit(fastest_us, took_us, config);
            self.period = Period { began: now, waiting_max: self.waiting, ..Period::default() };
        }
    }

    /// Updates the baseline latency. A node that starts under load has no quiet period, so it uses its
    /// fastest response so far.
    fn update_baseline(&mut self, fastest_us: u64) {
        let is_quiet = self.period.waiting_max <= LIMIT_MIN;
        let is_first = self.unloaded_us == 0;
        self.was_quiet |= is_quiet && !is_first;
        if is_quiet || is_first || (!self.was_quiet && fastest_us < self.unloaded_us) {
            self.unloaded_us = fastest_us;
        }
    }

    /// Lowers a baseline that was measured during a stall. Under overload, no quiet period would correct it.
    fn correct_baseline(&mut self, fastest_us: u64) {
        let (periods, best_us) = self.faster.take().unwrap_or((0, fastest_us));
        if fastest_us >= self.unloaded_us {
            return;
        }
        let periods = periods + 1;
        let best_us = best_us.min(fastest_us);
        if periods < FASTER_PERIODS {
            self.faster = Some((periods, best_us));
        } else {
            self.unloaded_us = best_us;
        }
    }

    fn adjust_limit(&mut self, fastest_us: u64, latest_us: u64, config: &Config) {
        let waiting = self.period.waiting_max;
        self.update_baseline(fastest_us);
        self.correct_baseline(fastest_us);
        let queue_us = config.overload_after_ms.saturating_mul(1_000);
        let allowed_us = self.unloaded_us.saturating_add(queue_us);
        self.last_peak = if latest_us <= allowed_us { waiting } else { self.last_peak.min(waiting) };
        if waiting <= CONCURRENCY_THRESHOLD && self.limit.is_none() {
            return;
        }
        self.limit = if fastest_us > allowed_us {
            // Latency is proportional to the queue length (Little's law).
            let distance_us = self.period.distance_us / self.period.answers.max(1) as u64;
            let fitting =
                (waiting as u64).saturating_mul(allowed_us + distance_us) / (fastest_us + distance_us);
            Some(usize::try_from(fitting).unwrap_or(waiting).max(LIMIT_MIN))
        } else if fastest_us > allowed_us - queue_us / 2 {
            // Hold the limit, since most requests wait longer than the fastest.
            self.limit
        } else {
            self.limit.map(|limit| limit + limit / 16).filter(|&limit| limit < config.operations_max)
        };
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    /// Offers `offered` requests per millisecond for 20 s to a server that completes ten, each after at least
    /// `distance_ms`. Returns the completions, rejections and maximum latency of the last second.
    fn serve(offered: usize, distance_ms: u64) -> (usize, usize, u64) {
        serve_for(20, 10, offered, distance_ms)
    }

    fn serve_for(seconds: u64, capacity: usize, offered: usize, distance_ms: u64) -> (usize, usize, u64) {
        serve_with(Limiter::default(), seconds, capacity, offered, distance_ms)
    }

    fn serve_with(
        mut limiter: Limiter,
        seconds: u64,
        capacity: usize,
        offered: usize,
        distance_ms: u64,
    ) -> (usize, usize, u64) {
        let mut queue = VecDeque::<Instant>::new();
        let mut stats = (0, 0, 0);
        for ms in 0..seconds * 1_000 {
            let now = Instant(ms * 1_000);
            if ms % 1_000 == 0 {
                stats = (0, 0, 0);
            }
            for _ in 0..offered {
                if limiter.admits(0, &Config::default()) {
                    limiter.began();
                    queue.push_back(now);
                } else {
                    stats.1 += 1;
                }
            }
            for _ in 0..capacity {
                let Some(began) = queue.pop_front_if(|began| now.since_ms(*began) >= distance_ms) else {
                    break;
                };
                limiter.ended(began, now, 0, &Config::default());
                stats = (stats.0 + 1, stats.1, now.since_ms(began).max(stats.2));
            }
        }
        stats
    }

    #[test]
    fn double_load_keeps_full_throughput_and_low_latency() {
        let (done, _, slowest_ms) = serve(20, 1);
        assert_eq!(done, 10_000);
        assert!(slowest_ms < 2 * Config::default().overload_after_ms, "{slowest_ms}");
    }

    #[test]
    fn latency_stays_low_at_the_start_of_an_overload() {
        let (_, refused, slowest_ms) = serve_for(1, 10, 20, 1);
        assert!(refused > 0 && slowest_ms < 5 * Config::default().overload_after_ms, "{slowest_ms}");
    }

    #[test]
    fn a_flood_is_limited_before_the_first_response() {
        let (done, _, slowest_ms) = serve_for(1, 10, 1_000, 1);
        assert!(done > 9_900 && slowest_ms < 6 * Config::default().overload_after_ms, "{done} {slowest_ms}");
    }

    #[test]
    fn baseline_recovers_from_a_slow_first_response() {
        let mut limiter = Limiter::default();
        limiter.began();
        limiter.ended(Instant(0), Instant(300_000), 0, &Config::default());
        limiter.period = Period::default();
        let (_, _, slowest_ms) = serve_with(limiter, 20, 10, 20, 1);
        assert!(slowest_ms < 2 * Config::default().overload_after_ms, "{slowest_ms}");
    }

    #[test]
    fn baseline_recovers_from_a_stall() {
        let mut limiter = Limiter::default();
        for (began_ms, ended_ms) in [(100, 101), (200, 201), (300, 380)] {
            limiter.began();
            limiter.ended(Instant(began_ms * 1_000), Instant(ended_ms * 1_000), 0, &Config::default());
        }
        limiter.period = Period::default();
        let (done, _, slowest_ms) = serve_with(limiter, 20, 10, 20, 1);
        assert_eq!(done, 10_000);
        assert!(slowest_ms < 2 * Config::default().overload_after_ms, "{slowest_ms}");
    }

    #[test]
    fn one_fast_response_does_not_lower_the_baseline() {
        let mut limiter = Limiter::default();
        for (began_ms, ended_ms) in [(0, 150), (150, 300)] {
            limiter.began();
            limiter.ended(Instant(began_ms * 1_000), Instant(ended_ms * 1_000), 0, &Config::default());
        }
        (0..2 * CONCURRENCY_THRESHOLD).for_each(|_| limiter.began());
        for (period, took_ms) in (4..).zip([150, 1, 150, 150, 1, 150, 1, 150]) {
            limiter.began();
            let began = Instant((period * 100 - took_ms) * 1_000);
            let now = Instant(period * 100_000);
            limiter.ended(began, now, 0, &Config::default());
            assert!(limiter.admits(0, &Config::default()), "{period}");
        }
    }

    #[test]
    fn a_slow_server_keeps_a_short_queue_too() {
        let (done, _, slowest_ms) = serve_for(20, 2, 4, 1);
        assert_eq!(done, 2_000);
        assert!(slowest_ms < 3 * Config::default().overload_after_ms, "{slowest_ms}");
    }

    #[test]
    fn low_concurrency_is_never_shed() {
        let mut limiter = Limiter::default();
        for second in 0..10 {
            for _ in 0..CONCURRENCY_THRESHOLD {
                assert!(limiter.admits(0, &Config::default()));
                limiter.began();
            }
            let began = Instant(second * 1_000_000);
            let now = Instant((second + 1) * 1_000_000);
            (0..CONCURRENCY_THRESHOLD).for_each(|_| limiter.ended(began, now, 0, &Config::default()));
        }
    }

    /// Like `serve`, for 5 s with a capacity of 40 and replicas 80 ms away. The first second has only R=1
    /// reads, which are mixed in afterwards. Returns the total rejections and the maximum latency of the last
    /// second.
    fn serve_across_sites(offered: usize) -> (usize, u64) {
        let mut limiter = Limiter::default();
        let config = Config::default();
        let mut queue = VecDeque::new();
        let mut refused = 0;
        let mut slowest_ms = 0;
        for ms in 0..5_000 {
            let now = Instant(ms * 1_000);
            if ms < 1_000 || (offered < 40 && ms % 3 == 0) {
                limiter.began();
                limiter.ended(Instant(now.0.saturating_sub(100)), now, 0, &config);
            }
            for _ in 0..if ms < 1_000 { 0 } else { offered } {
                if limiter.admits(80, &config) {
                    limiter.began();
                    queue.push_back(now);
                } else {
                    refused += 1;
                }
            }
            for _ in 0..40 {
                let Some(began) = queue.pop_front_if(|began| now.since_ms(*began) >= 80) else { break };
                limiter.ended(began, now, 80, &config);
                slowest_ms = if ms < 4_000 { 0 } else { slowest_ms.max(now.since_ms(began)) };
            }
        }
        (refused, slowest_ms)
    }

    #[test]
    fn between_sites_only_queueing_sheds_load() {
        assert_eq!(serve_across_sites(25), (0, 80));
        let (refused, slowest_ms) = serve_across_sites(80);
        assert!(refused > 0 && slowest_ms < 3 * 80, "{refused} {slowest_ms}");
    }

    #[test]
    fn far_replicas_do_not_trigger_shedding() {
        assert_eq!(serve(9, 1), (9_000, 0, 1));
        assert_eq!(serve(9, 150), (9_000, 0, 150));
    }
}
