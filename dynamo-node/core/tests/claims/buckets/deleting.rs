//! A deleted bucket's data is removed from every node, and never returns.

use dynamo_core::interface::message::Body;
use dynamo_types::error::Failure;
use dynamo_types::wire::rpc::Verb;
use dynamo_types::wire::scan::Scan;
use dynamo_types::wire::settings::BucketConfigPatch;

use super::{delete, left, use_bucket};
use crate::fixture::disk::Disk;
use crate::fixture::{Fixture, RequestOptions};

const KEYS: usize = 60;

/// A cluster with the same keys in `carts` and `default`.
fn filled(nodes: u64) -> (Fixture, dynamo_types::id::BucketId) {
    let mut fixture = Fixture::of(nodes);
    (0..KEYS).for_each(|key| drop(fixture.put(1, &format!("key-{key}"), "stays")));
    let carts = use_bucket(&mut fixture, "carts", BucketConfigPatch::default());
    (0..KEYS).for_each(|key| drop(fixture.put(2, &format!("key-{key}"), "goes")));
    (fixture, carts)
}

fn assert_default_intact(fixture: &mut Fixture, nodes: u64) {
    fixture.current_bucket = None;
    let default = fixture.bucket();
    let all: usize = (1..=nodes).map(|node| left(fixture, node, default).0).sum();
    assert_eq!(all, 3 * KEYS);
    for key in 0..KEYS {
        assert_eq!(fixture.get(1, &format!("key-{key}")), ["stays"]);
    }
}

fn assert_gone(fixture: &Fixture, nodes: u64, bucket: dynamo_types::id::BucketId) {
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
fn deletion_removes_only_that_bucket_from_every_disk() {
    let (mut fixture, carts) = filled(5);
    fixture.put(3, "conflict", "one");
    fixture.put(3, "conflict", "two");
    fixture.delete(3, "key-0");
    let stored = (1..=5).map(|node| left(&fixture, node, carts).0).sum::<usize>();
    assert_eq!(stored, 3 * (KEYS + 1));
    delete(&mut fixture, 3, carts).unwrap();
    fixture.run_for(5_000);
    assert_gone(&fixture, 5, carts);
    assert_eq!(dropped(&mut fixture, 5), stored as u64);
    assert_default_intact(&mut fixture, 5);
    // The replicas are equal after the removal, so anti-entropy fetches nothing.
    fixture.delivered.clear();
    fixture.run_for(130_000);
    let fetched = fixture.count_delivered(|body| {
        matches!(body, Body::AntiEntropy(dynamo_core::interface::message::AntiEntropyMessage::Fetch { .. }))
    });
    assert_eq!(fetched, 0);
}

#[test]
fn requests_to_a_deleted_bucket_fail_immediately() {
    let (mut fixture, carts) = filled(3);
    delete(&mut fixture, 1, carts).unwrap();
    fixture.settle();
    for node in 1..=3 {
        let get = fixture.get_with(node, "key-1", &RequestOptions::default());
        assert_eq!(get.unwrap_err(), Failure::UnknownBucket, "through node {node}");
        let put = fixture.put_with(node, "key-1", Some("again"), &RequestOptions::default());
        assert_eq!(put.unwrap_err(), Failure::UnknownBucket);
        assert_eq!(
            fixture.ask_within(4_000, node, None, Verb::Scan(Scan::new(carts))).unwrap_err(),
            Failure::UnknownBucket
        );
    }
}

#[test]
fn a_recreated_bucket_is_empty() {
    let (mut fixture, carts) = filled(3);
    let context = fixture.context(1, "key-1");
    delete(&mut fixture, 1, carts).unwrap();
    let again = use_bucket(&mut fixture, "carts", BucketConfigPatch::default());
    assert_ne!(again, carts);
    assert_eq!(fixture.get(1, "key-1"), [] as [String; 0]);
    let options = RequestOptions { context: Some(context), ..RequestOptions::default() };
    let foreign = fixture.put_with(1, "key-1", Some("x"), &options);
    assert_eq!(
        foreign,
        Err(Failure::ContextForeign),
        "what was read of the old one is of no use for the new one"
    );
    fixture.put(2, "key-1", "new");
    fixture.run_for(5_000);
    assert_eq!(fixture.get(3, "key-1"), ["new"], "and the removal of the old one leaves it alone");
    assert_gone(&fixture, 3, carts);
}

/// Anti-entropy cannot resurrect the bucket either, because peers skip its rows.
#[test]
fn a_returning_node_does_not_resurrect_a_deleted_bucket() {
    let (mut fixture, carts) = filled(3);
    fixture.stop(3);
    fixture.run_for(6_000);
    // Create hints for node 3 in both buckets.
    fixture.update(1, "key-7", "goes too");
    fixture.current_bucket = None;
    fixture.update(1, "key-7", "stays");
    assert!(fixture.hints(1, 3) + fixture.hints(2, 3) >= 2);
    delete(&mut fixture, 1, carts).unwrap();
    fixture.run_for(6_000);
    for node in 1..=2 {
        assert_eq!(left(&fixture, node, carts), (0, 0), "hints for who is away go as well");
    }
    assert!(left(&fixture, 3, carts).0 >= KEYS);
    fixture.delivered.clear();
    fixture.start(3);
    fixture.run_for(15_000);
    assert_gone(&fixture, 3, carts);
    assert_eq!(fixture.hints(1, 3) + fixture.hints(2, 3), 0, "the other hints went home");
    assert_default_intact(&mut fixture, 3);
    let leaves = fixture.store(1).leaves();
    (2..=3).for_each(|node| assert_eq!(fixture.store(node).leaves(), leaves, "replicas are equal"));
}

/// Progress is not persisted, so a node that crashed during the removal scans again.
#[test]
fn removal_resumes_after_a_restart() {
    let (mut fixture, carts) = filled(3);
    let full = fixture.backup(3);
    delete(&mut fixture, 1, carts).unwrap();
    fixture.run_for(5_000);
    assert_gone(&fixture, 3, carts);
    fixture.stop(3);
    // Combine metadata from after the deletion with rows from before it.
    let persisted = fixture.backup(3).persisted;
    fixture.restore(3, Disk { persisted, ..full });
    assert_eq!(left(&fixture, 3, carts).0, KEYS);
    fixture.start(3);
    fixture.run_for(8_000);
    assert_gone(&fixture, 3, carts);
    assert_default_intact(&mut fixture, 3);
}

#[test]
fn removal_is_paginated() {
    let mut fixture = Fixture::of(3);
    fixture.config.sweep_rows = 8;
    (1..=3).for_each(|node| {
        fixture.stop(node);
        fixture.start(node);
    });
    fixture.run_for(5_000);
    let carts = use_bucket(&mut fixture, "carts", BucketConfigPatch::default());
    (0..400).for_each(|key| drop(fixture.put(1, &format!("key-{key}"), "goes")));
    delete(&mut fixture, 1, carts).unwrap();
    assert!(left(&fixture, 1, carts).0 > 0, "not all in one moment");
    fixture.run_for(10_000);
    assert_gone(&fixture, 3, carts);
    assert_eq!(dropped(&mut fixture, 3), 1_200);
}

/// Two buckets are deleted, the second while the first is being removed.
#[test]
fn a_second_deletion_does_not_wait_for_the_first() {
    let (mut fixture, carts) = filled(3);
    let more = use_bucket(&mut fixture, "more", BucketConfigPatch::default());
    (0..KEYS).for_each(|key| drop(fixture.put(1, &format!("key-{key}"), "goes")));
    delete(&mut fixture, 1, carts).unwrap();
    fixture.run_for(100);
    delete(&mut fixture, 2, more).unwrap();
    fixture.run_for(8_000);
    assert_gone(&fixture, 3, carts);
    assert_gone(&fixture, 3, more);
    assert_default_intact(&mut fixture, 3);
}

/// A fallback that missed the deletion still holds a hint for the bucket (rule P8).
#[test]
fn hints_for_a_deleted_bucket_are_dropped() {
    let mut fixture = Fixture::of(5);
    let carts = use_bucket(&mut fixture, "carts", BucketConfigPatch::default());
    let owners = fixture.owners("cart");
    let away = owners[2];
    let others = &owners[..2];
    fixture.stop(away);
    fixture.run_for(6_000);
    fixture.put(others[0], "cart", "milk");
    let hint_holder = (1..=5).find(|&node| fixture.hints(node, away) > 0).expect("somebody stands in for it");
    // Isolate the fallback, delete the bucket, and restart the owner.
    (1..=5).filter(|&node| node != hint_holder).for_each(|node| fixture.split(hint_holder, node));
    let asked = (1..=5).find(|&node| node != hint_holder && node != away).unwrap();
    delete(&mut fixture, asked, carts).unwrap();
    fixture.start(away);
    fixture.run_for(8_000);
    assert!(fixture.metadata(away).unwrap().state.retired.contains_key(&carts));
    assert!(left(&fixture, hint_holder, carts).1 > 0, "its keeper does not know");
    fixture.heal();
    fixture.run_for(10_000);
    assert_gone(&fixture, 5, carts);
}

/// The write gets a response, and leaves no data behind.
#[test]
fn a_pending_write_fails_when_its_bucket_is_deleted() {
    let mut fixture = Fixture::of(3);
    let carts = use_bucket(&mut fixture, "carts", BucketConfigPatch::default());
    fixture.split(1, 3);
    let options = RequestOptions { w: Some(3), ..RequestOptions::default() };
    let put = Verb::Put(fixture.put_of("cart", Some("milk"), &options));
    let call = fixture.begin(60_000, 1, None, put);
    assert!(fixture.take_result(call).is_none(), "it waits for the third");
    delete(&mut fixture, 2, carts).unwrap();
    fixture.run_for(1_000);
    assert_eq!(fixture.take_result(call), Some(Err(Failure::UnknownBucket)));
    fixture.heal();
    fixture.run_for(10_000);
    assert_gone(&fixture, 3, carts);
}

/// The replicas' responses reveal the newer metadata version.
#[test]
fn a_stale_coordinator_learns_of_the_deletion_from_replicas() {
    let mut fixture = Fixture::of(3);
    let carts = use_bucket(&mut fixture, "carts", BucketConfigPatch::default());
    fixture.put(1, "cart", "milk");
    fixture.split(3, 1);
    fixture.split(3, 2);
    delete(&mut fixture, 1, carts).unwrap();
    assert!(fixture.metadata(3).unwrap().state.buckets.contains_key(&carts), "it does not know");
    fixture.heal();
    let get = Verb::Get(dynamo_types::wire::client::Get {
        bucket: carts,
        key: dynamo_types::key::Key::new("cart").unwrap(),
        r: Some(3),
        strict: None,
    });
    assert_eq!(fixture.ask_within(4_000, 3, None, get), Err(Failure::UnknownBucket));
    let version = fixture.metadata(3).unwrap().state.version;
    assert_eq!(version, fixture.metadata(1).unwrap().state.version);
}

#[test]
fn a_ring_change_does_not_transfer_a_deleted_bucket() {
    let (mut fixture, carts) = filled(3);
    fixture.add_node(4);
    let join = dynamo_types::wire::plan::Change::Join { node: super::name("node-4"), weight: 1, zone: None };
    let operation = fixture.change(1, &[join]);
    delete(&mut fixture, 2, carts).unwrap();
    fixture.wait(1, operation);
    fixture.run_for(5_000);
    assert_gone(&fixture, 4, carts);
    assert_default_intact(&mut fixture, 4);
}
