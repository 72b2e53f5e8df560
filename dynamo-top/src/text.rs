//! Formats numbers, durations and times to fit narrow columns. Unknown values appear as `...`.

use std::fmt::Display;

use dynamo_types::shell::is_plain;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde::Serialize;

/// The placeholder for an unknown value.
pub const UNKNOWN: &str = "...";

/// A rate or an amount in three or four characters: `0.4`, `7`, `1.2k`, `46M`.
pub fn amount(amount: Option<f64>) -> String {
    let Some(mut amount) = amount.filter(|amount| amount.is_finite()) else { return UNKNOWN.to_owned() };
    let mut unit = "";
    for larger in ["k", "M", "G", "T", "P"] {
        if amount < 999.5 {
            break;
        }
        amount /= 1000.0;
        unit = larger;
    }
    let is_whole = unit.is_empty() && amount.fract() == 0.0;
    let digits = usize::from(!is_whole && amount < 9.95);
    format!("{amount:.digits$}{unit}")
}

/// A rate in full up to a million: `0.4`, `7`, `4,210`, `1.2M`.
pub fn rate(rate: Option<f64>) -> String {
    let Some(rate) = rate.filter(|rate| (999.5..999_999.5).contains(rate)) else { return amount(rate) };
    let mut digits = format!("{rate:.0}");
    digits.insert(digits.len() - 3, ',');
    digits
}

/// The text with a capital letter at its start.
pub fn capitalised(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

/// A count and its noun: `1 range`, `7 ranges`.
pub fn counted<T: Copy + Display + PartialEq + From<u8>>(count: T, noun: &str) -> String {
    format!("{count} {noun}{}", if count == T::from(1) { "" } else { "s" })
}

/// An axis label for a latency that is a round number: `0.1 ms`, `300 ms`, `1 s`.
pub fn round_latency(us: f64) -> String {
    let (number, unit) = if us < 999_500.0 { (us / 1e3, "ms") } else { (us / 1e6, "s") };
    let digits = format!("{number:.3}");
    format!("{} {unit}", digits.trim_end_matches('0').trim_end_matches('.'))
}

/// Like [`amount`], for an integer.
#[expect(clippy::cast_precision_loss, reason = "three digits are shown")]
pub fn count(number: Option<u64>) -> String {
    amount(number.map(|number| number as f64))
}

/// A fraction as a percentage, without the `%`: `11.2`.
pub fn percent(share: Option<f64>) -> String {
    share.map_or_else(|| UNKNOWN.to_owned(), |share| format!("{:.1}", share * 100.0))
}

/// Microseconds as milliseconds: `0.25`, `6.2`, `22`, `1.5s`.
pub fn millis(time_us: Option<u64>) -> String {
    #[expect(clippy::cast_precision_loss, reason = "two digits are shown")]
    time_us.map_or_else(|| UNKNOWN.to_owned(), |us| short_millis(us as f64))
}

/// Like [`millis`], with the unit: `0.25 ms`, `22 ms`, `1.5s`.
pub fn latency(time_us: Option<u64>) -> String {
    with_unit(millis(time_us))
}

/// Appends ` ms` to the output of [`millis`], unless it already has a unit.
pub fn with_unit(millis: String) -> String {
    if millis.ends_with(|last: char| last.is_ascii_digit()) { millis + " ms" } else { millis }
}

/// A duration with at most two units: `12s`, `3m12s`, `2h05m`, `4d03h`.
pub fn duration(duration_ms: u64) -> String {
    let seconds = duration_ms / 1_000;
    let minutes = seconds / 60;
    let hours = seconds / 3_600;
    let days = seconds / 86_400;
    match seconds {
        0..60 => format!("{seconds}s"),
        60..3_600 => format!("{minutes}m{:02}s", seconds % 60),
        3_600..86_400 => format!("{hours}h{:02}m", minutes % 60),
        _ => format!("{days}d{:02}h", hours % 24),
    }
}

/// A duration in the largest unit that states it exactly: `60s`, `90s`, `10m`, `2h`.
pub fn period(duration_ms: u64) -> String {
    match duration_ms / 1_000 {
        seconds if seconds <= 60 || seconds % 60 != 0 => format!("{seconds}s"),
        seconds if seconds % 3_600 != 0 => format!("{}m", seconds / 60),
        seconds => format!("{}h", seconds / 3_600),
    }
}

/// The time of day: `10:42:07`.
pub fn time(at_ms: u64, zone: &TimeZone) -> String {
    format_time(at_ms, zone, "%H:%M:%S")
}

/// Day and time of day: `11-23 10:42:07`.
pub fn day_and_time(at_ms: u64, zone: &TimeZone) -> String {
    format_time(at_ms, zone, "%m-%d %H:%M:%S")
}

/// An RFC 3339 timestamp: `2026-11-23T10:42:07.5Z`.
pub fn stamp(at_ms: u64) -> String {
    timestamp(at_ms).to_string()
}

fn format_time(at_ms: u64, zone: &TimeZone, pattern: &str) -> String {
    timestamp(at_ms).to_zoned_datetime(zone.clone()).strftime(pattern).to_string()
}

fn timestamp(at_ms: u64) -> Timestamp {
    i64::try_from(at_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok()).unwrap_or(Timestamp::MAX)
}

/// A duration in milliseconds, at most five columns: `0.25`, `3.1`, `22`, `1.5s`, `2m`. Input in
/// microseconds.
pub fn short_millis(duration_us: f64) -> String {
    let ms = duration_us / 1000.0;
    if !ms.is_finite() || ms < 0.0 {
        return "...".to_owned();
    }
    match ms {
        ms if ms < 0.995 => format!("{ms:.2}"),
        ms if ms < 9.95 => format!("{ms:.1}"),
        ms if ms < 999.5 => format!("{ms:.0}"),
        ms if ms < 9_950.0 => format!("{:.1}s", ms / 1000.0),
        ms if ms < 99_500.0 => format!("{:.0}s", ms / 1000.0),
        ms if ms < 5_999_500.0 => format!("{:.0}m", ms / 60_000.0),
        ms if ms < 3.6e9 => format!("{:.0}h", ms / 3_600_000.0),
        _ => "long".to_owned(),
    }
}

/// A key, with unprintable characters and invalid UTF-8 escaped.
pub fn key(bytes: &[u8]) -> String {
    let escaped = |chunk: std::str::Utf8Chunk<'_>| {
        format!("{}{}", chunk.valid().escape_debug(), chunk.invalid().escape_ascii())
    };
    bytes.utf8_chunks().map(escaped).collect()
}

/// A value, escaped like a [`key`] except for quotes, so that JSON stays readable.
pub fn value(bytes: &[u8]) -> String {
    key(bytes).replace("\\\"", "\"").replace("\\'", "'")
}

/// The `dynamo-ctl` arguments that name a key, hex-encoded if a shell or terminal could misinterpret it.
pub fn key_arguments(bucket: &str, key: &[u8]) -> String {
    match std::str::from_utf8(key) {
        Ok(text) if is_plain(text) => format!("--bucket {bucket} {text}"),
        _ => {
            let digits: Vec<String> = key.iter().map(|byte| format!("{byte:02x}")).collect();
            format!("--bucket {bucket} --key-encoding hex {}", digits.concat())
        }
    }
}

/// The serialized name of a unit enum variant.
pub fn variant_name(value: &impl Serialize) -> String {
    let value = serde_json::to_value(value).unwrap_or_default();
    value.as_str().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_fit_a_column() {
        let short = |number: f64| amount(Some(number));
        let shown = [0.0, 0.44, 7.0, 9.96, 999.0, 999.6, 1234.0, 45_600.0, 7_890_000.0, 1.2e12].map(short);
        assert_eq!(shown, ["0", "0.4", "7", "10", "999", "1.0k", "1.2k", "46k", "7.9M", "1.2T"]);
        assert_eq!([amount(None), amount(Some(f64::NAN)), count(None), percent(None)], ["..."; 4]);
    }

    #[test]
    fn durations_have_two_units_at_most() {
        let shown = [999, 59_000, 192_000, 7_500_000, 270_000_000].map(duration);
        assert_eq!(shown, ["0s", "59s", "3m12s", "2h05m", "3d03h"]);
    }

    #[test]
    fn a_latency_has_one_unit() {
        let shown = [250, 22_000, 2_100_000, 125_250_000].map(|us| latency(Some(us)));
        assert_eq!(shown, ["0.25 ms", "22 ms", "2.1s", "2m"]);
        assert_eq!(latency(None), UNKNOWN);
    }

    #[test]
    fn formats_times_in_the_time_zone() {
        assert_eq!(time(1_795_392_000_000, &TimeZone::UTC), "00:00:00");
        assert_eq!(day_and_time(1_795_392_061_500, &TimeZone::UTC), "11-23 00:01:01");
        assert_eq!(stamp(1_795_392_061_500), "2026-11-23T00:01:01.5Z");
        assert_eq!(stamp(u64::MAX), Timestamp::MAX.to_string());
    }
}
