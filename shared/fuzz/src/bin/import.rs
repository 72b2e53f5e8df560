//! The input of `import` and `delete --from`. The first three bytes select a check, the flags, and a size or an offset.

#![no_main]

use std::io::{self, Cursor, Read};
use std::sync::LazyLock;

use dynamo_ctl::dump::line::Line;
use dynamo_ctl::fuzz::delete;
use dynamo_ctl::fuzz::import::{Numbered, Options};
use dynamo_ctl::text::KeyEncoding;
use dynamo_fuzz::{EXPORT, gzip};
use ruzstd::encoding::{CompressionLevel, compress_to_vec};

libfuzzer_sys::fuzz_target!(init: dynamo_fuzz::write_seeds(seeds), |input: &[u8]| check(input));

/// A few compressed bytes can hold millions of records.
const RECORDS_MAX: usize = 200;

static OPTIONS: LazyLock<[Options; 8]> = LazyLock::new(|| {
    [
        "",
        "--format csv",
        "--format tsv",
        "--format json",
        "--format jsonl",
        "--no-header",
        "--trim --unescape",
        "--value-column *",
    ]
    .map(Options::new)
});

const CHECKS: [fn(usize, usize, &[u8]); 6] = [in_pieces, compressed, in_utf16, cells, rows, list];

fn check(input: &[u8]) {
    if let &[kind, flags, number, ref bytes @ ..] = input {
        CHECKS[usize::from(kind) % CHECKS.len()](flags.into(), number.into(), bytes);
    }
}

/// Returns few bytes at a time, like a pipe.
struct Pieces(Cursor<Vec<u8>>, u64);

impl Read for Pieces {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.0.by_ref().take(self.1).read(into)
    }
}

fn read_pieces(flags: usize, bytes: &[u8], size: usize) -> Option<Vec<Numbered>> {
    OPTIONS[flags % OPTIONS.len()]
        .read(Box::new(Pieces(Cursor::new(bytes.to_vec()), size as u64)), RECORDS_MAX)
        .ok()
}

fn read(flags: usize, bytes: &[u8]) -> Option<Vec<Numbered>> {
    read_pieces(flags, bytes, usize::MAX)
}

/// The records of an import that succeeds.
fn imported(records: Option<Vec<Numbered>>) -> Option<Vec<Line>> {
    let records = records.filter(|records| records.len() < RECORDS_MAX)?;
    records.into_iter().map(|(_, line)| line.ok()).filter(|line| *line != Some(Line::Blank)).collect()
}

/// Text that starts with no magic number or byte order mark.
fn plain(bytes: &[u8]) -> Option<&str> {
    let is_plain = |text: &&str| {
        text.starts_with(|first: char| "{[\"#/` \n".contains(first) || first.is_ascii_lowercase())
    };
    str::from_utf8(bytes).ok().filter(is_plain).filter(|text| !text.contains('\0'))
}

fn in_pieces(flags: usize, size: usize, bytes: &[u8]) {
    assert_eq!(imported(read_pieces(flags, bytes, size + 1)), imported(read(flags, bytes)));
}

fn in_utf16(flags: usize, order: usize, bytes: &[u8]) {
    let Some(text) = plain(bytes) else { return };
    let units = [0xfeff].into_iter().chain(text.encode_utf16());
    let saved: Vec<u8> = units.flat_map([u16::to_le_bytes, u16::to_be_bytes][order % 2]).collect();
    assert_eq!(imported(read(flags, &saved)), imported(read(flags, bytes)));
}

/// A skippable frame of 12 bytes, and a data frame.
fn zstd(bytes: &[u8]) -> Vec<u8> {
    [&b"\x50\x2a\x4d\x18\x04\0\0\0size"[..], &compress_to_vec(bytes, CompressionLevel::Uncompressed)].concat()
}

fn compressed(flags: usize, cut: usize, bytes: &[u8]) {
    if plain(bytes).is_none() {
        return;
    }
    let pack = [gzip, zstd][flags / OPTIONS.len() % 2];
    let first = pack(bytes);
    let second = pack(b"\n");
    assert_eq!(imported(read(flags, &first)), imported(read(flags, bytes)));
    // A cut between two frames leaves a valid file.
    if (1..second.len()).contains(&cut) && cut != 12 {
        assert_eq!(imported(read(flags, &[&first, &second[..cut]].concat())), None, "truncation is reported");
    }
}

/// Any values come back from the CSV that a library writes.
fn cells(flags: usize, _: usize, bytes: &[u8]) {
    let Ok(text) = str::from_utf8(bytes) else { return };
    let values: Vec<&str> = text.split('\0').take(9).collect();
    let end = [csv::Terminator::CRLF, csv::Terminator::Any(b'\n')][flags / 4 % 2];
    let mut table =
        csv::WriterBuilder::new().delimiter(b",;|\t"[flags % 4]).terminator(end).from_writer(Vec::new());
    table.write_record(["key", "value"]).unwrap();
    values.iter().for_each(|value| table.write_record(["k", value]).unwrap());
    // A value may look like a header with another delimiter, which is refused as ambiguous.
    let Some(records) = read(0, &table.into_inner().unwrap()) else { return };
    let value =
        |line| if let Line::Record(mut record) = line { record.siblings.remove(0).value } else { None };
    let found = imported(Some(records)).unwrap().into_iter().map(value);
    assert!(found.eq(values.iter().map(|value| Some(value.to_string().into()))));
}

/// No row swallows the next one silently.
fn rows(flags: usize, _: usize, bytes: &[u8]) {
    if let Some(lines) = imported(read([1, 6][flags % 2], &[b"key,value\n", bytes, b"\nlast,row\n"].concat()))
    {
        assert!(
            matches!(lines.last(), Some(Line::Record(record)) if record.key.as_bytes() == b"last"),
            "{lines:?}"
        );
    }
}

fn list(flags: usize, cut: usize, bytes: &[u8]) {
    let format = ["lines", "text", "nul", "json", "csv"].get(flags % 6).copied();
    let encoding = [KeyEncoding::Utf8, KeyEncoding::Hex, KeyEncoding::Base64][flags / 6 % 3];
    let Ok(keys) = delete::keys(bytes, format, encoding) else { return };
    if format.is_some()
        && let Ok(fewer) = delete::keys(&bytes[..cut.min(bytes.len())], format, encoding)
    {
        assert!(keys.starts_with(&fewer), "a truncated list selects no other key: {fewer:?}");
    }
}

fn seeds() -> Vec<Vec<u8>> {
    let texts = [
        "# note\n{\"key\":\"a\",\"value\":\"ä😀\",\"expires_ms\":1798000000000}\r\n{\"key\":\"b\",\"fields\":{\"f\":\"v\"}}\n",
        "[\n{\"key\":\"a\",\"value\":\"]\"},\n// note\n{\"key\":\"b\",\"members\":[\"m\"]}\n]",
        "key,value\na,\"b,\"\"\nc\"\nd, e\\x41\\n\n",
        "title;\rkey;value;bucket;expires_ms\ra;b;carts;7\r",
        "key\tvalue\tkey_bytes\r\n6162\tb\t4\r\n",
        r#"{"bucket":"carts","items":[{"key":{"utf8":"a"},"key_bytes":1},{"base64":"YQ=="}]} {"kind":"slowlog"}"#,
        "a\0b\0",
    ];
    let mut files: Vec<Vec<u8>> = texts.iter().chain(&EXPORT).map(|text| text.as_bytes().to_vec()).collect();
    files.extend([
        gzip(&files[0]),
        zstd(&files[2]),
        compress_to_vec(EXPORT[1].as_bytes(), CompressionLevel::Fastest),
    ]);
    files.push("\u{feff}key,value\na,😀\n".encode_utf16().flat_map(u16::to_le_bytes).collect());
    let modes = (0..CHECKS.len() as u8).flat_map(|kind| (0..9).map(move |flags| [kind, flags, 20]));
    modes.flat_map(|mode| files.iter().map(move |file| [&mode[..], file].concat())).collect()
}
