//! Writes an export to a locked `.partial` file, which replaces the previous export only when it is complete.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use dynamo_transport::files;

use crate::exit::Exit;
use crate::problem::Problem;

/// The output file of an export in progress.
#[derive(Debug)]
pub(super) struct PartialFile {
    /// The final path.
    path: PathBuf,
    /// The path being written; equal to `path` if the export has to be written in place.
    beside: PathBuf,
}

impl PartialFile {
    /// Opens the file and truncates it to the checkpointed length. A resumed file must start with this
    /// export's header, because another export may have replaced it.
    pub(super) fn open(path: &Path, good_bytes: u64, first_line: &[u8]) -> Result<(Self, File), Problem> {
        // Resolve symlinks, so that the rename does not replace the link itself.
        let path = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        let is_device = path.metadata().is_ok_and(|there| !there.is_file());
        let partial = suffixed(&path);
        let is_of_this = |path: &Path| good_bytes == 0 || begins_with(path, first_line);
        let beside = if is_device {
            path.clone()
        } else if is_of_this(&partial) {
            partial
        } else if is_of_this(&path) {
            path.clone()
        } else {
            return Err(other(&path));
        };
        let open = |path: &Path| OpenOptions::new().create(true).truncate(false).append(true).open(path);
        let (beside, file) = match open(&beside) {
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied && path.exists() => {
                (path.clone(), open(&path))
            }
            opened => (beside, opened),
        };
        let failed = |error: &io::Error| Problem::file("write", &beside, error);
        let file = file.map_err(|error| failed(&error))?;
        if !is_device {
            match file.try_lock() {
                Err(TryLockError::WouldBlock) => return Err(taken(&path)),
                // Some file systems do not support locks.
                Ok(()) | Err(TryLockError::Error(_)) => {}
            }
            cut_back(&file, good_bytes).map_err(|error| failed(&error))?;
            if let Ok(there) = path.metadata() {
                file.set_permissions(there.permissions()).map_err(|error| failed(&error))?;
            }
        }
        Ok((Self { path, beside }, file))
    }

    /// Renames the file into place if it is complete or nothing would be overwritten. Otherwise returns the
    /// partial file's path.
    pub(super) fn put_in_place(&self, file: &File, is_whole: bool) -> io::Result<Option<PathBuf>> {
        if self.beside == self.path {
            return Ok(None);
        }
        if !is_whole && self.path.exists() {
            return Ok(Some(self.beside.clone()));
        }
        file.sync_all()?;
        files::take_place(&self.beside, &self.path)?;
        Ok(None)
    }
}

fn suffixed(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".partial");
    name.into()
}

fn taken(path: &Path) -> Problem {
    let path = path.display();
    Problem::new(Exit::Refused, "file-taken", format!("another export is writing to {path}"))
        .try_this("wait for it to finish, or write to another file")
}

fn other(path: &Path) -> Problem {
    let error = format!("{} does not match the checkpoint", path.display());
    Problem::new(Exit::Conflict, "other-checkpoint", error)
        .try_this("to start over, give --resume a new file name")
}

fn begins_with(path: &Path, line: &[u8]) -> bool {
    let mut first = vec![0; line.len()];
    File::open(path).and_then(|mut file| file.read_exact(&mut first)).is_ok() && first == line
}

fn cut_back(file: &File, bytes: u64) -> io::Result<()> {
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
    fn an_export_takes_the_place_of_another_only_when_it_is_whole() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("backup");
        let write = |text: &str, is_whole| {
            let (beside, file) = PartialFile::open(&path, 0, b"").unwrap();
            assert_eq!(PartialFile::open(&path, 0, b"").unwrap_err().code, "file-taken");
            io::Write::write_all(&mut &file, text.as_bytes()).unwrap();
            let stays = beside.put_in_place(&file, is_whole).unwrap();
            (fs::read_to_string(&path).unwrap(), stays)
        };
        assert_eq!(write("a part", false), ("a part".to_owned(), None), "there was nothing");
        assert_eq!(write("all", true), ("all".to_owned(), None));
        assert_eq!(write("a part", false), ("all".to_owned(), Some(suffixed(&path))));
        assert_eq!(write("all again", true), ("all again".to_owned(), None));
    }

    #[test]
    fn only_what_was_begun_is_gone_on_with() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("backup");
        fs::write(&path, "one\nmore\nhalf").unwrap();
        assert_eq!(PartialFile::open(&path, 9, b"two\n").unwrap_err().code, "other-checkpoint");
        assert_eq!(fs::read(&path).unwrap(), b"one\nmore\nhalf");
        drop(PartialFile::open(&path, 9, b"one\n").unwrap());
        assert_eq!(fs::read(&path).unwrap(), b"one\nmore\n");
    }
}
