//! The lock that limits a backup directory to one writer.

use std::fs::{File, TryLockError};

use crate::prelude::*;

// Shared by the commands that write to a backup directory.
#[derive(Debug, Args)]
pub(super) struct Locking {
    /// Do not lock DIR, for file systems without locks. Make sure that no other create or prune runs on it.
    #[arg(long)]
    no_lock: bool,
}

impl Locking {
    /// Locks the directory against other writers until the returned file is dropped.
    pub(super) fn lock(&self, dir: &Path) -> Result<Option<File>, Problem> {
        if self.no_lock {
            return Ok(None);
        }
        let file = File::create(dir.join("lock")).map_err(|error| Problem::file("write", dir, &error))?;
        match file.try_lock() {
            Ok(()) => Ok(Some(file)),
            Err(TryLockError::WouldBlock) => {
                let error = format!("another command is writing to {}", dir.display());
                Err(Problem::new(Exit::Conflict, "file-taken", error)
                    .with_hint("try again when it has finished"))
            }
            Err(TryLockError::Error(error)) => Err(Problem::file("lock", dir, &error).with_hint(
                "enable locks on that file system, or give --no-lock if no other command writes there",
            )),
        }
    }
}
