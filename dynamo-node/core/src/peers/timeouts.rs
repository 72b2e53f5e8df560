//! Adaptive probe timeouts for one link.
//!
//! The mean and mean deviation of round trips are tracked as in TCP (RFC 6298). A slow or jittery link gets
//! more time, up to a multiple of the configured timeout.

use crate::config::Config;

/// A link's smoothed round-trip time and mean deviation, in microseconds. `None` until the first sample.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Timeouts {
    estimate: Option<(u64, u64)>,
}

/// The allowance for jitter, in mean deviations.
const DEVIATIONS: u64 = 8;

/// The maximum timeout, as a multiple of the configured one.
const STRETCH_MAX: u64 = 4;

impl Timeouts {
    /// Records the round-trip time of a probe.
    pub(crate) fn record_round_trip(&mut self, after_us: u64) {
        self.estimate = Some(match self.estimate {
            None => (after_us, after_us / 2),
            Some((mean_us, deviation_us)) => {
                let off_us = mean_us.abs_diff(after_us);
                ((mean_us * 7 + after_us) / 8, (deviation_us * 3 + off_us) / 4)
            }
        });
    }

    /// How long the peer may be silent before it is suspect: the configured time, extended on slow links.
    pub(crate) fn suspect_after_ms(&self, config: &Config) -> u64 {
        let (mean_us, deviation_us) = self.estimate.unwrap_or_default();
        let estimate_ms = (mean_us + DEVIATIONS * deviation_us) / 1_000;
        let least_ms = config.suspect_after_ms;
        (config.ping_interval_ms * 2 + estimate_ms).clamp(least_ms, least_ms.saturating_mul(STRETCH_MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slow_links_get_longer_timeouts() {
        let config = Config::default();
        let mut fast = Timeouts::default();
        let mut slow = Timeouts::default();
        for answer in 0..50 {
            fast.record_round_trip(300);
            slow.record_round_trip(if answer % 2 == 0 { 150_000 } else { 600_000 });
        }
        assert_eq!(fast.suspect_after_ms(&config), config.suspect_after_ms);
        assert!(slow.suspect_after_ms(&config) > 2 * config.suspect_after_ms);
        slow.record_round_trip(u64::MAX / 16);
        assert!(slow.suspect_after_ms(&config) <= STRETCH_MAX * config.suspect_after_ms, "there is a bound");
    }
}
