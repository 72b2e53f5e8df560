//! Counters that any thread can read cheaply. They reflect applied operations.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{PoisonError, RwLock, RwLockReadGuard};

use dynamo_types::id::NodeId;

#[derive(Default)]
pub(crate) struct Counters {
    /// Keys with siblings.
    pub(crate) conflicts: AtomicU64,
    /// Quarantined records.
    pub(crate) quarantined: AtomicU64,
    /// How many bytes of objects and hints were removed since memtables were last sealed.
    pub(crate) removed_bytes: AtomicU64,
    /// Rows that could not be read since the start.
    pub(crate) damaged: AtomicU64,
    /// Marks dropped at the hint limit since the start.
    pub(crate) marks_skipped: AtomicU64,
    /// The size of tables and journals.
    pub(crate) disk_used_bytes: AtomicU64,
    /// The free space on the store's disk.
    pub(crate) disk_free_bytes: AtomicU64,
    /// The low-water mark.
    pub(crate) disk_free_bytes_min: AtomicU64,
    /// Whether the free space is below it.
    pub(crate) is_disk_full: AtomicBool,
    /// Level 0 tables and sealed memtables. Counting them takes a lock that the engine holds across syncs.
    pub(crate) compaction_backlog: AtomicU64,
    /// Operations sent to the writer and not yet committed.
    pub(crate) unwritten: AtomicU64,
    /// How many batches were synced since the start.
    pub(crate) syncs: AtomicU64,
    /// Their total duration, in microseconds.
    pub(crate) syncs_us: AtomicU64,
    hints: RwLock<BTreeMap<NodeId, Hints>>,
    hint_bytes: AtomicU64,
}

/// The hints for one owner.
#[derive(Default, Clone, Copy)]
struct Hints {
    rows: u64,
    bytes: u64,
}

impl Counters {
    fn hints(&self) -> RwLockReadGuard<'_, BTreeMap<NodeId, Hints>> {
        self.hints.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Accounts for a change in a hint's size. `None` means no hint.
    pub(crate) fn hint(&self, owner: NodeId, before: Option<u64>, after: Option<u64>) {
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

    /// Replaces the hint counts, given the owner and size of each hint.
    pub(crate) fn recount_hints(&self, rows: Vec<(NodeId, u64)>) {
        self.hints.write().unwrap_or_else(PoisonError::into_inner).clear();
        self.hint_bytes.store(0, Relaxed);
        rows.into_iter().for_each(|(owner, bytes)| self.hint(owner, None, Some(bytes)));
    }

    /// The number of hints for each owner that has any.
    pub(crate) fn hinted_owners(&self) -> Vec<(NodeId, u64)> {
        self.hints().iter().map(|(&owner, hints)| (owner, hints.rows)).collect()
    }

    /// The size of the hints for each owner.
    pub(crate) fn hint_bytes_by_owner(&self) -> BTreeMap<NodeId, u64> {
        self.hints().iter().map(|(&owner, hints)| (owner, hints.bytes)).collect()
    }

    pub(crate) fn hint_rows(&self) -> u64 {
        self.hints().values().map(|hints| hints.rows).sum()
    }

    /// Whether any hint holds a record. A mark takes one byte.
    pub(crate) fn has_full_hints(&self) -> bool {
        self.hints().values().any(|hints| hints.bytes != hints.rows)
    }

    pub(crate) fn hint_bytes(&self) -> u64 {
        self.hint_bytes.load(Relaxed)
    }
}

/// Adjusts a counter when an item appears or disappears.
pub(crate) fn count(counter: &AtomicU64, was: bool, is: bool) {
    match (was, is) {
        (false, true) => _ = counter.fetch_add(1, Relaxed),
        (true, false) => _ = counter.fetch_sub(1, Relaxed),
        _ => {}
    }
}
