//! Tracks in which partitions this node may vote on keys (rule P17).
//!
//! A proposer may still count a vote that this node has lost. Every proposer stores its motion before it asks others, so
//! repairing from all owners brings such votes back.

use std::collections::{BTreeMap, BTreeSet};

use shared::id::NodeId;
use shared::token::PartitionId;

use crate::exchange::ExchangeResult;
use crate::ring::phase::majority_of;
use crate::state::ClusterState;

/// What this node has yet to learn before it votes.
#[derive(Debug, Default)]
pub(crate) struct Voting {
    /// The members at the start, with their metadata version when they checked this incarnation; `None` until then.
    checks: BTreeMap<NodeId, Option<u64>>,
    /// Partitions in which votes may be lost, with each owner's metadata version before the last repair from it.
    abstaining: BTreeMap<PartitionId, BTreeMap<NodeId, u64>>,
    /// The abstaining partitions that need only a completed transfer.
    awaiting_transfer: BTreeSet<PartitionId>,
    /// The abstaining partitions to re-evaluate.
    changed: BTreeSet<PartitionId>,
    losses: u64,
}

impl Voting {
    /// A node that starts cannot know whether its store or its metadata is an old copy. Its peers can.
    pub(super) fn begin(&mut self, state: &ClusterState, me: NodeId, lost_data: bool) {
        self.checks = state.members.keys().filter(|&&node| node != me).map(|&node| (node, None)).collect();
        if lost_data {
            state.held_by(me).for_each(|partition| self.mark_lost(partition));
        }
    }

    /// Records that a member has checked this incarnation against the last one that it knew.
    pub(crate) fn checked_by(&mut self, member: NodeId, version: u64) {
        if let Some(check @ None) = self.checks.get_mut(&member) {
            *check = Some(version);
            self.reconsider();
        }
    }

    pub(super) fn mark_lost(&mut self, partition: PartitionId) {
        self.abstaining.insert(partition, BTreeMap::new());
        self.awaiting_transfer.remove(&partition);
        self.changed.insert(partition);
        self.losses += 1;
    }

    /// Records that the loss affected only leftovers in a partition that this node is still receiving. The
    /// transfer completes only after their quarantine, and restores the votes as it does for a wiped joiner.
    pub(super) fn await_transfer(&mut self, partition: PartitionId) {
        self.awaiting_transfer.insert(partition);
    }

    /// Called when a fully transferred partition is handed over to this node.
    pub(super) fn transferred(&mut self, partition: PartitionId) {
        if self.awaiting_transfer.contains(&partition) {
            self.resume(partition);
        }
    }

    pub(super) fn reconsider(&mut self) {
        self.changed = self.abstaining.keys().copied().collect();
    }

    /// Rises with every loss, which invalidates this node's running rounds.
    pub(crate) fn losses(&self) -> u64 {
        self.losses
    }

    /// Whether votes may be lost in any partition.
    pub(crate) fn lacks_votes(&self) -> bool {
        !self.abstaining.is_empty()
    }

    pub(crate) fn lacks_votes_in(&self, partition: PartitionId) -> bool {
        self.abstaining.contains_key(&partition)
    }

    pub(crate) fn may_vote(
        &self,
        state: &ClusterState,
        partition: PartitionId,
        is_down: impl Fn(NodeId) -> bool,
    ) -> bool {
        let owners = state.ring.owners(partition);
        let unchecked = || owners.iter().copied().filter(|&owner| !self.is_checked_by(state, owner));
        !self.lacks_votes_in(partition)
            && unchecked().all(is_down)
            && owners.len() - unchecked().count() >= majority_of(owners.len())
    }

    /// The partitions to repair from a peer that has stored this metadata version.
    pub(super) fn needing_exchange<'a>(
        &'a self,
        state: &'a ClusterState,
        (peer, version): (NodeId, u64),
    ) -> impl Iterator<Item = PartitionId> + 'a {
        self.abstaining.iter().filter_map(move |(&partition, repaired)| {
            let placed = state.placed(partition);
            let is_due = repaired.get(&peer) < Some(&placed.epoch);
            (is_due && version >= placed.epoch && placed.readers().contains(&peer)).then_some(partition)
        })
    }

    /// Notes a repair. Gaps are accepted: one key that a second owner has lost must not block its partition forever.
    pub(crate) fn repaired(&mut self, equal: ExchangeResult) {
        if let Some(repaired) = self.abstaining.get_mut(&equal.partition) {
            repaired.insert(equal.peer, equal.peer_version);
            self.changed.insert(equal.partition);
        }
    }

    /// Ends the abstention in a partition.
    pub(crate) fn resume(&mut self, partition: PartitionId) {
        self.abstaining.remove(&partition);
        self.awaiting_transfer.remove(&partition);
    }

    /// Resumes voting where that is safe. `is_waiting`: the partition has not caught up (rule P7).
    pub(super) fn settle(
        &mut self,
        state: &ClusterState,
        me: NodeId,
        is_waiting: impl Fn(PartitionId) -> bool,
    ) {
        for partition in std::mem::take(&mut self.changed) {
            // Only catching up shows that metadata without consensus is not just stale.
            let is_unused = !state.has_consensus() && !is_waiting(partition);
            if is_unused || !state.placed(partition).is_holder(me) || self.is_recovered(state, me, partition)
            {
                self.resume(partition);
            }
        }
    }

    /// Schedules re-evaluation of a partition that has caught up.
    pub(super) fn caught_up(&mut self, partition: PartitionId) {
        self.changed.extend(self.lacks_votes_in(partition).then_some(partition));
    }

    /// Owners at the current placement refuse rounds of earlier ones, and the checks would have revealed a later one.
    fn is_recovered(&self, state: &ClusterState, me: NodeId, partition: PartitionId) -> bool {
        let placed = state.placed(partition);
        let counts = |node: &&NodeId| **node != me && !state.is_lost(**node);
        let is_repaired = |owner: &NodeId| {
            let repaired = self.abstaining.get(&partition).and_then(|repaired| repaired.get(owner));
            repaired >= Some(&placed.epoch)
        };
        placed.readers().iter().filter(counts).all(is_repaired)
            && placed.lists().flatten().filter(counts).all(|&holder| self.is_checked_by(state, holder))
    }

    fn is_checked_by(&self, state: &ClusterState, member: NodeId) -> bool {
        self.checks.get(&member).is_none_or(|check| check.is_some_and(|version| version <= state.version))
    }
}
