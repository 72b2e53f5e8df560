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

/// What is known of a cluster.
#[derive(Debug, Clone)]
pub struct Facts {
    /// When, by the clock of whoever looks, in milliseconds since 1970.
    pub now_ms: u64,
    /// From where on something is worth saying.
    pub thresholds: Thresholds,
    /// Most siblings that a key may have, where a bucket says nothing else.
    pub siblings_max: u32,
    /// N, R and W.
    pub quorum: Quorum,
    /// Whether only owners count, where a bucket says nothing else.
    pub strict: bool,
    /// The newest version of the declared state that anybody has.
    pub state_version: u64,
    /// Partition by partition.
    pub ring: Vec<PartitionView>,
    /// Every bucket.
    pub buckets: Vec<Bucket>,
    /// Every member.
    pub nodes: Vec<NodeFacts>,
    /// Nodes that wait to be admitted; by their ids, where several have one name.
    pub waiting: Vec<Name>,
    /// Names of former members: nobody can join under them.
    pub former: Vec<Name>,
    /// The operation under way.
    pub operation: Option<Operation>,
    /// When the last one ended, in milliseconds since 1970; `None`: none is known that did.
    pub operation_ended_ms: Option<u64>,
    /// Whether transfers are paused.
    pub is_paused: bool,
    /// Certificates whose end is known.
    pub certificates: Vec<CertificateFacts>,
    /// Authorities that whoever looks believes.
    pub authorities: Vec<AuthorityFacts>,
    /// The protocol that every member has to speak.
    pub protocol: Protocol,
    /// The ids of `buckets`, in their order.
    pub bucket_ids: Vec<BucketId>,
    /// Changes that wait to be committed.
    pub staged: Vec<Change>,
    /// From where it is looked at.
    pub viewpoint: Viewpoint,
}

/// A member.
#[derive(Debug, Clone)]
pub struct NodeFacts {
    /// Its id.
    pub node: NodeId,
    /// Its name.
    pub name: Name,
    /// As declared.
    pub status: Status,
    /// Replicas that it holds.
    pub replicas: u32,
    /// The share that its weight gives it, in thousandths of a replica.
    pub ideal_millireplicas: u64,
    /// What it says of itself; or why it says nothing.
    pub told: Result<Box<SelfReport>, String>,
    /// What is known of it even when it says nothing.
    pub background: Background,
}

/// What others, and its own earlier answers, tell of a member.
#[derive(Debug, Clone, Default)]
pub struct Background {
    /// Where it is declared to be.
    pub address: Option<SocketAddr>,
    /// What it last said of its machine.
    pub machine: Option<Machine>,
    /// When it was last heard, if it does not answer.
    pub heard_ms: Option<u64>,
    /// Whether it is certain that others hear it while it does not answer here.
    pub is_heard_by_others: bool,
}

/// The name of [`SelfReport`] in release 0.1.
#[deprecated(note = "renamed to `SelfReport`")]
pub type Told = SelfReport;

/// What a node says of itself.
#[derive(Debug, Clone, Default)]
pub struct SelfReport {
    /// The release that it runs; `None`: it did not say.
    pub program: Option<Program>,
    /// The version of the declared state that it has; `None`: it waits with an empty store.
    pub state_version: Option<u64>,
    /// For how long it has been running, in milliseconds.
    pub uptime_ms: u64,
    /// How it sees the others.
    pub peers: Vec<PeerStatus>,
    /// Of how many partitions it holds a replica.
    pub partitions_owned: u32,
    /// In how many of them its "not found" counts.
    pub partitions_compared: u32,
    /// Partitions that it lost what it held of, and is not refilled in yet.
    pub lacking: Vec<PartitionId>,
    /// What of the deleted waits to be reaped.
    pub reaping: Reaping,
    /// What it keeps.
    pub store: StoreStatus,
    /// Damaged records that it has met since it started.
    pub damaged_records: u64,
    /// `Some`: it was told to leave its work to others.
    pub drain: Option<DrainStatus>,
    /// How its repairs stand, where that was asked.
    pub repair: Option<RepairStatus>,
    /// What it takes in or gives up.
    pub transfers: Vec<Transfer>,
    /// What it measured lately.
    pub recent: Recent,
    /// Its machine and its recent past, on the observer's clock; `None`: it is of an older release.
    pub vitals: Option<Vitals>,
}

impl SelfReport {
    pub(super) fn episodes(&self) -> impl DoubleEndedIterator<Item = &Episode> {
        self.vitals.iter().flat_map(|vitals| &vitals.episodes)
    }

    /// When an episode of this kind began that still lasts.
    pub(super) fn began_ms(&self, kind: EpisodeKind) -> Option<u64> {
        self.episodes()
            .find(|episode| episode.kind == kind && episode.until_ms.is_none())
            .map(|episode| episode.from_ms)
    }

    /// Whether such an episode ended so lately that its measurements still show it.
    pub(super) fn has_just_had(&self, kind: EpisodeKind, now_ms: u64) -> bool {
        let shown_ms = (u64::from(super::evidence::PRESENT_SECONDS) + 3) * 1000;
        let ends =
            self.episodes().filter(|episode| episode.kind == kind).filter_map(|episode| episode.until_ms);
        ends.max().is_some_and(|until_ms| now_ms.saturating_sub(until_ms) < shown_ms)
    }

    pub(super) fn absentee(&self, node: NodeId) -> Option<&Absentee> {
        self.vitals.as_ref()?.absentees.iter().find(|absentee| absentee.node == node)
    }
}

/// What a node measured lately.
#[derive(Debug, Clone, Default)]
pub struct Recent {
    /// The last seconds, added up; [`Sample::seconds`] says how long they were in all.
    pub sum: Sample,
    /// How its disk filled over a longer time.
    pub disk: Option<DiskTrend>,
    /// How far its wall clock is ahead of that of whoever looks, in milliseconds; right within about two seconds.
    pub ahead_ms: Option<i64>,
    /// For how many seconds in a row, up to the newest, it has turned requests away.
    pub failing_seconds: usize,
}

/// How a disk filled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskTrend {
    /// In how much time, in milliseconds.
    pub over_ms: u64,
    /// How many bytes fewer are free; negative: more.
    pub lost_bytes: i64,
    /// How many it would have been, had it gone all the time as in the calmest part of it: a burst is no trend.
    pub steady_bytes: i64,
    /// How many bytes more the store takes; the rest is files of others.
    pub own_bytes: i64,
}

/// Into how many parts the past of a disk is cut.
const DISK_PARTS: i64 = 4;

impl DiskTrend {
    /// How a disk filled from the first to the last of some samples; `None`: they are of one moment.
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
        let calmest = (0..DISK_PARTS).map(lost_in).min()?;
        Some(Self {
            over_ms,
            lost_bytes: less(before.free_bytes, after.free_bytes),
            steady_bytes: calmest.saturating_mul(DISK_PARTS),
            own_bytes: less(after.used_bytes, before.used_bytes),
        })
    }
}

/// A certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateFacts {
    /// Whose, in words: `node-1`, `the profile's admin`.
    pub whose: String,
    /// The node, if it is one's.
    pub node: Option<Name>,
    /// Where it lies on the machine of whoever looks; empty if it does not.
    pub file: PathBuf,
    /// Until when it is valid, in milliseconds since 1970; `None`: it was refused here, as one that has expired or is not valid yet.
    pub until_ms: Option<u64>,
    /// Who issued it, by name, where that is known.
    pub authority: Option<String>,
    /// Who made the cluster believe it no more, and when.
    pub revoked: Option<Revoked>,
}

/// An authority that is believed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuthorityFacts {
    /// Its name, as certificates have it that it issued.
    pub name: String,
    /// Where its certificate lies on the machine of whoever looks.
    pub file: PathBuf,
    /// Since when it is valid, in milliseconds since 1970.
    pub since_ms: u64,
    /// Until when it is valid, in milliseconds since 1970.
    pub until_ms: u64,
}

impl Facts {
    /// What a node is called, or its id where it is none that is known.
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

    /// ` since 18:13:43`, or nothing.
    pub(super) fn since(&self, at_ms: Option<u64>) -> String {
        at_ms.map_or_else(String::new, |at_ms| format!(" since {}", self.clock_time(at_ms)))
    }

    /// Nodes that answer, with what they say.
    pub fn told(&self) -> impl Iterator<Item = (&NodeFacts, &SelfReport)> {
        self.nodes.iter().filter_map(|node| node.told.as_deref().ok().map(|told| (node, told)))
    }

    /// How a node stands for those who read and write.
    pub fn presence(&self, node: NodeId) -> Presence {
        let known = self.nodes.iter().find(|known| known.node == node);
        match known.and_then(|known| known.told.as_deref().ok()) {
            Some(told) if told.state_version.is_none() => Presence::Down,
            Some(_) if is_cut_off(self.views_of(node)) => Presence::Down,
            Some(told) if told.store.refuses_writes.is_some() => Presence::Full,
            Some(_) => Presence::Up,
            // Whom the others hear serves them, whether it answers here or not.
            None if known.is_some() && self.views_of(node).max() == Some(Liveness::Up) => Presence::Up,
            None => Presence::Down,
        }
    }

    /// How the other nodes that answer see it. One that was shut out hears nobody, which says nothing of them.
    fn views_of(&self, node: NodeId) -> impl Iterator<Item = Liveness> {
        let is_any_revoked = self.certificates.iter().any(|certificate| certificate.revoked.is_some());
        let witnesses = self
            .told()
            .filter(move |(witness, _)| !is_any_revoked || self.revocation_of(&witness.name).is_none());
        let peers = witnesses.flat_map(|(_, told)| &told.peers);
        peers.filter(move |peer| peer.node == node).map(|peer| peer.liveness)
    }

    /// Whether it answers here, and none of the others hears it, or may.
    pub fn is_shut_out(&self, node: &NodeFacts) -> bool {
        self.revocation_of(&node.name).is_some() || is_cut_off(self.views_of(node.node))
    }

    /// The certificate of a node, where anything is known of it.
    pub fn certificate_of(&self, node: &Name) -> Option<&CertificateFacts> {
        self.certificates.iter().find(|certificate| certificate.node.as_ref() == Some(node))
    }

    /// How the certificate that a node shows was revoked.
    pub fn revocation_of(&self, node: &Name) -> Option<&Revoked> {
        self.certificate_of(node)?.revoked.as_ref()
    }

    /// Whether an administrator has given a node up: others are taking its place.
    pub fn is_given_up(&self, node: NodeId) -> bool {
        self.nodes.iter().any(|known| known.node == node && known.status == Status::Lost)
    }

    /// Who lost what they held of which partitions, and are not refilled yet.
    pub fn lacking(&self) -> impl Iterator<Item = (NodeId, PartitionId)> {
        self.told().flat_map(|(node, told)| told.lacking.iter().map(|&partition| (node.node, partition)))
    }

    /// What is asked of partitions where a bucket says nothing else.
    pub fn demand(&self) -> Demand {
        Demand { r: self.quorum.r(), w: self.quorum.w(), strict: self.strict }
    }

    /// What is asked of partitions for keys of this bucket; `None`: no more than the cluster's settings say.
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

    /// How every partition stands when this is asked of it.
    pub fn partitions(&self, demand: Demand) -> Vec<PartitionHealth> {
        self.partitions_without(&BTreeSet::new(), demand)
    }

    /// The same if these nodes were down too.
    pub fn partitions_without(&self, down: &BTreeSet<NodeId>, demand: Demand) -> Vec<PartitionHealth> {
        let others = self.nodes.iter().filter(|node| !down.contains(&node.node));
        self.partitions_among(&others.map(|node| (node.node, self.presence(node.node))).collect(), demand)
    }

    /// The same if all nodes but these were down.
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

    /// Who sees a node so, by name.
    pub fn seen_by(&self, node: NodeId, liveness: Liveness) -> Vec<&Name> {
        self.witnesses(node, liveness).map(|witness| &witness.name).collect()
    }

    /// Who sees a node so.
    pub fn witnesses(&self, node: NodeId, liveness: Liveness) -> impl Iterator<Item = &NodeFacts> {
        let sees = move |told: &SelfReport| {
            told.peers.iter().any(|peer| peer.node == node && peer.liveness == liveness)
        };
        self.told().filter(move |(_, told)| sees(told)).map(|(witness, _)| witness)
    }
}

impl CertificateFacts {
    /// Whether it is too late to renew it in time.
    pub fn is_expired(&self, now_ms: u64) -> bool {
        self.until_ms.is_none_or(|until_ms| until_ms <= now_ms)
    }
}
