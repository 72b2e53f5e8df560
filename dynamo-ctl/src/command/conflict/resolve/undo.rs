//! Keeps the siblings that are replaced, in a file from which `import` brings them back.

use std::cell::Cell;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::sync::Arc;

use dynamo_files::{create_directory, sync_directory};
use dynamo_types::shell::quoted;
use etcetera::BaseStrategy;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use jiff::{SignedDuration, Timestamp};
use tokio::sync::Mutex;

use crate::prelude::*;

/// How long a file in the state directory is kept.
const RETENTION: SignedDuration = SignedDuration::from_hours(14 * 24);

/// The start of such a file's name, in UTC.
const TIME_FORMAT: &str = "%Y-%m-%dT%H.%M.%S";
const SUFFIX: &str = ".jsonl";

/// The file. It has no header or trailer, so it is valid wherever the command stops.
#[derive(Debug)]
pub(super) struct UndoFile {
    path: PathBuf,
    file: Arc<File>,
    /// The length of its complete lines.
    length: Cell<u64>,
    /// The kernel reports a failed sync only once, so later ones prove nothing.
    synced: Mutex<Result<(), Problem>>,
}

impl UndoFile {
    /// The file of `--save`.
    pub(super) fn named(path: &Path) -> Result<Self, Problem> {
        if path == Path::new("-") {
            return Err(Problem::usage("--save needs a file, not standard output; nothing was changed"));
        }
        let file = File::options().append(true).create_new(true).mode(0o600).open(path);
        file.and_then(|file| Self::new(file, path)).map_err(|error| match error.kind() {
            io::ErrorKind::AlreadyExists => {
                Problem::refused(format!("{} already exists; nothing was changed", path.display()))
                    .because("it may hold the only copy of earlier siblings")
                    .with_hint("give --save another file name")
            }
            _ => Problem::file("create", path, &error),
        })
    }

    /// A new file in the state directory. An account without a writable home gets a temporary file.
    pub(super) fn automatic() -> Result<Self, Problem> {
        let now = Timestamp::now();
        let time = now.strftime(TIME_FORMAT);
        let in_state_directory = || {
            let directory = directory().ok_or_else(|| io::Error::other("there is no home directory"))?;
            create_directory(&directory, 0o700)?;
            remove_old(&directory, now);
            Self::unique(&directory, &format!("{time}-"))
        };
        in_state_directory().or_else(|error| {
            Self::unique(&std::env::temp_dir(), &format!("dynamo-undo-{time}-")).map_err(|_| {
                Problem::new(Exit::Other, "file", "cannot create the undo file; nothing was changed")
                    .because(error.to_string())
                    .with_hint("set XDG_STATE_HOME to a writable directory, or use --save FILE")
            })
        })
    }

    /// Only the owner can read it.
    fn unique(directory: &Path, prefix: &str) -> io::Result<Self> {
        let mut builder = tempfile::Builder::new();
        builder.prefix(prefix).rand_bytes(4).suffix(SUFFIX).append(true);
        let (file, path) = builder.tempfile_in(directory)?.keep()?;
        Self::new(file, &path)
    }

    fn new(file: File, path: &Path) -> io::Result<Self> {
        let path = std::path::absolute(path)?;
        let created = Self { path, file: Arc::new(file), length: Cell::new(0), synced: Mutex::new(Ok(())) };
        created.path.parent().map_or(Ok(()), sync_directory)?;
        Ok(created)
    }

    /// Appends a whole line or nothing. It does not yield, so Ctrl-C cannot leave half a line.
    pub(super) fn append(&self, line: &[u8]) -> Result<(), Problem> {
        if let Err(error) = (&*self.file).write_all(line) {
            _ = self.file.set_len(self.length.get());
            return Err(Problem::file("write", &self.path, &error));
        }
        self.length.update(|length| length + line.len() as u64);
        Ok(())
    }

    /// Returns when all lines are on disk.
    pub(super) async fn sync(&self) -> Result<(), Problem> {
        let mut synced = self.synced.lock().await;
        if synced.is_ok() {
            let file = Arc::clone(&self.file);
            let result = async { tokio::task::spawn_blocking(move || file.sync_data()).await? }.await;
            *synced = result.map_err(|error: io::Error| Problem::file("write", &self.path, &error));
        }
        synced.clone()
    }

    /// The path, unless nothing has been saved.
    pub(super) fn used_path(&self) -> Option<String> {
        (self.length.get() > 0).then(|| self.path.to_string_lossy().into_owned())
    }

    /// The command always names the profile, because another may be current when it is run.
    pub(super) fn hint(&self, app: &App) -> Result<String, Problem> {
        let word = |path: &Path| quoted(&path.to_string_lossy());
        let config = app.global.config.as_deref().map_or_default(|config| {
            format!(" --config {}", word(&std::path::absolute(config).unwrap_or_else(|_| config.to_owned())))
        });
        let (profile, _) = app.profile()?;
        Ok(format!("to undo, run `dynamo-ctl{config} --profile {profile} import {}`", word(&self.path)))
    }
}

/// An unused file would only block the next attempt.
impl Drop for UndoFile {
    fn drop(&mut self) {
        if self.length.get() == 0 {
            _ = fs::remove_file(&self.path);
        }
    }
}

fn directory() -> Option<PathBuf> {
    // A unit test must not write to the home directory of whoever runs it.
    if cfg!(test) {
        return Some(std::env::temp_dir().join("dynamo-ctl-test-undo"));
    }
    Some(etcetera::choose_base_strategy().ok()?.state_dir()?.join("dynamo/undo"))
}

/// Goes by names, so that a file that the user put there or renamed stays. A failure must not prevent a resolve.
fn remove_old(directory: &Path, now: Timestamp) {
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        let created = entry.file_name().to_str().and_then(creation_time);
        if created.is_some_and(|created| now.duration_since(created) > RETENTION) {
            _ = fs::remove_file(entry.path());
        }
    }
}

fn creation_time(name: &str) -> Option<Timestamp> {
    let (time, _random) = name.strip_suffix(SUFFIX)?.rsplit_once('-')?;
    Offset::UTC.to_timestamp(DateTime::strptime(TIME_FORMAT, time).ok()?).ok()
}
