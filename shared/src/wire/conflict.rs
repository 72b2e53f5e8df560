//! The conflict index: keys that have siblings, and the likely cause.

use serde::{Deserialize, Serialize};

use crate::id::BucketId;
use crate::key::Key;
use crate::mask;
use crate::token::Token;
use crate::wire::protocol::InfoSince;

/// The conditions under which a version was written. They are stored with it, so all replicas agree.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct Circumstances {
    /// The write had no context, so it replaced nothing.
    pub blind: bool,
    /// The coordinator was not an owner, or did not see all owners as up: a network partition or an outage.
    pub apart: bool,
    /// The vector clock was truncated, so this may be a false sibling of a version that the writer had read
    /// (Dynamo §4.4).
    pub truncated: bool,
}

/// The likely cause of a key's siblings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    /// A vector clock was truncated, so the versions may not really be concurrent.
    TruncatedClock,
    /// A write was coordinated while owners were unreachable: a network partition or an outage.
    Split,
    /// A write had no context.
    NoContext,
    /// Several clients read the same version and wrote concurrently.
    ConcurrentClients,
}

impl Cause {
    /// Infers the most likely cause from the circumstances of a key's siblings.
    pub fn of(siblings: impl Iterator<Item = Circumstances>) -> Self {
        let any = siblings.fold(Circumstances::default(), |any, next| Circumstances {
            blind: any.blind || next.blind,
            apart: any.apart || next.apart,
            truncated: any.truncated || next.truncated,
        });
        match any {
            Circumstances { truncated: true, .. } => Self::TruncatedClock,
            Circumstances { apart: true, .. } => Self::Split,
            Circumstances { blind: true, .. } => Self::NoContext,
            _ => Self::ConcurrentClients,
        }
    }
}

/// A key's entry in the conflict index.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ConflictNote {
    /// The number of siblings, including tombstones. At least 2.
    pub siblings: u32,
    /// The number of siblings that are tombstones.
    pub tombstones: u32,
    /// The total size of the values, in bytes.
    pub bytes: u64,
    /// When the conflict arose: the timestamp of the second-oldest sibling, in Unix milliseconds.
    pub since_ms: u64,
    /// The timestamp of the newest sibling, in Unix milliseconds.
    pub newest_ms: u64,
    /// The likely cause.
    pub cause: Cause,
}

/// A query of the conflict index. A key must match all filters.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConflictsAsked {
    /// Only keys in this bucket.
    pub bucket: Option<BucketId>,
    /// Only keys with this prefix.
    pub prefix: Vec<u8>,
    /// Only keys with at least this many siblings.
    pub siblings_min: u32,
    /// Only conflicts that arose at or after this time, in Unix milliseconds.
    pub since_ms: Option<u64>,
    /// Only conflicts that arose at or before this time.
    pub until_ms: Option<u64>,
    /// Only keys after this one in token order.
    pub after: Option<(BucketId, Key)>,
    /// The page size, up to [`CONFLICTS_PAGE_MAX`].
    pub limit: u32,
}

impl ConflictsAsked {
    /// A query for the first page, without filters.
    pub fn all() -> Self {
        Self {
            bucket: None,
            prefix: Vec::new(),
            siblings_min: 2,
            since_ms: None,
            until_ms: None,
            after: None,
            limit: CONFLICTS_PAGE_MAX,
        }
    }
}

/// Maximum number of keys in a [`ConflictsPage`].
pub const CONFLICTS_PAGE_MAX: u32 = 1_024;

/// A key that has siblings on the reporting node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conflict {
    /// The bucket.
    pub bucket: BucketId,
    /// The key.
    pub key: Key,
    /// The index entry.
    pub note: ConflictNote,
}

/// A page of one node's conflict index, which covers all partitions that it serves.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConflictsPage {
    /// The keys, in token order.
    pub conflicts: Vec<Conflict>,
    /// Pass this as `after` to get the next page. `None` on the last page.
    pub next: Option<(BucketId, Key)>,
    /// The number of partitions that the node has not repaired since it started, in which it may miss
    /// conflicts.
    pub uncompared: u32,
    /// Whether the keys are [masked](crate::mask), because the certificate may not read data.
    #[serde(with = "InfoSince::<8>")]
    pub is_masked: bool,
}

impl ConflictsPage {
    /// The position on the ring of one of its keys.
    pub fn token_of(&self, bucket: BucketId, key: &Key) -> Token {
        let position = if self.is_masked { mask::position(key.as_bytes()) } else { None };
        position.unwrap_or_else(|| Token::of(bucket, key))
    }
}
