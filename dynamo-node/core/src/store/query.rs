//! The read-only store queries.

use shared::id::NodeId;
use shared::token::{PartitionId, Partitions, Token};

use super::page::PageRead;
use super::span::Span;
use super::types::TokenRange;
use crate::record::RecordHash;
use crate::row::Row;
use crate::time::Timestamp;

/// How many entries of the index of what could go are looked at for each that is wanted. Most of them may be of values that
/// expire some day: a look must neither take long nor stop short of what is dead.
pub const PASSED_OVER_MAX: usize = 16;

/// What to read.
#[derive(Debug, Clone, PartialEq)]
pub enum Query {
    /// Everything held of a row: the merge of its object and every hint.
    Held {
        /// Which.
        row: Row,
        /// The partition that it lies in.
        partition: PartitionId,
    },
    /// The same, unless the object is all that is held and is what the hash says.
    HeldUnless {
        /// Which.
        row: Row,
        /// The partition that it lies in.
        partition: PartitionId,
        /// The hash of what whoever asks holds.
        known: RecordHash,
    },
    /// Everything held of several rows of one partition.
    HeldMany {
        /// Which.
        rows: Vec<Row>,
        /// The partition that they lie in.
        partition: PartitionId,
        /// At most so many records.
        limit: usize,
    },
    /// The objects of all buckets, corrupt ones included.
    Scan {
        /// Where to read, in ring order.
        ranges: Vec<TokenRange>,
        /// The most rows to read, of any bucket.
        limit: usize,
    },
    /// The same of the hints for all owners.
    ScanHints {
        /// Where to read.
        range: TokenRange,
        /// How the ring is cut.
        partitions: Partitions,
        /// The most hints to read for each owner, of any bucket.
        limit: usize,
    },
    /// What is kept for an owner, with the records to deliver.
    Hints {
        /// For whom.
        owner: NodeId,
        /// Only what lies after this row.
        after: Option<Row>,
        /// At most so many.
        limit: usize,
        /// How the ring is cut.
        partitions: Partitions,
    },
    /// For whom anything is kept, and how much.
    HintedOwners,
    /// The Merkle roots of several partitions.
    Roots {
        /// Which, with their arcs.
        partitions: Vec<(PartitionId, TokenRange)>,
    },
    /// The sums of several spans of leaves.
    Sums {
        /// Which.
        spans: Vec<Span>,
    },
    /// The rows of several spans of leaves with their record hashes, without their values being looked at.
    Listed {
        /// Which, in the order of the ring.
        spans: Vec<Span>,
        /// Only those after this row.
        after: Option<Row>,
        /// At most so many.
        limit: usize,
    },
    /// A page of records for a peer that streams them.
    Page {
        /// The partition that they lie in.
        partition: PartitionId,
        /// Which.
        read: Box<PageRead>,
    },
    /// Of these rows, those whose object here is not what the hash says, without their values being looked at. One that is
    /// damaged counts as what it should be: it waits to be refilled, and nothing else does.
    Lacking {
        /// Rows and the hashes of the other side's records.
        rows: Vec<(Row, RecordHash)>,
    },
    /// The hashes of an arc's objects, without their values being looked at.
    Hashes {
        /// Which.
        arc: TokenRange,
        /// Only those after this row.
        after: Option<Row>,
        /// At most so many.
        limit: usize,
    },
    /// Objects read back whole, to see whether they can be, and whether the leaves are their sums.
    Verify {
        /// Which.
        arc: TokenRange,
        /// Only those after this row.
        after: Option<Row>,
        /// At most so many.
        limit: usize,
    },
    /// The conflict index, without those whose siblings have expired but for one: nobody reads a conflict there.
    Conflicts {
        /// Only what lies after this row.
        after: Option<Row>,
        /// At most so many.
        limit: usize,
        /// What has expired by now is no sibling any more.
        wall: Timestamp,
    },
    /// What of an arc could be reaped by now.
    Garbage {
        /// Which.
        arc: TokenRange,
        /// Only what lies after this row.
        after: Option<Row>,
        /// At most so many; [`PASSED_OVER_MAX`] times as many entries of the index are looked at.
        limit: usize,
        /// What has expired by now is dead.
        wall: Timestamp,
    },
    /// Of these rows of one partition, those whose object here is what the hash says, and what of them can be reaped by this node's
    /// clock.
    Agreed {
        /// Which partition.
        partition: PartitionId,
        /// Rows and hashes.
        rows: Vec<(Row, RecordHash)>,
        /// What has expired by now may go.
        wall: Timestamp,
    },
    /// The reap epochs of several partitions.
    Epochs {
        /// Which.
        partitions: Vec<PartitionId>,
    },
    /// Of what was set aside of an arc: the rows that hold nothing but what is held here otherwise, or was replaced by it.
    KnownQuarantined {
        /// Which.
        arc: TokenRange,
        /// Only what lies after this row.
        after: Option<Row>,
        /// Look at so many rows at most.
        limit: usize,
    },
    /// What was set aside.
    Quarantined {
        /// Only what lies after this row.
        after: Option<Row>,
        /// At most so many.
        limit: usize,
    },
}

impl Query {
    /// The first token of the spans that it reads, if it reads any.
    pub fn first_token(&self) -> Option<Token> {
        match self {
            Self::Sums { spans } | Self::Listed { spans, .. } => spans.first().map(|span| span.ends().0),
            Self::Page { read, .. } => read.spans.first().map(|span| span.ends().0),
            _ => None,
        }
    }
}
