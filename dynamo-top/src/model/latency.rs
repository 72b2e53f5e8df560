//! Read or write latency over time, by acknowledgement rank and by replica.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::tui::widget::paint::number;
use dynamo_ops::findings::Criteria;
use dynamo_ops::verdict::Verdict;
use dynamo_types::id::NodeId;
use dynamo_types::wire::service::TARGET_US;
use dynamo_types::wire::telemetry::{Histogram, OperationSample};
use serde::Serialize;

use crate::model::scene::{Scene, per_second};
use crate::state::history::{Acks, Column};
use crate::state::scale::Scale;
use crate::stats::digest::Digest;
use crate::stats::op_kind::OpKind;

/// A replica is a bottleneck if it completes more than this multiple of the average share of quorums.
const BOTTLENECK_FACTOR: f64 = 2.0;

/// A higher objective does not stretch the heat map, which would squeeze the data into a few rows.
const OBJECTIVE_IN_VIEW_US: f64 = 100_000.0;

/// Latency of gets or puts across all coordinators.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Latency {
    pub kind: OpKind,
    /// Successful requests.
    pub done_per_s: Option<f64>,
    pub failed_per_s: Option<f64>,
    /// Requests with an unknown outcome.
    pub unknown_per_s: Option<f64>,
    /// The length of the window, which ends at the displayed time.
    pub window_ms: u64,
    /// The median over the window.
    pub p50_us: Option<u64>,
    /// The 99th percentile over the window.
    pub p99_us: Option<u64>,
    /// The 99.9th percentile over the window.
    pub p999_us: Option<u64>,
    /// The 99th percentile at the displayed time.
    pub p99_now_us: Option<u64>,
    /// The latency objective.
    pub objective_us: u64,
    /// The share of requests that missed the objective in the window.
    pub over_objective: Option<f64>,
    pub baseline_p50_us: Option<u64>,
    pub baseline_p99_us: Option<u64>,
    /// One histogram per axis column. `None` is a gap in the data, not zero requests.
    #[serde(skip)]
    pub columns: Vec<Option<Digest>>,
    /// The latency range of the heat map; `None` without data.
    #[serde(skip)]
    pub scale: Option<Scale>,
    /// Latency of the first, second and later acknowledgements over the window.
    pub ranks: Vec<Rank>,
    /// Per-replica statistics, sorted by quorums completed, highest first.
    pub replicas: Vec<Replica>,
    /// Covers the last minute, however far the time axis is zoomed out.
    pub verdict: Verdict,
    /// Whether any request failed, for each axis column.
    #[serde(skip)]
    pub failures: Vec<bool>,
    /// The axis columns in which a node with clients stalled, and for how many microseconds.
    #[serde(skip)]
    pub stalls: Vec<(usize, u64)>,
    /// The line in the heat map: the target, unless the operator has set an alert threshold.
    #[serde(skip)]
    pub line_us: u64,
    /// The share of the window's requests that took longer.
    #[serde(skip)]
    pub over_line: Option<f64>,
}

/// Acknowledgements of one rank.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Rank {
    /// One-based.
    pub rank: usize,
    /// Whether this acknowledgement completes the quorum.
    pub is_quorum: bool,
    pub count: u64,
    /// Overestimated by at most one eighth, as is `p99_us`.
    pub p50_us: Option<u64>,
    pub p99_us: Option<u64>,
}

/// Response statistics of one replica.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Replica {
    pub name: String,
    /// The response rate at the displayed time.
    pub answers_per_s: f64,
    /// The share of quorums in the window that its response completed.
    pub decides_share: f64,
    /// The median at the displayed time. Interactive mode computes it only for bottleneck replicas.
    pub p50_us: Option<u64>,
    /// The 99th percentile, under the same conditions as `p50_us`.
    pub p99_us: Option<u64>,
}

impl Latency {
    pub fn of(scene: &Scene<'_>, kind: OpKind, verdict: Verdict) -> Self {
        let digest = |column: &Column<'_>| kind.pick(&column.slot.reads, &column.slot.writes).digest.clone();
        let columns: Vec<_> = scene.columns.iter().map(|column| column.as_ref().map(digest)).collect();
        let all = Digest::sum(columns.iter().flatten());
        let first = scene.axis.window_start();
        let window = kind.of(&scene.latencies);
        let mut now = Histogram::default();
        scene.live().for_each(|sample| now.absorb(&kind.operations(sample).latencies));
        let rate = |count: fn(&OperationSample) -> u64| scene.rate(|sample| count(kind.operations(sample)));
        let baseline = scene.app.baseline.as_ref().map(|baseline| baseline.percentiles_us(kind));
        let objective_us = scene.app.settings.objective_us;
        #[expect(clippy::cast_precision_loss, reason = "shares and times")]
        let limit_us = objective_us as f64;
        #[expect(clippy::cast_precision_loss, reason = "shares and times")]
        let count = window.count() as f64;
        let needed = all.extent_us().map(|(low, high)| {
            let top = if limit_us <= OBJECTIVE_IN_VIEW_US { high.max(limit_us) } else { high };
            Scale::over(low.min(limit_us), top)
        });
        let acks = kind.of(&scene.acks);
        let has_failures = |(position, column): (usize, &Option<Column<'_>>)| {
            let coordinated =
                column.as_ref().map(|it| kind.pick(it.slot.reads.failed, it.slot.writes.failed));
            let from_ms = scene.axis.start_of(position);
            let reported = &scene.app.state.reports.failures;
            coordinated > Some(0) || reported.any_between(kind, from_ms, from_ms + scene.axis.step_ms)
        };
        let is_default = objective_us == Criteria::default().objective_ms * 1_000;
        let line_us = if is_default { TARGET_US } else { objective_us };
        let stalls = scene.app.state.reports.readings.stalls_since(scene.axis.from_ms);
        Self {
            kind,
            stalls: stalls.filter_map(|(at_ms, us)| Some((scene.axis.column_of(at_ms)?, us))).collect(),
            line_us,
            over_line: (!window.is_empty()).then(|| window.longer_than(number(line_us)) / count),
            done_per_s: rate(|operations| operations.done),
            failed_per_s: rate(|operations| operations.failed),
            unknown_per_s: rate(|operations| operations.unknown),
            window_ms: scene.axis.to_ms.saturating_sub(scene.axis.start_of(first)),
            p50_us: window.quantile_us(500),
            p99_us: window.quantile_us(990),
            p999_us: window.quantile_us(999),
            p99_now_us: now.quantile_us(990_000).map(u64::from),
            objective_us,
            over_objective: (!window.is_empty()).then(|| window.longer_than(limit_us) / count),
            baseline_p50_us: baseline.and_then(|(p50_us, _)| p50_us),
            baseline_p99_us: baseline.and_then(|(_, p99_us)| p99_us),
            columns,
            scale: needed
                .map(|needed| needed.after(*kind.of(&scene.app.scales)))
                .or(*kind.of(&scene.app.scales)),
            ranks: ranks(scene, kind, acks),
            replicas: replicas(scene, kind, acks),
            verdict,
            failures: scene.columns.iter().enumerate().map(has_failures).collect(),
        }
    }
}

fn ranks(scene: &Scene<'_>, kind: OpKind, acks: &Acks) -> Vec<Rank> {
    let quorum =
        scene.app.state.latest.map.as_ref().map(|map| usize::from(kind.pick(map.quorum.r(), map.quorum.w())));
    let ranks = acks.ranks.iter().zip(1..).map(|(digest, rank)| Rank {
        rank,
        is_quorum: quorum == Some(rank),
        count: digest.count(),
        p50_us: digest.quantile_us(500),
        p99_us: digest.quantile_us(990),
    });
    ranks.collect()
}

fn replicas(scene: &Scene<'_>, kind: OpKind, acks: &Acks) -> Vec<Replica> {
    // The response rate and the number of quorums completed.
    let mut by_node: BTreeMap<NodeId, (f64, u64)> = BTreeMap::new();
    for (responses, seconds) in scene.moment.responses() {
        for (replica, tallies) in responses.tallies() {
            by_node.entry(*replica).or_default().0 += per_second(kind.of(tallies).count, seconds);
        }
    }
    for (index, decided) in &acks.decided {
        if let Some(node) = scene.app.state.history.node_at(index) {
            by_node.entry(node).or_default().1 = decided;
        }
    }
    by_node.retain(|_, (per_s, decided)| *per_s > 0.0 || *decided > 0);
    let nodes = by_node.len();
    let all = by_node.values().map(|(_, decided)| decided).sum();
    let mut replicas: Vec<(u64, Replica)> = by_node
        .into_iter()
        .map(|(node, (answers_per_s, decided))| {
            let decides_share = share(decided, all);
            let is_needed = scene.is_complete() || is_bottleneck(decides_share, nodes);
            let times = is_needed.then(|| scene.moment.latencies_of(node, &[kind]));
            let quantile_us = |ppm| times.as_ref()?.quantile_us(ppm);
            let replica = Replica {
                name: scene.name(node),
                answers_per_s,
                decides_share,
                p50_us: quantile_us(500_000),
                p99_us: quantile_us(990_000),
            };
            (decided, replica)
        })
        .collect();
    replicas.sort_by_key(|(decided, _)| Reverse(*decided));
    replicas.into_iter().map(|(_, replica)| replica).collect()
}

/// Whether a replica that completes this share of quorums is the one that requests wait for.
#[expect(clippy::cast_precision_loss, reason = "a handful")]
pub fn is_bottleneck(share: f64, replicas: usize) -> bool {
    share * replicas.max(1) as f64 > BOTTLENECK_FACTOR
}

/// `part / whole`, or zero if `whole` is zero.
#[expect(clippy::cast_precision_loss, reason = "a share is shown with two digits")]
pub fn share(part: u64, whole: u64) -> f64 {
    if whole == 0 { 0.0 } else { part as f64 / whole as f64 }
}
