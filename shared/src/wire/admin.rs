//! The admin plane: requests that change the cluster.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::error::Failure;
use crate::id::{BucketId, Name, NodeId, OperationId, PlanId};
use crate::key::Key;
use crate::level::Durability;
use crate::map::{ClusterSettings, ConflictPolicy};
use crate::quorum::Quorum;
use crate::token::Partitions;
use crate::wire::access::{Grant, SecretHash};
use crate::wire::plan::Change;
use crate::wire::protocol::{MessageSince, Protocol};
use crate::wire::repair::Scope;

/// An administrative request. The sender is identified by its certificate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Admin {
    /// Bootstraps a cluster from uninitialised nodes with empty stores.
    Init(Init),
    /// Stages ring changes, all or none.
    Stage {
        /// The changes, in order.
        changes: Vec<Change>,
    },
    /// Discards the staged changes with these numbers, or all of them if the list is empty.
    Clear {
        /// [`crate::wire::plan::Staged::number`].
        numbers: Vec<u64>,
    },
    /// Commits the plan of the staged changes, and starts moving partitions.
    Commit(Commit),
    /// Cancels a running operation. Partitions that were not handed over stay with their old owners.
    Cancel {
        /// The operation to cancel.
        operation: OperationId,
    },
    /// Changes the transfer limits with immediate effect. `None` keeps a limit unchanged.
    Limit {
        /// The maximum rate at which each node receives data. Zero is unlimited.
        bytes_per_second: Option<u64>,
        /// Maximum number of partitions that move concurrently in the cluster. At least 1.
        partitions_at_once: Option<u32>,
    },
    /// Pauses or resumes transfers.
    Pause {
        /// `false` resumes them.
        pause: bool,
    },
    /// Creates a bucket, or changes its settings.
    SetBucket {
        /// The bucket name.
        name: Name,
        /// Whether the bucket must be new (or else a conflict), must exist (or else not found), or may be
        /// either.
        expects: BucketExpects,
        /// The settings to change.
        patch: Box<BucketPatch>,
    },
    /// Deletes a bucket and its data. Its id is never reused, even by a new bucket of the same name.
    DeleteBucket {
        /// An id rather than a name, so that a concurrently recreated bucket is not deleted.
        bucket: BucketId,
    },
    /// Starts an anti-entropy repair between the receiving node and the other owners of its partitions.
    Repair(Scope),
    /// Makes the receiving node read and verify its stored records.
    Verify(Scope),
    /// Deletes quarantined records on the receiving node.
    DropQuarantined {
        /// The records to delete.
        keys: Vec<(BucketId, Key)>,
    },
    /// Starts hinted handoff on the receiving node now. Owners that are down are skipped.
    SendHints {
        /// Only hints for this owner.
        owner: Option<NodeId>,
    },
    /// Drops the receiving node's hints for an unavailable owner.
    DropHints {
        /// The target of the hints.
        owner: NodeId,
        /// If `false`, W other owners must first acknowledge each record. If `true`, hints are deleted
        /// unconditionally, which loses any acknowledged write that has no other copy.
        accepts_loss: bool,
    },
    /// Drains the receiving node: other nodes take over its work where they can, so that it can stop without
    /// affecting clients. A restart ends the drain.
    Drain {
        /// `false` returns the node to service.
        drain: bool,
    },
    /// Changes the cluster-wide defaults.
    SetCluster {
        /// The expected current settings. A mismatch is a conflict.
        before: ClusterSettings,
        /// The expected metadata version. A mismatch is a conflict; `None` accepts any version.
        version: Option<u64>,
        /// The new settings.
        after: ClusterSettings,
    },
    /// Revokes certificates permanently.
    Revoke {
        /// The certificates to revoke.
        certificates: Vec<RevokedCertificate>,
    },
    /// Finishes an upgrade. Every member must then support this protocol, so rolling back is impossible.
    FinishUpgrade(#[serde(with = "MessageSince::<2>")] Protocol),
    /// Issues an access token with this secret hash and these permissions.
    IssueToken(#[serde(with = "MessageSince::<2>")] (SecretHash, Grant)),
    /// Revokes the access token with this name.
    RevokeToken(#[serde(with = "MessageSince::<2>")] Name),
}

/// A certificate to revoke.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokedCertificate {
    /// The serial number, in lowercase hexadecimal.
    pub serial: String,
    /// The holder's role and name, if known. For display only.
    pub holder: Option<String>,
}

/// A precondition on the existence of a bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum BucketExpects {
    /// The bucket must not exist.
    Absent,
    /// The bucket must exist.
    Present,
    /// No precondition.
    Either,
}

/// Changes to a bucket's settings. `None` keeps a setting, and `Some(None)` resets it to the default.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct BucketPatch {
    /// [`crate::map::Bucket::r`].
    pub r: Option<Option<u8>>,
    /// [`crate::map::Bucket::w`].
    pub w: Option<Option<u8>>,
    /// [`crate::map::Bucket::strict`].
    pub strict: Option<Option<bool>>,
    /// [`crate::map::Bucket::durability`].
    pub durability: Option<Option<Durability>>,
    /// [`crate::map::Bucket::conflict_policy`].
    pub conflict_policy: Option<ConflictPolicy>,
    /// [`crate::map::Bucket::value_bytes_max`].
    pub value_bytes_max: Option<Option<u64>>,
    /// [`crate::map::Bucket::time_to_live_ms`].
    pub time_to_live_ms: Option<Option<u64>>,
    /// [`crate::map::Bucket::siblings_max`].
    pub siblings_max: Option<Option<u32>>,
}

/// A request to commit a plan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Commit {
    /// The plan that was reviewed. It is a conflict if the ring or the staged changes now differ.
    pub plan: PlanId,
    /// Whether to override the blockers that allow it.
    pub insist: bool,
    /// Commits these changes despite a lost majority. They are passed here because staging also needs a
    /// majority.
    ///
    /// This starts a new metadata lineage. Unreachable members adopt it when they return, unless they have
    /// advanced the old lineage or were removed.
    pub without_majority: Option<Vec<Change>>,
}

/// The initial cluster metadata.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Init {
    /// The cluster name.
    pub name: Name,
    /// N, and the cluster's R and W.
    pub quorum: Quorum,
    /// The partition count Q, which cannot be changed later.
    pub partitions: Partitions,
    /// Whether quorums are strict by default. Buckets and requests can override it.
    pub strict: bool,
    /// The default durability. Buckets and requests can override it.
    pub durability: Durability,
    /// Maximum value size, in bytes.
    pub value_bytes_max: u64,
    /// The buckets to create; `default` is always among them.
    pub buckets: Vec<Name>,
    /// The initial members, including the node that receives the request.
    pub members: Vec<InitMember>,
}

/// An initial member, from its [`crate::wire::look::Whoami`] response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InitMember {
    /// The node id.
    pub node: NodeId,
    /// The node name.
    pub name: Name,
    /// The node's advertised address.
    pub address: SocketAddr,
    /// The node's zone (failure domain).
    pub zone: Name,
    /// The node's relative share of the ring. At least 1.
    pub weight: u32,
}

/// The result of a successful administrative request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Done {
    /// Every member has adopted the initial cluster metadata.
    Initialised {
        /// The metadata version, which is 1.
        version: u64,
    },
    /// The changes were staged.
    Staged {
        /// The resulting metadata version.
        version: u64,
        /// The numbers assigned to the changes.
        numbers: Vec<u64>,
    },
    /// Staged changes were discarded.
    Cleared {
        /// The resulting metadata version.
        version: u64,
        /// The numbers of the discarded changes.
        numbers: Vec<u64>,
    },
    /// The plan was committed, and an operation is executing it.
    Committed {
        /// The resulting metadata version.
        version: u64,
        /// The new operation.
        operation: OperationId,
    },
    /// The operation is being cancelled.
    Cancelling {
        /// The resulting metadata version.
        version: u64,
    },
    /// A setting was changed, such as the transfer limits or whether transfers are paused.
    Set {
        /// The resulting metadata version.
        version: u64,
    },
    /// The bucket was created or updated.
    BucketSet {
        /// The resulting metadata version.
        version: u64,
        /// The bucket id.
        id: BucketId,
        /// Whether the bucket was created.
        is_new: bool,
    },
    /// The bucket was deleted. Its data is removed in the background.
    BucketDeleted {
        /// The resulting metadata version.
        version: u64,
    },
    /// The receiving node has started the task.
    Begun,
    /// Quarantined records were deleted.
    Dropped {
        /// The number of records.
        records: u64,
    },
}

/// The response to an [`Admin`] request.
pub type AdminResult = Result<Done, Failure>;
