//! A key's preference list: its owners, then the fallback nodes for a sloppy quorum (Dynamo §4.3, §4.6).

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;
use smallvec::SmallVec;

use super::phase::Placed;
use super::{Nodes, Ring};

/// The nodes to contact for a partition.
///
/// Only owners are stored. Fallbacks are computed on demand, because most requests need none and the walk may
/// cover much of the ring.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PreferenceList {
    /// The owners that serve reads and coordinate, in preference order.
    pub readers: Nodes,
    /// All owners that receive writes. While the partition moves, that includes both lists.
    pub holders: Nodes,
    /// The lists that must each give a write W acknowledgements: two while the partition moves (rule P14).
    pub lists: SmallVec<Nodes, 1>,
    /// The owners in other sites, which the fields above leave out. They receive writes, but never count (rule P20).
    pub remote: Nodes,
    /// The placement version.
    pub epoch: u64,
    pub(crate) partition: PartitionId,
    /// The number of members. A walk ends once it has found them all.
    nodes: usize,
}

/// A recipient of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Target {
    pub node: NodeId,
    /// The owner for which this fallback stores a hint. `None` if the node is an owner.
    pub fallback_for: Option<NodeId>,
}

impl PreferenceList {
    /// `nodes` is the number of members in the cluster.
    pub fn of(placed: &Placed<'_>, partition: PartitionId, nodes: usize) -> Self {
        Self {
            readers: placed.readers().into(),
            holders: placed.holders(),
            lists: placed.lists().map(Nodes::from).collect(),
            remote: Nodes::new(),
            epoch: placed.epoch,
            partition,
            nodes,
        }
    }

    /// Restricts the quorums to one site.
    pub(crate) fn set_remote(&mut self, is_remote: impl Fn(NodeId) -> bool) {
        self.remote = self.holders.iter().copied().filter(|&node| is_remote(node)).collect();
        for list in self.lists.iter_mut().chain([&mut self.readers, &mut self.holders]) {
            list.retain(|node| !self.remote.contains(node));
        }
    }

    /// The owners of all sites that receive writes.
    pub(crate) fn all_holders(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.holders.iter().chain(&self.remote).copied()
    }

    /// The other nodes in fallback order, which is clockwise. The caller must skip those of other sites.
    pub fn fallbacks<'a>(&'a self, ring: &'a Ring) -> impl Iterator<Item = NodeId> + 'a {
        ring.clockwise(self.partition).take(self.nodes).filter(|node| !self.holders.contains(node))
    }

    /// Pairs each owner with a different usable fallback: the first one of the lowest `rank(owner, fallback)`. An owner
    /// gets none if they run out.
    pub fn assign_fallbacks(
        &self,
        owners: impl IntoIterator<Item = NodeId>,
        ring: &Ring,
        is_usable: impl Fn(NodeId) -> bool,
        rank: impl Fn(NodeId, NodeId) -> u8,
    ) -> Vec<Target> {
        let mut targets: Vec<Target> = Vec::new();
        for owner in owners {
            let is_free = |&node: &NodeId| is_usable(node) && targets.iter().all(|taken| taken.node != node);
            let mut best: Option<(u8, NodeId)> = None;
            for node in self.fallbacks(ring).filter(is_free) {
                let rank = rank(owner, node);
                best = best.filter(|&(lowest, _)| lowest <= rank).or(Some((rank, node)));
                if rank == 0 {
                    break;
                }
            }
            targets.extend(best.map(|(_, node)| Target { node, fallback_for: Some(owner) }));
        }
        targets
    }

    /// The targets of a sloppy quorum (Dynamo §4.6): each reachable owner, and a reachable fallback for each other
    /// one. See [`Self::assign_fallbacks`].
    pub fn sloppy_targets(
        &self,
        owners: &[NodeId],
        ring: &Ring,
        is_reachable: impl Fn(NodeId) -> bool,
        rank: impl Fn(NodeId, NodeId) -> u8,
    ) -> Vec<Target> {
        let absent = owners.iter().copied().filter(|&owner| !is_reachable(owner));
        let fallbacks = self.assign_fallbacks(absent, ring, &is_reachable, rank);
        let target = |&owner: &NodeId| {
            let own = is_reachable(owner).then_some(Target { node: owner, fallback_for: None });
            own.or_else(|| fallbacks.iter().copied().find(|target| target.fallback_for == Some(owner)))
        };
        owners.iter().filter_map(target).collect()
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::cluster::Phase;

    use super::*;

    fn ring(lists: &[&[u64]]) -> Ring {
        Ring::new(lists.iter().map(|list| list.iter().copied().map(NodeId).collect()).collect())
    }

    #[test]
    fn fallbacks_are_chosen_clockwise_with_wraparound() {
        let ring = ring(&[&[4, 1, 2], &[5, 4, 1], &[1, 2, 3]]);
        let current = ring.owners(PartitionId(2));
        let placed = Placed { current, next: None, phase: Phase::Old, epoch: 1, resizes: false };
        let list = PreferenceList::of(&placed, PartitionId(2), 5);
        let absent = [NodeId(1), NodeId(2), NodeId(4)];
        let reaches = |node: NodeId| !absent.contains(&node);
        let targets = list.sloppy_targets(&list.holders, &ring, reaches, |_, _| 0);
        let expected = [
            Target { node: NodeId(5), fallback_for: Some(NodeId(1)) },
            Target { node: NodeId(3), fallback_for: None },
        ];
        assert_eq!(targets, expected, "5 stands in for 1; nobody is left for 2");
        let of_1 = |draining: u64| {
            let reaches = |node: NodeId| node != NodeId(1);
            list.sloppy_targets(&list.holders, &ring, reaches, |_, node| u8::from(node == NodeId(draining)))
                [0]
            .node
            .0
        };
        assert_eq!((of_1(9), of_1(4)), (4, 5), "4 is spared as long as there is another");
    }
}
