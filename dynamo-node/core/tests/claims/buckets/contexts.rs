//! A context protects later writes in a last-writer-wins bucket too.

use dynamo_core::interface::message::Body;
use dynamo_types::context::Context;
use dynamo_types::error::Failure;
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::update::{Contents, Operation};

use crate::fixture::{Fixture, RequestOptions};
use crate::types::{KEY, cluster, contents, read, run, split};

fn write(
    fixture: &mut Fixture,
    node: u64,
    id: u128,
    value: Option<&str>,
    context: &Context,
) -> Result<Answer, Failure> {
    let options = RequestOptions { context: Some(context.clone()), ..RequestOptions::default() };
    let mut put = fixture.put_of(KEY, value, &options);
    put.protects_unseen = true;
    fixture.ask_within(4_000, node, Some(id), Verb::Put(put))
}

#[test]
fn a_checkout_does_not_drop_an_item_that_the_first_owner_has_missed() {
    let (mut fixture, [a, b, c, d]) = cluster();
    run(&mut fixture, a, Operation::AddMembers(vec!["tea".into()])).unwrap();
    let seen = read(&mut fixture, a).context;
    split(&mut fixture, &[a], &[b, c, d]);
    run(&mut fixture, b, Operation::AddMembers(vec!["jam".into()])).unwrap();
    fixture.is_lost =
        |body| matches!(body, Body::Replicate(_) | Body::ReplicateEncoded(_) | Body::AntiEntropy(_));
    fixture.heal();
    fixture.run_for(6_000);
    assert_eq!(fixture.object(a, KEY).unwrap().entries().len(), 1);
    let stale = write(&mut fixture, a, 1 << 100, None, &seen);
    assert!(matches!(stale, Err(Failure::Conflict { .. })), "{stale:?}");

    let seen = read(&mut fixture, a).context;
    write(&mut fixture, d, 2 << 100, None, &seen).unwrap();
    assert_eq!(contents(&mut fixture, b), Contents::Absent);
}

#[test]
fn of_two_puts_with_one_context_the_second_is_refused_and_the_first_can_be_resent() {
    let (mut fixture, [a, b, _, d]) = cluster();
    fixture.put(a, KEY, "old");
    let seen = fixture.context(a, KEY);
    let Ok(Answer::Written(first)) = write(&mut fixture, b, 1 << 100, Some("first"), &seen) else {
        panic!("refused")
    };
    let second = write(&mut fixture, d, 2 << 100, Some("second"), &seen);
    assert!(matches!(second, Err(Failure::Conflict { .. })), "{second:?}");
    write(&mut fixture, d, 1 << 100, Some("first"), &seen).unwrap();
    assert_eq!(fixture.get(a, KEY), ["first"]);

    write(&mut fixture, a, 3 << 100, Some("next"), &first.context.unwrap()).unwrap();
    fixture.put(b, KEY, "blind");
    assert_eq!(fixture.get(a, KEY), ["blind"]);
}
