//! The export format: a header, one record per key with all its siblings, and a trailer that says whether the
//! export is complete.
//!
//! Hand-written input needs neither header nor trailer: `{"key":"cart:42","value":"milk"}` is enough. Unknown
//! fields make a record invalid, so that no data is dropped silently.

use std::borrow::Cow;

use bytes::Bytes;
use dynamo_types::id::{Name, NotAName};
use dynamo_types::key::Key;
use dynamo_types::wire::client::{Got, Sibling};
use serde::{Deserialize, Serialize};

use crate::dump::ancestors;
use crate::dump::collection::FieldsIn;
use crate::dump::sibling::{ImportSibling, InputBytes, SiblingIn, SiblingOut};
use crate::problem::SCHEMA;
use crate::text::JsonBytes;

/// The values of a line's `kind` field.
const HEADER: &str = "export";
const RECORD: &str = "record";
const END: &str = "export-end";

/// The first line, which describes the scope of the export.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Header {
    /// The export's id, as 32 hexadecimal digits. A resumed export keeps it.
    pub export: String,
    /// The cluster's name.
    pub cluster: String,
    pub buckets: Vec<Name>,
    /// Only keys with this prefix are exported.
    pub prefix: JsonBytes,
    /// Null means all partitions.
    pub partitions: Option<Vec<u32>>,
    /// The start time.
    pub began: String,
    /// The id of each bucket. A bucket that is created again, or in another cluster, has another.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bucket_ids: Vec<String>,
    /// The purge epoch of each partition at the start, or 0 if it was unknown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub purge_epochs: Vec<u64>,
}

/// The last line, which counts exported and missing data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct End {
    /// The number of keys exported.
    pub records: u64,
    /// Partitions that could not be listed completely.
    pub partitions_missing: u64,
    /// Keys that were listed and could not be read.
    pub keys_missing: u64,
}

impl End {
    pub fn is_whole(&self) -> bool {
        self.partitions_missing == 0 && self.keys_missing == 0
    }
}

/// An exported key with all its siblings.
#[derive(Debug, Serialize)]
pub struct RecordOut {
    pub bucket: Name,
    pub key: JsonBytes,
    pub siblings: Vec<SiblingOut>,
}

impl RecordOut {
    /// Converts each sibling, and adds the ancestors of a conflict.
    pub fn new(bucket: &Name, key: &Key, got: &Got, convert: impl Fn(&Sibling) -> SiblingOut) -> Self {
        let mut siblings: Vec<_> = got.siblings.iter().map(convert).collect();
        ancestors::record(got, &mut siblings);
        Self { bucket: bucket.clone(), key: key.as_bytes().into(), siblings }
    }
}

#[derive(Serialize)]
struct Out<'a, T> {
    schema: u32,
    kind: &'static str,
    #[serde(flatten)]
    fields: &'a T,
}

/// Encodes the header as a line.
pub fn header(header: &Header) -> Vec<u8> {
    encode_line(HEADER, header)
}

/// Encodes the trailer as a line.
pub fn end(end: &End) -> Vec<u8> {
    encode_line(END, end)
}

/// Encodes a record as a line.
pub fn record(record: &RecordOut) -> Vec<u8> {
    encode_line(RECORD, record)
}

/// Encodes a record together with the version that `conflict resolve` is about to replace it with.
pub fn replaced_record(record: &RecordOut, replaced_by: &SiblingOut) -> Vec<u8> {
    #[derive(Serialize)]
    struct Replaced<'a> {
        #[serde(flatten)]
        record: &'a RecordOut,
        replaced_by: &'a SiblingOut,
    }
    encode_line(RECORD, &Replaced { record, replaced_by })
}

fn encode_line<T: Serialize>(kind: &'static str, fields: &T) -> Vec<u8> {
    // Serializing numbers, strings and lists cannot fail.
    let mut line = serde_json::to_vec(&Out { schema: SCHEMA, kind, fields }).unwrap_or_default();
    line.push(b'\n');
    line
}

/// A parsed input line.
#[derive(Debug, PartialEq, Eq)]
pub enum Line {
    Header(Header),
    Record(Record),
    End(End),
    /// An empty line or a comment.
    Blank,
}

/// A key to import, with all its siblings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// `None` if the line does not name a bucket.
    pub bucket: Option<Name>,
    pub key: Key,
    /// Never empty.
    pub siblings: Vec<ImportSibling>,
    /// The result of the `conflict resolve` that saved these siblings.
    pub replaced_by: Option<Box<ImportSibling>>,
}

#[derive(Deserialize)]
#[serde(expecting = "an object with a key and its value")]
struct Kind<'a> {
    schema: Option<u32>,
    #[serde(borrow)]
    kind: Option<Cow<'a, str>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RecordIn {
    #[serde(rename = "schema")]
    _schema: Option<u32>,
    kind: Option<String>,
    bucket: Option<Name>,
    key: InputBytes,
    #[serde(rename = "type")]
    data_type: Option<String>,
    value: Option<InputBytes>,
    members: Option<Vec<InputBytes>>,
    fields: Option<FieldsIn>,
    #[serde(default, deserialize_with = "deserialize_millis")]
    expires_ms: Option<u64>,
    siblings: Option<Vec<SiblingIn>>,
    replaced_by: Option<Box<SiblingIn>>,
}

/// Reads a line, without the newline at its end.
pub fn read(line: &[u8]) -> Result<Line, String> {
    if is_blank_or_comment(line) {
        return Ok(Line::Blank);
    }
    let Kind { schema, kind } = serde_json::from_slice(line).map_err(describe_json_error)?;
    if let Some(newer) = schema.filter(|schema| *schema > SCHEMA) {
        return Err(format!("unsupported schema {newer}; this version supports {SCHEMA}"));
    }
    match kind.as_deref() {
        Some(HEADER) => serde_json::from_slice(line).map(Line::Header).map_err(describe_json_error),
        Some(END) => serde_json::from_slice(line).map(Line::End).map_err(describe_json_error),
        Some(RECORD) | None => serde_json::from_slice::<RecordIn>(line)
            .map_err(|error| wrong_type(line).unwrap_or_else(|| describe_json_error(error)))?
            .into_record()
            .map(Line::Record),
        Some(other) => Err(format!("cannot import a line of kind `{other}`")),
    }
}

/// Whether a line between JSON records is empty, a comment or a Markdown code fence.
pub fn is_blank_or_comment(line: &[u8]) -> bool {
    match line.trim_ascii() {
        [] | [b'#', ..] | [b'/', b'/', ..] => true,
        [b'`', b'`', b'`', language @ ..] => !language.contains(&b'{'),
        _ => false,
    }
}

/// Names the field that holds something other than bytes, which the parser's own error does not.
fn wrong_type(line: &[u8]) -> Option<String> {
    use serde_json::Value as Json;
    let record: Json = serde_json::from_slice(line).ok()?;
    ["key", "value"].into_iter().find_map(|field| match record.get(field)? {
        Json::Null if field == "key" => {
            Some("the key is null: check the name and type of its source field".to_owned())
        }
        Json::Number(_) | Json::Bool(_) | Json::Array(_) => {
            Some(format!("the {field} is not a string: convert it, for example with jq's `tostring`"))
        }
        _ => None,
    })
}

/// Builds a record from the cells of a table row. `expires_ms` is a Unix timestamp.
pub fn plain(
    bucket: Option<&str>,
    key: &str,
    value: String,
    expires_ms: Option<&str>,
) -> Result<Record, String> {
    let bucket = bucket.map(|name| name.trim().parse().map_err(|error: NotAName| error.to_string()));
    let bucket = bucket.transpose()?;
    let expires_ms = expires_ms.map(parse_millis).transpose()?;
    expires_ms.map_or(Ok(()), check_is_millis)?;
    let key = Key::new(key.to_owned()).map_err(|error| error.to_string())?;
    let sibling = ImportSibling {
        value: Some(value.into()),
        collection: None,
        expires_ms,
        written_ms: None,
        conditions: None,
        ancestor: None,
    };
    Ok(Record { bucket, key, siblings: vec![sibling], replaced_by: None })
}

/// Formats a parse error without its line number, which is always 1. Syntax errors start with "invalid JSON".
#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
fn describe_json_error(error: serde_json::Error) -> String {
    let message = error.to_string().replace(" at line 1 column ", " at column ");
    if error.is_data() { message } else { format!("invalid JSON: {message}") }
}

impl RecordIn {
    fn into_record(self) -> Result<Record, String> {
        // Exported records have a `kind`, and their expiry is taken as it is.
        if let (Some(expiry), None) = (self.expires_ms, &self.kind) {
            check_is_millis(expiry)?;
        }
        let Self { data_type, value, members, fields, expires_ms, .. } = self;
        let has_own = data_type.is_some() || value.is_some() || members.is_some() || fields.is_some();
        let own = SiblingIn { data_type, value, members, fields, expires_ms, ..SiblingIn::default() };
        let mut siblings = match (has_own.then_some(own), self.siblings) {
            (Some(own), None) => vec![own],
            (None, Some(siblings)) if self.expires_ms.is_none() => siblings,
            (None, Some(_)) => return Err("with `siblings`, set expires_ms on each sibling".to_owned()),
            (Some(_), Some(_)) => return Err("a record must have `value` or `siblings`, not both".to_owned()),
            (None, None) => return Err("missing field `value` or `siblings`".to_owned()),
        };
        if siblings.is_empty() {
            return Err("`siblings` is empty".to_owned());
        }
        let key = Key::new(Bytes::from(self.key.into_bytes()?)).map_err(|error| error.to_string())?;
        let recorded = ancestors::take(&mut siblings);
        let mut siblings: Vec<_> = siblings.into_iter().map(SiblingIn::validate).collect::<Result<_, _>>()?;
        ancestors::assign(recorded, &mut siblings)?;
        if siblings.len() > 1 && siblings.iter().any(|sibling| sibling.collection.is_some()) {
            return Err("a set or a map cannot have siblings".to_owned());
        }
        let replaced_by = self.replaced_by.map(|result| result.validate().map(Box::new)).transpose()?;
        Ok(Record { bucket: self.bucket, key, siblings, replaced_by })
    }
}

/// Accepts a decimal point and an exponent, unless a spreadsheet has dropped digits, as in `1.798E+12`.
fn parse_millis(text: &str) -> Result<u64, String> {
    let exact = || {
        let (number, exponent) = text.trim().split_once(['e', 'E']).unwrap_or((text.trim(), "0"));
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let (shifted, rest) = fraction.split_at_checked(exponent.parse().ok()?)?;
        format!("{whole}{shifted}").parse().ok().filter(|_| rest.bytes().all(|digit| digit == b'0'))
    };
    exact().ok_or_else(|| {
        format!("expires_ms is `{text}`: expected a Unix timestamp in milliseconds, with all its digits")
    })
}

fn deserialize_millis<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<u64>, D::Error> {
    let text = match serde_json::Value::deserialize(deserializer)? {
        serde_json::Value::Null => return Ok(None),
        serde_json::Value::String(text) => text,
        other => other.to_string(),
    };
    parse_millis(&text).map(Some).map_err(serde::de::Error::custom)
}

/// Rejects a timestamp that is plausible only in another unit. The key would expire immediately or never.
fn check_is_millis(expiry: u64) -> Result<(), String> {
    let unit = match expiry {
        1_000_000_000..100_000_000_000 => "seconds",
        1_000_000_000_000_000..10_000_000_000_000_000 => "microseconds",
        1_000_000_000_000_000_000..10_000_000_000_000_000_000 => "nanoseconds",
        _ => return Ok(()),
    };
    Err(format!("expires_ms is {expiry}, which looks like {unit}: expected a Unix timestamp in milliseconds"))
}

#[cfg(test)]
mod tests {
    use dynamo_types::key::Value;
    use dynamo_types::map::ConflictPolicy;
    use dynamo_types::wire::client::ClockEntry;
    use dynamo_types::wire::conflict::Circumstances;
    use dynamo_types::wire::types::Collection;

    use super::*;
    use crate::schema::sample;

    fn sibling(value: Option<&'static [u8]>, expires_ms: Option<u64>) -> Sibling {
        Sibling {
            value: value.map(Value::from),
            dot: ClockEntry { actor: 1, node: Some(dynamo_types::id::NodeId(1)), counter: 1, wall_ms: 5 },
            wall_ms: 5,
            expires_ms,
            policy: ConflictPolicy::Siblings,
            circumstances: Circumstances::default(),
        }
    }

    #[test]
    fn records_round_trip() {
        let every_byte: Vec<u8> = (0..=255).collect();
        let siblings = [
            sibling(Some(b"milk"), None),
            sibling(Some(b"\xff\0"), Some(7)),
            sibling(None, None),
            sibling(Some(b""), None),
        ];
        let out = RecordOut {
            bucket: "carts".parse().unwrap(),
            key: every_byte.as_slice().into(),
            siblings: siblings.iter().map(|sibling| SiblingOut::new(sibling, &sample::map())).collect(),
        };
        let line = record(&out);
        assert!(line.ends_with(b"\n") && !line[..line.len() - 1].contains(&b'\n'));
        let Ok(Line::Record(read)) = read(&line) else { panic!("{line:?}") };
        assert_eq!(read.bucket, Some("carts".parse().unwrap()));
        assert_eq!(read.key.as_bytes(), every_byte);
        assert_eq!(read.siblings.len(), 4);
        for (wanted, sibling) in read.siblings.iter().zip(&siblings) {
            assert!(wanted.is(sibling), "{wanted:?}");
        }
        assert_eq!(read.siblings[1].expires_ms, Some(7));
    }

    #[test]
    fn collections_round_trip_and_corrupt_ones_never_panic() {
        for seed in 0..300_u32 {
            let random = *blake3::hash(&seed.to_le_bytes()).as_bytes();
            let piece = |at: usize| Value::from(random[at..at + usize::from(random[at] % 4)].to_vec());
            let places = 0..=usize::from(random[31] % 20);
            let collection = match seed % 2 {
                0 => Collection::Set(places.map(piece).collect()),
                _ => Collection::Map(places.map(|at| (piece(at), piece(at + 5))).collect()),
            };
            let mut found = Sibling { value: Some(collection.encode()), ..sibling(None, Some(7)) };
            found.dot.actor = collection.data_type().actor();
            let siblings = vec![SiblingOut::new(&found, &sample::map())];
            let mut line =
                record(&RecordOut { bucket: "b".parse().unwrap(), key: b"k"[..].into(), siblings });
            let Ok(Line::Record(parsed)) = read(&line) else { panic!("seed {seed}") };
            let wanted = &parsed.siblings[0];
            assert_eq!((&wanted.value, &wanted.collection), (&None, &Some(collection)), "seed {seed}");
            assert!(wanted.is(&found), "seed {seed}");
            let at = usize::from(random[30]) % line.len();
            line[at] = random[29];
            let _ = read(&line);
        }
    }

    #[test]
    fn lines_may_be_written_by_hand() {
        let Ok(Line::Record(record)) = read(br#"{"key":"cart:42","value":"milk"}"#) else {
            panic!("no record")
        };
        assert_eq!((record.bucket, record.key), (None, Key::new("cart:42").unwrap()));
        assert_eq!(
            record.siblings,
            [ImportSibling {
                value: Some("milk".into()),
                collection: None,
                expires_ms: None,
                written_ms: None,
                conditions: None,
                ancestor: None
            }]
        );
        assert_eq!(read(b" \t\r"), Ok(Line::Blank));
    }

    #[test]
    fn header_and_trailer_round_trip() {
        let head = Header {
            export: "07".into(),
            cluster: "dev".into(),
            buckets: vec!["default".parse().unwrap()],
            prefix: b"cart:"[..].into(),
            partitions: Some(vec![1]),
            began: "2023-11-14T22:13:20Z".into(),
            bucket_ids: vec!["00000000000000b1".into()],
            purge_epochs: vec![0, 2],
        };
        assert_eq!(read(&header(&head)), Ok(Line::Header(head)));
        let last = End { records: 2, partitions_missing: 0, keys_missing: 1 };
        assert_eq!(read(&end(&last)), Ok(Line::End(last)));
        assert!(!last.is_whole());
    }

    #[test]
    fn invalid_lines_get_specific_errors() {
        for (line, expected) in [
            ("milk", "invalid JSON: expected value at column 1"),
            ("{\"key\":\"a\"", "invalid JSON: EOF while parsing"),
            ("7", "invalid type: integer `7`, expected an object with a key and its value at column 1"),
            (r#"{"key":"a"}"#, "missing field `value` or `siblings`"),
            (r#"{"key":null,"value":"a"}"#, "the key is null"),
            (r#"{"key":7,"value":"a"}"#, "the key is not a string"),
            (r#"{"key":"a","value":[1]}"#, "the value is not a string"),
            (r#"{"value":"a"}"#, "missing field `key`"),
            (r#"{"key":"","value":"a"}"#, "a key must be 1 to 4096 bytes"),
            (r#"{"key":"a","vlaue":"a"}"#, "unknown field `vlaue`"),
            (r#"{"key":"a","value":{"hex":"00"}}"#, "expected \"text\", {"),
            (r#"{"key":"a","value":{"base64":"?"}}"#, "invalid base64"),
            (r#"{"key":"a","siblings":[]}"#, "`siblings` is empty"),
            (r#"{"key":"a","siblings":[{}]}"#, "a sibling is missing its `value`"),
            (r#"{"key":"a","siblings":[{"value":"b","deleted":true}]}"#, "not both"),
            (r#"{"key":"a","value":"b","siblings":[]}"#, "not both"),
            (r#"{"key":"a","bucket":"a b","value":"b"}"#, "`a b` is not a valid name"),
            (r#"{"key":"a","members":[]}"#, "the set is empty"),
            (r#"{"key":"a","members":["b"],"value":"c"}"#, "cannot have `value`"),
            (r#"{"key":"a","members":["b"],"fields":{"c":"d"}}"#, "a set has only `members`"),
            (r#"{"key":"a","type":"map","members":["b"]}"#, "a map only `fields`"),
            (r#"{"key":"a","type":"list","members":["b"]}"#, "unknown type `list`"),
            (r#"{"key":"a","fields":{"b":"1","b":"2"}}"#, "the field `b` twice"),
            (r#"{"key":"a","fields":{"b":1}}"#, "expected \"text\", {"),
            (r#"{"key":"a","siblings":[{"members":["b"]},{"value":"c"}]}"#, "cannot have siblings"),
            (r#"{"kind":"sibling","value":"b"}"#, "cannot import a line of kind `sibling`"),
            (r#"{"schema":2,"kind":"record","key":"a","later":1}"#, "schema 2; this version supports 1"),
        ] {
            let error = read(line.as_bytes()).unwrap_err();
            assert!(error.contains(expected), "{line}: {error}");
        }
    }

    #[test]
    fn expiry_in_the_wrong_unit_is_rejected() {
        let read =
            |expiry: &str| read(format!(r#"{{"key":"k","value":"v","expires_ms":{expiry}}}"#).as_bytes());
        for (expiry, unit) in [
            ("1798000000", "seconds"),
            ("1798000000000000", "microseconds"),
            ("1798000000000000000", "nanoseconds"),
        ] {
            let error = read(expiry).unwrap_err();
            assert!(error.contains(&format!("looks like {unit}")) && error.contains(expiry), "{error}");
        }
        assert!(read("1798000000000").is_ok() && read("7").is_ok());
        let exported = br#"{"schema":1,"kind":"record","key":"k","value":"v","expires_ms":1798000000000000}"#;
        assert!(super::read(exported).is_ok(), "it lives that long");
    }

    #[test]
    fn an_expiry_may_have_any_exact_notation() {
        for seed in 0..500_u64 {
            let expiry = 1_000_000_000_000 + seed.pow(4) * 131;
            let digits = expiry.to_string();
            let scientific = format!("{}.{}E+12", &digits[..1], &digits[1..]);
            for text in [format!("{expiry}.00"), scientific.clone(), format!("\"{expiry}\"")] {
                let line = format!(r#"{{"key":"k","value":"v","expires_ms":{text}}}"#);
                let Ok(Line::Record(record)) = read(line.as_bytes()) else { panic!("{line}") };
                assert_eq!(record.siblings[0].expires_ms, Some(expiry));
            }
            assert_eq!(parse_millis(&scientific), Ok(expiry));
            assert!(parse_millis(&format!("{expiry}.5")).is_err());
        }
    }

    /// Truncates and corrupts a line at every offset. Parsing must never panic.
    #[test]
    fn corrupt_lines_never_panic() {
        let line = br#"{"schema":1,"kind":"record","bucket":"default","key":{"utf8":"k"},"siblings":[{"value":{"base64":"AAE="}}]}"#;
        assert!(matches!(read(line), Ok(Line::Record(_))));
        for at in 0..line.len() {
            assert!(at == 0 || read(&line[..at]).is_err(), "cut off at {at}");
            for with in [0, b' ', b'"', b'\\', b'9', b'}', 0x80, 0xff] {
                let mut changed = line.to_vec();
                changed[at] = with;
                let _ = read(&changed);
            }
        }
    }
}
