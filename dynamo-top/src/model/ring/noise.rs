//! Separates real differences between ranges from sampling noise.
//!
//! A range's requests in a few seconds are a small random sample. Ranges whose counts an even load could have
//! produced are given their common mean, and the others keep their own count.

/// A count is no accident this many standard deviations from the mean.
const DEVIATIONS: f64 = 4.0;

/// Requests often come in pairs, a get and a put of one key, which doubles the variance of a count.
const BURST: f64 = 2.0;

/// Added for the long tail that counts have when their mean is small.
const TAIL: f64 = 5.0;

/// Each pass leaves the outliers of the one before out of the mean.
const PASSES: usize = 3;

/// Returns the rates with the noise removed. They were counted over `seconds`.
pub(super) fn smooth(rates: &[f64], seconds: f64) -> Vec<f64> {
    let is_noise = |rate: f64, mean: f64| {
        (rate - mean).abs() * seconds <= DEVIATIONS * (BURST * mean * seconds).sqrt() + TAIL
    };
    let mut common = mean(rates.iter().copied());
    for _ in 0..PASSES {
        common = mean(rates.iter().copied().filter(|rate| *rate < common || is_noise(*rate, common)));
    }
    rates.iter().map(|&rate| if is_noise(rate, common) { common } else { rate }).collect()
}

pub(super) fn mean(rates: impl Iterator<Item = f64>) -> f64 {
    let mut sum = 0.0;
    let mut count = 0.0_f64;
    for rate in rates {
        sum += rate;
        count += 1.0;
    }
    sum / count.max(1.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Five seconds of requests in pairs, of which range 77 gets `hot_percent` and random ranges the rest.
    fn sampled(seed: u64, per_s: u64, hot_percent: u64) -> Vec<f64> {
        let mut state = seed;
        let mut draw = |sides: u64| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) % sides
        };
        let mut rates = vec![0.0; 256];
        for _ in 0..per_s * 5 / 2 {
            let range = if draw(100) < hot_percent { 77 } else { draw(256) };
            rates[usize::try_from(range).unwrap()] += 2.0 / 5.0;
        }
        rates
    }

    fn spikes(rates: &[f64]) -> Vec<usize> {
        let smoothed = smooth(rates, 5.0);
        let least = smoothed.iter().copied().fold(f64::MAX, f64::min);
        (0..256).filter(|range| smoothed[*range] > least).collect()
    }

    #[test]
    fn an_even_load_is_level_at_every_rate() {
        for per_s in [2, 20, 80, 1_000, 20_000] {
            let uneven = (0..50).filter(|seed| !spikes(&sampled(*seed, per_s, 0)).is_empty()).count();
            assert!(uneven <= 1, "{uneven} of 50 at {per_s}/s");
        }
    }

    #[test]
    fn a_range_with_a_fifth_of_the_load_keeps_its_rate() {
        for per_s in [40, 1_000] {
            let rates = sampled(1, per_s, 20);
            assert_eq!(spikes(&rates), [77]);
            assert!((smooth(&rates, 5.0)[77] - rates[77]).abs() < 1e-9);
        }
    }
}
