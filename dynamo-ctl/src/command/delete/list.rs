//! Parses a list of keys in any output format of `keys`.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;

use clap::ValueEnum;
use serde::Deserialize;
use serde_json::Value;
use shared::text::{self, Encoding};

use crate::prelude::*;
use crate::text::{KeyEncoding, preview};

/// The format of a list of keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum ListFormat {
    /// One key per line, byte for byte.
    Lines,
    /// One key per line, ignoring carriage returns and a byte order mark.
    Text,
    /// Each key ends with NUL.
    Nul,
    /// JSON or JSON lines, with a `key` field.
    Json,
    /// CSV with a `key` column.
    Csv,
}

/// Turns a list into the keys of one bucket.
pub(super) struct Parser<'a> {
    pub(super) bucket: &'a Name,
    pub(super) encoding: KeyEncoding,
}

impl ListFormat {
    /// Any bytes can be keys, so this is only the likeliest format.
    pub(super) fn guess(input: &[u8]) -> Self {
        let marked = text::marked(input);
        let has_mark = marked.is_ok_and(|(_, length)| length > 0);
        if !has_mark && !input.ends_with(b"\n") && input.contains(&0) {
            // Unmarked UTF-16 would be read as one key per letter.
            return if marked.is_err() && input.contains(&b'\n') { Self::Text } else { Self::Nul };
        }
        let Ok(plain) = without_mark(input) else { return Self::Text };
        let start: Vec<u8> =
            plain.iter().copied().filter(|byte| !byte.is_ascii_whitespace()).take(2).collect();
        if matches!(*start, [b'{', b'"'] | [b'[', b'"' | b'{' | b']']) {
            Self::Json
        } else if csv_reader(&plain).is_some() {
            Self::Csv
        } else if has_mark || (input.contains(&b'\r') && text::decode(input).is_ok()) {
            Self::Text
        } else {
            Self::Lines
        }
    }
}

impl Parser<'_> {
    pub(super) fn parse(&self, input: &[u8], format: ListFormat) -> Result<Vec<Key>, String> {
        match format {
            ListFormat::Lines => self.split(input, b'\n').collect(),
            ListFormat::Text => self
                .split(text::decode(input).map_err(|error| error.to_string())?.as_bytes(), b'\n')
                .collect(),
            ListFormat::Nul if input.last().is_some_and(|&last| last != 0) => {
                Err("the last key does not end with NUL, so it may be truncated".to_owned())
            }
            ListFormat::Nul => self.split(input, 0).collect(),
            ListFormat::Csv => self.csv(&without_mark(input)?),
            ListFormat::Json => {
                let mut keys = Vec::new();
                for value in serde_json::Deserializer::from_slice(&without_mark(input)?).into_iter() {
                    let value = value.map_err(|error| format!("invalid JSON: {error}"))?;
                    self.json(&value, &mut keys)
                        .map_err(|error| format!("key {}: {error}", keys.len() + 1))?;
                }
                Ok(keys)
            }
        }
    }

    pub(super) fn split(&self, input: &[u8], end: u8) -> impl Iterator<Item = Result<Key, String>> {
        let lines = (1_u64..).zip(input.split(move |&byte| byte == end)).filter(|(_, line)| !line.is_empty());
        lines.map(|(number, line)| self.key(line).map_err(|error| format!("line {number}: {error}")))
    }

    fn key(&self, written: &[u8]) -> Result<Key, String> {
        self.encoding.key(OsStr::from_bytes(written))
    }

    fn check_bucket(&self, named: Option<&[u8]>) -> Result<(), String> {
        match named.filter(|named| *named != self.bucket.as_str().as_bytes()) {
            Some(named) => {
                Err(format!("it is in bucket {}, but --bucket is {}", preview(named, 80), self.bucket))
            }
            None => Ok(()),
        }
    }

    fn json(&self, value: &Value, keys: &mut Vec<Key>) -> Result<(), String> {
        self.check_bucket(value.get("bucket").and_then(Value::as_str).map(str::as_bytes))?;
        match value.get("key").or_else(|| value.get("items")).unwrap_or(value) {
            Value::Array(items) => return items.iter().try_for_each(|item| self.json(item, keys)),
            Value::String(text) => keys.push(self.key(text.as_bytes())?),
            other => {
                let expected = r#"expected a `key` that is a string, {"utf8": ...} or {"base64": ...}"#;
                keys.push(json_key(&JsonBytes::deserialize(other).map_err(|_| expected)?)?);
            }
        }
        Ok(())
    }

    fn csv(&self, input: &[u8]) -> Result<Vec<Key>, String> {
        let mut reader = csv_reader(input).ok_or("the first line has no `key` column")?;
        let [key, bucket] = ["key", "bucket"].map(|name| column(&mut reader, name));
        let mut keys = Vec::new();
        for record in reader.byte_records() {
            let record = record.map_err(|error| error.to_string())?;
            let Some(cell) = key.and_then(|key| record.get(key)).filter(|cell| !cell.is_empty()) else {
                continue;
            };
            // `keys` writes JSON into a cell only for a key that is not UTF-8.
            let binary = serde_json::from_slice(cell).ok().and_then(|bytes| json_key(&bytes).ok());
            let binary = binary.filter(|key| str::from_utf8(key.as_bytes()).is_err());
            let at_line =
                |error| format!("line {}: {error}", record.position().map_or(0, csv::Position::line));
            self.check_bucket(bucket.and_then(|bucket| record.get(bucket))).map_err(at_line)?;
            keys.push(binary.map_or_else(|| self.key(cell), Ok).map_err(at_line)?);
        }
        Ok(keys)
    }
}

fn json_key(bytes: &JsonBytes) -> Result<Key, String> {
    Key::new(bytes.bytes()?).map_err(|error| error.to_string())
}

/// Unlike [`text::decode`], keeps carriage returns and invalid UTF-8, which may be part of a key.
fn without_mark(input: &[u8]) -> Result<Vec<u8>, String> {
    match text::marked(input) {
        Ok((Encoding::Utf8, mark)) => Ok(input.get(mark..).unwrap_or_default().to_vec()),
        _ => text::decode(input).map(String::into_bytes).map_err(|error| error.to_string()),
    }
}

/// A reader with the delimiter under which the header has a `key` column.
fn csv_reader(input: &[u8]) -> Option<csv::Reader<&[u8]>> {
    b",;\t|".iter().find_map(|&delimiter| {
        let mut reader = csv::ReaderBuilder::new().delimiter(delimiter).from_reader(input);
        column(&mut reader, "key").map(|_| reader)
    })
}

fn column(reader: &mut csv::Reader<&[u8]>, name: &str) -> Option<usize> {
    reader
        .byte_headers()
        .ok()?
        .iter()
        .position(|header| header.trim_ascii().eq_ignore_ascii_case(name.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(input: &[u8], format: Option<ListFormat>) -> Result<Vec<Vec<u8>>, String> {
        let parser = Parser { bucket: &"carts".parse().unwrap(), encoding: KeyEncoding::Utf8 };
        let keys = parser.parse(input, format.unwrap_or(ListFormat::guess(input)))?;
        Ok(keys.iter().map(|key| key.as_bytes().to_vec()).collect())
    }

    #[test]
    fn formats_are_recognised() {
        for input in [
            &b"{a}\n\nb "[..],
            b"\xef\xbb\xbf{a}\r\nb \r\n",
            b"\xff\xfe{\0a\0}\0\n\0b\0 \0",
            b"{a}\0b \0",
            b"kind;Key\r\nkey;{a}\r\n;\r\nkey;b \r\n",
            br#"["{a}", "b "]"#,
            br#"{"bucket": "carts", "items": [{"key": {"utf8": "{a}"}}, {"key": {"base64": "YiA="}}]}"#,
        ] {
            assert_eq!(parse(input, None).unwrap(), [&b"{a}"[..], b"b "], "{}", input.escape_ascii());
        }
    }

    #[test]
    fn truncated_lists_and_those_of_other_buckets_are_rejected() {
        for input in [
            &b"ab\0cd"[..],
            b"a\0b\0\n\0",
            br#"{"key": "a"} {"key": "#,
            br#"{"name": "a"}"#,
            br#"{"bucket": "users", "items": [{"key": "a"}]}"#,
            b"bucket,key\nusers,a\n",
            b"key,kind\na",
        ] {
            assert!(parse(input, None).is_err(), "{}", input.escape_ascii());
        }
    }

    #[test]
    fn random_keys_round_trip_and_random_input_never_panics() {
        let alphabet = b"key,;\"{}[]\r\n\0\xff\xfe ";
        for seed in 0..2_000_usize {
            let random = blake3::hash(&seed.to_le_bytes());
            let key: Vec<u8> =
                random.as_bytes()[..=seed % 12].iter().map(|byte| alphabet[usize::from(byte % 16)]).collect();
            _ = parse(&key, None);
            let json = serde_json::json!({ "key": JsonBytes::from(&key[..]) }).to_string();
            assert_eq!(parse(json.as_bytes(), None).unwrap(), [&key[..]]);
            for (format, end) in [(ListFormat::Lines, b'\n'), (ListFormat::Nul, 0)] {
                if !key.contains(&end) {
                    assert_eq!(parse(&[&key[..], &[end]].concat(), Some(format)).unwrap(), [&key[..]]);
                }
            }
        }
    }
}
