//! Extracts keys from JSON without building a tree, which would take many times the size of the input.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};

use super::{List, Listed, Parser, Source, check_length, json_key};
use crate::dump::sibling::InputBytes;
use crate::prelude::*;
use crate::problem::SCHEMA;

/// The kinds of lines that have no key: summaries, and scans in the slow log.
const SUMMARIES: [&str; 3] = ["conflicts", "largest-keys", "slowlog"];
const SLOW_REQUEST: &str = "slow-request";

const EXPECTED: &str = r#"a `key` that is a string, {"utf8": ...} or {"base64": ...}"#;

pub(super) fn parse(parser: &Parser, input: &[u8]) -> Result<List, String> {
    let mut collector = Collector { parser, keys: Vec::new(), has_plain_strings: false };
    let mut json = serde_json::Deserializer::from_slice(input);
    // `end` would find the last value too, but each of its errors rescans the input for a line number.
    for _ in serde_json::Deserializer::from_slice(input).into_iter::<IgnoredAny>() {
        (&mut collector).deserialize(&mut json).map_err(|error| format!("invalid JSON: {error}"))??;
    }
    json.end().map_err(|error| format!("invalid JSON: {error}"))?;
    // Applications use arrays and objects as keys, but do not spell strings as this tool does.
    let first_line = input.trim_ascii_start().split(|&byte| byte == b'\n').next().unwrap_or_default();
    let is_ambiguous = collector.has_plain_strings
        && parser.key(first_line).is_ok()
        && serde_json::from_slice::<IgnoredAny>(first_line).is_ok();
    Ok(List { keys: collector.keys, unterminated: None, is_ambiguous })
}

struct Collector<'a> {
    parser: &'a Parser,
    keys: Vec<Listed>,
    has_plain_strings: bool,
}

/// An error if a value was neither a key nor a list of keys. This does not abort parsing, since `items`
/// beside a `key` are ignored.
type Collected = Result<(), String>;

impl Collector<'_> {
    fn push(&mut self, key: &InputBytes, key_bytes: Option<usize>) -> Collected {
        let key = match key {
            InputBytes::Plain(text) => {
                self.has_plain_strings = true;
                self.parser.key(text.as_bytes())?
            }
            InputBytes::Bytes(bytes) => json_key(bytes)?,
        };
        check_length(&key, key_bytes)?;
        self.keys.push(Listed { key, source: None });
        Ok(())
    }

    /// Gives a bucket to the keys from this index on, unless they name their own.
    fn set_bucket(&mut self, first: usize, bucket: Option<&[u8]>, is_listing: bool) -> Collected {
        let Some(bucket) = bucket else { return Ok(()) };
        let (earlier, keys) = self.keys.split_at_mut(first);
        let source = Source::parse(bucket, is_listing, earlier.last())?;
        for listed in keys {
            listed.source.get_or_insert_with(|| source.clone());
        }
        Ok(())
    }
}

impl<'de> DeserializeSeed<'de> for &mut Collector<'_> {
    type Value = Collected;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Collected, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for &mut Collector<'_> {
    type Value = Collected;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(EXPECTED)
    }

    fn visit_str<E>(self, text: &str) -> Result<Collected, E> {
        let number = self.keys.len() + 1;
        Ok(self
            .push(&InputBytes::Plain(text.to_owned()), None)
            .map_err(|error| format!("key {number}: {error}")))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Collected, A::Error> {
        let mut all = Ok(());
        while let Some(item) = items.next_element_seed(&mut *self)? {
            all = all.and(item);
        }
        Ok(all)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<Collected, A::Error> {
        let before = self.keys.len();
        let mut key = None;
        let mut bare = None;
        let mut items = None;
        let mut bucket = None;
        let mut key_bytes = None;
        let mut kind = serde_json::Value::Null;
        let mut schema = None;
        let mut fields = 0_u64;
        while let Some(field) = object.next_key::<String>()? {
            fields += 1;
            match field.as_str() {
                "key" => key = Some(object.next_value::<Option<InputBytes>>()?),
                "utf8" => bare = Some(JsonBytes::Utf8(object.next_value()?)),
                "base64" => bare = Some(JsonBytes::Base64(object.next_value()?)),
                "items" => items = Some(object.next_value_seed(&mut *self)?),
                "bucket" => bucket = Some(object.next_value::<Option<String>>()?.unwrap_or_default()),
                "key_bytes" => key_bytes = object.next_value()?,
                "schema" => schema = object.next_value::<serde_json::Value>()?.as_u64(),
                "kind" => kind = object.next_value()?,
                _ => _ = object.next_value::<IgnoredAny>()?,
            }
        }
        let is_scan = key == Some(None) && (key_bytes.is_some() || kind == SLOW_REQUEST);
        let bucket = bucket.as_deref().map(str::as_bytes);
        let only_field = if fields == 1 { bare.map(InputBytes::Bytes) } else { None };
        let collected = match (key.flatten().or(only_field), items) {
            _ if schema > Some(SCHEMA.into()) => Err("its schema is of a newer release".to_owned()),
            (Some(key), _) => {
                self.keys.truncate(before);
                self.push(&key, key_bytes).and_then(|()| self.set_bucket(before, bucket, kind == "key"))
            }
            (None, Some(Err(error))) => return Ok(Err(error)),
            (None, Some(Ok(()))) => {
                self.set_bucket(before, bucket.filter(|name| !name.is_empty()), kind == "keys")
            }
            (None, None) if is_scan || SUMMARIES.iter().any(|&summary| kind == summary) => Ok(()),
            (None, None) if self.parser.skips_summaries && schema.is_some() => Ok(()),
            (None, None) => Err(format!("expected {EXPECTED}")),
        };
        Ok(collected.map_err(|error| format!("key {}: {error}", before + 1)))
    }
}
