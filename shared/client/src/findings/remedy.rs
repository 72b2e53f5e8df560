//! The commands that fix a finding, and whether a tool may run them.

use shared::wire::vitals::Machine;

use super::viewpoint::Viewpoint;
use crate::shell::{printable, quoted};

/// One command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// The arguments of `dynamo-ctl`, as a shell takes them.
    Ctl(String),
    /// A line for a person to type. It has words that a node supplied, so no tool runs it.
    Shell {
        /// On which machine; `None`: this one.
        host: Option<String>,
        /// The line.
        line: String,
    },
}

/// What running the [`Step::Ctl`] steps of a finding puts at stake.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Risk {
    /// They can be taken back, or change no data; the words say what they cost.
    Reversible(&'static str),
    /// They cannot be taken back; the words say what is lost.
    Irreversible(&'static str),
}

impl Step {
    /// As it is typed. `ctl` is how a command for this cluster begins.
    pub fn line(&self, ctl: &str) -> String {
        match self {
            Self::Ctl(arguments) => format!("{ctl} {arguments}"),
            Self::Shell { line, .. } => line.clone(),
        }
    }

    /// The machine on which it is typed, unless that is this one.
    pub fn host(&self) -> Option<&str> {
        match self {
            Self::Ctl(_) => None,
            Self::Shell { host, .. } => host.as_deref(),
        }
    }

    /// Behind a prompt that names the machine.
    pub fn prompted(&self, ctl: &str) -> String {
        format!("{}$ {}", self.host().unwrap_or_default(), self.line(ctl))
    }

    pub(super) fn at(viewpoint: &Viewpoint, host: &str, line: &str) -> Self {
        Self::Shell { host: (host != viewpoint.host).then(|| printable(host)), line: printable(line) }
    }
}

/// The line that starts a node.
pub(super) fn start(machine: &Machine) -> Option<String> {
    let words: Vec<String> = machine
        .start
        .iter()
        .map(|word| if word == "--config" { word.clone() } else { quoted(word) })
        .collect();
    let by_hand = (!words.is_empty()).then(|| words.join(" "));
    machine.unit.as_ref().map(|unit| format!("sudo systemctl restart {}", quoted(unit))).or(by_hand)
}

/// The line that brings back a node that is silent: from afar, a frozen process looks like a dead one.
pub(super) fn revive(machine: &Machine) -> Option<String> {
    let start = start(machine)?;
    let may_run = machine.unit.is_none() && machine.last_words.is_none();
    Some(if may_run { format!("kill -CONT {} || {start}", machine.pid) } else { start })
}

/// The line that has a node use a new certificate.
pub(super) fn reload(machine: &Machine, is_running: bool) -> Option<String> {
    match &machine.unit {
        Some(unit) => Some(format!("sudo systemctl reload-or-restart {}", quoted(unit))),
        None if is_running => Some(format!("kill -HUP {}", machine.pid)),
        // Its number may be another process's by now, which a hang-up would end.
        None if machine.last_words.is_none() => Some(format!(
            "grep -qs dynamo /proc/{0}/comm && kill -HUP {0} || {1}",
            machine.pid,
            start(machine)?
        )),
        None => start(machine),
    }
}
