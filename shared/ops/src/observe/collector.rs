//! Stores the latest reports of a cluster.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::LazyLock;

use dynamo_types::id::NodeId;
use dynamo_types::map::ClusterMap;
use dynamo_types::wire::cluster::{ClusterView, RingView, Status};
use dynamo_types::wire::control::{Query, Report};
use dynamo_types::wire::observed::vitals::CertificateSummary;
use dynamo_types::wire::service::WINDOW_SECONDS;
use dynamo_types::wire::usage::UsageReport;

use super::source::{Dated, Source};
use crate::findings::snapshot::Offset;

/// What the rules need from each member, besides its status, repair status and telemetry.
pub(super) const MEMBER_DETAILS: &[Query] = &[Query::Clients, Query::Replication, Query::Evidence(())];

/// The outcomes of the requests that the verdict covers.
pub(super) const SERVICE: Query = Query::Service { seconds: WINDOW_SECONDS };

/// What they need from any one member that answers those.
pub(super) const CLUSTER_DETAILS: &[Query] = &[Query::BucketUsage, Query::Settings];

/// A node without a new sample for this long is no longer up.
const SAMPLE_TIMEOUT_MS: u64 = 10_000;

/// The latest reports of a cluster. Of the metadata, it keeps the highest version.
#[derive(Debug, Clone, Default)]
pub struct Collector {
    pub map: Option<Box<ClusterMap>>,
    pub cluster: Option<Box<ClusterView>>,
    pub ring: Option<Box<RingView>>,
    pub(super) sources: BTreeMap<SocketAddr, Source>,
    pub(super) usage: Dated<UsageReport>,
    pub(super) objective_ms: Option<u64>,
    seeds: Vec<SocketAddr>,
}

impl Collector {
    /// `seeds` are polled until the members are known.
    pub fn new(seeds: &[SocketAddr]) -> Self {
        Self { seeds: seeds.to_vec(), ..Self::default() }
    }

    /// Records a report that arrived at `at_ms`. Returns false, and ignores it, if it is outdated metadata.
    pub fn record(&mut self, at_ms: u64, from: SocketAddr, report: &Report) -> bool {
        match report {
            Report::Map(new) => return update(&mut self.map, new, |map| (map.cluster, map.version)),
            Report::Cluster(new) => {
                return update(&mut self.cluster, new, |view| (view.cluster, view.version));
            }
            Report::Ring(new) => return update(&mut self.ring, new, |ring| ((), ring.ring_version)),
            Report::BucketUsage(usage) => self.usage = Some((at_ms, usage.clone())),
            Report::Settings(config) => {
                self.objective_ms = config.background.map(|settings| settings.latency_objective_ms.into());
            }
            report => self.sources.entry(from).or_default().record(at_ms, report),
        }
        true
    }

    /// Like [`Self::record`], for a request that was sent at `sent_ms`. The round trip bounds the node's clock offset.
    pub(crate) fn record_timed(&mut self, sent_ms: u64, at_ms: u64, from: SocketAddr, report: &Report) {
        self.record(at_ms, from, report);
        if let Report::Status(status) = report
            && let Some(vitals) = &status.vitals
        {
            self.sources.entry(from).or_default().clock_offset =
                Offset::measured(sent_ms, vitals.wall_ms, at_ms);
        }
    }

    pub fn record_failure(&mut self, at_ms: u64, from: SocketAddr, why: &str) {
        self.sources.entry(from).or_default().fail(at_ms, why);
    }

    /// For a node that does not report its certificate. An empty summary means that it was rejected as expired or
    /// not yet valid.
    pub(crate) fn record_certificate(&mut self, from: SocketAddr, certificate: CertificateSummary) {
        self.sources.entry(from).or_default().certificate = Some(certificate);
    }

    /// What is known from an address, which may be nothing.
    pub fn source(&self, address: SocketAddr) -> &Source {
        static EMPTY: LazyLock<Source> = LazyLock::new(Source::default);
        self.sources.get(&address).unwrap_or(&EMPTY)
    }

    /// The members and the nodes that wait to join; until they are known, the seeds.
    pub fn addresses(&self) -> BTreeMap<SocketAddr, Option<NodeId>> {
        let Some(map) = &self.map else { return self.seeds.iter().map(|seed| (*seed, None)).collect() };
        let nodes = self.cluster.iter().flat_map(|view| &view.nodes);
        let pending = nodes.filter(|node| matches!(node.status, Status::Waiting | Status::Joining));
        let members = map.members.iter().map(|(node, member)| (member.address, Some(*node)));
        // The first node with an address keeps it.
        members.chain(pending.map(|node| (node.address, Some(node.node)))).rev().collect()
    }

    /// What is known from each of the [`Self::addresses`].
    pub fn polled(&self) -> impl Iterator<Item = (SocketAddr, &Source)> {
        self.addresses().into_keys().map(|address| (address, self.source(address)))
    }

    /// The highest metadata version in any status.
    pub fn newest_version(&self) -> Option<u64> {
        self.polled().filter_map(|(_, source)| source.state_version()).max()
    }

    /// The responsive nodes, newest metadata version first.
    pub fn up(&self, now_ms: u64) -> Vec<SocketAddr> {
        let is_recent = |at_ms| now_ms.saturating_sub(at_ms) < SAMPLE_TIMEOUT_MS;
        let up = self
            .polled()
            .filter(|(_, source)| source.silence.is_none() && source.sampled_ms.is_some_and(is_recent));
        let mut up: Vec<_> = up.map(|(address, _)| address).collect();
        up.sort_by_key(|address| Reverse(self.source(*address).state_version()));
        up
    }
}

/// Replaces `known` unless it is a later version from the same cluster.
fn update<T: Clone, C: Eq>(known: &mut Option<T>, new: &T, version: fn(&T) -> (C, u64)) -> bool {
    let (cluster, number) = version(new);
    let is_current = known.as_ref().map(version).is_none_or(|known| known.0 != cluster || known.1 <= number);
    if is_current {
        *known = Some(new.clone());
    }
    is_current
}
