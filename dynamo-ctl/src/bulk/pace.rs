//! A rate limiter. The caller supplies the time.

use std::time::Duration;

use crate::units::size;

/// The most unused time that carries over, so that a pause does not allow a large burst.
const CREDIT_MAX: Duration = Duration::from_millis(100);

/// Parses a rate such as `500`, `500/s` or `30/m`.
pub(crate) fn rate(text: &str) -> Result<f64, String> {
    per_second(text, |number| number.parse::<f64>().map_err(|_| format!("`{number}` is not a number")))
}

/// Parses a byte rate such as `10MiB` or `10MiB/s`.
pub(crate) fn byte_rate(text: &str) -> Result<f64, String> {
    #[expect(clippy::cast_precision_loss, reason = "a rate is not exact")]
    per_second(text, |number| size(number).map(|bytes| bytes as f64))
}

fn per_second(text: &str, read: impl Fn(&str) -> Result<f64, String>) -> Result<f64, String> {
    let (number, unit) = text.split_once('/').unwrap_or((text, "s"));
    let seconds = match unit {
        "s" => 1.0,
        "m" | "min" => 60.0,
        "h" => 3600.0,
        other => return Err(format!("invalid unit `/{other}`: expected /s, /m or /h")),
    };
    let rate = read(number)? / seconds;
    if rate.is_finite() && rate > 0.0 { Ok(rate) } else { Err("must be greater than zero".to_owned()) }
}

#[derive(Debug, Clone)]
pub(crate) struct RateLimiter {
    /// `None` means unlimited.
    per_second: Option<f64>,
    next: Duration,
}

impl RateLimiter {
    /// A rate of `None` means unlimited.
    pub(crate) fn new(per_second: Option<f64>) -> Self {
        Self { per_second, next: Duration::ZERO }
    }

    /// When the next request may be sent, as time since the start.
    pub(crate) fn next(&self) -> Duration {
        self.next
    }

    /// Consumes `units` at time `now`.
    pub(crate) fn spend(&mut self, now: Duration, units: u64) {
        let Some(per_second) = self.per_second else { return };
        #[expect(clippy::cast_precision_loss, reason = "a rate is not exact")]
        let seconds = units as f64 / per_second;
        let from = self.next.max(now.saturating_sub(CREDIT_MAX));
        self.next = from.saturating_add(Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_rates() {
        assert_eq!((rate("500"), rate("500/s"), rate("30/m")), (Ok(500.0), Ok(500.0), Ok(0.5)));
        assert_eq!(byte_rate("1KiB/s"), Ok(1024.0));
        for wrong in ["", "0", "-1", "inf", "NaN", "5/parsec", "x/s"] {
            assert!(rate(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn spending_delays_the_next_request() {
        let mut pace = RateLimiter::new(Some(10.0));
        let ms = Duration::from_millis;
        pace.spend(ms(0), 1);
        assert_eq!(pace.next(), ms(100));
        pace.spend(ms(100), 5);
        assert_eq!(pace.next(), ms(600));
        // A long pause earns only `CREDIT_MAX`.
        pace.spend(ms(60_000), 1);
        assert_eq!(pace.next(), ms(60_000));
        let mut free = RateLimiter::new(None);
        free.spend(ms(5), 1_000_000);
        assert_eq!(free.next(), Duration::ZERO);
    }
}
