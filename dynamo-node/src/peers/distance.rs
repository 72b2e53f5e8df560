//! Estimates the base round-trip time to one peer: the distance, without queueing.
//!
//! It is the lowest time that QUIC has measured on the current connections, which load cannot raise. That minimum never rises, so
//! a route that has become longer shows only as a smoothed time that stays far above it.

use std::collections::VecDeque;
use std::time::Duration;

/// A connection's first samples include the handshake's cryptography, so it may only lower the estimate until it is this old.
const SETTLED_AFTER: Duration = Duration::from_secs(1);

/// The route is longer if the smoothed time exceeds the minimum by this much in every second of the window.
const DETOUR: Duration = Duration::from_millis(25);
const WINDOW_SECONDS: usize = 60;

/// What QUIC knows of one connection.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reading {
    pub(super) age: Duration,
    pub(super) min: Duration,
    pub(super) smoothed: Duration,
}

#[derive(Debug, Default)]
pub(super) struct Distance {
    /// It outlives the connections.
    base: Option<Duration>,
    smoothed: VecDeque<Duration>,
    is_new: bool,
}

impl Distance {
    /// Takes one second's readings.
    pub(super) fn measure(&mut self, readings: impl Iterator<Item = Reading> + Clone) {
        // The minimum includes the delay of an acknowledgement, and the smoothed time may not.
        let lowest = readings.clone().map(|reading| reading.min.min(reading.smoothed)).min();
        let settled = readings.filter(|reading| reading.age >= SETTLED_AFTER);
        let base = if let Some((lowest, smoothed)) = lowest.zip(settled.map(|reading| reading.smoothed).min())
        {
            self.smoothed.push_front(smoothed);
            self.smoothed.truncate(WINDOW_SECONDS);
            let recent =
                self.smoothed.iter().copied().min().filter(|_| self.smoothed.len() == WINDOW_SECONDS);
            Some(recent.filter(|&recent| recent > lowest + DETOUR).unwrap_or(lowest))
        } else {
            self.smoothed.clear();
            self.base.map(|base| lowest.map_or(base, |lowest| lowest.min(base)))
        };
        self.is_new |= std::mem::replace(&mut self.base, base) != base;
    }

    pub(super) fn base_us(&self) -> Option<u64> {
        self.base.and_then(|base| base.as_micros().try_into().ok())
    }

    /// The estimate, if it has changed since the last call.
    pub(super) fn take_new_us(&mut self) -> Option<u64> {
        self.base_us().filter(|_| std::mem::take(&mut self.is_new))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn second(distance: &mut Distance, age_ms: u64, min_ms: u64, smoothed_ms: u64) -> Option<u64> {
        let [age, min, smoothed] = [age_ms, min_ms, smoothed_ms].map(Duration::from_millis);
        distance.measure([Reading { age, min, smoothed }].into_iter());
        distance.take_new_us().map(|us| us / 1_000)
    }

    #[test]
    fn neither_a_slow_handshake_nor_load_looks_like_distance() {
        let distance = &mut Distance::default();
        assert_eq!(second(distance, 300, 40, 40), None);
        assert_eq!(second(distance, 1_300, 1, 30), Some(1));
        assert!((0..600).all(|at| second(distance, 9_000, 1, if at % 50 == 0 { 20 } else { 90 }).is_none()));
        distance.measure(std::iter::empty());
        assert_eq!(
            (second(distance, 300, 40, 40), distance.base_us()),
            (None, Some(1_000)),
            "a new connection"
        );
    }

    #[test]
    fn a_longer_route_is_noticed_after_a_minute_and_a_shorter_one_at_once() {
        let distance = &mut Distance::default();
        assert_eq!(second(distance, 9_000, 80, 82), Some(80));
        assert!((1..WINDOW_SECONDS).all(|_| second(distance, 9_000, 80, 200).is_none()));
        assert_eq!(second(distance, 9_000, 80, 200), Some(200));
        assert_eq!(second(distance, 9_000, 80, 85), Some(80));
    }
}
