//! Consistent hashing with Q fixed, equal partitions (Dynamo §4.2, §6.2 strategy 3).
//!
//! Each partition has an explicit, ordered replica list. So partitions move independently, and the placement
//! algorithm can change without moving data.

pub mod phase;
pub mod placement;
pub mod preference;

mod places;

use serde::{Deserialize, Serialize};
use shared::id::NodeId;
use shared::token::PartitionId;

use places::Places;

/// A short list of nodes, such as the owners of a partition.
pub type Nodes = smallvec::SmallVec<[NodeId; 3]>;

/// The ordered replica list of every partition.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Ring {
    lists: Vec<Vec<NodeId>>,
    #[serde(skip)]
    places: Places,
}

/// For so many partitions a walk goes step by step. A node that joins or leaves may be far away, or nowhere.
const WALKED_MAX: usize = 16;

impl Ring {
    /// A ring of these lists, clockwise from partition zero.
    pub fn new(lists: Vec<Vec<NodeId>>) -> Self {
        Self { lists, places: Places::default() }
    }

    /// The lists, clockwise from partition zero.
    pub fn lists(&self) -> &[Vec<NodeId>] {
        &self.lists
    }

    /// The replicas of a partition, in order; empty if there is no such partition.
    pub fn owners(&self, partition: PartitionId) -> &[NodeId] {
        self.lists.get(partition.0 as usize).map_or(&[], Vec::as_slice)
    }

    /// Gives a partition other replicas; returns those that it had.
    pub fn replace(&mut self, partition: PartitionId, list: Vec<NodeId>) -> Vec<NodeId> {
        self.places = Places::default();
        match self.lists.get_mut(partition.0 as usize) {
            Some(owners) => std::mem::replace(owners, list),
            None => Vec::new(),
        }
    }

    /// Whether a node holds a replica of a partition.
    pub fn is_owner(&self, partition: PartitionId, node: NodeId) -> bool {
        self.owners(partition).contains(&node)
    }

    /// The distinct nodes met walking clockwise from a partition, the end of the ring included.
    pub fn clockwise(&self, partition: PartitionId) -> impl Iterator<Item = NodeId> + '_ {
        let from = (partition.0 as usize).min(self.lists.len());
        let (before, after) = self.lists.split_at(from);
        let near = after.iter().chain(before).take(WALKED_MAX).flatten().copied();
        let far = std::iter::once_with(move || self.places.clockwise(&self.lists, from)).flatten();
        let mut met = Vec::new();
        near.chain(far).filter(move |node| {
            let new = !met.contains(node);
            if new {
                met.push(*node);
            }
            new
        })
    }
}
