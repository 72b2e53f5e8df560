//! Writes an export to a locked `.partial` file, which replaces the previous export only when it is complete.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use crate::bulk::checkpoint;
use crate::exit::Exit;
use crate::problem::Problem;

/// The output file of an export in progress.
#[derive(Debug)]
pub(super) struct PartialFile {
    /// The final path.
    path: PathBuf,
    /// The path being written; equal to `path` if the export has to be written in place.
    staging: PathBuf,
}

impl PartialFile {
    /// Opens the file and truncates it to the checkpointed length. A resumed file must start with this
    /// export's header, because another export may have replaced it.
    pub(super) fn open(path: &Path, valid_bytes: u64, first_line: &[u8]) -> Result<(Self, File), Problem> {
        // Resolve symlinks, so that the rename does not replace the link itself.
        let path = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        let is_device = path.metadata().is_ok_and(|existing| !existing.is_file());
        let partial = suffixed(&path);
        let is_resumable = |path: &Path| valid_bytes == 0 || begins_with(path, first_line);
        let staging = if is_device {
            path.clone()
        } else if is_resumable(&partial) {
            partial
        } else if is_resumable(&path) {
            path.clone()
        } else {
            return Err(checkpoint::mismatch(format!("{} does not match the checkpoint", path.display())));
        };
        let open =
            |path: &Path| OpenOptions::new().create(true).truncate(false).append(true).mode(0o600).open(path);
        let (staging, file) = match open(&staging) {
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied && path.exists() => {
                (path.clone(), open(&path))
            }
            opened => (staging, opened),
        };
        let failed = |error: &io::Error| Problem::file("write", &staging, error);
        let file = file.map_err(|error| failed(&error))?;
        if !is_device {
            match file.try_lock() {
                Err(TryLockError::WouldBlock) => return Err(locked_error(&path)),
                // Some file systems do not support locks.
                Ok(()) | Err(TryLockError::Error(_)) => {}
            }
            dynamo_files::make_private(&file).map_err(|error| failed(&error))?;
            truncate(&file, valid_bytes).map_err(|error| failed(&error))?;
        }
        Ok((Self { path, staging }, file))
    }

    /// Renames the file into place if it is complete or nothing would be overwritten. Otherwise returns the
    /// partial file's path.
    pub(super) fn commit(&self, file: &File, is_whole: bool) -> io::Result<Option<PathBuf>> {
        if self.staging == self.path {
            return Ok(None);
        }
        if !is_whole && self.path.exists() {
            return Ok(Some(self.staging.clone()));
        }
        file.sync_all()?;
        dynamo_files::take_place(&self.staging, &self.path)?;
        Ok(None)
    }
}

fn suffixed(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".partial");
    name.into()
}

fn locked_error(path: &Path) -> Problem {
    let path = path.display();
    Problem::new(Exit::Refused, "file-taken", format!("another export is writing to {path}"))
        .with_hint("wait for it to finish, or write to another file")
}

fn begins_with(path: &Path, line: &[u8]) -> bool {
    let mut first = vec![0; line.len()];
    File::open(path).and_then(|mut file| file.read_exact(&mut first)).is_ok() && first == line
}

fn truncate(file: &File, bytes: u64) -> io::Result<()> {
    if file.metadata()?.len() < bytes {
        return Err(io::Error::other(format!(
            "the file is shorter than the {bytes} bytes recorded in the checkpoint"
        )));
    }
    file.set_len(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_complete_export_replaces_the_previous_one() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("backup");
        let write = |text: &str, is_whole| {
            let (staging, file) = PartialFile::open(&path, 0, b"").unwrap();
            assert_eq!(PartialFile::open(&path, 0, b"").unwrap_err().code, "file-taken");
            io::Write::write_all(&mut &file, text.as_bytes()).unwrap();
            let partial_path = staging.commit(&file, is_whole).unwrap();
            (fs::read_to_string(&path).unwrap(), partial_path)
        };
        assert_eq!(write("a part", false), ("a part".to_owned(), None), "there was nothing");
        assert_eq!(write("all", true), ("all".to_owned(), None));
        assert_eq!(write("a part", false), ("all".to_owned(), Some(suffixed(&path))));
        assert_eq!(write("all again", true), ("all again".to_owned(), None));
    }

    #[test]
    fn resuming_requires_a_matching_header() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("backup");
        fs::write(&path, "one\nmore\nhalf").unwrap();
        assert_eq!(PartialFile::open(&path, 9, b"two\n").unwrap_err().code, "other-checkpoint");
        assert_eq!(fs::read(&path).unwrap(), b"one\nmore\nhalf");
        drop(PartialFile::open(&path, 9, b"one\n").unwrap());
        assert_eq!(fs::read(&path).unwrap(), b"one\nmore\n");
    }
}
