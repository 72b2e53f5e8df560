//! The operator's view of anti-entropy repair, verification, quarantine and tombstone collection.

use serde::{Deserialize, Serialize};

use crate::id::{BucketId, NodeId};
use crate::key::{Key, Value};
use crate::token::PartitionId;
use crate::wire::types::{Collection, DataType};

/// The scope of a repair or verification. The default covers everything.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Scope {
    /// Only fetch rows of this bucket.
    pub bucket: Option<BucketId>,
    /// Only this partition.
    pub partition: Option<PartitionId>,
    /// Only repair with this peer.
    pub peer: Option<NodeId>,
}

/// The kind of a [`Task`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TaskKind {
    /// Runs anti-entropy with the other owners.
    Repair,
    /// Reads all stored records to detect corruption.
    Verify,
}

/// The progress of a repair or verification on one node. It is not persisted: a restart ends it, and repairs
/// all partitions anyway.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Task {
    /// The kind of task.
    pub kind: TaskKind,
    /// The data that the task covers.
    pub scope: Scope,
    /// The start time by the node's clock, in Unix milliseconds.
    pub started_ms: u64,
    /// The end time. `None` while the task is running.
    pub ended_ms: Option<u64>,
    /// The units of work: (partition, peer) pairs for a repair, and partitions for a verification.
    pub total: u32,
    /// The completed units.
    pub done: u32,
    /// Missing records fetched by a repair, or records read by a verification.
    pub records: u64,
    /// The size of their values, in bytes.
    pub bytes: u64,
    /// Corrupt records that a verification found.
    pub damaged: u64,
    /// Corrupt records that were restored from other owners.
    pub refilled: u64,
    /// Merkle leaves that a verification corrected because they did not match their rows.
    pub leaves_mended: u64,
    /// The reason why the task is stalled, if known.
    pub stalled: Option<String>,
}

/// A node's repair status.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RepairStatus {
    /// The last task of each kind, the newest first.
    pub tasks: Vec<Task>,
    /// The interval of scheduled anti-entropy, in milliseconds.
    pub interval_ms: u64,
    /// The last scheduled anti-entropy round with each peer.
    pub rounds: Vec<Round>,
    /// Running anti-entropy exchanges, oldest first.
    pub comparisons: Vec<Comparison>,
    /// The backlog and blockers of tombstone collection.
    pub reaping: Reaping,
    /// The number of records in quarantine because only this node's outdated store had them.
    pub quarantined: u64,
}

/// A running anti-entropy exchange with another owner (Dynamo §4.7).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Comparison {
    /// The peer.
    pub peer: NodeId,
    /// The reason for the exchange.
    pub purpose: ComparisonPurpose,
    /// How many partitions are left to compare.
    pub partitions: u32,
    /// The time since the exchange started, in milliseconds.
    pub age_ms: u64,
}

/// The reason for an anti-entropy exchange.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ComparisonPurpose {
    /// The node is catching up after a start.
    CatchUp,
    /// The node is a new owner, and is fetching its data.
    Fill,
    /// The peer has an old copy that is about to be deleted.
    Verify,
    /// The repair interval has elapsed, or the peer has returned.
    Scheduled,
    /// The peer has found a difference.
    Invited,
    /// An administrator requested a repair.
    Demanded,
}

/// The last scheduled anti-entropy round over all partitions shared with one peer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Round {
    /// The peer.
    pub peer: NodeId,
    /// How many partitions are shared.
    pub partitions: u32,
    /// The time since the last complete round ended, in milliseconds. `None` before the first.
    pub ended_ms_ago: Option<u64>,
    /// The number of partitions that differed.
    pub differed: u32,
    /// The number of records fetched.
    pub records: u64,
}

/// The status of purging tombstones and obsolete clock entries (rule P9), in the partitions for which this
/// node leads it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Reaping {
    /// The number of rows that are eligible for purging or trimming.
    pub waiting: u64,
    /// How long the oldest of them has been eligible, in milliseconds. Zero if there are none.
    pub waiting_ms: u64,
    /// The blockers, if any.
    pub held_up: Vec<HeldUp>,
}

/// A blocker of tombstone collection.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldUp {
    /// The member responsible, if there is a single one.
    pub node: Option<NodeId>,
    /// A description of the cause.
    pub reason: String,
}

/// A quarantined record. No other replica has it, so it may have been deleted while this node's store was
/// offline.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quarantined {
    /// The bucket.
    pub bucket: BucketId,
    /// The key.
    pub key: Key,
    /// When it was quarantined by the node's clock, in Unix milliseconds.
    pub at_ms: u64,
    /// The record's values. Empty if it is corrupt and unreadable.
    pub values: Vec<QuarantinedValue>,
    /// The record's size in bytes.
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
    /// A collection takes two values, its type and its encoding.
    pub fn of_collection(data_type: DataType, encoded: Self) -> Vec<Self> {
        vec![
            Self { value: Some(data_type.name().into()), wall_ms: 0, expires_ms: encoded.expires_ms },
            encoded,
        ]
    }
}

/// One value of a quarantined record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuarantinedValue {
    /// The value, or `None` for a tombstone.
    pub value: Option<Value>,
    /// When it was written, in Unix milliseconds.
    pub wall_ms: u64,
    /// The expiry time in Unix milliseconds, if any.
    pub expires_ms: Option<u64>,
}

/// A page of quarantined records.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuarantinePage {
    /// The records, in token order.
    pub records: Vec<Quarantined>,
    /// Pass this as `after` to get the next page. `None` on the last page.
    pub next: Option<(BucketId, Key)>,
}
