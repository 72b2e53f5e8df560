//! A key's preference list: its owners, then the fallback nodes for a sloppy quorum (Dynamo §4.3, §4.6).

use shared::id::NodeId;
use shared::token::PartitionId;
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
    pub lists: SmallVec<[Nodes; 1]>,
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
            epoch: placed.epoch,
            partition,
            nodes,
        }
    }

    /// The non-owners in fallback order, which is clockwise.
    pub fn fallbacks<'a>(&'a self, ring: &'a Ring) -> impl Iterator<Item = NodeId> + 'a {
        ring.clockwise(self.partition).take(self.nodes).filter(|node| !self.holders.contains(node))
    }

    /// The reachable fallbacks, with draining nodes last.
    pub fn reachable_fallbacks<'a>(
        &'a self,
        ring: &'a Ring,
        is_reachable: impl Fn(NodeId) -> bool + Copy + 'a,
        is_draining: impl Fn(NodeId) -> bool + Copy + 'a,
    ) -> impl Iterator<Item = NodeId> + 'a {
        let reachable = move || self.fallbacks(ring).filter(move |&node| is_reachable(node));
        let draining = reachable().filter(move |&node| is_draining(node));
        reachable().filter(move |&node| !is_draining(node)).chain(draining)
    }

    /// The targets of a sloppy quorum (Dynamo §4.6): each reachable owner, and the next reachable fallback
    /// for each unreachable one. An owner has no target if the fallbacks run out. Draining nodes are used
    /// last.
    pub fn sloppy_targets(
        &self,
        owners: &[NodeId],
        ring: &Ring,
        is_reachable: impl Fn(NodeId) -> bool,
        is_draining: impl Fn(NodeId) -> bool,
    ) -> Vec<Target> {
        let (is_reachable, is_draining) = (&is_reachable, &is_draining);
        let mut reachable_fallbacks = self.reachable_fallbacks(ring, is_reachable, is_draining);
        let target = |owner: &NodeId| {
            if is_reachable(*owner) {
                Some(Target { node: *owner, fallback_for: None })
            } else {
                let node = reachable_fallbacks.next()?;
                Some(Target { node, fallback_for: Some(*owner) })
            }
        };
        owners.iter().filter_map(target).collect()
    }
}

#[cfg(test)]
mod tests {
    use shared::wire::cluster::Phase;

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
        let targets = list.sloppy_targets(&list.holders, &ring, reaches, |_| false);
        let expected = [
            Target { node: NodeId(5), fallback_for: Some(NodeId(1)) },
            Target { node: NodeId(3), fallback_for: None },
        ];
        assert_eq!(targets, expected, "5 stands in for 1; nobody is left for 2");
        let of_1 = |draining: u64| {
            let reaches = |node: NodeId| node != NodeId(1);
            list.sloppy_targets(&list.holders, &ring, reaches, |node| node == NodeId(draining))[0].node.0
        };
        assert_eq!((of_1(9), of_1(4)), (4, 5), "4 is spared as long as there is another");
    }
}
