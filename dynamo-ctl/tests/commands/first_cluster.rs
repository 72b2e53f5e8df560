//! Runs every command of the first-cluster, operations and backup pages in order, on the machine in its prompt.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use crate::site::{PACKAGING, Site};
use dynamo_ctl::manual::{BACKUP, FIRST_CLUSTER, OPERATIONS};
use dynamo_testkit::transcript::steps;
use dynamo_testkit::{Lab, await_until, own_network, wait::TIMEOUT};

#[test]
fn setup_backup_and_operations_guides_work() {
    let site = Site::new();
    let (first, later) = (steps(FIRST_CLUSTER), [steps(BACKUP), steps(OPERATIONS)].concat());
    assert!(first.len() > 10 && later.len() > 25, "a page has lost its commands");
    first.iter().for_each(|step| site.follow(step));
    let key = fs::read_to_string(site.lab.path().join("admin/authority/ca.key")).unwrap();
    assert!(key.starts_with("-----BEGIN ENCRYPTED PRIVATE KEY-----"), "{key}");
    for key in [
        "admin/authority/ca.key",
        "admin/admin/admin.key",
        "admin/bundles/node-a.bundle",
        "a/etc/dynamo/node.key",
    ] {
        let mode = fs::metadata(site.lab.path().join(key)).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{key}");
    }
    let members = site.lab.ctl(&["node", "list", "-o", "name"]).expect_code(0);
    assert_eq!(members.text(), "node-a\nnode-b\nnode-c\nnode-d\n");
    later.iter().for_each(|step| site.follow(step));

    // The name that has just left returns as a new node, but not with its old data.
    site.admin(0, r#"echo 'node-e = { address = "192.0.2.5:7400", zone = "rack-4" }' >> cluster.toml"#);
    site.admin(0, "dynamo-ctl cluster prepare cluster.toml");
    let install = "ssh root@192.0.2.5 dynamo-node install - < bundles/node-e.bundle";
    assert!(site.admin(3, install).stderr.contains("has left, stop it, rename "));
    site.expect("e", 0, "mv var/lib/dynamo var/lib/dynamo.old");
    site.admin(0, install);
    site.expect("e", 0, "test -s etc/dynamo/node.key.old");
    site.admin(0, "dynamo-ctl apply cluster.toml --yes");
    let returned = site.admin(
        0,
        "dynamo-ctl node list --all --jq '.items[] | select(.name == \"node-e\") | .status' | sort",
    );
    assert_eq!(returned.text(), "active\nleft\n");
    site.admin(0, "dynamo-ctl node show node-e && dynamo-ctl node drain node-e");
}

#[test]
fn the_steps_of_the_compose_file_make_a_cluster() {
    let lab = Lab::new();
    let setup = |step: &str| {
        lab.bash(&format!("mkdir -p published; PUBLISHED=published sh '{PACKAGING}/container/setup' {step}"))
    };
    let prepare = format!("prepare {}", own_network());
    setup(&prepare).expect_code(0);
    lab.bash("for file in published/node-?/node.toml; do sed -i s,/var/lib/dynamo,data, $file; dynamo-node run --config $file >>log 2>&1 & done").expect_code(0);
    // Compose repeats this step until it succeeds, and runs both again at each `up`.
    assert!(await_until(TIMEOUT, || setup("found").code == 0), "{:?}", setup("found"));
    setup(&prepare).expect_code(0);
    setup("found").expect_code(0);
    lab.ctl(&["status", "--until", ".health == \"healthy\""]).expect_code(0);
    assert_eq!(lab.bash("dynamo-ctl put greeting hello >&2 && dynamo-ctl get greeting").text(), "hello");

    assert_eq!(lab.bash("find published -name '*.key' -not -name 'node-*'").expect_code(0).text(), "");
    setup("renew").expect_code(0);
    let is_loaded = r#"grep "$(dynamo-ctl cert inspect node-3/node-3.pem --jq .serial)" log"#;
    assert!(await_until(TIMEOUT, || lab.bash(is_loaded).code == 0));
}
