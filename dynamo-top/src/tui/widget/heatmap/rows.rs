//! Maps latencies to rows. A bucket that spans several rows is split proportionally, to avoid aliasing.

/// A histogram bucket.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Bucket {
    pub low_us: f64,
    pub high_us: f64,
    pub count: f64,
}

/// Latencies are clamped to this, because the logarithm of zero is undefined.
const LATENCY_MIN_US: f64 = 1.0;

/// Candidate row heights, in decades. The smallest that covers the range is used.
const STEPS: [f64; 9] = [1.0 / 24.0, 1.0 / 12.0, 1.0 / 9.0, 1.0 / 6.0, 0.25, 1.0 / 3.0, 0.5, 1.0, 2.0];

/// The leading digits of round bounds.
const ROUND: [f64; 4] = [1.0, 2.0, 3.0, 5.0];

/// Logarithmically spaced latency rows.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Rows {
    count: u16,
    /// Decimal logarithm of the lowest bound in microseconds.
    low: f64,
    /// Decimal logarithm of the factor between two rows.
    step: f64,
}

impl Rows {
    /// Divides a latency range into `count` rows. The default range starts at 1 ms.
    pub fn over(range_us: Option<(f64, f64)>, count: u16) -> Self {
        let (low_us, high_us) = range_us.unwrap_or((1_000.0, 16_000.0));
        let low = log(low_us);
        let high = log(high_us).max(low);
        let rows = f64::from(count.max(1));
        for step in STEPS {
            // Align bounds to whole steps, so that they stay stable as the data changes.
            let floor = (low / step).floor() * step;
            if floor + rows * step >= high {
                return Self { count, low: floor, step };
            }
        }
        Self { count, low, step: (high - low) / rows }
    }

    pub fn count(&self) -> u16 {
        self.count
    }

    /// The bounds in microseconds of a row, counted from the bottom.
    pub fn bounds(&self, row: u16) -> (f64, f64) {
        let low = self.low + f64::from(row) * self.step;
        (10_f64.powf(low), 10_f64.powf(low + self.step))
    }

    /// The round latency at which a row begins, to within a tenth, if there is one.
    pub fn round_bound(&self, row: u16) -> Option<f64> {
        let low = self.low + f64::from(row) * self.step;
        let decade = (low + 1e-6).floor();
        let is_near = |digit: &f64| (decade + digit.log10() - low).abs() < (self.step / 2.0).min(0.04);
        ROUND.into_iter().find(is_near).map(|digit| digit * 10_f64.powf(decade))
    }

    /// The row that contains a latency, if it is in range.
    pub fn row_of(&self, duration_us: f64) -> Option<u16> {
        let place = (log(duration_us) - self.low) / self.step;
        (0..self.count).find(|row| (f64::from(*row)..f64::from(*row) + 1.0).contains(&place))
    }

    /// Distributes buckets over the rows, bottom first. Out-of-range counts go to the nearest row.
    pub fn spread(&self, buckets: &[Bucket]) -> Vec<f64> {
        let mut counts = vec![0.0; usize::from(self.count)];
        for bucket in buckets.iter().filter(|bucket| bucket.count > 0.0) {
            self.spread_one(bucket, &mut counts);
        }
        counts
    }

    fn spread_one(&self, bucket: &Bucket, counts: &mut [f64]) {
        let last = f64::from(self.count.saturating_sub(1));
        let from = ((log(bucket.low_us) - self.low) / self.step).clamp(0.0, last + 1.0);
        let to = ((log(bucket.high_us) - self.low) / self.step).clamp(from, last + 1.0);
        let length = to - from;
        if length < 1e-9 {
            if let Some(count) = counts.get_mut(index(from.min(last))) {
                *count += bucket.count;
            }
            return;
        }
        let first = index(from);
        for (row, count) in counts.iter_mut().enumerate().skip(first) {
            let low = u32::try_from(row).map_or(f64::MAX, f64::from);
            let overlap = to.min(low + 1.0) - from.max(low);
            if overlap <= 0.0 {
                break;
            }
            *count += bucket.count * overlap / length;
        }
    }
}

fn log(duration_us: f64) -> f64 {
    if duration_us.is_finite() { duration_us.max(LATENCY_MIN_US).log10() } else { LATENCY_MIN_US.log10() }
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a row's number, at most 65535")]
fn index(place: f64) -> usize {
    place.floor() as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bucket(low_us: f64, high_us: f64, count: f64) -> Bucket {
        Bucket { low_us, high_us, count }
    }

    #[test]
    fn rows_begin_at_round_latencies() {
        let rows = Rows::over(Some((1_100.0, 14_000.0)), 4);
        let lows: Vec<_> = (0..4).map(|row| rows.round_bound(row).map(f64::round)).collect();
        assert_eq!(lows, [1_000.0, 2_000.0, 5_000.0, 10_000.0].map(Some));
        assert_eq!((rows.row_of(5_000.0), rows.row_of(500.0), rows.row_of(30_000.0)), (Some(2), None, None));
    }

    #[test]
    fn splits_buckets_across_rows() {
        let rows = Rows::over(Some((1e3, 1e5)), 2);
        assert_eq!(rows.spread(&[bucket(1e3, 1e5, 10.0)]), [5.0, 5.0]);
        assert_eq!(rows.spread(&[bucket(1e3, 1e4, 3.0), bucket(1e4, 1e5, 4.0)]), [3.0, 4.0]);
        assert_eq!(rows.spread(&[bucket(3e4, 3e4, 2.0)]), [0.0, 2.0]);
    }

    #[test]
    fn preserves_total_count() {
        let rows = Rows::over(Some((1024.0, 16_384.0)), 5);
        let buckets =
            [bucket(0.0, 3.0, 1.0), bucket(900.0, 5000.0, 2.5), bucket(1e9, 2e9, 4.0), bucket(1e9, 1e9, 1.0)];
        assert!((rows.spread(&buckets).iter().sum::<f64>() - 8.5).abs() < 1e-9);
    }

    #[test]
    fn handles_zero_rows_and_non_finite_bounds() {
        assert_eq!(Rows::over(None, 0).spread(&[bucket(1.0, 2.0, 3.0)]), [] as [f64; 0]);
        let rows = Rows::over(Some((f64::NAN, f64::INFINITY)), 3);
        assert!(rows.spread(&[bucket(f64::NAN, f64::INFINITY, 1.0)]).iter().sum::<f64>() > 0.99);
    }
}
