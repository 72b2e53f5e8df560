//! Remembers the joiners that were dismissed while they were down, in `dropping` of their ended operation (rule P14).

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;
use dynamo_types::wire::operation::Operation;

use super::transition::Transition;
use super::{ClusterState, Member};

impl ClusterState {
    /// The cancelled operation whose joiner this node was, if it has yet to deliver its copies.
    pub fn dismissal_of(&self, node: NodeId) -> Option<&Operation> {
        self.operations.iter().find(|ended| ended.dropping.contains(&node))
    }

    /// All such nodes.
    pub(crate) fn dismissed(&self) -> impl Iterator<Item = NodeId> {
        self.operations.iter().flat_map(|ended| ended.dropping.iter().copied())
    }

    /// Takes the last step of that operation again, with the joiner as a member. `self` is the next version.
    pub(crate) fn resume_cancellation(&mut self, node: NodeId, member: Member) {
        let Some(at) = self.operations.iter().position(|ended| ended.dropping.contains(&node)) else {
            return;
        };
        let ended = self.operations.remove(at);
        let origin = self.members.clone();
        self.members.insert(node, member);
        self.ring_version = self.version;
        self.transition = Some(Transition {
            operation: ended.id,
            plan: ended.plan,
            changes: ended.changes,
            author: ended.author,
            started_ms: ended.started_ms,
            origin,
            target: self.members.clone(),
            accepts_loss: false,
            is_cancelled: true,
            moves: BTreeMap::new(),
            settled: BTreeMap::new(),
            partitions: ended.partitions,
            // Its other joiners are still absent, and are remembered again when it ends.
            dropping: ended.dropping.iter().map(|&node| (node, self.version)).collect(),
        });
    }

    /// Forgets the dismissals of the nodes that have joined again. That delivers their copies.
    pub(super) fn forget_dismissals(&mut self) {
        for ended in &mut self.operations {
            ended.dropping.retain(|node| !self.members.contains_key(node));
        }
    }
}
