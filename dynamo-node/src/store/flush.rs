//! Flush: writes sealed memtables to tables, at the pace of background work.
//!
//! The engine's workers would do it in one go, and requests would wait for the processor and the disk meanwhile. They wait for a
//! keyspace's flush lock, so whoever holds it while sealing gets to write the table. What fails or is left out here is left to them.

use std::sync::mpsc::sync_channel;
use std::sync::{Arc, MutexGuard};
use std::thread::{Builder, Scope, ScopedJoinHandle};

use lsm_tree::{AbstractTree, InternalValue, Memtable};

use super::Inner;
use super::database::Database;
use super::engine::Engine;
use super::layout::Space;
use super::pace::PacedWork;
use super::writeback::TableFiles;

/// A flush keeps so many times ahead of what is written to the next memtable, whatever its share of the time.
const AHEAD_TIMES: u64 = 3;

/// Starts a thread for each flush.
pub(super) struct Flusher<'scope, 'env> {
    inner: &'env Inner,
    threads: &'scope Scope<'scope, 'env>,
    last: Option<ScopedJoinHandle<'scope, ()>>,
}

impl<'scope, 'env> Flusher<'scope, 'env> {
    pub(super) fn new(inner: &'env Inner, threads: &'scope Scope<'scope, 'env>) -> Self {
        Self { inner, threads, last: None }
    }

    /// Seals every memtable; `false`: too many wait already. While flushes are behind, the engine's workers take the next one.
    pub(super) fn seal(&mut self) -> fjall::Result<bool> {
        let (engine, (tell, told)) = (&self.inner.engine, sync_channel(1));
        if engine.flush_progress().0 > 0 || self.last.as_ref().is_some_and(|last| !last.is_finished()) {
            return engine.seal_memtables();
        }
        engine.disposal.add_journals(&self.inner.directory.database());
        let flush = move || match Flush::seal(engine, &engine.db()) {
            Ok(flush) => {
                _ = tell.send(Ok(true));
                flush.write();
            }
            Err(error) => drop(tell.send(Err(error))),
        };
        self.last = Builder::new().name("store-flush".to_owned()).spawn_scoped(self.threads, flush).ok();
        told.recv().unwrap_or_else(|_| engine.seal_memtables())
    }
}

/// Memtables that were just sealed, each with the lock that keeps the engine's workers from it.
struct Flush<'a> {
    engine: &'a Engine,
    sealed: Vec<(Space, Arc<Memtable>, MutexGuard<'a, ()>)>,
}

impl<'a> Flush<'a> {
    /// Seals every memtable. Waits for a flush that is under way.
    fn seal(engine: &'a Engine, database: &'a Database) -> fjall::Result<Self> {
        let mut sealed = Vec::new();
        for space in Space::ALL {
            let keyspace = database.space(space);
            let (lock, memtable) = (keyspace.tree.get_flush_lock(), keyspace.tree.active_memtable());
            // Tables have to come in the order of their memtables.
            let is_oldest = keyspace.sealed_memtable_count() == 0;
            if keyspace.rotate_memtable()? && is_oldest {
                sealed.push((space, memtable, lock));
            }
        }
        Ok(Self { engine, sealed })
    }

    /// Writes them. Blocks until it is done.
    fn write(self) {
        let mut progress = Progress { engine: self.engine, flushed_bytes: 0 };
        for (space, memtable, _lock) in self.sealed {
            match self.engine.write_tables(space, || progress.write(space, &memtable)) {
                Ok(()) => self.engine.disposal.add_memtable(memtable),
                Err(error) => tracing::warn!(space = space.name(), %error, "a memtable is flushed anew"),
            }
        }
    }
}

struct Progress<'a> {
    engine: &'a Engine,
    flushed_bytes: u64,
}

impl Progress<'_> {
    fn write(&mut self, space: Space, memtable: &Memtable) -> fjall::Result<()> {
        let (engine, tree) = (self.engine, self.engine.tree(space));
        // After a crash a table must not have rows of a batch whose other rows the journal lacks.
        engine.sync()?;
        let mut work = PacedWork::writing(&engine.pace, TableFiles::of(&tree));
        let rows = newest(memtable).map(|row| {
            let row_bytes = row.key.user_key.len() + row.value.len();
            // As a memtable counts.
            self.flushed_bytes += (row_bytes + size_of::<InternalValue>()) as u64;
            work.add_row(row_bytes)?;
            work.make_way_unless(|| {
                tree.sealed_memtable_count() > 1 || engine.memtable_bytes() * AHEAD_TIMES > self.flushed_bytes
            });
            Ok(row)
        });
        if let Some((tables, _)) = tree.flush_to_tables(rows)? {
            // Zero: nothing is let go of under the lock that every read takes.
            tree.register_tables(&tables, None, None, &[memtable.id()], 0)?;
        }
        Ok(())
    }
}

/// The last row of each key, a removal too. Nothing reads an older one: see [`Engine::merge`].
fn newest(memtable: &Memtable) -> impl Iterator<Item = InternalValue> {
    let mut rows = memtable.iter().peekable();
    std::iter::from_fn(move || {
        let row = rows.next()?;
        while rows.next_if(|older| older.key.user_key == row.key.user_key).is_some() {}
        Some(row)
    })
}
