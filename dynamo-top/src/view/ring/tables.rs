//! Lists the busiest ranges and the hottest keys.

use ratatui::layout::Rect;
use ratatui::text::Span;

use crate::model::ring::{BusyRange, HotKey};
use crate::text;
use crate::tui::mouse::Target;
use crate::tui::pane::Pane;
use crate::tui::theme::Role;
use crate::tui::widget::paint::width;
use crate::tui::widget::table::{Cell, Column, Hit};
use crate::view::canvas::{Canvas, Frame, split_left};

const RANGES: [Column; 6] = [
    Column::numeric("#", 2).drop_order(0),
    Column::numeric("RANGE", 5).drop_order(0),
    Column::numeric("SHARE", 5).drop_order(0),
    Column::numeric("OP/S", 6).drop_order(3),
    Column::text("HOTTEST-KEY", 11, 40).drop_order(1),
    Column::text("OWNERS", 20, 60).drop_order(2),
];

const WIDTH_WITH_OWNERS: u16 = 64;

const KEYS: [Column; 8] = [
    Column::text("BUCKET", 8, 16).drop_order(2),
    Column::text("KEY", 14, 32),
    Column::numeric("OP/S", 6),
    Column::numeric("PUT/S", 6).drop_order(4),
    Column::numeric("B/S", 6).drop_order(5),
    Column::numeric("RANGE", 5).drop_order(3),
    Column::numeric("PARTITION", 9).drop_order(7),
    Column::text("OWNERS", 20, 40).drop_order(6),
];

/// The places of the busiest ranges and the hottest keys in an area that is wide enough for both.
pub fn side_by_side(area: Rect) -> Option<(Rect, Rect)> {
    (area.width >= 130).then(|| split_left(area, area.width / 20 * 11))
}

/// Draws the framed table of the busiest ranges. Those that stand out have the numbers of the picture.
pub fn busiest(canvas: &mut Canvas<'_>, area: Rect) {
    let ring = &canvas.model.ring;
    let is_even = ring.busiest.first().is_some_and(|busy| !busy.is_spike);
    let note = if is_even { "none stands out" } else { "" };
    // A narrow table has no column for the owners.
    let spike = ring.busiest.first().filter(|busy| busy.is_spike && area.width < WIDTH_WITH_OWNERS);
    let owners = spike.map_or_default(|busy| format!("#1 is on {}", busy.owners.join(" ")));
    let frame = Frame {
        name: "Busiest ranges",
        note: canvas.skin.span(note, Role::Dim),
        footnote: canvas.skin.span(owners, Role::Dim),
        ..Frame::default()
    };
    let inner = canvas.frame(area, Pane::Ring, frame);
    if ring.busiest.is_empty() {
        let rest = canvas.line(inner, " no requests were served", Role::Dim);
        if !canvas.model.head.is_replay && canvas.model.head.up > 0 {
            canvas.line(rest, &format!(" `{} bench` generates some", canvas.ctl), Role::Dim);
        }
        return;
    }
    let rows: Vec<_> = (1..).zip(&ring.busiest).map(|(rank, busy)| range(rank, busy)).collect();
    let mut columns = RANGES;
    let [.., key, _] = &mut columns;
    let shown = ring.busiest.iter().take(inner.height.into());
    let longest = shown.filter_map(|busy| busy.hottest_key.as_deref()).map(width).max().unwrap_or(0);
    // The key matters more than the owners, which a narrow table drops.
    key.width_max = longest.clamp(key.width_min, key.width_max);
    key.width_min = key.width_max.min(20);
    let has_cursor = canvas.ui.focused() == Pane::Ring;
    let selected = ring.busiest.iter().position(|busy| has_cursor && busy.range == ring.cursor);
    canvas.table(inner, &columns, &rows, (None, selected), |hit| match hit {
        Hit::Row(row) => ring.busiest.get(row).map(|busy| Target::Range(busy.range)),
        Hit::Heading(_) => None,
    });
}

fn range(rank: usize, busy: &BusyRange) -> Vec<Cell> {
    vec![
        Cell::text(rank.to_string()).role(if busy.is_spike { Role::Warn } else { Role::Dim }),
        Cell::text(busy.range.to_string()),
        Cell::text(percent(busy.share)),
        Cell::text(text::rate(Some(busy.ops_per_s))),
        Cell::text(busy.hottest_key.clone().unwrap_or_default()),
        Cell::text(busy.owners.join(" ")).role(Role::Dim),
    ]
}

fn percent(share: f64) -> String {
    if share < 0.9995 { format!("{}%", text::percent(Some(share))) } else { "100%".to_owned() }
}

/// A sentence about the busiest range, for where its table does not fit. Empty if it does not stand out.
pub fn summary(canvas: &Canvas<'_>) -> Vec<Span<'static>> {
    let Some(busy) = canvas.model.ring.busiest.first().filter(|busy| busy.is_spike) else {
        return Vec::new();
    };
    let skin = canvas.skin;
    let mut spans = vec![
        skin.span(" Range ", Role::Dim),
        skin.span(busy.range.to_string(), Role::Warn),
        skin.span(format!(" has {}", percent(busy.share)), Role::Dim),
    ];
    if let (Some(key), true) = (&busy.hottest_key, busy.hottest_key_share > Some(0.5)) {
        spans.extend([skin.span(", mostly ", Role::Dim), skin.span(key, Role::Text)]);
    }
    spans
}

/// Draws a framed table of hot keys.
pub fn keys(canvas: &mut Canvas<'_>, area: Rect, keys: &[HotKey]) {
    let rest = canvas.title(area, Pane::Ring, "Hottest keys", "estimated");
    if keys.is_empty() {
        canvas.line(rest, " none among the 20 hottest keys of any node", Role::Dim);
        return;
    }
    let matches_filter = |key: &&HotKey| {
        let names = key.owners.iter().chain([&key.key, &key.bucket]).map(String::as_str);
        canvas.ui.active_filter().is_none() || canvas.ui.matches_filter_any(names)
    };
    let rows: Vec<_> = keys.iter().filter(matches_filter).map(key).collect();
    canvas.table(rest, &KEYS, &rows, (None, None), |_| None);
}

fn key(key: &HotKey) -> Vec<Cell> {
    let number = |number| Cell::number(text::amount(Some(number)), Some(number));
    vec![
        Cell::text(key.bucket.clone()),
        Cell::text(key.key.clone()),
        number(key.ops_per_s),
        number(key.puts_per_s),
        number(key.bytes_per_s),
        Cell::text(key.range.to_string()),
        Cell::text(key.partition.map_or_default(|partition| partition.to_string())),
        Cell::text(key.owners.join(" ")).role(Role::Dim),
    ]
}
