//! The phases of a moving partition, and their quorums (rule P14).
//!
//! - *Old*: requests use the old replica list.
//! - *Joint*: writes need W of the old list and W of the new one. Reads use the old list.
//! - *Handover*: reads use the new list. Writes go to both until enough old owners reject joint requests.

use dynamo_types::id::NodeId;
use dynamo_types::wire::cluster::Phase;

use super::Nodes;

pub(crate) fn majority_of(owners: usize) -> usize {
    owners / 2 + 1
}

/// A partition's placement in one version of the cluster metadata.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Placed<'a> {
    /// The list that it is moving from, or the only one.
    pub current: &'a [NodeId],
    /// The list that it is moving to, once the move has begun.
    pub next: Option<&'a [NodeId]>,
    pub phase: Phase,
    /// The placement version: the metadata version in which this last changed. Requests with an older one are
    /// rejected.
    pub epoch: u64,
    /// Whether the two lists have different replication factors or sites.
    pub resizes: bool,
}

impl<'a> Placed<'a> {
    /// The owners of all sites that serve reads and may coordinate, in preference order.
    pub fn readers(&self) -> &'a [NodeId] {
        match (self.phase, self.next) {
            (Phase::Handover, Some(next)) => next,
            _ => self.current,
        }
    }

    /// The lists that must each give a write W acknowledgements.
    pub fn lists(&self) -> impl Iterator<Item = &'a [NodeId]> + use<'a> {
        let next = self.next;
        std::iter::once(self.current).chain(next)
    }

    /// The distinct nodes that receive writes, starting with those that serve reads.
    pub fn holders(&self) -> Nodes {
        let mut holders = Nodes::from(self.readers());
        for &node in self.lists().flatten() {
            if !holders.contains(&node) {
                holders.push(node);
            }
        }
        holders
    }

    /// Whether a node receives writes.
    pub fn is_holder(&self, node: NodeId) -> bool {
        self.current.contains(&node) || self.next.is_some_and(|next| next.contains(&node))
    }

    /// Whether a node is on the new list only, and not complete yet.
    pub fn is_filling(&self, node: NodeId) -> bool {
        self.phase == Phase::Joint && self.is_holder(node) && !self.current.contains(&node)
    }

    /// Whether the handover waits for a node to repair from the old owners. In a resize that includes owners that stay.
    pub fn must_fill(&self, node: NodeId) -> bool {
        self.phase == Phase::Joint
            && self.next.is_some_and(|next| next.contains(&node))
            && (self.resizes || !self.current.contains(&node))
    }
}
