//! Joiners that were dismissed while they were down, and may hold acknowledged writes (rule P14).

use dynamo_core::interface::message::Body;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::plan::Change;

use crate::fixture::Fixture;
use crate::loss_risk::risk_of_losing;
use crate::ring::{join, name};

/// Only node 1 and the dismissed node 4 have the key `cart`.
fn with_dismissed_joiner() -> Fixture {
    let mut fixture = Fixture::of(3);
    fixture.add_node(4);
    fixture.admin(1, Command::Pause { pause: true }).unwrap();
    let operation = fixture.change(1, &[join(4)]);
    fixture.run_for(3_000);
    [2, 3].into_iter().for_each(|node| fixture.stop(node));
    fixture.run_for(6_000);
    fixture.put(1, "cart", "milk");
    fixture.stop(4);
    fixture.is_lost =
        |body| matches!(body, Body::Replicate(_) | Body::ReplicateEncoded(_) | Body::AntiEntropy(_));
    [2, 3].into_iter().for_each(|node| fixture.start(node));
    fixture.run_for(8_000);
    fixture.admin(1, Command::Cancel { operation }).unwrap();
    assert_eq!(fixture.wait(1, operation), OperationState::Cancelled);
    fixture
}

#[test]
fn a_dismissed_joiner_delivers_its_copies_at_once_if_a_member_has_lost_data() {
    let mut fixture = with_dismissed_joiner();
    fixture.stop(1);
    fixture.wipe(1);
    fixture.is_lost = |_| false;
    fixture.start(1);
    fixture.run_for(20_000);
    assert_eq!(fixture.get(2, "cart"), [""; 0]);
    fixture.start(4);
    fixture.connect(4);
    fixture.run_for(15_000);
    assert_eq!(fixture.get(2, "cart"), ["milk"]);
}

#[test]
fn a_plan_warns_that_a_lost_member_and_a_dismissed_joiner_may_have_had_the_only_copies() {
    let mut fixture = with_dismissed_joiner();
    fixture.stop(1);
    fixture.add_node(5);
    fixture.run_for(6_000);
    let replace = Change::Replace { node: name(1), by: name(5) };
    fixture.admin(2, Command::stage(vec![replace], None)).unwrap();
    let blockers = fixture.plan(2).blockers;
    let warns = |reason: &str| {
        reason.contains("node-1, the joiner of a cancelled operation") && reason.contains("may be lost")
    };
    assert!(blockers.iter().any(|blocker| warns(&blocker.reason)), "{blockers:?}");
}

#[test]
fn a_dismissed_joiner_is_no_risk_once_the_members_have_synced_without_it() {
    let mut fixture = with_dismissed_joiner();
    fixture.run_for(200_000);
    assert!(risk_of_losing(&mut fixture, 2, &[1]).is_some());
    fixture.is_lost = |_| false;
    fixture.run_for(200_000);
    assert_eq!(risk_of_losing(&mut fixture, 2, &[1]), None);
}
