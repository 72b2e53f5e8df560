//! Summaries of the nodes' reports on clients, buckets, resources and background work, with a bounded history.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::SocketAddr;

use dynamo_ops::clients::{merge_clients, merge_errors};
use dynamo_ops::findings::background::Activity;
use dynamo_ops::observe::{Collector, Source};
use dynamo_types::wire::conditional::ConditionalStats;
use dynamo_types::wire::conflict::Conflict;
use dynamo_types::wire::control::Report;
use dynamo_types::wire::node::{PeerLink, ProcessUsage};
use dynamo_types::wire::observed::background::Limit;
use dynamo_types::wire::observed::clients::{ClientErrors, ClientStats, PortStats};
use dynamo_types::wire::replication::ReplicationReport;
use dynamo_types::wire::service::ServiceReport;
use dynamo_types::wire::usage::UsageReport;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::input::poller::{Response, Scan, Versions};
use crate::state::conflicts;
use crate::state::failures::Failures;
use crate::state::node::NodeState;
use crate::state::readings::Readings;
use crate::state::slow_log::SlowLog;
use crate::state::timeline::Timeline;

/// A summary keeps this many top clients by each of requests, errors and connections.
const CLIENTS_KEPT: usize = 64;

/// The reports of one round arrive within this time.
pub(super) const ROUND_MS: u64 = 900;

/// The clients of the whole cluster.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ClientSummary {
    /// How many nodes reported.
    pub nodes: usize,
    /// The top clients, busiest first.
    pub clients: Vec<ClientStats>,
    /// The recent work of all clients, including the omitted ones.
    pub work_us: u64,
    /// How many others there are.
    pub omitted: usize,
    /// The most frequent recent errors.
    pub errors: Vec<ClientErrors>,
}

/// The figures that every frame needs. Requests are per 1,000 seconds.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Rates {
    /// Requests rejected before they reached a coordinator, which telemetry samples do not count.
    pub rejected: BTreeMap<SocketAddr, u64>,
    /// Conditional requests.
    pub conditional_requests: u64,
    /// Their counts in the recent window.
    pub conditional: ConditionalStats,
    /// Each node's last outcomes of its clients' requests, even if it has fallen silent since.
    pub service: BTreeMap<SocketAddr, ServiceReport>,
    /// CPU and disk I/O per second.
    pub process: BTreeMap<SocketAddr, ProcessUsage>,
}

/// The part of a node's reports that its detail shows.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NodeResources {
    pub uptime_ms: u64,
    pub memory_limit_bytes: Option<u64>,
    pub descriptors_open: Option<u64>,
    pub descriptors_limit: Option<u64>,
    pub compaction_backlog: u64,
    pub peers: Vec<PeerLink>,
    pub ports: Vec<PortStats>,
}

pub type Resources = BTreeMap<SocketAddr, NodeResources>;

/// A digest of the latest reports of all reachable nodes.
pub trait Summary: Default + Serialize + DeserializeOwned {
    type Input;

    fn of(latest: &Self::Input) -> Self;
}

/// A summary of each polling round. It is archived when the next round begins, so that reports are merged once
/// per round, not per node.
#[derive(Debug, Clone, Default)]
pub struct Rounds<T> {
    began_ms: u64,
    past: Timeline<T>,
}

impl<T: Summary> Rounds<T> {
    /// The summary at some time, and when its round began.
    pub fn at(&self, at_ms: u64, latest: &T::Input) -> (u64, T) {
        if at_ms >= self.began_ms {
            (self.began_ms, T::of(latest))
        } else {
            self.past.dated(at_ms).unwrap_or_default()
        }
    }

    pub(super) fn before_change(&mut self, at_ms: u64, latest: &T::Input) {
        if at_ms >= self.began_ms.saturating_add(ROUND_MS) {
            self.past.record(self.began_ms, &T::of(latest));
            self.began_ms = at_ms;
        }
    }
}

/// The history of everything but samples and metadata.
#[derive(Debug, Clone, Default)]
pub struct Reports {
    pub usage: Timeline<UsageReport>,
    /// The replication factor and its changes.
    pub replication: Timeline<ReplicationReport>,
    /// Scans for the largest keys, each with the time at which it ended.
    pub scans: Timeline<(u64, Scan)>,
    /// The versions that were read last, and when.
    pub versions: Option<(u64, Versions)>,
    pub conflicts: Rounds<Vec<Conflict>>,
    pub slow_log: SlowLog,
    pub failures: Failures,
    pub readings: Readings,
    /// Rebuilds, hinted handoff, transfers and repairs.
    pub background: Timeline<Vec<Activity>>,
    pub clients: Rounds<ClientSummary>,
    pub rates: Rounds<Rates>,
    pub resources: Rounds<Resources>,
}

impl Reports {
    /// Archives the summaries that a response is about to change.
    pub fn archive_before(&mut self, response: &Response, latest: &Collector) {
        let has = |is_match: fn(&Report) -> bool| response.reports().iter().any(is_match);
        let changes_all =
            has(|report| matches!(report, Report::Clients(_) | Report::Conditional(_) | Report::Node(_)))
                || (response.answer.is_err() && latest.source(response.from).measured().is_some());
        if changes_all {
            self.clients.before_change(response.at_ms, latest);
        }
        if changes_all || has(|report| matches!(report, Report::Status(status) if status.is_measured())) {
            self.rates.before_change(response.at_ms, latest);
            self.resources.before_change(response.at_ms, latest);
        }
    }

    /// Ingests a response that `latest` has recorded.
    pub fn ingest(&mut self, Response { at_ms, from, answer, scan, versions }: Response, latest: &Collector) {
        let source = latest.source(from);
        let mut changes_background = answer.is_err();
        for report in answer.unwrap_or_default() {
            match report {
                Report::Status(_) | Report::Whoami(_) | Report::Background(_) => changes_background = true,
                Report::BucketUsage(report) => self.usage.record(at_ms, &report),
                Report::Replication(report) if source.state_version() >= latest.newest_version() => {
                    self.replication.record(at_ms, &report);
                }
                Report::Service(report) => self.failures.ingest(at_ms, &report),
                Report::Evidence(evidence) => self.readings.ingest(at_ms, from, *evidence),
                Report::SlowLog(page) => self.slow_log.ingest(page, source.correction_ms),
                _ => {}
            }
        }
        if changes_background {
            // Idle nodes are left out, so that a large quiet cluster costs little here.
            let all = latest.polled().filter_map(|(_, source)| source.background.as_ref());
            let busy = all.filter(|status| !status.jobs.is_empty() || status.limit != Limit::Hardware);
            self.background.record(at_ms, &Activity::summarise(&busy.cloned().collect::<Vec<_>>()));
        }
        if let Some(versions) = versions {
            self.versions = Some((at_ms, versions));
        }
        if let Some(scan) = scan {
            self.scans.record(at_ms, &(at_ms, scan));
        }
    }
}

impl Summary for ClientSummary {
    type Input = Collector;

    fn of(latest: &Collector) -> Self {
        let reports = || latest.polled().filter_map(|(_, source)| source.clients());
        let mut clients = merge_clients(reports());
        let work_us = clients.iter().map(|client| client.recent.work_us).fold(0, u64::saturating_add);
        let mut rest = clients.split_off(CLIENTS_KEPT.min(clients.len()));
        let measures: [fn(&ClientStats) -> u64; 3] =
            [|client| client.recent.work_us, |client| client.recent.errors, |client| client.connections];
        for measure in measures {
            rest.sort_by_key(|client| Reverse(measure(client)));
            let count = rest.partition_point(|client| measure(client) > 0);
            clients.extend(rest.drain(..count.min(CLIENTS_KEPT)));
        }
        let errors = merge_errors(reports()).into_iter().filter(|errors| errors.recent > 0);
        let errors = errors.take(CLIENTS_KEPT).collect();
        Self { nodes: reports().count(), clients, work_us, omitted: rest.len(), errors }
    }
}

impl Summary for Rates {
    type Input = Collector;

    fn of(latest: &Collector) -> Self {
        let mut rates = Self::default();
        for (address, source) in latest.polled() {
            let clients = source.clients().into_iter().flat_map(|report| &report.clients);
            let rejected = clients.map(|client| client.per_kilosecond.rejected).fold(0, u64::saturating_add);
            rates.rejected.insert(address, rejected);
            rates.service.extend(source.last_service().map(|report| (address, report)));
            rates.process.extend(source.measured().map(|report| (address, report.process)));
            let Some(conditional) = source.conditional() else { continue };
            rates.conditional.absorb(&conditional.recent);
            rates.conditional_requests +=
                conditional.recent.requests().saturating_mul(1_000_000) / conditional.window_ms.max(1_000);
        }
        rates
    }
}

impl Summary for Resources {
    type Input = Collector;

    fn of(latest: &Collector) -> Self {
        let resources = |source: &Source| {
            source.measured().map(|report| NodeResources {
                uptime_ms: report.uptime_ms,
                memory_limit_bytes: report.memory_limit_bytes,
                descriptors_open: report.descriptors_open,
                descriptors_limit: report.descriptors_limit,
                compaction_backlog: report.compaction_backlog,
                peers: report.peers.clone(),
                ports: source.clients().map_or_default(|clients| clients.ports.clone()),
            })
        };
        latest.polled().filter_map(|(address, source)| Some((address, resources(source)?))).collect()
    }
}

impl Summary for Vec<Conflict> {
    type Input = BTreeMap<SocketAddr, NodeState>;

    fn of(nodes: &Self::Input) -> Self {
        conflicts::merge(nodes.values().map(|node| &node.siblings))
    }
}
