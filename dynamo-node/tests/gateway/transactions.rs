//! Redis transactions and scripts.

use dynamo_testkit::Lab;

use crate::fixture::{REDIS_PY, configured, script};

#[test]
fn the_reply_to_a_transaction_agrees_with_what_it_wrote() {
    let lab = Lab::new();
    lab.require(REDIS_PY);
    script(&lab, &lab.dev(&["--nodes", "1", "--partitions", "16"]), "commands/transactions");
}

#[test]
fn conditional_commands_and_scripts_are_atomic_across_nodes() {
    let lab = Lab::new();
    lab.require(REDIS_PY);
    script(&lab, &lab.dev(&["--nodes", "3", "--partitions", "16"]), "commands/atomic");
}

#[test]
fn a_setting_refuses_transactions_that_are_not_atomic() {
    let lab = Lab::new();
    lab.require(REDIS_PY);
    script(
        &lab,
        &configured(&lab, "1", "[gateway]\nmulti_key_transactions = false"),
        "commands/one_key_only",
    );
}

#[test]
fn a_transfer_between_two_keys_is_refused_by_default() {
    let lab = Lab::new();
    lab.require(REDIS_PY);
    script(&lab, &lab.dev(&["--nodes", "1", "--partitions", "16"]), "commands/several_keys");
}
