//! Starts, monitors and stops the node processes, including those that the user restarted by hand.
//!
//! A node that exits is not restarted, so that users can see the effects of a crash.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom};
use std::net::SocketAddr;
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use rustix::process::{Pid as RawPid, Signal, kill_process};
use tokio::process::{Child, Command};
use tokio::sync::mpsc::{self, UnboundedReceiver, UnboundedSender};
use tokio::time::{Instant, sleep};

use super::error::DevError;
use super::layout::NodeDir;
use super::manifest::is_free;
use crate::daemon::pid_file::Pid;

/// How long nodes get to shut down gracefully before they are killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(15);

/// How often to check whether a process that is not our child has exited.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The number of log lines shown when a node fails to start.
const TAIL_LINES: usize = 20;

/// Enough for `TAIL_LINES`. The whole log may be months long.
const TAIL_BYTES: u64 = 64 * 1024;

/// The node processes of one cluster.
#[derive(Debug)]
pub(super) struct Children {
    children: Vec<NodeProcess>,
    exits: UnboundedReceiver<NodeExit>,
}

#[derive(Debug)]
struct NodeProcess {
    node: NodeDir,
    pid: Pid,
    has_exited: bool,
}

/// The exit of a node process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct NodeExit {
    /// The node's number, starting at 1.
    pub(super) number: usize,
    /// A description such as `was killed by signal 9`.
    pub(super) how: String,
}

impl Children {
    /// Starts every node; must be called within a tokio runtime.
    pub(super) fn start(program: &Path, nodes: Vec<NodeDir>) -> Result<Self, DevError> {
        let (sender, exits) = mpsc::unbounded_channel();
        let mut children = Vec::new();
        for node in nodes {
            let child = spawn(program, &node)?;
            // A child has an id until it has been waited for.
            let pid = child.id().and_then(|id| Pid::try_from(id).ok()).unwrap_or_default();
            let number = node.number;
            children.push(NodeProcess { node, pid, has_exited: false });
            tokio::spawn(watch(number, child, sender.clone()));
        }
        Ok(Self { children, exits })
    }

    /// Waits for the next node to exit, possibly forever. Cancel-safe.
    pub(super) async fn next_exit(&mut self) -> NodeExit {
        let Some(exit) = self.exits.recv().await else { std::future::pending().await };
        self.mark_exited(&exit);
        exit
    }

    /// The number and current pid of each running node.
    pub(super) fn pids(&self) -> Vec<(usize, Pid)> {
        self.children.iter().filter_map(|child| Some((child.node.number, child.current()?))).collect()
    }

    /// Sends SIGTERM to every node, kills those that do not exit in time, and removes their pid files.
    pub(super) async fn stop(mut self) {
        let deadline = Instant::now() + STOP_TIMEOUT;
        self.signal(Signal::TERM);
        // A suspended process does not handle SIGTERM until it is resumed.
        self.signal(Signal::CONT);
        while !self.pids().is_empty() && Instant::now() < deadline {
            self.pause().await;
        }
        while !self.pids().is_empty() {
            self.signal(Signal::KILL);
            self.pause().await;
        }
        for child in &self.children {
            // Only a killed node leaves its pid file behind.
            let _ = fs::remove_file(child.node.pid());
        }
    }

    fn signal(&self, signal: Signal) {
        for (_, pid) in self.pids() {
            send(pid, signal);
        }
    }

    /// Waits for a child to exit, or for one poll interval.
    async fn pause(&mut self) {
        tokio::select! {
            Some(exit) = self.exits.recv() => self.mark_exited(&exit),
            () = sleep(POLL_INTERVAL) => {}
        }
    }

    fn mark_exited(&mut self, exit: &NodeExit) {
        for child in self.children.iter_mut().filter(|child| child.node.number == exit.number) {
            child.has_exited = true;
        }
    }
}

impl NodeProcess {
    /// The pid of the child, or of the process that the user started in its place.
    fn current(&self) -> Option<Pid> {
        if self.has_exited { self.node.running_pid() } else { Some(self.pid) }
    }
}

/// Starts a node in its own process group, so that Ctrl-C reaches only `dev`, which then stops the nodes.
fn spawn(program: &Path, node: &NodeDir) -> Result<Child, DevError> {
    let path = node.log();
    let log = OpenOptions::new().append(true).create(true).mode(0o600).open(&path);
    let log = log.map_err(DevError::file("write", &path))?;
    let errors = log.try_clone().map_err(DevError::file("write", &path))?;
    Command::new(program)
        .arg("run")
        .arg("--config")
        .arg(node.config())
        // Node settings in the environment would apply to all nodes alike.
        .env_clear()
        .envs(
            std::env::vars_os()
                .filter(|(name, _)| !name.to_string_lossy().starts_with(crate::config::environment::PREFIX)),
        )
        .stdin(Stdio::null())
        .stdout(log)
        .stderr(errors)
        // An aborted startup must not leave orphans.
        .kill_on_drop(true)
        .process_group(0)
        .spawn()
        .map_err(DevError::file("run", program))
}

async fn watch(number: usize, mut child: Child, sender: UnboundedSender<NodeExit>) {
    let how = match child.wait().await {
        Ok(status) => describe_exit(status),
        Err(error) => format!("cannot be monitored: {error}"),
    };
    // The receiver is gone if `dev` is exiting.
    let _ = sender.send(NodeExit { number, how });
}

fn describe_exit(status: ExitStatus) -> String {
    match (status.code(), status.signal()) {
        (Some(code), _) => format!("exited with status {code}"),
        (None, Some(signal)) => format!("was killed by signal {signal}"),
        (None, None) => format!("exited ({status})"),
    }
}

/// Stops the nodes orphaned by a `dev` that was killed. Returns whether there were any.
pub(super) async fn stop_orphans(nodes: &[NodeDir]) -> bool {
    let running = || -> Vec<Pid> { nodes.iter().filter_map(NodeDir::running_pid).collect() };
    let deadline = Instant::now() + STOP_TIMEOUT;
    let orphans = running();
    for pid in &orphans {
        send(*pid, Signal::TERM);
        send(*pid, Signal::CONT);
    }
    loop {
        let left = running();
        if left.is_empty() {
            return !orphans.is_empty();
        }
        if Instant::now() >= deadline {
            left.iter().for_each(|pid| send(*pid, Signal::KILL));
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Waits for exiting processes to release the addresses. On timeout, returns one that is still in use.
pub(super) async fn await_free(addresses: &[SocketAddr]) -> Option<SocketAddr> {
    let deadline = Instant::now() + STOP_TIMEOUT;
    loop {
        let taken = addresses.iter().copied().find(|address| !is_free(*address));
        if taken.is_none() || Instant::now() >= deadline {
            return taken;
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Sends a signal, ignoring a process that has already exited.
fn send(pid: Pid, signal: Signal) {
    if let Some(pid) = RawPid::from_raw(pid).filter(|pid| pid.as_raw_nonzero().get() > 0) {
        let _ = kill_process(pid, signal);
    }
}

/// The last lines of a node's log.
pub(super) fn tail(log: &Path) -> String {
    let text = read_tail(log).unwrap_or_default();
    let text = String::from_utf8_lossy(&text);
    let lines: Vec<&str> = text.lines().collect();
    lines.get(lines.len().saturating_sub(TAIL_LINES)..).unwrap_or_default().join("\n")
}

fn read_tail(log: &Path) -> io::Result<Vec<u8>> {
    let mut file = File::open(log)?;
    let length = file.metadata()?.len();
    file.seek(SeekFrom::Start(length.saturating_sub(TAIL_BYTES)))?;
    let mut tail = Vec::new();
    file.take(TAIL_BYTES).read_to_end(&mut tail)?;
    Ok(tail)
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::*;
    use crate::cli::dev::args::DevArgs;
    use crate::cli::dev::layout::Layout;

    /// Creates a node directory, and a fake node executable that runs `script`.
    fn fixture(script: &str) -> (tempfile::TempDir, PathBuf, NodeDir) {
        let home = tempfile::tempdir().unwrap();
        let program = home.path().join("program");
        // A subprocess writes the file to avoid ETXTBSY: a fork in another test's thread could inherit our
        // write descriptor, and a file that is open for writing cannot be executed.
        let written = std::process::Command::new("sh")
            .args(["-c", "printf '#!/bin/sh\\n%s\\n' \"$1\" > \"$0\" && chmod 700 \"$0\""])
            .args([program.as_os_str(), script.as_ref()])
            .status();
        assert!(written.unwrap().success());
        let layout =
            Layout::of(&DevArgs { dir: Some(home.path().join("dev")), ..DevArgs::default() }).unwrap();
        let node = layout.node(1);
        fs::create_dir_all(&node.path).unwrap();
        (home, program, node)
    }

    #[tokio::test]
    async fn node_exit_reports_status_and_log() {
        let (_home, program, node) = fixture("echo one; echo two >&2; exit 4");
        let mut children = Children::start(&program, vec![node.clone()]).unwrap();
        let exit = children.next_exit().await;
        assert_eq!(exit, NodeExit { number: 1, how: "exited with status 4".into() });
        assert_eq!(tail(&node.log()), "one\ntwo");
        assert_eq!(children.pids(), []);
    }

    #[tokio::test]
    async fn a_killed_node_is_reported_and_a_running_one_is_stopped() {
        let (_home, program, node) = fixture("exec sleep 600");
        let mut children = Children::start(&program, vec![node.clone()]).unwrap();
        let pid = children.pids()[0].1;
        send(pid, Signal::KILL);
        assert_eq!(children.next_exit().await.how, "was killed by signal 9");

        let children = Children::start(&program, vec![node]).unwrap();
        let pid = children.pids()[0].1;
        children.stop().await;
        let pid = RawPid::from_raw(pid).unwrap();
        assert!(rustix::process::test_kill_process(pid).is_err());
    }

    #[test]
    fn only_the_end_of_a_long_log_is_shown() {
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("log");
        let lines: Vec<String> = (0..100).map(|n| n.to_string()).collect();
        fs::write(&log, lines.join("\n")).unwrap();
        let tail = tail(&log);
        assert!(tail.starts_with("80\n") && tail.ends_with("\n99"), "{tail}");
    }
}
