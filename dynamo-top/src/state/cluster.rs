//! The observed cluster state, updated from each node response.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;

use shared::id::NodeId;
use shared::map::ClusterMap;
use shared::wire::cluster::{ClusterView, RingView, Status};
use shared::wire::look::Seen;
use shared::wire::telemetry::{Page, Resolution, Sample};

use crate::state::background::Background;
use crate::state::event_log::EventLog;
use crate::state::history::{History, Insertion};
use crate::state::node::NodeState;
use crate::state::replica_stats::{Latencies, ReplicaWindow};
use crate::state::reports::Reports;
use crate::state::timeline::Timeline;
use crate::stats::op_kind::OpKind;

/// Everything observed about the cluster.
#[derive(Debug, Clone, Default)]
pub struct ClusterState {
    /// The newest cluster metadata.
    pub map: Option<Box<ClusterMap>>,
    /// The newest view of members, plans and operations.
    pub cluster: Option<Box<ClusterView>>,
    /// The newest view of the ring, partition by partition.
    pub ring: Option<Box<RingView>>,
    /// Past cluster views.
    pub clusters: Timeline<ClusterView>,
    /// Past ring views.
    pub rings: Timeline<RingView>,
    /// Past sets of ranges that had keys with siblings.
    pub siblings: Timeline<BTreeSet<u8>>,
    /// The polled nodes.
    pub sources: BTreeMap<SocketAddr, NodeState>,
    /// Former members and their addresses, kept for rewinding.
    pub departed: BTreeMap<NodeId, (SocketAddr, NodeState)>,
    /// Rebuilds, hinted handoff, transfers and repairs.
    pub background: Background,
    /// Clients, buckets, resources and slow requests.
    pub reports: Reports,
    /// Telemetry history.
    pub history: History,
    pub event_log: EventLog,
    /// The current Unix time.
    pub now_ms: u64,
    /// The end of the newest slot with data, as Unix time.
    pub newest_ms: u64,
}

impl ClusterState {
    /// Creates an empty state with the seed addresses to poll.
    pub fn new(addresses: &[SocketAddr]) -> Self {
        let sources = addresses.iter().map(|address| (*address, NodeState::default())).collect();
        Self { sources, ..Self::default() }
    }

    /// Ingests a node's response or error, received at Unix time `at_ms`.
    pub fn ingest(&mut self, at_ms: u64, from: SocketAddr, answer: Result<Seen, String>) {
        self.now_ms = self.now_ms.max(at_ms);
        match answer {
            Ok(Seen::Telemetry(page)) => self.ingest_page(at_ms, from, &page),
            Ok(Seen::Map(map)) => self.update_map(map),
            Ok(Seen::Cluster(view)) => self.update_view(at_ms, view),
            Ok(Seen::Ring(view)) => {
                let is_older = |known: &RingView| known.ring_version > view.ring_version;
                if !self.ring.as_deref().is_some_and(is_older) {
                    self.rings.record(at_ms, &view);
                    self.ring = Some(view);
                }
            }
            // This may be a late response from a removed member, which is ignored.
            other => self.ingest_node(at_ms, from, other),
        }
    }

    /// The addresses to poll.
    pub fn addresses(&self) -> Vec<SocketAddr> {
        self.sources.keys().copied().collect()
    }

    /// The highest metadata version that any node reports, and that node's address.
    pub fn newest_state(&self) -> Option<(u64, SocketAddr)> {
        let statuses = self.sources.iter().filter_map(|(address, source)| {
            let version = source.status.as_ref()?.whoami.state_version?;
            Some((version, *address))
        });
        statuses.max()
    }

    /// The name of a node, or its id.
    pub fn name_of(&self, node: NodeId) -> String {
        let member = self.map.as_ref().and_then(|map| map.members.get(&node));
        member.map(|member| member.name.to_string()).or_else(|| self.viewed_name(node)).unwrap_or_else(|| {
            let departed = self.departed.values().map(|(_, source)| source);
            let said = self.sources.values().chain(departed).filter(|source| source.node == Some(node));
            let mut names = said.filter_map(|source| Some(source.status.as_ref()?.whoami.name.to_string()));
            names.next().unwrap_or_else(|| node.to_string())
        })
    }

    fn viewed_name(&self, node: NodeId) -> Option<String> {
        let nodes = &self.cluster.as_ref()?.nodes;
        nodes.iter().find(|known| known.node == node).map(|known| known.name.to_string())
    }

    fn ingest_node(&mut self, at_ms: u64, from: SocketAddr, answer: Result<Seen, String>) {
        let Some(source) = self.sources.get_mut(&from) else { return };
        match answer {
            Ok(Seen::Status(status)) => source.answered(Some(status)),
            Ok(Seen::Repair(repair)) => {
                source.answered(None);
                source.repair = Some(repair);
            }
            Ok(Seen::Audit(lines)) => {
                source.answered(None);
                if let Some(node) = source.node {
                    self.event_log.audit(node, &lines);
                }
            }
            Ok(Seen::Conflicts(page)) => {
                source.answered(None);
                source.siblings.ingest(&page);
                let ranges = self.sources.values().flat_map(|source| source.siblings.ranges());
                self.siblings.record(at_ms, &ranges.collect());
            }
            Ok(_) => source.answered(None),
            Err(trouble) => source.mark_unreachable(trouble),
        }
    }

    fn ingest_page(&mut self, at_ms: u64, from: SocketAddr, page: &Page) {
        let Some(source) = self.sources.get_mut(&from) else { return };
        let placed = source.ingest(at_ms, page);
        let step_ms = page.resolution.seconds() * 1_000;
        if let Some(first) = placed.first() {
            let ran_ms = first.sample.sequence.saturating_sub(1).saturating_mul(step_ms);
            let began_ms = (first.number * step_ms).saturating_sub(ran_ms);
            self.event_log.started(page.node, page.boot, began_ms);
        }
        for mut one in placed {
            let end_ms = (one.number + 1).saturating_mul(step_ms);
            let (sample, answers) = (&mut one.sample, &one.answers);
            let taken = self.history.insert(page.node, page.resolution, one.number, sample, answers);
            if taken == Insertion::Known {
                continue;
            }
            self.newest_ms = self.newest_ms.max(end_ms);
            if let Some(state) = &one.sample.state {
                let heard_ms = |node, at_ms| self.history.last_heard_ms(node, at_ms);
                self.event_log.observe(page.node, page.resolution, end_ms, state, heard_ms);
            }
            if (taken, page.resolution) == (Insertion::Whole, Resolution::Second) {
                source.remember(one);
            }
        }
    }

    /// Adopts the map unless it is older. From then on, only its members and nodes waiting to join are
    /// polled.
    fn update_map(&mut self, map: Box<ClusterMap>) {
        let is_older = |known: &ClusterMap| known.cluster == map.cluster && known.version > map.version;
        if self.map.as_deref().is_some_and(is_older) {
            return;
        }
        self.map = Some(map);
        self.settle_sources();
    }

    fn update_view(&mut self, at_ms: u64, view: Box<ClusterView>) {
        let is_older = |known: &ClusterView| known.cluster == view.cluster && known.version > view.version;
        if self.cluster.as_deref().is_some_and(is_older) {
            return;
        }
        self.event_log.learn(&view);
        self.clusters.record(at_ms, &metadata(&view));
        self.cluster = Some(view);
        self.settle_sources();
    }

    fn settle_sources(&mut self) {
        let Some(map) = &self.map else { return };
        let members = map.members.iter().map(|(node, member)| (*node, member.address));
        let viewed = self.cluster.iter().flat_map(|view| &view.nodes);
        let waiting = viewed
            .filter(|node| matches!(node.status, Status::Waiting | Status::Joining))
            .map(|node| (node.node, node.address));
        let mut known = std::mem::take(&mut self.sources);
        for (node, address) in members.chain(waiting) {
            let mut source = known.remove(&address).unwrap_or_default();
            source.node.get_or_insert(node);
            self.sources.entry(address).or_insert(source);
        }
        let gone = known.into_iter().filter_map(|(address, source)| Some((source.node?, (address, source))));
        self.departed.extend(gone);
        let sources = &self.sources;
        self.departed.retain(|node, _| sources.values().all(|source| source.node != Some(*node)));
    }
}

/// Strips a view down to metadata and operation progress. Measurements change constantly and are stored
/// elsewhere.
fn metadata(view: &ClusterView) -> ClusterView {
    let mut view = ClusterView { history: Vec::new(), revoked: Vec::new(), ..view.clone() };
    for node in &mut view.nodes {
        (node.liveness, node.since_ms, node.state_version, node.boot) = (None, 0, None, None);
        (node.stored_bytes, node.disk_free_bytes) = (None, None);
    }
    view
}

/// The samples of all nodes at one point in time.
#[derive(Debug, Clone, Default)]
pub struct Moment {
    /// Unix time.
    pub at_ms: u64,
    /// The sum of each node's last few samples, without [`Sample::peers`].
    pub samples: BTreeMap<NodeId, Arc<Sample>>,
    /// Replica responses by coordinator. Replaces [`Sample::peers`].
    pub answered: BTreeMap<NodeId, ReplicaWindow>,
    /// The age of each node's last sample.
    pub ages_ms: BTreeMap<NodeId, u64>,
}

impl Moment {
    /// Each coordinator's replica statistics, with the number of seconds that they cover.
    pub fn answered(&self) -> impl Iterator<Item = (&ReplicaWindow, u32)> {
        let samples = self.samples.iter();
        samples.filter_map(|(node, sample)| Some((self.answered.get(node)?, sample.seconds)))
    }

    /// A replica's response latencies across all coordinators.
    pub fn times_of(&self, replica: NodeId, kind: OpKind) -> Latencies {
        let mut times = Latencies::default();
        self.answered.values().for_each(|answered| answered.add_times(replica, kind, &mut times));
        times
    }
}

impl ClusterState {
    /// The latest samples.
    pub fn present(&self) -> Moment {
        let mut moment = Moment { at_ms: self.newest_ms, ..Moment::default() };
        for source in self.sources.values() {
            let Some(node) = source.node else { continue };
            if let Some(age_ms) = source.age_ms(self.now_ms) {
                moment.ages_ms.insert(node, age_ms);
                if age_ms < crate::stats::freshness::DOWN_AFTER_MS
                    && let Some((sample, answered)) = source.present()
                {
                    moment.samples.insert(node, sample);
                    moment.answered.insert(node, answered);
                }
            }
        }
        moment
    }

    /// The samples at a past Unix time.
    pub fn past(&self, at_ms: u64) -> Moment {
        let (end_ms, sums) = self.history.snapshots().at(at_ms, crate::state::node::SPAN_S);
        let age = |node: &NodeId| {
            let heard_ms = self.history.last_heard_ms(*node, at_ms)?;
            Some((*node, at_ms.saturating_sub(heard_ms)))
        };
        let ages_ms: BTreeMap<NodeId, u64> = self.history.nodes().iter().filter_map(age).collect();
        let is_up = |node: &NodeId| {
            ages_ms.get(node).is_some_and(|age| *age < crate::stats::freshness::DOWN_AFTER_MS)
        };
        let (samples, answered) = sums
            .into_iter()
            .filter(|(node, _)| is_up(node))
            .map(|(node, (sum, answered))| ((node, Arc::new(sum)), (node, answered)))
            .unzip();
        Moment { at_ms: end_ms.max(1), samples, answered, ages_ms }
    }
}
