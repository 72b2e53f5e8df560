//! Pid files. The file lock decides ownership, because the kernel releases it however the process exits. An
//! unlocked file is stale, whatever it contains.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use crate::daemon::fatal::{Exit, FatalError};

/// A process id.
pub type Pid = i32;

/// Lock attempts while the lock holder has not written its pid. It may only be inspecting the file
/// ([`holder`]), or be about to write it.
const TRIES: u32 = 50;
const RETRY_INTERVAL: Duration = Duration::from_millis(5);

/// A pid file cannot be claimed.
#[derive(Debug, thiserror::Error)]
#[error("{}: {why}", .path.display())]
pub struct ClaimError {
    pub path: PathBuf,
    pub why: ClaimFailure,
}

/// Why a pid file cannot be claimed.
#[derive(Debug, thiserror::Error)]
pub enum ClaimFailure {
    /// Another process holds the lock.
    #[error("locked by process {pid}")]
    Held { pid: Pid },
    /// Another process holds the lock, but has not written its pid.
    #[error("locked by another process")]
    HeldByUnknown,
    /// The file cannot be opened, locked or written.
    #[error("{0}")]
    File(#[from] io::Error),
}

impl From<ClaimError> for FatalError {
    fn from(error: ClaimError) -> Self {
        let hint = "stop the other process, or check `pid_file` in the configuration";
        Self::new(Exit::Configuration, "the node cannot write its pid file", &error, hint)
    }
}

/// A pid file locked by this process. Dropping it removes the file.
#[derive(Debug)]
pub struct PidFile {
    path: PathBuf,
    /// Holds the lock.
    _file: File,
}

impl PidFile {
    /// Locks the file and writes this process's pid. The directory must exist.
    pub fn claim(path: &Path) -> Result<Self, ClaimError> {
        Self::try_claim(path).map_err(|why| ClaimError { path: path.to_owned(), why })
    }

    fn try_claim(path: &Path) -> Result<Self, ClaimFailure> {
        for _ in 0..TRIES {
            let mut file = OpenOptions::new()
                .read(true)
                .write(true)
                .create(true)
                .truncate(false)
                .mode(0o644)
                .open(path)?;
            match file.try_lock() {
                // The previous holder may have unlinked the file between our open and lock.
                Ok(()) if is_same_file(&file, path)? => {
                    file.set_len(0)?;
                    file.write_all(format!("{}\n", std::process::id()).as_bytes())?;
                    return Ok(Self { path: path.to_owned(), _file: file });
                }
                Ok(()) => {}
                Err(TryLockError::WouldBlock) => {
                    if let Some(pid) = read(&mut file)?.filter(|pid| is_alive(*pid)) {
                        return Err(ClaimFailure::Held { pid });
                    }
                    thread::sleep(RETRY_INTERVAL);
                }
                Err(TryLockError::Error(error)) => return Err(error.into()),
            }
        }
        Err(ClaimFailure::HeldByUnknown)
    }
}

impl Drop for PidFile {
    fn drop(&mut self) {
        // A leftover file is harmless, because it is unlocked.
        let _ = fs::remove_file(&self.path);
    }
}

/// The pid of the process that holds the lock. `None` if the file is unlocked or has no pid yet.
pub fn holder(path: &Path) -> io::Result<Option<Pid>> {
    let mut file = match File::open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    match file.try_lock_shared() {
        Ok(()) => Ok(None),
        Err(TryLockError::WouldBlock) => read(&mut file),
        Err(TryLockError::Error(error)) => Err(error),
    }
}

fn is_same_file(file: &File, path: &Path) -> io::Result<bool> {
    let ours = file.metadata()?;
    match fs::metadata(path) {
        Ok(named) => Ok((ours.dev(), ours.ino()) == (named.dev(), named.ino())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}

fn read(file: &mut File) -> io::Result<Option<Pid>> {
    let mut text = String::new();
    file.rewind()?;
    file.read_to_string(&mut text)?;
    Ok(text.trim().parse().ok().filter(|pid| *pid > 0))
}

fn is_alive(pid: Pid) -> bool {
    let Some(pid) = rustix::process::Pid::from_raw(pid) else { return false };
    // EPERM means that the process exists, but belongs to another user.
    !matches!(rustix::process::test_kill_process(pid), Err(rustix::io::Errno::SRCH))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn own_pid() -> Pid {
        std::process::id().try_into().unwrap()
    }

    #[test]
    fn second_claim_reports_the_holder() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("pid");
        assert_eq!(holder(&path).unwrap(), None);
        let claim = PidFile::claim(&path).unwrap();
        assert_eq!(holder(&path).unwrap(), Some(own_pid()));
        match PidFile::claim(&path) {
            Err(ClaimError { why: ClaimFailure::Held { pid }, .. }) => assert_eq!(pid, own_pid()),
            other => panic!("{other:?}"),
        }
        drop(claim);
        assert!(!path.exists());
        drop(PidFile::claim(&path).unwrap());
    }

    #[test]
    fn stale_file_is_reclaimed() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("pid");
        fs::write(&path, "1\n").unwrap();
        assert_eq!(holder(&path).unwrap(), None, "process 1 lives, but does not have the file");
        let _claim = PidFile::claim(&path).unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), format!("{}\n", own_pid()));
    }
}
