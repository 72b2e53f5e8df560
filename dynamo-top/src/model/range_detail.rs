//! The partitions, owners and hottest keys of one token range.

use dynamo_types::token::PartitionId;
use serde::Serialize;

use crate::model::ring::{self, HotKey, Mark};
use crate::model::scene::Scene;

/// The range under the ring's cursor.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct RangeDetail {
    pub range: u8,
    /// The partitions that overlap it, in token order.
    pub partitions: Vec<PartitionRow>,
    /// Hottest first.
    pub keys: Vec<HotKey>,
}

/// One partition.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct PartitionRow {
    pub partition: u32,
    /// In preference order.
    pub owners: Vec<String>,
    /// Its next owners, while it moves.
    pub next: Vec<String>,
    pub mark: Option<Mark>,
}

impl RangeDetail {
    pub fn of(scene: &Scene<'_>, range: u8) -> Self {
        let marks = ring::marks(scene);
        let row = |partition: PartitionId| {
            let view = scene.ring.as_ref().and_then(|ring| ring.partitions.get(partition.0 as usize));
            PartitionRow {
                partition: partition.0,
                owners: scene.names(scene.owners(partition)),
                next: scene.names(view.and_then(|view| view.next.as_deref()).unwrap_or_default()),
                mark: ring::mark_of(&marks, partition),
            }
        };
        let partitions = scene.app.state.latest.map.iter().flat_map(|map| ring::partitions(map, range));
        Self { range, partitions: partitions.map(row).collect(), keys: ring::keys(scene, range) }
    }
}
