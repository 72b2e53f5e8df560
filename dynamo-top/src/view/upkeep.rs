//! Upkeep: who keeps hints for whom, how far comparing is, what happens in a second.

use ratatui::layout::Rect;

use super::canvas::{Canvas, rows, split, split_left};
use crate::model::Model;
use crate::model::upkeep::{Comparison, HintRow};
use crate::mouse::Target;
use crate::pane::Pane;
use crate::text;
use crate::theme::Role;
use crate::ui::Ui;
use crate::widget::table::{Cell, Column, Hit};

const HINTS: [Column; 4] = [
    Column::words("KEPT AT", 8, 16),
    Column::words("FOR", 8, 16),
    Column::numbers("HINTS", 6),
    Column::numbers("AGE", 8),
];

const COMPARISONS: [Column; 5] = [
    Column::words("NODE", 8, 16),
    Column::numbers("COMPARED", 8),
    Column::numbers("OF", 6),
    Column::numbers("DIFFER", 6).gives_way(2),
    Column::numbers("ROUND AGO", 9).gives_way(3),
];

/// The hints that pass the filter.
pub fn shown<'a>(model: &'a Model, ui: &Ui) -> impl Iterator<Item = &'a HintRow> {
    model.upkeep.hints.iter().filter(|hint| ui.passes_any([hint.keeper.as_str(), hint.owner.as_str()]))
}

/// The pane alone.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect) {
    let (left, right) = split_left(area, if area.width >= 70 { area.width * 3 / 5 } else { area.width });
    let (hints, comparisons) = split(left, left.height / 2);
    draw_hints(canvas, hints);
    draw_comparisons(canvas, comparisons);
    if right.width >= 20 {
        let (rates, held) = split(right, rows(canvas.model.upkeep.rates.len() + 1));
        draw_rates(canvas, rates);
        draw_held(canvas, held);
    }
}

fn draw_hints(canvas: &mut Canvas<'_>, area: Rect) {
    let upkeep = &canvas.model.upkeep;
    let says = upkeep.hints_total.map(|hints| format!("{} in all", text::count(Some(hints))));
    let rest = canvas.title(area, Pane::Upkeep, "HINTS", &says.unwrap_or_default(), "");
    if upkeep.hints.is_empty() {
        let why =
            if upkeep.hints_total.is_some() { " nobody keeps any" } else { " not known: nobody answers" };
        canvas.line(rest, why, Role::Dim);
        return;
    }
    let cells: Vec<Vec<Cell>> = shown(canvas.model, canvas.ui).map(hint).collect();
    canvas.table(rest, &HINTS, &cells, (None, Some(canvas.ui.line)), |hit| match hit {
        Hit::Row(row) => Some(Target::Line(row)),
        Hit::Heading(_) => None,
    });
}

fn hint(row: &HintRow) -> Vec<Cell> {
    vec![
        Cell::text(row.keeper.clone()),
        Cell::text(row.owner.clone()),
        Cell::text(text::count(Some(row.hints))),
        Cell::text(text::duration(row.age_ms)),
    ]
}

fn draw_comparisons(canvas: &mut Canvas<'_>, area: Rect) {
    let rest = canvas.title(area, Pane::Upkeep, "COMPARING", "partitions since the start", "");
    let comparisons = canvas.model.upkeep.comparisons.iter().filter(|row| canvas.ui.passes(&row.node));
    let cells: Vec<Vec<Cell>> = comparisons.map(comparison).collect();
    canvas.table(rest, &COMPARISONS, &cells, (None, None), |_| None);
}

fn comparison(row: &Comparison) -> Vec<Cell> {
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
    let mut rest = canvas.title(area, Pane::Upkeep, "A SECOND", "of all nodes", "");
    for (name, rate) in &canvas.model.upkeep.rates {
        let role = if rate.is_some_and(|rate| rate > 0.0) { Role::Text } else { Role::Dim };
        rest = canvas.line(rest, &format!(" {name:<18}{:>6}", text::amount(*rate)), role);
    }
}

fn draw_held(canvas: &mut Canvas<'_>, area: Rect) {
    let upkeep = &canvas.model.upkeep;
    let mut rest = canvas.title(area, Pane::Upkeep, "SIBLINGS AND REAPING", "", "");
    let lines = [
        format!(" keys with siblings {:>6}", text::count(upkeep.conflicts)),
        format!(" set aside          {:>6}", text::count(upkeep.quarantined)),
        format!(" waits to be reaped {:>6}", text::count(upkeep.reaping_waiting)),
        format!(" for                {:>6}", text::duration(upkeep.reaping_waiting_ms)),
    ];
    for line in lines.iter().map(String::as_str).chain(upkeep.held_up.iter().map(String::as_str)) {
        rest = canvas.line(rest, line, Role::Text);
    }
}
