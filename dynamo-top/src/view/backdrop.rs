//! Gives the rows that a pane does not need to the overview, so that a short list is seen with its context.

use ratatui::layout::Rect;

use super::canvas::{Canvas, FRAME_ROWS, rows, split};
use super::{lines, overview};
use crate::app::ui::Ui;
use crate::tui::mouse::{Hits, Target};
use crate::tui::pane::Pane;

/// The overview needs this many rows to be worth them.
const OVERVIEW_HEIGHT_MIN: u16 = 24;

/// A pane grows in steps of this many rows, so that the overview does not move with every new line.
const STEP: u16 = 6;

/// Draws the overview at the bottom if there is room, and returns the area for the pane.
pub(super) fn draw(canvas: &mut Canvas<'_>, area: Rect, pane: Pane) -> Rect {
    let Some(needed) = needed(canvas, pane) else { return area };
    let (own, spare) = split(area, needed.div_ceil(STEP).saturating_mul(STEP));
    if spare.height < OVERVIEW_HEIGHT_MIN {
        return area;
    }
    // The pane's selection, order and filter do not apply to it.
    let ui = Ui { focus: Pane::Overview, by_bytes: canvas.ui.by_bytes, ..Ui::new(canvas.skin) };
    let mut backdrop =
        Canvas { ui: &ui, has_shown_command: true, buf: canvas.buf, hits: &mut Hits::default(), ..*canvas };
    overview::draw_without(&mut backdrop, spare, pane);
    canvas.hits.add(spare, Target::Pane(Pane::Overview));
    own
}

/// The rows that a pane can use. `None` if it fills any screen.
fn needed(canvas: &Canvas<'_>, pane: Pane) -> Option<u16> {
    let model = canvas.model;
    let listed = || rows(lines(model, canvas.ui, pane)).saturating_add(FRAME_ROWS);
    Some(match pane {
        Pane::Overview | Pane::Ring | Pane::Latency | Pane::Nodes | Pane::NodeDetail => return None,
        Pane::Matrix => rows(model.matrix.names.len()).saturating_add(FRAME_ROWS).saturating_mul(2),
        Pane::Events => listed(),
        // A finding has a headline and commands, and the selected one has its evidence.
        Pane::Findings => listed().saturating_mul(3),
        Pane::RangeDetail => {
            listed().saturating_add(rows(model.range_detail.as_ref()?.keys.len()) + 2 * FRAME_ROWS)
        }
        Pane::ConflictDetail => {
            listed().saturating_add(rows(model.conflict_detail.as_ref()?.changes.len()) + 4 * FRAME_ROWS)
        }
        // These have a summary above their table, or the details of a row below it.
        _ => listed().saturating_add(2 * FRAME_ROWS),
    })
}
