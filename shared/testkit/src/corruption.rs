//! Corrupts one file of a stopped node, as a disk fault, a bad copy or an operator error would.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// A way to corrupt a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Corruption {
    /// Deletes the file, or a whole directory.
    Missing,
    /// Truncates the file to zero bytes.
    Empty,
    /// Truncates the file at an offset.
    Truncated,
    FlippedBit,
    /// Replaces the file with an earlier version.
    Older,
    /// Replaces the file with another node's.
    Foreign,
}

impl Corruption {
    pub const ALL: [Self; 6] =
        [Self::Missing, Self::Empty, Self::Truncated, Self::FlippedBit, Self::Older, Self::Foreign];

    /// Corrupts `file` at offset `at`, modulo its length. `replacement` is the source file for the variants that
    /// need one. Returns `false` if there is nothing to change.
    ///
    /// # Panics
    ///
    /// If the file cannot be read or written.
    #[must_use]
    pub fn inject(self, file: &Path, at: u64, replacement: &Path) -> bool {
        self.try_inject(file, at, replacement).expect("a file that can be read and written")
    }

    fn try_inject(self, file: &Path, at: u64, replacement: &Path) -> io::Result<bool> {
        let length = fs::metadata(file)?.len();
        match self {
            Self::Missing if file.is_dir() => fs::remove_dir_all(file)?,
            Self::Missing => fs::remove_file(file)?,
            Self::Empty | Self::Truncated | Self::FlippedBit if length == 0 => return Ok(false),
            Self::Older | Self::Foreign if !replacement.is_file() => return Ok(false),
            Self::Empty => drop(File::create(file)?),
            Self::Truncated => File::options().write(true).open(file)?.set_len(at % length)?,
            Self::FlippedBit => {
                let file = File::options().read(true).write(true).open(file)?;
                let mut byte = [0];
                file.read_exact_at(&mut byte, at % length)?;
                file.write_all_at(&byte.map(|byte| byte ^ (1 << (at / length % 8))), at % length)?;
            }
            Self::Older | Self::Foreign => _ = fs::copy(replacement, file)?,
        }
        Ok(true)
    }
}

/// The sorted relative paths of all files under a directory.
///
/// # Panics
///
/// If a directory cannot be read.
#[must_use]
pub fn files(dir: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut dirs = vec![dir.to_owned()];
    while let Some(next) = dirs.pop() {
        for entry in fs::read_dir(next).expect("a folder that can be read") {
            let path = entry.expect("an entry of it").path();
            if path.is_dir() {
                dirs.push(path);
            } else {
                files.push(path.strip_prefix(dir).expect("a path below it").to_owned());
            }
        }
    }
    files.sort();
    files
}
