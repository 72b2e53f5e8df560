//! The latency range of a heat map. To keep rows stable, it grows immediately but shrinks only when much of
//! it is empty over the whole visible window.

/// An end of the scale shrinks only once this many powers of two are unused.
const SHRINK_THRESHOLD: i32 = 3;

/// Bounds as base-2 logarithms of microseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Scale {
    low: i32,
    high: i32,
}

impl Scale {
    /// The smallest scale that covers a latency range.
    pub fn over(low_us: f64, high_us: f64) -> Self {
        let log2 = |us: f64| if us.is_finite() { us.max(1.0).log2() } else { 0.0 };
        let low = to_i32(log2(low_us).floor());
        Self { low, high: to_i32(log2(high_us).ceil()).max(low + 1) }
    }

    /// Applies hysteresis to this required scale, given the one in the previous frame.
    #[must_use]
    pub fn after(self, shown: Option<Self>) -> Self {
        let Some(shown) = shown else { return self };
        let low = if self.low - shown.low >= SHRINK_THRESHOLD { self.low } else { self.low.min(shown.low) };
        let high =
            if shown.high - self.high >= SHRINK_THRESHOLD { self.high } else { self.high.max(shown.high) };
        Self { low, high }
    }

    pub fn bounds_us(self) -> (f64, f64) {
        (f64::from(self.low).exp2(), f64::from(self.high).exp2())
    }
}

#[expect(clippy::cast_possible_truncation, reason = "doublings of a microsecond: at most a thousand")]
fn to_i32(log2: f64) -> i32 {
    log2 as i32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grows_immediately_and_shrinks_with_hysteresis() {
        let first = Scale::over(600.0, 20_000.0);
        assert_eq!(first.bounds_us(), (512.0, 32_768.0));
        let grown = Scale::over(300.0, 90_000.0).after(Some(first));
        assert_eq!(grown.bounds_us(), (256.0, 131_072.0));
        assert_eq!(Scale::over(600.0, 20_000.0).after(Some(grown)), grown, "a little less is no other scale");
        assert_eq!(Scale::over(2_100.0, 20_000.0).after(Some(grown)).bounds_us(), (2_048.0, 131_072.0));
        assert_eq!(Scale::over(600.0, 16_000.0).after(Some(grown)).bounds_us(), (256.0, 16_384.0));
    }

    #[test]
    fn invalid_bounds_give_a_valid_scale() {
        for (low_us, high_us) in [(f64::NAN, f64::INFINITY), (0.0, 0.0), (9.0, 3.0), (-1.0, 1.0)] {
            let (low, high) = Scale::over(low_us, high_us).bounds_us();
            assert!(low < high, "{low_us} {high_us}");
        }
    }
}
