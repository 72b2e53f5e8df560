//! What a site's clients see while other sites are slow or cut off.

use dynamo_core::interface::message::{Body, PurgeMessage};
use dynamo_sim::Cluster;
use dynamo_sim::gateway::Kind;
use dynamo_sim::scenario::RequestOptions;
use dynamo_sim::setup::LWW;
use dynamo_types::error::ErrorCode;
use dynamo_types::wire::update::Operation;

use super::{KEY, assert_catches, far, misses, near};
use crate::regressions::is_replication;

fn keys(kind: Kind) -> Vec<String> {
    (0..20).map(|number| format!("{kind:?}-{number}")).collect()
}

#[test]
fn each_site_serves_without_the_link_and_both_converge() {
    let t = &mut Cluster::with_setup(far(&[3, 4], &[]));
    t.bucket = LWW;
    let serve = |t: &mut Cluster| {
        for nodes in [&[1, 2][..], &[4, 5, 7]] {
            for kind in [Kind::Get, Kind::Set, Kind::Del, Kind::Incr, Kind::HSet] {
                for sent in t.commands(kind, &keys(kind), nodes, 5) {
                    assert!(sent.is_served_within(40_000), "{}", sent.describe(&t.world, 0));
                }
            }
        }
    };
    serve(t);
    t.split(&[1, 2, 3]);
    t.node(3).stop();
    t.node(6).stop();
    t.advance(1_000);
    serve(t);
    for (node, other) in [(1, "zone z2"), (4, "zone z1")] {
        for sent in t.commands(Kind::SetNx, &keys(Kind::SetNx), &[node], 1) {
            let Some((..1_000, Err(failure))) = &sent.result else { panic!("{sent:?}") };
            assert!(
                failure.kind() == ErrorCode::QuorumNotMet && failure.to_string().contains(other),
                "{failure}"
            );
        }
    }
    t.heal();
    t.settle();
    for key in keys(Kind::Incr) {
        assert_eq!([t.node(3).elements(&key), t.node(6).elements(&key)], [["4"], ["4"]]);
    }
}

#[test]
fn a_write_waits_for_its_own_site() {
    assert_catches(
        |flaws| flaws.counts_remote_acknowledgements = true,
        |t| {
            t.hold(|_, to, body| to <= 3 && is_replication(body));
            let is_acknowledged = t.node(1).write(KEY, Some("milk"), RequestOptions::default()).is_ok();
            t.node(1).stop();
            !(is_acknowledged && misses(t, 2, "milk"))
        },
    );
}

#[test]
fn a_node_catches_up_during_a_cut() {
    assert_catches(
        |flaws| flaws.catches_up_globally = true,
        |t| {
            t.split(&[1, 2, 3]);
            t.node(3).stop();
            t.node(2).stop();
            t.node(2).start();
            t.advance(3_000);
            t.node(1).read("absent", &RequestOptions::default()).is_ok()
        },
    );
}

#[test]
fn a_wiped_node_misses_no_write_of_its_site() {
    assert_catches(
        |flaws| flaws.counts_remote_exchanges = true,
        |t| {
            t.split(&[1, 2]);
            t.node(1).put(KEY, "milk");
            t.heal();
            t.node(1).stop();
            t.node(2).wipe();
            t.node(2).start();
            t.advance(5_000);
            !misses(t, 3, "milk")
        },
    );
}

#[test]
fn a_site_that_has_lost_every_disk_rebuilds_from_the_other() {
    let t = &mut Cluster::with_setup(far(&[3, 3], &[]));
    t.node(1).put(KEY, "milk");
    t.settle();
    t.hold(|from, to, body| from > 3 && to <= 3 && is_replication(body));
    (1..=3).for_each(|node| t.node(node).wipe());
    (1..=3).for_each(|node| t.node(node).start());
    t.advance(5_000);
    assert!(!misses(t, 1, "milk"));
    t.hold(|_, _, _| false);
    t.advance(10_000);
    assert_eq!(t.node(1).get(KEY), ["milk"]);
}

#[test]
fn a_conditional_write_sees_the_plain_writes_of_every_site() {
    assert_catches(
        |flaws| flaws.ignores_sites_in_rounds = true,
        |t| {
            t.split(&[1, 2]);
            t.node(1).put(KEY, "10");
            t.node(4).update(KEY, Operation::Increment(1)).is_err() || t.node(4).elements(KEY) == ["11"]
        },
    );
}

#[test]
fn every_site_sees_a_conditional_write() {
    assert_catches(
        |flaws| flaws.ignores_sites_in_rounds = true,
        |t| {
            t.split(&[1, 2]);
            t.node(4).update(KEY, Operation::Increment(1)).is_err() || !misses(t, 1, "1")
        },
    );
}

#[test]
fn nothing_deleted_returns_after_a_long_cut() {
    assert_catches(
        |flaws| flaws.purges_per_site = true,
        |t| {
            let context = t.node(1).put(KEY, "milk").context;
            t.settle();
            // The coordinator crashes before it has stored hints, which would delay any purge.
            t.split(&[1, 2, 3]);
            t.node(1).write(KEY, None, RequestOptions { context, ..RequestOptions::default() }).unwrap();
            t.node(1).stop();
            t.node(1).start();
            t.advance(10_000);
            // A site that has missed a purge must drop its whole partition, or else revive the key.
            let partition = |key: &str| t.world.current_state().partitions.of(t.row(key).token());
            let cart =
                (0..1_000).map(|n| format!("cart-{n}")).find(|key| partition(key) == partition(KEY)).unwrap();
            t.node(4).put(&cart, "tea");
            t.heal();
            t.advance(10_000);
            [1, 4].into_iter().all(|node| misses(t, node, "milk") && t.node(node).get(&cart) == ["tea"])
        },
    );
}

/// Every write would otherwise keep its slot until the other site has responded.
#[test]
fn writes_that_await_another_site_leave_space_for_new_ones() {
    let mut setup = far(&[3, 3], &[]);
    setup.config.operations_max = 16 * setup.config.shards.get();
    let t = &mut Cluster::with_setup(setup);
    t.hold(|from, _, body| from > 3 && matches!(body, Body::Stored { .. }));
    for _ in 0..40 {
        t.node(1).put(KEY, "milk");
    }
    t.hold(|_, _, _| false);
    t.settle();
    assert_eq!(t.node(4).get(KEY).len(), 40);
}

/// A node is ready before the other site has checked its incarnation, and so before it may vote.
#[test]
fn a_round_asks_a_restarted_node_again_when_the_next_one_stops() {
    let mut setup = far(&[3, 3], &[]);
    setup.config.down_after_ms = 30_000;
    let t = &mut Cluster::with_setup(setup);
    let [proposer, restarted, stopped, ..] = t.owners(KEY)[..] else { panic!("too few owners") };
    t.hold(|from, _, body| from > 3 && matches!(body, Body::HintsHeld { .. }));
    t.node(restarted).stop();
    t.node(restarted).start();
    t.advance(1_000);
    t.node(stopped).stop();
    t.advance(2_000);
    let update = t.node(proposer).begin_update(KEY, Operation::Increment(1));
    t.advance(100);
    t.hold(|_, _, _| false);
    t.updated(update).unwrap();
}

/// The other site deletes it later, and anti-entropy could copy it back meanwhile.
#[test]
fn a_purged_tombstone_does_not_return_from_another_site() {
    let mut setup = near(&[3, 3], &[]);
    setup.config.repair_interval_ms = 100;
    let t = &mut Cluster::with_setup(setup);
    t.hold(|_, to, body| to > 3 && matches!(body, Body::Purge(PurgeMessage::Delete { .. })));
    t.node(1).write(KEY, None, RequestOptions { w: Some(3), ..RequestOptions::default() }).unwrap();
    assert!(t.until(|t| t.record(1, KEY).is_empty()));
    t.advance(350);
    assert!((1..=3).all(|node| t.record(node, KEY).is_empty()));
}
