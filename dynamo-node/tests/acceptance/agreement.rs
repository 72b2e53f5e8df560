//! Ring changes need consensus: one of two concurrent commits wins, and none succeeds without a majority.

use std::fs;

use dynamo_client::ClientError;
use shared::error::Failure;
use shared::wire::admin::{Admin, Commit, Done};
use shared::wire::look::Liveness;

use crate::fixture::Fixture;

/// The documented exit code of `dynamo-ctl` for an unmet quorum.
const NO_QUORUM: i32 = 6;

/// The exit code for a missing confirmation.
const USAGE: i32 = 2;

/// The same plan is committed concurrently through two nodes. One commit starts the operation, and the other
/// gets a conflict.
#[test]
fn of_two_administrators_one_begins_the_operation_and_the_other_is_told() {
    let mut fixture = Fixture::of(&["--partitions", "64"]);
    let ledger = fixture.write("before", 60);
    let four = Fixture::name(fixture.add(None));
    fixture.do_with_ctl(&["node", "join", &four]);
    let plan: serde_json::Value = serde_json::from_str(&fixture.do_with_ctl(&["plan", "export"])).unwrap();
    let plan = plan["plan"].as_str().unwrap().parse().unwrap();
    let commit = Admin::Commit(Commit { plan, insist: false, without_majority: None });
    let (one, other) = fixture.runtime.block_on(async {
        let [first, second] = [0, 1].map(|n| fixture.cluster.addresses()[n]);
        tokio::join!(fixture.administrator.ask(first, &commit), fixture.administrator.ask(second, &commit))
    });
    let (won, lost) = if one.is_ok() { (one, other) } else { (other, one) };
    let Ok(Done::Committed { operation, .. }) = won else { panic!("nobody won: {won:?}, {lost:?}") };
    let is_told = matches!(&lost, Err(ClientError::Failed { failure: Failure::Conflict { .. }, .. }));
    assert!(is_told, "{lost:?}");
    fixture.await_operation(&operation.to_string());
    let view = fixture.view().unwrap();
    assert!(view.staged.is_empty() && view.operations.len() == 1, "{view:#?}");
    fixture.await_calm();
    for n in [1, 2, 3, 4] {
        fixture.read_back_at(n, &ledger, 2, false);
    }
}

/// With two of three nodes down, the third serves reads at R=1 but rejects changes. Changes work again when
/// they return, whatever the outcome of the failed one.
#[test]
fn without_a_majority_nothing_is_changed_and_nothing_is_stuck_afterwards() {
    let mut fixture = Fixture::of(&["--partitions", "64"]);
    let ledger = fixture.write("before", 60);
    fixture.do_with_ctl(&["node", "weight", "node-1", "2"]);
    for n in [1, 2] {
        fixture.cluster.kill9(n);
    }
    for n in [1, 2] {
        fixture.await_node(n, "it is down", |node| node.liveness == Some(Liveness::Down));
    }
    let staging = fixture.ctl(&["node", "weight", "node-2", "2"]);
    assert!(staging.code == NO_QUORUM && staging.stderr.contains("no majority"), "{staging:?}");
    let committing = fixture.ctl(&["plan", "commit", "--yes", "--insist"]);
    assert!(committing.code == NO_QUORUM && committing.stderr.contains("no majority"), "{committing:?}");
    assert!(fixture.view().unwrap().operations.is_empty());
    fixture.read_back_at(3, &ledger, 1, false);

    for n in [1, 2] {
        fixture.cluster.restart(n);
    }
    fixture.await_calm();
    let operations: Vec<String> =
        fixture.view().unwrap().operations.iter().map(|operation| operation.id.to_string()).collect();
    operations.iter().for_each(|operation| fixture.await_operation(operation));
    fixture.do_with_ctl(&["node", "weight", "node-3", "3"]);
    let operation = fixture.commit_staged();
    fixture.await_operation(&operation);
    fixture.await_calm();
    assert_eq!(fixture.view().unwrap().nodes[2].weight, 3);
    fixture.read_back(&ledger);
}

/// Three of five nodes are down, and an administrator forces the removal of two. When all restart, only the
/// third is readmitted. Writes from during the outage survive.
#[test]
fn a_majority_that_is_lost_is_done_without_and_what_was_written_meanwhile_is_there() {
    let mut fixture = Fixture::of(&["--nodes", "5", "--partitions", "64"]);
    let before = fixture.write("before", 60);
    let (lost, back) = ([1, 2], 3);
    for n in [1, 2, 3] {
        fixture.cluster.kill9(n);
    }
    for n in [1, 2, 3] {
        fixture.await_node(n, "it is down", |node| node.liveness == Some(Liveness::Down));
    }
    let meanwhile = fixture.write("meanwhile", 60);
    let view = fixture.view().unwrap();
    let removals = lost.map(|n| format!(r#"{{"change":"remove","node":"{}"}}"#, Fixture::name(n))).join(",");
    let plan = format!(
        r#"{{"schema":1,"kind":"plan","cluster":"{}","base_ring_version":{},"changes":[{removals}]}}"#,
        view.cluster, view.ring_version
    );
    fs::write(fixture.home().join("lost.json"), plan).unwrap();
    let commit = ["plan", "commit", "--without-majority", "--file", "lost.json", "--insist", "-o", "name"];
    let unsure = fixture.ctl(&commit);
    assert!(unsure.code == USAGE && unsure.stderr.contains("--confirm=dev"), "{unsure:?}");
    let operation = fixture.do_with_ctl(&[&commit[..], &["--confirm=dev"]].concat()).trim().to_owned();
    assert_ne!(fixture.view().unwrap().lineage, view.lineage);

    for n in [back, lost[0], lost[1]] {
        fixture.cluster.restart(n);
    }
    fixture.await_operation(&operation);
    assert_eq!(fixture.members(), [3, 4, 5]);
    fixture.await_calm();
    let written = meanwhile.and(fixture.write("afterwards", 60));
    for n in lost {
        fixture.await_departed(n);
    }
    for n in fixture.members() {
        fixture.read_back_at(n, &written, 3, true);
        // The forced removal may lose data that only the removed nodes had.
        let left = fixture.runtime.block_on(before.left_at(&fixture.door(n), 3));
        assert!(left > 0, "nothing is left at {}", Fixture::name(n));
    }
}
