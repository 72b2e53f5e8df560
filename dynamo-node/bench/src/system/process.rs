//! A child process with a log file.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

use crate::BoxError;

/// Short, because it is the resolution of restart times.
const LOG_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Dropping this terminates the process and waits for it.
pub(crate) struct Process {
    child: Child,
    name: String,
    log: PathBuf,
    is_stopping: bool,
}

impl Process {
    /// Sends both output streams to `log`.
    pub(crate) fn spawn(command: &mut Command, log: &Path) -> Result<Self, BoxError> {
        let file = File::create(log)?;
        Self::start(command.stdout(file.try_clone()?).stderr(file), log)
    }

    /// Sends only standard output to `log`, so that the user sees warnings.
    pub(crate) fn spawn_with_stderr(command: &mut Command, log: &Path) -> Result<Self, BoxError> {
        Self::start(command.stdout(File::create(log)?), log)
    }

    fn start(command: &mut Command, log: &Path) -> Result<Self, BoxError> {
        let name = command.get_program().display().to_string();
        let child = command.spawn().map_err(|error| format!("cannot start {name}: {error}"))?;
        Ok(Self { child, name, log: log.to_owned(), is_stopping: false })
    }

    pub(crate) fn id(&self) -> u32 {
        self.child.id()
    }

    pub(crate) fn log(&self) -> Result<String, BoxError> {
        Ok(String::from_utf8_lossy(&fs::read(&self.log)?).into_owned())
    }

    /// An unsuccessful exit is an error.
    pub(crate) fn is_running(&mut self) -> Result<bool, BoxError> {
        match self.child.try_wait()? {
            Some(status) if !status.success() => {
                Err(format!("{} failed ({status})\n{}", self.name, self.log()?).into())
            }
            status => Ok(status.is_none()),
        }
    }

    /// Waits for `text` in the log. A leading newline anchors it to the start of a line.
    pub(crate) async fn await_log(&mut self, text: &str, timeout: Duration) -> Result<(), BoxError> {
        let began = Instant::now();
        loop {
            let log = format!("\n{}", self.log()?);
            if log.contains(text) {
                return Ok(());
            }
            if !self.is_running()? || began.elapsed() > timeout {
                return Err(format!("{} did not print `{}`{log}", self.name, text.trim()).into());
            }
            tokio::time::sleep(LOG_POLL_INTERVAL).await;
        }
    }

    /// Sends SIGKILL, without waiting.
    pub(super) fn kill(&mut self) {
        self.is_stopping = self.child.kill().is_ok();
    }

    /// Sends SIGTERM once, without waiting.
    pub(super) fn terminate(&mut self) {
        // The pid of a process that was reaped may have been reused.
        if !self.is_stopping && matches!(self.child.try_wait(), Ok(None)) {
            self.is_stopping = signal(self.id(), Signal::TERM).is_ok();
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.terminate();
        let _ = self.child.wait();
    }
}

pub(crate) fn signal(pid: u32, signal: Signal) -> Result<(), BoxError> {
    Ok(kill_process(Pid::from_raw(i32::try_from(pid)?).ok_or("invalid pid")?, signal)?)
}
