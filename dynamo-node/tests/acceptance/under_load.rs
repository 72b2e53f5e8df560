//! Nodes are killed and paused under load.

use shared::wire::look::Liveness;

use crate::fixture::{Fixture, NODES};
use crate::load::Load;

/// Each of three nodes is killed and restarted in turn. Then one is paused until it is suspected, and another
/// until it is marked down.
#[test]
fn one_node_after_another_is_killed_and_frozen_and_no_request_fails() {
    let mut fixture = Fixture::tuned(&[], "");
    let load = Load::start(&fixture);
    for n in NODES {
        load.happens(format!("node-{n} is killed"));
        fixture.cluster.kill9(n);
        load.await_more(400);
        load.happens(format!("node-{n} is started"));
        fixture.cluster.restart(n);
        // The next node may fail once this one has caught up.
        fixture.await_compared(n);
        fixture.await_up(n);
        load.happens(format!("node-{n} is compared"));
    }
    for (n, until) in [(2, Liveness::Suspect), (3, Liveness::Down)] {
        load.happens(format!("node-{n} is frozen"));
        fixture.cluster.freeze(n);
        fixture.await_missed(n, until);
        load.await_more(400);
        load.happens(format!("node-{n} is thawed"));
        fixture.cluster.thaw(n);
        fixture.await_up(n);
    }
    load.await_more(100);
    load.happens("the end".to_owned());
    let report = load.finish(&fixture);
    assert!(report.errors.is_empty() && report.lies.is_empty(), "{:#?}", (&report.errors, &report.lies));

    fixture.await_settled(&NODES, report.keys());
    for n in NODES {
        report.read_back_at(&fixture, n);
    }
}

/// As in an upgrade, each node finishes its requests, stops and restarts.
#[test]
fn one_node_after_another_is_restarted_and_no_request_fails() {
    let mut fixture = Fixture::new();
    let load = Load::start(&fixture);
    for n in NODES {
        load.happens(format!("node-{n} stops"));
        fixture.stop(n);
        load.await_more(100);
        load.happens(format!("node-{n} is started"));
        fixture.cluster.restart(n);
        fixture.await_compared(n);
        fixture.await_up(n);
    }
    let report = load.finish(&fixture);
    assert!(report.errors.is_empty() && report.lies.is_empty(), "{:#?}", (&report.errors, &report.lies));

    fixture.await_settled(&NODES, report.keys());
    for n in NODES {
        report.read_back_at(&fixture, n);
    }
}

/// A new client must not wait for an unresponsive node, whichever address it tries first.
#[test]
fn a_newcomer_is_served_while_a_node_is_dead_or_frozen() {
    let mut fixture = Fixture::new();
    let ledger = fixture.write("before", 30);
    for n in NODES {
        fixture.cluster.freeze(n);
        fixture.client = fixture.newcomer();
        fixture.read_back(&ledger);
        fixture.write(&format!("node {n} was frozen"), 10);
        fixture.cluster.thaw(n);
        fixture.await_up(n);
    }
    for n in NODES {
        fixture.cluster.kill9(n);
        fixture.client = fixture.newcomer();
        fixture.read_back(&ledger);
        fixture.write(&format!("node {n} was dead"), 10);
        fixture.cluster.restart(n);
        fixture.await_compared(n);
        fixture.await_up(n);
    }
}

/// All nodes are killed under load. Every acknowledged write was synced on two of them.
#[test]
fn all_nodes_are_killed_at_once_and_everything_acknowledged_is_there() {
    let mut fixture = Fixture::new();
    let load = Load::start(&fixture);
    load.await_more(600);
    for n in NODES {
        fixture.cluster.kill9(n);
    }
    let report = load.abandon(&fixture);
    assert!(report.lies.is_empty(), "{:#?}", report.lies);
    assert!(report.ledger.len() > 200 && !report.words.is_empty());

    for n in NODES {
        fixture.cluster.restart(n);
    }
    // The existing client must recover from its dead connections.
    fixture.read_back(&report.ledger);
    for n in NODES {
        fixture.await_compared(n);
    }
    for n in NODES {
        report.read_back_at(&fixture, n);
    }
}
