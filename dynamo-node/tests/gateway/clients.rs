//! Client accounting, rate limits, the slow log and Redis introspection.

use dynamo_testkit::Lab;

use crate::fixture::{script, with_metrics};

const TOOLS: &str = "type redis-cli && python3 -c 'import redis'";

#[test]
fn clients_are_counted_named_and_limited_over_every_protocol() {
    let lab = Lab::new();
    lab.require(TOOLS);
    let cluster = with_metrics(&lab, "2");
    script(&lab, &cluster, "resources/accounting");
}

#[test]
fn a_failure_has_the_same_code_on_every_interface() {
    let lab = Lab::new();
    lab.require("type python3");
    script(&lab, &with_metrics(&lab, "1"), "error_codes");
}

#[test]
#[cfg(target_os = "linux")]
fn a_node_out_of_connections_or_descriptors_answers_with_an_error() {
    let lab = Lab::new();
    lab.require(TOOLS);
    script(&lab, &with_metrics(&lab, "1"), "resources/descriptors");
}

#[test]
fn the_slow_log_blames_a_remote_disk_even_for_forwarded_writes() {
    let lab = Lab::new();
    lab.require(TOOLS);
    let library = lab.clock_library();
    let mut cluster = lab.dev(&["--nodes", "4", "--partitions", "16"]);
    cluster.terminate(3);
    cluster.restart_with(3, &[("LD_PRELOAD", &library), ("CLOCK_AHEAD_S", "0"), ("SYNC_MS", "150")]);
    lab.await_health();
    script(&lab, &cluster, "slow_log");
}
