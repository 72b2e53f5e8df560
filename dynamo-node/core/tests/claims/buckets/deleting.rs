//! A deleted bucket's data is removed from every node, and never returns.

use dynamo_core::message::Body;
use shared::error::Failure;
use shared::token::PartitionId;
use shared::wire::admin::BucketPatch;
use shared::wire::client::Keys;
use shared::wire::rpc::Verb;

use super::{delete, left, use_bucket};
use crate::fixture::disk::Disk;
use crate::fixture::{Fixture, How};

const KEYS: usize = 60;

/// A cluster with the same keys in `carts` and `default`.
fn filled(nodes: u64) -> (Fixture, shared::id::BucketId) {
    let mut fixture = Fixture::of(nodes);
    (0..KEYS).for_each(|key| drop(fixture.put(1, &format!("key-{key}"), "stays")));
    let carts = use_bucket(&mut fixture, "carts", BucketPatch::default());
    (0..KEYS).for_each(|key| drop(fixture.put(2, &format!("key-{key}"), "goes")));
    (fixture, carts)
}

fn assert_default_is_whole(fixture: &mut Fixture, nodes: u64) {
    fixture.used = None;
    let default = fixture.bucket();
    let all: usize = (1..=nodes).map(|node| left(fixture, node, default).0).sum();
    assert_eq!(all, 3 * KEYS);
    for key in 0..KEYS {
        assert_eq!(fixture.get(1, &format!("key-{key}")), ["stays"]);
    }
}

fn assert_gone(fixture: &Fixture, nodes: u64, bucket: shared::id::BucketId) {
    for node in 1..=nodes {
        assert_eq!(left(fixture, node, bucket), (0, 0), "node {node}");
        let store = fixture.store(node);
        assert_eq!(store.leaves(), store.leaves_by_objects(), "node {node}");
        assert_eq!(store.conflicts, store.conflicts_by_objects());
        assert_eq!(store.garbage, store.garbage_by_objects());
    }
}

fn dropped(fixture: &mut Fixture, nodes: u64) -> u64 {
    (1..=nodes).map(|node| fixture.counters(node).dropped_records).sum()
}

#[test]
fn a_deleted_bucket_goes_from_every_disk_and_nothing_else_does() {
    let (mut fixture, carts) = filled(5);
    fixture.put(3, "conflict", "one");
    fixture.put(3, "conflict", "two");
    fixture.delete(3, "key-0");
    let lay = (1..=5).map(|node| left(&fixture, node, carts).0).sum::<usize>();
    assert_eq!(lay, 3 * (KEYS + 1));
    delete(&mut fixture, 3, carts).unwrap();
    fixture.pass(5_000);
    assert_gone(&fixture, 5, carts);
    assert_eq!(dropped(&mut fixture, 5), lay as u64);
    assert_default_is_whole(&mut fixture, 5);
    // The replicas are equal after the removal, so anti-entropy fetches nothing.
    fixture.heard.clear();
    fixture.pass(130_000);
    let fetched =
        fixture.heard_of(|body| matches!(body, Body::Compare(dynamo_core::message::Compare::Fetch { .. })));
    assert_eq!(fetched, 0);
}

#[test]
fn clients_are_told_that_there_is_no_such_bucket_at_once() {
    let (mut fixture, carts) = filled(3);
    delete(&mut fixture, 1, carts).unwrap();
    fixture.settle();
    for node in 1..=3 {
        let get = fixture.get_with(node, "key-1", &How::default());
        assert_eq!(get.unwrap_err(), Failure::UnknownBucket, "through node {node}");
        let put = fixture.put_with(node, "key-1", Some("again"), &How::default());
        assert_eq!(put.unwrap_err(), Failure::UnknownBucket);
        let keys = Keys { bucket: carts, partition: PartitionId(0), after: None, limit: 10 };
        assert_eq!(
            fixture.ask_within(4_000, node, None, Verb::Keys(keys)).unwrap_err(),
            Failure::UnknownBucket
        );
    }
}

#[test]
fn a_bucket_of_the_same_name_is_another_and_empty() {
    let (mut fixture, carts) = filled(3);
    let context = fixture.context(1, "key-1");
    delete(&mut fixture, 1, carts).unwrap();
    let again = use_bucket(&mut fixture, "carts", BucketPatch::default());
    assert_ne!(again, carts);
    assert!(fixture.get(1, "key-1").is_empty());
    let how = How { context: Some(context), ..How::default() };
    let foreign = fixture.put_with(1, "key-1", Some("x"), &how);
    assert_eq!(
        foreign,
        Err(Failure::ContextForeign),
        "what was read of the old one is of no use for the new one"
    );
    fixture.put(2, "key-1", "new");
    fixture.pass(5_000);
    assert_eq!(fixture.get(3, "key-1"), ["new"], "and the removal of the old one leaves it alone");
    assert_gone(&fixture, 3, carts);
}

/// Anti-entropy cannot resurrect the bucket either, because peers skip its rows.
#[test]
fn a_node_that_was_away_drops_it_and_gives_it_to_nobody() {
    let (mut fixture, carts) = filled(3);
    fixture.stop(3);
    fixture.pass(6_000);
    // Create hints for node 3 in both buckets.
    fixture.update(1, "key-7", "goes too");
    fixture.used = None;
    fixture.update(1, "key-7", "stays");
    assert!(fixture.hints(1, 3) + fixture.hints(2, 3) >= 2);
    delete(&mut fixture, 1, carts).unwrap();
    fixture.pass(6_000);
    for node in 1..=2 {
        assert_eq!(left(&fixture, node, carts), (0, 0), "hints for who is away go as well");
    }
    assert!(left(&fixture, 3, carts).0 >= KEYS);
    fixture.heard.clear();
    fixture.start(3);
    fixture.pass(15_000);
    assert_gone(&fixture, 3, carts);
    assert_eq!(fixture.hints(1, 3) + fixture.hints(2, 3), 0, "the other hints went home");
    assert_default_is_whole(&mut fixture, 3);
    let leaves = fixture.store(1).leaves();
    (2..=3).for_each(|node| assert_eq!(fixture.store(node).leaves(), leaves, "replicas are equal"));
}

/// Progress is not persisted, so a node that crashed during the removal scans again.
#[test]
fn a_start_goes_on_with_what_an_earlier_one_left() {
    let (mut fixture, carts) = filled(3);
    let full = fixture.backup(3);
    delete(&mut fixture, 1, carts).unwrap();
    fixture.pass(5_000);
    assert_gone(&fixture, 3, carts);
    fixture.stop(3);
    // Combine metadata from after the deletion with rows from before it.
    let kept = fixture.backup(3).kept;
    fixture.restore(3, Disk { kept, ..full });
    assert_eq!(left(&fixture, 3, carts).0, KEYS);
    fixture.start(3);
    fixture.pass(8_000);
    assert_gone(&fixture, 3, carts);
    assert_default_is_whole(&mut fixture, 3);
}

#[test]
fn more_rows_than_a_page_go_page_by_page() {
    let mut fixture = Fixture::of(3);
    fixture.config.sweep_rows = 8;
    (1..=3).for_each(|node| {
        fixture.stop(node);
        fixture.start(node);
    });
    fixture.pass(5_000);
    let carts = use_bucket(&mut fixture, "carts", BucketPatch::default());
    (0..400).for_each(|key| drop(fixture.put(1, &format!("key-{key}"), "goes")));
    delete(&mut fixture, 1, carts).unwrap();
    assert!(left(&fixture, 1, carts).0 > 0, "not all in one moment");
    fixture.pass(10_000);
    assert_gone(&fixture, 3, carts);
    assert_eq!(dropped(&mut fixture, 3), 1_200);
}

/// Two buckets are deleted, the second while the first is being removed.
#[test]
fn a_second_deletion_does_not_wait_for_the_first() {
    let (mut fixture, carts) = filled(3);
    let more = use_bucket(&mut fixture, "more", BucketPatch::default());
    (0..KEYS).for_each(|key| drop(fixture.put(1, &format!("key-{key}"), "goes")));
    delete(&mut fixture, 1, carts).unwrap();
    fixture.pass(100);
    delete(&mut fixture, 2, more).unwrap();
    fixture.pass(8_000);
    assert_gone(&fixture, 3, carts);
    assert_gone(&fixture, 3, more);
    assert_default_is_whole(&mut fixture, 3);
}

/// A fallback that missed the deletion still holds a hint for the bucket (rule P8).
#[test]
fn a_hand_off_by_who_has_not_heard_of_it_neither_brings_it_back_nor_gets_stuck() {
    let mut fixture = Fixture::of(5);
    let carts = use_bucket(&mut fixture, "carts", BucketPatch::default());
    let owners = fixture.owners("cart");
    let (away, others) = (owners[2], &owners[..2]);
    fixture.stop(away);
    fixture.pass(6_000);
    fixture.put(others[0], "cart", "milk");
    let keeper = (1..=5).find(|&node| fixture.hints(node, away) > 0).expect("somebody stands in for it");
    // Isolate the fallback, delete the bucket, and restart the owner.
    (1..=5).filter(|&node| node != keeper).for_each(|node| fixture.split(keeper, node));
    let asked = (1..=5).find(|&node| node != keeper && node != away).unwrap();
    delete(&mut fixture, asked, carts).unwrap();
    fixture.start(away);
    fixture.pass(8_000);
    assert!(fixture.declared(away).unwrap().state.retired.contains_key(&carts));
    assert!(left(&fixture, keeper, carts).1 > 0, "its keeper does not know");
    fixture.heal();
    fixture.pass(10_000);
    assert_gone(&fixture, 5, carts);
}

/// The write gets a response, and leaves no data behind.
#[test]
fn a_write_that_waits_for_its_quorum_is_over_when_its_bucket_is() {
    let mut fixture = Fixture::of(3);
    let carts = use_bucket(&mut fixture, "carts", BucketPatch::default());
    fixture.split(1, 3);
    let how = How { w: Some(3), ..How::default() };
    let put = Verb::Put(fixture.put_of("cart", Some("milk"), &how));
    let call = fixture.begin(60_000, 1, None, put);
    assert!(fixture.ended(call).is_none(), "it waits for the third");
    delete(&mut fixture, 2, carts).unwrap();
    fixture.pass(1_000);
    assert_eq!(fixture.ended(call), Some(Err(Failure::UnknownBucket)));
    fixture.heal();
    fixture.pass(10_000);
    assert_gone(&fixture, 3, carts);
}

/// The replicas' responses reveal the newer metadata version.
#[test]
fn a_coordinator_behind_the_times_learns_it_from_the_replicas() {
    let mut fixture = Fixture::of(3);
    let carts = use_bucket(&mut fixture, "carts", BucketPatch::default());
    fixture.put(1, "cart", "milk");
    fixture.split(3, 1);
    fixture.split(3, 2);
    delete(&mut fixture, 1, carts).unwrap();
    assert!(fixture.declared(3).unwrap().state.buckets.contains_key(&carts), "it does not know");
    fixture.heal();
    let get = Verb::Get(shared::wire::client::Get {
        bucket: carts,
        key: shared::key::Key::new("cart").unwrap(),
        r: Some(3),
        strict: None,
    });
    assert_eq!(fixture.ask_within(4_000, 3, None, get), Err(Failure::UnknownBucket));
    let version = fixture.declared(3).unwrap().state.version;
    assert_eq!(version, fixture.declared(1).unwrap().state.version);
}

#[test]
fn a_ring_that_changes_meanwhile_takes_nothing_of_it_along() {
    let (mut fixture, carts) = filled(3);
    fixture.arrive(4);
    let join = shared::wire::plan::Change::Join { node: super::name("node-4"), weight: 1, zone: None };
    let operation = fixture.change(1, &[join]);
    delete(&mut fixture, 2, carts).unwrap();
    fixture.wait(1, operation);
    fixture.pass(5_000);
    assert_gone(&fixture, 4, carts);
    assert_default_is_whole(&mut fixture, 4);
}
