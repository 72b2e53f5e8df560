//! Moves: what is staged, the operation under way and how far it is, and its transfers.

use dynamo_client::findings::background::Activity;
use ratatui::layout::Rect;

use super::canvas::Canvas;
use crate::model::Model;
use crate::model::moves::{OperationRow, TransferRow};
use crate::mouse::Target;
use crate::pane::Pane;
use crate::text;
use crate::theme::Role;
use crate::ui::Ui;
use crate::widget::bullet::Amounts;
use crate::widget::table::{Cell, Column, Content, Hit};

const TRANSFERS: [Column; 8] = [
    Column::numbers("PART", 5),
    Column::words("STAGE", 9, 10),
    Column::words("FROM", 6, 14),
    Column::words("TO", 6, 14),
    Column { title: "done", width_min: 8, width_max: 24, is_right: false, gives_way: 3 },
    Column::numbers("BYTES", 6).gives_way(1),
    Column::numbers("FOR", 7).gives_way(2),
    Column::words("WHY", 10, 60).gives_way(4),
];

/// How many operations that are over are told of.
const OVER_MAX: usize = 5;

/// The pane alone.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect) {
    section(canvas, area);
}

/// The transfers that pass the filter.
pub fn shown<'a>(model: &'a Model, ui: &Ui) -> impl Iterator<Item = &'a TransferRow> {
    let passes = |transfer: &&TransferRow| {
        let source = transfer.source.as_deref().into_iter();
        ui.passes_any(source.chain([transfer.target.as_str(), transfer.stage]))
    };
    model.moves.transfers.iter().filter(passes)
}

/// The command for what is under way.
pub fn command(model: &Model) -> String {
    match model.moves.running() {
        Some(operation) => format!("op wait {}", operation.id),
        None if !model.moves.staged.is_empty() => "plan show".to_owned(),
        None => "op list".to_owned(),
    }
}

/// Plan, operations and transfers with their title.
pub fn section(canvas: &mut Canvas<'_>, area: Rect) {
    let moves = &canvas.model.moves;
    let rate = moves.bytes_per_s.filter(|rate| *rate > 0.0);
    let rate = rate.map(|rate| format!("{}B/s taken in", text::amount(Some(rate)))).unwrap_or_default();
    let limit =
        moves.limit_bytes_per_s.map(|limit| format!("  limit {}B/s a node", text::count(Some(limit))));
    let paused = if moves.is_paused { "  PAUSED" } else { "" };
    let share = match moves.background_percent {
        Some((least, most)) if least == most => format!("  {least}% of the time"),
        Some((least, most)) => format!("  {least}-{most}% of the time"),
        None => String::new(),
    };
    let says = format!("{rate}{share}{}{paused}", limit.unwrap_or_default());
    let mut rest = canvas.title(area, Pane::Moves, "TRANSFERS AND PLAN", says.trim_start(), "");
    if moves.partitions_at_once.is_none() {
        rest = canvas.line(rest, " what was staged, and what was under way, is not known", Role::Dim);
    } else if moves.staged.is_empty() && moves.operations.is_empty() && moves.background.is_empty() {
        rest = canvas.line(rest, " nothing is staged, and nothing moves", Role::Dim);
    }
    rest = background(canvas, rest);
    for change in &moves.staged {
        rest = canvas.line(rest, &format!(" staged: {change}"), Role::Transfer);
    }
    let (running, over): (Vec<_>, Vec<_>) = moves.operations.iter().partition(|operation| !operation.is_over);
    for operation in running.into_iter().chain(over.into_iter().take(OVER_MAX)) {
        rest = draw_operation(canvas, rest, operation);
    }
    if moves.transfers.is_empty() || rest.height < 2 {
        return;
    }
    let rows: Vec<Vec<Cell>> = shown(canvas.model, canvas.ui).map(transfer).collect();
    let chosen = (canvas.ui.pane == Pane::Moves).then_some(canvas.ui.line);
    canvas.table(rest, &TRANSFERS, &rows, (None, chosen), |hit| match hit {
        Hit::Row(row) => Some(Target::Line(row)),
        Hit::Heading(_) => None,
    });
}

/// Draws the rate, time remaining and limit of background work; returns the area below.
pub fn background(canvas: &mut Canvas<'_>, area: Rect) -> Rect {
    let lines = canvas.model.moves.background.iter().flat_map(Activity::lines);
    lines.fold(area, |rest, line| canvas.line(rest, &format!(" {line}"), Role::Transfer))
}

fn draw_operation(canvas: &mut Canvas<'_>, area: Rect, operation: &OperationRow) -> Rect {
    let began = text::time(operation.started_ms, canvas.zone);
    let how = match (operation.is_over, operation.left_ms) {
        (true, _) => {
            let ended_ms = operation.ended_ms.unwrap_or(operation.started_ms);
            format!("took {}", text::duration(ended_ms.saturating_sub(operation.started_ms)))
        }
        (false, Some(left_ms)) => {
            format!("{:.0}%, about {} left", operation.done_share * 100.0, text::duration(left_ms))
        }
        (false, None) => format!("{:.0}%", operation.done_share * 100.0),
    };
    let (joint, over, settled, all) =
        (operation.joint, operation.handed_over, operation.settled, operation.partitions);
    let line = format!(
        " {began} {} {}: {how}  {settled}+{over}+{joint} of {all} settled, handed over, filling  by {}",
        operation.state, operation.what, operation.author
    );
    let role = if operation.is_over { Role::Dim } else { Role::Transfer };
    let rest = canvas.line(area, &line, role);
    match &operation.stalled {
        Some(why) => canvas.line(rest, &format!("   stalled: {why}"), Role::Warn),
        None => rest,
    }
}

fn transfer(transfer: &TransferRow) -> Vec<Cell> {
    #[expect(clippy::cast_precision_loss, reason = "a bar")]
    let (done, all) = (transfer.bytes as f64, transfer.bytes_expected.max(transfer.bytes).max(1) as f64);
    let bar = Amounts { owned: Some(all), load: Some(done), target: None, full: all };
    vec![
        Cell::text(transfer.partition.to_string()),
        Cell::text(transfer.stage).role(if transfer.reason.is_some() { Role::Warn } else { Role::Text }),
        Cell::text(transfer.source.clone().unwrap_or_default()),
        Cell::text(transfer.target.clone()),
        Cell { content: Content::Bullet(bar), role: Role::Transfer, key: None },
        Cell::text(text::count(Some(transfer.bytes))),
        Cell::text(text::duration(transfer.stage_ms)),
        Cell::text(transfer.reason.clone().unwrap_or_default()),
    ]
}
