//! Converts between bytes and text: typed keys, bytes in JSON, text that is safe for a terminal, and lists.

use std::borrow::Cow;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use clap::ValueEnum;
use dynamo_types::key::Key;
use serde::{Deserialize, Serialize};
use unicode_width::UnicodeWidthStr;

/// The encoding of keys on the command line.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub enum KeyEncoding {
    /// Literal bytes.
    #[default]
    Utf8,
    /// Two hexadecimal digits per byte.
    Hex,
    /// Base64 with padding.
    Base64,
}

impl KeyEncoding {
    /// Decodes a command line argument.
    pub fn decode(self, argument: &OsStr) -> Result<Bytes, String> {
        let text = argument.to_string_lossy();
        match self {
            Self::Utf8 => Ok(Bytes::copy_from_slice(argument.as_bytes())),
            Self::Hex => unhex(argument.as_bytes()).ok_or_else(|| format!("`{text}` is not hexadecimal")),
            Self::Base64 => STANDARD
                .decode(argument.as_bytes())
                .map(Bytes::from)
                .map_err(|error| format!("`{text}` is not base64: {error}")),
        }
    }

    /// Decodes a command line argument and validates it as a key.
    pub fn key(self, text: &OsStr) -> Result<Key, String> {
        Key::new(self.decode(text)?).map_err(|error| error.to_string())
    }

    pub fn encode(self, bytes: &[u8]) -> Vec<u8> {
        match self {
            Self::Utf8 => bytes.to_vec(),
            Self::Hex => bytes.iter().flat_map(|byte| format!("{byte:02x}").into_bytes()).collect(),
            Self::Base64 => STANDARD.encode(bytes).into_bytes(),
        }
    }
}

fn unhex(digits: &[u8]) -> Option<Bytes> {
    if !digits.len().is_multiple_of(2) || !digits.iter().all(u8::is_ascii_hexdigit) {
        return None;
    }
    digits.chunks(2).map(|pair| u8::from_str_radix(std::str::from_utf8(pair).ok()?, 16).ok()).collect()
}

/// Bytes in JSON: `{"utf8": "..."}` if they are valid UTF-8, otherwise `{"base64": "..."}`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum JsonBytes {
    Utf8(String),
    Base64(String),
}

impl From<&[u8]> for JsonBytes {
    fn from(bytes: &[u8]) -> Self {
        match std::str::from_utf8(bytes) {
            Ok(text) => Self::Utf8(text.to_owned()),
            Err(_) => Self::Base64(STANDARD.encode(bytes)),
        }
    }
}

impl JsonBytes {
    /// Decodes the bytes.
    pub fn bytes(&self) -> Result<Bytes, String> {
        match self {
            Self::Utf8(text) => Ok(Bytes::copy_from_slice(text.as_bytes())),
            Self::Base64(text) => KeyEncoding::Base64.decode(text.as_ref()),
        }
    }
}

/// Whether the bytes are UTF-8 without control characters, apart from newlines and tabs.
pub fn is_terminal_safe(bytes: &[u8]) -> bool {
    std::str::from_utf8(bytes).is_ok_and(|text| {
        text.chars().all(|character| matches!(character, '\n' | '\t') || !character.is_control())
    })
}

/// Escapes control and invisible characters in JSON or other machine output. The JSON serializer leaves some
/// of them unescaped.
pub fn escape_json_controls(json: &str) -> Cow<'_, str> {
    let needs_escape = |character: char| {
        is_hidden(character) || (character.is_control() && !matches!(character, '\n' | '\t'))
    };
    // In JSON they occur only inside strings, where this escape is valid.
    escaped(json, needs_escape, |character| format!("\\u{:04x}", u32::from(character)))
}

/// Escapes invisible characters and bidirectional controls.
pub fn visible(text: &str) -> Cow<'_, str> {
    escaped(text, is_hidden, |character| character.escape_unicode().to_string())
}

fn is_hidden(character: char) -> bool {
    matches!(character, '\u{61c}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}')
}

fn escaped(text: &str, needs_escape: impl Fn(char) -> bool, escape: fn(char) -> String) -> Cow<'_, str> {
    if !text.contains(&needs_escape) {
        return Cow::Borrowed(text);
    }
    text.chars().map(|one| if needs_escape(one) { escape(one) } else { one.to_string() }).collect()
}

/// Renders bytes as one terminal-safe line of at most `characters_max` characters.
pub fn preview(bytes: &[u8], characters_max: usize) -> String {
    let shown = if is_terminal_safe(bytes) {
        String::from_utf8_lossy(bytes).replace('\n', "\\n").replace('\t', "\\t")
    } else {
        let start = bytes.get(..characters_max).unwrap_or(bytes);
        start.escape_ascii().to_string()
    };
    let shown = visible(&shown);
    if shown.chars().count() <= characters_max {
        return shown.into_owned();
    }
    shown.chars().take(characters_max.saturating_sub(1)).chain(['…']).collect()
}

/// Formats `before -> after`, or a single value if they are equal.
pub fn becomes(before: &str, after: &str) -> String {
    if before == after { after.to_owned() } else { format!("{before} -> {after}") }
}

/// Joins up to `shown_max` items, followed by "and N more".
pub fn join_truncated<T: ToString>(all: &[T], shown_max: usize) -> String {
    let shown: Vec<String> = all.iter().take(shown_max).map(ToString::to_string).collect();
    let more = all.len() - shown.len();
    if more == 0 { shown.join(", ") } else { format!("{} and {more} more", shown.join(", ")) }
}

/// Aligns rows into columns separated by two spaces.
pub fn aligned(rows: &[Vec<String>]) -> Vec<String> {
    let width = |column: usize| {
        let cells = rows.iter().filter_map(|row| row.get(column));
        cells.map(|cell| cell.width()).max().unwrap_or(0)
    };
    let columns = rows.iter().map(Vec::len).max().unwrap_or(0);
    let widths: Vec<usize> = (0..columns).map(width).collect();
    let line = |row: &Vec<String>| {
        let cells = row.iter().zip(&widths).map(|(cell, width)| padded(cell, *width));
        cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
    };
    rows.iter().map(line).collect()
}

/// Pads text with spaces to a display width. Some characters occupy two columns.
pub fn padded(text: &str, width: usize) -> String {
    format!("{text}{}", " ".repeat(width.saturating_sub(text.width())))
}

/// The serialized name of a unit enum variant.
pub fn variant_name(value: &impl Serialize) -> String {
    match serde_json::to_value(value) {
        Ok(serde_json::Value::String(name)) => name,
        _ => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_encodings_round_trip() {
        for (encoding, text) in
            [(KeyEncoding::Utf8, "käse"), (KeyEncoding::Hex, "6bc3a47365"), (KeyEncoding::Base64, "a8Okc2U=")]
        {
            let key = encoding.key(text.as_ref()).unwrap();
            assert_eq!(key.as_bytes(), "käse".as_bytes());
            assert_eq!(encoding.encode(key.as_bytes()), text.as_bytes());
        }
        for (encoding, text) in
            [(KeyEncoding::Hex, "6b6"), (KeyEncoding::Hex, "+1"), (KeyEncoding::Base64, "a")]
        {
            assert!(encoding.decode(text.as_ref()).is_err(), "{text}");
        }
        assert!(KeyEncoding::Utf8.key("".as_ref()).unwrap_err().contains("1 to 4096 bytes"));
    }

    #[test]
    fn json_bytes_prefer_utf8() {
        let json = |bytes: &[u8]| serde_json::to_string(&JsonBytes::from(bytes)).unwrap();
        assert_eq!(json(b"milk"), r#"{"utf8":"milk"}"#);
        assert_eq!(json(&[0xff, 0]), r#"{"base64":"/wA="}"#);
        assert_eq!(json(b""), r#"{"utf8":""}"#);
        for bytes in [&b"milk"[..], &[0xff, 0]] {
            let read: JsonBytes = serde_json::from_str(&json(bytes)).unwrap();
            assert_eq!(read.bytes().unwrap(), bytes);
        }
        assert!(JsonBytes::Base64("?".into()).bytes().is_err());
    }

    #[test]
    fn previews_escape_control_characters() {
        assert!(is_terminal_safe("käse\n\tund brot".as_bytes()));
        for bytes in [&b"\x1b[2J"[..], b"\0", b"\xff", b"\r", "\u{9b}31m".as_bytes()] {
            assert!(!is_terminal_safe(bytes), "{bytes:?}");
            assert!(is_terminal_safe(preview(bytes, 40).as_bytes()), "{bytes:?}");
        }
        assert_eq!(preview("käse\u{202e}gnp".as_bytes(), 40), "käse\\u{202e}gnp");
        assert_eq!(preview(b"one\ntwo", 40), "one\\ntwo");
        assert_eq!(preview("äöüß".as_bytes(), 3), "äö…");
    }

    #[test]
    fn terminal_escaping_preserves_json_values() {
        let json = serde_json::to_string("käse\u{9b}2J\u{7f}\u{1b}").unwrap();
        let shown = escape_json_controls(&json);
        assert_eq!(shown, "\"käse\\u009b2J\\u007f\\u001b\"");
        assert_eq!(serde_json::from_str::<String>(&shown).unwrap(), "käse\u{9b}2J\u{7f}\u{1b}");
        assert_eq!(escape_json_controls("\"a\u{202e}b\""), "\"a\\u202eb\"");
        assert!(matches!(escape_json_controls("{}"), Cow::Borrowed("{}")));
    }

    #[test]
    fn formats_lists_and_columns() {
        assert_eq!((becomes("1", "1"), becomes("1", "2")), ("1".into(), "1 -> 2".into()));
        assert_eq!(
            (join_truncated(&[1, 2], 2), join_truncated(&[1, 2, 3, 4], 2)),
            ("1, 2".into(), "1, 2 and 2 more".into())
        );
        let rows = [vec!["a".to_owned(), "bcd".into(), "e".into()], vec!["äöü".into(), "b".into()]];
        assert_eq!(aligned(&rows), ["a    bcd  e", "äöü  b"]);
    }
}
