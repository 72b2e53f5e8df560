//! Draws the event log, newest first.

use ratatui::layout::Rect;

use super::canvas::Canvas;
use crate::app::ui::Ui;
use crate::model::{EventRow, Model};
use crate::text;
use crate::tui::mouse::Target;
use crate::tui::pane::Pane;
use crate::tui::theme::Role;
use crate::tui::widget::table::{Cell, Column, Hit};

/// On a narrow screen, the detail column is dropped before the event type and node.
const COLUMNS: [Column; 4] = [
    Column::words("TIME", 14, 14),
    Column::words("TYPE", 7, 8),
    Column::words("NODE", 6, 14).drop_order(1),
    Column::words("DETAIL", 6, 200).drop_order(2),
];

/// The events that match the filter.
pub fn shown<'a>(model: &'a Model, ui: &Ui) -> impl Iterator<Item = &'a EventRow> {
    model.events.iter().filter(move |event| {
        ui.passes(&event.text)
            || ui.passes(&event.kind)
            || event.node.as_ref().is_some_and(|node| ui.passes(node))
    })
}

/// Draws the titled table.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect) {
    let rest = canvas.title(area, Pane::Events, "EVENTS", "", "");
    let rows: Vec<Vec<Cell>> = shown(canvas.model, canvas.ui).map(|event| row(canvas, event)).collect();
    if rows.is_empty() {
        canvas.line(rest, " no events", Role::Dim);
        return;
    }
    let chosen = (canvas.ui.pane == Pane::Events).then_some(canvas.ui.line);
    canvas.table(rest, &COLUMNS, &rows, (None, chosen), |hit| match hit {
        Hit::Row(row) => Some(Target::Line(row)),
        Hit::Heading(_) => None,
    });
}

fn row(canvas: &Canvas<'_>, event: &EventRow) -> Vec<Cell> {
    let role = match event.kind.as_str() {
        "down" | "refused" => Role::Bad,
        "up" => Role::Good,
        "plan" | "commit" | "done" => Role::Transfer,
        _ => Role::Text,
    };
    vec![
        Cell::text(text::day_and_time(event.at_ms, canvas.zone)).role(Role::Dim),
        Cell::text(&event.kind).role(role),
        Cell::text(event.node.clone().unwrap_or_default()),
        Cell::text(event.text.clone()),
    ]
}
