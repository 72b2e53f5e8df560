//! Parses a time typed by the user: a time of day, a date and time, a timestamp or a relative time.

use jiff::civil::{DateTime, Time};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

const TIME_FORMATS: [&str; 2] = ["%H:%M:%S", "%H:%M"];

const DATE_TIME_FORMATS: [&str; 2] = ["%Y-%m-%d %H:%M:%S", "%Y-%m-%d %H:%M"];

/// Examples of valid input, for error messages.
pub const EXAMPLES: &str = "10:42:07, 11-23 10:42, 2026-11-23T10:42:07Z or 5m ago";

/// The time range that has data, in Unix milliseconds.
#[derive(Debug, Clone, Copy)]
pub struct TimeBounds {
    pub oldest_ms: u64,
    pub newest_ms: u64,
    /// Whether data may follow `newest_ms`, as in a recording.
    pub allows_future: bool,
}

impl TimeBounds {
    /// Resolves a time of day, given its candidates on consecutive days in ascending order. Prefers the
    /// latest within the bounds, then the next future one if allowed, then the latest past one.
    fn resolve(self, candidates: &[u64]) -> Option<u64> {
        let past = candidates.iter().rev().find(|at_ms| **at_ms <= self.newest_ms);
        let next =
            if self.allows_future { candidates.iter().find(|at_ms| **at_ms > self.newest_ms) } else { None };
        past.filter(|at_ms| **at_ms >= self.oldest_ms).or(next).or(past).copied()
    }
}

/// Parses `text` into Unix milliseconds. A date without a year resolves to the nearest year, and a time
/// without a date is resolved against the [`TimeBounds`].
pub fn parse(text: &str, bounds: TimeBounds, zone: &TimeZone) -> Option<u64> {
    let text = text.trim();
    if let Ok(instant) = text.parse::<Timestamp>() {
        return millis(instant);
    }
    // `10:42:07` also parses as a duration, but means a time of day.
    if let Ok(ago) = text.parse::<SignedDuration>()
        && !text.contains(':')
    {
        return bounds.newest_ms.checked_sub(u64::try_from(ago.unsigned_abs().as_millis()).ok()?);
    }
    let at = |time: DateTime| millis(time.to_zoned_datetime(zone.clone()).ok()?.timestamp());
    let day = |text: &str| DATE_TIME_FORMATS.iter().find_map(|format| DateTime::strptime(format, text).ok());
    if let Some(time) = day(text) {
        return at(time);
    }
    let newest_ms = i64::try_from(bounds.newest_ms).ok()?;
    let newest = Timestamp::from_millisecond(newest_ms).ok()?.to_zoned_datetime(zone.clone()).date();
    let years = (-1..=1).filter_map(|by| at(day(&format!("{}-{text}", newest.year() + by))?));
    if let Some(at_ms) = years.min_by_key(|at_ms| at_ms.abs_diff(bounds.newest_ms)) {
        return Some(at_ms);
    }
    let time = TIME_FORMATS.iter().find_map(|format| Time::strptime(format, text).ok())?;
    let days = [newest.yesterday().ok(), Some(newest), newest.tomorrow().ok()];
    let days = days.into_iter().flatten().filter_map(|day| at(day.to_datetime(time)));
    bounds.resolve(&days.collect::<Vec<_>>())
}

fn millis(instant: Timestamp) -> Option<u64> {
    u64::try_from(instant.as_millisecond()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2026-11-23 10:42:07 UTC.
    const NEWEST_MS: u64 = 1_795_430_527_000;
    const DAY_MS: u64 = 86_400_000;

    fn parse_at(text: &str, newest_ms: u64, allows_future: bool) -> Option<u64> {
        // Nodes retain six hours of history.
        let bounds = TimeBounds { oldest_ms: newest_ms - DAY_MS / 4, newest_ms, allows_future };
        super::parse(text, bounds, &TimeZone::UTC)
    }

    fn parse(text: &str) -> Option<u64> {
        parse_at(text, NEWEST_MS, false)
    }

    #[test]
    fn parses_all_time_formats() {
        for same in [
            "10:42:07",
            " 11-23 10:42:07",
            "2026-11-23 10:42:07",
            "2026-11-23T10:42:07Z",
            "0s",
            "2026-11-23T11:42:07+01:00",
        ] {
            assert_eq!(parse(same), Some(NEWEST_MS), "{same}");
        }
        assert_eq!(parse("10:42"), Some(NEWEST_MS - 7_000));
        for ago in ["5m ago", "-5m", "5m"] {
            assert_eq!(parse(ago), Some(NEWEST_MS - 300_000), "{ago}");
        }
        for invalid in ["", "soon", "25:00", "10:61", "11-31 10:00", "99999999h"] {
            assert_eq!(parse(invalid), None, "{invalid}");
        }
    }

    #[test]
    fn future_time_means_yesterday_except_in_replay() {
        assert_eq!(parse("10:42:08"), Some(NEWEST_MS + 1_000 - DAY_MS));
        assert_eq!(parse_at("10:42:08", NEWEST_MS, true), Some(NEWEST_MS + 1_000));
    }

    #[test]
    fn resolves_times_across_midnight_and_new_year() {
        // 2027-01-01 00:01:00 UTC.
        let newest_ms = 1_798_761_660_000;
        for allows_future in [false, true] {
            assert_eq!(parse_at("23:59", newest_ms, allows_future), Some(newest_ms - 120_000));
            assert_eq!(parse_at("12-31 23:59", newest_ms, allows_future), Some(newest_ms - 120_000));
        }
        assert_eq!(parse_at("07:30", newest_ms, true), Some(newest_ms + 449 * 60_000), "the same night");
        let evening_ms = newest_ms - 120_000;
        assert_eq!(parse_at("00:01", evening_ms, true), Some(newest_ms), "behind midnight");
        assert_eq!(parse_at("01-01 00:01", evening_ms, true), Some(newest_ms));
    }
}
