//! Redis clients beside a hung disk, and in a burst on a narrow link.

use dynamo_testkit::Lab;

use crate::fixture::{REDIS_PY, script};

#[test]
fn a_node_with_a_hung_disk_gives_up_coordination_and_is_named() {
    let lab = Lab::new();
    lab.require(REDIS_PY);
    let library = lab.clock_library();
    let mut cluster = lab.dev(&["--nodes", "4", "--partitions", "16"]);
    let marker = cluster.directory().join("hung");
    cluster.terminate(3);
    cluster.restart_with(
        3,
        &[("LD_PRELOAD", &library), ("CLOCK_AHEAD_S", "0"), ("SYNC_HANGS_WHILE", marker.to_str().unwrap())],
    );
    lab.await_health();
    script(&lab, &cluster, "hung_disk");
}

#[test]
#[ignore = "long suite"]
fn a_burst_on_a_narrow_link_is_refused_in_part_and_service_returns() {
    let lab = Lab::new();
    lab.require(REDIS_PY);
    let cluster =
        lab.dev(&["--zones", "3", "--latency", "20ms", "--bandwidth", "2Mbit", "--partitions", "16"]);
    script(&lab, &cluster, "resources/burst");
}
