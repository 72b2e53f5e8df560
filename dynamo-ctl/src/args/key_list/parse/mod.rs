//! Parses a list of keys, as `keys`, `conflict list`, `bucket largest` and `slowlog` print it.
//!
//! Any bytes can be a key, so every input is also a valid list of lines. Another format is assumed only if the input
//! identifies itself; where both readings are plausible, the user has to choose.

mod json;
mod table;
#[cfg(test)]
mod tests;

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::sync::Arc;

use clap::ValueEnum;
use dynamo_files::text;

use crate::prelude::*;
use crate::text::KeyEncoding;

/// The format of a list of keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum ListFormat {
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

/// A key of a list.
#[derive(Debug)]
pub(crate) struct Listed {
    pub(crate) key: Key,
    /// Shared by consecutive keys, because there may be millions.
    pub(crate) source: Option<Arc<Source>>,
}

/// The bucket that a list names for a key.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Source {
    pub(crate) bucket: Name,
    /// Whether `keys` printed it. Unlike a report, that list never spans buckets.
    pub(crate) is_listing: bool,
}

impl Source {
    fn parse(name: &[u8], is_listing: bool, previous: Option<&Listed>) -> Result<Arc<Self>, String> {
        let bucket = String::from_utf8_lossy(name).parse().map_err(|_| "its bucket is unknown")?;
        let source = Self { bucket, is_listing };
        let same = previous.and_then(|listed| listed.source.clone()).filter(|known| **known == source);
        Ok(same.unwrap_or_else(|| source.into()))
    }
}

/// A parsed list.
#[derive(Debug, Default)]
pub(super) struct List {
    pub(super) keys: Vec<Listed>,
    /// The last key, if no line end follows it. The input may have been cut there.
    pub(super) unterminated: Option<Key>,
    /// Whether the lines of the input could plausibly be the keys instead.
    is_ambiguous: bool,
}

/// Turns a list into keys.
pub(super) struct Parser {
    pub(super) encoding: KeyEncoding,
    /// Whether to skip every JSON line of this tool that has no key, instead of only the known summaries.
    pub(super) skips_summaries: bool,
}

impl ListFormat {
    pub(super) fn flag(self) -> String {
        format!("--format {self:?}").to_lowercase()
    }

    pub(super) fn guess(input: &[u8]) -> Self {
        let has_bom = text::has_bom(input);
        if is_wide_text(input) {
            // It has a NUL, so it is refused as text.
            return Self::Text;
        }
        if !has_bom && !input.ends_with(b"\n") && input.contains(&0) {
            return Self::Nul;
        }
        let Ok(plain) = text::transcode(input) else { return Self::Text };
        let start: Vec<u8> =
            plain.iter().copied().filter(|byte| !byte.is_ascii_whitespace()).take(2).collect();
        if matches!(*start, [b'{', b'"'] | [b'[', b'"' | b'{' | b']']) {
            Self::Json
        } else if table::has_header(&plain) {
            Self::Csv
        } else if has_bom || (input.contains(&b'\r') && text::decode(input).is_ok()) {
            Self::Text
        } else {
            Self::Lines
        }
    }
}

impl Parser {
    /// Returns the list and the format that it was read in.
    pub(super) fn parse(
        &self,
        input: &[u8],
        given: Option<ListFormat>,
    ) -> Result<(List, ListFormat), String> {
        let format = given.unwrap_or_else(|| ListFormat::guess(input));
        let transcoded = || text::transcode(input).map_err(|error| error.to_string());
        let list = match format {
            ListFormat::Lines => self.separated(input, b'\n')?,
            ListFormat::Text => {
                let text = text::decode(input).map_err(|error| error.to_string())?;
                let is_ambiguous = has_mixed_line_ends(&transcoded()?);
                List { is_ambiguous, ..self.separated(text.as_bytes(), b'\n')? }
            }
            ListFormat::Nul if input.last().is_some_and(|&last| last != 0) => {
                return Err("the last key does not end with NUL, so it may be truncated".to_owned());
            }
            ListFormat::Nul => self.separated(input, 0)?,
            ListFormat::Csv => table::parse(self, &transcoded()?)?,
            ListFormat::Json => json::parse(self, &transcoded()?)?,
        };
        if list.is_ambiguous && given.is_none() {
            let sign = match format {
                ListFormat::Json => "look like JSON",
                ListFormat::Csv => "look like CSV",
                _ => "contain carriage returns",
            };
            return Err(format!(
                "the format is ambiguous: {}, or --format lines with keys that {sign}",
                format.flag()
            ));
        }
        Ok((list, format))
    }

    pub(super) fn separated(&self, input: &[u8], end: u8) -> Result<List, String> {
        let keys: Vec<_> = self.split(input, end).collect::<Result<_, _>>()?;
        let unterminated = if input.last() == Some(&end) { None } else { keys.last().cloned() };
        let keys = keys.into_iter().map(|key| Listed { key, source: None }).collect();
        Ok(List { keys, unterminated, is_ambiguous: false })
    }

    pub(super) fn split(&self, input: &[u8], end: u8) -> impl Iterator<Item = Result<Key, String>> {
        let lines = (1_u64..).zip(input.split(move |&byte| byte == end)).filter(|(_, line)| !line.is_empty());
        lines.map(|(number, line)| self.key(line).map_err(|error| format!("line {number}: {error}")))
    }

    fn key(&self, written: &[u8]) -> Result<Key, String> {
        self.encoding.key(OsStr::from_bytes(written))
    }
}

/// The slow log keeps only the start of a long key, and its full length in `key_bytes`.
fn check_length(key: &Key, key_bytes: Option<usize>) -> Result<(), String> {
    let listed = key.as_bytes().len();
    match key_bytes.filter(|&full| full != listed) {
        Some(full) => Err(format!("the list has only {listed} of the key's {full} bytes")),
        None => Ok(()),
    }
}

fn json_key(bytes: &JsonBytes) -> Result<Key, String> {
    Key::new(bytes.bytes()?).map_err(|error| error.to_string())
}

/// Whether the input has binary keys, and so cannot have come from an editor.
pub(super) fn is_binary(input: &[u8]) -> bool {
    !text::has_bom(input) && !is_wide_text(input) && text::decode(input).is_err()
}

/// Whether the input looks like lines in UTF-16 without a byte order mark, or in UTF-32. Split at NUL, each letter would be a key.
fn is_wide_text(input: &[u8]) -> bool {
    let is_wide =
        matches!(input, [0, 1..=255, 0, 1..=255, ..] | [1..=255, 0, 1..=255, 0, ..] | [0, 0, 0xfe, 0xff, ..]);
    is_wide && input.contains(&b'\n')
}

/// An editor ends all lines alike. Other carriage returns may belong to keys.
fn has_mixed_line_ends(input: &[u8]) -> bool {
    let is_stray = |line: &[u8]| {
        line.strip_suffix(b"\r\n").unwrap_or(line).iter().any(|byte| matches!(byte, b'\r' | b'\n'))
    };
    input.contains(&b'\r')
        && input.contains(&b'\n')
        && input.split_inclusive(|&byte| byte == b'\n').any(is_stray)
}
