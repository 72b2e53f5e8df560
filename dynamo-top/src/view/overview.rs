//! Lays out the overview in one column, or two on a large screen. Sections that do not fit are dropped, the
//! node table last.

use ratatui::layout::Rect;

use super::canvas::{Canvas, rows, split, split_left};
use super::{events, latency, listing, moves, nodes, ring, zones};
use crate::model::Model;
use crate::model::scene::WIDE_COLUMNS;
use crate::stats::op_kind::OpKind;
use crate::tui::pane::Pane;

/// The minimum width for the two-column layout.
const TWO_COLUMNS_WIDTH: u16 = WIDE_COLUMNS + super::GUTTER_WIDTH;

/// The minimum height for the two-column layout.
const TWO_COLUMNS_HEIGHT: u16 = 26;

/// Below this height, only the node table is shown.
const HEIGHT_WITH_LATENCY: u16 = 9;

/// Below this height, the ring is omitted.
const HEIGHT_WITH_RING: u16 = 14;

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
        return both_latencies(canvas, lower);
    }
    let ring_height = match area.height {
        ..19 => 4,
        19..32 => 6,
        _ => ring::HEIGHT_WITH_MARKERS,
    };
    let (upper, rest) = split(area, ring_height);
    let (middle, lower) = split(
        rest,
        wanted.min(rest.height.saturating_sub(6)).min((rest.height / 3).max(nodes::ROWS_MIN + 2)),
    );
    ring::section(canvas, upper);
    nodes::section(canvas, middle);
    let lower = zones::section(canvas, lower, LATENCY_HEIGHT_MIN);
    both_latencies(canvas, lower);
}

/// The other kind of request gets a chart if there is room, and otherwise only its figures.
fn both_latencies(canvas: &mut Canvas<'_>, area: Rect) {
    let other = if area.height >= 16 { area.height / 2 } else { 1 };
    let (upper, lower) = split(area, area.height.saturating_sub(other));
    latency::section(canvas, upper, canvas.ui.kind);
    latency::section(canvas, lower, canvas.ui.kind.other());
}

/// The ring and the events span both columns.
fn draw_two_columns(canvas: &mut Canvas<'_>, area: Rect) {
    let mut rest = area;
    let [top, table, links, maps, acks, usage, log] = heights(canvas.model, area.height).map(|height| {
        let band;
        (band, rest) = split(rest, height);
        band
    });
    let halves = |band| split_left(band, area.width / 2);
    let ((writes, reads), (ranks, changes)) = (halves(maps), halves(acks));
    let keys_width = if canvas.model.ring.keys.is_empty() { 0 } else { area.width / 3 };
    let (table, keys) = split_left(table, area.width - keys_width);
    ring::section(canvas, top);
    ring::keys(canvas, keys, &canvas.model.ring.keys);
    nodes::section(canvas, table);
    zones::section(canvas, links, 0);
    latency::section(canvas, writes, OpKind::Writes);
    latency::section(canvas, reads, OpKind::Reads);
    latency::ranks(canvas, ranks, canvas.ui.kind);
    let moves = &canvas.model.moves;
    if moves.running().is_some()
        || moves.is_paused
        || !moves.staged.is_empty()
        || !moves.background.is_empty()
    {
        moves::draw(canvas, changes);
    } else {
        latency::ranks(canvas, changes, canvas.ui.kind.other());
    }
    clients_and_buckets(canvas, usage);
    events::draw(canvas, log);
}

/// Divides the rows among the bands of the two-column layout, top to bottom.
fn heights(model: &Model, total: u16) -> [u16; 7] {
    let nodes = table_height(model.nodes.rows.len().max(1)).min(total / 4 + 1);
    let links = table_height(zones::notable_links(&model.topology).len().min(6));
    let acks = rows(model.writes.ranks.len() + model.nodes.rows.len().min(3) + 2).clamp(5, 9);
    let (usage, events) = (clients_and_buckets_height(model), table_height(model.events.len()));
    // Each pass grows the bands to these heights while rows remain.
    let passes = [
        [6, nodes, 0, 9, 5, 0, 0],
        [ring::HEIGHT_WITH_MARKERS, nodes, links.min(4), 14, acks, usage.min(5), events.min(4)],
        [0, 0, links, 20, 0, usage.min(8), events.min(6)],
        [0, 0, 0, total, 0, 0, 0],
    ];
    let (mut heights, mut spare) = ([0_u16; 7], total);
    for pass in passes {
        for (height, wanted) in heights.iter_mut().zip(pass) {
            let more = wanted.saturating_sub(*height).min(spare);
            if *height + more >= table_height(1) {
                (*height, spare) = (*height + more, spare - more);
            }
        }
    }
    heights
}

/// Includes the title and headings; zero without rows.
fn table_height(count: usize) -> u16 {
    if count == 0 { 0 } else { rows(count + 2) }
}

fn clients_and_buckets_height(model: &Model) -> u16 {
    let clients = model.clients.as_ref().map_or(0, |clients| clients.rows.len());
    table_height(clients.max(model.buckets.as_ref().map_or(0, |buckets| buckets.rows.len())))
}

/// Draws the clients beside the buckets if they fit, and returns the area below.
pub(super) fn clients_and_buckets(canvas: &mut Canvas<'_>, area: Rect) -> Rect {
    let (band, rest) = split(area, clients_and_buckets_height(canvas.model));
    if band.height < table_height(1) {
        return area;
    }
    let (left, right) = split_left(band, band.width / 5 * 3);
    listing::section(canvas, left, Pane::Clients);
    listing::section(canvas, right, Pane::Buckets);
    rest
}
