//! The nodes' reports on clients, buckets, resources and conditional writes, with a bounded history.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::SocketAddr;

use dynamo_client::clients::{merge_clients, merge_errors};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use shared::wire::clients::{ClientErrors, ClientStats, ClientsReport, PortStats};
use shared::wire::conditional::{ConditionalReport, ConditionalStats};
use shared::wire::control::Report;
use shared::wire::node::NodeReport;
use shared::wire::replication::ReplicationReport;
use shared::wire::usage::UsageReport;

use crate::input::poller::Scan;
use crate::state::node::NodeState;
use crate::state::slow_log::SlowLog;
use crate::state::timeline::Timeline;

/// A summary keeps this many top clients by each of requests, errors and connections.
const CLIENTS_KEPT: usize = 64;

/// The reports of one round arrive within this time.
const ROUND_MS: u64 = 900;

/// The clients of the whole cluster.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ClientSummary {
    /// How many nodes reported.
    pub nodes: usize,
    /// The top clients, busiest first.
    pub clients: Vec<ClientStats>,
    /// How many others there are.
    pub omitted: usize,
    /// The most frequent recent errors.
    pub errors: Vec<ClientErrors>,
}

/// The figures that every frame needs, per 1,000 seconds.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Rates {
    /// Requests rejected before they reached a coordinator, which telemetry samples do not count.
    pub rejected: BTreeMap<SocketAddr, u64>,
    /// Conditional requests.
    pub conditional_requests: u64,
    /// Their counts in the recent window.
    pub conditional: ConditionalStats,
}

/// Each node's resources and ports.
pub type Resources = BTreeMap<SocketAddr, (NodeReport, Vec<PortStats>)>;

#[derive(Debug, Clone, Default)]
struct Latest {
    clients: Option<ClientsReport>,
    node: Option<Box<NodeReport>>,
    conditional: ConditionalReport,
}

/// The latest reports, and summaries of earlier rounds.
#[derive(Debug, Clone, Default)]
pub struct Reports {
    pub usage: Timeline<UsageReport>,
    /// The replication factor and its changes.
    pub replication: Timeline<ReplicationReport>,
    /// Scans for the largest keys, each with the time at which it ended.
    pub scans: Timeline<(u64, Scan)>,
    pub slow_log: SlowLog,
    latest: BTreeMap<SocketAddr, Latest>,
    /// The start of the current round, which is not in the timelines yet.
    round_ms: u64,
    clients: Timeline<ClientSummary>,
    rates: Timeline<Rates>,
    resources: Timeline<Resources>,
}

impl Reports {
    /// Ingests the reports of one response, and drops those of unreachable or removed nodes.
    pub fn ingest(
        &mut self,
        at_ms: u64,
        from: SocketAddr,
        reports: Vec<Report>,
        sources: &BTreeMap<SocketAddr, NodeState>,
    ) {
        let version = |source: &NodeState| source.status.as_ref()?.whoami.state_version;
        let is_current =
            || sources.get(&from).and_then(version) >= sources.values().filter_map(version).max();
        for report in reports {
            match report {
                Report::Clients(report) => self.change(at_ms).entry(from).or_default().clients = Some(report),
                Report::Node(report) => self.change(at_ms).entry(from).or_default().node = Some(report),
                Report::Conditional(report) => {
                    self.change(at_ms).entry(from).or_default().conditional = report;
                }
                Report::BucketUsage(report) => self.usage.record(at_ms, &report),
                Report::Replication(report) if is_current() => self.replication.record(at_ms, &report),
                Report::SlowLog(page) => {
                    self.slow_log.ingest(page, sources.get(&from).map_or(0, |source| source.behind_ms));
                }
                _ => {}
            }
        }
        let responds =
            |address: &SocketAddr| sources.get(address).is_some_and(|source| source.trouble.is_none());
        if !self.latest.keys().all(responds) {
            self.change(at_ms).retain(|address, _| responds(address));
        }
    }

    /// The clients at some time, and when they were reported.
    pub fn clients(&self, at_ms: u64) -> (u64, ClientSummary) {
        self.at(at_ms, &self.clients, Self::latest_clients)
    }

    /// The rates at some time.
    pub fn rates(&self, at_ms: u64) -> Rates {
        self.at(at_ms, &self.rates, Self::latest_rates).1
    }

    /// The resources at some time, and when they were reported.
    pub fn resources(&self, at_ms: u64) -> (u64, Resources) {
        self.at(at_ms, &self.resources, Self::latest_resources)
    }

    fn at<T>(&self, at_ms: u64, past: &Timeline<T>, latest: fn(&Self) -> T) -> (u64, T)
    where
        T: Default + Serialize + DeserializeOwned,
    {
        if at_ms >= self.round_ms {
            (self.round_ms, latest(self))
        } else {
            past.dated(at_ms).unwrap_or_default()
        }
    }

    /// Archives the previous round when a new one begins, so reports are merged once per round, not per node.
    fn change(&mut self, at_ms: u64) -> &mut BTreeMap<SocketAddr, Latest> {
        if at_ms >= self.round_ms.saturating_add(ROUND_MS) {
            self.clients.record(self.round_ms, &self.latest_clients());
            self.rates.record(self.round_ms, &self.latest_rates());
            self.resources.record(self.round_ms, &self.latest_resources());
            self.round_ms = at_ms;
        }
        &mut self.latest
    }

    fn latest_clients(&self) -> ClientSummary {
        let reports = || self.latest.values().filter_map(|latest| latest.clients.as_ref());
        let mut clients = merge_clients(reports());
        let mut rest = clients.split_off(CLIENTS_KEPT.min(clients.len()));
        let measures: [fn(&ClientStats) -> u64; 2] =
            [|client| client.recent.errors, |client| client.connections];
        for measure in measures {
            rest.sort_by_key(|client| Reverse(measure(client)));
            let count = rest.partition_point(|client| measure(client) > 0);
            clients.extend(rest.drain(..count.min(CLIENTS_KEPT)));
        }
        let errors = merge_errors(reports()).into_iter().filter(|errors| errors.recent > 0);
        let errors = errors.take(CLIENTS_KEPT).collect();
        ClientSummary { nodes: reports().count(), clients, omitted: rest.len(), errors }
    }

    fn latest_rates(&self) -> Rates {
        let mut rates = Rates::default();
        for (address, Latest { clients, conditional, .. }) in &self.latest {
            let clients = clients.iter().flat_map(|report| &report.clients);
            let rejected = clients.map(|client| client.per_kilosecond.rejected).fold(0, u64::saturating_add);
            rates.rejected.insert(*address, rejected);
            rates.conditional.absorb(&conditional.recent);
            rates.conditional_requests +=
                conditional.recent.requests().saturating_mul(1_000_000) / conditional.window_ms.max(1_000);
        }
        rates
    }

    fn latest_resources(&self) -> Resources {
        let resources = |(address, latest): (&SocketAddr, &Latest)| {
            let ports = latest.clients.as_ref().map(|report| report.ports.clone());
            Some((*address, (latest.node.as_deref()?.clone(), ports.unwrap_or_default())))
        };
        self.latest.iter().filter_map(resources).collect()
    }
}
