//! Runs `dynamo-node dev`, and kills, freezes, resumes, restarts or stops its nodes.

use std::fs::{self, File, OpenOptions};
use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use crate::addition::ExtraNode;
use crate::lab::Home;
use crate::network::free_address;
use crate::output::{Output, await_exit, code, run};
use crate::process::{self, Signal};
use crate::wait::{TIMEOUT, await_until};

/// The time allowed for startup: generating keys, opening stores, bootstrap and the first anti-entropy round.
const READY_TIMEOUT: Duration = Duration::from_mins(2);

/// A cluster of `dynamo-node dev`. Its nodes are numbered from 1.
#[derive(Debug)]
pub struct Cluster {
    home: Arc<Home>,
    dev: Child,
    directory: PathBuf,
    ready: Ready,
    stdout_lines: Arc<Mutex<Vec<String>>>,
    errors: PathBuf,
    /// Restarted nodes. They are direct children, which must be waited for.
    restarted: Vec<Child>,
}

/// The parsed `ready` line.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Ready {
    profile: String,
    addresses: Vec<SocketAddr>,
}

impl Cluster {
    pub(crate) fn start(home: &Arc<Home>, arguments: &[&str]) -> Self {
        let directory = directory(&home.place("state"), home.path(), arguments);
        let errors = tempfile::Builder::new()
            .prefix("dev-stderr-")
            .tempfile_in(home.path())
            .and_then(|file| file.keep().map_err(|error| error.error))
            .expect("the home can be written to");
        let mut dev = home
            .command("dynamo-node")
            .args(["dev", "--base-port", "0"])
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(errors.0)
            .spawn()
            .expect("dynamo-node can be started");
        let stdout_lines = Arc::new(Mutex::new(Vec::new()));
        let lines = listen(dev.stdout.take().expect("it was asked for"), Arc::clone(&stdout_lines));
        let ready = await_ready(&mut dev, &lines, &errors.1);
        Self {
            home: Arc::clone(home),
            dev,
            directory,
            ready,
            stdout_lines,
            errors: errors.1,
            restarted: Vec::new(),
        }
    }

    /// The name of the cluster's profile.
    pub fn profile(&self) -> &str {
        &self.ready.profile
    }

    /// The listen addresses in node order, with added nodes last.
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.ready.addresses
    }

    /// The directory with the cluster's certificates, data and logs.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// A node's directory.
    pub fn node(&self, n: usize) -> PathBuf {
        self.directory.join(format!("node-{n}"))
    }

    /// The address of a node's `http` or `redis` port.
    pub fn gateway(&self, n: usize, protocol: &str) -> String {
        let config = fs::read_to_string(self.node(n).join("node.toml")).expect("a node has a configuration");
        let value = config.lines().find_map(|line| line.strip_prefix(&format!("{protocol}_listen = ")));
        value.expect("the node serves this protocol").trim_matches('"').to_owned()
    }

    /// The pid of `dynamo-node dev` itself.
    pub fn dev_pid(&self) -> i32 {
        i32::try_from(self.dev.id()).expect("process ids are small")
    }

    /// A node's pid, from its pid file.
    pub fn pid(&self, n: usize) -> i32 {
        self.pid_by_file(n).unwrap_or_else(|| panic!("node-{n} has no pid file: it does not run"))
    }

    /// The lines that `dev` has written to standard output so far.
    pub fn stdout_lines(&self) -> Vec<String> {
        self.stdout_lines.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The text that `dev` has written to standard error so far.
    pub fn stderr_text(&self) -> String {
        fs::read_to_string(&self.errors).unwrap_or_default()
    }

    /// What a node has logged so far.
    pub fn log(&self, n: usize) -> String {
        fs::read_to_string(self.node(n).join("log")).unwrap_or_default()
    }

    /// Sends SIGKILL to a node and waits for it to exit.
    pub fn kill9(&mut self, n: usize) {
        let pid = self.pid(n);
        assert!(process::signal(pid, Signal::KILL), "node-{n} has no process {pid}");
        assert!(await_until(TIMEOUT, || self.is_gone(pid)), "node-{n} (process {pid}) survived its kill");
    }

    /// Sends SIGTERM to a node and waits for it to exit.
    pub fn terminate(&mut self, n: usize) {
        let pid = self.pid(n);
        assert!(process::signal(pid, Signal::TERM), "node-{n} has no process {pid}");
        assert!(await_until(TIMEOUT, || self.is_gone(pid)), "node-{n} (process {pid}) did not end");
    }

    /// Sends SIGHUP, which reloads a node's configuration, certificate, key and CA.
    pub fn reload(&self, n: usize) {
        let pid = self.pid(n);
        assert!(process::signal(pid, Signal::HUP), "node-{n} has no process {pid}");
    }

    /// Sends SIGSTOP. The node stops responding but keeps its sockets open.
    pub fn freeze(&self, n: usize) {
        let pid = self.pid(n);
        assert!(process::signal(pid, Signal::STOP), "node-{n} has no process {pid}");
        assert!(await_until(TIMEOUT, || process::state(pid) == Some('T')), "node-{n} did not freeze");
    }

    /// Resumes a frozen node.
    pub fn thaw(&self, n: usize) {
        let pid = self.pid(n);
        assert!(process::signal(pid, Signal::CONT), "node-{n} has no process {pid}");
        assert!(await_until(TIMEOUT, || process::state(pid) != Some('T')), "node-{n} stayed frozen");
    }

    /// Starts a stopped node with its existing configuration and data, as `dev` instructs users to. Waits for
    /// the pid file, which the node writes once it is listening.
    pub fn restart(&mut self, n: usize) {
        self.restart_with(n, &[]);
    }

    /// Like [`Self::restart`], with extra environment variables.
    pub fn restart_with(&mut self, n: usize, environment: &[(&str, &str)]) {
        let dir = self.node(n);
        let log = || -> File {
            let log = OpenOptions::new().append(true).create(true).open(dir.join("log"));
            log.expect("the log can be written to")
        };
        let mut node = self
            .home
            .command("dynamo-node")
            .args(["run", "--config"])
            .arg(dir.join("node.toml"))
            .envs(environment.iter().copied())
            .stdin(Stdio::null())
            .stdout(log())
            .stderr(log())
            .spawn()
            .expect("dynamo-node can be started");
        let pid = i32::try_from(node.id()).expect("process ids are small");
        let mut ended = None;
        await_until(TIMEOUT, || {
            ended = node.try_wait().ok().flatten();
            ended.is_some() || self.pid_by_file(n) == Some(pid)
        });
        assert!(
            ended.is_none() && self.pid_by_file(n) == Some(pid),
            "node-{n} did not start again ({ended:?}); its log:\n{}",
            self.log(n)
        );
        self.restarted.push(node);
    }

    /// Replaces text in a running node's `node.toml`, and restarts it.
    pub fn reconfigure(&mut self, n: usize, old: &str, new: &str) {
        let file = self.node(n).join("node.toml");
        let config = fs::read_to_string(&file).expect("every node has a configuration file");
        assert!(config.contains(old), "{old:?} is not in {config}");
        fs::write(file, config.replace(old, new)).expect("the file is writable");
        self.terminate(n);
        self.restart(n);
    }

    /// Gives a stopped node a new port and these seeds. Returns its new address.
    pub fn relocate(&mut self, n: usize, seeds: &[SocketAddr]) -> SocketAddr {
        self.assert_no_zones();
        let address = free_address();
        let file = self.node(n).join("node.toml");
        let before = fs::read_to_string(&file).expect("it has run");
        let is_other = |line: &&str| !line.starts_with("listen") && !line.starts_with("seeds");
        let others: Vec<&str> = before.lines().filter(is_other).collect();
        let seeds: Vec<String> = seeds.iter().map(|seed| format!("\"{seed}\"")).collect();
        let after =
            format!("listen = \"{address}\"\nseeds = [{}]\n{}\n", seeds.join(", "), others.join("\n"));
        fs::write(file, after).expect("it can be written to");
        if let Some(known) = self.ready.addresses.get_mut(n - 1) {
            *known = address;
        }
        address
    }

    /// Starts a pending node in `zone`, with the existing nodes as seeds. Returns its number.
    pub fn add(&mut self, zone: Option<&str>) -> usize {
        self.add_as(&format!("node-{}", self.ready.addresses.len() + 1), zone)
    }

    /// Like [`Self::add`], with a custom name in the certificate. The directory is still named after the
    /// number.
    pub fn add_as(&mut self, name: &str, zone: Option<&str>) -> usize {
        self.assert_no_zones();
        let n = self.ready.addresses.len() + 1;
        let addition = ExtraNode { name, seeds: &self.ready.addresses, zone };
        let address = addition.prepare(&self.home, &self.directory, &self.node(n));
        self.ready.addresses.push(address);
        self.restart(n);
        n
    }

    /// Cuts a zone off from the others. Like the next three methods, it needs a cluster started with `--zones`.
    pub fn cut(&self, zone: &str) {
        self.control(&["cut", zone]);
    }

    /// Reconnects all zones.
    pub fn heal(&self) {
        self.control(&["heal"]);
    }

    /// Sets the zone of the tools and QUIC clients that start from now on.
    pub fn place_clients(&self, zone: &str) {
        self.control(&["clients", zone]);
    }

    /// The UDP payload that has crossed zones since the cluster started.
    pub fn bytes_between_zones(&self) -> u64 {
        let state: serde_json::Value =
            serde_json::from_slice(&self.control(&["zones", "--json"]).stdout).expect("it prints JSON");
        let zones = state.get("zones").and_then(|zones| zones.as_array()).expect("it lists zones");
        zones.iter().map(|zone| zone["sent_bytes"].as_u64().expect("it counts bytes")).sum()
    }

    fn control(&self, arguments: &[&str]) -> Output {
        let mut command = self.home.command("dynamo-node");
        command.args(["dev", "--dir"]).arg(&self.directory).args(arguments);
        let output = run(command, b"");
        assert_eq!(output.code, 0, "dev {arguments:?}: {}", output.stderr);
        output
    }

    /// Nodes of a cluster with zones are behind `dev`'s relay, which would not learn of a new address.
    fn assert_no_zones(&self) {
        assert!(!self.directory.join("control").exists(), "with --zones, add nodes with `dev --join`");
    }

    /// Stops `dev` gracefully, and returns its output and exit status.
    pub fn stop(mut self) -> Output {
        assert!(process::signal(self.dev_pid(), Signal::TERM), "dev ended before it was asked to");
        let status = await_exit(&mut self.dev);
        for node in &mut self.restarted {
            // `dev` stops its own nodes, but not added ones.
            if let Ok(pid) = i32::try_from(node.id()) {
                let _ = process::signal(pid, Signal::TERM);
            }
            let _ = await_exit(node);
        }
        let Some(status) = status else {
            panic!("dev did not stop when it was asked to; it said:\n{}", self.stderr_text())
        };
        Output {
            code: code(status),
            stdout: self.stdout_lines().join("\n").into_bytes(),
            stderr: self.stderr_text(),
        }
    }

    fn pid_by_file(&self, n: usize) -> Option<i32> {
        fs::read_to_string(self.node(n).join("pid")).ok()?.trim().parse().ok()
    }

    /// Whether a process has exited. Also collects the exit status of any child that has.
    fn is_gone(&mut self, pid: i32) -> bool {
        for node in &mut self.restarted {
            let _ = node.try_wait();
        }
        !process::is_alive(pid)
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // Kill `dev` first, so that it does not report its nodes' deaths. Dropping the home kills any
        // leftovers.
        let _ = self.dev.kill();
        let _ = self.dev.wait();
        for pid in process::marked(self.home.path()) {
            let in_here = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
            if String::from_utf8_lossy(&in_here).contains(&*self.directory.to_string_lossy()) {
                process::signal(pid, Signal::KILL);
            }
        }
        for node in &mut self.restarted {
            let _ = node.wait();
        }
    }
}

/// The directory that `dev` uses with these arguments.
fn directory(state_home: &Path, current: &Path, arguments: &[&str]) -> PathBuf {
    let value = |flag: &str| {
        let with_equals = format!("{flag}=");
        let after = arguments.iter().skip_while(|argument| **argument != flag).nth(1).copied();
        after.or_else(|| arguments.iter().find_map(|argument| argument.strip_prefix(with_equals.as_str())))
    };
    match (value("--dir"), value("--name")) {
        (Some(directory), _) => current.join(directory),
        (None, Some(name)) => state_home.join("dynamo").join(format!("dev-{name}")),
        (None, None) => state_home.join("dynamo/dev"),
    }
}

/// Records a program's output lines and forwards them to a channel.
fn listen(stdout: ChildStdout, stdout_lines: Arc<Mutex<Vec<String>>>) -> Receiver<String> {
    let (sender, lines) = mpsc::channel();
    thread::spawn(move || {
        for line in BufReader::new(stdout).lines().map_while(Result::ok) {
            stdout_lines.lock().unwrap_or_else(PoisonError::into_inner).push(line.clone());
            // The receiver is dropped once the cluster is ready, but recording continues.
            let _ = sender.send(line);
        }
    });
    lines
}

fn await_ready(dev: &mut Child, lines: &Receiver<String>, errors: &Path) -> Ready {
    let end = Instant::now() + READY_TIMEOUT;
    loop {
        let failed = match lines.recv_timeout(end.saturating_duration_since(Instant::now())) {
            Ok(line) => match ready(&line) {
                Some(ready) => return ready,
                None => continue,
            },
            Err(RecvTimeoutError::Timeout) => format!("was not ready within {} s", READY_TIMEOUT.as_secs()),
            Err(RecvTimeoutError::Disconnected) => {
                format!("ended before it was ready: {:?}", await_exit(dev))
            }
        };
        let _ = dev.kill();
        let _ = dev.wait();
        panic!("dynamo-node dev {failed}; it said:\n{}", fs::read_to_string(errors).unwrap_or_default());
    }
}

/// Parses a line such as `ready dev 127.0.0.1:7700,127.0.0.1:7701`.
fn ready(line: &str) -> Option<Ready> {
    let mut words = line.strip_prefix("ready ")?.split_ascii_whitespace();
    let profile = words.next()?.to_owned();
    let addresses = words.next()?.split(',').map(str::parse).collect::<Result<_, _>>().ok()?;
    Some(Ready { profile, addresses })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ready_line_is_read() {
        let read = ready("ready dev-a 127.0.0.1:7700,127.0.0.1:7701").unwrap();
        assert_eq!(read.profile, "dev-a");
        assert_eq!(read.addresses, ["127.0.0.1:7700", "127.0.0.1:7701"].map(|a| a.parse().unwrap()));
        for other in ["", "ready", "ready dev", "ready dev nowhere", "already dev 127.0.0.1:1"] {
            assert_eq!(ready(other), None, "{other}");
        }
    }

    #[test]
    fn the_directory_follows_from_the_arguments() {
        let state = Path::new("/s");
        let current = Path::new("/h");
        assert_eq!(directory(state, current, &["--nodes", "3"]), Path::new("/s/dynamo/dev"));
        assert_eq!(directory(state, current, &["--name", "a"]), Path::new("/s/dynamo/dev-a"));
        assert_eq!(directory(state, current, &["--dir=x", "--name", "a"]), Path::new("/h/x"));
        assert_eq!(directory(state, current, &["--dir", "/x"]), Path::new("/x"));
    }
}
