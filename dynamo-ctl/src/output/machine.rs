//! Renders documents as JSON, JSON lines and CSV.
//!
//! Items are serialized and written one at a time, because there may be millions.

use std::io::{self, Write};

use serde::ser::{Error, SerializeMap, SerializeSeq};
use serde::{Serialize, Serializer};
use serde_json::{Map, Value};

use super::csv;
use super::document::{Erased, Rows, fields_of};
use super::shape::{Fields, Shape};
use crate::problem::SCHEMA;

/// The JSON field that holds a document's items.
const ITEMS: &str = "items";

/// A JSON object with schema and kind before its own fields.
pub(super) fn object(kind: &str, fields: Value) -> Value {
    Value::Object(named(kind, fields_of(fields)))
}

fn named(kind: &str, fields: Map<String, Value>) -> Map<String, Value> {
    let mut object = Map::new();
    object.insert("schema".to_owned(), SCHEMA.into());
    object.insert("kind".to_owned(), kind.into());
    object.extend(fields);
    object
}

/// Like [`object`], with only the fields that `--columns` selects.
pub(super) fn chosen(kind: &str, item: Value, shape: &Shape) -> io::Result<Value> {
    let row = fields_of(item);
    let fields = shape.fields(&Fields::of(&row))?;
    Ok(Value::Object(named(kind, only(row, &fields))))
}

fn only(mut row: Map<String, Value>, fields: &[String]) -> Map<String, Value> {
    row.retain(|field, _| fields.contains(field));
    row
}

/// A document's items, with `--sort-by` and `--columns` applied.
struct Shaped<'a> {
    items: &'a dyn Rows,
    order: Vec<usize>,
    /// `None` selects all fields.
    fields: Option<Vec<String>>,
}

impl<'a> Shaped<'a> {
    fn new(items: &'a dyn Rows, shape: &Shape) -> io::Result<Self> {
        let fields =
            if shape.columns.is_empty() { None } else { Some(shape.fields(&Fields::of_all(items)?)?) };
        Ok(Self { items, order: shape.order(items)?, fields })
    }

    fn rows(&self) -> impl Iterator<Item = io::Result<Map<String, Value>>> {
        self.order.iter().map(|row| {
            let row = self.items.fields(*row)?;
            Ok(match &self.fields {
                Some(fields) => only(row, fields),
                None => row,
            })
        })
    }
}

impl Serialize for Shaped<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut all = serializer.serialize_seq(Some(self.order.len()))?;
        for row in self.rows() {
            all.serialize_element(&row.map_err(S::Error::custom)?)?;
        }
        all.end()
    }
}

/// A whole document as one JSON object, whose items are serialized lazily.
struct JsonDocument<'a> {
    fields: Map<String, Value>,
    /// `None` if the document is not a list.
    items: Option<Shaped<'a>>,
}

impl<'a> JsonDocument<'a> {
    fn new(document: &'a Erased<'_>, shape: &Shape) -> io::Result<Self> {
        let mut fields = named(document.kind, head(document, shape)?);
        let has_items = document.is_list();
        if has_items {
            fields.insert(ITEMS.to_owned(), Value::Null);
        }
        let items = has_items.then(|| Shaped::new(document.items, shape)).transpose()?;
        Ok(Self { fields, items })
    }
}

impl Serialize for JsonDocument<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut whole = serializer.serialize_map(Some(self.fields.len()))?;
        for (name, value) in &self.fields {
            match &self.items {
                Some(items) if name == ITEMS => whole.serialize_entry(name, items)?,
                _ => whole.serialize_entry(name, value)?,
            }
        }
        whole.end()
    }
}

/// The summary fields. `--columns` applies to them only if the document is not a list.
fn head(document: &Erased<'_>, shape: &Shape) -> io::Result<Map<String, Value>> {
    let head = fields_of(document.head.clone());
    if document.is_list() {
        return Ok(head);
    }
    let fields = shape.fields(&Fields::of(&head))?;
    Ok(only(head, &fields))
}

/// The whole document as one JSON object.
pub(super) fn whole(document: &Erased<'_>, shape: &Shape) -> io::Result<Value> {
    Ok(serde_json::to_value(JsonDocument::new(document, shape)?)?)
}

/// Writes the whole document as pretty-printed JSON.
pub(super) fn write_whole(document: &Erased<'_>, shape: &Shape, mut out: &mut dyn Write) -> io::Result<()> {
    serde_json::to_writer_pretty(&mut out, &JsonDocument::new(document, shape)?)?;
    out.write_all(b"\n")
}

/// Writes one object for the summary, if there is one, and one per item. Their `kind` distinguishes them.
pub(super) fn each_line(
    document: &Erased<'_>,
    shape: &Shape,
    mut write: impl FnMut(Value) -> io::Result<()>,
) -> io::Result<()> {
    let items = Shaped::new(document.items, shape)?;
    if !document.head.is_null() {
        write(Value::Object(named(document.kind, head(document, shape)?)))?;
    }
    items.rows().try_for_each(|row| write(Value::Object(named(document.items.kind(), row?))))
}

/// One row per item, with its JSON fields as columns. Without items, the header has the fields that are `known`.
pub(super) fn each_csv_line(
    document: &Erased<'_>,
    shape: &Shape,
    known: &[String],
    mut write: impl FnMut(String) -> io::Result<()>,
) -> io::Result<()> {
    let has_items = document.is_list();
    let summary_row = if has_items { None } else { Some(named(document.kind, head(document, shape)?)) };
    // A document that is not a list has no items, so selecting their columns cannot fail.
    let items = Shaped::new(document.items, shape)?;
    let rows = || {
        let item_rows =
            items.rows().map(|row| io::Result::Ok(named(document.items.kind(), csv::with_plain_key(row?))));
        summary_row.iter().cloned().map(Ok).chain(item_rows)
    };
    let mut fields = Fields::default();
    rows().try_for_each(|row: io::Result<_>| row.map(|row| fields.note(&row)))?;
    if !fields.has_rows {
        let mut row: Map<String, Value> = known.iter().map(|field| (field.clone(), Value::Null)).collect();
        if !row.is_empty() {
            row.extend(["kind", "schema"].map(|field| (field.to_owned(), Value::Null)));
        }
        fields.note(&row);
    }
    let mut columns = shape.fields(&fields)?;
    if shape.columns.is_empty() {
        csv::sort_columns(document.kind, &mut columns);
    }
    if columns.is_empty() {
        return Ok(());
    }
    if !shape.no_headers {
        write(csv::line(&columns)?)?;
    }
    rows().try_for_each(|row| {
        let row = row?;
        let fields = columns.iter().map(|column| row.get(column).map_or_else(String::new, csv::cell));
        write(csv::line(fields)?)
    })
}
