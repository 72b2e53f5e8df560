//! Requests default to their bucket's settings, and changed settings never affect existing values.

use dynamo_types::error::Failure;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::control::{Query, Report};
use dynamo_types::wire::settings::BucketConfigPatch;

use super::use_bucket;
use crate::fixture::requests::texts;
use crate::fixture::{Fixture, RequestOptions};

fn patch() -> BucketConfigPatch {
    BucketConfigPatch::default()
}

/// Rule P5: each sibling records the policy that it was written under, and merging never reads settings.
#[test]
fn a_policy_change_is_not_retroactive() {
    let mut fixture = Fixture::of(3);
    use_bucket(&mut fixture, "carts", patch());
    fixture.put(1, "cart", "milk");
    fixture.put(2, "cart", "eggs");
    let before = fixture.object(1, "cart").unwrap();
    use_bucket(&mut fixture, "carts", patch!(conflict_policy: Some(ConflictPolicy::Lww)));
    // Neither a restart, anti-entropy nor read repair applies the new policy.
    fixture.stop(3);
    fixture.run_for(6_000);
    fixture.start(3);
    fixture.run_for(6_000);
    assert_eq!(fixture.get(3, "cart"), ["eggs", "milk"]);
    assert_eq!(fixture.object(3, "cart").unwrap(), before);
    // New writes use the new policy, so only one of them survives.
    fixture.put(1, "cart", "bread");
    fixture.run_for(50);
    fixture.put(2, "cart", "salt");
    assert_eq!(fixture.get(3, "cart"), ["eggs", "milk", "salt"]);
    use_bucket(&mut fixture, "carts", patch!(conflict_policy: Some(ConflictPolicy::Siblings)));
    assert_eq!(fixture.get(3, "cart"), ["eggs", "milk", "salt"], "nor does changing it back");
    fixture.update(1, "cart", "all");
    assert_eq!(fixture.get(3, "cart"), ["all"]);
}

#[test]
fn a_bucket_of_last_writer_wins_keeps_one_value_and_counts_the_others() {
    let mut fixture = Fixture::of(3);
    use_bucket(&mut fixture, "clicks", patch!(conflict_policy: Some(ConflictPolicy::Lww)));
    fixture.put(1, "page", "one");
    fixture.run_for(100);
    fixture.put(2, "page", "two");
    assert_eq!(fixture.get(3, "page"), ["two"]);
    let lost: u64 = (1..=3).map(|node| fixture.counters(node).lww_losses).sum();
    assert!(lost > 0, "what was lost is counted");
}

#[test]
fn the_bucket_ttl_applies_unless_overridden() {
    let mut fixture = Fixture::of(3);
    let ttl = |ms: Option<u64>| patch!(time_to_live_ms: Some(ms));
    use_bucket(&mut fixture, "sessions", ttl(Some(10_000)));
    fixture.put(1, "by-bucket", "x");
    let options = |ms| RequestOptions { time_to_live_ms: Some(ms), ..RequestOptions::default() };
    fixture.put_with(2, "for-ever", Some("x"), &options(0)).unwrap();
    fixture.put_with(3, "longer", Some("x"), &options(60_000)).unwrap();
    // The change applies only to later writes.
    use_bucket(&mut fixture, "sessions", ttl(None));
    fixture.put(1, "since", "x");
    for key in ["by-bucket", "for-ever", "longer", "since"] {
        assert_eq!(fixture.get(2, key), ["x"], "{key}");
    }
    fixture.run_for(10_000);
    for node in 1..=3 {
        assert!(fixture.get(node, "by-bucket").is_empty(), "it hides through node {node}");
        assert_eq!(fixture.get(node, "longer"), ["x"]);
    }
    fixture.run_for(60_000);
    for node in 1..=3 {
        assert_eq!(fixture.get(node, "longer"), [] as [String; 0]);
        assert_eq!(fixture.get(node, "for-ever"), ["x"]);
        assert_eq!(fixture.get(node, "since"), ["x"]);
    }
}

/// The expiry time is part of the record. Replicas that derived it from their own clocks would never
/// converge, as in riak_kv #981.
#[test]
fn all_replicas_store_the_same_expiry() {
    let mut fixture = Fixture::of(3);
    fixture.skews_ms = [(1, 0), (2, 90_000), (3, -90_000)].into();
    use_bucket(&mut fixture, "sessions", patch!(time_to_live_ms: Some(Some(10_000))));
    fixture.put(1, "session", "x");
    let written_ms = fixture.now_ms;
    let records: Vec<_> = (1..=3).map(|node| fixture.object(node, "session").unwrap()).collect();
    assert!(records.iter().all(|record| record.hash() == records[0].hash()));
    let expires: Vec<_> = records[0].siblings.values().map(|sibling| sibling.expires.unwrap().0).collect();
    assert_eq!(expires, [written_ms + 10_000], "by the clock of whoever coordinated it");
    let read = fixture.get_with(1, "session", &RequestOptions::default()).unwrap();
    assert_eq!(read.siblings[0].expires_ms, Some(written_ms + 10_000));
    fixture.run_for(5_000);
    (1..=3).for_each(|node| assert_eq!(fixture.object(node, "session").unwrap().hash(), records[0].hash()));
}

#[test]
fn a_bucket_may_have_shorter_values_than_the_cluster() {
    let mut fixture = Fixture::of(3);
    use_bucket(&mut fixture, "carts", patch!(value_bytes_max: Some(Some(4))));
    fixture.put(1, "cart", "milk");
    let refused = fixture.put_with(2, "cart", Some("bread"), &RequestOptions::default());
    assert_eq!(refused, Err(Failure::ValueTooLong { bytes: 5, max: 4 }));
    use_bucket(&mut fixture, "carts", patch!(value_bytes_max: Some(None)));
    fixture.update(2, "cart", "bread");
    use_bucket(&mut fixture, "carts", patch!(value_bytes_max: Some(Some(4))));
    assert_eq!(fixture.get(3, "cart"), ["bread"], "what is longer and there stays");
}

#[test]
fn the_sibling_limit_rejects_only_writes_that_add_one() {
    let mut fixture = Fixture::of(3);
    use_bucket(&mut fixture, "carts", patch!(siblings_max: Some(Some(2))));
    fixture.put(1, "cart", "milk");
    let seen = fixture.context(1, "cart");
    let written = fixture.put(2, "cart", "eggs");
    assert_eq!((written.siblings, written.siblings_max), (2, 2));
    let refused = fixture.put_with(3, "cart", Some("salt"), &RequestOptions::default());
    assert_eq!(refused, Err(Failure::TooManySiblings { siblings: 2, max: 2 }));
    assert_eq!(fixture.get(1, "cart"), ["eggs", "milk"], "nothing was written");
    let options = RequestOptions { context: Some(seen), ..RequestOptions::default() };
    fixture.put_with(3, "cart", Some("oat milk"), &options).unwrap();
    assert_eq!(fixture.get(1, "cart"), ["eggs", "oat milk"]);
    fixture.update(1, "cart", "all of it");
    assert_eq!(fixture.put(2, "cart", "salt").siblings, 2, "there is room again");
    let refusals: u64 = (1..=3).map(|node| fixture.counters(node).sibling_refusals).sum();
    assert_eq!(refusals, 1);
}

/// The limit applies only to client writes, never to replication (compare riak_kv #1156).
#[test]
fn the_sibling_limit_does_not_block_repair() {
    let mut fixture = Fixture::of(3);
    use_bucket(&mut fixture, "carts", patch());
    fixture.stop(3);
    fixture.run_for(6_000);
    ["milk", "eggs", "salt"].into_iter().for_each(|value| drop(fixture.put(1, "cart", value)));
    use_bucket(&mut fixture, "carts", patch!(siblings_max: Some(Some(1))));
    fixture.start(3);
    fixture.run_for(10_000);
    assert_eq!(fixture.object(3, "cart").map(|record| record.siblings.len()), Some(3));
}

#[test]
fn the_total_size_of_siblings_is_limited() {
    let mut fixture = Fixture::of(3);
    use_bucket(&mut fixture, "videos", patch());
    let large = "x".repeat(14 << 20);
    fixture.put(1, "film", &large);
    let options = RequestOptions { context: Some(fixture.context(1, "film")), ..RequestOptions::default() };
    fixture.put(1, "film", &large);
    let refused = fixture.put_with(1, "film", Some(&large), &RequestOptions::default());
    assert_eq!(refused, Err(Failure::SiblingsTooLarge { bytes: 28 << 20, max: 32 << 20 }));
    fixture.put_with(1, "film", Some(&large), &options).unwrap();
    fixture.update(1, "film", "short");
    assert_eq!(fixture.get(2, "film"), ["short"]);
}

#[test]
fn a_bucket_overrides_r_and_w() {
    let mut fixture = Fixture::of(3);
    let one = patch!(r: Some(Some(1)), w: Some(Some(1)));
    use_bucket(&mut fixture, "loose", one);
    let written = fixture.put(1, "cart", "milk");
    assert_eq!(written.replicas, 1);
    fixture.stop(2);
    fixture.stop(3);
    fixture.run_for(6_000);
    fixture.put(1, "alone", "eggs");
    let got = fixture.get_with(1, "alone", &RequestOptions::default()).unwrap();
    assert_eq!((texts(&got), got.replicas), (vec!["eggs".to_owned()], 1));
    let strict = fixture.put_with(
        1,
        "alone",
        Some("salt"),
        &RequestOptions { w: Some(3), ..RequestOptions::default() },
    );
    assert!(
        matches!(strict, Err(Failure::QuorumNotMet { .. } | Failure::OutcomeUnknown { .. })),
        "{strict:?}"
    );
    fixture.current_bucket = None;
    let refused = fixture.put_with(1, "cart", Some("milk"), &RequestOptions::default());
    assert!(refused.is_err(), "the cluster's W is two");
}

/// Rule P7: with W=1 a write may be on only one other owner, so a restarted node must repair from both.
#[test]
fn catch_up_uses_the_smallest_w_of_any_bucket() {
    let compared = |loose: bool| {
        let mut fixture = Fixture::of(3);
        if loose {
            use_bucket(&mut fixture, "loose", patch!(w: Some(Some(1))));
        }
        fixture.stop(2);
        fixture.stop(3);
        fixture.start(3);
        fixture.run_for(10_000);
        match fixture.query(3, Query::Status) {
            Ok(Report::Status(status)) => (status.partitions_compared, status.partitions_owned),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(compared(false), (16, 16), "of two others that hold a write with W=2 either knows");
    assert_eq!(compared(true), (0, 16), "with W=1 it may be the one that is away");
}
