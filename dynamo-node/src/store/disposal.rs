//! Disposal: gives back memtables and files that are of no more use, in steps.
//!
//! Freeing a memtable or deleting a table takes tens of milliseconds. The engine does both under the lock that every read takes, and
//! a file system that trims holds up the journal's syncs for as long. So they are held here until the engine has let go of them.
//! A deleted file is only closed, never truncated: another program may still be reading it.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use lsm_tree::Memtable;

use super::pace::{Pace, PacedWork};

/// With more memtables than two flushes leave, they are freed without pauses.
const MEMTABLES_MAX: usize = 6;

/// With more files than this, they come faster than they go: the rest is closed at once.
const FILES_MAX: usize = 32;

/// With so much free, nobody misses the space of that many tables.
pub(super) const ROOM_BYTES: u64 = 4 << 30;

/// What waits to be given back.
#[derive(Default)]
pub(super) struct Disposal {
    memtables: Mutex<Vec<Arc<Memtable>>>,
    files: Mutex<Vec<Held>>,
}

/// A file that keeps its space while it is open, deleted or not.
pub(super) struct Held {
    _file: File,
    path: PathBuf,
}

impl Held {
    /// `None`: its space is freed by whoever deletes it.
    pub(super) fn open(path: PathBuf) -> Option<Self> {
        Some(Self { _file: File::open(&path).ok()?, path })
    }
}

impl Disposal {
    /// A memtable is flushed.
    pub(super) fn add_memtable(&self, memtable: Arc<Memtable>) {
        lock(&self.memtables).push(memtable);
    }

    /// The engine is going to delete a file.
    pub(super) fn add_file(&self, held: Held) {
        let mut files = lock(&self.files);
        if files.len() < FILES_MAX && files.iter().all(|known| known.path != held.path) {
            files.push(held);
        }
    }

    /// The engine deletes each journal after some flush.
    pub(super) fn add_journals(&self, database: &Path) {
        let paths = fs::read_dir(database).into_iter().flatten().flatten().map(|entry| entry.path());
        let journals = paths.filter(|path| path.extension().is_some_and(|extension| extension == "jnl"));
        journals.filter_map(Held::open).for_each(|held| self.add_file(held));
    }

    /// Gives back what the engine has let go of. Files go at once if their room is needed.
    pub(super) fn dispose(&self, pace: &Arc<Pace>, needs_room: impl Fn() -> bool) {
        let mut work = PacedWork::begin(pace);
        loop {
            if let Some(memtable) = self.take_memtable() {
                let is_behind = || lock(&self.memtables).len() > MEMTABLES_MAX;
                memtable.items.into_iter().for_each(|_| work.make_way_unless(is_behind));
            } else if needs_room() {
                let files = std::mem::take(&mut *lock(&self.files));
                return drop(files);
            } else if self.close_a_deleted_file() {
                work.make_way();
            } else {
                return;
            }
        }
    }

    /// One that nobody reads any more.
    fn take_memtable(&self) -> Option<Memtable> {
        let mut memtables = lock(&self.memtables);
        let place = memtables.iter().position(|memtable| Arc::strong_count(memtable) == 1)?;
        Arc::into_inner(memtables.swap_remove(place))
    }

    /// `false`: none is deleted.
    fn close_a_deleted_file(&self) -> bool {
        let mut files = lock(&self.files);
        let Some(place) = files.iter().position(|held| !held.path.exists()) else { return false };
        let held = files.remove(place);
        drop(files);
        drop(held);
        true
    }
}

fn lock<T>(list: &Mutex<T>) -> MutexGuard<'_, T> {
    // Nothing in here panics halfway through a change.
    list.lock().unwrap_or_else(PoisonError::into_inner)
}
