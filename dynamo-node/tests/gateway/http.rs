//! Long polls, typed keys and preconditions over HTTP.

use dynamo_testkit::Lab;

use crate::fixture::{script, with_metrics};

#[test]
fn watchers_of_a_key_share_one_poll() {
    let lab = Lab::new();
    lab.require("command -v python3");
    script(&lab, &with_metrics(&lab, "1"), "web/watchers");
}

#[test]
fn counters_sets_and_maps_are_served_over_http() {
    let lab = Lab::new();
    lab.require("command -v python3");
    let mut cluster = lab.dev(&["--nodes", "3", "--partitions", "8"]);
    script(&lab, &cluster, "web/types_http");
    cluster.terminate(2);
    cluster.terminate(3);
    script(&lab, &cluster, "web/types_http_minority");
}

#[test]
fn http_writes_honour_preconditions() {
    let lab = Lab::new();
    lab.require("type python3");
    let mut cluster = lab.dev(&["--nodes", "3", "--partitions", "8"]);
    lab.ctl(&["bucket", "set", "exact", "--linearizable"]).expect_code(0);
    script(&lab, &cluster, "web/conditional_http");
    cluster.terminate(2);
    cluster.terminate(3);
    script(&lab, &cluster, "web/conditional_http_minority");
}

#[test]
fn a_context_protects_later_writes_and_patch_changes_only_the_ttl() {
    let lab = Lab::new();
    lab.require("type python3");
    let cluster = lab.dev(&["--nodes", "3", "--partitions", "8"]);
    lab.ctl(&["bucket", "set", "shop", "--create", "--conflicts", "lww"]).expect_code(0);
    lab.ctl(&["bucket", "set", "exact", "--linearizable"]).expect_code(0);
    script(&lab, &cluster, "web/contexts");
}
