//! Draws the latency pane: heat maps, acknowledgement ranks and each replica's share of completed quorums.

pub mod chart;

use std::collections::BTreeSet;

use dynamo_ops::findings::Check;
use dynamo_ops::verdict::Standing;
use dynamo_types::wire::service::TARGET_US;
use ratatui::layout::Rect;
use ratatui::text::Span;
use ratatui::widgets::Widget;

use super::canvas::{Canvas, Frame, rows, split, split_left};
use super::conditional;
use crate::model::axis::{Axis, Marker};
use crate::model::latency::{Latency, is_bottleneck};
use crate::state::event_log::EntryKind;
use crate::state::scale::Scale;
use crate::stats::digest::Digest;
use crate::stats::op_kind::OpKind;
use crate::text;
use crate::tui::mouse::Target;
use crate::tui::pane::Pane;
use crate::tui::theme::Role;
use crate::tui::widget::heatmap::{Bucket, Cursor, Heatmap, Mark, Tick};
use crate::tui::widget::paint::{number, put, width};
use crate::tui::widget::ranks::{Decider, Rank, Ranks};

/// The spacing of time labels.
const TICK_COLUMNS: usize = 15;

/// Three rows of cells, the time axis and the legend.
const HEIGHT_WITH_LEGEND: u16 = 5;

/// Draws the full-screen pane.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect) {
    let has_conditional = canvas.model.conditional.is_some() && area.height >= 3 * conditional::HEIGHT;
    let (area, last) = split(area, area.height - if has_conditional { conditional::HEIGHT } else { 0 });
    let first = canvas.ui.kind;
    let second = first.other();
    let wanted = rows(canvas.model.nodes.rows.len() + 6).min(13);
    let ranks_height = if area.height < 14 { 0 } else { wanted.min(area.height * 2 / 5) };
    let (maps, bottom) = split(area, area.height - ranks_height);
    if maps.width >= 116 && maps.height < 32 {
        let (left, right) = split_left(maps, maps.width / 2);
        section(canvas, left, first);
        section(canvas, right, second);
    } else if maps.height >= 20 {
        let (upper, lower) = split(maps, maps.height / 2);
        section(canvas, upper, first);
        section(canvas, lower, second);
    } else {
        section(canvas, maps, first);
    }
    let (left, right) = split_left(bottom, if bottom.width >= 78 { bottom.width / 2 } else { bottom.width });
    ranks(canvas, left, first);
    ranks(canvas, right, second);
    conditional::section(canvas, last);
}

/// Draws one framed heat map.
fn section(canvas: &mut Canvas<'_>, area: Rect, kind: OpKind) {
    let latency = canvas.model.latency(kind);
    let name = kind.pick("Read latency", "Write latency");
    let note = verdict(canvas, kind, area.width.saturating_sub(width(name) + 6));
    let inner = canvas.frame(area, Pane::Latency, Frame { name, note, ..Frame::default() });
    let (figures, rest) = split(inner, (inner.height > HEIGHT_WITH_LEGEND).into());
    let rest = draw_legend(canvas, rest, latency);
    let text = readout(canvas, rest, latency).unwrap_or_else(|| headline(latency));
    canvas.line(figures, &format!(" {text}"), Role::Text);
    with_map(canvas, latency, |canvas, map| {
        map.render(rest, canvas.buf);
        let plan = map.plan(rest);
        let unknown = latency.columns.len() - map.columns.len();
        canvas.hits.add(plan.cells, Target::Heat { plan, unknown });
        let corner = Rect { x: rest.x, width: plan.axis.x - rest.x, ..plan.axis };
        let step = format!("{}/col", text::period(canvas.model.axis.step_ms));
        put(canvas.buf, corner, (0, 0), &step, canvas.skin.style(Role::Dim));
    });
}

/// Explains the visible markers and gaps in the last row, if there are any. Returns the area above.
fn draw_legend(canvas: &mut Canvas<'_>, area: Rect, latency: &Latency) -> Rect {
    let axis = &canvas.model.axis;
    let visible = usize::from(area.width.saturating_sub(super::GUTTER_WIDTH));
    let first = axis.columns.saturating_sub(visible).max(axis.unknown);
    let kinds: BTreeSet<_> =
        axis.markers.iter().filter(|marker| marker.column >= first).map(|marker| marker.kind).collect();
    let over = latency.over_line.map_or_default(|share| format!(" ({:.1}% over)", share * 100.0));
    let line = if latency.line_us == TARGET_US { "target" } else { "alert threshold" };
    let alert = format!("{line} {}{over}", text::latency(Some(latency.line_us)));
    let mut entries: Vec<_> =
        kinds.into_iter().filter_map(|kind| Some((kind.marker()?, marker_role(kind)))).collect();
    if latency.columns.iter().skip(first).any(Option::is_none) {
        entries.push(((canvas.skin.glyphs.gap(), "no data"), Role::Gap));
    }
    entries.extend(
        alert_line_us(latency).map(|_| ((canvas.skin.glyphs.objective(), alert.as_str()), Role::Objective)),
    );
    if entries.is_empty() || area.height < HEIGHT_WITH_LEGEND {
        return area;
    }
    let (rest, line) = split(area, area.height - 1);
    let mut x = 1;
    for ((sign, meaning), role) in entries {
        let fits = x + 2 + width(meaning) <= line.width;
        let meaning = match meaning.split_once(" (") {
            Some((short, _)) if !fits => short,
            _ => meaning,
        };
        x = put(canvas.buf, line, (x, 0), &sign.to_string(), canvas.skin.style(role));
        x = put(canvas.buf, line, (x, 0), &format!(" {meaning}  "), canvas.skin.style(Role::Dim));
    }
    rest
}

fn marker_role(kind: EntryKind) -> Role {
    super::events::role(kind).unwrap_or(Role::Accent)
}

/// Describes the cell under the cursor, if there is one.
fn readout(canvas: &mut Canvas<'_>, area: Rect, latency: &Latency) -> Option<String> {
    if canvas.ui.focused() != Pane::Latency {
        return None;
    }
    let row = canvas.ui.row?;
    let mut label = None;
    with_map(canvas, latency, |_, map| {
        let row = row.min(map.plan(area).rows.count().saturating_sub(1));
        let column = map.columns.len().saturating_sub(1);
        let reading = map.read(area, Cursor { column, row: Some(row) });
        let bound = |us: f64| text::with_unit(text::short_millis(us));
        let count = reading.count.map_or_else(|| "no data".to_owned(), |count| text::amount(Some(count)));
        label = Some(format!("{} to {}: {count}", bound(reading.low_us), bound(reading.high_us)));
    });
    label
}

/// The longest wording of a verdict that fits in `available` columns. A doubt is never what is left out.
pub fn verdict(canvas: &Canvas<'_>, kind: OpKind, available: u16) -> Span<'static> {
    let verdict = &canvas.model.latency(kind).verdict;
    let glyphs = canvas.skin.glyphs;
    let (sign, role) = match verdict.standing() {
        Standing::Idle => return canvas.skin.span(verdict.to_string(), Role::Dim),
        Standing::Met => (glyphs.tick(), Role::Good),
        Standing::Uncertain => ('!', Role::Warn),
        Standing::Missed => (glyphs.cross(), Role::Bad),
    };
    let mut wordings = vec![verdict.to_string()];
    wordings.extend(verdict.doubt().or(verdict.percent()));
    wordings.extend(verdict.doubts.first().map(|doubt| doubt.reason.words().to_owned()));
    let fitting = wordings.iter().find(|text| width(text) + 2 <= available);
    canvas.skin.span(fitting.map_or(sign.to_string(), |text| format!("{sign} {text}")), role)
}

/// The target or the alert threshold, if it is within the chart's range.
fn alert_line_us(latency: &Latency) -> Option<f64> {
    Some(number(latency.line_us)).filter(|&us| latency.scale.is_none_or(|scale| us <= scale.bounds_us().1))
}

/// The percentiles and their window.
fn headline(latency: &Latency) -> String {
    format!(
        "p50 {}  p99 {}  p99.9 {}  last {}",
        compared(latency.p50_us, latency.baseline_p50_us),
        compared(latency.p99_us, latency.baseline_p99_us),
        text::latency(latency.p999_us),
        text::period(latency.window_ms),
    )
}

/// A latency, and that of the baseline if there is one.
fn compared(us: Option<u64>, baseline_us: Option<u64>) -> String {
    let before = baseline_us.map(|us| format!(" (was {})", text::latency(Some(us))));
    text::latency(us) + &before.unwrap_or_default()
}

fn with_map(canvas: &mut Canvas<'_>, latency: &Latency, draw: impl FnOnce(&mut Canvas<'_>, &Heatmap<'_>)) {
    let buckets: Vec<Option<Vec<Bucket>>> =
        latency.columns.iter().map(|column| column.as_ref().map(spread)).collect();
    let unknown = canvas.model.axis.unknown;
    let columns: Vec<Option<&[Bucket]>> = buckets.iter().skip(unknown).map(Option::as_deref).collect();
    let marks = marks(&canvas.model.axis, unknown);
    let ticks = ticks(canvas, &canvas.model.axis, unknown);
    let has_cursor = canvas.ui.focused() == Pane::Latency && canvas.ui.kind == latency.kind;
    let row = if has_cursor { canvas.ui.row } else { None };
    let cursor = row.map(|row| Cursor { column: columns.len().saturating_sub(1), row: Some(row) });
    let map = Heatmap {
        columns: &columns,
        objective_us: alert_line_us(latency),
        range_us: latency.scale.map(Scale::bounds_us),
        marks: &marks,
        ticks: &ticks,
        cursor,
        skin: canvas.skin,
    };
    draw(canvas, &map);
}

/// The events from the column `first` on.
fn marks(axis: &Axis, first: usize) -> Vec<Mark> {
    let mut markers: Vec<&Marker> = axis.markers.iter().collect();
    // The last marker drawn in a column wins. Draw starts first, since "up" is more informative.
    markers.sort_by_key(|marker| marker.kind != EntryKind::Start);
    let mark = |marker: &Marker| {
        let column = marker.column.checked_sub(first)?;
        Some(Mark { column, letter: marker.kind.marker()?.0, role: marker_role(marker.kind) })
    };
    markers.into_iter().filter_map(mark).collect()
}

fn spread(digest: &Digest) -> Vec<Bucket> {
    digest.spans().map(|(low_us, high_us, count)| Bucket { low_us, high_us, count }).collect()
}

/// Time labels, spaced back from the newest column.
fn ticks(canvas: &Canvas<'_>, axis: &Axis, unknown: usize) -> Vec<Tick> {
    let newest = axis.columns.saturating_sub(1);
    let places = (0..=newest).rev().skip(8).step_by(TICK_COLUMNS);
    let tick = |column: usize| {
        let label = text::time(axis.start_of(column), canvas.zone);
        Some(Tick { column: column.checked_sub(unknown)?, label })
    };
    let mut ticks: Vec<Tick> = places.filter_map(tick).collect();
    ticks.reverse();
    ticks
}

/// Draws acknowledgement latency by rank and each replica's share of completed quorums.
fn ranks(canvas: &mut Canvas<'_>, area: Rect, kind: OpKind) {
    let name = kind.pick("Read responses", "Write acks");
    let over = text::period(canvas.model.latency(kind).window_ms);
    let description = format!("p50, p99 in ms; last {over}");
    let rest = canvas.title(area, Pane::Latency, name, &description);
    let latency = canvas.model.latency(kind);
    let labels: Vec<String> = latency.ranks.iter().map(|rank| ordinal(rank.rank)).collect();
    let us = |us: Option<u64>| us.map(number);
    let ranks: Vec<Rank<'_>> = latency
        .ranks
        .iter()
        .zip(&labels)
        .map(|(rank, label)| Rank {
            label,
            p50_us: us(rank.p50_us),
            p99_us: us(rank.p99_us),
            completes_quorum: rank.is_quorum,
        })
        .collect();
    // Across sites, the nearest remote replica completes most quorums, however fast it is.
    let model = canvas.model;
    let is_suspect = |name: &str| {
        model.topology.diameter_us() == 0
            || model.findings.iter().any(|finding| {
                finding.code == Check::SlowReplica.as_str()
                    && finding.until_ms.is_none()
                    && finding.node.as_deref() == Some(name)
            })
    };
    let deciders: Vec<Decider<'_>> = latency
        .replicas
        .iter()
        .map(|replica| Decider {
            name: &replica.name,
            share: replica.decides_share,
            role: if is_bottleneck(replica.decides_share, latency.replicas.len()) && is_suspect(&replica.name)
            {
                Role::Warn
            } else {
                Role::Text
            },
        })
        .collect();
    (&Ranks { ranks: &ranks, deciders: &deciders, skin: canvas.skin }).render(rest, canvas.buf);
}

fn ordinal(rank: usize) -> String {
    match rank {
        1 => "1st".to_owned(),
        2 => "2nd".to_owned(),
        3 => "3rd".to_owned(),
        _ => format!("{rank}th"),
    }
}
