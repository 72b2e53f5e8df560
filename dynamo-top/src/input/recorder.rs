//! Writes responses to a file in the [`recording`] format. The file has mode 0600 because it contains key
//! names.

use std::fs::OpenOptions;
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::write::GzEncoder;

use crate::input::poller::Response;
use crate::input::recording::{self, Header};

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

/// A failure to write a recording.
#[derive(Debug, thiserror::Error)]
#[error("cannot record to {}: {source}", .path.display())]
pub struct RecordError {
    pub path: PathBuf,
    pub source: io::Error,
}

/// Applies `step` to the recorder, if there is one. An error ends the recording, and is returned as a notice.
pub fn attempt(
    recorder: &mut Option<Recorder>,
    step: impl FnOnce(&mut Recorder) -> Result<(), RecordError>,
) -> Option<String> {
    let error = step(recorder.as_mut()?).err()?;
    *recorder = None;
    Some(error.to_string())
}

impl Recorder {
    /// Creates the file and writes the header. Fails if the file exists.
    pub fn create(path: &Path, header: &Header) -> Result<Self, RecordError> {
        let open = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path);
        let file = open.map_err(|source| RecordError { path: path.to_owned(), source })?;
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

    /// Appends a response.
    pub fn write(&mut self, response: &Response) -> Result<(), RecordError> {
        self.line(&recording::write(response))
    }

    /// Flushes buffered data to the operating system.
    pub fn flush(&mut self) -> Result<(), RecordError> {
        let flushed = self.file.flush();
        self.checked(flushed)
    }

    fn line(&mut self, line: &str) -> Result<(), RecordError> {
        let written = writeln!(self.file, "{line}");
        self.checked(written)
    }

    fn checked(&self, done: io::Result<()>) -> Result<(), RecordError> {
        done.map_err(|source| RecordError { path: self.path.clone(), source })
    }
}
