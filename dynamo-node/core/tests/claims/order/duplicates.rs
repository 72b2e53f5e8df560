//! Rule P3: which request ids a record remembers, and which duplicates that suppresses.

use dynamo_core::config::Config;
use dynamo_types::context::Context;
use dynamo_types::id::RequestId;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::rpc::{Request, Verb};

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

fn put_milk(fixture: &Fixture, options: &RequestOptions) -> Verb {
    Verb::Put(fixture.put_of("cart", Some("milk"), options))
}

/// Sends a put as a client does after an attempt that may have taken effect.
fn resend(fixture: &mut Fixture, node: u64, id: u128, put: Verb) {
    let mut request = Request::new(RequestId(id), fixture.now_ms, 4_000, put);
    request.options.is_resent = true;
    fixture.send(node, request).unwrap();
}

fn cut_off(fixture: &mut Fixture, node: u64, others: impl IntoIterator<Item = u64>) {
    others.into_iter().filter(|&other| other != node).for_each(|other| fixture.split(node, other));
}

/// Overwrites and deletes the key while a cut-off owner holds a duplicate, and then lets that owner return.
fn assert_stays_deleted(fixture: &mut Fixture, writer: u64, holder: u64, writes: usize) {
    assert!(fixture.object(holder, "cart").unwrap().has_value());
    fixture.run_for(5_000);
    (0..writes).for_each(|_| _ = fixture.update(writer, "cart", "eggs"));
    fixture.delete(writer, "cart");
    fixture.heal();
    fixture.run_for(10_000);
    assert_eq!(fixture.get(holder, "cart"), ["-"], "after {writes} writes");
    assert_eq!(fixture.object(holder, "cart"), fixture.object(writer, "cart"));
}

#[test]
fn a_put_that_failed_over_stays_deleted_after_any_number_of_writes() {
    for writes in [140, 1_000] {
        let mut fixture = Fixture::of(5);
        let owners = fixture.owners("cart");
        let put = put_milk(&fixture, &RequestOptions::default());
        cut_off(&mut fixture, owners[0], 1..=5);
        fixture.begin(4_000, owners[0], Some(424_242), put.clone());
        resend(&mut fixture, owners[1], 424_242, put);
        assert_stays_deleted(&mut fixture, owners[1], owners[0], writes);
    }
}

#[test]
fn a_forwarded_put_stays_deleted_if_its_first_attempt_succeeds_late() {
    let mut fixture = Fixture::of(4);
    let owners = fixture.owners("cart");
    let entry = (1..=4).find(|node| !owners.contains(node)).unwrap();
    cut_off(&mut fixture, owners[1], owners.clone());
    fixture.lose(owners[1], entry);
    fixture.lose(entry, owners[2]);
    fixture.delay_links(&[[entry, owners[0]]], 700);
    fixture.put(entry, "cart", "milk");
    fixture.set_delay(0);
    cut_off(&mut fixture, owners[1], [entry]);
    assert_stays_deleted(&mut fixture, owners[0], owners[1], 140);
}

#[test]
fn pins_are_released_although_the_key_keeps_changing() {
    let config = Config { reap_interval_ms: 500, reap_after_ms: 2_000, ..Config::default() };
    let mut fixture = Fixture::configured(3, Quorum::DEFAULT, config);
    let pins = |fixture: &Fixture, node| fixture.object(node, "cart").unwrap().pins.len();
    let mut most = 0;
    for id in 10_000..10_200 {
        let options =
            RequestOptions { context: Some(fixture.context(1, "cart")), ..RequestOptions::default() };
        let put = put_milk(&fixture, &options);
        resend(&mut fixture, 1, id, put);
        fixture.run_for(200);
        most = most.max(pins(&fixture, 2));
    }
    // Ten puts are resent per grace period.
    assert!((10..64).contains(&most), "{most} pins");
    fixture.run_for(20_000);
    assert_eq!([1, 2, 3].map(|node| pins(&fixture, node)), [0; 3]);
    assert_eq!(fixture.get(3, "cart"), ["milk"]);
}
