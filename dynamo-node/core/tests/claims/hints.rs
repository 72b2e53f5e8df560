//! What administrators can do with hints: see them, have them sent home, and give up those whose owner is away, without
//! breaking what was promised.

use crate::stage::{How, Stage};
use shared::error::Failure;
use shared::id::NodeId;
use shared::wire::admin::{Admin, Done};
use shared::wire::hint::{HintDrop, HintsView};
use shared::wire::look::{Look, Seen};

fn hints(stage: &mut Stage, node: u64) -> HintsView {
    match stage.look(node, Look::Hints) {
        Ok(Seen::Hints(view)) => *view,
        other => panic!("no hints but {other:?}"),
    }
}

/// Gives up what a node keeps for another, and waits until that is over.
fn drop(stage: &mut Stage, node: u64, owner: u64, accepts_loss: bool) -> HintDrop {
    let asked = Admin::DropHints { owner: NodeId(owner), accepts_loss };
    assert_eq!(stage.admin(node, asked), Ok(Done::Begun));
    for _ in 0..200 {
        let drops = hints(stage, node).drops;
        let drop = drops.into_iter().find(|drop| drop.owner == NodeId(owner)).unwrap();
        if drop.ended_ms.is_some() {
            return drop;
        }
        stage.pass(50);
    }
    panic!("it does not end");
}

/// A key whose first owner is that node, and a fallback that keeps hints for it. Five nodes, the owner is down.
fn hinted(stage: &mut Stage, owner: u64) -> (String, u64) {
    let mut keys = (0..1_000).map(|number| format!("cart:{number}"));
    let key = keys.find(|key| stage.owners(key)[0] == owner).unwrap();
    stage.stop(owner);
    stage.pass(6_000);
    let other = stage.owners(&key)[1];
    stage.put(other, &key, "milk");
    stage.pass(500);
    let keeper = (1..=5).find(|&node| stage.hints(node, owner) > 0).expect("somebody stands in");
    assert!(!stage.owners(&key).contains(&keeper));
    (key, keeper)
}

#[test]
fn what_is_kept_is_told_and_goes_home_when_it_is_sent() {
    let mut stage = Stage::of(5);
    let (key, keeper) = hinted(&mut stage, 1);
    stage.pass(3_000);
    let view = hints(&mut stage, keeper);
    assert_eq!((view.kept.len(), view.kept[0].owner, view.kept[0].count), (1, NodeId(1), 1));
    assert!(view.kept[0].kept_ms >= 1_000 && !view.kept[0].is_older, "{view:?}");
    assert_eq!(stage.admin(keeper, Admin::SendHints { owner: None }), Ok(Done::Begun));
    stage.pass(500);
    assert_eq!(stage.hints(keeper, 1), 1, "nobody is there to take it");

    stage.stop(keeper);
    stage.start(keeper);
    stage.pass(3_000);
    assert!(hints(&mut stage, keeper).kept[0].is_older, "it was there before the start");

    stage.start(1);
    stage.pass(500);
    assert_eq!(stage.admin(keeper, Admin::SendHints { owner: Some(NodeId(1)) }), Ok(Done::Begun));
    stage.pass(2_500);
    assert_eq!(stage.hints(keeper, 1), 0);
    assert!(stage.object(1, &key).is_some());
    assert!(hints(&mut stage, keeper).kept.is_empty());
}

/// The fallback's hint is one of the W copies that were promised; a second owner may have missed the write. Giving the hint
/// up hands it to that owner first.
#[test]
fn a_hint_is_given_up_once_w_of_the_other_owners_have_it() {
    let mut stage = Stage::of(5);
    let (key, keeper) = hinted(&mut stage, 1);
    let others: Vec<u64> = stage.owners(&key).into_iter().filter(|&owner| owner != 1).collect();
    // As if the second owner had missed the write.
    let row = stage.row(&key);
    stage.store_mut(others[1]).objects.remove(&row);
    assert!(stage.object(others[1], &key).is_none());

    let given_up = drop(&mut stage, keeper, 1, false);
    assert_eq!((given_up.forgotten, given_up.stays, given_up.reason), (1, 0, None));
    assert_eq!(stage.hints(keeper, 1), 0);
    assert!(others.iter().all(|&owner| stage.object(owner, &key).is_some()), "both have it now");
    stage.start(1);
    stage.pass(6_000);
    assert_eq!(stage.get_with(1, &key, &How { r: Some(3), ..How::default() }).unwrap().siblings.len(), 1);
}

#[test]
fn a_hint_stays_where_too_few_confirm_it_unless_its_loss_is_accepted_and_no_owner_that_answers_loses_any() {
    let mut stage = Stage::of(5);
    let (key, keeper) = hinted(&mut stage, 1);
    let second = stage.owners(&key)[1];
    stage.stop(second);
    stage.pass(6_000);
    let given_up = drop(&mut stage, keeper, 1, false);
    assert_eq!((given_up.forgotten, given_up.stays), (0, 1));
    assert!(given_up.reason.unwrap().contains("fewer than 2 other owners"));
    assert_eq!(stage.hints(keeper, 1), 1);

    stage.start(second);
    stage.pass(6_000);
    let third = stage.owners(&key)[2];
    stage.split(keeper, third);
    // It is not called down yet: its confirmation is waited for in vain.
    let late = drop(&mut stage, keeper, 1, false);
    assert_eq!((late.forgotten, late.stays), (0, 1), "{late:?}");
    assert!(late.reason.is_some());

    let lossy = drop(&mut stage, keeper, 1, true);
    assert_eq!((lossy.forgotten, lossy.stays, lossy.accepts_loss), (1, 0, true));
    assert_eq!(stage.hints(keeper, 1), 0);
    stage.heal();
    stage.start(1);
    stage.pass(6_000);
    let refused = stage.admin(keeper, Admin::DropHints { owner: NodeId(1), accepts_loss: true });
    assert!(
        matches!(&refused, Err(Failure::Refused { reason }) if reason.contains("node-1 answers")),
        "{refused:?}"
    );
}

/// The object under one of the marks cannot be read. It is refilled from its other owners, and the rest does not wait for it.
#[test]
fn a_damaged_object_does_not_hold_up_what_is_kept_for_an_owner() {
    let mut stage = Stage::of(3);
    stage.stop(3);
    stage.pass(6_000);
    (0..20).for_each(|key| _ = stage.put(1, &format!("key-{key}"), "value"));
    assert_eq!(stage.hints(1, 3), 20);
    let damaged = stage.row("key-7");
    stage.store_mut(1).damaged.insert(damaged);
    stage.start(3);
    stage.pass(20_000);
    assert_eq!(stage.hints(1, 3), 0);
    assert!(stage.store(1).damaged.is_empty(), "it is refilled");
    assert!((0..20).all(|key| stage.object(3, &format!("key-{key}")).is_some()));
    stage.stop(2);
    stage.pass(6_000);
    let absent = stage.get_with(1, "never-written", &How::default());
    assert!(absent.is_ok(), "the \"not found\" of the owner that is back counts: {absent:?}");
}

/// The owner that is back cannot take its hint in, since what it has of the row is damaged.
#[test]
fn a_damaged_object_at_an_owner_that_is_back_does_not_keep_its_hint_from_going_home() {
    let mut stage = Stage::of(3);
    stage.put(1, "cart", "milk");
    stage.stop(3);
    stage.pass(6_000);
    stage.update(1, "cart", "bread");
    let damaged = stage.row("cart");
    stage.store_mut(3).damaged.insert(damaged);
    stage.start(3);
    stage.pass(20_000);
    assert_eq!(stage.hints(1, 3), 0);
    assert_eq!(stage.object(3, "cart"), stage.object(1, "cart"), "it is refilled");
    stage.stop(2);
    stage.pass(6_000);
    let absent = stage.get_with(1, "never-written", &How::default());
    assert!(absent.is_ok(), "its \"not found\" counts: {absent:?}");
}

/// A fallback's hint was a replica, and is damaged. While its owner is away it goes only if an administrator accepts the loss.
#[test]
fn a_damaged_hint_stays_unless_its_loss_is_accepted() {
    let mut stage = Stage::of(5);
    let (key, keeper) = hinted(&mut stage, 1);
    let damaged = (NodeId(1), stage.row(&key));
    stage.store_mut(keeper).damaged_hints.insert(damaged);

    let given_up = drop(&mut stage, keeper, 1, false);
    assert_eq!((given_up.forgotten, given_up.stays), (0, 1));
    assert!(given_up.reason.unwrap().contains("cannot be read"));
    let lossy = drop(&mut stage, keeper, 1, true);
    assert_eq!((lossy.forgotten, lossy.stays, lossy.reason), (1, 0, None));
    assert_eq!(stage.hints(keeper, 1), 0);
}

/// When its owner is back, all owners together have what was acknowledged, but for what only the hint held.
#[test]
fn a_damaged_hint_is_refilled_from_the_owners_and_goes_home() {
    let mut stage = Stage::of(5);
    let (key, keeper) = hinted(&mut stage, 1);
    let damaged = (NodeId(1), stage.row(&key));
    stage.store_mut(keeper).damaged_hints.insert(damaged);
    stage.start(1);
    stage.pass(20_000);
    assert_eq!(stage.hints(keeper, 1), 0);
    assert_eq!(stage.get_with(1, &key, &How { r: Some(3), ..How::default() }).unwrap().siblings.len(), 1);
}
