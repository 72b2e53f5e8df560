//! Sentinel discovery with stock clients, and RENAME.

use dynamo_testkit::Lab;

use crate::fixture::{REDIS_PY, configured, script};

#[test]
fn sentinel_clients_survive_a_kill_and_a_rolling_restart() {
    let lab = Lab::new();
    lab.require(&format!("{REDIS_PY} && node -e 'require(\"ioredis\")'"));
    let mut cluster = lab.dev(&["--partitions", "16"]);
    cluster.reconfigure(1, "anonymous = true", "anonymous = false");
    lab.await_health();
    script(&lab, &cluster, "sentinel/sentinel");
}

#[test]
fn sentinel_clients_leave_a_drained_or_isolated_node() {
    let lab = Lab::new();
    lab.require(&format!("{REDIS_PY} && ruby -e 'require \"redis\"'"));
    script(
        &lab,
        &lab.dev(&["--nodes", "3", "--zones", "3", "--latency", "1ms", "--partitions", "16"]),
        "sentinel/sentinel_isolated",
    );
}

#[test]
fn sentinel_clients_leave_a_node_before_its_decommission_ends() {
    let lab = Lab::new();
    lab.require(REDIS_PY);
    script(&lab, &lab.dev(&["--nodes", "4", "--partitions", "16"]), "sentinel/sentinel_decommission");
}

#[test]
#[ignore = "long suite"]
fn sentinel_clients_stay_if_no_node_is_better() {
    let lab = Lab::new();
    lab.require("type python3");
    script(&lab, &lab.dev(&["--nodes", "5", "--partitions", "16"]), "sentinel/sentinel_minority");
}

#[test]
fn rename_keeps_type_and_ttl_and_drops_no_concurrent_write() {
    let lab = Lab::new();
    lab.require(REDIS_PY);
    let cluster = configured(&lab, "3", "[gateway]\nmulti_key_transactions = false");
    script(&lab, &cluster, "commands/rename");
    script(&lab, &cluster, "commands/rename_races");
}
