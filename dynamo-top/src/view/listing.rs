//! A pane that is one table. It is defined once, for the screen and for batch mode.

use dynamo_types::shell::printable;
use jiff::tz::TimeZone;
use ratatui::layout::Rect;

use super::canvas::{Canvas, rows, split};
use super::findings::wrap_text;
use super::value::Value;
use super::{buckets, clients, conflicts, node_detail, range_detail, slow_log, zones};
use crate::app::ui::Ui;
use crate::model::Model;
use crate::state::clock::Mode;
use crate::text;
use crate::tui::mouse::Target;
use crate::tui::pane::Pane;
use crate::tui::theme::Role;
use crate::tui::widget::paint::width;
use crate::tui::widget::table::{Cell, Column, Hit, order};

/// A table with its title and notes.
#[derive(Debug, Default)]
pub struct Listing {
    pub title: &'static str,
    /// Shown beside the title.
    pub description: String,
    /// Lines above the table.
    pub summary: Vec<String>,
    /// Each column's name in CSV, and its layout on the screen.
    pub columns: &'static [(&'static str, Column)],
    /// In their default order.
    pub rows: Vec<Row>,
    /// Shown if there are no rows.
    pub empty: String,
}

/// A row of a [`Listing`].
#[derive(Debug, Default)]
pub struct Row {
    /// One for each column.
    pub values: Vec<Value>,
    /// Whether it is highlighted.
    pub is_problem: bool,
    /// Lines below the table while it is selected.
    pub details: Vec<String>,
}

impl Listing {
    /// The listing of a pane; empty unless [`Pane::is_listing`].
    pub fn of(model: &Model, pane: Pane, zone: &TimeZone) -> Self {
        match pane {
            Pane::Clients => clients::listing(model, zone),
            Pane::Buckets => buckets::listing(model),
            Pane::LargestKeys => buckets::largest_keys(model, zone),
            Pane::Slowlog => slow_log::listing(model, zone),
            Pane::NodeDetail => node_detail::listing(model, zone),
            Pane::Zones => zones::listing(model),
            Pane::Conflicts => conflicts::listing(model),
            Pane::ConflictDetail => conflicts::versions(model, zone),
            Pane::RangeDetail => range_detail::listing(model),
            _ => Self::default(),
        }
    }

    /// A listing without data, which says why there is none.
    pub fn new(model: &Model, title: &'static str, columns: &'static [(&'static str, Column)]) -> Self {
        let empty = if model.head.is_replay {
            "no data: not in the recording at this time"
        } else if model.head.mode == Mode::Frozen {
            "no data: dynamo-top received no report at this time"
        } else if model.head.up == 0 {
            "no data: no node is reachable"
        } else {
            "no data yet: waiting for a node to respond"
        };
        Self { title, columns, empty: empty.to_owned(), ..Self::default() }
    }

    /// The indexes of the rows that pass the filter, in the selected order.
    pub fn shown(&self, ui: &Ui) -> Vec<usize> {
        let mut shown = match ui.listing_sort {
            Some(sort) => {
                order(&self.rows.iter().map(|row| row.cells(&TimeZone::UTC)).collect::<Vec<_>>(), sort)
            }
            None => (0..self.rows.len()).collect(),
        };
        if ui.active_filter().is_some() {
            let matches_filter =
                |value: &Value| matches!(value, Value::Text(text) if ui.matches_filter(text));
            shown.retain(|index| {
                self.rows.get(*index).is_some_and(|row| row.values.iter().any(matches_filter))
            });
        }
        shown
    }

    /// The index of the row under the cursor.
    pub fn selected(&self, ui: &Ui) -> Option<usize> {
        let shown = self.shown(ui);
        shown.get(ui.line).or(shown.last()).copied()
    }

    /// The title as the screen shows it.
    pub fn name(&self) -> String {
        text::capitalised(&self.title.to_lowercase())
    }

    /// Draws only the table, in its default order and without a selection.
    pub fn draw_rows(&self, canvas: &mut Canvas<'_>, area: Rect) {
        let cells: Vec<_> = self.rows.iter().map(|row| row.cells(canvas.zone)).collect();
        canvas.table(area, &self.layout(), &cells, (None, None), |_| None);
    }

    /// The columns, each no wider than its contents.
    fn layout(&self) -> Vec<Column> {
        let fitted = |(position, (_, column)): (usize, &(&str, Column))| {
            let values = self.rows.iter().filter_map(|row| row.values.get(position));
            let needed = values.map(|value| width(&value.human())).fold(width(column.title), u16::max);
            let width_min =
                if column.is_right_aligned { column.width_min } else { column.width_min.min(needed) };
            Column { width_min, width_max: needed.clamp(width_min, column.width_max), ..*column }
        };
        self.columns.iter().enumerate().map(fitted).collect()
    }
}

impl Row {
    fn cells(&self, zone: &TimeZone) -> Vec<Cell> {
        let cell = |value: &Value| {
            let text = if let Value::Time(at_ms) = value { text::time(*at_ms, zone) } else { value.human() };
            Cell::number(text, value.sort_key()).role(if self.is_problem { Role::Warn } else { Role::Text })
        };
        self.values.iter().map(cell).collect()
    }
}

/// Draws the listing of a pane.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect, pane: Pane) {
    let listing = Listing::of(canvas.model, pane, canvas.zone);
    let rest = canvas.title(area, pane, &listing.name(), &listing.description);
    let rest = lines(canvas, rest, &listing.summary, Role::Text);
    let shown: Vec<&Row> =
        listing.shown(canvas.ui).iter().filter_map(|index| listing.rows.get(*index)).collect();
    let line = canvas.ui.line.min(shown.len().saturating_sub(1));
    let Some(selected) = shown.get(line) else {
        let reason = if listing.rows.is_empty() { &listing.empty } else { "no rows match the filter" };
        let reason = wrap_text(&printable(reason), rest.width.saturating_sub(1));
        lines(canvas, rest, &reason, Role::Dim);
        return;
    };
    let wrap = |line: &String| wrap_text(line, rest.width.saturating_sub(1));
    let mut notes: Vec<_> = selected.details.iter().flat_map(wrap).collect();
    let room = (rest.height / 3).max(rest.height.saturating_sub(rows(shown.len() + 1)));
    if rows(notes.len()) > room && room > 1 {
        notes.splice(usize::from(room - 1).., ["...".to_owned()]);
    }
    let (table, details) = split(rest, rest.height - rows(notes.len()).min(room));
    let cells: Vec<_> = shown.iter().map(|row| row.cells(canvas.zone)).collect();
    canvas.table(table, &listing.layout(), &cells, (canvas.ui.listing_sort, Some(line)), |hit| match hit {
        Hit::Row(row) => Some(Target::Line(row)),
        Hit::Heading(column) => Some(Target::Heading(column)),
    });
    lines(canvas, details, &notes, Role::Accent);
}

/// Draws the first rows of a pane's listing inside another pane.
pub fn section(canvas: &mut Canvas<'_>, area: Rect, pane: Pane) {
    let listing = Listing::of(canvas.model, pane, canvas.zone);
    let rest = canvas.title(area, pane, &listing.name(), &listing.description);
    if listing.rows.is_empty() {
        lines(canvas, rest, &[listing.empty], Role::Dim);
    } else {
        listing.draw_rows(canvas, rest);
    }
}

fn lines(canvas: &mut Canvas<'_>, area: Rect, lines: &[String], role: Role) -> Rect {
    lines.iter().fold(area, |area, line| canvas.line(area, &format!(" {}", printable(line)), role))
}
