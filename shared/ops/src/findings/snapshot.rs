//! What is known about a cluster at one moment: the only input of the rules.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use dynamo_types::id::{BucketId, Name, NodeId};
use dynamo_types::map::Bucket;
use dynamo_types::quorum::Quorum;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::Protocol;
use dynamo_types::wire::cluster::{PartitionView, Program, Revoked, Status};
use dynamo_types::wire::node::{NodeReport, PeerLink};
use dynamo_types::wire::observed::clients::ClientsReport;
use dynamo_types::wire::observed::evidence::Evidence;
use dynamo_types::wire::observed::vitals::{Absentee, Episode, EpisodeKind};
use dynamo_types::wire::operation::{Operation, Transfer};
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::repair::RepairStatus;
use dynamo_types::wire::replication::ReplicationReport;
use dynamo_types::wire::risk::AcceptedRisk;
use dynamo_types::wire::service::ServiceReport;
use dynamo_types::wire::status::Liveness;
use dynamo_types::wire::usage::BucketUsage;

use super::facts::{AuthorityFacts, Background, CertificateFacts, Recent};
pub(crate) use super::rules::clock_skew::Offset;
use super::{Criteria, Viewpoint, remedy};
use crate::explain::Witness;
use crate::health::sites::Sites;
use crate::health::{Demand, PartitionHealth, Presence, Quorums, is_cut_off};
use crate::peer_cache::LastSeen;
use crate::zones::{Observation, Topology};

/// The window for rates and latencies, in seconds.
pub const PRESENT_SECONDS: u32 = 5;

/// The state of a cluster. Times are on the observer's clock unless noted.
#[derive(Debug, Clone)]
pub struct ClusterSnapshot {
    /// The observer's time, in Unix milliseconds.
    pub now_ms: u64,
    /// The thresholds for findings.
    pub criteria: Criteria,
    /// The default sibling limit per key. Buckets can override it.
    pub siblings_max: u32,
    /// N, R and W.
    pub quorum: Quorum,
    /// Whether quorums are strict by default. Buckets can override it.
    pub strict: bool,
    /// The newest metadata version on any node.
    pub state_version: u64,
    /// The placement of each partition, indexed by partition id.
    pub ring: Vec<PartitionView>,
    /// Every bucket.
    pub buckets: Vec<Bucket>,
    /// Every member, sorted by name.
    pub nodes: Vec<Member>,
    /// Nodes waiting to join: their names, or their ids if the name is ambiguous.
    pub waiting: Vec<Name>,
    /// The outcomes of the requests that clients have sent to those nodes.
    pub waiting_service: Vec<(Name, ServiceReport)>,
    /// Names of former members.
    pub former: Vec<Name>,
    /// The ring change in progress.
    pub operation: Option<Operation>,
    /// When the last known ring change ended, in Unix milliseconds.
    pub operation_ended_ms: Option<u64>,
    /// The nodes that a stalled operation waits for.
    pub stalled_on: Vec<NodeId>,
    /// What the cluster advises if the members that are down are lost for good.
    pub recovery: Option<String>,
    /// What forced commits have put at risk, until that is acknowledged.
    pub accepted_risks: Vec<AcceptedRisk>,
    /// Whether transfers are paused.
    pub is_paused: bool,
    /// The certificates whose expiry is known.
    pub certificates: Vec<CertificateFacts>,
    /// The CAs that the observer trusts.
    pub authorities: Vec<AuthorityFacts>,
    /// The protocol version that every member must support.
    pub protocol: Protocol,
    /// The ids of `buckets`, in the same order.
    pub bucket_ids: Vec<BucketId>,
    /// Staged ring changes.
    pub staged: Vec<Change>,
    /// The observer's local state.
    pub viewpoint: Viewpoint,
    /// The size and quota of each bucket, if reported.
    pub usage: Vec<BucketUsage>,
    /// The cluster's `--latency-objective`, if reported.
    pub cluster_objective_ms: Option<u64>,
    /// The replication factor and its changes, from a member with the newest metadata.
    pub replication: Option<ReplicationReport>,
}

/// The known state of one member.
#[derive(Debug, Clone)]
pub struct Member {
    /// The node id.
    pub node: NodeId,
    /// The node name.
    pub name: Name,
    /// The node's zone, if known.
    pub zone: Option<Name>,
    /// The membership status in the cluster metadata.
    pub status: Status,
    /// The number of partition replicas that the node holds.
    pub replicas: u32,
    /// The number of replicas that its weight implies, in thousandths.
    pub ideal_millireplicas: u64,
    /// The node's own report, or the reason why there is none.
    pub observed: Result<Box<Observed>, String>,
    /// Information that is available even if the node does not respond.
    pub background: Background,
}

impl Member {
    /// Whether it votes on changes of the cluster metadata.
    pub(super) fn is_voter(&self) -> bool {
        matches!(self.status, Status::Active | Status::Leaving)
    }

    /// The node's report, if it has measurements.
    pub fn measured(&self) -> Option<&NodeReport> {
        Some(&self.observed.as_ref().ok()?.report).filter(|report| report.is_measured())
    }
}

/// What a responding member reports. Dereferences to its [`NodeReport`].
#[derive(Debug, Clone, Default)]
pub struct Observed {
    /// The node's status, with the liveness of its peers reconciled with newer responses.
    pub report: NodeReport,
    /// The release that the node runs, if reported.
    pub program: Option<Program>,
    /// The node's metadata version, or the newest if it has had no time to learn that. `None` if it is
    /// uninitialised, with an empty store.
    pub state_version: Option<u64>,
    /// The repair status, if it was queried.
    pub repair: Option<RepairStatus>,
    /// Incoming and outgoing partition transfers.
    pub transfers: Vec<Transfer>,
    /// Recent telemetry.
    pub recent: Recent,
    /// The node's clients, with times on the node's clock.
    pub clients: Option<ClientsReport>,
    /// The outcomes of its clients' requests in the last minute.
    pub(crate) service: Option<ServiceReport>,
    /// A sample of its requests, and the history of its resources.
    pub evidence: Option<Arc<Evidence>>,
    /// Known if the round trip of the status was timed.
    pub(crate) clock_offset: Option<Offset>,
}

impl Deref for Observed {
    type Target = NodeReport;

    fn deref(&self) -> &NodeReport {
        &self.report
    }
}

impl DerefMut for Observed {
    fn deref_mut(&mut self) -> &mut NodeReport {
        &mut self.report
    }
}

impl Observed {
    pub(crate) fn episodes(&self) -> impl DoubleEndedIterator<Item = &Episode> {
        self.vitals.iter().flat_map(|vitals| &vitals.episodes)
    }

    /// The start of the ongoing episode of this kind, if any.
    pub(super) fn began_ms(&self, kind: EpisodeKind) -> Option<u64> {
        self.episodes()
            .find(|episode| episode.kind == kind && episode.until_ms.is_none())
            .map(|episode| episode.from_ms)
    }

    /// Whether an episode of this kind ended recently enough to still affect the measurements.
    pub(super) fn ended_recently(&self, kind: EpisodeKind, now_ms: u64) -> bool {
        let shown_ms = (u64::from(PRESENT_SECONDS) + 3) * 1000;
        let ends =
            self.episodes().filter(|episode| episode.kind == kind).filter_map(|episode| episode.until_ms);
        ends.max().is_some_and(|until_ms| now_ms.saturating_sub(until_ms) < shown_ms)
    }

    pub(crate) fn absentee(&self, node: NodeId) -> Option<&Absentee> {
        self.vitals.as_ref()?.absentees.iter().find(|absentee| absentee.node == node)
    }
}

impl ClusterSnapshot {
    /// A node's name, or its id if it is not a known member.
    pub fn name_of(&self, node: NodeId) -> String {
        let known = self.nodes.iter().find(|known| known.node == node);
        known.map_or_else(|| node.to_string(), |known| known.name.to_string())
    }

    pub(super) fn bucket(&self, id: BucketId) -> Option<&Bucket> {
        self.buckets.get(self.bucket_ids.iter().position(|known| *known == id)?)
    }

    pub(super) fn clock_time(&self, at_ms: u64) -> String {
        self.viewpoint.clock_time(at_ms, self.now_ms)
    }

    /// Converts a time on a node's clock. A small difference is only the age of the report.
    pub(super) fn local_ms(&self, report: &NodeReport, at_ms: u64) -> u64 {
        if !report.is_measured() || self.now_ms.abs_diff(report.wall_ms) < 5_000 {
            return at_ms;
        }
        at_ms.saturating_add(self.now_ms).saturating_sub(report.wall_ms)
    }

    /// Formats ` since 18:13:43`, or an empty string for `None`.
    pub(super) fn since(&self, at_ms: Option<u64>) -> String {
        at_ms.map_or_else(String::new, |at_ms| format!(" since {}", self.clock_time(at_ms)))
    }

    /// The responding members, with their reports.
    pub fn responding(&self) -> impl Iterator<Item = (&Member, &Observed)> {
        self.nodes.iter().filter_map(|node| node.observed.as_deref().ok().map(|report| (node, report)))
    }

    /// The responding members whose reports have measurements.
    pub fn measured(&self) -> impl Iterator<Item = (&Member, &NodeReport)> {
        self.nodes.iter().filter_map(|node| Some((node, node.measured()?)))
    }

    /// The responding members that report their clients.
    pub fn clients(&self) -> impl Iterator<Item = (&Member, &ClientsReport)> {
        self.responding().filter_map(|(node, observed)| Some((node, observed.clients.as_ref()?)))
    }

    /// What the responding members contribute to a comparison.
    pub fn evidence(&self) -> Vec<Witness<'_>> {
        let witnesses = self.responding().filter_map(|(node, observed)| {
            Some(Witness {
                name: &node.name,
                zone: node.zone.as_ref(),
                evidence: observed.evidence.as_deref()?,
            })
        });
        witnesses.collect()
    }

    /// Whether an error that last happened at `last_ms` is still current.
    pub(super) fn is_current(&self, report: &ClientsReport, recent: u64, last_ms: u64) -> bool {
        recent > 0 && report.now_ms.saturating_sub(last_ms) < self.criteria.errors_quiet_ms
    }

    /// The members that have not been declared lost, with their zones.
    pub(super) fn zoned(&self) -> impl Iterator<Item = (&Member, &Name)> {
        let members = self.nodes.iter().filter(|node| node.status != Status::Lost);
        members.filter_map(|node| Some((node, node.zone.as_ref()?)))
    }

    /// The members that respond, but are in zones that are cut off from the largest part of the cluster.
    pub fn isolated(&self) -> BTreeSet<NodeId> {
        super::rules::zones::isolated(self)
    }

    /// The zones, and the links between them.
    pub fn topology(&self) -> Topology {
        let isolated = self.isolated();
        let members = self.zoned().map(|(node, zone)| {
            let observed = node.observed.as_deref().ok();
            let mut member = Observation::new(node.node, &node.name, zone);
            member.is_up = self.presence(node.node) != Presence::Down && !isolated.contains(&node.node);
            member.links = node.measured().map_or(&[], |report| &report.peers);
            member.state = observed.and_then(|report| report.recent.sum.state.as_ref());
            member
        });
        Topology::of(&members.collect::<Vec<_>>())
    }

    /// The member details to cache, for diagnosis when no node responds.
    pub fn last_seen(&self) -> Vec<LastSeen> {
        let members = self.nodes.iter().filter(|node| node.status != Status::Lost);
        let seen = members.filter_map(|node| {
            let machine = node.background.machine.as_ref();
            Some(LastSeen {
                name: node.name.clone(),
                address: node.background.address?,
                at_ms: if node.observed.is_ok() { Some(self.now_ms) } else { node.background.heard_ms },
                host: machine.map(|machine| machine.host.clone()),
                start: machine.and_then(remedy::start),
            })
        });
        seen.collect()
    }

    /// A node's availability for reads and writes.
    pub fn presence(&self, node: NodeId) -> Presence {
        let known = self.nodes.iter().find(|known| known.node == node);
        match known.and_then(|known| known.observed.as_deref().ok()) {
            Some(report) if report.state_version.is_none() => Presence::Down,
            Some(_) if is_cut_off(self.views_of(node)) => Presence::Down,
            Some(report) if report.store.refuses_writes.is_some() => Presence::Full,
            Some(_) => Presence::Up,
            // A node that its peers can reach still serves as a replica, even if the observer cannot reach
            // it.
            None if known.is_some() && self.views_of(node).max() == Some(Liveness::Up) => Presence::Up,
            None => Presence::Down,
        }
    }

    /// Whether enough members are up to agree on a change of the cluster metadata.
    pub(super) fn has_majority(&self) -> bool {
        self.is_metadata_quorum(|node| self.presence(node) != Presence::Down)
    }

    /// Whether the members that match can change the cluster metadata. One that lost its votes counts only if all voters
    /// respond. If a majority has lost them, the joiners must respond too.
    pub fn is_metadata_quorum(&self, is_up: impl Fn(NodeId) -> bool) -> bool {
        let voters = || self.nodes.iter().filter(|node| node.is_voter());
        let has_votes = |node: &&Member| !node.observed.as_deref().is_ok_and(|report| report.lacks_votes);
        let intact = voters().filter(|node| is_up(node.node)).filter(has_votes).count();
        let is_majority_lost = (voters().count() - intact) * 2 > voters().count();
        let is_awaited =
            |node: &&Member| node.is_voter() || (is_majority_lost && node.status == Status::Joining);
        intact * 2 > voters().count() || self.nodes.iter().filter(is_awaited).all(|node| is_up(node.node))
    }

    /// What each responding member reports about `node`.
    pub(super) fn reports_of(&self, node: NodeId) -> impl Iterator<Item = (&Member, &PeerLink)> {
        self.responding().filter_map(move |(reporter, report)| {
            Some((reporter, report.peers.iter().find(|peer| peer.node == node)?))
        })
    }

    /// A node's liveness according to each responding peer. Ignores revoked peers, which see every node as down.
    fn views_of(&self, node: NodeId) -> impl Iterator<Item = Liveness> {
        let is_any_revoked = self.certificates.iter().any(|certificate| certificate.revoked.is_some());
        self.reports_of(node)
            .filter(move |(reporter, _)| !is_any_revoked || self.revocation_of(&reporter.name).is_none())
            .map(|(_, peer)| peer.liveness)
    }

    /// Whether a responding node is cut off from all its peers, or has a revoked certificate.
    pub fn is_shut_out(&self, node: &Member) -> bool {
        self.revocation_of(&node.name).is_some() || is_cut_off(self.views_of(node.node))
    }

    /// A node's certificate, if known.
    pub fn certificate_of(&self, node: &Name) -> Option<&CertificateFacts> {
        self.certificates.iter().find(|certificate| certificate.node.as_ref() == Some(node))
    }

    /// The revocation of a node's certificate, if it is revoked.
    pub fn revocation_of(&self, node: &Name) -> Option<&Revoked> {
        self.certificate_of(node)?.revoked.as_ref()
    }

    /// Whether an administrator has declared the node lost, so that other nodes are taking over its replicas.
    pub fn is_given_up(&self, node: NodeId) -> bool {
        self.nodes.iter().any(|known| known.node == node && known.status == Status::Lost)
    }

    /// The replicas that lost data and have not been rebuilt yet.
    pub fn lacking(&self) -> impl Iterator<Item = (NodeId, PartitionId)> {
        self.responding()
            .flat_map(|(node, report)| report.lacking.iter().map(|&partition| (node.node, partition)))
    }

    /// The cluster's default quorum requirements.
    pub fn demand(&self) -> Demand {
        Demand { r: self.quorum.r(), w: self.quorum.w(), strict: self.strict }
    }

    /// A bucket's quorum requirements, or `None` if they equal the cluster's.
    pub fn demand_of(&self, bucket: &Bucket) -> Option<Demand> {
        let quorum = self.quorum.with(bucket.r, bucket.w).ok()?;
        let strict = bucket.strict.unwrap_or(self.strict);
        let demand = Demand { r: quorum.r(), w: quorum.w(), strict };
        (demand != self.demand()).then_some(demand)
    }

    /// The sites in which the quorums apply.
    pub fn sites(&self) -> Sites {
        // The replication report can arrive later than the statuses.
        let mut links = self.responding().flat_map(|(_, report)| &report.peers);
        let local_quorums = match &self.replication {
            Some(report) => report.local_quorums,
            None => links.any(|link| link.remote_site.is_some()),
        };
        Sites::new(local_quorums, self.nodes.iter().filter_map(|node| Some((node.node, node.zone.as_ref()?))))
    }

    /// The quorums of the replica lists.
    pub fn quorums(&self) -> Quorums {
        Quorums::new(self.quorum, self.nodes.iter().filter(|node| node.status != Status::Joining).count())
    }

    /// The health of every partition under the given quorum requirements.
    pub fn partitions(&self, demand: Demand) -> Vec<PartitionHealth> {
        self.partitions_without(&BTreeSet::new(), demand)
    }

    /// Like [`Self::partitions`], assuming that the nodes in `down` have also failed.
    pub fn partitions_without(&self, down: &BTreeSet<NodeId>, demand: Demand) -> Vec<PartitionHealth> {
        let others = self.nodes.iter().filter(|node| !down.contains(&node.node));
        self.partitions_among(&others.map(|node| (node.node, self.presence(node.node))).collect(), demand)
    }

    /// Like [`Self::partitions`], treating nodes that are not in `presences` as down.
    pub(super) fn partitions_among(
        &self,
        presences: &BTreeMap<NodeId, Presence>,
        demand: Demand,
    ) -> Vec<PartitionHealth> {
        // A leaving node accepts no hints.
        let fallbacks = self.nodes.iter().filter(|node| node.status != Status::Leaving);
        let members: Vec<NodeId> = fallbacks.map(|node| node.node).collect();
        let presence = |node| presences.get(&node).copied().unwrap_or(Presence::Down);
        let lacking: BTreeSet<(NodeId, PartitionId)> = self.lacking().collect();
        let lacks = |node, partition| lacking.contains(&(node, partition));
        self.sites().partitions(self.quorums(), &self.ring, &members, presence, lacks, demand)
    }

    /// The names of the members that report this liveness for `node`.
    pub fn seen_by(&self, node: NodeId, liveness: Liveness) -> Vec<&Name> {
        self.witnesses(node, liveness).map(|reporter| &reporter.name).collect()
    }

    /// The members that report this liveness for `node`.
    pub fn witnesses(&self, node: NodeId, liveness: Liveness) -> impl Iterator<Item = &Member> {
        self.reports_of(node).filter(move |(_, peer)| peer.liveness == liveness).map(|(reporter, _)| reporter)
    }
}
