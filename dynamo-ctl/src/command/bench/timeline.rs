//! `--timeline`: one CSV row per operation, to correlate latencies with other events.

use std::fmt::Write as _;
use std::fs::File;
use std::io::Write as _;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use crate::prelude::*;

const HEADER: &str = "began_us,latency_us,operation,result\n";

#[derive(Debug)]
pub(super) struct CompletedOperation {
    pub(super) at: SystemTime,
    pub(super) latency: Duration,
    pub(super) is_read: bool,
    /// The error code, if the operation failed.
    pub(super) failure: Option<&'static str>,
}

/// The open timeline file.
#[derive(Debug)]
pub(super) struct Timeline {
    path: PathBuf,
    /// After an error nothing more is written, so that no line is missing in the middle.
    file: std::io::Result<File>,
}

impl Timeline {
    /// Creates or truncates the file, and writes the header.
    #[expect(clippy::disallowed_methods, reason = "like a redirection: the path may be a pipe or a link")]
    pub(super) fn begin(path: &Path) -> Result<Self, Problem> {
        let begun = File::create(path).and_then(|mut file| file.write_all(HEADER.as_bytes()).map(|()| file));
        let file = begun.map_err(|error| Problem::file("write", path, &error))?;
        Ok(Self { path: path.to_owned(), file: Ok(file) })
    }

    /// Appends rows. A write error does not stop the run; [`Self::end`] reports it.
    pub(super) fn add(&mut self, operations: &[CompletedOperation]) {
        let mut lines = String::new();
        for CompletedOperation { at, latency, is_read, failure } in operations {
            let began = at.duration_since(UNIX_EPOCH).unwrap_or_default().saturating_sub(*latency);
            let operation = if *is_read { "read" } else { "write" };
            let result = failure.unwrap_or("ok");
            _ = writeln!(lines, "{},{},{operation},{result}", began.as_micros(), latency.as_micros());
        }
        if let Ok(file) = &mut self.file
            && let Err(error) = file.write_all(lines.as_bytes())
        {
            self.file = Err(error);
        }
    }

    /// Closes the file, and returns the first write error.
    pub(super) fn end(self) -> Result<(), Problem> {
        self.file.map(drop).map_err(|error| Problem::file("write", &self.path, &error))
    }
}
