//! Formats values for the text of findings.

pub(crate) use dynamo_types::quantity::format_bytes as size;
use dynamo_types::shell::quoted;
use time::{Date, OffsetDateTime};

/// The number of items that a list shows.
pub(crate) const SHOWN_MAX: usize = 5;

/// Quotes a key as a command argument. `None` if it is not printable text, or looks like a flag.
pub(crate) fn key_argument(key: &[u8]) -> Option<String> {
    let text = str::from_utf8(key).ok()?;
    (!text.starts_with('-') && !text.contains(char::is_control)).then(|| quoted(text))
}

/// Formats a count with its noun: `1 partition`, `2 partitions`.
pub(crate) fn count(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// Lists the first few items and counts the rest.
pub(crate) fn abbreviate<T: ToString>(all: &[T]) -> String {
    let shown: Vec<String> = all.iter().take(SHOWN_MAX).map(ToString::to_string).collect();
    let more = all.len() - shown.len();
    if more == 0 { shown.join(", ") } else { format!("{} and {more} more", shown.join(", ")) }
}

/// Formats milliseconds in the two largest whole units, such as `1h30m`.
pub fn time(ms: u64) -> String {
    let seconds = ms / 1000;
    let days = seconds / 86_400;
    let hours = seconds / 3600 % 24;
    let minutes = seconds / 60 % 60;
    match (days, hours, minutes) {
        (0, 0, 0) => format!("{seconds}s"),
        (0, 0, _) => format!("{minutes}m{}s", seconds % 60),
        (0, ..) => format!("{hours}h{minutes}m"),
        _ => format!("{days}d{hours}h"),
    }
}

/// Formats a UTC date: `2026-11-22`. Saturates at the last date of the calendar.
pub(crate) fn date(ms: u64) -> String {
    let at = OffsetDateTime::from_unix_timestamp((ms / 1000).cast_signed());
    at.map_or(Date::MAX, OffsetDateTime::date).to_string()
}

/// Formats microseconds as milliseconds.
pub(crate) fn ms(us: u32) -> String {
    format!("{}.{}ms", us / 1000, us % 1000 / 100)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_durations_sizes_and_dates() {
        assert_eq!((time(61_000), size(1536), ms(12_345)), ("1m1s".into(), "1.5KiB".into(), "12.3ms".into()));
        let day_ms = 86_400_000;
        for (day, text) in [
            (0, "1970-01-01"),
            (11_016, "2000-02-29"),
            (20_779, "2026-11-22"),
            (47_540, "2100-02-28"),
            (47_541, "2100-03-01"),
        ] {
            assert_eq!(
                (date(day * day_ms), date(day * day_ms + day_ms - 1)),
                (text.to_owned(), text.to_owned())
            );
        }
        assert_eq!(abbreviate(&[1, 2, 3, 4, 5, 6, 7]), "1, 2, 3, 4, 5 and 2 more");
    }
}
