//! Numbers nodes and zones in sorted order, so that the input order cannot affect placement.

use std::collections::BTreeSet;

use dynamo_types::id::{Name, NodeId};

use super::table::Table;
use super::{Candidate, NoPlacement};

/// The member index for an empty slot or a failed lookup.
pub(super) const NO_MEMBER: usize = usize::MAX;

/// The candidates, addressed by dense indices.
#[derive(Debug)]
pub(super) struct Members {
    /// Sorted and deduplicated.
    nodes: Vec<NodeId>,
    weights: Vec<u32>,
    zones: Table<usize>,
    by_zone: Vec<Vec<usize>>,
}

impl Members {
    /// Indexes the candidates. Fails if they cannot form a ring.
    pub(super) fn new(candidates: &[Candidate], n: u8) -> Result<Self, NoPlacement> {
        let mut sorted: Vec<&Candidate> = candidates.iter().collect();
        sorted.sort_by_key(|candidate| (candidate.node, &candidate.zone, candidate.weight));
        sorted.dedup_by_key(|candidate| candidate.node);
        if sorted.len() < usize::from(n) {
            return Err(NoPlacement::TooFewNodes { n, nodes: sorted.len() });
        }
        if let Some(idle) = sorted.iter().find(|candidate| candidate.weight == 0) {
            return Err(NoPlacement::NoWeight(idle.node));
        }
        let names: BTreeSet<&Name> = sorted.iter().map(|candidate| &candidate.zone).collect();
        let names: Vec<&Name> = names.into_iter().collect();
        let number = |candidate: &&Candidate| names.binary_search(&&candidate.zone).unwrap_or(0);
        let zones: Table<usize> = sorted.iter().map(number).collect();
        let mut by_zone = vec![Vec::new(); names.len()];
        for (member, zone) in zones.iter().enumerate() {
            if let Some(members) = by_zone.get_mut(zone) {
                members.push(member);
            }
        }
        let nodes = sorted.iter().map(|candidate| candidate.node).collect();
        let weights = sorted.iter().map(|candidate| candidate.weight).collect();
        Ok(Self { nodes, weights, zones, by_zone })
    }

    pub(super) fn len(&self) -> usize {
        self.nodes.len()
    }

    pub(super) fn nodes(&self) -> &[NodeId] {
        &self.nodes
    }

    pub(super) fn weights(&self) -> &[u32] {
        &self.weights
    }

    /// The members of every zone.
    pub(super) fn by_zone(&self) -> &[Vec<usize>] {
        &self.by_zone
    }

    pub(super) fn in_zone(&self, zone: usize) -> usize {
        self.by_zone.get(zone).map_or(0, Vec::len)
    }

    /// The most of a list's `n` replicas that one zone may hold: a minority if the zones are large enough, so that a majority
    /// survives the loss of any.
    pub(super) fn zone_replicas_max(&self, n: usize) -> usize {
        let minority = n.saturating_sub(1) / 2;
        let slots: usize = self.by_zone.iter().map(|zone| zone.len().min(minority)).sum();
        if slots >= n { minority } else { n }
    }

    pub(super) fn zone(&self, member: usize) -> usize {
        self.zones.at(member)
    }

    /// A node's index, or [`NO_MEMBER`] if it is not a member.
    pub(super) fn number(&self, node: NodeId) -> usize {
        self.nodes.binary_search(&node).unwrap_or(NO_MEMBER)
    }

    pub(super) fn node(&self, member: usize) -> Option<NodeId> {
        self.nodes.get(member).copied()
    }
}
