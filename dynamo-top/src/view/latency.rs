//! Draws latency heat maps, acknowledgement ranks and each replica's share of completed quorums.

use dynamo_client::findings::Check;
use ratatui::layout::Rect;
use ratatui::widgets::Widget;

use super::canvas::{Canvas, split, split_left};
use crate::model::Model;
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
use crate::tui::widget::paint::number;
use crate::tui::widget::ranks::{Decider, Rank, Ranks};

/// The spacing of time labels.
const TICK_COLUMNS: usize = 15;

/// Draws the full-screen pane.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect) {
    let area = super::conditional::draw(canvas, area, 5);
    let (first, second) = (canvas.ui.kind, canvas.ui.kind.other());
    if area.height < 14 {
        return section(canvas, area, first);
    }
    let ranks_height = (canvas.model.nodes.rows.len() + 6).min(12);
    let (maps, below) = split(area, area.height - super::canvas::rows(ranks_height).min(area.height / 3));
    let (upper, lower) = if maps.height >= 16 { split(maps, maps.height / 2) } else { (maps, Rect::ZERO) };
    section(canvas, upper, first);
    if !lower.is_empty() {
        section(canvas, lower, second);
    }
    let (left, right) = split_left(below, if below.width >= 100 { below.width / 2 } else { below.width });
    ranks(canvas, left, first);
    if right.width >= 20 {
        ranks(canvas, right, second);
    }
}

/// Draws one titled heat map.
pub fn section(canvas: &mut Canvas<'_>, area: Rect, kind: OpKind) {
    let latency = canvas.model.latency(kind);
    let cursor_text = readout(canvas, area, latency);
    let description = cursor_text.unwrap_or_else(|| headline(canvas.model, latency));
    let name = kind.pick("READ LATENCY", "WRITE LATENCY");
    let rest = canvas.title(area, Pane::Latency, name, &description, "");
    with_map(canvas, latency, |canvas, map| {
        map.render(rest, canvas.buf);
        let (plan, unknown) = (map.plan(rest), latency.columns.len() - map.columns.len());
        canvas.hits.add(plan.cells, Target::Heat { plan, unknown });
    });
}

/// Describes the cell under the cursor, if there is one.
fn readout(canvas: &mut Canvas<'_>, area: Rect, latency: &Latency) -> Option<String> {
    let row = canvas.ui.row.filter(|_| canvas.ui.focused() == Pane::Latency)?;
    let inner = super::canvas::below(area, 1);
    let mut label = None;
    with_map(canvas, latency, |_, map| {
        let row = row.min(map.plan(inner).rows.count().saturating_sub(1));
        let column = map.columns.len().saturating_sub(1);
        let reading = map.read(inner, Cursor { column, row: Some(row) });
        let bound = |us: f64| text::with_unit(text::short_millis(us));
        let count = reading.count.map_or_else(|| "no data".to_owned(), |count| text::amount(Some(count)));
        label = Some(format!("{} to {}: {count}", bound(reading.low_us), bound(reading.high_us)));
    });
    label
}

fn headline(model: &Model, latency: &Latency) -> String {
    let step = model.axis.step_ms / 1_000;
    let was = |before: Option<u64>| {
        before.map(|us| format!(" (was {})", text::millis(Some(us)))).unwrap_or_default()
    };
    let over =
        latency.over_objective.map(|share| format!(" ({:.1}% over)", share * 100.0)).unwrap_or_default();
    format!(
        "(ms, {step}s/col)  p50 {}{}  p99 {}{}  objective {}{over}",
        text::millis(latency.p50_us),
        was(latency.baseline_p50_us),
        text::millis(latency.p99_us),
        was(latency.baseline_p99_us),
        text::millis(Some(latency.objective_us)),
    )
}

fn with_map(canvas: &mut Canvas<'_>, latency: &Latency, draw: impl FnOnce(&mut Canvas<'_>, &Heatmap<'_>)) {
    let buckets: Vec<Option<Vec<Bucket>>> =
        latency.columns.iter().map(|column| column.as_ref().map(spread)).collect();
    let unknown = canvas.model.axis.unknown;
    let columns: Vec<Option<&[Bucket]>> = buckets.iter().skip(unknown).map(Option::as_deref).collect();
    let mut markers: Vec<&Marker> = canvas.model.axis.markers.iter().collect();
    // The last marker drawn in a column wins. Draw starts first, since "up" is more informative.
    markers.sort_by_key(|marker| marker.kind != EntryKind::Start);
    let mark = |marker: &Marker| {
        let column = marker.column.checked_sub(unknown)?;
        Some(Mark {
            column,
            letter: marker.kind.letter()?,
            role: super::events::role(marker.kind).unwrap_or(Role::Accent),
        })
    };
    let marks: Vec<Mark> = markers.into_iter().filter_map(mark).collect();
    let ticks = ticks(canvas, &canvas.model.axis, unknown);
    let has_cursor = canvas.ui.focused() == Pane::Latency && canvas.ui.kind == latency.kind;
    let cursor = canvas
        .ui
        .row
        .filter(|_| has_cursor)
        .map(|row| Cursor { column: latency.columns.len().saturating_sub(1), row: Some(row) });
    let map = Heatmap {
        columns: &columns,
        objective_us: Some(number(latency.objective_us)),
        range_us: latency.scale.map(Scale::bounds_us),
        marks: &marks,
        ticks: &ticks,
        cursor,
        skin: canvas.skin,
    };
    draw(canvas, &map);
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
pub fn ranks(canvas: &mut Canvas<'_>, area: Rect, kind: OpKind) {
    let name = kind.pick("READ RESPONSES", "WRITE ACKS");
    let axis = &canvas.model.axis;
    let known = axis.columns.saturating_sub(axis.unknown) as u64;
    let over = text::duration(axis.step_ms.saturating_mul(known));
    let description = format!("(p50, p99 ms; last {over})");
    let rest = canvas.title(area, Pane::Latency, name, &description, "");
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
