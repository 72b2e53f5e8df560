//! The operator's view of the cluster: members, pending nodes, staged changes and operations.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use super::risk::AcceptedRisk;
use crate::id::{Boot, ClusterId, Name, NodeId, OperationId};
use crate::quorum::Quorum;
use crate::token::PartitionId;
use crate::wire::operation::Operation;
use crate::wire::plan::{Change, Staged};
use crate::wire::protocol::{InfoSince, Protocol};
use crate::wire::status::Liveness;

/// A node's membership status, which only administrative changes affect (Dynamo §4.8.1).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Status {
    /// The node has a certificate and an empty store, but is not a member yet.
    Waiting,
    /// The node was admitted, and is receiving its partitions.
    Joining,
    /// The node is a full member.
    Active,
    /// The node is handing its partitions over.
    Leaving,
    /// An administrator has declared the node lost. It is being replaced or removed.
    Lost,
    /// A former member. Its id cannot be reused.
    Left,
}

/// One node's view of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterView {
    /// The cluster id.
    pub cluster: ClusterId,
    /// The cluster name.
    pub name: Name,
    /// The id of the metadata lineage, in hexadecimal.
    pub lineage: String,
    /// The metadata version.
    pub version: u64,
    /// The version in which the replica lists last changed.
    pub ring_version: u64,
    /// N, R and W.
    pub quorum: Quorum,
    /// The partition count Q.
    pub partitions: u32,
    /// Members, former members and pending nodes, sorted by name.
    pub nodes: Vec<NodeView>,
    /// The staged changes, in order.
    pub staged: Vec<Staged>,
    /// The running operation and recently finished ones, newest first.
    pub operations: Vec<Operation>,
    /// The transfer limits.
    pub limits: TransferLimits,
    /// Past ring changes, newest first.
    pub history: Vec<RingChange>,
    /// Revoked certificates, sorted by serial number.
    pub revoked: Vec<Revoked>,
    /// The protocol version that every member must support.
    #[serde(with = "InfoSince::<2>")]
    pub protocol: Protocol,
    /// If the running operation is stalled, the nodes that it waits for.
    #[serde(with = "InfoSince::<8>")]
    pub stalled_on: Vec<NodeId>,
    /// What forced commits have put at risk, until that is acknowledged.
    #[serde(with = "InfoSince::<8>")]
    pub accepted_risks: Vec<AcceptedRisk>,
    /// What to do if the members that are down are lost for good. A running operation has that in its own advice.
    #[serde(with = "InfoSince::<8>")]
    pub recovery: Option<String>,
}

/// A revoked certificate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revoked {
    /// The serial number, in lowercase hexadecimal.
    pub serial: String,
    /// The holder's role and name, if known.
    pub holder: Option<String>,
    /// The time of revocation, in Unix milliseconds, by the clock of the node that handled the request.
    pub at_ms: u64,
    /// The administrator who revoked it.
    pub by: String,
}

/// One node in a [`ClusterView`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeView {
    /// The node id.
    pub node: NodeId,
    /// The node name.
    pub name: Name,
    /// The node's address.
    pub address: SocketAddr,
    /// The node's zone (failure domain).
    pub zone: Name,
    /// The node's weight. Zero for a non-member.
    pub weight: u32,
    /// The membership status.
    pub status: Status,
    /// The liveness according to the reporting node. `None` for that node itself, and for nodes that it does
    /// not monitor.
    pub liveness: Option<Liveness>,
    /// The time since `liveness` last changed, in milliseconds.
    pub since_ms: u64,
    /// The number of partition replicas that the node serves.
    pub replicas: u32,
    /// The number of partitions of which it is the first owner.
    pub first_replicas: u32,
    /// The number of replicas that its weight implies, in thousandths.
    pub ideal_millireplicas: u64,
    /// The node's last known metadata version.
    pub state_version: Option<u64>,
    /// The node's last known incarnation.
    pub boot: Option<Boot>,
    /// Whether the node reports that it is draining.
    pub is_draining: bool,
    /// The reported size of its records, in bytes.
    pub stored_bytes: Option<u64>,
    /// The reported free disk space, in bytes.
    pub disk_free_bytes: Option<u64>,
    /// The release that the node runs, if known.
    #[serde(with = "InfoSince::<2>")]
    pub program: Option<Program>,
}

/// The release that a node runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Program {
    /// The version, as printed by `--version`.
    pub version: String,
    /// The newest supported protocol.
    pub speaks: Protocol,
}

impl Program {
    /// The release of the running program.
    pub fn this() -> Self {
        Self { version: env!("CARGO_PKG_VERSION").to_owned(), speaks: Protocol::NEWEST }
    }
}

/// Limits on partition transfers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransferLimits {
    /// The maximum rate at which each node receives data. Zero is unlimited.
    pub bytes_per_second: u64,
    /// Maximum number of partitions that move concurrently in the cluster.
    pub partitions_at_once: u32,
    /// Whether transfers are paused.
    pub is_paused: bool,
}

/// An entry in the history of the ring.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RingChange {
    /// The ring version that the change created.
    pub ring_version: u64,
    /// The time of the change, in Unix milliseconds, by the clock of the node that handled the request.
    pub at_ms: u64,
    /// The administrator who made the change.
    pub author: String,
    /// The operation that executed it. `None` for the bootstrap.
    pub operation: Option<OperationId>,
    /// The membership changes.
    pub changes: Vec<Change>,
    /// The number of replicas that moved.
    pub replicas_moved: u32,
    /// The previous replica lists of the partitions that moved. Empty for old entries.
    pub before: Vec<(PartitionId, Vec<NodeId>)>,
}

/// The placement of all partitions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RingView {
    /// The version in which the replica lists last changed.
    pub ring_version: u64,
    /// Indexed by partition id.
    pub partitions: Vec<PartitionView>,
}

/// The placement of one partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionView {
    /// The replicas that serve reads, in order.
    pub owners: Vec<NodeId>,
    /// The target replica list, if the partition is moving.
    pub next: Option<Vec<NodeId>>,
    /// The phase of the move.
    pub phase: Phase,
}

/// The phase of a partition move (rule P14). It only advances.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Phase {
    /// The partition is not moving, or its move has not started.
    Old,
    /// Writes go to both lists. The old list serves reads while the new one receives the data.
    Joint,
    /// The new list serves reads. Writes still go to both.
    Handover,
}
