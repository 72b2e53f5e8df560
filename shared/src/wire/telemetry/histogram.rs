//! Sparse latency histograms, as pairs of a bucket's upper bound and its count.
//!
//! The bounds are those of an HDR histogram from 1 us to 60 s with two significant digits, so a latency is
//! overstated by at most 1% and never understated. Bounds are sent with the counts, so merging and
//! percentiles do not depend on the bucket layout. They are delta-encoded: a non-empty bucket takes two to
//! four bytes, and an empty one none.

use std::fmt;

use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A latency histogram. Bounds are strictly ascending, and no count is zero.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Histogram {
    buckets: Vec<(u32, u64)>,
}

/// A histogram bucket is empty, duplicated or out of order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("histogram bucket {place} is empty or duplicated")]
pub struct NotAHistogram {
    /// The index of the invalid bucket.
    pub place: usize,
}

impl Histogram {
    /// Creates a histogram from ascending upper bounds in microseconds, each with a non-zero count.
    pub fn new(buckets: Vec<(u32, u64)>) -> Result<Self, NotAHistogram> {
        let mut last = None;
        for (place, &(upper_us, count)) in buckets.iter().enumerate() {
            if count == 0 || last.is_some_and(|last| last >= upper_us) {
                return Err(NotAHistogram { place });
            }
            last = Some(upper_us);
        }
        Ok(Self { buckets })
    }

    /// The non-empty buckets, as (upper bound in microseconds, count).
    pub fn buckets(&self) -> &[(u32, u64)] {
        &self.buckets
    }

    /// Whether the histogram has no observations.
    pub fn is_empty(&self) -> bool {
        self.buckets.is_empty()
    }

    /// The number of observations.
    pub fn count(&self) -> u64 {
        self.buckets.iter().fold(0, |sum, &(_, count)| sum.saturating_add(count))
    }

    /// The maximum latency in microseconds, or `None` if the histogram is empty.
    pub fn max_us(&self) -> Option<u32> {
        self.buckets.last().map(|&(upper_us, _)| upper_us)
    }

    /// A latency quantile in microseconds, or `None` if the histogram is empty. The argument is in parts per
    /// million: 999,000 is p99.9.
    pub fn quantile_us(&self, per_million: u32) -> Option<u32> {
        let wanted = (u128::from(self.count()) * u128::from(per_million)).div_ceil(1_000_000);
        let mut sum = 0;
        for &(upper_us, count) in &self.buckets {
            sum += u128::from(count);
            if sum >= wanted {
                return Some(upper_us);
            }
        }
        self.max_us()
    }

    /// Adds the counts of `other`.
    pub fn absorb(&mut self, other: &Self) {
        if self.is_empty() {
            self.buckets.clone_from(&other.buckets);
            return;
        }
        // Fast path: a running sum soon has every bucket, and can be updated in place.
        if self.has_all_buckets_of(other) {
            return self.combine(other, u64::saturating_add);
        }
        let mut merged = Vec::with_capacity(self.buckets.len() + other.buckets.len());
        let mut ours = self.buckets.iter().peekable();
        let mut theirs = other.buckets.iter().peekable();
        while let Some(&(upper_us, count)) = match (ours.peek(), theirs.peek()) {
            (Some(our), Some(their)) if their.0 < our.0 => theirs.next(),
            (Some(_), _) => ours.next(),
            (None, _) => theirs.next(),
        } {
            match merged.last_mut() {
                Some((last, sum)) if *last == upper_us => *sum = count.saturating_add(*sum),
                _ => merged.push((upper_us, count)),
            }
        }
        self.buckets = merged;
    }

    /// Subtracts the counts of `other`, which must have been added before.
    pub fn release(&mut self, other: &Self) {
        self.combine(other, u64::saturating_sub);
        self.buckets.retain(|(_, count)| *count > 0);
    }

    fn has_all_buckets_of(&self, other: &Self) -> bool {
        let mut ours = self.buckets.iter();
        other.buckets.iter().all(|(upper_us, _)| {
            ours.find(|(our, _)| our >= upper_us).is_some_and(|(our, _)| our == upper_us)
        })
    }

    /// Combines the counts of buckets with equal bounds, and ignores the others.
    fn combine(&mut self, other: &Self, how: impl Fn(u64, u64) -> u64) {
        let mut ours = self.buckets.iter_mut().peekable();
        for (upper_us, count) in &other.buckets {
            while ours.next_if(|(our, _)| our < upper_us).is_some() {}
            if let Some((_, sum)) = ours.next_if(|(our, _)| our == upper_us) {
                *sum = how(*sum, *count);
            }
        }
    }

    /// Rounds bounds up, keeping `bits` significant bits after the leading one. With 5 bits there are 32
    /// buckets per power of two, and latencies are overstated by at most 1/32.
    pub fn coarsen(&mut self, bits: u32) {
        for (upper_us, _) in &mut self.buckets {
            let bits_below =
                u32::BITS.saturating_sub(upper_us.leading_zeros().saturating_add(1).saturating_add(bits));
            *upper_us |= (1 << bits_below) - 1;
        }
        self.buckets.dedup_by(|next, kept| {
            let is_same = next.0 == kept.0;
            if is_same {
                kept.1 = kept.1.saturating_add(next.1);
            }
            is_same
        });
    }
}

impl Serialize for Histogram {
    /// Writes each bucket as the delta from the previous bound, and the count.
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut last = 0;
        serializer.collect_seq(self.buckets.iter().map(|&(upper_us, count)| {
            let step_us = upper_us - last;
            last = upper_us;
            (step_us, count)
        }))
    }
}

impl<'de> Deserialize<'de> for Histogram {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(DeltaVisitor)
    }
}

/// Decodes delta-encoded buckets.
struct DeltaVisitor;

/// Caps the preallocation from the sender's untrusted length. Real histograms have fewer buckets.
const BUCKETS_EXPECTED_MAX: usize = 2_048;

impl<'de> Visitor<'de> for DeltaVisitor {
    type Value = Histogram;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the steps of a histogram")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut steps: A) -> Result<Histogram, A::Error> {
        let mut buckets = Vec::with_capacity(steps.size_hint().unwrap_or(0).min(BUCKETS_EXPECTED_MAX));
        let mut last = 0_u32;
        while let Some((step_us, count)) = steps.next_element::<(u32, u64)>()? {
            let place = buckets.len();
            let is_valid = count > 0 && (step_us > 0 || place == 0);
            let upper_us = if is_valid { last.checked_add(step_us) } else { None };
            last = upper_us.ok_or_else(|| A::Error::custom(NotAHistogram { place }))?;
            buckets.push((last, count));
        }
        Ok(Histogram { buckets })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;
    use crate::wire;

    fn histogram(pairs: &BTreeMap<u32, u64>) -> Histogram {
        Histogram::new(pairs.iter().map(|(&upper_us, &count)| (upper_us, count)).collect()).unwrap()
    }

    fn pairs() -> impl Strategy<Value = BTreeMap<u32, u64>> {
        prop::collection::btree_map(0..70_000_000_u32, 1..1_000_u64, 0..50)
    }

    #[test]
    fn percentiles_are_upper_bounds_of_the_bucket_that_holds_them() {
        let histogram = Histogram::new(vec![(10, 90), (20, 9), (500, 1)]).unwrap();
        assert_eq!(histogram.count(), 100);
        assert_eq!(histogram.quantile_us(0), Some(10));
        assert_eq!(histogram.quantile_us(500_000), Some(10));
        assert_eq!(histogram.quantile_us(900_000), Some(10));
        assert_eq!(histogram.quantile_us(900_001), Some(20));
        assert_eq!(histogram.quantile_us(990_000), Some(20));
        assert_eq!(histogram.quantile_us(999_000), Some(500));
        assert_eq!(histogram.max_us(), Some(500));
        assert_eq!(Histogram::default().quantile_us(500_000), None);
    }

    #[test]
    fn rejects_empty_duplicate_or_unsorted_buckets() {
        for bad in [vec![(1, 0)], vec![(5, 1), (5, 1)], vec![(5, 1), (4, 1)]] {
            assert!(Histogram::new(bad.clone()).is_err(), "{bad:?}");
        }
        let beyond = wire::encode(&vec![(u32::MAX, 1_u64), (1, 1)]);
        assert!(wire::decode::<Histogram>("histogram", &beyond).is_err());
    }

    proptest! {
        #[test]
        fn encoding_round_trips(pairs in pairs()) {
            let sent = histogram(&pairs);
            let read: Histogram = wire::decode("histogram", &wire::encode(&sent)).unwrap();
            prop_assert_eq!(read, sent);
        }

        #[test]
        fn absorbing_adds_bucket_by_bucket(one in pairs(), other in pairs()) {
            let mut sum = histogram(&one);
            sum.absorb(&histogram(&other));
            let mut wanted = one;
            other.into_iter().for_each(|(upper_us, count)| *wanted.entry(upper_us).or_default() += count);
            prop_assert_eq!(sum, histogram(&wanted));
        }

        #[test]
        fn coarsening_keeps_counts_and_bounds_the_error(pairs in pairs(), bits in 3..=5_u32) {
            let fine = histogram(&pairs);
            let mut coarse = fine.clone();
            coarse.coarsen(bits);
            prop_assert_eq!(Histogram::new(coarse.buckets().to_vec()), Ok(coarse.clone()));
            prop_assert_eq!(coarse.count(), fine.count());
            for per_million in [1, 500_000, 990_000, 999_000, 1_000_000] {
                let fine = fine.quantile_us(per_million);
                let coarse = coarse.quantile_us(per_million);
                let (Some(fine), Some(coarse)) = (fine, coarse) else { continue };
                prop_assert!(coarse >= fine && coarse - fine <= fine >> bits, "{} and {}", fine, coarse);
            }
            let mut again = coarse.clone();
            again.coarsen(bits);
            prop_assert_eq!(again, coarse);
        }
    }
}
