//! The cluster metadata: members, replica lists, buckets, settings and operations in one versioned document
//! (rule P12).
//!
//! This module has only types and pure functions. `metadata_sync` replicates the document and `admin` changes it.
//! Local observations, such as liveness, are in `peers`.

pub mod consensus;
pub(crate) mod difference;
mod dismissal;
mod fences;
pub(crate) mod invariants;
mod lineage;
mod migration;
pub mod packed;
pub mod quorums;
pub mod replication;
mod sites;
mod takeover;
pub mod transition;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use dynamo_types::id::{BucketId, ClusterId, Name, NodeId};
use dynamo_types::level::Durability;
use dynamo_types::map::{Bucket, ClusterMap, ConflictPolicy, SIBLINGS_MAX};
use dynamo_types::quorum::Quorum;
use dynamo_types::token::{PartitionId, Partitions};
use dynamo_types::wire::access::{AccessToken, SecretHash};
use dynamo_types::wire::balance::{PartitionLoad, StagedReassignment};
use dynamo_types::wire::cluster::{Phase, Revoked, RingChange, TransferLimits};
use dynamo_types::wire::operation::Operation;
use dynamo_types::wire::options::TokenOptions;
use dynamo_types::wire::plan::Staged;
use dynamo_types::wire::protocol::{DemandSince, Protocol, Required, encode_oldest};
use dynamo_types::wire::risk::AcceptedRisk;
use dynamo_types::wire::settings::Declarations;
use dynamo_types::wire::types::CollectionLimits;
use serde::{Deserialize, Serialize};

use crate::ring::Ring;
use crate::ring::phase::Placed;
use crate::ring::placement::Candidate;
use crate::version::context::Secret;
use migration::{BucketAdditions, Tuning};
use replication::Replication;
use transition::{Moving, Transition};

/// A member's lifecycle status (Dynamo §4.8.1). Waiting and departed nodes are not members.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Status {
    /// Admitted and receiving its partitions. It does not vote yet.
    Joining,
    /// A full member.
    Active,
    /// Handing over its partitions.
    Leaving,
    /// Declared lost by an administrator, and being replaced or removed. It does not vote.
    Lost,
}

/// A member's entry in the cluster metadata.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub name: Name,
    pub address: SocketAddr,
    pub zone: Name,
    /// Its share of the ring relative to the others'.
    pub weight: u32,
    pub status: Status,
}

impl Member {
    /// Converts to the input of placement.
    pub fn candidate(&self, node: NodeId) -> Candidate {
        Candidate { node, zone: self.zone.clone(), weight: self.weight }
    }
}

/// Identifies a metadata version across lineages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct VersionId {
    /// A random id, drawn at bootstrap and when an administrator overrides a lost majority.
    pub lineage: u64,
    /// The version number, which keeps increasing in a new lineage.
    pub version: u64,
}

/// One version of the cluster metadata.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterState {
    /// The cluster's id, which every certificate carries.
    pub cluster: ClusterId,
    pub name: Name,
    /// The random id of this version's lineage.
    pub lineage: u64,
    /// Starts at 1.
    pub version: u64,
    /// The hash of the previous version, or zero for the first.
    pub parent: u128,
    /// The lineages from which this one branched, each with the last shared version.
    pub ancestors: Vec<VersionId>,
    pub members: BTreeMap<NodeId, Member>,
    /// The storage id of each member that has drawn one (`metadata_sync/storage_id`).
    pub storage_ids: BTreeMap<NodeId, u64>,
    /// Former members, whose ids are never reused (invariant M5).
    pub left: BTreeMap<NodeId, Name>,
    /// Q, which never changes.
    pub partitions: Partitions,
    #[serde(with = "packed")]
    pub ring: Ring,
    /// The last version that changed a replica list, weight or zone. Plans are based on it.
    pub ring_version: u64,
    /// The placement version of each partition that has ever moved.
    pub epochs: BTreeMap<PartitionId, u64>,
    /// N, and the cluster's R and W. While N changes, a partition's are [`Self::quorum_of`] its list.
    pub quorum: Quorum,
    /// Whether quorums are strict by default, so that only owners count.
    pub strict: bool,
    /// The default durability of writes.
    pub durability: Durability,
    pub value_bytes_max: u64,
    /// The default limit on siblings per key.
    pub siblings_max: u32,
    pub buckets: BTreeMap<BucketId, Bucket>,
    /// Revoked certificates by serial number. Nodes reject connections that present one.
    pub revoked: BTreeMap<String, Revoked>,
    /// The names of deleted buckets. Their ids are never reused, and all nodes reject their records.
    pub retired: BTreeMap<BucketId, Name>,
    /// Staged changes, in order.
    pub staged: Vec<Staged>,
    /// How many changes were ever staged.
    pub staged_total: u64,
    pub limits: TransferLimits,
    /// The ring change in progress. Only one runs at a time.
    pub transition: Option<Transition>,
    /// The last [`OPERATIONS_KEPT`] finished operations, newest first.
    pub operations: Vec<Operation>,
    /// The last [`CHANGES_KEPT`] ring changes, newest first.
    #[serde(with = "packed")]
    pub history: Vec<RingChange>,
    /// The protocol that every member must support. The metadata never uses features of a newer one.
    #[serde(with = "Required")]
    pub protocol: Protocol,
    /// Tokens for HTTP and Redis clients without a certificate.
    #[serde(with = "DemandSince::<2>")]
    pub access_tokens: BTreeMap<SecretHash, AccessToken>,
    /// Use [`Self::background`].
    #[serde(with = "DemandSince::<3>")]
    pub tuning: Tuning,
    /// Use [`Self::bucket_config`] and [`Self::set_bucket`].
    #[serde(with = "DemandSince::<3>")]
    pub bucket_options: BucketAdditions,
    /// Token options that differ from the default.
    #[serde(with = "DemandSince::<3>")]
    pub token_options: BTreeMap<Name, TokenOptions>,
    /// Changes of the replication factor.
    #[serde(with = "DemandSince::<3>")]
    pub replication: Replication,
    /// Staged changes of partitions' owners, in order.
    #[serde(with = "DemandSince::<4>")]
    pub reassignments: Vec<StagedReassignment>,
    /// Each partition's load at the last rebalance, which later plans keep balanced. Empty before the first.
    #[serde(with = "DemandSince::<4>")]
    pub load: Vec<PartitionLoad>,
    /// The zones whose nodes are first in no list that has another owner.
    #[serde(with = "DemandSince::<4>")]
    pub no_primary_zones: BTreeSet<Name>,
    /// The limits that differ from the default. Use [`Self::collection_limits_of`].
    #[serde(with = "DemandSince::<4>")]
    pub collection_limits: BTreeMap<BucketId, CollectionLimits>,
    /// Kept for `dynamo-ctl apply`. Nodes do not act on it.
    #[serde(with = "DemandSince::<5>")]
    pub declarations: Declarations,
    /// Whether N, R and W apply within each zone (rule P20).
    #[serde(with = "DemandSince::<5>")]
    pub local_quorums: bool,
    /// The buckets with that setting. Use [`Self::has_local_conditions`].
    #[serde(with = "DemandSince::<6>")]
    pub local_conditions: BTreeSet<BucketId>,
    /// What forced commits have put at risk, until an administrator acknowledges it (rule P24).
    #[serde(with = "DemandSince::<8>")]
    pub accepted_risks: Vec<AcceptedRisk>,
}

/// The number of finished operations in the metadata: enough for a busy week, at little cost.
pub const OPERATIONS_KEPT: usize = 16;

/// The number of ring changes in the metadata's history.
pub const CHANGES_KEPT: usize = 32;

/// The total number of former replica lists in the history. Beyond it, the oldest changes lose theirs. Lists
/// make up most of the metadata, which is sent whole.
pub const FORMER_LISTS_KEPT: usize = 16_384;

/// The default number of partitions that move concurrently. It keeps dozens of nodes busy, and bounds the
/// impact of a failed joiner.
pub const CONCURRENT_PARTITIONS: u32 = 64;

/// The initial transfer limits. There is no rate limit, since a new cluster has no traffic to protect.
pub const DEFAULT_LIMITS: TransferLimits =
    TransferLimits { bytes_per_second: 0, partitions_at_once: CONCURRENT_PARTITIONS, is_paused: false };

/// The parameters of the first metadata version. Other fields take their defaults.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InitialState {
    /// The cluster's id, which every certificate carries.
    pub cluster: ClusterId,
    pub name: Name,
    /// The random id of the first lineage.
    pub lineage: u64,
    pub members: BTreeMap<NodeId, Member>,
    /// Q, which never changes.
    pub partitions: Partitions,
    pub ring: Ring,
    /// N, and the cluster's R and W.
    pub quorum: Quorum,
    /// Whether quorums are strict by default, so that only owners count.
    pub strict: bool,
    /// The default durability of writes.
    pub durability: Durability,
    pub value_bytes_max: u64,
    pub buckets: BTreeMap<BucketId, Bucket>,
}

impl From<InitialState> for ClusterState {
    fn from(first: InitialState) -> Self {
        // Each step of a change takes a version, so a large ring takes large steps.
        let partitions_at_once = CONCURRENT_PARTITIONS.max(first.partitions.count() / 16);
        Self {
            cluster: first.cluster,
            name: first.name,
            lineage: first.lineage,
            version: 1,
            parent: 0,
            ancestors: Vec::new(),
            members: first.members,
            storage_ids: BTreeMap::new(),
            left: BTreeMap::new(),
            partitions: first.partitions,
            ring: first.ring,
            ring_version: 1,
            epochs: BTreeMap::new(),
            quorum: first.quorum,
            strict: first.strict,
            durability: first.durability,
            value_bytes_max: first.value_bytes_max,
            siblings_max: SIBLINGS_MAX,
            buckets: first.buckets,
            revoked: BTreeMap::new(),
            access_tokens: BTreeMap::new(),
            tuning: Tuning::default(),
            bucket_options: BTreeMap::new(),
            token_options: BTreeMap::new(),
            replication: Replication::default(),
            reassignments: Vec::new(),
            load: Vec::new(),
            no_primary_zones: BTreeSet::new(),
            declarations: Declarations::default(),
            local_quorums: false,
            local_conditions: BTreeSet::new(),
            accepted_risks: Vec::new(),
            collection_limits: BTreeMap::new(),
            retired: BTreeMap::new(),
            staged: Vec::new(),
            staged_total: 0,
            limits: TransferLimits { partitions_at_once, ..DEFAULT_LIMITS },
            transition: None,
            operations: Vec::new(),
            history: Vec::new(),
            protocol: Protocol::OLDEST_LIVE,
        }
    }
}

impl ClusterState {
    /// Whether it is too old for this release to serve under it (`admin/required_upgrade`).
    pub fn requires_upgrade(&self) -> bool {
        self.protocol < Protocol::OLDEST_LIVE
    }

    /// Whether every member checks the epochs of coordinators (rule P19).
    pub fn has_epochs(&self) -> bool {
        self.protocol >= Protocol::numbered(8)
    }

    /// Whether every member can share and store sync points, and the risks that commits accept (rule P24).
    pub fn keeps_sync_points(&self) -> bool {
        self.protocol >= Protocol::numbered(8)
    }

    /// Whether all operations on a bucket go through consensus. This cannot be turned off.
    pub fn is_linearizable(&self, bucket: BucketId) -> bool {
        self.options_of(bucket).linearizable
    }

    /// Whether updates can merge in a bucket (rule P18): it is last-writer-wins, and not linearizable.
    pub fn is_convergent(&self, bucket: BucketId) -> bool {
        self.buckets.get(&bucket).is_some_and(|bucket| bucket.conflict_policy == ConflictPolicy::Lww)
            && !self.is_linearizable(bucket)
    }

    /// Whether a bucket can hold sets and maps: any put in it replaces the key.
    pub fn allows_collections(&self, bucket: BucketId) -> bool {
        self.is_convergent(bucket) || self.is_linearizable(bucket)
    }

    /// Whether a node is on its way out, so that it should not store hints: it is leaving, or its join is
    /// being cancelled. A cancelled joiner that still owns partitions may have to stay, since they cannot
    /// move back to owners that are down.
    pub(crate) fn is_leaving(&self, node: NodeId) -> bool {
        let is_cancelled = self.transition.as_ref().is_some_and(|transition| transition.is_cancelled);
        let is_unwanted =
            || self.transition.as_ref().is_some_and(|transition| !transition.target.contains_key(&node));
        let owns_any = || self.ring.lists().iter().any(|list| list.contains(&node));
        let leaves = |member: &Member| match member.status {
            Status::Leaving => !is_cancelled,
            Status::Joining => (is_cancelled || is_unwanted()) && !owns_any(),
            _ => false,
        };
        self.members.get(&node).is_none_or(leaves)
    }

    /// Whether a node is leaving and holds no partition any more.
    pub(crate) fn is_departing(&self, node: NodeId) -> bool {
        self.transition.is_some() && self.is_leaving(node) && self.held_by(node).next().is_none()
    }

    /// Whether a node's join can still be cancelled. It may then be dismissed while unreachable.
    pub fn is_joining(&self, node: NodeId) -> bool {
        self.members.get(&node).is_some_and(|member| member.status == Status::Joining)
    }

    /// Whether a node may create versions as a fallback. It may hold the only copy, so the cluster must be
    /// certain to wait for it.
    pub(crate) fn may_mint_for_others(&self, node: NodeId) -> bool {
        !self.is_leaving(node) && !self.is_joining(node)
    }

    pub fn hash(&self) -> u128 {
        self.protocol_and_hash().1
    }

    /// The oldest protocol that can encode this version, and the hash of that encoding.
    pub(crate) fn protocol_and_hash(&self) -> (Protocol, u128) {
        let (protocol, bytes) = encode_oldest(self);
        let hash = blake3::hash(&bytes);
        (protocol, u128::from_be_bytes(*hash.as_bytes().first_chunk().expect("a hash has 32 bytes")))
    }

    /// The time to allow a node for processing one version. It grows with the ring, since each version is
    /// encoded, sent and stored whole.
    pub(crate) fn pause_ms(&self) -> u64 {
        u64::from(self.partitions.count()) / 32
    }

    pub fn version_id(&self) -> VersionId {
        VersionId { lineage: self.lineage, version: self.version }
    }

    /// A partition's placement, including any move in progress.
    pub fn placed(&self, partition: PartitionId) -> Placed<'_> {
        let moving = self.transition.as_ref().and_then(|transition| transition.moves.get(&partition));
        self.placed_by(partition, self.epochs.get(&partition), moving)
    }

    /// Every partition's placement in ring order, without a lookup for each.
    pub(crate) fn all_placed(&self) -> impl Iterator<Item = (PartitionId, Placed<'_>)> {
        let mut epochs = self.epochs.iter().peekable();
        let mut moves = self.transition.iter().flat_map(|transition| &transition.moves).peekable();
        self.partitions.iter().map(move |partition| {
            let epoch = epochs.next_if(|(of, _)| **of == partition).map(|(_, epoch)| epoch);
            let moving = moves.next_if(|(of, _)| **of == partition).map(|(_, moving)| moving);
            (partition, self.placed_by(partition, epoch, moving))
        })
    }

    fn placed_by<'a>(
        &'a self,
        partition: PartitionId,
        epoch: Option<&u64>,
        moving: Option<&'a Moving>,
    ) -> Placed<'a> {
        let current = self.ring.owners(partition);
        let epoch = epoch.copied().unwrap_or(1);
        match moving {
            Some(moving) if moving.phase != Phase::Old => {
                let resizes = self.is_resize(current, &moving.next);
                Placed { current, next: Some(&moving.next), phase: moving.phase, epoch, resizes }
            }
            _ => Placed { current, next: None, phase: Phase::Old, epoch, resizes: false },
        }
    }

    /// The partitions for which a node receives writes, in ring order.
    pub fn held_by(&self, node: NodeId) -> impl Iterator<Item = PartitionId> + '_ {
        self.all_placed().filter_map(move |(partition, placed)| placed.is_holder(node).then_some(partition))
    }

    /// The partitions for which a node serves reads, in ring order.
    pub fn served_by(&self, node: NodeId) -> impl Iterator<Item = PartitionId> + '_ {
        self.all_placed()
            .filter_map(move |(partition, placed)| placed.readers().contains(&node).then_some(partition))
    }

    /// The members that vote on the next version: those that hold data and are not lost. Joiners do not vote,
    /// so failed joiners cannot block the cancellation of their join.
    pub fn voters(&self) -> impl Iterator<Item = NodeId> + '_ {
        let votes = |member: &Member| matches!(member.status, Status::Active | Status::Leaving);
        self.members.iter().filter(move |(_, member)| votes(member)).map(|(&node, _)| node)
    }

    pub fn majority(&self) -> usize {
        self.voters().count() / 2 + 1
    }

    /// The name of a current or former member, or the id of any other node.
    pub fn name_of(&self, node: NodeId) -> String {
        let member = self.members.get(&node).map(|member| &member.name);
        member.or_else(|| self.left.get(&node)).map_or_else(|| node.to_string(), Name::to_string)
    }

    /// A copy with the next version number and this parent hash.
    #[must_use]
    pub fn successor(&self, parent: u128) -> Self {
        Self { version: self.version + 1, parent, ..self.clone() }
    }

    /// The part of the metadata that clients may see.
    pub fn to_map(&self) -> ClusterMap {
        let member = |member: &Member| dynamo_types::map::Member {
            name: member.name.clone(),
            address: member.address,
            zone: member.zone.clone(),
        };
        ClusterMap {
            cluster: self.cluster,
            name: self.name.clone(),
            version: self.version,
            quorum: self.quorum,
            strict: self.strict,
            durability: self.durability,
            value_bytes_max: self.value_bytes_max,
            siblings_max: self.siblings_max,
            partitions: self.partitions,
            members: self.members.iter().map(|(&node, entry)| (node, member(entry))).collect(),
            replicas: self.all_placed().map(|(_, placed)| placed.readers().to_vec()).collect(),
            buckets: self.buckets.clone().into_iter().collect(),
        }
    }
}

/// A version of the cluster metadata together with the cluster secret, which only members may see.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterMetadata {
    pub state: ClusterState,
    /// The key that authenticates contexts (rule P4).
    pub secret: Secret,
}
