//! Staged: what an operation changes, made visible to reads and made into rows for the writer.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::{PoisonError, RwLock};

use dynamo_core::row::Row;
use dynamo_core::store::{Change, Ticket};
use fjall::Slice;
use shared::level::Durability;
use shared::wire::protocol::encode_plain;

use super::Inner;
use super::engine::RowWrite;
use super::form;
use super::layout::{self, Space};
use super::overlay::{LaidHint, LaidObject, Last, Overlay};
use super::sizes::Growth;
use super::tally::count;
use super::view::Met;

/// Operations of one lane, applied and to be written.
#[derive(Default)]
pub(super) struct Staged {
    pub(super) lane: usize,
    /// Counts the operations of the lane, up to the last of these.
    pub(super) generation: u64,
    pub(super) waiting: Vec<(Ticket, Durability)>,
    pub(super) rows: Vec<RowWrite>,
    /// What leaves have become.
    pub(super) leaves: Vec<(u32, u128)>,
    /// How the sizes change.
    pub(super) growths: Vec<Growth>,
    /// Whether one is the last step of a sweep: what it leaves is to be flushed, so that the space comes back.
    pub(super) ends_sweep: bool,
}

impl Inner {
    /// Makes changes visible, and turns them into rows for the writer; `met` is what the operation has seen.
    pub(super) fn stage(&self, staged: &mut Staged, mut changes: Vec<Change>, met: &Met) {
        let Some(overlay) = self.overlays.get(staged.lane) else { return };
        // A reader that has seen a Merkle sum must see every row in it.
        changes.sort_by_key(|change| matches!(change, Change::Leaf { .. }));
        for change in changes {
            self.stage_change(staged, overlay, change, met);
        }
    }

    fn stage_change(&self, staged: &mut Staged, overlay: &RwLock<Overlay>, change: Change, met: &Met) {
        let overlay = || overlay.write().unwrap_or_else(PoisonError::into_inner);
        let generation = staged.generation;
        match change {
            Change::Object { row, record, encoded, replaces } => {
                let (hash, bytes) = (encoded.hash(), encoded.bytes().len() as u64);
                let replaces = self.mended_bytes(&row, met).or(replaces);
                staged.grow(self, Growth::of(row.token(), replaces, Some(bytes)));
                let value = Slice::from(encoded.into_row());
                staged.rows.push(((Space::Objects, layout::row_slice(&row)), Some(value)));
                let object = LaidObject { record, hash, bytes };
                if let Some(recent) = self.recent(&row) {
                    recent.put(&row, Some(&object));
                }
                overlay().objects.put(generation, row, Last::Is(object));
            }
            Change::Gone { row, bytes } => {
                let bytes = self.mended_bytes(&row, met).unwrap_or(bytes);
                self.tally.removed_bytes.fetch_add(bytes, Relaxed);
                staged.grow(self, Growth::of(row.token(), Some(bytes), None));
                staged.put(Space::Objects, layout::row_key(&row), None);
                self.forget_recent(&row);
                overlay().objects.put(generation, row, Last::Gone);
            }
            Change::Leaf { leaf, delta } => {
                let sum = self.leaves.add(leaf, delta);
                staged.leaves.push((leaf, sum));
            }
            Change::Conflict { row, note } => {
                count(&self.tally.conflicts, self.is_conflict(&row, met), note.is_some());
                let key = layout::conflict_key(&row);
                staged.put(Space::Index, key, note.map(|note| encode_plain(&note).to_vec()));
                overlay().conflicts.put(generation, row, Last::new(note));
            }
            Change::Garbage { row, garbage } => {
                let key = layout::garbage_key(&row);
                staged.put(Space::Index, key, garbage.map(|garbage| encode_plain(&garbage).to_vec()));
                overlay().garbage.put(generation, row, Last::new(garbage));
            }
            Change::Epoch { partition, epoch } => {
                self.epochs.set(partition, epoch);
                let row = form::encode_epoch(epoch);
                staged.put(Space::Index, layout::epoch_key(partition), Some(row));
            }
            Change::QuarantineEntry { row, entry } => {
                count(&self.tally.quarantined, self.is_quarantined(&row), entry.is_some());
                staged.put(
                    Space::Index,
                    layout::quarantine_key(&row),
                    entry.as_ref().map(form::encode_quarantined),
                );
                overlay().quarantined.put(generation, row, Last::new(entry));
            }
            Change::Hint { owner, row, body, existed } => {
                let before = existed.then(|| self.hint_bytes(owner, &row).unwrap_or_default());
                let bytes = body.as_ref().map(form::encode_hint);
                let length = bytes.as_ref().map(|bytes| bytes.len() as u64);
                self.tally.hint(owner, before, length);
                self.tally.removed_bytes.fetch_add(before.filter(|_| body.is_none()).unwrap_or(0), Relaxed);
                staged.put(Space::Hints, layout::hint_key(owner, &row), bytes);
                let hint = body.zip(length).map(|(body, bytes)| LaidHint { body, bytes });
                overlay().hints.put(generation, (owner, row), Last::new(hint));
            }
        }
    }

    /// How many bytes the record has that goes because it could not be read: only the store knows. `None`: it could.
    fn mended_bytes(&self, row: &Row, met: &Met) -> Option<u64> {
        met.is_damaged(row).then(|| self.object_bytes(row))
    }
}

impl Staged {
    /// Nothing yet, of a lane that has come so far.
    pub(super) fn new(lane: usize, generation: u64) -> Self {
        Self { lane, generation, ..Self::default() }
    }

    /// Makes room for so many more operations that write an object.
    pub(super) fn reserve(&mut self, operations: usize) {
        self.waiting.reserve(operations);
        self.rows.reserve(operations);
        self.leaves.reserve(operations);
        self.growths.reserve(operations);
    }

    fn grow(&mut self, inner: &Inner, growth: Growth) {
        inner.sizes.grow(growth);
        self.growths.push(growth);
    }

    /// Writes a row, or removes it.
    fn put(&mut self, space: Space, key: Vec<u8>, value: Option<Vec<u8>>) {
        self.rows.push(((space, Slice::from(key)), value.map(Slice::from)));
    }
}
