//! Ring changes need consensus: one of two concurrent commits wins, and none succeeds without a majority.

use std::fs;

use dynamo_client::ClientError;
use dynamo_types::error::Failure;
use dynamo_types::wire::admin::{Commit, Done};
use dynamo_types::wire::control::Command;
use dynamo_types::wire::status::Liveness;

use crate::fixture::Fixture;

/// The documented exit code of `dynamo-ctl` for an unmet quorum.
const NO_QUORUM: i32 = 6;

/// The exit code for a missing confirmation.
const USAGE: i32 = 2;

/// The same plan is committed concurrently through two nodes. One commit starts the operation, and the other
/// gets a conflict.
#[test]
fn one_of_two_concurrent_commits_conflicts() {
    let mut fixture = Fixture::of(&["--partitions", "64"]);
    let dataset = fixture.write("before", 60);
    let four = Fixture::name(fixture.add(None));
    fixture.ctl_ok(&["node", "join", &four]);
    let plan: serde_json::Value = serde_json::from_str(&fixture.ctl_ok(&["plan", "export"])).unwrap();
    let plan = plan["plan"].as_str().unwrap().parse().unwrap();
    let commit = Command::Commit(Commit { plan, insist: false, without_majority: None });
    let (one, other) = fixture.runtime.block_on(async {
        let [first, second] = [0, 1].map(|n| fixture.cluster.addresses()[n]);
        let send = async |address| fixture.administrator.command(&[address], &commit).await;
        tokio::join!(send(first), send(second))
    });
    let (won, lost) = if one.is_ok() { (one, other) } else { (other, one) };
    let Ok(Done::Committed { operation, .. }) = won else { panic!("nobody won: {won:?}, {lost:?}") };
    let is_conflict = matches!(&lost, Err(ClientError::Failed { failure: Failure::Conflict { .. }, .. }));
    assert!(is_conflict, "{lost:?}");
    fixture.await_operation(&operation.to_string());
    let view = fixture.view().unwrap();
    assert!(view.staged.is_empty() && view.operations.len() == 1, "{view:#?}");
    fixture.await_healthy();
    for n in [1, 2, 3, 4] {
        fixture.read_back_at(n, &dataset, 2, false);
    }
}

/// With two of three nodes down, the third serves reads at R=1 but rejects changes. Changes work again when
/// they return, whatever the outcome of the failed one.
#[test]
fn changes_fail_without_a_majority_and_work_after_recovery() {
    let mut fixture = Fixture::of(&["--partitions", "64"]);
    let dataset = fixture.write("before", 60);
    fixture.ctl_ok(&["node", "weight", "node-1", "2"]);
    for n in [1, 2] {
        fixture.cluster.kill9(n);
    }
    for n in [1, 2] {
        fixture.await_node(n, "it is down", |node| node.liveness == Some(Liveness::Down));
    }
    let staging = fixture.ctl(&["node", "weight", "node-2", "2"]);
    assert!(staging.code == NO_QUORUM && staging.stderr.contains("no majority"), "{staging:?}");
    let committing = fixture.ctl(&["plan", "commit", "--yes", "--force"]);
    assert!(committing.code == NO_QUORUM && committing.stderr.contains("no majority"), "{committing:?}");
    assert_eq!(fixture.view().unwrap().operations, []);
    fixture.read_back_at(3, &dataset, 1, false);

    for n in [1, 2] {
        fixture.cluster.restart(n);
    }
    fixture.await_healthy();
    let operations: Vec<String> =
        fixture.view().unwrap().operations.iter().map(|operation| operation.id.to_string()).collect();
    operations.iter().for_each(|operation| fixture.await_operation(operation));
    fixture.ctl_ok(&["node", "weight", "node-3", "3"]);
    let operation = fixture.commit_staged();
    fixture.await_operation(&operation);
    fixture.await_healthy();
    assert_eq!(fixture.view().unwrap().nodes[2].weight, 3);
    fixture.read_back(&dataset);
}

/// Three of five nodes are down, and an administrator forces the removal of two. When all restart, only the
/// third is readmitted. Writes from during the outage survive.
#[test]
fn forced_removal_recovers_from_a_lost_majority() {
    let mut fixture = Fixture::of(&["--nodes", "5", "--partitions", "64"]);
    let before = fixture.write("before", 60);
    let lost = [1, 2];
    let back = 3;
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
    let commit = ["plan", "commit", "--without-majority", "--file", "lost.json", "--force", "-o", "name"];
    let unsure = fixture.ctl(&commit);
    assert!(unsure.code == USAGE && unsure.stderr.contains("--confirm=dev"), "{unsure:?}");
    let operation = fixture.ctl_ok(&[&commit[..], &["--confirm=dev"]].concat()).trim().to_owned();
    assert_ne!(fixture.view().unwrap().lineage, view.lineage);

    for n in [back, lost[0], lost[1]] {
        fixture.cluster.restart(n);
    }
    fixture.await_operation(&operation);
    assert_eq!(fixture.members(), [3, 4, 5]);
    fixture.await_healthy();
    let written = meanwhile.and(fixture.write("afterwards", 60));
    for n in lost {
        fixture.await_departed(n);
    }
    for n in fixture.members() {
        fixture.read_back_at(n, &written, 3, true);
        // The forced removal may lose data that only the removed nodes had.
        let left = fixture.runtime.block_on(before.count_present_at(&fixture.node_client(n), 3));
        assert!(left > 0, "nothing is left at {}", Fixture::name(n));
    }
}
