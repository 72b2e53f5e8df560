//! Draws the latency and contention of conditional writes, while there are any.

use ratatui::layout::Rect;

use super::canvas::Canvas;
use super::findings::wrap_text;
use crate::model::conditional::Conditional;
use crate::text;
use crate::tui::pane::Pane;
use crate::tui::theme::Role;

/// The latency, then the contention.
pub fn lines(stats: &Conditional) -> [String; 2] {
    let [queued, not_met, failed] =
        [stats.queued_share, stats.not_met_share, stats.failed_share].map(|share| text::percent(Some(share)));
    let p50 = text::latency(stats.p50_us);
    let p99 = text::latency(stats.p99_us);
    let retries = stats.retries_per_request;
    [
        format!("{}/s  p50 {p50}  p99 {p99}", text::amount(Some(stats.requests_per_s))),
        format!(
            " {queued}% queued  {retries:.2} retries/request  {not_met}% condition not met  {failed}% failed"
        ),
    ]
}

/// The rows that [`section`] needs on a wide screen.
pub const HEIGHT: u16 = 3;

pub fn section(canvas: &mut Canvas<'_>, area: Rect) {
    let Some(stats) = &canvas.model.conditional else { return };
    let [latency, contention] = lines(stats);
    let inner = canvas.title(area, Pane::Latency, "Conditional writes", &latency);
    let role = if stats.failed_share > 0.0 { Role::Warn } else { Role::Text };
    wrap_text(&contention, inner.width).iter().fold(inner, |rest, line| canvas.line(rest, line, role));
}
