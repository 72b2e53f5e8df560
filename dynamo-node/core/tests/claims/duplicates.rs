//! Rule P3: which request ids a record remembers, and which duplicates that suppresses.

use dynamo_types::context::Context;

use crate::fixture::{Fixture, RequestOptions};

/// Reads and overwrites the key, confirming that the previous request was never retried.
fn replace(fixture: &mut Fixture, node: u64, request: u128) {
    let context = Some(fixture.context(node, "cart"));
    fixture.sent_once = vec![request - 1];
    let options = RequestOptions { context, request: Some(request), ..RequestOptions::default() };
    fixture.put_with(node, "cart", Some("eggs"), &options).unwrap();
}

/// The context after a hundred replacements through a node.
fn often_replaced(fixture: &mut Fixture, node: u64) -> Context {
    (1_000..1_100).for_each(|request| replace(fixture, node, request));
    assert_eq!(fixture.get(node, "cart"), ["eggs"]);
    fixture.context(node, "cart")
}

fn remembered(fixture: &Fixture) -> usize {
    fixture.object(fixture.owners("cart")[0], "cart").unwrap().superseded.len()
}

#[test]
fn writes_that_were_never_retried_leave_no_ids() {
    let mut fixture = Fixture::of(3);
    let context = often_replaced(&mut fixture, 1);
    assert_eq!(remembered(&fixture), 1);
    assert!(context.as_bytes().len() < 100, "{} bytes", context.as_bytes().len());
}

/// The forwarding node may have tried two owners without the client's knowledge.
#[test]
fn a_forwarded_write_always_keeps_its_id() {
    let mut fixture = Fixture::of(4);
    let owners = fixture.owners("cart");
    let other = (1..=4).find(|node| !owners.contains(node)).unwrap();
    replace(&mut fixture, other, 1_000);
    replace(&mut fixture, owners[0], 1_001);
    let again = RequestOptions { request: Some(1_000), ..RequestOptions::default() };
    fixture.put_with(owners[1], "cart", Some("eggs"), &again).unwrap();
    assert_eq!(fixture.get(other, "cart"), ["eggs"]);
}

#[test]
fn a_retry_is_known_after_a_hundred_replacements_that_left_no_id() {
    let mut fixture = Fixture::of(3);
    let options = RequestOptions { request: Some(4242), ..RequestOptions::default() };
    fixture.put_with(1, "cart", Some("milk"), &options).unwrap();
    often_replaced(&mut fixture, 1);
    fixture.put_with(2, "cart", Some("milk"), &options).unwrap();
    assert_eq!(fixture.get(3, "cart"), ["eggs"]);
}

#[test]
fn stored_ids_age_out_behind_writes_that_leave_none() {
    let mut fixture = Fixture::of(3);
    (0..100).for_each(|_| _ = fixture.update(1, "cart", "milk"));
    assert_eq!(remembered(&fixture), 64);
    (2_000..2_200).for_each(|request| replace(&mut fixture, 1, request));
    assert_eq!(remembered(&fixture), 1);
}

#[test]
fn a_request_with_the_placeholder_id_is_written() {
    let mut fixture = Fixture::of(3);
    let context = Some(often_replaced(&mut fixture, 1));
    let request = Some(u64::from_be_bytes(*b"nameless").into());
    fixture
        .put_with(1, "cart", Some("milk"), &RequestOptions { context, request, ..RequestOptions::default() })
        .unwrap();
    assert_eq!(fixture.get(2, "cart"), ["milk"]);
}
