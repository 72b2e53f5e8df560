//! Holds every command that changes something to the four safeguards of the operations guide.

mod effects;
mod pipelines;
mod table;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::thread;

use dynamo_testkit::Output;

use self::table::{CHANGES, COPIES, Guard, READS};
use crate::fake_hosts::FakeHosts;

const ANNOUNCEMENT: &str = "cluster first: this will ";

/// Each command, and whether it has a dry run.
fn commands() -> BTreeMap<String, bool> {
    fn leaves(command: &clap::Command, name: &str) -> Vec<(String, bool)> {
        if !command.has_subcommands() {
            let has_dry_run = command.get_arguments().any(|argument| argument.get_long() == Some("dry-run"));
            return vec![(name.trim().to_owned(), has_dry_run)];
        }
        command
            .get_subcommands()
            .flat_map(|child| leaves(child, &format!("{name} {}", child.get_name())))
            .collect()
    }
    leaves(&dynamo_ctl::cli::command(), "").into_iter().collect()
}

#[test]
fn every_command_is_listed() {
    let commands = commands();
    let listed: BTreeSet<&str> = CHANGES.iter().map(|(name, ..)| *name).chain(READS.split(", ")).collect();
    assert_eq!(listed, commands.keys().map(String::as_str).collect(), "update safeguards/table.rs");
    assert_eq!(
        READS.split(", ").find(|name| commands[*name]),
        None,
        "a command with a dry run changes something"
    );
}

#[test]
fn every_change_accepts_yes() {
    let root = dynamo_ctl::cli::command();
    for (name, ..) in CHANGES {
        let command = name.split(' ').fold(&root, |group, word| group.find_subcommand(word).unwrap());
        let mut flags = command.get_arguments();
        assert!(flags.any(|flag| flag.get_long() == Some("yes") && flag.get_short() == Some('y')), "{name}");
    }
}

#[test]
fn every_change_is_announced_confirmed_and_based_on_a_current_view() {
    let check = Check { hosts: FakeHosts::with_three_nodes(), violations: Mutex::default() };
    check.set_up();
    check.stale_node_is_not_believed();
    check.unconfirmed_lines_change_nothing();
    check.confirmed_lines_announce_their_effect();
    let violations = check.violations.lock().unwrap();
    assert!(violations.is_empty(), "{}", violations.join("\n"));
}

struct Check {
    hosts: FakeHosts,
    violations: Mutex<Vec<String>>,
}

impl Check {
    fn set_up(&self) {
        let script =
            |lines: &str| self.hosts.admin(0, &format!("set -e; ctl() {{ dynamo-ctl \"$@\"; }}; {lines}"));
        script(
            r#"echo cart > keys.txt; echo '{"key":"cart","value":"imported"}' > values.jsonl
            ctl backup create backups; ctl backup create backups
            ctl profile add guarded --cert admin/admin.pem --address 192.0.2.1:7400 --protected"#,
        );
        self.systemctl("disable", &["c"]);
        script(
            "ctl status --until '.health != \"healthy\"'
            ctl bucket set late; ctl bucket set sessions --ttl 2h --siblings-max 9; ctl cluster set --strict
            ctl put -b late cart one; ctl put -b late cart two; ctl put late:1 value
            ctl put --update greeting late
            ctl counter add -b sessions late:counter; ctl set add -b sessions late:set a; ctl map set -b sessions late:map a 1
            ctl token issue late; ctl node weight node-a 2; ctl plan export plan.json",
        );
    }

    fn systemctl(&self, verb: &str, machines: &[&str]) {
        for machine in machines {
            self.hosts.expect(machine, 0, &format!("systemctl {verb} --now dynamo-node"));
        }
    }

    /// With only node-c up, no line may succeed, report that something does not exist, or leave a destructive change pending.
    fn stale_node_is_not_believed(&self) {
        self.systemctl("disable", &["a", "b"]);
        self.systemctl("enable", &["c"]);
        let lines: Vec<String> = CHANGES
            .iter()
            .filter(|(.., guard)| !matches!(guard, Guard::Files | Guard::OneNode))
            .map(confirmed)
            .collect();
        // They spend their time waiting for the other nodes.
        thread::scope(|scope| {
            for lines in lines.chunks(4) {
                scope.spawn(move || {
                    for line in lines {
                        let output = self.run(&format!("{line} --timeout 2s"));
                        let may_destroy = output.stderr.contains(ANNOUNCEMENT) && output.code == 7;
                        self.require(
                            ![0, 2, 4].contains(&output.code) && !may_destroy,
                            "believed a stale node",
                            line,
                            &output,
                        );
                    }
                });
            }
        });
        // Changes with an unknown outcome must not land during the next check.
        self.systemctl("restart", &["c"]);
        self.systemctl("enable", &["a", "b"]);
        self.hosts.admin(0, "dynamo-ctl status --until '.health == \"healthy\"' --timeout 2m");
        self.hosts.admin(0, "dynamo-ctl repair start --wait");
    }

    fn unconfirmed_lines_change_nothing(&self) {
        let commands = commands();
        let before = self.state();
        for row @ (name, arguments, guard) in CHANGES {
            let line = format!("{name} {arguments}");
            if commands[*name] {
                let output = self.run(&format!("{line} --dry-run"));
                let may_fail = matches!(guard, Guard::Idle | Guard::Files);
                self.require(output.code == 0 || may_fail, "the dry run failed", &line, &output);
            }
            if matches!(guard, Guard::Asks(_) | Guard::Files) {
                let output = self.run(&line);
                let asks =
                    output.stderr.contains(ANNOUNCEMENT) && output.stderr.contains("confirmation required");
                self.require(
                    output.code != 0 && (asks || *guard == Guard::Files),
                    "did not ask",
                    &line,
                    &output,
                );
            }
            if *guard != Guard::Files && !COPIES.contains(name) {
                self.hosts.run("admin", &format!("DYNAMO_PROFILE=guarded dynamo-ctl {}", confirmed(row)));
            }
        }
        let after = self.state();
        let changed =
            before.symmetric_difference(&after).map(|line| format!("changed without consent: {line}"));
        self.violations.lock().unwrap().extend(changed);
    }

    fn confirmed_lines_announce_their_effect(&self) {
        for row in CHANGES.iter().filter(|(.., guard)| matches!(guard, Guard::Asks(_) | Guard::Announces)) {
            if row.0 == "plan clear" {
                self.hosts.admin(0, "dynamo-ctl node weight node-a 3");
            }
            let line = confirmed(row);
            let output = self.run(&confirmed(row));
            self.require(
                output.code == 0 && output.stderr.contains(ANNOUNCEMENT),
                "no announcement",
                &line,
                &output,
            );
        }
    }

    /// The metadata version, the data, the nodes' tasks and processes, and the workstation's files.
    fn state(&self) -> BTreeSet<String> {
        let script = "set -e; dynamo-ctl cluster show --jq '{version}'; dynamo-ctl export --all-buckets | grep -v began
            dynamo-ctl node list --jq '[.items[].draining]'; dynamo-ctl repair status --jq '[.items[].tasks | length]'
            cat ../[abc]/node.pid; find . \"$XDG_CONFIG_HOME\" -type d -print -o -exec cksum {} +";
        self.hosts.admin(0, script).text().lines().map(str::to_owned).collect()
    }

    /// Runs a line on the workstation, and checks its advice.
    fn run(&self, line: &str) -> Output {
        let output = self.hosts.run("admin", &format!("dynamo-ctl --profile first {line}"));
        let is_broken = output.stderr.contains("panicked") || output.stderr.contains("Usage:");
        self.require(!is_broken, "did not run", line, &output);
        let discards = ["rm -r", "empty its data", "wipe"].iter().any(|words| output.stderr.contains(words));
        self.require(!discards, "advised discarding data", line, &output);
        for advice in output.stderr.split('`').filter(|quoted| quoted.starts_with("dynamo-ctl ")) {
            let is_local = !advice.contains("etc/dynamo") && !advice.contains("var/lib");
            self.require(is_local, "advised using a node's file", line, &output);
            let is_aimed = advice.contains("--profile ") || advice.starts_with("dynamo-ctl profile ");
            self.require(is_aimed, "advised a command for the current profile", line, &output);
        }
        output
    }

    fn require(&self, holds: bool, violation: &str, line: &str, output: &Output) {
        if !holds {
            let text = format!("{violation}: `{line}` exited {}\n{}", output.code, output.stderr);
            self.violations.lock().unwrap().push(text);
        }
    }
}

fn confirmed((name, arguments, guard): &(&str, &str, Guard)) -> String {
    let confirmation = if let Guard::Asks(flag) = guard { flag } else { "" };
    format!("{name} {arguments} {confirmation}")
}
