//! The results of a [`StoreQuery`].

use std::sync::Arc;

use dynamo_types::id::NodeId;
use dynamo_types::wire::conflict::ConflictNote;

#[cfg(doc)]
use super::StoreQuery;
use super::op::Purged;
use super::page::RecordPage;
use super::scan::ScanChunk;
use super::types::{PurgeEpoch, QuarantineEntry};
use crate::record::row::Row;
use crate::record::{Record, RecordHash};

/// A hint's row, the record to deliver, and the purge epoch before the read.
pub type Hint = (Row, Option<Arc<Record>>, u64);

/// The result of the [`StoreQuery`] of the same name, unless noted otherwise.
///
/// Pages list their `rows` in ring order. `next` is the row to resume after, or `None` at the end.
#[derive(Debug, Clone, PartialEq)]
pub enum Found {
    /// For [`StoreQuery::HeldUnless`]: the object has the known hash, and hints add nothing to it.
    Same {
        /// The purge epoch before the read.
        purge_epoch: u64,
    },
    /// For [`StoreQuery::Held`] and [`StoreQuery::HeldUnless`].
    Held {
        record: Option<Arc<Record>>,
        /// The record's hash, if the store already knows it.
        hash: Option<RecordHash>,
        /// The row's [`short_leaf`](super::short_leaf), if the record is the object that this leaf includes.
        leaf: Option<u64>,
        /// The purge epoch before the read.
        purge_epoch: u64,
    },
    /// Omits absent rows, and stops at the limit or when one message is full.
    HeldMany {
        records: Vec<(Row, Arc<Record>)>,
        damaged: Vec<Row>,
        /// The purge epoch before the read.
        purge_epoch: u64,
    },
    /// For [`StoreQuery::Scan`], [`StoreQuery::ScanKeys`], [`StoreQuery::ScanHints`] and [`StoreQuery::ScanHeld`].
    Scanned(ScanChunk),
    /// An unreadable hint has no record. Large records shorten a page, so only an empty page marks the end.
    Hints(Vec<Hint>),
    HintedOwners(Vec<(NodeId, u64)>),
    /// Each root with the purge epoch before the read, in request order.
    Roots(Vec<(u128, u64)>),
    /// In request order. See [`StoreView::count`](super::StoreView::count).
    Counts(Vec<Option<u64>>),
    /// In request order.
    Sums(Vec<u128>),
    Leaves(Vec<(u32, u64)>),
    Listed {
        rows: Vec<(Row, RecordHash)>,
        next: Option<Row>,
    },
    Page(Box<RecordPage>),
    Lacking(Vec<Row>),
    Hashes {
        rows: Vec<(Row, RecordHash)>,
        next: Option<Row>,
    },
    /// For [`StoreQuery::Verify`].
    Verified {
        /// The number of readable records.
        records: u64,
        /// Their total size.
        bytes: u64,
        damaged: Vec<Row>,
        /// The leaves that do not, or may not, equal the sum of their rows. Leaves with corrupt rows are not
        /// checked.
        leaves: Vec<u32>,
        next: Option<Row>,
    },
    Conflicts {
        rows: Vec<(Row, ConflictNote)>,
        next: Option<Row>,
    },
    Garbage {
        rows: Vec<Purgeable>,
        next: Option<Row>,
    },
    Agreed {
        /// The matching rows, and the purgeable part of each.
        rows: Vec<(Row, Purged)>,
        /// The partition's epoch after the read.
        epoch: PurgeEpoch,
    },
    /// In request order.
    Epochs(Vec<PurgeEpoch>),
    KnownQuarantined {
        rows: Vec<Row>,
        next: Option<Row>,
    },
    Quarantined {
        rows: Vec<(Row, QuarantineEntry)>,
        next: Option<Row>,
    },
}

/// A row that can be purged in whole or in part.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Purgeable {
    pub row: Row,
    pub hash: RecordHash,
    pub what: Purged,
    /// Whether it has a pending proposal, which must be completed first (rule P17).
    pub is_pending: bool,
}
