//! Anti-entropy beside unreadable rows, slow peers and purges.

use dynamo_core::interface::message::{Body, PurgeMessage};
use dynamo_sim::Cluster;
use dynamo_sim::scenario::{RequestOptions, values};
use dynamo_sim::setup::Setup;
use dynamo_sim::wan::Wan;

use super::{KEY, is_replication, owners, release_all, sound_and_flawed, with_spare};

/// Restarts node 3 while it cannot read the key. Returns whether a later read without node 1 lacks `tea`.
fn misses_after_a_transient_error(t: &mut Cluster) -> bool {
    t.lose_held();
    t.hold(|from, to, body| {
        matches!(body, Body::ReadReply { .. }) || ((from, to) == (1, 2) && is_record(body))
    });
    t.node(3).corrupt(KEY);
    t.node(3).start();
    t.advance(8_000);
    t.node(1).stop();
    t.lose_held();
    t.hold(|_, _, body| is_replication(body));
    t.world.machine_mut(2).disk.live.damaged.clear();
    t.node(3).read(KEY, &RequestOptions::default()).is_ok_and(|got| !values(&got).contains(&"tea".to_owned()))
}

fn is_record(body: &Body) -> bool {
    use dynamo_core::interface::message::AntiEntropyMessage::{Page, Records};
    matches!(
        body,
        Body::Replicate(_) | Body::ReplicateEncoded(_) | Body::AntiEntropy(Page(_) | Records { .. })
    )
}

#[test]
fn a_rebuild_waits_for_a_row_that_it_cannot_merge() {
    let misses = |t: &mut Cluster| {
        t.node(1).put(KEY, "milk");
        t.advance(100);
        t.node(3).back_up();
        t.hold(|_, to, body| to == 2 && is_record(body));
        t.node(3).put(KEY, "tea");
        t.node(3).restore();
        misses_after_a_transient_error(t)
    };
    assert_eq!(
        sound_and_flawed(with_spare(), |flaws| flaws.skips_unreadable_rows = true, misses),
        [false, true]
    );
}

/// It never acknowledged the write, so every read quorum has another owner that did.
#[test]
fn an_intact_node_need_not_wait_for_such_a_row() {
    let t = &mut Cluster::of(3);
    t.node(1).put(KEY, "milk");
    t.advance(100);
    t.node(3).stop();
    t.node(1).put(KEY, "tea");
    assert!(!misses_after_a_transient_error(t));
    assert_eq!(t.node(3).get(KEY), ["milk", "tea"]);
}

#[test]
fn a_rebuild_and_a_repair_end_although_all_peers_respond_after_the_timeout() {
    for is_rebuild in [true, false] {
        let ends = |t: &mut Cluster| {
            t.node(1).put(KEY, "milk");
            t.advance(100);
            let timeout_ms = t.world.setup.config.retry_after_ms;
            (1..=2).for_each(|node| t.node(node).delay_reads(2 * timeout_ms));
            if is_rebuild {
                t.node(3).wipe();
                t.node(3).start();
            } else {
                t.node(3).erase_record(KEY);
            }
            t.advance(40_000);
            t.node(3).holds(KEY) == ["milk"]
        };
        assert_eq!(
            sound_and_flawed(Setup::of(3), |flaws| flaws.never_waits_longer = true, ends),
            [true, false]
        );
    }
}

#[test]
fn a_purged_tombstone_does_not_return_from_a_distant_zone() {
    let returns = |t: &mut Cluster| {
        let late = t.owners(KEY)[2];
        let first = t.owners(KEY)[0];
        t.hold(move |_, to, body| to == late && matches!(body, Body::Purge(PurgeMessage::Delete { .. })));
        t.node(1).write(KEY, None, RequestOptions { w: Some(3), ..RequestOptions::default() }).unwrap();
        assert!(t.until(|t| t.record(first, KEY).is_empty()));
        t.advance(400);
        !t.record(first, KEY).is_empty()
    };
    let wan = Some(Wan { latencies_us: [5_000; 3], bytes_per_second: 12_500_000 });
    let mut setup = Setup { zones: 3, wan, ..Setup::of(3) }.with_purging();
    setup.config.repair_interval_ms = 100;
    assert_eq!(sound_and_flawed(setup, |flaws| flaws.repairs_during_purges = true, returns), [false, true]);
}

#[test]
fn a_tombstone_outlasts_an_older_hint() {
    let returns = |t: &mut Cluster| {
        let [first, _, absent] = owners(t);
        let fallback = t.others(KEY)[0];
        t.node(absent).stop();
        t.advance(8_000);
        let context = t.node(first).put(KEY, "milk").context;
        t.advance(100);
        t.hold(move |from, _, body| from == fallback && is_record(body));
        t.node(absent).start();
        t.advance(3_000);
        t.node(first)
            .write(KEY, None, RequestOptions { context, w: Some(3), ..RequestOptions::default() })
            .unwrap();
        t.advance(30_000);
        t.lose_held();
        release_all(t);
        t.advance(60_000);
        t.node(absent).get(KEY) == ["milk"]
    };
    let setup = Setup::of(4).with_purging();
    assert_eq!(sound_and_flawed(setup, |flaws| flaws.purges_over_leftovers = true, returns), [false, true]);
}

/// Each new epoch makes the writes and consensus rounds in flight start over.
#[test]
fn a_purge_that_the_last_owner_disagrees_with_advances_no_epoch() {
    let mut t = Cluster::with_setup(Setup::of(3).with_purging());
    let [first, _, third] = owners(&t);
    t.hold(move |from, to, body| [from, to].contains(&third) && is_replication(body));
    t.node(third).delay_reads(20);
    t.node(first).write(KEY, None, RequestOptions::default()).unwrap();
    t.advance(20_000);
    assert!(t.world.machine(first - 1).disk.live.epochs.values().all(|epoch| epoch.raised == 0));
    release_all(&mut t);
    assert!(t.until(|t| t.record(first, KEY).is_empty()));
}
