//! A backup directory on a local or mounted file system.

use std::collections::BTreeSet;
use std::fs::{self, File, TryLockError};
use std::io;
use std::sync::OnceLock;

use dynamo_files::{create_directory, sync_directory};
use tempfile::NamedTempFile;

use super::{Staged, Storage, taken};
use crate::prelude::*;

pub(super) struct Directory {
    path: PathBuf,
    lock: Option<File>,
    /// A pin is a shared lock on the file itself, which needs no write access.
    pin: OnceLock<File>,
}

impl Directory {
    pub(super) fn new(path: &Path) -> Self {
        Self { path: path.to_owned(), lock: None, pin: OnceLock::new() }
    }

    /// Keeps pins off a file while the result is open; `None` if it has one. Without locks, there are no pins.
    fn claim(&self, name: &str) -> io::Result<Option<File>> {
        // NFS grants an exclusive lock only on a file that is open for writing.
        let file = File::options().write(true).open(self.path.join(name)).or_else(|_| self.read(name))?;
        Ok((!matches!(file.try_lock(), Err(TryLockError::WouldBlock))).then_some(file))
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
            .try_for_each(|subdir| create_directory(&dir.join(subdir), 0o700));
        created.map_err(|error| Problem::file("write", dir, &error))?;
        if !locks {
            return Ok(());
        }
        let opened = File::options().write(true).create(true).truncate(false).open(dir.join("lock"));
        let file = self.lock.insert(opened.map_err(|error| Problem::file("write", dir, &error))?);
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

    #[expect(clippy::disallowed_methods, reason = "`sync` makes the names of many files durable at once")]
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

    fn pin(&self, name: &str) -> io::Result<()> {
        let file = self.read(name)?;
        self.pin.get_or_init(|| file).lock_shared()
    }

    fn is_pinned(&self, name: &str) -> io::Result<bool> {
        Ok(self.claim(name)?.is_none())
    }

    fn retire(&self, name: &str) -> io::Result<bool> {
        let Some(_claim) = self.claim(name)? else { return Ok(false) };
        self.remove(name).map(|()| true)
    }

    fn check_lock(&self) -> io::Result<()> {
        Ok(())
    }
}
