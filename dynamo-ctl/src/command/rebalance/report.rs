//! Shows each node's load now and as predicted, the plan's cost, and what it cannot fix.

use dynamo_types::balance::{Measure, NodeLoad};

use super::hot_key::{self, HotKey};
use crate::prelude::*;
use crate::staging::by_load::{Rebalancing, ratio};
use crate::staging::report::partitions_changed;

/// Two bars and their figures fit in 80 columns.
const BAR_WIDTH: usize = 12;

/// Loads above this many thousandths of a node's share are highlighted.
const HIGH_PERMILLE: u64 = 1_100;

#[derive(Debug, Serialize)]
pub(super) struct Head {
    window_seconds: u32,
    /// Null if there is nothing to do.
    plan: Option<String>,
    /// Null unless the plan was committed.
    pub(super) operation: Option<String>,
    /// Partitions that get another primary without moving data.
    primaries_changed: usize,
    replicas_moved: u32,
    bytes: u64,
    time_ms: u64,
    hot_keys: Vec<HotKey>,
    warnings: Vec<String>,
}

/// One measure of one node.
#[derive(Debug, Serialize)]
pub(super) struct LoadRow {
    load: Measure,
    node: String,
    /// Requests per second, or bytes.
    now: u64,
    predicted: u64,
    /// Relative to the node's share.
    now_permille: u64,
    predicted_permille: u64,
    /// The load of a full bar.
    #[serde(skip)]
    full_permille: u64,
}

impl LoadRow {
    fn bar(&self, amount: u64, permille: u64) -> Cell {
        let halves = usize::try_from(permille * 2 * BAR_WIDTH as u64 / self.full_permille).unwrap_or(0);
        let bar = "█".repeat(halves / 2) + &"▌".repeat(halves % 2);
        let amount = if self.load == Measure::Stored { format_bytes(amount) } else { format!("{amount}/s") };
        cell(format!("{} {bar:BAR_WIDTH$} {amount:>8}", ratio(permille))).warning_if(permille > HIGH_PERMILLE)
    }
}

impl Item for LoadRow {
    const KIND: &str = "load";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("LOAD", |row| cell(variant_name(&row.load))),
        Column::new("NODE", |row| cell(&row.node)),
        Column::new("NOW", |row| row.bar(row.now, row.now_permille)),
        Column::new("PREDICTED", |row| row.bar(row.predicted, row.predicted_permille)),
    ];

    fn name(&self) -> String {
        self.node.clone()
    }
}

/// The document, and the lines below its table.
pub(super) fn of(
    rebalancing: &Rebalancing,
    moves_max: Option<u32>,
) -> (Document<Head, LoadRow>, Vec<String>) {
    let plan = rebalancing.change.as_ref().map_or_default(|_| rebalancing.plan.plan.clone());
    let hot_keys = hot_key::find(rebalancing);
    let is_limited = moves_max.is_some_and(|most| plan.replicas_moved >= most);
    let unexplained =
        rebalancing.outcome.uneven.iter().filter(|&&of| of == Measure::Stored || hot_keys.is_empty());
    let warnings = unexplained.map(|&measure| why_uneven(measure, is_limited));
    let head = Head {
        window_seconds: rebalancing.measurements.seconds,
        plan: plan.plan.clone(),
        operation: None,
        primaries_changed: plan.reordered(),
        replicas_moved: plan.replicas_moved,
        bytes: plan.bytes,
        time_ms: plan.estimate_ms().unwrap_or(0),
        warnings: warnings.chain(small_zone(rebalancing)).chain(plan.warnings.iter().cloned()).collect(),
        hot_keys,
    };
    let mut summary = vec![rebalancing.peaks()];
    summary.extend(cost(rebalancing, &head));
    summary.extend(head.hot_keys.iter().flat_map(HotKey::lines));
    summary.extend(head.warnings.iter().map(|warning| format!("warning: {warning}")));
    let mut lines = vec![format!("measured {}; 1.00 is a node's share", rebalancing.window())];
    if rebalancing.ignores_hedging {
        lines
            .push("only some nodes hedge reads, so `served` counts each read on all its replicas".to_owned());
    }
    (Document { kind: "rebalance", head, lines, items: rows(rebalancing) }, summary)
}

fn rows(rebalancing: &Rebalancing) -> Vec<LoadRow> {
    let Rebalancing { outcome, base, measurements, nodes, .. } = rebalancing;
    let names = base.names(&nodes.iter().map(|node| node.id).collect::<Vec<_>>());
    let mut rows = Vec::new();
    for load in rebalancing.measures() {
        let all = outcome.before.iter().chain(&outcome.after);
        let full_permille = all.map(|node| node.permille(load)).fold(1_500, u64::max);
        let seconds = if load == Measure::Stored { 1 } else { u64::from(measurements.seconds.max(1)) };
        let figures =
            |node: &NodeLoad| (node.amount(load).saturating_add(seconds / 2) / seconds, node.permille(load));
        for (name, (before, after)) in names.iter().zip(outcome.before.iter().zip(&outcome.after)) {
            let (now, now_permille) = figures(before);
            let (predicted, predicted_permille) = figures(after);
            let node = name.to_string();
            rows.push(LoadRow {
                load,
                node,
                now,
                predicted,
                now_permille,
                predicted_permille,
                full_permille,
            });
        }
    }
    rows
}

fn cost(rebalancing: &Rebalancing, head: &Head) -> Vec<String> {
    if rebalancing.change.is_none() {
        return vec!["nothing to do: no change gains more than the noise of the measurements".to_owned()];
    }
    let stored: u64 = rebalancing.outcome.before.iter().map(|node| node.amount(Measure::Stored)).sum();
    vec![
        partitions_changed(&rebalancing.plan.plan),
        format!(
            "{} will move: {} ({} of the data) in about {}",
            count(head.replicas_moved.into(), "replica"),
            format_bytes(head.bytes),
            units::percent(head.bytes.saturating_mul(1_000) / stored.max(1)),
            format_duration(head.time_ms.max(1_000))
        ),
    ]
}

fn why_uneven(measure: Measure, is_limited: bool) -> String {
    let (what, why) = match measure {
        Measure::Coordinated => {
            return "coordinated requests stay uneven: a few partitions get most of them, or clients use only \
                    some of the gateways or sites; see `dynamo-ctl client list`"
                .to_owned();
        }
        Measure::Served => ("served requests", "a few very busy partitions; see the ring in `dynamo-top`"),
        Measure::Stored => {
            ("stored bytes", "a few very large or busy partitions; see `dynamo-ctl bucket largest`")
        }
    };
    if is_limited {
        return format!("{what} stay uneven within --max-moves; run the command again, or raise the limit");
    }
    format!("{what} stay uneven because of zones, disk space or {why}")
}

/// A share that zones force above the node's weight looks like skew in `dynamo-top`, but not in the table.
fn small_zone(rebalancing: &Rebalancing) -> Option<String> {
    let nodes = &rebalancing.nodes;
    let members = &rebalancing.base.plan.shares;
    let shares: u64 = nodes.iter().map(|node| node.share).sum();
    let weights: u64 = members.iter().map(|member| u64::from(member.weight_after)).sum();
    let excess = nodes.iter().zip(members).map(|(node, member)| {
        (node.share * weights * 1_000 / (shares * u64::from(member.weight_after)).max(1), member)
    });
    let (permille, member) = excess.max_by_key(|(permille, _)| *permille)?;
    (permille > HIGH_PERMILLE).then(|| {
        format!(
            "the share of {} is {} times what its weight implies, because replicas need distinct nodes and \
             zones; add a node to zone {}",
            member.name,
            ratio(permille),
            member.zone
        )
    })
}
