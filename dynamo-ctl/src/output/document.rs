//! The result of a command, with its row type and without.
//!
//! Only this file is compiled once for each row type. The code that sorts and writes sees cells and JSON values.

use std::io;

use serde::Serialize;
use serde_json::{Map, Value};

use super::column::{Cell, Column};

/// One row of a table. Its serialized fields are the machine output.
pub trait Item: Serialize + Sized + 'static {
    /// The `kind` of an item in JSON.
    const KIND: &str;

    /// The columns of the table, from left to right.
    const COLUMNS: &[Column<Self>];

    /// The headings that a narrow terminal hides before it wraps cells, least important first.
    const OPTIONAL: &[&str] = &[];

    /// The headings of the columns that say nothing about these items. A terminal leaves them out.
    fn uneventful(_items: &[Self]) -> Vec<&'static str> {
        Vec::new()
    }

    /// The text that `-o name` prints. Defaults to the first column.
    fn name(&self) -> String {
        Self::COLUMNS.first().map_or_default(|column| (column.cell)(self).text)
    }

    /// The headings of the narrow or the wide table.
    fn headings(wide: bool) -> Vec<&'static str> {
        Self::COLUMNS.iter().filter(|column| column.is_shown(wide)).map(|column| column.heading).collect()
    }

    /// The cells under those headings.
    fn cells(&self, wide: bool) -> Vec<Cell> {
        Self::COLUMNS
            .iter()
            .filter(|column| column.is_shown(wide))
            .map(|column| (column.cell)(self))
            .collect()
    }
}

/// A command's result: summary fields and a list of items.
#[derive(Debug)]
pub struct Document<H, T> {
    /// The `kind` of the document in JSON.
    pub kind: &'static str,
    /// The summary fields of the machine output.
    pub head: H,
    /// The human-readable summary, printed above the table.
    pub lines: Vec<String>,
    pub items: Vec<T>,
}

impl<H> Document<H, NoItem> {
    /// A result without a table.
    pub fn plain(kind: &'static str, head: H, lines: Vec<String>) -> Self {
        Self { kind, head, lines, items: Vec::new() }
    }
}

impl<H: Serialize, T: Item> Document<H, T> {
    pub(super) fn erased(&self) -> io::Result<Erased<'_>> {
        Ok(Erased {
            kind: self.kind,
            head: serde_json::to_value(&self.head)?,
            lines: &self.lines,
            items: &self.items,
        })
    }
}

/// The item type of a document that has only summary fields.
#[derive(Debug, Serialize)]
pub enum NoItem {}

impl Item for NoItem {
    const KIND: &str = "nothing";
    const COLUMNS: &[Column<Self>] = &[];
}

/// A type-erased [`Document`].
pub(super) struct Erased<'a> {
    pub(super) kind: &'static str,
    pub(super) head: Value,
    pub(super) lines: &'a [String],
    pub(super) items: &'a dyn Rows,
}

impl Erased<'_> {
    /// Whether it is a list, even an empty one.
    pub(super) fn is_list(&self) -> bool {
        self.items.kind() != NoItem::KIND
    }
}

/// Type-erased items. Rows are converted lazily, because there may be millions.
pub(super) trait Rows {
    fn kind(&self) -> &'static str;
    fn count(&self) -> usize;
    fn optional(&self) -> &'static [&'static str];
    fn uneventful(&self) -> Vec<&'static str>;
    fn headings(&self, wide: bool) -> Vec<&'static str>;
    fn cells(&self, row: usize, wide: bool) -> Vec<Cell>;
    fn fields(&self, row: usize) -> io::Result<Map<String, Value>>;
    fn name(&self, row: usize) -> String;
}

impl<T: Item> Rows for Vec<T> {
    fn kind(&self) -> &'static str {
        T::KIND
    }

    fn optional(&self) -> &'static [&'static str] {
        T::OPTIONAL
    }

    fn uneventful(&self) -> Vec<&'static str> {
        T::uneventful(self)
    }

    fn count(&self) -> usize {
        self.len()
    }

    fn headings(&self, wide: bool) -> Vec<&'static str> {
        T::headings(wide)
    }

    fn cells(&self, row: usize, wide: bool) -> Vec<Cell> {
        self.get(row).map_or_else(Vec::new, |item| item.cells(wide))
    }

    fn fields(&self, row: usize) -> io::Result<Map<String, Value>> {
        Ok(fields_of(serde_json::to_value(self.get(row))?))
    }

    fn name(&self, row: usize) -> String {
        self.get(row).map_or_else(String::new, T::name)
    }
}

/// The fields of an object. Any other value becomes the one field `value`.
pub(super) fn fields_of(value: Value) -> Map<String, Value> {
    match value {
        Value::Object(fields) => fields,
        Value::Null => Map::new(),
        other => Map::from_iter([("value".to_owned(), other)]),
    }
}
