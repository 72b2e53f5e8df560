//! Repairs keyspace directories before the engine opens them.
//!
//! fjall deletes a keyspace whose `current` file or name is missing, and fails on stray files. What cannot be
//! repaired here is preserved, and replaced by an empty keyspace with the same id for the journals to replay
//! into.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use super::data_loss::{DataLoss, Extent};
use crate::store::config::StoreConfig;
use crate::store::datadir::DataDir;
use crate::store::datadir::salvage::Salvage;
use crate::store::engine::manifest::{
    Pruned, check, current_pointer, number, numbered, prune, read_keyspace_ids, set_current,
};
use crate::store::engine::{Engine, counts};
use crate::store::error::OpenError;
use crate::store::format::layout::Space;

/// The id of the meta keyspace, which holds the names of the others.
const NAMES: u64 = 0;

/// The keyspace directories of a database.
pub(crate) struct Keyspaces<'a> {
    directory: &'a DataDir,
    dir: PathBuf,
    damaged: Salvage,
}

/// The condition of a keyspace.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// Its manifest is current.
    Intact,
    /// It opens, but its manifest may be stale.
    Unverified,
    Unreadable,
}

impl<'a> Keyspaces<'a> {
    pub(crate) fn of(directory: &'a DataDir) -> Self {
        Self { directory, dir: directory.database().join("keyspaces"), damaged: directory.salvage() }
    }

    /// Makes sure that the engine finds every keyspace of a store that was in use.
    pub(crate) fn repair(&self, losses: &mut DataLoss<'_>) -> Result<(), OpenError> {
        let at = || OpenError::at(&self.dir);
        fs::create_dir_all(&self.dir).map_err(at())?;
        self.take_strays().map_err(at())?;
        self.guard_counts().map_err(at())?;
        let numbers = self.numbers(losses)?;
        for space in Space::ALL {
            let dir = self.folder_of(&numbers, space)?;
            let name = space.name();
            if !dir.try_exists().map_err(at())? {
                losses.add(Extent::Rows, &format!("the {name} directory is missing ({})", dir.display()))?;
                self.make_empty(&dir)?;
                continue;
            }
            match self.inspect(&dir).map_err(at())? {
                State::Intact => {}
                State::Unverified => {
                    let what = format!("the {name} manifest may be stale ({})", dir.display());
                    losses.add(extent_of_old_rows(space), &what)?;
                }
                State::Unreadable => self.replace(space, &dir, losses)?,
            }
        }
        Ok(())
    }

    /// Repairs or replaces each keyspace that fails to open. Returns whether there was one.
    pub(crate) fn replace_unreadable(&self, losses: &mut DataLoss<'_>) -> Result<bool, OpenError> {
        let (numbers, mut is_any) = (self.numbers(losses)?, false);
        for space in Space::ALL {
            let dir = self.folder_of(&numbers, space)?;
            if check(&dir).is_err() {
                self.prune(space, &dir, losses)?;
                is_any = true;
            }
        }
        Ok(is_any)
    }

    /// Removes the corrupt tables from a keyspace, or replaces it if that does not help.
    fn prune(&self, space: Space, dir: &Path, losses: &mut DataLoss<'_>) -> Result<(), OpenError> {
        let versions = numbered(dir, "v", "").map_err(OpenError::at(dir))?;
        let Some(&newest) = versions.last() else { return self.replace(space, dir, losses) };
        let tables = dir.join("tables");
        match prune(&dir.join(format!("v{newest}")), &tables) {
            Ok(Pruned { manifest, damaged, left }) if left > 0 && !damaged.is_empty() => {
                let what = format!("{} tables {damaged:?} in {} are corrupt", space.name(), dir.display());
                losses.add(extent_of_old_rows(space), &what)?;
                let prune = || {
                    fs::write(dir.join(format!("v{}", newest + 1)), manifest)?;
                    set_current(dir, newest + 1)?;
                    let there = damaged.iter().map(|table| tables.join(table.to_string()));
                    there
                        .filter(|table| table.exists())
                        .try_for_each(|table| self.damaged.take(&table).map(drop))
                };
                prune().map_err(OpenError::at(dir))?;
                if check(dir).is_ok() { Ok(()) } else { self.replace(space, dir, losses) }
            }
            _ => self.replace(space, dir, losses),
        }
    }

    /// Preserves a keyspace's files and replaces it with an empty one.
    pub(crate) fn replace(
        &self,
        space: Space,
        dir: &Path,
        losses: &mut DataLoss<'_>,
    ) -> Result<(), OpenError> {
        losses.add(Extent::Rows, &format!("the {} in {} cannot be read", space.name(), dir.display()))?;
        let place = self.damaged.take(dir).map_err(OpenError::at(dir))?;
        tracing::warn!(kept = %place.display(), "preserved the unreadable files");
        self.make_empty(dir)
    }

    fn make_empty(&self, dir: &Path) -> Result<(), OpenError> {
        check(dir).map_err(|error| self.directory.unreadable(error.to_string()))?;
        File::open(&self.dir).and_then(|dir| dir.sync_all()).map_err(OpenError::at(&self.dir))
    }

    fn folder_of(&self, numbers: &BTreeMap<&'static str, u64>, space: Space) -> Result<PathBuf, OpenError> {
        let number = numbers.get(space.name());
        let number = number
            .ok_or_else(|| self.directory.unreadable(format!("the {} keyspace is missing", space.name())))?;
        Ok(self.dir.join(number.to_string()))
    }

    /// The id of each keyspace.
    fn numbers(&self, losses: &DataLoss<'_>) -> Result<BTreeMap<&'static str, u64>, OpenError> {
        let at = || OpenError::at(&self.dir);
        let names = self.dir.join(NAMES.to_string());
        let is_there =
            names.try_exists().map_err(at())? && self.inspect(&names).map_err(at())? != State::Unreadable;
        if let Some(numbers) = is_there.then(|| read_keyspace_ids(&names)).flatten() {
            return Ok(numbers);
        }
        // The ids are the same in every store, unless a keyspace was once recreated.
        let found = numbered(&self.dir, "", "").map_err(at())?.into_iter().filter(|number| *number != NAMES);
        if !found.eq([1, 2, 3]) {
            let reason = "the keyspace metadata and some keyspaces are missing".to_owned();
            return Err(self.directory.unreadable(reason));
        }
        losses.corruptions.add(format!("the keyspace metadata in {} is unreadable", names.display()));
        self.make_names(&names).map_err(at())?;
        read_keyspace_ids(&names)
            .ok_or_else(|| self.directory.unreadable("the keyspace metadata is missing".to_owned()))
    }

    /// Replaces the meta keyspace with that of a new database.
    fn make_names(&self, names: &Path) -> io::Result<()> {
        tracing::warn!("the keyspace metadata is unreadable; recreating it");
        let scratch = self.directory.database().with_extension("new");
        if scratch.try_exists()? {
            fs::remove_dir_all(&scratch)?;
        }
        drop(Engine::open(&scratch, &StoreConfig::default()).map_err(io::Error::other)?);
        if names.try_exists()? {
            self.damaged.take(names)?;
        }
        fs::rename(scratch.join("keyspaces").join(NAMES.to_string()), names)?;
        File::open(&self.dir)?.sync_all()?;
        fs::remove_dir_all(&scratch)
    }

    /// Moves away files with non-numeric names, on which the engine would fail.
    fn take_strays(&self) -> io::Result<()> {
        let mut folders = vec![self.dir.clone()];
        for number in numbered(&self.dir, "", "")? {
            folders.push(self.dir.join(number.to_string()).join("tables"));
        }
        for dir in folders.into_iter().filter(|dir| dir.is_dir()) {
            for entry in fs::read_dir(dir)? {
                let path = entry?.path();
                if number(&path, "").is_none() {
                    let place = self.damaged.take(&path)?;
                    tracing::warn!(found = %path.display(), kept = %place.display(), "moved an unexpected file out of the database");
                }
            }
        }
        Ok(())
    }

    /// Makes sure that no manifest or table aborts the process when it is opened.
    fn guard_counts(&self) -> io::Result<()> {
        for number in numbered(&self.dir, "", "")? {
            let dir = self.dir.join(number.to_string());
            // Other steps handle a directory that cannot be listed.
            for manifest in numbered(&dir, "v", "").unwrap_or_default() {
                counts::guard_manifest(&dir.join(format!("v{manifest}")))?;
            }
            let tables = dir.join("tables");
            for table in numbered(&tables, "", "").unwrap_or_default() {
                counts::guard_table(&tables.join(table.to_string()))?;
            }
        }
        Ok(())
    }

    /// Points `current` at the newest manifest that opens.
    fn inspect(&self, dir: &Path) -> io::Result<State> {
        let versions = numbered(dir, "v", "")?;
        let named = fs::read(dir.join("current")).ok();
        let names =
            |manifest: u64| Ok::<_, io::Error>(named.as_ref() == Some(&current_pointer(dir, manifest)?));
        let Some(&newest) = versions.last() else { return Ok(State::Unreadable) };
        if names(newest)? {
            return Ok(State::Intact);
        }
        // A crash may come between writing a manifest and updating `current`. Both hold the same rows then.
        let mut state = State::Unverified;
        for &manifest in &versions {
            if names(manifest)? {
                state = State::Intact;
            }
        }
        // The engine deletes tables that the manifest does not list.
        let tables = dir.join("tables");
        fs::create_dir_all(&tables)?;
        let kept = if state == State::Unverified { Some(self.damaged.keep_all(&tables)?) } else { None };
        for &manifest in versions.iter().rev() {
            set_current(dir, manifest)?;
            if check(dir).is_ok() {
                kept.map_or(Ok(()), |kept| self.damaged.unlink_surviving(&kept, &tables))?;
                return Ok(state);
            }
        }
        Ok(State::Unreadable)
    }
}

/// The severity when a keyspace may hold stale rows. The index is rebuilt, and stale purge epochs are safe.
fn extent_of_old_rows(space: Space) -> Extent {
    if space == Space::Index { Extent::Rows } else { Extent::OldRows }
}
