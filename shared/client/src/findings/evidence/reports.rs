//! The latest answers to the queries that checks use.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use shared::wire::clients::ClientsReport;
use shared::wire::control::{Query, Report};
use shared::wire::node::{NodeReport, PeerLink};
use shared::wire::replication::ReplicationReport;
use shared::wire::usage::UsageReport;

use super::source::CLOCK_TOLERANCE_MS;
use crate::findings::details::{Details, Link};
use crate::findings::{Criteria, Facts, NodeFacts};

/// What to ask each member, at least once a minute. One member is enough for [`Query::BucketUsage`].
pub const QUERIES: &[Query] =
    &[Query::Node, Query::Clients, Query::BucketUsage, Query::Tuning, Query::Replication];

const VALID_MS: u64 = 60_000;

/// Reports with their arrival times.
#[derive(Debug, Clone, Default)]
pub(super) struct Latest {
    nodes: BTreeMap<SocketAddr, (u64, NodeReport)>,
    clients: BTreeMap<SocketAddr, (u64, ClientsReport)>,
    replication: BTreeMap<SocketAddr, (u64, ReplicationReport)>,
    usage: Option<(u64, UsageReport)>,
    cluster_objective_ms: Option<u64>,
}

impl Latest {
    pub(super) fn insert(&mut self, at_ms: u64, from: SocketAddr, report: &Report) {
        match report {
            Report::Node(node) => drop(self.nodes.insert(from, (at_ms, on_own_clock(at_ms, node)))),
            Report::Clients(clients) => drop(self.clients.insert(from, (at_ms, clients.clone()))),
            Report::BucketUsage(usage) => self.usage = Some((at_ms, usage.clone())),
            Report::Replication(report) => drop(self.replication.insert(from, (at_ms, report.clone()))),
            Report::Tuning(tuning) => {
                self.cluster_objective_ms = Some(tuning.background.latency_objective_ms.into());
            }
            _ => {}
        }
    }

    /// The report of a member with the newest metadata.
    pub(super) fn replication(&self, facts: &Facts) -> Option<&ReplicationReport> {
        let reports = facts.told().filter_map(|(node, status)| {
            let entry = self.replication.get(&node.background.address?)?;
            Some(((status.state_version, entry.0), valid(facts, Some(entry))?))
        });
        reports.max_by_key(|(age, _)| *age).map(|(_, report)| report)
    }

    pub(super) fn links(&self, facts: &Facts, node: &NodeFacts) -> &[PeerLink] {
        let entry = node.background.address.and_then(|address| self.nodes.get(&address));
        valid(facts, entry).filter(|_| node.told.is_ok()).map_or(&[], |report| &report.peers)
    }

    pub(super) fn details<'a>(&'a self, facts: &'a Facts, criteria: &'a Criteria) -> Details<'a> {
        let mut details =
            Details { cluster_objective_ms: self.cluster_objective_ms, ..Details::new(criteria) };
        details.replication = self.replication(facts);
        let members: BTreeMap<_, _> = facts.nodes.iter().map(|node| (node.node, node)).collect();
        for (node, _) in facts.told() {
            let Some(address) = &node.background.address else { continue };
            details.clients.extend(valid(facts, self.clients.get(address)).map(|report| (node, report)));
            let Some(report) = valid(facts, self.nodes.get(address)) else { continue };
            details.nodes.push((node, report));
            let links = report
                .peers
                .iter()
                .filter_map(|state| Some(Link { from: node, to: members.get(&state.node)?, state }));
            details.links.extend(links);
        }
        if let Some(usage) = valid(facts, self.usage.as_ref()) {
            details.buckets = &usage.buckets;
        }
        details
    }
}

fn valid<'a, T>(facts: &Facts, entry: Option<&'a (u64, T)>) -> Option<&'a T> {
    entry.filter(|(at_ms, _)| facts.now_ms.saturating_sub(*at_ms) < VALID_MS).map(|(_, report)| report)
}

fn on_own_clock(at_ms: u64, report: &NodeReport) -> NodeReport {
    let mut report = report.clone();
    let behind_ms = at_ms.cast_signed().saturating_sub(report.wall_ms.cast_signed());
    if behind_ms.unsigned_abs() > CLOCK_TOLERANCE_MS {
        let outages = report.peers.iter_mut().flat_map(|peer| &mut peer.outages);
        let times = outages.flat_map(|outage| outage.until_ms.iter_mut().chain([&mut outage.from_ms]));
        let times = times.chain(report.integrity.loss.iter_mut().flat_map(|loss| &mut loss.at_ms));
        for time in times.chain(report.backups.iter_mut().map(|backup| &mut backup.at_ms)) {
            *time = time.saturating_add_signed(behind_ms);
        }
    }
    report
}
