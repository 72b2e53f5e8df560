//! Write order and expiry under clock skew and delays, and nodes with stale metadata.

use dynamo_testkit::Lab;

use crate::fixture::{REDIS_PY, script};

#[test]
fn skewed_clocks_lose_no_write_through_any_interface() {
    let lab = Lab::new();
    lab.require(REDIS_PY);
    let library = lab.clock_library();
    let mut cluster = lab.dev(&["--partitions", "16"]);
    for (node, ahead_s) in [(1, "1"), (3, "7200")] {
        cluster.kill9(node);
        cluster.restart_with(node, &[("LD_PRELOAD", &library), ("CLOCK_AHEAD_S", ahead_s)]);
        lab.await_health();
    }
    script(&lab, &cluster, "skewed_clocks");
}

#[test]
fn abandoned_commands_undo_no_later_write() {
    let lab = Lab::new();
    lab.require("type python3");
    script(&lab, &lab.dev(&["--zones", "3", "--partitions", "8"]), "abandoned");
}

#[test]
fn a_node_with_stale_metadata_denies_no_key_and_no_token() {
    let lab = Lab::new();
    lab.require(REDIS_PY);
    let mut cluster = lab.dev(&["--partitions", "16"]);
    cluster.kill9(3);
    lab.ctl(&["bucket", "set", "redis-0", "--conflicts", "lww"]).expect_code(0);
    lab.ctl(&["put", "--bucket", "redis-0", "key", "value"]).expect_code(0);
    let token = lab.ctl(&["token", "issue", "late"]).expect_code(0);
    std::fs::write(lab.path().join("token"), token.text()).unwrap();
    cluster.freeze(1);
    cluster.freeze(2);
    cluster.restart(3);
    script(&lab, &cluster, "stale_metadata");
}
