//! Renders values safely for a terminal, as text, JSON or a hex dump.

use std::borrow::Cow;

use clap::ValueEnum;
use serde::Serialize;
use unicode_width::UnicodeWidthChar;

use super::json::Json;
use crate::text::{escape_json_controls, is_terminal_safe, visible};
use crate::units::count;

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

/// The format in which a value is rendered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Kind {
    Deletion,
    Json,
    Text,
    Hex,
}

impl ValueFormat {
    /// Resolves the requested format for a particular value.
    pub(super) fn kind(self, value: Option<&[u8]>) -> Kind {
        let Some(value) = value else { return Kind::Deletion };
        match self {
            Self::Text => Kind::Text,
            Self::Json => Kind::Json,
            Self::Auto if is_structured(value) => Kind::Json,
            Self::Auto if is_terminal_safe(value) => Kind::Text,
            Self::Hex | Self::Auto => Kind::Hex,
        }
    }
}

/// Whether it is a JSON object or array. A bare scalar is treated as text.
pub(super) fn is_structured(value: &[u8]) -> bool {
    matches!(Json::parse(value), Ok(Json::Array(_) | Json::Object(_)))
}

/// A whole value, as lines.
pub(super) struct Rendered<'a> {
    kind: Kind,
    /// The wrapped text, or the bytes of a hex dump. Those are formatted only if they are shown.
    contents: Cow<'a, [u8]>,
}

impl<'a> Rendered<'a> {
    pub(super) fn new(value: Option<&'a [u8]>, kind: Kind, width: usize) -> Self {
        let (kind, text) = match (value, kind) {
            (None, _) => (Kind::Deletion, "(deleted)".to_owned()),
            (Some([]), _) => (Kind::Text, "(empty)".to_owned()),
            (Some(value), Kind::Hex) => return Self { kind, contents: value.into() },
            (Some(value), Kind::Json) => match Json::parse(value) {
                Ok(json) => (kind, escape_json_controls(&json.pretty()).into_owned()),
                Err(error) => (kind, format!("(invalid JSON: {error})")),
            },
            (Some(value), Kind::Text | Kind::Deletion) => (kind, String::from_utf8_lossy(value).into_owned()),
        };
        let lines: Vec<String> = text.lines().map(|line| wrapped(&escaped(line), width)).collect();
        Self { kind, contents: lines.join("\n").into_bytes().into() }
    }

    fn lines(&self) -> Box<dyn Iterator<Item = &[u8]> + '_> {
        match self.kind {
            Kind::Hex => Box::new(self.contents.chunks(HEX_ROW_BYTES)),
            _ => Box::new(self.contents.split(|&byte| byte == b'\n').map(<[u8]>::trim_ascii_end)),
        }
    }

    /// The first `lines_max` lines, and a note if there are more.
    pub(super) fn show(&self, lines_max: usize) -> Vec<String> {
        let mut lines = self.lines();
        let line = |(index, line): (usize, &[u8])| match self.kind {
            Kind::Hex => hex_row(index * HEX_ROW_BYTES, line),
            _ => String::from_utf8_lossy(line).into_owned(),
        };
        let mut shown: Vec<String> = lines.by_ref().take(lines_max).enumerate().map(line).collect();
        let more = lines.count();
        if more > 0 {
            shown.push(format!("({})", count(more as u64, "more line")));
        }
        shown
    }
}

fn escaped(line: &str) -> String {
    let line = line.replace('\t', "    ");
    if is_terminal_safe(line.as_bytes()) {
        visible(&line).into_owned()
    } else {
        line.escape_debug().to_string()
    }
}

/// Breaks a line wherever it reaches the width.
pub(super) fn wrapped(line: &str, width: usize) -> String {
    let mut text = String::with_capacity(line.len());
    let mut column = 0;
    for character in line.chars() {
        let columns = character.width().unwrap_or(0);
        if column + columns > width {
            text.push('\n');
            column = 0;
        }
        text.push(character);
        column += columns;
    }
    text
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

    fn lines(value: Option<&[u8]>, kind: Kind, lines_max: usize) -> Vec<String> {
        Rendered::new(value, kind, 80).show(lines_max)
    }

    fn shown(value: &[u8]) -> (Kind, Vec<String>) {
        let kind = ValueFormat::Auto.kind(Some(value));
        (kind, lines(Some(value), kind, 6))
    }

    #[test]
    fn auto_detects_the_value_format() {
        assert_eq!(shown(b"milk\neggs\n"), (Kind::Text, vec!["milk".into(), "eggs".into()]));
        assert_eq!(shown(b"42").0, Kind::Text, "a number alone is text");
        assert_eq!(shown(br#"{"a":1,"a":2}"#).1, ["{", "  \"a\": 1,", "  \"a\": 2", "}"]);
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
        assert_eq!(cut, ["1", "2", "3", "4", "5", "6", "(1 more line)"]);
        assert_eq!(shown(&vec![b'x'; 80_000]).1.last().unwrap(), "(994 more lines)");
    }
}
