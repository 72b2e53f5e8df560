//! Online changes of cluster settings, certificate revocation, and draining.

use crate::fixture::{Fixture, RequestOptions};
use dynamo_core::interface::message::Body;
use dynamo_types::error::Failure;
use dynamo_types::level::Durability;
use dynamo_types::wire::admin::{Done, RevokedCertificate};
use dynamo_types::wire::control::{Command, Query, Report};
use dynamo_types::wire::settings::ClusterConfig;
use dynamo_types::wire::status::DrainStatus;

fn settings(fixture: &mut Fixture, node: u64) -> ClusterConfig {
    match fixture.query(node, Query::Settings) {
        Ok(Report::Settings(config)) => config,
        other => panic!("expected settings, got {other:?}"),
    }
}

fn drain_of(fixture: &mut Fixture, node: u64) -> Option<DrainStatus> {
    match fixture.query(node, Query::Status) {
        Ok(Report::Status(status)) => status.drain,
        other => panic!("no status but {other:?}"),
    }
}

#[test]
fn settings_propagate_and_change_by_compare_and_set() {
    let mut fixture = Fixture::of(3);
    let before = settings(&mut fixture, 1);
    assert_eq!((before.r, before.w, before.siblings_max), (2, 2, 64));
    let after = changed!(before; w: 3, siblings_max: 1, durability: Durability::Buffered);
    let set = |before: &ClusterConfig, version, after: &ClusterConfig| Command::SetCluster {
        before: before.clone(),
        version,
        after: after.clone(),
    };
    assert!(matches!(fixture.admin(2, set(&before, None, &after)), Ok(Done::Set { version: 2 })));
    fixture.run_for(2_000);
    for node in 1..=3 {
        assert_eq!(settings(&mut fixture, node), after, "node {node}");
    }
    let written = fixture.put(1, "cart", "milk");
    assert_eq!((written.replicas, written.durability), (3, Durability::Buffered));
    let second = fixture.put_with(2, "cart", Some("eggs"), &RequestOptions::default());
    assert!(matches!(second, Err(Failure::TooManySiblings { max: 1, .. })), "{second:?}");

    for stale in [set(&before, None, &after), set(&after, Some(1), &before)] {
        let refused = fixture.admin(1, stale);
        assert!(
            matches!(&refused, Err(Failure::Conflict { reason }) if reason.contains("nothing was changed"))
        );
    }
    let one = set(&after, None, &changed!(after; r: 1));
    let other = set(&after, None, &changed!(after; r: 3));
    let results = fixture.admins(&[(1, one), (3, other)]);
    assert_eq!(results.iter().filter(|result| result.is_ok()).count(), 1, "{results:?}");
    let now = settings(&mut fixture, 1);
    for wrong in [
        changed!(now; w: 4),
        changed!(now; r: 0),
        changed!(now; value_bytes_max: 0),
        changed!(now; siblings_max: 0),
    ] {
        assert!(fixture.admin(1, set(&now, None, &wrong)).is_err(), "{wrong:?}");
    }
    assert_eq!(settings(&mut fixture, 1), now);
}

#[test]
fn revocations_propagate_and_self_revocation_is_rejected() {
    let mut fixture = Fixture::of(3);
    let revoke = |serial: &str| Command::Revoke {
        certificates: vec![RevokedCertificate {
            serial: serial.to_owned(),
            holder: Some("client shop".to_owned()),
        }],
    };
    fixture.stop(3);
    assert!(matches!(fixture.admin(1, revoke("0abc")), Ok(Done::Set { version: 2 })));
    assert!(matches!(fixture.admin(2, revoke("0abc")), Ok(Done::Set { .. })), "twice is once");
    fixture.start(3);
    fixture.run_for(5_000);
    for node in 1..=3 {
        let revoked = fixture.cluster(node).revoked;
        assert_eq!(revoked.len(), 1, "node {node}");
        assert_eq!((revoked[0].serial.as_str(), revoked[0].by.as_str()), ("0abc", "admin"));
    }
    // 01 is the serial number of the administrator's own certificate.
    for wrong in ["01", "", "xyz", "0ABC"] {
        let refused = fixture.admin(1, revoke(wrong));
        assert!(matches!(&refused, Err(Failure::Refused { .. })), "{wrong}: {refused:?}");
    }
    let nothing = fixture.admin(1, Command::Revoke { certificates: Vec::new() });
    assert!(matches!(nothing, Err(Failure::Refused { .. })), "{nothing:?}");
}

#[test]
fn a_draining_node_forwards_requests_but_remains_a_replica() {
    let mut fixture = Fixture::of(3);
    assert_eq!(drain_of(&mut fixture, 1), None);
    assert_eq!(fixture.admin(1, Command::Drain { drain: true }), Ok(Done::Begun));
    fixture.run_for(500);
    let drained = drain_of(&mut fixture, 1).unwrap();
    assert!(drained.is_drained() && drained.since_ms >= 500, "{drained:?}");
    for node in 1..=3 {
        let nodes = fixture.cluster(node).nodes;
        let draining: Vec<u64> =
            nodes.iter().filter(|node| node.is_draining).map(|node| node.node.0).collect();
        assert_eq!(draining, [1], "as node {node} knows it");
    }

    let before = fixture.counters(1);
    let all = RequestOptions { w: Some(3), ..RequestOptions::default() };
    assert_eq!(fixture.put_with(1, "cart", Some("milk"), &all).unwrap().replicas, 3, "it counts as ever");
    assert_eq!(fixture.get(1, "cart"), ["milk"]);
    let after = fixture.counters(1);
    assert_eq!((after.puts, after.gets), (before.puts, before.gets), "others coordinated");
    assert!(fixture.count_delivered(|body| matches!(body, Body::Forward { .. })) >= 2);

    // With no other node left, the draining node coordinates.
    fixture.stop(2);
    fixture.stop(3);
    fixture.run_for(6_000);
    let alone = RequestOptions { r: Some(1), ..RequestOptions::default() };
    assert_eq!(fixture.get_with(1, "cart", &alone).unwrap().siblings.len(), 1);
    assert!(fixture.counters(1).gets > after.gets);
    fixture.start(2);
    fixture.start(3);
    fixture.run_for(6_000);

    assert_eq!(fixture.admin(1, Command::Drain { drain: false }), Ok(Done::Begun));
    fixture.run_for(500);
    assert!(fixture.cluster(2).nodes.iter().all(|node| !node.is_draining));
    let puts = fixture.counters(1).puts;
    fixture.put(1, "cart", "eggs");
    assert_eq!(fixture.counters(1).puts, puts + 1, "it coordinates again");

    assert_eq!(fixture.admin(2, Command::Drain { drain: true }), Ok(Done::Begun));
    fixture.stop(2);
    fixture.start(2);
    fixture.run_for(6_000);
    assert_eq!(drain_of(&mut fixture, 2), None, "a restart ends it");
    assert!(fixture.cluster(1).nodes.iter().all(|node| !node.is_draining));
}

#[test]
fn a_draining_node_is_the_last_fallback_and_delivers_its_hints() {
    let mut fixture = Fixture::of(5);
    let owners = fixture.owners("cart");
    let others: Vec<u64> = (1..=5).filter(|node| !owners.contains(node)).collect();
    fixture.stop(owners[0]);
    fixture.run_for(6_000);
    fixture.put(owners[1], "cart", "milk");
    let first = *others.iter().find(|&&node| fixture.hints(node, owners[0]) > 0).unwrap();
    let second = *others.iter().find(|&&node| node != first).unwrap();
    assert_eq!(fixture.admin(first, Command::Drain { drain: true }), Ok(Done::Begun));
    fixture.run_for(500);
    fixture.update(owners[1], "cart", "eggs");
    assert_eq!(fixture.hints(second, owners[0]), 1, "the other one stands in");
    let drained = drain_of(&mut fixture, first).unwrap();
    assert!(drained.is_drained(), "what is kept for an owner that is away stays: {drained:?}");

    fixture.stop(second);
    fixture.run_for(6_000);
    let all = RequestOptions {
        w: Some(3),
        context: Some(fixture.context(owners[1], "cart")),
        ..RequestOptions::default()
    };
    let written = fixture.put_with(owners[1], "cart", Some("bread"), &all).unwrap();
    assert_eq!((written.replicas, written.fallbacks), (3, 1), "nobody else is left to stand in");
    fixture.start(second);
    fixture.start(owners[0]);
    fixture.run_for(6_000);
    assert_eq!(fixture.hints(first, owners[0]), 0);
    assert_eq!(
        fixture
            .get_with(owners[1], "cart", &RequestOptions { r: Some(3), ..RequestOptions::default() })
            .unwrap()
            .siblings
            .len(),
        1
    );
}
