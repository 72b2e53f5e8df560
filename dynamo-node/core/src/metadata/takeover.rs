//! A plan that declares members lost supersedes the running operation, in one metadata version (rule P14).
//!
//! - Each partition starts from the list that serves its reads. The commit is refused until every handover has its fence
//!   among the survivors, who could otherwise still read from the old list.
//! - Fences and sources need at most all surviving owners. That is safe because members ignore a lost node, and evict it if
//!   it returns. For the same reason, the operation cannot be cancelled.
//! - Every survivor offers its old and partial copies to the owners before it deletes them, since they may be the last
//!   ones.

use dynamo_types::id::NodeId;
use dynamo_types::wire::cluster::Phase;
use dynamo_types::wire::operation::{Operation, OperationState};

use super::transition::PlannedChange;
use super::{ClusterState, OPERATIONS_KEPT, Status};

impl ClusterState {
    /// Stops the running operation where it is: each partition stays with the owners that serve its reads, and all
    /// members stay. This is the base of the superseding plan.
    pub(crate) fn stop_operation(&mut self) {
        let Some(transition) = self.transition.take() else { return };
        for (partition, moving) in transition.moves {
            if moving.phase != Phase::Old {
                self.epochs.insert(partition, self.version);
            }
            if moving.phase == Phase::Handover {
                self.ring.replace(partition, moving.next);
            }
        }
        self.members.values_mut().for_each(|member| member.status = Status::Active);
        self.end_resize(transition.operation, true);
    }

    /// The survivors that have yet to learn of a handover. Until then, they could serve reads from the old list.
    pub(crate) fn awaited_for_takeover(
        &self,
        is_lost: impl Fn(NodeId) -> bool,
        version_of: impl Fn(NodeId) -> u64,
    ) -> Vec<NodeId> {
        let handed_over =
            self.all_placed().map(|(_, placed)| placed).filter(|placed| placed.phase == Phase::Handover);
        let mut after = self.clone();
        after
            .members
            .iter_mut()
            .filter(|(node, _)| is_lost(**node))
            .for_each(|(_, member)| member.status = Status::Lost);
        let mut awaited = Vec::new();
        for placed in handed_over.filter(|placed| !after.is_fenced(placed, &version_of)) {
            awaited.extend(
                placed
                    .current
                    .iter()
                    .filter(|&&node| !after.is_lost(node) && version_of(node) < placed.epoch),
            );
        }
        awaited.sort_unstable();
        awaited.dedup();
        awaited
    }

    /// Like [`Self::begin`], in place of the running operation if there is one.
    pub(crate) fn take_over(&mut self, change: PlannedChange) {
        let Some(old) = self.transition.clone() else { return self.begin(change) };
        let joiners: Vec<NodeId> =
            self.members.keys().copied().filter(|node| !old.origin.contains_key(node)).collect();
        let ended = Operation {
            ended_ms: Some(change.wall_ms),
            state: OperationState::Cancelled,
            dropping: Vec::new(),
            stalled: Some(format!("superseded by operation {}", change.operation)),
            ..old.describe()
        };
        self.operations.insert(0, ended);
        self.operations.truncate(OPERATIONS_KEPT);
        self.stop_operation();
        self.trim_cancelled_history(old.operation, joiners.is_empty());
        let survivors: Vec<NodeId> =
            self.members.keys().copied().filter(|node| !change.lost.contains(node)).collect();
        self.begin(change);
        let Some(new) = &mut self.transition else { return };
        // Any of them may have old copies, which may now be the last ones.
        new.dropping.extend(survivors.iter().map(|&node| (node, self.version)));
        // Joiners still do not vote, unless nobody else is left.
        if survivors.iter().any(|node| !joiners.contains(node)) {
            for node in joiners {
                new.origin.remove(&node);
                if let Some(member) =
                    self.members.get_mut(&node).filter(|member| member.status != Status::Lost)
                {
                    member.status = Status::Joining;
                }
            }
        }
    }
}
