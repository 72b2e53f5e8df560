//! A backup directory on a local or mounted file system.

use std::collections::BTreeSet;
use std::fs::{self, DirBuilder, File, TryLockError};
use std::io;
use std::os::unix::fs::DirBuilderExt;

use dynamo_transport::files::sync_directory;
use tempfile::NamedTempFile;

use super::{Staged, Storage, taken};
use crate::prelude::*;

pub(super) struct Directory {
    path: PathBuf,
    lock: Option<File>,
}

impl Directory {
    pub(super) fn new(path: &Path) -> Self {
        Self { path: path.to_owned(), lock: None }
    }
}

impl Storage for Directory {
    fn exists(&self) -> io::Result<bool> {
        Ok(self.path.join("backups").is_dir())
    }

    fn open_to_write(&mut self, locks: bool) -> Result<(), Problem> {
        let dir = &self.path;
        let created = ["backups", "layers", "digests"]
            .iter()
            .try_for_each(|subdir| DirBuilder::new().recursive(true).mode(0o700).create(dir.join(subdir)));
        created.map_err(|error| Problem::file("write", dir, &error))?;
        if !locks {
            return Ok(());
        }
        let file = self
            .lock
            .insert(File::create(dir.join("lock")).map_err(|error| Problem::file("write", dir, &error))?);
        file.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => taken(&dir.display().to_string()),
            TryLockError::Error(error) => Problem::file("lock", dir, &error).with_hint(
                "enable locks on that file system, or give --no-lock if no other command writes there",
            ),
        })
    }

    fn names(&self, subdir: &str) -> io::Result<BTreeSet<String>> {
        fs::read_dir(self.path.join(subdir))?
            .map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()))
            .collect()
    }

    fn read(&self, name: &str) -> io::Result<File> {
        File::open(self.path.join(name))
    }

    fn remote_size(&self, _: &str) -> io::Result<Option<u64>> {
        Ok(None)
    }

    /// In `layers`, where `prune` finds what a crash has left.
    fn stage(&self) -> io::Result<Staged> {
        let (file, path) = NamedTempFile::new_in(self.path.join("layers"))?.into_parts();
        Ok(Staged { file, path: Some(path) })
    }

    fn put(&self, name: &str, Staged { file, path }: Staged) -> io::Result<()> {
        // A backup is complete without its digests.
        if !name.starts_with("digests/") {
            file.sync_all()?;
        }
        Ok(path.ok_or(io::ErrorKind::InvalidInput)?.persist(self.path.join(name))?)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        fs::remove_file(self.path.join(name))
    }

    fn sync(&self) -> io::Result<()> {
        ["layers", "backups", "."].iter().try_for_each(|subdir| sync_directory(&self.path.join(subdir)))
    }

    fn check_lock(&self) -> io::Result<()> {
        Ok(())
    }
}
