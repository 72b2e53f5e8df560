//! A histogram of the request latencies of one window.

/// Buckets per power of two, which makes a bucket about 4% wide.
const SUB_BUCKETS: u64 = 16;
const SUB_BUCKET_BITS: u32 = SUB_BUCKETS.trailing_zeros();

/// Enough for latencies of up to about 15 minutes.
const BUCKETS: usize = 448;

/// A histogram with logarithmic buckets.
#[derive(Debug)]
pub(super) struct Latencies {
    counts: Box<[u32; BUCKETS]>,
    count: u32,
}

impl Default for Latencies {
    fn default() -> Self {
        Self { counts: Box::new([0; BUCKETS]), count: 0 }
    }
}

impl Latencies {
    pub(super) fn add(&mut self, us: u64) {
        let at = bucket_of(us).min(BUCKETS - 1);
        if let Some(count) = self.counts.get_mut(at) {
            *count += 1;
            self.count += 1;
        }
    }

    /// Returns the 99th percentile, if there are samples, and clears them.
    pub(super) fn take_p99(&mut self) -> Option<u64> {
        if self.count == 0 {
            return None;
        }
        let mut slower = std::mem::take(&mut self.count) / 100;
        let at = self.counts.iter().rposition(|&count| {
            let contains_p99 = count > slower;
            slower = slower.saturating_sub(count);
            contains_p99
        });
        self.counts.fill(0);
        at.map(lower_bound)
    }
}

fn bucket_of(us: u64) -> usize {
    let doublings = us.max(SUB_BUCKETS).ilog2() - SUB_BUCKET_BITS;
    let part = us >> doublings;
    usize::try_from(u64::from(doublings) * SUB_BUCKETS + part).unwrap_or(usize::MAX)
}

/// The lower bound of a bucket, in microseconds.
fn lower_bound(bucket: usize) -> u64 {
    let bucket = bucket as u64;
    let doublings = (bucket / SUB_BUCKETS).saturating_sub(1);
    (bucket - doublings * SUB_BUCKETS) << doublings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bucket_error_is_at_most_one_sixteenth() {
        for us in [0, 1, 15, 16, 17, 31, 32, 33, 1_000, 4_095, 4_096, 123_456, 900_000_000] {
            let found = lower_bound(bucket_of(us));
            assert!(found <= us && us - found <= us / 16, "{us} became {found}");
        }
        assert!(bucket_of(900_000_000) < BUCKETS);
    }

    #[test]
    fn the_p99_ignores_one_slow_request_in_a_hundred() {
        let mut latencies = Latencies::default();
        for (slow, p99) in [(3, 49_152), (2, 100)] {
            (0..200).for_each(|number| latencies.add(if number < slow { 49_152 } else { 100 }));
            assert_eq!(latencies.take_p99(), Some(p99));
        }
        assert_eq!(latencies.take_p99(), None);
    }
}
