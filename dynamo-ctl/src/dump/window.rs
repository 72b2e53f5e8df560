//! Divides the keys in flight among pages or batches.

/// The default `--concurrency`. More is faster, but other clients queue behind these keys.
pub const DEFAULT_CONCURRENCY: u16 = 128;

/// Enough to keep the tool and the nodes busy at the same time.
const REQUESTS_MAX: u16 = 4;

/// Fewer keys than this are not worth a second request.
const KEYS_MIN: u16 = 64;

/// The pages or batches in flight.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Window {
    /// How many there are.
    pub requests: usize,
    /// The most keys in each.
    pub keys: u16,
}

impl Window {
    /// At most `concurrency` keys in all. With a rate in keys a second, at most a tenth of a second's worth.
    pub fn new(concurrency: u16, rate: Option<f64>) -> Self {
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
        let keys = rate.map_or(u16::MAX, |rate| (rate / 10.0).ceil() as u16).min(concurrency).max(1);
        let requests = (keys / KEYS_MIN).clamp(1, REQUESTS_MAX);
        Self { requests: requests.into(), keys: keys / requests }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_window_stays_within_the_concurrency_and_the_rate() {
        for concurrency in 1..=4096 {
            let Window { requests, keys } = Window::new(concurrency, None);
            assert!((1..=concurrency.into()).contains(&(requests * usize::from(keys))));
        }
        assert_eq!(Window::new(2048, Some(0.5)), Window { requests: 1, keys: 1 });
        assert_eq!(Window::new(2048, Some(1e12)), Window { requests: 4, keys: 512 });
    }
}
