//! Renders a value safely for a terminal, as text, JSON or a hex dump.

use clap::ValueEnum;
use serde::Serialize;
use serde_json::Value;

use super::loss::loss;
use crate::text::is_terminal_safe;
use crate::units::format_bytes;

/// How values are shown.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub(super) enum ValueFormat {
    /// JSON for objects and arrays, otherwise text, or hex for binary data.
    #[default]
    Auto,
    /// Lines of text, with control characters escaped.
    Text,
    /// Indented JSON.
    Json,
    /// A hex dump.
    Hex,
}

/// Bytes per row of a hex dump.
const HEX_ROW_BYTES: usize = 8;

/// Only this many bytes of a value are previewed; the rest only counts towards its size.
const PREVIEW_BYTES_MAX: usize = 256 * 1024;

/// The format in which a value is rendered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Kind {
    Deletion,
    Text,
    Json,
    Hex,
}

impl ValueFormat {
    /// Resolves the requested format for a particular value.
    pub(super) fn kind(self, value: Option<&[u8]>) -> Kind {
        let Some(value) = value else { return Kind::Deletion };
        match self {
            Self::Text => Kind::Text,
            Self::Json => Kind::Json,
            Self::Auto if structured(value).is_some() => Kind::Json,
            Self::Auto if is_terminal_safe(value) => Kind::Text,
            Self::Hex | Self::Auto => Kind::Hex,
        }
    }
}

/// Parses a JSON object or array that can be shown without loss. A bare scalar is treated as text.
pub(super) fn structured(value: &[u8]) -> Option<Value> {
    let json: Value = serde_json::from_slice(value).ok()?;
    ((json.is_object() || json.is_array()) && loss(value).is_none()).then_some(json)
}

/// Renders a value in at most `lines_max` lines. If it is truncated, the last line says so.
pub(super) fn lines(value: Option<&[u8]>, kind: Kind, lines_max: usize) -> Vec<String> {
    let Some(value) = value else { return vec!["(deleted)".to_owned()] };
    let start = value.get(..PREVIEW_BYTES_MAX).unwrap_or(value);
    let all = match kind {
        Kind::Json => match serde_json::from_slice::<Value>(value) {
            Ok(json) => text_lines(&serde_json::to_string_pretty(&json).unwrap_or_default()),
            Err(error) => vec![format!("(invalid JSON: {error})")],
        },
        Kind::Hex => hex_rows(start).map(|(offset, row)| hex_row(offset, row)).collect(),
        Kind::Text | Kind::Deletion => text_lines(&String::from_utf8_lossy(start)),
    };
    shortened(all, lines_max, value.len())
}

fn shortened(mut lines: Vec<String>, lines_max: usize, bytes: usize) -> Vec<String> {
    let all = lines.len();
    let is_cut = bytes > PREVIEW_BYTES_MAX;
    if all > lines_max || is_cut {
        lines.truncate(lines_max.saturating_sub(1));
        lines.push(if is_cut {
            format!("(truncated; {} in total)", format_bytes(bytes as u64))
        } else {
            format!("({} more lines)", all - lines.len())
        });
    }
    if lines.is_empty() {
        lines.push("(empty)".to_owned());
    }
    lines
}

fn text_lines(text: &str) -> Vec<String> {
    let line = |line: &str| {
        let line = line.replace('\t', "    ");
        if is_terminal_safe(line.as_bytes()) { line } else { line.escape_debug().to_string() }
    };
    text.lines().map(line).collect()
}

/// `00000008  6d 69 6c 6b              milk`
pub(super) fn hex_row(offset: usize, row: &[u8]) -> String {
    let digits: Vec<String> = row.iter().map(|byte| format!("{byte:02x}")).collect();
    let width = HEX_ROW_BYTES * 3 - 1;
    let shown: String = row
        .iter()
        .map(|byte| if byte.is_ascii_graphic() || *byte == b' ' { char::from(*byte) } else { '.' })
        .collect();
    format!("{offset:08x}  {:<width$}  {shown}", digits.join(" ")).trim_end().to_owned()
}

/// Splits a value into hex dump rows, with their offsets.
pub(super) fn hex_rows(value: &[u8]) -> impl Iterator<Item = (usize, &[u8])> {
    (0..).step_by(HEX_ROW_BYTES).zip(value.chunks(HEX_ROW_BYTES))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(value: &[u8]) -> (Kind, Vec<String>) {
        let kind = ValueFormat::Auto.kind(Some(value));
        (kind, lines(Some(value), kind, 6))
    }

    #[test]
    fn auto_detects_the_value_format() {
        assert_eq!(shown(b"milk\neggs\n"), (Kind::Text, vec!["milk".into(), "eggs".into()]));
        assert_eq!(shown(b"42").0, Kind::Text, "a number alone is text");
        assert_eq!(shown(br#"{"a":1,"a":2}"#).0, Kind::Text, "as JSON it would be shown without one of them");
        assert_eq!(shown(br#"{"a":1}"#), (Kind::Json, vec!["{".into(), "  \"a\": 1".into(), "}".into()]));
        let (kind, hex) = shown(b"\x1b[2Jmilk!");
        assert_eq!(kind, Kind::Hex);
        assert_eq!(
            hex,
            ["00000000  1b 5b 32 4a 6d 69 6c 6b  .[2Jmilk", "00000008  21                       !"]
        );
        assert_eq!(shown(b"").1, ["(empty)"]);
        assert_eq!(lines(None, ValueFormat::Auto.kind(None), 6), ["(deleted)"]);
    }

    #[test]
    fn an_explicit_format_applies_and_escapes_control_characters() {
        assert_eq!(ValueFormat::Hex.kind(Some(b"milk")), Kind::Hex);
        assert!(lines(Some(b"milk"), Kind::Json, 6)[0].starts_with("(invalid JSON: "));
        let text = lines(Some(b"\x1b[2J\na\tb"), Kind::Text, 6);
        assert_eq!(text, ["\\u{1b}[2J", "a    b"]);
    }

    #[test]
    fn long_values_are_truncated_with_a_note() {
        let (_, cut) = shown(b"1\n2\n3\n4\n5\n6\n7");
        assert_eq!(cut, ["1", "2", "3", "4", "5", "(2 more lines)"]);
        let (_, long) = shown(&vec![b'x'; PREVIEW_BYTES_MAX + 1]);
        assert_eq!(long.last().unwrap(), "(truncated; 256.0KiB in total)");
    }
}
