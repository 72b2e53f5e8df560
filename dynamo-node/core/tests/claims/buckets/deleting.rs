//! A deleted bucket goes with everything in it, wherever that lies, and comes back from nowhere.

use dynamo_core::message::Body;
use shared::error::Failure;
use shared::token::PartitionId;
use shared::wire::admin::BucketPatch;
use shared::wire::client::{Keys, Verb};

use super::{delete, left, use_bucket};
use crate::stage::disk::Disk;
use crate::stage::{How, Stage};

const KEYS: usize = 60;

/// A cluster with keys in `carts` and as many in `default`, of the same names.
fn filled(nodes: u64) -> (Stage, shared::id::BucketId) {
    let mut stage = Stage::of(nodes);
    (0..KEYS).for_each(|key| drop(stage.put(1, &format!("key-{key}"), "stays")));
    let carts = use_bucket(&mut stage, "carts", BucketPatch::default());
    (0..KEYS).for_each(|key| drop(stage.put(2, &format!("key-{key}"), "goes")));
    (stage, carts)
}

fn assert_default_is_whole(stage: &mut Stage, nodes: u64) {
    stage.used = None;
    let default = stage.bucket();
    let all: usize = (1..=nodes).map(|node| left(stage, node, default).0).sum();
    assert_eq!(all, 3 * KEYS);
    for key in 0..KEYS {
        assert_eq!(stage.get(1, &format!("key-{key}")), ["stays"]);
    }
}

fn assert_gone(stage: &Stage, nodes: u64, bucket: shared::id::BucketId) {
    for node in 1..=nodes {
        assert_eq!(left(stage, node, bucket), (0, 0), "node {node}");
        let store = stage.store(node);
        assert_eq!(store.leaves(), store.leaves_by_objects(), "node {node}");
        assert_eq!(store.conflicts, store.conflicts_by_objects());
        assert_eq!(store.garbage, store.garbage_by_objects());
    }
}

fn dropped(stage: &mut Stage, nodes: u64) -> u64 {
    (1..=nodes).map(|node| stage.counters(node).dropped_records).sum()
}

#[test]
fn a_deleted_bucket_goes_from_every_disk_and_nothing_else_does() {
    let (mut stage, carts) = filled(5);
    stage.put(3, "conflict", "one");
    stage.put(3, "conflict", "two");
    stage.delete(3, "key-0");
    let lay = (1..=5).map(|node| left(&stage, node, carts).0).sum::<usize>();
    assert_eq!(lay, 3 * (KEYS + 1));
    delete(&mut stage, 3, carts).unwrap();
    stage.pass(5_000);
    assert_gone(&stage, 5, carts);
    assert_eq!(dropped(&mut stage, 5), lay as u64);
    assert_default_is_whole(&mut stage, 5);
    // Replicas that have dropped are equal, and stay so: nobody has anything to ask of another.
    stage.heard.clear();
    stage.pass(130_000);
    let fetched =
        stage.heard_of(|body| matches!(body, Body::Compare(dynamo_core::message::Compare::Fetch { .. })));
    assert_eq!(fetched, 0);
}

#[test]
fn clients_are_told_that_there_is_no_such_bucket_at_once() {
    let (mut stage, carts) = filled(3);
    delete(&mut stage, 1, carts).unwrap();
    stage.settle();
    for node in 1..=3 {
        let get = stage.get_with(node, "key-1", &How::default());
        assert_eq!(get.unwrap_err(), Failure::UnknownBucket, "through node {node}");
        let put = stage.put_with(node, "key-1", Some("again"), &How::default());
        assert_eq!(put.unwrap_err(), Failure::UnknownBucket);
        let keys = Keys { bucket: carts, partition: PartitionId(0), after: None, limit: 10 };
        assert_eq!(
            stage.ask_within(4_000, node, None, Verb::Keys(keys)).unwrap_err(),
            Failure::UnknownBucket
        );
    }
}

#[test]
fn a_bucket_of_the_same_name_is_another_and_empty() {
    let (mut stage, carts) = filled(3);
    let context = stage.context(1, "key-1");
    delete(&mut stage, 1, carts).unwrap();
    let again = use_bucket(&mut stage, "carts", BucketPatch::default());
    assert_ne!(again, carts);
    assert!(stage.get(1, "key-1").is_empty());
    let how = How { context: Some(context), ..How::default() };
    let foreign = stage.put_with(1, "key-1", Some("x"), &how);
    assert_eq!(
        foreign,
        Err(Failure::ContextForeign),
        "what was read of the old one is of no use for the new one"
    );
    stage.put(2, "key-1", "new");
    stage.pass(5_000);
    assert_eq!(stage.get(3, "key-1"), ["new"], "and the removal of the old one leaves it alone");
    assert_gone(&stage, 3, carts);
}

/// Anti-entropy has no way to bring it back either: what the node still holds is passed over by the others.
#[test]
fn a_node_that_was_away_drops_it_and_gives_it_to_nobody() {
    let (mut stage, carts) = filled(3);
    stage.stop(3);
    stage.pass(6_000);
    // Hints are kept for it, of both buckets.
    stage.update(1, "key-7", "goes too");
    stage.used = None;
    stage.update(1, "key-7", "stays");
    assert!(stage.hints(1, 3) + stage.hints(2, 3) >= 2);
    delete(&mut stage, 1, carts).unwrap();
    stage.pass(6_000);
    for node in 1..=2 {
        assert_eq!(left(&stage, node, carts), (0, 0), "hints for who is away go as well");
    }
    assert!(left(&stage, 3, carts).0 >= KEYS);
    stage.heard.clear();
    stage.start(3);
    stage.pass(15_000);
    assert_gone(&stage, 3, carts);
    assert_eq!(stage.hints(1, 3) + stage.hints(2, 3), 0, "the other hints went home");
    assert_default_is_whole(&mut stage, 3);
    let leaves = stage.store(1).leaves();
    (2..=3).for_each(|node| assert_eq!(stage.store(node).leaves(), leaves, "replicas are equal"));
}

/// It crashed in the middle, and nothing says how far it was: it looks again.
#[test]
fn a_start_goes_on_with_what_an_earlier_one_left() {
    let (mut stage, carts) = filled(3);
    let full = stage.backup(3);
    delete(&mut stage, 1, carts).unwrap();
    stage.pass(5_000);
    assert_gone(&stage, 3, carts);
    stage.stop(3);
    // What it keeps of itself has the deletion; its rows are all there.
    let kept = stage.backup(3).kept;
    stage.restore(3, Disk { kept, ..full });
    assert_eq!(left(&stage, 3, carts).0, KEYS);
    stage.start(3);
    stage.pass(8_000);
    assert_gone(&stage, 3, carts);
    assert_default_is_whole(&mut stage, 3);
}

#[test]
fn more_rows_than_a_page_go_page_by_page() {
    let mut stage = Stage::of(3);
    stage.config.sweep_rows = 8;
    (1..=3).for_each(|node| {
        stage.stop(node);
        stage.start(node);
    });
    stage.pass(5_000);
    let carts = use_bucket(&mut stage, "carts", BucketPatch::default());
    (0..400).for_each(|key| drop(stage.put(1, &format!("key-{key}"), "goes")));
    delete(&mut stage, 1, carts).unwrap();
    assert!(left(&stage, 1, carts).0 > 0, "not all in one moment");
    stage.pass(10_000);
    assert_gone(&stage, 3, carts);
    assert_eq!(dropped(&mut stage, 3), 1_200);
}

/// Two buckets are deleted, the second while the first is being removed.
#[test]
fn a_second_deletion_does_not_wait_for_the_first() {
    let (mut stage, carts) = filled(3);
    let more = use_bucket(&mut stage, "more", BucketPatch::default());
    (0..KEYS).for_each(|key| drop(stage.put(1, &format!("key-{key}"), "goes")));
    delete(&mut stage, 1, carts).unwrap();
    stage.pass(100);
    delete(&mut stage, 2, more).unwrap();
    stage.pass(8_000);
    assert_gone(&stage, 3, carts);
    assert_gone(&stage, 3, more);
    assert_default_is_whole(&mut stage, 3);
}

/// Rule P8's other side: whoever keeps a hint of the bucket and has not heard of its end is neither believed nor stuck.
#[test]
fn a_hand_off_by_who_has_not_heard_of_it_neither_brings_it_back_nor_gets_stuck() {
    let mut stage = Stage::of(5);
    let carts = use_bucket(&mut stage, "carts", BucketPatch::default());
    let owners = stage.owners("cart");
    let (away, others) = (owners[2], &owners[..2]);
    stage.stop(away);
    stage.pass(6_000);
    stage.put(others[0], "cart", "milk");
    let keeper = (1..=5).find(|&node| stage.hints(node, away) > 0).expect("somebody stands in for it");
    // Its keeper hears nothing any more; the others delete the bucket, and the owner comes back.
    (1..=5).filter(|&node| node != keeper).for_each(|node| stage.split(keeper, node));
    let asked = (1..=5).find(|&node| node != keeper && node != away).unwrap();
    delete(&mut stage, asked, carts).unwrap();
    stage.start(away);
    stage.pass(8_000);
    assert!(stage.declared(away).unwrap().state.retired.contains_key(&carts));
    assert!(left(&stage, keeper, carts).1 > 0, "its keeper does not know");
    stage.heal();
    stage.pass(10_000);
    assert_gone(&stage, 5, carts);
}

/// A write that is under way when its bucket goes is answered, and leaves nothing behind.
#[test]
fn a_write_that_waits_for_its_quorum_is_over_when_its_bucket_is() {
    let mut stage = Stage::of(3);
    let carts = use_bucket(&mut stage, "carts", BucketPatch::default());
    stage.split(1, 3);
    let how = How { w: Some(3), ..How::default() };
    let put = Verb::Put(stage.put_of("cart", Some("milk"), &how));
    let call = stage.begin(60_000, 1, None, put);
    assert!(stage.ended(call).is_none(), "it waits for the third");
    delete(&mut stage, 2, carts).unwrap();
    stage.pass(1_000);
    assert_eq!(stage.ended(call), Some(Err(Failure::UnknownBucket)));
    stage.heal();
    stage.pass(10_000);
    assert_gone(&stage, 3, carts);
}

/// A coordinator that has not heard of the deletion asks replicas that have: it hears of it by their answer.
#[test]
fn a_coordinator_behind_the_times_learns_it_from_the_replicas() {
    let mut stage = Stage::of(3);
    let carts = use_bucket(&mut stage, "carts", BucketPatch::default());
    stage.put(1, "cart", "milk");
    stage.split(3, 1);
    stage.split(3, 2);
    delete(&mut stage, 1, carts).unwrap();
    assert!(stage.declared(3).unwrap().state.buckets.contains_key(&carts), "it does not know");
    stage.heal();
    let get = Verb::Get(shared::wire::client::Get {
        bucket: carts,
        key: shared::key::Key::new("cart").unwrap(),
        r: Some(3),
        strict: None,
    });
    assert_eq!(stage.ask_within(4_000, 3, None, get), Err(Failure::UnknownBucket));
    let version = stage.declared(3).unwrap().state.version;
    assert_eq!(version, stage.declared(1).unwrap().state.version);
}

#[test]
fn a_ring_that_changes_meanwhile_takes_nothing_of_it_along() {
    let (mut stage, carts) = filled(3);
    stage.arrive(4);
    let join = shared::wire::plan::Change::Join { node: super::name("node-4"), weight: 1, zone: None };
    let operation = stage.change(1, &[join]);
    delete(&mut stage, 2, carts).unwrap();
    stage.wait(1, operation);
    stage.pass(5_000);
    assert_gone(&stage, 4, carts);
    assert_default_is_whole(&mut stage, 4);
}
