//! Orders the candidate coordinators for a partition.

use std::net::SocketAddr;

use dynamo_types::id::NodeId;
use dynamo_types::map::{ClusterMap, Member};
use dynamo_types::token::PartitionId;

/// A possible coordinator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Candidate {
    pub(crate) address: SocketAddr,
    /// The node's name, or its address if the name is unknown.
    pub(crate) name: String,
    /// `None` for a seed.
    pub(crate) node: Option<NodeId>,
}

impl Candidate {
    fn of((&node, member): (&NodeId, &Member)) -> Self {
        Self { address: member.address, name: member.name.as_str().to_owned(), node: Some(node) }
    }

    pub(crate) fn unnamed(address: SocketAddr) -> Self {
        Self { address, name: address.to_string(), node: None }
    }
}

/// Maximum number of partitions to search for non-owners. A joining member may own none, which would make
/// every request walk the whole ring.
const SEARCHED_MAX: u32 = 16;

/// The owners, followed by as many other nodes clockwise on the ring. Any node can coordinate, and these are
/// the likely fallbacks.
pub(crate) fn owners_and_others(map: &ClusterMap, partition: PartitionId) -> Vec<Candidate> {
    let mut nodes: Vec<NodeId> = map.owners(partition).to_vec();
    // A site that is being added or removed may have no owner. Its nodes explain that.
    let wanted = (nodes.len().max(1) * 2).min(map.members.len());
    let count = map.partitions.count();
    let clockwise = (1..count.min(SEARCHED_MAX)).map(|step| PartitionId((partition.0 + step) % count));
    for node in clockwise.flat_map(|next| map.owners(next)).chain(map.members.keys()) {
        if nodes.len() >= wanted {
            break;
        }
        if !nodes.contains(node) {
            nodes.push(*node);
        }
    }
    named(map, &nodes)
}

pub(crate) fn members(map: &ClusterMap) -> Vec<Candidate> {
    map.members.iter().map(Candidate::of).collect()
}

fn named(map: &ClusterMap, nodes: &[NodeId]) -> Vec<Candidate> {
    nodes.iter().filter_map(|node| map.members.get_key_value(node)).map(Candidate::of).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample;

    fn names(candidates: &[Candidate]) -> Vec<&str> {
        candidates.iter().map(|candidate| candidate.name.as_str()).collect()
    }

    #[test]
    fn owners_come_in_the_order_of_the_replica_list_and_others_after_them() {
        let map = sample::map(&[1, 2, 3, 4, 5]);
        assert_eq!(names(&owners_and_others(&map, PartitionId(3))), ["n4", "n5", "n1", "n2", "n3"]);
    }

    #[test]
    fn fallback_count_is_capped_at_owner_count() {
        let map = sample::map(&[1, 2, 3, 4, 5, 6, 7, 8, 9]);
        assert_eq!(names(&owners_and_others(&map, PartitionId(0))), ["n1", "n2", "n3", "n4", "n5", "n6"]);
    }

    #[test]
    fn member_without_partitions_is_tried_last() {
        let mut map = sample::map(&[1, 2, 3]);
        map.members = sample::map(&[1, 2, 3, 4]).members;
        assert_eq!(names(&owners_and_others(&map, PartitionId(1))), ["n2", "n3", "n1", "n4"]);
    }

    #[test]
    fn small_cluster_has_no_fallbacks() {
        let map = sample::map(&[1, 2, 3]);
        assert_eq!(owners_and_others(&map, PartitionId(7)).len(), 3);
    }
}
