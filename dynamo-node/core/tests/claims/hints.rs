//! Listing, sending and dropping hints as an administrator, without losing acknowledged writes.

use crate::fixture::{Fixture, RequestOptions};
use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::wire::admin::Done;
use dynamo_types::wire::control::{Command, Query, Report};
use dynamo_types::wire::hint::{HintDrop, HintsView};

fn hints(fixture: &mut Fixture, node: u64) -> HintsView {
    match fixture.query(node, Query::Hints) {
        Ok(Report::Hints(view)) => *view,
        other => panic!("no hints but {other:?}"),
    }
}

/// Drops the hints that `node` holds for `owner`, and waits for the result.
fn drop(fixture: &mut Fixture, node: u64, owner: u64, accepts_loss: bool) -> HintDrop {
    let asked = Command::DropHints { owner: NodeId(owner), accepts_loss };
    assert_eq!(fixture.admin(node, asked), Ok(Done::Begun));
    for _ in 0..200 {
        let drops = hints(fixture, node).drops;
        let drop = drops.into_iter().find(|drop| drop.owner == NodeId(owner)).unwrap();
        if drop.ended_ms.is_some() {
            return drop;
        }
        fixture.run_for(50);
    }
    panic!("it does not end");
}

/// Stops `owner` in a five-node cluster, and writes a key whose first owner it is. Returns the key and the
/// fallback with the hint.
fn hinted(fixture: &mut Fixture, owner: u64) -> (String, u64) {
    let mut keys = (0..1_000).map(|number| format!("cart:{number}"));
    let key = keys.find(|key| fixture.owners(key)[0] == owner).unwrap();
    fixture.stop(owner);
    fixture.run_for(6_000);
    let other = fixture.owners(&key)[1];
    fixture.put(other, &key, "milk");
    fixture.run_for(500);
    let hint_holder = (1..=5).find(|&node| fixture.hints(node, owner) > 0).expect("somebody stands in");
    assert!(!fixture.owners(&key).contains(&hint_holder));
    (key, hint_holder)
}

#[test]
fn hints_are_listed_and_delivered_on_request() {
    let mut fixture = Fixture::of(5);
    let (key, hint_holder) = hinted(&mut fixture, 1);
    fixture.run_for(3_000);
    let view = hints(&mut fixture, hint_holder);
    assert_eq!((view.kept.len(), view.kept[0].owner, view.kept[0].count), (1, NodeId(1), 1));
    assert!(view.kept[0].kept_ms >= 1_000 && !view.kept[0].is_older, "{view:?}");
    assert_eq!(fixture.admin(hint_holder, Command::SendHints { owner: None }), Ok(Done::Begun));
    fixture.run_for(500);
    assert_eq!(fixture.hints(hint_holder, 1), 1, "nobody is there to take it");

    fixture.stop(hint_holder);
    fixture.start(hint_holder);
    fixture.run_for(3_000);
    assert!(hints(&mut fixture, hint_holder).kept[0].is_older, "it was there before the start");

    fixture.start(1);
    fixture.run_for(500);
    assert_eq!(fixture.admin(hint_holder, Command::SendHints { owner: Some(NodeId(1)) }), Ok(Done::Begun));
    fixture.run_for(2_500);
    assert_eq!(fixture.hints(hint_holder, 1), 0);
    assert!(fixture.object(1, &key).is_some());
    assert_eq!(hints(&mut fixture, hint_holder).kept, []);
}

/// The hint is one of the W acknowledged copies, and a second owner may have missed the write. So it goes to
/// that owner before it is dropped.
#[test]
fn a_hint_is_dropped_once_w_other_owners_have_it() {
    let mut fixture = Fixture::of(5);
    let (key, hint_holder) = hinted(&mut fixture, 1);
    let others: Vec<u64> = fixture.owners(&key).into_iter().filter(|&owner| owner != 1).collect();
    // As if the second owner had missed the write.
    let row = fixture.row(&key);
    fixture.store_mut(others[1]).objects.remove(&row);
    assert!(fixture.object(others[1], &key).is_none());

    let dropped = drop(&mut fixture, hint_holder, 1, false);
    assert_eq!((dropped.forgotten, dropped.stays, dropped.reason), (1, 0, None));
    assert_eq!(fixture.hints(hint_holder, 1), 0);
    assert!(others.iter().all(|&owner| fixture.object(owner, &key).is_some()), "both have it now");
    fixture.start(1);
    fixture.run_for(6_000);
    assert_eq!(
        fixture
            .get_with(1, &key, &RequestOptions { r: Some(3), ..RequestOptions::default() })
            .unwrap()
            .siblings
            .len(),
        1
    );
}

#[test]
fn dropping_a_hint_without_a_quorum_requires_accepting_loss() {
    let mut fixture = Fixture::of(5);
    let (key, hint_holder) = hinted(&mut fixture, 1);
    let second = fixture.owners(&key)[1];
    fixture.stop(second);
    fixture.run_for(6_000);
    let dropped = drop(&mut fixture, hint_holder, 1, false);
    assert_eq!((dropped.forgotten, dropped.stays), (0, 1));
    assert!(dropped.reason.unwrap().contains("fewer than 2 other replicas"));
    assert_eq!(fixture.hints(hint_holder, 1), 1);

    fixture.start(second);
    fixture.run_for(6_000);
    let third = fixture.owners(&key)[2];
    fixture.split(hint_holder, third);
    // The third owner is not marked down yet, so the drop times out waiting for it.
    let late = drop(&mut fixture, hint_holder, 1, false);
    assert_eq!((late.forgotten, late.stays), (0, 1), "{late:?}");
    assert!(late.reason.is_some());

    let lossy = drop(&mut fixture, hint_holder, 1, true);
    assert_eq!((lossy.forgotten, lossy.stays, lossy.accepts_loss), (1, 0, true));
    assert_eq!(fixture.hints(hint_holder, 1), 0);
    fixture.heal();
    fixture.start(1);
    fixture.run_for(6_000);
    let refused = fixture.admin(hint_holder, Command::DropHints { owner: NodeId(1), accepts_loss: true });
    assert!(
        matches!(&refused, Err(Failure::Refused { reason }) if reason.contains("node-1 is up")),
        "{refused:?}"
    );
}

/// The row behind one mark is corrupt. It is repaired from its other owners, without delaying the other
/// hints.
#[test]
fn a_corrupt_row_does_not_block_handoff() {
    let mut fixture = Fixture::of(3);
    fixture.stop(3);
    fixture.run_for(6_000);
    (0..20).for_each(|key| _ = fixture.put(1, &format!("key-{key}"), "value"));
    assert_eq!(fixture.hints(1, 3), 20);
    let damaged = fixture.row("key-7");
    fixture.store_mut(1).damaged.insert(damaged);
    fixture.start(3);
    fixture.run_for(20_000);
    assert_eq!(fixture.hints(1, 3), 0);
    assert!(fixture.store(1).damaged.is_empty(), "it is refilled");
    assert!((0..20).all(|key| fixture.object(3, &format!("key-{key}")).is_some()));
    fixture.stop(2);
    fixture.run_for(6_000);
    let absent = fixture.get_with(1, "never-written", &RequestOptions::default());
    assert!(absent.is_ok(), "the \"not found\" of the owner that is back counts: {absent:?}");
}

/// The returning owner cannot merge the hint until its corrupt row is repaired.
#[test]
fn a_corrupt_row_at_the_recipient_does_not_block_handoff() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    fixture.stop(3);
    fixture.run_for(6_000);
    fixture.update(1, "cart", "bread");
    let damaged = fixture.row("cart");
    fixture.store_mut(3).damaged.insert(damaged);
    fixture.start(3);
    fixture.run_for(20_000);
    assert_eq!(fixture.hints(1, 3), 0);
    assert_eq!(fixture.object(3, "cart"), fixture.object(1, "cart"), "it is refilled");
    fixture.stop(2);
    fixture.run_for(6_000);
    let absent = fixture.get_with(1, "never-written", &RequestOptions::default());
    assert!(absent.is_ok(), "its \"not found\" counts: {absent:?}");
}

/// A fallback's hint is a replica. While its owner is down, a corrupt one is dropped only if an administrator
/// accepts the loss.
#[test]
fn a_corrupt_hint_stays_unless_loss_is_accepted() {
    let mut fixture = Fixture::of(5);
    let (key, hint_holder) = hinted(&mut fixture, 1);
    let damaged = (NodeId(1), fixture.row(&key));
    fixture.store_mut(hint_holder).corrupt_hints.insert(damaged);

    let dropped = drop(&mut fixture, hint_holder, 1, false);
    assert_eq!((dropped.forgotten, dropped.stays), (0, 1));
    assert!(dropped.reason.unwrap().contains("are corrupt"));
    let lossy = drop(&mut fixture, hint_holder, 1, true);
    assert_eq!((lossy.forgotten, lossy.stays, lossy.reason), (1, 0, None));
    assert_eq!(fixture.hints(hint_holder, 1), 0);
}

/// Once the owner is back, the owners together have every acknowledged write, except any that only the hint
/// held.
#[test]
fn a_corrupt_hint_is_repaired_and_delivered() {
    let mut fixture = Fixture::of(5);
    let (key, hint_holder) = hinted(&mut fixture, 1);
    let damaged = (NodeId(1), fixture.row(&key));
    fixture.store_mut(hint_holder).corrupt_hints.insert(damaged);
    fixture.start(1);
    fixture.run_for(20_000);
    assert_eq!(fixture.hints(hint_holder, 1), 0);
    assert_eq!(
        fixture
            .get_with(1, &key, &RequestOptions { r: Some(3), ..RequestOptions::default() })
            .unwrap()
            .siblings
            .len(),
        1
    );
}
