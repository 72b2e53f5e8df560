//! Joiners that were dismissed while they were down, and may hold acknowledged writes (rule P14).

use dynamo_core::interface::message::Body;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::operation::OperationState;

use crate::fixture::Fixture;
use crate::ring::join;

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
