//! Transactions and the limits of the application ports. The scripts are in `tests/applications/`.

use std::fs;

use dynamo_testkit::Lab;

use super::applications::script;

const REDIS_PY: &str = "python3 -c 'import redis'";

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
    if !lab.has(REDIS_PY) {
        return;
    }
    let mut cluster = lab.dev(&["--nodes", "1", "--partitions", "16"]);
    let file = cluster.node(1).join("node.toml");
    let config = fs::read_to_string(&file).unwrap();
    fs::write(&file, config.replace("[gateway]\n", "[gateway]\nmemory_bytes_max = 33554432\n")).unwrap();
    cluster.terminate(1);
    cluster.restart(1);
    lab.ctl(&["status", "--until", ".health == \"healthy\"", "--watch=200ms"]).expect_code(0);
    script(&lab, &cluster, "limits");
}
