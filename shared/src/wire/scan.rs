//! The quorum scan, which lists a bucket's keys in token order. Any node coordinates it.

use serde::{Deserialize, Serialize};

use crate::id::BucketId;
use crate::key::Key;
use crate::token::{PartitionId, Partitions, Token};
use crate::wire::client::KEYS_PAGE_MAX;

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
    /// A key shortly before the range, if one is known. It only saves time: nodes before protocol 3 can seek to a key, not to a token.
    pub seek: Option<Key>,
    /// The most keys in a page, up to [`KEYS_PAGE_MAX`].
    pub limit: u32,
    /// How many owners of each partition must answer; `None`: the bucket's R, then the cluster's.
    pub r: Option<u8>,
}

impl Scan {
    /// A scan of a whole bucket.
    pub fn new(bucket: BucketId) -> Self {
        Self { bucket, first: Token(0), last: Token(u128::MAX), seek: None, limit: KEYS_PAGE_MAX, r: None }
    }

    /// Restricts the range to one partition.
    #[must_use]
    pub fn within(self, partitions: Partitions, partition: PartitionId) -> Self {
        let first = self.first.max(partitions.first_token(partition));
        Self { first, last: self.last.min(partitions.last_token(partition)), ..self }
    }

    /// Restricts the range to what follows a key, if one is given.
    #[must_use]
    pub fn after(self, key: Option<Key>) -> Self {
        let next = key.as_ref().map_or(0, |key| Token::of(self.bucket, key).0.saturating_add(1));
        Self { first: self.first.max(Token(next)), seek: key, ..self }
    }

    /// The request for the page after this one; `None` at the end of the range.
    pub fn following(&self, page: &ScanPage) -> Option<Self> {
        let seek = page.keys.last().or(self.seek.as_ref()).cloned();
        Some(Self { first: page.next?, seek, ..*self })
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
