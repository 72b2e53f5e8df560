//! Logarithmic histogram buckets, with a fixed number of buckets per power of two.

/// A layout of contiguous buckets, indexed from zero.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Buckets {
    /// Significant bits after the leading one.
    bits: u32,
}

impl Buckets {
    /// Uses `2^bits` buckets per power of two. Latencies below `2^bits` microseconds are exact.
    pub const fn new(bits: u32) -> Self {
        Self { bits }
    }

    /// The number of buckets needed to cover `u32`.
    pub const fn count(self) -> usize {
        ((u32::BITS - self.bits + 1) << self.bits) as usize
    }

    /// The bucket that contains a latency.
    pub fn of(self, us: u32) -> u16 {
        let exponent = us.checked_ilog2().unwrap_or(0).saturating_sub(self.bits);
        // The index is below `count`, which fits in `u16` for any practical precision.
        u16::try_from((exponent << self.bits) + (us >> exponent)).unwrap_or(u16::MAX)
    }

    /// A bucket's inclusive lower bound.
    pub fn start_us(self, bucket: u16) -> u64 {
        let bucket = u64::from(bucket);
        let exponent = (bucket >> self.bits).saturating_sub(1);
        (bucket - (exponent << self.bits)) << exponent
    }

    /// A bucket's exclusive upper bound.
    pub fn end_us(self, bucket: u16) -> u64 {
        self.start_us(bucket + 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buckets_are_contiguous_and_cover_all_values() {
        for buckets in [Buckets::new(3), Buckets::new(4)] {
            for us in (0..5_000).chain([65_535, 65_536, 1_000_003, u32::MAX]) {
                let bucket = buckets.of(us);
                let times = buckets.start_us(bucket)..buckets.end_us(bucket);
                assert!(times.contains(&u64::from(us)), "{us} in {bucket}");
            }
            assert_eq!(usize::from(buckets.of(u32::MAX)) + 1, buckets.count());
            for bucket in 0..buckets.of(u32::MAX) {
                assert_eq!(buckets.of(u32::try_from(buckets.start_us(bucket)).unwrap()), bucket);
            }
        }
    }
}
