//! What a node starts from: its identity and its persistent state.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use dynamo_types::id::{Boot, ClusterId, Name, NodeId};
use dynamo_types::token::PartitionId;
use dynamo_types::wire::cluster::Program;
use dynamo_types::wire::protocol::DemandSince;
use serde::{Deserialize, Serialize};

use crate::metadata::ClusterMetadata;
use crate::metadata::consensus::Vote;
use crate::time::Timestamp;
use crate::version::Actor;

/// A node's identity, from its certificate and configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeIdentity {
    pub cluster: ClusterId,
    pub node: NodeId,
    pub name: Name,
    /// The address advertised to peers.
    pub address: SocketAddr,
    pub zone: Name,
    /// The release that this node runs.
    pub program: Program,
}

/// The condition of the store when it was opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Recovery {
    /// Newly created.
    Fresh,
    /// No loss was detected.
    Intact,
    /// Data is missing or unreadable, beyond the writes that were in flight.
    LostData,
}

/// The node's own persistent state, stored as one row.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PersistentState {
    /// The newest cluster metadata.
    pub metadata: Arc<ClusterMetadata>,
    /// Whether the store has lost acknowledged data and is not yet rebuilt (rule P7). This is persisted
    /// because a half-rebuilt store looks intact after a crash.
    pub lacks_data: bool,
    /// This node's promise and accepted value for the next metadata version (rule P12).
    pub vote: Option<Vote>,
    /// A random id, redrawn whenever the store may have lost votes. They count again once a metadata version
    /// records it. `None` if no votes were ever lost.
    pub storage_id: Option<u64>,
    /// Set once this node has been removed from the cluster.
    pub eviction_notice: Option<EvictionNotice>,
    /// The boot number known to peers, if it exceeds the store's own counter. The next boot uses a higher
    /// one.
    pub boot: Boot,
    /// Each peer's highest known boot number, with its incarnation id. This detects a restored store even
    /// after all nodes have restarted.
    pub incarnations: BTreeMap<NodeId, (Boot, u64)>,
    /// The highest era whose epochs this node may have served (rule P19).
    #[serde(with = "DemandSince::<8>")]
    pub era: u32,
    /// A recent one, so that a restart does not widen the period at risk to the whole history (rule P24).
    #[serde(with = "DemandSince::<8>")]
    pub sync_point: Option<Arc<SyncPoint>>,
}

/// A node has every write to these partitions that was acknowledged before this time (rule P24).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyncPoint {
    /// In cluster time.
    pub at: Timestamp,
    /// In ascending order.
    pub partitions: Vec<PartitionId>,
    /// No ring change was running at this version.
    pub ring_version: u64,
    /// Identifies the ring, the stores and the quorums under which it was proven.
    pub basis: u64,
}

/// How a node was removed from the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum EvictionNotice {
    /// It left or was declared lost. It never serves again, even after a restart (invariant M5).
    Left,
    /// Its join was cancelled. It is waiting again, and ignores metadata up to `version`.
    Dismissed { version: u64 },
}

impl PersistentState {
    /// The state of a member that has all its data and has never voted.
    pub fn of(metadata: Arc<ClusterMetadata>) -> Self {
        Self {
            metadata,
            lacks_data: false,
            vote: None,
            storage_id: None,
            eviction_notice: None,
            boot: Boot::default(),
            incarnations: BTreeMap::new(),
            era: 0,
            sync_point: None,
        }
    }
}

/// The next boot number: above both the store's counter and any that peers have seen from an earlier disk.
///
/// It must be synced before the node sends a message, because peers take a reused number for a restored
/// store.
pub fn next_boot(counted: Boot, persisted: Option<&PersistentState>) -> Boot {
    persisted.map_or(counted, |persisted| persisted.boot.max(counted)).next()
}

/// The persistent state that a node starts from.
#[derive(Debug, Clone, PartialEq)]
pub struct Durable {
    /// The boot number. It is persisted before the node is created, and never derived from a clock.
    pub boot: Boot,
    pub recovery: Recovery,
    /// `None` if the node belongs to no cluster yet.
    pub persisted: Option<PersistentState>,
    /// Every actor that this node has written with, in order of first use.
    pub actors: Vec<Actor>,
}
