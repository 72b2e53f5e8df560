//! The cluster map, which lets a client route requests directly to an owner (Dynamo §6.4): member addresses,
//! replica lists and buckets.
//!
//! It contains no liveness information. Each node and client runs its own failure detector.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::id::{BucketId, ClusterId, Name, NodeId};
use crate::level::Durability;
use crate::quorum::Quorum;
use crate::token::{PartitionId, Partitions, Token};

/// How a bucket handles concurrent writes to a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ConflictPolicy {
    /// Keep all versions until a client that has read them writes a replacement (Dynamo §4.4).
    #[default]
    Siblings,
    /// Last writer wins: keep the version with the highest timestamp. The others are discarded and counted.
    Lww,
}

/// The settings of a bucket. Unset options default to the cluster's.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bucket {
    /// The bucket name.
    pub name: Name,
    /// The read quorum.
    pub r: Option<u8>,
    /// The write quorum.
    pub w: Option<u8>,
    /// Whether quorums are strict, so that fallback nodes do not count.
    pub strict: Option<bool>,
    /// The durability that a replica must reach before it acknowledges.
    pub durability: Option<Durability>,
    /// How concurrent writes are handled.
    pub conflict_policy: ConflictPolicy,
    /// Maximum value size, in bytes. It cannot exceed the cluster's limit.
    pub value_bytes_max: Option<u64>,
    /// The default TTL, in milliseconds, or `None` for no expiry. It is recorded in each value when written,
    /// so a change affects only later writes.
    pub time_to_live_ms: Option<u64>,
    /// The sibling limit per key. A write that would exceed it is rejected.
    pub siblings_max: Option<u32>,
}

/// The default sibling limit of a new cluster: more than a user can resolve manually, but low enough to keep
/// records small.
pub const SIBLINGS_MAX: u32 = 64;

/// The highest configurable sibling limit. A record's vector clock covers all its siblings, and is sent with
/// every response.
pub const SIBLINGS_MAX_MOST: u32 = 4_096;

impl Bucket {
    /// A bucket that keeps siblings and inherits all other settings from the cluster.
    pub fn plain(name: Name) -> Self {
        Self {
            name,
            r: None,
            w: None,
            strict: None,
            durability: None,
            conflict_policy: ConflictPolicy::Siblings,
            value_bytes_max: None,
            time_to_live_ms: None,
            siblings_max: None,
        }
    }
}

/// The routing information for a member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// The node name.
    pub name: Name,
    /// The node's address.
    pub address: SocketAddr,
    /// The node's zone (failure domain).
    pub zone: Name,
}

/// The client-visible part of one version of the cluster metadata.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterMap {
    /// The cluster's id, which every certificate carries.
    pub cluster: ClusterId,
    /// The cluster name.
    pub name: Name,
    /// The metadata version.
    pub version: u64,
    /// N, and the cluster's R and W.
    pub quorum: Quorum,
    /// Whether quorums are strict by default. Buckets and requests can override it.
    pub strict: bool,
    /// The default durability. Buckets and requests can override it.
    pub durability: Durability,
    /// Maximum value size, in bytes.
    pub value_bytes_max: u64,
    /// The default sibling limit per key. Buckets can override it.
    pub siblings_max: u32,
    /// The partition count Q.
    pub partitions: Partitions,
    /// Every member.
    pub members: BTreeMap<NodeId, Member>,
    /// The ordered replica list of each partition, indexed by partition id.
    pub replicas: Vec<Vec<NodeId>>,
    /// Every bucket.
    pub buckets: BTreeMap<BucketId, Bucket>,
}

impl ClusterMap {
    /// The replicas of a partition, in order; empty if there is no such partition.
    pub fn owners(&self, partition: PartitionId) -> &[NodeId] {
        self.replicas.get(partition.0 as usize).map_or(&[], Vec::as_slice)
    }

    /// The replicas of a token's partition, in order.
    pub fn owners_of(&self, token: Token) -> &[NodeId] {
        self.owners(self.partitions.of(token))
    }

    /// Looks up a bucket by name.
    pub fn bucket_named(&self, name: &Name) -> Option<(BucketId, &Bucket)> {
        self.buckets.iter().find(|(_, bucket)| bucket.name == *name).map(|(id, bucket)| (*id, bucket))
    }

    /// A node's name, or its id if it is not a member.
    pub fn name_of(&self, node: NodeId) -> String {
        self.members.get(&node).map_or_else(|| node.to_string(), |member| member.name.to_string())
    }
}
