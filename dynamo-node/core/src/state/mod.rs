//! The cluster metadata: members, replica lists, buckets, settings and operations in one versioned document
//! (rule P12).
//!
//! This module has only types and pure functions. `metadata` replicates the document and `admin` changes it.
//! Local observations, such as liveness, are in `membership`.

pub mod consensus;
pub mod packed;
pub mod quorums;
pub mod replication;
pub mod transition;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};
use shared::id::{BucketId, ClusterId, Name, NodeId};
use shared::level::Durability;
use shared::map::{Bucket, ClusterMap, ConflictPolicy, SIBLINGS_MAX};
use shared::quorum::Quorum;
use shared::token::{PartitionId, Partitions};
use shared::wire::access::{AccessToken, SecretHash};
use shared::wire::cluster::{Phase, Revoked, RingChange, TransferLimits};
use shared::wire::control::Tuning;
use shared::wire::operation::Operation;
use shared::wire::options::{BucketOptions, TokenOptions};
use shared::wire::plan::Staged;
use shared::wire::protocol::{DemandSince, Protocol, Required, encode_oldest};

use crate::ring::Ring;
use crate::ring::phase::Placed;
use crate::ring::placement::Candidate;
use crate::version::context::Secret;
use replication::Replication;
use transition::{Moving, Transition};

/// Where a member stands, as declared (Dynamo §4.8.1). Who waits is no member yet, and who left is none any more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Status {
    /// It is admitted, and takes its share in. It has no vote yet.
    Joining,
    /// It holds its share.
    Active,
    /// It hands over what it holds.
    Leaving,
    /// An administrator has said that it is lost: it is replaced or removed. It has no vote.
    Lost,
}

/// A member, as declared.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// What people call it.
    pub name: Name,
    /// Where it listens.
    pub address: SocketAddr,
    /// Its failure zone.
    pub zone: Name,
    /// Its share of the ring relative to the others'.
    pub weight: u32,
    /// Where it stands.
    pub status: Status,
}

impl Member {
    /// It as placement sees it.
    pub fn candidate(&self, node: NodeId) -> Candidate {
        Candidate { node, zone: self.zone.clone(), weight: self.weight }
    }
}

/// A line of versions, and a version in it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Edition {
    /// Random bits drawn when the line began.
    pub lineage: u64,
    /// Counts versions; a new line counts on.
    pub version: u64,
}

/// One version of the cluster metadata.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterState {
    /// The cluster's id, which every certificate carries.
    pub cluster: ClusterId,
    /// What people call it.
    pub name: Name,
    /// The line of versions that this one stands in: random bits drawn when it began.
    pub lineage: u64,
    /// Counts versions from 1.
    pub version: u64,
    /// The hash of the version before; zero for the first.
    pub parent: u128,
    /// The lines that this one branched off, with the last version of each that it shares.
    pub ancestors: Vec<Edition>,
    /// Every member.
    pub members: BTreeMap<NodeId, Member>,
    /// Which memory of its votes a member has, where that is not its first (`metadata/memory`).
    pub memories: BTreeMap<NodeId, u64>,
    /// Former members. Neither id nor name is used again (invariant M5).
    pub left: BTreeMap<NodeId, Name>,
    /// Q, for good.
    pub partitions: Partitions,
    /// Who holds which partition.
    #[serde(with = "packed")]
    pub ring: Ring,
    /// The version in which replica lists, members' weights or zones last changed: what plans start from.
    pub ring_version: u64,
    /// The version in which a partition's placement last changed; of those that ever moved.
    pub epochs: BTreeMap<PartitionId, u64>,
    /// N, and the cluster's R and W. While N changes, a partition's are [`Self::quorum_of`] its list.
    pub quorum: Quorum,
    /// Whether only owners count unless a bucket or a request says otherwise.
    pub strict: bool,
    /// What counts as written unless a bucket or a request says otherwise.
    pub durability: Durability,
    /// Longest value, in bytes.
    pub value_bytes_max: u64,
    /// Most siblings that a key may have, unless its bucket says otherwise.
    pub siblings_max: u32,
    /// Every bucket by its id.
    pub buckets: BTreeMap<BucketId, Bucket>,
    /// Certificates that are believed no more, by serial number; nodes turn away whoever shows one.
    pub revoked: BTreeMap<String, Revoked>,
    /// Deleted buckets, by what they were called. Their ids are never used again, and what has one of them is nowhere taken in.
    pub retired: BTreeMap<BucketId, Name>,
    /// Changes that wait to be committed, in order.
    pub staged: Vec<Staged>,
    /// How many changes were ever staged.
    pub staged_ever: u64,
    /// How fast transfers may go.
    pub limits: TransferLimits,
    /// The change of the ring that is under way: one at a time.
    pub transition: Option<Transition>,
    /// Operations that ended, the newest first, at most [`OPERATIONS_KEPT`].
    pub operations: Vec<Operation>,
    /// How the ring came to be what it is, the newest first, at most [`CHANGES_KEPT`].
    #[serde(with = "packed")]
    pub history: Vec<RingChange>,
    /// The protocol that every member has to speak: no version of this document says what takes a newer one.
    #[serde(with = "Required")]
    pub protocol: Protocol,
    /// Who is let in over HTTP and the Redis protocol without a certificate.
    #[serde(with = "DemandSince::<2>")]
    pub access_tokens: BTreeMap<SecretHash, AccessToken>,
    /// Further cluster-wide settings.
    #[serde(with = "DemandSince::<3>")]
    pub tuning: Tuning,
    /// Bucket options that differ from the default.
    #[serde(with = "DemandSince::<3>")]
    pub bucket_options: BTreeMap<BucketId, BucketOptions>,
    /// Token options that differ from the default.
    #[serde(with = "DemandSince::<3>")]
    pub token_options: BTreeMap<Name, TokenOptions>,
    /// Changes of the replication factor.
    #[serde(with = "DemandSince::<3>")]
    pub replication: Replication,
}

/// How many ended operations the document keeps: enough to look back at a busy week, and few bytes.
pub const OPERATIONS_KEPT: usize = 16;

/// How many changes of the ring the document keeps.
pub const CHANGES_KEPT: usize = 32;

/// How many former replica lists all kept changes may have together; beyond it the oldest lose theirs. Lists are most of
/// what the document weighs, and it travels whole.
pub const FORMER_LISTS_KEPT: usize = 16_384;

/// Partitions that may be on the move at once unless an administrator says otherwise: some tens of nodes have work, and a
/// joiner that dies takes no more than these along.
pub const PARTITIONS_AT_ONCE: u32 = 64;

/// The limits that a cluster begins with: none on the rate, since a cluster that was just made has nothing to be careful of.
pub const FIRST_LIMITS: TransferLimits =
    TransferLimits { bytes_per_second: 0, partitions_at_once: PARTITIONS_AT_ONCE, is_paused: false };

/// What a first version says; the rest follows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct First {
    /// The cluster's id, which every certificate carries.
    pub cluster: ClusterId,
    /// What people call it.
    pub name: Name,
    /// Random bits: the line that begins here.
    pub lineage: u64,
    /// Every first member.
    pub members: BTreeMap<NodeId, Member>,
    /// Q, for good.
    pub partitions: Partitions,
    /// Who holds which partition.
    pub ring: Ring,
    /// N, and the cluster's R and W.
    pub quorum: Quorum,
    /// Whether only owners count unless a bucket or a request says otherwise.
    pub strict: bool,
    /// What counts as written unless a bucket or a request says otherwise.
    pub durability: Durability,
    /// Longest value, in bytes.
    pub value_bytes_max: u64,
    /// Every bucket by its id.
    pub buckets: BTreeMap<BucketId, Bucket>,
}

impl From<First> for ClusterState {
    fn from(first: First) -> Self {
        // Each step of a change takes a version, so a large ring takes large steps.
        let partitions_at_once = PARTITIONS_AT_ONCE.max(first.partitions.count() / 64);
        Self {
            cluster: first.cluster,
            name: first.name,
            lineage: first.lineage,
            version: 1,
            parent: 0,
            ancestors: Vec::new(),
            members: first.members,
            memories: BTreeMap::new(),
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
            retired: BTreeMap::new(),
            staged: Vec::new(),
            staged_ever: 0,
            limits: TransferLimits { partitions_at_once, ..FIRST_LIMITS },
            transition: None,
            operations: Vec::new(),
            history: Vec::new(),
            protocol: Protocol::FIRST,
        }
    }
}

impl ClusterState {
    /// A bucket's options.
    pub fn options_of(&self, bucket: BucketId) -> BucketOptions {
        self.bucket_options.get(&bucket).copied().unwrap_or_default()
    }

    /// Whether all operations on a bucket go through consensus. This never changes while it exists.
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

    /// Whether a node cannot keep anything for long: it leaves, or its joining is being taken back. As long as partitions are its own it
    /// may have to stay, since they cannot move back to owners that are down.
    pub(crate) fn is_leaving(&self, node: NodeId) -> bool {
        let is_cancelled = self.transition.as_ref().is_some_and(|transition| transition.is_cancelled);
        let owns_any = || self.ring.lists().iter().any(|list| list.contains(&node));
        let leaves = |member: &Member| match member.status {
            Status::Leaving => !is_cancelled,
            Status::Joining => is_cancelled && !owns_any(),
            _ => false,
        };
        self.members.get(&node).is_none_or(leaves)
    }

    /// Whether a node's joining can still be taken back. It may then be dismissed while it is away.
    pub(crate) fn is_joining(&self, node: NodeId) -> bool {
        self.members.get(&node).is_some_and(|member| member.status == Status::Joining)
    }

    /// Whether a node may make a write of which no owner hears. Only who is sure to be waited for may: nobody else may have it.
    pub(crate) fn may_mint_for_others(&self, node: NodeId) -> bool {
        !self.is_leaving(node) && !self.is_joining(node)
    }

    /// The hash of this version, 128 bits.
    pub fn hash(&self) -> u128 {
        self.form().1
    }

    /// The oldest protocol that can say all of this version, and the hash of what it says.
    pub(crate) fn form(&self) -> (Protocol, u128) {
        let (protocol, bytes) = encode_oldest(self);
        let hash = blake3::hash(&bytes);
        (protocol, u128::from_be_bytes(*hash.as_bytes().first_chunk().expect("a hash has 32 bytes")))
    }

    /// For how long a node is to be left alone with one version, in milliseconds: it is encoded, sent and stored whole, and grows with the ring.
    pub(crate) fn pause_ms(&self) -> u64 {
        u64::from(self.partitions.count()) / 32
    }

    /// Which version it is.
    pub fn edition(&self) -> Edition {
        Edition { lineage: self.lineage, version: self.version }
    }

    /// Where a partition is, and where it is going.
    pub fn placed(&self, partition: PartitionId) -> Placed<'_> {
        let moving = self.transition.as_ref().and_then(|transition| transition.moves.get(&partition));
        self.placed_by(partition, self.epochs.get(&partition), moving)
    }

    /// The same of every partition, clockwise, without a search for each.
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
        let (current, epoch) = (self.ring.owners(partition), epoch.copied().unwrap_or(1));
        match moving {
            Some(moving) if moving.phase != Phase::Old => {
                let resizes = self.is_resize(current, &moving.next);
                Placed { current, next: Some(&moving.next), phase: moving.phase, epoch, resizes }
            }
            _ => Placed { current, next: None, phase: Phase::Old, epoch, resizes: false },
        }
    }

    /// Every partition that a node has to take writes for, clockwise.
    pub fn held_by(&self, node: NodeId) -> impl Iterator<Item = PartitionId> + '_ {
        self.all_placed().filter_map(move |(partition, placed)| placed.is_holder(node).then_some(partition))
    }

    /// Every partition that a node answers for, clockwise.
    pub fn answered_by(&self, node: NodeId) -> impl Iterator<Item = PartitionId> + '_ {
        self.all_placed()
            .filter_map(move |(partition, placed)| placed.readers().contains(&node).then_some(partition))
    }

    /// The members that agree on the next version: those that hold data and are not given up. Joiners get their vote with
    /// their share, so that a handful of them which never come up cannot stop the cluster from taking them back.
    pub fn voters(&self) -> impl Iterator<Item = NodeId> + '_ {
        let votes = |member: &Member| matches!(member.status, Status::Active | Status::Leaving);
        self.members.iter().filter(move |(_, member)| votes(member)).map(|(&node, _)| node)
    }

    /// How many voters make a majority.
    pub fn majority(&self) -> usize {
        self.voters().count() / 2 + 1
    }

    /// The name of a member or former member, or its id where it is none.
    pub fn name_of(&self, node: NodeId) -> String {
        let member = self.members.get(&node).map(|member| &member.name);
        member.or_else(|| self.left.get(&node)).map_or_else(|| node.to_string(), Name::to_string)
    }

    /// The next version of this line, still equal in everything else.
    #[must_use]
    pub fn successor(&self, parent: u128) -> Self {
        Self { version: self.version + 1, parent, ..self.clone() }
    }

    /// Every zone that a member is in.
    pub fn zones(&self) -> BTreeSet<&Name> {
        self.members.values().map(|member| &member.zone).collect()
    }

    /// What a client may know of it.
    pub fn to_map(&self) -> ClusterMap {
        let member = |member: &Member| shared::map::Member {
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
            members: self.members.iter().map(|(&node, declared)| (node, member(declared))).collect(),
            replicas: self.all_placed().map(|(_, placed)| placed.readers().to_vec()).collect(),
            buckets: self.buckets.clone().into_iter().collect(),
        }
    }
}

/// A version, with what only nodes may know.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Declared {
    /// The document.
    pub state: ClusterState,
    /// What contexts are sealed with.
    pub secret: Secret,
}
