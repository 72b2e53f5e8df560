//! Merging: joins tables in the place of the storage engine's own workers.
//!
//! A merge of theirs that fails, because a block is damaged or the disk is full, ends the engine. So threads of the store merge by the
//! same strategy, a little earlier, and the workers find nothing to merge. Here a merge begins only if there is room
//! for all that it may write, and one that fails changes nothing: what is damaged is mended, and it is tried again.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};

use fjall::AbstractTree;
use lsm_tree::TableId;

use super::Inner;
use super::blocks::{self, Suspect, is_damage};
use super::engine::{Due, LEVEL0_TABLES_MAX};
use super::layout::Space;
use super::pace::PacedWork;
use super::upkeep::free_bytes;
use super::{reserve, tables};

/// How many threads merge: as many as the engine has workers, but for the one that only writes memtables.
pub(super) const MERGERS: usize = 3;

/// How often it is looked whether there is anything to merge, if nobody says so.
const INTERVAL: Duration = Duration::from_secs(1);

/// How soon a keyspace is tried again whose merge has failed, if nothing was mended since.
const RETRY: Duration = Duration::from_secs(30);

/// What the merging threads share.
#[derive(Default)]
pub(super) struct Merging {
    is_closed: Mutex<bool>,
    wake: Condvar,
    /// Merges that run now, by keyspace.
    running: [AtomicUsize; 3],
    /// The tables that were last read back and found whole, by keyspace. Locked by the thread that reads.
    read_back: [Mutex<BTreeSet<TableId>>; 3],
    /// Whether all objects are being merged at once: nobody else may then.
    is_whole: AtomicBool,
    /// Keyspaces whose last merge has failed.
    rests: [Mutex<Option<Rest>>; 3],
    /// What merges that run now may still write, in bytes.
    claimed_bytes: AtomicU64,
    /// Whether a merge that is due has no room, though no other runs: memtables cannot become tables then.
    held_up: [AtomicBool; 3],
    /// Whether a keyspace is left alone since its last merge has failed.
    resting: [AtomicBool; 3],
    /// How many bytes a merge wanted that found no room; zero: each found enough since.
    wanted_bytes: AtomicU64,
}

/// Notes something of a keyspace.
fn note(flags: &[AtomicBool; 3], space: Space, is_so: bool) {
    if let Some(flag) = flags.get(space as usize) {
        flag.store(is_so, Relaxed);
    }
}

/// How long a keyspace is left alone: until then, or until more was mended.
#[derive(Clone, Copy)]
struct Rest {
    end: Instant,
    mends: u64,
}

impl Merging {
    /// There may be something to merge.
    pub(super) fn wake(&self) {
        self.wake.notify_all();
    }

    /// Whether the last merge that was wanted has found no room.
    #[cfg(test)]
    pub(super) fn is_short(&self) -> bool {
        self.wanted_bytes.load(Relaxed) > 0
    }

    /// Whether nothing more can be brought to tables for want of room.
    pub(super) fn is_held_up(&self) -> bool {
        self.held_up.iter().any(|held_up| held_up.load(Relaxed))
    }

    /// Whether merges fail, and nothing was found that could be mended.
    pub(super) fn is_resting(&self) -> bool {
        self.resting.iter().any(|resting| resting.load(Relaxed))
    }

    /// Ends the threads, once what they are at is done.
    pub(super) fn close(&self) {
        *self.is_closed.lock().unwrap_or_else(PoisonError::into_inner) = true;
        self.wake.notify_all();
    }

    /// Waits for a while; `false`: it is over.
    fn wait(&self) -> bool {
        let is_closed = self.is_closed.lock().unwrap_or_else(PoisonError::into_inner);
        if *is_closed {
            return false;
        }
        let (is_closed, _) =
            self.wake.wait_timeout(is_closed, INTERVAL).unwrap_or_else(PoisonError::into_inner);
        !*is_closed
    }
}

/// Room on the disk that a merge may take; given back when it is dropped.
pub(super) struct Claim<'a> {
    merging: &'a Merging,
    bytes: u64,
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        self.merging.claimed_bytes.fetch_sub(self.bytes, Relaxed);
    }
}

impl Inner {
    /// Merges whatever is due until the store closes.
    pub(super) fn merge(&self) {
        loop {
            let has_merged = Space::ALL.map(|space| self.merge_next(space)).contains(&true);
            if !has_merged && !self.merging.wait() {
                return;
            }
        }
    }

    /// How many tables may lie side by side at the top before they are merged. Fewer where room is short: after a restart there may be
    /// one more at once, and the engine's workers must not begin to merge then.
    fn level0_tables_max(&self) -> u8 {
        LEVEL0_TABLES_MAX - u8::from(self.tally.is_disk_full.load(Relaxed))
    }

    /// How much of the time merges need, in percent: all of it when six tables too many lie at the top.
    pub(super) fn merges_need_percent(&self) -> u8 {
        let tables = Space::ALL.map(|space| self.engine.level0_tables(space)).into_iter().max();
        let too_many = tables.unwrap_or(0).saturating_sub(LEVEL0_TABLES_MAX.into());
        u8::try_from((too_many * 100 / 6).min(100)).unwrap_or(100)
    }

    /// Whether a further memtable may be written. The engine's workers look for something to merge then, and should find nothing, or no
    /// more than is merged here. Where a merge of theirs might find no room, they must not find anything: that would end the engine.
    pub(super) fn may_seal(&self) -> bool {
        let most = self.level0_tables_max();
        let needed_bytes = self.engine.disk_bytes().unwrap_or(u64::MAX).saturating_add(self.needed_bytes());
        let is_tight = free_bytes(&self.dir).unwrap_or_default() < needed_bytes;
        Space::ALL.into_iter().all(|space| {
            let running = self.merging.running.get(space as usize);
            let is_merged = running.is_some_and(|running| running.load(Relaxed) > 0);
            let is_due = || self.engine.due(space, most).is_some();
            // What is due once a sealed memtable is a table cannot be known before.
            let is_flushed = self.engine.space(space).sealed_memtable_count() == 0;
            let is_calm =
                || self.engine.level0_tables(space) < usize::from(most) || (is_flushed && !is_due());
            if is_tight { !is_merged && is_flushed && !is_due() } else { is_merged || is_calm() }
        })
    }

    fn merge_next(&self, space: Space) -> bool {
        let (Some(running), Some(rest)) =
            (self.merging.running.get(space as usize), self.merging.rests.get(space as usize))
        else {
            return false;
        };
        let mends = self.mending.mends();
        let set_rest = |new| *rest.lock().unwrap_or_else(PoisonError::into_inner) = new;
        let is_resting = rest
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .is_some_and(|rest| rest.mends == mends && Instant::now() < rest.end);
        note(&self.merging.resting, space, is_resting);
        let is_taken = space == Space::Objects && self.merging.is_whole.load(Relaxed);
        if is_taken || is_resting || self.poison.reason().is_some() {
            return false;
        }
        let due = self.engine.due(space, self.level0_tables_max());
        let claim = due.as_ref().map(|due| self.claim_room(due.bytes));
        let is_alone = self.merging.claimed_bytes.load(Relaxed) == 0;
        note(&self.merging.held_up, space, matches!(claim, Some(None)) && is_alone);
        let (Some(due), Some(Some(_claim))) = (due, claim) else { return false };
        // What is due stays so while it is merged. Each other thread would read it back again.
        let Some(Ok(mut whole)) = self.merging.read_back.get(space as usize).map(Mutex::try_lock) else {
            return false;
        };
        let merged = if self.is_damaged(space, &(&due.tables - &*whole)) {
            Ok(None)
        } else {
            whole.clone_from(&due.tables);
            drop(whole);
            running.fetch_add(1, Relaxed);
            let merged = self.engine.merge(space, self.level0_tables_max());
            running.fetch_sub(1, Relaxed);
            merged.map(Some)
        };
        if let Ok(Some(has_merged)) = merged {
            set_rest(None);
            return has_merged;
        }
        if let Err(error) = merged {
            self.merge_failed(space, due, &error);
        }
        set_rest(Some(Rest { end: Instant::now() + RETRY, mends }));
        self.mending.mends() != mends
    }

    /// Reads back what is to be merged, and has mended what is damaged: a merge that fails leaves its tables to the engine's workers for a
    /// moment.
    fn is_damaged(&self, space: Space, unread: &BTreeSet<TableId>) -> bool {
        let tree = self.engine.tree(space);
        let (version, mut work) = (tree.current_version(), PacedWork::begin(&self.engine.pace));
        let doubtful = version.iter_tables().filter(|table| {
            unread.contains(&table.id())
                && !tables::is_whole(&table.path, table.checksum().into_u128(), &mut || work.make_way())
                    .unwrap_or(false)
        });
        let suspect = Suspect::Tables(doubtful.map(lsm_tree::Table::id).collect());
        drop((work, version));
        // A table that is gone was merged meanwhile.
        let is_damaged =
            blocks::look(&self.engine.tree(space), &suspect).is_ok_and(|damage| !damage.blocks.is_empty());
        if is_damaged {
            self.mending.suspect(space, suspect);
            self.mending.await_looks();
        }
        is_damaged
    }

    /// Mends what has made a merge fail; `false`: it would fail again.
    pub(super) fn merge_failed(&self, space: Space, due: Due, error: &fjall::Error) -> bool {
        tracing::warn!(space = space.name(), %error, "tables cannot be merged; they stay as they are");
        let is_damaged = is_damage(error);
        if is_damaged {
            self.mending.suspect(space, Suspect::Tables(due.tables));
            self.mending.await_looks();
        }
        is_damaged
    }

    /// Writes all tables of a keyspace anew, if there are few: merges need nothing but the rows.
    pub(super) fn write_anew(&self, space: Space) -> fjall::Result<()> {
        let Some(due) = self.engine.whole(space) else { return Ok(()) };
        let Some(_claim) = self.claim_room(due.bytes) else { return Ok(()) };
        if space == Space::Objects { self.merge_whole() } else { self.engine.merge_whole(space) }
    }

    /// Merges all objects at once.
    pub(super) fn merge_whole(&self) -> fjall::Result<()> {
        self.merging.is_whole.store(true, Relaxed);
        let merged = self.engine.merge_whole(Space::Objects);
        self.merging.is_whole.store(false, Relaxed);
        merged
    }

    /// Takes room for a merge, if there is some beyond what memtables need, and the node's own notes. Says it once if there is not.
    pub(super) fn claim_room(&self, bytes: u64) -> Option<Claim<'_>> {
        let merging = &self.merging;
        let claimed_bytes = merging.claimed_bytes.fetch_add(bytes, Relaxed) + bytes;
        let claim = Claim { merging, bytes };
        let needed_bytes = claimed_bytes.saturating_add(self.needed_bytes());
        let free_bytes = free_bytes(&self.dir).unwrap_or_default();
        let (is_short, wanted_bytes) = (bytes > 0 && free_bytes < needed_bytes, &merging.wanted_bytes);
        if is_short && wanted_bytes.fetch_max(bytes, Relaxed) == 0 {
            tracing::warn!(
                free_bytes,
                needed_bytes,
                "tables cannot be merged for want of room, so that what was removed keeps its space; reads go on"
            );
        } else if !is_short && bytes >= wanted_bytes.load(Relaxed) {
            wanted_bytes.store(0, Relaxed);
        }
        (!is_short).then_some(claim)
    }

    /// How much has to be free for memtables to be written, and for what the node notes of itself.
    pub(super) fn needed_bytes(&self) -> u64 {
        self.engine.memtable_bytes().max(reserve::FREE_BYTES_MIN).saturating_mul(2)
    }
}
