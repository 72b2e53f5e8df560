//! Lays out the overview. The ring and the two charts keep their places whatever happens; other sections share
//! the space that the node table leaves, and the bottom of a tall screen.

use ratatui::layout::{Constraint, Layout, Rect};

use super::canvas::{Canvas, FRAME_ROWS, rows, split, split_left};
use super::{conditional, events, latency, listing, moves, nodes, ring, zones};
use crate::model::Model;
use crate::stats::op_kind::OpKind;
use crate::tui::pane::Pane;

/// A smaller area has only the node table and the verdicts.
const WIDTH_MIN: u16 = 56;
const HEIGHT_MIN: u16 = 14;

/// The height of the charts, with their borders.
const CHART_HEIGHT_MIN: u16 = 6;
const CHART_HEIGHT_MAX: u16 = 16;

/// The height of the ring, if that leaves a band of at least [`BAND_HEIGHT_MIN`] at the bottom.
const RING_HEIGHT: u16 = 26;
const BAND_HEIGHT_MIN: u16 = 6;

/// The least width of a section in that band.
const SECTION_WIDTH: u16 = 64;

/// The busiest ranges get a table if this many fit.
const RANGES_MIN: u16 = 2;

/// A node table that is cut short for them keeps this height.
const NODES_HEIGHT_MIN: u16 = 14;

/// What the overview shows where it has room.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Section {
    Moves,
    Zones,
    Conditional,
    Events,
    Listing(Pane),
}

impl Section {
    /// Those with something to show, most important first.
    fn all(model: &Model) -> Vec<Self> {
        let sections = [
            (Self::Moves, moves::is_active(model)),
            (Self::Zones, zones::height(model) > 0),
            (Self::Conditional, model.conditional.is_some()),
            (Self::Events, true),
            (Self::Listing(Pane::Clients), model.clients.is_some()),
            (Self::Listing(Pane::Buckets), model.buckets.is_some()),
        ];
        sections.into_iter().filter(|(_, is_shown)| *is_shown).map(|(section, _)| section).collect()
    }

    /// The pane that has it in full.
    fn pane(self) -> Pane {
        match self {
            Self::Moves => Pane::Moves,
            Self::Zones => Pane::Zones,
            Self::Conditional => Pane::Latency,
            Self::Events => Pane::Events,
            Self::Listing(pane) => pane,
        }
    }

    /// The rows that it needs beside the ring.
    fn height(self, model: &Model) -> Option<u16> {
        match self {
            Self::Moves => Some(5),
            Self::Zones => Some(zones::height(model).min(FRAME_ROWS + 2)),
            Self::Conditional => Some(conditional::HEIGHT + 1),
            Self::Events | Self::Listing(_) => None,
        }
    }

    fn draw(self, canvas: &mut Canvas<'_>, area: Rect) {
        match self {
            Self::Moves => moves::draw(canvas, area),
            Self::Zones => zones::section(canvas, area),
            Self::Conditional => conditional::section(canvas, area),
            Self::Events => events::draw(canvas, area),
            Self::Listing(pane) => listing::section(canvas, area, pane),
        }
    }
}

pub fn draw(canvas: &mut Canvas<'_>, area: Rect) {
    draw_without(canvas, area, Pane::Overview);
}

/// Leaves out the section that repeats a pane.
pub(super) fn draw_without(canvas: &mut Canvas<'_>, area: Rect, pane: Pane) {
    if area.width < WIDTH_MIN || area.height < HEIGHT_MIN {
        return draw_small(canvas, area);
    }
    let chart_height = (area.height.saturating_mul(3) / 8).clamp(CHART_HEIGHT_MIN, CHART_HEIGHT_MAX);
    let rest = area.height - chart_height;
    let ring_height = if rest >= RING_HEIGHT + BAND_HEIGHT_MIN { RING_HEIGHT } else { rest };
    let (top, lower) = split(area, ring_height);
    let (charts, band) = split(lower, chart_height);
    let (left, right) = split_left(top, ring::width_for(top));
    let (writes, reads) = split_left(charts, charts.width / 2);
    latency::chart::draw(canvas, writes, OpKind::Writes);
    latency::chart::draw(canvas, reads, OpKind::Reads);

    let mut sections = Section::all(canvas.model);
    sections.retain(|section| section.pane() != pane);
    let in_band =
        if band.is_empty() { 0 } else { sections.len().min((band.width / SECTION_WIDTH).max(1).into()) };
    let places = Layout::horizontal(vec![Constraint::Fill(1); in_band]).split(band);
    for (section, place) in sections.drain(..in_band).zip(places.iter()) {
        section.draw(canvas, *place);
    }
    let lists_ranges = draw_tables(canvas, right, &sections);
    ring::panel(canvas, left, lists_ranges);
}

/// Draws the nodes, and below them what fits. Returns whether that includes the busiest ranges.
fn draw_tables(canvas: &mut Canvas<'_>, area: Rect, sections: &[Section]) -> bool {
    let table_height = rows(canvas.model.nodes.rows.len().max(1)).saturating_add(FRAME_ROWS);
    let ranges_height = FRAME_ROWS + RANGES_MIN;
    let left_for_nodes = area.height.saturating_sub(ranges_height);
    if left_for_nodes < table_height.min(NODES_HEIGHT_MIN) {
        nodes::section(canvas, area, &ring::tables::summary(canvas));
        return false;
    }
    // One more row says what quorums wait for.
    let (upper, mut lower) = split(area, table_height.saturating_add(1).min(left_for_nodes));
    nodes::section(canvas, upper, &[]);
    for section in sections {
        let Some(height) = section.height(canvas.model) else { continue };
        if lower.height > ranges_height + height {
            let place;
            (lower, place) = split(lower, lower.height - height);
            section.draw(canvas, place);
        }
    }
    if let Some((ranges, keys)) = ring::tables::side_by_side(lower) {
        ring::tables::keys(canvas, keys, &canvas.model.ring.keys);
        lower = ranges;
    }
    ring::tables::busiest(canvas, lower);
    true
}

fn draw_small(canvas: &mut Canvas<'_>, area: Rect) {
    let verdict_rows = if area.height > FRAME_ROWS + 2 { 2 } else { 0 };
    let (table, mut lines) = split(area, area.height - verdict_rows);
    nodes::section(canvas, table, &[]);
    for (name, kind) in [("writes", OpKind::Writes), ("reads ", OpKind::Reads)] {
        let verdict = latency::verdict(canvas, kind, area.width.saturating_sub(8));
        lines = canvas.spans(lines, vec![format!(" {name} ").into(), verdict]);
    }
}
