//! Picks keys and value sizes from a seeded random generator.

use std::ops::RangeInclusive;
use std::str::FromStr;

use clap::ValueEnum;
use serde::Serialize;

use crate::units::size;

/// Key access distribution.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Distribution {
    /// All keys are equally likely.
    #[default]
    Uniform,
    /// A few hot keys get most requests.
    Zipf,
    /// Keys are used in order.
    Sequential,
}

/// The range of value sizes, in bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Sizes(pub(super) RangeInclusive<u64>);

impl FromStr for Sizes {
    type Err = String;

    /// `1KiB` or `100..4KiB`, both ends included.
    fn from_str(text: &str) -> Result<Self, String> {
        let (least, most) = match text.split_once("..") {
            Some((least, most)) => (size(least)?, size(most.trim_start_matches('='))?),
            None => (size(text)?, size(text)?),
        };
        if least <= most {
            Ok(Self(least..=most))
        } else {
            Err(format!("minimum {least} is greater than maximum {most}"))
        }
    }
}

/// SplitMix64: deterministic for a given seed, and good enough for choosing keys.
#[derive(Debug, Clone)]
pub(super) struct Rng(u64);

impl Rng {
    /// An independent generator for one operation, so that the workload does not depend on execution order.
    pub(super) fn of(seed: u64, operation: u64) -> Self {
        let mut rng = Self(seed ^ operation.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        rng.next_u64();
        rng
    }

    pub(super) fn next_u64(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// A uniform integer in `0..end`.
    pub(super) fn below(&mut self, end: u64) -> u64 {
        let scaled = (u128::from(self.next_u64()) * u128::from(end)) >> 64;
        u64::try_from(scaled).unwrap_or(0)
    }

    /// A uniform float in `0.0..1.0`.
    #[expect(clippy::cast_precision_loss, reason = "53 bits are kept")]
    fn share(&mut self) -> f64 {
        (self.next_u64() >> 11) as f64 / (1_u64 << 53) as f64
    }

    /// A uniform length within `sizes`.
    pub(super) fn length(&mut self, sizes: &Sizes) -> u64 {
        let least = *sizes.0.start();
        let most = *sizes.0.end();
        least + self.below(most - least + 1)
    }
}

/// Samples key numbers from a distribution.
#[derive(Debug)]
pub(super) enum KeySampler {
    Uniform(u64),
    Sequential(u64),
    /// The cumulative probability of each key.
    Zipf(Vec<f64>),
}

impl KeySampler {
    /// `exponent` applies only to the zipf distribution.
    #[expect(clippy::cast_precision_loss, reason = "the count is far below 2^53")]
    pub(super) fn new(distribution: Distribution, keys: u64, exponent: f64) -> Self {
        match distribution {
            Distribution::Uniform => Self::Uniform(keys),
            Distribution::Sequential => Self::Sequential(keys),
            Distribution::Zipf => {
                let mut whole = 0.0;
                let mut cumulative: Vec<f64> = (1..=keys)
                    .map(|rank| {
                        whole += (rank as f64).powf(-exponent);
                        whole
                    })
                    .collect();
                cumulative.iter_mut().for_each(|share| *share /= whole);
                Self::Zipf(cumulative)
            }
        }
    }

    /// The zero-based key number for an operation.
    pub(super) fn choose(&self, operation: u64, rng: &mut Rng) -> u64 {
        match self {
            Self::Uniform(keys) => rng.below(*keys),
            Self::Sequential(keys) => operation % keys,
            Self::Zipf(cumulative) => {
                let share = rng.share();
                let rank = cumulative.partition_point(|cumulative| *cumulative < share);
                rank.min(cumulative.len() - 1) as u64
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counts(distribution: Distribution, keys: u64) -> Vec<u32> {
        let sampler = KeySampler::new(distribution, keys, 0.99);
        let mut counts = vec![0; usize::try_from(keys).unwrap()];
        for operation in 0..10_000 {
            let mut rng = Rng::of(7, operation);
            counts[usize::try_from(sampler.choose(operation, &mut rng)).unwrap()] += 1;
        }
        counts
    }

    #[test]
    fn keys_follow_the_distribution() {
        assert!(counts(Distribution::Sequential, 10).iter().all(|count| *count == 1000));
        assert!(counts(Distribution::Uniform, 10).iter().all(|count| (800..1200).contains(count)));
        let zipf = counts(Distribution::Zipf, 1000);
        // The hottest of 1,000 keys gets about 1/7.5 of the requests.
        assert!((1000..1700).contains(&zipf[0]), "{}", zipf[0]);
        assert!(zipf[0] > zipf[9] * 5 && zipf[1..].iter().all(|count| *count < zipf[0]));
        assert_eq!(counts(Distribution::Zipf, 1), [10_000]);
    }

    #[test]
    fn the_generator_is_deterministic() {
        let outputs = |seed| (0..4).map(|operation| Rng::of(seed, operation).next_u64()).collect::<Vec<_>>();
        assert_eq!(outputs(1), outputs(1));
        assert_ne!(outputs(1), outputs(2));
    }

    #[test]
    fn parses_a_size_or_a_range() {
        let sizes: Sizes = "10..12".parse().unwrap();
        let mut rng = Rng::of(1, 1);
        let lengths: std::collections::BTreeSet<u64> = (0..100).map(|_| rng.length(&sizes)).collect();
        assert_eq!(lengths.into_iter().collect::<Vec<_>>(), [10, 11, 12]);
        assert_eq!("1KiB".parse::<Sizes>(), Ok(Sizes(1024..=1024)));
        for invalid in ["", "5..4", "x", "1..", "1parsec"] {
            assert!(invalid.parse::<Sizes>().is_err(), "{invalid}");
        }
    }
}
