//! Detects the input format from the start of the file. Ambiguous input is rejected.

use std::io::{self, BufRead, BufReader, Cursor, Read};

use clap::{Args, ValueEnum};
use dynamo_files::text::{NotText, TextReader, decode};

use super::table::{Columns, Layout, Table};
use super::unpack::unpack;
use super::values::Values;
use super::{BUFFER_BYTES, LINE_BYTES_MAX, Records};
use crate::dump::line::is_blank_or_comment;

/// How much of the input is sampled to detect its format and layout.
const SAMPLE_BYTES: u64 = 64 * 1024;

/// The input format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(in super::super) enum Format {
    /// A JSON object on each line.
    Jsonl,
    /// A JSON array of objects, or multi-line objects.
    Json,
    /// Columns separated by commas, semicolons or pipes.
    Csv,
    /// Columns separated by tabs.
    Tsv,
}

/// Input format options.
#[derive(Debug, Clone, Default, Args)]
pub(in super::super) struct FormatArgs {
    /// Input format [default: auto-detect].
    #[arg(long, value_name = "FORMAT")]
    format: Option<Format>,
    #[command(flatten)]
    columns: Columns,
}

impl FormatArgs {
    pub(in super::super) fn is_given(&self) -> bool {
        self.format.is_some() || self.columns != Columns::default()
    }
}

/// An input whose format has been detected.
pub(super) struct DetectedInput {
    pub(super) records: Records<Box<dyn BufRead + Send>>,
    /// The unit of record numbers in messages: "line" or "record".
    pub(super) noun: &'static str,
    /// A description of the format, unless it is the one that `export` writes.
    pub(super) format_description: Option<String>,
}

/// Detects the format from the start of the input. Fails with [`io::ErrorKind::InvalidData`] if it is not
/// recognised.
pub(super) fn detect(source: impl Read + Send + 'static, wanted: &FormatArgs) -> io::Result<DetectedInput> {
    let (unpacked, packing) = unpack(source)?;
    let mut text = TextReader::new(unpacked)?;
    let start = read_sample(&mut text, wanted.format)?;
    if start.iter().take_while(|&&byte| byte != b'\n').any(|&byte| byte == 0) {
        return Err(NotText::Nul { line: 1 }.into());
    }
    let whole = Cursor::new(start.clone()).chain(text);
    // Some spreadsheets and legacy programs end lines with a bare CR.
    let is_truncated = start.len() as u64 >= SAMPLE_BYTES && start.last() == Some(&b'\r');
    let has_cr_endings = start.contains(&b'\r') && !start.contains(&b'\n') && !is_truncated;
    let (start, whole): (Vec<u8>, Box<dyn BufRead + Send>) = if has_cr_endings {
        let start = start.iter().map(|byte| plain(*byte)).collect();
        (start, Box::new(BufReader::with_capacity(BUFFER_BYTES, CrToLf(whole))))
    } else {
        (start, Box::new(BufReader::with_capacity(BUFFER_BYTES, whole)))
    };
    let packed = packing.map_or_default(|packing| format!("{packing}-compressed "));
    let seen = |records, noun, format_description: String| {
        Ok(DetectedInput { records, noun, format_description: Some(packed.clone() + &format_description) })
    };
    match wanted.format.unwrap_or_else(|| guess_format(&start)) {
        Format::Jsonl => Ok(DetectedInput {
            records: Records::Lines(whole, 0),
            noun: "line",
            format_description: packing.map(|_| packed.clone() + "JSON lines"),
        }),
        Format::Json => {
            seen(Records::Values(Values::new(whole, LINE_BYTES_MAX), 0), "record", "JSON".to_owned())
        }
        format => {
            let separators: &[u8] = match (format, wanted.format) {
                (Format::Tsv, _) => b"\t",
                (_, Some(_)) => b",;|",
                (_, None) => b"\t,;|",
            };
            let layout = layout(&start, wanted, separators);
            let layout = layout.map_err(|reason| io::Error::new(io::ErrorKind::InvalidData, reason))?;
            let whole = wanted.columns.prepare(whole, layout.separator);
            let words = layout.describe();
            seen(Records::Table(Box::new(Table::new(whole, layout))), "line", words)
        }
    }
}

/// Skips leading comments if JSON records follow. In a table, such a line may be the header or a row.
fn skip_comments(start: &[u8]) -> &[u8] {
    let comments = start.split_inclusive(|byte| *byte == b'\n').take_while(|line| is_blank_or_comment(line));
    let rest = start.get(comments.map(<[u8]>::len).sum()..).unwrap_or_default();
    let mut tokens = rest.iter().filter(|byte| !byte.is_ascii_whitespace());
    let is_json =
        matches!((tokens.next(), tokens.next()), (Some(b'{'), Some(b'"')) | (Some(b'['), Some(b'{')));
    if is_json { rest } else { start }.trim_ascii_start()
}

fn guess_format(start: &[u8]) -> Format {
    let start = skip_comments(start);
    let first_line = start.split(|byte| *byte == b'\n').next().unwrap_or_default();
    match first_line.trim_ascii_end() {
        // Pretty-printed JSON, or an array.
        [b'{'] | [b'[', ..] => Format::Json,
        [] | [b'{', ..] => Format::Jsonl,
        _ => Format::Csv,
    }
}

fn layout(start: &[u8], wanted: &FormatArgs, separators: &[u8]) -> Result<Layout, String> {
    // The sample may end in the middle of a line.
    let is_whole = (start.len() as u64) < SAMPLE_BYTES;
    let end = if is_whole { None } else { start.iter().rposition(|byte| *byte == b'\n') };
    let lines = start.get(..end.unwrap_or(start.len())).unwrap_or_default();
    decode(lines).map_err(|error| error.to_string())?;
    Layout::of(lines, &wanted.columns, separators).map_err(|error| {
        // A key may start with `#` too, so such lines are never skipped.
        if lines.starts_with(b"#") {
            format!("{error}; a table cannot have comments, so remove those with `grep -v '^#'`")
        } else {
            error
        }
    })
}

/// Reads the first line of JSON, or enough of a table to detect its layout. Stops early for JSON, whose lines
/// may be typed or produced slowly.
fn read_sample(text: &mut impl Read, format: Option<Format>) -> io::Result<Vec<u8>> {
    let may_be_json = !matches!(format, Some(Format::Csv | Format::Tsv));
    let mut start = Vec::new();
    let mut chunk = vec![0; 4096];
    while (start.len() as u64) < SAMPLE_BYTES {
        let read = text.read(&mut chunk)?;
        start.extend(chunk.iter().take(read));
        let line = skip_comments(&start);
        let is_json = line.starts_with(b"{") && line.contains(&b'\n') || line.starts_with(b"[");
        if read == 0 || (may_be_json && is_json) {
            break;
        }
    }
    Ok(start)
}

fn plain(byte: u8) -> u8 {
    if byte == b'\r' { b'\n' } else { byte }
}

/// A reader that converts CR line endings to LF.
struct CrToLf<R>(R);

impl<R: Read> Read for CrToLf<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = self.0.read(into)?;
        into.iter_mut().take(read).for_each(|byte| *byte = plain(*byte));
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Content, RawRecord};
    use super::*;
    use crate::dump::line::{self, Line, Record};

    /// `(line, key, value)` for each record, or the first error.
    type Read = Result<Vec<(u64, String, String)>, String>;

    fn read_with(saved: &[u8], format: &FormatArgs) -> Read {
        let seen = detect(Cursor::new(saved.to_vec()), format).map_err(|error| error.to_string())?;
        let mut records = seen.records;
        let next = || records.next().transpose();
        std::iter::from_fn(next)
            .filter_map(|next| match next {
                Err(error) => Some(Err(error.to_string())),
                Ok(RawRecord { number, content, .. }) => {
                    let record = match content {
                        Content::Json(text) => line::read(&text),
                        Content::Row(record) => record.map(Line::Record),
                        Content::TooLong => Err("too long".to_owned()),
                    };
                    match record {
                        Ok(Line::Record(Record { key, siblings, .. })) => {
                            let value = siblings[0].value.clone().unwrap();
                            let value = String::from_utf8(value.as_bytes().to_vec()).unwrap();
                            Some(Ok((number, key.to_string(), value)))
                        }
                        Ok(_) => None,
                        Err(error) => Some(Err(format!("{number}: {error}"))),
                    }
                }
            })
            .collect()
    }

    fn read(saved: impl AsRef<[u8]>) -> Read {
        read_with(saved.as_ref(), &FormatArgs::default())
    }

    fn columns(key: Option<&str>, value: Option<&str>, no_header: bool) -> FormatArgs {
        let [key_column, value_column] = [key, value].map(|name| name.map(str::to_owned));
        FormatArgs {
            format: None,
            columns: Columns { key_column, value_column, no_header, ..Columns::default() },
        }
    }

    fn two([first, second]: [u64; 2]) -> Vec<(u64, String, String)> {
        vec![(first, "a".into(), "milk, eggs".into()), (second, "b".into(), "größe".into())]
    }

    #[test]
    fn a_declared_table_may_start_like_json() {
        let csv = FormatArgs { format: Some(Format::Csv), ..FormatArgs::default() };
        assert_eq!(read_with(b"[id];key;value\n1;a;milk\n", &csv), Ok(vec![(2, "a".into(), "milk".into())]));
    }

    #[test]
    fn reads_all_json_layouts() {
        let a = r#"{"key":"a","value":"milk, eggs"}"#;
        let b = r#"{"key":"b","value":"größe"}"#;
        for text in [
            format!("{a}\n{b}\n"),
            format!("{a}\r{b}\r"),
            format!("{a}\r\n{b}"),
            format!("[{a},{b}]"),
            format!("[\n{a},\n{b}\n]\n"),
        ] {
            assert_eq!(read(&text), Ok(two([1, 2])), "{text}");
        }
        let laid_out =
            |json: &str| json.replace('{', "{\n  ").replace('}', "\n}\n").replace("\",\"", "\",\n  \"");
        assert_eq!(read(laid_out(a) + &laid_out(b)), Ok(two([1, 2])));
        assert_eq!(read(""), Ok(Vec::new()));
    }

    #[test]
    fn comments_and_code_fences_around_json_are_skipped() {
        let a = r#"{"key":"a","value":"milk, eggs"}"#;
        let b = r#"{"key":"b","value":"größe"}"#;
        assert_eq!(read(format!("# carts, today\n{a}\n// more\n{b}\n")), Ok(two([2, 4])));
        assert_eq!(read(format!("```jsonl\r\n{a}\r\n{b}\r\n```")), Ok(two([2, 3])));
        assert_eq!(read(format!("```json\n[\n{a},\n# more\n{b}]\n```\n")), Ok(two([1, 2])));
        assert!(read(format!("{a}\n```{b}```\n")).is_err(), "a record is never skipped as a fence");
        let table = "#,key,value\n{1},a,\"milk, eggs\"\n#2,b,größe\n";
        assert_eq!(read(table), Ok(two([2, 3])));
    }

    #[test]
    fn a_padded_table_is_trimmed_on_request() {
        let table = "key, \"value\"\na , \"milk, eggs\"\nb, größe \n";
        let format = FormatArgs { format: None, columns: Columns { trim: true, ..Columns::default() } };
        assert_eq!(read_with(table.as_bytes(), &format), Ok(two([2, 3])));
    }

    /// Covers spreadsheet exports from different locales and platforms, and title rows.
    #[test]
    fn reads_all_table_dialects() {
        let table = "key,value\na,\"milk, eggs\"\nb,größe\n";
        let other = "Key;Value\na;milk, eggs\nb;größe\n";
        let marked = ["\u{feff}", other].concat();
        let utf16: Vec<u8> = marked.replace(';', "\t").encode_utf16().flat_map(u16::to_le_bytes).collect();
        for (saved, lines) in [
            (table.as_bytes(), [2, 3]),
            (table.replace('\n', "\r\n").as_bytes(), [2, 3]),
            (table.replace('\n', "\r").as_bytes(), [2, 3]),
            (marked.as_bytes(), [2, 3]),
            (&utf16, [2, 3]),
            (format!("sep=;\n{other};;\n").as_bytes(), [3, 4]),
            (format!("Carts of 2026;\n;\n{other}").as_bytes(), [4, 5]),
            (other.replace(';', "|").replace("b|", "|\nb|").as_bytes(), [2, 4]),
        ] {
            assert_eq!(read(saved), Ok(two(lines)), "{}", String::from_utf8_lossy(saved));
        }
    }

    #[test]
    fn columns_are_chosen_by_name_or_by_number() {
        let table = "id,name,value\na,x,\"milk, eggs\"\nb,y,größe\n";
        assert_eq!(read_with(table.as_bytes(), &columns(Some("id"), None, false)), Ok(two([2, 3])));
        // Column numbers need --no-header, or a first data row could be dropped as a header.
        assert!(read_with(table.as_bytes(), &columns(Some("1"), None, false)).is_err());
        let bare = "a\tmilk, eggs\nb\tgröße\n";
        assert_eq!(read_with(bare.as_bytes(), &columns(None, None, true)), Ok(two([1, 2])));
        let turned = "milk, eggs\ta\ngröße\tb\n";
        assert_eq!(read_with(turned.as_bytes(), &columns(Some("2"), Some("1"), true)), Ok(two([1, 2])));
        assert!(read("Key,Value,Expires Ms\na,b,soon\n").unwrap_err().contains("expires_ms is `soon`"));
        let rows = read_with(b"key,n\na,7\n", &columns(None, Some("*"), false)).unwrap();
        assert_eq!(rows, [(2, "a".into(), r#"{"key":"a","n":"7"}"#.into())]);
    }

    #[test]
    fn ambiguous_input_is_rejected_up_front() {
        for (saved, format, why) in [
            (
                &b"id,name\na,x\n"[..],
                columns(None, None, false),
                "no column named `key` (found id, name); use --key-column",
            ),
            (b"key,name\na,x\n", columns(None, None, false), "named `value`"),
            (b"key,key,value\na,b,c\n", columns(None, None, false), "duplicate column `key`"),
            (b"a,b;c\nd,e;f\n", columns(None, None, true), "ambiguous delimiter"),
            (b"milk\n", columns(None, None, false), "expected JSON, or CSV or TSV"),
            (b"key;value\na;gr\xfc\xdfe\n", columns(None, None, false), "line 2 is not UTF-8"),
            (b"key,value\na,\0\n", columns(None, None, false), "NUL byte"),
            (b"PK\x03\x04\x14\0", columns(None, None, false), "the file is binary"),
            (b"{\0}\0\n\0", columns(None, None, false), "UTF-16 without a byte order mark"),
        ] {
            let error = read_with(saved, &format).unwrap_err();
            assert!(
                error.contains(why) && !error.starts_with(|first: char| first.is_ascii_digit()),
                "{error}"
            );
        }
    }

    #[test]
    fn padding_and_comments_are_named_as_the_cause() {
        let padded = read("key, value\na,\"milk, eggs\"\nb, bread\n").unwrap_err();
        assert!(padded.contains("--trim"), "{padded}");
        let commented = read_with(b"# Countries\n#code\tname\nAD\tAndorra\n", &columns(None, None, true));
        assert!(commented.unwrap_err().contains("cannot have comments"));
    }

    #[test]
    fn only_our_own_csv_loses_its_formula_escapes() {
        assert_eq!(read("key,kind,schema,value\n'=a,x,1,''-1\n"), Ok(vec![(2, "=a".into(), "'-1".into())]));
        assert_eq!(read("key,value\na,'-1'\n"), Ok(vec![(2, "a".into(), "'-1'".into())]));
    }

    #[test]
    fn invalid_utf16_is_never_imported() {
        for text in ["\u{feff}key,value\na,😀\n", "\u{feff}{\"key\":\"a\",\"value\":\"😀\"}\n"] {
            let units: Vec<u16> = text.encode_utf16().collect();
            let whole: Vec<u8> = units.iter().copied().flat_map(u16::to_le_bytes).collect();
            let unpaired: Vec<u8> =
                units.into_iter().filter(|&unit| unit != 0xde00).flat_map(u16::to_le_bytes).collect();
            assert_eq!(read(&whole).unwrap()[0].2, "😀");
            for saved in [&unpaired[..], &whole[..whole.len() - 1]] {
                assert!(read(saved).unwrap_err().contains("not valid UTF-16"), "{text}");
            }
        }
    }

    #[test]
    fn a_quote_inside_a_cell_opens_nothing() {
        let rows = read("key,value\na,5\" disk\nb,\"milk\neggs\"").unwrap();
        assert_eq!(rows, [(2, "a".into(), "5\" disk".into()), (3, "b".into(), "milk\neggs".into())]);
    }

    #[test]
    fn malformed_rows_are_reported() {
        for (table, why) in [
            ("key,value\na,milk, eggs\n", "2: the row has 3 columns, expected 2"),
            ("key,value\na\n", "2: too few columns (1)"),
            ("key,value\na,\"milk\nb,eggs\nc,bread\n", "2: unclosed quote"),
            ("key,value\na,5\" disk\nb,\"milk\nc,bread\n", "3: unclosed quote"),
            ("key,value\na,\"mi", "2: unclosed quote"),
            ("key,value,\"note\na,milk\n", "1: unclosed quote"),
            ("key,value,expires_ms\na,b,1798000000\n", "looks like seconds"),
            ("key,value,expires_ms\na,b,1.798E+12\n", "1.798E+12"),
        ] {
            let error = read(table).unwrap_err();
            assert!(error.contains(why), "{table}: {error}");
        }
    }
}
