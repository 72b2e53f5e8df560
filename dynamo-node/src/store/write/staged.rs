//! Staging: makes an operation's changes visible to reads, and encodes them for the writer.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::{PoisonError, RwLock};

use byteview::ByteView;
use dynamo_core::durable::PersistentState;
use dynamo_core::record::Record;
use dynamo_core::record::row::Row;
use dynamo_core::store::change::leaf_ends;
use dynamo_core::store::{Change, Ticket};
use dynamo_types::level::Durability;
use dynamo_types::wire::protocol::encode_plain;
use dynamo_types::wire::usage::Usage;

use crate::store::StoreState;
use crate::store::engine::RowWrite;
use crate::store::format::encoding;
use crate::store::format::layout::{self, Space};
use crate::store::format::sizes::SizeDelta;
use crate::store::index::collections::CollectionSize;
use crate::store::index::counters::count;
use crate::store::index::expired::due_ms;
use crate::store::index::usage::usage_of;
use crate::store::index::usage_log;
use crate::store::read::overlay::{CachedObject, Overlay, PendingHint};
use crate::store::read::view::ReadSet;

/// Applied operations of one shard that await their commit.
#[derive(Default)]
pub(crate) struct Staged {
    pub(crate) shard: usize,
    /// The shard's operation count after the last of these.
    pub(crate) generation: u64,
    pub(crate) waiting: Vec<(Ticket, Durability)>,
    pub(crate) rows: Vec<RowWrite>,
    /// New values of Merkle leaves.
    pub(crate) leaves: Vec<(u32, u128)>,
    /// How the sizes change.
    pub(crate) deltas: Vec<SizeDelta>,
    pub(crate) usage_log: Vec<usage_log::Entry>,
    /// Whether a sweep has finished, which calls for an early flush.
    pub(crate) ends_sweep: bool,
}

impl StoreState {
    /// Publishes changes and appends their rows to `staged`.
    pub(crate) fn stage(&self, staged: &mut Staged, mut changes: Vec<Change>, read_set: &ReadSet) {
        let Some(overlay) = self.overlays.get(staged.shard) else { return };
        // A reader that has seen a Merkle sum must see every row in it.
        changes.sort_by_key(|change| matches!(change, Change::Leaf { .. }));
        let mut usage = self.usage(staged.shard);
        if let [Change::Leaf { leaf, .. }] = *changes {
            // A leaf was corrected, so rows have changed unnoticed.
            usage.invalidate(leaf_ends(leaf).0);
        }
        let mut objects = 0;
        let mut counted = None;
        for change in changes {
            let mut count = |row: &Row, existed, record: Option<&Record>| {
                let is_large =
                    usage.collections.replace(row, record.and_then(|record| CollectionSize::of(row, record)));
                let before = self.replaced_usage(row, existed, read_set);
                let after = record.map_or_else(Usage::default, |record| usage_of(row, record));
                usage.replace(row, before, after);
                let partition = usage.partitions.map(|partitions| partitions.of(row.token()));
                if let Some(deadlines) =
                    partition.and_then(|partition| usage.expired.covering(partition, row))
                {
                    if let Some(before) = before.filter(|before| before.keys > 0) {
                        deadlines.remove(row.bucket(), self.replaced_due_ms(row, read_set), before);
                    }
                    deadlines.add(row.bucket(), record.and_then(due_ms), after);
                }
                objects += 1;
                // After a crash, only a recount finds a collection that has just become one of the largest.
                if objects == 1 && !is_large {
                    before.map(|before| (row.bucket(), before, after))
                } else {
                    None
                }
            };
            match &change {
                Change::Object { row, record, replaces, .. } => {
                    counted = count(row, replaces.is_some(), Some(record));
                }
                Change::Gone { row, .. } => counted = count(row, true, None),
                &Change::Leaf { leaf, delta } => {
                    staged
                        .usage_log
                        .extend(counted.take().map(|change| usage_log::Entry::new(leaf, delta, change)));
                }
                _ => {}
            }
            self.stage_change(staged, overlay, change, read_set);
        }
    }

    fn stage_change(
        &self,
        staged: &mut Staged,
        overlay: &RwLock<Overlay>,
        change: Change,
        read_set: &ReadSet,
    ) {
        let overlay = || overlay.write().unwrap_or_else(PoisonError::into_inner);
        let generation = staged.generation;
        match change {
            Change::Object { row, record, encoded, replaces } => {
                let hash = encoded.hash();
                let bytes = encoded.bytes().len() as u64;
                let replaces = self.corrupt_record_bytes(&row, read_set).or(replaces);
                staged.grow(self, SizeDelta::of(row.token(), replaces, Some(bytes)));
                let value = encoded.into_row();
                staged.rows.push(((Space::Objects, layout::row_slice(&row)), Some(value)));
                let object = CachedObject { record, hash, bytes };
                Self::stage_key(staged, &row, Some(&object), read_set);
                // The overlay comes first, or a reader could cache the old version. See `load_object`.
                overlay().objects.put(generation, row.clone(), Some(object.clone()));
                self.row_cache(&row).put(&row, Some(&object));
            }
            Change::Gone { row, bytes } => {
                let bytes = self.corrupt_record_bytes(&row, read_set).unwrap_or(bytes);
                self.counters.removed_bytes.fetch_add(bytes, Relaxed);
                staged.grow(self, SizeDelta::of(row.token(), Some(bytes), None));
                staged.put(Space::Objects, layout::row_key(&row), None);
                Self::stage_key(staged, &row, None, read_set);
                overlay().objects.put(generation, row.clone(), None);
                self.evict_cached(&row);
            }
            Change::Leaf { leaf, delta } => {
                let sum = self.leaves.add(leaf, delta);
                staged.leaves.push((leaf, sum));
            }
            Change::Conflict { row, note } => {
                count(&self.counters.conflicts, self.is_conflict(&row, read_set), note.is_some());
                let key = layout::conflict_key(&row);
                staged.put(Space::Index, key, note.map(|note| encode_plain(&note).to_vec()));
                overlay().conflicts.put(generation, row, note);
            }
            Change::Garbage { row, garbage } => {
                let key = layout::garbage_key(&row);
                staged.put(Space::Index, key, garbage.map(|garbage| encode_plain(&garbage).to_vec()));
                overlay().garbage.put(generation, row, garbage);
            }
            Change::Epoch { partition, epoch } => {
                self.epochs.set(partition, epoch);
                let row = encoding::encode_epoch(epoch);
                staged.put(Space::Index, layout::epoch_key(partition), Some(row));
            }
            Change::QuarantineEntry { row, entry } => {
                count(&self.counters.quarantined, self.is_quarantined(&row), entry.is_some());
                staged.put(
                    Space::Index,
                    layout::quarantine_key(&row),
                    entry.as_ref().map(encoding::encode_quarantined),
                );
                overlay().quarantined.put(generation, row, entry);
            }
            Change::Hint { owner, row, body, existed } => {
                let before = existed.then(|| self.hint_bytes(owner, &row, read_set).unwrap_or_default());
                let bytes = body.as_ref().map(encoding::encode_hint);
                let length = bytes.as_ref().map(|bytes| bytes.len() as u64);
                self.counters.hint(owner, before, length);
                if body.is_none() {
                    self.counters.removed_bytes.fetch_add(before.unwrap_or(0), Relaxed);
                }
                staged.put(Space::Hints, layout::hint_key(owner, &row), bytes);
                let hint = body.zip(length).map(|(body, bytes)| PendingHint { body, bytes });
                overlay().hints.put(generation, (owner, row), hint);
            }
        }
    }

    /// Updates the key index, unless the summary stays the same.
    fn stage_key(staged: &mut Staged, row: &Row, object: Option<&CachedObject>, read_set: &ReadSet) {
        let summarise = |object: &CachedObject| object.record.summary(|| object.hash);
        let summary = object.map(summarise);
        if summary.is_none() || read_set.object(row).map(summarise) != summary {
            let value = summary.map(|summary| encoding::encode_summary(Some(summary)));
            staged.rows.push(((Space::Index, layout::key_entry_of(row)), value));
        }
    }

    /// The size of the record being replaced, if it is corrupt. The core cannot know it then.
    fn corrupt_record_bytes(&self, row: &Row, read_set: &ReadSet) -> Option<u64> {
        read_set.is_corrupt(row).then(|| self.object_bytes(row))
    }
}

impl Staged {
    /// An empty batch that continues from `generation`.
    pub(crate) fn new(shard: usize, generation: u64) -> Self {
        Self { shard, generation, ..Self::default() }
    }

    /// Reserves capacity for this many object writes.
    pub(crate) fn reserve(&mut self, operations: usize) {
        self.waiting.reserve(operations);
        self.rows.reserve(2 * operations);
        self.leaves.reserve(operations);
        self.deltas.reserve(operations);
        self.usage_log.reserve(operations);
    }

    fn grow(&mut self, state: &StoreState, delta: SizeDelta) {
        state.sizes.grow(delta);
        self.deltas.push(delta);
    }

    /// Writes a row, or removes it.
    fn put(&mut self, space: Space, key: Vec<u8>, value: Option<Vec<u8>>) {
        self.rows.push(((space, ByteView::from(key)), value.map(ByteView::from)));
    }
}

/// A unit of work for the writer.
pub(crate) enum Job {
    Write(Staged),
    Keep(Ticket, Box<PersistentState>),
}

impl Job {
    /// How many operations wait for it.
    pub(crate) fn operations(&self) -> u64 {
        match self {
            Self::Write(staged) => staged.waiting.len() as u64,
            Self::Keep(..) => 1,
        }
    }
}
