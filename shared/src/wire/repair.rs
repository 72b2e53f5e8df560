//! Repair as operators see it: replicas that are compared, records that are read back, what was set aside, and what holds up
//! the reaping of deleted keys.

use serde::{Deserialize, Serialize};

use crate::id::{BucketId, NodeId};
use crate::key::{Key, Value};
use crate::token::PartitionId;
use crate::wire::types::{Collection, DataType};

/// What a node is to compare with the other owners, or to read back. Everything, unless something is given.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Scope {
    /// Only rows of this bucket are taken in.
    pub bucket: Option<BucketId>,
    /// Only this partition.
    pub partition: Option<PartitionId>,
    /// Only comparisons with this node.
    pub peer: Option<NodeId>,
}

/// What a task does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TaskKind {
    /// Compares partitions with their other owners.
    Repair,
    /// Reads everything back.
    Verify,
}

/// Where a task of one node stands. It lives in the node's memory: a restart ends it, and compares everything anyway.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Task {
    /// What it does.
    pub kind: TaskKind,
    /// What it covers.
    pub scope: Scope,
    /// When it was begun, in milliseconds since 1970, by the node's clock.
    pub started_ms: u64,
    /// When it ended; `None`: it is under way.
    pub ended_ms: Option<u64>,
    /// Pairs of partition and peer to compare; partitions to read back.
    pub total: u32,
    /// How many of them are done.
    pub done: u32,
    /// Repair: records that this node lacked and took in. Verify: records read.
    pub records: u64,
    /// Bytes of their values.
    pub bytes: u64,
    /// Verify: damaged records found.
    pub damaged: u64,
    /// Verify: of those, refilled from the other owners.
    pub refilled: u64,
    /// Verify: Merkle leaves that were not the sum of their rows, and were set right.
    pub leaves_mended: u64,
    /// Why it does not get on, where that is known.
    pub stalled: Option<String>,
}

/// What a node says of its repairs.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RepairStatus {
    /// The last task of each kind, the newest first.
    pub tasks: Vec<Task>,
    /// How often partitions are compared on a schedule, in milliseconds.
    pub interval_ms: u64,
    /// For each peer: how the last comparison on a schedule with it went.
    pub rounds: Vec<Round>,
    /// The comparisons that are under way, the oldest first.
    pub comparisons: Vec<Comparison>,
    /// What is reaped, and what holds it up.
    pub reaping: Reaping,
    /// Records that were set aside, because only this node's returned store had them.
    pub quarantined: u64,
}

/// A comparison of this node's partitions with another owner's that is under way (Dynamo §4.7).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Comparison {
    /// With whom.
    pub peer: NodeId,
    /// What for.
    pub purpose: ComparisonPurpose,
    /// How many partitions are left to compare.
    pub partitions: u32,
    /// For how long it has been under way, in milliseconds.
    pub age_ms: u64,
}

/// What a comparison is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ComparisonPurpose {
    /// The node has started, and finds out what it missed.
    CatchUp,
    /// It is a new owner.
    Fill,
    /// The other has an old copy that is to go.
    Verify,
    /// It was time, or the other came back.
    Scheduled,
    /// The other has found a difference.
    Invited,
    /// An administrator wants it.
    Demanded,
}

/// The last comparison on a schedule of everything that is shared with one peer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Round {
    /// With whom.
    pub peer: NodeId,
    /// How many partitions are shared.
    pub partitions: u32,
    /// How long ago the last whole round ended, in milliseconds; `None`: none has yet.
    pub ended_ms_ago: Option<u64>,
    /// How many partitions differed in it.
    pub differed: u32,
    /// How many records were taken in during it.
    pub records: u64,
}

/// The reaping of deleted keys and of dead clock entries (rule P9), as the node sees it that leads it for its partitions.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Reaping {
    /// Rows here that could be reaped or trimmed, of partitions that this node leads.
    pub waiting: u64,
    /// For how long the oldest of them has been seen dead, in milliseconds; zero: nothing waits.
    pub waiting_ms: u64,
    /// Who holds it up, and why; empty: nobody.
    pub held_up: Vec<HeldUp>,
}

/// A member that holds reaping up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldUp {
    /// Who; `None`: it is not one member's.
    pub node: Option<NodeId>,
    /// Why, in words.
    pub reason: String,
}

/// A record that was set aside: nobody else has it, and it may have been deleted while this node's store was away.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quarantined {
    /// Its bucket.
    pub bucket: BucketId,
    /// Its key.
    pub key: Key,
    /// When it was set aside, in milliseconds since 1970, by the node's clock.
    pub at_ms: u64,
    /// Its values. Empty: it was damaged, and could not be read.
    pub values: Vec<QuarantinedValue>,
    /// How many bytes the record had.
    pub bytes: u64,
}

impl Quarantined {
    /// The set or map that it held, and when that expires.
    pub fn collection(&self) -> Option<(Collection, Option<u64>)> {
        let [name @ QuarantinedValue { wall_ms: 0, .. }, encoded] = self.values.as_slice() else {
            return None;
        };
        let collection = Collection::decode(encoded.value.as_ref()?)?;
        (name.value == Some(collection.data_type().name().into())).then_some((collection, encoded.expires_ms))
    }
}

impl QuarantinedValue {
    /// A collection takes two values, its type and its encoding. Older tools refuse to restore two values to such a bucket.
    pub fn of_collection(data_type: DataType, encoded: Self) -> Vec<Self> {
        vec![
            Self { value: Some(data_type.name().into()), wall_ms: 0, expires_ms: encoded.expires_ms },
            encoded,
        ]
    }
}

/// One value of a record that was set aside.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuarantinedValue {
    /// The bytes, or `None`: a deletion.
    pub value: Option<Value>,
    /// When it was written, in milliseconds since 1970.
    pub wall_ms: u64,
    /// When it hides, in milliseconds since 1970; `None`: never.
    pub expires_ms: Option<u64>,
}

/// A page of what was set aside.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuarantinePage {
    /// In the order of the ring.
    pub records: Vec<Quarantined>,
    /// Hand it back for the next page; `None`: this was the last.
    pub next: Option<(BucketId, Key)>,
}
