//! A key's preference list: its owners, then the fallback nodes for a sloppy quorum (Dynamo §4.3, §4.6).

use shared::id::NodeId;
use shared::token::PartitionId;
use smallvec::SmallVec;

use super::phase::Placed;
use super::{Nodes, Ring};

/// Who is asked for a partition.
///
/// Only the owners are written down. Fallbacks are found by walking when an owner is absent: most requests never need
/// them, and a walk may have to look at much of the ring.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PreferenceList {
    /// The owners whom readers ask and who coordinate, in order.
    pub readers: Nodes,
    /// Everybody who takes writes: the readers, and where the partition is moving, the other list too.
    pub holders: Nodes,
    /// The lists of each of which a write needs W: one, or two while the partition moves (rule P14).
    pub lists: SmallVec<[Nodes; 1]>,
    /// The version in which all this last changed.
    pub epoch: u64,
    pub(crate) partition: PartitionId,
    /// How many nodes there are: when the walk has met so many, it need not go on.
    nodes: usize,
}

/// A node that is asked to take a write, and for whom it stands in, if it does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Target {
    /// Who is asked.
    pub node: NodeId,
    /// The absent owner whose write it keeps as a hint; `None`: it is an owner itself.
    pub stands_in_for: Option<NodeId>,
}

impl PreferenceList {
    /// The list of a partition, in a cluster of so many nodes.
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

    /// Everybody else, in the order in which they stand in: the next distinct nodes clockwise.
    pub fn fallbacks<'a>(&'a self, ring: &'a Ring) -> impl Iterator<Item = NodeId> + 'a {
        ring.clockwise(self.partition).take(self.nodes).filter(|node| !self.holders.contains(node))
    }

    /// The same that can be reached, those that are to be spared last.
    pub fn standing_in<'a>(
        &'a self,
        ring: &'a Ring,
        is_reachable: impl Fn(NodeId) -> bool + Copy + 'a,
        is_spared: impl Fn(NodeId) -> bool + Copy + 'a,
    ) -> impl Iterator<Item = NodeId> + 'a {
        let reachable = move || self.fallbacks(ring).filter(move |&node| is_reachable(node));
        let spared = reachable().filter(move |&node| is_spared(node));
        reachable().filter(move |&node| !is_spared(node)).chain(spared)
    }

    /// Dynamo §4.6, sloppy quorum: the first *reachable* nodes of the list, each absent one of these owners paired with the
    /// fallback that stands in for it. Absent owners for whom nobody is left have no target. Who is to be spared stands in
    /// only where nobody else can.
    pub fn sloppy_targets(
        &self,
        owners: &[NodeId],
        ring: &Ring,
        is_reachable: impl Fn(NodeId) -> bool,
        is_spared: impl Fn(NodeId) -> bool,
    ) -> Vec<Target> {
        let (is_reachable, is_spared) = (&is_reachable, &is_spared);
        let mut standing_in = self.standing_in(ring, is_reachable, is_spared);
        let target = |owner: &NodeId| {
            if is_reachable(*owner) {
                Some(Target { node: *owner, stands_in_for: None })
            } else {
                let node = standing_in.next()?;
                Some(Target { node, stands_in_for: Some(*owner) })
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
    fn absent_owners_are_stood_in_for_by_the_next_nodes_clockwise_beyond_the_end_of_the_ring() {
        let ring = ring(&[&[4, 1, 2], &[5, 4, 1], &[1, 2, 3]]);
        let current = ring.owners(PartitionId(2));
        let placed = Placed { current, next: None, phase: Phase::Old, epoch: 1, resizes: false };
        let list = PreferenceList::of(&placed, PartitionId(2), 5);
        let absent = [NodeId(1), NodeId(2), NodeId(4)];
        let reaches = |node: NodeId| !absent.contains(&node);
        let targets = list.sloppy_targets(&list.holders, &ring, reaches, |_| false);
        let expected = [
            Target { node: NodeId(5), stands_in_for: Some(NodeId(1)) },
            Target { node: NodeId(3), stands_in_for: None },
        ];
        assert_eq!(targets, expected, "5 stands in for 1; nobody is left for 2");
        let of_1 = |spared: u64| {
            let reaches = |node: NodeId| node != NodeId(1);
            list.sloppy_targets(&list.holders, &ring, reaches, |node| node == NodeId(spared))[0].node.0
        };
        assert_eq!((of_1(9), of_1(4)), (4, 5), "4 is spared as long as there is another");
    }
}
