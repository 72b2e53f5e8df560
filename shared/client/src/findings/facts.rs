//! A snapshot of what is known about a cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::PathBuf;

use shared::id::{BucketId, Name, NodeId};
use shared::map::Bucket;
use shared::quorum::Quorum;
use shared::token::PartitionId;
use shared::wire::Protocol;
use shared::wire::cluster::{PartitionView, Program, Revoked, Status};
use shared::wire::look::{DrainStatus, Liveness, PeerStatus, StoreStatus};
use shared::wire::operation::{Operation, Transfer};
use shared::wire::plan::Change;
use shared::wire::repair::{Reaping, RepairStatus};
use shared::wire::telemetry::Sample;
use shared::wire::vitals::{Absentee, DiskReading, Episode, EpisodeKind, Machine, Vitals};

use super::{Thresholds, Viewpoint};
use crate::health::{Demand, PartitionHealth, Presence, Quorums, is_cut_off};

/// A snapshot of cluster state, which is the input of the checks.
#[derive(Debug, Clone)]
pub struct Facts {
    /// The observer's time, in Unix milliseconds.
    pub now_ms: u64,
    /// The thresholds for findings.
    pub thresholds: Thresholds,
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
    /// Every member.
    pub nodes: Vec<NodeFacts>,
    /// Nodes waiting to join: their names, or their ids if the name is ambiguous.
    pub waiting: Vec<Name>,
    /// Names of former members, which cannot be reused.
    pub former: Vec<Name>,
    /// The ring change in progress.
    pub operation: Option<Operation>,
    /// When the last known ring change ended, in Unix milliseconds.
    pub operation_ended_ms: Option<u64>,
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
}

/// The known state of one member.
#[derive(Debug, Clone)]
pub struct NodeFacts {
    /// The node id.
    pub node: NodeId,
    /// The node name.
    pub name: Name,
    /// The membership status in the cluster metadata.
    pub status: Status,
    /// The number of partition replicas that the node holds.
    pub replicas: u32,
    /// The number of replicas that its weight implies, in thousandths.
    pub ideal_millireplicas: u64,
    /// The node's own report, or the reason why there is none.
    pub told: Result<Box<SelfReport>, String>,
    /// Information that is available even if the node does not respond.
    pub background: Background,
}

/// Information about a member from its peers and its earlier responses.
#[derive(Debug, Clone, Default)]
pub struct Background {
    /// The node's address in the cluster metadata.
    pub address: Option<SocketAddr>,
    /// The host details that the node last reported.
    pub machine: Option<Machine>,
    /// The time of the last contact, if the node does not respond.
    pub heard_ms: Option<u64>,
    /// Whether its peers can definitely reach the node, although the observer cannot.
    pub is_heard_by_others: bool,
}

/// The name of [`SelfReport`] in release 0.1.
#[deprecated(note = "renamed to `SelfReport`")]
pub type Told = SelfReport;

/// A node's report of its own state.
#[derive(Debug, Clone, Default)]
pub struct SelfReport {
    /// The release that the node runs, if reported.
    pub program: Option<Program>,
    /// The node's metadata version. `None` if it is uninitialised, with an empty store.
    pub state_version: Option<u64>,
    /// Uptime in milliseconds.
    pub uptime_ms: u64,
    /// The node's view of its peers.
    pub peers: Vec<PeerStatus>,
    /// The number of partitions that the node replicates.
    pub partitions_owned: u32,
    /// The number of those that have caught up, so that a "not found" counts towards R.
    pub partitions_compared: u32,
    /// Partitions that lost data and have not been rebuilt yet.
    pub lacking: Vec<PartitionId>,
    /// The tombstone collection backlog.
    pub reaping: Reaping,
    /// Storage statistics.
    pub store: StoreStatus,
    /// Corrupt records found since the node started.
    pub damaged_records: u64,
    /// Drain progress, if the node is draining.
    pub drain: Option<DrainStatus>,
    /// The repair status, if it was queried.
    pub repair: Option<RepairStatus>,
    /// Incoming and outgoing partition transfers.
    pub transfers: Vec<Transfer>,
    /// Recent measurements.
    pub recent: Recent,
    /// Host details and recent events, with times on the observer's clock. `None` for older releases.
    pub vitals: Option<Vitals>,
}

impl SelfReport {
    pub(super) fn episodes(&self) -> impl DoubleEndedIterator<Item = &Episode> {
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
        let shown_ms = (u64::from(super::evidence::PRESENT_SECONDS) + 3) * 1000;
        let ends =
            self.episodes().filter(|episode| episode.kind == kind).filter_map(|episode| episode.until_ms);
        ends.max().is_some_and(|until_ms| now_ms.saturating_sub(until_ms) < shown_ms)
    }

    pub(super) fn absentee(&self, node: NodeId) -> Option<&Absentee> {
        self.vitals.as_ref()?.absentees.iter().find(|absentee| absentee.node == node)
    }
}

/// A node's recent measurements.
#[derive(Debug, Clone, Default)]
pub struct Recent {
    /// The sum of the latest samples, which cover [`Sample::seconds`].
    pub sum: Sample,
    /// The longer-term trend in disk usage.
    pub disk: Option<DiskTrend>,
    /// How far the node's clock is ahead of the observer's, in milliseconds. Accurate to about two seconds.
    pub ahead_ms: Option<i64>,
    /// The number of consecutive seconds with failed requests, up to the newest sample.
    pub failing_seconds: usize,
}

/// The change in disk usage over a period.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskTrend {
    /// The length of the period, in milliseconds.
    pub over_ms: u64,
    /// The decrease in free bytes. Negative if space was freed.
    pub lost_bytes: i64,
    /// The decrease extrapolated from the quarter of the period with the least growth, which filters out
    /// bursts.
    pub steady_bytes: i64,
    /// The growth of the store itself. Other files account for the rest.
    pub own_bytes: i64,
}

/// The number of intervals into which the period is split.
const DISK_PARTS: i64 = 4;

impl DiskTrend {
    /// The trend from the first sample to the last. `None` if they span no time.
    pub fn of(past: &[Sample]) -> Option<Self> {
        Self::between(&past.iter().filter_map(Self::reading).collect::<Vec<_>>())
    }

    pub(super) fn reading(sample: &Sample) -> Option<DiskReading> {
        let store = &sample.state.as_ref()?.store;
        Some(DiskReading {
            at_ms: sample.wall_ms,
            free_bytes: store.disk_free_bytes,
            used_bytes: store.disk_used_bytes,
        })
    }

    pub(super) fn between(readings: &[DiskReading]) -> Option<Self> {
        let (before, after) = readings.first().zip(readings.last())?;
        let over_ms = after.at_ms.checked_sub(before.at_ms).filter(|over_ms| *over_ms > 0)?;
        let less = |before: u64, after: u64| before.cast_signed().saturating_sub(after.cast_signed());
        let free_at = |part: i64| {
            let at_ms = before.at_ms + over_ms / DISK_PARTS.unsigned_abs() * part.unsigned_abs();
            readings.iter().min_by_key(|reading| reading.at_ms.abs_diff(at_ms)).unwrap_or(after).free_bytes
        };
        let lost_in = |part| match part + 1 {
            DISK_PARTS => less(free_at(part), after.free_bytes),
            next => less(free_at(part), free_at(next)),
        };
        let least_growth = (0..DISK_PARTS).map(lost_in).min()?;
        Some(Self {
            over_ms,
            lost_bytes: less(before.free_bytes, after.free_bytes),
            steady_bytes: least_growth.saturating_mul(DISK_PARTS),
            own_bytes: less(after.used_bytes, before.used_bytes),
        })
    }
}

/// The known state of a certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateFacts {
    /// The holder, for display: `node-1` or `the profile's admin`.
    pub whose: String,
    /// The node name, for a node certificate.
    pub node: Option<Name>,
    /// The path on the observer's host. Empty if there is no local copy.
    pub file: PathBuf,
    /// The expiry, in Unix milliseconds. `None` if the observer rejected the certificate as expired or not
    /// yet valid.
    pub until_ms: Option<u64>,
    /// The name of the issuing CA, if known.
    pub authority: Option<String>,
    /// The revocation, if the certificate is revoked.
    pub revoked: Option<Revoked>,
}

/// A trusted certificate authority (CA).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuthorityFacts {
    /// The issuer name in its certificates.
    pub name: String,
    /// The path of the CA certificate on the observer's host.
    pub file: PathBuf,
    /// The start of its validity, in Unix milliseconds.
    pub since_ms: u64,
    /// The expiry, in Unix milliseconds.
    pub until_ms: u64,
}

impl Facts {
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

    /// Formats ` since 18:13:43`, or an empty string for `None`.
    pub(super) fn since(&self, at_ms: Option<u64>) -> String {
        at_ms.map_or_else(String::new, |at_ms| format!(" since {}", self.clock_time(at_ms)))
    }

    /// The responding members, with their reports.
    pub fn told(&self) -> impl Iterator<Item = (&NodeFacts, &SelfReport)> {
        self.nodes.iter().filter_map(|node| node.told.as_deref().ok().map(|report| (node, report)))
    }

    /// A node's availability for reads and writes.
    pub fn presence(&self, node: NodeId) -> Presence {
        let known = self.nodes.iter().find(|known| known.node == node);
        match known.and_then(|known| known.told.as_deref().ok()) {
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

    /// A node's liveness according to each responding peer. Ignores revoked peers, which see every node as
    /// down.
    fn views_of(&self, node: NodeId) -> impl Iterator<Item = Liveness> {
        let is_any_revoked = self.certificates.iter().any(|certificate| certificate.revoked.is_some());
        let witnesses = self
            .told()
            .filter(move |(reporter, _)| !is_any_revoked || self.revocation_of(&reporter.name).is_none());
        let peers = witnesses.flat_map(|(_, report)| &report.peers);
        peers.filter(move |peer| peer.node == node).map(|peer| peer.liveness)
    }

    /// Whether a responding node is cut off from all its peers, or has a revoked certificate.
    pub fn is_shut_out(&self, node: &NodeFacts) -> bool {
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
        self.told().flat_map(|(node, report)| report.lacking.iter().map(|&partition| (node.node, partition)))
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
        let members: Vec<NodeId> = presences.keys().copied().collect();
        let presence = |node| presences.get(&node).copied().unwrap_or(Presence::Down);
        let lacking: BTreeSet<(NodeId, PartitionId)> = self.lacking().collect();
        let lacks = |node, partition| lacking.contains(&(node, partition));
        self.quorums().partitions(&self.ring, &members, presence, lacks, demand)
    }

    /// The names of the members that report this liveness for `node`.
    pub fn seen_by(&self, node: NodeId, liveness: Liveness) -> Vec<&Name> {
        self.witnesses(node, liveness).map(|reporter| &reporter.name).collect()
    }

    /// The members that report this liveness for `node`.
    pub fn witnesses(&self, node: NodeId, liveness: Liveness) -> impl Iterator<Item = &NodeFacts> {
        let sees = move |report: &SelfReport| {
            report.peers.iter().any(|peer| peer.node == node && peer.liveness == liveness)
        };
        self.told().filter(move |(_, report)| sees(report)).map(|(reporter, _)| reporter)
    }
}

impl CertificateFacts {
    /// Whether the certificate has expired, or was rejected as outside its validity period.
    pub fn is_expired(&self, now_ms: u64) -> bool {
        self.until_ms.is_none_or(|until_ms| until_ms <= now_ms)
    }
}
