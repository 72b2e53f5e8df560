//! Draws staged changes, operation progress and partition transfers.

use dynamo_ops::findings::background::Activity;
use ratatui::layout::Rect;

use super::canvas::Canvas;
use crate::app::ui::Ui;
use crate::model::Model;
use crate::model::moves::{OperationRow, TransferRow};
use crate::text;
use crate::tui::pane::Pane;
use crate::tui::theme::Role;
use crate::tui::widget::bullet::Amounts;
use crate::tui::widget::table::{Cell, Column, Content};

const TRANSFERS: [Column; 8] = [
    Column::numeric("PART", 5),
    Column::text("STAGE", 9, 10),
    Column::text("FROM", 6, 14),
    Column::text("TO", 6, 14),
    Column { title: "PROGRESS", width_min: 8, width_max: 24, is_right_aligned: false, drop_order: 3 },
    Column::numeric("BYTES", 6).drop_order(1),
    Column::numeric("ELAPSED", 7).drop_order(2),
    Column::text("REASON", 10, 60).drop_order(4),
];

/// The number of finished operations shown.
const FINISHED_MAX: usize = 5;

/// The transfers that pass the filter.
pub fn shown<'a>(model: &'a Model, ui: &Ui) -> impl Iterator<Item = &'a TransferRow> {
    let matches_filter = |transfer: &&TransferRow| {
        let source = transfer.source.as_deref().into_iter();
        ui.matches_filter_any(source.chain([transfer.target.as_str(), transfer.stage_label()]))
    };
    model.moves.transfers.iter().filter(matches_filter)
}

/// The `dynamo-ctl` arguments for the running operation or staged plan.
pub fn command(model: &Model) -> String {
    match model.moves.running() {
        Some(operation) => format!("op wait {}", operation.id),
        None if !model.moves.staged.is_empty() => "plan show".to_owned(),
        None => "op list".to_owned(),
    }
}

/// Whether anything is staged, moving or paused.
pub fn is_active(model: &Model) -> bool {
    let moves = &model.moves;
    moves.running().is_some() || moves.is_paused || !moves.staged.is_empty() || !moves.background.is_empty()
}

/// Draws the staged plan, operations and transfers.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect) {
    let moves = &canvas.model.moves;
    let rate = moves.bytes_per_s.filter(|rate| *rate > 0.0);
    let rate = rate.map_or_default(|rate| format!("{}B/s", text::amount(Some(rate))));
    let limit =
        moves.limit_bytes_per_s.map(|limit| format!("  limit {}B/s per node", text::count(Some(limit))));
    let paused = if moves.is_paused { "  PAUSED" } else { "" };
    let share = match moves.background_percent {
        Some((least, most)) if least == most => format!("  share {least}%"),
        Some((least, most)) => format!("  share {least}-{most}%"),
        None => String::new(),
    };
    let description = format!("{rate}{share}{}{paused}", limit.unwrap_or_default());
    let mut rest = canvas.title(area, Pane::Moves, "Partition moves", description.trim_start());
    if moves.partitions_at_once.is_none() {
        rest = canvas.line(rest, " no plan or operation data for this time", Role::Dim);
    } else if moves.staged.is_empty() && moves.operations.is_empty() && moves.background.is_empty() {
        rest = canvas.line(rest, " no staged changes or transfers", Role::Dim);
    }
    rest = background(canvas, rest);
    for change in &moves.staged {
        rest = canvas.line(rest, &format!(" staged: {change}"), Role::Transfer);
    }
    let (running, over): (Vec<_>, Vec<_>) = moves.operations.iter().partition(|operation| !operation.is_over);
    for operation in running.into_iter().chain(over.into_iter().take(FINISHED_MAX)) {
        rest = draw_operation(canvas, rest, operation);
    }
    if moves.transfers.is_empty() || rest.height < 2 {
        return;
    }
    let rows: Vec<Vec<Cell>> = shown(canvas.model, canvas.ui).map(transfer).collect();
    canvas.list(rest, Pane::Moves, &TRANSFERS, &rows);
}

/// Draws the rate, time remaining and limit of background work; returns the area below.
fn background(canvas: &mut Canvas<'_>, area: Rect) -> Rect {
    let lines = canvas.model.moves.background.iter().flat_map(Activity::lines);
    let lines = lines.flat_map(|line| super::findings::wrap_text(&line, area.width.saturating_sub(1)));
    lines.fold(area, |rest, line| canvas.line(rest, &format!(" {line}"), Role::Transfer))
}

fn draw_operation(canvas: &mut Canvas<'_>, area: Rect, operation: &OperationRow) -> Rect {
    let started = text::time(operation.started_ms, canvas.zone);
    let how = match (operation.is_over, operation.left_ms) {
        (true, _) => {
            let ended_ms = operation.ended_ms.unwrap_or(operation.started_ms);
            format!("took {}", text::duration(ended_ms.saturating_sub(operation.started_ms)))
        }
        (false, Some(left_ms)) => {
            format!("{:.0}%, ETA {}", operation.done_share * 100.0, text::duration(left_ms))
        }
        (false, None) => format!("{:.0}%", operation.done_share * 100.0),
    };
    let joint = operation.joint;
    let over = operation.handed_over;
    let settled = operation.settled;
    let all = operation.partitions;
    let line = format!(" {started} {} {}: {how} (by {})", operation.state, operation.what, operation.author);
    let role = if operation.is_over { Role::Dim } else { Role::Transfer };
    let rest = canvas.line(area, &line, role);
    let progress = format!("   partitions: {settled}/{all} done, {over} handed off, {joint} streaming");
    let rest = if operation.state == "done" { rest } else { canvas.line(rest, &progress, role) };
    let Some(reason) = &operation.stalled else { return rest };
    let (label, role) = if operation.is_over { ("", role) } else { ("stalled: ", Role::Warn) };
    // The reason ends with the commands to run.
    let lines = super::findings::wrap_text(&format!("{label}{reason}"), area.width.saturating_sub(3));
    lines.iter().fold(rest, |rest, line| canvas.line(rest, &format!("   {line}"), role))
}

fn transfer(transfer: &TransferRow) -> Vec<Cell> {
    #[expect(clippy::cast_precision_loss, reason = "a bar")]
    let done = transfer.bytes as f64;
    #[expect(clippy::cast_precision_loss, reason = "a bar")]
    let all = transfer.bytes_expected.max(transfer.bytes).max(1) as f64;
    let bar = Amounts { load: Some(done), fair: None, full: all };
    vec![
        Cell::text(transfer.partition.to_string()),
        Cell::text(transfer.stage_label()).role(if transfer.reason.is_some() {
            Role::Warn
        } else {
            Role::Text
        }),
        Cell::text(transfer.source.clone().unwrap_or_default()),
        Cell::text(transfer.target.clone()),
        Cell { content: Content::Bullet(bar), role: Role::Transfer, key: None },
        Cell::text(text::count(Some(transfer.bytes))),
        Cell::text(text::duration(transfer.stage_ms)),
        Cell::text(transfer.reason.clone().unwrap_or_default()),
    ]
}
