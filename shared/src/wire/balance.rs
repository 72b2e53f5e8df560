//! Measurements of load by partition, and the changes of owners that even it out.

use std::fmt;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::observed::clients::ClientId;
use super::plan::Author;
use crate::id::{BucketId, Name};
use crate::token::{PartitionId, Token};

/// How many seconds of traffic a node retains by partition.
pub const WINDOW_SECONDS_MAX: u32 = 60;

/// One node's measurements.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoadReport {
    /// The time that the counts cover. It begins no earlier than the node's start and the last ring change.
    pub seconds: u32,
    /// Idle partitions are omitted.
    pub traffic: Vec<(PartitionId, PartitionTraffic)>,
    /// The stored bytes of the node's replicas.
    pub sizes: Vec<(PartitionId, u64)>,
    /// The disk space that can fill before the node refuses writes.
    pub spare_bytes: u64,
    /// The keys that this node's clients requested most.
    pub keys: Vec<KeyTraffic>,
}

/// One node's counts for a partition.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionTraffic {
    /// Requests that the node coordinated.
    pub requests: u32,
    /// The responses of all replicas to those.
    pub responses: u32,
    /// Requests of its gateway that the node coordinates whenever it is an owner, such as puts that keep siblings.
    pub as_owner: u32,
    /// Requests of its gateway that it coordinates on any ring: the reads, unless the cluster has several sites.
    pub local: u32,
}

impl PartitionTraffic {
    /// Adds the counts of `other`.
    pub fn absorb(&mut self, other: Self) {
        self.requests = self.requests.saturating_add(other.requests);
        self.responses = self.responses.saturating_add(other.responses);
        self.as_owner = self.as_owner.saturating_add(other.as_owner);
        self.local = self.local.saturating_add(other.local);
    }
}

/// The requests for a key, estimated from a sample.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyTraffic {
    /// The key's bucket.
    pub bucket: BucketId,
    /// The token of the whole key.
    pub token: Token,
    /// The first 128 bytes.
    pub key: Bytes,
    /// The estimated number of requests.
    pub requests: u64,
    /// The clients that sent most of them.
    pub clients: Vec<(ClientId, u64)>,
}

/// The load of a partition in the whole cluster, over one window.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionLoad {
    /// Client requests.
    pub requests: u64,
    /// The responses of all replicas to those requests.
    pub responses: u64,
    /// The size of one replica.
    pub bytes: u64,
}

/// A ring change that names the owners of some partitions. It applies after the plan's other changes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reassignment {
    /// The partitions that get new owners.
    pub lists: Vec<Assignment>,
    /// The load of every partition, which later plans keep balanced. Empty for a move by hand.
    pub load: Vec<PartitionLoad>,
}

/// The new owners of a partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Assignment {
    /// The partition.
    pub partition: PartitionId,
    /// The primary comes first.
    pub owners: Vec<Name>,
    /// The measured size of one replica, for the plan's estimates.
    pub bytes: Option<u64>,
}

impl fmt::Display for Reassignment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.lists.as_slice() {
            [Assignment { partition, owners, .. }] => {
                write!(f, "move partition {partition} to")?;
                owners.iter().try_for_each(|owner| write!(f, " {owner}"))
            }
            lists => write!(f, "rebalance {} partitions", lists.len()),
        }
    }
}

/// A [`Reassignment`] that is staged but not committed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StagedReassignment {
    /// Its number among all staged changes.
    pub number: u64,
    /// The change.
    pub change: Reassignment,
    /// The administrator who staged it.
    pub author: Author,
    /// When it was staged, in Unix milliseconds.
    pub staged_ms: u64,
}
