//! Merges siblings three ways, against the version that their writers had both seen.
//!
//! JSON is merged by path, other text by line, and binary values as a whole. A change by one side is taken, including a
//! removal. The merge never guesses: whatever the ancestor does not settle is *undecided*, for one of these [`Reason`]s, and
//! there is no value until the caller has decided it.
//!
//! ```
//! use dynamo_client::merge::{Merge, Undecided};
//! use dynamo_client::{Got, Value};
//!
//! fn merged(got: &Got) -> Result<Option<Value>, Undecided> {
//!     let mut merge = Merge::of(got);
//!     merge.prefer_newest(|path| path.matches("updated_at"));
//!     merge.value()
//! }
//! ```
//!
//! # Arrays
//!
//! Items are matched by the first of these that identifies every item of every version:
//!
//! 1. The fields that are passed to [`Merge::new`].
//! 2. The item itself, if all are strings.
//! 3. A field named `sku`, `product_id`, `item_id`, `id`, `_id`, `uuid` or `key`.
//! 4. The only string field that is unique.
//!
//! Any other array is one value. So is an array that several sides put in different orders.
//!
//! # Notation
//!
//! Numbers, strings, the order of fields and indentation keep their text. A difference in notation alone, such as `1.0` for
//! `1`, is not a change. The result does not depend on the order of the siblings.

mod document;
mod draft;
mod identifier;
mod layout;
mod lines;
mod order;
mod outline;
mod path;
mod row;
#[cfg(test)]
mod tests;
mod tree;
mod verdict;
mod versions;

use dynamo_types::key::Value;
use dynamo_types::wire::client::{Ancestor, Got, Sibling};

use self::document::{Document, Node};
pub use self::path::Path;
pub use self::row::{Base, Change, Reason, Row};
use self::versions::{Lineage, Part, Versions};
use crate::json;

/// The merge of a key's siblings. A sibling's index is its position in the list that was passed.
#[derive(Debug, Clone)]
pub struct Merge {
    format: Format,
    rows: Vec<Row>,
    document: Document,
    /// Orders the siblings by the time of their writes.
    ages: Vec<(u64, u64, u64)>,
}

/// How the values are compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// By path.
    Json,
    /// By line.
    Text,
    /// As a whole, because one is binary, or only some are JSON.
    Whole,
}

/// The decision for a path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Choice {
    /// What the sibling with this index has there, which may be nothing.
    Sibling(usize),
    /// What the newest of the [contenders](Row::contenders) has there.
    Newest,
    /// JSON text, lines or bytes, according to the [`Format`].
    Value(Value),
    /// Nothing. At the root, this deletes the key.
    Remove,
}

/// Why a [`Choice`] was refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidChoice {
    /// The index of the row is out of range.
    #[error("there is no such row")]
    NoSuchRow,
    /// The index of the sibling is out of range.
    #[error("there is no such sibling")]
    NoSuchSibling,
    /// The siblings are JSON, but the given value is not.
    #[error("the value is not valid JSON: {0}")]
    NotJson(String),
}

/// The merge has no value yet.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the siblings have undecided paths: {}", listed(paths))]
pub struct Undecided {
    /// The paths that are left to decide.
    pub paths: Vec<Path>,
}

fn listed(paths: &[Path]) -> String {
    const LISTED_MAX: usize = 5;
    let first = Vec::from_iter(paths.iter().take(LISTED_MAX).map(Path::to_string)).join(", ");
    match paths.len().saturating_sub(LISTED_MAX) {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

impl Merge {
    /// Merges the result of a get.
    pub fn of(got: &Got) -> Self {
        Self::new(&got.siblings, &got.ancestors, &[])
    }

    /// Merges siblings. The fields `by` together identify the items of those arrays that have any of them.
    pub fn new(siblings: &[Sibling], ancestors: &[Ancestor], by: &[String]) -> Self {
        let (lineage, values) = Lineage::of(siblings, ancestors);
        let mut rows = Vec::new();
        let (format, document) = merge_values(&lineage, &values, by, &mut rows);
        let ages = siblings.iter().map(|sibling| (sibling.wall_ms, sibling.dot.actor, sibling.dot.counter));
        Self { format, rows, document, ages: ages.collect() }
    }

    /// How the values were compared.
    pub fn format(&self) -> Format {
        self.format
    }

    /// The paths that some sibling changed.
    pub fn rows(&self) -> &[Row] {
        &self.rows
    }

    /// The rows that are left to decide, with their indices.
    pub fn undecided(&self) -> impl Iterator<Item = (usize, &Row)> {
        self.rows.iter().enumerate().filter(|(_, row)| row.result().is_err())
    }

    /// Sets the result of the row with this index, whether or not it was undecided.
    pub fn decide(&mut self, row: usize, choice: Choice) -> Result<(), InvalidChoice> {
        let row = self.rows.get_mut(row).ok_or(InvalidChoice::NoSuchRow)?;
        row.result = Ok(match choice {
            Choice::Sibling(index) if index >= self.ages.len() => return Err(InvalidChoice::NoSuchSibling),
            Choice::Sibling(index) => row.sibling(index).cloned(),
            Choice::Newest => newest(row, &self.ages),
            Choice::Value(value) if self.format == Format::Json => {
                let text = json::validated(value.as_bytes());
                let text = text.map_err(|error| InvalidChoice::NotJson(error.to_string()))?;
                Some(Part { source: &value, text }.to_value())
            }
            Choice::Value(value) => Some(value),
            Choice::Remove => None,
        });
        Ok(())
    }

    /// Decides the undecided paths for which `applies` holds by [`Choice::Newest`], and returns how many there were.
    pub fn prefer_newest(&mut self, mut applies: impl FnMut(&Path) -> bool) -> usize {
        let mut decided = 0;
        for row in &mut self.rows {
            if row.result.is_err() && applies(row.path()) {
                row.result = Ok(newest(row, &self.ages));
                decided += 1;
            }
        }
        decided
    }

    /// The merged value, or `None` if the key is deleted or missing.
    pub fn value(&self) -> Result<Option<Value>, Undecided> {
        let paths: Vec<_> = self.undecided().map(|(_, row)| row.path().clone()).collect();
        if paths.is_empty() { Ok(self.document.render(&self.rows)) } else { Err(Undecided { paths }) }
    }

    pub(crate) fn write_draft(&self, marker_len: usize, label: &dyn Fn(usize) -> String) -> Option<String> {
        draft::write(&self.document, &self.rows, marker_len, label)
    }

    pub(crate) fn read_draft(&self, edited: &[u8]) -> Value {
        draft::read(&self.document, edited)
    }
}

fn newest(row: &Row, ages: &[(u64, u64, u64)]) -> Option<Value> {
    let newest = row.contenders().into_iter().max_by_key(|index| ages.get(*index))?;
    row.sibling(newest).cloned()
}

/// Merges in the finest format that suits all values.
fn merge_values(
    lineage: &Lineage,
    values: &Versions<&Value>,
    by: &[String],
    rows: &mut Vec<Row>,
) -> (Format, Document) {
    let parts = values.map(|source| Some(Part { source, text: json::validated(source.as_bytes()).ok()? }));
    if parts.present().count() == values.present().count()
        && let Some(first) = parts.present().next()
    {
        return (Format::Json, Document::json(tree::merge(lineage, &parts, by, rows), first));
    }
    // A merge by line could break JSON, including JSON that is nested too deeply to be merged by path.
    let has_json = values.present().any(|value| is_array_or_object(value.as_bytes()));
    let texts = values.map(|source| Some(Part { source, text: str::from_utf8(source.as_bytes()).ok()? }));
    let is_text =
        texts.present().filter(|part| !part.text.contains('\0')).count() == values.present().count();
    let format = if is_text && !has_json { Format::Text } else { Format::Whole };
    if format == Format::Text
        && let Some(document) = lines::merge(lineage, &texts, rows)
    {
        return (format, document);
    }
    let verdict = verdict::judge(lineage, &values.classes(), |_| false);
    let root = Node::of(verdict, Path::default(), lineage, &values.map(|value| Some(value.clone())), rows);
    (format, Document::whole(root, values))
}

fn is_array_or_object(bytes: &[u8]) -> bool {
    let bytes = bytes.strip_prefix(json::BYTE_ORDER_MARK.as_bytes()).unwrap_or(bytes).trim_ascii_start();
    matches!(bytes.first(), Some(b'[' | b'{'))
        && serde_json::from_slice::<serde::de::IgnoredAny>(bytes).is_ok()
}
