//! View: the store as a lane sees it, everything applied so far. What is committed lies in the database, what is not
//! in the overlays; the overlays are always asked first, since the writer drops a row there only once it is committed.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, PoisonError, RwLockReadGuard};

use dynamo_core::record::{Encoded, Garbage, Record, RecordHash};
use dynamo_core::row::Row;
use dynamo_core::store::{Damaged, HintBody, Hinted, QuarantineEntry, ReapEpoch, Span, StoreView, Stored};
use fjall::Slice;
use shared::id::NodeId;
use shared::token::{PartitionId, Token};
use shared::wire::conflict::ConflictNote;

use super::Inner;
use super::blocks::Suspect;
use super::form;
use super::layout::{self, Space};
use super::listing::{Overlaid, Stretch};
use super::overlay::{LaidHint, LaidObject, Last, Overlay};
use super::recent::Recent;

/// The whole ring.
const RING: (Token, Token) = (Token(0), Token(u128::MAX));

impl Inner {
    /// The lane that a token's rows belong to: by its leading three bits, so that a partition (Q is at least 8) is
    /// always in one lane, and so are its leaves.
    pub(super) fn lane_of(&self, token: Token) -> usize {
        usize::from(token.eighth()) % self.overlays.len()
    }

    fn overlay(&self, token: Token) -> Option<RwLockReadGuard<'_, Overlay>> {
        let overlay = self.overlays.get(self.lane_of(token));
        overlay.map(|overlay| overlay.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Those of all lanes that the tokens from one to another (both included) belong to.
    pub(super) fn overlays_of(
        &self,
        first: Token,
        last: Token,
    ) -> impl Iterator<Item = RwLockReadGuard<'_, Overlay>> {
        let lanes = (first.eighth()..=last.eighth()).map(|eighth| usize::from(eighth) % self.overlays.len());
        let lanes: BTreeSet<usize> = lanes.collect();
        let overlays = lanes.into_iter().filter_map(|lane| self.overlays.get(lane));
        overlays.map(|overlay| overlay.read().unwrap_or_else(PoisonError::into_inner))
    }

    fn committed(&self, space: Space, key: &[u8]) -> Result<Option<Slice>, Damaged> {
        self.engine.get(space, key).map_err(|error| {
            self.suspect(space, || Suspect::Keys(key.to_vec(), Some(key.to_vec())), &error);
            Damaged(error.to_string())
        })
    }

    /// How many bytes a committed row has, readable or not; `None`: there is none.
    fn committed_bytes(&self, space: Space, key: Vec<u8>) -> Option<u64> {
        self.engine.space(space).size_of(key).ok().flatten().map(u64::from)
    }

    /// How many bytes a hint's row has, if there is one.
    pub(super) fn hint_bytes(&self, owner: NodeId, row: &Row) -> Option<u64> {
        match self.laid_hint(owner, row) {
            Some(last) => last.into_option().map(|hint| hint.bytes),
            None => self.committed_bytes(Space::Hints, layout::hint_key(owner, row)),
        }
    }

    fn laid_hint(&self, owner: NodeId, row: &Row) -> Option<Last<LaidHint>> {
        let overlay = self.overlay(row.token()).filter(|overlay| !overlay.hints.is_empty())?;
        overlay.hints.get(&(owner, row.clone()))
    }

    /// How many bytes the committed record of a row has, readable or not.
    pub(super) fn object_bytes(&self, row: &Row) -> u64 {
        let row_bytes = self.committed_bytes(Space::Objects, layout::row_key(row)).unwrap_or_default();
        form::record_bytes(usize::try_from(row_bytes).unwrap_or(usize::MAX))
    }

    /// The object of a row; one that is damaged is not counted here.
    fn read_object(&self, row: &Row) -> Result<Option<LaidObject>, Damaged> {
        if let Some(last) = self.laid_object(row) {
            return Ok(last.into_option());
        }
        let recent = self.recent(row);
        let missed = match recent.map(|recent| recent.get(row)) {
            Some(Ok(object)) => return Ok(Some(object)),
            Some(Err(missed)) => Some(missed),
            None => None,
        };
        let Some(bytes) = self.committed(Space::Objects, &layout::sought_key(row))? else { return Ok(None) };
        let (record, hash) = (form::decode_record(&bytes)?, form::decode_hash(&bytes)?);
        let object = LaidObject { record, hash, bytes: form::record_bytes(bytes.len()) };
        if let Some((recent, missed)) = recent.zip(missed) {
            recent.fill(&missed, row, &object);
        }
        Ok(Some(object))
    }

    /// An object that is applied and not committed yet.
    pub(super) fn laid_object(&self, row: &Row) -> Option<Last<LaidObject>> {
        self.overlay(row.token()).and_then(|overlay| overlay.objects.get(row))
    }

    /// Where the object of a row may be found without the database.
    pub(super) fn recent(&self, row: &Row) -> Option<&Recent> {
        self.recent.get(self.lane_of(row.token()))
    }

    /// The object of a row is damaged on the disk: it is not served from memory either, since whoever refills it has to meet the damage.
    pub(super) fn forget_recent(&self, row: &Row) {
        if let Some(recent) = self.recent(row) {
            recent.put(row, None);
        }
    }

    /// Whether a row is in the conflict index. An operation has met the object that it changes, and knows; the index itself is
    /// asked where objects go by the page, or cannot be read.
    pub(super) fn is_conflict(&self, row: &Row, met: &Met) -> bool {
        match self.overlay(row.token()).and_then(|overlay| overlay.conflicts.get(row)) {
            Some(last) => last.into_option().is_some(),
            None => match &met.last {
                Some((last, object)) if last == row => {
                    object.as_ref().is_some_and(|object| object.record.is_conflict())
                }
                _ => self.committed_bytes(Space::Index, layout::conflict_key(row)).is_some(),
            },
        }
    }

    /// Whether anything was set aside of a row.
    pub(super) fn is_quarantined(&self, row: &Row) -> bool {
        match self.overlay(row.token()).and_then(|overlay| overlay.quarantined.get(row)) {
            Some(last) => last.into_option().is_some(),
            None => self.committed_bytes(Space::Index, layout::quarantine_key(row)).is_some(),
        }
    }

    /// Counts a row that cannot be read, and says which it is. A store that has failed judges no row any more.
    pub(super) fn count_damaged(&self, what: &str, row: &dyn std::fmt::Debug, damaged: &Damaged) -> Damaged {
        let text = format!("{what} {row:?}: {}", damaged.0);
        if self.poison.reason().is_none() {
            self.tally.damaged.fetch_add(1, Relaxed);
            tracing::warn!(reason = %text, "a damaged record");
        }
        Damaged(text)
    }
}

/// What all lanes have applied.
pub(super) struct LaneView<'a> {
    pub(super) inner: &'a Inner,
    met: RefCell<Met>,
}

/// What an operation has seen of objects while it read them, so that they need not be read again when it is written.
#[derive(Default)]
pub(super) struct Met {
    /// The last row that was read by itself, and its object, if there was one.
    last: Option<(Row, Option<LaidObject>)>,
    /// Those that could not be read.
    damaged: BTreeSet<Row>,
}

impl Met {
    /// Whether the object of a row could not be read.
    pub(super) fn is_damaged(&self, row: &Row) -> bool {
        self.damaged.contains(row)
    }
}

impl<'a> LaneView<'a> {
    pub(super) fn new(inner: &'a Inner) -> Self {
        Self { inner, met: RefCell::default() }
    }

    /// What was met so far.
    pub(super) fn into_met(self) -> Met {
        self.met.into_inner()
    }

    fn damaged(&self, row: &Row, damaged: &Damaged) -> Damaged {
        self.inner.forget_recent(row);
        self.met.borrow_mut().damaged.insert(row.clone());
        self.inner.count_damaged("objects", row, damaged)
    }

    fn hints(&self, owner: NodeId, stretch: &Stretch<'_>, limit: usize) -> Result<Hinted, Damaged> {
        let overlaid = self.inner.overlaid_hints(owner, stretch);
        let overlaid = overlaid.into_iter().map(|(row, last)| (row, last.map(Some))).collect();
        // Whoever reads a damaged one by itself counts it.
        self.inner.list(stretch, overlaid, limit, |_, value| Ok(form::decode_hint(value).ok()))
    }
}

impl StoreView for LaneView<'_> {
    fn object(&self, row: &Row) -> Result<Option<Arc<Record>>, Damaged> {
        let object = self.inner.read_object(row).map_err(|damaged| self.damaged(row, &damaged))?;
        let record = object.as_ref().map(|object| Arc::clone(&object.record));
        self.met.borrow_mut().last = Some((row.clone(), object));
        Ok(record)
    }

    fn fingerprint(&self, row: &Row, object: &Record) -> (RecordHash, u64) {
        match &self.met.borrow().last {
            Some((last, Some(met))) if last == row && std::ptr::eq(Arc::as_ptr(&met.record), object) => {
                (met.hash, met.bytes)
            }
            _ => {
                let canonical = object.to_canonical_bytes();
                (RecordHash::of_bytes(&canonical), canonical.len() as u64)
            }
        }
    }

    fn hint(&self, owner: NodeId, row: &Row) -> Result<Option<HintBody>, Damaged> {
        if let Some(last) = self.inner.laid_hint(owner, row) {
            return Ok(last.into_option().map(|hint| hint.body));
        }
        let committed = self.inner.committed(Space::Hints, &layout::hint_key(owner, row));
        let hint = committed.and_then(|bytes| bytes.map(|bytes| form::decode_hint(&bytes)).transpose());
        hint.map_err(|damaged| self.inner.count_damaged("hints", row, &damaged))
    }

    fn hinted_owners(&self) -> Vec<(NodeId, u64)> {
        self.inner.tally.hinted_owners()
    }

    fn objects(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
    ) -> Result<Vec<(Row, Arc<Record>)>, Damaged> {
        let stretch = Stretch::objects(first, last, after);
        let overlaid = self.inner.overlaid(&stretch, |overlay| &overlay.objects);
        let records = overlaid.into_iter().map(|(row, last)| (row, last.map(|object| object.record)));
        self.inner.list(&stretch, records.collect(), limit, |_, value| form::decode_record(value))
    }

    fn stored(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
    ) -> Result<Vec<Stored>, Damaged> {
        let stretch = Stretch::objects(first, last, after);
        let mut overlaid: Overlaid<(u64, Option<Arc<Record>>)> = Overlaid::new();
        for (row, last) in self.inner.overlaid(&stretch, |overlay| &overlay.objects) {
            overlaid.insert(row, last.map(|object| (object.bytes, Some(object.record))));
        }
        let rows = self.inner.list(&stretch, overlaid, limit, |row, value| {
            let record = form::decode_record(value).map_err(|damaged| self.damaged(row, &damaged)).ok();
            Ok((form::record_bytes(value.len()), record))
        })?;
        Ok(rows.into_iter().map(|(row, (bytes, record))| Stored { row, bytes, record }).collect())
    }

    fn encoded(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
        bytes_max: usize,
    ) -> Result<Vec<(Row, Option<Encoded>)>, Damaged> {
        let stretch = Stretch::objects(first, last, after);
        let overlaid = self.inner.overlaid(&stretch, |overlay| &overlay.objects).into_iter();
        let overlaid =
            overlaid.map(|(row, last)| (row, last.map(|object| Some(Encoded::of(&object.record)))));
        let size = |encoded: &Option<Encoded>| encoded.as_ref().map_or(0, |encoded| encoded.bytes().len());
        self.inner.list_page(&stretch, overlaid.collect(), (limit, bytes_max), size, |row, value| {
            let verified = form::decode_hashed(value).map_err(|damaged| self.damaged(row, &damaged));
            Ok(verified.ok().map(|_| Encoded::from_row(value.clone().into())))
        })
    }

    fn hints_within(&self, owner: NodeId, first: Token, last: Token) -> Result<Hinted, Damaged> {
        self.hints(owner, &Stretch::hints(owner, first, last, None), usize::MAX)
    }

    fn hints_of(&self, owner: NodeId, after: Option<&Row>, limit: usize) -> Result<Hinted, Damaged> {
        self.hints(owner, &Stretch::hints(owner, RING.0, RING.1, after), limit)
    }

    fn hashes(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
    ) -> Result<Vec<(Row, RecordHash)>, Damaged> {
        let stretch = Stretch::objects(first, last, after);
        let overlaid = self.inner.overlaid(&stretch, |overlay| &overlay.objects);
        let hashes = overlaid.into_iter().map(|(row, last)| (row, last.map(|object| object.hash)));
        self.inner.list(&stretch, hashes.collect(), limit, |_, value| form::decode_hash(value))
    }

    fn hash_of(&self, row: &Row) -> Result<Option<RecordHash>, Damaged> {
        if let Some(last) = self.inner.laid_object(row) {
            return Ok(last.into_option().map(|object| object.hash));
        }
        let committed = self.inner.committed(Space::Objects, &layout::sought_key(row))?;
        // As in a listing, a row without a hash is counted and left out.
        Ok(committed
            .and_then(|bytes| form::decode_hash(&bytes).map_err(|damaged| self.damaged(row, &damaged)).ok()))
    }

    fn leaf(&self, leaf: u32) -> u128 {
        self.inner.leaves.get(leaf)
    }

    fn sum(&self, span: Span) -> u128 {
        self.inner.leaves.sum(span.first, span.last())
    }

    fn conflicts(&self, after: Option<&Row>, limit: usize) -> Result<Vec<(Row, ConflictNote)>, Damaged> {
        let stretch = Stretch::index(layout::CONFLICT, RING.0, RING.1, after);
        let overlaid = self.inner.overlaid(&stretch, |overlay| &overlay.conflicts);
        self.inner.list(&stretch, overlaid, limit, |_, value| form::decode_note(value))
    }

    fn garbage(
        &self,
        first: Token,
        last: Token,
        after: Option<&Row>,
        limit: usize,
    ) -> Result<Vec<(Row, Garbage)>, Damaged> {
        let stretch = Stretch::index(layout::GARBAGE, first, last, after);
        let overlaid = self.inner.overlaid(&stretch, |overlay| &overlay.garbage);
        self.inner.list(&stretch, overlaid, limit, |_, value| form::decode_garbage(value))
    }

    fn garbage_of(&self, row: &Row) -> Result<Option<Garbage>, Damaged> {
        if let Some(last) = self.inner.overlay(row.token()).and_then(|overlay| overlay.garbage.get(row)) {
            return Ok(last.into_option());
        }
        let committed = self.inner.committed(Space::Index, &layout::garbage_key(row))?;
        committed.map(|bytes| form::decode_garbage(&bytes)).transpose()
    }

    fn epoch(&self, partition: PartitionId) -> ReapEpoch {
        self.inner.epochs.get(partition)
    }

    fn quarantine_entry(&self, row: &Row) -> Result<Option<QuarantineEntry>, Damaged> {
        if let Some(last) = self.inner.overlay(row.token()).and_then(|overlay| overlay.quarantined.get(row)) {
            return Ok(last.into_option());
        }
        let committed = self.inner.committed(Space::Index, &layout::quarantine_key(row));
        let aside =
            committed.and_then(|bytes| bytes.map(|bytes| form::decode_quarantined(&bytes)).transpose());
        aside.map_err(|damaged| self.inner.count_damaged("set aside", row, &damaged))
    }

    fn quarantined(&self, after: Option<&Row>, limit: usize) -> Result<Vec<(Row, QuarantineEntry)>, Damaged> {
        let stretch = Stretch::index(layout::QUARANTINE, RING.0, RING.1, after);
        let overlaid = self.inner.overlaid(&stretch, |overlay| &overlay.quarantined);
        self.inner.list(&stretch, overlaid, limit, |_, value| form::decode_quarantined(value))
    }
}
