//! The `damaged` directory. Unreadable files are preserved there, because they may hold the last copy of some
//! data.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

pub(crate) struct Salvage(PathBuf);

impl Salvage {
    pub(crate) fn of(dir: &Path) -> Self {
        Self(dir.join("damaged"))
    }

    /// Moves a file or directory here and returns its new path.
    pub(crate) fn take(&self, path: &Path) -> io::Result<PathBuf> {
        let place = self.place(path)?;
        dynamo_files::take_place(path, &place)?;
        path.parent().map_or(Ok(()), dynamo_files::sync_directory)?;
        Ok(place)
    }

    /// Hard-links a file here. The original must then be replaced, not modified in place.
    pub(crate) fn keep(&self, path: &Path) -> io::Result<PathBuf> {
        let place = self.place(path)?;
        fs::hard_link(path, &place)?;
        dynamo_files::sync_directory(&self.0)?;
        Ok(place)
    }

    /// An unused path for a file.
    fn place(&self, path: &Path) -> io::Result<PathBuf> {
        dynamo_files::create_directory(&self.0, 0o777)?;
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let mut places = (1_u32..).map(|number| self.0.join(format!("{name}.{number}")));
        places.find(|place| !place.exists()).ok_or_else(|| io::Error::other("no unused file name"))
    }
}
