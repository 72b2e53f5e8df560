//! A node resumes its operations after a pause, such as one caused by an overloaded machine.

use crate::fixture::Fixture;
use dynamo_core::message::{Body, Envelope};
use shared::id::{Boot, NodeId};
use shared::key::Key;
use shared::wire::client::Get;
use shared::wire::rpc::{Answer, Verb};

/// One owner rejects the placement version and another is silent. After a pause both retries are due at once,
/// which must not fail the read.
#[test]
fn a_read_whose_coordinator_was_held_up_asks_again_and_is_answered() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    fixture.pass(500);
    let (coordinator, others) = (1, [2, 3]);
    others.iter().for_each(|&other| fixture.lose(other, coordinator));
    fixture.heard.clear();
    let key = Key::new("cart".to_owned()).unwrap();
    let verb = Verb::Get(Get { bucket: fixture.bucket(), key, r: None, strict: None });
    let call = fixture.begin(4_000, coordinator, None, verb);
    let asked = fixture.heard.iter().find_map(|envelope| match envelope.body {
        Body::Read { op, .. } => Some(op),
        _ => None,
    });
    let edition = fixture.declared(2).map(|declared| declared.state.edition());
    let (from, to) = (NodeId(2), NodeId(coordinator));
    let body = Body::Misplaced { op: asked.unwrap() };
    fixture.say(Envelope { from, boot: Boot(1), to, edition, is_draining: false, body });
    fixture.heal();
    fixture.now_ms += 1_000;
    fixture.pass(100);
    let answer = fixture.ended(call);
    assert!(matches!(&answer, Some(Ok(Answer::Got(got))) if got.siblings.len() == 1), "{answer:?}");
}
