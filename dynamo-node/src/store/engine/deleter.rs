//! Frees the blocks of deleted journals and tables gradually.
//!
//! A file system that frees a large file delays every sync meanwhile, most of all when it is mounted with
//! `discard`. The engine unlinks files itself, but their blocks stay while a descriptor is open. So we open them
//! beforehand, and truncate them in steps once nothing else can read them. If the process or the machine stops, the
//! kernel frees the rest.
//!
//! - A file is truncated only when it has no name left, its deletion is synced, and nothing else has it open. So it stays
//!   whole for a snapshot made of hard links, and for a program such as `tar` that is reading it.
//! - The store asks the kernel for a write lease, which only a file's sole user gets. A file that another program has open
//!   is freed when that program closes it. Leases are trusted on ext4, XFS, btrfs, F2FS and tmpfs. Elsewhere, as on
//!   overlayfs, files are freed at once.
//! - Tables that fjall's own workers compact, when the store's threads have fallen behind, are freed at once.

use std::collections::VecDeque;
use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::lease;

/// With [`PAUSE`], this frees up to 130 MiB a second.
const STEP_BYTES: u64 = 2 * 1024 * 1024;
const PAUSE: Duration = Duration::from_millis(15);

/// How often waiting files are checked while none is deleted.
const POLL: Duration = Duration::from_millis(500);

/// A file that would exceed these limits is freed at once.
const WAITING_BYTES_MAX: u64 = 1024 * 1024 * 1024;
const WAITING_FILES_MAX: usize = 64;

pub(crate) struct Deleter {
    files_max: usize,
    queue: Mutex<Queue>,
    changed: Condvar,
}

#[derive(Default)]
struct Queue {
    mode: Mode,
    waiting: VecDeque<WaitingFile>,
}

#[derive(Clone, Copy, Default, PartialEq)]
enum Mode {
    #[default]
    Gradual,
    /// The disk is nearly full, so no file is kept open.
    Immediate,
    Closed,
}

/// A file that the engine has deleted or will delete.
struct WaitingFile {
    file: File,
    path: PathBuf,
    stage: Stage,
}

#[derive(Clone, Copy, PartialEq)]
enum Stage {
    Named,
    /// It stays so for one poll, because the engine may close a file after it has unlinked it.
    Deleted,
    Shrinking,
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

    /// Keeps a file open that the engine will delete. Adding it again does nothing.
    pub(super) fn add(&self, path: &Path) {
        let mut queue = self.lock();
        let is_new = queue.waiting.iter().all(|file| file.path != path);
        if queue.mode != Mode::Gradual || !is_new || queue.waiting.len() >= self.files_max {
            return;
        }
        let Ok(metadata) = path.metadata() else { return };
        let bytes = metadata.len();
        // Journals grow after they are added.
        let waiting_bytes: u64 = queue.waiting.iter().map(WaitingFile::bytes).sum();
        if bytes <= STEP_BYTES || waiting_bytes + bytes > WAITING_BYTES_MAX {
            return;
        }
        if let Ok(file) = File::options().write(true).open(path) {
            queue.waiting.push_back(WaitingFile { file, path: path.to_owned(), stage: Stage::Named });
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
            let pause = if self.step() { PAUSE } else { POLL };
            drop(self.changed.wait_timeout_while(self.lock(), pause, |queue| queue.mode != Mode::Closed));
        }
    }

    /// Shrinks or closes one deleted file. If there is none, it looks for new ones, and returns `false`.
    fn step(&self) -> bool {
        let mut queue = self.lock();
        let due = queue.waiting.iter().position(|file| file.stage != Stage::Named);
        let Some(mut file) = due.and_then(|at| queue.waiting.remove(at)) else {
            for file in queue.waiting.iter_mut().filter(|file| !file.path.exists()) {
                file.stage = Stage::Deleted;
            }
            return false;
        };
        drop(queue);
        // Otherwise the file is closed, and the kernel frees it when its last name and reader are gone.
        let has_shrunk = file.is_unreachable() && file.shrink().is_ok();
        if has_shrunk && file.bytes() > 0 {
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

impl WaitingFile {
    fn bytes(&self) -> u64 {
        self.file.metadata().map_or(0, |metadata| metadata.len())
    }

    /// Whether the file has no name, for example in a snapshot, and neither the engine nor another program has it open.
    fn is_unreachable(&self) -> bool {
        let has_no_name = self.file.metadata().is_ok_and(|metadata| metadata.nlink() == 0);
        has_no_name && lease::is_only_user(&self.file)
    }

    fn shrink(&mut self) -> io::Result<()> {
        if self.stage != Stage::Shrinking {
            // Otherwise a power cut could bring back the name of a truncated file.
            File::open(self.path.parent().ok_or(io::ErrorKind::NotFound)?)?.sync_all()?;
            self.stage = Stage::Shrinking;
        }
        self.file.set_len(self.bytes().saturating_sub(STEP_BYTES))
    }
}

/// Closes all files outside the lock, and returns whether there were any.
fn release(mut queue: MutexGuard<'_, Queue>, mode: Mode) -> bool {
    let released = std::mem::replace(&mut *queue, Queue { mode, ..Queue::default() });
    drop(queue);
    !released.waiting.is_empty()
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use std::io::Read;
    use std::process::{Command, Stdio};
    use std::time::Instant;

    use byteview::ByteView;
    use dynamo_types::level::Durability;

    use super::super::flush::Flusher;
    use super::super::live_files::journal_path;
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
        assert!(std::thread::scope(|threads| Flusher::new(engine, threads).seal()).unwrap());
        wait_until("nothing is flushed", || engine.flush_progress().0 == 0);
    }

    /// An engine with a table of 7 MiB, which the next major compaction replaces.
    fn engine_with_table(dir: &Path) -> (Engine, PathBuf) {
        let engine = Engine::open_uncompressed(&dir.join("db"));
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

    fn step(engine: &Engine) {
        if !engine.deleter.step() {
            engine.deleter.step();
        }
    }

    /// The lengths of the deleted files below `dir` that this process keeps open.
    fn held(dir: &Path) -> Vec<u64> {
        let is_deleted =
            |path: PathBuf| path.starts_with(dir) && path.to_string_lossy().ends_with("(deleted)");
        let links = Path::new("/proc/self/fd").read_dir().unwrap().filter_map(|link| Some(link.ok()?.path()));
        let deleted = links.filter(|link| link.read_link().is_ok_and(is_deleted));
        deleted.filter_map(|link| Some(link.metadata().ok()?.len())).collect()
    }

    /// What remains of a file after some steps. On a file system such as overlayfs, it is freed at once.
    fn left_after(dir: &Path, whole: u64, steps: u64) -> Vec<u64> {
        let has_leases = lease::sees_all_users(&File::open(dir).unwrap());
        if has_leases { vec![whole - steps * STEP_BYTES] } else { Vec::new() }
    }

    #[test]
    fn a_table_stays_whole_for_a_reader_after_a_snapshot_was_opened_twice() {
        let dir = tempfile::tempdir().unwrap();
        let (engine, table) = engine_with_table(dir.path());
        let snapshot = dir.path().join("snapshot");
        std::fs::hard_link(&table, &snapshot).unwrap();
        let [first, second] = [(); 2].map(|()| File::open(&snapshot).unwrap());
        drop(first);
        let reader = File::open(&table).unwrap();
        drop(second);
        std::fs::remove_file(&snapshot).unwrap();
        let whole = reader.metadata().unwrap().len();
        compact(&engine, &table);
        step(&engine);
        assert_eq!(reader.metadata().unwrap().len(), whole);
    }

    #[test]
    fn a_compacted_table_is_freed_in_steps() {
        let dir = tempfile::tempdir().unwrap();
        let (engine, table) = engine_with_table(dir.path());
        let whole = std::fs::read(&table).unwrap().len() as u64;
        compact(&engine, &table);
        for steps in 1..=3 {
            step(&engine);
            assert_eq!(held(dir.path()), left_after(dir.path(), whole, steps));
        }
        step(&engine);
        assert_eq!(held(dir.path()).len(), 0);
    }

    #[test]
    fn a_table_stays_whole_for_another_program_that_has_it_open() {
        let dir = tempfile::tempdir().unwrap();
        let (engine, table) = engine_with_table(dir.path());
        let before = std::fs::read(&table).unwrap();
        let mut reader = Command::new("cat").arg(&table).stdout(Stdio::piped()).spawn().unwrap();
        let mut output = reader.stdout.take().unwrap();
        let mut after = vec![0];
        output.read_exact(&mut after).unwrap();
        compact(&engine, &table);
        step(&engine);
        assert_eq!(held(dir.path()).len(), 0);
        output.read_to_end(&mut after).unwrap();
        reader.wait().unwrap();
        assert!(after == before);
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
        assert_eq!(held(dir.path()).len(), 0);
    }

    #[test]
    fn a_table_stays_whole_for_a_scan_even_if_it_has_no_name() {
        let dir = tempfile::tempdir().unwrap();
        let (engine, table) = engine_with_table(dir.path());
        engine.open_tables();
        let scan = engine.range(Space::Objects, ..);
        engine.compact_all(Space::Objects).unwrap();
        std::fs::remove_file(&table).unwrap();
        step(&engine);
        assert_eq!(scan.map(Result::unwrap).count(), 7 * 16);
    }

    /// An engine whose active journal is its second.
    fn engine_with_journal(dir: &Path) -> (Engine, PathBuf) {
        let engine = Engine::open(dir, &StoreConfig::default()).unwrap();
        flush(&engine, 66);
        wait_until("the journal stays", || !journal_path(dir, 0).exists());
        assert_eq!(engine.missing_journal(), None);
        engine.check_journals();
        (engine, journal_path(dir, 1))
    }

    #[test]
    fn a_journal_is_freed_in_steps_once_the_engine_has_deleted_it() {
        let dir = tempfile::tempdir().unwrap();
        let (engine, journal) = engine_with_journal(dir.path());
        flush(&engine, 66);
        wait_until("the journal stays", || !journal.exists());
        let [whole] = held(dir.path())[..] else { panic!("the journal is not held") };
        step(&engine);
        assert_eq!(held(dir.path()), left_after(dir.path(), whole, 1));
    }

    #[test]
    fn a_journal_that_an_operator_removed_stays_whole() {
        let dir = tempfile::tempdir().unwrap();
        let (engine, journal) = engine_with_journal(dir.path());
        let whole = journal.metadata().unwrap().len();
        std::fs::remove_file(&journal).unwrap();
        step(&engine);
        assert_eq!(held(dir.path()), [whole]);
    }

    /// Creates and deletes sparse tables as the engine does.
    fn delete_tables(deleter: &Deleter, dir: &Path, count: usize, bytes: u64) {
        for number in 0..count {
            let path = dir.join(format!("{bytes}-{number}"));
            let file = File::create(&path).unwrap();
            file.set_len(bytes).unwrap();
            drop(file);
            deleter.add(&path);
            deleter.add(&path);
            std::fs::remove_file(&path).unwrap();
        }
    }

    #[test]
    fn the_files_and_bytes_that_wait_are_bounded() {
        let dir = tempfile::tempdir().unwrap();
        for (descriptors_max, bytes, expected) in [(900, 3 * MIB, 64), (40, 3 * MIB, 5), (900, 300 * MIB, 3)]
        {
            let deleter = Deleter::new(descriptors_max);
            delete_tables(&deleter, dir.path(), 100, bytes);
            assert_eq!(held(dir.path()).len(), expected);
        }
    }

    #[test]
    fn a_journal_counts_with_the_size_to_which_it_has_grown() {
        let dir = tempfile::tempdir().unwrap();
        let deleter = Deleter::new(900);
        for number in 0..10 {
            let path = journal_path(dir.path(), number);
            let journal = File::create(&path).unwrap();
            journal.set_len(64 * MIB).unwrap();
            deleter.add(&path);
            journal.set_len(256 * MIB).unwrap();
            std::fs::remove_file(&path).unwrap();
        }
        assert_eq!(held(dir.path()), [256 * MIB; 4]);
    }

    #[test]
    fn no_file_waits_while_space_is_needed() {
        let dir = tempfile::tempdir().unwrap();
        let deleter = Deleter::new(900);
        delete_tables(&deleter, dir.path(), 2, 3 * MIB);
        assert!(deleter.set_needs_space(true));
        assert_eq!(held(dir.path()).len(), 0);
        delete_tables(&deleter, dir.path(), 2, 4 * MIB);
        assert_eq!(held(dir.path()).len(), 0);
        deleter.set_needs_space(false);
        delete_tables(&deleter, dir.path(), 2, 5 * MIB);
        assert_eq!(held(dir.path()).len(), 2);
    }

    #[test]
    fn the_thread_frees_every_file_and_ends_when_closed() {
        let dir = tempfile::tempdir().unwrap();
        let deleter = Deleter::new(900);
        std::thread::scope(|threads| {
            threads.spawn(|| deleter.work());
            delete_tables(&deleter, dir.path(), 3, 5 * MIB);
            wait_until("files are left", || held(dir.path()).is_empty());
            deleter.close();
        });
    }
}
