//! Lays out the overview in one column, or two on a large screen. Sections that do not fit are dropped, the
//! node table last.

use ratatui::layout::Rect;

use super::canvas::{Canvas, rows, split, split_left};
use super::{events, latency, moves, nodes, ring, zones};
use crate::stats::op_kind::OpKind;

/// The minimum width for the two-column layout.
const TWO_COLUMNS_WIDTH: u16 = 140;

/// The minimum height for the two-column layout.
const TWO_COLUMNS_HEIGHT: u16 = 26;

/// Below this height, only the node table is shown.
const HEIGHT_OF_TWO: u16 = 9;

/// Below this height, the ring is omitted.
const HEIGHT_OF_THREE: u16 = 15;

/// The zones leave the heat map at least this many rows.
const HEIGHT_OF_LATENCY: u16 = 10;

pub fn draw(canvas: &mut Canvas<'_>, area: Rect) {
    let area = super::conditional::draw(canvas, area, HEIGHT_OF_THREE);
    if area.width >= TWO_COLUMNS_WIDTH && area.height >= TWO_COLUMNS_HEIGHT {
        return beside(canvas, area);
    }
    let spare = area.height.saturating_sub(rows(2 * canvas.model.moves.background.len()));
    let area = if spare >= HEIGHT_OF_THREE { moves::background(canvas, area) } else { area };
    // One row per node, plus the title and headings.
    let wanted = rows(canvas.model.nodes.rows.len()).saturating_add(2);
    if area.height < HEIGHT_OF_TWO {
        return nodes::section(canvas, area);
    }
    if area.height < HEIGHT_OF_THREE {
        let (upper, lower) = split(area, wanted.min(area.height.saturating_sub(6)).max(3));
        nodes::section(canvas, upper);
        return latency::section(canvas, lower, canvas.ui.kind);
    }
    let of_ring = if area.height >= 19 { 6 } else { 4 };
    let (upper, rest) = split(area, of_ring);
    let (middle, lower) = split(rest, wanted.min(rest.height.saturating_sub(6)));
    ring::section(canvas, upper);
    nodes::section(canvas, middle);
    let lower = zones::section(canvas, lower, HEIGHT_OF_LATENCY);
    latency::section(canvas, lower, canvas.ui.kind);
}

fn beside(canvas: &mut Canvas<'_>, area: Rect) {
    let (left, right) = split_left(area, area.width / 2);
    let of_nodes = rows(canvas.model.nodes.rows.len()).saturating_add(2).min(left.height / 2);
    let of_ring = (left.height / 2).min(left.height - of_nodes).min(20);
    let (upper, rest) = split(left, of_ring);
    let of_zones = match canvas.model.topology.links.len() {
        0 => 0,
        links => rows(links + 2).min(rest.height / 4),
    };
    let (middle, lower) = split(rest, (of_nodes + of_zones).max(rest.height / 3).min(rest.height));
    ring::section(canvas, upper);
    let middle = zones::section(canvas, middle, of_nodes);
    nodes::section(canvas, middle);
    let (of_moves, of_events) = split(lower, lower.height / 2);
    moves::draw(canvas, of_moves);
    events::draw(canvas, of_events);
    let (writes, rest) = split(right, right.height.saturating_mul(2) / 5);
    let (reads, ranks) = split(rest, rest.height.saturating_mul(3) / 5);
    latency::section(canvas, writes, OpKind::Writes);
    latency::section(canvas, reads, OpKind::Reads);
    latency::ranks(canvas, ranks, canvas.ui.kind);
}
