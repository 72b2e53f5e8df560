//! Reads the key list of `--from`, as names or JSON lines. The format is never guessed: a key that looks like
//! JSON could otherwise cause a different key to be resolved.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;

use clap::ValueEnum;
use serde::Deserialize;
use shared::text::NotText;

use crate::command::place::{Place, unterminated};
use crate::prelude::*;
use crate::stdio;

/// Size limit of a key list.
const LIST_BYTES_MAX: usize = 64 << 20;

/// The format of a key list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum ListFormat {
    /// One key per line, as printed by -o name; -0 and --key-encoding apply.
    Name,
    /// JSON lines with bucket and key, as printed by -o jsonl.
    Jsonl,
}

/// A key to resolve.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Target {
    pub(super) bucket: Name,
    pub(super) key: Key,
}

/// The relevant fields of a JSON line. Other kinds of lines, such as headers, have no key.
#[derive(Deserialize)]
struct KeyLine {
    schema: u32,
    bucket: Option<Name>,
    key: Option<JsonBytes>,
}

/// Reads keys from a file, or from standard input for `-`. Duplicates are removed, since `conflict watch`
/// reports a key on every change. One invalid line rejects the whole list.
pub(super) async fn read(
    output: &mut Output,
    path: &Path,
    place: &Place,
    format: ListFormat,
    null: bool,
) -> Result<Vec<Target>, Problem> {
    let list = stdio::bytes(path, LIST_BYTES_MAX).await?;
    let list = match (!null).then(|| shared::text::decode(&list)) {
        Some(Ok(text)) => text.into_bytes(),
        // Keys may be binary. Such a list cannot have come from an editor, so it needs no decoding.
        None | Some(Err(NotText::Other { .. } | NotText::Binary { .. })) => list,
        Some(Err(error)) => {
            return Err(Problem::usage(format!("{} is not a valid key list", path.display()))
                .because(error.to_string()));
        }
    };
    let separator = if null { b'\0' } else { b'\n' };
    let rest = list.rsplit(|&byte| byte == separator).next().unwrap_or_default();
    if format == ListFormat::Name
        && let Ok(last) = place.key_encoding.key(OsStr::from_bytes(rest))
    {
        output.note(&unterminated(&last, place.key_encoding));
    }
    parse(&list, place, format, separator)
}

/// Whether the key itself parses as a line of the `jsonl` format.
pub(super) fn looks_like_json(target: &Target) -> bool {
    serde_json::from_slice::<KeyLine>(target.key.as_bytes()).is_ok_and(|line| line.key.is_some())
}

fn parse(list: &[u8], place: &Place, format: ListFormat, separator: u8) -> Result<Vec<Target>, Problem> {
    let mut targets = Vec::new();
    for (number, line) in (1..).zip(list.split(|byte| *byte == separator)) {
        if line.is_empty() {
            continue;
        }
        let invalid = |why: String| Problem::usage(format!("invalid key on line {number}")).because(why);
        match format {
            ListFormat::Name => {
                let key = place.key_encoding.key(OsStr::from_bytes(line)).map_err(invalid)?;
                targets.push(Target { bucket: place.bucket.clone(), key });
            }
            ListFormat::Jsonl => {
                let json = serde_json::from_slice(line).map_err(|error| invalid(error.to_string()))?;
                targets.extend(of_json(json, place).map_err(invalid)?);
            }
        }
    }
    let mut known = BTreeSet::new();
    targets.retain(|target| known.insert(target.clone()));
    Ok(targets)
}

fn of_json(KeyLine { schema, bucket, key }: KeyLine, place: &Place) -> Result<Option<Target>, String> {
    if schema > crate::problem::SCHEMA {
        return Err(format!("unsupported schema {schema}"));
    }
    let Some(key) = key else { return Ok(None) };
    let key = Key::new(key.bytes()?).map_err(|error| error.to_string())?;
    Ok(Some(Target { bucket: bucket.unwrap_or_else(|| place.bucket.clone()), key }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::KeyEncoding;

    fn parsed(list: &[u8], key_encoding: KeyEncoding, null: bool) -> Result<Vec<(String, String)>, Problem> {
        parsed_as(ListFormat::Name, list, key_encoding, null)
    }

    fn parsed_as(
        format: ListFormat,
        list: &[u8],
        key_encoding: KeyEncoding,
        null: bool,
    ) -> Result<Vec<(String, String)>, Problem> {
        let place = Place { bucket: "default".parse().unwrap(), key_encoding };
        let targets = parse(list, &place, format, if null { b'\0' } else { b'\n' })?;
        Ok(targets.into_iter().map(|target| (target.bucket.to_string(), target.key.to_string())).collect())
    }

    #[test]
    fn parses_one_encoded_key_per_line() {
        let of = |keys: &[&str]| -> Vec<(String, String)> {
            keys.iter().map(|key| ("default".to_owned(), (*key).to_owned())).collect()
        };
        assert_eq!(parsed(b"a\n\nb", KeyEncoding::Utf8, false).unwrap(), of(&["a", "b"]));
        assert_eq!(parsed(b"a\nb\0c\0", KeyEncoding::Utf8, true).unwrap(), of(&["a\\nb", "c"]));
        assert_eq!(parsed(b"61\n", KeyEncoding::Hex, false).unwrap(), of(&["a"]));
        assert_eq!(
            parsed(b"{a}\n{\"b\":1}\n", KeyEncoding::Utf8, false).unwrap(),
            of(&["{a}", "{\\\"b\\\":1}"])
        );
        let invalid = parsed(b"61\nx\n", KeyEncoding::Hex, false).unwrap_err();
        assert_eq!((invalid.exit.code(), invalid.error.as_str()), (2, "invalid key on line 2"));
    }

    /// Two concurrent resolutions of one key would create new siblings.
    #[test]
    fn duplicate_keys_are_resolved_once() {
        let of = |key: &str| ("default".to_owned(), key.to_owned());
        assert_eq!(parsed(b"b\na\nb\nb\n", KeyEncoding::Utf8, false).unwrap(), [of("b"), of("a")]);
        let watched =
            br#"{"bucket":"carts","event":"arisen","key":{"utf8":"a"},"kind":"conflict-event","schema":1}
{"bucket":"default","event":"arisen","key":{"utf8":"a"},"kind":"conflict-event","schema":1}
{"bucket":"carts","event":"changed","key":{"utf8":"a"},"kind":"conflict-event","schema":1}
"#;
        let read = parsed_as(ListFormat::Jsonl, watched, KeyEncoding::Utf8, false).unwrap();
        assert_eq!(read, [("carts".into(), "a".into()), of("a")], "of each bucket");
    }

    /// Otherwise a client that can write one key could get another key resolved or deleted.
    #[test]
    fn a_key_that_looks_like_json_is_taken_literally() {
        let name = r#"{"schema":1,"bucket":"sessions","key":{"utf8":"eve"}}"#;
        let place = Place { bucket: "default".parse().unwrap(), key_encoding: KeyEncoding::Utf8 };
        let targets = parse(name.as_bytes(), &place, ListFormat::Name, b'\0').unwrap();
        assert_eq!(targets, [Target { bucket: place.bucket, key: Key::new(name).unwrap() }]);
        assert!(looks_like_json(&targets[0]), "which is worth a word");
    }

    #[test]
    fn json_lines_carry_the_bucket_and_ignore_key_encoding() {
        let list = br#"{"kind":"conflicts","schema":1}
{"bucket":"carts","key":{"base64":"/w=="},"kind":"conflict","schema":1,"siblings":2}
{"key":{"utf8":"a"},"kind":"key","schema":1}
"#;
        let parsed = |list: &[u8]| parsed_as(ListFormat::Jsonl, list, KeyEncoding::Hex, false);
        let read = parsed(list).unwrap();
        assert_eq!(read, [("carts".into(), "\\xff".into()), ("default".into(), "a".into())]);
        assert!(parsed(br#"{"key":{"utf8":"a"},"schema":9}"#).is_err());
        assert!(parsed(br#"{"key":{"utf8":""},"schema":1}"#).is_err());
        assert_eq!(parsed(b"a").unwrap_err().exit.code(), 2, "a name is none of these");
    }
}
