//! Draws the coordinator-by-replica latency matrix and the peer status matrix.

use dynamo_types::wire::service::TARGET_US;
use dynamo_types::wire::status::Liveness;
use ratatui::layout::Rect;
use ratatui::widgets::Widget;

use super::canvas::{Canvas, FRAME_ROWS, rows, split};
use crate::model::matrix::Cell as PairStats;
use crate::text;
use crate::tui::pane::Pane;
use crate::tui::theme::Role;
use crate::tui::widget::matrix::{Cell, Matrix};

/// Draws the full-screen pane.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect) {
    let wanted = rows(canvas.model.matrix.names.len()) + FRAME_ROWS;
    let latency_height = if area.height >= wanted.saturating_mul(2) { wanted } else { area.height };
    let (upper, lower) = split(area, latency_height.max(area.height.saturating_sub(wanted)));
    latencies(canvas, upper);
    if lower.height > 2 {
        seen(canvas, lower);
    }
}

fn latencies(canvas: &mut Canvas<'_>, area: Rect) {
    let matrix = &canvas.model.matrix;
    let (latencies, kind) = canvas.ui.kind.pick((&matrix.reads, "reads"), (&matrix.writes, "writes"));
    let (row, column) = canvas.ui.cell;
    let under = latencies.get(row).and_then(|row| row.get(column)).copied().flatten();
    let name = |position: usize| matrix.names.get(position).map_or("?", String::as_str);
    let cursor_text = under.map_or_else(String::new, |cell| {
        format!(
            "  {}->{}: p50 {} p99 {}, {}/s, waited on {:.0}%",
            name(row),
            name(column),
            text::millis(cell.p50_us),
            text::millis(cell.p99_us),
            text::amount(Some(cell.answers_per_s)),
            cell.decides_share * 100.0
        )
    });
    let title = format!("Replica {kind}");
    let rest = canvas.title(area, Pane::Matrix, &title, &format!("p99 ms{cursor_text}"));
    let cells: Vec<Vec<Cell>> =
        latencies.iter().map(|row| row.iter().map(|cell| shown(*cell)).collect()).collect();
    let matrix = Matrix {
        corner: "coordinator",
        rows: &matrix.names,
        columns: &matrix.names,
        cells: &cells,
        cursor: Some(canvas.ui.cell),
        skin: canvas.skin,
    };
    (&matrix).render(rest, canvas.buf);
}

/// The p99 minus the round trip between zones. Cells are coloured by it, so that a distant replica does not
/// look slow.
fn net_p99_us(cell: &PairStats) -> u64 {
    cell.p99_us.unwrap_or(0).saturating_sub(cell.distance_us.unwrap_or(0))
}

fn shown(cell: Option<PairStats>) -> Cell {
    let Some(p99_us) = cell.and_then(|cell| cell.p99_us) else {
        return Cell { text: "-".to_owned(), role: Role::Dim };
    };
    let role = match cell.as_ref().map_or(0, net_p99_us) {
        us if us > TARGET_US => Role::Bad,
        us if us > TARGET_US / 3 => Role::Warn,
        _ => Role::Text,
    };
    Cell { text: text::millis(Some(p99_us)), role }
}

fn seen(canvas: &mut Canvas<'_>, area: Rect) {
    let rest = canvas.title(area, Pane::Matrix, "Peer status", "U up, s suspect, D down, ? unknown");
    let nodes = &canvas.model.nodes;
    let names: Vec<String> = nodes.rows.iter().map(|row| row.name.clone()).collect();
    let cell = |row: usize, (column, liveness): (usize, &Option<Liveness>)| {
        let (text, role) = match liveness {
            _ if row == column => (".", Role::Dim),
            Some(Liveness::Up) => ("U", Role::Good),
            Some(Liveness::Suspect) => ("s", Role::Warn),
            Some(Liveness::Down) => ("D", Role::Bad),
            None => ("?", Role::Dim),
        };
        Cell { text: text.to_owned(), role }
    };
    let cells: Vec<Vec<Cell>> = nodes
        .seen
        .iter()
        .enumerate()
        .map(|(row, seen)| seen.iter().enumerate().map(|column| cell(row, column)).collect())
        .collect();
    let matrix = Matrix {
        corner: "seen by",
        rows: &names,
        columns: &names,
        cells: &cells,
        cursor: None,
        skin: canvas.skin,
    };
    (&matrix).render(rest, canvas.buf);
}
