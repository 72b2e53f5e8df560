//! Hedged reads: a busy node queries R owners, and the others only when needed.

use dynamo_core::config::Config;
use dynamo_core::message::Body;
use shared::quorum::Quorum;

use crate::fixture::laying::record_of;
use crate::fixture::requests::texts;
use crate::fixture::{Fixture, How};

/// Three nodes that always hedge reads, with one key.
fn lean() -> Fixture {
    let config = Config { lean_from_gets_per_second: 0, ..Config::default() };
    let mut fixture = Fixture::configured(3, Quorum::DEFAULT, config);
    fixture.put(1, "cart", "milk");
    go_to(&mut fixture, 1);
    fixture
}

/// Advances to this offset in the 16 ms sampling cycle. At offset 0, gets query all owners.
fn go_to(fixture: &mut Fixture, ms: u64) {
    fixture.now_ms = (fixture.now_ms + 1).next_multiple_of(16) + ms;
}

/// Reads through node 1. Returns the values and the peers queried.
fn get(fixture: &mut Fixture) -> (Vec<String>, Vec<u64>) {
    fixture.heard.clear();
    let found = fixture.get(1, "cart");
    let reads = fixture.heard.iter().filter(|said| matches!(said.body, Body::Read { .. }));
    (found, reads.map(|said| said.to.0).collect())
}

/// The peer that a get queries first, and the hedge target.
fn asked_and_spare(fixture: &mut Fixture) -> (u64, u64) {
    let (found, asked) = get(fixture);
    assert_eq!((found, asked.len()), (vec!["milk".to_owned()], 1));
    (asked[0], 5 - asked[0])
}

#[test]
fn a_node_asks_only_as_many_as_it_needs_while_it_is_busy() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    let mut asked_after = |gets: u32| {
        fixture.pass(100);
        (0..gets).for_each(|_| _ = fixture.get(1, "cart"));
        fixture.pass(100);
        go_to(&mut fixture, 1);
        get(&mut fixture).1.len()
    };
    assert_eq!([10, 300, 10].map(&mut asked_after), [2, 1, 2]);
}

#[test]
fn a_silent_owner_costs_one_hedge_and_is_a_spare_from_then_on() {
    let mut fixture = lean();
    let (asked, spare) = asked_and_spare(&mut fixture);
    fixture.lose(asked, 1);
    let before_ms = fixture.now_ms;
    assert_eq!(get(&mut fixture), (vec!["milk".to_owned()], vec![asked, spare]));
    assert_eq!(fixture.now_ms - before_ms, 50, "the fixture's shortest wait");
    go_to(&mut fixture, 1);
    assert_eq!(asked_and_spare(&mut fixture), (spare, asked));
}

#[test]
fn answers_that_differ_have_the_spare_asked_and_repaired() {
    let mut fixture = lean();
    let (asked, spare) = asked_and_spare(&mut fixture);
    fixture.lay(asked, "cart", &record_of(7));
    assert_eq!(get(&mut fixture).0.len(), 2);
    assert_eq!(fixture.object(spare, "cart"), fixture.object(asked, "cart"));
}

#[test]
fn a_spare_that_is_stale_is_repaired_by_a_later_get() {
    let mut fixture = lean();
    let (asked, spare) = asked_and_spare(&mut fixture);
    for node in [1, asked] {
        fixture.lay(node, "cart", &record_of(7));
    }
    get(&mut fixture);
    assert_ne!(fixture.object(spare, "cart"), fixture.object(1, "cart"));
    go_to(&mut fixture, 0);
    get(&mut fixture);
    assert_eq!(fixture.object(spare, "cart"), fixture.object(1, "cart"));
}

#[test]
fn an_owner_that_cannot_read_is_replaced_by_the_spare_at_once() {
    for is_here in [true, false] {
        let mut fixture = lean();
        let (asked, _) = asked_and_spare(&mut fixture);
        let row = fixture.row("cart");
        fixture.store_mut(if is_here { 1 } else { asked }).damaged.insert(row);
        let before_ms = fixture.now_ms;
        let got = fixture.get_with(1, "cart", &How::default()).unwrap();
        assert_eq!((texts(&got), got.replicas, fixture.now_ms), (vec!["milk".to_owned()], 2, before_ms));
    }
}
