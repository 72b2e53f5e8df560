//! Response latency for each pair of coordinator and replica.

use dynamo_ops::zones::Topology;
use dynamo_types::id::NodeId;
use serde::Serialize;

use crate::model::latency::share;
use crate::model::nodes::Nodes;
use crate::model::scene::{Scene, per_second};
use crate::state::replica_stats::Latencies;
use crate::stats::op_kind::OpKind;

/// Coordinators by replicas. Rows and columns are the same nodes in the same order.
#[derive(Debug, Clone, PartialEq, Default, Serialize)]
pub struct Matrix {
    /// The row and column labels.
    pub names: Vec<String>,
    /// Gets, as `reads[coordinator][replica]`; `None` if there were no responses.
    pub reads: Vec<Vec<Option<Cell>>>,
    /// Puts, likewise.
    pub writes: Vec<Vec<Option<Cell>>>,
}

/// The responses of one replica to one coordinator.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct Cell {
    pub answers_per_s: f64,
    /// The share of the coordinator's quorums that this replica completed.
    pub decides_share: f64,
    pub p50_us: Option<u64>,
    pub p99_us: Option<u64>,
    /// The round-trip time between their zones; zero within a zone.
    pub distance_us: Option<u64>,
}

impl Matrix {
    pub fn of(scene: &Scene<'_>, topology: &Topology) -> Self {
        let nodes = Nodes::named(scene);
        let of_kind = |kind| {
            nodes.iter().map(|(coordinator, _)| row(scene, topology, kind, *coordinator, &nodes)).collect()
        };
        Self {
            names: nodes.iter().map(|(_, name)| name.clone()).collect(),
            reads: of_kind(OpKind::Reads),
            writes: of_kind(OpKind::Writes),
        }
    }
}

fn row(
    scene: &Scene<'_>,
    topology: &Topology,
    kind: OpKind,
    coordinator: NodeId,
    nodes: &[(NodeId, String)],
) -> Vec<Option<Cell>> {
    let sample = scene.moment.samples.get(&coordinator);
    let responses = scene.moment.responses.get(&coordinator);
    let Some((sample, responses)) = sample.zip(responses) else { return vec![None; nodes.len()] };
    let decided: u64 = responses.tallies().iter().map(|(_, tallies)| kind.of(tallies).decided).sum();
    let cell = |(replica, _): &(NodeId, String)| {
        let tally = responses.tally_of(*replica, kind)?;
        let mut times = Latencies::default();
        responses.add_latencies(*replica, kind, &mut times);
        Some(Cell {
            answers_per_s: per_second(tally.count, sample.seconds),
            decides_share: share(tally.decided, decided),
            p50_us: times.quantile_us(500_000),
            p99_us: times.quantile_us(990_000),
            distance_us: topology.distance_us(coordinator, *replica),
        })
    };
    nodes.iter().map(cell).collect()
}
