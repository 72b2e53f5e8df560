//! Remembers the joiners that were dismissed while they were down, in `dropping` of their ended operation (rule P14).
//!
//! - A cancelled joiner first hands its hints to W owners or fallbacks. If there are too few, it stays a member without
//!   partitions, so that the operation ends and the lost node can be removed.
//! - A cancellation may dismiss a joiner that is unreachable, so no write may depend on that node alone. A write that
//!   involves a joiner needs at least the minimum W, and a joiner never creates versions as a fallback. If W nodes of its
//!   site are down, the cancellation waits for the joiner, unless all of those are joiners.
//! - The ended operation remembers a dismissed joiner. When that node returns and all members are up, the cancellation runs
//!   its last step again, so that the joiner delivers its copies (`admin/readmission`). That happens at once if a member
//!   has been declared lost or has lost data since. Otherwise an operator has a minute to join the node again, which has
//!   the same effect.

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
