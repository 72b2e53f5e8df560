//! Parses and formats counts, sizes, durations and timestamps.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

pub use dynamo_ops::format_duration;
use dynamo_types::quantity;
pub use dynamo_types::quantity::format_bytes;

/// Parses a nonzero duration in the syntax of [`quantity`].
pub fn duration(text: &str) -> Result<Duration, String> {
    let duration = quantity::duration(text).map_err(|error| error.to_string())?;
    if duration.is_zero() { Err("must be greater than zero".to_owned()) } else { Ok(duration) }
}

/// Like [`duration`], but also parses `none` as zero.
pub fn duration_or_none(text: &str) -> Result<Duration, String> {
    if text == "none" { Ok(Duration::ZERO) } else { duration(text) }
}

/// Parses a size in bytes in the syntax of [`quantity`].
pub fn size(text: &str) -> Result<u64, String> {
    quantity::size(text).map_err(|error| error.to_string())
}

/// An expiry for machine output. Many JSON parsers round integers above 2^53-1, and such a time is
/// effectively never, so it becomes `None`.
pub fn finite_expiry(expires_ms: Option<u64>) -> Option<u64> {
    expires_ms.filter(|expires_ms| *expires_ms < 1 << 53)
}

/// A configured duration, without dropping its milliseconds.
pub fn format_duration_exact(ms: u64) -> String {
    if ms.is_multiple_of(1000) { format_duration(ms) } else { format!("{ms}ms") }
}

/// Formats thousandths as a percentage.
pub fn percent(permille: u64) -> String {
    format!("{}.{}%", permille / 10, permille % 10)
}

/// Formats a count with its noun: `1 partition`, `2 partitions`.
pub fn count(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// Formats Unix milliseconds as RFC 3339 in UTC, truncated to seconds.
pub fn format_timestamp(ms: u64) -> String {
    let known = i64::try_from(ms / 1000).ok().and_then(|second| jiff::Timestamp::from_second(second).ok());
    known.map_or_else(|| format!("{ms} ms after 1970"), |timestamp| timestamp.to_string())
}

/// The current time in RFC 3339 format.
pub fn now() -> String {
    format_timestamp(now_ms())
}

/// The current time in Unix milliseconds.
pub fn now_ms() -> u64 {
    in_ms(SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default())
}

/// A duration in whole milliseconds.
pub fn in_ms(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// Microseconds in the largest unit that fits, with two decimals.
pub fn format_micros(us: u64) -> String {
    match us {
        0..1_000 => format!("{us}us"),
        1_000..1_000_000 => format!("{}.{:02}ms", us / 1_000, us / 10 % 100),
        _ => format!("{}.{:02}s", us / 1_000_000, us / 10_000 % 100),
    }
}

/// Like [`format_micros`] with one decimal, for the axis of a chart.
pub fn micros_short(us: u32) -> String {
    match us {
        0..1_000 => format!("{us}us"),
        1_000..1_000_000 => format!("{}.{}ms", us / 1_000, us % 1_000 / 100),
        _ => format!("{}.{}s", us / 1_000_000, us % 1_000_000 / 100_000),
    }
}

/// Microseconds as milliseconds, truncated to two decimals; a dash if unknown.
pub fn millis_truncated(us: Option<u32>) -> String {
    us.map_or_else(|| "-".to_owned(), |us| format!("{}.{:02}ms", us / 1000, us % 1000 / 10))
}

/// Microseconds as milliseconds, rounded to two decimals; a dash if unknown.
#[expect(clippy::cast_precision_loss, reason = "only for display")]
pub fn millis_rounded(us: Option<u64>) -> String {
    us.map_or_else(|| "-".to_owned(), |us| format!("{:.2}ms", us as f64 / 1000.0))
}

/// Parses an RFC 3339 timestamp, or a duration before now, into Unix milliseconds.
pub fn since(text: &str) -> Result<u64, String> {
    if let Ok(before) = duration(text) {
        return Ok(now_ms().saturating_sub(in_ms(before)));
    }
    let parsed_time = text.parse::<jiff::Timestamp>();
    let parsed_time = parsed_time.map_err(|_| {
        format!("`{text}` is neither a duration (24h) nor a timestamp (2026-11-01T00:00:00Z)")
    })?;
    Ok(u64::try_from(parsed_time.as_millisecond()).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_percentages_and_counts() {
        assert_eq!((percent(1000), percent(7)), ("100.0%".into(), "0.7%".into()));
        assert_eq!((count(1, "node"), count(0, "node")), ("1 node".into(), "0 nodes".into()));
    }

    #[test]
    fn sizes_and_durations_round_trip() {
        assert!(duration("0s").is_err() && duration("soon").is_err());
        for bytes in [12, 1 << 20, 3 << 29] {
            assert_eq!(size(&format_bytes(bytes)), Ok(bytes), "what is shown can be typed");
        }
        for ms in [12_000, 61_000, 3_660_000, 90_000_000] {
            assert_eq!(duration(&format_duration(ms)), Ok(Duration::from_millis(ms)));
        }
        assert_eq!(format_bytes(1536), "1.5KiB");
        assert_eq!(format_bytes(12), "12B");
        assert_eq!(format_duration(90_061_000), "1d1h");
        assert_eq!(format_duration(61_000), "1m1s");
        assert_eq!(format_timestamp(1_700_000_000_123), "2023-11-14T22:13:20Z");
    }
}
