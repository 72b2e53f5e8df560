//! Repairs keyspace directories before the engine opens them.
//!
//! fjall deletes a keyspace whose `current` file or name is missing, and fails on stray files. What cannot be
//! repaired here is preserved, and replaced by an empty keyspace with the same id for the journals to replay
//! into.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::data_loss::{DataLoss, Extent};
use super::manifests::{Choice, Manifests, Verdict, clear};
use crate::store::config::StoreConfig;
use crate::store::datadir::DataDir;
use crate::store::datadir::salvage::Salvage;
use crate::store::engine::manifest::{self, Pruned, check, number, numbered, read_keyspace_ids};
use crate::store::engine::{Engine, counts};
use crate::store::error::OpenError;
use crate::store::format::layout::Space;

/// The id of the meta keyspace, which holds the names of the others.
const NAMES: u64 = 0;

/// The keyspace directories of a database.
pub(crate) struct Keyspaces<'a> {
    directory: &'a DataDir,
    dir: PathBuf,
    /// For trials and new keyspaces. An interrupted recovery may leave it behind.
    scratch: PathBuf,
    damaged: Salvage,
}

impl<'a> Keyspaces<'a> {
    pub(crate) fn of(directory: &'a DataDir) -> Self {
        let database = directory.database();
        Self {
            directory,
            dir: database.join("keyspaces"),
            scratch: database.with_extension("new"),
            damaged: directory.salvage(),
        }
    }

    /// Makes sure that the engine finds every keyspace of a store that was in use.
    pub(crate) fn repair(&self, losses: &mut DataLoss<'_>) -> Result<(), OpenError> {
        let at = || OpenError::at(&self.dir);
        dynamo_files::create_directory(&self.dir, 0o777).map_err(at())?;
        clear(&self.scratch).map_err(OpenError::at(&self.scratch))?;
        self.take_strays().map_err(at())?;
        self.guard_counts().map_err(at())?;
        let numbers = self.numbers(losses)?;
        for space in Space::ALL {
            let dir = self.folder_of(&numbers, space)?;
            let name = space.name();
            if !dir.try_exists().map_err(at())? {
                losses.add(Extent::Rows, &format!("the {name} directory is missing ({})", dir.display()))?;
                self.make_empty(&dir)?;
            } else if !self.names_newest(&dir)? {
                self.restore(space, &dir, losses)?;
            }
        }
        Ok(())
    }

    /// Repairs or replaces each keyspace that fails to open. Returns whether there was one.
    pub(crate) fn replace_unreadable(&self, losses: &mut DataLoss<'_>) -> Result<bool, OpenError> {
        let numbers = self.numbers(losses)?;
        let mut is_any = false;
        for space in Space::ALL {
            let dir = self.folder_of(&numbers, space)?;
            if check(&dir).is_err() {
                self.restore(space, &dir, losses)?;
                is_any = true;
            }
        }
        Ok(is_any)
    }

    /// Whether `current` names the newest manifest, as it does unless a flush or a repair was interrupted.
    fn names_newest(&self, dir: &Path) -> Result<bool, OpenError> {
        let newest = numbered(dir, "v", "").map_err(OpenError::at(dir))?.pop_last();
        let current = manifest::current(dir).map_err(|error| self.directory.open_error(error))?;
        Ok(current.is_some() && current == newest)
    }

    /// Gives a keyspace the best manifest that opens, or replaces the keyspace if there is none.
    fn restore(&self, space: Space, dir: &Path, losses: &mut DataLoss<'_>) -> Result<(), OpenError> {
        let Some(choice) = self.choose(dir)? else { return self.replace(space, dir, losses) };
        let name = space.name();
        let what = match &choice.verdict {
            Verdict::Complete => return install(dir, &choice.pruned).map_err(OpenError::at(dir)),
            Verdict::Unverified => format!("the {name} manifest may be stale ({})", dir.display()),
            Verdict::Lacks(tables) => {
                let tables: Vec<String> = tables.iter().map(u64::to_string).collect();
                format!("{name} tables [{}] in {} are corrupt", tables.join(", "), dir.display())
            }
        };
        losses.add(extent_of_old_rows(space), &what)?;
        self.keep_unlisted(dir, &choice.pruned)
            .and_then(|()| install(dir, &choice.pruned))
            .map_err(OpenError::at(dir))
    }

    fn choose(&self, keyspace: &Path) -> Result<Option<Choice>, OpenError> {
        Manifests { keyspace, scratch: &self.scratch }
            .choose()
            .map_err(|error| self.directory.open_error(error))
    }

    /// Preserves the tables that the engine will delete because the manifest does not list them.
    fn keep_unlisted(&self, dir: &Path, pruned: &Pruned) -> io::Result<()> {
        let tables = dir.join("tables");
        dynamo_files::create_directory(&tables, 0o777)?;
        for table in numbered(&tables, "", "")? {
            if !pruned.tables.contains_key(&table) {
                self.damaged.keep(&tables.join(table.to_string()))?;
            }
        }
        Ok(())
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
        dynamo_files::sync_directory(&self.dir).map_err(OpenError::at(&self.dir))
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
        if names.try_exists().map_err(at())?
            && self.restore_names(&names)?
            && let Some(numbers) = read_keyspace_ids(&names)
        {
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

    /// Returns whether the meta keyspace has a manifest with all its tables. It holds no rows of ours, so a
    /// stale one is no loss.
    fn restore_names(&self, names: &Path) -> Result<bool, OpenError> {
        if self.names_newest(names)? {
            return Ok(true);
        }
        let Some(Choice { pruned, verdict }) = self.choose(names)? else { return Ok(false) };
        match verdict {
            Verdict::Complete => {}
            Verdict::Unverified => self.keep_unlisted(names, &pruned).map_err(OpenError::at(names))?,
            Verdict::Lacks(_) => return Ok(false),
        }
        install(names, &pruned).map_err(OpenError::at(names))?;
        Ok(true)
    }

    /// Replaces the meta keyspace with that of a new database.
    fn make_names(&self, names: &Path) -> io::Result<()> {
        tracing::warn!("the keyspace metadata is unreadable; recreating it");
        clear(&self.scratch)?;
        drop(Engine::open(&self.scratch, &StoreConfig::default()).map_err(io::Error::other)?);
        if names.try_exists()? {
            self.damaged.take(names)?;
        }
        dynamo_files::take_place(&self.scratch.join("keyspaces").join(NAMES.to_string()), names)?;
        fs::remove_dir_all(&self.scratch)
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
}

/// Makes a manifest current under a new version, so that an interruption leaves the others as they were.
fn install(dir: &Path, pruned: &Pruned) -> io::Result<()> {
    let newest = numbered(dir, "v", "")?.pop_last().unwrap_or_default();
    manifest::install(dir, newest.saturating_add(1), &pruned.manifest)
}

/// The severity when a keyspace may hold stale rows. The index is rebuilt, and stale purge epochs are safe.
fn extent_of_old_rows(space: Space) -> Extent {
    if space == Space::Index { Extent::Rows } else { Extent::OldRows }
}
