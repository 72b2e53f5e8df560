//! Which partitions have a quorum, given the state of each node.

pub(crate) mod stop;

use std::collections::BTreeSet;

use dynamo_ops::health::sites::Sites;
use dynamo_ops::health::{Demand, PartitionHealth, Presence, Quorums};
use dynamo_types::token::PartitionId;
use dynamo_types::wire::cluster::{NodeView, RingView, Status};

use crate::cluster::survey::Survey;
use crate::prelude::*;

/// The state of one member.
pub(crate) struct NodeFacts {
    pub(crate) view: NodeView,
    pub(crate) presence: Presence,
    /// Whether the node's loss is simulated.
    pub(crate) is_lost: bool,
    /// Partitions awaiting anti-entropy, where the node's "not found" does not count towards R but its values
    /// do.
    pub(crate) uncompared: u32,
    /// Partitions whose data the node has lost and not yet rebuilt.
    pub(crate) lacking: BTreeSet<PartitionId>,
    /// Whether the node lost its votes on the cluster metadata.
    pub(crate) lacks_votes: bool,
    /// Why the node rejects writes although it is up.
    pub(crate) refuses_writes: Option<String>,
    /// Why the node is unreachable.
    pub(crate) error: Option<String>,
}

/// The reason given for a node that responds but counts as down.
pub(crate) const CUT_OFF: &str = "it responds to this host, but is cut off from its peers";

/// The state of each member according to the survey, with the `lost` ones marked as down.
pub(crate) fn facts(survey: &Survey, lost: &[NodeId]) -> Vec<NodeFacts> {
    let members = survey.nodes.iter().zip(&survey.snapshot.nodes).map(|(view, known)| {
        let is_lost = lost.contains(&view.node);
        let presence = survey.snapshot.presence(view.node);
        let error = known
            .observed
            .as_ref()
            .err()
            .cloned()
            .or_else(|| survey.is_cut_off(view.node).then(|| CUT_OFF.to_owned()));
        let mut node = NodeFacts::down(view.clone(), is_lost, error);
        if !is_lost && !survey.isolated.contains(&view.node) {
            node.presence = presence;
        }
        if let (Ok(status), None) = (&known.observed, &node.error) {
            let lacking = u32::try_from(status.lacking.len()).unwrap_or(u32::MAX);
            node.uncompared =
                status.partitions_owned.saturating_sub(status.partitions_compared).saturating_sub(lacking);
            node.lacking = status.lacking.iter().copied().collect();
            node.lacks_votes = status.lacks_votes;
            node.refuses_writes = if is_lost { None } else { status.store.refuses_writes.clone() };
        }
        node
    });
    members.collect()
}

pub(crate) fn partition_health(
    ring: &RingView,
    nodes: &[NodeFacts],
    sites: &Sites,
    quorums: Quorums,
    demand: Demand,
) -> Vec<PartitionHealth> {
    // A leaving node accepts no hints.
    let fallbacks = nodes.iter().filter(|node| node.view.status != Status::Leaving);
    let members: Vec<NodeId> = fallbacks.map(|node| node.view.node).collect();
    let known = |node: NodeId| nodes.iter().find(|known| known.view.node == node);
    let presence = |node: NodeId| known(node).map_or(Presence::Down, |known| known.presence);
    let lacks = |node: NodeId, partition: PartitionId| {
        known(node).is_some_and(|known| known.lacking.contains(&partition))
    };
    sites.partitions(quorums, &ring.partitions, &members, presence, lacks, demand)
}

/// How many of the members that vote on metadata changes are up, and how many there are.
pub(crate) fn voters(nodes: &[NodeFacts]) -> (usize, usize) {
    let voters = || nodes.iter().filter(|node| matches!(node.view.status, Status::Active | Status::Leaving));
    let up = || voters().filter(|node| node.presence != Presence::Down);
    // Lost votes do not matter if every voter responds. If a majority has lost them, every joiner must respond too.
    let is_majority_lost = up().filter(|node| node.lacks_votes).count() * 2 > voters().count();
    let is_joiner_down =
        nodes.iter().any(|node| node.view.status == Status::Joining && node.presence == Presence::Down);
    let are_all_up = up().count() == voters().count() && !(is_majority_lost && is_joiner_down);
    (up().filter(|node| are_all_up || !node.lacks_votes).count(), voters().count())
}

impl NodeFacts {
    fn down(view: NodeView, is_lost: bool, error: Option<String>) -> Self {
        let lacking = BTreeSet::new();
        Self {
            view,
            presence: Presence::Down,
            is_lost,
            uncompared: 0,
            lacking,
            lacks_votes: false,
            refuses_writes: None,
            error,
        }
    }
}
