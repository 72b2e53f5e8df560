//! Divides the keys in flight among pages or batches.

use std::time::Duration;

/// The default `--concurrency` on a local network. More is faster, but other clients queue behind these keys.
pub(crate) const DEFAULT_CONCURRENCY: u16 = 128;

/// Enough to keep the tool and the nodes busy at the same time.
const REQUESTS_MAX: u16 = 4;

/// Fewer keys than this are not worth a second request.
const KEYS_MIN: u16 = 64;

/// About how long a request takes on a local network. Between distant zones it spends most of its time in transit,
/// so the window grows by the ratio of the two, up to the maximum.
const LOCAL_REQUEST_MS: u128 = 4;
const SCALE_MAX: u16 = 16;

/// The pages or batches in flight.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Window {
    /// The number of concurrent requests.
    pub(crate) requests: usize,
    /// The maximum number of keys per request.
    pub(crate) keys: u16,
}

impl Window {
    /// Allows at most `concurrency` keys in flight. A `rate` in keys per second further limits them to 100 ms
    /// worth, plus those in transit.
    ///
    /// `round_trip` is the round-trip time between zones. It is zero on a local network, and for writes,
    /// where a larger default could overload slow nodes.
    pub(crate) fn new(concurrency: Option<u16>, rate: Option<f64>, round_trip: Duration) -> Self {
        // A page takes a round trip for hints and one for records.
        let seconds = 0.1 + 2.0 * round_trip.as_secs_f64();
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
        let keys = rate.map_or(u16::MAX, |rate| (rate * seconds).ceil() as u16);
        let keys = keys.min(concurrency.unwrap_or(DEFAULT_CONCURRENCY * scale(round_trip))).max(1);
        let requests = (keys / KEYS_MIN).clamp(1, REQUESTS_MAX.max(scale(round_trip)));
        Self { requests: requests.into(), keys: keys / requests }
    }
}

fn scale(round_trip: Duration) -> u16 {
    u16::try_from(round_trip.as_millis() / LOCAL_REQUEST_MS).unwrap_or(u16::MAX).clamp(1, SCALE_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOCAL: Duration = Duration::ZERO;
    const FAR: Duration = Duration::from_millis(80);

    #[test]
    fn a_window_stays_within_the_concurrency_and_the_rate() {
        for concurrency in 1..=4096 {
            for round_trip in [LOCAL, FAR, Duration::MAX] {
                let Window { requests, keys } = Window::new(Some(concurrency), None, round_trip);
                assert!((1..=concurrency.into()).contains(&(requests * usize::from(keys))));
            }
        }
        assert_eq!(Window::new(Some(2048), Some(0.5), LOCAL), Window { requests: 1, keys: 1 });
        assert_eq!(Window::new(Some(2048), Some(1e12), LOCAL), Window { requests: 4, keys: 512 });
        assert_eq!(Window::new(None, Some(0.5), FAR), Window { requests: 1, keys: 1 });
    }

    #[test]
    fn the_default_window_grows_with_distance() {
        assert_eq!(Window::new(None, None, LOCAL), Window { requests: 2, keys: 64 });
        assert_eq!(Window::new(None, None, FAR), Window { requests: 16, keys: 128 });
        assert_eq!(Window::new(None, None, Duration::MAX), Window::new(None, None, FAR));
    }
}
