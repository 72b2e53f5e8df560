//! Nodes are killed and paused under load.

use dynamo_types::wire::status::Liveness;

use crate::fixture::{Fixture, NODES};
use crate::load::Load;

/// Each of three nodes is killed and restarted in turn. Then one is paused until it is suspected, and another
/// until it is marked down.
#[test]
fn rolling_crashes_and_pauses_fail_no_requests() {
    let mut fixture = Fixture::with_config(&[], "");
    let load = Load::start(&fixture);
    for n in NODES {
        load.log_event(format!("node-{n} is killed"));
        fixture.cluster.kill9(n);
        load.await_more(400);
        load.log_event(format!("node-{n} is started"));
        fixture.cluster.restart(n);
        // The next node may fail once this one has caught up.
        fixture.await_caught_up(n);
        fixture.await_up(n);
        load.log_event(format!("node-{n} is compared"));
    }
    for (n, until) in [(2, Liveness::Suspect), (3, Liveness::Down)] {
        load.log_event(format!("node-{n} is frozen"));
        fixture.cluster.freeze(n);
        fixture.await_unreachable(n, until);
        load.await_more(400);
        load.log_event(format!("node-{n} is thawed"));
        fixture.cluster.thaw(n);
        fixture.await_up(n);
    }
    load.await_more(100);
    load.log_event("the end".to_owned());
    let report = load.finish(&fixture);
    assert!(
        report.errors.is_empty() && report.wrong_reads.is_empty(),
        "{:#?}",
        (&report.errors, &report.wrong_reads)
    );

    fixture.await_settled(&NODES, report.keys());
    for n in NODES {
        report.read_back_at(&fixture, n);
    }
}

/// As in an upgrade, each node finishes its requests, stops and restarts.
#[test]
fn rolling_restart_fails_no_requests() {
    let mut fixture = Fixture::new();
    let load = Load::start(&fixture);
    for n in NODES {
        load.log_event(format!("node-{n} stops"));
        fixture.stop(n);
        load.await_more(100);
        load.log_event(format!("node-{n} is started"));
        fixture.cluster.restart(n);
        fixture.await_caught_up(n);
        fixture.await_up(n);
    }
    let report = load.finish(&fixture);
    assert!(
        report.errors.is_empty() && report.wrong_reads.is_empty(),
        "{:#?}",
        (&report.errors, &report.wrong_reads)
    );

    fixture.await_settled(&NODES, report.keys());
    for n in NODES {
        report.read_back_at(&fixture, n);
    }
}

/// A new client must not wait for an unresponsive node, whichever address it tries first.
#[test]
fn new_client_connects_while_a_node_is_dead_or_paused() {
    let mut fixture = Fixture::new();
    let dataset = fixture.write("before", 30);
    for n in NODES {
        fixture.cluster.freeze(n);
        fixture.client = fixture.new_client();
        fixture.read_back(&dataset);
        fixture.write(&format!("node {n} was frozen"), 10);
        fixture.cluster.thaw(n);
        fixture.await_up(n);
    }
    for n in NODES {
        fixture.cluster.kill9(n);
        fixture.client = fixture.new_client();
        fixture.read_back(&dataset);
        fixture.write(&format!("node {n} was dead"), 10);
        fixture.cluster.restart(n);
        fixture.await_caught_up(n);
        fixture.await_up(n);
    }
}

/// All nodes are killed under load. Every acknowledged write was synced on two of them.
#[test]
fn acknowledged_writes_survive_killing_all_nodes() {
    let mut fixture = Fixture::new();
    let load = Load::start(&fixture);
    load.await_more(600);
    for n in NODES {
        fixture.cluster.kill9(n);
    }
    let report = load.abandon(&fixture);
    assert!(report.wrong_reads.is_empty(), "{:#?}", report.wrong_reads);
    assert!(report.dataset.len() > 200 && !report.words.is_empty());

    for n in NODES {
        fixture.cluster.restart(n);
    }
    // The existing client must recover from its dead connections.
    fixture.read_back(&report.dataset);
    for n in NODES {
        fixture.await_caught_up(n);
    }
    for n in NODES {
        report.read_back_at(&fixture, n);
    }
}
