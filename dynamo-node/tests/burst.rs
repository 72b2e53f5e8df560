//! Redis clients through a burst on a narrow link.
//!
//! The link must be the bottleneck. As a binary of its own, this test does not compete with others for the CPU.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

#[expect(dead_code, reason = "only the script runner is needed")]
#[path = "gateway/fixture.rs"]
mod fixture;

use dynamo_testkit::Lab;

use crate::fixture::{REDIS_PY, script};

#[test]
fn a_burst_on_a_narrow_link_is_refused_in_part_and_service_returns() {
    let lab = Lab::new();
    if lab.has(REDIS_PY) {
        let cluster =
            lab.dev(&["--zones", "3", "--latency", "20ms", "--bandwidth", "2Mbit", "--partitions", "16"]);
        script(&lab, &cluster, "burst");
    }
}
