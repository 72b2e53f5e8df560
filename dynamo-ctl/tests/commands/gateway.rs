//! Transactions, long polls and the limits of the application ports. The scripts are in `tests/applications/`.

use std::fs;

use dynamo_testkit::{Cluster, Lab};

use super::applications::script;
use crate::site::own_network;

const REDIS_PY: &str = "python3 -c 'import redis'";

/// Starts a single node, with `settings` replacing the `[gateway]` line of its configuration.
fn one_node(lab: &Lab, settings: &str) -> Cluster {
    let mut cluster = lab.dev(&["--nodes", "1", "--partitions", "16"]);
    let file = cluster.node(1).join("node.toml");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("[gateway]", settings)).unwrap();
    cluster.terminate(1);
    cluster.restart(1);
    lab.ctl(&["status", "--until", ".health == \"healthy\"", "--watch=200ms"]).expect_code(0);
    cluster
}

#[test]
fn the_reply_to_a_transaction_agrees_with_what_it_wrote() {
    let lab = Lab::new();
    if lab.has(REDIS_PY) {
        script(&lab, &lab.dev(&["--nodes", "1", "--partitions", "16"]), "transactions");
    }
}

#[test]
fn connections_share_one_memory_budget_and_limits_have_error_replies() {
    let lab = Lab::new();
    if lab.has(REDIS_PY) {
        script(&lab, &one_node(&lab, "[gateway]\nmemory_bytes_max = 33554432"), "gateway_limits");
    }
}

#[test]
fn watchers_of_a_key_share_one_poll() {
    let lab = Lab::new();
    if lab.has("command -v python3") {
        let settings = format!("[http]\nlisten = \"{}.1:9107\"\n[gateway]", own_network());
        script(&lab, &one_node(&lab, &settings), "watchers");
    }
}

#[test]
fn conditional_commands_and_scripts_are_atomic_across_nodes() {
    let lab = Lab::new();
    if lab.has(REDIS_PY) {
        script(&lab, &lab.dev(&["--nodes", "3", "--partitions", "16"]), "atomic");
    }
}

#[test]
fn limits_leave_keys_whole_and_scripts_of_other_tokens_working() {
    let lab = Lab::new();
    if lab.has(REDIS_PY) {
        script(&lab, &lab.dev(&["--nodes", "2", "--partitions", "8"]), "script_limits");
    }
}

#[test]
fn a_setting_refuses_transactions_that_are_not_atomic() {
    let lab = Lab::new();
    if lab.has(REDIS_PY) {
        script(&lab, &one_node(&lab, "[gateway]\nmulti_key_transactions = false"), "one_key_only");
    }
}

#[test]
fn counters_sets_and_maps_are_served_over_http() {
    let lab = Lab::new();
    if lab.has("command -v python3") {
        let mut cluster = lab.dev(&["--nodes", "3", "--partitions", "8"]);
        script(&lab, &cluster, "types_http");
        cluster.terminate(2);
        cluster.terminate(3);
        script(&lab, &cluster, "types_http_minority");
    }
}
