//! One node's last five minutes, beside the median of the other nodes.

use std::net::SocketAddr;

use dynamo_ops::explain::Witness;
use dynamo_ops::explain::nodes::{Comparison, Figure, current, median};
use dynamo_types::id::{Name, NodeId};
use dynamo_types::wire::observed::evidence::Evidence;
use dynamo_types::wire::service::TARGET_US;

use crate::model::clients::{self, ClientRow};
use crate::model::nodes::{NodeRow, Nodes};
use crate::model::scene::Scene;
use crate::state::readings::READING_MS;
use crate::state::replica_stats::Latencies;
use crate::stats::freshness::Freshness;
use crate::stats::op_kind::OpKind;

/// One for each reading.
const POINTS: u64 = 60;

pub const SPAN_MS: u64 = POINTS * READING_MS;

/// The median of a large cluster is that of this many peers, because every frame merges their histograms.
const PEERS_MAX: usize = 8;

/// A node's replies stand out at this multiple of its peers' time, unless they take less than a tenth of the target.
const SLOW_REPLY_RATIO: u64 = 4;

#[derive(Debug, Clone, PartialEq)]
pub struct NodeGraphs {
    /// The polled address, which identifies its row.
    pub address: String,
    /// How it differs from its peers. `None` without their readings.
    pub summary: Option<String>,
    pub differs: bool,
    pub cores: Option<u32>,
    pub memory_limit_bytes: Option<u64>,
    pub graphs: Vec<Graph>,
    /// Its own clients, in the live view only.
    pub clients: Option<Vec<ClientRow>>,
}

/// What a graph shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Subject {
    Replies,
    Served,
    Resource(Figure),
}

/// Values are oldest first, in the unit of the subject's source.
#[derive(Debug, Clone, PartialEq)]
pub struct Graph {
    pub subject: Subject,
    pub own: Vec<Option<u64>>,
    pub usual: Vec<Option<u64>>,
    pub now: Option<u64>,
    pub differs: bool,
    /// How long it has differed, if that is known.
    pub for_ms: Option<u64>,
}

/// A node with what it had reported at the displayed time.
struct Member {
    address: SocketAddr,
    node: NodeId,
    name: Name,
    zone: Option<Name>,
    evidence: Evidence,
}

impl Member {
    fn of(scene: &Scene<'_>, row: &NodeRow) -> Option<Self> {
        let address = row.address.parse().ok()?;
        let node = scene.nodes.iter().find(|(known, _)| *known == address)?.1.node?;
        let evidence =
            scene.app.state.reports.readings.at(address, scene.at_ms.saturating_add(1_000), SPAN_MS);
        let zone = row.zone.as_ref().and_then(|zone| zone.parse().ok());
        Some(Self {
            address,
            node,
            name: row.name.parse().ok()?,
            zone,
            evidence: evidence.unwrap_or_default(),
        })
    }

    fn witness(&self) -> Witness<'_> {
        Witness { name: &self.name, zone: self.zone.as_ref(), evidence: &self.evidence }
    }

    /// A node that has stopped has only readings from before that.
    fn is_current(&self) -> bool {
        self.evidence.readings.last().is_some_and(|reading| reading.age_ms < 3 * READING_MS)
    }

    fn series(&self, figure: Figure) -> Vec<Option<u64>> {
        let at = |age: u64| {
            // Readings are not evenly spaced, so each point takes the nearest.
            let age_ms = age * READING_MS + READING_MS / 2;
            let near =
                self.evidence.readings.iter().filter(|reading| reading.age_ms.abs_diff(age_ms) < READING_MS);
            near.min_by_key(|reading| reading.age_ms.abs_diff(age_ms)).map(|reading| figure.of(reading))
        };
        (0..POINTS).rev().map(at).collect()
    }
}

impl NodeGraphs {
    /// Those of the selected node, or else of one that is slow or down, or else of the first.
    pub fn of(scene: &Scene<'_>, nodes: &Nodes) -> Option<Self> {
        let selected = nodes.rows.iter().find(|row| Some(&row.address) == scene.app.ui.node.as_ref());
        let is_in_trouble = |row: &&NodeRow| row.is_slow || row.freshness == Some(Freshness::Down);
        let row = selected.or(nodes.rows.iter().find(is_in_trouble)).or(nodes.rows.first())?;
        let own = Member::of(scene, row)?;
        let others = nodes.rows.iter().filter(|other| other.address != row.address);
        let mut peers: Vec<Member> = others.filter_map(|other| Member::of(scene, other)).collect();
        peers.retain(|peer| scene.is_reporting(peer.node));
        let witnesses: Vec<_> = peers.iter().filter(|peer| peer.is_current()).map(Member::witness).collect();
        let comparison = own.is_current().then(|| Comparison::of(own.witness(), &witnesses));
        let peers = peers.get(..PEERS_MAX).unwrap_or(&peers);
        let resource = |figure| {
            let difference = comparison.as_ref().and_then(|comparison| comparison.difference(figure));
            Graph {
                now: if own.is_current() { current(own.witness(), figure) } else { None },
                differs: difference.is_some(),
                for_ms: difference.and_then(|difference| difference.for_ms),
                ..Graph::new(
                    Subject::Resource(figure),
                    own.series(figure),
                    peers.iter().map(|peer| peer.series(figure)),
                )
            }
        };
        let graphs = vec![
            replies(scene, own.node, peers),
            resource(Figure::Sync),
            Graph::new(
                Subject::Served,
                served(scene, own.node),
                peers.iter().map(|peer| served(scene, peer.node)),
            ),
            resource(Figure::Cpu),
            resource(Figure::Memory),
            resource(Figure::Network),
        ];
        Some(Self {
            address: row.address.clone(),
            summary: comparison.as_ref().and_then(|comparison| comparison.summary(own.witness())),
            differs: comparison.is_some_and(|it| !it.differences.is_empty() || !it.settings.is_empty()),
            cores: Some(own.evidence.cores).filter(|cores| *cores > 0),
            memory_limit_bytes: scene.status(own.address).and_then(|status| status.memory_limit_bytes),
            graphs,
            clients: clients::of_node(scene, own.address),
        })
    }
}

impl Graph {
    fn new(subject: Subject, own: Vec<Option<u64>>, peers: impl Iterator<Item = Vec<Option<u64>>>) -> Self {
        let peers: Vec<_> = peers.collect();
        let usual =
            (0..own.len()).map(|at| median(peers.iter().filter_map(|series| *series.get(at)?))).collect();
        Self { subject, now: own.last().copied().flatten(), own, usual, differs: false, for_ms: None }
    }
}

/// When each point ends, oldest first. The newest second lacks the coordinators that have yet to report it.
fn times(scene: &Scene<'_>) -> impl Iterator<Item = u64> {
    let newest_ms = scene.at_ms.saturating_sub(1_000) / READING_MS * READING_MS;
    (0..POINTS).rev().map(move |age| newest_ms.saturating_sub(age * READING_MS))
}

fn served(scene: &Scene<'_>, node: NodeId) -> Vec<Option<u64>> {
    let history = &scene.app.state.history;
    let rate = |to_ms: u64| {
        let column = history.column(to_ms.saturating_sub(READING_MS), to_ms)?;
        let seconds = column.slot.nodes.iter().map(|cell| u64::from(cell.seconds)).max()?;
        column.slot.served.get(history.index_of(node)?).checked_div(seconds)
    };
    times(scene).map(rate).collect()
}

fn replies(scene: &Scene<'_>, node: NodeId, peers: &[Member]) -> Graph {
    let snapshots = scene.app.state.history.snapshots();
    // One second stands for each point.
    let sums =
        |to_ms: u64| Some(snapshots.at(to_ms, 1)).filter(|(end_ms, _)| end_ms + 2 * READING_MS >= to_ms);
    let points: Vec<_> = times(scene).map(sums).collect();
    let series = |node: NodeId| {
        let p99s = points.iter().map(|point| {
            let mut times = Latencies::default();
            for (_, responses) in point.as_ref()?.1.values() {
                responses.add_latencies(node, OpKind::Reads, &mut times);
                responses.add_latencies(node, OpKind::Writes, &mut times);
            }
            times.quantile_us(990_000)
        });
        p99s.collect()
    };
    let graph = Graph::new(Subject::Replies, series(node), peers.iter().map(|peer| series(peer.node)));
    let usual_us = graph.usual.last().copied().flatten();
    let least_us = usual_us.map(|us| us.saturating_mul(SLOW_REPLY_RATIO).max(TARGET_US / 10));
    Graph { differs: least_us.is_some() && graph.now >= least_us, ..graph }
}
