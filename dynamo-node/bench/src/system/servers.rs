//! Starts and stops server processes, and finds free ports for them.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::process::Signal;

use super::process::{Process, signal};
use crate::BoxError;

pub(super) const STARTUP_TIMEOUT: Duration = Duration::from_mins(1);

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The processes of one system. Dropping this terminates them.
#[derive(Default)]
pub(crate) struct Servers {
    children: Vec<Process>,
    /// The pids whose resource usage is measured.
    pub(super) processes: Vec<u32>,
}

impl Servers {
    /// Measures the children themselves.
    pub(super) fn new(children: Vec<Process>) -> Self {
        let processes = children.iter().map(Process::id).collect();
        Self { children, processes }
    }
}

impl Drop for Servers {
    fn drop(&mut self) {
        // Signal all before waiting for any, so that they shut down in parallel.
        self.children.iter_mut().for_each(Process::terminate);
    }
}

/// A process that is stopped until this is dropped.
pub(crate) struct Frozen(Option<u32>);

impl Frozen {
    pub(crate) fn new(process: Option<u32>) -> Self {
        Self(process.filter(|&pid| signal(pid, Signal::STOP).is_ok()))
    }
}

impl Drop for Frozen {
    fn drop(&mut self) {
        let _ = self.0.map(|pid| signal(pid, Signal::CONT));
    }
}

/// Whether the program is on `PATH` and can be started.
pub(crate) fn is_installed(program: &str) -> bool {
    let status = Command::new(program).arg("--version").stdout(Stdio::null()).stderr(Stdio::null()).status();
    status.is_ok()
}

/// Creates `directory` and starts a server in it, with its output in the file `log`.
pub(super) fn spawn(command: &mut Command, directory: &Path) -> Result<Process, BoxError> {
    fs::create_dir_all(directory)?;
    Process::spawn(command.current_dir(directory), &directory.join("log"))
}

/// Finds unused loopback TCP addresses.
pub(super) fn free_tcp<const N: usize>() -> Result<[SocketAddr; N], BoxError> {
    // All sockets stay open until the last is bound, so that the ports are distinct.
    let held: Vec<_> =
        (0..N).map(|_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0))).collect::<Result<_, _>>()?;
    let addresses: Vec<_> = held.iter().map(TcpListener::local_addr).collect::<Result<_, _>>()?;
    addresses.try_into().map_err(|_| "no free ports".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `tests/short.rs` checks that servers can bind them. Here, another test's child may briefly inherit the
    /// sockets.
    #[test]
    fn free_ports_are_all_different() {
        let [one, two, three] = free_tcp().unwrap();
        assert!(one != two && two != three && one != three);
    }

    #[test]
    fn drop_terminates_servers() {
        let directory = tempfile::tempdir().unwrap();
        let child = spawn(Command::new("sleep").arg("600"), directory.path()).unwrap();
        let pid = child.id();
        drop(Servers::new(vec![child]));
        assert!(!Path::new(&format!("/proc/{pid}")).exists());
        assert!(!is_installed("no-such-program"));
    }
}
