//! Draws the event log, newest first.

use ratatui::layout::Rect;

use super::canvas::Canvas;
use crate::app::ui::Ui;
use crate::model::{EventRow, Model};
use crate::state::event_log::EntryKind;
use crate::text;
use crate::tui::pane::Pane;
use crate::tui::theme::Role;
use crate::tui::widget::paint::width;
use crate::tui::widget::table::{Cell, Column};

/// On a narrow screen, the detail column is dropped before the event type and node.
const COLUMNS: [Column; 4] = [
    Column::text("TIME", 14, 14),
    Column::text("TYPE", 7, 8),
    Column::text("NODE", 6, 14).drop_order(1),
    Column::text("DETAIL", 6, 200).drop_order(2),
];

/// The events that match the filter.
pub fn shown<'a>(model: &'a Model, ui: &Ui) -> impl Iterator<Item = &'a EventRow> {
    model.events.iter().filter(move |event| {
        let kind = text::variant_name(&event.kind);
        ui.matches_filter_any([event.text.as_str(), &kind].into_iter().chain(event.node.as_deref()))
    })
}

/// Draws the titled table.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect) {
    let rest = canvas.title(area, Pane::Events, "Events", "");
    let rows: Vec<Vec<Cell>> = shown(canvas.model, canvas.ui).map(|event| row(canvas, event)).collect();
    if rows.is_empty() {
        canvas.line(rest, " no events", Role::Dim);
        return;
    }
    let mut columns = COLUMNS;
    let [_, _, node, _] = &mut columns;
    let longest = canvas.model.events.iter().filter_map(|event| event.node.as_deref()).map(width).max();
    node.width_max = longest.unwrap_or(0).clamp(node.width_min, node.width_max);
    canvas.list(rest, Pane::Events, &columns, &rows);
}

/// The colour of the kinds that have their own.
pub(super) fn role(kind: EntryKind) -> Option<Role> {
    match kind {
        EntryKind::Down | EntryKind::Refused => Some(Role::Bad),
        EntryKind::Up => Some(Role::Good),
        EntryKind::Plan | EntryKind::Commit | EntryKind::Done => Some(Role::Transfer),
        EntryKind::Start | EntryKind::Audit => None,
    }
}

fn row(canvas: &Canvas<'_>, event: &EventRow) -> Vec<Cell> {
    vec![
        Cell::text(text::day_and_time(event.at_ms, canvas.zone)).role(Role::Dim),
        Cell::text(text::variant_name(&event.kind)).role(role(event.kind).unwrap_or_default()),
        Cell::text(event.node.clone().unwrap_or_default()),
        Cell::text(event.text.clone()),
    ]
}
