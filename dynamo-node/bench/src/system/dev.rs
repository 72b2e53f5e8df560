//! A cluster of `dynamo-node dev` with a home directory of its own.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use dynamo_client::{Profile, Profiles};
use rustix::process::Signal;

use super::process::{Process, signal};
use super::servers::{self, Frozen, STARTUP_TIMEOUT, Servers};
use crate::BoxError;

/// The arguments with which `dynamo-node dev` finds the cluster from its home directory.
const SELECTION: [&str; 4] = ["--name", "bench", "--dir", "nodes"];
const PROFILE: &str = "dev-bench";
const NODE_READY: &str = "is ready";

/// The limit for steps whose duration grows with the data.
pub(crate) const JOB_TIMEOUT: Duration = Duration::from_mins(15);

/// Nodes are numbered from 1.
pub(crate) struct DevCluster {
    /// The nodes that were started individually.
    nodes: BTreeMap<usize, Process>,
    pub(super) servers: Servers,
    pub(crate) profile: Profile,
    programs: PathBuf,
    pub(crate) home: PathBuf,
}

impl DevCluster {
    /// Starts the cluster with these further arguments, and waits until it is ready.
    pub(crate) async fn start(programs: &Path, home: &Path, arguments: &[&str]) -> Result<Self, BoxError> {
        let programs = std::path::absolute(programs)?;
        let home = std::path::absolute(home)?;
        let mut dev = command(&programs.join("dynamo-node"), &home);
        dev.args(["dev", "--base-port", "0"]).args(SELECTION).args(arguments);
        let mut dev = servers::spawn(&mut dev, &home)?;
        dev.await_log("\nready ", STARTUP_TIMEOUT).await?;
        let profile = Profiles::load(Some(&home.join("dynamo/config.toml")))?.get(&PROFILE.parse()?)?;
        let mut cluster =
            Self { nodes: BTreeMap::new(), servers: Servers::new(vec![dev]), profile, programs, home };
        let pids = (1..=cluster.profile.addresses.len()).map(|node| cluster.pid(node));
        cluster.servers.processes = pids.collect::<Result<_, _>>()?;
        Ok(cluster)
    }

    /// Starts six nodes in three zones, with this one-way delay between zones.
    pub(crate) async fn start_in_zones(
        programs: &Path,
        home: &Path,
        latency: Duration,
        partitions: u32,
    ) -> Result<Self, BoxError> {
        let latency = format!("{}us", latency.as_micros());
        let partitions = partitions.to_string();
        let arguments = ["--nodes", "6", "--zones", "3", "--latency", &latency, "--partitions", &partitions];
        Self::start(programs, home, &arguments).await
    }

    /// Stops all nodes, and keeps their directories.
    pub(crate) fn stop(&mut self) {
        self.nodes.clear();
        self.servers = Servers::default();
    }

    /// Starts a stopped node without waiting for it.
    pub(crate) fn spawn_node(&mut self, node: usize) -> Result<&mut Process, BoxError> {
        self.spawn_as(node, self.command("dynamo-node", &run_line(node)))
    }

    /// Starts a stopped node with extra environment variables, and waits until it is ready.
    pub(crate) async fn start_node_with(
        &mut self,
        node: usize,
        environment: Vec<(&str, String)>,
    ) -> Result<(), BoxError> {
        let mut command = self.command("dynamo-node", &run_line(node));
        command.envs(environment);
        self.spawn_as(node, command)?.await_log(NODE_READY, JOB_TIMEOUT).await
    }

    /// Starts a new node, which waits to be joined. Dropping the result stops it.
    pub(crate) fn spawn_extra_node(&self, number: usize, arguments: &[&str]) -> Result<Process, BoxError> {
        Process::spawn(
            self.command("dynamo-node", "dev --join").args(SELECTION).args(arguments),
            &self.home.join(format!("node-{number}.log")),
        )
    }

    fn spawn_as(&mut self, node: usize, mut command: Command) -> Result<&mut Process, BoxError> {
        let process = Process::spawn(&mut command, &self.home.join(format!("node-{node}.log")))?;
        Ok(self.nodes.entry(node).insert_entry(process).into_mut())
    }

    /// Stops a node that was started individually, and waits for it to exit.
    pub(crate) fn stop_node(&mut self, node: usize) {
        self.nodes.remove(&node);
    }

    /// Sends SIGKILL.
    pub(crate) fn kill_node(&mut self, node: usize) -> Result<(), BoxError> {
        signal(self.pid(node)?, Signal::KILL)?;
        self.stop_node(node);
        Ok(())
    }

    /// Sends SIGKILL to the nodes that were started individually, and waits for them to exit.
    pub(crate) fn kill_started_nodes(&mut self) {
        self.nodes.values_mut().for_each(Process::kill);
        self.nodes.clear();
    }

    /// Stops a node's process until the result is dropped.
    pub(crate) fn freeze(&self, node: usize) -> Result<Frozen, BoxError> {
        Ok(Frozen::new(Some(self.pid(node)?)))
    }

    /// The nodes that were started together.
    pub(crate) fn processes(&self) -> &[u32] {
        &self.servers.processes
    }

    pub(crate) fn pid(&self, node: usize) -> Result<u32, BoxError> {
        // Only `dynamo-node dev` writes a pid file.
        match self.nodes.get(&node) {
            Some(process) => Ok(process.id()),
            None => Ok(fs::read_to_string(self.path(node, "pid"))?.trim().parse()?),
        }
    }

    /// A path in a node's directory.
    pub(crate) fn path(&self, node: usize, name: &str) -> PathBuf {
        self.home.join(format!("nodes/node-{node}/{name}"))
    }

    /// The HTTP and Redis addresses of a node.
    pub(crate) fn gateways(&self, node: usize) -> Result<[SocketAddr; 2], BoxError> {
        Ok([gateway(&self.home, node, "http")?, gateway(&self.home, node, "redis")?])
    }

    /// Runs `dynamo-ctl` with the words of this line, and returns its standard output.
    pub(crate) async fn ctl(&self, line: &str) -> Result<String, BoxError> {
        self.run("dynamo-ctl", line, &[]).await
    }

    /// Like [`Self::ctl`], for a number that a jq filter extracts.
    pub(crate) async fn ctl_number(&self, line: &str, filter: &str) -> Result<u32, BoxError> {
        let text = self.run("dynamo-ctl", line, &["--jq", filter]).await?;
        text.trim()
            .parse()
            .map_err(|_| format!("`dynamo-ctl {line}` has no number at `{filter}`: {text}").into())
    }

    /// Like [`Self::ctl`], but also accepts the exit status 3 of a partial result.
    pub(crate) async fn ctl_partial(&self, line: &str) -> Result<String, BoxError> {
        let output = self.output("dynamo-ctl", line, &[]).await?;
        stdout(&format!("dynamo-ctl {line}"), output, &[0, 3])
    }

    /// Starts `dynamo-ctl` in the background.
    pub(crate) fn spawn_ctl(&self, line: &str) -> Result<Process, BoxError> {
        Process::spawn(&mut self.command("dynamo-ctl", line), &self.home.join("ctl.log"))
    }

    /// Polls `dynamo-ctl status` until a jq condition holds.
    pub(crate) async fn await_status(&self, interval: Duration, condition: &str) -> Result<(), BoxError> {
        let line = format!("status --watch={interval:?} --timeout {JOB_TIMEOUT:?}");
        self.run("dynamo-ctl", &line, &["--until", condition]).await.map(drop)
    }

    /// Runs a subcommand of `dynamo-node dev`.
    pub(crate) async fn dev(&self, line: &str) -> Result<String, BoxError> {
        self.run("dynamo-node", &format!("dev {line}"), &SELECTION).await
    }

    /// The UDP payload that has crossed zones so far.
    pub(crate) async fn bytes_between_zones(&self) -> Result<u64, BoxError> {
        let state = self.dev("zones --json").await?;
        let state: serde_json::Value = serde_json::from_str(&state)?;
        let zones = state.get("zones").and_then(serde_json::Value::as_array);
        let sent = zones.and_then(|zones| zones.iter().map(|zone| zone["sent_bytes"].as_u64()).sum());
        sent.ok_or_else(|| format!("unexpected output of `dynamo-node dev zones`: {state}").into())
    }

    /// Runs one of the programs, and returns its standard output.
    pub(crate) async fn run(&self, program: &str, line: &str, more: &[&str]) -> Result<String, BoxError> {
        stdout(&format!("{program} {line}"), self.output(program, line, more).await?, &[0])
    }

    async fn output(&self, program: &str, line: &str, more: &[&str]) -> Result<Output, BoxError> {
        let mut command = tokio::process::Command::from(self.command(program, line));
        let output = command.args(more).kill_on_drop(true).output().await;
        output
            .map_err(|error| format!("cannot run {}: {error}", self.programs.join(program).display()).into())
    }

    fn command(&self, program: &str, line: &str) -> Command {
        let mut command = command(&self.programs.join(program), &self.home);
        command.args(line.split(' '));
        command
    }
}

fn run_line(node: usize) -> String {
    format!("run --config nodes/node-{node}/node.toml")
}

pub(super) fn stdout(command: &str, output: Output, accepted_statuses: &[i32]) -> Result<String, BoxError> {
    if !output.status.code().is_some_and(|status| accepted_statuses.contains(&status)) {
        return Err(format!("`{command}` failed: {}", String::from_utf8_lossy(&output.stderr)).into());
    }
    Ok(String::from_utf8(output.stdout)?)
}

/// Where a node of the cluster in `home` listens for `protocol`.
fn gateway(home: &Path, node: usize, protocol: &str) -> Result<SocketAddr, BoxError> {
    let config = fs::read_to_string(home.join(format!("nodes/node-{node}/node.toml")))?;
    let address = config.lines().find_map(|line| line.strip_prefix(&format!("{protocol}_listen = ")));
    let address = address.ok_or_else(|| format!("this dynamo-node has no {protocol} port"))?;
    Ok(address.trim_matches('"').parse()?)
}

/// A program that sees none of the user's settings.
fn command(program: &Path, home: &Path) -> Command {
    let mut command = Command::new(program);
    for (variable, _) in std::env::vars_os() {
        if variable.to_str().is_some_and(|name| name.starts_with("DYNAMO_") || name.starts_with("XDG_")) {
            command.env_remove(variable);
        }
    }
    command.current_dir(home).env("HOME", home).env("XDG_CONFIG_HOME", home).stdin(Stdio::null());
    command
}
