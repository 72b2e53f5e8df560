//! The results of a [`Query`].

use std::sync::Arc;

use shared::id::NodeId;
use shared::wire::conflict::ConflictNote;

#[cfg(doc)]
use super::Query;
use super::op::Reaped;
use super::page::RecordPage;
use super::scan::ScanChunk;
use super::types::{QuarantineEntry, ReapEpoch};
use crate::record::{Record, RecordHash};
use crate::row::Row;

/// What is kept for an owner: the row, the record to deliver, and the reap epoch before it was read.
pub type Hint = (Row, Option<Arc<Record>>, u64);

/// What was found.
#[derive(Debug, Clone, PartialEq)]
pub enum Found {
    /// To [`Query::HeldUnless`]: what the hash says is held, and nothing else.
    Same {
        /// The reap epoch before it was read.
        stamped: u64,
    },
    /// To [`Query::Held`] and [`Query::HeldUnless`].
    Held {
        /// What.
        record: Option<Arc<Record>>,
        /// Its hash, where the store has it at hand.
        hash: Option<RecordHash>,
        /// The reap epoch before it was read.
        stamped: u64,
    },
    /// To [`Query::HeldMany`]; rows of which nothing is held are left out, and so are the last ones beyond the limit, or if all of them
    /// would not fit into one message.
    HeldMany {
        /// What.
        records: Vec<(Row, Arc<Record>)>,
        /// Those that cannot be read.
        damaged: Vec<Row>,
        /// The reap epoch before they were read.
        stamped: u64,
    },
    /// To [`Query::Scan`] and [`Query::ScanHints`].
    Scanned(ScanChunk),
    /// To [`Query::Hints`], each with the reap epoch before it was read; `None`: it cannot be read. A page ends
    /// early where records are large, and is empty only behind the last.
    Hints(Vec<Hint>),
    /// To [`Query::HintedOwners`].
    HintedOwners(Vec<(NodeId, u64)>),
    /// To [`Query::Roots`], in the same order, each with the reap epoch before it was read.
    Roots(Vec<(u128, u64)>),
    /// To [`Query::Sums`], in the same order.
    Sums(Vec<u128>),
    /// To [`Query::Listed`]; `next` continues, if the spans were not read to their end.
    Listed {
        /// In the order of the ring.
        rows: Vec<(Row, RecordHash)>,
        /// The last row looked at.
        next: Option<Row>,
    },
    /// To [`Query::Page`].
    Page(Box<RecordPage>),
    /// To [`Query::Lacking`].
    Lacking(Vec<Row>),
    /// To [`Query::Hashes`]; `next` continues, if the arc was not read to its end.
    Hashes {
        /// In the order of the ring.
        rows: Vec<(Row, RecordHash)>,
        /// The last row looked at.
        next: Option<Row>,
    },
    /// To [`Query::Verify`]; `next` continues, if the arc was not read to its end.
    Verified {
        /// How many could be read.
        records: u64,
        /// How many bytes they have.
        bytes: u64,
        /// Those that could not.
        damaged: Vec<Row>,
        /// Leaves that are not the sum of their rows, or may not be: those that were passed, but for those with damaged rows.
        leaves: Vec<u32>,
        /// The last row looked at.
        next: Option<Row>,
    },
    /// To [`Query::Conflicts`]; `next` continues, if the index was not read to its end.
    Conflicts {
        /// In the order of the ring.
        rows: Vec<(Row, ConflictNote)>,
        /// The last row looked at.
        next: Option<Row>,
    },
    /// To [`Query::Garbage`]; `next` continues, if the index was not read to its end.
    Garbage {
        /// In the order of the ring.
        rows: Vec<Reapable>,
        /// The last row looked at.
        next: Option<Row>,
    },
    /// To [`Query::Agreed`].
    Agreed {
        /// Those that agree, and what of each can go.
        rows: Vec<(Row, Reaped)>,
        /// Where the partition stood after they were read.
        epoch: ReapEpoch,
    },
    /// To [`Query::Epochs`], in the same order.
    Epochs(Vec<ReapEpoch>),
    /// To [`Query::KnownQuarantined`]; `next` continues, if not everything was looked at.
    KnownQuarantined {
        /// In the order of the ring.
        rows: Vec<Row>,
        /// The last row looked at.
        next: Option<Row>,
    },
    /// To [`Query::Quarantined`]; `next` continues.
    Quarantined {
        /// In the order of the ring.
        rows: Vec<(Row, QuarantineEntry)>,
        /// The last row looked at.
        next: Option<Row>,
    },
}

/// A row of which something could be reaped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reapable {
    /// Which.
    pub row: Row,
    /// The hash of its record.
    pub hash: RecordHash,
    /// What could go.
    pub what: Reaped,
    /// Whether it has a pending proposal, which must be completed first (rule P17).
    pub is_pending: bool,
}
