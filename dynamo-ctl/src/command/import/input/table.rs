//! Reads CSV and TSV. The delimiter, header and columns are detected before anything is written; ambiguous
//! input is rejected.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Read};

use clap::Args;
use csv::{ByteRecord, Reader, ReaderBuilder};
use dynamo_types::spreadsheet;
use serde_json::Value as Json;

use super::cells::{State, Trimmed, unescape};
use super::{Content, RawRecord};
use crate::dump::line::{self, Record};
use crate::text::join_truncated;

/// Maximum rows of titles, dates or blanks before the header.
const ROWS_ABOVE_MAX: usize = 20;

/// The supported delimiters and their display names.
const SEPARATORS: [(u8, &str); 4] = [(b'\t', "tab"), (b',', "`,`"), (b';', "`;`"), (b'|', "`|`")];

/// The --value-column that selects the whole row as JSON.
const WHOLE_ROW: &str = "*";

/// Column options for CSV and TSV.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
pub(in super::super) struct Columns {
    /// CSV and TSV: the key column [default: key].
    #[arg(long, value_name = "COLUMN")]
    pub(super) key_column: Option<String>,
    /// CSV and TSV: the value column, or `*` for the whole row as a JSON object [default: value].
    #[arg(long, value_name = "COLUMN")]
    pub(super) value_column: Option<String>,
    /// CSV and TSV: the input has no header. Column 1 is the key and column 2 the value, unless --key-column
    /// and --value-column give other numbers.
    #[arg(long)]
    pub(super) no_header: bool,
    /// CSV and TSV: remove spaces and tabs around each cell, except inside quotes.
    #[arg(long)]
    pub(super) trim: bool,
    /// CSV and TSV: decode backslash escapes, as Cassandra's cqlsh writes them.
    #[arg(long)]
    pub(super) unescape: bool,
}

impl Columns {
    /// Applies --trim before the text reaches the CSV parser.
    pub(super) fn prepare<'a>(
        &self,
        text: Box<dyn BufRead + Send + 'a>,
        separator: u8,
    ) -> Box<dyn BufRead + Send + 'a> {
        if self.trim { Box::new(BufReader::new(Trimmed::new(text, separator))) } else { text }
    }
}

/// The detected structure of a table.
#[derive(Default)]
pub(super) struct Layout {
    pub(super) separator: u8,
    is_escaped: bool,
    /// Whether it is the output of `-o csv`, which escapes formulas. In any other table, an apostrophe is data.
    is_own: bool,
    /// Column names; empty if there is no header.
    names: Vec<String>,
    /// The zero-based index of the header row.
    header: Option<usize>,
    key: usize,
    /// `None` selects the whole row.
    value: Option<usize>,
    bucket: Option<usize>,
    expires_ms: Option<usize>,
}

impl Layout {
    /// Detects the layout from a sample. Fails unless exactly one delimiter fits.
    pub(super) fn of(start: &[u8], wanted: &Columns, separators: &[u8]) -> Result<Self, String> {
        let rows = |separator: u8| -> Vec<Vec<String>> {
            let text = |cell: &[u8]| String::from_utf8_lossy(cell).trim().to_owned();
            let rows = reader(wanted.prepare(Box::new(start), separator), separator)
                .into_byte_records()
                .map_while(Result::ok);
            rows.take(ROWS_ABOVE_MAX + 1).map(|row| row.iter().map(text).collect()).collect()
        };
        let tables = separators.iter().map(|separator| (*separator, rows(*separator)));
        let tables: Vec<_> = tables.filter(|(_, rows)| rows.iter().any(|row| filled(row) > 1)).collect();
        let read = |(separator, rows): &(u8, Vec<Vec<String>>)| {
            if wanted.no_header {
                Self::without_names(*separator, rows, wanted)
            } else {
                Self::with_names(*separator, rows, wanted)
            }
        };
        let mut best_error = None;
        let mut fitting = Vec::new();
        // The delimiter that yields the most columns gives the most useful error.
        for table in &tables {
            match read(table) {
                Ok(layout) => fitting.push(layout),
                Err(error) => {
                    let columns = table.1.iter().map(Vec::len).max().unwrap_or(0);
                    if best_error.as_ref().is_none_or(|(most, _)| columns > *most) {
                        best_error = Some((columns, error));
                    }
                }
            }
        }
        match (fitting.pop(), best_error) {
            (Some(layout), _) if fitting.is_empty() && wanted.trim => Ok(layout),
            (Some(layout), _) if fitting.is_empty() => layout.unless_padded(start),
            (None, Some((_, error))) => Err(error),
            (None, None) => {
                Err("unrecognised format: expected JSON, or CSV or TSV with at least two columns".to_owned())
            }
            _ => Err("ambiguous delimiter: pass --format csv or --format tsv, and add a header with the \
                columns `key` and `value`"
                .to_owned()),
        }
    }

    /// Rejects ambiguous padding: with `key, value` above `a, milk`, the space may be cosmetic or part of the
    /// value.
    fn unless_padded(self, start: &[u8]) -> Result<Self, String> {
        let Some(header) = self.header else { return Ok(self) };
        let rows = reader(start, self.separator).into_byte_records().map_while(Result::ok);
        let rows: Vec<_> = rows.skip(header).filter(|row| row.len() > 1).collect();
        let is_used = |index: usize| index == self.key || self.value.is_none_or(|value| value == index);
        let is_padded = |index: usize| {
            let cells = rows.iter().filter_map(|row| row.get(index));
            let mut padded = cells.map(|cell| cell.starts_with(b" ") || cell.ends_with(b" "));
            padded.next() == Some(true) && padded.any(|is_padded| is_padded)
        };
        match self.names.iter().enumerate().find(|&(index, _)| is_used(index) && is_padded(index)) {
            Some((_, name)) => Err(format!(
                "column `{name}` has leading or trailing whitespace: --trim removes it; to store it, remove it from the header line only"
            )),
            None => Ok(self),
        }
    }

    fn with_names(separator: u8, rows: &[Vec<String>], wanted: &Columns) -> Result<Self, String> {
        // Skip titles, which fill only one cell of their row.
        let Some((header, names)) = rows.iter().enumerate().find(|(_, row)| filled(row) > 1) else {
            return Err("no header with at least two columns".to_owned());
        };
        let index = |name: &str| position(names, name);
        let found = |flag: &str, given: Option<&String>, default: &str| {
            let name = given.map_or(default, String::as_str);
            index(name)?.ok_or_else(|| {
                let all = join_truncated(names, 12);
                format!(
                    "no column named `{name}` (found {all}); use {flag} to select one, or \
                     --no-header if there is no header"
                )
            })
        };
        let key = found("--key-column", wanted.key_column.as_ref(), "key")?;
        let value = match wanted.value_column.as_deref() {
            Some(WHOLE_ROW) => None,
            _ => Some(found("--value-column", wanted.value_column.as_ref(), "value")?),
        };
        Ok(Self {
            separator,
            is_escaped: wanted.unescape,
            is_own: ["kind", "schema"].iter().all(|own| names.iter().any(|name| name == own)),
            names: names.clone(),
            header: Some(header),
            key,
            value,
            bucket: index("bucket")?,
            expires_ms: index("expires_ms")?,
        })
    }

    fn without_names(separator: u8, rows: &[Vec<String>], wanted: &Columns) -> Result<Self, String> {
        let columns = rows.iter().map(Vec::len).max().unwrap_or(0);
        if rows.iter().any(|row| filled(row) > 0 && row.len() != columns) {
            return Err("rows have different numbers of columns".to_owned());
        }
        let number = |flag: &str, given: Option<&String>, default: usize| {
            let number = given.map_or(Ok(default), |text| text.parse().map_err(|_| text));
            match number {
                Ok(number) if (1..=columns).contains(&number) => Ok(number - 1),
                _ => Err(format!("with --no-header, {flag} must be a number from 1 to {columns}")),
            }
        };
        let value = match wanted.value_column.as_deref() {
            Some(WHOLE_ROW) => return Err("--value-column '*' requires a header".to_owned()),
            _ => Some(number("--value-column", wanted.value_column.as_ref(), 2)?),
        };
        let key = number("--key-column", wanted.key_column.as_ref(), 1)?;
        Ok(Self { separator, is_escaped: wanted.unescape, key, value, ..Self::default() })
    }

    /// Describes the delimiter and the chosen columns for the user.
    pub(super) fn describe(&self) -> String {
        let separator = SEPARATORS.iter().find(|(separator, _)| *separator == self.separator);
        let separator = separator.map_or("?", |(_, name)| name);
        let column = |index: usize| match self.names.get(index) {
            Some(name) => format!("`{name}`"),
            None => format!("column {}", index + 1),
        };
        let value = self.value.map_or_else(|| "whole rows".to_owned(), column);
        let used = [Some(self.key), self.value, self.bucket, self.expires_ms];
        let left: Vec<&String> = (0..)
            .zip(&self.names)
            .filter(|(index, _)| !used.contains(&Some(*index)))
            .map(|(_, name)| name)
            .collect();
        let left = if left.is_empty() || self.value.is_none() {
            String::new()
        } else {
            format!("; ignored columns: {}", join_truncated(&left, 12))
        };
        format!("{separator}-delimited text; keys from {}, values from {value}{left}", column(self.key))
    }
}

/// Counts the non-empty cells.
fn filled(row: &[String]) -> usize {
    row.iter().filter(|cell| !cell.is_empty()).count()
}

/// Finds a column by name, ignoring case and treating spaces and dashes as underscores. Fails on duplicates.
fn position(names: &[String], name: &str) -> Result<Option<usize>, String> {
    let plain = |name: &str| name.trim().to_lowercase().replace([' ', '-'], "_");
    let name = plain(name);
    let mut all = names.iter().enumerate().filter(|(_, known)| plain(known) == name);
    match (all.next(), all.next()) {
        (Some(_), Some(_)) => Err(format!("duplicate column `{name}`")),
        (first, _) => Ok(first.map(|(index, _)| index)),
    }
}

fn reader<R: Read>(source: R, separator: u8) -> Reader<R> {
    ReaderBuilder::new().delimiter(separator).has_headers(false).flexible(true).from_reader(source)
}

/// Reads table rows as records.
pub(super) struct Table<R> {
    rows: Reader<LineTracker<R>>,
    layout: Layout,
    row: usize,
}

impl<R: BufRead> Table<R> {
    pub(super) fn new(source: R, layout: Layout) -> Self {
        Self { rows: reader(LineTracker::new(source, layout.separator), layout.separator), layout, row: 0 }
    }

    /// The next non-blank data row.
    pub(super) fn next(&mut self) -> io::Result<Option<RawRecord>> {
        let mut row = ByteRecord::new();
        while self.rows.read_byte_record(&mut row).map_err(io::Error::from)? {
            let is_above = self.layout.header.is_some_and(|header| self.row <= header);
            self.row += 1;
            // An unclosed quote turns the rest of the input into one cell.
            let source = self.rows.get_ref();
            let is_swallowed = source.is_over && source.state == State::Quoted;
            if !is_swallowed && (is_above || row.iter().all(|cell| cell.trim_ascii().is_empty())) {
                continue;
            }
            let line_ends = row.as_slice().split(|byte| *byte == b'\n').skip(1).count() as u64;
            // The reader is positioned after the row's line ending, or after its first byte.
            let end = self.rows.position().byte().saturating_sub(u64::from(!is_swallowed));
            let line = self.rows.get_mut().line_of(end).saturating_sub(line_ends);
            let record = if is_swallowed {
                Err("unclosed quote: the rest of the input was not read".to_owned())
            } else {
                self.layout.record(&row)
            };
            let number = line;
            let bytes = row.as_slice().len() as u64;
            return Ok(Some(RawRecord { number, bytes, content: Content::Row(record) }));
        }
        Ok(None)
    }
}

impl Layout {
    fn record(&self, row: &ByteRecord) -> Result<Record, String> {
        let columns = if self.names.is_empty() { row.len() } else { self.names.len() };
        if row.iter().skip(columns).any(|cell| !cell.is_empty()) {
            return Err(format!(
                "the row has {} columns, expected {columns}: quote values that contain the delimiter",
                row.len()
            ));
        }
        let cell = |index: usize| {
            let cell = row.get(index).ok_or_else(|| format!("too few columns ({})", row.len()))?;
            let cell = if self.is_own { spreadsheet::unescaped(cell) } else { cell };
            let text = std::str::from_utf8(cell).map_err(|_| "invalid UTF-8: save the file as UTF-8")?;
            if self.is_escaped { unescape(text).map(Cow::Owned) } else { Ok(Cow::Borrowed(text)) }
        };
        let value = if let Some(index) = self.value {
            cell(index)?.into_owned()
        } else {
            let names = self.names.iter().enumerate().filter(|(_, name)| !name.is_empty());
            let members = names.map(|(index, name)| Ok((name.clone(), Json::from(cell(index)?))));
            Json::Object(members.collect::<Result<_, String>>()?).to_string()
        };
        let optional_cell = |index: Option<usize>| {
            index.map(cell).transpose().map(|cell| cell.filter(|cell| !cell.trim().is_empty()))
        };
        line::plain(
            optional_cell(self.bucket)?.as_deref(),
            &cell(self.key)?,
            value,
            optional_cell(self.expires_ms)?.as_deref(),
        )
    }
}

/// A pass-through reader that tracks line numbers and open quotes, which the CSV reader does not report.
struct LineTracker<R> {
    source: R,
    separator: u8,
    state: State,
    is_over: bool,
    bytes: u64,
    /// Offsets of the newlines that the CSV reader may not have reached yet; `lines` counts the earlier ones.
    line_ends: VecDeque<u64>,
    lines: u64,
}

impl<R> LineTracker<R> {
    fn new(source: R, separator: u8) -> Self {
        Self {
            source,
            separator,
            state: State::BeforeCell,
            is_over: false,
            bytes: 0,
            line_ends: VecDeque::new(),
            lines: 0,
        }
    }

    /// The one-based line number of a byte offset. Offsets must not decrease between calls.
    fn line_of(&mut self, index: u64) -> u64 {
        while self.line_ends.pop_front_if(|end| *end < index).is_some() {
            self.lines += 1;
        }
        self.lines + 1
    }
}

impl<R: Read> Read for LineTracker<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = self.source.read(into)?;
        self.is_over = read == 0 && !into.is_empty();
        for (index, byte) in (self.bytes..).zip(into.iter().take(read)) {
            if *byte == b'\n' {
                self.line_ends.push_back(index);
            }
            self.state = self.state.after(*byte, self.separator);
        }
        self.bytes += read as u64;
        Ok(read)
    }
}
