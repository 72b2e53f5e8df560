//! Emulates the machines in the man pages, so that their commands run as written.
//!
//! Addresses in 192.0.2.x map to loopback, and each machine's `/etc` and `/var` to temporary directories.
//! The scripts in this directory replace `ssh`, `scp` and `systemctl`.

use std::fs;
use std::os::unix::fs::symlink;

use dynamo_ctl::manual::FIRST_CLUSTER;
use dynamo_testkit::transcript::{Step, steps};
use dynamo_testkit::wait::TIMEOUT;
use dynamo_testkit::{Lab, Output, await_until, own_network};

const NODES: [&str; 5] = ["a", "b", "c", "d", "e"];

/// Commands that would prompt for the CA's passphrase.
const PROMPTING: [&str; 4] = ["cluster prepare", "cert init", "cert issue", "cert renew"];

pub(crate) struct FakeHosts {
    pub(crate) lab: Lab,
    network: String,
    /// The environment of every command.
    settings: Vec<(&'static str, String)>,
}

pub(crate) const PACKAGING: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../shared/packaging");

impl FakeHosts {
    /// Creates the empty machines.
    pub(crate) fn new() -> Self {
        let lab = Lab::new();
        lab.shell(&format!(
            "mkdir bin admin ca {} && umask 077 && echo correct horse > passphrase",
            NODES.join(" ")
        ))
        .expect_code(0);
        for program in ["ssh", "scp", "systemctl", "chown"] {
            symlink(
                format!("{}/tests/commands/fake_hosts/{program}", env!("CARGO_MANIFEST_DIR")),
                lab.path().join("bin").join(program),
            )
            .unwrap();
        }
        Self { lab, network: own_network(), settings: Vec::new() }
    }

    /// Shifts the clock of every program that starts from now on.
    pub(crate) fn set_days_ahead(&mut self, days: i64) {
        // Compile the library only once, because running nodes have it mapped.
        let library =
            self.settings.first().map_or_else(|| self.lab.clock_library(), |(_, path)| path.clone());
        self.settings = vec![("LD_PRELOAD", library), ("CLOCK_AHEAD_S", (days * 86_400).to_string())];
    }

    /// Runs printed advice on the workstation, where the nodes' files would not exist.
    #[track_caller]
    pub(crate) fn follow_advice(&self, code: i32, line: &str) -> Output {
        for machine in NODES {
            let files = format!("{}/{machine}/", self.lab.path().display());
            assert!(!line.contains(&files), "`{line}` needs a file of machine {machine}");
        }
        self.admin(code, line)
    }

    /// Follows the first-cluster page up to its fourth node.
    pub(crate) fn with_three_nodes() -> Self {
        let hosts = Self::new();
        steps(FIRST_CLUSTER)
            .iter()
            .take_while(|step| !step.command.contains("node-d"))
            .for_each(|step| hosts.follow(step));
        hosts
    }

    /// Runs a command, and checks its exit status and output against the page.
    pub(crate) fn follow(&self, step: &Step) {
        let nodes = || NODES.into_iter().take(3);
        let reloads: Vec<usize> = nodes().map(|machine| self.reloads(machine)).collect();
        let output = self.expect(&step.machine, step.code, &step.command);
        if !step.output.is_empty() {
            assert_eq!(
                output.text().lines().collect::<Vec<_>>(),
                step.output,
                "{}$ {}",
                step.machine,
                step.command
            );
        }
        // Wait for the files to be loaded, as they would be before a person types the next command.
        if step.command.contains("scp ") {
            assert!(
                await_until(TIMEOUT, || nodes()
                    .zip(&reloads)
                    .all(|(machine, before)| self.reloads(machine) > *before)),
                "{}",
                self.logs()
            );
        }
    }

    /// Runs a line on a machine, and checks its exit status.
    #[track_caller]
    pub(crate) fn expect(&self, machine: &str, code: i32, line: &str) -> Output {
        let output = self.run(machine, line);
        assert_eq!(
            output.code,
            code,
            "{machine}$ {line}\n{}{}\n{}",
            output.text(),
            output.stderr,
            self.logs()
        );
        output
    }

    /// Like [`Self::expect`], on the workstation.
    #[track_caller]
    pub(crate) fn admin(&self, code: i32, line: &str) -> Output {
        self.expect("admin", code, line)
    }

    pub(crate) fn run(&self, machine: &str, line: &str) -> Output {
        let prompts = PROMPTING.iter().any(|command| line.starts_with(&format!("dynamo-ctl {command} ")));
        let answer = if prompts { " --passphrase-file ~/passphrase" } else { "" };
        let line = line.replace("192.0.2.", &format!("{}.", self.network)) + answer;
        let settings: Vec<_> = self.settings.iter().map(|(name, value)| (*name, value.as_str())).collect();
        self.lab.shell_in(&self.lab.path().join(machine), &line, &settings)
    }

    /// How often a machine's node has reloaded its certificates.
    fn reloads(&self, machine: &str) -> usize {
        self.log(machine).matches("certificates reloaded").count()
    }

    pub(crate) fn log(&self, machine: &str) -> String {
        fs::read_to_string(self.lab.path().join(machine).join("node.log")).unwrap_or_default()
    }

    fn logs(&self) -> String {
        let tail = |machine| self.log(machine).lines().rev().take(8).collect::<Vec<_>>().join("\n");
        NODES.map(|machine| format!("{machine}:\n{}\n", tail(machine))).concat()
    }
}
