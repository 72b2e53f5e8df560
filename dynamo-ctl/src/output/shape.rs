//! `--columns`, `--sort-by` and `--no-headers`.
//!
//! A table column is selected by its heading, its former heading or its JSON field; CSV and JSON only by
//! field. Matching ignores case, and treats spaces, dashes and underscores alike.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::io;

use clap::Args;
use dynamo_client::near::near_text;
use serde_json::{Map, Value};
use shared::quantity;

use super::column::Heading;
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
    has_rows: bool,
}

impl Fields {
    pub(super) fn of(row: &Map<String, Value>) -> Self {
        let mut fields = Self::default();
        fields.note(row);
        fields
    }

    /// Adds a row's field names.
    pub(super) fn note(&mut self, row: &Map<String, Value>) {
        self.has_rows = true;
        for name in row.keys().filter(|name| !self.names.contains(*name)).cloned().collect::<Vec<_>>() {
            self.names.insert(name);
        }
    }

    pub(super) fn has_rows(&self) -> bool {
        self.has_rows
    }
}

#[derive(Debug, Clone, PartialEq)]
enum Rank {
    Number(f64),
    Text(String),
    /// A missing value, which sorts last in both directions.
    Nothing,
}

impl Shape {
    /// Checks that every selected column is a table heading or a field of the machine output.
    pub fn check(&self, headings: &[Heading], fields: &[String], format: Format) -> Result<(), Problem> {
        let fields = fields.iter().cloned().collect();
        let shown = if format.is_table() { headings } else { &[] };
        for name in &self.columns {
            column(name, shown, &fields)?;
        }
        let Some(by) = &self.sort_by else { return Ok(()) };
        column(by.strip_prefix('-').unwrap_or(by), headings, &fields).map(|_| ())
    }

    /// Resolves `--columns` against the wide table's headings and the rows' fields.
    pub(super) fn columns(&self, headings: &[Heading], fields: &Fields) -> io::Result<Vec<Selector>> {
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
        let count = rows.count();
        let mut order: Vec<usize> = (0..count).collect();
        let Some(by) = &self.sort_by else { return Ok(order) };
        let (name, is_descending) = by.strip_prefix('-').map_or((by.as_str(), false), |name| (name, true));
        if count == 0 {
            return Ok(order);
        }
        let mut fields = Fields::default();
        for number in 0..count {
            fields.note(&rows.fields(number)?);
        }
        // Prefer a field, which is typed, to a cell, whose text has to be parsed.
        let column = match fields.names.iter().find(|field| is_same(name, field)) {
            Some(field) => Selector::Field(field.clone()),
            None => column(name, &rows.headings(true), &fields.names).map_err(Problem::into_io)?,
        };
        let rank = |number: usize| {
            Ok(match &column {
                Selector::Field(field) => rows.fields(number)?.get(field).map_or(Rank::Nothing, of_value),
                Selector::Cell(at) => {
                    rows.cells(number, true).get(*at).map_or(Rank::Nothing, |cell| of_cell(&cell.text))
                }
            })
        };
        let ranks: Vec<Rank> = order.iter().map(|number| rank(*number)).collect::<io::Result<_>>()?;
        order.sort_by(|one, other| match (ranks.get(*one), ranks.get(*other)) {
            (Some(one), Some(other)) => one.compare(other, is_descending),
            _ => Ordering::Equal,
        });
        Ok(order)
    }
}

impl Rank {
    fn compare(&self, other: &Self, is_descending: bool) -> Ordering {
        let order = match (self, other) {
            (Self::Nothing, Self::Nothing) => return Ordering::Equal,
            (Self::Nothing, _) => return Ordering::Greater,
            (_, Self::Nothing) => return Ordering::Less,
            (Self::Number(one), Self::Number(other)) => one.total_cmp(other),
            (Self::Text(one), Self::Text(other)) => one.cmp(other),
            (Self::Number(_), Self::Text(_)) => Ordering::Less,
            (Self::Text(_), Self::Number(_)) => Ordering::Greater,
        };
        if is_descending { order.reverse() } else { order }
    }
}

fn of_value(value: &Value) -> Rank {
    match value {
        Value::Null => Rank::Nothing,
        Value::Bool(is) => Rank::Number(f64::from(u8::from(*is))),
        Value::Number(number) => number.as_f64().map_or(Rank::Nothing, Rank::Number),
        Value::String(text) => Rank::Text(text.clone()),
        Value::Array(all) => Rank::Number(f64::from(u32::try_from(all.len()).unwrap_or(u32::MAX))),
        Value::Object(_) => Rank::Text(value.to_string()),
    }
}

/// Parses sizes, durations and percentages so that they sort numerically.
fn of_cell(text: &str) -> Rank {
    let text = text.trim();
    if text.is_empty() || text == "-" {
        return Rank::Nothing;
    }
    if let Ok(number) = text.trim_end_matches('%').trim().parse::<f64>() {
        return Rank::Number(number);
    }
    if let Ok(duration) = quantity::duration(text) {
        return Rank::Number(duration.as_secs_f64());
    }
    #[expect(clippy::cast_precision_loss, reason = "only which is more counts")]
    quantity::size(text).map_or_else(|_| Rank::Text(text.to_owned()), |bytes| Rank::Number(bytes as f64))
}

fn column(name: &str, headings: &[Heading], fields: &BTreeSet<String>) -> Result<Selector, Problem> {
    let is_named = |heading: &Heading| {
        is_same(name, heading.text) || heading.former.is_some_and(|former| is_same(name, former))
    };
    let heading = headings.iter().position(is_named);
    let field = || fields.iter().find(|field| is_same(name, field)).cloned();
    heading.map(Selector::Cell).or_else(|| field().map(Selector::Field)).ok_or_else(|| {
        let known =
            headings.iter().filter(|heading| !heading.text.is_empty()).map(|heading| heading.text.to_owned());
        let known: Vec<String> = known.chain(fields.iter().cloned()).collect();
        unknown(name, &known)
    })
}

fn unknown(name: &str, known: &[String]) -> Problem {
    let problem = Problem::usage(format!("unknown column `{name}`"));
    let near = near_text(&normal(name), known.iter().map(|known| normal(known)));
    if let Some(near) = near.first() {
        return problem.try_this(format!("did you mean {near}?"));
    }
    let mut names: Vec<String> = known.iter().map(|known| normal(known)).collect();
    names.sort_unstable();
    names.dedup();
    problem.try_this(format!("available columns: {}", names.join(", ")))
}

fn is_same(one: &str, other: &str) -> bool {
    !one.is_empty() && normal(one) == normal(other)
}

fn normal(name: &str) -> String {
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
    fn rows_come_in_the_order_of_a_field_or_a_cell_and_the_unknown_comes_last() {
        assert_eq!(order("hints"), [0, 2, 1], "as numbers");
        assert_eq!(order("-hints"), [2, 0, 1]);
        assert_eq!(order("-name"), [2, 1, 0]);
        assert_eq!(order("disk-used"), [0, 2, 1], "as sizes");
        assert_eq!(order("-NODE"), [2, 1, 0]);
    }

    #[test]
    fn cells_are_compared_as_what_they_are() {
        for (one, other) in [("9%", "10.5%"), ("900B", "1.0KiB"), ("59s", "1m1s"), ("2", "10"), ("5", "x")] {
            let order = of_cell(one).compare(&of_cell(other), false);
            assert_eq!(order, Ordering::Less, "{one} {other}");
        }
    }

    #[test]
    fn a_mistyped_column_is_answered_with_the_one_that_was_meant() {
        let shape = Shape { columns: vec!["hnts".into()], ..Shape::default() };
        let fields = Fields::of(&rows().fields(0).unwrap());
        let stop = crate::problem::Stop::from(shape.fields(&fields).unwrap_err());
        let crate::problem::Stop::Problem(problem) = stop else { panic!("{stop:?}") };
        assert_eq!((problem.exit.code(), problem.hint.as_deref()), (2, Some("did you mean hints?")));
        let far = Shape { columns: vec!["zzzzzz".into()], ..Shape::default() };
        let stop = crate::problem::Stop::from(far.columns(&[Heading::new("NODE")], &fields).unwrap_err());
        let crate::problem::Stop::Problem(problem) = stop else { panic!("{stop:?}") };
        assert_eq!(problem.hint.as_deref(), Some("available columns: hints, name, node"));
    }
}
