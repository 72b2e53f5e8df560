//! Mending: finds damaged blocks where something could not be read, and takes them out of their tables.
//!
//! Lanes stand still meanwhile, so that nobody meets a store that has lost rows and does not know it yet. What is lost of objects is
//! told to the core, which refills it from the other owners and says "not found" for nobody until then (`losing`). What is in the index
//! is written anew first (`restoring`).
//!
//! Whoever cannot read says so (`suspect`); a thread of its own looks, since that may mean reading many tables.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard};
use std::time::Duration;

use dynamo_core::durable::Kept;
use fjall::PersistMode;

use super::Inner;
use super::blocks::{self, Doubtful, Suspect};
use super::engine::Rows;
use super::files;
use super::layout::{self, Space};
use super::losing;
use super::survey;

/// How soon it is looked again whether the writer has written everything: so rarely that it need not tell anybody after each batch.
const WRITER_WAIT: Duration = Duration::from_millis(1);

/// What lanes, merges and the mending thread tell each other.
pub(super) struct Mending {
    state: Mutex<State>,
    changed: Condvar,
    /// Held by each lane while it does something.
    lanes: RwLock<()>,
    /// Whether lanes stand still until the writer has written everything.
    awaits_writer: AtomicBool,
    /// How often objects were lost since the start: a lane that sees a new number mints with other actors (rule P1).
    losses: AtomicU64,
    /// How often something damaged was taken out or written anew.
    mends: AtomicU64,
    notes: Mutex<Notes>,
}

#[derive(Default)]
struct State {
    suspects: Vec<(Space, Suspect)>,
    raised: u64,
    looked_at: u64,
    is_closed: bool,
}

/// What the disk says of the node.
struct Notes {
    kept: Option<Kept>,
    /// Whether this start is counted; see `open::recovery`.
    is_counted: bool,
    /// Whether objects were lost, and the node has not said yet that it lacks data.
    has_lost: bool,
}

impl Mending {
    /// With what the node kept, and whether objects were lost since.
    pub(super) fn new(kept: Option<Kept>, is_counted: bool, has_lost: bool) -> Self {
        Self {
            state: Mutex::default(),
            changed: Condvar::new(),
            lanes: RwLock::default(),
            awaits_writer: AtomicBool::new(false),
            losses: AtomicU64::new(0),
            mends: AtomicU64::new(0),
            notes: Mutex::new(Notes { kept, is_counted, has_lost }),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn notes(&self) -> MutexGuard<'_, Notes> {
        self.notes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// For a lane, while it does something.
    pub(super) fn at_work(&self) -> RwLockReadGuard<'_, ()> {
        self.lanes.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// The same, unless lanes have to stand still.
    pub(super) fn try_at_work(&self) -> Option<RwLockReadGuard<'_, ()>> {
        self.lanes.try_read().ok()
    }

    /// Whether the writer has to write what it has, however full memtables are: no merge can make room for them before it did.
    pub(super) fn awaits_writer(&self) -> bool {
        self.awaits_writer.load(Relaxed)
    }

    pub(super) fn losses(&self) -> u64 {
        self.losses.load(Relaxed)
    }

    /// How often something was mended since the start: what failed before may work now.
    pub(super) fn mends(&self) -> u64 {
        self.mends.load(Relaxed)
    }

    /// Has something looked at.
    pub(super) fn suspect(&self, space: Space, suspect: Suspect) {
        let mut state = self.state();
        state.suspects.push((space, suspect));
        state.raised += 1;
        self.changed.notify_all();
    }

    /// Waits until everything is looked at that was suspected so far; `false`: there is nothing.
    pub(super) fn await_looks(&self) -> bool {
        let mut state = self.state();
        let raised = state.raised;
        if state.looked_at >= raised {
            return false;
        }
        while state.looked_at < raised && !state.is_closed {
            state = self.changed.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
        true
    }

    /// Ends the thread.
    pub(super) fn close(&self) {
        self.state().is_closed = true;
        self.changed.notify_all();
    }

    /// What is to be looked at next; `None`: it is over.
    fn next(&self) -> Option<(Vec<(Space, Suspect)>, u64)> {
        let mut state = self.state();
        while state.suspects.is_empty() && !state.is_closed {
            state = self.changed.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
        (!state.is_closed).then(|| (std::mem::take(&mut state.suspects), state.raised))
    }

    fn looked_at(&self, raised: u64) {
        self.state().looked_at = raised;
        self.changed.notify_all();
    }

    /// The node keeps something else of itself. Until it has heard of a loss that is added here: nothing may take it off the disk.
    pub(super) fn keep(&self, kept: &mut Kept) {
        let mut notes = self.notes();
        notes.has_lost &= !kept.lacks_data;
        kept.lacks_data |= notes.has_lost;
        (notes.kept, notes.is_counted) = (Some(kept.clone()), true);
    }

    /// Objects are about to be lost. Says what the disk has to say of the node then.
    pub(super) fn begin_loss(&self) -> Option<Kept> {
        self.losses.fetch_add(1, Relaxed);
        let mut notes = self.notes();
        notes.has_lost = true;
        notes.kept.iter_mut().for_each(|kept| kept.lacks_data = true);
        notes.kept.clone()
    }

    /// What the disk says of the node, and whether this start is counted there.
    pub(super) fn kept(&self) -> (Option<Kept>, bool) {
        let notes = self.notes();
        (notes.kept.clone(), notes.is_counted)
    }
}

impl Inner {
    /// Something could not be read. If that is because of the disk, it is looked into.
    pub(super) fn suspect(&self, space: Space, suspect: impl FnOnce() -> Suspect, error: &fjall::Error) {
        if blocks::is_damage(error) {
            self.mending.suspect(space, suspect());
        } else if files::are_used_up(&error.to_string()) {
            // Nobody knows what it holds, and whoever takes that for damage replaces what is whole.
            self.engine_failed("a table cannot be opened", error);
        }
    }

    /// Looks into every suspicion until the store closes.
    pub(super) fn mend(&self) {
        while let Some((suspects, raised)) = self.mending.next() {
            let mut worn = BTreeSet::new();
            for (space, suspect) in suspects {
                if self.poison.reason().is_none()
                    && let Err(error) = self.look_into(space, &suspect, &mut worn)
                {
                    tracing::warn!(%error, "what could not be read cannot be mended now");
                }
            }
            self.mending.looked_at(raised);
            for space in worn {
                match self.mend_the_rest(space).and_then(|()| self.write_anew(space)) {
                    Ok(()) => _ = self.mending.mends.fetch_add(1, Relaxed),
                    Err(error) => {
                        tracing::warn!(%error, "tables that were damaged cannot be written anew now");
                    }
                }
            }
        }
    }

    /// Takes out what else is damaged in tables that are about to be written anew: a merge would fail on it.
    fn mend_the_rest(&self, space: Space) -> fjall::Result<()> {
        let Some(due) = self.engine.whole(space) else { return Ok(()) };
        self.look_into(space, &Suspect::Tables(due.tables), &mut BTreeSet::new())
    }

    fn look_into(&self, space: Space, suspect: &Suspect, worn: &mut BTreeSet<Space>) -> fjall::Result<()> {
        match self.look_at(space, suspect, worn) {
            // What has to be read for it is damaged, too.
            Err(error) if blocks::is_damage(&error) => {
                let all = Suspect::Keys(Vec::new(), None);
                self.look_at(Space::Objects, &all, worn)?;
                self.look_at(Space::Index, &all, worn)?;
                self.look_at(space, suspect, worn)
            }
            looked => looked,
        }
    }

    /// Takes out what is damaged. `worn` collects the keyspaces whose tables should be written anew, without fillers and other damage.
    fn look_at(&self, space: Space, suspect: &Suspect, worn: &mut BTreeSet<Space>) -> fjall::Result<()> {
        let tree = &*self.engine.tree(space);
        let damage = match space {
            Space::Objects => blocks::look_around(tree, suspect, losing::read_around)?,
            Space::Hints | Space::Index => blocks::look(tree, suspect)?,
        };
        if !damage.blocks.is_empty() {
            self.take_out(space, &blocks::doubtful(tree, damage.blocks)?)?;
            worn.insert(space);
        }
        worn.extend((!damage.tables.is_empty()).then_some(space));
        Ok(())
    }

    fn take_out(&self, space: Space, blocks: &Doubtful) -> fjall::Result<()> {
        let _standstill = self.mending.lanes.write().unwrap_or_else(PoisonError::into_inner);
        self.mending.awaits_writer.store(true, Relaxed);
        while self.tally.unwritten.load(Relaxed) > 0 && self.poison.reason().is_none() {
            std::thread::sleep(WRITER_WAIT);
        }
        self.mending.awaits_writer.store(false, Relaxed);
        if self.poison.reason().is_some() {
            return Ok(());
        }
        let take_out = || blocks::take_out(&self.engine, space, blocks, &|rows| self.commit_synced(rows));
        let refilled = match space {
            Space::Objects => {
                self.lose(blocks)?;
                "what was in it is refilled from the other owners"
            }
            Space::Hints => {
                take_out()?;
                self.recount_hints()?;
                "what it kept for absent owners is on the others that were written to"
            }
            Space::Index => {
                self.restore(blocks)?;
                take_out()?;
                self.recount_places()?;
                "what was in it was written anew"
            }
        };
        self.mending.mends.fetch_add(1, Relaxed);
        for (block, _) in blocks {
            let (table, space) = (block.path(), space.name());
            tracing::warn!(%table, space, "a damaged block was taken out of a table: {refilled}");
        }
        Ok(())
    }

    /// Writes rows to the disk while lanes stand still, or have not begun.
    pub(super) fn commit_synced(&self, rows: Rows) -> fjall::Result<()> {
        let rows = Vec::from_iter(rows);
        self.note_batch(&rows);
        self.engine.commit_distinct(&mut rows.into_iter(), PersistMode::SyncData)?;
        self.note_synced();
        Ok(())
    }

    /// Counts conflicts anew, and what was set aside.
    pub(super) fn recount_places(&self) -> fjall::Result<()> {
        self.tally.conflicts.store(survey::count_kind(&self.engine, layout::CONFLICT)?, Relaxed);
        self.tally.quarantined.store(survey::count_kind(&self.engine, layout::QUARANTINE)?, Relaxed);
        Ok(())
    }

    /// Counts what is kept for absent owners.
    fn recount_hints(&self) -> fjall::Result<()> {
        let mut rows = Vec::new();
        for guard in self.engine.space(Space::Hints).range::<&[u8], _>(..) {
            let (key, value) = guard.into_inner()?;
            rows.extend(layout::split_owner(&key).map(|(owner, _)| (owner, value.len() as u64)));
        }
        self.tally.recount_hints(rows);
        Ok(())
    }
}
