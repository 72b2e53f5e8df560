//! Extracts keys from CSV.

use csv::{ByteRecord, ReaderBuilder};
use dynamo_types::spreadsheet::unescaped;

use super::{List, Listed, Parser, Source, check_length, has_mixed_line_ends, json_key};

/// A line of only these names is a header. With other words, it may be a key such as `api|key|7`.
const KNOWN_COLUMNS: [&str; 9] =
    ["key", "bucket", "value", "expires_ms", "kind", "schema", "bytes", "siblings", "key_bytes"];

pub(super) fn has_header(input: &[u8]) -> bool {
    header(without_separator_line(input)).is_some()
}

/// Excel takes the delimiter from a first line such as `sep=,`.
fn without_separator_line(input: &[u8]) -> &[u8] {
    match input.strip_prefix(b"sep=") {
        Some([_, b'\r', b'\n', rest @ ..] | [_, b'\n' | b'\r', rest @ ..]) => rest,
        _ => input,
    }
}

/// The delimiter under which the first line has a `key` column, and the column names.
fn header(input: &[u8]) -> Option<(u8, Vec<String>)> {
    b",;\t|".iter().find_map(|&delimiter| {
        let names = names(ReaderBuilder::new().delimiter(delimiter).from_reader(input).byte_headers().ok()?);
        names.iter().any(|name| name == "key").then_some((delimiter, names))
    })
}

fn names(record: &ByteRecord) -> Vec<String> {
    record.iter().map(|name| String::from_utf8_lossy(name).trim().to_lowercase()).collect()
}

pub(super) fn parse(parser: &Parser, input: &[u8]) -> Result<List, String> {
    let lines_before = u64::from(without_separator_line(input).len() < input.len());
    let input = without_separator_line(input);
    let (delimiter, header) = header(input).ok_or("the first line has no `key` column")?;
    if matches!(header.as_slice(), [_, kind, schema] | [_, kind, schema, _] if kind == "key" && schema.parse::<u32>().is_ok())
    {
        return Err("this looks like the CSV of `keys` without its header: omit --no-headers".to_owned());
    }
    let [key, bucket, key_bytes, kind, schema] = ["key", "bucket", "key_bytes", "kind", "schema"]
        .map(|wanted| header.iter().position(|name| name == wanted));
    let mut list = List::default();
    let mut last_start = 0;
    for record in ReaderBuilder::new().delimiter(delimiter).flexible(true).from_reader(input).byte_records() {
        let record = record.map_err(|error| error.to_string())?;
        let (line, start) = record.position().map_or((0, 0), |position| (position.line(), position.byte()));
        let at_line = |error| format!("line {}: {error}", line + lines_before);
        if record.len() != header.len() {
            if record.as_slice().trim_ascii().is_empty() {
                continue;
            }
            return Err(at_line(format!("expected {} fields, found {}", header.len(), record.len())));
        }
        list.unterminated = None;
        last_start = start;
        let cell = |column: Option<usize>| record.get(column?);
        let Some(written) = cell(key).filter(|cell| !cell.is_empty()).map(unescaped) else { continue };
        // Concatenated files repeat their header. In a single column, that may as well be a key.
        if written.eq_ignore_ascii_case(b"key") && names(&record) == header {
            if header.len() > 1 {
                continue;
            }
            list.is_ambiguous = true;
        }
        // `keys` writes JSON only for a key that is not UTF-8. Other commands also do if the key looks like such JSON.
        let is_listing = cell(kind) == Some(b"key");
        let wraps_text = !is_listing && bucket.or(kind).is_some();
        let binary = serde_json::from_slice(written).ok().and_then(|bytes| json_key(&bytes).ok());
        let binary = binary.filter(|key| wraps_text || str::from_utf8(key.as_bytes()).is_err());
        let source = cell(bucket).map(|name| Source::parse(name, is_listing, list.keys.last()));
        let source = source.transpose().map_err(at_line)?;
        let key = binary.map_or_else(|| parser.key(written), Ok).map_err(at_line)?;
        let key_bytes = cell(key_bytes).and_then(|number| str::from_utf8(number).ok()?.parse().ok());
        check_length(&key, key_bytes).map_err(at_line)?;
        list.unterminated = (!matches!(input.last(), Some(b'\n' | b'\r'))).then(|| key.clone());
        list.keys.push(Listed { key, source });
    }
    let last_record = usize::try_from(last_start).ok().and_then(|start| input.get(start..));
    if has_open_quote(last_record.unwrap_or_default(), delimiter) {
        return Err("the last record has an unclosed quote, so it may be truncated".to_owned());
    }
    list.is_ambiguous |= if header.len() == 1 {
        input.contains(&b'"') || has_mixed_line_ends(input)
    } else {
        let is_known =
            kind.and(schema).is_some() || header.iter().all(|name| KNOWN_COLUMNS.contains(&name.as_str()));
        let is_title = |name: &String| name.starts_with(char::is_alphabetic);
        !is_known && (delimiter == b'|' || !header.iter().all(is_title))
    };
    Ok(list)
}

/// The parser accepts an open quote at the end of its input. Such a quote swallows a further line.
fn has_open_quote(record: &[u8], delimiter: u8) -> bool {
    let extended = std::io::Read::chain(record, &b"\nx"[..]);
    let mut reader =
        ReaderBuilder::new().delimiter(delimiter).has_headers(false).flexible(true).from_reader(extended);
    reader.byte_records().count() < 2
}
