//! `--columns`, `--sort-by` and `--no-headers`.
//!
//! A table column is selected by its heading or its JSON field; CSV and JSON only by
//! field. Matching ignores case, and treats spaces, dashes and underscores alike.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::io;

use clap::Args;
use dynamo_types::quantity;
use dynamo_types::suggest::near_text;
use serde_json::{Map, Value};

use super::document::Rows;
use super::format::Format;
use crate::problem::Problem;

/// Column selection and row order.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
pub struct Shape {
    /// Show only these columns, in this order: table headings, or JSON and CSV fields.
    #[arg(long, global = true, value_name = "COLUMN,...", value_delimiter = ',')]
    pub columns: Vec<String>,
    /// Sort by this column; prefix it with `-` for descending order.
    #[arg(long, global = true, value_name = "[-]COLUMN", allow_hyphen_values = true)]
    pub sort_by: Option<String>,
    /// Omit the table or CSV header, and any summary above it.
    #[arg(long, global = true)]
    pub no_headers: bool,
}

/// What a name in `--columns` or `--sort-by` refers to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Selector {
    /// A column index in the wide table.
    Cell(usize),
    /// A field of the machine output.
    Field(String),
}

/// The union of the field names of some rows.
#[derive(Debug, Default)]
pub(super) struct Fields {
    names: BTreeSet<String>,
    pub(super) has_rows: bool,
}

impl Fields {
    pub(super) fn of(row: &Map<String, Value>) -> Self {
        Self { names: row.keys().cloned().collect(), has_rows: true }
    }

    pub(super) fn of_all(rows: &dyn Rows) -> io::Result<Self> {
        let mut fields = Self::default();
        (0..rows.count()).try_for_each(|row| rows.fields(row).map(|row| fields.note(&row)))?;
        Ok(fields)
    }

    /// Adds a row's field names.
    pub(super) fn note(&mut self, row: &Map<String, Value>) {
        self.has_rows = true;
        for name in row.keys().filter(|name| !self.names.contains(*name)).cloned().collect::<Vec<_>>() {
            self.names.insert(name);
        }
    }
}

#[derive(Debug, Clone, PartialEq)]
enum SortKey {
    Number(f64),
    Text(String),
    /// A missing value, which sorts last in both directions.
    Missing,
}

impl Shape {
    /// Checks that every selected column is a table heading or a field of the machine output.
    pub fn check(&self, headings: &[&str], fields: &[String], format: Format) -> Result<(), Problem> {
        let fields = fields.iter().cloned().collect();
        let shown = if format.is_table() { headings } else { &[] };
        for name in &self.columns {
            column(name, shown, &fields)?;
        }
        let Some(by) = &self.sort_by else { return Ok(()) };
        column(by.strip_prefix('-').unwrap_or(by), headings, &fields).map(|_| ())
    }

    /// Resolves `--columns` against the wide table's headings and the rows' fields.
    pub(super) fn columns(&self, headings: &[&str], fields: &Fields) -> io::Result<Vec<Selector>> {
        let of = |name: &String| column(name, headings, &fields.names);
        self.columns.iter().map(of).collect::<Result<_, _>>().map_err(Problem::into_io)
    }

    /// Resolves `--columns` for machine output. Defaults to all fields.
    pub(super) fn fields(&self, fields: &Fields) -> io::Result<Vec<String>> {
        if self.columns.is_empty() || !fields.has_rows {
            return Ok(fields.names.iter().cloned().collect());
        }
        let of = |name: &String| match column(name, &[], &fields.names) {
            Ok(Selector::Field(field)) => Ok(field),
            Ok(Selector::Cell(_)) => Err(unknown(name, &[])),
            Err(problem) => Err(problem),
        };
        self.columns.iter().map(of).collect::<Result<_, _>>().map_err(Problem::into_io)
    }

    /// The row indices in `--sort-by` order.
    pub(super) fn order(&self, rows: &dyn Rows) -> io::Result<Vec<usize>> {
        let order: Vec<usize> = (0..rows.count()).collect();
        if order.is_empty() {
            return Ok(order);
        }
        let Some(by) = &self.sort_by else { return Ok(order) };
        let (name, is_descending) = by.strip_prefix('-').map_or((by.as_str(), false), |name| (name, true));
        let fields = Fields::of_all(rows)?;
        // Prefer a field, which is typed, to a cell, whose text has to be parsed.
        let column = match fields.names.iter().find(|field| is_same(name, field)) {
            Some(field) => Selector::Field(field.clone()),
            None => column(name, &rows.headings(true), &fields.names).map_err(Problem::into_io)?,
        };
        let rank = |number: usize| -> io::Result<SortKey> {
            Ok(match &column {
                Selector::Field(field) => {
                    rows.fields(number)?.get(field).map_or(SortKey::Missing, value_sort_key)
                }
                Selector::Cell(at) => rows
                    .cells(number, true)
                    .get(*at)
                    .map_or(SortKey::Missing, |cell| cell_sort_key(&cell.text)),
            })
        };
        let mut ranked =
            order.into_iter().map(|row| Ok((rank(row)?, row))).collect::<io::Result<Vec<_>>>()?;
        ranked.sort_by(|(one, _), (other, _)| one.compare(other, is_descending));
        Ok(ranked.into_iter().map(|(_, row)| row).collect())
    }
}

impl SortKey {
    fn compare(&self, other: &Self, is_descending: bool) -> Ordering {
        let order = match (self, other) {
            (Self::Missing, Self::Missing) => return Ordering::Equal,
            (Self::Missing, _) => return Ordering::Greater,
            (_, Self::Missing) => return Ordering::Less,
            (Self::Number(one), Self::Number(other)) => one.total_cmp(other),
            (Self::Text(one), Self::Text(other)) => one.cmp(other),
            (Self::Number(_), Self::Text(_)) => Ordering::Less,
            (Self::Text(_), Self::Number(_)) => Ordering::Greater,
        };
        if is_descending { order.reverse() } else { order }
    }
}

fn value_sort_key(value: &Value) -> SortKey {
    match value {
        Value::Null => SortKey::Missing,
        Value::Bool(is) => SortKey::Number(f64::from(u8::from(*is))),
        Value::Number(number) => number.as_f64().map_or(SortKey::Missing, SortKey::Number),
        Value::String(text) => SortKey::Text(text.clone()),
        Value::Array(all) => SortKey::Number(f64::from(u32::try_from(all.len()).unwrap_or(u32::MAX))),
        Value::Object(_) => SortKey::Text(value.to_string()),
    }
}

/// Parses sizes, durations and percentages so that they sort numerically.
fn cell_sort_key(text: &str) -> SortKey {
    let text = text.trim();
    if text.is_empty() || text == "-" {
        return SortKey::Missing;
    }
    if let Ok(number) = text.trim_end_matches('%').trim().parse::<f64>() {
        return SortKey::Number(number);
    }
    if let Ok(duration) = quantity::duration(text) {
        return SortKey::Number(duration.as_secs_f64());
    }
    #[expect(clippy::cast_precision_loss, reason = "only the order matters")]
    quantity::size(text)
        .map_or_else(|_| SortKey::Text(text.to_owned()), |bytes| SortKey::Number(bytes as f64))
}

fn column(name: &str, headings: &[&str], fields: &BTreeSet<String>) -> Result<Selector, Problem> {
    let heading = headings.iter().position(|heading| is_same(name, heading));
    let field = || fields.iter().find(|field| is_same(name, field)).cloned();
    heading.map(Selector::Cell).or_else(|| field().map(Selector::Field)).ok_or_else(|| {
        let known = headings.iter().filter(|heading| !heading.is_empty()).map(|&heading| heading.to_owned());
        let known: Vec<String> = known.chain(fields.iter().cloned()).collect();
        unknown(name, &known)
    })
}

fn unknown(name: &str, known: &[String]) -> Problem {
    let problem = Problem::usage(format!("unknown column `{name}`"));
    let near = near_text(&normalise(name), known.iter().map(|known| normalise(known)));
    if let Some(near) = near.first() {
        return problem.with_hint(format!("did you mean {near}?"));
    }
    let names: BTreeSet<String> = known.iter().map(|known| normalise(known)).collect();
    problem.with_hint(format!("available columns: {}", Vec::from_iter(names).join(", ")))
}

fn is_same(one: &str, other: &str) -> bool {
    !one.is_empty() && normalise(one) == normalise(other)
}

fn normalise(name: &str) -> String {
    name.trim().to_lowercase().replace([' ', '-'], "_")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::{Column, Item, cell};

    #[derive(serde::Serialize)]
    struct Node {
        name: &'static str,
        #[serde(skip_serializing_if = "Option::is_none")]
        hints: Option<u32>,
        #[serde(skip)]
        disk: &'static str,
    }

    impl Item for Node {
        const KIND: &str = "node";
        const COLUMNS: &[Column<Self>] =
            &[Column::new("NODE", |row| cell(row.name)), Column::wide("DISK USED", |row| cell(row.disk))];

        fn name(&self) -> String {
            self.name.to_owned()
        }
    }

    fn rows() -> Vec<Node> {
        let rows = [("n1", Some(2), "2.0KiB"), ("n2", None, "-"), ("n3", Some(10), "1.0MiB")];
        rows.map(|(name, hints, disk)| Node { name, hints, disk }).into()
    }

    fn order(by: &str) -> Vec<usize> {
        Shape { sort_by: Some(by.to_owned()), ..Shape::default() }.order(&rows()).unwrap()
    }

    #[test]
    fn sorts_by_field_or_cell_with_missing_values_last() {
        assert_eq!(order("hints"), [0, 2, 1], "as numbers");
        assert_eq!(order("-hints"), [2, 0, 1]);
        assert_eq!(order("-name"), [2, 1, 0]);
        assert_eq!(order("disk-used"), [0, 2, 1], "as sizes");
        assert_eq!(order("-NODE"), [2, 1, 0]);
    }

    #[test]
    fn cells_with_units_sort_numerically() {
        for (one, other) in [("9%", "10.5%"), ("900B", "1.0KiB"), ("59s", "1m1s"), ("2", "10"), ("5", "x")] {
            let order = cell_sort_key(one).compare(&cell_sort_key(other), false);
            assert_eq!(order, Ordering::Less, "{one} {other}");
        }
    }

    #[test]
    fn mistyped_column_gets_a_suggestion() {
        let shape = Shape { columns: vec!["hnts".into()], ..Shape::default() };
        let fields = Fields::of(&rows().fields(0).unwrap());
        let stop = crate::problem::Stop::from(shape.fields(&fields).unwrap_err());
        let crate::problem::Stop::Problem(problem) = stop else { panic!("{stop:?}") };
        assert_eq!((problem.exit.code(), problem.hint.as_deref()), (2, Some("did you mean hints?")));
        let far = Shape { columns: vec!["zzzzzz".into()], ..Shape::default() };
        let stop = crate::problem::Stop::from(far.columns(&["NODE"], &fields).unwrap_err());
        let crate::problem::Stop::Problem(problem) = stop else { panic!("{stop:?}") };
        assert_eq!(problem.hint.as_deref(), Some("available columns: hints, name, node"));
    }
}
