//! Signals processes, and inspects them through `/proc`.

use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use rustix::process::{Pid, kill_process};

pub(crate) use rustix::process::Signal;

/// The environment variable that marks every process started in a lab, and its descendants.
pub(crate) const MARK: &str = "DYNAMO_TESTKIT_HOME";

/// Sends a signal. Returns `false` if the process does not exist.
pub(crate) fn signal(pid: i32, signal: Signal) -> bool {
    Pid::from_raw(pid).is_some_and(|pid| kill_process(pid, signal).is_ok())
}

/// The process state, such as `R`, `S`, `T` (stopped) or `Z` (zombie). `None` if the process does not exist.
pub(crate) fn state(pid: i32) -> Option<char> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The parenthesised name may contain parentheses and spaces, so split at the last `)`.
    stat.rsplit_once(')')?.1.trim_start().chars().next()
}

/// Whether a process is alive. A stopped process is, and a zombie is not.
///
/// A killed process is a zombie once its main thread exits, while another thread may still hold its ports. Threads are
/// counted rather than listed, because a listing ends early at a thread that has just exited.
pub fn is_alive(pid: i32) -> bool {
    let Ok(status) = fs::read_to_string(format!("/proc/{pid}/status")) else { return false };
    let field = |name| status.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default().trim();
    !field("State:").starts_with(['Z', 'X']) || !matches!(field("Threads:"), "0" | "1")
}

/// All live processes marked with this home, regardless of their parent.
pub(crate) fn marked(home: &Path) -> Vec<i32> {
    let wanted = [MARK.as_bytes(), b"=", home.as_os_str().as_bytes()].concat();
    let carries = |pid: i32| {
        fs::read(format!("/proc/{pid}/environ"))
            .is_ok_and(|environment| environment.split(|byte| *byte == 0).any(|entry| entry == wanted))
    };
    let Ok(processes) = fs::read_dir("/proc") else { return Vec::new() };
    processes
        .flatten()
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
        .filter(|pid| is_alive(*pid) && carries(*pid))
        .collect()
}
