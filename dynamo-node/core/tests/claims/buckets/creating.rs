//! Creating and updating buckets, and the propagation of those changes.

use dynamo_types::error::Failure;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::admin::{BucketExpects, Done};
use dynamo_types::wire::control::Command;
use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::settings::BucketConfigPatch;

use super::{delete, name, set, set_bucket_request, use_bucket};
use crate::fixture::{Fixture, RequestOptions};

#[test]
fn a_bucket_that_was_created_anywhere_is_served_everywhere() {
    let mut fixture = Fixture::of(5);
    let id = use_bucket(&mut fixture, "carts", BucketConfigPatch::default());
    fixture.put(4, "alice", "milk");
    assert_eq!(fixture.get(5, "alice"), ["milk"]);
    fixture.current_bucket = None;
    assert!(fixture.get(5, "alice").is_empty(), "the same key of another bucket is another");
    for node in 1..=5 {
        let metadata = fixture.metadata(node).unwrap();
        assert_eq!(metadata.state.buckets[&id].name, name("carts"));
    }
}

#[test]
fn existence_preconditions_are_checked() {
    let mut fixture = Fixture::of(3);
    let lww = patch!(conflict_policy: Some(ConflictPolicy::Lww));
    let missing = fixture.admin(1, set_bucket_request("carts", BucketExpects::Present, lww.clone()));
    assert_eq!(missing, Err(Failure::NoSuchBucket { name: "carts".to_owned() }));
    let made =
        fixture.admin(2, set_bucket_request("carts", BucketExpects::Absent, BucketConfigPatch::default()));
    let Ok(Done::BucketSet { id, is_new: true, .. }) = made else { panic!("{made:?}") };
    let again =
        fixture.admin(3, set_bucket_request("carts", BucketExpects::Absent, BucketConfigPatch::default()));
    assert!(matches!(again, Err(Failure::Conflict { .. })), "{again:?}");
    let changed = fixture.admin(3, set_bucket_request("carts", BucketExpects::Present, lww));
    assert!(
        matches!(changed, Ok(Done::BucketSet { is_new: false, id: same, .. }) if same == id),
        "{changed:?}"
    );
    let metadata = fixture.metadata(3).unwrap();
    assert_eq!(
        metadata.state.buckets[&id].conflict_policy,
        ConflictPolicy::Lww,
        "it is in force where it was asked"
    );
}

/// One of two concurrent creations of the same bucket gets a conflict (rule P12). Creations of different
/// buckets all succeed.
#[test]
fn concurrent_creations_neither_duplicate_nor_lose_buckets() {
    let mut fixture = Fixture::of(3);
    let absent =
        |bucket: &str| set_bucket_request(bucket, BucketExpects::Absent, BucketConfigPatch::default());
    let results = fixture.admins(&[(1, absent("carts")), (2, absent("carts"))]);
    let done = results.iter().filter(|result| matches!(result, Ok(Done::BucketSet { is_new: true, .. })));
    assert_eq!(done.count(), 1, "{results:?}");
    assert!(results.iter().any(|result| matches!(result, Err(Failure::Conflict { .. }))), "{results:?}");
    let results = fixture.admins(&[(1, absent("eu")), (2, absent("us")), (3, absent("asia"))]);
    assert!(results.iter().all(Result::is_ok), "{results:?}");
    fixture.run_for(500);
    for node in 1..=3 {
        let metadata = fixture.metadata(node).unwrap();
        let mut names: Vec<String> =
            metadata.state.buckets.values().map(|bucket| bucket.name.to_string()).collect();
        names.sort();
        assert_eq!(names, ["asia", "carts", "default", "eu", "us"], "node {node}");
    }
}

#[test]
fn invalid_bucket_changes_are_rejected() {
    let mut fixture = Fixture::of(3);
    let too_many = set(&mut fixture, 1, "carts", patch!(w: Some(Some(4))));
    assert_eq!(too_many, Err(Failure::BadQuorum { name: "w".to_owned(), given: 4, max: 3 }));
    let default = fixture.bucket();
    let kept = delete(&mut fixture, 1, default);
    assert!(matches!(&kept, Err(Failure::Refused { reason }) if reason.contains("default")), "{kept:?}");
    assert_eq!(fixture.metadata(1).unwrap().state.version, 1, "the metadata is unchanged");
}

/// Buckets are part of the metadata that admits a node, so it cannot serve without knowing them, as a joiner
/// did in riak_kv #1831.
#[test]
fn a_joining_node_has_the_buckets_before_it_serves() {
    let mut fixture = Fixture::of(3);
    let carts = use_bucket(&mut fixture, "carts", BucketConfigPatch::default());
    (0..30).for_each(|key| drop(fixture.put(1 + key % 3, &format!("key-{key}"), "milk")));
    fixture.add_node(4);
    let early = fixture.put_with(4, "early", Some("milk"), &RequestOptions::default());
    assert!(matches!(early, Err(Failure::Waiting { .. })), "{early:?}");
    let operation = fixture.change(1, &[Change::Join { node: name("node-4"), weight: 1, zone: None }]);
    // Create another bucket during the join.
    let set_bucket_request = set_bucket_request("late", BucketExpects::Absent, BucketConfigPatch::default());
    let Ok(Done::BucketSet { id: late, version, .. }) = fixture.admin(2, set_bucket_request) else {
        panic!("not made")
    };
    let mut tries = 0;
    while fixture.cluster(1).operations.iter().all(|known| known.id != operation || !known.state.is_over()) {
        if let Some(metadata) = fixture.metadata(4) {
            let buckets = &metadata.state.buckets;
            assert!(buckets.contains_key(&carts));
            assert!(buckets.contains_key(&late) || metadata.state.version < version);
            let key = format!("key-{}", tries % 30);
            assert_eq!(fixture.get(4, &key), ["milk"], "it serves what is asked of it from its first moment");
        }
        fixture.run_for(50);
        tries += 1;
        assert!(tries < 1_000, "the ring does not come to rest");
    }
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
    (0..30).for_each(|key| assert_eq!(fixture.get(4, &format!("key-{key}")), ["milk"]));
}

/// Rule P14: with W=1, a single old owner that missed the move can acknowledge writes. So the fence needs all
/// three old owners, instead of two.
#[test]
fn a_bucket_with_w_1_widens_the_fence() {
    let finished = |patch: BucketConfigPatch| {
        let mut fixture = Fixture::of(3);
        let patch = changed!(patch; strict: Some(Some(true)));
        use_bucket(&mut fixture, "loose", patch);
        fixture.add_node(4);
        fixture.split(3, 1);
        fixture.split(3, 2);
        fixture.split(3, 4);
        let alone = fixture.put_with(
            3,
            "alone",
            Some("milk"),
            &RequestOptions { w: None, ..RequestOptions::default() },
        );
        let operation = fixture.change(1, &[Change::Join { node: name("node-4"), weight: 1, zone: None }]);
        fixture.run_for(10_000);
        let began = fixture.metadata(4).is_some();
        assert!(began, "the joiner is admitted by the two that can be reached");
        let view = fixture.cluster(1);
        let is_over =
            |known: &dynamo_types::wire::operation::Operation| known.id == operation && known.state.is_over();
        let moved = view.operations.iter().any(is_over)
            || fixture.metadata(1).unwrap().state.ring.lists().iter().flatten().any(|node| node.0 == 4);
        fixture.heal();
        assert_eq!(fixture.wait(1, operation), OperationState::Done);
        fixture.run_for(2_000);
        (alone.is_ok(), moved, fixture)
    };
    let one = patch!(r: Some(Some(3)), w: Some(Some(1)));
    let (was_written, moved, mut fixture) = finished(one);
    assert!(was_written && !moved, "one owner takes writes by itself, and nothing moves behind its back");
    assert_eq!(fixture.get(4, "alone"), ["milk"]);
    let (was_written, moved, _) = finished(BucketConfigPatch::default());
    assert!(!was_written && moved, "two of three owners are enough where writes need two");
}

#[test]
fn competing_bucket_changes_each_get_a_result() {
    let mut fixture = Fixture::of(3);
    let carts = use_bucket(&mut fixture, "carts", BucketConfigPatch::default());
    // All three propose on the same version, and the losers redraft on the winner.
    let results = fixture.admins(&[
        (1, set_bucket_request("carts", BucketExpects::Present, patch!(w: Some(Some(3))))),
        (2, Command::DeleteBucket { bucket: carts }),
        (3, Command::DeleteBucket { bucket: carts }),
    ]);
    let deleted = results.iter().filter(|result| matches!(result, Ok(Done::BucketDeleted { .. }))).count();
    assert!(deleted >= 1, "{results:?}");
    for refused in results.iter().filter_map(|result| result.as_ref().err()) {
        let is_expected = matches!(refused, Failure::Conflict { .. } | Failure::NoSuchBucket { .. });
        assert!(is_expected, "{refused:?}");
    }
    fixture.run_for(500);
    for node in 1..=3 {
        let metadata = fixture.metadata(node).unwrap();
        assert!(!metadata.state.buckets.contains_key(&carts));
        assert_eq!(metadata.state.retired.get(&carts), Some(&name("carts")));
    }
}
