//! The quorum scan, which reads keys or records in token order. Any node coordinates it.

use serde::{Deserialize, Serialize};

use crate::id::BucketId;
use crate::key::Key;
use crate::token::{PartitionId, Partitions, Token};
use crate::wire::client::{Got, KEYS_PAGE_MAX};
use crate::wire::protocol::InfoSince;

/// Asks for one page of the keys in a token range.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Scan {
    /// The bucket to list.
    pub bucket: BucketId,
    /// The first token of the range.
    pub first: Token,
    /// The last token of the range, included.
    pub last: Token,
    /// Ignored. Protocol 7 has a key here.
    retired: Option<Key>,
    /// The page size, up to [`KEYS_PAGE_MAX`].
    pub limit: u32,
    /// The read quorum for each partition. Defaults to the bucket's R, then the cluster's.
    pub r: Option<u8>,
    /// Only keys with this prefix.
    pub prefix: Vec<u8>,
}

impl Scan {
    /// A scan of a whole bucket.
    pub fn new(bucket: BucketId) -> Self {
        let first = Token(0);
        let last = Token(u128::MAX);
        Self { bucket, first, last, retired: None, limit: KEYS_PAGE_MAX, r: None, prefix: Vec::new() }
    }

    /// Restricts the range to one partition.
    #[must_use]
    pub fn within(self, partitions: Partitions, partition: PartitionId) -> Self {
        let first = self.first.max(partitions.first_token(partition));
        Self { first, last: self.last.min(partitions.last_token(partition)), ..self }
    }

    /// Restricts the range to what follows a key, if one is given.
    #[must_use]
    pub fn after(self, key: Option<&Key>) -> Self {
        let next = key.map_or(0, |key| Token::of(self.bucket, key).0.saturating_add(1));
        Self { first: self.first.max(Token(next)), ..self }
    }

    /// The request for the page after this one; `None` at the end of the range.
    pub fn following(&self, page: &ScanPage) -> Option<Self> {
        Some(Self { first: page.next?, ..self.clone() })
    }
}

/// Every live key from the start of the range up to `next`. Any page may be short or empty.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ScanPage {
    /// The keys that have a value which is neither deleted nor expired, in token order.
    pub keys: Vec<Key>,
    /// The first token of the next page; `None` at the end of the range.
    pub next: Option<Token>,
}

impl ScanPage {
    /// A page of these keys.
    pub fn new(keys: Vec<Key>, next: Option<Token>) -> Self {
        Self { keys, next }
    }
}

/// Asks for one page of the records in a token range. Buckets are interleaved on disk, so one pass reads several.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RecordScan {
    /// The buckets to read; at least one.
    pub buckets: Vec<BucketId>,
    /// Only keys with this prefix.
    pub prefix: Vec<u8>,
    /// The first token of the range.
    pub first: Token,
    /// The last token of the range, included.
    pub last: Token,
    /// The page size, up to [`KEYS_PAGE_MAX`]. The node also limits a page's size in bytes.
    pub limit: u32,
    /// The read quorum for each partition. Defaults to the highest R of the buckets.
    pub r: Option<u8>,
    /// Whether at least a majority must answer, whatever R is. Unlike a number, this stays true when the replication factor changes.
    pub majority: bool,
    /// Only keys in these ascending, inclusive ranges of Merkle leaves; empty means all.
    pub leaves: Vec<(u32, u32)>,
    /// Whether a request for digests also wants those of the Merkle leaves.
    pub wants_leaf_digests: bool,
}

impl RecordScan {
    /// A scan of whole buckets.
    pub fn new(buckets: Vec<BucketId>) -> Self {
        Self {
            buckets,
            prefix: Vec::new(),
            first: Token(0),
            last: Token(u128::MAX),
            limit: KEYS_PAGE_MAX,
            r: None,
            majority: false,
            leaves: Vec::new(),
            wants_leaf_digests: false,
        }
    }

    /// Sets the range to the partitions from `first` to `last`, both included.
    #[must_use]
    pub fn over(self, partitions: Partitions, first: PartitionId, last: PartitionId) -> Self {
        Self { first: partitions.first_token(first), last: partitions.last_token(last), ..self }
    }
}

/// A key that has a live value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ScannedRecord {
    /// The bucket.
    pub bucket: BucketId,
    /// The key.
    pub key: Key,
    /// What a get would return. `None`: the scan could only list the key, so read it with a get.
    pub got: Option<Got>,
}

impl ScannedRecord {
    /// Creates a record.
    pub fn new(bucket: BucketId, key: Key, got: Option<Got>) -> Self {
        Self { bucket, key, got }
    }
}

/// Every live record from the start of the range up to `next`. Any page may be short or empty.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RecordPage {
    /// The records in token order.
    pub records: Vec<ScannedRecord>,
    /// The first token of the next page; `None` at the end of the range.
    pub next: Option<Token>,
}

impl RecordPage {
    /// A page of these records.
    pub fn new(records: Vec<ScannedRecord>, next: Option<Token>) -> Self {
        Self { records, next }
    }
}

/// The state of a partition on which all owners agree, while no member holds a hint for the scanned keys in it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Digest {
    /// The partition.
    pub partition: PartitionId,
    /// Its Merkle root, over all buckets. Expiry does not change it.
    pub root: u128,
    /// The partition's highest purge epoch. Unlike the root, it does not revert when a new key is deleted and
    /// purged.
    pub reap_epoch: u64,
}

impl Digest {
    /// Creates a digest.
    pub fn new(partition: PartitionId, root: u128, reap_epoch: u64) -> Self {
        Self { partition, root, reap_epoch }
    }
}

/// The state of adjacent Merkle leaves, according to the members that a scan of records would read.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LeafDigests {
    /// The first leaf.
    pub first: u32,
    /// The last leaf, included.
    pub last: u32,
    /// The leaves that are not empty, in order. `None`: the owners differ, or a member holds a hint in it.
    pub digests: Vec<(u32, Option<u64>)>,
    /// As in [`Digest`].
    pub reap_epoch: u64,
    /// Whether every member that could hold a write has answered, and counts.
    pub has_all_members: bool,
}

/// The digests from the start of the range up to `next`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct DigestPage {
    /// In ring order. Partitions whose state is in doubt are left out.
    pub digests: Vec<Digest>,
    /// The first token of the next page; `None` at the end of the range.
    pub next: Option<Token>,
    /// In ring order, if they were requested. They may leave gaps.
    pub leaves: Vec<LeafDigests>,
    /// How many keys a listing would find, for some of the partitions that have a digest. In ring order.
    #[serde(with = "InfoSince::<8>")]
    pub key_counts: Vec<(PartitionId, u64)>,
}

impl DigestPage {
    /// A page of these digests.
    pub fn new(digests: Vec<Digest>, next: Option<Token>) -> Self {
        Self { digests, next, leaves: Vec::new(), key_counts: Vec::new() }
    }
}
