//! The gets and puts of the client plane, and their results. [`rpc`](super::rpc) has the envelopes.

use serde::{Deserialize, Serialize};

use crate::context::Context;
use crate::id::{BucketId, NodeId};
use crate::key::{Key, Value};
use crate::level::Durability;
use crate::map::ConflictPolicy;
use crate::protocol::InfoSince;
use crate::wire::conflict::Circumstances;

/// Reads one key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Get {
    /// The bucket.
    pub bucket: BucketId,
    /// The key.
    pub key: Key,
    /// The read quorum. Defaults to the bucket's, then the cluster's.
    pub r: Option<u8>,
    /// Whether to use a strict quorum. Defaults to the bucket's setting, then the cluster's.
    pub strict: Option<bool>,
}

/// Writes one key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Put {
    /// The bucket.
    pub bucket: BucketId,
    /// The key.
    pub key: Key,
    /// The value, or `None` to delete.
    pub value: Option<Value>,
    /// The versions to replace. Without a context, existing values remain as siblings.
    pub context: Option<Context>,
    /// The write quorum. Defaults to the bucket's, then the cluster's.
    pub w: Option<u8>,
    /// Whether to use a strict quorum. Defaults to the bucket's setting, then the cluster's.
    pub strict: Option<bool>,
    /// The required durability. Defaults to the bucket's, then the cluster's.
    pub durability: Option<Durability>,
    /// The TTL in milliseconds. Zero means no expiry, and `None` the bucket's default.
    pub time_to_live_ms: Option<u64>,
    /// What the value was derived from, for finding the [`Ancestor`] of a conflict.
    #[serde(with = "InfoSince::<8>")]
    pub ancestry: Ancestry,
    /// Whether it fails with a conflict instead of replacing a write that its context does not cover. That takes
    /// consensus in a last-writer-wins bucket, and makes no difference in any other.
    #[serde(with = "InfoSince::<8>")]
    pub protects_unseen: bool,
}

/// What the value of a [`Put`] was derived from.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ancestry {
    /// The versions that its context covers.
    #[default]
    Context,
    /// Something else, such as a backup. It has no common ancestor with any other sibling.
    Unknown,
    /// The ancestor that it had in a backup or an export.
    Restored(Box<RestoredAncestor>),
}

/// The ancestor of every pair in a group of restored siblings. The put of each of them carries it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoredAncestor {
    /// Identifies the group, for example by a hash of its siblings.
    pub group: u64,
    /// As in [`Ancestor`].
    pub value: Value,
    /// As in [`Ancestor`].
    pub wall_ms: u64,
}

/// Maximum number of partitions that one page of a listing covers.
pub const LISTING_PARTITIONS_MAX: u32 = 4096;

/// Maximum number of keys in a page of a [`Scan`](super::scan::Scan).
pub const KEYS_PAGE_MAX: u32 = 4096;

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
    /// The common ancestors of the siblings. Empty unless they conflict.
    #[serde(with = "InfoSince::<8>")]
    pub ancestors: Vec<Ancestor>,
}

impl Got {
    /// The total size of its siblings and ancestors.
    pub fn value_bytes(&self) -> usize {
        let siblings = self.siblings.iter().flat_map(|sibling| &sibling.value);
        siblings.chain(self.ancestors.iter().map(|ancestor| &ancestor.value)).map(Value::len).sum()
    }
}

/// The newest version that the writers of two siblings had both seen: the base of a three-way merge.
///
/// A pair of siblings has at most one. It has none if that version was not kept, or is not unique.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ancestor {
    /// The value of that version.
    pub value: Value,
    /// When it was written, in Unix milliseconds.
    pub wall_ms: u64,
    /// The pairs of siblings whose ancestor it is, as indices into the list of siblings, the lower one first.
    pub pairs: Vec<(usize, usize)>,
}

impl Ancestor {
    /// The ancestor of the siblings with these two indices, in either order.
    pub fn of(ancestors: &[Self], one: usize, other: usize) -> Option<&Self> {
        let pair = (one.min(other), one.max(other));
        ancestors.iter().find(|ancestor| ancestor.pairs.contains(&pair))
    }
}

/// One version of a key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sibling {
    /// The value, or `None` for a tombstone.
    pub value: Option<Value>,
    /// The vector clock entry that identifies this write.
    pub dot: ClockEntry,
    /// The time of the write by its coordinator's clock, in Unix milliseconds.
    pub wall_ms: u64,
    /// When it expires, in Unix milliseconds.
    pub expires_ms: Option<u64>,
    /// The policy that it was written under.
    pub policy: ConflictPolicy,
    /// The conditions under which it was written.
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
    /// The time of the actor's last write, in Unix milliseconds. For display only.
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
