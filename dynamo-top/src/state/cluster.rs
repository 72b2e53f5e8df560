//! The observed cluster state, updated from each node response.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;

use dynamo_ops::observe::Collector;
use dynamo_types::id::NodeId;
use dynamo_types::wire::cluster::{ClusterView, RingView};
use dynamo_types::wire::control::Report;
use dynamo_types::wire::telemetry::{Page, Resolution, Sample, StateSample};

use crate::input::poller::Response;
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
    /// The latest reports.
    pub latest: Collector,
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
    /// Clients, buckets, resources, background work and slow requests.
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
        Self { sources, latest: Collector::new(addresses), ..Self::default() }
    }

    /// Records a response, and extends the history with it.
    pub fn ingest(&mut self, response: Response) {
        let Response { at_ms, from, .. } = response;
        self.now_ms = self.now_ms.max(at_ms);
        self.reports.archive_before(&response, &self.latest);
        if let Err(why) = &response.answer {
            self.latest.record_failure(at_ms, from, why);
        }
        for report in response.reports() {
            if self.latest.record(at_ms, from, report) {
                self.ingest_report(at_ms, from, report);
            }
        }
        self.expire_conflicts(at_ms, from);
        self.reports.ingest(response, &self.latest);
    }

    /// Drops the keys of a node that is unreachable or has no conflicts left, since no page will replace them.
    fn expire_conflicts(&mut self, at_ms: u64, from: SocketAddr) {
        let latest = self.latest.source(from);
        let has_keys = self.sources.get(&from).is_some_and(|source| !source.siblings.keys.is_empty());
        if has_keys && (latest.error().is_some() || !latest.has_conflicts()) {
            self.reports.conflicts.before_change(at_ms, &self.sources);
            self.sources.entry(from).or_default().siblings.keys.clear();
        }
    }

    /// The name of a node, or its id.
    pub fn name_of(&self, node: NodeId) -> String {
        let in_map = || Some(&self.latest.map.as_ref()?.members.get(&node)?.name);
        let in_view =
            || Some(&self.latest.cluster.as_ref()?.nodes.iter().find(|known| known.node == node)?.name);
        let in_status = || {
            let addresses = self.sources.keys().chain(self.departed.values().map(|(address, _)| address));
            let mut statuses = addresses.filter_map(|address| self.latest.source(*address).last_status());
            Some(&statuses.find(|status| status.whoami.node == node)?.whoami.name)
        };
        in_map().or_else(in_view).or_else(in_status).map_or_else(|| node.to_string(), ToString::to_string)
    }

    fn ingest_report(&mut self, at_ms: u64, from: SocketAddr, report: &Report) {
        if matches!(report, Report::Conflicts(_)) {
            self.reports.conflicts.before_change(at_ms, &self.sources);
        }
        // A late response from a removed member has no source.
        match (report, self.sources.get_mut(&from)) {
            (Report::Map(_), _) => self.reconcile_sources(),
            (Report::Cluster(view), _) => {
                self.event_log.observe_cluster(view);
                self.clusters.record(at_ms, &metadata(view));
                self.reconcile_sources();
            }
            (Report::Ring(ring), _) => self.rings.record(at_ms, ring),
            (Report::Telemetry(page), _) => self.ingest_page(at_ms, from, page),
            (Report::Status(status), Some(source)) => source.node = Some(status.whoami.node),
            (Report::Audit(lines), Some(NodeState { node: Some(node), .. })) => {
                self.event_log.audit(*node, lines);
            }
            (Report::Conflicts(page), Some(source)) => {
                source.siblings.ingest(page);
                let ranges = self.sources.values().flat_map(|source| source.siblings.ranges());
                self.siblings.record(at_ms, &ranges.collect());
            }
            _ => {}
        }
    }

    fn ingest_page(&mut self, at_ms: u64, from: SocketAddr, page: &Page) {
        let Some(source) = self.sources.get_mut(&from) else { return };
        let placed = source.ingest(at_ms, page, self.latest.source(from).correction_ms);
        let step_ms = page.resolution.seconds() * 1_000;
        if let Some(first) = placed.first() {
            let uptime_ms = first.sample.sequence.saturating_sub(1).saturating_mul(step_ms);
            let began_ms = (first.number * step_ms).saturating_sub(uptime_ms);
            self.event_log.started(page.node, page.boot, began_ms);
        }
        for mut aligned in placed {
            let end_ms = (aligned.number + 1).saturating_mul(step_ms);
            let sample = &mut aligned.sample;
            let replica_stats = &aligned.replica_stats;
            let insertion =
                self.history.insert(page.node, page.resolution, aligned.number, sample, replica_stats);
            if insertion == Insertion::Ignored {
                continue;
            }
            self.newest_ms = self.newest_ms.max(end_ms);
            if let Some(state) = &aligned.sample.state {
                let last_seen_ms = |node, at_ms| self.history.last_sample_ms(node, at_ms);
                self.event_log.observe(page.node, page.resolution, end_ms, state, last_seen_ms);
            }
            if (insertion, page.resolution) == (Insertion::Snapshotted, Resolution::Second) {
                source.push_recent(aligned);
            }
        }
    }

    /// Follows changes in the set of polled nodes.
    fn reconcile_sources(&mut self) {
        let mut known = std::mem::take(&mut self.sources);
        for (address, node) in self.latest.addresses() {
            let source = self.sources.entry(address).or_insert(known.remove(&address).unwrap_or_default());
            source.node = source.node.or(node);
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
        node.liveness = None;
        node.since_ms = 0;
        node.state_version = None;
        node.boot = None;
        node.stored_bytes = None;
        node.disk_free_bytes = None;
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
    pub responses: BTreeMap<NodeId, ReplicaWindow>,
    /// The age of each node's last sample.
    pub ages_ms: BTreeMap<NodeId, u64>,
}

impl Moment {
    pub fn state_of(&self, node: NodeId) -> Option<&StateSample> {
        self.samples.get(&node)?.state.as_ref()
    }

    /// Each coordinator's replica statistics, with the number of seconds that they cover.
    pub fn responses(&self) -> impl Iterator<Item = (&ReplicaWindow, u32)> {
        let samples = self.samples.iter();
        samples.filter_map(|(node, sample)| Some((self.responses.get(node)?, sample.seconds)))
    }

    /// The latencies of a replica's responses to these kinds of request, across all coordinators.
    pub fn latencies_of(&self, replica: NodeId, kinds: &[OpKind]) -> Latencies {
        let mut times = Latencies::default();
        for responses in self.responses.values() {
            kinds.iter().for_each(|kind| responses.add_latencies(replica, *kind, &mut times));
        }
        times
    }
}

impl ClusterState {
    /// The latest samples.
    pub fn current(&self) -> Moment {
        let mut moment = Moment { at_ms: self.newest_ms, ..Moment::default() };
        for source in self.sources.values() {
            let Some(node) = source.node else { continue };
            if let Some(age_ms) = source.age_ms(self.now_ms) {
                moment.ages_ms.insert(node, age_ms);
                if age_ms < crate::stats::freshness::DOWN_AFTER_MS
                    && let Some((sample, responses)) = source.current()
                {
                    moment.samples.insert(node, sample);
                    moment.responses.insert(node, responses);
                }
            }
        }
        moment
    }

    /// The samples at a past Unix time.
    pub fn past(&self, at_ms: u64) -> Moment {
        let (end_ms, sums) = self.history.snapshots().at(at_ms, crate::state::node::SPAN_S);
        let age = |node: &NodeId| {
            let last_seen_ms = self.history.last_sample_ms(*node, at_ms)?;
            Some((*node, at_ms.saturating_sub(last_seen_ms)))
        };
        let ages_ms: BTreeMap<NodeId, u64> = self.history.nodes().iter().filter_map(age).collect();
        let is_up = |node: &NodeId| {
            ages_ms.get(node).is_some_and(|age| *age < crate::stats::freshness::DOWN_AFTER_MS)
        };
        let (samples, responses) = sums
            .into_iter()
            .filter(|(node, _)| is_up(node))
            .map(|(node, (sum, responses))| ((node, Arc::new(sum)), (node, responses)))
            .unzip();
        Moment { at_ms: end_ms.max(1), samples, responses, ages_ms }
    }
}
