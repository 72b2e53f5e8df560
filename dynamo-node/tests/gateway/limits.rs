//! The memory budget, script limits and quotas.

use dynamo_testkit::Lab;

use crate::fixture::{REDIS_PY, configured, script};

#[test]
fn connections_share_one_memory_budget_and_limits_have_error_replies() {
    let lab = Lab::new();
    lab.require(REDIS_PY);
    script(
        &lab,
        &configured(&lab, "1", "[gateway]\nmemory_bytes_max = 33554432"),
        "resources/gateway_limits",
    );
}

#[test]
fn limits_leave_keys_whole_and_scripts_of_other_tokens_working() {
    let lab = Lab::new();
    lab.require(REDIS_PY);
    script(&lab, &lab.dev(&["--nodes", "2", "--partitions", "8"]), "commands/script_limits");
}

#[test]
fn a_quota_stops_writes_on_every_interface_until_keys_are_deleted() {
    let lab = Lab::new();
    lab.require(REDIS_PY);
    script(&lab, &lab.dev(&["--nodes", "1", "--partitions", "8"]), "resources/quota");
}

#[test]
fn readers_of_a_huge_conflict_stay_within_a_container() {
    let lab = Lab::new();
    lab.require("type python3");
    script(&lab, &lab.dev(&["--nodes", "4", "--partitions", "16"]), "resources/huge_conflict");
}
