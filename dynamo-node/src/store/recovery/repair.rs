//! Online corruption repair.
//!
//! A failed read reports a suspect range. A background thread verifies it and patches corrupt blocks while
//! the shards are paused, so no read sees a loss before it is reported. The core then restores lost objects
//! from other replicas.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard};
use std::time::Duration;

use dynamo_core::durable::PersistentState;
use dynamo_types::level::Durability;

use super::object_repair;
use crate::diagnostics::warnings::HAS_FINDING;
use crate::store::StoreState;
use crate::store::engine::blocks::{self, Affected, Suspect};
use crate::store::engine::{EngineError, EngineResult, Rows};
use crate::store::format::layout::{self, Space};
use crate::store::index::recount;

/// The polling interval while the writer drains. Repairs are too rare to justify a signal per batch.
const WRITER_WAIT: Duration = Duration::from_millis(1);

/// Coordinates the repair thread with shards and compactions.
pub(crate) struct Repair {
    checks: Mutex<Checks>,
    changed: Condvar,
    /// Shards hold the read lock while they run. The write lock pauses them.
    shards: RwLock<()>,
    /// Whether a repair is waiting for the writer to drain.
    awaits_writer: AtomicBool,
    /// Counts object losses. After each, shards must use new actors (rule P1).
    losses: AtomicU64,
    /// Counts completed repairs.
    repairs: AtomicU64,
    node: Mutex<NodeState>,
}

#[derive(Default)]
struct Checks {
    suspects: Vec<(Space, Suspect)>,
    /// Tables with a corrupt index or filter. Every check finds them again until they are rewritten.
    corrupt_tables: BTreeSet<(Space, u64)>,
    raised: u64,
    checked: u64,
    is_closed: bool,
}

/// A copy of the persisted node state.
struct NodeState {
    persisted: Option<PersistentState>,
    /// Whether the database records this incarnation.
    is_boot_stored: bool,
    /// Whether there is a loss that the core has not yet acknowledged.
    has_lost: bool,
}

impl Repair {
    /// Starts from the recovered node state.
    pub(crate) fn new(persisted: Option<PersistentState>, is_boot_stored: bool, has_lost: bool) -> Self {
        Self {
            checks: Mutex::default(),
            changed: Condvar::new(),
            shards: RwLock::default(),
            awaits_writer: AtomicBool::new(false),
            losses: AtomicU64::new(0),
            repairs: AtomicU64::new(0),
            node: Mutex::new(NodeState { persisted, is_boot_stored, has_lost }),
        }
    }

    fn checks(&self) -> MutexGuard<'_, Checks> {
        self.checks.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn node(&self) -> MutexGuard<'_, NodeState> {
        self.node.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Blocks repairs until the guard is dropped.
    pub(crate) fn running(&self) -> RwLockReadGuard<'_, ()> {
        self.shards.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Like [`Self::running`], but returns `None` while shards are paused.
    pub(crate) fn try_running(&self) -> Option<RwLockReadGuard<'_, ()>> {
        self.shards.try_read().ok()
    }

    /// If so, the writer must not stall on full memtables: compaction may be waiting for the repair.
    pub(crate) fn awaits_writer(&self) -> bool {
        self.awaits_writer.load(Relaxed)
    }

    pub(crate) fn losses(&self) -> u64 {
        self.losses.load(Relaxed)
    }

    /// When this count changes, a failed compaction is worth retrying.
    pub(crate) fn repairs(&self) -> u64 {
        self.repairs.load(Relaxed)
    }

    /// Queues a check.
    pub(crate) fn suspect(&self, space: Space, suspect: Suspect) {
        let mut checks = self.checks();
        checks.suspects.push((space, suspect));
        checks.raised += 1;
        self.changed.notify_all();
    }

    /// Waits for all queued checks. Returns `false` if there were none.
    pub(crate) fn await_checks(&self) -> bool {
        let mut checks = self.checks();
        let raised = checks.raised;
        if checks.checked >= raised {
            return false;
        }
        while checks.checked < raised && !checks.is_closed {
            checks = self.changed.wait(checks).unwrap_or_else(PoisonError::into_inner);
        }
        true
    }

    pub(crate) fn close(&self) {
        self.checks().is_closed = true;
        self.changed.notify_all();
    }

    /// Waits for suspects. Returns `None` once closed.
    fn next(&self) -> Option<(Vec<(Space, Suspect)>, u64)> {
        let mut checks = self.checks();
        while checks.suspects.is_empty() && !checks.is_closed {
            checks = self.changed.wait(checks).unwrap_or_else(PoisonError::into_inner);
        }
        (!checks.is_closed).then(|| (std::mem::take(&mut checks.suspects), checks.raised))
    }

    fn checked(&self, raised: u64) {
        self.checks().checked = raised;
        self.changed.notify_all();
    }

    /// Tracks new node state, and forces `lacks_data` on until the core has acknowledged a loss.
    pub(crate) fn keep(&self, persisted: &mut PersistentState) {
        let mut node = self.node();
        node.has_lost &= !persisted.lacks_data;
        persisted.lacks_data |= node.has_lost;
        node.persisted = Some(persisted.clone());
        node.is_boot_stored = true;
    }

    /// Records an imminent loss, and returns the node state to persist for it.
    pub(crate) fn begin_loss(&self) -> Option<PersistentState> {
        self.losses.fetch_add(1, Relaxed);
        let mut node = self.node();
        node.has_lost = true;
        node.persisted.iter_mut().for_each(|persisted| persisted.lacks_data = true);
        node.persisted.clone()
    }

    /// The persisted node state, and whether the database records this incarnation.
    pub(crate) fn persisted(&self) -> (Option<PersistentState>, bool) {
        let node = self.node();
        (node.persisted.clone(), node.is_boot_stored)
    }
}

impl StoreState {
    /// Handles a read error, queueing a check if it indicates corruption.
    pub(crate) fn suspect(&self, space: Space, suspect: impl FnOnce() -> Suspect, error: &EngineError) {
        if self.is_stopped() {
            return;
        }
        if error.is_corruption() {
            self.repair.suspect(space, suspect());
        } else if error.is_out_of_files() {
            // Treating this as corruption would discard intact data.
            self.engine_failed("cannot open a table", error);
        }
    }

    /// Runs queued checks until the store closes.
    pub(crate) fn repair(&self) {
        while let Some((suspects, raised)) = self.repair.next() {
            let mut to_rewrite = BTreeSet::new();
            for (space, suspect) in suspects {
                if self.poison.get().is_none() && self.check_journal() {
                    let repaired = self.check_and_repair(space, &suspect, &mut to_rewrite);
                    self.engine
                        .failing
                        .track(&format!("repair corruption in the {} keyspace", space.name()), &repaired);
                }
            }
            self.repair.checked(raised);
            for space in to_rewrite {
                let rewritten = self.repair_remaining(space).and_then(|()| self.rewrite(space));
                self.engine.failing.track(
                    &format!("rewrite the repaired tables of the {} keyspace", space.name()),
                    &rewritten,
                );
                self.repair.repairs.fetch_add(rewritten.is_ok().into(), Relaxed);
            }
        }
    }

    /// Patches all other corrupt blocks before a rewrite, which would fail on them.
    fn repair_remaining(&self, space: Space) -> EngineResult<()> {
        let Some(due) = self.engine.plan_all(space) else { return Ok(()) };
        self.check_and_repair(space, &Suspect::Tables(due.tables), &mut BTreeSet::new())
    }

    fn check_and_repair(
        &self,
        space: Space,
        suspect: &Suspect,
        to_rewrite: &mut BTreeSet<Space>,
    ) -> EngineResult<()> {
        match self.patch_corrupt(space, suspect, to_rewrite) {
            // The repair itself ran into more corruption.
            Err(error) if error.is_corruption() => {
                let all = Suspect::Keys(Vec::new(), None);
                self.patch_corrupt(Space::Objects, &all, to_rewrite)?;
                self.patch_corrupt(Space::Index, &all, to_rewrite)?;
                self.patch_corrupt(space, suspect, to_rewrite)
            }
            looked => looked,
        }
    }

    /// Patches corrupt blocks, and adds the keyspace to `to_rewrite` if it had any corruption.
    fn patch_corrupt(
        &self,
        space: Space,
        suspect: &Suspect,
        to_rewrite: &mut BTreeSet<Space>,
    ) -> EngineResult<()> {
        let corruption = object_repair::find(&self.engine, space, suspect)?;
        if !corruption.blocks.is_empty() {
            self.patch(space, &blocks::affected(&self.engine, space, corruption.blocks)?)?;
            to_rewrite.insert(space);
        }
        self.count_corrupt_tables(space, &corruption.tables);
        to_rewrite.extend((!corruption.tables.is_empty()).then_some(space));
        Ok(())
    }

    /// Counts each table with a corrupt index or filter once.
    pub(crate) fn count_corrupt_tables(&self, space: Space, tables: &[u64]) {
        for &table in tables {
            if self.repair.checks().corrupt_tables.insert((space, table)) {
                self.corruptions
                    .add(format!("the index or filter of {} table {table} is corrupt", space.name()));
            }
        }
    }

    fn patch(&self, space: Space, blocks: &Affected) -> EngineResult<()> {
        let _paused = self.repair.shards.write().unwrap_or_else(PoisonError::into_inner);
        self.repair.awaits_writer.store(true, Relaxed);
        while self.counters.unwritten.load(Relaxed) > 0 && !self.is_stopped() {
            std::thread::sleep(WRITER_WAIT);
        }
        self.repair.awaits_writer.store(false, Relaxed);
        if self.is_stopped() {
            return Ok(());
        }
        self.corruptions.add_blocks(space, blocks);
        let patch = || blocks::patch(&self.engine, space, blocks, &|rows| self.commit_synced(rows));
        let refilled = match space {
            Space::Objects => {
                self.drop_objects(blocks)?;
                "its records will be restored from other replicas"
            }
            Space::Hints => {
                patch()?;
                self.recount_hints()?;
                "its hints are lost; anti-entropy will deliver those writes from other replicas"
            }
            Space::Index => {
                self.restore(blocks)?;
                patch()?;
                self.recount_entries()?;
                "its index entries were rebuilt"
            }
        };
        self.repair.repairs.fetch_add(1, Relaxed);
        for (block, _) in blocks {
            let table = block.path();
            let space = space.name();
            tracing::warn!(name: HAS_FINDING, %table, space, "discarded a corrupt block: {refilled}");
        }
        Ok(())
    }

    /// Commits and syncs rows. Shards must be paused or not yet started.
    pub(crate) fn commit_synced(&self, rows: Rows) -> EngineResult<()> {
        let rows = Vec::from_iter(rows);
        self.directory.watermark.record_batch(&self.engine, &rows);
        self.engine.commit_distinct(&mut rows.into_iter(), Durability::Synced)?;
        self.directory.watermark.record_synced(&self.engine);
        Ok(())
    }

    /// Recounts conflicts and quarantined records.
    pub(crate) fn recount_entries(&self) -> EngineResult<()> {
        self.counters.conflicts.store(recount::count_kind(&self.engine, layout::CONFLICT)?, Relaxed);
        self.counters.quarantined.store(recount::count_kind(&self.engine, layout::QUARANTINE)?, Relaxed);
        Ok(())
    }

    fn recount_hints(&self) -> EngineResult<()> {
        let mut rows = Vec::new();
        for entry in self.engine.range(Space::Hints, ..) {
            let (key, value) = entry?;
            rows.extend(layout::split_owner(&key).map(|(owner, _)| (owner, value.len() as u64)));
        }
        self.counters.recount_hints(rows);
        Ok(())
    }
}
