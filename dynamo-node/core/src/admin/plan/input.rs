//! The inputs of planning: the cluster metadata and this node's observations.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use dynamo_types::id::{BucketId, ClusterId, Name, NodeId, OperationId};
use dynamo_types::map::Bucket;
use dynamo_types::quorum::Quorum;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::balance::{PartitionLoad, Reassignment};
use dynamo_types::wire::cluster::TransferLimits;
use dynamo_types::wire::status::Liveness;

use super::Evidence;
use crate::interface::load::Load;
use crate::interface::message::Integrity;
use crate::metadata::{ClusterState, Member};
use crate::ring::Ring;

/// The cluster metadata and local observations from which a plan is computed.
#[derive(Debug, Clone)]
pub(crate) struct PlannerInput<'a> {
    pub(crate) cluster: ClusterId,
    /// The version in which the ring last changed.
    pub(crate) ring_version: u64,
    pub(crate) quorum: Quorum,
    pub(crate) local_quorums: bool,
    /// The staged replication factor.
    pub(crate) replicas: Option<u8>,
    /// The staged changes of partitions' owners. A later one overrides an earlier one.
    pub(crate) reassignments: Vec<&'a Reassignment>,
    /// Each partition's load at the last rebalance, or nothing.
    pub(crate) partition_load: &'a [PartitionLoad],
    pub(crate) no_primary_zones: BTreeSet<Name>,
    /// The quorums for each length of replica list in the ring.
    pub(crate) lists: BTreeMap<usize, ListRules>,
    pub(crate) buckets: &'a BTreeMap<BucketId, Bucket>,
    pub(crate) ring: &'a Ring,
    pub(crate) members: &'a BTreeMap<NodeId, Member>,
    /// Former members, whose ids are never reused.
    pub(crate) left: &'a BTreeMap<NodeId, Name>,
    /// The joiners that were dismissed while they were down, and have yet to deliver their copies.
    pub(crate) dismissed: BTreeSet<NodeId>,
    /// Recently seen nodes that have an empty store and are waiting to join.
    pub(crate) waiting: &'a BTreeMap<NodeId, WaitingNode>,
    /// This node's observations of all nodes. It counts itself as up.
    pub(crate) observed: &'a BTreeMap<NodeId, Observed>,
    pub(crate) evidence: &'a Evidence,
    pub(crate) limits: TransferLimits,
    /// The ring change in progress.
    pub(crate) moving: Option<OperationId>,
    /// The real metadata, if the plan supersedes its operation. The other fields show that operation as stopped.
    pub(crate) superseded: Option<&'a ClusterState>,
}

/// The quorums of replica lists of one length.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ListRules {
    /// Their replication factor.
    pub(crate) n: u8,
    /// The smallest W of any bucket.
    pub(crate) min_write_quorum: u8,
}

/// A node that is waiting to join, as it describes itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct WaitingNode {
    /// From its certificate.
    pub(crate) name: Name,
    pub(crate) address: SocketAddr,
    /// From its configuration.
    pub(crate) zone: Name,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Observed {
    pub(crate) liveness: Liveness,
    /// The last reported storage usage.
    pub(crate) load: Option<Load>,
    /// Whether it has lost data that it has yet to get back.
    pub(crate) integrity: Integrity,
}

impl PlannerInput<'_> {
    /// The quorums of one of the ring's lists.
    pub(super) fn rules(&self, list: &[NodeId]) -> ListRules {
        self.lists.get(&list.len()).copied().unwrap_or(ListRules { n: self.quorum.n(), min_write_quorum: 1 })
    }

    /// Each partition, with the owners that serve its reads.
    pub(super) fn partitions(&self) -> impl Iterator<Item = (PartitionId, &[NodeId])> {
        (0..).map(PartitionId).zip(self.ring.lists().iter().map(Vec::as_slice))
    }

    /// Whether the owners that match could have acknowledged a write by themselves, in any site.
    pub(super) fn is_write_quorum(&self, list: &[NodeId], matches: impl Fn(NodeId) -> bool) -> bool {
        if let Some(state) = self.superseded {
            return state.is_write_quorum(list, matches);
        }
        let site = |node| self.members.get(&node).and_then(|member| self.site_of(member));
        list.chunk_by(|&one, &other| site(one) == site(other)).any(|owners| {
            let needed = owners.len().min(self.rules(list).min_write_quorum.into());
            owners.iter().filter(|&&node| matches(node)).count() >= needed
        })
    }

    /// Without a local observation, a member is suspect. A waiting node is up, since some member has seen it
    /// recently.
    pub(super) fn liveness(&self, node: NodeId) -> Liveness {
        let default_liveness =
            if self.waiting.contains_key(&node) { Liveness::Up } else { Liveness::Suspect };
        self.observed.get(&node).map_or(default_liveness, |observed| observed.liveness)
    }

    /// A member's site. Without local quorums, all have the same.
    pub(super) fn site_of<'m>(&self, member: &'m Member) -> Option<&'m Name> {
        self.local_quorums.then_some(&member.zone)
    }

    pub(super) fn is_not_down(&self, node: NodeId) -> bool {
        self.liveness(node) != Liveness::Down
    }

    pub(super) fn integrity(&self, node: NodeId) -> Integrity {
        self.observed.get(&node).map_or(Integrity::Intact, |observed| observed.integrity)
    }

    /// A node's last reported storage usage.
    pub(super) fn load(&self, node: NodeId) -> Option<Load> {
        self.observed.get(&node).and_then(|observed| observed.load)
    }

    pub(super) fn member(&self, name: &Name) -> Option<(NodeId, &Member)> {
        self.members.iter().find(|(_, member)| member.name == *name).map(|(&node, member)| (node, member))
    }

    /// The waiting nodes with this name. A node id is also accepted, to disambiguate them.
    pub(super) fn waiting_named(&self, name: &Name) -> Vec<(NodeId, &WaitingNode)> {
        let waiting = || self.waiting.iter().map(|(&node, newcomer)| (node, newcomer));
        let named: Vec<_> = waiting().filter(|(_, newcomer)| newcomer.name == *name).collect();
        if named.is_empty() {
            return waiting().filter(|(node, _)| node.to_string() == name.as_str()).collect();
        }
        named
    }

    /// A node's name, or its id if the name is unknown.
    pub(super) fn name_of(&self, node: NodeId) -> String {
        let waiting = || self.waiting.get(&node).map(|newcomer| &newcomer.name);
        let name = self.members.get(&node).map(|member| &member.name).or_else(waiting);
        match name {
            Some(name) => name.to_string(),
            None if self.dismissed.contains(&node) => "the joiner of a cancelled operation".to_owned(),
            None => node.to_string(),
        }
    }
}
