//! One test per claim of sections 4.1 to 4.6 of the paper, in the paper's order.

use std::collections::{BTreeMap, BTreeSet};

use crate::fixture::requests::texts;
use crate::fixture::{Fixture, RequestOptions};
use dynamo_core::interface::message::{Body, Held};
use dynamo_types::error::Failure;
use dynamo_types::key::{KEY_BYTES_MAX, VALUE_BYTES_MAX, Value};
use dynamo_types::quorum::Quorum;

/// §4.1: "The get(key) operation locates the object replicas ... and returns a single object or a list of objects with
/// conflicting versions along with a context."
#[test]
fn s4_1_get_returns_the_object_with_a_context_for_an_absent_key_too() {
    let mut fixture = Fixture::of(3);
    let nothing = fixture.get_with(1, "cart", &RequestOptions::default()).unwrap();
    assert_eq!(nothing.siblings, []);
    let options = RequestOptions { context: Some(nothing.context), ..RequestOptions::default() };
    fixture.put_with(2, "cart", Some("milk"), &options).unwrap();
    assert_eq!(fixture.get(3, "cart"), ["milk"]);
}

/// §4.1: "Dynamo treats both the key and the object supplied by the caller as an opaque array of bytes."
#[test]
fn s4_1_keys_are_opaque_up_to_their_limit_and_values_up_to_the_clusters() {
    let mut fixture = Fixture::of(3);
    let long = "k".repeat(KEY_BYTES_MAX);
    fixture.put(1, &long, "milk\0\u{1f95b}");
    assert_eq!(fixture.get(2, &long), ["milk\0\u{1f95b}"]);
    let max = VALUE_BYTES_MAX as u64;
    let refused =
        fixture.put_with(1, "cart", Some(&"x".repeat(VALUE_BYTES_MAX + 1)), &RequestOptions::default());
    assert_eq!(refused, Err(Failure::ValueTooLong { bytes: max + 1, max }));
    assert!(fixture.get(1, "cart").is_empty(), "what was refused was not written");
}

/// §4.2: "Each node becomes responsible for the region in the ring between it and its predecessor", here a share of Q equal
/// partitions, so that "each node ... receives a roughly equivalent amount of load".
#[test]
fn s4_2_every_node_owns_its_share_of_the_ring() {
    let fixture = Fixture::of(4);
    let metadata = fixture.metadata(1).unwrap();
    let mut held: BTreeMap<u64, usize> = BTreeMap::new();
    metadata.state.ring.lists().iter().flatten().for_each(|node| *held.entry(node.0).or_default() += 1);
    assert_eq!(held.values().sum::<usize>(), 16 * 3);
    assert!(held.values().all(|&partitions| (11..=13).contains(&partitions)), "{held:?}");
}

/// §4.3: "each data item is replicated at N hosts".
#[test]
fn s4_3_a_write_reaches_all_n_replicas_and_no_other_node() {
    let mut fixture = Fixture::of(5);
    fixture.put(1, "cart", "milk");
    let owners: BTreeSet<u64> = fixture.owners("cart").into_iter().collect();
    assert_eq!(owners.len(), 3);
    for node in 1..=5 {
        assert_eq!(fixture.object(node, "cart").is_some(), owners.contains(&node), "node {node}");
    }
}

/// §4.3: "the preference list for a key is constructed by skipping positions in the ring to ensure that the list contains
/// only distinct physical nodes" — the end of the ring included.
#[test]
fn s4_3_preference_lists_hold_distinct_nodes() {
    for nodes in 3..=7 {
        let metadata = Fixture::of(nodes).metadata(1).unwrap();
        for list in metadata.state.ring.lists() {
            let distinct: BTreeSet<_> = list.iter().collect();
            assert_eq!((list.len(), distinct.len()), (3, 3));
        }
    }
}

/// §4.4: "a put() call may return to its caller before the update has been applied at all the replicas". With
/// R+W>N, the next get still sees it.
#[test]
fn s4_4_a_get_after_a_put_sees_it_though_a_replica_lags() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    fixture.split(1, 3);
    fixture.split(2, 3);
    fixture.update(1, "cart", "eggs");
    fixture.heal();
    fixture.split(1, 2);
    assert_eq!(fixture.get(3, "cart"), ["eggs"], "a stale replica and a fresh one make up the quorum");
}

/// §4.4: "the 'Add to Cart' operation can never be forgotten or rejected": two clients write without seeing each other and
/// both versions are kept.
#[test]
fn s4_4_concurrent_writes_are_both_kept() {
    let mut fixture = Fixture::of(3);
    let seen = fixture.context(1, "cart");
    let options = RequestOptions { context: Some(seen), ..RequestOptions::default() };
    fixture.put_with(1, "cart", Some("milk"), &options).unwrap();
    fixture.put_with(2, "cart", Some("eggs"), &options).unwrap();
    assert_eq!(fixture.get(3, "cart"), ["eggs", "milk"]);
}

/// §4.4: "returns a list of objects". Users refer to siblings by position, so a new one comes last,
/// regardless of its coordinator.
#[test]
fn s4_4_siblings_are_returned_in_write_order() {
    let mut fixture = Fixture::of(3);
    for (key, coordinators) in [("cart", [1, 2, 3]), ("list", [3, 2, 1])] {
        for (node, value) in coordinators.into_iter().zip(["milk", "eggs", "bread"]) {
            fixture.put(node, key, value);
            fixture.run_for(10);
        }
        let siblings = fixture.get_with(1, key, &RequestOptions::default()).unwrap().siblings;
        let values: Vec<_> = siblings.into_iter().filter_map(|sibling| sibling.value).collect();
        assert_eq!(values, ["milk", "eggs", "bread"].map(Value::from), "{key}");
    }
}

/// §4.4, where we depart: two clients that write through one coordinator are concurrent too; a plain vector clock would let
/// the second silently replace the first.
#[test]
fn s4_4_concurrent_writes_through_one_coordinator_are_both_kept() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    let written = fixture.put(1, "cart", "eggs");
    assert_eq!(written.siblings, 2);
    assert_eq!(fixture.get(1, "cart"), ["eggs", "milk"]);
}

/// §4.4: "If the counters on the first object's clock are less-than-or-equal to all of the nodes in the second clock, then
/// the first is an ancestor of the second and can be forgotten."
#[test]
fn s4_4_a_write_that_saw_another_replaces_it() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    fixture.update(2, "cart", "milk, eggs");
    assert_eq!(fixture.get(3, "cart"), ["milk, eggs"]);
}

/// §4.4, figure 3: D3 and D4 descend from D2; a client that read both writes D5, "the reconciled data", whose clock descends
/// from all.
#[test]
fn s4_4_figure_3_branches_are_collapsed_by_a_client_that_saw_both() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "d", "D1");
    fixture.update(1, "d", "D2");
    let options = RequestOptions { context: Some(fixture.context(1, "d")), ..RequestOptions::default() };
    fixture.put_with(2, "d", Some("D3"), &options).unwrap();
    fixture.put_with(3, "d", Some("D4"), &options).unwrap();
    assert_eq!(fixture.get(1, "d"), ["D3", "D4"]);
    fixture.update(1, "d", "D5");
    let got = fixture.get_with(2, "d", &RequestOptions::default()).unwrap();
    assert_eq!(texts(&got), ["D5"]);
    assert!(got.clock.len() >= 3, "three coordinators are in its clock: {:?}", got.clock);
}

/// §4.4: the context "encodes system metadata ... opaque to the caller": it is sealed, and of no use for another key.
#[test]
fn s4_4_a_context_of_another_key_or_a_changed_one_is_refused() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    let context = fixture.context(1, "cart");
    let options = RequestOptions { context: Some(context.clone()), ..RequestOptions::default() };
    assert_eq!(fixture.put_with(1, "other", Some("x"), &options), Err(Failure::ContextForeign));
    let mut bytes = context.as_bytes().to_vec();
    bytes[3] ^= 1;
    let options = RequestOptions {
        context: Some(dynamo_types::context::Context::new(bytes).unwrap()),
        ..RequestOptions::default()
    };
    assert_eq!(fixture.put_with(1, "cart", Some("x"), &options), Err(Failure::ContextForged));
    assert_eq!(fixture.get(1, "cart"), ["milk"]);
}

/// §4.5: "any storage node in Dynamo is eligible to receive client get and put operations for any key".
#[test]
fn s4_5_any_node_takes_any_request() {
    let mut fixture = Fixture::of(5);
    let owners = fixture.owners("cart");
    for node in 1..=5 {
        fixture.update(node, "cart", &format!("through {node}"));
        for reader in 1..=5 {
            assert_eq!(fixture.get(reader, "cart"), [format!("through {node}")]);
        }
    }
    let clock = fixture.get_with(1, "cart", &RequestOptions::default()).unwrap().clock;
    let coordinators: BTreeSet<u64> =
        clock.iter().filter_map(|entry| entry.node).map(|node| node.0).collect();
    assert!(
        coordinators.iter().all(|node| owners.contains(node)),
        "owners mint: {coordinators:?} of {owners:?}"
    );
}

/// §4.5: "R is the minimum number of nodes that must participate in a successful read operation. W is the minimum number of
/// nodes that must participate in a successful write".
#[test]
fn s4_5_r_and_w_are_met_or_the_request_fails() {
    let mut fixture = Fixture::of(3);
    assert!(fixture.put(1, "cart", "milk").replicas >= 2);
    fixture.stop(2);
    fixture.stop(3);
    fixture.run_for(6_000);
    let failed = fixture.put_with(1, "cart", Some("eggs"), &RequestOptions::default());
    assert!(matches!(failed, Err(Failure::QuorumNotMet { needed: 2, .. })), "{failed:?}");
    let failed = fixture.get_with(1, "cart", &RequestOptions::default());
    assert!(matches!(failed, Err(Failure::QuorumNotMet { needed: 2, .. })), "{failed:?}");
    let one = RequestOptions { r: Some(1), w: Some(1), ..RequestOptions::default() };
    fixture.put_with(1, "cart", Some("bread"), &one).unwrap();
    let got = fixture.get_with(1, "cart", &one).unwrap();
    assert_eq!(texts(&got), ["bread", "milk"], "the refused write left nothing behind");
}

/// §4.5: R and W must be between 1 and N.
#[test]
fn s4_5_r_and_w_out_of_range_are_refused() {
    let mut fixture = Fixture::of(3);
    for wrong in [0, 4] {
        let options = RequestOptions { r: Some(wrong), w: Some(wrong), ..RequestOptions::default() };
        assert!(matches!(fixture.get_with(1, "cart", &options), Err(Failure::BadQuorum { .. })));
        assert!(matches!(fixture.put_with(1, "cart", Some("x"), &options), Err(Failure::BadQuorum { .. })));
    }
}

/// §4.5: a read gathers "all existing versions of data for that key from the N highest-ranked reachable
/// nodes". Replicas with the coordinator's record omit the value (rule P10).
#[test]
fn s4_5_replicas_that_agree_do_not_send_the_value() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    fixture.delivered.clear();
    assert_eq!(fixture.get(1, "cart"), ["milk"]);
    let same = fixture.count_delivered(|body| matches!(body, Body::ReadReply { held: Held::Same, .. }));
    let values =
        fixture.count_delivered(|body| matches!(body, Body::ReadReply { held: Held::Record(_), .. }));
    assert_eq!((same, values), (2, 0));
}

/// §4.6: "all read and write operations are performed on the first N healthy nodes from the preference list": with an owner
/// gone, a fallback keeps the write "with a hint in its metadata", and strict quorums do without it.
#[test]
fn s4_6_a_fallback_keeps_the_write_of_an_absent_owner() {
    let mut fixture = Fixture::of(5);
    let owners = fixture.owners("cart");
    fixture.stop(owners[0]);
    fixture.run_for(6_000);
    let options = RequestOptions { w: Some(3), ..RequestOptions::default() };
    let written = fixture.put_with(owners[1], "cart", Some("milk"), &options).unwrap();
    assert_eq!((written.replicas, written.fallbacks), (3, 1));
    let strict = RequestOptions { w: Some(3), strict: Some(true), ..RequestOptions::default() };
    let refused = fixture.put_with(owners[1], "cart", Some("eggs"), &strict);
    assert!(matches!(refused, Err(Failure::QuorumNotMet { needed: 3, .. })), "{refused:?}");
    let kept: usize =
        (1..=5).filter(|node| !owners.contains(node)).map(|node| fixture.hints(node, owners[0])).sum();
    assert_eq!(kept, 1);
}

/// §4.6: "Upon detecting that A has recovered, D will attempt to deliver the replica to A. Once the transfer succeeds, D may
/// delete the object from its local store".
#[test]
fn s4_6_a_hint_is_delivered_and_then_deleted() {
    let mut fixture = Fixture::of(5);
    let owners = fixture.owners("cart");
    fixture.stop(owners[0]);
    fixture.run_for(6_000);
    fixture.put(owners[1], "cart", "milk");
    assert!(fixture.object(owners[0], "cart").is_none());
    fixture.start(owners[0]);
    fixture.run_for(6_000);
    assert_eq!(fixture.object(owners[0], "cart"), fixture.object(owners[1], "cart"));
    for node in 1..=5 {
        assert_eq!(fixture.hints(node, owners[0]), 0, "node {node}");
    }
}

/// §4.6 with as many nodes as replicas: there is no fallback, the coordinator keeps the hint itself, and it does not count.
#[test]
fn s4_6_with_three_nodes_the_coordinator_keeps_the_hint() {
    let mut fixture = Fixture::of(3);
    fixture.stop(3);
    fixture.run_for(6_000);
    assert_eq!(fixture.put(1, "cart", "milk").replicas, 2);
    assert_eq!(fixture.hints(1, 3), 1);
    let all = RequestOptions { w: Some(3), ..RequestOptions::default() };
    assert!(fixture.put_with(1, "cart", Some("eggs"), &all).is_err(), "its own hint never counts towards W");
    fixture.start(3);
    fixture.run_for(6_000);
    assert_eq!(fixture.object(3, "cart"), fixture.object(1, "cart"));
    assert_eq!(fixture.hints(1, 3), 0);
}

/// §4.6: "a write is accepted as long as a single node in the system is capable of receiving the write". With
/// no owner reachable, a fallback creates the version and hands it off later.
#[test]
fn s4_6_a_write_succeeds_with_no_owner_reachable() {
    let mut fixture = Fixture::of(6);
    let owners = fixture.owners("cart");
    let others: Vec<u64> = (1..=6).filter(|node| !owners.contains(node)).collect();
    owners.iter().for_each(|&owner| fixture.stop(owner));
    fixture.run_for(6_000);
    let written = fixture.put(others[0], "cart", "milk");
    assert!(written.fallbacks >= 2, "{written:?}");
    assert_eq!(fixture.get(others[1], "cart"), ["milk"], "fallbacks answer reads from what they keep");
    owners.iter().for_each(|&owner| fixture.start(owner));
    fixture.run_for(10_000);
    for owner in owners {
        assert!(fixture.object(owner, "cart").is_some(), "owner {owner}");
    }
}

/// §5: "if stale versions were returned in any of the responses, the coordinator updates those nodes with the latest version".
#[test]
fn s5_a_stale_replica_is_repaired_by_a_read() {
    let mut fixture = Fixture::with(3, Quorum::new(3, 2, 2).unwrap());
    fixture.put(1, "cart", "milk");
    fixture.split(1, 3);
    fixture.split(2, 3);
    fixture.update(1, "cart", "eggs");
    assert_ne!(fixture.object(3, "cart"), fixture.object(1, "cart"));
    fixture.heal();
    let seen = fixture.get(2, "cart");
    fixture.run_for(50);
    assert_eq!(seen, ["eggs"]);
    assert_eq!(fixture.object(3, "cart"), fixture.object(1, "cart"));
}

/// Rule P7: a replica that missed writes while it was down must not cause a "not found".
#[test]
fn p7_not_found_counts_only_after_catch_up() {
    let mut fixture = Fixture::of(3);
    fixture.stop(3);
    fixture.run_for(6_000);
    fixture.put(1, "cart", "milk");
    // The write must be readable through node 3 immediately, and after the hint's holder stops.
    fixture.start_serving(&[3]);
    assert_eq!(fixture.get(3, "cart"), ["milk"]);
    fixture.run_for(4_000);
    fixture.stop(1);
    assert_eq!(fixture.get(3, "cart"), ["milk"]);
}

/// Rule P7: if no replica has caught up, the read fails instead of returning "not found".
#[test]
fn p7_a_read_fails_if_no_replica_has_caught_up() {
    let mut fixture = Fixture::of(3);
    [1, 2, 3].into_iter().for_each(|node| fixture.stop(node));
    fixture.start(3);
    fixture.run_for(3_000);
    let one = RequestOptions { r: Some(1), ..RequestOptions::default() };
    let failed = fixture.get_with(3, "cart", &one);
    assert!(
        matches!(
            failed,
            Err(Failure::QuorumNotMet { uncompared: 1, .. } | Failure::DeadlinePassed { uncompared: 1, .. })
        ),
        "{failed:?}"
    );
    fixture.start(1);
    fixture.start(2);
    fixture.run_for(4_000);
    assert_eq!(
        fixture.get(3, "cart"),
        Vec::<String>::new(),
        "a cluster that was wholly down comes back by itself"
    );
}

/// Rule P7: after a wipe, no response counts until the node has rebuilt from enough owners.
#[test]
fn p7_a_wiped_node_is_rebuilt_before_it_counts() {
    let mut fixture = Fixture::of(3);
    let keys: Vec<String> = (0..40).map(|number| format!("key-{number}")).collect();
    keys.iter().for_each(|key| drop(fixture.put(1, key, "milk")));
    fixture.stop(3);
    fixture.wipe(3);
    fixture.start(3);
    fixture.run_for(10_000);
    for key in &keys {
        assert_eq!(fixture.object(3, key), fixture.object(1, key), "{key}");
    }
    fixture.stop(1);
    assert_eq!(fixture.get(3, "key-0"), ["milk"]);
}

/// A half-rebuilt store looks intact after a crash. Unless the loss is persisted, the node catches up from
/// only one owner, and answers "not found" for a write that it acknowledged (simulator seed 2146).
#[test]
fn p7_data_loss_is_remembered_across_a_crash() {
    let mut fixture = Fixture::of(3);
    fixture.split(1, 2);
    fixture.split(1, 3);
    fixture.put(2, "cart", "milk");
    fixture.stop(3);
    fixture.wipe(3);
    fixture.heal();
    fixture.stop(2);
    fixture.start(3);
    fixture.run_for(4_000);
    fixture.stop(3);
    fixture.start(3);
    fixture.run_for(4_000);
    let answer = fixture.get_with(3, "cart", &RequestOptions::default());
    let uncounted = Err(1);
    let counted = answer.map_err(|failure| match failure {
        Failure::QuorumNotMet { uncompared, .. } | Failure::DeadlinePassed { uncompared, .. } => uncompared,
        other => panic!("another failure: {other:?}"),
    });
    assert_eq!(counted.map(|got| texts(&got)), uncounted, "1 never had it and 3 lost it");
    fixture.start(2);
    fixture.run_for(6_000);
    assert_eq!(fixture.get(3, "cart"), ["milk"]);
}

/// A restarted node and a wiped one can match while both lack a write. That must not complete catch-up
/// (simulator seed 31163).
#[test]
fn p7_being_equal_to_a_wiped_node_proves_nothing() {
    let mut fixture = Fixture::of(3);
    fixture.split(1, 2);
    fixture.split(2, 3);
    fixture.put(1, "cart", "milk");
    [1, 2, 3].into_iter().for_each(|node| fixture.stop(node));
    fixture.wipe(1);
    fixture.heal();
    // No hint can reach node 2: node 1 was wiped, and node 3 stays down.
    fixture.start(2);
    fixture.start(1);
    fixture.run_for(6_000);
    let answer = fixture.get_with(2, "cart", &RequestOptions { r: Some(1), ..RequestOptions::default() });
    assert!(answer.is_err(), "nobody here would know: {answer:?}");
    fixture.start(3);
    fixture.run_for(8_000);
    assert_eq!(fixture.get(2, "cart"), ["milk"]);
}

/// A page bounded only by its row count could exceed the maximum frame size, and the rebuild would never
/// finish.
#[test]
fn p7_rebuild_messages_fit_in_a_frame() {
    let mut fixture = Fixture::of(3);
    let large = "x".repeat(VALUE_BYTES_MAX * 2 / 3);
    let keys: Vec<String> = (0..60).map(|number| format!("key-{number}")).collect();
    let first = fixture.row(&keys[0]).token();
    let partitions = fixture.metadata(1).unwrap().state.partitions;
    let together =
        |fixture: &Fixture, key: &&String| partitions.of(fixture.row(key).token()) == partitions.of(first);
    let keys: Vec<&String> = keys.iter().filter(|key| together(&fixture, key)).collect();
    assert!(keys.len() >= 2, "several in one partition, and so on one page");
    for key in &keys {
        fixture.put(1, key, &large);
    }
    fixture.stop(3);
    fixture.wipe(3);
    fixture.delivered.clear();
    fixture.start(3);
    fixture.run_for(10_000);
    for key in &keys {
        assert_eq!(fixture.object(3, key), fixture.object(1, key), "{key}");
    }
    let longest =
        fixture.delivered.iter().map(|envelope| dynamo_types::wire::encode(envelope).len()).max().unwrap();
    assert!(longest <= VALUE_BYTES_MAX + KEY_BYTES_MAX, "{longest}");
}

/// Rule P3: a put that is sent twice, through two coordinators, is one write.
#[test]
fn p3_a_retried_put_leaves_one_write() {
    let mut fixture = Fixture::of(3);
    let options = RequestOptions { request: Some(4242), ..RequestOptions::default() };
    fixture.put_with(1, "cart", Some("milk"), &options).unwrap();
    fixture.put_with(2, "cart", Some("milk"), &options).unwrap();
    assert_eq!(fixture.get(3, "cart"), ["milk"]);
    assert_eq!(fixture.counters(2).duplicate_requests, 1);
}

/// A put's returned context covers only that write and its own context. If it covered unread siblings, the
/// next put would silently replace them.
#[test]
fn a_put_with_unread_siblings_returns_no_context() {
    let mut fixture = Fixture::of(3);
    let first = fixture.put(1, "cart", "milk");
    let options = RequestOptions { context: first.context, ..RequestOptions::default() };
    assert!(options.context.is_some(), "alone, the write may be replaced at once");
    assert!(fixture.put(2, "cart", "eggs").context.is_none());
    let second = fixture.put_with(1, "cart", Some("oat milk"), &options).unwrap();
    assert!(second.context.is_none(), "eggs were not read");
    assert_eq!(fixture.get(3, "cart"), ["eggs", "oat milk"]);
}

/// A delete removes only the versions in its context. Concurrent writes survive.
#[test]
fn a_delete_keeps_concurrent_writes() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    let options = RequestOptions { context: Some(fixture.context(1, "cart")), ..RequestOptions::default() };
    fixture.put(2, "cart", "eggs");
    fixture.put_with(3, "cart", None, &options).unwrap();
    assert_eq!(fixture.get(1, "cart"), ["-", "eggs"]);
    let options = RequestOptions { context: Some(fixture.context(1, "cart")), ..RequestOptions::default() };
    fixture.put_with(2, "cart", None, &options).unwrap();
    assert_eq!(fixture.get(1, "cart"), ["-"]);
}

/// A blind write after a delete is not a conflict, since there was no value to read. The tombstone must not
/// remain as its sibling.
#[test]
fn a_blind_write_replaces_a_tombstone() {
    let mut fixture = Fixture::of(3);
    let blind = RequestOptions::default();
    fixture.put(1, "cart", "milk");
    let options = RequestOptions { context: Some(fixture.context(1, "cart")), ..RequestOptions::default() };
    fixture.put_with(3, "cart", None, &options).unwrap();
    fixture.put_with(2, "cart", Some("eggs"), &blind).unwrap();
    assert_eq!(fixture.get(1, "cart"), ["eggs"]);
    fixture.put_with(3, "cart", Some("tea"), &blind).unwrap();
    assert_eq!(fixture.get(1, "cart"), ["eggs", "tea"], "there was a value, and it was not read");
}

#[test]
fn an_expired_value_is_not_found() {
    let mut fixture = Fixture::of(3);
    let options = RequestOptions { time_to_live_ms: Some(1_000), ..RequestOptions::default() };
    fixture.put_with(1, "session", Some("token"), &options).unwrap();
    assert_eq!(fixture.get(2, "session"), ["token"]);
    fixture.run_for(1_500);
    assert_eq!(fixture.get(2, "session"), [] as [String; 0]);
}

/// The read fails as soon as the two stopped nodes are marked down, not at its deadline.
#[test]
fn a_read_does_not_wait_for_nodes_that_are_down_by_now() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    fixture.stop(2);
    fixture.stop(3);
    // The nodes are now suspect, so they are still queried.
    fixture.run_for(3_000);
    let failure = fixture.get_with(1, "cart", &RequestOptions::default()).unwrap_err();
    assert_eq!(failure, Failure::QuorumNotMet { needed: 2, reached: 1, uncompared: 0 });
}
