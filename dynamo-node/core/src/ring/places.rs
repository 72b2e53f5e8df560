//! Indexes each node's positions on the ring, to find the next node clockwise without a scan.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use dynamo_types::id::NodeId;

/// A partition, and a position in its list.
type Position = (usize, usize);

/// Built lazily from the ring's lists. As a pure cache, it is neither compared nor cloned.
#[derive(Debug, Default)]
pub(super) struct PositionIndex(OnceLock<BTreeMap<NodeId, Vec<Position>>>);

impl PositionIndex {
    /// All distinct nodes, in clockwise order from partition `from`.
    pub(super) fn clockwise(&self, lists: &[Vec<NodeId>], from: usize) -> Vec<NodeId> {
        let next = |(&node, places): (&NodeId, &Vec<Position>)| {
            let ahead = places.get(places.partition_point(|&(partition, _)| partition < from));
            let &(partition, rank) = ahead.or(places.first())?;
            Some((ahead.is_none(), partition, rank, node))
        };
        let mut nodes: Vec<_> = self.0.get_or_init(|| find(lists)).iter().filter_map(next).collect();
        nodes.sort();
        nodes.into_iter().map(|(.., node)| node).collect()
    }
}

fn find(lists: &[Vec<NodeId>]) -> BTreeMap<NodeId, Vec<Position>> {
    let mut places = BTreeMap::<NodeId, Vec<Position>>::new();
    for (partition, list) in lists.iter().enumerate() {
        for (rank, &node) in list.iter().enumerate() {
            places.entry(node).or_default().push((partition, rank));
        }
    }
    places
}

impl Clone for PositionIndex {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl PartialEq for PositionIndex {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for PositionIndex {}

#[cfg(test)]
mod tests {
    use dynamo_types::token::PartitionId;

    use super::*;
    use crate::ring::Ring;

    #[test]
    fn the_index_matches_a_scan_after_ring_changes() {
        let mut ring = Ring::new(vec![vec![NodeId(2), NodeId(1)]; 128]);
        for (partition, list) in [(100, [9, 5]), (30, [1, 7]), (60, [5, 8]), (100, [2, 1]), (127, [4, 3])] {
            ring.replace(PartitionId(partition), list.map(NodeId).to_vec());
            for from in 0..128 {
                let mut walked = Vec::new();
                for node in (from..from + 128).flat_map(|step| ring.owners(PartitionId(step % 128))) {
                    walked.extend(Some(*node).filter(|node| !walked.contains(node)));
                }
                assert_eq!(ring.clockwise(PartitionId(from)).collect::<Vec<_>>(), walked, "from {from}");
            }
        }
    }
}
