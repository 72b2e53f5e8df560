//! The plain format of members and fields. Whatever it prints to a pipe, it parses to the same bytes.

use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt;

use dynamo_files::text::{decode, has_bom};
use dynamo_types::key::Value;

use crate::prelude::*;
use crate::text::KeyEncoding;

// How members, fields and values are written.
#[derive(Debug, Clone, Copy, Default, Args)]
pub(crate) struct Lines {
    /// Members, fields and values end with NUL, instead of a newline or tab.
    #[arg(short = '0', long)]
    null: bool,
    /// Encoding of members, fields and values in arguments, input and output; JSON is not affected.
    #[arg(long, value_name = "ENCODING", default_value = "utf8")]
    pub(crate) encoding: KeyEncoding,
}

impl Lines {
    pub(crate) fn new(null: bool) -> Self {
        Self { null, encoding: KeyEncoding::Utf8 }
    }

    pub(crate) fn decode(self, text: &[u8]) -> Result<Value, String> {
        self.encoding.decode(OsStr::from_bytes(text)).map(Value)
    }

    /// Parses members or field names.
    pub(crate) fn parse_names(self, input: &[u8]) -> Result<Vec<Value>, String> {
        self.parse(input, |record| self.decode(record))
    }

    /// Parses fields with their values.
    pub(crate) fn parse_pairs(self, input: &[u8]) -> Result<Vec<(Value, Value)>, String> {
        if self.null {
            return pairs(self.parse_names(input)?);
        }
        self.parse(input, |line| {
            let mut parts = line.splitn(2, |byte| *byte == b'\t');
            let (field, value) = parts.next().zip(parts.next()).ok_or("expected FIELD, a tab and VALUE")?;
            Ok((self.decode(field)?, self.decode(value)?))
        })
    }

    fn parse<T>(self, input: &[u8], item: impl Fn(&[u8]) -> Result<T, String>) -> Result<Vec<T>, String> {
        if self.null {
            let records = input.split_inclusive(|byte| *byte == 0);
            let records = records.map(|record| record.strip_suffix(b"\0").unwrap_or(record));
            let item = |(number, record)| item(record).map_err(|why| format!("item {number}: {why}"));
            return (1..).zip(records).map(item).collect();
        }
        let text = has_bom(input).then(|| decode(input)).transpose();
        let text = text.map_err(|error| error.to_string())?;
        let text = text.as_ref().map_or(input, String::as_bytes);
        let end = if text.contains(&b'\n') { b'\n' } else { b'\r' };
        let lines = text.split(|byte| *byte == end);
        let lines = (1..).zip(lines.map(|line| line.strip_suffix(b"\r").unwrap_or(line)));
        let item = |(number, line): (u64, &[u8])| {
            if line.contains(&0) {
                return Err(format!("line {number} contains NUL: pass -0 if that separates the items"));
            }
            if let Some(flaw) = likely_mistake(line) {
                return Err(format!(
                    "line {number} {flaw}: remove it, or pass -0 and separate the items with NUL"
                ));
            }
            item(line).map_err(|why| format!("line {number}: {why}"))
        };
        lines.filter(|(_, line)| !line.is_empty()).map(item).collect()
    }

    /// Prints members, or fields with their values. Those that would be parsed as something else are skipped.
    pub(crate) fn print<'a>(
        self,
        output: &mut Output,
        entries: impl IntoIterator<Item = (&'a Value, Option<&'a Value>)>,
    ) -> Result<(), Stop> {
        let mut skipped = Vec::new();
        for (name, value) in entries {
            if !self.print_one(output, name, value)? {
                skipped.push(format!("`{}`", preview(name.as_bytes(), 40)));
            }
        }
        if skipped.is_empty() {
            return Ok(());
        }
        output.flush()?;
        let (cause, hint) = if self.null {
            ("a NUL would be read as a separator", "--encoding hex and -o jsonl can print any bytes")
        } else {
            (
                "a line cannot represent a blank member, a line break, a NUL, or a tab in a field's name",
                "use -0 to separate them with NUL, or -o jsonl, which can print any bytes",
            )
        };
        let error = format!("skipped {}", join_truncated(&skipped, 3));
        Err(Problem::new(Exit::Partly, "entries-left-out", error).because(cause).with_hint(hint).into())
    }

    /// Prints one entry. Returns false if it had to be skipped.
    fn print_one(self, output: &mut Output, name: &Value, value: Option<&Value>) -> io::Result<bool> {
        let encode = |part: &Value| {
            let text = self.encoding.encode(part.as_bytes());
            if output.is_terminal { preview(&text, usize::MAX).into_bytes() } else { text }
        };
        let parts: Vec<Vec<u8>> = std::iter::once(name).chain(value).map(encode).collect();
        let (between, end) = if self.null { (0, 0) } else { (b'\t', b'\n') };
        let mut record = parts.join(&between);
        let is_ambiguous = parts.iter().any(|part| part.contains(&0))
            || !self.null
                && (likely_mistake(&record).is_some()
                    || record.contains(&b'\n')
                    || has_bom(&record)
                    || matches!(parts.as_slice(), [field, _] if field.contains(&b'\t')));
        if is_ambiguous && !output.is_terminal {
            return Ok(false);
        }
        record.push(end);
        output.bytes(&record).map(|()| true)
    }
}

/// What makes a line more likely an artefact of editing than data.
fn likely_mistake(line: &[u8]) -> Option<&'static str> {
    if str::from_utf8(line).is_ok_and(|text| text.trim().is_empty()) {
        Some("has only whitespace")
    } else {
        line.contains(&b'\r').then_some("contains a carriage return")
    }
}

/// Pairs up alternating fields and values.
pub(crate) fn pairs(items: Vec<Value>) -> Result<Vec<(Value, Value)>, String> {
    let mut items = items.into_iter();
    let mut pairs = Vec::new();
    while let Some(field) = items.next() {
        let missing = || format!("field `{}` has no value", preview(field.as_bytes(), 40));
        let value = items.next().ok_or_else(missing)?;
        pairs.push((field, value));
    }
    Ok(pairs)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::tests::captured;

    #[test]
    fn reads_all_text_encodings_and_line_endings() {
        let utf16: Vec<u8> = "\u{feff}milk\r\nkäse\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        for saved in ["milk\nkäse".as_bytes(), "\u{feff}milk\r\n\r\nkäse\r\n".as_bytes(), &utf16] {
            assert_eq!(Lines::new(false).parse_names(saved).unwrap(), ["milk".into(), "käse".into()]);
        }
        assert_eq!(Lines::new(true).parse_names(b"a\r\0\0b").unwrap(), ["a\r".into(), "".into(), "b".into()]);
    }

    #[test]
    fn bad_input_is_refused_with_its_position() {
        let hex = Lines { null: false, encoding: KeyEncoding::Hex };
        assert!(Lines::new(false).parse_names(b"a\nb\0c\0").unwrap_err().starts_with("line 2 contains NUL"));
        assert_eq!(hex.parse_names(b"61\n\nzz").unwrap_err(), "line 3: `zz` is not hexadecimal");
        assert!(Lines::new(false).parse_pairs(b"a\t1\nb 2").unwrap_err().starts_with("line 2: expected"));
        assert_eq!(Lines::new(true).parse_pairs(b"a\0one\0b\0").unwrap_err(), "field `b` has no value");
    }

    #[test]
    fn a_terminal_gets_escapes() {
        let (mut output, out, _) = captured(None, true);
        Lines::new(false).print(&mut output, [(&"a\nb".into(), Some(&"\x1b[2J".into()))]).unwrap();
        assert_eq!(out.text(), "a\\nb\t\\x1b[2J\n");
    }

    #[test]
    fn output_round_trips_or_is_reported_as_skipped() {
        const PIECES: [&str; 8] = ["a", "ä", " ", "\t", "\n", "\r", "\0", "\u{feff}"];
        let mut printed = 0;
        for seed in 0..4_000_u32 {
            let random = *blake3::hash(&seed.to_le_bytes()).as_bytes();
            let text = |bytes: &[u8]| {
                let pieces = bytes[1..].iter().take(usize::from(bytes[0] % 4));
                Value::from(pieces.map(|byte| PIECES[usize::from(byte % 8)]).collect::<String>())
            };
            let name = text(&random[..4]);
            let value = (random[8] < 128).then(|| text(&random[4..8]));
            let encoding =
                [KeyEncoding::Utf8, KeyEncoding::Hex, KeyEncoding::Base64][usize::from(random[9] % 3)];
            let lines = Lines { null: random[10] < 128, encoding };
            let (mut output, out, _) = captured(None, false);
            let result = lines.print(&mut output, [(&name, value.as_ref())]);
            let text = out.text();
            assert_eq!(result.is_err(), text.is_empty(), "seed {seed}");
            if result.is_ok() {
                printed += 1;
                match value {
                    Some(value) => assert_eq!(lines.parse_pairs(text.as_bytes()), Ok(vec![(name, value)])),
                    None => assert_eq!(lines.parse_names(text.as_bytes()), Ok(vec![name])),
                }
            }
            let _never_panics = (lines.parse_names(&random), lines.parse_pairs(&random));
        }
        assert!(printed > 3_000, "{printed}");
    }
}
