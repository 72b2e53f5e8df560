//! Read or write latency over time, by acknowledgement rank and by replica.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::Serialize;
use shared::id::NodeId;
use shared::wire::telemetry::{Histogram, OperationSample};

use crate::model::scene::{Scene, per_second};
use crate::state::history::{Acks, Column, OpStats};
use crate::state::scale::Scale;
use crate::stats::digest::Digest;
use crate::stats::op_kind::OpKind;

/// From how many times the average share on a replica decides too often.
const DECIDES_TIMES: f64 = 2.0;

/// A higher objective does not stretch the heat map, which would squeeze the data into a few rows.
const OBJECTIVE_IN_VIEW_US: f64 = 100_000.0;

/// Gets or puts, of all coordinators.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Latency {
    /// Which.
    pub kind: OpKind,
    /// How many are done in a second.
    pub done_per_s: Option<f64>,
    /// How many fail in a second.
    pub failed_per_s: Option<f64>,
    /// Of how many a second nobody knows how they ended.
    pub unknown_per_s: Option<f64>,
    /// Median over the shown range of time, microseconds.
    pub p50_us: Option<u64>,
    /// The 99th percentile over the shown range of time.
    pub p99_us: Option<u64>,
    /// The 99.9th percentile over the shown range of time.
    pub p999_us: Option<u64>,
    /// The 99th percentile at the moment shown.
    pub p99_now_us: Option<u64>,
    /// What no operation should take longer than.
    pub objective_us: u64,
    /// The share of operations over the objective, in the shown range of time.
    pub over_objective: Option<f64>,
    /// Median in the baseline, microseconds.
    pub baseline_p50_us: Option<u64>,
    /// The 99th percentile in the baseline, microseconds.
    pub baseline_p99_us: Option<u64>,
    /// Counts by time, column by column of the axis; `None`: no data, which is a gap and no zero.
    #[serde(skip)]
    pub columns: Vec<Option<Digest>>,
    /// Which durations are shown of them; `None`: there is no data.
    #[serde(skip)]
    pub scale: Option<Scale>,
    /// The first, the second... acknowledgement, over the shown range of time.
    pub ranks: Vec<Rank>,
    /// Who made how many quorums over the shown range of time, and whose answers come how late at the moment
    /// shown; the most decisive first.
    pub replicas: Vec<Replica>,
}

/// Acknowledgements of one rank.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Rank {
    /// The first is 1.
    pub rank: usize,
    /// Whether it is the one that makes the quorum.
    pub is_quorum: bool,
    /// How many there were.
    pub count: u64,
    /// Median, microseconds; at most an eighth too long, as is the other.
    pub p50_us: Option<u64>,
    /// The 99th percentile, microseconds.
    pub p99_us: Option<u64>,
}

/// One replica's answers.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Replica {
    /// Whose.
    pub name: String,
    /// Answers a second, at the moment shown.
    pub answers_per_s: f64,
    /// Of all quorums in the shown range of time, how many its answer made.
    pub decides_share: f64,
    /// Median at the moment shown, microseconds; for the screen told only of those that decide too often.
    pub p50_us: Option<u64>,
    /// The 99th percentile at the moment shown, likewise.
    pub p99_us: Option<u64>,
}

impl Latency {
    /// Of a range of time, and of the moment that is its end.
    pub fn of(scene: &Scene<'_>, kind: OpKind) -> Self {
        let columns: Vec<Option<Digest>> = scene
            .columns
            .iter()
            .map(|column| column.as_ref().map(|column| kind.flow(column).digest.clone()))
            .collect();
        let all = Digest::sum(columns.iter().flatten());
        let mut now = Histogram::default();
        let samples = || scene.live();
        samples().for_each(|sample| now.absorb(&kind.operations(sample).latencies));
        let rate = |count: fn(&OperationSample) -> u64| {
            let rates: Vec<f64> =
                samples().map(|sample| per_second(count(kind.operations(sample)), sample.seconds)).collect();
            (!rates.is_empty()).then(|| rates.iter().sum())
        };
        let baseline = scene.app.baseline.as_ref().map(|baseline| baseline.percentiles_us(kind));
        let objective_us = scene.app.settings.objective_us;
        #[expect(clippy::cast_precision_loss, reason = "shares and times")]
        let (limit_us, count) = (objective_us as f64, all.count() as f64);
        let needed = all.extent_us().map(|(low, high)| {
            let top = if limit_us <= OBJECTIVE_IN_VIEW_US { high.max(limit_us) } else { high };
            Scale::over(low.min(limit_us), top)
        });
        let acks = kind.of(&scene.acks);
        Self {
            kind,
            done_per_s: rate(|operations| operations.done),
            failed_per_s: rate(|operations| operations.failed),
            unknown_per_s: rate(|operations| operations.unknown),
            p50_us: all.quantile_us(500),
            p99_us: all.quantile_us(990),
            p999_us: all.quantile_us(999),
            p99_now_us: now.quantile_us(990_000).map(u64::from),
            objective_us,
            over_objective: (!all.is_empty()).then(|| all.longer_than(limit_us) / count),
            baseline_p50_us: baseline.and_then(|(p50_us, _)| p50_us),
            baseline_p99_us: baseline.and_then(|(_, p99_us)| p99_us),
            columns,
            scale: needed
                .map(|needed| needed.after(*kind.of(&scene.app.scales)))
                .or(*kind.of(&scene.app.scales)),
            ranks: ranks(scene, kind, acks),
            replicas: replicas(scene, kind, acks),
        }
    }
}

fn ranks(scene: &Scene<'_>, kind: OpKind, acks: &Acks) -> Vec<Rank> {
    let quorum = scene.app.state.map.as_ref().map(|map| match kind {
        OpKind::Reads => usize::from(map.quorum.r()),
        OpKind::Writes => usize::from(map.quorum.w()),
    });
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
    // Answers a second, and quorums that they made.
    let mut by_node: BTreeMap<NodeId, (f64, u64)> = BTreeMap::new();
    for (answered, seconds) in scene.moment.answered() {
        for (replica, tallies) in answered.tallies() {
            by_node.entry(*replica).or_default().0 += per_second(kind.of(tallies).count, seconds);
        }
    }
    for (index, decided) in &acks.decided {
        if let Some(node) = scene.app.state.history.node_at(index) {
            by_node.entry(node).or_default().1 = decided;
        }
    }
    by_node.retain(|_, (per_s, decided)| *per_s > 0.0 || *decided > 0);
    let (nodes, all) = (by_node.len(), by_node.values().map(|(_, decided)| decided).sum());
    let mut replicas: Vec<(u64, Replica)> = by_node
        .into_iter()
        .map(|(node, (answers_per_s, decided))| {
            let decides_share = share(decided, all);
            let is_told = scene.is_whole() || decides_too_often(decides_share, nodes);
            let times = is_told.then(|| scene.moment.times_of(node, kind));
            let quantile_us = |of_million| times.as_ref()?.quantile_us(of_million);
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

/// Whether a replica that makes this share of the quorums is the one that others wait for.
#[expect(clippy::cast_precision_loss, reason = "a handful")]
pub fn decides_too_often(share: f64, replicas: usize) -> bool {
    share * replicas.max(1) as f64 > DECIDES_TIMES
}

/// A part of a whole; nothing of nothing is nothing.
#[expect(clippy::cast_precision_loss, reason = "a share is shown with two digits")]
pub fn share(part: u64, whole: u64) -> f64 {
    if whole == 0 { 0.0 } else { part as f64 / whole as f64 }
}

impl OpKind {
    /// What of a slot is about these.
    pub fn flow<'a>(self, column: &'a Column<'_>) -> &'a OpStats {
        match self {
            Self::Reads => &column.slot.reads,
            Self::Writes => &column.slot.writes,
        }
    }
}
