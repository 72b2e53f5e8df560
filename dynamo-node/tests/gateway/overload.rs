//! Redis clients beside a hung disk.

use dynamo_testkit::Lab;

use crate::fixture::{REDIS_PY, script};

#[test]
fn a_node_with_a_hung_disk_gives_up_coordination_and_is_named() {
    let lab = Lab::new();
    if !lab.has(REDIS_PY) {
        return;
    }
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
