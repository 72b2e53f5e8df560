//! Estimates a connection's base round-trip time: the distance, without queueing.
//!
//! QUIC's own minimum never forgets, so it misses a route that becomes longer. A minimum over a fixed window would
//! instead rise to the level of a standing queue. This estimate falls at once, and rises only when a queue is unlikely:
//!
//! - after a period in which the delay was steady, although the data in flight was not;
//! - after several periods in each of which the connection was almost idle at some point.

#[cfg(test)]
mod tests;

use std::time::{Duration, Instant};

use dynamo_types::wire::rpc::FAR_RTT_US;

/// Longer than most cycles of congestion control, in which a queue grows and shrinks.
const PERIOD: Duration = Duration::from_secs(30);
const PERIOD_SAMPLES_MIN: u64 = 10;

/// A delay is steady if its mean is within this fraction of its minimum.
const STEADY_DIVISOR: u32 = 16;

/// A LAN's switches can hold a steady queue, but only a short one.
const LAN_QUEUE_MAX: Duration = Duration::from_millis(25);

/// Older samples are forgotten after this many periods with an idle moment.
const IDLE_PERIODS: u32 = 10;

/// What one acknowledgement shows.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sample {
    /// An upper bound of the round trip. It includes the peer's delay in acknowledging.
    pub(crate) rtt: Duration,
    /// QUIC's smoothed time. It excludes that delay, but can be too short, so it never becomes the estimate.
    pub(crate) smoothed: Duration,
    /// The bytes that remain unacknowledged.
    pub(crate) in_flight: u64,
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct BaseRtt {
    base: Option<Duration>,
    period: Option<Period>,
    /// The periods with an idle moment, and the lowest sample, since samples were last forgotten.
    idle_periods: u32,
    lowest_since: Option<Duration>,
}

impl BaseRtt {
    /// `None` before the first sample.
    pub(crate) fn get(&self) -> Option<Duration> {
        self.base
    }

    pub(crate) fn add(&mut self, now: Instant, sample: Sample) {
        let base = lower(&mut self.base, sample.rtt);
        let period = self.period.get_or_insert_with(|| Period::new(now));
        period.add(sample);
        if let Some(period) = self.period.take_if(|period| period.is_complete(now)) {
            self.end_period(base, &period);
        }
    }

    fn end_period(&mut self, base: Duration, period: &Period) {
        let lowest_since = lower(&mut self.lowest_since, period.lowest);
        self.idle_periods += u32::from(period.had_idle_moment());
        let may_be_lan_queue = base < Duration::from_micros(FAR_RTT_US) && period.lowest < LAN_QUEUE_MAX;
        if period.is_steady() && period.had_varying_load() && !may_be_lan_queue {
            self.restart_from(period.lowest);
        } else if self.idle_periods >= IDLE_PERIODS {
            self.restart_from(lowest_since);
        }
    }

    fn restart_from(&mut self, base: Duration) {
        *self = Self { base: Some(base), ..Self::default() };
    }
}

/// Lowers a minimum, and returns it.
fn lower(minimum: &mut Option<Duration>, time: Duration) -> Duration {
    *minimum.insert(minimum.map_or(time, |minimum| minimum.min(time)))
}

/// A summary of consecutive samples.
#[derive(Debug, Clone, Copy)]
struct Period {
    began: Instant,
    samples: u64,
    lowest: Duration,
    smoothed_sum: Duration,
    in_flight_min: u64,
    in_flight_sum: u64,
}

impl Period {
    fn new(began: Instant) -> Self {
        Self {
            began,
            samples: 0,
            lowest: Duration::MAX,
            smoothed_sum: Duration::ZERO,
            in_flight_min: u64::MAX,
            in_flight_sum: 0,
        }
    }

    fn add(&mut self, sample: Sample) {
        self.samples += 1;
        self.lowest = self.lowest.min(sample.rtt);
        self.smoothed_sum += sample.smoothed;
        self.in_flight_min = self.in_flight_min.min(sample.in_flight);
        self.in_flight_sum += sample.in_flight;
    }

    fn is_complete(&self, now: Instant) -> bool {
        now - self.began >= PERIOD && self.samples >= PERIOD_SAMPLES_MIN
    }

    fn is_steady(&self) -> bool {
        let limit = self.lowest + self.lowest / STEADY_DIVISOR;
        self.smoothed_sum.as_micros() / u128::from(self.samples) <= limit.as_micros()
    }

    /// A queue of the connection's own making would have shrunk with its data in flight.
    fn had_varying_load(&self) -> bool {
        self.in_flight_min <= self.in_flight_sum / self.samples * 3 / 4
    }

    fn had_idle_moment(&self) -> bool {
        self.in_flight_min <= self.in_flight_sum / self.samples / 8
    }
}
