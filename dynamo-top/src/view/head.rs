//! Draws the header line and the findings banner.

use ratatui::layout::Rect;

use super::canvas::split;
use crate::state::clock::Mode;
use crate::stats::freshness::Freshness;
use crate::text;
use crate::tui::pane::Pane;
use crate::tui::theme::Role;
use crate::tui::widget::paint::{put, truncate_to, width};
use crate::view::canvas::Canvas;

/// Longer filters are truncated, to leave room for the rest of the header.
const FILTER_WIDTH_MAX: u16 = 16;

/// A header segment: its drop order (highest first), text and role.
type Segment = (u8, String, Role);

/// Draws the header and banner, and returns the area below.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect) -> Rect {
    let (first, rest) = split(area, 1);
    draw_header(canvas, first);
    // The findings pane makes the banner redundant.
    if canvas.ui.pane == Pane::Findings { rest } else { super::findings::draw_banner(canvas, rest) }
}

fn draw_header(canvas: &mut Canvas<'_>, area: Rect) {
    let mut segments = segments(canvas);
    let total_width = |segments: &[Segment]| {
        segments.iter().map(|(_, text, _)| width(text).saturating_add(2)).fold(0, u16::saturating_add)
    };
    while total_width(&segments) > area.width.saturating_add(1) && segments.len() > 1 {
        let Some(least) = segments.iter().map(|(rank, ..)| *rank).max() else { return };
        let Some(position) = segments.iter().rposition(|(rank, ..)| *rank == least) else { return };
        segments.remove(position);
    }
    let mut x = 1;
    for (_, text, role) in &segments {
        let text = truncate_to(text, area.width.saturating_sub(x), canvas.skin.glyphs.ellipsis());
        x = put(canvas.buf, area, (x, 0), &text, canvas.skin.style(*role)).saturating_add(2);
    }
}

fn segments(canvas: &Canvas<'_>) -> Vec<Segment> {
    let head = &canvas.model.head;
    let name = head.cluster.clone().unwrap_or_else(|| format!("({})", head.profile));
    let mut segments = vec![(9, "dynamo-top".to_owned(), Role::Dim)];
    if head.is_demo {
        segments.push((0, "DEMO".to_owned(), Role::Warn));
    }
    segments.extend([(3, name, Role::Title), clock(canvas)]);
    if head.nodes > 0 {
        segments.extend(node_counts(canvas));
    }
    if let Some(version) = head.ring_version {
        segments.push((5, format!("ring {version}"), Role::Text));
    }
    if let Some([n, r, w]) = head.quorum {
        segments.push(match head.n_target {
            Some(target) => (2, format!("N{n}->{target} R{r} W{w}"), Role::Transfer),
            None if head.local_quorums => (6, format!("N{n} R{r} W{w} per zone"), Role::Text),
            None => (6, format!("N{n} R{r} W{w}"), Role::Text),
        });
    }
    let ops = head.gets_per_s.zip(head.puts_per_s);
    if let Some((gets, puts)) = ops {
        let (gets, puts) = (text::amount(Some(gets)), text::amount(Some(puts)));
        // Use a fixed width, so that other segments do not flicker as the numbers change.
        segments.push((4, format!("{gets:>4} get/s {puts:>4} put/s"), Role::Text));
    }
    if let Some(rate) = head.failures_per_s.filter(|rate| *rate > 0.0) {
        segments.push((1, format!("{} fail/s", text::amount(Some(rate))), Role::Bad));
    }
    if let Some(at_ms) = head.baseline_ms {
        segments.push((2, format!("vs {}", text::time(at_ms, canvas.zone)), Role::Baseline));
    }
    if let Some(filter) = canvas.ui.active_filter() {
        let filter = truncate_to(filter, FILTER_WIDTH_MAX, canvas.skin.glyphs.ellipsis());
        segments.push((1, format!("/{filter}"), Role::Accent));
    }
    segments.push((8, format!("{:.1}s", head.delay_s), Role::Dim));
    if let (Some(cost), true) = (head.cost, canvas.ui.shows_usage) {
        let memory = text::count(Some(cost.resident_bytes));
        segments.push((2, format!("cpu {:.1}% mem {memory}", cost.cpu_percent), Role::Dim));
    }
    segments
}

/// The segment that shows the mode, with the displayed time or the age of the data.
fn clock(canvas: &Canvas<'_>) -> Segment {
    let head = &canvas.model.head;
    let time =
        if head.at_ms == 0 { String::new() } else { format!(" {}", text::time(head.at_ms, canvas.zone)) };
    let age = head.age_ms.map(|age| format!(" {}", text::duration(age))).unwrap_or_default();
    match (head.mode, head.freshness) {
        (Mode::Frozen, _) => (0, format!("FROZEN{time}"), Role::Accent),
        (Mode::Live, Freshness::Live) if head.is_replay => (0, format!("REPLAY{time}"), Role::Accent),
        (Mode::Live, Freshness::Live) => (0, format!("LIVE{time}"), Role::Good),
        (Mode::Live, Freshness::Stale) => (0, format!("STALE{age}"), Role::Warn),
        (Mode::Live, Freshness::Down) => (0, format!("DOWN{age}"), Role::Bad),
    }
}

fn node_counts(canvas: &Canvas<'_>) -> Vec<Segment> {
    let head = &canvas.model.head;
    let s = if head.nodes == 1 { "" } else { "s" };
    let mut segments = vec![(2, format!("{} node{s}: {} up", head.nodes, head.up), Role::Text)];
    if head.stale > 0 {
        segments.push((2, format!("{} stale", head.stale), Role::Warn));
    }
    if head.down > 0 {
        segments.push((1, format!("{} down", head.down), Role::Bad));
    }
    segments
}
