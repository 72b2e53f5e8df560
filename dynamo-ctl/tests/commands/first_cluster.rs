//! `dynamo-first-cluster(7)`, followed word for word: every command that the page shows is typed, in its order, on the machine
//! that its prompt names.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use crate::site::Site;
use dynamo_ctl::packaging::FIRST_CLUSTER;
use dynamo_testkit::transcript::steps;

#[test]
fn the_page_leads_to_a_cluster_of_four_machines() {
    let site = Site::new();
    let steps = steps(FIRST_CLUSTER);
    assert!(steps.len() > 30, "the page has lost its commands");
    steps.iter().for_each(|step| site.follow(step));
    let key = fs::read_to_string(site.lab.path().join("admin/authority/ca.key")).unwrap();
    assert!(key.starts_with("-----BEGIN ENCRYPTED PRIVATE KEY-----"), "{key}");
    for key in ["admin/authority/ca.key", "admin/alice/alice.key", "a/etc/dynamo/node-a.key"] {
        let mode = fs::metadata(site.lab.path().join(key)).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{key}");
    }
    let members = site.lab.ctl(&["node", "list", "-o", "name"]).expect_code(0);
    assert_eq!(members.text(), "node-a\nnode-b\nnode-c\nnode-d\n");
}
