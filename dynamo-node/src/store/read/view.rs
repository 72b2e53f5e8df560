//! The core's [`StoreView`] over everything applied so far.
//!
//! Overlays are always read before the engine, since a row leaves its overlay only after its commit.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, PoisonError, RwLockReadGuard};

use byteview::ByteView;
use dynamo_core::record::row::Row;
use dynamo_core::record::{Encoded, Garbage, Record, RecordHash};
use dynamo_core::store::{
    Corrupt, HintBody, Hinted, IndexedKeys, PurgeEpoch, QuarantineEntry, ScanFilter, Span, StoreView, Stored,
    TokenRange,
};
use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::token::{PartitionId, Token};
use dynamo_types::wire::conflict::ConflictNote;
use dynamo_types::wire::usage::Usage;

use super::overlay::{CachedObject, Last, Overlay, PendingHint};
use super::row_cache::RowCache;
use super::scan::{Overlaid, ScanRange};
use crate::diagnostics::warnings::HAS_FINDING;
use crate::store::StoreState;
use crate::store::engine::blocks::Suspect;
use crate::store::format::encoding;
use crate::store::format::layout::{self, Space};
use crate::store::index::expired::due_ms;
use crate::store::index::usage::usage_of;

const RING: (Token, Token) = (Token(0), Token(u128::MAX));

impl StoreState {
    /// Picks a shard by the token's top three bits. There are at least eight partitions, so none spans two
    /// shards.
    pub(crate) fn shard_of(&self, token: Token) -> usize {
        usize::from(token.eighth()) % self.overlays.len()
    }

    fn overlay(&self, token: Token) -> Option<RwLockReadGuard<'_, Overlay>> {
        let overlay = self.overlays.get(self.shard_of(token));
        overlay.map(|overlay| overlay.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// The overlays that cover an inclusive token range.
    pub(crate) fn overlays_of(
        &self,
        first: Token,
        last: Token,
    ) -> impl Iterator<Item = RwLockReadGuard<'_, Overlay>> {
        let shards = (first.eighth()..=last.eighth()).map(|eighth| usize::from(eighth) % self.overlays.len());
        let shards: BTreeSet<usize> = shards.collect();
        let overlays = shards.into_iter().filter_map(|shard| self.overlays.get(shard));
        overlays.map(|overlay| overlay.read().unwrap_or_else(PoisonError::into_inner))
    }

    fn committed(&self, space: Space, key: &[u8]) -> Result<Option<ByteView>, Corrupt> {
        self.engine.get(space, key).map_err(|error| {
            self.suspect(space, || Suspect::Keys(key.to_vec(), Some(key.to_vec())), &error);
            Corrupt(error.to_string())
        })
    }

    /// The size of a committed row, even a corrupt one.
    fn committed_bytes(&self, space: Space, key: &[u8]) -> Option<u64> {
        Some(self.engine.get(space, key).ok()??.len() as u64)
    }

    /// The stored size of a hint. Avoids the lookup if the operation has just read it.
    pub(crate) fn hint_bytes(&self, owner: NodeId, row: &Row, read_set: &ReadSet) -> Option<u64> {
        if let Some(last) = self.pending_hint(owner, row) {
            return last.map(|hint| hint.bytes);
        }
        let known = read_set.hint_bytes.get(&(owner, row.token())).copied();
        known.or_else(|| self.committed_bytes(Space::Hints, &layout::hint_key(owner, row)))
    }

    fn pending_hint(&self, owner: NodeId, row: &Row) -> Option<Last<PendingHint>> {
        let overlay = self.overlay(row.token()).filter(|overlay| !overlay.hints.is_empty())?;
        overlay.hints.get(&(owner, row.clone()))
    }

    /// The size of a committed record, even a corrupt one.
    pub(crate) fn object_bytes(&self, row: &Row) -> u64 {
        let row_bytes = self.committed_bytes(Space::Objects, &layout::row_key(row)).unwrap_or_default();
        encoding::record_bytes(usize::try_from(row_bytes).unwrap_or(usize::MAX))
    }

    /// Reads an object. The caller counts corruption.
    pub(crate) fn read_object(&self, row: &Row, fills_cache: bool) -> Result<Option<CachedObject>, Corrupt> {
        self.load_object(row, fills_cache, |key| self.committed(Space::Objects, key))
    }

    /// Safe beside writes of the row, which update the overlay and then the cache. One that comes before the miss is in the overlay
    /// or the engine, and a later one prevents or replaces the fill.
    pub(crate) fn load_object(
        &self,
        row: &Row,
        fills_cache: bool,
        committed: impl FnOnce(&[u8]) -> Result<Option<ByteView>, Corrupt>,
    ) -> Result<Option<CachedObject>, Corrupt> {
        let row_cache = self.row_cache(row);
        let cached = row_cache.get(row);
        if let Some(last) = self.pending_object(row) {
            return Ok(last);
        }
        let missed = match cached {
            Ok(object) => return Ok(Some(object)),
            Err(missed) => missed,
        };
        let Some(bytes) = committed(&layout::lookup_key(row))? else { return Ok(None) };
        let record = encoding::decode_record(&bytes)?;
        let hash = encoding::decode_hash(&bytes)?;
        let object = CachedObject { record, hash, bytes: encoding::record_bytes(bytes.len()) };
        if fills_cache {
            row_cache.fill(&missed, row, &object);
        }
        Ok(Some(object))
    }

    /// An object that is applied and not committed yet.
    pub(crate) fn pending_object(&self, row: &Row) -> Option<Last<CachedObject>> {
        self.overlay(row.token()).and_then(|overlay| overlay.objects.get(row))
    }

    /// The cache of a row's shard.
    pub(crate) fn row_cache(&self, row: &Row) -> &RowCache {
        self.row_cache.get(self.shard_of(row.token())).expect("one for each shard")
    }

    /// Evicts a deleted or corrupt row. Repair has to see the corruption, not a cached copy.
    pub(crate) fn evict_cached(&self, row: &Row) {
        self.row_cache(row).put(row, None);
    }

    /// Whether a row is in the conflict index. Avoids the lookup if the operation has just read the object.
    pub(crate) fn is_conflict(&self, row: &Row, read_set: &ReadSet) -> bool {
        match self.overlay(row.token()).and_then(|overlay| overlay.conflicts.get(row)) {
            Some(last) => last.is_some(),
            None => match &read_set.last {
                Some((last, object)) if last == row => {
                    object.as_ref().is_some_and(|object| object.record.is_conflict())
                }
                _ => match read_set.scanned(row) {
                    Some(scanned) => scanned.is_conflict,
                    None => self.committed_bytes(Space::Index, &layout::conflict_key(row)).is_some(),
                },
            },
        }
    }

    /// The usage of the record that an operation replaces; `None` if it is corrupt. It has usually just been read.
    pub(crate) fn replaced_usage(&self, row: &Row, exists: bool, read_set: &ReadSet) -> Option<Usage> {
        match &read_set.last {
            _ if read_set.is_corrupt(row) => None,
            _ if !exists => Some(Usage::default()),
            Some((last, Some(object))) if last == row => Some(usage_of(row, &object.record)),
            _ => match read_set.scanned(row) {
                Some(scanned) => Some(scanned.usage),
                None => Some(usage_of(row, &self.read_object(row, false).ok()??.record)),
            },
        }
    }

    /// When the record that an operation replaces would have stopped counting towards a quota.
    pub(crate) fn replaced_due_ms(&self, row: &Row, read_set: &ReadSet) -> Option<u64> {
        match (read_set.object(row), read_set.scanned(row)) {
            (Some(object), _) => due_ms(&object.record),
            (_, Some(scanned)) => scanned.due_ms,
            _ => due_ms(&self.read_object(row, false).ok()??.record),
        }
    }

    /// Whether a row has a quarantined record.
    pub(crate) fn is_quarantined(&self, row: &Row) -> bool {
        match self.overlay(row.token()).and_then(|overlay| overlay.quarantined.get(row)) {
            Some(last) => last.is_some(),
            None => self.committed_bytes(Space::Index, &layout::quarantine_key(row)).is_some(),
        }
    }

    /// Counts and logs a corrupt row, unless the whole store has failed.
    pub(crate) fn count_corrupt(&self, what: &str, row: &dyn std::fmt::Debug, damaged: &Corrupt) -> Corrupt {
        if !self.is_stopped() {
            self.counters.damaged.fetch_add(1, Relaxed);
            let text = format!("{what} {row:?}: {}", damaged.0);
            tracing::warn!(name: HAS_FINDING, reason = %text, "corrupt record");
        }
        // Operators can see this text, so only the log has the key.
        Corrupt(format!("{what}: {}", damaged.0))
    }
}

/// The view of one operation.
pub(crate) struct ShardView<'a> {
    pub(crate) state: &'a StoreState,
    read_set: RefCell<ReadSet>,
}

/// The rows that an operation has read, so that staging need not read them again.
#[derive(Default)]
pub(crate) struct ReadSet {
    /// The last point read and its result.
    last: Option<(Row, Option<CachedObject>)>,
    /// The sizes of the committed hints that were read.
    hint_bytes: BTreeMap<(NodeId, Token), u64>,
    /// The last page of [`StoreView::stored`], from which sweeps remove rows.
    scanned: Vec<Scanned>,
    /// The rows found corrupt.
    damaged: BTreeSet<Row>,
}

struct Scanned {
    token: Token,
    usage: Usage,
    due_ms: Option<u64>,
    is_conflict: bool,
}

impl ReadSet {
    fn scanned(&self, row: &Row) -> Option<&Scanned> {
        self.scanned.get(self.scanned.binary_search_by_key(&row.token(), |scanned| scanned.token).ok()?)
    }

    pub(crate) fn is_corrupt(&self, row: &Row) -> bool {
        self.damaged.contains(row)
    }

    /// The row's object, if that was the last one read.
    pub(crate) fn object(&self, row: &Row) -> Option<&CachedObject> {
        self.last.as_ref().filter(|(last, _)| last == row)?.1.as_ref()
    }
}

impl<'a> ShardView<'a> {
    pub(crate) fn new(state: &'a StoreState) -> Self {
        Self { state, read_set: RefCell::default() }
    }

    pub(crate) fn into_read_set(self) -> ReadSet {
        self.read_set.into_inner()
    }

    fn damaged(&self, row: &Row, damaged: &Corrupt) -> Corrupt {
        self.state.evict_cached(row);
        self.read_set.borrow_mut().damaged.insert(row.clone());
        self.state.count_corrupt("objects", row, damaged)
    }

    fn hints(&self, owner: NodeId, range: &ScanRange<'_>, limit: usize) -> Result<Hinted, Corrupt> {
        let overlaid = self.state.overlaid_hints(owner, range);
        let overlaid = overlaid.into_iter().map(|(row, last)| (row, last.map(Some))).collect();
        // Corrupt hints are counted by point reads.
        self.state.scan(range, overlaid, limit, |row, value| Ok(self.decode_hint(owner, row, value).ok()))
    }

    fn decode_hint(&self, owner: NodeId, row: &Row, value: &ByteView) -> Result<HintBody, Corrupt> {
        self.read_set.borrow_mut().hint_bytes.insert((owner, row.token()), value.len() as u64);
        encoding::decode_hint(value)
    }
}

impl StoreView for ShardView<'_> {
    fn object(&self, row: &Row) -> Result<Option<Arc<Record>>, Corrupt> {
        let object = self.state.read_object(row, true).map_err(|damaged| self.damaged(row, &damaged))?;
        let record = object.as_ref().map(|object| Arc::clone(&object.record));
        self.read_set.borrow_mut().last = Some((row.clone(), object));
        Ok(record)
    }

    fn fingerprint(&self, row: &Row, object: &Record) -> (RecordHash, u64) {
        match &self.read_set.borrow().last {
            Some((last, Some(cached)))
                if last == row && std::ptr::eq(Arc::as_ptr(&cached.record), object) =>
            {
                (cached.hash, cached.bytes)
            }
            _ => {
                let canonical = object.to_canonical_bytes();
                (RecordHash::of_bytes(&canonical), canonical.len() as u64)
            }
        }
    }

    fn hint(&self, owner: NodeId, row: &Row) -> Result<Option<HintBody>, Corrupt> {
        if let Some(last) = self.state.pending_hint(owner, row) {
            return Ok(last.map(|hint| hint.body));
        }
        let committed = self.state.committed(Space::Hints, &layout::hint_key(owner, row));
        let hint =
            committed.and_then(|bytes| bytes.map(|bytes| self.decode_hint(owner, row, &bytes)).transpose());
        hint.map_err(|damaged| self.state.count_corrupt("hints", row, &damaged))
    }

    fn hinted_owners(&self) -> Vec<(NodeId, u64)> {
        self.state.counters.hinted_owners()
    }

    fn objects(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
    ) -> Result<Vec<(Row, Arc<Record>)>, Corrupt> {
        let range = ScanRange::objects(first, last, after);
        let overlaid = self.state.overlaid(&range, |overlay| &overlay.objects);
        let records = overlaid.into_iter().map(|(row, last)| (row, last.map(|object| object.record)));
        self.state.scan(&range, records.collect(), limit, |_, value| encoding::decode_record(value))
    }

    fn stored(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
    ) -> Result<Vec<Stored>, Corrupt> {
        let range = ScanRange::objects(first, last, after);
        let mut overlaid: Overlaid<(u64, Option<Arc<Record>>)> = Overlaid::new();
        for (row, last) in self.state.overlaid(&range, |overlay| &overlay.objects) {
            overlaid.insert(row, last.map(|object| (object.bytes, Some(object.record))));
        }
        let size = |(bytes, _): &(u64, _)| usize::try_from(*bytes).unwrap_or(Stored::PAGE_BYTES);
        let rows =
            self.state.scan_page(&range, overlaid, (limit, Stored::PAGE_BYTES), size, |row, value| {
                let record =
                    encoding::decode_record(value).map_err(|damaged| self.damaged(row, &damaged)).ok();
                Ok((encoding::record_bytes(value.len()), record))
            })?;
        let scanned = rows.iter().filter_map(|(row, (_, record))| {
            let record = record.as_ref()?;
            Some(Scanned {
                token: row.token(),
                usage: usage_of(row, record),
                due_ms: due_ms(record),
                is_conflict: record.is_conflict(),
            })
        });
        self.read_set.borrow_mut().scanned = scanned.collect();
        Ok(rows.into_iter().map(|(row, (bytes, record))| Stored { row, bytes, record }).collect())
    }

    /// Bypasses the row cache, which a scan would only pollute.
    fn stored_row(&self, row: &Row) -> Result<Option<Stored>, Corrupt> {
        let stored = |bytes, record| Stored { row: row.clone(), bytes, record };
        if let Some(last) = self.state.pending_object(row) {
            return Ok(last.map(|object| stored(object.bytes, Some(object.record))));
        }
        Ok(self.state.committed(Space::Objects, &layout::lookup_key(row))?.map(|value| {
            let record = encoding::decode_record(&value).map_err(|damaged| self.damaged(row, &damaged));
            stored(encoding::record_bytes(value.len()), record.ok())
        }))
    }

    fn indexed(
        &self,
        filter: &ScanFilter,
        range: TokenRange,
        limit: usize,
        wants_records: bool,
    ) -> Option<IndexedKeys> {
        self.state.indexed(filter, range, limit, wants_records)
    }

    fn count(&self, buckets: &[BucketId], partition: PartitionId, arc: TokenRange) -> Option<u64> {
        self.state.usage(self.state.shard_of(arc.first)).lasting_keys(buckets, partition, arc)
    }

    fn encoded(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
        bytes_max: usize,
    ) -> Result<Vec<(Row, Option<Encoded>)>, Corrupt> {
        let range = ScanRange::objects(first, last, after);
        let overlaid = self.state.overlaid(&range, |overlay| &overlay.objects).into_iter();
        let overlaid =
            overlaid.map(|(row, last)| (row, last.map(|object| Some(Encoded::of(&object.record)))));
        let size = |encoded: &Option<Encoded>| encoded.as_ref().map_or(0, |encoded| encoded.bytes().len());
        self.state.scan_page(&range, overlaid.collect(), (limit, bytes_max), size, |row, value| {
            let verified = encoding::decode_hashed(value).map_err(|damaged| self.damaged(row, &damaged));
            Ok(verified.ok().map(|_| Encoded::from_row(value.clone())))
        })
    }

    fn hints_within(&self, owner: NodeId, first: Token, last: Token) -> Result<Hinted, Corrupt> {
        self.hints(owner, &ScanRange::hints(owner, first, last, None), usize::MAX)
    }

    fn hints_of(&self, owner: NodeId, after: Option<&Row>, limit: usize) -> Result<Hinted, Corrupt> {
        self.hints(owner, &ScanRange::hints(owner, RING.0, RING.1, after), limit)
    }

    fn hashes(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
    ) -> Result<Vec<(Row, RecordHash)>, Corrupt> {
        let range = ScanRange::objects(first, last, after);
        let overlaid = self.state.overlaid(&range, |overlay| &overlay.objects);
        let hashes = overlaid.into_iter().map(|(row, last)| (row, last.map(|object| object.hash)));
        self.state.scan(&range, hashes.collect(), limit, |_, value| encoding::decode_hash(value))
    }

    fn hash_of(&self, row: &Row) -> Result<Option<RecordHash>, Corrupt> {
        if let Some(last) = self.state.pending_object(row) {
            return Ok(last.map(|object| object.hash));
        }
        let committed = self.state.committed(Space::Objects, &layout::lookup_key(row))?;
        // As in a scan, a row without a hash is counted and skipped.
        Ok(committed.and_then(|bytes| {
            encoding::decode_hash(&bytes).map_err(|damaged| self.damaged(row, &damaged)).ok()
        }))
    }

    fn leaf(&self, leaf: u32) -> u128 {
        self.state.leaves.get(leaf)
    }

    fn sum(&self, span: Span) -> u128 {
        self.state.leaves.sum(span.first, span.last())
    }

    fn conflicts(&self, after: Option<&Row>, limit: usize) -> Result<Vec<(Row, ConflictNote)>, Corrupt> {
        let range = ScanRange::index(layout::CONFLICT, RING.0, RING.1, after);
        let overlaid = self.state.overlaid(&range, |overlay| &overlay.conflicts);
        self.state.scan(&range, overlaid, limit, |_, value| encoding::decode_note(value))
    }

    fn garbage(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
    ) -> Result<Vec<(Row, Garbage)>, Corrupt> {
        let range = ScanRange::index(layout::GARBAGE, first, last, after);
        let overlaid = self.state.overlaid(&range, |overlay| &overlay.garbage);
        self.state.scan(&range, overlaid, limit, |_, value| encoding::decode_garbage(value))
    }

    fn garbage_of(&self, row: &Row) -> Result<Option<Garbage>, Corrupt> {
        if let Some(last) = self.state.overlay(row.token()).and_then(|overlay| overlay.garbage.get(row)) {
            return Ok(last);
        }
        let committed = self.state.committed(Space::Index, &layout::garbage_key(row))?;
        committed.map(|bytes| encoding::decode_garbage(&bytes)).transpose()
    }

    fn epoch(&self, partition: PartitionId) -> PurgeEpoch {
        self.state.epochs.get(partition)
    }

    fn quarantine_entry(&self, row: &Row) -> Result<Option<QuarantineEntry>, Corrupt> {
        if let Some(last) = self.state.overlay(row.token()).and_then(|overlay| overlay.quarantined.get(row)) {
            return Ok(last);
        }
        let committed = self.state.committed(Space::Index, &layout::quarantine_key(row));
        let quarantined =
            committed.and_then(|bytes| bytes.map(|bytes| encoding::decode_quarantined(&bytes)).transpose());
        quarantined.map_err(|damaged| self.state.count_corrupt("quarantine", row, &damaged))
    }

    fn quarantined(&self, after: Option<&Row>, limit: usize) -> Result<Vec<(Row, QuarantineEntry)>, Corrupt> {
        let range = ScanRange::index(layout::QUARANTINE, RING.0, RING.1, after);
        let overlaid = self.state.overlaid(&range, |overlay| &overlay.quarantined);
        self.state.scan(&range, overlaid, limit, |_, value| encoding::decode_quarantined(value))
    }
}
