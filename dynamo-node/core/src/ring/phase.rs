//! The phases of a moving partition, and their quorums (rule P14).
//!
//! - *Old*: requests use the old replica list.
//! - *Joint*: writes need W of the old list and W of the new one. Reads use the old list.
//! - *Handover*: reads use the new list. Writes go to both until enough old owners reject joint requests.

use shared::id::NodeId;
use shared::wire::cluster::Phase;

use super::Nodes;

/// The size of a majority of so many owners.
pub(crate) fn majority_of(owners: usize) -> usize {
    owners / 2 + 1
}

/// A partition's place in one version of the cluster metadata.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Placed<'a> {
    /// The list that it is moving from, or the only one.
    pub current: &'a [NodeId],
    /// The list that it is moving to, once the move has begun.
    pub next: Option<&'a [NodeId]>,
    /// Where it stands.
    pub phase: Phase,
    /// The version in which all this last changed. Requests carry it; an older one is refused.
    pub epoch: u64,
    /// Whether the two lists have different replication factors.
    pub resizes: bool,
}

impl<'a> Placed<'a> {
    /// Whom readers ask, and who may coordinate, in order.
    pub fn readers(&self) -> &'a [NodeId] {
        match (self.phase, self.next) {
            (Phase::Handover, Some(next)) => next,
            _ => self.current,
        }
    }

    /// The lists of each of which a write needs W.
    pub fn lists(&self) -> impl Iterator<Item = &'a [NodeId]> + use<'a> {
        let next = self.next;
        std::iter::once(self.current).chain(next)
    }

    /// Everybody who takes writes, each once, readers first.
    pub fn holders(&self) -> Nodes {
        let mut holders = Nodes::from(self.readers());
        for &node in self.lists().flatten() {
            if !holders.contains(&node) {
                holders.push(node);
            }
        }
        holders
    }

    /// Whether a node takes writes.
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
