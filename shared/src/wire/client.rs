//! The client plane: get, put, delete, keys, and the map that tells whom to ask.
//!
//! These types are released and do not change. Nodes and clients wrap them in the envelopes of [`rpc`](super::rpc).

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::context::Context;
use crate::error::Failure;
use crate::id::{BucketId, NodeId, RequestId};
use crate::key::{Key, Value};
use crate::level::Durability;
use crate::map::{ClusterMap, ConflictPolicy};
use crate::token::PartitionId;
use crate::wire::conflict::Circumstances;
use crate::wire::protocol::{InfoSince, MessageSince};
use crate::wire::trace::{Trace, Traced};

/// A request of protocols 1 and 2, kept for programs written against them. See [`rpc::Request`](super::rpc::Request).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// The same at every retry of this request (rule P3).
    pub id: RequestId,
    /// The client's wall clock when it first sent this request, in milliseconds since 1970, the same at every retry;
    /// taken for the write's time as far as it is near the coordinator's own (rule P5).
    pub sent_ms: u64,
    /// How long the client still waits, in milliseconds. Nobody works on it longer.
    pub timeout_ms: u32,
    /// What is wanted.
    pub verb: Verb,
    /// Earlier puts that were sent to this node alone, once, and have succeeded ([`SentOnce`](crate::sent_once::SentOnce)).
    #[serde(with = "InfoSince::<2>")]
    pub sent_once: Vec<RequestId>,
}

/// What a client may want.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verb {
    /// Every causally unrelated sibling of a key (Dynamo §4.5).
    Get(Get),
    /// A write: of a value, or of a tombstone.
    Put(Put),
    /// A page of a partition's keys, in the order of their tokens.
    Keys(Keys),
    /// The [`ClusterMap`], if it is newer than the version given.
    Map {
        /// The version that the client has; 0 for none.
        known_version: u64,
    },
    /// A get or a put with an account of what it did.
    Trace(Traced),
    /// A page of the keys of several partitions, as far as the node that is asked owns them.
    Listing(#[serde(with = "MessageSince::<2>")] Listing),
}

/// Reads one key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Get {
    /// Where.
    pub bucket: BucketId,
    /// What.
    pub key: Key,
    /// Answers to wait for; `None`: the bucket's, then the cluster's.
    pub r: Option<u8>,
    /// Whether only owners count; `None`: the bucket's, then the cluster's.
    pub strict: Option<bool>,
}

/// Writes one key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Put {
    /// Where.
    pub bucket: BucketId,
    /// What.
    pub key: Key,
    /// The bytes, or `None` to delete.
    pub value: Option<Value>,
    /// What the writer saw; `None`: nothing, so that what is there becomes a sibling.
    pub context: Option<Context>,
    /// Synced replicas to wait for; `None`: the bucket's, then the cluster's.
    pub w: Option<u8>,
    /// Whether only owners count; `None`: the bucket's, then the cluster's.
    pub strict: Option<bool>,
    /// What counts as written; `None`: the bucket's, then the cluster's.
    pub durability: Option<Durability>,
    /// After how long the value hides, in milliseconds; zero: never; `None`: as the bucket says.
    pub time_to_live_ms: Option<u64>,
}

/// Lists keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Keys {
    /// Where.
    pub bucket: BucketId,
    /// Which arc of the ring.
    pub partition: PartitionId,
    /// Only keys after this one, in the order of their tokens.
    pub after: Option<Key>,
    /// At most so many, and at most [`KEYS_PAGE_MAX`].
    pub limit: u32,
}

/// Lists keys of several partitions: where a ring has many, most of them hold few.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listing {
    /// Where.
    pub bucket: BucketId,
    /// Which arcs of the ring, in their order; at most [`LISTING_PARTITIONS_MAX`].
    pub partitions: Vec<PartitionId>,
    /// Of the first of them only keys after this one.
    pub after: Option<Key>,
    /// At most so many keys, and at most [`KEYS_PAGE_MAX`].
    pub limit: u32,
}

/// Most partitions of one [`Listing`].
pub const LISTING_PARTITIONS_MAX: u32 = 4096;

/// Most keys of one [`Keys`] answer.
pub const KEYS_PAGE_MAX: u32 = 4096;

/// The answer to a [`Request`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Response {
    /// The version of the answering node's declared state, so that a client knows when its map is old.
    pub state_version: u64,
    /// Whether the answering node would rather have others asked: it is to be stopped.
    pub is_draining: bool,
    /// What came of it.
    pub result: Result<Answer, Failure>,
    /// The node is overloaded, and wants to be left alone for so many milliseconds.
    #[serde(with = "InfoSince::<2>")]
    pub retry_after_ms: Option<u64>,
}

/// What a request brought.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// To [`Verb::Get`].
    Got(Got),
    /// To [`Verb::Put`].
    Written(Written),
    /// To [`Verb::Keys`].
    Keys(KeysPage),
    /// To [`Verb::Map`]: the newer map, or `None` if the client's is the newest.
    Map(Option<Arc<ClusterMap>>),
    /// To [`Verb::Trace`].
    Traced(Box<Trace>),
    /// To [`Verb::Listing`].
    Listed(#[serde(with = "MessageSince::<2>")] Listed),
}

/// The result of a get.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Got {
    /// Pass this to a put to replace all these siblings. A missing key also has a context.
    pub context: Context,
    /// All unexpired concurrent versions, oldest first. Empty if the key was not found.
    pub siblings: Vec<Sibling>,
    /// The record's vector clock, for display.
    pub clock: Vec<ClockEntry>,
    /// The number of replicas that counted towards the quorum.
    pub replicas: u8,
}

/// One version of a key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sibling {
    /// The bytes, or `None` for a tombstone: this writer deleted the key.
    pub value: Option<Value>,
    /// The vector clock entry that identifies this write.
    pub dot: ClockEntry,
    /// When, by the clock of the node that coordinated it, in milliseconds since 1970.
    pub wall_ms: u64,
    /// When it expires, in milliseconds since 1970.
    pub expires_ms: Option<u64>,
    /// The policy that it was written under.
    pub policy: ConflictPolicy,
    /// How it came about.
    pub circumstances: Circumstances,
}

/// An entry of a vector clock, or a dot: `(node-a, 3)`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockEntry {
    /// A random id of the node incarnation that coordinated the write.
    pub actor: u64,
    /// The node that the actor belongs to, where it is known.
    pub node: Option<NodeId>,
    /// The count of that actor's writes.
    pub counter: u64,
    /// When the last of them was written, in milliseconds since 1970; for people.
    pub wall_ms: u64,
}

/// The result of a put or delete.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Written {
    /// Pass this to a put to replace this value. `None` if the key has other siblings, which must be read
    /// before they can be replaced.
    pub context: Option<Context>,
    /// How many siblings the key has now, this one included.
    pub siblings: u32,
    /// The sibling limit.
    pub siblings_max: u32,
    /// The number of replicas that acknowledged before the response was sent.
    pub replicas: u8,
    /// How many of them were fallbacks holding a hint.
    pub fallbacks: u8,
    /// The durability that all of them reached.
    pub durability: Durability,
}

/// A page of keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeysPage {
    /// Keys that have at least one value that is neither deleted nor expired.
    pub keys: Vec<Key>,
    /// Hand it back as `after` for the next page; `None`: this was the last.
    pub next: Option<Key>,
}

/// A page of the keys of several partitions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listed {
    /// Keys that have at least one value that is neither deleted nor expired, by partition; one that has none is left out.
    pub keys: Vec<(PartitionId, Vec<Key>)>,
    /// Those for which another owner has to be asked.
    pub unlisted: Vec<PartitionId>,
    /// Where the next page begins: with this partition, after this key. `None`: this was the last.
    pub next: Option<(PartitionId, Option<Key>)>,
}
