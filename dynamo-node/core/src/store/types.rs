//! Types that all parts of the store use.

use std::sync::Arc;

use dynamo_types::token::{PartitionId, Token};
use serde::{Deserialize, Serialize};

use crate::record::Record;
use crate::time::Timestamp;

/// An inclusive range of tokens, such as a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TokenRange {
    pub first: Token,
    pub last: Token,
}

impl TokenRange {
    pub fn contains(self, token: Token) -> bool {
        self.first <= token && token <= self.last
    }

    /// The tokens that are in both ranges, if any.
    pub fn overlap(self, other: Self) -> Option<Self> {
        let first = self.first.max(other.first);
        let last = self.last.min(other.last);
        (first <= last).then_some(Self { first, last })
    }
}

/// A partition's tombstone collection state in one store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct PurgeEpoch {
    /// The epoch. Records that were read in an earlier one are rejected.
    pub raised: u64,
    /// Whether the store had hints or an old copy of the partition when it advanced. They may be older than
    /// the records that the owners agreed on.
    pub had_leftovers: bool,
}

/// A quarantined record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Aside")]
pub struct QuarantineEntry {
    /// `None` if it was corrupt.
    pub record: Option<Arc<Record>>,
    /// The record's size.
    pub bytes: u64,
    /// When it was quarantined, by the node's clock. For display only.
    pub at: Timestamp,
}

/// Why a store operation failed. It changed nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum StoreFailure {
    /// A row has a wrong checksum or encoding. Never treated as "not found" (invariant C4).
    #[error("corrupt record: {0}")]
    Corrupt(String),
    /// The disk's low-water mark or the hint limit is reached.
    #[error("{0}")]
    Full(String),
    /// Other requests hold too many large records. Nothing was changed.
    #[error("{}", dynamo_types::error::BusyCause::Memory)]
    NoMemory,
    /// The store failed as a whole.
    #[error("{0}")]
    Broken(String),
    /// The record was read before this store's purge epoch, so the sender must reread it (rule P9).
    #[error("stale record: read in tombstone collection epoch {purge_epoch}, but the store is at {raised}")]
    Outdated {
        /// The record's epoch.
        purge_epoch: u64,
        /// This store's epoch.
        raised: u64,
    },
    /// This store is more than one epoch behind the sender, so it was restored from a copy.
    #[error(
        "this store is at tombstone collection epoch {raised} and its peers at {heard}: it may hold \
         deleted data"
    )]
    Behind {
        partition: PartitionId,
        /// This store's epoch.
        raised: u64,
        /// The sender's epoch.
        heard: u64,
    },
    /// The write would exceed the record's sibling or size limit.
    #[error("the key has too many siblings")]
    RecordTooLarge {
        siblings: u32,
        /// The total size of the siblings.
        bytes: u64,
        /// Whether the size limit was hit, rather than the sibling limit.
        is_too_large: bool,
    },
}
