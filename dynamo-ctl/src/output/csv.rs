//! The order of CSV columns, and the encoding of cells.
//!
//! Scripts select columns by position. A document's original fields are in alphabetical order.
//! Later ones follow in the order of `appended-columns.txt`, which the test of `shapes.json` keeps complete.

use std::io;

use dynamo_types::spreadsheet;
use serde_json::{Map, Value};

use crate::text::JsonBytes;

const APPENDED: &str = include_str!("../../appended-columns.txt");

/// Orders the columns of a document of this kind.
pub(super) fn sort_columns(kind: &str, columns: &mut [String]) {
    sort_with(APPENDED, kind, columns);
}

fn sort_with(appended: &str, kind: &str, columns: &mut [String]) {
    let position =
        |column: &str| appended.lines().position(|line| line.split_once(' ') == Some((kind, column)));
    columns.sort_by_cached_key(|column| (position(column), column.clone()));
}

/// Makes the `key` of a listed row plain text, unless it is binary or would read as an encoded key.
pub(super) fn with_plain_key(mut row: Map<String, Value>) -> Map<String, Value> {
    if let Some(key) = row.get_mut("key")
        && let Some(text) = key.get("utf8").and_then(Value::as_str)
        && serde_json::from_str::<JsonBytes>(text).is_err()
    {
        *key = text.into();
    }
    row
}

/// Arrays and objects are written as JSON. Text never becomes a formula.
pub(super) fn cell(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => spreadsheet::escaped(text).into_owned(),
        other => other.to_string(),
    }
}

/// One record, with its newline.
pub(super) fn line(cells: impl IntoIterator<Item: AsRef<[u8]>>) -> io::Result<String> {
    let mut line = Vec::new();
    csv::WriterBuilder::new().buffer_capacity(256).from_writer(&mut line).write_record(cells)?;
    String::from_utf8(line).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_columns_follow_in_the_order_of_their_addition() {
        let mut columns = ["age", "kind", "name", "rack", "zone"].map(str::to_owned);
        sort_with("nodes rack\ntokens name\nnodes age\n", "nodes", &mut columns);
        assert_eq!(columns, ["kind", "name", "zone", "rack", "age"]);
    }

    #[test]
    fn cells_are_quoted_only_where_a_reader_needs_it() {
        assert_eq!(
            line(["# é", "", "a,b", "\"", "\r", "\n"]).unwrap(),
            "# é,,\"a,b\",\"\"\"\",\"\r\",\"\n\"\n"
        );
        assert_eq!(line([""]).unwrap(), "\"\"\n", "most readers skip empty lines");
        let long = "x".repeat(1000);
        assert_eq!(line([format!("{long},")]).unwrap(), format!("\"{long},\"\n"));
    }
}
