//! Places partitions by their measured load.
//!
//! A node's load has three [`Measure`]s, each relative to the node's share. [`balance`] lowers the peaks by local
//! search: it changes primaries, which moves no data, then moves replicas, then changes primaries again. It keeps
//! only what gains more than the noise of the measurements, so a second run changes nothing.
//!
//! `dynamo-ctl rebalance` runs it on current measurements. Nodes run it on the last ones when members change, so
//! the result must be the same everywhere: it uses only arithmetic that IEEE 754 defines exactly.

#![allow(clippy::indexing_slicing, reason = "`Model::new` assigns every index")]
#![allow(clippy::cast_precision_loss, reason = "loads are estimates")]

mod model;
mod search;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use serde::Serialize;

use crate::id::{Name, NodeId};
use crate::token::PartitionId;
use crate::wire::balance::PartitionLoad;
use model::Model;
use search::{Kind, Search};

/// The [`Input::effort`] of a tool: a few seconds at most.
pub const FULL_EFFORT: u64 = 20_000_000;

/// One aspect of a node's load.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Measure {
    /// Requests that it serves as a replica. The load skew of `dynamo-top` is based on these.
    Served,
    /// Requests that it coordinates, usually as the primary.
    Coordinated,
    /// Bytes of records.
    Stored,
}

impl Measure {
    /// All measures.
    pub const ALL: [Self; 3] = [Self::Served, Self::Coordinated, Self::Stored];
}

/// A member of the final ring.
#[derive(Debug, Clone)]
pub struct Node {
    /// The node id.
    pub id: NodeId,
    /// Its zone in the final ring.
    pub zone: Name,
    /// Its part of the load, relative to the others'.
    pub share: u64,
    /// How much it may receive. What it gives up does not count, because old copies are deleted last.
    pub spare_bytes: u64,
    /// The part of a partition's requests that it coordinates as a nearby owner, even if it is not the primary.
    pub nearby_permille: u64,
    /// Whether the search may make it a primary.
    pub may_be_primary: bool,
}

/// A gateway's requests for a partition that do not go to its primary.
#[derive(Debug, Clone, Copy, Default)]
pub struct Pinned {
    /// The gateway's node coordinates these while it is an owner.
    pub as_owner: u64,
    /// It coordinates these on any ring.
    pub local: u64,
}

/// Replica lists and loads are indexed by partition.
#[derive(Debug, Clone, Copy)]
pub struct Input<'a> {
    /// The members of the final ring.
    pub nodes: &'a [Node],
    /// Where the data is. Moves are counted from here.
    pub current: &'a [Vec<NodeId>],
    /// The ring to improve. No list's zone spread gets worse.
    pub start: &'a [Vec<NodeId>],
    /// What each partition costs.
    pub load: &'a [PartitionLoad],
    /// Load that a node coordinates for its own clients.
    pub pinned: &'a BTreeMap<(PartitionId, NodeId), Pinned>,
    /// What to balance.
    pub measures: &'a [Measure],
    /// The limit on replicas that move. Changes of primary do not count.
    pub moves_max: u32,
    /// The limit on steps to evaluate, which bounds the time.
    pub effort: u64,
}

/// One node's load.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct NodeLoad {
    amounts: [f64; 3],
    ratios: [f64; 3],
}

impl NodeLoad {
    /// Requests in the window, or bytes.
    pub fn amount(&self, measure: Measure) -> u64 {
        rounded(self.amounts[measure as usize])
    }

    /// The load in thousandths of the node's share.
    pub fn permille(&self, measure: Measure) -> u64 {
        rounded(self.ratios[measure as usize] * 1_000.0)
    }
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
fn rounded(value: f64) -> u64 {
    value.round() as u64
}

/// The loads are in the order of [`Input::nodes`].
#[derive(Debug, Clone, PartialEq)]
pub struct Outcome {
    /// The new replica lists, by partition.
    pub lists: Vec<Vec<NodeId>>,
    /// The loads on the starting ring.
    pub before: Vec<NodeLoad>,
    /// The loads on the new ring.
    pub after: Vec<NodeLoad>,
    /// The measures whose peak is still beyond the noise.
    pub uneven: Vec<Measure>,
}

/// Returns `None` if the input's lengths differ, or a list of `start` is not one of `nodes`.
pub fn balance(input: &Input<'_>) -> Option<Outcome> {
    let without =
        |other| input.measures.iter().copied().filter(|measure| *measure != other).collect::<Vec<_>>();
    // Data does not move for the sake of coordination, which also depends on where clients connect.
    let of_primaries = without(Measure::Stored);
    let of_replicas = without(Measure::Coordinated);
    let improve = |model: &mut Model<'_>, kind, measures: &[Measure], effort| {
        Search { model, kind, measures, effort }.run();
    };
    let start = Model::new(input)?;
    let mut reordered = start.clone();
    improve(&mut reordered, Kind::Primary, &of_primaries, input.effort / 8);
    let mut moved = reordered.clone();
    improve(&mut moved, Kind::Replica, &of_replicas, input.effort / 4 * 3);
    // A small limit is a request to proceed in small steps.
    let is_limited = moved.moves > start.moves && moved.moves >= input.moves_max;
    let is_worthwhile = |&measure: &Measure| {
        moved.gains_over(&reordered, measure) || (is_limited && reordered.is_uneven(measure))
    };
    let best = if of_replicas.iter().any(is_worthwhile) {
        improve(&mut moved, Kind::Primary, &of_primaries, input.effort / 8);
        &moved
    } else if of_primaries.iter().any(|&measure| reordered.gains_over(&start, measure)) {
        &reordered
    } else {
        &start
    };
    let uneven = input.measures.iter().copied().filter(|&measure| best.is_uneven(measure)).collect();
    Some(Outcome { lists: best.ring(), before: start.loads(), after: best.loads(), uneven })
}
