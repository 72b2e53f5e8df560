//! The replication factor while it changes (rule P14).
//!
//! [`ClusterState::quorum`] changes only when every partition has a list of the new length. Until then, and after a
//! cancellation that could not move all partitions back, lists of different lengths have different quorums.
//!
//! - A partition starts only once its joiners have stored a version, or are down. They ignore writes until then, and the
//!   longer list's W may need them.
//! - Catch-up (P7) starts again when a partition's N changes, since a peer that the node repaired from may not have been
//!   complete yet.
//! - A request's own R or W refers to the cluster's N. It is capped for a shorter list. For a longer one, a majority or all
//!   of N become a majority or all of that list.
//! - Cancelling moves a partition back only if all its former owners and a fence of its present ones are up. So mixed
//!   lengths are a valid resting state, and bucket settings must suit each of them.
//! - A list that is short for lack of members keeps the cluster's R and W.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::{NodeId, OperationId};
use dynamo_types::wire::replication::{ReplicasChange, ReplicationReport, StagedReplicas};
use serde::{Deserialize, Serialize};

use super::ClusterState;

/// Staged, running and past changes of the replication factor.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replication {
    pub staged: Option<StagedReplicas>,
    /// The replication factors in use besides the cluster's. A list of any other length is under-replicated, for lack
    /// of members, and keeps the cluster's quorums.
    pub other_factors: BTreeSet<u8>,
    /// The changes of N made by the running operation and those in the history.
    pub operations: BTreeMap<OperationId, ReplicasChange>,
}

impl ClusterState {
    /// The replication factor of a replica list.
    pub fn factor_of(&self, list: &[NodeId]) -> u8 {
        let length = u8::try_from(list.len()).unwrap_or(u8::MAX);
        if self.replication.other_factors.contains(&length) { length } else { self.quorum.n() }
    }

    /// Every replication factor in use, the cluster's first.
    pub fn factors(&self) -> impl Iterator<Item = u8> + '_ {
        std::iter::once(self.quorum.n()).chain(self.replication.other_factors.iter().copied())
    }

    /// Whether a move changes the replication factor or the sites. Owners that stay may then lack writes that the new
    /// quorums must find.
    pub fn is_resize(&self, current: &[NodeId], next: &[NodeId]) -> bool {
        self.factor_of(current) != self.factor_of(next)
            || (self.local_quorums && self.sites_in(current).ne(self.sites_in(next)))
    }

    /// The replication factor as operators see it.
    pub fn replication_report(&self) -> ReplicationReport {
        let mut report = ReplicationReport::unchanged(self.quorum, 0);
        report.staged.clone_from(&self.replication.staged);
        report.operations.clone_from(&self.replication.operations);
        report.reassignments.clone_from(&self.reassignments);
        report.local_quorums = self.local_quorums;
        report.partitions.clear();
        for (_, placed) in self.all_placed() {
            *report.partitions.entry(self.quorum_of(placed.readers())).or_default() += 1;
        }
        report
    }

    /// Records the start of an operation whose target replication factor is `replicas`.
    pub(super) fn begin_resize(&mut self, operation: OperationId, replicas: u8) {
        self.replication.staged = None;
        if replicas != self.quorum.n() {
            self.replication.other_factors.insert(replicas);
            self.replication.operations.insert(operation, ReplicasChange::new(self.quorum.n(), replicas));
        }
    }

    /// Updates the replication factor after an operation has ended and been added to the history.
    pub(super) fn end_resize(&mut self, operation: OperationId, is_cancelled: bool) {
        let replication = &mut self.replication;
        let lists = self.ring.lists();
        if is_cancelled {
            replication.other_factors.retain(|&n| lists.iter().any(|list| list.len() == usize::from(n)));
        } else {
            replication.other_factors.clear();
            if let Some(change) = replication.operations.get(&operation) {
                self.quorum = self.quorum.resized(change.to).unwrap_or(self.quorum);
            }
        }
        replication.operations.retain(|&id, _| {
            self.operations.iter().any(|ended| ended.id == id)
                || self.history.iter().any(|change| change.operation == Some(id))
        });
    }
}
