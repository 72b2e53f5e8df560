//! Corrupts one file of a stopped node, as a disk fault, a bad copy or an operator error would.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// A way to corrupt a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Damage {
    /// Deletes the file, or a whole directory.
    Missing,
    /// Truncates the file to zero bytes.
    Empty,
    /// Truncates the file at an offset.
    Cut,
    FlippedBit,
    /// Replaces the file with an earlier version.
    Older,
    /// Replaces the file with another node's.
    Anothers,
}

impl Damage {
    pub const ALL: [Self; 6] =
        [Self::Missing, Self::Empty, Self::Cut, Self::FlippedBit, Self::Older, Self::Anothers];

    /// Corrupts `file` at offset `at`, modulo its length. `instead` is the replacement for the variants that
    /// need one. Returns `false` if there is nothing to change.
    ///
    /// # Panics
    ///
    /// If the file cannot be read or written.
    #[must_use]
    pub fn befall(self, file: &Path, at: u64, instead: &Path) -> bool {
        self.try_befall(file, at, instead).expect("a file that can be read and written")
    }

    fn try_befall(self, file: &Path, at: u64, instead: &Path) -> io::Result<bool> {
        let length = fs::metadata(file)?.len();
        match self {
            Self::Missing if file.is_dir() => fs::remove_dir_all(file)?,
            Self::Missing => fs::remove_file(file)?,
            Self::Empty | Self::Cut | Self::FlippedBit if length == 0 => return Ok(false),
            Self::Older | Self::Anothers if !instead.is_file() => return Ok(false),
            Self::Empty => drop(File::create(file)?),
            Self::Cut => File::options().write(true).open(file)?.set_len(at % length)?,
            Self::FlippedBit => {
                let (file, mut byte) = (File::options().read(true).write(true).open(file)?, [0]);
                file.read_exact_at(&mut byte, at % length)?;
                file.write_all_at(&byte.map(|byte| byte ^ (1 << (at / length % 8))), at % length)?;
            }
            Self::Older | Self::Anothers => _ = fs::copy(instead, file)?,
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
pub fn files(folder: &Path) -> Vec<PathBuf> {
    let (mut files, mut folders) = (Vec::new(), vec![folder.to_owned()]);
    while let Some(next) = folders.pop() {
        for entry in fs::read_dir(next).expect("a folder that can be read") {
            let path = entry.expect("an entry of it").path();
            if path.is_dir() {
                folders.push(path);
            } else {
                files.push(path.strip_prefix(folder).expect("a path below it").to_owned());
            }
        }
    }
    files.sort();
    files
}
