//! Storage usage: keys and bytes per bucket, and the largest keys.

use std::collections::BTreeMap;
use std::ops::{AddAssign, SubAssign};

use serde::{Deserialize, Serialize};

use super::options::BucketOptions;
use crate::id::{BucketId, Name};
use crate::key::Key;
use crate::token::PartitionId;

/// The most keys that a [`LargestKeysQuery`] may ask for.
pub const LARGEST_KEYS_MAX: u16 = 200;

/// A logical size: one replica, uncompressed. Tombstones do not count. Expired values count until they are
/// collected.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Usage {
    /// Keys with a value.
    pub keys: u64,
    /// The length of those keys and of all their siblings' values.
    pub bytes: u64,
    /// Keys whose values all have an expiry.
    pub expiring: u64,
}

impl Usage {
    /// Creates a usage total.
    pub fn new(keys: u64, bytes: u64, expiring: u64) -> Self {
        Self { keys, bytes, expiring }
    }

    fn combine(&mut self, other: Self, op: fn(u64, u64) -> u64) {
        self.keys = op(self.keys, other.keys);
        self.bytes = op(self.bytes, other.bytes);
        self.expiring = op(self.expiring, other.expiring);
    }
}

/// Saturates.
impl AddAssign for Usage {
    fn add_assign(&mut self, other: Self) {
        self.combine(other, u64::saturating_add);
    }
}

/// Saturates.
impl SubAssign for Usage {
    fn sub_assign(&mut self, other: Self) {
        self.combine(other, u64::saturating_sub);
    }
}

/// The usage of the whole cluster. Any one member can report it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct UsageReport {
    /// Every bucket, ordered by name.
    pub buckets: Vec<BucketUsage>,
    /// Whether some partitions had no reachable replica that has caught up and finished counting.
    pub is_estimate: bool,
}

/// One bucket of a [`UsageReport`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct BucketUsage {
    /// The bucket id.
    pub id: BucketId,
    /// The bucket name.
    pub name: Name,
    /// The bucket's key count and size.
    pub usage: Usage,
    /// Its options, including the quota.
    pub options: BucketOptions,
}

impl BucketUsage {
    /// Creates a bucket's entry.
    pub fn new(id: BucketId, name: Name, usage: Usage, options: BucketOptions) -> Self {
        Self { id, name, usage, options }
    }

    /// Whether writes are refused.
    pub fn is_over_quota(&self) -> bool {
        self.options.quota.check(&self.name, self.usage).is_err()
    }
}

/// The usage of some partitions at one node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PartitionUsage {
    /// The sums of the buckets that have keys there.
    pub buckets: BTreeMap<BucketId, Usage>,
    /// Whether the node is still counting or catching up, or does not own all of them.
    pub is_estimate: bool,
}

/// Asks an owner to read the next part of a partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LargestKeysQuery {
    /// The partition.
    pub partition: PartitionId,
    /// How many keys to return, up to [`LARGEST_KEYS_MAX`].
    pub limit: u16,
    /// Only keys of this bucket.
    pub bucket: Option<BucketId>,
    /// Only keys of at least this size.
    pub bytes_min: u64,
    /// [`LargestKeysPage::next`] of the previous page.
    pub after: Option<(BucketId, Key)>,
}

impl LargestKeysQuery {
    /// The first page, for all buckets.
    pub fn new(partition: PartitionId, limit: u16) -> Self {
        Self { partition, limit, bucket: None, bytes_min: 0, after: None }
    }
}

/// The largest keys in a part of a partition.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LargestKeysPage {
    /// Largest first.
    pub keys: Vec<KeySize>,
    /// Where to continue; `None` at the end of the partition.
    pub next: Option<(BucketId, Key)>,
}

/// The size of a key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct KeySize {
    /// The bucket.
    pub bucket: BucketId,
    /// The key.
    pub key: Key,
    /// As in [`Usage::bytes`].
    pub bytes: u64,
    /// How many siblings it has.
    pub siblings: u64,
}

impl KeySize {
    /// Creates a key's entry.
    pub fn new(bucket: BucketId, key: Key, bytes: u64, siblings: u64) -> Self {
        Self { bucket, key, bytes, siblings }
    }

    /// Sorts largest first, and keeps `limit` keys.
    pub fn keep_largest(keys: &mut Vec<Self>, limit: u16) {
        keys.sort_by(|a, b| (b.bytes, &a.key, a.bucket).cmp(&(a.bytes, &b.key, b.bucket)));
        keys.truncate(limit.into());
    }
}
