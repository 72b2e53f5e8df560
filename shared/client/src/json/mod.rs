//! A JSON tree that keeps the spelling of numbers and strings, the order of fields, and duplicate fields.
//!
//! `serde_json::Value` would change all of these, and a stored value belongs to its application.

pub mod items;
pub mod number;
#[cfg(test)]
mod tests;
pub(crate) mod tokens;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt;

use serde::de::Error;
use serde_json::value::RawValue;

use self::tokens::Tokens;

/// Some programs start a text with it.
pub const BYTE_ORDER_MARK: &str = "\u{feff}";

/// Bounds the recursion over a tree.
const DEPTH_MAX: usize = 128;

/// A JSON value. `Display` writes it without whitespace.
#[derive(Debug, Clone)]
pub enum Json<'a> {
    /// A number, a quoted string, a boolean or null, as it was written.
    Scalar(&'a str),
    /// Its elements.
    Array(Vec<Json<'a>>),
    /// Its fields, in order.
    Object(Vec<Field<'a>>),
}

/// A field of an object.
#[derive(Debug, Clone)]
pub struct Field<'a> {
    /// The name as it was written, with its quotes.
    quoted: &'a str,
    /// Its value.
    pub value: Json<'a>,
}

impl<'a> Field<'a> {
    /// The name, for messages and paths.
    pub fn name(&self) -> String {
        serde_json::from_str(self.quoted).unwrap_or_else(|_| self.quoted.to_owned())
    }

    /// Equal for names that differ only in their escapes.
    pub fn identity(&self) -> Cow<'a, str> {
        minimally_escaped(self.quoted)
    }
}

impl<'a> Json<'a> {
    /// Parses a value, after any byte order mark.
    pub fn parse(bytes: &'a [u8]) -> serde_json::Result<Self> {
        validated(bytes).map(Self::of_valid)
    }

    /// The text must have been [`validated`].
    pub(crate) fn of_valid(text: &'a str) -> Self {
        let mut tokens = Tokens::new(text);
        Self::read(tokens.next().unwrap_or_default(), &mut tokens)
    }

    fn read(first: &'a str, rest: &mut Tokens<'a>) -> Self {
        let next_member = |rest: &mut Tokens<'a>| {
            rest.find(|token| *token != ",").filter(|token| !matches!(*token, "]" | "}"))
        };
        match first {
            "[" => {
                let mut elements = Vec::new();
                while let Some(token) = next_member(rest) {
                    elements.push(Self::read(token, rest));
                }
                Self::Array(elements)
            }
            "{" => {
                let mut fields = Vec::new();
                while let Some(quoted) = next_member(rest) {
                    let after_colon = rest.nth(1).unwrap_or_default();
                    fields.push(Field { quoted, value: Self::read(after_colon, rest) });
                }
                Self::Object(fields)
            }
            scalar => Self::Scalar(scalar),
        }
    }

    /// Equal for values that differ only in notation, as when Python writes `1.0` and `"\u00e9"` for JavaScript's `1` and `"é"`.
    pub fn identity(&self) -> String {
        let mut text = String::new();
        self.write_identity(&mut text);
        text
    }

    fn write_identity(&self, text: &mut String) {
        match self {
            Self::Scalar(scalar) => {
                text.push_str(
                    &number::identity(scalar).map_or_else(|| minimally_escaped(scalar), Cow::Owned),
                );
            }
            Self::Array(elements) => {
                text.push('[');
                for (index, element) in elements.iter().enumerate() {
                    text.push_str(comma(index));
                    element.write_identity(text);
                }
                text.push(']');
            }
            Self::Object(fields) => {
                text.push('{');
                for (index, field) in sorted(fields).enumerate() {
                    text.extend([comma(index), &field.identity(), ":"]);
                    field.value.write_identity(text);
                }
                text.push('}');
            }
        }
    }

    /// Indented text for people. Fields are sorted and escapes decoded, so that the values of different writers line up.
    pub fn pretty(&self) -> String {
        let mut text = String::new();
        self.write_pretty("\n", &mut text);
        text
    }

    fn write_pretty(&self, new_line: &str, text: &mut String) {
        let (open, members, close): (_, Vec<_>, _) = match self {
            Self::Scalar(scalar) => return text.push_str(&minimally_escaped(scalar)),
            Self::Array(elements) => ('[', elements.iter().map(|element| (None, element)).collect(), ']'),
            Self::Object(fields) => {
                ('{', sorted(fields).map(|field| (Some(field.identity()), &field.value)).collect(), '}')
            }
        };
        let deeper = format!("{new_line}  ");
        text.push(open);
        for (index, (name, value)) in members.iter().enumerate() {
            text.extend([comma(index), &deeper]);
            if let Some(name) = name {
                text.extend([name, ": "]);
            }
            value.write_pretty(&deeper, text);
        }
        if !members.is_empty() {
            text.push_str(new_line);
        }
        text.push(close);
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

    /// All scalars within it.
    pub fn scalars(&self) -> impl Iterator<Item = &'a str> {
        self.descendants().filter_map(|json| if let Self::Scalar(text) = json { Some(*text) } else { None })
    }

    /// Whether parsers agree on its fields and strings. They drop duplicate fields, and replace unpaired surrogates.
    pub fn is_interoperable(&self) -> bool {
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
    pub fn to_output(&self) -> serde_json::Value {
        let text = self.to_string();
        let is_exact = |value: &serde_json::Value| {
            Json::parse(value.to_string().as_bytes())
                .is_ok_and(|converted| converted.identity() == self.identity())
        };
        serde_json::from_str(&text).ok().filter(is_exact).unwrap_or_else(|| text.into())
    }
}

/// The text of a valid value, without the byte order mark and whitespace around it.
pub(crate) fn validated(bytes: &[u8]) -> serde_json::Result<&str> {
    let bytes = bytes.strip_prefix(BYTE_ORDER_MARK.as_bytes()).unwrap_or(bytes);
    let text = serde_json::from_slice::<&RawValue>(bytes)?.get();
    let mut tokens = Tokens::new(text);
    while tokens.next().is_some() {
        if tokens.depth() > DEPTH_MAX {
            return Err(Error::custom(format!("more than {DEPTH_MAX} levels of nesting")));
        }
    }
    Ok(text)
}

/// What precedes the member with this index.
fn comma(index: usize) -> &'static str {
    if index == 0 { "" } else { "," }
}

/// The first name that occurs twice.
pub fn duplicate(fields: &[Field<'_>]) -> Option<String> {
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
pub(crate) fn minimally_escaped(scalar: &str) -> Cow<'_, str> {
    let decoded = scalar.contains('\\').then(|| serde_json::from_str::<serde_json::Value>(scalar));
    decoded.and_then(Result::ok).map_or(scalar.into(), |string| string.to_string().into())
}

impl fmt::Display for Json<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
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
