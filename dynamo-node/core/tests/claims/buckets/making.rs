//! Creating and updating buckets, and the propagation of those changes.

use shared::error::Failure;
use shared::map::ConflictPolicy;
use shared::wire::admin::{Admin, BucketExpects, BucketPatch, Done};
use shared::wire::operation::OperationState;
use shared::wire::plan::Change;

use super::{delete, name, set, use_bucket, wish};
use crate::fixture::{Fixture, How};

#[test]
fn a_bucket_that_was_created_anywhere_is_served_everywhere() {
    let mut fixture = Fixture::of(5);
    let id = use_bucket(&mut fixture, "carts", BucketPatch::default());
    fixture.put(4, "alice", "milk");
    assert_eq!(fixture.get(5, "alice"), ["milk"]);
    fixture.used = None;
    assert!(fixture.get(5, "alice").is_empty(), "the same key of another bucket is another");
    for node in 1..=5 {
        let declared = fixture.declared(node).unwrap();
        assert_eq!(declared.state.buckets[&id].name, name("carts"));
    }
}

#[test]
fn what_an_administrator_takes_for_granted_is_held_against_what_there_is() {
    let mut fixture = Fixture::of(3);
    let lww = BucketPatch { conflict_policy: Some(ConflictPolicy::Lww), ..BucketPatch::default() };
    let missing = fixture.admin(1, wish("carts", BucketExpects::Present, lww.clone()));
    assert_eq!(missing, Err(Failure::NoSuchBucket { name: "carts".to_owned() }));
    let made = fixture.admin(2, wish("carts", BucketExpects::Absent, BucketPatch::default()));
    let Ok(Done::BucketSet { id, is_new: true, .. }) = made else { panic!("{made:?}") };
    let again = fixture.admin(3, wish("carts", BucketExpects::Absent, BucketPatch::default()));
    assert!(matches!(again, Err(Failure::Conflict { .. })), "{again:?}");
    let changed = fixture.admin(3, wish("carts", BucketExpects::Present, lww));
    assert!(
        matches!(changed, Ok(Done::BucketSet { is_new: false, id: same, .. }) if same == id),
        "{changed:?}"
    );
    let declared = fixture.declared(3).unwrap();
    assert_eq!(
        declared.state.buckets[&id].conflict_policy,
        ConflictPolicy::Lww,
        "it is in force where it was asked"
    );
}

/// One of two concurrent creations of the same bucket gets a conflict (rule P12). Creations of different
/// buckets all succeed.
#[test]
fn two_administrators_at_once_make_no_bucket_twice_and_lose_none() {
    let mut fixture = Fixture::of(3);
    let absent = |bucket: &str| wish(bucket, BucketExpects::Absent, BucketPatch::default());
    let results = fixture.admins(&[(1, absent("carts")), (2, absent("carts"))]);
    let done = results.iter().filter(|result| matches!(result, Ok(Done::BucketSet { is_new: true, .. })));
    assert_eq!(done.count(), 1, "{results:?}");
    assert!(results.iter().any(|result| matches!(result, Err(Failure::Conflict { .. }))), "{results:?}");
    let results = fixture.admins(&[(1, absent("eu")), (2, absent("us")), (3, absent("asia"))]);
    assert!(results.iter().all(Result::is_ok), "{results:?}");
    fixture.pass(500);
    for node in 1..=3 {
        let declared = fixture.declared(node).unwrap();
        let mut names: Vec<String> =
            declared.state.buckets.values().map(|bucket| bucket.name.to_string()).collect();
        names.sort();
        assert_eq!(names, ["asia", "carts", "default", "eu", "us"], "node {node}");
    }
}

#[test]
fn settings_that_cannot_be_served_are_refused_in_words() {
    let mut fixture = Fixture::of(3);
    let too_many = set(&mut fixture, 1, "carts", BucketPatch { w: Some(Some(4)), ..BucketPatch::default() });
    assert_eq!(too_many, Err(Failure::BadQuorum { name: "w".to_owned(), given: 4, max: 3 }));
    let default = fixture.bucket();
    let kept = delete(&mut fixture, 1, default);
    assert!(matches!(&kept, Err(Failure::Refused { reason }) if reason.contains("default")), "{kept:?}");
    assert_eq!(fixture.declared(1).unwrap().state.version, 1, "nothing was declared");
}

/// Buckets are part of the metadata that admits a node, so it cannot serve without knowing them, as a joiner
/// did in riak_kv #1831.
#[test]
fn a_joining_node_has_the_buckets_before_it_serves() {
    let mut fixture = Fixture::of(3);
    let carts = use_bucket(&mut fixture, "carts", BucketPatch::default());
    (0..30).for_each(|key| drop(fixture.put(1 + key % 3, &format!("key-{key}"), "milk")));
    fixture.arrive(4);
    let early = fixture.put_with(4, "early", Some("milk"), &How::default());
    assert!(matches!(early, Err(Failure::Waiting { .. })), "{early:?}");
    let operation = fixture.change(1, &[Change::Join { node: name("node-4"), weight: 1, zone: None }]);
    // Create another bucket during the join.
    let wish = wish("late", BucketExpects::Absent, BucketPatch::default());
    let Ok(Done::BucketSet { id: late, version, .. }) = fixture.admin(2, wish) else { panic!("not made") };
    let mut tries = 0;
    while fixture.cluster(1).operations.iter().all(|known| known.id != operation || !known.state.is_over()) {
        if let Some(declared) = fixture.declared(4) {
            let buckets = &declared.state.buckets;
            assert!(buckets.contains_key(&carts));
            assert!(buckets.contains_key(&late) || declared.state.version < version);
            let key = format!("key-{}", tries % 30);
            assert_eq!(fixture.get(4, &key), ["milk"], "it serves what is asked of it from its first moment");
        }
        fixture.pass(50);
        tries += 1;
        assert!(tries < 1_000, "the ring does not come to rest");
    }
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
    (0..30).for_each(|key| assert_eq!(fixture.get(4, &format!("key-{key}")), ["milk"]));
}

/// Rule P14: with W=1, a single old owner that missed the move can acknowledge writes. So the fence needs all
/// three old owners, instead of two.
#[test]
fn the_fence_of_a_moving_partition_knows_the_bucket_that_writes_to_one() {
    let finished = |patch: BucketPatch| {
        let mut fixture = Fixture::of(3);
        let patch = BucketPatch { strict: Some(Some(true)), ..patch };
        use_bucket(&mut fixture, "loose", patch);
        fixture.arrive(4);
        fixture.split(3, 1);
        fixture.split(3, 2);
        fixture.split(3, 4);
        let alone = fixture.put_with(3, "alone", Some("milk"), &How { w: None, ..How::default() });
        let operation = fixture.change(1, &[Change::Join { node: name("node-4"), weight: 1, zone: None }]);
        fixture.pass(10_000);
        let began = fixture.declared(4).is_some();
        assert!(began, "the joiner is admitted by the two that can be reached");
        let view = fixture.cluster(1);
        let is_over =
            |known: &shared::wire::operation::Operation| known.id == operation && known.state.is_over();
        let moved = view.operations.iter().any(is_over)
            || fixture.declared(1).unwrap().state.ring.lists().iter().flatten().any(|node| node.0 == 4);
        fixture.heal();
        assert_eq!(fixture.wait(1, operation), OperationState::Done);
        fixture.pass(2_000);
        (alone.is_ok(), moved, fixture)
    };
    let one = BucketPatch { r: Some(Some(3)), w: Some(Some(1)), ..BucketPatch::default() };
    let (was_written, moved, mut fixture) = finished(one);
    assert!(was_written && !moved, "one owner takes writes by itself, and nothing moves behind its back");
    assert_eq!(fixture.get(4, "alone"), ["milk"]);
    let (was_written, moved, _) = finished(BucketPatch::default());
    assert!(!was_written && moved, "two of three owners are enough where writes need two");
}

#[test]
fn an_administrator_whose_vote_is_lost_from_sight_is_told_what_came_of_it() {
    let mut fixture = Fixture::of(3);
    let carts = use_bucket(&mut fixture, "carts", BucketPatch::default());
    // All three propose on the same version, and the losers redraft on the winner.
    let results = fixture.admins(&[
        (
            1,
            wish("carts", BucketExpects::Present, BucketPatch { w: Some(Some(3)), ..BucketPatch::default() }),
        ),
        (2, Admin::DeleteBucket { bucket: carts }),
        (3, Admin::DeleteBucket { bucket: carts }),
    ]);
    let deleted = results.iter().filter(|result| matches!(result, Ok(Done::BucketDeleted { .. }))).count();
    assert!(deleted >= 1, "{results:?}");
    for refused in results.iter().filter_map(|result| result.as_ref().err()) {
        let is_told = matches!(refused, Failure::Conflict { .. } | Failure::NoSuchBucket { .. });
        assert!(is_told, "{refused:?}");
    }
    fixture.pass(500);
    for node in 1..=3 {
        let declared = fixture.declared(node).unwrap();
        assert!(!declared.state.buckets.contains_key(&carts));
        assert_eq!(declared.state.retired.get(&carts), Some(&name("carts")));
    }
}
