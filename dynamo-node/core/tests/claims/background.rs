//! Foreground before background (Dynamo §6.5): each job goes in small steps beside requests, and ends.

use crate::fixture::Fixture;
use dynamo_core::config::Config;
use dynamo_core::message::{Body, Compare};
use shared::id::NodeId;
use shared::quorum::Quorum;
use shared::wire::admin::Admin;
use shared::wire::operation::OperationState;
use shared::wire::plan::Change;
use shared::wire::repair::Scope;

const KEYS: usize = 600;

/// Three nodes with few partitions, so that each has many keys.
fn cluster(partitions: u32) -> Fixture {
    Fixture::cut_into(partitions, 3, Quorum::majority(3).unwrap(), Config::default())
}

fn fill(fixture: &mut Fixture) {
    (0..KEYS).for_each(|key| _ = fixture.put(1, &format!("key-{key}"), "value"));
}

/// Lets time pass with so many gets a second at each of the first two nodes.
fn pass(fixture: &mut Fixture, ms: u64, gets_a_second: u64) {
    for _ in 0..ms / 100 {
        (0..2 * gets_a_second / 10).for_each(|number| _ = fixture.get(1 + number % 2, "other"));
        fixture.pass(100);
    }
}

/// Starts the third node, and waits until it has every key.
fn bring_back(fixture: &mut Fixture, gets_a_second: u64) {
    fixture.heard.clear();
    fixture.start(3);
    for _ in 0..600 {
        if fixture.objects(3) == KEYS {
            return;
        }
        pass(fixture, 100, gets_a_second);
    }
    panic!("it has {} keys", fixture.objects(3));
}

#[test]
fn hints_go_home_in_short_pages_beside_requests() {
    let first_page = |gets_a_second| {
        let mut fixture = cluster(8);
        fixture.stop(3);
        fixture.pass(6_000);
        fill(&mut fixture);
        pass(&mut fixture, 40_000, 0);
        pass(&mut fixture, 2_000, gets_a_second);
        bring_back(&mut fixture, gets_a_second);
        // A page is sent at once, and the next when all of it is confirmed.
        let between = |node| [NodeId(1), NodeId(3)].contains(&node);
        let said = fixture.heard.iter().filter(|said| between(said.from) && between(said.to));
        let until_confirmed = said.take_while(|said| !matches!(said.body, Body::Stored { .. }));
        until_confirmed.filter(|said| matches!(said.body, Body::Replicate(_))).count()
    };
    assert_eq!(first_page(0), Config::default().handoff_window);
    assert_eq!(first_page(100), 8);
}

#[test]
fn an_empty_node_is_refilled_in_short_pages_beside_requests() {
    let first_page = |gets_a_second| {
        let mut fixture = cluster(8);
        fill(&mut fixture);
        fixture.stop(3);
        fixture.wipe(3);
        pass(&mut fixture, 40_000, 0);
        pass(&mut fixture, 2_000, gets_a_second);
        bring_back(&mut fixture, gets_a_second);
        let records = |body: &Body| match body {
            Body::Compare(Compare::Records { records, .. }) => Some(records.len()),
            _ => None,
        };
        fixture.heard.iter().find_map(|said| records(&said.body)).unwrap()
    };
    assert!(first_page(0) > 32 && first_page(100) <= 32);
}

#[test]
fn an_empty_node_gets_each_record_from_one_owner_and_not_from_both() {
    let mut fixture = cluster(1_024);
    fill(&mut fixture);
    fixture.stop(3);
    fixture.wipe(3);
    bring_back(&mut fixture, 0);
    let records = |body: &Body| match body {
        Body::Compare(Compare::Records { records, .. }) => records.len(),
        _ => 0,
    };
    let sent: usize = fixture.heard.iter().map(|said| records(&said.body)).sum();
    assert!(sent < KEYS + KEYS / 4, "{sent}");
}

#[test]
fn a_join_takes_fewer_versions_of_the_state_beside_requests() {
    let versions = |gets_a_second| {
        let mut fixture = cluster(512);
        fixture.arrive(4);
        pass(&mut fixture, 3_000, gets_a_second);
        let join = Change::Join { node: "node-4".parse().unwrap(), weight: 1, zone: None };
        let operation = fixture.change(1, &[join]);
        let version = |fixture: &Fixture| fixture.declared(1).unwrap().state.version;
        let before = version(&fixture);
        pass(&mut fixture, 2_000, gets_a_second);
        let within_two_seconds = version(&fixture) - before;
        assert_eq!(fixture.wait(1, operation), OperationState::Done);
        within_two_seconds
    };
    let (alone, beside) = (versions(0), versions(100));
    assert!(2 * beside <= alone, "{beside} beside requests, {alone} alone");
}

#[test]
fn verification_and_sweeps_go_in_short_pages_beside_requests() {
    let first_page = |gets_a_second, begin: fn(&mut Fixture)| {
        let mut fixture = cluster(8);
        fill(&mut fixture);
        fixture.arrive(4);
        pass(&mut fixture, 40_000, 0);
        pass(&mut fixture, 2_000, gets_a_second);
        begin(&mut fixture);
        for _ in 0..600 {
            if let Some(&rows) = fixture.pages(1).first().or(fixture.pages(2).first()) {
                return rows;
            }
            pass(&mut fixture, 100, gets_a_second);
        }
        panic!("no page was read");
    };
    let verify: fn(&mut Fixture) = |fixture| _ = fixture.admin(1, Admin::Verify(Scope::default())).unwrap();
    let join: fn(&mut Fixture) = |fixture| {
        fixture.change(1, &[Change::Join { node: "node-4".parse().unwrap(), weight: 1, zone: None }]);
    };
    for begin in [verify, join] {
        let (alone, beside) = (first_page(0, begin), first_page(100, begin));
        assert!(2 * beside <= alone, "{beside} rows beside requests, {alone} alone");
    }
}
