//! The `damaged` directory. Unreadable files are preserved there, because they may hold the last copy of some
//! data.

use std::fs::{self, File};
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
        fs::rename(path, &place)?;
        self.sync(path)?;
        Ok(place)
    }

    /// Hard-links a file here. The original must then be replaced, not modified in place.
    pub(crate) fn keep(&self, path: &Path) -> io::Result<PathBuf> {
        let place = self.place(path)?;
        fs::hard_link(path, &place)?;
        self.sync(path)?;
        Ok(place)
    }

    /// Hard-links every file of a directory into a new subdirectory, and returns that.
    pub(crate) fn keep_all(&self, folder: &Path) -> io::Result<PathBuf> {
        let place = self.place(folder)?;
        fs::create_dir(&place)?;
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            fs::hard_link(entry.path(), place.join(entry.file_name()))?;
        }
        self.sync(folder)?;
        Ok(place)
    }

    /// Removes the links whose originals still exist.
    pub(crate) fn unlink_surviving(&self, kept: &Path, folder: &Path) -> io::Result<()> {
        for entry in fs::read_dir(kept)? {
            let entry = entry?;
            if folder.join(entry.file_name()).try_exists()? {
                fs::remove_file(entry.path())?;
            }
        }
        _ = fs::remove_dir(kept);
        _ = fs::remove_dir(&self.0);
        Ok(())
    }

    /// An unused path for a file.
    fn place(&self, path: &Path) -> io::Result<PathBuf> {
        fs::create_dir_all(&self.0)?;
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let mut places = (1_u32..).map(|number| self.0.join(format!("{name}.{number}")));
        places.find(|place| !place.exists()).ok_or_else(|| io::Error::other("no unused file name"))
    }

    fn sync(&self, path: &Path) -> io::Result<()> {
        File::open(&self.0)?.sync_all()?;
        path.parent().map_or(Ok(()), |folder| File::open(folder)?.sync_all())
    }
}
