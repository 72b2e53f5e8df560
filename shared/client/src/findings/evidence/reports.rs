//! The latest answers to the queries that checks use.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use shared::wire::clients::ClientsReport;
use shared::wire::control::{Query, Report};
use shared::wire::node::NodeReport;
use shared::wire::usage::UsageReport;

use super::source::CLOCK_RIGHT_MS;
use crate::findings::details::{Details, Link};
use crate::findings::{Criteria, Facts};

/// What to ask each member, at least once a minute. One member is enough for [`Query::BucketUsage`].
pub const QUERIES: &[Query] = &[Query::Node, Query::Clients, Query::BucketUsage, Query::Tuning];

const VALID_MS: u64 = 60_000;

/// Reports with their arrival times.
#[derive(Debug, Clone, Default)]
pub(super) struct Latest {
    nodes: BTreeMap<SocketAddr, (u64, NodeReport)>,
    clients: BTreeMap<SocketAddr, (u64, ClientsReport)>,
    usage: Option<(u64, UsageReport)>,
    cluster_objective_ms: Option<u64>,
}

impl Latest {
    pub(super) fn insert(&mut self, at_ms: u64, from: SocketAddr, report: &Report) {
        match report {
            Report::Node(node) => drop(self.nodes.insert(from, (at_ms, on_own_clock(at_ms, node)))),
            Report::Clients(clients) => drop(self.clients.insert(from, (at_ms, clients.clone()))),
            Report::BucketUsage(usage) => self.usage = Some((at_ms, usage.clone())),
            Report::Tuning(tuning) => {
                self.cluster_objective_ms = Some(tuning.background.latency_objective_ms.into());
            }
            _ => {}
        }
    }

    pub(super) fn details<'a>(&'a self, facts: &'a Facts, criteria: &'a Criteria) -> Details<'a> {
        let mut details =
            Details { cluster_objective_ms: self.cluster_objective_ms, ..Details::new(criteria) };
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
    if behind_ms.unsigned_abs() > CLOCK_RIGHT_MS {
        let outages = report.peers.iter_mut().flat_map(|peer| &mut peer.outages);
        let times = outages.flat_map(|outage| outage.until_ms.iter_mut().chain([&mut outage.from_ms]));
        for time in times.chain(report.backups.iter_mut().map(|backup| &mut backup.at_ms)) {
            *time = time.saturating_add_signed(behind_ms);
        }
    }
    report
}
