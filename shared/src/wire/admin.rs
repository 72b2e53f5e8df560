//! The arguments and results of a [`Command`](super::control::Command).

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::error::Failure;
use crate::id::{BucketId, Name, NodeId, OperationId, PlanId};
use crate::level::Durability;
use crate::quorum::Quorum;
use crate::token::Partitions;
use crate::wire::plan::Change;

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

/// An initial member, from its [`crate::wire::status::Whoami`] response.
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

/// The response to a [`Command`](super::control::Command) request.
pub type AdminResult = Result<Done, Failure>;
