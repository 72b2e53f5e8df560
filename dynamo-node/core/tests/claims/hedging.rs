//! Hedged reads: a busy node queries R owners, and the others only when needed.

use dynamo_core::config::Config;
use dynamo_core::interface::message::Body;
use dynamo_core::store::Change;
use dynamo_types::quorum::Quorum;
use dynamo_types::token::leaf_of;

use crate::fixture::records::record_of;
use crate::fixture::requests::texts;
use crate::fixture::{Fixture, RequestOptions};

/// Three nodes that always hedge reads, with one key.
fn hedging_cluster() -> Fixture {
    let config = Config { lean_from_gets_per_second: 0, ..Config::default() };
    let mut fixture = Fixture::configured(3, Quorum::DEFAULT, config);
    fixture.put(1, "cart", "milk");
    advance_to_offset(&mut fixture, 1);
    fixture
}

/// Advances to this offset in the 16 ms sampling cycle. At offset 0, gets query all owners.
fn advance_to_offset(fixture: &mut Fixture, ms: u64) {
    fixture.now_ms = (fixture.now_ms + 1).next_multiple_of(16) + ms;
}

/// Reads through node 1. Returns the values and the peers queried.
fn get(fixture: &mut Fixture) -> (Vec<String>, Vec<u64>) {
    fixture.delivered.clear();
    let found = fixture.get(1, "cart");
    let reads = fixture.delivered.iter().filter(|message| matches!(message.body, Body::Read { .. }));
    (found, reads.map(|message| message.to.0).collect())
}

/// The peer that a get queries first, and the hedge target.
fn first_and_hedge_target(fixture: &mut Fixture) -> (u64, u64) {
    let (found, asked) = get(fixture);
    assert_eq!((found, asked.len()), (vec!["milk".to_owned()], 1));
    (asked[0], 5 - asked[0])
}

#[test]
fn reads_are_hedged_only_under_load() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    let mut asked_after = |gets: u32| {
        fixture.run_for(1_000);
        (0..gets).for_each(|_| _ = fixture.get(1, "cart"));
        fixture.run_for(1_000);
        advance_to_offset(&mut fixture, 1);
        get(&mut fixture).1.len()
    };
    assert_eq!([100, 400, 100].map(&mut asked_after), [2, 1, 2]);
}

#[test]
fn a_silent_owner_becomes_the_hedge_target() {
    let mut fixture = hedging_cluster();
    let (asked, hedge_target) = first_and_hedge_target(&mut fixture);
    fixture.lose(asked, 1);
    let before_ms = fixture.now_ms;
    assert_eq!(get(&mut fixture), (vec!["milk".to_owned()], vec![asked, hedge_target]));
    assert_eq!(fixture.now_ms - before_ms, 50, "the fixture's shortest wait");
    advance_to_offset(&mut fixture, 1);
    assert_eq!(first_and_hedge_target(&mut fixture), (hedge_target, asked));
}

#[test]
fn a_mismatch_queries_and_repairs_the_hedge_target() {
    let mut fixture = hedging_cluster();
    let (asked, hedge_target) = first_and_hedge_target(&mut fixture);
    fixture.insert_record(asked, "cart", &record_of(7));
    assert_eq!(get(&mut fixture).0.len(), 2);
    assert_eq!(fixture.object(hedge_target, "cart"), fixture.object(asked, "cart"));
}

#[test]
fn a_stale_hedge_target_is_repaired_by_a_sampled_get() {
    let mut fixture = hedging_cluster();
    let (asked, hedge_target) = first_and_hedge_target(&mut fixture);
    for node in [1, asked] {
        fixture.insert_record(node, "cart", &record_of(7));
    }
    get(&mut fixture);
    assert_ne!(fixture.object(hedge_target, "cart"), fixture.object(1, "cart"));
    advance_to_offset(&mut fixture, 0);
    get(&mut fixture);
    assert_eq!(fixture.object(hedge_target, "cart"), fixture.object(1, "cart"));
}

#[test]
fn a_read_error_hedges_immediately() {
    for is_here in [true, false] {
        let mut fixture = hedging_cluster();
        let (asked, _) = first_and_hedge_target(&mut fixture);
        let row = fixture.row("cart");
        // With another leaf, the replica has to read the record.
        fixture.store_mut(asked).apply(&Change::Leaf { leaf: leaf_of(row.token()), delta: 1 << 100 });
        fixture.store_mut(if is_here { 1 } else { asked }).damaged.insert(row);
        let before_ms = fixture.now_ms;
        let got = fixture.get_with(1, "cart", &RequestOptions::default()).unwrap();
        assert_eq!((texts(&got), got.replicas, fixture.now_ms), (vec!["milk".to_owned()], 2, before_ms));
    }
}

#[test]
fn a_replica_with_the_same_leaf_reads_its_record_only_for_a_sampled_get() {
    let mut fixture = hedging_cluster();
    let (asked, _) = first_and_hedge_target(&mut fixture);
    let row = fixture.row("cart");
    fixture.store_mut(asked).damaged.insert(row.clone());
    assert_eq!(get(&mut fixture), (vec!["milk".to_owned()], vec![asked]));
    assert!(fixture.store_mut(asked).damaged.contains(&row), "it was not read");
    advance_to_offset(&mut fixture, 0);
    get(&mut fixture);
    fixture.run_for(1_000);
    assert!(!fixture.store_mut(asked).damaged.contains(&row), "it was found and repaired");
}

/// The owner that seems down may have acknowledged a write together with either of the others.
#[test]
fn a_fallback_that_coordinates_a_read_queries_all_live_owners() {
    for position in [0, 1] {
        let config = Config { lean_from_gets_per_second: 0, ..Config::default() };
        let mut fixture = Fixture::configured(4, Quorum::DEFAULT, config);
        let owners = fixture.owners("cart");
        let fallback = (1..=4).find(|node| !owners.contains(node)).unwrap();
        fixture.stop(owners[2]);
        fixture.run_for(10_000);
        fixture.put(owners[0], "cart", "milk");
        fixture.insert_record(owners[position], "cart", &record_of(7));
        advance_to_offset(&mut fixture, 1);
        assert_eq!(fixture.get(fallback, "cart").len(), 2, "owner {position} has a newer record");
    }
}
