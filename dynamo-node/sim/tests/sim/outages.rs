//! How long a gateway's clients wait when several nodes are unreachable, with the shipped timeouts.

use dynamo_core::config::Config;
use dynamo_sim::Cluster;
use dynamo_sim::gateway::{Kind, Sent};
use dynamo_sim::setup::{LWW, SIBLINGS, Setup};

fn cluster(nodes: usize) -> Cluster {
    Cluster::with_setup(Setup {
        partitions: 32,
        has_streams: true,
        config: Config::default(),
        ..Setup::of(nodes)
    })
}

fn keys(count: usize) -> Vec<String> {
    (0..count).map(|number| format!("key-{number}")).collect()
}

#[track_caller]
fn assert_all(t: &Cluster, sent: &[Sent], origin_us: u64, holds: fn(&Sent) -> bool) {
    let wrong: Vec<_> =
        sent.iter().filter(|sent| !holds(sent)).map(|sent| sent.describe(&t.world, origin_us)).collect();
    assert!(!sent.is_empty() && wrong.is_empty(), "{} of {}:\n{}", wrong.len(), sent.len(), wrong.join("\n"));
}

#[test]
fn the_first_writes_on_a_minority_side_do_not_wait_until_the_owners_are_down() {
    for bucket in [LWW, SIBLINGS] {
        let mut t = cluster(7);
        let keys = keys(180);
        t.bucket = bucket;
        assert!(keys.iter().any(|key| t.owners(key).iter().all(|&owner| owner > 2)));
        t.commands(Kind::Set, &keys, &[1, 2], 16);
        // Connections stay open, as they do until QUIC's idle timeout.
        t.hold(|from, to, _| (from > 2) != (to > 2));
        let cut_us = t.world.now_us;
        let sent = t.commands(Kind::Set, &keys, &[1, 2], 16);
        assert_all(&t, &sent, cut_us, |sent| sent.is_served_within(2_000_000));
    }
}

#[test]
fn a_read_fails_at_once_if_too_many_owners_are_down() {
    let mut t = cluster(5);
    let mut keys = keys(96);
    t.bucket = LWW;
    t.commands(Kind::Set, &keys, &[1], 1);
    let down = t.owners("key-0").split_off(1);
    down.iter().for_each(|&node| t.node(node).stop());
    t.advance(Config::default().down_after_ms + 2_000);
    keys.retain(|key| down.iter().all(|node| t.owners(key).contains(node)));
    let up: Vec<_> = (1..=5).filter(|node| !down.contains(node)).collect();
    let began_us = t.world.now_us;
    let sent = t.commands(Kind::Get, &keys, &up, 10);
    assert_all(&t, &sent, began_us, |sent| matches!(sent.result, Some((..300_000, Err(_)))));
}
