//! The plan schema: what `plan show` prints, `plan export` writes and `plan apply` reads.

use std::collections::BTreeMap;

use dynamo_types::id::{Name, NodeId};
use dynamo_types::wire::cluster::ClusterView;
use dynamo_types::wire::plan::{Blocker, Plan, Share};
use dynamo_types::wire::replication::PlanQuery;
use dynamo_types::wire::risk::LossRisk;
use serde::{Deserialize, Serialize};

use crate::output::{Column, Document, Item, cell, or_dash};
use crate::problem::SCHEMA;
use crate::schema::change::ChangeForm;
use crate::schema::replication::QuorumForm;
use crate::units::{format_bytes, percent};

/// The `kind` of a plan in JSON.
pub const KIND: &str = "plan";

/// The effects of committing a plan. A hand-written file needs only `cluster`, `base_ring_version` and
/// `changes`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanForm {
    /// The plan id, which covers the base ring, the changes and the result.
    pub plan: Option<String>,
    /// The cluster id.
    pub cluster: String,
    /// The ring version that the plan starts from.
    pub base_ring_version: u64,
    /// The changes, in order.
    pub changes: Vec<ChangeForm>,
    /// Q, or 0 if unknown.
    #[serde(default)]
    pub partitions: u32,
    /// N before the plan, or 0 if unknown.
    #[serde(default)]
    pub n: u8,
    /// N, R and W after a change of the replication factor. Omitted without one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quorum_after: Option<QuorumForm>,
    #[serde(default)]
    pub replicas_moved: u32,
    /// The minimum that any plan with the same resulting shares must move.
    #[serde(default)]
    pub replicas_moved_least: u32,
    /// The estimated bytes to copy.
    #[serde(default)]
    pub bytes: u64,
    /// The estimated time to copy the data. Null without a transfer limit, which scripts may rely on.
    pub time_ms: Option<u64>,
    /// The estimate without a transfer limit. Not in the JSON, because 0.7 rejects a plan file with unknown fields.
    #[serde(skip)]
    pub unlimited_time_ms: Option<u64>,
    /// The lowest number of live replicas that any partition has during the operation; with sites, in one of them.
    #[serde(default)]
    pub live_replicas_least: u8,
    /// Examples of partitions that reach that minimum.
    #[serde(default)]
    pub live_replicas_examples: Vec<u32>,
    /// The partitions that span as many zones as possible, before the plan.
    #[serde(default)]
    pub zoned_before: u32,
    /// Like `zoned_before`, after the plan.
    #[serde(default)]
    pub zoned_after: u32,
    /// The highest ratio of a node's load to its ideal load, minus one, before the plan.
    #[serde(default)]
    pub skew_before_permille: u32,
    /// Like `skew_before_permille`, after the plan.
    #[serde(default)]
    pub skew_after_permille: u32,
    /// The transfers, by source and target.
    #[serde(default)]
    pub pairs: Vec<PairForm>,
    /// Partitions whose replica list changes.
    #[serde(default)]
    pub moves: Vec<MoveForm>,
    #[serde(default)]
    pub blockers: Vec<BlockerForm>,
    #[serde(default)]
    pub warnings: Vec<String>,
    /// The acknowledged writes that a commit may lose. Omitted if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub risk: Option<LossRisk>,
}

/// The data that one node sends to another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PairForm {
    pub source: String,
    pub target: String,
    pub partitions: u32,
    pub bytes: u64,
}

/// A partition's replica list before and after.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MoveForm {
    pub partition: u32,
    pub before: Vec<String>,
    pub after: Vec<String>,
}

/// A condition that blocks a commit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BlockerForm {
    pub node: Option<String>,
    pub code: String,
    pub reason: String,
    pub partitions: Vec<u32>,
    pub may_insist: bool,
}

/// The effect of a plan on one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShareForm {
    pub name: String,
    pub id: String,
    pub zone: String,
    pub weight_before: u32,
    pub weight_after: u32,
    pub replicas_before: u32,
    pub replicas_after: u32,
    /// The node's share of all partitions before the plan. Null if the partition count is unknown.
    pub owned_before_permille: Option<u64>,
    /// Like `owned_before_permille`, after the plan.
    pub owned_after_permille: Option<u64>,
    pub replicas_in: u32,
    pub replicas_out: u32,
    pub bytes_in: u64,
    pub bytes_out: u64,
    pub disk_peak_bytes: Option<u64>,
    pub disk_free_bytes: Option<u64>,
}

/// The contents of a plan file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanFile {
    /// The schema version.
    pub schema: u32,
    /// Always [`KIND`].
    pub kind: String,
    #[serde(flatten)]
    pub plan: PlanForm,
    /// Every node that is a member before or after.
    #[serde(default)]
    pub items: Vec<ShareForm>,
    /// Unrecognised fields, collected so that they can be rejected.
    #[serde(flatten)]
    pub unknown: BTreeMap<String, serde_json::Value>,
}

impl PlanForm {
    /// The estimated time to copy the data.
    pub fn estimate_ms(&self) -> Option<u64> {
        self.time_ms.or(self.unlimited_time_ms)
    }

    /// How many partitions keep their owners, in another order.
    pub fn reordered(&self) -> usize {
        let is_reordered = |step: &&MoveForm| {
            step.after.len() == step.before.len() && step.after.iter().all(|node| step.before.contains(node))
        };
        self.moves.iter().filter(is_reordered).count()
    }
}

impl PlanFile {
    /// The plan of a live cluster, which lists only the changes of members. `others` has the rest.
    pub fn of_cluster(plan: &Plan, view: &ClusterView, others: &PlanQuery) -> Self {
        let mut file = Self::new(plan, view.partitions, view.quorum.n());
        if let Some(n) = others.replicas {
            file.plan.changes.push(ChangeForm::replicas(n));
            file.plan.quorum_after = view.quorum.resized(n).ok().map(QuorumForm::from);
        }
        file.plan.changes.extend(others.reassignments.iter().map(ChangeForm::from));
        file.plan.unlimited_time_ms =
            if view.limits.bytes_per_second == 0 { file.plan.time_ms.take() } else { None };
        file
    }

    /// Converts a plan for a cluster with this partition count and replication factor.
    pub fn new(plan: &Plan, partitions: u32, n: u8) -> Self {
        let items = plan.shares.iter().map(|share| ShareForm::new(share, partitions)).collect();
        let plan = form(plan, partitions, n);
        Self { schema: SCHEMA, kind: KIND.to_owned(), plan, items, unknown: BTreeMap::new() }
    }

    /// Converts to a document whose JSON matches the file format.
    pub fn into_document(self, lines: Vec<String>) -> Document<PlanForm, ShareForm> {
        Document { kind: KIND, head: self.plan, lines, items: self.items }
    }
}

fn form(plan: &Plan, partitions: u32, n: u8) -> PlanForm {
    let names: BTreeMap<NodeId, &Name> = plan.shares.iter().map(|share| (share.node, &share.name)).collect();
    let name = |node: &NodeId| names.get(node).map_or_else(|| node.to_string(), ToString::to_string);
    let all = |nodes: &[NodeId]| nodes.iter().map(name).collect();
    let pairs = plan.pairs.iter().map(|pair| PairForm {
        source: name(&pair.source),
        target: name(&pair.target),
        partitions: pair.partitions,
        bytes: pair.bytes,
    });
    let moves = plan.moves.iter().map(|step| MoveForm {
        partition: step.partition.0,
        before: all(&step.before),
        after: all(&step.after),
    });
    PlanForm {
        plan: Some(plan.id.to_string()),
        cluster: plan.cluster.to_string(),
        base_ring_version: plan.base_ring_version,
        changes: plan.changes.iter().map(ChangeForm::from).collect(),
        partitions,
        n,
        quorum_after: None,
        replicas_moved: plan.replicas_moved,
        replicas_moved_least: plan.replicas_moved_least,
        bytes: plan.pairs.iter().map(|pair| pair.bytes).fold(0, u64::saturating_add),
        time_ms: plan.time_ms,
        unlimited_time_ms: None,
        live_replicas_least: plan.live_replicas_least,
        live_replicas_examples: plan.live_replicas_examples.iter().map(|partition| partition.0).collect(),
        zoned_before: plan.zoned_before,
        zoned_after: plan.zoned_after,
        skew_before_permille: plan.skew_before_permille,
        skew_after_permille: plan.skew_after_permille,
        pairs: pairs.collect(),
        moves: moves.collect(),
        blockers: plan.blockers.iter().map(BlockerForm::from).collect(),
        warnings: plan.warnings.clone(),
        risk: plan.risk.clone(),
    }
}

impl From<&Blocker> for BlockerForm {
    fn from(blocker: &Blocker) -> Self {
        Self {
            node: blocker.node.as_ref().map(Name::to_string),
            code: blocker.code.clone(),
            reason: blocker.reason.clone(),
            partitions: blocker.partitions.iter().map(|partition| partition.0).collect(),
            // Nodes allow forcing this one, but `plan commit` declares no running member lost.
            may_insist: blocker.may_insist && blocker.code != "alive",
        }
    }
}

impl ShareForm {
    fn new(share: &Share, partitions: u32) -> Self {
        let owned =
            |replicas: u32| (partitions > 0).then(|| u64::from(replicas) * 1000 / u64::from(partitions));
        Self {
            name: share.name.to_string(),
            id: share.node.to_string(),
            zone: share.zone.to_string(),
            weight_before: share.weight_before,
            weight_after: share.weight_after,
            replicas_before: share.replicas_before,
            replicas_after: share.replicas_after,
            owned_before_permille: owned(share.replicas_before),
            owned_after_permille: owned(share.replicas_after),
            replicas_in: share.replicas_in,
            replicas_out: share.replicas_out,
            bytes_in: share.bytes_in,
            bytes_out: share.bytes_out,
            disk_peak_bytes: share.disk_peak_bytes,
            disk_free_bytes: share.disk_free_bytes,
        }
    }

    /// Whether the incoming data exceeds the node's free disk space.
    fn overflows(&self) -> bool {
        self.disk_free_bytes.is_some_and(|free| self.bytes_in > free)
    }
}

impl Item for ShareForm {
    const KIND: &str = "node";
    const OPTIONAL: &[&str] = &["OWNED", "BYTES OUT", "ZONE", "OUT", "IN", "WEIGHT"];
    const COLUMNS: &[Column<Self>] = &[
        Column::new("NODE", |row| cell(&row.name)),
        Column::new("ZONE", |row| cell(&row.zone)),
        Column::new("WEIGHT", |row| {
            let weight = |weight: u32| cell(weight).dash_if(weight == 0);
            weight(row.weight_before).becomes(&weight(row.weight_after))
        }),
        Column::new("REPLICAS", |row| cell(row.replicas_before).becomes(&cell(row.replicas_after))),
        Column::new("OWNED", |row| {
            let owned = |permille: Option<u64>| or_dash(permille.map(percent));
            owned(row.owned_before_permille).becomes(&owned(row.owned_after_permille))
        }),
        Column::new("IN", |row| cell(row.replicas_in).dash_if(row.replicas_in == 0)),
        Column::new("OUT", |row| cell(row.replicas_out).dash_if(row.replicas_out == 0)),
        Column::new("BYTES IN", |row| cell(format_bytes(row.bytes_in)).dash_if(row.replicas_in == 0)),
        Column::new("BYTES OUT", |row| cell(format_bytes(row.bytes_out)).dash_if(row.replicas_out == 0)),
        Column::new("DISK PEAK", |row| {
            or_dash(row.disk_peak_bytes.map(format_bytes)).bad_if(row.overflows())
        }),
        Column::new("DISK FREE", |row| {
            or_dash(row.disk_free_bytes.map(format_bytes)).bad_if(row.overflows())
        }),
        Column::wide("ID", |row| cell(&row.id)),
    ];
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::Format;
    use crate::output::tests::captured;
    use crate::schema::sample;

    #[test]
    fn printed_plan_matches_the_file_format() {
        let file = PlanFile::new(&sample::plan(), 8, 3);
        let (mut output, out, _) = captured(Some(Format::Json), false);
        output.document(&file.clone().into_document(Vec::new())).unwrap();
        assert_eq!(serde_json::from_str::<PlanFile>(&out.text()).unwrap(), file);
        assert_eq!(file.plan.moves[0].after, ["node-1", "node-2", "node-4"], "nodes are called by name");
    }

    #[test]
    fn minimal_plan_file_parses() {
        let text = r#"{"schema": 1, "kind": "plan", "cluster": "07", "base_ring_version": 3,
            "changes": [{"change": "leave", "node": "node-1"}]}"#;
        let file: PlanFile = serde_json::from_str(text).unwrap();
        assert_eq!((file.plan.plan, file.plan.changes.len()), (None, 1));
    }
}
