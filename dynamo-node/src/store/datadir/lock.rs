//! The file `LOCK`, which a running node holds locked.
//!
//! Its process id stays after the node has ended, and may then belong to any process. So only the lock shows
//! whether a node runs.

use std::fs::{File, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use crate::store::error::OpenError;

const FILE: &str = "LOCK";

/// How long a start waits for the lock, which [`holder`] takes for a moment.
const WAIT_MAX: Duration = Duration::from_millis(250);
const RETRY_INTERVAL: Duration = Duration::from_millis(5);

#[derive(Debug)]
pub(super) struct Lock(File);

impl Lock {
    /// Locks the directory and writes this process into the lock file.
    pub(super) fn take(dir: &Path) -> Result<Self, OpenError> {
        let path = dir.join(FILE);
        let open =
            File::options().read(true).write(true).create(true).truncate(false).mode(0o600).open(&path);
        let mut file = open.map_err(OpenError::at(&path))?;
        let deadline = Instant::now() + WAIT_MAX;
        loop {
            match file.try_lock() {
                Ok(()) => break,
                Err(TryLockError::WouldBlock) if Instant::now() < deadline => thread::sleep(RETRY_INTERVAL),
                Err(TryLockError::WouldBlock) => {
                    let pid = read_pid(&file).map_or_else(|| "unknown".to_owned(), |pid| pid.to_string());
                    return Err(OpenError::InUse { dir: dir.to_owned(), pid });
                }
                Err(TryLockError::Error(source)) => return Err(OpenError::Io { path, source }),
            }
        }
        let signed = file.set_len(0).and_then(|()| writeln!(file, "{}", std::process::id()));
        signed.map_err(OpenError::at(&path))?;
        Ok(Self(file))
    }
}

impl Drop for Lock {
    /// Closing is not enough: a child that was just forked shares the lock until it runs its program.
    fn drop(&mut self) {
        _ = self.0.unlock();
    }
}

/// The process id of the node that is running on a data directory, as that node sees it.
pub fn holder(dir: &Path) -> Option<u32> {
    let probe = Lock(File::open(dir.join(FILE)).ok()?);
    match probe.0.try_lock_shared() {
        Err(TryLockError::WouldBlock) => read_pid(&probe.0),
        Ok(()) | Err(TryLockError::Error(_)) => None,
    }
}

fn read_pid(file: &File) -> Option<u32> {
    io::read_to_string(file).ok()?.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lock_is_released_despite_an_inherited_descriptor() {
        let dir = tempfile::tempdir().unwrap();
        let held = Lock::take(dir.path()).unwrap();
        let _inherited = held.0.try_clone().unwrap();
        assert!(matches!(Lock::take(dir.path()), Err(OpenError::InUse { .. })));
        drop(held);
        assert!(Lock::take(dir.path()).is_ok());
    }
}
