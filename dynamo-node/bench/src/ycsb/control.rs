//! A separate process that appends to a file and syncs it, as a control for stalls.
//!
//! When its sync is slow, the disk or the file system was busy. When it wakes late, the processors were.

use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use crate::BoxError;
use crate::report::print_line;
use crate::system::process::Process;

/// The hidden subcommand that calls [`run`].
pub(crate) const SUBCOMMAND: &str = "sync-control";

const PAUSE: Duration = Duration::from_millis(20);

/// Shorter delays are not reported.
const DELAY_MIN: Duration = Duration::from_millis(5);

/// A slow round of the control.
#[derive(Debug, PartialEq)]
pub(super) struct Delay {
    pub(super) due: SystemTime,
    /// How late the process woke.
    pub(super) wake: Duration,
    pub(super) sync: Duration,
}

/// Dropping this stops the process.
pub(super) struct Control(Process);

impl Control {
    pub(super) fn start(directory: &Path) -> Result<Self, BoxError> {
        let mut command = Command::new(std::env::current_exe()?);
        command.arg(SUBCOMMAND).arg(directory.join("control.data"));
        Ok(Self(Process::spawn(&mut command, &directory.join("control.log"))?))
    }

    pub(super) fn finish(mut self) -> Result<Vec<Delay>, BoxError> {
        // A control that has failed would make every stall look like the system's own.
        self.0.is_running()?;
        Ok(self.0.log()?.lines().filter_map(parse).collect())
    }
}

fn parse(line: &str) -> Option<Delay> {
    let mut fields = line.split(' ').map(|field| field.parse().ok().map(Duration::from_micros));
    Some(Delay { due: UNIX_EPOCH + fields.next()??, wake: fields.next()??, sync: fields.next()?? })
}

/// Runs until it is terminated or the benchmark has died, and prints each delay in microseconds.
pub(crate) fn run(path: &Path) -> Result<(), BoxError> {
    let mut file = File::options().create(true).append(true).open(path)?;
    let parent = std::os::unix::process::parent_id();
    while std::os::unix::process::parent_id() == parent {
        let due = SystemTime::now() + PAUSE;
        std::thread::sleep(PAUSE);
        let wake = due.elapsed().unwrap_or_default();
        let began = Instant::now();
        file.write_all(&[1; 1024])?;
        file.sync_data()?;
        let sync = began.elapsed();
        if wake + sync >= DELAY_MIN {
            let due = due.duration_since(UNIX_EPOCH)?;
            print_line(&format!("{} {} {}", due.as_micros(), wake.as_micros(), sync.as_micros()));
        }
    }
    Ok(())
}
