//! Runs the README and the tutorial, each on a new cluster. `examples.txt` names the commands that are skipped.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::net::SocketAddr;

use dynamo_testkit::transcript::{Step, steps};
use dynamo_testkit::{Cluster, Lab};

use super::examples::{GUIDES, README, TUTORIAL, run_in_order};

/// The last section of the tutorial, which starts a cluster of its own.
const TWO_SITES: &str = "## Two sites";

#[test]
fn the_commands_of_the_readme_work_in_order() {
    let lab = Lab::new();
    lab.require("type curl redis-cli");
    let cluster = with_pending_node(&lab);
    // A newcomer repeats commands, and that must not end in an error either.
    let steps = with_own_ports(&cluster, steps(README));
    let failures = run_in_order(lab, &[steps.clone(), repeatable(steps)].concat());
    assert!(failures.is_empty(), "{failures}");
}

/// A node that has left needs a new process to join again.
fn repeatable(mut steps: Vec<Step>) -> Vec<Step> {
    steps.retain(|step| !step.command.contains("node join"));
    steps
}

/// The pages have the default ports of node-1, and a test's cluster has free ones.
fn with_own_ports(cluster: &Cluster, mut steps: Vec<Step>) -> Vec<Step> {
    let http = format!("{}/", cluster.gateway(1, "http"));
    let redis = format!("-p {} ", cluster.gateway(1, "redis").parse::<SocketAddr>().unwrap().port());
    for (program, default, own) in [("curl ", "127.0.0.1:7700/", http), ("redis-cli ", "-p 7800 ", redis)] {
        for step in steps.iter_mut().filter(|step| step.command.contains(program)) {
            assert!(step.command.contains(default), "this would not reach the test's cluster: {step:?}");
            step.command = step.command.replace(default, &own);
        }
    }
    steps
}

#[test]
fn the_readme_merges_its_cart_in_either_order() {
    let mut steps = steps(README);
    steps.retain(|step| step.command.contains("cart:bob"));
    assert!(steps.iter().any(|step| step.command == "dynamo-ctl conflict resolve cart:bob"));
    let first_write = steps.iter().position(|step| step.command.contains("--context-in")).unwrap();
    for _ in 0..2 {
        let lab = Lab::new();
        let _cluster = lab.dev(&["--nodes", "1", "--partitions", "8"]);
        let failures = run_in_order(lab, &steps);
        assert!(failures.is_empty(), "{failures}");
        steps.swap(first_write, first_write + 1);
    }
}

#[test]
fn the_commands_of_the_tutorial_and_its_guides_work_in_order() {
    let lab = Lab::new();
    lab.require("type jq curl");
    let cluster = with_pending_node(&lab);
    let steps = [steps(GUIDES), steps(TUTORIAL.split_once(TWO_SITES).unwrap().0)].concat();
    let failures = run_in_order(lab, &with_own_ports(&cluster, steps));
    assert!(failures.is_empty(), "{failures}");
}

#[test]
fn the_tutorial_resolves_a_conflict_between_two_sites() {
    let lab = Lab::new();
    lab.require("type jq");
    let section = TUTORIAL.split_once(TWO_SITES).unwrap().1;
    let flags = section.split('`').find_map(|code| code.strip_prefix("dynamo-node dev --clean ")).unwrap();
    let _cluster = lab.dev(&flags.split(' ').chain(["--partitions", "16"]).collect::<Vec<_>>());
    // `examples.txt` skips lines that start with `dynamo-node dev`, and these have to run.
    let failures = run_in_order(lab, &steps(&section.replace("$ dynamo-node", "$ command dynamo-node")));
    assert!(failures.is_empty(), "{failures}");
}

fn with_pending_node(lab: &Lab) -> Cluster {
    let mut cluster = lab.dev(&["--partitions", "32"]);
    cluster.add(None);
    let is_listed = r#"any(.items[]; .name == "node-4")"#;
    lab.ctl(&["node", "list", "--all", "--until", is_listed, "--watch=200ms"]).expect_code(0);
    cluster
}
