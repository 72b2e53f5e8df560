//! An in-memory store for the simulator and for tests.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::token::{PartitionId, Token};
use dynamo_types::wire::conflict::ConflictNote;

use super::change::{Change, LEAVES, leaf_of, leaf_share};
use super::scan::{IndexedKeys, ScanFilter};
use super::span::Span;
use super::types::{PurgeEpoch, QuarantineEntry, TokenRange};
use super::view::{Corrupt, HintBody, Hinted, StoreView, Stored};
use crate::record::row::Row;
use crate::record::{Garbage, Record, RecordHash};

/// All contents of a store, except the node's own persistent state.
#[derive(Debug, Clone, Default)]
pub struct MemoryStore {
    pub objects: BTreeMap<Row, Arc<Record>>,
    /// Hints by owner and row.
    pub hints: BTreeMap<NodeId, BTreeMap<Row, HintBody>>,
    /// The conflict index.
    pub conflicts: BTreeMap<Row, ConflictNote>,
    /// The garbage index.
    pub garbage: BTreeMap<Row, Garbage>,
    /// The purge epochs of the partitions that have ever advanced.
    pub epochs: BTreeMap<PartitionId, PurgeEpoch>,
    pub quarantined: BTreeMap<Row, QuarantineEntry>,
    /// Rows whose objects are unreadable.
    pub damaged: BTreeSet<Row>,
    /// Unreadable hints, by owner and row.
    pub corrupt_hints: BTreeSet<(NodeId, Row)>,
    /// Whether the key index is still being built.
    pub lacks_key_index: bool,
    /// Deliberate bug: an unreadable object reads as absent.
    pub corruption_is_absence: bool,
    /// Deliberate bug: Merkle leaves are not updated.
    pub forgets_leaves: bool,
    leaves: Leaves,
}

/// Sparse Merkle leaves. Nearly all are zero, and computing a root covers every leaf of its partition.
#[derive(Debug, Clone)]
struct Leaves {
    values: BTreeMap<u32, u128>,
    /// One bit for every leaf that was ever written.
    written: Vec<u64>,
}

impl Default for Leaves {
    fn default() -> Self {
        Self { values: BTreeMap::new(), written: vec![0; LEAVES as usize / 64] }
    }
}

impl Leaves {
    fn add(&mut self, leaf: u32, delta: u128) {
        if let Some(word) = self.written.get_mut(leaf as usize / 64) {
            *word |= 1 << (leaf % 64);
        }
        let value = self.values.entry(leaf).or_default();
        *value = value.wrapping_add(delta);
    }

    fn get(&self, leaf: u32) -> u128 {
        let word = self.written.get(leaf as usize / 64).copied().unwrap_or(0);
        if word & (1 << (leaf % 64)) == 0 { 0 } else { self.values.get(&leaf).copied().unwrap_or(0) }
    }
}

impl MemoryStore {
    pub fn apply(&mut self, change: &Change) {
        match change {
            Change::Object { row, record, .. } => {
                self.damaged.remove(row);
                self.objects.insert(row.clone(), Arc::clone(record));
            }
            Change::Gone { row, .. } => {
                self.damaged.remove(row);
                self.objects.remove(row);
            }
            Change::Leaf { .. } if self.forgets_leaves => {}
            Change::Leaf { leaf, delta } => self.leaves.add(*leaf, *delta),
            Change::Conflict { row, note } => set(&mut self.conflicts, row, note.as_ref()),
            Change::Garbage { row, garbage } => set(&mut self.garbage, row, garbage.as_ref()),
            Change::Epoch { partition, epoch } => _ = self.epochs.insert(*partition, *epoch),
            Change::QuarantineEntry { row, entry } => set(&mut self.quarantined, row, entry.as_ref()),
            Change::Hint { owner, row, body: Some(body), .. } => {
                self.corrupt_hints.remove(&(*owner, row.clone()));
                self.hints.entry(*owner).or_default().insert(row.clone(), body.clone());
            }
            Change::Hint { owner, row, body: None, .. } => self.delete_hint(*owner, row),
        }
    }

    pub fn delete_hint(&mut self, owner: NodeId, row: &Row) {
        self.corrupt_hints.remove(&(owner, row.clone()));
        if let Some(rows) = self.hints.get_mut(&owner) {
            rows.remove(row);
            if rows.is_empty() {
                self.hints.remove(&owner);
            }
        }
    }

    /// The record of a hint. A mark resolves to the object.
    pub fn hinted(&self, owner: NodeId, row: &Row) -> Option<Arc<Record>> {
        match self.hints.get(&owner)?.get(row)? {
            HintBody::Full(record) => Some(Arc::clone(record)),
            HintBody::Mark => self.objects.get(row).cloned(),
        }
    }

    /// The hint's body, unless it is corrupt.
    fn readable(&self, owner: NodeId, row: &Row, body: &HintBody) -> Option<HintBody> {
        (!self.corrupt_hints.contains(&(owner, row.clone()))).then(|| body.clone())
    }

    pub fn hint_count(&self) -> usize {
        self.hints.values().map(BTreeMap::len).sum()
    }

    /// The stored non-zero leaves.
    pub fn leaves(&self) -> BTreeMap<u32, u128> {
        let values = self.leaves.values.iter().filter(|(_, value)| **value != 0);
        values.map(|(&leaf, &value)| (leaf, value)).collect()
    }

    /// The non-zero leaves, recomputed from the objects.
    pub fn leaves_by_objects(&self) -> BTreeMap<u32, u128> {
        let mut leaves: BTreeMap<u32, u128> = BTreeMap::new();
        for (row, record) in &self.objects {
            let sum = leaves.entry(leaf_of(row.token())).or_default();
            *sum = sum.wrapping_add(leaf_share(row, record.hash()));
        }
        leaves
    }

    /// The conflict index, recomputed from the objects.
    pub fn conflicts_by_objects(&self) -> BTreeMap<Row, ConflictNote> {
        let noted = self.objects.iter().filter_map(|(row, record)| Some((row.clone(), record.conflict()?)));
        noted.collect()
    }

    /// The garbage index, recomputed from the objects.
    pub fn garbage_by_objects(&self) -> BTreeMap<Row, Garbage> {
        self.objects.iter().filter_map(|(row, record)| Some((row.clone(), record.garbage()?))).collect()
    }

    /// The objects in a token range after a cursor, including corrupt ones.
    fn rows(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
    ) -> impl Iterator<Item = (&Row, &Arc<Record>)> {
        within(&self.objects, first, last, after)
    }
}

/// The entries in a token range after a cursor.
fn within<'a, V>(
    index: &'a BTreeMap<Row, V>,
    first: Token,
    last: Token,
    after: Option<&Row>,
) -> impl Iterator<Item = (&'a Row, &'a V)> + use<'a, V> {
    let first = Row::first_at(first);
    let begin = match after.filter(|after| **after >= first) {
        Some(after) => Bound::Excluded(after.clone()),
        None => Bound::Included(first),
    };
    let beyond = index.range((begin, Bound::Unbounded));
    beyond.take_while(move |(row, _)| row.token() <= last)
}

fn set<V: Clone>(index: &mut BTreeMap<Row, V>, row: &Row, value: Option<&V>) {
    match value {
        Some(value) => _ = index.insert(row.clone(), value.clone()),
        None => _ = index.remove(row),
    }
}

fn page<V: Clone>(index: &BTreeMap<Row, V>, after: Option<&Row>, limit: usize) -> Vec<(Row, V)> {
    let beyond = index.iter().filter(|(row, _)| after.is_none_or(|after| *row > after));
    beyond.take(limit).map(|(row, value)| (row.clone(), value.clone())).collect()
}

impl StoreView for MemoryStore {
    fn object(&self, row: &Row) -> Result<Option<Arc<Record>>, Corrupt> {
        match self.damaged.contains(row) {
            true if self.corruption_is_absence => Ok(None),
            true => Err(Corrupt(format!("{row:?} is corrupt"))),
            false => Ok(self.objects.get(row).cloned()),
        }
    }

    fn hint(&self, owner: NodeId, row: &Row) -> Result<Option<HintBody>, Corrupt> {
        let Some(body) = self.hints.get(&owner).and_then(|rows| rows.get(row)) else { return Ok(None) };
        let readable = self.readable(owner, row, body);
        readable.map(Some).ok_or_else(|| Corrupt(format!("the hint for {row:?} is corrupt")))
    }

    fn hinted_owners(&self) -> Vec<(NodeId, u64)> {
        self.hints.iter().map(|(&owner, rows)| (owner, rows.len() as u64)).collect()
    }

    fn objects(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
    ) -> Result<Vec<(Row, Arc<Record>)>, Corrupt> {
        // Skip corrupt rows, so that they do not block anti-entropy for their neighbours.
        let found = self.rows(first, last, after).filter(|(row, _)| !self.damaged.contains(row));
        Ok(found.take(limit).map(|(row, record)| (row.clone(), Arc::clone(record))).collect())
    }

    fn stored(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
    ) -> Result<Vec<Stored>, Corrupt> {
        let stored = |(row, record): (&Row, &Arc<Record>)| Stored {
            row: row.clone(),
            bytes: record.to_canonical_bytes().len() as u64,
            record: (!self.damaged.contains(row)).then(|| Arc::clone(record)),
        };
        Ok(self.rows(first, last, after).take(limit).map(stored).collect())
    }

    fn indexed(&self, filter: &ScanFilter, range: TokenRange, limit: usize, _: bool) -> Option<IndexedKeys> {
        let selected = self.rows(range.first, range.last, None).filter(|(row, _)| filter.matches(row));
        let keys = selected.take(limit).map(|(row, record)| {
            (row.clone(), (!self.damaged.contains(row)).then(|| record.summary(|| record.hash())))
        });
        (!self.lacks_key_index).then(|| IndexedKeys::new(keys.collect(), range.last, limit))
    }

    fn count(&self, buckets: &[BucketId], _: PartitionId, arc: TokenRange) -> Option<u64> {
        let rows = self.rows(arc.first, arc.last, None);
        let valued = rows.filter(|(row, record)| buckets.contains(&row.bucket()) && record.has_value());
        valued.map(|(_, record)| record.visible_until().is_none().then_some(1)).sum()
    }

    fn hints_within(&self, owner: NodeId, first: Token, last: Token) -> Result<Hinted, Corrupt> {
        let hints = self.hints.get(&owner).into_iter().flatten();
        let within = hints.filter(|(row, _)| row.token() >= first && row.token() <= last);
        Ok(within.map(|(row, body)| (row.clone(), self.readable(owner, row, body))).collect())
    }

    fn hints_of(&self, owner: NodeId, after: Option<&Row>, limit: usize) -> Result<Hinted, Corrupt> {
        let kept = self.hints.get(&owner).map_or_default(|rows| page(rows, after, limit));
        Ok(kept.into_iter().map(|(row, body)| (row.clone(), self.readable(owner, &row, &body))).collect())
    }

    fn hashes(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
    ) -> Result<Vec<(Row, RecordHash)>, Corrupt> {
        let found = self.rows(first, last, after).take(limit);
        Ok(found.map(|(row, record)| (row.clone(), record.hash())).collect())
    }

    fn hash_of(&self, row: &Row) -> Result<Option<RecordHash>, Corrupt> {
        Ok(self.objects.get(row).map(|record| record.hash()))
    }

    fn leaf(&self, leaf: u32) -> u128 {
        self.leaves.get(leaf)
    }

    fn sum(&self, span: Span) -> u128 {
        let values = self.leaves.values.range(span.first..=span.last());
        values.fold(0, |sum, (_, value)| sum.wrapping_add(*value))
    }

    fn conflicts(&self, after: Option<&Row>, limit: usize) -> Result<Vec<(Row, ConflictNote)>, Corrupt> {
        Ok(page(&self.conflicts, after, limit))
    }

    fn garbage(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
    ) -> Result<Vec<(Row, Garbage)>, Corrupt> {
        let found = within(&self.garbage, first, last, after).take(limit);
        Ok(found.map(|(row, garbage)| (row.clone(), *garbage)).collect())
    }

    fn garbage_of(&self, row: &Row) -> Result<Option<Garbage>, Corrupt> {
        Ok(self.garbage.get(row).copied())
    }

    fn epoch(&self, partition: PartitionId) -> PurgeEpoch {
        self.epochs.get(&partition).copied().unwrap_or_default()
    }

    fn quarantine_entry(&self, row: &Row) -> Result<Option<QuarantineEntry>, Corrupt> {
        Ok(self.quarantined.get(row).cloned())
    }

    fn quarantined(&self, after: Option<&Row>, limit: usize) -> Result<Vec<(Row, QuarantineEntry)>, Corrupt> {
        Ok(page(&self.quarantined, after, limit))
    }
}
