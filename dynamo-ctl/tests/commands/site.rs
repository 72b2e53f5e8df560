//! Emulates the machines in the man pages, so that their commands run as written.
//!
//! Addresses in 192.0.2.x map to loopback, and each machine's `/etc` and `/var` to temporary directories.
//! Stubs replace `scp` and `systemctl`.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use dynamo_testkit::transcript::Step;
use dynamo_testkit::wait::TIMEOUT;
use dynamo_testkit::{Lab, Output, await_until, is_alive, own_network};

/// Each machine and the last octet of its address.
const MACHINES: [(&str, Option<u8>); 6] =
    [("admin", None), ("a", Some(1)), ("b", Some(2)), ("c", Some(3)), ("d", Some(4)), ("e", Some(5))];

pub(crate) struct Site {
    pub(crate) lab: Lab,
    network: String,
}

pub(crate) const PACKAGING: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../shared/packaging");

impl Site {
    /// Creates the empty machines.
    pub(crate) fn new() -> Self {
        let lab = Lab::new();
        for (machine, _) in MACHINES {
            fs::create_dir(lab.path().join(machine)).unwrap();
        }
        let bin = lab.path().join("bin");
        fs::create_dir(&bin).unwrap();
        // Each machine is a local directory, and `node.pid` in it identifies its node.
        for (program, line) in [
            ("chown", "true"),
            ("scp", "exec cp -p \"$@\""),
            ("systemctl", "[ \"$1\" = reload ] && kill -HUP \"$(cat node.pid)\""),
        ] {
            fs::write(bin.join(program), format!("#!/bin/sh\n{line}\n")).unwrap();
            fs::set_permissions(bin.join(program), fs::Permissions::from_mode(0o755)).unwrap();
        }
        Self { lab, network: own_network() }
    }

    /// Rewrites the paths and addresses in a command to their local equivalents.
    fn localised(&self, step: &Step) -> String {
        let root = |machine: &str| self.lab.path().join(machine).display().to_string();
        let mut command = step.command.clone();
        for (machine, number) in MACHINES {
            let Some(number) = number else { continue };
            command = command.replace(&format!("root@192.0.2.{number}:/"), &format!("{}//", root(machine)));
        }
        for place in ["/etc/dynamo", "/var/lib/dynamo"] {
            for before in [' ', '"'] {
                let here = format!("{before}{}{place}", root(&step.machine));
                command = command.replace(&format!("{before}{place}"), &here);
            }
        }
        command.replace("192.0.2.", &format!("{}.", self.network))
    }

    /// Runs a command, and checks its exit status and output against the page.
    pub(crate) fn follow(&self, step: &Step) {
        match step.command.as_str() {
            "systemctl restart dynamo-node" => return self.restart(&step.machine),
            "systemctl disable --now dynamo-node" => return self.stop(&step.machine),
            "systemctl enable --now dynamo-node" => return self.start(&step.machine),
            _ => {}
        }
        let reloads = self.reloads(&step.machine);
        let output = self.run(step);
        let diagnostics =
            || format!("{}$ {}\n{}\n{}", step.machine, step.command, output.stderr, self.logs());
        if !step.output.is_empty() {
            assert_eq!(output.text().lines().collect::<Vec<_>>(), step.output, "{}", diagnostics());
        }
        assert_eq!(output.code, step.code, "{}", diagnostics());
        // Wait for the command to take effect, as it would before a person types the next one.
        if step.command.starts_with("dynamo-node run") {
            let dir = self.lab.path().join(&step.machine).join("var/lib/dynamo");
            self.wait(|| fs::read_dir(&dir).is_ok_and(|mut entries| entries.next().is_some()));
        }
        if step.command.starts_with("systemctl reload") {
            self.wait(|| self.reloads(&step.machine) > reloads);
        }
    }

    /// Restarts a machine's node with the command from the page.
    pub(crate) fn restart(&self, machine: &str) {
        self.stop(machine);
        self.start(machine);
    }

    fn stop(&self, machine: &str) {
        let pid = fs::read_to_string(self.lab.path().join(machine).join("node.pid")).unwrap();
        self.lab.shell(&format!("kill {pid}")).expect_code(0);
        self.wait(|| !is_alive(pid.trim().parse().unwrap()));
    }

    fn start(&self, machine: &str) {
        let command = "dynamo-node run --config /etc/dynamo/node.toml".to_owned();
        self.follow(&Step { machine: machine.to_owned(), command, code: 0, output: Vec::new() });
    }

    fn run(&self, step: &Step) -> Output {
        let dir = self.lab.path().join(&step.machine);
        let localised = self.localised(step);
        // The page runs nodes in their own terminals, so run them in the background.
        let line = if step.command.starts_with("dynamo-node run") {
            format!("{localised} >>node.log 2>&1 </dev/null & echo $! >node.pid")
        } else {
            localised
        };
        self.lab.shell_in(&dir, &line, &[])
    }

    fn wait(&self, condition: impl Fn() -> bool) {
        assert!(await_until(TIMEOUT, condition), "{}", self.logs());
    }

    /// How often a machine's node has reloaded its certificates.
    fn reloads(&self, machine: &str) -> usize {
        self.log(machine).matches("certificates reloaded").count()
    }

    fn log(&self, machine: &str) -> String {
        fs::read_to_string(self.lab.path().join(machine).join("node.log")).unwrap_or_default()
    }

    fn logs(&self) -> String {
        let logs = MACHINES.iter().flat_map(|(machine, _)| [(*machine).to_owned(), self.log(machine)]);
        logs.collect::<Vec<_>>().join("\n")
    }
}
