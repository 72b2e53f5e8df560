//! The cluster state at the displayed time and the history leading up to it: the input of every pane.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::net::SocketAddr;

use dynamo_ops::findings::background::Activity;
use dynamo_ops::findings::{Check, Diagnosis};
use dynamo_ops::health::is_cut_off;
use dynamo_ops::health::sites::Sites;
use dynamo_types::id::{NodeId, OperationId};
use dynamo_types::token::PartitionId;
use dynamo_types::wire::cluster::{ClusterView, RingView, Status};
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::replication::{ReplicasChange, ReplicationReport};
use dynamo_types::wire::service::ServiceReport;
use dynamo_types::wire::status::Liveness;
use dynamo_types::wire::telemetry::{Sample, StateSample, StoredRange};

use crate::app::App;
use crate::model::axis::{self, Axis};
use crate::state::clock::Mode;
use crate::state::cluster::Moment;
use crate::state::history::{Acks, Column};
use crate::state::node::NodeState;
use crate::state::reports::{Rates, Resources};
use crate::stats::digest::Digest;
use crate::stats::freshness::Freshness;
use crate::tui::pane::Pane;

/// From this many columns on, the overview and the nodes pane also list clients and buckets.
pub const WIDE_COLUMNS: u16 = 133;

/// The state as of the displayed time.
#[derive(Debug)]
pub struct Scene<'a> {
    pub app: &'a App,
    /// The only pane to compute; `None` for all.
    pub pane: Option<Pane>,
    /// The displayed Unix time.
    pub at_ms: u64,
    /// The nodes' samples at that time.
    pub moment: Moment,
    /// The time range that ends there.
    pub axis: Axis,
    /// The statistics of each axis column; `None` for a gap.
    pub columns: Vec<Option<Column<'a>>>,
    /// Acknowledgements in the percentile window, for reads and writes.
    pub acks: [Acks; 2],
    /// The latencies of requests in that window.
    pub latencies: [Digest; 2],
    /// Members, plans and operations, if known for this time.
    pub cluster: Option<Cow<'a, ClusterView>>,
    /// The ring, if known for this time.
    pub ring: Option<Cow<'a, RingView>>,
    /// The nodes that existed at this time.
    pub nodes: Vec<(SocketAddr, &'a NodeState)>,
    /// The ranges that had keys with siblings.
    pub siblings: BTreeSet<u8>,
    /// Reports that arrived up to this time belong to the moment.
    pub reported_ms: u64,
    /// Rejected and conditional requests.
    pub rates: Rates,
    /// The replication factor and its changes.
    pub replication: Option<ReplicationReport>,
}

impl<'a> Scene<'a> {
    /// Builds the scene for the displayed time with `columns` columns of history, for one pane or all.
    pub fn of(app: &'a App, columns: usize, pane: Option<Pane>) -> Self {
        let at_ms = app.clock.at_ms();
        let moment = match app.clock.mode() {
            Mode::Live => app.state.current(),
            Mode::Frozen => app.state.past(at_ms),
        };
        let step_ms = app.clock.step_ms();
        // Align columns to multiples of the step, so that their contents stay fixed as time advances.
        let to_ms = at_ms.div_ceil(step_ms) * step_ms;
        let mut axis = Axis::ending(to_ms, step_ms, columns);
        axis.begin_at(app.state.history.first_ms());
        axis.markers = axis::markers(&app.state, &axis);
        let column = |position: usize| {
            let from_ms = axis.start_of(position);
            app.state.history.column(from_ms, (from_ms + step_ms).min(at_ms.max(from_ms + 1)))
        };
        let columns = (0..axis.columns).map(column).collect();
        let from_ms = axis.start_of(axis.window_start());
        let to_ms = axis.to_ms.min(at_ms);
        let acks = app.state.history.acks(from_ms, to_ms);
        let latencies = app.state.history.latencies(from_ms, to_ms);
        let (cluster, ring) = metadata(app);
        let nodes = nodes(app, cluster.as_deref(), &moment);
        let siblings = siblings(app, &moment);
        let reported_ms = if app.clock.mode() == Mode::Live { u64::MAX } else { arrival_cutoff_ms(app) };
        let (_, rates) = app.state.reports.rates.at(reported_ms, &app.state.latest);
        Self {
            app,
            pane,
            at_ms,
            moment,
            axis,
            columns,
            acks,
            latencies,
            cluster,
            ring,
            nodes,
            siblings,
            reported_ms,
            rates,
            replication: app.state.reports.replication.at(reported_ms),
        }
    }

    /// Whether the data of all panes is needed.
    pub fn is_complete(&self) -> bool {
        self.pane.is_none()
    }

    /// Whether the data of `pane` is needed.
    pub fn shows(&self, pane: Pane) -> bool {
        let is_section =
            matches!(pane, Pane::Clients | Pane::Buckets) && self.axis.columns >= WIDE_COLUMNS.into();
        self.pane
            .is_none_or(|open| open == pane || (is_section && matches!(open, Pane::Overview | Pane::Nodes)))
    }

    /// The name of a node, or its id.
    pub fn name(&self, node: NodeId) -> String {
        self.app.state.name_of(node)
    }

    /// The names of nodes, or their ids.
    pub fn names(&self, nodes: &[NodeId]) -> Vec<String> {
        nodes.iter().map(|node| self.name(*node)).collect()
    }

    /// The nodes that owned partitions or were joining.
    pub fn members(&self) -> impl Iterator<Item = NodeId> {
        let view = self.cluster.as_deref();
        let waits = move |node: &NodeId| {
            let known = view.and_then(|view| view.nodes.iter().find(|known| known.node == *node));
            known.is_some_and(|known| known.status == Status::Waiting)
        };
        self.nodes.iter().filter_map(|(_, source)| source.node).filter(move |node| !waits(node))
    }

    /// Whether the node may have had clients: it had joined, and had been neither removed nor declared lost.
    pub fn is_in_service(&self, node: NodeId) -> bool {
        let view = self.cluster.as_deref().or(self.app.state.latest.cluster.as_deref());
        let known = view.and_then(|view| view.nodes.iter().find(|known| known.node == node));
        known.is_none_or(|known| !matches!(known.status, Status::Waiting | Status::Lost | Status::Left))
    }

    /// How recent a node's samples were.
    pub fn freshness(&self, node: NodeId) -> Freshness {
        Freshness::of_age(self.moment.ages_ms.get(&node).copied())
    }

    /// The findings at that time; `None`: no checks ran.
    pub fn diagnoses(&self) -> Option<&'a [Diagnosis]> {
        match self.app.clock.mode() {
            // A sample arrives in the second after the one that it covers.
            Mode::Frozen if self.at_ms < self.app.state.newest_ms => {
                self.app.diagnostics.at(self.at_ms + 1_000)
            }
            _ => self.app.diagnostics.current(&self.app.state.latest),
        }
    }

    /// Whether a finding reports the node down, however recent its last sample is.
    pub fn is_diagnosed_down(&self, node: NodeId) -> bool {
        let mut findings = self.diagnoses().unwrap_or_default().iter().flat_map(Diagnosis::with_parts);
        findings.any(|finding| finding.calls_down(&self.name(node)))
    }

    /// Whether a finding reports that the node is slow or keeps stalling.
    pub fn is_diagnosed_slow(&self, node: NodeId) -> bool {
        self.diagnoses().unwrap_or_default().iter().any(|finding| {
            matches!(finding.code, Check::SlowReplica | Check::Late)
                && !finding.is_past()
                && finding.node == Some(self.name(node))
        })
    }

    /// Whether the node responds to dynamo-top, but a finding reports its zone as isolated.
    fn is_diagnosed_isolated(&self, node: NodeId) -> bool {
        let findings = self.diagnoses().unwrap_or_default().iter();
        let isolated = findings.filter(|finding| finding.code == Check::ZoneIsolated && !finding.is_past());
        let mut parts = isolated.flat_map(|finding| &finding.parts);
        parts.any(|part| part.code == Check::CutOff && part.node == Some(self.name(node)))
    }

    /// How an operation changes the replication factor, if it does.
    pub fn replicas_change(&self, operation: OperationId) -> Option<ReplicasChange> {
        self.replication.as_ref()?.operations.get(&operation).copied()
    }

    /// Whether N, R and W apply within each zone.
    pub fn has_local_quorums(&self) -> bool {
        self.replication.as_ref().is_some_and(|report| report.local_quorums)
    }

    /// The sites in which the quorums apply.
    pub fn sites(&self) -> Sites {
        let map = self.app.state.latest.map.as_ref();
        map.map_or_default(|map| Sites::of_map(self.has_local_quorums(), map))
    }

    /// Whether any peer reported the node down.
    pub fn is_reported_down(&self, node: NodeId) -> bool {
        let mut noted = self.states().flat_map(|state| &state.noted);
        noted.any(|other| other.node == node && other.liveness == Liveness::Down)
    }

    /// The owners of a partition at the displayed time, falling back to the current owners.
    pub fn owners(&self, partition: PartitionId) -> &[NodeId] {
        let position = partition.0 as usize;
        let ring = if self.app.clock.mode() == Mode::Frozen { self.ring.as_ref() } else { None };
        let then =
            ring.and_then(|ring| ring.partitions.get(position)).map(|partition| partition.owners.as_slice());
        let map = self.app.state.latest.map.as_ref();
        then.or_else(|| map.map(|map| map.owners(partition))).unwrap_or_default()
    }

    /// A node's status, in the live view only. History holds only samples.
    pub fn status(&self, address: SocketAddr) -> Option<&NodeReport> {
        if self.app.clock.mode() != Mode::Live {
            return None;
        }
        self.app.state.latest.source(address).last_status()
    }

    /// The last outcomes of a node's own requests. Recordings of releases before 0.7 have none.
    pub fn service(&self, address: SocketAddr) -> Option<&ServiceReport> {
        self.rates.service.get(&address)
    }

    /// The sum of those over the live nodes, if each of them has reported.
    pub fn live_service(&self) -> Option<ServiceReport> {
        let mut sum = None::<ServiceReport>;
        for (address, _) in
            self.nodes.iter().filter(|(_, source)| source.node.is_some_and(|it| self.is_reporting(it)))
        {
            sum.get_or_insert_default().absorb(self.service(*address)?);
        }
        sum
    }

    /// Whether the node was in service and had a recent sample, and no finding has since reported it down.
    pub fn is_reporting(&self, node: NodeId) -> bool {
        self.is_in_service(node) && self.is_live(node) && !self.is_diagnosed_down(node)
    }

    /// The nodes' resources, and when they were reported.
    pub fn resources(&self) -> (u64, Resources) {
        self.app.state.reports.resources.at(self.reported_ms, &self.app.state.latest)
    }

    /// The background work that was running then.
    pub fn background(&self) -> Vec<Activity> {
        self.app.state.reports.background.at(self.reported_ms).unwrap_or_default()
    }

    /// Whether ownership at the displayed time is known: the ring was recorded or has not changed since.
    pub fn is_ring_known(&self) -> bool {
        let now = self.app.state.latest.cluster.as_ref().map(|view| view.ring_version);
        let then = self.states().map(|state| state.ring_version).max();
        let is_same = then.is_none() || now.is_none() || then >= now;
        self.app.clock.mode() == Mode::Live || self.ring.is_some() || is_same
    }

    /// The state in each node's sample.
    pub fn states(&self) -> impl Iterator<Item = &StateSample> {
        self.moment.samples.values().filter_map(|sample| sample.state.as_ref())
    }

    /// A count per second, summed over the live nodes; `None` if there are none.
    pub fn rate(&self, count: impl Fn(&Sample) -> u64) -> Option<f64> {
        self.live().map(|sample| per_second(count(sample), sample.seconds)).reduce(|sum, rate| sum + rate)
    }

    /// Whether [`Self::siblings`] lists every range that has any. Large conflict indexes are read page by page.
    pub fn knows_all_siblings(&self) -> bool {
        let is_read = |source: &NodeState| {
            let state = source.node.and_then(|node| self.moment.state_of(node));
            source.siblings.is_complete || state.is_none_or(|state| state.store.conflicts == 0)
        };
        self.app.clock.mode() == Mode::Live && self.nodes.iter().all(|(_, source)| is_read(source))
    }

    /// Whether the node had a recent sample.
    pub fn is_live(&self, node: NodeId) -> bool {
        self.freshness(node) == Freshness::Live
    }

    /// The samples of live nodes. Those of other nodes are out of date.
    pub fn live(&self) -> impl Iterator<Item = &Sample> {
        let samples = self.moment.samples.iter().filter(|(node, _)| self.is_live(**node));
        samples.map(|(_, sample)| sample.as_ref())
    }

    /// Whether the node responded to dynamo-top but was unreachable from all other members or zones.
    pub fn is_cut_off(&self, node: NodeId) -> bool {
        let others = self.moment.samples.iter().filter(|(other, _)| **other != node && self.is_live(**other));
        let states = others.filter_map(|(_, sample)| sample.state.as_ref()).filter(|state| state.others > 0);
        let seen = states.map(|state| {
            let noted = state.noted.iter().find(|other| other.node == node);
            noted.map_or(Liveness::Up, |other| other.liveness)
        });
        self.is_live(node) && (is_cut_off(seen) || self.is_diagnosed_isolated(node))
    }

    /// Whether the node was serving requests: it was live and not cut off, or all live nodes reported it up.
    /// A node that dynamo-top cannot reach may still be reachable by its peers.
    pub fn serves(&self, node: NodeId) -> bool {
        let mut states = self.live().filter_map(|sample| sample.state.as_ref()).peekable();
        let reports_not_up = |state: &StateSample| {
            state.noted.iter().any(|other| other.node == node && other.liveness != Liveness::Up)
        };
        (self.is_live(node) && !self.is_cut_off(node))
            || (states.peek().is_some() && !states.any(reports_not_up))
    }

    /// A node's stored bytes by range. Falls back to the latest values, since they are sent only every 10 s.
    pub fn stored<'b>(&'b self, node: NodeId, sample: &'b Sample) -> &'b [StoredRange] {
        if !sample.stored.is_empty() {
            return &sample.stored;
        }
        let source = self.nodes.iter().find(|(_, source)| source.node == Some(node));
        source.map_or(&[], |(_, source)| source.stored.as_slice())
    }
}

/// The time by which all data for the displayed time had arrived. Samples and the responses polled with them
/// arrive in the following second.
fn arrival_cutoff_ms(app: &App) -> u64 {
    app.clock.at_ms().saturating_add(1_000)
}

/// The nodes that existed at the displayed time. Without a cluster view for that time, these are the current
/// nodes plus departed nodes that had samples by then.
fn nodes<'a>(app: &'a App, view: Option<&ClusterView>, moment: &Moment) -> Vec<(SocketAddr, &'a NodeState)> {
    let now = app.state.sources.iter().map(|(address, source)| (*address, source));
    if app.clock.mode() == Mode::Live {
        return now.collect();
    }
    let is_in_view = |node: NodeId, view: &ClusterView| {
        view.nodes.iter().any(|known| known.node == node && known.status != Status::Left)
    };
    let existed = |source: &NodeState, otherwise: bool| {
        source.node.zip(view).map_or(otherwise, |(node, view)| is_in_view(node, view))
    };
    let departed = app
        .state
        .departed
        .iter()
        .filter(|(node, (_, source))| existed(source, moment.ages_ms.contains_key(node)));
    let departed = departed.map(|(_, (address, source))| (*address, source));
    now.filter(|(_, source)| existed(source, true)).chain(departed).collect()
}

/// The ranges that had keys with siblings. The list of ranges is refreshed rarely, so it is checked against
/// the conflict count in each sample.
fn siblings(app: &App, moment: &Moment) -> BTreeSet<u8> {
    let has_any = |node| moment.state_of(node).is_some_and(|state| state.store.conflicts > 0);
    if app.clock.mode() == Mode::Live {
        let sources = app.state.sources.values().filter(|source| source.node.is_some_and(has_any));
        return sources.flat_map(|source| source.siblings.ranges()).collect();
    }
    let had_any = moment.samples.keys().any(|node| has_any(*node));
    had_any.then(|| app.state.siblings.at(arrival_cutoff_ms(app))).flatten().unwrap_or_default()
}

/// The cluster and ring views at the displayed time.
fn metadata(app: &App) -> (Option<Cow<'_, ClusterView>>, Option<Cow<'_, RingView>>) {
    let state = &app.state;
    if app.clock.mode() == Mode::Live {
        return (
            state.latest.cluster.as_deref().map(Cow::Borrowed),
            state.latest.ring.as_deref().map(Cow::Borrowed),
        );
    }
    let arrival_cutoff_ms = arrival_cutoff_ms(app);
    (state.clusters.at(arrival_cutoff_ms).map(Cow::Owned), state.rings.at(arrival_cutoff_ms).map(Cow::Owned))
}

#[expect(clippy::cast_precision_loss, reason = "rates are shown with two or three digits")]
pub fn per_second(count: u64, seconds: u32) -> f64 {
    count as f64 / f64::from(seconds.max(1))
}
