//! Draws pending hints, anti-entropy progress, cluster rates and backlogs.

use ratatui::layout::Rect;

use super::canvas::{Canvas, rows, split, split_left};
use crate::app::ui::Ui;
use crate::model::Model;
use crate::model::maintenance::{HintRow, RepairRow, rate_label};
use crate::text;
use crate::tui::pane::Pane;
use crate::tui::theme::Role;
use crate::tui::widget::table::{Cell, Column};

const HINTS: [Column; 4] = [
    Column::text("STORED-ON", 8, 16),
    Column::text("TARGET", 8, 16),
    Column::numeric("HINTS", 6),
    Column::numeric("AGE", 8),
];

const REPAIR: [Column; 5] = [
    Column::text("NODE", 8, 16),
    Column::numeric("CHECKED", 7),
    Column::numeric("OWNED", 5),
    Column::numeric("DIFFERED", 8).drop_order(2),
    Column::numeric("LAST-ROUND", 10).drop_order(3),
];

/// The hints that pass the filter.
pub fn shown<'a>(model: &'a Model, ui: &Ui) -> impl Iterator<Item = &'a HintRow> {
    model
        .maintenance
        .hints
        .iter()
        .filter(|hint| ui.matches_filter_any([hint.keeper.as_str(), hint.owner.as_str()]))
}

/// Draws the full-screen pane.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect) {
    let (left, right) = split_left(area, if area.width >= 70 { area.width * 3 / 5 } else { area.width });
    let (hints, comparisons) = split(left, left.height / 2);
    draw_hints(canvas, hints);
    draw_repair(canvas, comparisons);
    if right.width >= 20 {
        let (rates, held) = split(right, rows(canvas.model.maintenance.rates.len() + 2));
        draw_rates(canvas, rates);
        draw_backlog(canvas, held);
    }
}

fn draw_hints(canvas: &mut Canvas<'_>, area: Rect) {
    let maintenance = &canvas.model.maintenance;
    let description = maintenance.hints_total.map(|hints| format!("{} pending", text::count(Some(hints))));
    let rest = canvas.title(area, Pane::Maintenance, "Hinted handoff", &description.unwrap_or_default());
    if maintenance.hints.is_empty() {
        let reason = if maintenance.hints_total.is_some() {
            " no pending hints"
        } else {
            " unknown: no node is reachable"
        };
        canvas.line(rest, reason, Role::Dim);
        return;
    }
    let cells: Vec<Vec<Cell>> = shown(canvas.model, canvas.ui).map(hint).collect();
    canvas.list(rest, Pane::Maintenance, &HINTS, &cells);
}

fn hint(row: &HintRow) -> Vec<Cell> {
    vec![
        Cell::text(row.keeper.clone()),
        Cell::text(row.owner.clone()),
        Cell::text(text::count(Some(row.hints))),
        Cell::text(text::duration(row.age_ms)),
    ]
}

fn draw_repair(canvas: &mut Canvas<'_>, area: Rect) {
    let rest = canvas.title(area, Pane::Maintenance, "Anti-entropy", "(partitions since startup)");
    let comparisons =
        canvas.model.maintenance.comparisons.iter().filter(|row| canvas.ui.matches_filter(&row.node));
    let cells: Vec<Vec<Cell>> = comparisons.map(repair_row).collect();
    canvas.table(rest, &REPAIR, &cells, (None, None), |_| None);
}

fn repair_row(row: &RepairRow) -> Vec<Cell> {
    let role = if row.compared < row.owned { Role::Transfer } else { Role::Text };
    let unknown = || text::UNKNOWN.to_owned();
    vec![
        Cell::text(row.node.clone()),
        Cell::text(row.compared.to_string()).role(role),
        Cell::text(row.owned.to_string()),
        Cell::text(row.differed.map_or_else(unknown, |differed| differed.to_string())),
        Cell::text(row.round_ms_ago.map_or_else(unknown, text::duration)),
    ]
}

fn draw_rates(canvas: &mut Canvas<'_>, area: Rect) {
    let mut rest = canvas.title(area, Pane::Maintenance, "Cluster rates", "(per second)");
    for (id, rate) in &canvas.model.maintenance.rates {
        let role = if rate.is_some_and(|rate| rate > 0.0) { Role::Text } else { Role::Dim };
        rest = canvas.line(rest, &format!(" {:<20}{:>6}", rate_label(id), text::amount(*rate)), role);
    }
}

fn draw_backlog(canvas: &mut Canvas<'_>, area: Rect) {
    let maintenance = &canvas.model.maintenance;
    let mut rest = canvas.title(area, Pane::Maintenance, "Backlog", "");
    let lines = [
        format!(" keys with siblings  {:>6}", text::count(maintenance.conflicts)),
        format!(" quarantined records {:>6}", text::count(maintenance.quarantined)),
        format!(" tombstones to purge {:>6}", text::count(maintenance.reaping_waiting)),
        format!(" longest purge wait  {:>6}", text::duration(maintenance.reaping_waiting_ms)),
    ];
    for line in lines.iter().map(String::as_str).chain(maintenance.held_up.iter().map(String::as_str)) {
        rest = canvas.line(rest, line, Role::Text);
    }
}
