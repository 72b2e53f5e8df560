//! A cluster of `dynamo-node dev` with a home directory of its own.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Instant;

use dynamo_client::{Profile, Profiles};

use super::servers::{self, LOOK_EVERY, Servers, UNTIL_READY};
use crate::Problem;

/// The arguments with which `dynamo-node dev` finds the cluster from its home directory.
const SELECTION: [&str; 4] = ["--name", "bench", "--dir", "nodes"];
const PROFILE: &str = "dev-bench";

pub(crate) struct DevCluster {
    pub(super) servers: Servers,
    pub(crate) profile: Profile,
    programs: PathBuf,
    home: PathBuf,
}

impl DevCluster {
    /// Starts the cluster with these further arguments, and waits until it is ready.
    pub(crate) async fn start(programs: &Path, home: &Path, arguments: &[&str]) -> Result<Self, Problem> {
        let (programs, home) = (std::path::absolute(programs)?, std::path::absolute(home)?);
        let mut dev = command(&programs.join("dynamo-node"), &home);
        dev.args(["dev", "--base-port", "0"]).args(SELECTION).args(arguments);
        let mut servers = Servers::new(vec![servers::spawn(&mut dev, &home)?]);
        for dev in servers.children() {
            await_ready(dev, &home).await?;
        }
        let profile = Profiles::load(Some(&home.join("dynamo/config.toml")))?.get(&PROFILE.parse()?)?;
        let pid = |n| Ok(fs::read_to_string(home.join(format!("nodes/node-{n}/pid")))?.trim().parse()?);
        servers.processes = (1..=profile.addresses.len()).map(pid).collect::<Result<_, Problem>>()?;
        Ok(Self { servers, profile, programs, home })
    }

    /// The HTTP and Redis addresses of a node, counted from 1.
    pub(crate) fn gateways(&self, node: usize) -> Result<[SocketAddr; 2], Problem> {
        Ok([gateway(&self.home, node, "http")?, gateway(&self.home, node, "redis")?])
    }

    /// Runs `dynamo-ctl` with the words of this line, and returns its standard output.
    pub(crate) async fn ctl(&self, line: &str) -> Result<String, Problem> {
        self.run("dynamo-ctl", line).await
    }

    /// The UDP payload that has crossed zones so far.
    pub(crate) async fn bytes_between_zones(&self) -> Result<u64, Problem> {
        let state = self.run("dynamo-node", &format!("dev zones --json {}", SELECTION.join(" "))).await?;
        let state: serde_json::Value = serde_json::from_str(&state)?;
        let zones = state.get("zones").and_then(serde_json::Value::as_array);
        let sent = zones.and_then(|zones| zones.iter().map(|zone| zone["sent_bytes"].as_u64()).sum());
        sent.ok_or_else(|| format!("unexpected output of `dynamo-node dev zones`: {state}").into())
    }

    async fn run(&self, program: &str, line: &str) -> Result<String, Problem> {
        let mut command = tokio::process::Command::from(command(&self.programs.join(program), &self.home));
        let ran = command.args(line.split(' ')).kill_on_drop(true).output().await;
        let ran =
            ran.map_err(|error| format!("cannot run {}: {error}", self.programs.join(program).display()))?;
        if !ran.status.success() {
            return Err(format!("`{program} {line}` failed: {}", String::from_utf8_lossy(&ran.stderr)).into());
        }
        Ok(String::from_utf8(ran.stdout)?)
    }
}

/// Where a node of the cluster in `home` listens for `protocol`.
pub(super) fn gateway(home: &Path, node: usize, protocol: &str) -> Result<SocketAddr, Problem> {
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

async fn await_ready(dev: &mut Child, home: &Path) -> Result<(), Problem> {
    let began = Instant::now();
    loop {
        let said = fs::read_to_string(home.join("log"))?;
        if said.lines().any(|line| line.starts_with("ready ")) {
            return Ok(());
        }
        if dev.try_wait()?.is_some() || began.elapsed() > UNTIL_READY {
            return Err(format!("`dynamo-node dev` is not ready; it said:\n{said}").into());
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}
