//! Draws the latency and contention of conditional writes, while there are any.

use ratatui::layout::Rect;

use super::canvas::{Canvas, split};
use crate::model::conditional::Conditional;
use crate::text;
use crate::tui::pane::Pane;
use crate::tui::theme::Role;

/// The latency, then the contention.
pub fn lines(stats: &Conditional) -> [String; 2] {
    let [queued, not_met, failed] =
        [stats.queued_share, stats.not_met_share, stats.failed_share].map(|share| text::percent(Some(share)));
    let (p50, p99) = (text::latency(stats.p50_us), text::latency(stats.p99_us));
    let retries = stats.retries_per_request;
    [
        format!("{}/s  p50 {p50}  p99 {p99}", text::amount(Some(stats.requests_per_s))),
        format!(
            " {queued}% queued  {retries:.2} retries/request  {not_met}% condition not met  {failed}% failed"
        ),
    ]
}

/// Draws at the bottom if `reserved` rows remain, and returns the area above.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect, reserved: u16) -> Rect {
    let Some(stats) = canvas.model.conditional.as_ref().filter(|_| area.height >= reserved + 2) else {
        return area;
    };
    let (rest, bottom) = split(area, area.height - 2);
    let [latency, contention] = lines(stats);
    let bottom = canvas.title(bottom, Pane::Latency, "CONDITIONAL WRITES", &latency, "");
    canvas.line(bottom, &contention, if stats.failed_share > 0.0 { Role::Warn } else { Role::Text });
    rest
}
