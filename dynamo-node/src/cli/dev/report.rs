//! The output of `dynamo-node dev`: the ready message on standard output, and later events on standard error.
//! A blocked or closed pipe does not affect the nodes.

use std::io::Write;
use std::net::SocketAddr;
use std::path::Path;
use std::thread;

use dynamo_types::shell::quoted;

use super::args::DevArgs;
use super::children::{self, NodeExit};
use super::layout::{Layout, NodeDir};
use super::zones::control::State;
use crate::daemon::pid_file::Pid;
use crate::diagnostics::stderr;

/// The message printed when the cluster is ready.
pub(super) struct Ready<'a> {
    pub(super) layout: &'a Layout,
    pub(super) addresses: &'a [SocketAddr],
    /// Whether the profile is current, so tools need no `--profile`.
    pub(super) is_current: bool,
    /// The path of this executable. The tools are in the same directory.
    pub(super) program: &'a Path,
    /// The number and pid of each node.
    pub(super) pids: &'a [(usize, Pid)],
    /// The flags that select this cluster, from [`selection`].
    pub(super) selection: &'a str,
    /// The zones, if the cluster has them.
    pub(super) zones: Option<State>,
}

impl Ready<'_> {
    /// A machine-readable `ready` line, followed by example commands to paste.
    fn text(&self) -> String {
        let addresses: Vec<String> = self.addresses.iter().map(SocketAddr::to_string).collect();
        let ctl = self.tool("dynamo-ctl");
        let mut lines = vec![
            format!("ready {} {}", self.layout.profile, addresses.join(",")),
            String::new(),
            "Try, in another terminal:".to_owned(),
            format!("  {ctl} put cart:42 milk"),
            format!("  {ctl} get cart:42"),
            format!("  {ctl} status"),
            format!("  {}", self.tool("dynamo-top")),
        ];
        let gateway = self.layout.node(1).read_config().map_or_default(|config| config.gateway);
        if let Some(address) = gateway.http_listen {
            lines.push(format!("  curl http://{address}/v1/buckets/default/keys/cart:42"));
        }
        if let Some(address) = gateway.redis_listen {
            lines.push(format!("  redis-cli -p {} set greeting hello", address.port()));
        }
        if let Some((number, pid)) = self.pids.last() {
            lines.push(format!("  kill -9 {pid}    # crash node-{number}; reads and writes continue"));
        }
        lines.extend(self.zones.iter().flat_map(|state| self.zone_lines(state)));
        lines.push(String::new());
        lines.push(format!("Certificates, data and logs: {}", self.layout.directory.display()));
        lines.push("Ctrl-C stops the cluster. Run the same command to restart it with its data.".to_owned());
        lines.join("\n") + "\n"
    }

    fn zone_lines(&self, state: &State) -> Vec<String> {
        let mut lines = vec![String::new()];
        lines.extend(state.zones.iter().map(|zone| format!("Zone {}: {}", zone.name, zone.nodes.join(", "))));
        lines.push(state.summary());
        let last = state.zones.last().map_or("", |zone| &zone.name);
        let dev = format!("{} dev{}", quoted(&self.program.to_string_lossy()), self.selection);
        lines.push(format!("  {dev} cut {last}    # cut zone {last} off from the others"));
        lines.push(format!("  {dev} heal    # reconnect it"));
        lines.push(format!("  {dev} clients {last}    # run later tools and clients in zone {last}"));
        lines.push(format!("  {dev} zones    # show the zones and their traffic"));
        lines
    }

    fn tool(&self, name: &str) -> String {
        tool(self.program, name, self.layout, self.is_current)
    }
}

/// The message printed when an extra node is ready.
pub(super) struct Added<'a> {
    pub(super) layout: &'a Layout,
    pub(super) node: &'a NodeDir,
    pub(super) address: SocketAddr,
    pub(super) is_member: bool,
    /// Whether the profile is current, so tools need no `--profile`.
    pub(super) is_current: bool,
    /// The path of this executable. The tools are in the same directory.
    pub(super) program: &'a Path,
}

impl Added<'_> {
    /// A machine-readable `ready` line, followed by the next commands to paste.
    fn text(&self) -> String {
        let name = self.node.name();
        let ctl = tool(self.program, "dynamo-ctl", self.layout, self.is_current);
        let mut lines = vec![format!("ready {} {name} {}", self.layout.profile, self.address), String::new()];
        if self.is_member {
            lines.push(format!("{name} is a member and is back in service. In another terminal:"));
            lines.push(format!("  {ctl} node list"));
        } else {
            lines.push(format!("{name} is waiting to join the ring. To add it, run in another terminal:"));
            lines.push(format!("  {ctl} node join {name} --wait"));
        }
        lines.push(String::new());
        lines.push(format!("Certificate, data and log: {}", self.node.path.display()));
        lines.push(format!("Ctrl-C stops only this node. `--join={name}` restarts it with its data."));
        lines.join("\n") + "\n"
    }
}

/// The flags with which another `dynamo-node dev` finds this cluster, each with a leading space.
pub(super) fn selection(args: &DevArgs, layout: &Layout) -> String {
    let dir = args.dir.as_ref().map(|_| format!(" --dir {}", quoted(&layout.directory.to_string_lossy())));
    let name = args.name.as_ref().map(|name| format!(" --name {name}"));
    dir.into_iter().chain(name).collect()
}

/// Prints the ready message of an extra node.
pub(super) fn added(added: &Added<'_>) {
    print_in_background(added.text());
}

/// Prints the ready message of the cluster.
pub(super) fn ready(ready: &Ready<'_>) {
    print_in_background(ready.text());
}

/// Prints on a separate thread, so that a stalled reader blocks nothing else.
fn print_in_background(text: String) {
    let print = move || {
        let mut stdout = std::io::stdout().lock();
        // A closed pipe must not affect the nodes.
        let _ = stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush());
    };
    // If no thread can be spawned, the cluster cannot run either.
    let _ = thread::Builder::new().name("report".into()).spawn(print);
}

/// The shell-quoted command for a tool next to this executable, with `--profile` if needed.
fn tool(program: &Path, name: &str, layout: &Layout, is_current: bool) -> String {
    let path = program.with_file_name(name);
    let program = quoted(&path.to_string_lossy());
    if is_current { program } else { format!("{program} --profile {}", layout.profile) }
}

/// Reports that a node exited, and how to restart it.
pub(super) fn ended(ended: &NodeExit, node: &NodeDir, program: &Path) {
    let again = restart_command(node, program);
    let log = node.log();
    stderr::write(&format!("node-{} {}; see {}\n", ended.number, ended.how, log.display()));
    stderr::write(&format!("  to restart it, run: {again}\n"));
}

pub(super) fn stopping() {
    stderr::write("stopping the nodes\n");
}

pub(super) fn stopping_one(node: &NodeDir) {
    stderr::write(&format!("stopping {}\n", node.name()));
}

/// Prints the last log lines of a node that failed to start.
pub(super) fn tail(log: &Path) {
    stderr::write(&format!("last lines of {}:\n", log.display()));
    for line in children::tail(log).lines() {
        stderr::write(&format!("  {line}\n"));
    }
}

fn restart_command(node: &NodeDir, program: &Path) -> String {
    format!(
        "{} run --config {}",
        quoted(&program.to_string_lossy()),
        quoted(&node.config().to_string_lossy())
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(program: &str, is_current: bool) -> String {
        let layout = Layout::of(&DevArgs {
            dir: Some("/x/dev a".into()),
            name: Some("a".parse().unwrap()),
            ..DevArgs::default()
        });
        let addresses = ["127.0.0.1:7700", "127.0.0.1:7701"].map(|a| a.parse().unwrap());
        Ready {
            layout: &layout.unwrap(),
            addresses: &addresses,
            is_current,
            program: Path::new(program),
            pids: &[(1, 11), (2, 12)],
            selection: "",
            zones: None,
        }
        .text()
    }

    #[test]
    fn prints_ready_line_and_example_commands() {
        let text = text("/opt/dynamo/dynamo-node", true);
        assert!(text.starts_with("ready dev-a 127.0.0.1:7700,127.0.0.1:7701\n"), "{text}");
        for line in [
            "\n  /opt/dynamo/dynamo-ctl put cart:42 milk\n",
            "\n  /opt/dynamo/dynamo-top\n",
            "\n  kill -9 12 ",
        ] {
            assert!(text.contains(line), "{line} in {text}");
        }
    }

    #[test]
    fn commands_name_the_profile_and_quote_paths() {
        let text = text("/opt/it's here/dynamo-node", false);
        assert!(text.contains(r"  '/opt/it'\''s here/dynamo-ctl' --profile dev-a get cart:42"), "{text}");
    }
}
