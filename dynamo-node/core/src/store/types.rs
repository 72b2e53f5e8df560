//! Types that all parts of the store use.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use shared::token::{PartitionId, Token};

use crate::record::Record;
use crate::time::Timestamp;

/// An arc of the ring, both ends included: a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TokenRange {
    /// The first token.
    pub first: Token,
    /// The last token.
    pub last: Token,
}

impl TokenRange {
    /// Whether a token lies in it.
    pub fn contains(self, token: Token) -> bool {
        self.first <= token && token <= self.last
    }
}

/// Where a partition stands in one store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct ReapEpoch {
    /// The epoch: state that was read before it is not taken in any more.
    pub raised: u64,
    /// Whether hints of the partition, or an old copy of it, lay here when it was raised: they may be older than what the owners
    /// agreed on before.
    pub had_leftovers: bool,
}

/// A record that was set aside.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Aside")]
pub struct QuarantineEntry {
    /// The record; `None`: it was damaged, and cannot be read.
    pub record: Option<Arc<Record>>,
    /// How many bytes it had.
    pub bytes: u64,
    /// When, by the node's clock; for people.
    pub at: Timestamp,
}

/// Why an operation was not done. It changed nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum StoreFailure {
    /// A row cannot be read: its checksum or its form is wrong. Never "not found" (invariant C4).
    #[error("corrupt record: {0}")]
    Damaged(String),
    /// No room: the disk's low-water mark, or the hint store's limit, is reached.
    #[error("{0}")]
    Full(String),
    /// The store failed as a whole.
    #[error("{0}")]
    Broken(String),
    /// It was read before the reap epoch that stands here (rule P9): whoever sent it reads again.
    #[error("stale record: read in tombstone collection epoch {stamped}, but the store is at {raised}")]
    Outdated {
        /// With what it was stamped.
        stamped: u64,
        /// Where this store stands.
        raised: u64,
    },
    /// This store is too far behind the one that it came from: it was brought back from a copy.
    #[error(
        "this store is at tombstone collection epoch {raised} and its peers at {heard}: it may hold \
         deleted data"
    )]
    Behind {
        /// Which partition.
        partition: PartitionId,
        /// Where this store stands.
        raised: u64,
        /// Where others stand.
        heard: u64,
    },
    /// The write would let its record grow beyond its bounds.
    #[error("the key has too many siblings")]
    Overgrown {
        /// How many siblings it has.
        siblings: u32,
        /// How many bytes they have together.
        bytes: u64,
        /// Whether it is their bytes that are too many.
        is_too_large: bool,
    },
}
