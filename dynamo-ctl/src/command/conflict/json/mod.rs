//! A JSON tree that keeps the spelling of numbers and strings, the order of fields, and duplicate fields.
//!
//! `serde_json::Value` would change all of these, and a stored value belongs to its application.

pub(super) mod items;
pub(super) mod number;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt;

use serde::de::{Deserializer, Error, MapAccess, Visitor};
use serde_json::value::RawValue;

pub(super) const BYTE_ORDER_MARK: &str = "\u{feff}";

/// Bounds the recursion over a tree.
const DEPTH_MAX: usize = 128;

/// A JSON value. `Display` writes it without whitespace.
#[derive(Debug, Clone)]
pub(super) enum Json<'a> {
    /// A number, a quoted string, a boolean or null, as it was written.
    Scalar(&'a str),
    Array(Vec<Json<'a>>),
    Object(Vec<Field<'a>>),
}

#[derive(Debug, Clone)]
pub(super) struct Field<'a> {
    /// The name as it was written, with its quotes.
    quoted: &'a str,
    pub(super) value: Json<'a>,
}

impl<'a> Field<'a> {
    /// The name, for messages and paths.
    pub(super) fn name(&self) -> String {
        serde_json::from_str(self.quoted).unwrap_or_else(|_| self.quoted.to_owned())
    }

    /// Equal for names that differ only in their escapes.
    pub(super) fn identity(&self) -> Cow<'a, str> {
        minimally_escaped(self.quoted)
    }
}

impl<'a> Json<'a> {
    /// Parses a value, after any byte order mark.
    pub(super) fn parse(bytes: &'a [u8]) -> serde_json::Result<Self> {
        let bytes = bytes.strip_prefix(BYTE_ORDER_MARK.as_bytes()).unwrap_or(bytes);
        Self::of(serde_json::from_slice(bytes)?, 0)
    }

    fn of(raw: &'a RawValue, depth: usize) -> serde_json::Result<Self> {
        if depth > DEPTH_MAX {
            return Err(Error::custom(format!("more than {DEPTH_MAX} levels of nesting")));
        }
        let text = raw.get();
        let child = |raw| Self::of(raw, depth + 1);
        if text.starts_with('[') {
            let elements: Vec<&RawValue> = serde_json::from_str(text)?;
            elements.into_iter().map(child).collect::<Result<_, _>>().map(Self::Array)
        } else if text.starts_with('{') {
            let fields = serde_json::Deserializer::from_str(text).deserialize_map(RawFields)?.into_iter();
            let fields = fields.map(|(name, value)| Ok(Field { quoted: name.get(), value: child(value)? }));
            fields.collect::<Result<_, _>>().map(Self::Object)
        } else {
            Ok(Self::Scalar(text))
        }
    }

    /// Equal for values that differ only in notation, as when Python writes `1.0` and `"\u00e9"` for JavaScript's `1` and `"é"`.
    pub(super) fn identity(&self) -> String {
        match self {
            Self::Scalar(text) => {
                number::identity(text).unwrap_or_else(|| minimally_escaped(text).into_owned())
            }
            Self::Array(elements) => {
                format!("[{}]", elements.iter().map(Self::identity).collect::<Vec<_>>().join(","))
            }
            Self::Object(fields) => {
                let fields =
                    sorted(fields).map(|field| format!("{}:{}", field.identity(), field.value.identity()));
                format!("{{{}}}", fields.collect::<Vec<_>>().join(","))
            }
        }
    }

    /// Indented text for people. Fields are sorted and escapes decoded, so that the values of different writers line up.
    pub(super) fn pretty(&self) -> String {
        let (open, children, close): (_, Vec<String>, _) = match self {
            Self::Scalar(text) => return minimally_escaped(text).into_owned(),
            Self::Array(elements) => ('[', elements.iter().map(Self::pretty).collect(), ']'),
            Self::Object(fields) => {
                let line = |field: &Field<'_>| format!("{}: {}", field.identity(), field.value.pretty());
                ('{', sorted(fields).map(line).collect(), '}')
            }
        };
        if children.is_empty() {
            return format!("{open}{close}");
        }
        format!("{open}\n  {}\n{close}", children.join(",\n").replace('\n', "\n  "))
    }

    /// This value and all values within it.
    fn descendants(&self) -> impl Iterator<Item = &Self> {
        let mut pending = vec![self];
        std::iter::from_fn(move || {
            let next = pending.pop()?;
            match next {
                Self::Scalar(_) => {}
                Self::Array(elements) => pending.extend(elements),
                Self::Object(fields) => pending.extend(fields.iter().map(|field| &field.value)),
            }
            Some(next)
        })
    }

    pub(super) fn scalars(&self) -> impl Iterator<Item = &'a str> {
        self.descendants().filter_map(|json| if let Self::Scalar(text) = json { Some(*text) } else { None })
    }

    /// Whether parsers agree on its fields and strings. They drop duplicate fields, and replace unpaired surrogates.
    pub(super) fn is_interoperable(&self) -> bool {
        let is_unicode = |text: &str| !text.contains("\\u") || serde_json::from_str::<String>(text).is_ok();
        self.descendants().all(|json| match json {
            Self::Scalar(text) => is_unicode(text),
            Self::Array(_) => true,
            Self::Object(fields) => {
                duplicate(fields).is_none() && fields.iter().all(|field| is_unicode(field.quoted))
            }
        })
    }

    /// Converts it for machine output. If that would change it, the result is a string with its JSON text.
    pub(super) fn to_output(&self) -> serde_json::Value {
        let text = self.to_string();
        let is_exact = |value: &serde_json::Value| {
            Json::parse(value.to_string().as_bytes())
                .is_ok_and(|converted| converted.identity() == self.identity())
        };
        serde_json::from_str(&text).ok().filter(is_exact).unwrap_or_else(|| text.into())
    }
}

/// The first name that occurs twice.
pub(super) fn duplicate(fields: &[Field<'_>]) -> Option<String> {
    let mut seen = BTreeSet::new();
    fields.iter().find(|field| !seen.insert(field.identity())).map(Field::name)
}

/// Duplicates keep their order.
fn sorted<'a, 'b>(fields: &'b [Field<'a>]) -> impl Iterator<Item = &'b Field<'a>> {
    let mut fields = Vec::from_iter(fields);
    fields.sort_by_cached_key(|field| field.identity());
    fields.into_iter()
}

/// Rewrites a string with only the escapes that JSON requires.
fn minimally_escaped(scalar: &str) -> Cow<'_, str> {
    let decoded = scalar.contains('\\').then(|| serde_json::from_str::<serde_json::Value>(scalar));
    decoded.and_then(Result::ok).map_or(scalar.into(), |string| string.to_string().into())
}

impl fmt::Display for Json<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let comma = |index| if index == 0 { "" } else { "," };
        match self {
            Self::Scalar(text) => f.write_str(text),
            Self::Array(elements) => {
                f.write_str("[")?;
                for (index, element) in elements.iter().enumerate() {
                    write!(f, "{}{element}", comma(index))?;
                }
                f.write_str("]")
            }
            Self::Object(fields) => {
                f.write_str("{")?;
                for (index, Field { quoted, value }) in fields.iter().enumerate() {
                    write!(f, "{}{quoted}:{value}", comma(index))?;
                }
                f.write_str("}")
            }
        }
    }
}

/// Splits an object into its names and values, without decoding them.
struct RawFields;

impl<'de> Visitor<'de> for RawFields {
    type Value = Vec<(&'de RawValue, &'de RawValue)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<Self::Value, A::Error> {
        std::iter::from_fn(|| object.next_entry().transpose()).collect()
    }
}
