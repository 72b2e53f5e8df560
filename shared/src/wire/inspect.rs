//! What each replica stores for one key, unmerged. Inspecting repairs nothing.

use serde::{Deserialize, Serialize};

use super::client::{Ancestor, ClockEntry, Sibling};
use super::types::DataType;
use super::update::Contents;
use crate::id::NodeId;
use crate::key::Value;
use crate::protocol::InfoSince;

/// A counter with this many totals should be compacted: each node incarnation that increments it leaves one.
pub const COUNTER_TOTALS_WARNING: usize = 256;

/// The response to [`Verb::Inspect`](super::rpc::Verb::Inspect).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Inspection {
    /// Every owner in order, then the other members that hold a hint or an old copy.
    pub replicas: Vec<Replica>,
    /// The merge of all that they hold.
    pub merged: Stored,
}

impl Inspection {
    /// Creates an inspection result.
    pub fn new(replicas: Vec<Replica>, merged: Stored) -> Self {
        Self { replicas, merged }
    }
}

/// One node's response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Replica {
    /// The node.
    pub node: NodeId,
    /// Whether it owns the key.
    pub is_owner: bool,
    /// Whether its record equals the merge.
    pub is_current: bool,
    /// Its record, or why that is unknown.
    pub stored: Result<Stored, String>,
}

impl Replica {
    /// Creates a replica's entry.
    pub fn new(node: NodeId, is_owner: bool, is_current: bool, stored: Result<Stored, String>) -> Self {
        Self { node, is_owner, is_current, stored }
    }
}

/// One record. The default is that of a missing key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Stored {
    /// The type that a reader of this record alone would find. `None`: it has no value.
    pub data_type: Option<DataType>,
    /// What that reader would find.
    pub contents: Contents,
    /// The plain versions, including expired ones. A counter adds its totals to their value.
    pub base: Vec<Sibling>,
    /// The typed entries, including expired ones and those of a type that lost to a concurrent one.
    pub entries: Vec<Contribution>,
    /// The last TTL change of a typed key.
    pub ttl: Option<TtlChange>,
    /// The vector clock.
    pub clock: Vec<ClockEntry>,
    /// The size of the encoded record.
    pub bytes: u64,
    /// The common ancestors of the unexpired versions in `base`. Only [`Inspection::merged`] has any, because a replica's
    /// conflict may be resolved already.
    #[serde(with = "InfoSince::<8>")]
    pub ancestors: Vec<Ancestor>,
}

/// One entry of a typed key, with the write that made it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Contribution {
    /// What it contributes.
    pub element: Element,
    /// The write, and the node that coordinated it. For a total, the time is that of its first increment.
    pub dot: ClockEntry,
}

impl Contribution {
    /// Creates an entry.
    pub fn new(element: Element, dot: ClockEntry) -> Self {
        Self { element, dot }
    }
}

/// The content of a [`Contribution`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Element {
    /// The sum of one actor's increments.
    Total(i128),
    /// A field of a map, and its value.
    Field(Value, Value),
    /// A member of a set.
    Member(Value),
}

/// The write that set or removed the TTL of a typed key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TtlChange {
    /// When the key expires, in Unix milliseconds.
    pub expires_ms: Option<u64>,
    /// The write.
    pub dot: ClockEntry,
}

impl TtlChange {
    /// Creates a TTL change.
    pub fn new(expires_ms: Option<u64>, dot: ClockEntry) -> Self {
        Self { expires_ms, dot }
    }
}
