//! Estimates the recent rate of a counter, and the time left.

use std::collections::VecDeque;

/// The averaging window. A shorter one is noisy, and a longer one is slow to show a stall.
const WINDOW_MS: u64 = 15_000;

/// Recent samples of a counter.
#[derive(Debug, Clone, Default)]
pub struct Rate {
    /// Time and value, oldest first. Invariant: neither decreases.
    samples: VecDeque<(u64, u64)>,
}

impl Rate {
    /// Records a sample. A decrease counts as no change.
    pub fn note(&mut self, now_ms: u64, value: u64) {
        let value = self.samples.back().map_or(value, |(_, before)| value.max(*before));
        self.samples.push_back((now_ms, value));
        // Keep one sample from before the window as the baseline.
        while self.samples.get(1).is_some_and(|(then, _)| then + WINDOW_MS <= now_ms) {
            self.samples.pop_front();
        }
    }

    /// The rate, or `None` until the samples span some time.
    pub fn per_second(&self) -> Option<u64> {
        let (first_ms, first) = self.samples.front()?;
        let (last_ms, last) = self.samples.back()?;
        let elapsed_ms = last_ms.checked_sub(*first_ms).filter(|passed| *passed > 0)?;
        Some(saturating_u64(u128::from(last - first) * 1000 / u128::from(elapsed_ms)))
    }

    /// The estimated time until the counter reaches `end`, or `None` if it is not growing.
    pub fn left_ms(&self, end: u64) -> Option<u64> {
        let (first_ms, first) = self.samples.front()?;
        let (last_ms, last) = self.samples.back()?;
        let grown = last - first;
        let left = end.saturating_sub(*last);
        if left == 0 {
            return Some(0);
        }
        let elapsed_ms = last_ms.saturating_sub(*first_ms);
        (u128::from(left) * u128::from(elapsed_ms)).checked_div(u128::from(grown)).map(saturating_u64)
    }
}

fn saturating_u64(number: u128) -> u64 {
    u64::try_from(number).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn estimates_rate_and_time_left() {
        let mut rate = Rate::default();
        assert_eq!((rate.per_second(), rate.left_ms(10)), (None, None));
        rate.note(0, 100);
        assert_eq!((rate.per_second(), rate.left_ms(200)), (None, None), "one moment is no growth");
        rate.note(1000, 150);
        assert_eq!((rate.per_second(), rate.left_ms(200)), (Some(50), Some(1000)));
        assert_eq!(rate.left_ms(120), Some(0), "it is there already");
    }

    #[test]
    fn stalled_counter_has_no_time_estimate() {
        let mut rate = Rate::default();
        for second in 0..40 {
            rate.note(second * 1000, 100 + second.min(5));
        }
        assert_eq!((rate.per_second(), rate.left_ms(200)), (Some(0), None));
    }

    #[test]
    fn decrease_counts_as_no_growth() {
        let mut rate = Rate::default();
        rate.note(0, 100);
        rate.note(1000, 50);
        assert_eq!(rate.per_second(), Some(0));
    }
}
