//! Renders documents as summary lines followed by a table.

use std::io;

use comfy_table::presets::NOTHING;
use comfy_table::{Color, ContentArrangement, Table};
use dynamo_cli::order::natural;
use serde_json::{Map, Value};

use super::column::{Cell, Tone, cell};
use super::document::{Erased, Item, Rows};
use super::fit::Fit;
use super::frame::terminal_columns;
use super::shape::{Fields, Selector, Shape};
use crate::text::{is_terminal_safe, visible};

/// The document as text.
pub(super) fn table(
    document: &Erased<'_>,
    wide: bool,
    colour: bool,
    shape: &Shape,
    fit: &Fit,
) -> io::Result<String> {
    let mut text = String::new();
    if !shape.no_headers || document.items.count() == 0 {
        text.extend(document.lines.iter().map(|line| safe(line) + "\n"));
    }
    if document.items.count() == 0 {
        return Ok(text);
    }
    let (headings, mut rows) = rows(document.items, wide, shape, &fit.hidden)?;
    fit.wrap(&headings, &mut rows);
    Ok(text + &render((!shape.no_headers).then_some(headings), &rows, colour) + "\n")
}

/// A table for the lines of a document that is not itself a list. It fits the terminal, if there is one.
pub(crate) fn table_lines<T: Item + Clone>(items: &[T]) -> Vec<String> {
    let items = items.to_vec();
    let fit = Fit::new(&items, terminal_columns());
    // Only sorting and selecting columns can fail.
    let (headings, mut rows) = rows(&items, false, &Shape::default(), &fit.hidden).unwrap_or_default();
    fit.wrap(&headings, &mut rows);
    render(Some(headings), &rows, false).lines().map(str::to_owned).collect()
}

/// The cells must be escaped.
pub(super) fn render(headings: Option<Vec<String>>, rows: &[Vec<Cell>], colour: bool) -> String {
    let mut table = Table::new();
    table.load_style(NOTHING).set_content_arrangement(ContentArrangement::Disabled);
    if let Some(headings) = headings {
        table.set_header(headings);
    }
    for row in rows {
        table.add_row(row.iter().map(|cell| styled(cell, colour)));
    }
    for column in table.column_iter_mut() {
        column.set_padding((0, 2));
    }
    if let Some(last) = table.column_iter_mut().last() {
        last.set_padding((0, 0));
    }
    if colour {
        table.enforce_styling();
    } else {
        table.force_no_tty();
    }
    table.to_string().lines().map(str::trim_end).collect::<Vec<_>>().join("\n")
}

/// The selected headings and the sorted rows.
pub(super) fn rows(
    items: &dyn Rows,
    wide: bool,
    shape: &Shape,
    hidden: &[&str],
) -> io::Result<(Vec<String>, Vec<Vec<Cell>>)> {
    let order = with_natural_nodes(items, shape, shape.order(items)?);
    if shape.columns.is_empty() {
        let all = items.headings(wide);
        let is_shown = |heading: &&str| !hidden.contains(heading);
        let headings = all.iter().copied().filter(is_shown).map(str::to_owned).collect();
        let rows = order.iter().map(|row| {
            let cells = all.iter().zip(items.cells(*row, wide));
            cells.filter(|(heading, _)| is_shown(heading)).map(|(_, cell)| cell).collect()
        });
        return Ok((headings, rows.collect()));
    }
    let fields: Vec<_> = order.iter().map(|row| items.fields(*row)).collect::<io::Result<_>>()?;
    let all = items.headings(true);
    let mut known = Fields::default();
    fields.iter().for_each(|row| known.note(row));
    let columns = shape.columns(&all, &known)?;
    let heading = |column: &Selector| match column {
        Selector::Cell(number) => all.get(*number).copied().unwrap_or_default().to_owned(),
        Selector::Field(field) => field.to_uppercase().replace('_', " "),
    };
    let rows = order.iter().zip(&fields).map(|(row, fields)| {
        let cells = items.cells(*row, true);
        columns.iter().map(|column| select(column, &cells, fields)).collect()
    });
    Ok((columns.iter().map(heading).collect(), rows.collect()))
}

/// Puts `node-10` after `node-9` in a table that is sorted by node. Machine output keeps its released order.
fn with_natural_nodes(items: &dyn Rows, shape: &Shape, order: Vec<usize>) -> Vec<usize> {
    let by = shape.sort_by.as_deref().unwrap_or("node");
    let is_by_node = ["node", "name"].contains(&by.trim_start_matches('-').to_lowercase().as_str());
    let is_node = |heading: &&str| ["NODE", "OWNER", "OBSERVER"].contains(heading);
    if !is_by_node {
        return order;
    }
    let Some(column) = items.headings(true).iter().take(2).position(is_node) else {
        return order;
    };
    let name = |row| items.cells(row, true).into_iter().nth(column).map_or_default(|cell| cell.text);
    let mut named: Vec<_> = order.into_iter().map(|row| (name(row), row)).collect();
    if by.starts_with('-') {
        named.sort_by(|one, other| natural(&other.0, &one.0));
    } else if named.is_sorted_by(|one, other| one.0 <= other.0) {
        named.sort_by(|one, other| natural(&one.0, &other.0));
    }
    named.into_iter().map(|(_, row)| row).collect()
}

fn select(column: &Selector, cells: &[Cell], fields: &Map<String, Value>) -> Cell {
    match column {
        Selector::Cell(number) => cells.get(*number).cloned().unwrap_or_else(|| cell("-")),
        Selector::Field(field) => match fields.get(field) {
            None | Some(Value::Null) => cell("-"),
            Some(Value::String(text)) => cell(text),
            Some(other) => cell(other),
        },
    }
}

fn styled(Cell { text, tone }: &Cell, colour: bool) -> comfy_table::Cell {
    let cell = comfy_table::Cell::new(text);
    match tone {
        _ if !colour => cell,
        Tone::Plain => cell,
        Tone::Good => cell.fg(Color::Green),
        Tone::Warning => cell.fg(Color::Yellow),
        Tone::Bad => cell.fg(Color::Red),
    }
}

/// Escapes untrusted text for a terminal.
pub(super) fn safe(text: &str) -> String {
    let is_fit = is_terminal_safe(text.as_bytes());
    if is_fit { visible(text).into_owned() } else { text.escape_debug().to_string() }
}
