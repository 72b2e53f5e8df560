//! Logarithmic histogram buckets, with a fixed number of buckets per power of two.

/// Buckets of which so many make a doubling of time; numbered from zero, and each begins where the one before
/// ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Buckets {
    /// Bits after the leading one that tell two times apart.
    bits: u32,
}

impl Buckets {
    /// Two to the power of `bits` for each doubling; times below that are told apart by the microsecond.
    pub const fn new(bits: u32) -> Self {
        Self { bits }
    }

    /// How many there are: one more than that of the longest time.
    pub const fn count(self) -> usize {
        ((u32::BITS - self.bits + 1) << self.bits) as usize
    }

    /// The one that a time lies in.
    pub fn of(self, us: u32) -> u16 {
        let exponent = us.checked_ilog2().unwrap_or(0).saturating_sub(self.bits);
        // Invariant: less than `count`, which fits for any number of bits that is worth the name.
        u16::try_from((exponent << self.bits) + (us >> exponent)).unwrap_or(u16::MAX)
    }

    /// The shortest time in it, microseconds.
    pub fn start_us(self, bucket: u16) -> u64 {
        let bucket = u64::from(bucket);
        let exponent = (bucket >> self.bits).saturating_sub(1);
        (bucket - (exponent << self.bits)) << exponent
    }

    /// The shortest time above it, microseconds.
    pub fn end_us(self, bucket: u16) -> u64 {
        self.start_us(bucket + 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_time_lies_in_its_bucket_and_buckets_follow_each_other() {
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
