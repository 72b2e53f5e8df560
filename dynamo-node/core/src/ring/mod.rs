//! Consistent hashing with Q fixed, equal partitions (Dynamo §4.2, §6.2 strategy 3).
//!
//! Each partition has an explicit, ordered replica list. So partitions move independently, and the placement
//! algorithm can change without moving data.

pub mod phase;
pub mod placement;
pub mod preference;
mod primaries;
pub mod sites;

mod places;

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;
use serde::{Deserialize, Serialize};

use places::PositionIndex;

/// A short list of nodes, such as the owners of a partition.
pub type Nodes = smallvec::SmallVec<NodeId, 3>;

/// The ordered replica list of every partition.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Ring {
    lists: Vec<Vec<NodeId>>,
    #[serde(skip)]
    places: PositionIndex,
}

/// A clockwise walk scans this many partitions before using the index. A joining or leaving node may be far
/// away, or on no list.
const SCAN_MAX: usize = 16;

impl Ring {
    /// `lists` is indexed by partition.
    pub fn new(lists: Vec<Vec<NodeId>>) -> Self {
        Self { lists, places: PositionIndex::default() }
    }

    /// The replica lists, indexed by partition.
    pub fn lists(&self) -> &[Vec<NodeId>] {
        &self.lists
    }

    /// The replicas of a partition, in order; empty if there is no such partition.
    pub fn owners(&self, partition: PartitionId) -> &[NodeId] {
        self.lists.get(partition.0 as usize).map_or(&[], Vec::as_slice)
    }

    /// Replaces a partition's replica list, and returns the old one.
    pub fn replace(&mut self, partition: PartitionId, list: Vec<NodeId>) -> Vec<NodeId> {
        self.places = PositionIndex::default();
        match self.lists.get_mut(partition.0 as usize) {
            Some(owners) => std::mem::replace(owners, list),
            None => Vec::new(),
        }
    }

    pub fn is_owner(&self, partition: PartitionId, node: NodeId) -> bool {
        self.owners(partition).contains(&node)
    }

    /// The distinct nodes clockwise from a partition, wrapping around the ring.
    pub fn clockwise(&self, partition: PartitionId) -> impl Iterator<Item = NodeId> + '_ {
        let from = (partition.0 as usize).min(self.lists.len());
        let (before, after) = self.lists.split_at(from);
        let near = after.iter().chain(before).take(SCAN_MAX).flatten().copied();
        let far = std::iter::once_with(move || self.places.clockwise(&self.lists, from)).flatten();
        let mut visited = Vec::new();
        near.chain(far).filter(move |node| {
            let new = !visited.contains(node);
            if new {
                visited.push(*node);
            }
            new
        })
    }

    /// The number of replicas on each node that has any.
    pub(crate) fn replica_counts(&self) -> BTreeMap<NodeId, u64> {
        let mut counts = BTreeMap::new();
        self.lists().iter().flatten().for_each(|&node| *counts.entry(node).or_default() += 1);
        counts
    }
}
