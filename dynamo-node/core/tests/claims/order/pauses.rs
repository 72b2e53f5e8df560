//! A node resumes its operations after a pause, such as one caused by an overloaded machine.

use crate::fixture::Fixture;
use dynamo_core::interface::message::{Body, Envelope};
use dynamo_types::id::{Boot, NodeId};
use dynamo_types::key::Key;
use dynamo_types::wire::client::Get;
use dynamo_types::wire::rpc::{Answer, Verb};

/// One owner rejects the placement version and another is silent. After a pause both retries are due at once,
/// which must not fail the read.
#[test]
fn a_read_is_retried_after_a_coordinator_pause() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    fixture.run_for(500);
    let coordinator = 1;
    let others = [2, 3];
    others.iter().for_each(|&other| fixture.lose(other, coordinator));
    fixture.delivered.clear();
    let key = Key::new("cart".to_owned()).unwrap();
    let verb = Verb::Get(Get { bucket: fixture.bucket(), key, r: None, strict: None });
    let call = fixture.begin(4_000, coordinator, None, verb);
    let asked = fixture.delivered.iter().find_map(|envelope| match envelope.body {
        Body::Read { op, .. } => Some(op),
        _ => None,
    });
    let version_id = fixture.metadata(2).map(|metadata| metadata.state.version_id());
    let from = NodeId(2);
    let to = NodeId(coordinator);
    let body = Body::WrongPlacement { op: asked.unwrap() };
    fixture.inject(Envelope { from, boot: Boot(1), to, version_id, is_draining: false, body });
    fixture.heal();
    fixture.now_ms += 1_000;
    fixture.run_for(100);
    let answer = fixture.take_result(call);
    assert!(matches!(&answer, Some(Ok(Answer::Got(got))) if got.siblings.len() == 1), "{answer:?}");
}
