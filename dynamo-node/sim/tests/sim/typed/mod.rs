//! Scenarios for counters, sets and maps (rule P18). Those for a known pitfall run again with its mutant, and
//! must fail.

use dynamo_core::interface::message::{Body, PurgeMessage};
use dynamo_sim::Cluster;
use dynamo_sim::mutant::Mutant;
use dynamo_sim::scenario::RequestOptions;
use dynamo_sim::setup::{LWW, Setup};
use dynamo_types::wire::update::Operation::{AddMembers, Increment, Put, RemoveMembers};
use dynamo_types::wire::update::{Expiry, Operation, TtlCondition};

const KEY: &str = "typed";
const HOUR_MS: u64 = 3_600_000;

/// A cluster that purges soon, and the key's owners in order.
fn cluster(nodes: usize, mutant: Option<Mutant>) -> (Cluster, [usize; 3]) {
    let mut t = Cluster::with_mutant(Setup { has_updates: true, ..Setup::of(nodes) }.with_purging(), mutant);
    t.bucket = LWW;
    let owners = t.owners(KEY).try_into().unwrap();
    (t, owners)
}

/// Splits the network, and waits until both sides have noticed.
fn split(t: &mut Cluster, side: &[usize]) {
    t.split(side);
    t.advance(2_000);
}

/// Heals the cluster, and returns what every node then reads.
fn healed(t: &mut Cluster) -> Vec<String> {
    t.heal();
    t.settle();
    t.advance(2_000);
    let found = t.node(1).elements(KEY);
    for node in 2..=t.world.machines.len() {
        assert_eq!(t.node(node).elements(KEY), found);
    }
    found
}

fn expire_after(ms: u64) -> Operation {
    Operation::Expire(Expiry::After(ms), TtlCondition::Always)
}

#[test]
fn a_split_cart_keeps_what_was_added_and_loses_what_was_removed() {
    let (mut t, [a, b, _]) = cluster(3, None);
    t.node(a).converge(KEY, 3, [AddMembers(vec!["milk".into(), "eggs".into()])]);
    split(&mut t, &[a]);
    t.node(b).converge(KEY, 2, [RemoveMembers(vec!["eggs".into()])]);
    t.node(a).converge(KEY, 1, [AddMembers(vec!["bread".into()])]);
    assert_eq!(healed(&mut t), ["bread", "milk"]);
}

#[test]
fn a_member_that_a_fallback_adds_again_survives_its_concurrent_removal() {
    let (mut t, owners) = cluster(5, None);
    let [a, ..] = owners;
    let fallback = *t.others(KEY).first().unwrap();
    t.node(a).converge(KEY, 3, [AddMembers(vec!["milk".into(), "eggs".into()])]);
    split(&mut t, &owners);
    t.node(fallback).converge(KEY, 2, [AddMembers(vec!["eggs".into()])]);
    t.node(a).converge(KEY, 2, [RemoveMembers(vec!["milk".into(), "eggs".into()])]);
    assert_eq!(healed(&mut t), ["eggs"]);
}

/// The increment joins a total that the deletion has seen, and is lost with it.
#[test]
fn an_increment_does_not_bring_back_a_deleted_count() {
    let scenario = |mutant| {
        let (mut t, [a, b, _]) = cluster(3, mutant);
        t.node(a).converge(KEY, 3, [Increment(100)]);
        split(&mut t, &[a]);
        t.node(b).write(KEY, None, RequestOptions::default()).unwrap();
        t.advance(100);
        t.node(a).converge(KEY, 1, [Increment(1)]);
        healed(&mut t)
    };
    assert_eq!(scenario(None), [""; 0]);
    assert_eq!(scenario(Some(Mutant::RestampsTotals)), ["101"]);
}

#[test]
fn two_sides_that_restart_an_expired_counter_keep_both_increments() {
    let scenario = |mutant| {
        let (mut t, [a, b, _]) = cluster(3, mutant);
        t.node(a).converge(KEY, 3, [Increment(100), expire_after(500)]);
        split(&mut t, &[a]);
        t.node(a).converge(KEY, 1, [Increment(1)]);
        t.advance(500);
        t.node(b).converge(KEY, 2, [Increment(2)]);
        healed(&mut t)
    };
    assert_eq!(scenario(None), ["3"]);
    assert_eq!(scenario(Some(Mutant::ResetsAtNow)), ["2"]);
}

/// Lets the next step of a purge reach two owners and cuts off the third. Then the counter starts again with a long TTL.
fn restart_after_partial_purge(t: &mut Cluster, [a, b, c]: [usize; 3]) -> Vec<String> {
    let before = t.record(c, KEY);
    t.hold(move |_, to, body| to == c && matches!(body, Body::Purge(PurgeMessage::Delete { .. })));
    assert!(t.until(|t| t.record(a, KEY) != before && t.record(b, KEY) != before));
    split(t, &[c]);
    t.lose_held();
    t.hold(|_, _, _| false);
    assert_eq!(t.record(c, KEY), before);
    t.node(a).converge(KEY, 2, [Increment(1), expire_after(HOUR_MS)]);
    healed(t)
}

#[test]
fn an_expired_count_does_not_return_from_an_owner_that_missed_its_purge() {
    let scenario = |mutant| {
        let (mut t, owners @ [a, b, _]) = cluster(3, mutant);
        t.node(a).converge(KEY, 3, [Increment(100), expire_after(500)]);
        // The next increment comes from another actor, whose dot does not cover this one.
        t.node(a).stop();
        t.node(a).start();
        t.node(b).elements(KEY);
        restart_after_partial_purge(&mut t, owners)
    };
    assert_eq!(scenario(None), ["1"]);
    assert_eq!(scenario(Some(Mutant::ReapsEntries)), ["101"]);
}

#[test]
fn a_new_ttl_does_not_revive_a_partly_purged_plain_value() {
    let (mut t, owners @ [a, ..]) = cluster(3, None);
    t.node(a).update(KEY, Put("100".into(), Expiry::After(500))).unwrap();
    t.advance(200);
    assert_eq!(restart_after_partial_purge(&mut t, owners), ["1"]);
}

#[test]
fn the_last_copy_of_a_purged_counter_does_not_reset_a_new_one() {
    let (mut t, owners @ [a, ..]) = cluster(3, None);
    t.node(a).converge(KEY, 3, [Increment(100), expire_after(500)]);
    assert!(t.until(|t| owners.iter().all(|&owner| t.record(owner, KEY).entries().is_empty())));
    assert_eq!(restart_after_partial_purge(&mut t, owners), ["1"]);
}
