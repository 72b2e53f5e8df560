//! `--save`: keeps the siblings that are replaced, in a file from which `import` brings them back.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use dynamo_types::shell::quoted;

use crate::prelude::*;

/// The file. It has no header or trailer, so it is valid wherever the command stops.
#[derive(Debug)]
pub(super) struct SaveFile {
    path: PathBuf,
    file: Arc<File>,
    /// The length of its complete lines.
    length: Mutex<u64>,
}

impl SaveFile {
    pub(super) fn create(path: &Path) -> Result<Self, Problem> {
        if path == Path::new("-") {
            return Err(Problem::usage("--save needs a file, not standard output; nothing was changed"));
        }
        let create = || {
            let file = File::options().append(true).create_new(true).mode(0o600).open(path)?;
            let path = std::path::absolute(path)?;
            let created = Self { path, file: Arc::new(file), length: Mutex::default() };
            created.path.parent().map_or(Ok(()), |directory| File::open(directory)?.sync_all())?;
            io::Result::Ok(created)
        };
        create().map_err(|error| match error.kind() {
            io::ErrorKind::AlreadyExists => {
                Problem::refused(format!("{} already exists; nothing was changed", path.display()))
                    .because("it may hold the only copy of earlier siblings")
                    .with_hint("give --save another file name")
            }
            _ => Problem::file("create", path, &error),
        })
    }

    /// Returns when the line is on disk.
    pub(super) async fn append(&self, line: &[u8]) -> Result<(), Problem> {
        let file = Arc::clone(&self.file);
        let saved = async {
            // Only the sync runs on another thread, so Ctrl-C cannot leave half a line.
            self.write(line)?;
            tokio::task::spawn_blocking(move || file.sync_data()).await?
        };
        saved.await.map_err(|error: io::Error| Problem::file("write", &self.path, &error))
    }

    fn write(&self, line: &[u8]) -> io::Result<()> {
        let mut length = self.length();
        (&*self.file).write_all(line).inspect_err(|_| _ = self.file.set_len(*length))?;
        *length += line.len() as u64;
        Ok(())
    }

    fn length(&self) -> MutexGuard<'_, u64> {
        self.length.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn is_empty(&self) -> bool {
        *self.length() == 0
    }

    pub(super) fn undo_hint(&self) -> String {
        format!(
            "to bring the siblings back, run `dynamo-ctl import {}`",
            quoted(&self.path.to_string_lossy())
        )
    }
}

/// An unused file would only block the next attempt.
impl Drop for SaveFile {
    fn drop(&mut self) {
        if self.is_empty() {
            _ = fs::remove_file(&self.path);
        }
    }
}
