//! Starts and stops server processes, and finds free ports for them.

use std::fs::{self, File};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

use crate::Problem;

pub(super) const UNTIL_READY: Duration = Duration::from_mins(1);

pub(super) const LOOK_EVERY: Duration = Duration::from_millis(50);

/// The processes of one system. Dropping this terminates them.
pub(crate) struct Servers {
    children: Vec<Child>,
    /// The pids whose resource usage is measured.
    pub(super) processes: Vec<u32>,
}

impl Servers {
    /// Measures the children themselves.
    pub(super) fn new(children: Vec<Child>) -> Self {
        let processes = children.iter().map(Child::id).collect();
        Self { children, processes }
    }

    /// Pins all server threads to these CPUs.
    pub(super) fn pin(&self, cpus: &str) -> Result<(), Problem> {
        for process in &self.processes {
            let ran = Command::new("taskset").args(["-acp", cpus, &process.to_string()]).output();
            let ran = ran.map_err(|error| format!("--server-cpus needs taskset: {error}"))?;
            if !ran.status.success() {
                return Err(
                    format!("--server-cpus {cpus}: {}", String::from_utf8_lossy(&ran.stderr).trim()).into()
                );
            }
        }
        Ok(())
    }

    /// The processes that were started directly.
    pub(super) fn children(&mut self) -> &mut [Child] {
        &mut self.children
    }
}

impl Drop for Servers {
    fn drop(&mut self) {
        for child in &mut self.children {
            let pid = i32::try_from(child.id()).ok().and_then(Pid::from_raw);
            // The process may have exited already.
            let _ = pid.map(|pid| kill_process(pid, Signal::TERM));
        }
        for child in &mut self.children {
            let _ = child.wait();
        }
    }
}

/// A process that is stopped until this is dropped.
pub(crate) struct Frozen(Option<Pid>);

impl Frozen {
    pub(super) fn new(process: Option<u32>) -> Self {
        let pid = process.and_then(|process| Pid::from_raw(i32::try_from(process).ok()?));
        Self(pid.filter(|&pid| kill_process(pid, Signal::STOP).is_ok()))
    }
}

impl Drop for Frozen {
    fn drop(&mut self) {
        let _ = self.0.map(|pid| kill_process(pid, Signal::CONT));
    }
}

/// Whether the program can be run. Tries `--version`, since Debian installs some outside a user's `PATH`.
pub(super) fn is_installed(program: &str) -> bool {
    let asked = Command::new(program).arg("--version").stdout(Stdio::null()).stderr(Stdio::null()).status();
    asked.is_ok()
}

/// Creates `directory` and starts a server in it, with its output in the file `log`.
pub(super) fn spawn(command: &mut Command, directory: &Path) -> Result<Child, Problem> {
    fs::create_dir_all(directory)?;
    let log = File::create(directory.join("log"))?;
    let child = command.current_dir(directory).stdout(log.try_clone()?).stderr(log).spawn();
    child.map_err(|error| format!("cannot start {}: {error}", command.get_program().display()).into())
}

/// Finds unused loopback TCP addresses.
pub(super) fn free_tcp<const N: usize>() -> Result<[SocketAddr; N], Problem> {
    // All sockets stay open until the last is bound, so that the ports are distinct.
    free(|address| TcpListener::bind(address).and_then(|held| Ok((held.local_addr()?, held))))
}

/// Finds unused loopback UDP addresses.
pub(super) fn free_udp<const N: usize>() -> Result<[SocketAddr; N], Problem> {
    free(|address| UdpSocket::bind(address).and_then(|held| Ok((held.local_addr()?, held))))
}

fn free<const N: usize, T>(
    bind: impl Fn(SocketAddr) -> std::io::Result<(SocketAddr, T)>,
) -> Result<[SocketAddr; N], Problem> {
    let any = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
    let held: Vec<(SocketAddr, T)> = (0..N).map(|_| bind(any)).collect::<Result<_, _>>()?;
    let addresses: Vec<SocketAddr> = held.iter().map(|(address, _)| *address).collect();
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
    fn servers_end_with_what_holds_them() {
        let child = Command::new("sleep").arg("600").spawn().unwrap();
        let pid = child.id();
        drop(Servers::new(vec![child]));
        assert!(!Path::new(&format!("/proc/{pid}")).exists());
        assert!(!is_installed("no-such-program"));
    }
}
