//! The store's counts: cheap to read from any thread, and exact as of what was applied.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{PoisonError, RwLock};

use shared::id::NodeId;

/// How much there is.
#[derive(Default)]
pub(super) struct Tally {
    /// Keys with siblings.
    pub(super) conflicts: AtomicU64,
    /// Records that were set aside.
    pub(super) quarantined: AtomicU64,
    /// How many bytes of objects and hints were removed since memtables were last sealed.
    pub(super) removed_bytes: AtomicU64,
    /// Rows that could not be read since the start.
    pub(super) damaged: AtomicU64,
    /// Marks that were not kept since the start, for want of room.
    pub(super) marks_skipped: AtomicU64,
    /// What the store takes on the disk, in bytes.
    pub(super) disk_used_bytes: AtomicU64,
    /// What is free on that disk, in bytes.
    pub(super) disk_free_bytes: AtomicU64,
    /// Whether that is below the low-water mark.
    pub(super) is_disk_full: AtomicBool,
    /// How many operations lanes have given to the writer, and it has not written.
    pub(super) unwritten: AtomicU64,
    /// How many batches were synced since the start.
    pub(super) syncs: AtomicU64,
    /// How long that took in all, in microseconds.
    pub(super) syncs_us: AtomicU64,
    hints: RwLock<BTreeMap<NodeId, Hints>>,
    hint_bytes: AtomicU64,
}

/// What is kept for one owner.
#[derive(Default, Clone, Copy)]
struct Hints {
    rows: u64,
    bytes: u64,
}

impl Tally {
    /// Counts a hint's row from so many bytes to so many; `None` is no row.
    pub(super) fn hint(&self, owner: NodeId, before: Option<u64>, after: Option<u64>) {
        let mut hints = self.hints.write().unwrap_or_else(PoisonError::into_inner);
        let of_owner = hints.entry(owner).or_default();
        let moved = |count: u64, less: u64, more: u64| count.saturating_sub(less) + more;
        of_owner.rows = moved(of_owner.rows, before.is_some().into(), after.is_some().into());
        of_owner.bytes = moved(of_owner.bytes, before.unwrap_or(0), after.unwrap_or(0));
        if of_owner.rows == 0 {
            hints.remove(&owner);
        }
        self.hint_bytes.store(hints.values().map(|hints| hints.bytes).sum(), Relaxed);
    }

    /// Forgets what was counted of hints, and counts these rows: for whom, and how many bytes.
    pub(super) fn recount_hints(&self, rows: Vec<(NodeId, u64)>) {
        self.hints.write().unwrap_or_else(PoisonError::into_inner).clear();
        self.hint_bytes.store(0, Relaxed);
        rows.into_iter().for_each(|(owner, bytes)| self.hint(owner, None, Some(bytes)));
    }

    /// The owners for whom anything is kept, with how many rows each.
    pub(super) fn hinted_owners(&self) -> Vec<(NodeId, u64)> {
        let hints = self.hints.read().unwrap_or_else(PoisonError::into_inner);
        hints.iter().map(|(&owner, hints)| (owner, hints.rows)).collect()
    }

    /// How many bytes they take, by owner.
    pub(super) fn hint_bytes_by_owner(&self) -> BTreeMap<NodeId, u64> {
        let hints = self.hints.read().unwrap_or_else(PoisonError::into_inner);
        hints.iter().map(|(&owner, hints)| (owner, hints.bytes)).collect()
    }

    /// All hints.
    pub(super) fn hint_rows(&self) -> u64 {
        self.hints.read().unwrap_or_else(PoisonError::into_inner).values().map(|hints| hints.rows).sum()
    }

    /// Whether any hint has a record of its own: a mark has one byte.
    pub(super) fn has_whole_hints(&self) -> bool {
        self.hints
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .values()
            .any(|hints| hints.bytes != hints.rows)
    }

    /// How many bytes all hints have.
    pub(super) fn hint_bytes(&self) -> u64 {
        self.hint_bytes.load(Relaxed)
    }
}

/// Counts one more of something, or one less.
pub(super) fn count(counter: &AtomicU64, was: bool, is: bool) {
    match (was, is) {
        (false, true) => _ = counter.fetch_add(1, Relaxed),
        (true, false) => _ = counter.fetch_sub(1, Relaxed),
        _ => {}
    }
}
