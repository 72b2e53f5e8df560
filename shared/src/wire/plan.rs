//! Staged ring changes, and the plans that preview their effect (Dynamo §4.9).
//!
//! Changes refer to nodes by name. The node that receives the request resolves the names.

use serde::{Deserialize, Serialize};

use super::protocol::InfoSince;
use super::risk::LossRisk;
use crate::id::{ClusterId, Name, NodeId, PlanId};
use crate::token::PartitionId;

/// A membership change that an administrator requests.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Change {
    /// Adds a pending node as a member.
    Join {
        /// The name in the node's certificate.
        node: Name,
        /// The node's relative share of the ring. At least 1.
        weight: u32,
        /// The node's zone. Defaults to the zone in its configuration.
        zone: Option<Name>,
    },
    /// Decommissions a live member, which first hands over all its data.
    Leave {
        /// The member that leaves.
        node: Name,
    },
    /// Replaces a lost member with a pending node, which inherits its partitions, weight and zone.
    Replace {
        /// The lost member.
        node: Name,
        /// The pending node.
        by: Name,
    },
    /// Removes a lost member. Its replicas are rebuilt from the remaining ones.
    Remove {
        /// The lost member.
        node: Name,
    },
    /// Changes a member's weight.
    Weight {
        /// The member.
        node: Name,
        /// The new relative share of the ring. At least 1.
        weight: u32,
    },
    /// Moves a member to another zone.
    Zone {
        /// The member.
        node: Name,
        /// The new zone.
        zone: Name,
        /// Confirms that the zone has no members yet, so that a typo cannot create a zone.
        is_new: bool,
    },
}

impl Change {
    /// The member or pending node that the change applies to.
    pub fn node(&self) -> &Name {
        match self {
            Self::Join { node, .. }
            | Self::Leave { node }
            | Self::Replace { node, .. }
            | Self::Remove { node }
            | Self::Weight { node, .. }
            | Self::Zone { node, .. } => node,
        }
    }

    /// Whether the change involves this node, including as a replacement.
    pub fn concerns(&self, name: &Name) -> bool {
        self.node() == name || matches!(self, Self::Replace { by, .. } if by == name)
    }
}

impl std::fmt::Display for Change {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Join { node, weight, zone: Some(zone) } => {
                write!(f, "join {node} (weight {weight}, zone {zone})")
            }
            Self::Join { node, weight, zone: None } => write!(f, "join {node} (weight {weight})"),
            Self::Leave { node } => write!(f, "leave {node}"),
            Self::Replace { node, by } => write!(f, "replace {node} by {by}"),
            Self::Remove { node } => write!(f, "remove {node}"),
            Self::Weight { node, weight } => write!(f, "weight {node} {weight}"),
            Self::Zone { node, zone, .. } => write!(f, "zone {node} {zone}"),
        }
    }
}

/// The author of a change, identified by certificate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Author {
    /// The name in the certificate.
    pub name: String,
    /// Its serial number, in hexadecimal digits.
    pub serial: String,
}

/// A change that is staged but not committed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Staged {
    /// A cluster-wide sequence number, which is never reused.
    pub number: u64,
    /// The change.
    pub change: Change,
    /// The administrator who staged it.
    pub author: Author,
    /// When it was staged, in Unix milliseconds, by the clock of the node that handled the request.
    pub staged_ms: u64,
}

/// A preview of a commit. Every node computes the same plan from the same metadata (invariant M2).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// A hash of the base ring, the changes and the result.
    pub id: PlanId,
    /// The cluster that the plan applies to.
    pub cluster: ClusterId,
    /// The ring version that the plan starts from.
    pub base_ring_version: u64,
    /// The changes, in order.
    pub changes: Vec<Change>,
    /// The effect on each node that is a member before or after, sorted by name.
    pub shares: Vec<Share>,
    /// The transfers between each pair of nodes.
    pub pairs: Vec<Pair>,
    /// Partitions whose replica list changes.
    pub moves: Vec<Move>,
    /// The number of replicas that move.
    pub replicas_moved: u32,
    /// The minimum number of moves that achieves the same shares (rule P13).
    pub replicas_moved_least: u32,
    /// The estimated time to copy the data, in milliseconds. Nodes before 0.3 give `None` without a transfer limit.
    pub time_ms: Option<u64>,
    /// The lowest number of live replicas of any partition during the change, in the responding node's view.
    pub live_replicas_least: u8,
    /// Examples of partitions that reach this minimum.
    pub live_replicas_examples: Vec<PartitionId>,
    /// The number of partitions that span as many zones as possible, before the change.
    pub zoned_before: u32,
    /// The number of partitions that span as many zones as possible, after the change.
    pub zoned_after: u32,
    /// How far the most loaded node exceeds its ideal share before the change, in thousandths.
    pub skew_before_permille: u32,
    /// How far the most loaded node exceeds its ideal share after the change, in thousandths.
    pub skew_after_permille: u32,
    /// Conditions that prevent the commit.
    pub blockers: Vec<Blocker>,
    /// Warnings for the operator.
    pub warnings: Vec<String>,
    /// The acknowledged writes that a commit may lose.
    #[serde(with = "InfoSince::<8>")]
    pub risk: Option<LossRisk>,
}

/// The effect of a plan on one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Share {
    /// The node id.
    pub node: NodeId,
    /// The node name.
    pub name: Name,
    /// The zone after the change.
    pub zone: Name,
    /// The weight before the change. Zero for a joining node.
    pub weight_before: u32,
    /// The weight after the change. Zero for a departing node.
    pub weight_after: u32,
    /// The replica count before the change.
    pub replicas_before: u32,
    /// The replica count after the change.
    pub replicas_after: u32,
    /// Replicas that the node gains.
    pub replicas_in: u32,
    /// Replicas that the node loses.
    pub replicas_out: u32,
    /// The estimated size of the gained replicas, in bytes.
    pub bytes_in: u64,
    /// The estimated size of the lost replicas, in bytes.
    pub bytes_out: u64,
    /// Peak disk usage in bytes: after receiving all new data and before deleting any. `None` if the node has
    /// not reported.
    pub disk_peak_bytes: Option<u64>,
    /// Current free disk space in bytes. `None` if the node has not reported.
    pub disk_free_bytes: Option<u64>,
}

/// The planned transfers from one node to another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pair {
    /// The previous owner or, if that is lost, the replica to read from.
    pub source: NodeId,
    /// The receiving node.
    pub target: NodeId,
    /// The number of partitions.
    pub partitions: u32,
    /// The estimated size in bytes.
    pub bytes: u64,
}

/// A partition's replica list before and after.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Move {
    /// The partition.
    pub partition: PartitionId,
    /// The old replica list, in order.
    pub before: Vec<NodeId>,
    /// The new replica list, in order.
    pub after: Vec<NodeId>,
}

/// A condition that prevents a commit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Blocker {
    /// The affected node. `None` if it concerns the whole cluster.
    pub node: Option<Name>,
    /// A stable name for scripts: `unreachable`, `disk`, `transfer`, `replicas`, `sources`.
    pub code: String,
    /// A description, with a suggested fix.
    pub reason: String,
    /// Examples of affected partitions.
    pub partitions: Vec<PartitionId>,
    /// Whether an operator can override it.
    pub may_insist: bool,
}

/// The goal of a rebalancing proposal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Objective {
    /// Match the nodes' weights as closely as possible.
    Load,
    /// Minimise the bytes transferred.
    Bytes,
    /// Minimise the number of replicas moved.
    Moves,
}

/// A suggested way to rebalance the ring.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal {
    /// A short name.
    pub title: String,
    /// The rationale.
    pub why: String,
    /// The resulting plan. Stage its changes to adopt the proposal.
    pub plan: Plan,
}
