//! Follows the printed advice about certificates from a workstation that has none of the nodes' files.

use dynamo_ctl::manual::{AUTHORITY, FIRST_CLUSTER};
use dynamo_testkit::await_until;
use dynamo_testkit::transcript::steps;
use dynamo_testkit::wait::TIMEOUT;

use crate::fake_hosts::FakeHosts;

const PREPARE: &str = "dynamo-ctl cluster prepare cluster.toml";
const READ_ALL: &str = "dynamo-ctl get greeting --r 3 --strict";
const INSTALL_A: &str = "ssh root@192.0.2.1 dynamo-node install - < bundles/node-a.bundle";

#[test]
fn printed_commands_replace_expiring_revoked_and_expired_certificates() {
    let mut hosts = FakeHosts::new();
    for step in steps(FIRST_CLUSTER).iter().take_while(|step| !step.command.contains("node-d")) {
        hosts.set_days_ahead(if step.command == PREPARE { -355 } else { 0 });
        hosts.follow(step);
    }
    hosts.admin(0, "rm -r bundles");
    expiring(&hosts);
    revoked(&hosts);
    colleague(&hosts);
    one_expired(&mut hosts);
    all_expired(&mut hosts);
}

/// The commands that a message gives for the machine that printed it.
fn commands(text: &str) -> Vec<String> {
    text.lines().filter_map(|line| Some(line.trim_start().strip_prefix("$ ")?.to_owned())).collect()
}

fn follow(hosts: &FakeHosts, lines: &[String]) {
    assert!(!lines.is_empty(), "there is no advice");
    for line in lines {
        hosts.follow_advice(0, line);
    }
}

/// Waits until `doctor` says `words`, and returns its commands.
fn advice(hosts: &FakeHosts, options: &str, words: &str) -> Vec<String> {
    let mut text = String::new();
    let is_found = await_until(TIMEOUT, || {
        let output = hosts.run("admin", &format!("dynamo-ctl doctor {options}"));
        text = format!("{}{}", output.text(), output.stderr);
        text.contains(words)
    });
    assert!(is_found && !text.contains("UNIX"), "{text}");
    commands(&text)
}

fn await_all_replicas(hosts: &FakeHosts) {
    let read = || hosts.run("admin", READ_ALL);
    assert!(await_until(TIMEOUT, || read().text() == "hello"), "{:?}", read());
}

fn stop(hosts: &FakeHosts, machines: &str) {
    hosts.admin(
        0,
        &format!(
            "for n in {machines}; do ssh root@192.0.2.$n systemctl disable --now dynamo-node & done; wait"
        ),
    );
}

fn checksums(hosts: &FakeHosts) -> String {
    hosts.admin(0, "find . ~/config -type f -exec cksum {} + | sort").text().to_owned()
}

fn expiring(hosts: &FakeHosts) {
    let lines = advice(hosts, "--only certificate-ends", " 0 unreachable");
    follow(hosts, &lines);
    assert_eq!(lines.len(), 2, "one command for the nodes, and one for the profile: {lines:?}");
    for machine in ["a", "b", "c"] {
        let is_renewed =
            hosts.expect(machine, 0, "dynamo-ctl cert inspect etc/dynamo/node.pem --jq '.days_left > 360'");
        assert_eq!(is_renewed.text(), "true\n");
    }
}

fn revoked(hosts: &FakeHosts) {
    // Its open connections still use the certificate from before the renewal.
    hosts.expect("c", 0, "systemctl restart dynamo-node");
    await_all_replicas(hosts);
    hosts.admin(0, "dynamo-ctl cert revoke node-c --confirm node-c");
    assert!(await_until(TIMEOUT, || hosts.run("admin", READ_ALL).code != 0));
    follow(hosts, &advice(hosts, "--only cut-off --node node-c", "its certificate was revoked"));
    await_all_replicas(hosts);
}

/// Someone has only the cluster file.
fn colleague(hosts: &FakeHosts) {
    let prepare = format!("DYNAMO_CONFIG=$PWD/config.toml {PREPARE} --no-passphrase --timeout 1m");
    let refused =
        hosts.expect("ca", 9, &format!("cp ../admin/cluster.toml . && touch config.toml && {prepare}"));
    assert!(refused.stderr.contains("a cluster is already running at"), "{refused:?}");
    assert_eq!(hosts.expect("ca", 0, "ls && cat config.toml").text(), "cluster.toml\nconfig.toml\n");

    hosts.expect(
        "ca",
        0,
        "DYNAMO_CONFIG=$PWD/config.toml dynamo-ctl cert init --dir authority --no-passphrase",
    );
    assert!(hosts.expect("ca", 0, &prepare).stderr.contains("has another CA"));
    let foreign = hosts.expect("ca", 3, INSTALL_A);
    assert!(foreign.stderr.contains("keep the data directory: the bundle is from another CA"), "{foreign:?}");
}

/// Only the clock of `doctor` is ahead, so that the node can load a certificate that it finds expired.
fn one_expired(hosts: &mut FakeHosts) {
    hosts.admin(0, "dynamo-ctl cert renew ../b/etc/dynamo/node.pem --dir authority --days 1");
    hosts.admin(0, "dynamo-ctl node reload node-b && rm -r bundles");
    hosts.set_days_ahead(2);
    let lines = advice(hosts, "--only certificate-ends", "the certificate of node-b");
    hosts.set_days_ahead(0);
    follow(hosts, &lines);
    hosts.set_days_ahead(2);
    advice(hosts, "--only certificate-ends", "no matching problems");
}

fn all_expired(hosts: &mut FakeHosts) {
    // This leaves the CA's directory as release 0.4 made it.
    hosts.admin(0, "rm -r bundles authority/node-ids");
    hosts.set_days_ahead(400);
    let lines = advice(hosts, "", "your certificate has expired");
    let [renew, prepare, installs @ ..] = lines.as_slice() else { panic!("{lines:?}") };
    let before = checksums(hosts);
    let fetches = commands(&hosts.follow_advice(9, prepare).stderr);
    assert_eq!(checksums(hosts), before, "the refusal changed a file");
    assert!(AUTHORITY.contains(fetches[0].split_once(" cat ").unwrap().1), "{fetches:?}");
    hosts.follow_advice(0, renew);
    assert_eq!(advice(hosts, "", "a node's certificate has expired"), lines[1..]);

    follow(hosts, &fetches[..1]);
    follow(hosts, &commands(&hosts.follow_advice(9, prepare).stderr));
    wrong_id(hosts);

    stop(hosts, "1 2 3");
    let failed = hosts.admin(2, "ssh root@192.0.2.1 dynamo-node run");
    assert!(failed.stderr.contains("cluster prepare` on the CA host"), "{failed:?}");
    hosts.admin(0, "rm -r bundles");
    hosts.follow_advice(0, prepare);
    follow(hosts, installs);
    await_all_replicas(hosts);
}

/// Release 0.4 gave bundles new ids while the cluster did not respond.
fn wrong_id(hosts: &FakeHosts) {
    hosts.admin(0, "echo node-a 00000000000000aa >> authority/node-ids");
    hosts.admin(0, PREPARE);
    let refused = hosts.admin(3, INSTALL_A).stderr;
    assert!(!refused.contains("FORMAT") && !refused.contains("empty"), "{refused}");
    hosts.follow_advice(0, refused.split('`').nth(1).unwrap());
    let swapped = hosts.admin(3, &INSTALL_A.replace("node-a", "node-b"));
    assert!(swapped.stderr.contains("this machine is node-a, so install"), "{swapped:?}");
}
