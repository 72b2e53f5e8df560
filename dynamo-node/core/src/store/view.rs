//! The read interface that store operations and queries run against.

use std::sync::Arc;

use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::token::{PartitionId, Token};
use dynamo_types::wire::conflict::ConflictNote;
use serde::{Deserialize, Serialize};

use super::scan::{IndexedKeys, ScanFilter};
use super::span::Span;
use super::types::{PurgeEpoch, QuarantineEntry, StoreFailure, TokenRange};
use crate::record::row::Row;
use crate::record::{Encoded, Garbage, Record, RecordHash};

/// The description of an unreadable row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Corrupt(pub String);

/// The content of a hint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum HintBody {
    /// The whole record, held by a fallback. It counts as a replica (rule P8).
    Full(Arc<Record>),
    /// A note that the owner lacks this node's own object. It never counts towards W.
    Mark,
}

/// One owner's hints by row. `None`: the hint is corrupt.
pub type Hinted = Vec<(Row, Option<HintBody>)>;

/// A stored object, readable or not.
#[derive(Debug, Clone, PartialEq)]
pub struct Stored {
    pub row: Row,
    /// The size of the record's canonical encoding, as it would be sent, without the key.
    pub bytes: u64,
    /// `None` if it is corrupt.
    pub record: Option<Arc<Record>>,
}

impl Stored {
    /// A page ends with the row that reaches this size.
    pub const PAGE_BYTES: usize = 8 << 20;

    /// Whether more rows may follow this result of [`StoreView::stored`].
    pub fn is_full_page(page: &[Self], limit: usize) -> bool {
        page.len() >= limit || page.iter().map(|stored| stored.bytes).sum::<u64>() >= Self::PAGE_BYTES as u64
    }
}

/// A view of all applied writes, committed or not.
///
/// Range reads cover the tokens `first..=last`. They return up to `limit` rows in ring order, starting after
/// the row `after`.
pub trait StoreView {
    fn object(&self, row: &Row) -> Result<Option<Arc<Record>>, Corrupt>;

    /// The canonical hash and size of an object that was read from this view. A store may know them without
    /// re-encoding.
    fn fingerprint(&self, _row: &Row, object: &Record) -> (RecordHash, u64) {
        let canonical = object.to_canonical_bytes();
        (RecordHash::of_bytes(&canonical), canonical.len() as u64)
    }

    fn hint(&self, owner: NodeId, row: &Row) -> Result<Option<HintBody>, Corrupt>;

    /// The owners that have hints here, in order, with their hint counts.
    fn hinted_owners(&self) -> Vec<(NodeId, u64)>;

    /// The readable objects in a range.
    ///
    /// A corrupt record must not hide its neighbours (riak_kv #1824), so it is counted, reported and skipped.
    fn objects(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
    ) -> Result<Vec<(Row, Arc<Record>)>, Corrupt>;

    /// Like [`Self::objects`], but includes corrupt ones, so that a deletion misses none. It may stop at
    /// [`Stored::PAGE_BYTES`].
    fn stored(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
    ) -> Result<Vec<Stored>, Corrupt>;

    /// Like [`Self::stored`], for one row.
    fn stored_row(&self, row: &Row) -> Result<Option<Stored>, Corrupt> {
        Ok(self.stored(row.token(), row.token(), None, 1)?.pop())
    }

    /// Up to `limit` selected keys from the key index.
    ///
    /// `None`: read the objects instead. The index is incomplete, or the caller `wants_records` and most of them are selected.
    fn indexed(
        &self,
        filter: &ScanFilter,
        range: TokenRange,
        limit: usize,
        wants_records: bool,
    ) -> Option<IndexedKeys>;

    /// How many keys of these buckets have a value in a partition. `None`: one may expire, or the count is not known exactly.
    fn count(&self, buckets: &[BucketId], partition: PartitionId, arc: TokenRange) -> Option<u64>;

    /// Like [`Self::stored`], but returns the stored bytes with their hashes verified. `None`: corrupt.
    ///
    /// Returns fewer than `limit` only at the end of the range, or once the canonical bytes reach
    /// `bytes_max`. A store can do this in one pass and without decoding.
    fn encoded(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
        bytes_max: usize,
    ) -> Result<Vec<(Row, Option<Encoded>)>, Corrupt> {
        let mut found = Vec::new();
        let mut bytes = 0;
        while found.len() < limit && bytes < bytes_max {
            let after = found.last().map(|(row, _)| row).or(after);
            let Some(Stored { row, record, .. }) = self.stored(first, last, after, 1)?.pop() else { break };
            let encoded = record.as_deref().map(Encoded::of);
            bytes += encoded.as_ref().map_or(0, |encoded| encoded.bytes().len());
            found.push((row, encoded));
        }
        Ok(found)
    }

    /// An owner's hints in a range, including corrupt ones.
    fn hints_within(&self, owner: NodeId, first: Token, last: Token) -> Result<Hinted, Corrupt>;

    /// A page of an owner's hints, including corrupt ones.
    fn hints_of(&self, owner: NodeId, after: Option<&Row>, limit: usize) -> Result<Hinted, Corrupt>;

    /// The record hashes in a range, without decoding the values. A corrupt row may appear with its stored
    /// hash.
    fn hashes(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
    ) -> Result<Vec<(Row, RecordHash)>, Corrupt>;

    /// Like [`Self::hashes`], for one row.
    fn hash_of(&self, row: &Row) -> Result<Option<RecordHash>, Corrupt>;

    /// The value of a Merkle leaf ([`super::change::leaf_of`]).
    fn leaf(&self, leaf: u32) -> u128;

    /// The sum of a span's leaves, mod 2^128. A store may override this for speed.
    fn sum(&self, span: Span) -> u128 {
        (span.first..=span.last()).fold(0, |sum, leaf| sum.wrapping_add(self.leaf(leaf)))
    }

    /// A page of the conflict index.
    fn conflicts(&self, after: Option<&Row>, limit: usize) -> Result<Vec<(Row, ConflictNote)>, Corrupt>;

    /// The garbage index entries in a range.
    fn garbage(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
    ) -> Result<Vec<(Row, Garbage)>, Corrupt>;

    /// The garbage index entry of one row.
    fn garbage_of(&self, row: &Row) -> Result<Option<Garbage>, Corrupt>;

    /// The purge epoch of a partition.
    fn epoch(&self, partition: PartitionId) -> PurgeEpoch;

    fn quarantine_entry(&self, row: &Row) -> Result<Option<QuarantineEntry>, Corrupt>;

    /// A page of the quarantine.
    fn quarantined(&self, after: Option<&Row>, limit: usize) -> Result<Vec<(Row, QuarantineEntry)>, Corrupt>;
}

/// The merge of a row's object and all its hints. `None` if there are none.
pub fn held(store: &impl StoreView, row: &Row) -> Result<Option<Arc<Record>>, Corrupt> {
    with_hints(store, row, store.object(row)?)
}

/// Merges a row's hints into its already loaded object.
pub(super) fn with_hints(
    store: &impl StoreView,
    row: &Row,
    object: Option<Arc<Record>>,
) -> Result<Option<Arc<Record>>, Corrupt> {
    let mut held = object;
    for (owner, _) in store.hinted_owners() {
        if let Some(HintBody::Full(record)) = store.hint(owner, row)? {
            held = Some(joined(held, &record));
        }
    }
    Ok(held)
}

/// Merges two records, without copying if the first is absent or they are equal.
pub(super) fn joined(held: Option<Arc<Record>>, record: &Arc<Record>) -> Arc<Record> {
    let Some(mut held) = held else { return Arc::clone(record) };
    if held != *record {
        Arc::make_mut(&mut held).merge(record);
    }
    held
}

impl From<Corrupt> for StoreFailure {
    fn from(damaged: Corrupt) -> Self {
        Self::Corrupt(damaged.0)
    }
}
