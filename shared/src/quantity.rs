//! Parsers for human-readable durations and sizes, including those that the tools print. All flags, variables
//! and settings use them, so the syntax is the same everywhere.

use std::time::Duration;

/// An invalid duration.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotADuration {
    /// The unit `M` could mean months or minutes.
    #[error("`{0}` is ambiguous: use `m` for minutes, or `months`")]
    Ambiguous(String),
    /// The unit is missing.
    #[error("`{0}` has no unit: use `{0}s`, `{0}m` or `{0}ms`, for example")]
    NoUnit(String),
    /// The duration is too long, or not a whole number of milliseconds.
    #[error("`{0}` is too long, or not a whole number of milliseconds")]
    NotInMilliseconds(String),
    /// Any other syntax error.
    #[error("`{0}` is not a duration: expected a value such as 500ms, 10s, 5m, 1h30m or 7d")]
    Other(String),
}

/// An invalid size.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotASize {
    /// A unit with a lowercase `b` could mean bits or bytes.
    #[error("`{0}` may mean bits or bytes: use a unit such as kB, MB, KiB or MiB")]
    Ambiguous(String),
    /// The size does not fit in a `u64`.
    #[error("`{0}` is too large")]
    TooMuch(String),
    /// Any other syntax error.
    #[error("`{0}` is not a size: expected a value such as 1048576, 512KiB, 1.5GiB or 64MB")]
    Other(String),
}

/// Parses a duration: `500ms`, `10s`, `1h30m`, `1h 30m`, `1.5 hours`, `7d`, `0`.
pub fn duration(text: &str) -> Result<Duration, NotADuration> {
    // Accept the Greek letter mu as well as the micro sign.
    let plain = text.trim().replace('\u{3bc}', "\u{b5}");
    if plain.split(|letter: char| !letter.is_alphabetic()).any(|unit| unit == "M") {
        return Err(NotADuration::Ambiguous(text.to_owned()));
    }
    humantime::parse_duration(&plain).map_err(|error| match error {
        humantime::DurationError::UnknownUnit { unit, .. } if unit.is_empty() => NotADuration::NoUnit(plain),
        _ => NotADuration::Other(text.to_owned()),
    })
}

/// Parses a duration into whole milliseconds.
pub fn milliseconds(text: &str) -> Result<u64, NotADuration> {
    let duration = duration(text)?;
    let ms = u64::try_from(duration.as_millis()).ok().filter(|ms| Duration::from_millis(*ms) == duration);
    ms.ok_or_else(|| NotADuration::NotInMilliseconds(text.to_owned()))
}

/// Parses a size in bytes: `1048576`, `512KiB`, `1.5 GiB`, `64MB`.
///
/// `K`, `M`, `G` and `T` are powers of 1024, as in most programs. `kB`, `MB`, `GB` and `TB` are powers
/// of 1000.
pub fn size(text: &str) -> Result<u64, NotASize> {
    let other = || NotASize::Other(text.to_owned());
    let plain = text.trim();
    let unit_from = plain.find(|letter: char| letter.is_alphabetic()).unwrap_or(plain.len());
    let (number, unit) = plain.split_at(unit_from);
    let factor = factor(unit).ok_or_else(|| match unit.as_bytes() {
        [_, b'b'] => NotASize::Ambiguous(text.to_owned()),
        _ => other(),
    })?;
    let (whole, part) = number.trim().split_once('.').unwrap_or((number.trim(), "0"));
    let digits = |text: &str| -> Option<u128> {
        let are_digits =
            !text.is_empty() && text.len() <= 20 && text.bytes().all(|byte| byte.is_ascii_digit());
        are_digits.then(|| text.parse().ok()).flatten()
    };
    let whole = digits(whole).ok_or_else(other)?;
    let parts = digits(part).ok_or_else(other)?;
    if factor == 1 && parts > 0 {
        return Err(other());
    }
    // Twenty digits fit in a `u128`, so only the multiplication by `factor` can overflow.
    let scale = 10_u128.pow(u32::try_from(part.len()).unwrap_or(0));
    let bytes =
        whole.checked_mul(factor).zip(parts.checked_mul(factor)).map(|(whole, parts)| whole + parts / scale);
    bytes.and_then(|bytes| u64::try_from(bytes).ok()).ok_or_else(|| NotASize::TooMuch(text.to_owned()))
}

/// Formats a size as one word that [`size`] parses, such as `1.5KiB`. It rounds down, so that a size below a limit
/// never appears to have reached it.
pub fn format_bytes(bytes: u64) -> String {
    const UNITS: [(&str, u64); 4] = [("TiB", 1 << 40), ("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)];
    let Some((name, unit)) = UNITS.into_iter().find(|(_, unit)| bytes >= *unit) else {
        return format!("{bytes}B");
    };
    let tenths = u128::from(bytes) * 10 / u128::from(unit);
    format!("{}.{}{name}", tenths / 10, tenths % 10)
}

/// The number of bytes in a unit.
fn factor(unit: &str) -> Option<u128> {
    const LETTERS: [char; 5] = ['K', 'M', 'G', 'T', 'P'];
    let mut letters = unit.chars();
    let Some(first) = letters.next() else { return Some(1) };
    let power = LETTERS.iter().position(|letter| *letter == first.to_ascii_uppercase());
    let power = power.and_then(|power| u32::try_from(power + 1).ok());
    match (power, letters.as_str()) {
        (Some(power), "" | "iB" | "ib" | "i") => Some(1024_u128.pow(power)),
        (Some(power), "B") => Some(1000_u128.pow(power)),
        _ => matches!(unit, "B" | "byte" | "bytes").then_some(1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_durations() {
        for (text, ms) in [
            ("500ms", 500),
            ("5m", 300_000),
            ("1h30m", 5_400_000),
            ("1h 30m", 5_400_000),
            ("1d01h", 90_000_000),
            ("1.5 hours", 5_400_000),
            ("0.25 ms", 0),
            (" 10 s ", 10_000),
            ("2months", 5_260_032_000),
            ("0", 0),
        ] {
            assert_eq!(duration(text).map(|time| time.as_millis()), Ok(ms), "{text}");
        }
        assert_eq!((milliseconds("1.5s"), milliseconds("0")), (Ok(1500), Ok(0)));
        assert_eq!(milliseconds("1us"), Err(NotADuration::NotInMilliseconds("1us".into())));
        assert_eq!(duration("7\u{3bc}s"), duration("7\u{b5}s"));
    }

    #[test]
    fn rejects_ambiguous_units() {
        for text in ["5M", "1h 5M", "5 M"] {
            assert_eq!(duration(text), Err(NotADuration::Ambiguous(text.to_owned())));
        }
        assert_eq!(
            duration("10").unwrap_err().to_string(),
            "`10` has no unit: use `10s`, `10m` or `10ms`, for example"
        );
        for text in ["", "soon", "-1s", "1 parsec", "1,5h", "1H"] {
            assert_eq!(duration(text), Err(NotADuration::Other(text.to_owned())), "{text}");
        }
        for text in ["64mb", "1kb", "1Mb"] {
            assert_eq!(size(text), Err(NotASize::Ambiguous(text.to_owned())));
        }
    }

    #[test]
    fn parses_sizes() {
        for (text, bytes) in [
            ("1048576", 1 << 20),
            ("12B", 12),
            ("12 bytes", 12),
            ("1.0MiB", 1 << 20),
            ("64 MiB", 64 << 20),
            ("64M", 64 << 20),
            ("64m", 64 << 20),
            ("1.5GiB", 3 << 29),
            ("2T", 2 << 40),
            ("64MB", 64_000_000),
            ("1.5kB", 1500),
            ("0", 0),
        ] {
            assert_eq!(size(text), Ok(bytes), "{text}");
        }
        for text in ["", "MiB", "1 parsec", "-1", "1.5", "1.", ".5M", "1,5MiB", "1 2M", "many"] {
            assert_eq!(size(text), Err(NotASize::Other(text.to_owned())), "{text}");
        }
        for text in ["18446744073709551615GiB", "18446744073709551616"] {
            assert_eq!(size(text), Err(NotASize::TooMuch(text.to_owned())));
        }
    }
}
