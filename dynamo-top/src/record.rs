//! Record: writes everything that is heard into a file, as [`crate::tape`] says. Nobody else may read it: it names keys.

use std::fs::OpenOptions;
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::write::GzEncoder;

use crate::feed::Heard;
use crate::tape::{self, Header};

/// A recording that is being written.
pub struct Recorder {
    path: PathBuf,
    file: BufWriter<Box<dyn Write + Send>>,
}

impl std::fmt::Debug for Recorder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Recorder").field("path", &self.path).finish_non_exhaustive()
    }
}

/// A recording cannot be written.
#[derive(Debug, thiserror::Error)]
#[error("cannot record to {}: {source}", .path.display())]
pub struct CannotRecord {
    /// Which file.
    pub path: PathBuf,
    /// What the operating system said.
    pub source: io::Error,
}

impl Recorder {
    /// Begins a recording in a file that must not be there yet.
    pub fn create(path: &Path, header: &Header) -> Result<Self, CannotRecord> {
        let open = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path);
        let file = open.map_err(|source| CannotRecord { path: path.to_owned(), source })?;
        let file: Box<dyn Write + Send> = if path.extension().is_some_and(|extension| extension == "gz") {
            Box::new(GzEncoder::new(file, Compression::default()))
        } else {
            Box::new(file)
        };
        let mut recorder = Self { path: path.to_owned(), file: BufWriter::new(file) };
        recorder.line(&header.write())?;
        recorder.flush()?;
        Ok(recorder)
    }

    /// Writes an answer.
    pub fn write(&mut self, heard: &Heard) -> Result<(), CannotRecord> {
        self.line(&tape::write(heard))
    }

    /// Hands over to the operating system what was written.
    pub fn flush(&mut self) -> Result<(), CannotRecord> {
        let flushed = self.file.flush();
        self.checked(flushed)
    }

    fn line(&mut self, line: &str) -> Result<(), CannotRecord> {
        let written = writeln!(self.file, "{line}");
        self.checked(written)
    }

    fn checked(&self, done: io::Result<()>) -> Result<(), CannotRecord> {
        done.map_err(|source| CannotRecord { path: self.path.clone(), source })
    }
}
