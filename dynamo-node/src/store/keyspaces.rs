//! Keyspaces: the folders of tables that the storage engine is about to open, made such that it opens each of them.
//!
//! fjall takes a keyspace whose small file `current` is missing for one that was never finished, deletes it with everything in it,
//! and goes on; the same happens to all of them if the keyspace that has their names is gone. A stray file keeps it from
//! opening. So each is looked at first. What can be put right is, the rest is kept aside, and an empty keyspace takes its place under the same
//! number, so that the journals fill it with what they have.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Write};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use lsm_tree::{AbstractTree, AnyTree, Config, Guard, SeqNo, SequenceNumberCounter};
use xxhash_rust::xxh3::xxh3_128;

use super::config::StoreConfig;
use super::damaged::Damaged;
use super::directory::Directory;
use super::engine::Engine;
use super::error::OpenError;
use super::layout::Space;
use super::losses::{Extent, Losses};
use super::tables::{Shortened, shorten};

/// The keyspace in which the engine keeps the names of the others.
const NAMES: u64 = 0;

/// The first bytes of the keys that name a keyspace there.
const NAME: &[u8] = b"n";

/// The folders of a database.
pub(super) struct Keyspaces<'a> {
    directory: &'a Directory,
    folder: PathBuf,
    damaged: Damaged,
}

/// What came of looking at a keyspace.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// It has the tables that it should have.
    Whole,
    /// It can be opened, but nothing proves that these are its newest tables.
    Doubtful,
    /// It cannot be opened.
    Unreadable,
}

impl<'a> Keyspaces<'a> {
    /// Those of a data directory.
    pub(super) fn of(directory: &'a Directory) -> Self {
        Self { directory, folder: directory.database().join("keyspaces"), damaged: directory.damaged() }
    }

    /// Makes sure that the engine finds every keyspace of a store that was in use.
    pub(super) fn mend(&self, losses: &mut Losses<'_>) -> Result<(), OpenError> {
        let at = || OpenError::at(&self.folder);
        fs::create_dir_all(&self.folder).map_err(at())?;
        self.take_strays().map_err(at())?;
        let numbers = self.numbers()?;
        for space in Space::ALL {
            let folder = self.folder_of(&numbers, space)?;
            let name = space.name();
            if !folder.try_exists().map_err(at())? {
                losses.add(
                    Extent::Rows,
                    &format!("the folder {} with the {name} is not there", folder.display()),
                )?;
                self.make_empty(&folder)?;
                continue;
            }
            match self.look(&folder).map_err(at())? {
                State::Whole => {}
                State::Doubtful => {
                    let what = format!("which tables hold the {name} is not certain ({})", folder.display());
                    losses.add(extent_of_old_rows(space), &what)?;
                }
                State::Unreadable => self.replace(space, &folder, losses)?,
            }
        }
        Ok(())
    }

    /// Replaces every keyspace that keeps the engine from opening; `false`: it is none of them.
    pub(super) fn replace_unreadable(&self, losses: &mut Losses<'_>) -> Result<bool, OpenError> {
        let (numbers, mut is_any) = (self.numbers()?, false);
        for space in Space::ALL {
            let folder = self.folder_of(&numbers, space)?;
            if open(&folder).is_err() {
                self.shorten(space, &folder, losses)?;
                is_any = true;
            }
        }
        Ok(is_any)
    }

    /// Keeps a keyspace aside that cannot be opened, or only its damaged tables if it can be opened without them.
    fn shorten(&self, space: Space, folder: &Path, losses: &mut Losses<'_>) -> Result<(), OpenError> {
        let lists = lists(folder).map_err(OpenError::at(folder))?;
        let Some(&newest) = lists.last() else { return self.replace(space, folder, losses) };
        let tables = folder.join("tables");
        match shorten(&folder.join(format!("v{newest}")), &tables) {
            Ok(Shortened { list, damaged, left }) if left > 0 && !damaged.is_empty() => {
                let what =
                    format!("tables {damaged:?} with {} in {} are damaged", space.name(), folder.display());
                losses.add(extent_of_old_rows(space), &what)?;
                let shorten = || {
                    fs::write(folder.join(format!("v{}", newest + 1)), list)?;
                    name(folder, &naming(folder, newest + 1)?)?;
                    let there = damaged.iter().map(|table| tables.join(table.to_string()));
                    there
                        .filter(|table| table.exists())
                        .try_for_each(|table| self.damaged.take(&table).map(drop))
                };
                shorten().map_err(OpenError::at(folder))?;
                if open(folder).is_ok() { Ok(()) } else { self.replace(space, folder, losses) }
            }
            _ => self.replace(space, folder, losses),
        }
    }

    /// Keeps a keyspace aside and puts an empty one in its place.
    pub(super) fn replace(
        &self,
        space: Space,
        folder: &Path,
        losses: &mut Losses<'_>,
    ) -> Result<(), OpenError> {
        losses.add(Extent::Rows, &format!("the {} in {} cannot be read", space.name(), folder.display()))?;
        let place = self.damaged.take(folder).map_err(OpenError::at(folder))?;
        tracing::warn!(kept = %place.display(), "the files that cannot be read are kept");
        self.make_empty(folder)
    }

    fn make_empty(&self, folder: &Path) -> Result<(), OpenError> {
        open(folder).map(drop).map_err(|reason| self.directory.unreadable(reason))?;
        File::open(&self.folder).and_then(|folder| folder.sync_all()).map_err(OpenError::at(&self.folder))
    }

    fn folder_of(&self, numbers: &BTreeMap<&'static str, u64>, space: Space) -> Result<PathBuf, OpenError> {
        let number = numbers.get(space.name());
        let number =
            number.ok_or_else(|| self.directory.unreadable(format!("it has no {}", space.name())))?;
        Ok(self.folder.join(number.to_string()))
    }

    /// Under which number each keyspace lies.
    fn numbers(&self) -> Result<BTreeMap<&'static str, u64>, OpenError> {
        let at = || OpenError::at(&self.folder);
        let names = self.folder.join(NAMES.to_string());
        let is_there =
            names.try_exists().map_err(at())? && self.look(&names).map_err(at())? != State::Unreadable;
        if let Some(numbers) = is_there.then(|| read_numbers(&names)).flatten() {
            return Ok(numbers);
        }
        // They are the same in every store, unless the engine has once removed one and made it anew under another number.
        let found = self.folders().map_err(at())?.into_iter().filter(|number| *number != NAMES);
        if !found.eq([1, 2, 3]) {
            let reason = "the names of its keyspaces are lost, and some of its keyspaces, too".to_owned();
            return Err(self.directory.unreadable(reason));
        }
        self.make_names(&names).map_err(at())?;
        read_numbers(&names)
            .ok_or_else(|| self.directory.unreadable("its keyspaces have no names".to_owned()))
    }

    /// Takes the names from a database that has nothing else.
    fn make_names(&self, names: &Path) -> io::Result<()> {
        tracing::warn!("the names of the keyspaces cannot be read, and are written anew");
        let scratch = self.directory.database().with_extension("new");
        if scratch.try_exists()? {
            fs::remove_dir_all(&scratch)?;
        }
        let engine = Engine::open(&scratch, &StoreConfig::default());
        drop(engine.map_err(|unopened| io::Error::other(format!("{unopened:?}")))?);
        if names.try_exists()? {
            self.damaged.take(names)?;
        }
        fs::rename(scratch.join("keyspaces").join(NAMES.to_string()), names)?;
        File::open(&self.folder)?.sync_all()?;
        fs::remove_dir_all(&scratch)
    }

    /// The numbers that have a folder.
    fn folders(&self) -> io::Result<BTreeSet<u64>> {
        let entries = fs::read_dir(&self.folder)?.map(|entry| Ok(number(&entry?.path(), "")));
        Ok(entries.collect::<io::Result<BTreeSet<_>>>()?.into_iter().flatten().collect())
    }

    /// The engine expects numbers for names, and gives up where it finds anything else.
    fn take_strays(&self) -> io::Result<()> {
        let mut folders = vec![self.folder.clone()];
        for number in self.folders()? {
            folders.push(self.folder.join(number.to_string()).join("tables"));
        }
        for folder in folders.into_iter().filter(|folder| folder.is_dir()) {
            for entry in fs::read_dir(folder)? {
                let path = entry?.path();
                if number(&path, "").is_none() {
                    let place = self.damaged.take(&path)?;
                    tracing::warn!(found = %path.display(), kept = %place.display(), "a file that is none of the store's");
                }
            }
        }
        Ok(())
    }

    /// Finds a keyspace's newest list of tables, and has `current` name it.
    fn look(&self, folder: &Path) -> io::Result<State> {
        let lists = lists(folder)?;
        let named = fs::read(folder.join("current")).ok();
        let names = |list: u64| Ok::<_, io::Error>(named.as_ref() == Some(&naming(folder, list)?));
        let Some(&newest) = lists.last() else { return Ok(State::Unreadable) };
        if names(newest)? {
            return Ok(State::Whole);
        }
        // A crash may come between writing a list and naming it. Both are right then: they hold the same rows.
        let mut state = State::Doubtful;
        for &list in &lists {
            if names(list)? {
                state = State::Whole;
            }
        }
        // The engine removes the tables that are on no list.
        let tables = folder.join("tables");
        fs::create_dir_all(&tables)?;
        let kept = if state == State::Doubtful { Some(self.damaged.keep_all(&tables)?) } else { None };
        for &list in lists.iter().rev() {
            name(folder, &naming(folder, list)?)?;
            if open(folder).is_ok() {
                kept.map_or(Ok(()), |kept| self.damaged.forget_those_in(&kept, &tables))?;
                return Ok(state);
            }
        }
        Ok(State::Unreadable)
    }
}

/// What follows if a keyspace may show rows as they once were. Those of the index are derived anew, but for the reap epochs, and the
/// older these are, the sooner the others notice.
fn extent_of_old_rows(space: Space) -> Extent {
    if space == Space::Index { Extent::Rows } else { Extent::OldRows }
}

/// Opens a keyspace as the engine will.
fn open(folder: &Path) -> Result<AnyTree, String> {
    let config = Config::new(folder, SequenceNumberCounter::default(), SequenceNumberCounter::default());
    // It asserts things about what it reads.
    let opened = catch_unwind(AssertUnwindSafe(|| config.open()));
    opened.map_err(|_| "it was given up".to_owned())?.map_err(|error| error.to_string())
}

/// The lists of tables that a keyspace has; all but the newest are left over.
fn lists(folder: &Path) -> io::Result<BTreeSet<u64>> {
    let entries = fs::read_dir(folder)?.map(|entry| Ok(number(&entry?.path(), "v")));
    Ok(entries.collect::<io::Result<BTreeSet<_>>>()?.into_iter().flatten().collect())
}

/// The names that a keyspace holds; `None`: they cannot be read, or are not all there.
fn read_numbers(folder: &Path) -> Option<BTreeMap<&'static str, u64>> {
    let mut numbers = BTreeMap::new();
    for row in open(folder).ok()?.iter(SeqNo::MAX, None) {
        let (key, value) = row.into_inner().ok()?;
        let Some(number) = key.strip_prefix(NAME) else { continue };
        let number = u64::from_be_bytes(number.try_into().ok()?);
        // They come in ascending order: of a keyspace that was made anew the newest counts.
        if let Some(space) = Space::ALL.into_iter().find(|space| space.name().as_bytes() == &*value) {
            numbers.insert(space.name(), number);
        }
    }
    Some(numbers).filter(|numbers| numbers.len() == Space::ALL.len())
}

/// The number in a file's name.
fn number(path: &Path, prefix: &str) -> Option<u64> {
    path.file_name()?.to_str()?.strip_prefix(prefix)?.parse().ok()
}

/// What `current` says if it names a list: its number, the checksum of its file, and of which kind that is.
fn naming(folder: &Path, list: u64) -> io::Result<Vec<u8>> {
    let checksum = xxh3_128(&fs::read(folder.join(format!("v{list}")))?);
    Ok([&list.to_le_bytes()[..], &checksum.to_le_bytes(), &[0]].concat())
}

fn name(folder: &Path, naming: &[u8]) -> io::Result<()> {
    let fresh = folder.join("current.new");
    let mut file = File::create(&fresh)?;
    file.write_all(naming)?;
    file.sync_all()?;
    fs::rename(&fresh, folder.join("current"))?;
    File::open(folder)?.sync_all()
}
