//! Throttled flushes.
//!
//! The engine's workers flush at full speed, which delays requests. They need the keyspace's flush lock, so a
//! thread that holds it while sealing can write the table itself. The workers take over when that fails or
//! falls behind.

use std::sync::mpsc::sync_channel;
use std::sync::{Arc, MutexGuard};
use std::thread::{Builder, Scope, ScopedJoinHandle};
use std::time::{Duration, Instant};

use lsm_tree::{AbstractTree, InternalValue, Memtable};

use super::compaction::drop_old_versions;
use super::throttle::ThrottledWork;
use super::writeback::TableFiles;
use super::{Engine, EngineError, EngineResult};
use crate::store::format::layout::Space;

/// A flush pauses only while it is this many times ahead of new writes.
const LEAD_FACTOR: u64 = 3;

/// How long a flush waits for a file descriptor. The engine's workers would stop the store at once.
const DESCRIPTOR_WAIT: Duration = Duration::from_secs(10);
const DESCRIPTOR_POLL: Duration = Duration::from_millis(100);

/// Starts a thread for each flush.
pub(crate) struct Flusher<'scope, 'env> {
    engine: &'env Engine,
    threads: &'scope Scope<'scope, 'env>,
    last: Option<ScopedJoinHandle<'scope, ()>>,
}

impl<'scope, 'env> Flusher<'scope, 'env> {
    pub(crate) fn new(engine: &'env Engine, threads: &'scope Scope<'scope, 'env>) -> Self {
        Self { engine, threads, last: None }
    }

    /// Seals all memtables and starts their flush. Returns `false` if too many are already waiting.
    pub(crate) fn seal(&mut self) -> EngineResult<bool> {
        let engine = self.engine;
        let (sender, receiver) = sync_channel(1);
        if engine.flush_progress().0 > 0 || self.last.as_ref().is_some_and(|last| !last.is_finished()) {
            return engine.seal_memtables();
        }

        let flush = move || match Flush::seal(engine) {
            Ok(flush) => {
                _ = sender.send(Ok(true));
                flush.write();
            }
            Err(error) => drop(sender.send(Err(error))),
        };
        self.last = Builder::new().name("store-flush".to_owned()).spawn_scoped(self.threads, flush).ok();
        receiver.recv().unwrap_or_else(|_| engine.seal_memtables())
    }
}

/// Sealed memtables, each with the flush lock of its keyspace.
struct Flush<'a> {
    engine: &'a Engine,
    sealed: Vec<(Space, Arc<Memtable>, MutexGuard<'a, ()>)>,
}

impl<'a> Flush<'a> {
    /// Seals every memtable. Waits for a flush that is under way.
    fn seal(engine: &'a Engine) -> EngineResult<Self> {
        let mut sealed = Vec::new();
        for space in Space::ALL {
            let keyspace = engine.space(space);
            let lock = keyspace.tree.get_flush_lock();
            let memtable = keyspace.tree.active_memtable();
            // Memtables must be flushed in order.
            let is_oldest = keyspace.sealed_memtable_count() == 0;
            if keyspace.rotate_memtable()? && is_oldest {
                sealed.push((space, memtable, lock));
            }
        }
        Ok(Self { engine, sealed })
    }

    /// Writes the tables.
    fn write(self) {
        let mut progress = Progress { engine: self.engine, flushed_bytes: 0 };
        for (space, memtable, _lock) in self.sealed {
            let mut write = || self.engine.write_tables(space, || progress.write(space, &memtable));
            let began = Instant::now();
            let mut written = write();
            while written.as_ref().is_err_and(EngineError::is_out_of_files)
                && began.elapsed() < DESCRIPTOR_WAIT
            {
                std::thread::sleep(DESCRIPTOR_POLL);
                written = write();
            }
            self.engine.failing.track(&format!("flush the {} keyspace", space.name()), &written);
        }
    }
}

struct Progress<'a> {
    engine: &'a Engine,
    flushed_bytes: u64,
}

impl Progress<'_> {
    fn write(&mut self, space: Space, memtable: &Memtable) -> EngineResult<()> {
        let engine = self.engine;
        let tree = self.engine.tree(space);
        // After a crash a table must not have rows of a batch whose other rows the journal lacks.
        engine.sync()?;
        let mut work = ThrottledWork::writing(&engine.throttle, TableFiles::of(tree));
        let rows = newest(memtable).map(|row| {
            let row_bytes = row.key.user_key.len() + row.value.len();
            // The same accounting as the memtable's.
            self.flushed_bytes += (row_bytes + size_of::<InternalValue>()) as u64;
            work.add_row(row_bytes)?;
            work.pause_unless(|| {
                tree.sealed_memtable_count() > 1 || engine.memtable_bytes() * LEAD_FACTOR > self.flushed_bytes
            });
            Ok(row)
        });
        if let Some((tables, _)) = tree.flush_to_tables(rows)? {
            // With a watermark of zero, nothing is freed under the lock that reads take.
            tree.register_tables(&tables, None, None, &[memtable.id()], 0)?;
        }
        // The caller holds the last reference to the memtable, and frees it outside that lock.
        drop_old_versions(tree)
    }
}

/// The newest version of each key, including tombstones. See [`Engine::compact`].
fn newest(memtable: &Memtable) -> impl Iterator<Item = InternalValue> {
    let mut rows = memtable.iter().peekable();
    std::iter::from_fn(move || {
        let row = rows.next()?;
        while rows.next_if(|older| older.key.user_key == row.key.user_key).is_some() {}
        Some(row)
    })
}
