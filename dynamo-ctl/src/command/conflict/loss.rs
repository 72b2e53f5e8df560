//! Detects what JSON would lose in a round trip: numeric precision and duplicate fields.

use std::collections::BTreeSet;
use std::fmt;

/// Significant decimal digits that an `f64` always preserves.
const DIGITS_MAX: usize = 15;

/// Information that parsing and serializing would lose.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Loss {
    /// This number would lose precision.
    Number(String),
    /// This field occurs twice in an object, and only one value would survive.
    Name(String),
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => write!(f, "the number {number}, which would lose precision"),
            Self::Name(name) => {
                write!(f, "a duplicate field `{name}`, which would lose one of its values")
            }
        }
    }
}

/// Finds the first loss in a JSON text.
pub(super) fn loss(json: &[u8]) -> Option<Loss> {
    // The field names seen in each enclosing object.
    let mut open = Vec::<BTreeSet<String>>::new();
    let mut rest = json;
    while let Some((byte, after)) = rest.split_first() {
        rest = match byte {
            b'{' => {
                open.push(BTreeSet::new());
                after
            }
            b'}' => {
                open.pop();
                after
            }
            b'"' => {
                let tail = skip_string(after);
                if tail.trim_ascii_start().starts_with(b":")
                    && let Some(names) = open.last_mut()
                    && let Some(text) = rest.get(..rest.len() - tail.len())
                    && let Ok(name) = serde_json::from_slice::<String>(text)
                    && !names.insert(name.clone())
                {
                    return Some(Loss::Name(name));
                }
                tail
            }
            b'-' | b'0'..=b'9' => {
                let length = rest.iter().take_while(|byte| is_number_byte(**byte)).count();
                let (number, tail) = rest.split_at(length);
                let number = String::from_utf8_lossy(number);
                if !round_trips(&number) {
                    return Some(Loss::Number(number.into_owned()));
                }
                tail
            }
            _ => after,
        };
    }
    None
}

fn skip_string(text: &[u8]) -> &[u8] {
    let mut is_escaped = false;
    for (place, byte) in text.iter().enumerate() {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => return text.get(place + 1..).unwrap_or_default(),
            _ => {}
        }
    }
    &[]
}

fn is_number_byte(byte: u8) -> bool {
    byte.is_ascii_digit() || matches!(byte, b'-' | b'+' | b'.' | b'e' | b'E')
}

fn round_trips(number: &str) -> bool {
    if !number.contains(['.', 'e', 'E']) {
        return number.parse::<i64>().is_ok() || number.parse::<u64>().is_ok();
    }
    let mantissa = number.split(['e', 'E']).next().unwrap_or_default();
    let digits: String = mantissa.chars().filter(char::is_ascii_digit).collect();
    let is_in_range = number
        .parse::<f64>()
        .is_ok_and(|float| float.is_finite() && (float != 0.0 || digits.chars().all(|digit| digit == '0')));
    digits.trim_start_matches('0').trim_end_matches('0').len() <= DIGITS_MAX && is_in_range
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detects_loss_of_precision() {
        for fine in
            ["[1, -2, 1.50, 1e3, 18446744073709551615]", r#"{"9999999999999999999999": "1e999 \" 3"}"#, "0.0"]
        {
            assert_eq!(loss(fine.as_bytes()), None, "{fine}");
            let json: serde_json::Value = serde_json::from_str(fine).unwrap();
            assert_eq!(serde_json::from_str::<serde_json::Value>(&json.to_string()).unwrap(), json);
        }
        for invalid in ["18446744073709551616", "0.12345678901234567", "1e999", "1e-999"] {
            let found = loss(format!("{{\"a\": [{invalid}]}}").as_bytes());
            assert_eq!(found, Some(Loss::Number(invalid.to_owned())));
        }
    }

    #[test]
    fn detects_duplicate_fields() {
        for fine in [r#"{"a":{"a":1},"b":{"a":1}}"#, r#"[{"a":"a"},{"a":["a","a"]}]"#] {
            assert_eq!(loss(fine.as_bytes()), None, "{fine}");
        }
        for invalid in [r#"{"a":1,"b":{"c":3},"a":2}"#, r#"[{"a" : 1, "\u0061" : 1}]"#] {
            assert_eq!(loss(invalid.as_bytes()), Some(Loss::Name("a".to_owned())), "{invalid}");
        }
    }
}
