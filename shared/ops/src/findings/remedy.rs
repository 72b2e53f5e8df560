//! The commands that fix a finding, and whether a tool may run them.

use dynamo_types::shell::{printable, quoted};
use dynamo_types::wire::observed::vitals::Machine;

use super::viewpoint::Viewpoint;

/// One command of a fix.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Shell-quoted arguments for `dynamo-ctl`.
    Ctl(String),
    /// A shell command for an operator. It contains text that a node supplied, so tools never run it.
    Shell {
        /// The host to run it on. `None` is the local host.
        host: Option<String>,
        /// The command line.
        line: String,
    },
}

/// The risk of running the [`Step::Ctl`] steps of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Risk {
    /// The steps can be undone, or change no data. The text describes their cost.
    Reversible(&'static str),
    /// The steps cannot be undone. The text describes what is lost.
    Irreversible(&'static str),
}

impl Step {
    /// The full command line. `ctl` is the `dynamo-ctl` invocation for this cluster.
    pub fn line(&self, ctl: &str) -> String {
        match self {
            Self::Ctl(arguments) => format!("{ctl} {arguments}"),
            Self::Shell { line, .. } => line.clone(),
        }
    }

    /// The host to run the command on. `None` is the local host.
    pub fn host(&self) -> Option<&str> {
        match self {
            Self::Ctl(_) => None,
            Self::Shell { host, .. } => host.as_deref(),
        }
    }

    /// The command line, prefixed by a shell prompt with the host name.
    pub fn prompted(&self, ctl: &str) -> String {
        format!("{}$ {}", self.host().unwrap_or_default(), self.line(ctl))
    }

    pub(super) fn at(viewpoint: &Viewpoint, host: &str, line: &str) -> Self {
        Self::Shell { host: (host != viewpoint.host).then(|| printable(host)), line: printable(line) }
    }
}

/// Whether the node is the first process of a container, and so starts only with it.
pub(super) fn is_container(machine: &Machine) -> bool {
    machine.pid == 1
}

/// The shell command that starts a node.
pub(super) fn start(machine: &Machine) -> Option<String> {
    if is_container(machine) {
        return None;
    }
    let words: Vec<String> = machine
        .start
        .iter()
        .map(|word| if word == "--config" { word.clone() } else { quoted(word) })
        .collect();
    let direct_command = (!words.is_empty()).then(|| words.join(" "));
    machine.unit.as_ref().map(|unit| format!("sudo systemctl restart {}", quoted(unit))).or(direct_command)
}

/// The shell command that resumes or restarts an unresponsive node. Remotely, a suspended process looks like
/// a dead one.
pub(super) fn revive(machine: &Machine) -> Option<String> {
    let start = start(machine)?;
    let may_run = machine.unit.is_none() && machine.last_words.is_none();
    Some(if may_run { signal_or("CONT", machine.pid, &start) } else { start })
}

/// The shell command that makes a node load a new certificate.
pub(super) fn reload(machine: &Machine, is_running: bool) -> Option<String> {
    match &machine.unit {
        Some(unit) => Some(format!("sudo systemctl reload-or-restart {}", quoted(unit))),
        None if is_running => Some(format!("kill -HUP {}", machine.pid)),
        None if machine.last_words.is_none() => Some(signal_or("HUP", machine.pid, &start(machine)?)),
        None => start(machine),
    }
}

/// Signals a node if it is running, and starts it otherwise. `kill` alone also succeeds for a zombie, or for
/// another program that has reused the pid.
fn signal_or(signal: &str, pid: u32, start: &str) -> String {
    format!("grep -qs dynamo-node /proc/{pid}/cmdline && kill -{signal} {pid} || {start}")
}
