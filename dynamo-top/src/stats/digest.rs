//! A compact latency histogram with 16 buckets per power of two.

use dynamo_types::wire::telemetry::Histogram;

use crate::stats::buckets::Buckets;
use crate::stats::counts::Counts;

const BUCKETS: Buckets = Buckets::new(4);

/// A latency histogram.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Digest {
    buckets: Counts,
}

impl Digest {
    /// Converts a telemetry histogram.
    pub fn of(histogram: &Histogram) -> Self {
        Self::by(histogram, |us| BUCKETS.of(us))
    }

    /// Like [`Self::of`], with half as many buckets.
    pub fn coarse(histogram: &Histogram) -> Self {
        Self::by(histogram, |us| BUCKETS.of(us) | 1)
    }

    fn by(histogram: &Histogram, bucket: impl Fn(u32) -> u16) -> Self {
        Self {
            buckets: histogram.buckets().iter().map(|&(upper_us, count)| (bucket(upper_us), count)).collect(),
        }
    }

    pub fn sum<'a>(all: impl IntoIterator<Item = &'a Self>) -> Self {
        Self { buckets: Counts::sum(all.into_iter().map(|digest| &digest.buckets), BUCKETS.count()) }
    }

    /// Adds the counts of `other`.
    pub fn absorb(&mut self, other: &Self) {
        self.buckets.absorb(&other.buckets);
    }

    pub fn is_empty(&self) -> bool {
        self.buckets.is_empty()
    }

    /// The number of recorded latencies.
    pub fn count(&self) -> u64 {
        self.buckets.iter().map(|(_, count)| count).sum()
    }

    /// The lowest and highest latency; `None` if empty.
    pub fn extent_us(&self) -> Option<(f64, f64)> {
        let mut buckets = self.buckets.iter().map(|(bucket, _)| bucket);
        let first = buckets.next()?;
        Some((bounds_us(first).0, bounds_us(buckets.last().unwrap_or(first)).1))
    }

    /// The latency at a quantile given in parts per thousand; `None` if empty.
    pub fn quantile_us(&self, permille: u64) -> Option<u64> {
        let wanted = (self.count() * permille).div_ceil(1000);
        let mut sum = 0;
        for (bucket, count) in &self.buckets {
            sum += count;
            if sum >= wanted {
                return Some(BUCKETS.end_us(bucket));
            }
        }
        None
    }

    /// The number of latencies above a limit, interpolated within the bucket that contains it.
    pub fn longer_than(&self, limit_us: f64) -> f64 {
        self.spans()
            .map(|(low, high, count)| count * ((high - limit_us) / (high - low)).clamp(0.0, 1.0))
            .sum()
    }

    /// The number of latencies in the buckets that lie wholly or partly above a limit.
    pub fn count_above(&self, limit_us: u64) -> u64 {
        self.buckets
            .iter()
            .filter(|(bucket, _)| BUCKETS.end_us(*bucket) > limit_us)
            .map(|(_, count)| count)
            .sum()
    }

    /// The non-empty buckets as `(lower_us, upper_us, count)`.
    pub fn spans(&self) -> impl Iterator<Item = (f64, f64, f64)> {
        self.buckets.iter().map(|(bucket, count)| {
            let (lower, upper) = bounds_us(bucket);
            (lower, upper, number(count))
        })
    }

    /// Heap memory use.
    pub fn bytes(&self) -> usize {
        self.buckets.bytes()
    }
}

#[expect(clippy::cast_precision_loss, reason = "times are below 2^32")]
fn bounds_us(bucket: u16) -> (f64, f64) {
    (BUCKETS.start_us(bucket) as f64, BUCKETS.end_us(bucket) as f64)
}

#[expect(clippy::cast_precision_loss, reason = "counts are shown with three digits")]
fn number(count: u64) -> f64 {
    count as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    fn digest(buckets: Vec<(u32, u64)>) -> Digest {
        Digest::of(&Histogram::new(buckets).unwrap())
    }

    #[test]
    fn quantile_error_is_at_most_one_sixteenth() {
        let histogram = Histogram::new(vec![(100, 90), (1_000, 9), (50_000, 1)]).unwrap();
        let digest = Digest::of(&histogram);
        let coarse = Digest::coarse(&histogram);
        for (permille, exact) in [(500, 100), (990, 1_000), (999, 50_000)] {
            let shown = digest.quantile_us(permille).unwrap();
            assert!(shown >= exact && shown <= exact + exact / 16 + 1, "{shown} for {exact}");
            let coarse = coarse.quantile_us(permille).unwrap();
            assert!(coarse >= exact && coarse <= exact + exact / 8 + 1, "{coarse} for {exact}");
        }
        assert_eq!(Digest::default().quantile_us(500), None);
    }

    #[test]
    fn interpolates_within_a_bucket() {
        // The bucket of 100 us is 100 to 104.
        let digest = digest(vec![(100, 90), (1_000, 10)]);
        assert!((digest.longer_than(102.0) - 55.0).abs() < 1e-6);
        assert_eq!(digest.spans().next(), Some((100.0, 104.0, 90.0)));
    }

    #[test]
    fn merges_counts_by_bucket() {
        let mut sum = digest(vec![(100, 1), (300, 2)]);
        sum.absorb(&digest(vec![(50, 4), (300, 3), (900, 5)]));
        assert_eq!(sum, digest(vec![(50, 4), (100, 1), (300, 5), (900, 5)]));
        assert_eq!(sum.count(), 15);
        assert!((sum.longer_than(0.0) - 15.0).abs() < 1e-9);
        assert!((sum.longer_than(400.0) - 5.0).abs() < 1e-9);
        assert_eq!(sum.extent_us(), Some((50.0, 928.0)));
        assert_eq!(Digest::sum([&sum, &sum]).count(), 30);
    }
}
