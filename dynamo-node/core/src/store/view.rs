//! The read interface that store operations and queries run against.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use shared::id::NodeId;
use shared::token::{PartitionId, Token};
use shared::wire::conflict::ConflictNote;

use super::span::Span;
use super::types::{QuarantineEntry, ReapEpoch, StoreFailure};
use crate::record::{Encoded, Garbage, Record, RecordHash};
use crate::row::Row;

/// A row that cannot be read, in words.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Damaged(pub String);

/// What is kept for an absent owner under one row.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum HintBody {
    /// The whole record: a fallback keeps it, and it is a replica (rule P8).
    Full(Arc<Record>),
    /// That the owner lacks what this node, itself an owner, holds as its object. It never counts towards W.
    Mark,
}

/// What is kept for an owner, by row; `None`: it is damaged.
pub type Hinted = Vec<(Row, Option<HintBody>)>;

/// An object as it lies there, whether it can be read or not.
#[derive(Debug, Clone, PartialEq)]
pub struct Stored {
    /// Which.
    pub row: Row,
    /// How many bytes its record has in its canonical form, without the key: what would travel.
    pub bytes: u64,
    /// The record; `None`: it is damaged.
    pub record: Option<Arc<Record>>,
}

/// Everything applied so far, whether it is committed or not. Rows come in the order of the ring.
pub trait StoreView {
    /// The object of a row.
    fn object(&self, row: &Row) -> Result<Option<Arc<Record>>, Damaged>;

    /// The canonical hash of an object that was read here, and how many bytes its canonical encoding has. A store may know
    /// without encoding it again.
    fn fingerprint(&self, _row: &Row, object: &Record) -> (RecordHash, u64) {
        let canonical = object.to_canonical_bytes();
        (RecordHash::of_bytes(&canonical), canonical.len() as u64)
    }

    /// What is kept for one owner under a row.
    fn hint(&self, owner: NodeId, row: &Row) -> Result<Option<HintBody>, Damaged>;

    /// The owners for whom anything at all is kept here, in order, with how many rows each.
    fn hinted_owners(&self) -> Vec<(NodeId, u64)>;

    /// The objects with tokens from `first` to `last` (both included), after a row, at most `limit` of them.
    ///
    /// One damaged record must not hide its neighbours (riak_kv #1824): it is counted, reported and left out.
    fn objects(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
    ) -> Result<Vec<(Row, Arc<Record>)>, Damaged>;

    /// The same with the damaged ones among them: whoever removes objects must not leave any behind.
    fn stored(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
    ) -> Result<Vec<Stored>, Damaged>;

    /// The same as they are stored, with their hashes verified; `None`: corrupt. Fewer than `limit` come only at the end of the range,
    /// or once their canonical bytes reach `bytes_max`. A store can do this in one pass and without decoding.
    fn encoded(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
        bytes_max: usize,
    ) -> Result<Vec<(Row, Option<Encoded>)>, Damaged> {
        let (mut found, mut bytes) = (Vec::new(), 0);
        while found.len() < limit && bytes < bytes_max {
            let after = found.last().map(|(row, _)| row).or(after);
            let Some(Stored { row, record, .. }) = self.stored(first, last, after, 1)?.pop() else { break };
            let encoded = record.as_deref().map(Encoded::of);
            bytes += encoded.as_ref().map_or(0, |encoded| encoded.bytes().len());
            found.push((row, encoded));
        }
        Ok(found)
    }

    /// What is kept for an owner of rows with tokens from `first` to `last` (both included), damaged or not.
    fn hints_within(&self, owner: NodeId, first: Token, last: Token) -> Result<Hinted, Damaged>;

    /// What is kept for an owner, damaged or not, after a row, at most `limit` of it.
    fn hints_of(&self, owner: NodeId, after: Option<&Row>, limit: usize) -> Result<Hinted, Damaged>;

    /// The hashes of objects with tokens from `first` to `last` (both included), after a row, at most `limit` of them, without
    /// their values being looked at. One that is damaged may be among them, under the hash that it should have.
    fn hashes(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
    ) -> Result<Vec<(Row, RecordHash)>, Damaged>;

    /// The same of one row.
    fn hash_of(&self, row: &Row) -> Result<Option<RecordHash>, Damaged>;

    /// The value of a Merkle leaf ([`super::change::leaf_of`]).
    fn leaf(&self, leaf: u32) -> u128;

    /// The sum of the leaves of a span, mod 2^128. A store may know a faster way.
    fn sum(&self, span: Span) -> u128 {
        (span.first..=span.last()).fold(0, |sum, leaf| sum.wrapping_add(self.leaf(leaf)))
    }

    /// The conflict index after a row, at most `limit` entries.
    fn conflicts(&self, after: Option<&Row>, limit: usize) -> Result<Vec<(Row, ConflictNote)>, Damaged>;

    /// The index of what could be reaped, of tokens from `first` to `last` (both included) after a row, at most `limit` entries.
    fn garbage(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
    ) -> Result<Vec<(Row, Garbage)>, Damaged>;

    /// What that index says of one row.
    fn garbage_of(&self, row: &Row) -> Result<Option<Garbage>, Damaged>;

    /// The reap epoch of a partition.
    fn epoch(&self, partition: PartitionId) -> ReapEpoch;

    /// What was set aside of a row.
    fn quarantine_entry(&self, row: &Row) -> Result<Option<QuarantineEntry>, Damaged>;

    /// What was set aside, after a row, at most `limit` of it.
    fn quarantined(&self, after: Option<&Row>, limit: usize) -> Result<Vec<(Row, QuarantineEntry)>, Damaged>;
}

/// The merge of everything held of a row: its object and every hint. `None`: nothing is held.
pub fn held<S: StoreView + ?Sized>(store: &S, row: &Row) -> Result<Option<Arc<Record>>, Damaged> {
    with_hints(store, row, store.object(row)?)
}

/// What is held of a row, its object being known already.
pub(super) fn with_hints<S: StoreView + ?Sized>(
    store: &S,
    row: &Row,
    object: Option<Arc<Record>>,
) -> Result<Option<Arc<Record>>, Damaged> {
    let mut held = object;
    for (owner, _) in store.hinted_owners() {
        if let Some(HintBody::Full(record)) = store.hint(owner, row)? {
            held = Some(joined(held, &record));
        }
    }
    Ok(held)
}

/// The join of what is held with a record, sharing whichever of them it equals.
pub(super) fn joined(held: Option<Arc<Record>>, record: &Arc<Record>) -> Arc<Record> {
    let Some(mut held) = held else { return Arc::clone(record) };
    if held != *record {
        Arc::make_mut(&mut held).merge(record);
    }
    held
}

impl From<Damaged> for StoreFailure {
    fn from(damaged: Damaged) -> Self {
        Self::Damaged(damaged.0)
    }
}
