//! A read-only view of the cluster metadata and this node's observations.

use std::sync::Arc;

use dynamo_types::id::NodeId;
use dynamo_types::level::Durability;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::client::ClockEntry;

use crate::interface::message::ReadValidity;
use crate::metadata::consensus::Base;
use crate::metadata::{ClusterMetadata, ClusterState};
use crate::peers::Members;
use crate::record::Record;
use crate::record::row::Row;
use crate::ring::Nodes;
use crate::ring::phase::Placed;
use crate::ring::preference::PreferenceList;
use crate::store::{OpKind, Raise, RowOp, TokenRange};
use crate::time::Timestamp;
use crate::version::directory::ActorDirectory;
use crate::version::{Actor, Dot};

/// A module's read-only view of the cluster. It exists only while this node is a member.
#[derive(Clone, Copy)]
pub(crate) struct View<'a> {
    pub(crate) metadata: &'a Arc<ClusterMetadata>,
    /// The version and hash of the metadata.
    pub(crate) base: Base,
    pub(crate) members: &'a Members,
    pub(crate) actors: &'a ActorDirectory,
}

impl<'a> View<'a> {
    pub(crate) fn state(&self) -> &'a ClusterState {
        &self.metadata.state
    }

    pub(crate) fn partition_of(&self, row: &Row) -> PartitionId {
        self.state().partitions.of(row.token())
    }

    /// The placement of a row's partition, including any move in progress.
    pub(crate) fn placed(&self, row: &Row) -> Placed<'a> {
        self.state().placed(self.partition_of(row))
    }

    /// The owners in this node's site that serve reads of a partition, in preference order.
    pub(crate) fn local_readers(&self, partition: PartitionId) -> &'a [NodeId] {
        let readers = self.state().placed(partition).readers();
        if self.members.has_remote() { self.state().in_site_of(self.members.me, readers) } else { readers }
    }

    pub(crate) fn local_readers_of(&self, row: &Row) -> &'a [NodeId] {
        self.local_readers(self.partition_of(row))
    }

    /// The members in this node's site, including itself.
    pub(crate) fn local_members(&self) -> impl Iterator<Item = NodeId> + use<'a> {
        let members = self.members;
        self.state().members.keys().copied().filter(move |&node| !members.is_remote(node))
    }

    /// Whether a row's quorums include an owner that is far and in another zone.
    pub(crate) fn has_distant_owner(&self, row: &Row) -> bool {
        self.local_readers_of(row).iter().any(|&owner| self.is_at_other_site(owner))
    }

    /// Whether nodes of this site have coordinated all of a record's siblings.
    pub(crate) fn is_from_own_site(&self, record: &Record) -> bool {
        let is_local = |dot: &Dot| self.local_members().any(|node| Actor::tag_of(node) == dot.actor.tag());
        !self.members.has_remote() || record.siblings.keys().all(is_local)
    }

    /// The nodes to contact for a row, with the quorums of this node's site.
    pub(crate) fn preference_list(&self, row: &Row) -> PreferenceList {
        let mut list = self.whole_list(row);
        if self.members.has_remote() {
            list.set_remote(|node| self.members.is_remote(node));
        }
        list
    }

    /// The nodes to contact for a row, with a quorum in every site.
    pub(crate) fn list_of_every_site(&self, row: &Row) -> PreferenceList {
        let mut list = self.whole_list(row);
        if self.members.has_remote() {
            list.lists =
                list.lists.iter().flat_map(|list| self.state().by_site(list)).map(Into::into).collect();
        }
        list
    }

    /// The nodes that must have a record before its hint is dropped: those of this site, unless that is leaving.
    pub(crate) fn handoff_list(&self, row: &Row) -> PreferenceList {
        let list = self.preference_list(row);
        if list.lists.iter().any(Nodes::is_empty) { self.list_of_every_site(row) } else { list }
    }

    /// The nodes to contact for a row, regardless of sites.
    pub(crate) fn whole_list(&self, row: &Row) -> PreferenceList {
        let state = self.state();
        let partition = self.partition_of(row);
        PreferenceList::of(&state.placed(partition), partition, state.members.len())
    }

    /// A partition's token range.
    pub(crate) fn arc(&self, partition: PartitionId) -> TokenRange {
        let partitions = self.state().partitions;
        TokenRange { first: partitions.first_token(partition), last: partitions.last_token(partition) }
    }

    /// Whether a node receives writes for a row.
    pub(crate) fn is_holder(&self, row: &Row, node: NodeId) -> bool {
        self.placed(row).is_holder(node)
    }

    /// Whether both nodes serve reads of the partition. An incoming owner runs its own exchanges.
    pub(crate) fn is_shared(&self, partition: PartitionId, me: NodeId, peer: NodeId) -> bool {
        let readers = self.state().placed(partition).readers();
        readers.contains(&me) && readers.contains(&peer)
    }

    /// Which of this node's responses for a row count towards a read quorum (rule P7).
    pub(crate) fn validity(&self, row: &Row) -> ReadValidity {
        if self.placed(row).readers().contains(&self.members.me) {
            self.members.replicas.validity(self.partition_of(row))
        } else {
            ReadValidity::Fallback
        }
    }

    /// Whether this node still has every vote that it has cast on a row (rule P17).
    pub(crate) fn may_vote(&self, row: &Row) -> bool {
        self.members
            .replicas
            .may_vote(self.state(), self.partition_of(row), |node| !self.members.is_not_down(node))
    }

    /// Whether this node may run consensus rounds on a row.
    pub(crate) fn may_propose(&self, row: &Row) -> bool {
        self.placed(row).readers().contains(&self.members.me) && self.may_vote(row)
    }

    /// Whether a row's bucket was deleted. Such rows are never stored, coordinated, read or listed.
    pub(crate) fn is_retired(&self, row: &Row) -> bool {
        self.state().retired.contains_key(&row.bucket())
    }

    /// The metadata version that a node is known to have stored in this lineage, or zero if unknown.
    pub(crate) fn version_of(&self, node: NodeId) -> u64 {
        let state = self.state();
        if node == self.members.me {
            return state.version;
        }
        let known = self.members.liveness.version_id_of(node);
        known.filter(|id| id.lineage == state.lineage).map_or(0, |id| id.version)
    }

    /// Whether a majority of the voters is known to have stored this version of the lineage, or a later one.
    pub(crate) fn is_on_majority(&self, version: u64) -> bool {
        let state = self.state();
        // A successor in the same lineage was decided by a majority that had it.
        (version < state.version && !state.is_override())
            || state.voters().filter(|&voter| self.version_of(voter) >= version).count() >= state.majority()
    }

    /// Whether a member's messages arrive.
    pub(crate) fn reaches(&self, node: NodeId) -> bool {
        node == self.members.me || self.members.liveness.is_reachable(node)
    }

    /// The joiners that may have a newer version, which this many voters would have forgotten (rule P12).
    pub(crate) fn unheard_joiners(&self, without_votes: usize) -> Vec<NodeId> {
        let state = self.state();
        let may_be_ahead =
            |joiner: &NodeId| !self.reaches(*joiner) || self.version_of(*joiner) > state.version;
        state.awaited_joiners(without_votes).filter(may_be_ahead).collect()
    }

    /// Whether the members that this node reaches can decide the next version.
    pub(crate) fn reaches_quorum(&self) -> bool {
        self.members.is_quorum(self.state(), |voter| self.reaches(voter))
    }

    /// Builds a synced store operation on a row.
    pub(crate) fn synced(&self, row: Row, kind: OpKind) -> RowOp {
        self.row_op(row, Durability::Synced, kind)
    }

    /// Builds a store operation on a row.
    pub(crate) fn row_op(&self, row: Row, durability: Durability, kind: OpKind) -> RowOp {
        let partition = self.partition_of(&row);
        RowOp { partition, arc: self.arc(partition), row, durability, kind }
    }

    /// Resolves a dot's actor to its node, for display.
    pub(crate) fn entry(&self, dot: Dot, at: Timestamp) -> ClockEntry {
        ClockEntry {
            actor: dot.actor.0,
            node: self.actors.owner_of(dot.actor),
            counter: dot.counter,
            wall_ms: at.0,
        }
    }

    /// Whether a node is far and in another zone. Within a zone, a link can only seem far because it is impaired.
    pub(crate) fn is_at_other_site(&self, node: NodeId) -> bool {
        let zone_of = |node| self.state().members.get(&node).map(|member| &member.zone);
        self.members.is_far(node) && zone_of(node) != zone_of(self.members.me)
    }

    /// How well a node stands in for an owner; zero is best. One in the owner's zone keeps the copies spread out.
    pub(crate) fn fallback_rank(&self, owner: NodeId, node: NodeId) -> u8 {
        let members = self.members;
        let zone_of = |node| self.state().members.get(&node).map(|member| &member.zone);
        let is_avoided = members.is_draining(node) || members.responses.is_outlier(node);
        4 * u8::from(!members.is_responsive(node))
            + 2 * u8::from(is_avoided)
            + u8::from(zone_of(owner) != zone_of(node))
    }

    /// Builds the store operation that advances a partition's purge epoch.
    pub(crate) fn raise(&self, partition: PartitionId, to: u64) -> Raise {
        let is_owner = self.state().placed(partition).is_holder(self.members.me);
        Raise { partition, arc: self.arc(partition), to, is_owner, skips_epochs: false }
    }
}
