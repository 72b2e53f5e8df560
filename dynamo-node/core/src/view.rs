//! A read-only view of the cluster metadata and this node's observations.

use std::sync::Arc;

use shared::id::NodeId;
use shared::level::Durability;
use shared::token::PartitionId;
use shared::wire::client::ClockEntry;

use crate::membership::Members;
use crate::message::Standing;
use crate::ring::phase::Placed;
use crate::ring::preference::PreferenceList;
use crate::row::Row;
use crate::state::consensus::Base;
use crate::state::{ClusterState, Declared};
use crate::store::TokenRange;
use crate::store::{LaneOp, OpKind, Raise};
use crate::time::Timestamp;
use crate::version::Dot;
use crate::version::directory::ActorDirectory;

/// What a module may see of the cluster: what is declared, and what this node observes.
#[derive(Clone, Copy)]
pub(crate) struct View<'a> {
    pub(crate) declared: &'a Arc<Declared>,
    /// The same as consensus names it.
    pub(crate) base: Base,
    pub(crate) members: &'a Members,
    pub(crate) actors: &'a ActorDirectory,
}

impl<'a> View<'a> {
    /// The cluster metadata.
    pub(crate) fn state(&self) -> &'a ClusterState {
        &self.declared.state
    }

    /// The partition of a row.
    pub(crate) fn partition_of(&self, row: &Row) -> PartitionId {
        self.state().partitions.of(row.token())
    }

    /// Where the partition of a row is, and where it is going.
    pub(crate) fn placed(&self, row: &Row) -> Placed<'a> {
        self.state().placed(self.partition_of(row))
    }

    /// Whom to ask for a row, in order.
    pub(crate) fn preference_list(&self, row: &Row) -> PreferenceList {
        let state = self.state();
        let partition = self.partition_of(row);
        PreferenceList::of(&state.placed(partition), partition, state.members.len())
    }

    /// The arc of a partition.
    pub(crate) fn arc(&self, partition: PartitionId) -> TokenRange {
        let partitions = self.state().partitions;
        TokenRange { first: partitions.first_token(partition), last: partitions.last_token(partition) }
    }

    /// Whether a node takes writes of a row.
    pub(crate) fn is_holder(&self, row: &Row, node: NodeId) -> bool {
        self.placed(row).is_holder(node)
    }

    /// What this node's own answer for a row is worth.
    pub(crate) fn standing(&self, row: &Row) -> Standing {
        if self.placed(row).readers().contains(&self.members.me) {
            self.members.caught_up.standing(self.partition_of(row))
        } else {
            Standing::Fallback
        }
    }

    /// Whether this node has all the votes that it ever gave on a row (rule P17).
    pub(crate) fn may_vote(&self, row: &Row) -> bool {
        self.members
            .caught_up
            .voting
            .may_vote(self.state(), self.partition_of(row), |node| !self.members.is_not_down(node))
    }

    /// Whether this node may run consensus rounds on a row.
    pub(crate) fn may_propose(&self, row: &Row) -> bool {
        self.state().has_consensus()
            && self.placed(row).readers().contains(&self.members.me)
            && self.may_vote(row)
    }

    /// Whether the bucket of a row was deleted: then nothing of it is taken in, coordinated, read or listed.
    pub(crate) fn is_retired(&self, row: &Row) -> bool {
        self.state().retired.contains_key(&row.bucket())
    }

    /// The version of the cluster metadata that a node is known to have stored, in this line; zero: unknown.
    pub(crate) fn version_of(&self, node: NodeId) -> u64 {
        let state = self.state();
        if node == self.members.me {
            return state.version;
        }
        let heard = self.members.liveness.edition_of(node);
        heard.filter(|edition| edition.lineage == state.lineage).map_or(0, |edition| edition.version)
    }

    /// An operation on a row, always synced.
    pub(crate) fn synced(&self, row: Row, kind: OpKind) -> LaneOp {
        self.lane(row, Durability::Synced, kind)
    }

    /// An operation on a row.
    pub(crate) fn lane(&self, row: Row, durability: Durability, kind: OpKind) -> LaneOp {
        let partition = self.partition_of(&row);
        LaneOp { partition, arc: self.arc(partition), row, durability, kind }
    }

    /// A dot as people read it.
    pub(crate) fn entry(&self, dot: Dot, at: Timestamp) -> ClockEntry {
        ClockEntry {
            actor: dot.actor.0,
            node: self.actors.owner_of(dot.actor),
            counter: dot.counter,
            wall_ms: at.0,
        }
    }

    /// The raising of a partition's reap epoch in this node's store.
    pub(crate) fn raise(&self, partition: PartitionId, to: u64) -> Raise {
        let is_owner = self.state().placed(partition).is_holder(self.members.me);
        Raise { partition, arc: self.arc(partition), to, is_owner }
    }
}
