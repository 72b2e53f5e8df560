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
const HEIGHT_WITH_LATENCY: u16 = 9;

/// Below this height, the ring is omitted.
const HEIGHT_WITH_RING: u16 = 15;

/// The zones leave the heat map at least this many rows.
const LATENCY_HEIGHT_MIN: u16 = 10;

pub fn draw(canvas: &mut Canvas<'_>, area: Rect) {
    let area = super::conditional::draw(canvas, area, HEIGHT_WITH_RING);
    if area.width >= TWO_COLUMNS_WIDTH && area.height >= TWO_COLUMNS_HEIGHT {
        return draw_two_columns(canvas, area);
    }
    let spare = area.height.saturating_sub(rows(2 * canvas.model.moves.background.len()));
    let area = if spare >= HEIGHT_WITH_RING { moves::background(canvas, area) } else { area };
    // One row per node, plus the title and headings.
    let wanted = rows(canvas.model.nodes.rows.len()).saturating_add(2);
    if area.height < HEIGHT_WITH_LATENCY {
        return nodes::section(canvas, area);
    }
    if area.height < HEIGHT_WITH_RING {
        let (upper, lower) = split(area, wanted.min(area.height.saturating_sub(6)).max(3));
        nodes::section(canvas, upper);
        return latency::section(canvas, lower, canvas.ui.kind);
    }
    let ring_height = if area.height >= 19 { 6 } else { 4 };
    let (upper, rest) = split(area, ring_height);
    let (middle, lower) = split(rest, wanted.min(rest.height.saturating_sub(6)));
    ring::section(canvas, upper);
    nodes::section(canvas, middle);
    let lower = zones::section(canvas, lower, LATENCY_HEIGHT_MIN);
    latency::section(canvas, lower, canvas.ui.kind);
}

fn draw_two_columns(canvas: &mut Canvas<'_>, area: Rect) {
    let (left, right) = split_left(area, area.width / 2);
    let nodes_height = rows(canvas.model.nodes.rows.len()).saturating_add(2).min(left.height / 2);
    let ring_height = (left.height / 2).min(left.height - nodes_height).min(20);
    let (upper, rest) = split(left, ring_height);
    let zones_height = match canvas.model.topology.links.len() {
        0 => 0,
        links => rows(links + 2).min(rest.height / 4),
    };
    let (middle, lower) = split(rest, (nodes_height + zones_height).max(rest.height / 3).min(rest.height));
    ring::section(canvas, upper);
    let middle = zones::section(canvas, middle, nodes_height);
    nodes::section(canvas, middle);
    let (moves_area, events_area) = split(lower, lower.height / 2);
    moves::draw(canvas, moves_area);
    events::draw(canvas, events_area);
    let (writes, rest) = split(right, right.height.saturating_mul(2) / 5);
    let (reads, ranks) = split(rest, rest.height.saturating_mul(3) / 5);
    latency::section(canvas, writes, OpKind::Writes);
    latency::section(canvas, reads, OpKind::Reads);
    latency::ranks(canvas, ranks, canvas.ui.kind);
}
