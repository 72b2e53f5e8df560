//! Estimates the base round-trip time to one peer: the distance, without queueing.
//!
//! The transport estimates it for each connection. That can include the delay of an acknowledgement, which alone would make a
//! link look far, so such a link is also timed with probes.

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

/// The number of echoes that are remembered.
const ECHOES_MAX: usize = 30;

/// Probes per second until there are that many echoes; then one.
const FIRST_PROBES: usize = 4;
const PROBE_BYTES: usize = 16;
const PROBE_TIMEOUT: Duration = Duration::from_millis(900);

#[derive(Debug, Default)]
pub(super) struct Distance {
    /// The current estimate, which is kept across outages.
    base: Option<Duration>,
    reported: Option<Duration>,
    /// Whether the connections' estimate is far.
    looks_far: bool,
    /// The seconds since the last outage, or since the link began to look far.
    seconds: usize,
    /// The fastest echo of each second while the link looks far, the latest first.
    echoes: VecDeque<Duration>,
    probes: JoinSet<Option<Duration>>,
}

impl Distance {
    /// Takes one second's reading of the connections' estimate; `None` during an outage.
    pub(super) fn measure(&mut self, reading: Option<Duration>) {
        let echo = std::iter::from_fn(|| self.probes.try_join_next()).flatten().flatten().min();
        let looked_far = std::mem::replace(&mut self.looks_far, reading >= Some(FAR));
        if reading.is_none() || (self.looks_far && !looked_far) {
            self.seconds = 0;
        }
        if !self.looks_far {
            self.echoes.clear();
        } else if let Some(echo) = echo {
            self.echoes.push_front(echo);
            self.echoes.truncate(ECHOES_MAX);
        }
        let Some(reading) = reading else { return };
        self.seconds += 1;
        let lowest = self.echoes.iter().copied().fold(reading, Duration::min);
        self.base = if self.seconds >= SETTLE_SECONDS {
            Some(lowest)
        } else {
            self.base.map(|base| base.min(lowest))
        };
    }

    /// Starts probes, unless the link is known to be near.
    pub(super) fn probe(&mut self, endpoint: &Endpoint, address: SocketAddr) {
        if self.looks_far && self.probes.is_empty() {
            let count = if self.echoes.len() < ECHOES_MAX { FIRST_PROBES } else { 1 };
            self.probes.spawn(fastest_echo(endpoint.clone(), address, count));
        }
    }

    pub(super) fn base_us(&self) -> Option<u64> {
        self.base.and_then(|base| base.as_micros().try_into().ok())
    }

    /// The estimate for the core, if it has changed since the last call.
    pub(super) fn take_new_us(&mut self, is_in_zone: impl FnOnce() -> bool) -> Option<u64> {
        let has_risen = self.base > self.reported;
        if self.base == self.reported || (has_risen && self.seconds < SETTLE_SECONDS_IN_ZONE && is_in_zone())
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

    fn second(distance: &mut Distance, is_in_zone: bool, reading_ms: u64) -> Option<u64> {
        distance.measure(Some(Duration::from_millis(reading_ms)));
        distance.take_new_us(|| is_in_zone).map(|us| us / 1_000)
    }

    async fn second_with_echo(distance: &mut Distance, reading_ms: u64, echo_ms: u64) {
        let probe = distance.probes.spawn(async move { Some(Duration::from_millis(echo_ms)) });
        while !probe.is_finished() {
            tokio::task::yield_now().await;
        }
        second(distance, false, reading_ms);
    }

    #[test]
    fn a_slow_handshake_does_not_look_like_distance() {
        let distance = &mut Distance::default();
        assert_eq!([40, 1].map(|reading_ms| second(distance, false, reading_ms)), [None, Some(1)]);
        assert_eq!(
            [40, 1].map(|reading_ms| second(distance, false, reading_ms)),
            [None, None],
            "a new connection"
        );
        distance.measure(None);
        assert_eq!((second(distance, false, 40), distance.base_us()), (None, Some(1_000)), "after an outage");
    }

    #[tokio::test]
    async fn fast_probe_overrides_delayed_acks() {
        let distance = &mut Distance::default();
        second(distance, false, 6);
        for at in 0..4 * ECHOES_MAX {
            second_with_echo(distance, 6, if at % 10 == 0 { 1 } else { 40 }).await;
            assert_eq!(distance.base_us(), Some(1_000));
        }
    }

    #[test]
    fn distance_within_a_zone_takes_longer_to_count() {
        let distance = &mut Distance::default();
        assert!((1..SETTLE_SECONDS_IN_ZONE).all(|_| second(distance, true, 80).is_none()));
        assert_eq!(second(distance, true, 80), Some(80));
    }

    #[tokio::test]
    async fn probes_follow_a_longer_route_but_not_a_queue() {
        let distance = &mut Distance::default();
        for (reading_ms, echo_ms, expected_ms) in [(85, 80, 80), (85, 200, 85), (205, 200, 200)] {
            for _ in 0..ECHOES_MAX {
                second_with_echo(distance, reading_ms, echo_ms).await;
            }
            assert_eq!(distance.base_us(), Some(expected_ms * 1_000));
        }
        assert_eq!(second(distance, false, 85), Some(85), "a shorter route");
    }
}
