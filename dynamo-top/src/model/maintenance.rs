//! Hinted handoff, anti-entropy repair, siblings, tombstone collection and quarantined records.

use std::cmp::Reverse;

use dynamo_types::wire::status::{Counters, StoreStatus};
use serde::Serialize;

use crate::model::scene::Scene;
use crate::state::clock::Mode;

/// The data of the maintenance pane.
#[derive(Debug, Clone, PartialEq, Default, Serialize)]
pub struct Maintenance {
    /// Pending hints by holder and owner, oldest first.
    pub hints: Vec<HintRow>,
    /// Summed over all nodes.
    pub hints_total: Option<u64>,
    /// Keys with siblings, the most that any node has.
    pub conflicts: Option<u64>,
    /// Quarantined records on all nodes.
    pub quarantined: Option<u64>,
    /// Rows awaiting purge on all nodes.
    pub reaping_waiting: Option<u64>,
    /// The age of the oldest row awaiting purge.
    pub reaping_waiting_ms: u64,
    /// What blocks tombstone collection.
    pub held_up: Vec<String>,
    /// Cluster-wide rates per second, by counter id.
    pub rates: Vec<(&'static str, Option<f64>)>,
    /// Anti-entropy progress by node.
    pub comparisons: Vec<RepairRow>,
}

/// The hints that one node holds for another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct HintRow {
    /// The node that holds the hints.
    pub keeper: String,
    /// The node that they are destined for.
    pub owner: String,
    pub hints: u64,
    /// How long hints have been pending without interruption.
    pub age_ms: u64,
}

/// One node's anti-entropy progress.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RepairRow {
    pub node: String,
    /// Partitions that it holds.
    pub owned: u32,
    /// Owned partitions that anti-entropy has checked since the node started.
    pub compared: u32,
    /// The time since a complete round with the least recently checked peer; `None` if unknown or if no round
    /// has completed.
    pub round_ms_ago: Option<u64>,
    /// Partitions that differed in the last rounds.
    pub differed: Option<u32>,
}

/// A counter's id and accessor.
type Rate = (&'static str, fn(&Counters) -> u64);

/// The counters shown as rates, by their stable ids in JSON and CSV output.
const RATES: [Rate; 12] = [
    ("read repairs", |counters| counters.read_repairs),
    ("hints kept", |counters| counters.hints_kept),
    ("hints delivered", |counters| counters.hints_delivered),
    ("fallback puts", |counters| counters.fallback_puts),
    ("siblings made", |counters| counters.siblings_made),
    ("sibling refusals", |counters| counters.sibling_refusals),
    ("exchanges", |counters| counters.exchanges),
    ("records repaired", |counters| counters.repaired_records),
    ("records reaped", |counters| counters.reaped_records),
    ("entries truncated", |counters| counters.truncated_entries),
    ("requests refused", |counters| counters.refused_requests),
    ("damaged records", |counters| counters.damaged_records),
];

/// The display label for the id of a rate.
pub fn rate_label(id: &'static str) -> &'static str {
    match id {
        "hints kept" => "hints stored",
        "siblings made" => "siblings created",
        "sibling refusals" => "sibling limit hits",
        "exchanges" => "repair exchanges",
        "records reaped" => "tombstones purged",
        "entries truncated" => "clock entries pruned",
        "requests refused" => "invalid requests",
        "damaged records" => "corrupt records",
        _ => id,
    }
}

impl Maintenance {
    pub fn of(scene: &Scene<'_>) -> Self {
        let sum = |of: fn(&StoreStatus) -> u64| {
            scene.states().map(|state| of(&state.store)).reduce(u64::saturating_add)
        };
        let rate = |count: fn(&Counters) -> u64| scene.rate(|sample| count(&sample.counters));
        let statuses = || scene.app.state.sources.keys().filter_map(|address| scene.status(*address));
        let mut held_up: Vec<String> = statuses()
            .flat_map(|status| &status.reaping.held_up)
            .map(|held| match held.node {
                Some(node) => format!("{}: {}", scene.name(node), held.reason),
                None => held.reason.clone(),
            })
            .collect();
        held_up.sort();
        held_up.dedup();
        Self {
            hints: hints(scene),
            hints_total: sum(|store| store.hints),
            conflicts: scene.states().map(|state| state.store.conflicts).max(),
            quarantined: sum(|store| store.quarantined),
            reaping_waiting: statuses().next().map(|_| statuses().map(|status| status.reaping.waiting).sum()),
            reaping_waiting_ms: statuses().map(|status| status.reaping.waiting_ms).max().unwrap_or(0),
            held_up,
            rates: RATES.iter().map(|(name, count)| (*name, rate(*count))).collect(),
            comparisons: comparisons(scene),
        }
    }
}

fn hints(scene: &Scene<'_>) -> Vec<HintRow> {
    let mut rows = Vec::new();
    for (keeper, sample) in &scene.moment.samples {
        for other in sample.state.iter().flat_map(|state| &state.noted).filter(|other| other.hints > 0) {
            let keeper = scene.name(*keeper);
            let owner = scene.name(other.node);
            rows.push(HintRow { keeper, owner, hints: other.hints, age_ms: other.hints_ms });
        }
    }
    rows.sort_by_key(|row| Reverse((row.age_ms, row.hints)));
    rows
}

fn comparisons(scene: &Scene<'_>) -> Vec<RepairRow> {
    let mut rows: Vec<RepairRow> = scene
        .nodes
        .iter()
        .filter_map(|(address, source)| {
            let node = source.node?;
            let state = scene.moment.state_of(node)?;
            // Repair status has no history, so it applies only to the live view.
            let repair = scene.app.state.latest.source(*address).last_repair();
            let repair = if scene.app.clock.mode() == Mode::Live { repair } else { None };
            let rounds = repair.map(|repair| &repair.rounds);
            Some(RepairRow {
                node: scene.name(node),
                owned: state.partitions_owned,
                compared: state.partitions_compared,
                round_ms_ago: rounds
                    .and_then(|rounds| rounds.iter().map(|round| round.ended_ms_ago).max().flatten()),
                differed: rounds.map(|rounds| rounds.iter().map(|round| round.differed).sum()),
            })
        })
        .collect();
    rows.sort_by(|a, b| natural(&a.node).cmp(&natural(&b.node)));
    rows
}

/// A sort key that puts `node-10` after `node-9`.
pub fn natural(name: &str) -> (usize, &str) {
    (name.len(), name)
}
