//! The admin plane: what changes the cluster.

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

/// What an administrator may ask for. Whoever asks is known by the certificate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Admin {
    /// Creates the first declared state out of waiting nodes with empty stores.
    Init(Init),
    /// Adds changes to those that wait to be committed: all of them, or none.
    Stage {
        /// In this order.
        changes: Vec<Change>,
    },
    /// Takes staged changes back: those with these numbers, or all if there are none.
    Clear {
        /// [`crate::wire::plan::Staged::number`].
        numbers: Vec<u64>,
    },
    /// Adopts the plan of what is staged, and begins to move partitions.
    Commit(Commit),
    /// Takes a running operation back: partitions that were not handed over stay where they were.
    Cancel {
        /// Which.
        operation: OperationId,
    },
    /// Changes how fast transfers may go, at once; what is `None` stays.
    Limit {
        /// Bytes a second that each node may take in; zero: no limit.
        bytes_per_second: Option<u64>,
        /// Partitions that may be on the move at once, in the whole cluster; at least 1.
        partitions_at_once: Option<u32>,
    },
    /// Stops transfers where they are, or lets them go on.
    Pause {
        /// `false`: go on.
        pause: bool,
    },
    /// Creates a bucket, or changes its settings.
    SetBucket {
        /// Its name.
        name: Name,
        /// Whether it is to be created (a conflict if there is one), to be changed (not found if there is none), or either.
        expects: BucketExpects,
        /// What is to change.
        patch: Box<BucketPatch>,
    },
    /// Deletes a bucket with everything in it. Its id is retired for ever; a new one of the same name is another.
    DeleteBucket {
        /// Its id, as it was read: a bucket that was deleted and made anew meanwhile is not meant.
        bucket: BucketId,
    },
    /// Has the node that is asked compare its partitions with their other owners, at once.
    Repair(Scope),
    /// Has the node that is asked read everything back that it holds.
    Verify(Scope),
    /// Has the node that is asked forget records that it has set aside.
    DropQuarantined {
        /// Which.
        keys: Vec<(BucketId, Key)>,
    },
    /// Has the node that is asked hand off what it keeps for others, at once. Who is away is passed over.
    SendHints {
        /// Only what is kept for this owner.
        owner: Option<NodeId>,
    },
    /// Has the node that is asked give up what it keeps for an owner that is away.
    DropHints {
        /// For whom.
        owner: NodeId,
        /// `false`: W of the other owners have to confirm each record first. `true`: it is forgotten as it is, and an
        /// acknowledged write that is nowhere else is lost.
        accepts_loss: bool,
    },
    /// Has the node that is asked leave its work to others as far as they can do it, so that it can be stopped without anybody
    /// noticing; or do its share again. Ends with a restart.
    Drain {
        /// `false`: it does its share again.
        drain: bool,
    },
    /// Changes what holds for the whole cluster where a bucket or a request says nothing else.
    SetCluster {
        /// The settings that were read; a conflict if they are others by now.
        before: ClusterSettings,
        /// The version of the declared state that was read; a conflict if it is another by now. `None`: any.
        version: Option<u64>,
        /// The settings that are wanted.
        after: ClusterSettings,
    },
    /// Has certificates believed no more, for good.
    Revoke {
        /// Which.
        certificates: Vec<RevokedCertificate>,
    },
    /// An upgrade is over: from now on every member has to speak this protocol, and nobody goes back to an older release.
    FinishUpgrade(#[serde(with = "MessageSince::<2>")] Protocol),
    /// Lets in whoever knows the secret of this hash.
    IssueToken(#[serde(with = "MessageSince::<2>")] (SecretHash, Grant)),
    /// Ends the access token of this name.
    RevokeToken(#[serde(with = "MessageSince::<2>")] Name),
}

/// A certificate that is to be believed no more.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokedCertificate {
    /// Its serial number, lower-case hexadecimal digits.
    pub serial: String,
    /// Whose it is, role and name, where that is known; for people.
    pub holder: Option<String>,
}

/// What an administrator takes for granted of a bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum BucketExpects {
    /// There is none of that name.
    Absent,
    /// There is one.
    Present,
    /// There may be one.
    Either,
}

/// Changes of a bucket's settings. `None`: as it was; `Some(None)`: the cluster's, or the default.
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

/// The adoption of a plan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Commit {
    /// The plan that was read; another one, of another base or of other changes, is not committed (a conflict).
    pub plan: PlanId,
    /// Whether blockers that may be insisted on are overridden.
    pub insist: bool,
    /// `Some`: without the agreement of a majority, which is lost. The changes are then given here, since nothing can be staged
    /// without one. A new lineage begins: members that are not reached take it over when they come back, unless they have gone
    /// on in the old one, or were removed.
    pub without_majority: Option<Vec<Change>>,
}

/// What the first declared state is to be.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Init {
    /// What people will call the cluster.
    pub name: Name,
    /// N, and the cluster's R and W.
    pub quorum: Quorum,
    /// Q, for good.
    pub partitions: Partitions,
    /// Whether only owners count unless a bucket or a request says otherwise.
    pub strict: bool,
    /// What counts as written unless a bucket or a request says otherwise.
    pub durability: Durability,
    /// Longest value, in bytes.
    pub value_bytes_max: u64,
    /// The buckets to create; `default` is always among them.
    pub buckets: Vec<Name>,
    /// Every first member, the node that is asked included.
    pub members: Vec<InitMember>,
}

/// A first member, as it described itself ([`crate::wire::look::Whoami`]).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InitMember {
    /// Its id.
    pub node: NodeId,
    /// Its name.
    pub name: Name,
    /// Where the others reach it.
    pub address: SocketAddr,
    /// Its failure zone.
    pub zone: Name,
    /// Its share of the ring relative to the others'; at least 1.
    pub weight: u32,
}

/// What came of it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Done {
    /// Every member has adopted the first declared state.
    Initialised {
        /// The version of it: 1.
        version: u64,
    },
    /// The changes wait to be committed.
    Staged {
        /// The version of the declared state that has them.
        version: u64,
        /// Their numbers.
        numbers: Vec<u64>,
    },
    /// So many staged changes were taken back.
    Cleared {
        /// The version of the declared state that lacks them.
        version: u64,
        /// Their numbers.
        numbers: Vec<u64>,
    },
    /// The plan is adopted; an operation carries it out.
    Committed {
        /// The version of the declared state that says so.
        version: u64,
        /// What to wait for.
        operation: OperationId,
    },
    /// The operation is being taken back.
    Cancelling {
        /// The version of the declared state that says so.
        version: u64,
    },
    /// The limits are in force, or transfers are paused, or go on.
    Set {
        /// The version of the declared state that says so.
        version: u64,
    },
    /// The bucket is as it was wanted.
    BucketSet {
        /// The version of the declared state that has it so.
        version: u64,
        /// Its id.
        id: BucketId,
        /// Whether it is new.
        is_new: bool,
    },
    /// The bucket is gone; what was in it is being removed.
    BucketDeleted {
        /// The version of the declared state that lacks it.
        version: u64,
    },
    /// The task is under way at the node that was asked.
    Begun,
    /// So many records that were set aside are forgotten.
    Dropped {
        /// How many.
        records: u64,
    },
}

/// The answer to an [`Admin`].
pub type AdminResult = Result<Done, Failure>;
