//! The read-only store queries.

use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::token::{PartitionId, Partitions, Token};

use super::page::PageRead;
use super::scan::{ScanFilter, WithRecords};
use super::span::Span;
use super::types::TokenRange;
use crate::record::RecordHash;
use crate::record::row::Row;
use crate::time::Timestamp;

/// The garbage index entries examined per requested row. Most may be values that have yet to expire, so this
/// balances the length of a read against finding the dead records.
pub const GARBAGE_SCAN_FACTOR: usize = 16;

/// A read of the store. Paged queries return at most `limit` rows, starting after the row `after`.
#[derive(Debug, Clone, PartialEq)]
pub enum StoreQuery {
    /// The merge of a row's object and all its hints.
    Held { row: Row, partition: PartitionId },
    /// Like [`Self::Held`], but omits the record if the object has the known hash and hints add nothing.
    HeldUnless {
        row: Row,
        partition: PartitionId,
        /// The hash of the requester's record.
        known: RecordHash,
        /// The requester's [`short_leaf`](super::short_leaf) of the row. Equal leaves have equal records (rule P10).
        known_leaf: Option<u64>,
    },
    /// Like [`Self::Held`], for several rows of one partition.
    HeldMany { rows: Vec<Row>, partition: PartitionId, limit: usize },
    /// The objects of all buckets, corrupt ones included.
    Scan {
        /// In ring order.
        ranges: Vec<TokenRange>,
        /// The maximum rows to read, from any bucket.
        limit: usize,
    },
    /// Like [`Self::Scan`], but only the selected keys, which the key index finds.
    ScanKeys { ranges: Vec<TokenRange>, limit: usize, filter: ScanFilter, with_records: WithRecords },
    /// Like [`Self::Scan`], for the hints of all owners.
    ScanHints {
        range: TokenRange,
        partitions: Partitions,
        /// The maximum hints to read per owner, from any bucket.
        limit: usize,
    },
    /// [`Self::Scan`] and [`Self::ScanHints`] together, up to the token that both cover.
    ScanHeld { range: TokenRange, partitions: Partitions, limit: usize },
    /// An owner's hints, with the records to deliver.
    Hints { owner: NodeId, after: Option<Row>, limit: usize, partitions: Partitions },
    /// The number of hints for each owner that has any.
    HintedOwners,
    /// The Merkle roots of several partitions.
    Roots { partitions: Vec<(PartitionId, TokenRange)> },
    /// How many keys of these buckets have a value, in each of several partitions.
    Counts { buckets: Vec<BucketId>, partitions: Vec<(PartitionId, TokenRange)> },
    /// The sums of several spans of leaves.
    Sums { spans: Vec<Span> },
    /// The shortened values of the leaves in several spans, without those that are zero.
    Leaves { spans: Vec<Span> },
    /// The rows and record hashes in several spans, without decoding the values.
    Listed {
        /// In ring order.
        spans: Vec<Span>,
        after: Option<Row>,
        limit: usize,
    },
    /// A page of records for a peer that streams them.
    Page { partition: PartitionId, read: Box<PageRead> },
    /// The given rows whose local hash differs, without decoding the values. A corrupt row is compared by its
    /// stored hash, so that it awaits repair without blocking anti-entropy.
    Lacking {
        /// The peer's rows and record hashes.
        rows: Vec<(Row, RecordHash)>,
    },
    /// The record hashes in a token range, without decoding the values.
    Hashes { arc: TokenRange, after: Option<Row>, limit: usize },
    /// Reads objects in full, to find corrupt rows and wrong Merkle leaves.
    Verify { arc: TokenRange, after: Option<Row>, limit: usize },
    /// The conflict index, without rows that have at most one unexpired sibling.
    Conflicts {
        after: Option<Row>,
        limit: usize,
        /// The time at which expiry is evaluated.
        wall: Timestamp,
    },
    /// The purgeable rows in a token range.
    Garbage {
        partition: PartitionId,
        arc: TokenRange,
        after: Option<Row>,
        /// Up to [`GARBAGE_SCAN_FACTOR`] times as many index entries are examined.
        limit: usize,
        /// The time at which expiry is evaluated.
        wall: Timestamp,
    },
    /// The given rows whose local hash matches, with the part of each that is purgeable by this node's clock.
    Agreed {
        partition: PartitionId,
        rows: Vec<(Row, RecordHash)>,
        /// The time at which expiry is evaluated.
        wall: Timestamp,
    },
    /// The purge epochs of several partitions.
    Epochs { partitions: Vec<PartitionId> },
    /// The quarantined rows in a token range whose writes the live record has all seen.
    KnownQuarantined {
        arc: TokenRange,
        after: Option<Row>,
        /// The maximum rows to examine.
        limit: usize,
    },
    /// The quarantined records.
    Quarantined { after: Option<Row>, limit: usize },
}

impl StoreQuery {
    /// The first token of the spans that it reads, if it reads any.
    pub fn first_token(&self) -> Option<Token> {
        match self {
            Self::Sums { spans } | Self::Leaves { spans } | Self::Listed { spans, .. } => {
                spans.first().map(|span| span.ends().0)
            }
            Self::Page { read, .. } => read.spans.first().map(|span| span.ends().0),
            _ => None,
        }
    }
}
