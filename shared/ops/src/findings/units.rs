//! Parses and formats threshold values. Formatted values parse back exactly.

use dynamo_types::quantity::{self, NotADuration, NotASize};

/// The unit of a threshold.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    /// Time, in milliseconds: `500ms`, `1h30m`.
    Time,
    /// Bytes: `64MiB`.
    Bytes,
    /// A percentage, stored in thousandths: `20%`.
    Share,
    /// A factor, in thousandths: `1.3x`.
    Times,
    /// A plain count: `100`.
    Count,
    /// A rate per second: `50/s`.
    Rate,
}

const TIMES: [(&str, u64); 5] = [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1)];

const SIZES: [(&str, u64); 5] =
    [("TiB", 1 << 40), ("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10), ("B", 1)];

impl Unit {
    /// Describes the expected syntax, for error messages.
    pub fn wanted(self) -> &'static str {
        match self {
            Self::Time => "expected a duration such as 500ms, 30s, 10m, 12h or 7d",
            Self::Bytes => "expected a size such as 512B, 64MiB or 1GiB",
            Self::Share => "expected a percentage such as 5% or 0.5%",
            Self::Times => "expected a factor such as 4x or 1.3x",
            Self::Count => "expected a whole number",
            Self::Rate => "expected a rate such as 50/s",
        }
    }

    /// The name of the base unit.
    pub fn base(self) -> &'static str {
        match self {
            Self::Time => "ms",
            Self::Bytes => "bytes",
            Self::Share | Self::Times => "permille",
            Self::Count => "count",
            Self::Rate => "per second",
        }
    }

    /// Parses a value into the base unit. The error describes the expected syntax.
    pub fn parse(self, text: &str) -> Result<u64, String> {
        let value = match self {
            Self::Time => match quantity::milliseconds(text) {
                Err(error @ NotADuration::Ambiguous(_)) => return Err(error.to_string()),
                read => read.ok(),
            },
            Self::Bytes => match quantity::size(text) {
                Err(error @ NotASize::Ambiguous(_)) => return Err(error.to_string()),
                read => read.ok(),
            },
            Self::Share => {
                text.strip_suffix('%').and_then(thousandths).filter(|all| all % 100 == 0).map(|all| all / 100)
            }
            Self::Times => thousandths(text.strip_suffix('x').unwrap_or(text)),
            Self::Count => whole(text),
            Self::Rate => whole(text.strip_suffix("/s").unwrap_or(text)),
        };
        value.ok_or_else(|| self.wanted().to_owned())
    }

    /// Formats a value in the syntax that [`Self::parse`] accepts.
    pub fn text(self, value: u64) -> String {
        match self {
            Self::Time => largest(value, &TIMES),
            Self::Bytes => largest(value, &SIZES),
            Self::Share => format!("{}%", decimal(value, 10)),
            Self::Times => format!("{}x", decimal(value, 1_000)),
            Self::Count => value.to_string(),
            Self::Rate => format!("{value}/s"),
        }
    }
}

/// Parses digits only, without a sign or whitespace.
fn whole(text: &str) -> Option<u64> {
    if text.bytes().all(|byte| byte.is_ascii_digit()) { text.parse().ok() } else { None }
}

/// Parses `1.3` as 1300. Rejects more than three decimal places.
fn thousandths(text: &str) -> Option<u64> {
    let (integer, fraction) = text.split_once('.').unwrap_or((text, "0"));
    if integer.is_empty() || fraction.is_empty() || fraction.len() > 3 {
        return None;
    }
    let fraction = whole(&format!("{fraction:0<3}"))?;
    whole(integer)?.checked_mul(1_000)?.checked_add(fraction)
}

/// Formats a value in the largest unit that divides it exactly.
fn largest(value: u64, units: &[(&str, u64)]) -> String {
    let fits = |(_, factor): &&(&str, u64)| value >= *factor && value.is_multiple_of(*factor);
    match units.iter().find(fits) {
        Some((unit, factor)) => format!("{}{unit}", value / factor),
        None => "0".to_owned(),
    }
}

/// Formats `value / parts` as a decimal without trailing zeros.
fn decimal(value: u64, parts: u64) -> String {
    let integer = value / parts;
    let fraction = value % parts;
    if fraction == 0 {
        return integer.to_string();
    }
    let width = usize::try_from(parts.ilog10()).unwrap_or(0);
    format!("{integer}.{}", format!("{fraction:0width$}").trim_end_matches('0'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_values_with_units() {
        for (unit, text, value) in [
            (Unit::Time, "500ms", 500),
            (Unit::Time, "1h30m", 5_400_000),
            (Unit::Time, "1.5h", 5_400_000),
            (Unit::Time, "0", 0),
            (Unit::Bytes, "64MiB", 64 << 20),
            (Unit::Bytes, "512B", 512),
            (Unit::Share, "20%", 200),
            (Unit::Share, "0.5%", 5),
            (Unit::Times, "1.3x", 1_300),
            (Unit::Times, "8", 8_000),
            (Unit::Count, "100", 100),
            (Unit::Rate, "50/s", 50),
            (Unit::Rate, "50", 50),
        ] {
            assert_eq!(unit.parse(text), Ok(value), "{text}");
        }
    }

    #[test]
    fn rejects_wrong_or_missing_unit() {
        for (unit, texts) in [
            (Unit::Time, &["", "10", "s", "-1s", "1 parsec", "1us", "99999999999999999999d"][..]),
            (Unit::Bytes, &["", "64x", "MiB"][..]),
            (Unit::Share, &["20", "%", "x%", "-1%", "0.05%", "0.0001%"][..]),
            (Unit::Times, &["", "x", "1.2345", "1.", ".5", "1.+5"][..]),
            (Unit::Count, &["", "-1", "+1", "1.5", "many"][..]),
            (Unit::Rate, &["50/m", "/s"][..]),
        ] {
            for text in texts {
                assert_eq!(unit.parse(text), Err(unit.wanted().to_owned()), "{text}");
            }
        }
    }

    #[test]
    fn rejects_ambiguous_units() {
        assert!(Unit::Time.parse("5M").unwrap_err().contains("is ambiguous"));
        assert!(Unit::Bytes.parse("64mb").unwrap_err().contains("bits or bytes"));
    }

    #[test]
    fn formatted_values_parse_back() {
        for (unit, value, text) in [
            (Unit::Time, 90_000, "90s"),
            (Unit::Time, 0, "0"),
            (Unit::Bytes, 64 << 20, "64MiB"),
            (Unit::Bytes, 1_025, "1025B"),
            (Unit::Share, 5, "0.5%"),
            (Unit::Share, 200, "20%"),
            (Unit::Times, 1_300, "1.3x"),
            (Unit::Times, 10, "0.01x"),
            (Unit::Rate, 50, "50/s"),
        ] {
            assert_eq!(unit.text(value), text);
            assert_eq!(unit.parse(text), Ok(value), "{text}");
        }
    }
}
