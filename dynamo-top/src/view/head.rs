//! Draws the header line and the findings banner.

use dynamo_ops::verdict::Standing;
use ratatui::layout::Rect;
use ratatui::text::Span;

use super::canvas::split;
use crate::state::clock::Mode;
use crate::stats::freshness::Freshness;
use crate::text;
use crate::tui::pane::Pane;
use crate::tui::theme::Role;
use crate::tui::widget::paint::{fit, put, truncate_to, width};
use crate::view::canvas::Canvas;

/// Longer filters are truncated, to leave room for the rest of the header.
const FILTER_WIDTH_MAX: u16 = 16;

/// The space between two segments.
const GAP: &str = "  ";

/// A part of the header.
struct Segment {
    /// On a narrow screen, the highest is dropped first.
    drop_order: u8,
    spans: Vec<Span<'static>>,
}

impl Segment {
    fn width(&self) -> u16 {
        fit(self.spans.iter().map(Span::width).sum::<usize>() + GAP.len())
    }
}

/// Draws the header and banner, and returns the area below.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect) -> Rect {
    let (first, rest) = split(area, 1);
    draw_header(canvas, first);
    // The findings pane makes the banner redundant.
    if canvas.ui.pane == Pane::Findings { rest } else { super::findings::draw_banner(canvas, rest) }
}

fn draw_header(canvas: &mut Canvas<'_>, area: Rect) {
    let (clock, role) = clock(canvas);
    let available = area.width.saturating_sub(width(&clock) + 1);
    put(canvas.buf, area, (available, 0), &clock, canvas.skin.style(role));
    let mut segments = segments(canvas);
    while segments.iter().map(Segment::width).fold(1, u16::saturating_add) > available {
        let least = segments.iter().enumerate().max_by_key(|(_, segment)| segment.drop_order);
        let Some((position, _)) = least else { return };
        segments.remove(position);
    }
    let spans = segments.into_iter().flat_map(|segment| segment.spans.into_iter().chain([GAP.into()]));
    canvas.spans(Rect { width: available, ..area }, [" ".into()].into_iter().chain(spans).collect());
}

fn segments(canvas: &Canvas<'_>) -> Vec<Segment> {
    let head = &canvas.model.head;
    let skin = canvas.skin;
    let plain = |drop_order, text: String, role| Segment { drop_order, spans: vec![skin.span(text, role)] };
    let rate = |rate, unit| Segment {
        drop_order: 4,
        spans: vec![skin.span(text::rate(Some(rate)), Role::Text), skin.span(unit, Role::Dim)],
    };
    let name = head.cluster.clone().unwrap_or_else(|| format!("({})", head.profile));
    let mut segments = vec![plain(5, name, Role::Title)];
    if head.is_demo {
        segments.push(plain(0, "DEMO".to_owned(), Role::Accent));
    }
    if head.nodes > 0 {
        segments.push(node_count(canvas));
    }
    segments.extend(head.gets_per_s.map(|gets| rate(gets, " get/s")));
    segments.extend(head.puts_per_s.map(|puts| rate(puts, " put/s")));
    segments.extend(head.failures_per_s.map(|failures| {
        if failures > 0.0 {
            plain(1, format!("{} errors/s", text::rate(Some(failures))), Role::Bad)
        } else {
            Segment { drop_order: 6, ..rate(0.0, " errors/s") }
        }
    }));
    if let Some([n, r, w]) = head.quorum {
        segments.push(match head.n_target {
            Some(target) => plain(2, format!("N{n}->{target} R{r} W{w}"), Role::Transfer),
            None if head.local_quorums => plain(7, format!("N{n} R{r} W{w} per zone"), Role::Dim),
            None => plain(7, format!("N{n} R{r} W{w}"), Role::Dim),
        });
    }
    segments.extend(head.ring_version.map(|version| plain(8, format!("ring {version}"), Role::Dim)));
    if let Some(at_ms) = head.baseline_ms {
        segments.push(plain(2, format!("vs {}", text::time(at_ms, canvas.zone)), Role::Baseline));
    }
    if let Some(filter) = canvas.ui.active_filter() {
        let filter = truncate_to(filter, FILTER_WIDTH_MAX, skin.glyphs.ellipsis());
        segments.push(plain(1, format!("/{filter}"), Role::Accent));
    }
    if let (Some(cost), true) = (head.cost, canvas.ui.shows_usage) {
        let memory = text::count(Some(cost.resident_bytes));
        let usage = format!("every {:.1}s cpu {:.1}% mem {memory}", head.delay_s, cost.cpu_percent);
        segments.push(plain(2, usage, Role::Dim));
    }
    segments
}

/// The mode, with the displayed time or the age of the data.
fn clock(canvas: &Canvas<'_>) -> (String, Role) {
    let head = &canvas.model.head;
    let time =
        if head.at_ms == 0 { String::new() } else { format!(" {}", text::time(head.at_ms, canvas.zone)) };
    let age = head.age_ms.map_or_default(|age| format!(" {}", text::duration(age)));
    match (head.mode, head.freshness) {
        (Mode::Frozen, _) => (format!("FROZEN{time}"), Role::Accent),
        (Mode::Live, Freshness::Live) if head.is_replay => (format!("REPLAY{time}"), Role::Accent),
        (Mode::Live, Freshness::Live) => (format!("LIVE{time}"), Role::Text),
        (Mode::Live, Freshness::Stale) => (format!("STALE{age}"), Role::Warn),
        (Mode::Live, Freshness::Down) => (format!("DOWN{age}"), Role::Bad),
    }
}

/// The lamp is green only if every node is up and no verdict is in doubt.
fn node_count(canvas: &Canvas<'_>) -> Segment {
    let model = canvas.model;
    let head = &model.head;
    let lamp = canvas.skin.glyphs.lamp();
    let standing = model.writes.verdict.standing().max(model.reads.verdict.standing());
    let role = if head.down > 0 || standing == Standing::Missed {
        Role::Bad
    } else if head.up < head.nodes || standing == Standing::Uncertain {
        Role::Warn
    } else {
        Role::Good
    };
    let count = format!(" {} of {} up", head.up, head.nodes);
    Segment { drop_order: 0, spans: vec![canvas.skin.span(lamp, role), canvas.skin.span(count, Role::Text)] }
}
