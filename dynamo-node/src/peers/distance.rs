//! Estimates the base round-trip time to one peer: the distance, without queueing.
//!
//! It is the lowest time measured since the last outage, which load cannot raise. QUIC's own minimum includes the delay of an
//! acknowledgement, which alone would make a link look far, so such a link is also timed with probes. A route that has become
//! longer shows as a whole minute without a sample near that minimum.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use dynamo_transport::Endpoint;
use dynamo_types::wire::rpc::FAR_RTT_US;
use tokio::task::JoinSet;

const FAR: Duration = Duration::from_micros(FAR_RTT_US);

/// On a busy machine the first samples are too high, so the estimate can only fall until there are this many.
const SETTLE_SECONDS: usize = 2;

/// A high round-trip time is unlikely within one zone, so it needs more samples.
const SETTLE_SECONDS_IN_ZONE: usize = 30;

/// The route is longer if every sample in the window exceeds the minimum by this much.
const ROUTE_CHANGE_MIN: Duration = Duration::from_millis(25);
const WINDOW_SECONDS: usize = 60;

/// Probes per second until the window is full; then one.
const FIRST_PROBES: usize = 4;
const PROBE_BYTES: usize = 16;
const PROBE_TIMEOUT: Duration = Duration::from_millis(900);

#[derive(Debug, Default)]
pub(super) struct Distance {
    /// The current estimate, which is kept across outages.
    base: Option<Duration>,
    reported: Option<Duration>,
    lowest: Option<Duration>,
    /// The lowest sample of each second, the latest first.
    window: VecDeque<Duration>,
    probes: JoinSet<Option<Duration>>,
}

impl Distance {
    /// Takes one second's reading of QUIC's minimum and smoothed times; `None` during an outage.
    pub(super) fn measure(&mut self, reading: Option<(Duration, Duration)>) {
        let echo = std::iter::from_fn(|| self.probes.try_join_next()).flatten().flatten().min();
        let Some((minimum, smoothed)) = reading else {
            self.lowest = None;
            return self.window.clear();
        };
        let sample = echo.map_or(smoothed, |echo| echo.min(smoothed));
        let lowest = self.lowest.unwrap_or(minimum).min(minimum).min(sample);
        self.lowest = Some(lowest);
        self.window.push_front(sample);
        self.window.truncate(WINDOW_SECONDS);
        let recent = self.window.iter().copied().min().unwrap_or(sample);
        self.base = match self.window.len() {
            WINDOW_SECONDS if recent > lowest + ROUTE_CHANGE_MIN => Some(recent),
            SETTLE_SECONDS.. => Some(lowest),
            _ => self.base.map(|base| base.min(lowest)),
        };
    }

    /// Starts probes, unless the link is known to be near.
    pub(super) fn probe(&mut self, endpoint: &Endpoint, address: SocketAddr) {
        let Some((lowest, &latest)) = self.lowest.zip(self.window.front()) else { return };
        if (lowest >= FAR || latest > lowest + ROUTE_CHANGE_MIN) && self.probes.is_empty() {
            let count = if self.window.len() < WINDOW_SECONDS { FIRST_PROBES } else { 1 };
            self.probes.spawn(fastest_echo(endpoint.clone(), address, count));
        }
    }

    pub(super) fn base_us(&self) -> Option<u64> {
        self.base.and_then(|base| base.as_micros().try_into().ok())
    }

    /// The estimate for the core, if it has changed since the last call.
    pub(super) fn take_new_us(&mut self, is_in_zone: impl FnOnce() -> bool) -> Option<u64> {
        let has_risen = self.base > self.reported;
        if self.base == self.reported
            || (has_risen && self.window.len() < SETTLE_SECONDS_IN_ZONE && is_in_zone())
        {
            return None;
        }
        self.reported = self.base;
        self.base_us()
    }
}

/// Sends probes sequentially, so that one stall cannot delay them all, and returns the lowest round-trip
/// time.
async fn fastest_echo(endpoint: Endpoint, address: SocketAddr, count: usize) -> Option<Duration> {
    let mut times = Vec::new();
    for _ in 0..count {
        let began = Instant::now();
        if !endpoint.probe(address, PROBE_BYTES, PROBE_TIMEOUT).await {
            break;
        }
        times.push(began.elapsed());
    }
    times.into_iter().min()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn second(distance: &mut Distance, is_in_zone: bool, minimum_ms: u64, smoothed_ms: u64) -> Option<u64> {
        distance.measure(Some((Duration::from_millis(minimum_ms), Duration::from_millis(smoothed_ms))));
        distance.take_new_us(|| is_in_zone).map(|us| us / 1_000)
    }

    #[test]
    fn neither_a_slow_handshake_nor_load_looks_like_distance() {
        let distance = &mut Distance::default();
        assert_eq!([40, 1].map(|minimum_ms| second(distance, false, minimum_ms, 40)), [None, Some(1)]);
        assert!((0..600).all(|at| second(distance, false, 1, if at % 50 == 0 { 20 } else { 90 }).is_none()));
        distance.measure(None);
        assert_eq!(
            (second(distance, false, 40, 40), distance.base_us()),
            (None, Some(1_000)),
            "a new connection"
        );
    }

    #[tokio::test]
    async fn fast_probe_overrides_delayed_acks() {
        let distance = &mut Distance::default();
        distance.probes.spawn(async { Some(Duration::from_millis(1)) });
        while !distance.probes.is_empty() {
            tokio::task::yield_now().await;
            second(distance, false, 6, 8);
        }
        (0..2 * WINDOW_SECONDS).for_each(|_| _ = second(distance, false, 6, 8));
        assert_eq!(distance.base_us(), Some(1_000));
    }

    #[test]
    fn distance_within_a_zone_takes_longer_to_count() {
        let distance = &mut Distance::default();
        assert!((1..SETTLE_SECONDS_IN_ZONE).all(|_| second(distance, true, 80, 82).is_none()));
        assert_eq!(second(distance, true, 80, 82), Some(80));
    }

    #[test]
    fn a_longer_route_is_noticed_after_a_minute_and_a_shorter_one_at_once() {
        let distance = &mut Distance::default();
        assert_eq!([82, 82].map(|smoothed_ms| second(distance, false, 80, smoothed_ms)), [None, Some(80)]);
        assert!((1..WINDOW_SECONDS).all(|_| second(distance, false, 80, 200).is_none()));
        assert_eq!(second(distance, false, 80, 200), Some(200));
        assert_eq!(second(distance, false, 80, 85), Some(80));
    }
}
