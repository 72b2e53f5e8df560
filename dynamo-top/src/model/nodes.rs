//! Per-node state, ownership, load and view of its peers.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use dynamo_ops::observe::Source;
use dynamo_ops::verdict::CALM_MS;
use dynamo_types::id::NodeId;
use dynamo_types::wire::cluster::{NodeView, Status};
use dynamo_types::wire::service::PRESENT_SECONDS;
use dynamo_types::wire::status::Liveness;
use dynamo_types::wire::telemetry::Sample;
use serde::Serialize;

use crate::model::latency::share;
use crate::model::maintenance::natural;
use crate::model::scene::{Scene, per_second};
use crate::state::clock::Mode;
use crate::state::history::Column;
use crate::state::node::NodeState;
use crate::stats::freshness::Freshness;
use crate::stats::op_kind::OpKind;

/// The data of the nodes pane.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Nodes {
    /// Sorted by name.
    pub rows: Vec<NodeRow>,
    /// The highest response rate of a live replica, divided by the mean; with local quorums, by that of its site.
    pub skew: Option<f64>,
    /// Each node's view of its peers' liveness, indexed like `rows`; `None` if not reported.
    pub seen: Vec<Vec<Option<Liveness>>>,
}

/// One node. Shares range from 0 to 1.
#[derive(Debug, Clone, PartialEq, Default, Serialize)]
pub struct NodeRow {
    /// Falls back to the address if the name is unknown.
    pub name: String,
    pub id: Option<String>,
    /// The polled address.
    pub address: String,
    /// Its failure zone.
    pub zone: Option<String>,
    /// How recent its samples are. A node that [is cut off](NodeRow::is_cut_off) also counts as down.
    pub freshness: Option<Freshness>,
    /// Whether it responds to dynamo-top but no other member can reach it.
    pub is_cut_off: bool,
    /// Whether a finding reports it as slow, or it has just kept clients waiting in a stall.
    #[serde(skip)]
    pub is_slow: bool,
    /// Whether it sheds its clients, so that it can be stopped.
    #[serde(skip)]
    pub is_draining: bool,
    /// The time since its last sample, unless it is live.
    pub silent_ms: Option<u64>,
    /// The error of the last poll.
    pub trouble: Option<String>,
    /// Two letters: U(p), S(tale) or D(own), then N(ormal), J(oining), L(eaving), X (lost or left), C(atching
    /// up) or W(aiting).
    pub state: String,
    /// The share of partitions that it replicates.
    pub owned_share: Option<f64>,
    /// Its share of replica responses, on the scale of `owned_share`. A higher value means above-average
    /// load.
    pub load_share: Option<f64>,
    /// Its replica responses per second, to which `load_share` is proportional.
    pub served_per_s: Option<f64>,
    /// The share of partitions that its weight entitles it to.
    pub target_share: Option<f64>,
    pub partitions_owned: Option<u32>,
    /// Owned partitions that anti-entropy has checked since the node started.
    pub partitions_compared: Option<u32>,
    /// Records, tombstones included.
    pub records: Option<u64>,
    /// The size of those records.
    pub stored_bytes: Option<u64>,
    pub disk_used_bytes: Option<u64>,
    pub disk_free_bytes: Option<u64>,
    /// Resident memory.
    pub resident_bytes: Option<u64>,
    /// CPU time per second: 1 is one core.
    pub cpu_share: Option<f64>,
    pub disk_read_bytes_per_s: Option<u64>,
    pub disk_write_bytes_per_s: Option<u64>,
    /// Requests that it coordinates.
    pub ops_per_s: Option<f64>,
    /// Gets that it coordinates.
    pub gets_per_s: Option<f64>,
    /// Puts and deletes that it coordinates.
    pub puts_per_s: Option<f64>,
    /// Requests that failed, were rejected or have an unknown outcome.
    pub failures_per_s: Option<f64>,
    /// Covers the gets that it coordinates.
    pub read_p99_us: Option<u64>,
    /// Covers the puts that it coordinates.
    pub write_p99_us: Option<u64>,
    /// The share of all quorums that its response completed.
    pub decides_share: Option<f64>,
    /// Hints that it holds for other nodes.
    pub hints: Option<u64>,
    /// Hints that other nodes hold for it.
    pub hinted: Option<u64>,
    /// Keys that have siblings.
    pub conflicts: Option<u64>,
    /// The delay of its sampling timer, which indicates CPU starvation.
    pub late_us: Option<u64>,
    /// The version of the cluster metadata that it has.
    pub state_version: Option<u64>,
    pub uptime_ms: Option<u64>,
    /// Its software version.
    pub program: Option<String>,
    pub baseline_ops_per_s: Option<f64>,
    pub baseline_write_p99_us: Option<u64>,
    /// Covers its responses as a replica.
    pub reply_p99_us: Option<u64>,
    /// `served_per_s` in each axis column of the percentile window; `None` for a gap.
    #[serde(skip)]
    pub series: Vec<Option<f64>>,
}

/// Response rates, completed quorums and pending hints by replica.
#[derive(Debug, Default)]
struct ReplicaLoad {
    answers: BTreeMap<NodeId, f64>,
    decided: BTreeMap<NodeId, u64>,
    hinted: BTreeMap<NodeId, u64>,
    replicas: BTreeMap<NodeId, u64>,
    /// Empty without local quorums.
    sites: BTreeMap<NodeId, String>,
}

impl Nodes {
    pub fn of(scene: &Scene<'_>) -> Self {
        let work = ReplicaLoad::of(scene);
        let mut rows: Vec<(Option<NodeId>, NodeRow)> = scene
            .nodes
            .iter()
            .map(|(address, source)| (source.node, NodeRow::of(scene, &work, *address, source)))
            .collect();
        rows.sort_by(|(_, a), (_, b)| natural(&a.name).cmp(&natural(&b.name)));
        let ids: Vec<Option<NodeId>> = rows.iter().map(|(node, _)| *node).collect();
        let seen = ids.iter().map(|observer| peer_liveness(scene, *observer, &ids)).collect();
        Self { rows: rows.into_iter().map(|(_, row)| row).collect(), skew: work.skew(scene), seen }
    }

    /// The ids and names of all identified nodes, in row order.
    pub fn named(scene: &Scene<'_>) -> Vec<(NodeId, String)> {
        let nodes = scene.nodes.iter();
        let mut named: Vec<(NodeId, String)> =
            nodes.filter_map(|(_, source)| source.node).map(|node| (node, scene.name(node))).collect();
        named.sort_by(|(_, a), (_, b)| natural(a).cmp(&natural(b)));
        named
    }
}

impl ReplicaLoad {
    fn of(scene: &Scene<'_>) -> Self {
        let mut work = Self::default();
        for (responses, seconds) in scene.moment.responses() {
            for (replica, [gets, puts]) in responses.tallies() {
                let answers = per_second(gets.count + puts.count, seconds);
                *work.answers.entry(*replica).or_default() += answers;
                *work.decided.entry(*replica).or_default() += gets.decided + puts.decided;
            }
        }
        for other in scene.states().flat_map(|state| &state.noted) {
            *work.hinted.entry(other.node).or_default() += other.hints;
        }
        for owner in scene.app.state.latest.map.iter().flat_map(|map| map.replicas.iter().flatten()) {
            *work.replicas.entry(*owner).or_default() += 1;
        }
        let sites = scene.sites();
        work.sites = scene.members().filter_map(|node| Some((node, sites.of(node)?.to_string()))).collect();
        work
    }

    /// The highest response rate divided by the mean of its site, since load cannot move between sites. Only live
    /// members count, since others serve nothing.
    fn skew(&self, scene: &Scene<'_>) -> Option<f64> {
        let sites = scene.sites();
        let mut by_site = BTreeMap::<_, Vec<f64>>::new();
        for node in scene.members().filter(|node| scene.is_live(*node)) {
            by_site.entry(sites.of(node)).or_default().push(self.answers.get(&node).copied().unwrap_or(0.0));
        }
        let skews = by_site.into_values().filter_map(|answers| {
            let most = answers.iter().copied().reduce(f64::max)?;
            let all = answers.iter().sum::<f64>();
            #[expect(clippy::cast_precision_loss, reason = "a handful of nodes")]
            let members = answers.len() as f64;
            (all > 0.0).then(|| most * members / all)
        });
        skews.reduce(f64::max)
    }

    /// Its share of its site's responses, times that site's replicas of a partition.
    fn load_share(&self, scene: &Scene<'_>, node: NodeId) -> Option<f64> {
        let map = scene.app.state.latest.map.as_ref()?;
        let site = self.sites.get(&node);
        let is_local = |other: &NodeId| self.sites.get(other) == site;
        let all: f64 = self.answers.iter().filter(|(other, _)| is_local(other)).map(|(_, rate)| rate).sum();
        let replicas =
            self.replicas.iter().filter(|(other, _)| is_local(other)).map(|(_, count)| count).sum();
        let own = self.answers.get(&node).copied().unwrap_or(0.0);
        (all > 0.0).then(|| own / all * share(replicas, map.partitions.count().into()))
    }

    fn decides_share(&self, node: NodeId) -> Option<f64> {
        let all: u64 = self.decided.values().sum();
        (all > 0).then(|| share(self.decided.get(&node).copied().unwrap_or(0), all))
    }
}

impl NodeRow {
    /// The `dynamo-ctl` arguments that show details. A node that has never responded has no name to look up.
    pub fn command(&self) -> String {
        self.id.as_ref().map_or_else(|| "profile show".to_owned(), |_| format!("node show {}", self.name))
    }

    /// [`Self::state`] in words.
    pub fn state_label(&self) -> String {
        let words = self.state.chars().filter_map(|letter| match letter {
            'U' if self.is_draining => Some("draining"),
            'U' if self.is_slow => Some("slow"),
            'S' => Some("stale"),
            'D' if self.is_cut_off => Some("cut off"),
            'D' => Some("down"),
            'C' if self.freshness == Some(Freshness::Live) => Some("catch-up"),
            'J' => Some("joining"),
            'L' => Some("leaving"),
            'X' => Some("removed"),
            'W' => Some("waiting"),
            _ => None,
        });
        match words.collect::<Vec<_>>().join(",") {
            label if !label.is_empty() => label,
            _ => self.freshness.map_or(crate::text::UNKNOWN, |_| "up").to_owned(),
        }
    }

    fn of(scene: &Scene<'_>, work: &ReplicaLoad, address: SocketAddr, source: &NodeState) -> Self {
        let latest = scene.app.state.latest.source(address);
        let sample = source.node.and_then(|node| scene.moment.samples.get(&node)).map(Arc::as_ref);
        let view = source.node.and_then(|node| {
            let nodes = &scene.cluster.as_deref().or(scene.app.state.latest.cluster.as_deref())?.nodes;
            nodes.iter().find(|view| view.node == node)
        });
        let age_ms = source.node.and_then(|node| scene.moment.ages_ms.get(&node)).copied();
        let freshness = Freshness::of_age(age_ms);
        let is_cut_off = source.node.is_some_and(|node| scene.is_cut_off(node));
        let is_down = source.node.is_some_and(|node| scene.is_diagnosed_down(node));
        let is_live = freshness == Freshness::Live;
        let sample = if is_down { None } else { sample };
        let shown = if is_down || is_cut_off { Freshness::Down } else { freshness };
        let mut row = Self {
            name: source.node.map_or_else(|| address.to_string(), |node| scene.name(node)),
            id: source.node.map(|node| node.to_string()),
            address: address.to_string(),
            zone: zone(scene, source, view),
            // Unknown until the first poll succeeds or fails.
            freshness: (age_ms.is_some() || is_known_down(scene, source, latest)).then_some(shown),
            is_cut_off,
            is_slow: source.node.is_some_and(|node| scene.is_diagnosed_slow(node)),
            silent_ms: if is_live { None } else { age_ms },
            trouble: if is_live { None } else { latest.error().map(str::to_owned) },
            ..Self::default()
        };
        row.state = state(&row, view, sample, latest);
        if let Some(node) = source.node {
            row.fill_shares(scene, work, node, view, sample);
            row.fill_series(scene, node);
        }
        if let Some(sample) = sample {
            row.fill_sample(sample, scene.rates.rejected.get(&address).copied().unwrap_or(0));
            let process = scene.rates.process.get(&address).copied().unwrap_or_default();
            row.cpu_share = process.cpu_us.map(|us| share(us, 1_000_000));
            row.disk_read_bytes_per_s = process.disk_read_bytes;
            row.disk_write_bytes_per_s = process.disk_write_bytes;
        }
        if sample.is_some()
            && let Some(service) = scene.service(address)
        {
            let is_recent = service.calm_ms.is_some_and(|calm_ms| calm_ms < CALM_MS);
            row.is_slow |= is_recent && service.stalls > 0 && service.has_clients();
            let rejected = per_second(scene.rates.rejected.get(&address).copied().unwrap_or(0), 1_000);
            let failed =
                per_second(service.present_reads.failed + service.present_writes.failed, PRESENT_SECONDS);
            // They overlap. Only the former has invalid commands, and only the latter has refusals for lack of a quorum.
            row.failures_per_s = Some(rejected.max(failed));
        }
        if sample.is_some() {
            row.uptime_ms = scene.status(address).map(|status| status.uptime_ms);
        }
        row.program = latest.last_status().map(|status| status.whoami.program.clone());
        let baseline = scene.app.baseline.as_ref().and_then(|baseline| baseline.node(&row.name));
        (row.baseline_ops_per_s, row.baseline_write_p99_us) = baseline.unwrap_or_default();
        row
    }

    fn fill_shares(
        &mut self,
        scene: &Scene<'_>,
        work: &ReplicaLoad,
        node: NodeId,
        view: Option<&NodeView>,
        sample: Option<&Sample>,
    ) {
        let map = scene.app.state.latest.map.as_ref();
        let partitions = map.map(|map| u64::from(map.partitions.count()));
        let owned = sample.and_then(|sample| sample.state.as_ref()).map(|state| state.partitions_owned);
        let owned = owned.or(view.map(|view| view.replicas));
        self.owned_share = owned.zip(partitions).map(|(owned, all)| share(u64::from(owned), all));
        self.target_share =
            view.zip(partitions).map(|(view, all)| share(view.ideal_millireplicas, all * 1_000));
        self.load_share = work.load_share(scene, node);
        self.served_per_s = work.answers.get(&node).copied().or(sample.map(|_| 0.0));
        let replies = scene.moment.latencies_of(node, &[OpKind::Reads, OpKind::Writes]);
        self.reply_p99_us = replies.quantile_us(990_000);
        self.decides_share = work.decides_share(node);
        self.hinted =
            (!scene.moment.samples.is_empty()).then(|| work.hinted.get(&node).copied().unwrap_or(0));
    }

    fn fill_sample(&mut self, sample: &Sample, rejected_per_kilosecond: u64) {
        let gets = sample.gets.count();
        let puts = sample.puts.count();
        let failures = gets.saturating_sub(sample.gets.done) + puts.saturating_sub(sample.puts.done);
        self.ops_per_s = Some(per_second(gets.saturating_add(puts), sample.seconds));
        self.gets_per_s = Some(per_second(gets, sample.seconds));
        self.puts_per_s = Some(per_second(puts, sample.seconds));
        self.failures_per_s =
            Some(per_second(failures, sample.seconds) + per_second(rejected_per_kilosecond, 1_000));
        self.read_p99_us = sample.gets.latencies.quantile_us(990_000).map(u64::from);
        self.write_p99_us = sample.puts.latencies.quantile_us(990_000).map(u64::from);
        self.late_us = Some(sample.late_us);
        let Some(state) = &sample.state else { return };
        self.partitions_owned = Some(state.partitions_owned);
        self.partitions_compared = Some(state.partitions_compared);
        self.records = Some(state.store.records);
        self.stored_bytes = Some(state.store.stored_bytes);
        self.disk_used_bytes = Some(state.store.disk_used_bytes);
        self.disk_free_bytes = Some(state.store.disk_free_bytes);
        self.hints = Some(state.store.hints);
        self.conflicts = Some(state.store.conflicts);
        self.resident_bytes = state.resident_bytes;
        self.state_version = Some(state.state_version);
        self.is_draining = state.is_draining;
    }

    fn fill_series(&mut self, scene: &Scene<'_>, node: NodeId) {
        let Some(index) = scene.app.state.history.index_of(node) else { return };
        let rate = |column: &Column<'_>| share(column.slot.served.get(index), 1) / column.seconds.max(1.0);
        // The newest column lacks the coordinators that have yet to report it.
        let complete = scene.columns.iter().take(scene.columns.len().saturating_sub(1));
        self.series =
            complete.skip(scene.axis.window_start()).map(|column| column.as_ref().map(rate)).collect();
    }
}

/// Whether a node without samples is known to be down, rather than not yet polled.
fn is_known_down(scene: &Scene<'_>, source: &NodeState, latest: &Source) -> bool {
    let is_reported_down = source.node.is_some_and(|node| scene.is_reported_down(node));
    is_reported_down || (latest.error().is_some() && scene.app.clock.mode() == Mode::Live)
}

fn zone(scene: &Scene<'_>, source: &NodeState, view: Option<&NodeView>) -> Option<String> {
    let member = || scene.app.state.latest.map.as_ref()?.members.get(&source.node?);
    view.map(|view| view.zone.to_string()).or_else(|| member().map(|member| member.zone.to_string()))
}

fn state(row: &NodeRow, view: Option<&NodeView>, sample: Option<&Sample>, latest: &Source) -> String {
    let first = match row.freshness {
        None => '?',
        Some(Freshness::Live) => 'U',
        Some(Freshness::Stale) => 'S',
        Some(Freshness::Down) => 'D',
    };
    let waits = || latest.last_status().is_some_and(|status| status.whoami.state_version.is_none());
    let second = match (view.map(|view| view.status), sample.and_then(|sample| sample.state.as_ref())) {
        (Some(Status::Joining), _) => 'J',
        (Some(Status::Leaving), _) => 'L',
        (Some(Status::Lost | Status::Left), _) => 'X',
        (Some(Status::Waiting), _) => 'W',
        (_, Some(state)) if state.partitions_compared < state.partitions_owned => 'C',
        (_, Some(_)) => 'N',
        (_, None) if waits() => 'W',
        (_, None) => '?',
    };
    [first, second].iter().collect()
}

/// The liveness of each of `ids` according to `observer`; all `None` unless the observer is live. Peers that
/// its sample omits are up.
fn peer_liveness(
    scene: &Scene<'_>,
    observer: Option<NodeId>,
    ids: &[Option<NodeId>],
) -> Vec<Option<Liveness>> {
    let state = observer.filter(|node| scene.is_live(*node)).and_then(|node| scene.moment.state_of(node));
    let see = |id: &Option<NodeId>| {
        let state = state?;
        let id = (*id)?;
        if Some(id) == observer {
            return None;
        }
        let noted = state.noted.iter().find(|other| other.node == id);
        Some(noted.map_or(Liveness::Up, |other| other.liveness))
    };
    ids.iter().map(see).collect()
}
