//! Changes of the replication factor and of single partitions. They are staged beside each [`Change`] of
//! members, and are part of the same plan.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::balance::{Reassignment, StagedReassignment};
use super::plan::{Author, Change};
use super::protocol::InfoSince;
use crate::id::OperationId;
use crate::quorum::Quorum;

/// The replication factor, and its staged, running and past changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ReplicationReport {
    /// The cluster's N, R and W. They change when an operation that changes N is done.
    pub quorum: Quorum,
    /// The staged change. [`Quorum::resized`] gives the R and W that it leads to.
    pub staged: Option<StagedReplicas>,
    /// How many partitions are read with each N, R and W. There are several entries while N changes, and
    /// after a cancellation that could not move every partition back.
    pub partitions: BTreeMap<Quorum, u32>,
    /// The change of N in each running or remembered operation that has one.
    pub operations: BTreeMap<OperationId, ReplicasChange>,
    /// The staged changes of partitions' owners.
    #[serde(default, with = "InfoSince::<4>")]
    pub reassignments: Vec<StagedReassignment>,
    /// Whether N, R and W apply within each zone.
    #[serde(default, with = "InfoSince::<5>")]
    pub local_quorums: bool,
}

impl ReplicationReport {
    /// The report of a cluster whose replication factor has never changed.
    pub fn unchanged(quorum: Quorum, partitions: u32) -> Self {
        Self {
            quorum,
            staged: None,
            partitions: [(quorum, partitions)].into(),
            operations: BTreeMap::new(),
            reassignments: Vec::new(),
            local_quorums: false,
        }
    }
}

/// A replication factor that is staged but not committed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct StagedReplicas {
    /// Its number among all staged changes, by which
    /// [`Command::Clear`](super::control::Command::Clear) removes it.
    pub number: u64,
    /// The new N.
    pub replicas: u8,
    /// The administrator who staged it.
    pub author: Author,
    /// When it was staged, in Unix milliseconds.
    pub staged_ms: u64,
}

impl StagedReplicas {
    /// Creates a staged change.
    pub fn new(number: u64, replicas: u8, author: Author, staged_ms: u64) -> Self {
        Self { number, replicas, author, staged_ms }
    }
}

/// A committed change of the replication factor.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ReplicasChange {
    /// N before.
    pub from: u8,
    /// N after.
    pub to: u8,
}

impl ReplicasChange {
    /// Creates a change from one replication factor to another.
    pub fn new(from: u8, to: u8) -> Self {
        Self { from, to }
    }
}

/// Asks for the plan of further changes on top of the staged ones.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PlanQuery {
    /// Changes of members.
    pub changes: Vec<Change>,
    /// A replication factor, which takes the place of a staged one.
    pub replicas: Option<u8>,
    /// Changes of partitions' owners.
    #[serde(default)]
    pub reassignments: Vec<Reassignment>,
    /// Previews the plan as it would be with local quorums. Staging ignores it.
    #[serde(default)]
    pub assumes_local_quorums: bool,
    /// Asks for the plan to commit without a majority.
    #[serde(default)]
    pub is_override: bool,
}

impl PlanQuery {
    /// Creates a query.
    pub fn new(changes: Vec<Change>, replicas: Option<u8>) -> Self {
        Self { changes, replicas, ..Self::default() }
    }

    /// Creates a query for the plan to commit without a majority.
    pub fn overriding() -> Self {
        Self { is_override: true, ..Self::default() }
    }

    /// Creates a query for one change of partitions' owners.
    pub fn reassigning(change: Reassignment) -> Self {
        Self { reassignments: vec![change], ..Self::default() }
    }
}
