//! Frees the blocks of deleted journals and tables gradually.
//!
//! A file system that frees a large file delays every sync meanwhile, most of all when it is mounted with
//! `discard`. The engine unlinks files itself, but their blocks stay while a descriptor is open. So we open them
//! beforehand, and truncate them in steps afterwards. If the process or the machine stops, the kernel frees the rest.

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io;
use std::ops::RangeInclusive;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use super::live_files::journal_path;

/// With [`PAUSE`], this frees up to 130 MiB a second.
const STEP_BYTES: u64 = 2 * 1024 * 1024;
const PAUSE: Duration = Duration::from_millis(15);

/// A deleted file stays whole this long, so that a program such as `tar` can finish reading it.
const GRACE: Duration = Duration::from_secs(10);

/// How often waiting files are checked while none is due.
const POLL: Duration = Duration::from_millis(500);

/// A file that would exceed these limits is freed at once.
const WAITING_BYTES_MAX: u64 = 1024 * 1024 * 1024;
const WAITING_FILES_MAX: usize = 64;

/// The engine deletes its oldest journals first, so only these are kept open.
const JOURNALS_MAX: usize = 4;

pub(crate) struct Deleter {
    files_max: usize,
    queue: Mutex<Queue>,
    changed: Condvar,
}

#[derive(Default)]
struct Queue {
    mode: Mode,
    /// Journals that the engine still has, by number.
    journals: BTreeMap<u64, File>,
    waiting: VecDeque<Obsolete>,
}

#[derive(Clone, Copy, Default, PartialEq)]
enum Mode {
    #[default]
    Gradual,
    /// The disk is nearly full, so no file is kept open.
    Immediate,
    Closed,
}

/// A file that the engine has deleted, or will delete when its last reader ends.
struct Obsolete {
    file: File,
    path: PathBuf,
    bytes: u64,
    /// Alive while the engine may read the file. That it has no name is not enough: an operator may have removed it.
    in_use: Weak<PathBuf>,
    unused_since: Option<Instant>,
    is_unlink_durable: bool,
}

impl Deleter {
    /// Takes a small share of the descriptors that the engine may cache.
    pub(super) fn new(descriptors_max: usize) -> Self {
        Self {
            files_max: WAITING_FILES_MAX.min(descriptors_max / 8),
            queue: Mutex::default(),
            changed: Condvar::new(),
        }
    }

    /// Takes over a table that was compacted. `path` is the table's own, which all its readers share.
    pub(super) fn add_table(&self, path: &Arc<PathBuf>) {
        if let Ok(file) = open(path) {
            self.add(file, path.to_path_buf(), Arc::downgrade(path));
        }
    }

    /// Opens the journals in `live`, and takes over older ones. The range may start too early, but never too late.
    pub(super) fn track_journals(&self, database: &Path, live: RangeInclusive<u64>) {
        let mut queue = self.lock();
        if queue.mode != Mode::Gradual {
            return;
        }
        let kept = queue.journals.split_off(live.start());
        let deleted = std::mem::replace(&mut queue.journals, kept);
        for number in live.take(JOURNALS_MAX) {
            if !queue.journals.contains_key(&number)
                && let Ok(file) = open(&journal_path(database, number))
            {
                queue.journals.insert(number, file);
            }
        }
        drop(queue);
        for (number, file) in deleted {
            self.add(file, journal_path(database, number), Weak::new());
        }
    }

    fn add(&self, file: File, path: PathBuf, in_use: Weak<PathBuf>) {
        let bytes = file.metadata().map_or(0, |file| file.len());
        let mut queue = self.lock();
        let waiting_bytes: u64 = queue.waiting.iter().map(|file| file.bytes).sum();
        let has_room = queue.waiting.len() < self.files_max && waiting_bytes + bytes <= WAITING_BYTES_MAX;
        // Concurrent compactions notice each other's input.
        let is_new = queue.waiting.iter().all(|file| file.path != path);
        if queue.mode == Mode::Gradual && bytes > STEP_BYTES && has_room && is_new {
            queue.waiting.push_back(Obsolete {
                file,
                path,
                bytes,
                in_use,
                unused_since: None,
                is_unlink_durable: false,
            });
            self.changed.notify_one();
        }
    }

    /// While space is needed, files are freed at once. Returns whether any were open.
    pub(crate) fn set_needs_space(&self, needs_space: bool) -> bool {
        let mut queue = self.lock();
        match queue.mode {
            Mode::Gradual if needs_space => release(queue, Mode::Immediate),
            Mode::Immediate if !needs_space => {
                queue.mode = Mode::Gradual;
                false
            }
            _ => false,
        }
    }

    /// Frees all files, and ends [`Self::work`].
    pub(crate) fn close(&self) {
        release(self.lock(), Mode::Closed);
        self.changed.notify_one();
    }

    pub(crate) fn work(&self) {
        loop {
            let is_idle = |queue: &mut Queue| queue.waiting.is_empty() && queue.mode != Mode::Closed;
            let queue = self.changed.wait_while(self.lock(), is_idle).unwrap_or_else(PoisonError::into_inner);
            if queue.mode == Mode::Closed {
                return;
            }
            drop(queue);
            let pause = if self.step(Instant::now()) { PAUSE } else { POLL };
            drop(self.changed.wait_timeout_while(self.lock(), pause, |queue| queue.mode != Mode::Closed));
        }
    }

    /// Shrinks the oldest file whose grace period has ended. Returns whether there was one.
    fn step(&self, now: Instant) -> bool {
        let mut queue = self.lock();
        for file in queue.waiting.iter_mut().filter(|file| file.in_use.strong_count() == 0) {
            file.unused_since.get_or_insert(now);
        }
        let is_due = |file: &Obsolete| file.unused_since.is_some_and(|since| now >= since + GRACE);
        let due = queue.waiting.iter().position(is_due);
        let Some(mut file) = due.and_then(|at| queue.waiting.remove(at)) else { return false };
        drop(queue);
        // After an error, closing the file frees the rest.
        if file.shrink().is_ok() && file.bytes > 0 {
            let mut queue = self.lock();
            if queue.mode == Mode::Gradual {
                queue.waiting.push_front(file);
            }
        }
        true
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Obsolete {
    fn shrink(&mut self) -> io::Result<()> {
        if !self.is_unlink_durable {
            if self.file.metadata()?.nlink() > 0 {
                // It has another name, for example in a snapshot.
                self.bytes = 0;
                return Ok(());
            }
            // Otherwise a power cut could bring back the name of a truncated file.
            File::open(self.path.parent().ok_or(io::ErrorKind::NotFound)?)?.sync_all()?;
            self.is_unlink_durable = true;
        }
        self.bytes = self.bytes.saturating_sub(STEP_BYTES);
        self.file.set_len(self.bytes)
    }
}

fn open(path: &Path) -> io::Result<File> {
    File::options().write(true).open(path)
}

/// Closes all files outside the lock, and returns whether there were any.
fn release(mut queue: MutexGuard<'_, Queue>, mode: Mode) -> bool {
    let released = std::mem::replace(&mut *queue, Queue { mode, ..Queue::default() });
    drop(queue);
    !released.waiting.is_empty() || !released.journals.is_empty()
}

#[cfg(test)]
mod tests {
    use byteview::ByteView;
    use shared::level::Durability;

    use super::super::{Engine, Rows};
    use super::*;
    use crate::store::StoreConfig;
    use crate::store::format::layout::Space;

    const MIB: u64 = 1024 * 1024;

    fn key(number: u16) -> (Space, ByteView) {
        (Space::Objects, ByteView::from([&number.to_be_bytes()[..], &[0; 22]].concat()))
    }

    fn wait_until(what: &str, mut is_done: impl FnMut() -> bool) {
        let begun = Instant::now();
        while !is_done() {
            assert!(begun.elapsed() < Duration::from_mins(1), "{what}");
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    /// Writes and flushes that many MiB.
    fn flush(engine: &Engine, mib: u16) {
        let value = ByteView::from(vec![7; 64 * 1024]);
        let rows: Rows = (0..mib * 16).map(|number| (key(number), Some(value.clone()))).collect();
        engine.commit(rows, Durability::Buffered).unwrap();
        assert!(engine.seal_memtables().unwrap());
        wait_until("nothing is flushed", || engine.flush_progress().0 == 0);
    }

    /// An engine with a table of 7 MiB, which the next major compaction replaces.
    fn engine_with_table(dir: &Path) -> (Engine, PathBuf) {
        let engine = Engine::open(&dir.join("db"), &StoreConfig::default()).unwrap();
        flush(&engine, 7);
        let mut tables = engine.path(Space::Objects).join("tables").read_dir().unwrap();
        let table = tables.next().unwrap().unwrap().path();
        flush(&engine, 1);
        (engine, table)
    }

    fn compact(engine: &Engine, table: &Path) {
        engine.compact_all(Space::Objects).unwrap();
        wait_until("the table stays", || !table.exists());
    }

    /// Takes one step after the grace period of the files that are unused now.
    fn step(engine: &Engine) {
        let now = Instant::now();
        if !engine.deleter.step(now) {
            engine.deleter.step(now + GRACE);
        }
    }

    fn len(file: &File) -> u64 {
        file.metadata().unwrap().len()
    }

    /// The deleted files below `dir` that this process keeps open.
    fn held(dir: &Path) -> usize {
        let links = Path::new("/proc/self/fd").read_dir().unwrap();
        let targets = links.filter_map(|link| link.ok()?.path().read_link().ok());
        targets.filter(|path| path.starts_with(dir) && path.to_string_lossy().ends_with("(deleted)")).count()
    }

    #[test]
    fn a_compacted_table_is_freed_in_steps() {
        let dir = tempfile::tempdir().unwrap();
        let (engine, table) = engine_with_table(dir.path());
        let observed = File::open(&table).unwrap();
        let whole = len(&observed);
        compact(&engine, &table);
        let deleted = Instant::now();
        engine.deleter.step(deleted);
        engine.deleter.step(deleted + GRACE / 2);
        assert_eq!(len(&observed), whole, "another program may still be reading it");
        for steps in 1..=4 {
            step(&engine);
            assert_eq!(len(&observed), whole.saturating_sub(steps * STEP_BYTES));
        }
        drop(observed);
        assert_eq!(held(dir.path()), 0);
    }

    #[test]
    fn a_snapshot_of_hard_links_stays_whole() {
        let dir = tempfile::tempdir().unwrap();
        let (engine, table) = engine_with_table(dir.path());
        let snapshot = dir.path().join("snapshot");
        std::fs::hard_link(&table, &snapshot).unwrap();
        let before = std::fs::read(&snapshot).unwrap();
        compact(&engine, &table);
        step(&engine);
        assert!(std::fs::read(&snapshot).unwrap() == before);
        assert_eq!(held(dir.path()), 0);
    }

    #[test]
    fn a_table_stays_whole_for_a_scan_even_if_it_has_no_name() {
        let dir = tempfile::tempdir().unwrap();
        let (engine, table) = engine_with_table(dir.path());
        let observed = File::open(&table).unwrap();
        let whole = len(&observed);
        engine.open_tables();
        let scan = engine.range(Space::Objects, ..);
        engine.compact_all(Space::Objects).unwrap();
        std::fs::remove_file(&table).unwrap();
        step(&engine);
        assert_eq!(len(&observed), whole);
        assert_eq!(scan.map(Result::unwrap).count(), 7 * 16);
        step(&engine);
        assert_eq!(len(&observed), whole - STEP_BYTES);
    }

    #[test]
    fn a_journal_is_freed_in_steps_once_the_engine_has_deleted_it() {
        let dir = tempfile::tempdir().unwrap();
        let engine = Engine::open(dir.path(), &StoreConfig::default()).unwrap();
        let journal = journal_path(dir.path(), 0);
        let observed = File::open(&journal).unwrap();
        engine.check_journals();
        flush(&engine, 66);
        wait_until("the journal stays", || !journal.exists());
        let whole = len(&observed);
        assert_eq!(engine.missing_journal(), None);
        engine.check_journals();
        step(&engine);
        assert_eq!(len(&observed), whole - STEP_BYTES);
    }

    #[test]
    fn a_journal_that_an_operator_removed_stays_whole() {
        let dir = tempfile::tempdir().unwrap();
        let engine = Engine::open(dir.path(), &StoreConfig::default()).unwrap();
        let journal = journal_path(dir.path(), 0);
        let observed = File::open(&journal).unwrap();
        flush(&engine, 7);
        engine.check_journals();
        let whole = len(&observed);
        std::fs::remove_file(&journal).unwrap();
        engine.check_journals();
        step(&engine);
        assert_eq!(len(&observed), whole);
    }

    /// Deletes sparse tables as the engine does.
    fn delete_tables(deleter: &Deleter, dir: &Path, count: usize, bytes: u64) {
        for number in 0..count {
            let path = Arc::new(dir.join(format!("{bytes}-{number}")));
            File::create(&*path).unwrap().set_len(bytes).unwrap();
            deleter.add_table(&path);
            deleter.add_table(&path);
            std::fs::remove_file(&*path).unwrap();
        }
    }

    #[test]
    fn the_files_and_bytes_that_wait_are_bounded() {
        let dir = tempfile::tempdir().unwrap();
        for (descriptors_max, bytes, expected) in [(900, 3 * MIB, 64), (40, 3 * MIB, 5), (900, 300 * MIB, 3)]
        {
            let deleter = Deleter::new(descriptors_max);
            delete_tables(&deleter, dir.path(), 100, bytes);
            assert_eq!(held(dir.path()), expected);
        }
    }

    #[test]
    fn no_file_waits_while_space_is_needed() {
        let dir = tempfile::tempdir().unwrap();
        let deleter = Deleter::new(900);
        delete_tables(&deleter, dir.path(), 2, 3 * MIB);
        assert!(deleter.set_needs_space(true));
        assert_eq!(held(dir.path()), 0);
        delete_tables(&deleter, dir.path(), 2, 4 * MIB);
        assert_eq!(held(dir.path()), 0);
        deleter.set_needs_space(false);
        delete_tables(&deleter, dir.path(), 2, 5 * MIB);
        assert_eq!(held(dir.path()), 2);
    }

    #[test]
    fn the_thread_frees_every_file_and_ends_when_closed() {
        let dir = tempfile::tempdir().unwrap();
        let deleter = Deleter::new(900);
        std::thread::scope(|threads| {
            threads.spawn(|| deleter.work());
            delete_tables(&deleter, dir.path(), 3, 5 * MIB);
            wait_until("files are left", || held(dir.path()) == 0);
            deleter.close();
        });
    }
}
