//! The files of a backup directory, on a file system or in S3-compatible storage. Everything here blocks.
//!
//! Names are relative paths such as `layers/HASH.jsonl.gz`. A file appears complete or not at all.

mod credentials;
mod failure;
mod lease;
mod local;
mod requests;
mod s3;

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Write};

use tempfile::TempPath;

use crate::prelude::*;

// Shared by the commands that write to a backup directory.
#[derive(Debug, Args)]
pub(super) struct Locking {
    /// Do not lock DIR, for file systems without locks. Make sure that no other create or prune runs on it.
    #[arg(long)]
    no_lock: bool,
}

/// A missing file is [`io::ErrorKind::NotFound`]. An error that wraps a [`Problem`] is a failed request, and says nothing about the file.
pub(super) trait Storage: Send + Sync {
    /// Whether it looks like a backup directory.
    fn exists(&self) -> io::Result<bool>;

    /// Prepares it for writing, and locks out other writers until it is dropped.
    fn open_to_write(&mut self, locks: bool) -> Result<(), Problem>;

    fn names(&self, subdir: &str) -> io::Result<BTreeSet<String>>;

    fn read(&self, name: &str) -> io::Result<File>;

    /// The size of a file that is too expensive to read just to check it. `None` for local files.
    fn remote_size(&self, name: &str) -> io::Result<Option<u64>>;

    fn stage(&self) -> io::Result<Staged>;

    /// Creates or replaces a file. It is durable after [`Self::sync`].
    fn put(&self, name: &str, contents: Staged) -> io::Result<()>;

    fn remove(&self, name: &str) -> io::Result<()>;

    fn sync(&self) -> io::Result<()>;

    /// Fails if another writer may have taken the lock over.
    fn check_lock(&self) -> io::Result<()>;

    /// Marks one file as in use until the storage is dropped. The caller must then check that it still exists.
    fn pin(&self, name: &str) -> io::Result<()>;

    fn is_pinned(&self, name: &str) -> io::Result<bool>;

    /// Removes a file, or returns `false` if it is pinned.
    fn retire(&self, name: &str) -> io::Result<bool>;
}

/// Does not access the storage yet.
pub(super) fn at(location: &Path) -> Result<Box<dyn Storage>, Problem> {
    Ok(match location.to_str().and_then(|url| url.strip_prefix(crate::args::remote::S3_SCHEME)) {
        Some(rest) => Box::new(s3::S3::connect(rest)?),
        None => Box::new(local::Directory::new(location)),
    })
}

impl Locking {
    pub(super) fn apply(&self, storage: &mut dyn Storage) -> Result<(), Problem> {
        storage.open_to_write(!self.no_lock)
    }
}

/// The failed request in an error, if it is one.
pub(super) fn failed_request(error: &io::Error) -> Option<Problem> {
    error.get_ref()?.downcast_ref().cloned()
}

fn taken(location: &str) -> Problem {
    Problem::new(Exit::Conflict, "file-taken", format!("another command is writing to {location}"))
        .with_hint("try again when it has finished")
}

/// A file that is being written. It disappears unless it is [put](Storage::put).
pub(super) struct Staged {
    file: File,
    /// `None` if it has no name.
    path: Option<TempPath>,
}

impl Staged {
    pub(super) fn size(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }
}

impl Write for Staged {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}
