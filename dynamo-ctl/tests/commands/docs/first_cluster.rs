//! Runs every command of the first-cluster, operations and backup pages in order, on the machine in its prompt.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use crate::fake_hosts::{FakeHosts, PACKAGING};
use dynamo_ctl::manual::{BACKUP, FIRST_CLUSTER, OPERATIONS};
use dynamo_testkit::transcript::steps;
use dynamo_testkit::{Lab, await_until, own_network, wait::TIMEOUT};

#[test]
fn setup_backup_and_operations_guides_work() {
    let hosts = FakeHosts::new();
    let first = steps(FIRST_CLUSTER);
    let later = [steps(BACKUP), steps(OPERATIONS)].concat();
    assert!(first.len() > 10 && later.len() > 25, "a page has lost its commands");
    first.iter().for_each(|step| hosts.follow(step));
    let key = fs::read_to_string(hosts.lab.path().join("admin/authority/ca.key")).unwrap();
    assert!(key.starts_with("-----BEGIN ENCRYPTED PRIVATE KEY-----"), "{key}");
    for key in [
        "admin/authority/ca.key",
        "admin/admin/admin.key",
        "admin/bundles/node-a.bundle",
        "a/etc/dynamo/node.key",
    ] {
        let mode = fs::metadata(hosts.lab.path().join(key)).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{key}");
    }
    let members = hosts.lab.ctl(&["node", "list", "-o", "name"]).expect_code(0);
    assert_eq!(members.text(), "node-a\nnode-b\nnode-c\nnode-d\n");
    later.iter().for_each(|step| hosts.follow(step));

    // The name that has just left returns as a new node, but not with its old data.
    hosts.admin(0, r#"echo 'node-e = { address = "192.0.2.5:7400", zone = "rack-4" }' >> cluster.toml"#);
    let departed = hosts.admin(11, "dynamo-ctl apply cluster.toml --yes --timeout 2s");
    assert!(departed.stderr.contains("node-e has left the cluster"), "{departed:?}");
    hosts.admin(0, "dynamo-ctl cluster prepare cluster.toml");
    let install = "ssh root@192.0.2.5 dynamo-node install - < bundles/node-e.bundle";
    assert!(hosts.admin(3, install).stderr.contains("has left, stop it, rename "));
    hosts.expect("e", 0, "mv var/lib/dynamo var/lib/dynamo.old");
    hosts.admin(0, install);
    hosts.expect("e", 0, "test -s etc/dynamo/node.key.old");
    hosts.admin(0, "dynamo-ctl apply cluster.toml --yes");
    let returned = hosts.admin(
        0,
        "dynamo-ctl node list --all --jq '.items[] | select(.name == \"node-e\") | .status' | sort",
    );
    assert_eq!(returned.text(), "active\nleft\n");
    hosts.admin(0, "dynamo-ctl node show node-e && dynamo-ctl node drain node-e");
}

#[test]
fn the_steps_of_the_compose_file_make_a_cluster() {
    let lab = Lab::new();
    let setup = |step: &str| {
        lab.bash(&format!("mkdir -p published; PUBLISHED=published sh '{PACKAGING}/container/setup' {step}"))
    };
    let prepare = format!("prepare {}", own_network());
    setup(&prepare).expect_code(0);
    lab.bash("for file in published/node-[123]/node.toml; do sed -i s,/var/lib/dynamo,data, $file; dynamo-node run --config $file >>log 2>&1 & done").expect_code(0);
    // Compose repeats this step until it succeeds, and runs both again at each `up`.
    assert!(await_until(TIMEOUT, || setup("found").code == 0), "{:?}", setup("found"));
    setup(&prepare).expect_code(0);
    setup("found").expect_code(0);
    lab.ctl(&["status", "--until", ".health == \"healthy\""]).expect_code(0);
    assert_eq!(lab.bash("dynamo-ctl put greeting hello >&2 && dynamo-ctl get greeting").text(), "hello");

    // The certificates list host names, and the nodes have only addresses.
    assert_eq!(lab.bash("dynamo-ctl doctor --only gateway -o name").expect_code(0).text(), "");

    let keys = lab.bash("find published/node-2 -name '*.key'");
    assert_eq!(keys.expect_code(0).text(), "published/node-2/node-2.key\n");
    setup("renew").expect_code(0);
    let is_loaded = r#"grep "$(dynamo-ctl cert inspect node-3/node-3.pem --jq .serial)" log"#;
    assert!(await_until(TIMEOUT, || lab.bash(is_loaded).code == 0));
}

/// Runs the real `dynamo-ctl`, and then kills the calling script, once for each command line.
const KILLER: &str = r#"#!/bin/sh
PATH=${PATH#*:} dynamo-ctl "$@" || exit
grep -qsxF -- "$*" interrupted && exit
echo "$*" >>interrupted
kill -KILL $PPID
"#;

#[test]
fn the_compose_file_prepares_its_nodes_despite_interruptions() {
    let lab = Lab::new();
    lab.bash(&format!("mkdir killer && cat >killer/dynamo-ctl <<'END'\n{KILLER}END\nchmod +x killer/*"))
        .expect_code(0);
    let prepare = format!(
        "PATH=$PWD/killer:$PATH PUBLISHED=published sh '{PACKAGING}/container/setup' prepare {} || exit 1",
        own_network()
    );
    let interruptions = (0..20).position(|_| lab.bash(&prepare).code == 0);
    assert!(interruptions.is_some_and(|count| count > 5), "{interruptions:?}");

    lab.ctl(&["profile", "show", "compose"]).expect_code(0);
    for n in 1..=4 {
        let file = format!("published/node-{n}/node.toml");
        lab.bash(&format!("sed -i s,/var/lib/dynamo,data, {file} && dynamo-node check --config {file}"))
            .expect_code(0);
    }
}
