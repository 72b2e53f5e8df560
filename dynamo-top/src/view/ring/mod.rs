//! Draws the ring: its picture, the range under the cursor, and the ring pane.

pub mod tables;

use ratatui::layout::Rect;
use ratatui::widgets::Widget;

use super::canvas::{Canvas, FRAME_ROWS, Frame, rows, split, split_left};
use super::findings::wrap_text;
use super::nodes;
use crate::model::Model;
use crate::model::ring::{BusyRange, Mark, RangeCell};
use crate::text;
use crate::tui::mouse::Target;
use crate::tui::pane::Pane;
use crate::tui::theme::Role;
use crate::tui::widget::paint::width;
use crate::tui::widget::ring::{self, Bars, Label, Placement, Range, Ring};

/// The most ranges that are numbered in the picture.
const LABELS_MAX: usize = 9;

/// The most that carry the longer number of their range.
const RANGE_LABELS_MAX: usize = 3;

/// From this height, the pane also draws the ranges across its whole width, in [`BARS_HEIGHT`] rows.
const HEIGHT_WITH_BARS: u16 = 30;
const BARS_HEIGHT: u16 = 10;

/// A narrower pane has no tables beside the picture.
const WIDTH_WITH_TABLES: u16 = 56;

/// Draws the full-screen pane.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect) {
    let bars_height = if area.height >= HEIGHT_WITH_BARS { BARS_HEIGHT } else { 0 };
    let (upper, bars) = split(area, area.height - bars_height);
    if area.width < WIDTH_WITH_TABLES {
        let (picture, below) = split(area, area.height.saturating_sub(4));
        panel(canvas, picture, false);
        draw_cursor(canvas, below);
        return;
    }
    let (left, right) = split_left(upper, width_for(upper));
    panel(canvas, left, true);
    let lists = draw_cursor(canvas, right);
    let keys_height = (rows(canvas.model.ring.keys.len().max(1)) + FRAME_ROWS).min(lists.height * 2 / 5);
    let (ranges, keys) = tables::side_by_side(lists).unwrap_or(split(lists, lists.height - keys_height));
    tables::busiest(canvas, ranges);
    tables::keys(canvas, keys, &canvas.model.ring.keys);
    let inner = canvas.title(bars, Pane::Ring, "Ranges", "0 to 255, from left to right");
    (&Bars { ranges: &ranges_of(canvas), labels: &labels(canvas, true), skin: canvas.skin })
        .render(inner, canvas.buf);
    canvas.hits.add(inner, Target::Ring(Placement::Bars(inner)));
}

/// The width that makes the picture round, but leaves most of an area to the tables.
pub fn width_for(area: Rect) -> u16 {
    area.height.saturating_mul(2).saturating_add(2).min(area.width / 5 * 2)
}

/// Draws the framed picture. With `is_ranked`, spikes carry their rank in a table, and otherwise their range.
pub fn panel(canvas: &mut Canvas<'_>, area: Rect, is_ranked: bool) {
    let unit = if canvas.ui.by_bytes { "B/s" } else { "op/s" };
    let note = canvas.skin.span(format!("{unit} by token range"), Role::Dim);
    let mut legend = legend(canvas, area.width.saturating_sub(4));
    // The first entry goes into the border, so that it usually costs the picture no row.
    let footnote = if legend.is_empty() { (String::new(), Role::Dim) } else { legend.remove(0) };
    let footnote = canvas.skin.span(footnote.0, footnote.1);
    let inner =
        canvas.frame(area, Pane::Ring, Frame { name: "Ring load", note, footnote, ..Frame::default() });
    let (picture, lines) = split(inner, inner.height - rows(legend.len()).min(inner.height / 4));
    let load = |range: &RangeCell| if canvas.ui.by_bytes { range.bytes_per_s } else { range.ops_per_s };
    let total = canvas.model.ring.ranges.iter().map(load).sum();
    let centre = [(text::rate(total), Role::Title), (unit.to_owned(), Role::Dim)];
    let ranges = ranges_of(canvas);
    let ring =
        Ring { ranges: &ranges, labels: &labels(canvas, is_ranked), centre: &centre, skin: canvas.skin };
    (&ring).render(picture, canvas.buf);
    canvas.hits.add(picture, Target::Ring(ring.placement(picture)));
    legend.iter().fold(lines, |rest, (text, role)| {
        canvas.line(rest, &format!("{text:>0$}", usize::from(rest.width.saturating_sub(1))), *role)
    });
}

fn ranges_of(canvas: &Canvas<'_>) -> Vec<Range> {
    let has_selection = nodes::selected(canvas.model, canvas.ui).is_some();
    let range = |cell: &RangeCell| {
        let usual = if cell.is_spike { Role::Warn } else { Role::Accent };
        let (role, mark) = match cell.mark {
            Some(Mark::NoQuorum) => (Role::Bad, Some(ring::Mark::NoQuorum)),
            _ if cell.is_on_selected_node => (usual, Some(ring::Mark::Track)),
            _ if has_selection => (Role::Gap, None),
            Some(Mark::ShortQuorum) => (Role::Warn, Some(ring::Mark::Track)),
            Some(Mark::Transfer) => (Role::Transfer, Some(ring::Mark::Track)),
            _ => (usual, None),
        };
        Range { load: cell.drawn_per_s, role, stands_out: cell.is_spike || role == Role::Bad, mark }
    };
    canvas.model.ring.ranges.iter().map(range).collect()
}

fn labels(canvas: &Canvas<'_>, is_ranked: bool) -> Vec<Label> {
    let ring = &canvas.model.ring;
    let has_cursor = canvas.ui.focused() == Pane::Ring;
    let spike = |(rank, busy): (usize, &BusyRange)| Label {
        range: busy.range.into(),
        text: if is_ranked { rank.to_string() } else { busy.range.to_string() },
        role: if has_cursor && busy.range == ring.cursor { Role::Selected } else { Role::Warn },
    };
    let count = if is_ranked { LABELS_MAX } else { RANGE_LABELS_MAX };
    let spikes = (1..).zip(&ring.busiest).take(count).filter(|(_, busy)| busy.is_spike);
    let mut labels: Vec<Label> = spikes.map(spike).collect();
    if has_cursor && labels.iter().all(|label| label.role != Role::Selected) {
        labels.insert(0, Label { range: ring.cursor.into(), text: "+".to_owned(), role: Role::Selected });
    }
    labels
}

/// Names the colours in the picture, and the states that have none. The most severe comes first.
fn legend(canvas: &Canvas<'_>, available: u16) -> Vec<(String, Role)> {
    let ring = &canvas.model.ring;
    let mut entries = Vec::new();
    let mut add = |count: usize, sign: &str, state: &str, role| {
        let long = format!("{sign}{} {state}", text::counted(count, "range"));
        if count > 0 {
            entries.push((
                if width(&long) <= available { long } else { format!("{sign}{count} {state}") },
                role,
            ));
        }
    };
    add(ring.count(Mark::NoQuorum), &format!("{} ", canvas.skin.glyphs.lost()), "without quorum", Role::Bad);
    if let Some(node) = nodes::selected(canvas.model, canvas.ui) {
        let owned = ring.ranges.iter().filter(|range| range.is_on_selected_node).count();
        add(owned, "", &format!("on {}", node.name), Role::Accent);
    }
    add(ring.count(Mark::Transfer), "", "moving", Role::Transfer);
    add(ring.count(Mark::ShortQuorum), "", "with no spare replica", Role::Warn);
    if canvas.ui.pane == Pane::Ring {
        let bound = if ring.knows_all_siblings { "" } else { "at least " };
        add(ring.count(Mark::Siblings), bound, "with siblings", Role::Text);
    }
    if !ring.is_known {
        entries.push(("current owners".to_owned(), Role::Dim));
    }
    entries
}

/// Describes the range under the cursor, and returns the area below.
fn draw_cursor(canvas: &mut Canvas<'_>, area: Rect) -> Rect {
    let ring = &canvas.model.ring;
    let Some(cell) = ring.ranges.get(usize::from(ring.cursor)) else { return area };
    let lines = wrap_text(&load(cell), area.width.saturating_sub(3));
    // Two rows on a narrow screen, so that the tables below do not move with the cursor.
    let (own, rest) = split(area, if area.width < 80 { 4 } else { 3 });
    let name = format!("Range {}", ring.cursor);
    let inner = canvas.title(own, Pane::Ring, &name, &format!("on {}", cell.owners.join(" ")));
    lines.iter().fold(inner, |rest, line| canvas.line(rest, &format!(" {line}"), Role::Text));
    rest
}

/// The `dynamo-ctl` arguments for the selected range, or for its hottest key if known.
pub fn command(model: &Model) -> String {
    let keys = model.range_detail.as_ref().map_or(&model.ring.keys, |detail| &detail.keys);
    let key = keys.iter().find(|key| key.range == model.ring.cursor);
    key.map_or_else(|| "ring show".to_owned(), |key| key.command.clone())
}

/// A range's load, size and state.
pub fn load(cell: &RangeCell) -> String {
    let mark = cell.mark.map(|mark| format!("  {}", mark.label()));
    let stored = cell.stored_bytes.map(|bytes| format!("  {}B stored", text::count(Some(bytes))));
    let before = cell.baseline_per_s.map(|rate| format!(" (was {})", text::amount(Some(rate))));
    format!(
        "{} op/s{}  {} put/s  {}B/s{}{}",
        text::amount(cell.ops_per_s),
        before.unwrap_or_default(),
        text::amount(cell.puts_per_s),
        text::amount(cell.bytes_per_s),
        stored.unwrap_or_default(),
        mark.unwrap_or_default()
    )
}
