//! The storage engine: fjall, opened the one way that was found to work.
//!
//! fjall 3.1.13 left alone seals memtables from inside its worker pool, whose bounded queue those very workers fill:
//! it can come to a halt and grow without bound. So memtables are never sealed by size (`max_memtable_size` is
//! endless), [`upkeep`](super::upkeep) seals them from a thread of our own, and there are four workers. Threads of our own also write
//! memtables ([`flush`](super::flush)) and merge tables ([`merging`](super::merging)); the workers do what is left. Only write batches are
//! used: single inserts with long keys, ingestion, `clear` and `remove_weak` each have a trap of their own.

use std::collections::BTreeSet;
use std::io;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::Instant;

use fjall::compaction::Leveled;
use fjall::{AbstractTree, Keyspace, OwnedWriteBatch, PersistMode, SeqNo, Slice};
use lsm_tree::compaction::{Choice, CompactionStrategy};
use lsm_tree::{AnyTree, Table, TableId};
use shared::wire::Protocol;
use shared::wire::look::CompactionStatus;
use smallvec::SmallVec;

use super::before::{self, LostBefore};
use super::config::StoreConfig;
use super::database::{Database, Handle};
use super::disposal::{Disposal, Held};
use super::layout::Space;
use super::pace::Pace;
use super::unflushed::KeyHash;
use super::watermarks::Watermarks;
use super::writeback::TableFiles;
use super::{compression, heard};

/// How many threads flush and compact. With one, or two on two cores, the pool was seen to halt.
const WORKERS: usize = 4;

/// How many sealed memtables of a keyspace may wait to be flushed. This bounds memory when the disk lags.
const SEALED_MAX: usize = 2;

/// What takes the place of a damaged block lies in the cache until everything that follows from it is on the disk.
const CACHE_BYTES_MIN: u64 = 16 * 1024 * 1024;

/// As long as the engine makes its tables by itself.
const TABLE_BYTES: u64 = 64 * 1024 * 1024;

/// Up to so many bytes of tables are merged all at once: that takes a second or two.
const WHOLE_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// How many tables may lie side by side at the top: from one more on the engine's workers merge them.
pub(super) const LEVEL0_TABLES_MAX: u8 = 3;

/// The database and its keyspaces.
pub(super) struct Engine {
    /// `None` after a failed reopen, which is fatal.
    database: RwLock<Option<Database>>,
    path: PathBuf,
    /// Whether compression is on, or an attempt to turn it on has failed since the start.
    compression_tried: AtomicBool,
    merges: Merges,
    pub(super) pace: Arc<Pace>,
    pub(super) disposal: Disposal,
    pub(super) watermarks: Watermarks,
    /// What was lost before the workers began.
    lost_before: Option<LostBefore>,
}

/// What was merged by threads of our own.
#[derive(Default)]
struct Merges {
    running: AtomicUsize,
    ended: AtomicU64,
    ended_us: AtomicU64,
    /// Tables that merges and flushes may have begun to write which failed.
    leftovers: Mutex<Vec<(Space, Range<TableId>)>>,
}

/// What a merge would take.
pub(super) struct Due {
    pub(super) tables: BTreeSet<TableId>,
    /// How many bytes it may write; what it takes goes only after that.
    pub(super) bytes: u64,
}

/// Why the database was not opened.
#[derive(Debug)]
pub(super) enum Unopened {
    /// The operating system refuses: that says nothing about what is in the files.
    Refused(io::Error),
    /// What is in the files makes no sense.
    Unreadable(String),
}

impl From<fjall::Error> for Unopened {
    fn from(error: fjall::Error) -> Self {
        match error {
            fjall::Error::Io(source) | fjall::Error::Storage(fjall::LsmError::Io(source))
                if is_refusal(&source) =>
            {
                Self::Refused(source)
            }
            other => Self::Unreadable(other.to_string()),
        }
    }
}

/// Whether an error comes from the operating system and is no consequence of what was read.
fn is_refusal(error: &io::Error) -> bool {
    error.raw_os_error().is_some()
        && !matches!(
            error.kind(),
            io::ErrorKind::NotFound | io::ErrorKind::AlreadyExists | io::ErrorKind::InvalidInput
        )
}

/// Rows to write; `None` removes one.
pub(super) type Rows = std::collections::BTreeMap<(Space, Slice), Option<Slice>>;

/// One of them.
pub(super) type RowWrite = ((Space, Slice), Option<Slice>);

impl Engine {
    /// Opens or creates the database.
    pub(super) fn open(path: &Path, config: &StoreConfig) -> Result<Self, Unopened> {
        // fjall asserts things about the files that it recovers from; a damaged file must not end in a panic.
        let opened = catch_unwind(AssertUnwindSafe(|| {
            heard::listen();
            let lost_before = before::mend(path, config);
            Ok::<_, fjall::Error>(Self { lost_before, ..Self::try_open(path, config, WORKERS)? })
        }));
        match opened {
            Ok(opened) => opened.map_err(Unopened::from),
            Err(_) => {
                Err(Unopened::Unreadable("the storage engine panicked while it read its files".to_owned()))
            }
        }
    }

    /// Opens it with so many workers; without any nothing is written but the journal.
    pub(super) fn try_open(path: &Path, config: &StoreConfig, workers: usize) -> fjall::Result<Self> {
        let pace = Arc::<Pace>::default();
        let cache_bytes = (config.cache_bytes - config.recent_bytes()).max(CACHE_BYTES_MIN);
        let database = Database::open(path, cache_bytes, workers, &pace)?;
        Ok(Self {
            watermarks: Watermarks::new(database.fjall.seqno()),
            compression_tried: compression::is_enabled(&database).into(),
            database: RwLock::new(Some(database)),
            path: path.to_owned(),
            merges: Merges::default(),
            pace,
            disposal: Disposal::default(),
            lost_before: None,
        })
    }

    /// Reopens the database with compression, if the store's format allows it. Call it after every commit: it does
    /// nothing while another thread uses the database, or while memtables hold more than `replay_bytes_max`.
    pub(super) fn enable_compression(&self, format: Protocol, replay_bytes_max: u64) -> fjall::Result<()> {
        if format.number() < compression::PROTOCOL || self.compression_tried.load(Relaxed) {
            return Ok(());
        }
        let Ok(mut slot) = self.database.try_write() else { return Ok(()) };
        // With empty memtables the last batch may be gone, and its sequence number would be used again.
        let is_ready =
            |open: &&Database| !open.is_busy() && (1..=replay_bytes_max).contains(&open.memtable_bytes());
        let Some(database) = slot.as_ref().filter(is_ready) else { return Ok(()) };
        database.fjall.persist(PersistMode::SyncData)?;
        let (ids, cache_bytes) =
            (compression::SPACES.map(|space| database.space(space).id()), database.fjall.cache_capacity());
        self.compression_tried.store(true, Relaxed);
        // Opening deletes these tables, and their ids may then be used again.
        self.merges.leftovers.lock().unwrap_or_else(PoisonError::into_inner).clear();
        *slot = None;
        if let Err(error) = compression::rewrite_options(&self.path, &ids) {
            tracing::warn!(%error, "cannot enable compression; will retry at the next start");
        }
        let reopened = Database::open(&self.path, cache_bytes, WORKERS, &self.pace);
        *slot = Some(reopened.inspect_err(|error| tracing::error!(%error, "cannot reopen the database"))?);
        Ok(())
    }

    #[cfg(test)]
    pub(super) fn is_compressing(&self) -> bool {
        compression::is_enabled(&self.db())
    }

    fn handle<T>(&self, space: Space, part: fn(&Database, Space) -> &T) -> Handle<'_, T> {
        Handle { guard: self.database.read().unwrap_or_else(PoisonError::into_inner), space, part }
    }

    pub(super) fn db(&self) -> Handle<'_, Database> {
        self.handle(Space::Objects, |database, _| database)
    }

    /// A keyspace.
    pub(super) fn space(&self, space: Space) -> Handle<'_, Keyspace> {
        self.handle(space, Database::space)
    }

    /// The tables of a keyspace.
    pub(super) fn tree(&self, space: Space) -> Handle<'_, AnyTree> {
        self.handle(space, |database, space| &database.space(space).tree)
    }

    /// What was lost because of damage that was found when the store was opened.
    pub(super) fn lost_before(&self) -> Option<&LostBefore> {
        self.lost_before.as_ref()
    }

    /// What is committed under a key.
    pub(super) fn get(&self, space: Space, key: &[u8]) -> fjall::Result<Option<Slice>> {
        let db = self.db();
        match space {
            Space::Objects => Ok(db.unflushed.get(&db.space(space).tree, key)?),
            Space::Hints | Space::Index => self.space(space).get(key),
        }
    }

    /// Writes rows as one batch, to the operating system or to the disk. May sleep for as long as the disk lags behind.
    pub(super) fn commit(&self, rows: Rows, mode: PersistMode) -> fjall::Result<()> {
        self.commit_distinct(&mut rows.into_iter(), mode)
    }

    /// The same for rows from anywhere. No key may be among them twice: all get the same sequence number.
    pub(super) fn commit_distinct(
        &self,
        rows: &mut dyn ExactSizeIterator<Item = RowWrite>,
        mode: PersistMode,
    ) -> fjall::Result<()> {
        let (db, count) = (self.db(), rows.len());
        let mut batch = OwnedWriteBatch::with_capacity(db.fjall.clone(), count).durability(Some(mode));
        let mut objects = Vec::with_capacity(count);
        let (next, mut spaces) = (db.fjall.seqno(), SmallVec::<[Space; 3]>::new());
        for ((space, key), value) in rows {
            if !spaces.contains(&space) {
                spaces.push(space);
            }
            objects.extend((space == Space::Objects).then(|| KeyHash::of(&key)));
            match value {
                Some(value) => batch.insert(db.space(space), key, value),
                None => batch.remove(db.space(space), key),
            }
        }
        let committed = batch.commit();
        db.unflushed.note(&db.space(Space::Objects).tree, &objects);
        self.watermarks.committed(&spaces, next);
        committed
    }

    /// Makes sure that a coming flush lets the engine delete its old journals: see [`watermarks`](super::watermarks).
    pub(super) fn check_journals(&self) {
        if self.db().fjall.journal_count() > 1 {
            self.watermarks.check(|space| self.tree(space).get_highest_seqno());
        }
    }

    /// Brings everything committed so far to the disk.
    pub(super) fn sync(&self) -> fjall::Result<()> {
        self.db().fjall.persist(PersistMode::SyncData)
    }

    /// Whether the engine still takes writes; it says so only when asked to write.
    pub(super) fn check(&self) -> fjall::Result<()> {
        self.db().fjall.persist(PersistMode::Buffer)
    }

    /// What it takes on the disk, in bytes.
    pub(super) fn disk_bytes(&self) -> fjall::Result<u64> {
        let database = self.database.read().unwrap_or_else(PoisonError::into_inner);
        database.as_ref().ok_or(fjall::Error::Poisoned)?.fjall.disk_space()
    }

    /// How much lies in memtables that are being written to, in bytes.
    pub(super) fn memtable_bytes(&self) -> u64 {
        self.db().memtable_bytes()
    }

    /// Seals every memtable, so that the workers flush them; a keyspace whose memtable stayed behind would keep the
    /// oldest journal from ever being removed. `false`: too many wait already, ask again later.
    pub(super) fn seal_memtables(&self) -> fjall::Result<bool> {
        if self.db().keyspaces.iter().any(|keyspace| keyspace.sealed_memtable_count() >= SEALED_MAX) {
            return Ok(false);
        }
        for keyspace in &self.db().keyspaces {
            keyspace.rotate_memtable()?;
        }
        Ok(true)
    }

    /// How many removals of objects lie in tables; not how many in memtables.
    pub(super) fn removals(&self) -> u64 {
        self.space(Space::Objects).tree.tombstone_count()
    }

    /// All hint tables, if their tombstones cover a good part of the other rows.
    pub(super) fn delivered_hints(&self) -> Option<Due> {
        let tree = self.tree(Space::Hints);
        let tables = tree.current_version().iter_tables().map(Table::id).collect();
        (tree.tombstone_count() * 4 > tree.approximate_len() as u64)
            .then(|| Due { tables, bytes: tree.disk_space() })
    }

    /// How many tables lie at the top, those included that sealed memtables become.
    pub(super) fn level0_tables(&self, space: Space) -> usize {
        let keyspace = self.space(space);
        keyspace.l0_table_count() + keyspace.sealed_memtable_count()
    }

    /// The next merge that a keyspace wants with so many tables at the top; moving a table costs nothing.
    pub(super) fn due(&self, space: Space, level0_tables_max: u8) -> Option<Due> {
        due(&self.tree(space), &strategy(level0_tables_max))
    }

    /// Does it, if nobody else is about to; `false`: nothing has changed. Blocks until it is done.
    ///
    /// It may forget every version but the newest, since nothing here reads an older one: a scan holds the tables that it began with, and
    /// begins with the newest. That is true of `range`; `iter` and `prefix` look for those of a moment ago, and panic if they are gone.
    pub(super) fn merge(&self, space: Space, level0_tables_max: u8) -> fjall::Result<bool> {
        let strategy = Arc::new(strategy(level0_tables_max));
        let due = self.due(space, level0_tables_max);
        self.run_merge(space, due, |tree| tree.compact(strategy, SeqNo::MAX))
    }

    /// All tables of a keyspace, if they are small enough to be merged at once.
    pub(super) fn whole(&self, space: Space) -> Option<Due> {
        let tree = self.tree(space);
        let tables = tree.current_version().iter_tables().map(Table::id).collect();
        Some(Due { tables, bytes: tree.disk_space() }).filter(|due| due.bytes <= WHOLE_BYTES_MAX)
    }

    /// Merges all tables of a keyspace, so that removals meet what they remove and both are gone. Meanwhile nobody else can merge any,
    /// so that of a large store the newest level would fill up until writes stop.
    pub(super) fn merge_whole(&self, space: Space) -> fjall::Result<()> {
        let merge = |tree: &AnyTree| tree.major_compact(TABLE_BYTES, SeqNo::MAX);
        self.run_merge(space, self.whole(space), merge).map(|_| ())
    }

    /// What [`Self::merge_some_down`] would take.
    pub(super) fn due_down(&self) -> Option<Due> {
        due(&self.tree(Space::Objects), &strategy(0))
    }

    /// Merges objects where there are many: a few tables only, the smallest first, by the engine's own strategy, told that no
    /// level but the last may hold anything. It gives up on a table that reaches beyond all those below it; those have to
    /// wait until more is written, which cuts them up.
    ///
    /// Not `drop_range`: it drops the tables that lie wholly within a range with whatever removals are in them, and older
    /// rows of the same keys, in a table that reaches beyond the range, would be back.
    pub(super) fn merge_some_down(&self) -> fjall::Result<bool> {
        self.merge(Space::Objects, 0)
    }

    fn run_merge(
        &self,
        space: Space,
        due: Option<Due>,
        merge: impl FnOnce(&AnyTree) -> Result<(), fjall::LsmError>,
    ) -> fjall::Result<bool> {
        let (tree, begun, merges) = (&*self.tree(space), Instant::now(), &self.merges);
        let (before, files) = (tree.current_version().id(), TableFiles::of(tree));
        let taken = due.into_iter().flat_map(|due| due.tables);
        let taken: Vec<_> = taken.filter_map(|table| Some((table, Held::open(files.path(table))?))).collect();
        merges.running.fetch_add(1, Relaxed);
        let merged = self.write_tables(space, || Ok(merge(tree)?));
        merges.running.fetch_sub(1, Relaxed);
        merged?;
        let after = tree.current_version();
        let gone = taken.into_iter().filter(|(id, _)| after.iter_tables().all(|table| table.id() != *id));
        gone.for_each(|(_, held)| self.disposal.add_file(held));
        let has_changed = after.id() != before;
        if has_changed {
            merges.ended.fetch_add(1, Relaxed);
            merges
                .ended_us
                .fetch_add(u64::try_from(begun.elapsed().as_micros()).unwrap_or(u64::MAX), Relaxed);
        }
        Ok(has_changed)
    }

    /// Runs what writes tables. If it fails, those that it may have begun are noted for [`Self::let_go`].
    pub(super) fn write_tables(
        &self,
        space: Space,
        write: impl FnOnce() -> fjall::Result<()>,
    ) -> fjall::Result<()> {
        let (tree, leftovers) = (self.tree(space), &self.merges.leftovers);
        let first = tree.next_table_id();
        write().inspect_err(|_| {
            leftovers
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .push((space, first..tree.next_table_id()));
        })
    }

    /// Lets go of whatever takes room on the disk and is of no use: tables that were merged away, and those that a merge had begun to
    /// write which failed. The engine does the first when a memtable is sealed, and the second at the next start.
    pub(super) fn let_go(&self) -> fjall::Result<()> {
        let db = self.db();
        for keyspace in &db.keyspaces {
            if keyspace.tree.version_free_list_len() > 0 {
                keyspace.tree.get_version_history_lock().maintenance(keyspace.path(), SeqNo::MAX)?;
            }
        }
        let mut leftovers = self.merges.leftovers.lock().unwrap_or_else(PoisonError::into_inner);
        if leftovers.is_empty() || self.is_writing_tables() {
            return Ok(());
        }
        for (space, tables) in leftovers.drain(..) {
            let keyspace = self.space(space);
            let _nobody_writes = keyspace.tree.get_flush_lock();
            let used: BTreeSet<TableId> =
                keyspace.tree.current_version().iter_tables().map(Table::id).collect();
            for table in tables.filter(|table| !used.contains(table)) {
                match std::fs::remove_file(TableFiles::of(&keyspace.tree).path(table)) {
                    Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error.into()),
                    _ => {}
                }
            }
        }
        Ok(())
    }

    /// Whether a memtable or a merge is on its way to the disk.
    fn is_writing_tables(&self) -> bool {
        self.merges.running.load(Relaxed) > 0 || self.db().is_busy()
    }

    /// What goes on behind the writes.
    pub(super) fn compaction(&self) -> CompactionStatus {
        let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        // The event loop calls this, and must not wait for a reopen.
        let guard = self.database.try_read().ok();
        let of = guard.as_deref().and_then(Option::as_ref).map(|database| &database.fjall);
        CompactionStatus {
            running: count(self.merges.running.load(Relaxed)),
            ended: self.merges.ended.load(Relaxed),
            ended_ms: self.merges.ended_us.load(Relaxed) / 1000,
            flushes_waiting: count(of.map_or(0, fjall::Database::outstanding_flushes)),
            journals: count(of.map_or(1, fjall::Database::journal_count)),
        }
    }

    /// How many sealed memtables wait to be flushed, and how many tables there are: what flushing changes.
    pub(super) fn flush_progress(&self) -> (usize, usize) {
        let waiting = self.db().keyspaces.iter().map(Keyspace::sealed_memtable_count).sum();
        (waiting, self.db().keyspaces.iter().map(Keyspace::table_count).sum())
    }
}

/// The engine's own strategy, but for how many tables may lie at the top.
fn strategy(level0_tables_max: u8) -> Leveled {
    Leveled::default().with_l0_threshold(level0_tables_max).with_table_target_size(TABLE_BYTES)
}

/// What the engine would merge next of these tables, with at most so many at the top.
pub(super) fn due_of(tree: &AnyTree, level0_tables_max: u8) -> Option<Due> {
    due(tree, &strategy(level0_tables_max))
}

fn due(tree: &AnyTree, strategy: &Leveled) -> Option<Due> {
    let version = tree.current_version();
    #[expect(
        clippy::default_trait_access,
        reason = "the type has no name outside of the engine: no table is being merged"
    )]
    let choice = strategy.choose(&version, tree.tree_config(), &Default::default());
    match choice {
        Choice::DoNothing => None,
        Choice::Move(_) | Choice::Drop(_) => Some(Due { tables: BTreeSet::new(), bytes: 0 }),
        Choice::Merge(input) => {
            let taken = version.iter_tables().filter(|table| input.table_ids.contains(&table.id()));
            let bytes = taken.map(|table| table.metadata.file_size).sum();
            Some(Due { tables: input.table_ids.into_iter().collect(), bytes })
        }
    }
}

#[cfg(test)]
mod tests {

    use std::time::{Duration, Instant};

    use super::*;

    const ROWS: u16 = 1_024;

    /// Keys in order, evenly over all that there may be.
    fn key(number: u16) -> (Space, Slice) {
        (Space::Objects, Slice::from([&(number * 64).to_be_bytes()[..], &[0; 22]].concat()))
    }

    fn commit(engine: &Engine, rows: Rows) {
        engine.commit(rows, PersistMode::Buffer).unwrap();
        assert!(engine.seal_memtables().unwrap());
        let begun = Instant::now();
        while engine.flush_progress().0 > 0 {
            assert!(begun.elapsed() < Duration::from_mins(1), "nothing is flushed");
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    #[test]
    fn removed_rows_are_merged_away_a_few_tables_at_a_time_and_no_other() {
        let dir = tempfile::tempdir().unwrap();
        let engine = Engine::open(dir.path(), &StoreConfig::default()).unwrap();
        let value = Some(Slice::from(vec![7; 4 * 1024]));
        commit(&engine, (0..ROWS).map(|number| (key(number), value.clone())).collect());
        let is_removed = |number: &u16| (256..768).contains(number);
        commit(&engine, (0..ROWS).filter(is_removed).map(|number| (key(number), None)).collect());
        let before = engine.space(Space::Objects).disk_space();

        let begun = Instant::now();
        while engine.removals() > 0 {
            // The workers may have the tables for a moment.
            engine.merge_some_down().unwrap();
            assert!(begun.elapsed() < Duration::from_mins(1), "removals are left");
        }
        assert!(!engine.merge_some_down().unwrap(), "there is nothing left to do");
        assert!(engine.space(Space::Objects).disk_space() < before * 5 / 8);
        for number in 0..ROWS {
            let (space, key) = key(number);
            assert_eq!(engine.space(space).get(key).unwrap().is_none(), is_removed(&number), "{number}");
        }
    }

    #[test]
    fn scans_may_begin_while_tables_are_merged_and_let_go() {
        const ROUNDS: u16 = 60;
        let dir = tempfile::tempdir().unwrap();
        let engine = Engine::open(dir.path(), &StoreConfig::default()).unwrap();
        commit(&engine, (0..ROWS).map(|number| (key(number), Some(Slice::from([0])))).collect());
        let is_over = AtomicBool::new(false);
        std::thread::scope(|threads| {
            let scans = [(); 3].map(|()| {
                threads.spawn(|| {
                    while !is_over.load(Relaxed) {
                        let (space, first) = key(0);
                        assert!(engine.space(space).range(first..).next().is_some());
                    }
                })
            });
            for round in 0..ROUNDS {
                commit(&engine, Rows::from([(key(round), Some(Slice::from([1])))]));
                engine.merge_whole(Space::Objects).unwrap();
                engine.let_go().unwrap();
            }
            is_over.store(true, Relaxed);
            for scan in scans {
                scan.join().unwrap();
            }
        });
    }
}
