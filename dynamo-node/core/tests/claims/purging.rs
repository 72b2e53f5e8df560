//! Tombstones are purged without resurrecting values (rule P9), and vector clocks stay bounded (rule P6).

use crate::fixture::requests::texts;
use crate::fixture::{Fixture, RequestOptions};
use dynamo_core::config::Config;
use dynamo_core::record::SPARE_ENTRIES_MAX;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::control::{Query, Report};
use dynamo_types::wire::node::{NodeReport, PurgeBlocker};

const PURGE_MS: u64 = 30_000;

/// A cluster with short purge intervals.
fn purging_cluster(nodes: u64) -> Fixture {
    let config = Config {
        reap_interval_ms: 1_000,
        reap_after_ms: 8_000,
        clock_entries_max: 16,
        clock_entry_age_min_ms: 0,
        ..Config::default()
    };
    Fixture::configured(nodes, Quorum::DEFAULT, config)
}

fn holders(fixture: &Fixture, nodes: u64, key: &str) -> Vec<u64> {
    (1..=nodes).filter(|&node| fixture.object(node, key).is_some()).collect()
}

fn blockers(fixture: &mut Fixture, node: u64) -> Vec<(String, PurgeBlocker)> {
    status(fixture, node)
        .peers
        .into_iter()
        .filter_map(|peer| Some((peer.name, peer.purge_blocker?)))
        .collect()
}

fn status(fixture: &mut Fixture, node: u64) -> NodeReport {
    match fixture.query(node, Query::Status) {
        Ok(Report::Status(status)) => *status,
        other => panic!("no status but {other:?}"),
    }
}

fn purged(fixture: &mut Fixture, nodes: u64) -> u64 {
    (1..=nodes).map(|node| fixture.counters(node).reaped_records).sum()
}

#[test]
fn a_deleted_key_is_purged_completely() {
    let mut fixture = purging_cluster(4);
    fixture.put(1, "cart", "milk");
    fixture.delete(2, "cart");
    assert_eq!(holders(&fixture, 4, "cart").len(), 3, "the deletion is kept");
    fixture.run_for(PURGE_MS);
    assert!(holders(&fixture, 4, "cart").is_empty(), "until everybody has it");
    assert_eq!(purged(&mut fixture, 4), 3);
    for node in 1..=4 {
        assert!(fixture.store(node).leaves().is_empty() && fixture.store(node).garbage.is_empty());
        assert_eq!(fixture.get(node, "cart"), [] as [String; 0]);
    }
    fixture.put(3, "cart", "eggs");
    let record = fixture.object(fixture.owners("cart")[0], "cart").unwrap();
    assert_eq!(record.clock.len(), 1, "a new history");
    assert_eq!(fixture.get(1, "cart"), ["eggs"]);
}

#[test]
fn an_expired_value_is_purged() {
    let mut fixture = purging_cluster(3);
    let options = RequestOptions { time_to_live_ms: Some(5_000), ..RequestOptions::default() };
    fixture.put_with(1, "session", Some("token"), &options).unwrap();
    fixture.run_for(4_000);
    assert_eq!(fixture.get(2, "session"), ["token"]);
    fixture.run_for(PURGE_MS);
    assert_eq!(holders(&fixture, 3, "session"), [] as [u64; 0]);
}

/// Each login is a blind write with a TTL. Expired siblings of a live value must neither count towards the
/// limit of 64 nor stay listed as conflicts.
#[test]
fn expired_siblings_are_purged_and_exempt_from_the_limit() {
    let mut fixture = purging_cluster(3);
    let options = RequestOptions { time_to_live_ms: Some(2_000), ..RequestOptions::default() };
    for login in 0..100 {
        fixture.put_with(1 + login % 3, "session", Some(&format!("{login}")), &options).unwrap();
        fixture.run_for(100);
    }
    fixture.put(1, "session", "stays");
    fixture.run_for(PURGE_MS);
    assert_eq!(fixture.get(2, "session"), ["stays"]);
    for node in 1..=3 {
        assert_eq!(fixture.object(node, "session").unwrap().siblings.len(), 1);
        assert!(fixture.store(node).conflicts.is_empty() && fixture.store(node).garbage.is_empty());
    }
}

/// The leader's clock is a minute ahead, so it proposes more than the others agree to. The common part must
/// still be purged.
#[test]
fn a_fast_leader_clock_does_not_block_purging() {
    let mut fixture = purging_cluster(3);
    let expiring = |time_to_live_ms| RequestOptions {
        time_to_live_ms: Some(time_to_live_ms),
        ..RequestOptions::default()
    };
    fixture.put(2, "session", "stays");
    fixture.put_with(2, "session", Some("short"), &expiring(2_000)).unwrap();
    fixture.put_with(2, "session", Some("long"), &expiring(50_000)).unwrap();
    let leader = fixture.owners("session")[0];
    fixture.skews_ms.insert(leader, 60_000);
    fixture.run_for(PURGE_MS);
    assert_eq!(fixture.object(leader, "session").unwrap().siblings.len(), 2);
}

#[test]
fn a_down_member_blocks_purging_and_is_reported() {
    let mut fixture = purging_cluster(4);
    fixture.put(1, "cart", "milk");
    fixture.delete(1, "cart");
    // Even a non-owner blocks purging, since it may hold a hint.
    let owners = fixture.owners("cart");
    let away = (1..=4).find(|node| !owners.contains(node)).unwrap();
    fixture.stop(away);
    fixture.run_for(3 * PURGE_MS);
    assert_eq!(holders(&fixture, 4, "cart").len(), 3);
    let shown = status(&mut fixture, owners[0]).reaping;
    assert_eq!(shown.waiting, 1);
    assert!(shown.waiting_ms > PURGE_MS, "{shown:?}");
    let who: Vec<u64> = shown.held_up.iter().filter_map(|held_up| held_up.node).map(|node| node.0).collect();
    assert_eq!(who, [away], "{shown:?}");
    assert_eq!(blockers(&mut fixture, owners[0]), [(format!("node-{away}"), PurgeBlocker::Unreachable)]);
    assert_eq!(blockers(&mut fixture, owners[1]), [], "it has no backlog");
    fixture.start(away);
    fixture.run_for(PURGE_MS);
    assert_eq!(holders(&fixture, 4, "cart"), [] as [u64; 0]);
    let shown = status(&mut fixture, owners[0]).reaping;
    assert_eq!((shown.waiting, shown.held_up.len()), (0, 0));
    assert_eq!(blockers(&mut fixture, owners[0]), []);
}

#[test]
fn a_down_purge_leader_is_reported() {
    let mut fixture = purging_cluster(3);
    fixture.put(1, "cart", "milk");
    fixture.delete(1, "cart");
    let owners = fixture.owners("cart");
    fixture.stop(owners[0]);
    fixture.run_for(PURGE_MS);
    let shown = status(&mut fixture, owners[1]).reaping;
    let who: Vec<u64> = shown.held_up.iter().filter_map(|held_up| held_up.node).map(|node| node.0).collect();
    assert_eq!((shown.waiting, who), (1, vec![owners[0]]));
    fixture.start(owners[0]);
    fixture.run_for(PURGE_MS);
    assert_eq!(holders(&fixture, 3, "cart"), [] as [u64; 0]);
    assert_eq!(status(&mut fixture, owners[1]).reaping.waiting, 0);
}

#[test]
fn a_hint_cannot_resurrect_a_purged_key() {
    let mut fixture = purging_cluster(5);
    let owners = fixture.owners("cart");
    let absent = owners[2];
    let fallback = (1..=5).find(|node| !owners.contains(node)).unwrap();
    fixture.stop(absent);
    fixture.run_for(6_000);
    fixture.put(owners[0], "cart", "milk");
    assert!((1..=5).any(|node| fixture.hints(node, absent) > 0), "somebody keeps it for {absent}");
    // The owner returns, but is cut off from the fallback that holds its hint.
    let hint_holder = (1..=5).find(|&node| fixture.hints(node, absent) > 0).unwrap();
    fixture.split(hint_holder, absent);
    fixture.start(absent);
    fixture.run_for(2_000);
    fixture.delete(owners[0], "cart");
    fixture.run_for(3 * PURGE_MS);
    assert!(!holders(&fixture, 5, "cart").is_empty(), "a hint of the key lies at {hint_holder}");
    fixture.heal();
    fixture.run_for(2 * PURGE_MS);
    assert!(holders(&fixture, 5, "cart").is_empty(), "fallback {fallback}");
    for node in 1..=5 {
        assert!(fixture.get(node, "cart").is_empty(), "through {node}");
    }
}

/// Restarts node 3 from a disk copy that predates the deletion and purge of "cart". Also returns two keys
/// with the value "soap" on all nodes: one in the partition of "cart", and one in another.
fn restored_cluster() -> (Fixture, String, String) {
    let mut fixture = purging_cluster(3);
    fixture.put(1, "cart", "milk");
    let partition_of = |fixture: &Fixture, key: &str| {
        fixture.metadata(1).unwrap().state.partitions.of(fixture.row(key).token())
    };
    let keys: Vec<String> = (0..200).map(|n| format!("list-{n}")).collect();
    let near = partition_of(&fixture, "cart");
    let [beside, apart] = [true, false].map(|is_near| {
        keys.iter().find(|key| (partition_of(&fixture, key) == near) == is_near).unwrap().clone()
    });
    fixture.put(1, &beside, "soap");
    fixture.put(1, &apart, "soap");
    let old = fixture.backup(3);
    fixture.delete(1, "cart");
    fixture.run_for(PURGE_MS);
    assert!(holders(&fixture, 3, "cart").is_empty(), "deleted, and purged");
    fixture.stop(3);
    fixture.restore(3, old);
    fixture.start(3);
    (fixture, beside, apart)
}

fn quarantine(fixture: &Fixture, node: u64) -> Vec<String> {
    fixture.store(node).quarantined.keys().map(|row| row.key().to_string()).collect()
}

#[test]
fn a_restored_store_is_quarantined_and_rebuilt() {
    let (mut fixture, beside, apart) = restored_cluster();
    fixture.run_for(PURGE_MS);
    for node in 1..=3 {
        assert!(fixture.get(node, "cart").is_empty(), "nothing deleted comes back, through {node}");
        assert_eq!(fixture.get(node, &beside), ["soap"], "through {node}");
        assert_eq!(fixture.get(node, &apart), ["soap"], "through {node}");
    }
    assert_eq!(holders(&fixture, 3, "cart"), [] as [u64; 0]);
    assert_eq!(fixture.lacks_data(3), Some(false), "it is whole again");
    assert_eq!(quarantine(&fixture, 3), ["cart"], "what it alone had can be looked at, and nothing else");
}

#[test]
fn the_quarantine_is_pruned_after_an_interrupted_rebuild() {
    let (mut fixture, beside, _) = restored_cluster();
    fixture.split(3, 1);
    fixture.run_for(PURGE_MS);
    assert_eq!(quarantine(&fixture, 3).len(), 2, "it lacks data until it has heard of both");
    fixture.stop(3);
    fixture.heal();
    fixture.start(3);
    fixture.run_for(PURGE_MS);
    assert_eq!(fixture.get(3, &beside), ["soap"]);
    assert_eq!(quarantine(&fixture, 3), ["cart"]);
}

#[test]
fn a_read_does_not_count_a_restored_store() {
    let mut fixture = purging_cluster(3);
    fixture.put(1, "cart", "milk");
    let old = fixture.backup(3);
    fixture.delete(1, "cart");
    fixture.run_for(PURGE_MS);
    fixture.stop(3);
    fixture.restore(3, old);
    // Read before node 3 has completed any exchange.
    fixture.split(3, 2);
    fixture.start(3);
    fixture.settle();
    let options = RequestOptions { r: Some(2), ..RequestOptions::default() };
    match fixture.get_with(1, "cart", &options) {
        Ok(got) => assert!(texts(&got).is_empty(), "{got:?}"),
        Err(failure) => assert_eq!(failure.code(), "quorum-not-met"),
    }
}

/// Peers omit the value if it matches the coordinator's hash. The read must return that value even though the
/// restored coordinator's own response does not count.
#[test]
fn a_restored_coordinator_returns_values_that_peers_confirm() {
    let (mut fixture, beside, _) = restored_cluster();
    // Read continuously, from before the restore is detected until the rebuild ends.
    let options = RequestOptions { r: Some(2), ..RequestOptions::default() };
    let mut answers = 0;
    for _ in 0..PURGE_MS / 50 {
        if let Ok(got) = fixture.get_with(3, &beside, &options) {
            assert_eq!(texts(&got), ["soap"], "after {answers} good answers");
            answers += 1;
        }
        fixture.run_for(50);
    }
    assert!(answers > 0);
}

/// Peers reject the put for its old purge epoch, and the coordinator quarantines the write along with its
/// partition. Resending the rebuilt record must not acknowledge that write (simulator seed 4995).
#[test]
fn a_restored_coordinator_loses_no_acknowledged_put() {
    let (mut fixture, beside, _) = restored_cluster();
    let mut acknowledged = vec!["soap".to_owned()];
    let mut refused = 0;
    for n in 0..40 {
        let value = format!("soap-{n}");
        match fixture.put_with(3, &beside, Some(&value), &RequestOptions::default()) {
            Ok(_) => acknowledged.push(value),
            Err(failure) => {
                assert!(matches!(failure.code(), "outcome-unknown" | "quorum-not-met"), "{failure}");
                refused += 1;
            }
        }
        fixture.run_for(50);
    }
    assert!(refused > 0 && acknowledged.len() > 1, "{refused} refused, {acknowledged:?} acknowledged");
    fixture.run_for(PURGE_MS);
    for node in 1..=3 {
        let values = fixture.get(node, &beside);
        let missing: Vec<&String> = acknowledged.iter().filter(|value| !values.contains(value)).collect();
        assert!(missing.is_empty(), "through {node}: {missing:?} are missing");
    }
}

/// A cluster that purges one row per batch, with `count` expiring sessions and twenty deleted carts.
fn sessions_and_deleted_carts(count: usize, time_to_live_ms: u64) -> (Fixture, Vec<String>, Vec<String>) {
    let config = Config { reap_interval_ms: 1_000, reap_after_ms: 8_000, reap_rows: 1, ..Config::default() };
    let mut fixture = Fixture::configured(3, Quorum::DEFAULT, config);
    let options = RequestOptions { time_to_live_ms: Some(time_to_live_ms), ..RequestOptions::default() };
    let named = |what: &str, count: usize| (0..count).map(|n| format!("{what}-{n}")).collect::<Vec<_>>();
    let sessions = named("session", count);
    let carts = named("cart", 20);
    for session in &sessions {
        fixture.put_with(1, session, Some("token"), &options).unwrap();
    }
    for cart in &carts {
        fixture.put(1, cart, "milk");
        fixture.delete(1, cart);
    }
    (fixture, sessions, carts)
}

/// The purge index also lists values that expire in the future. A full page of them must not hide the
/// tombstones after it (simulator seed 6455).
#[test]
fn unexpired_values_do_not_block_purging() {
    let (mut fixture, sessions, carts) = sessions_and_deleted_carts(800, 86_400_000);
    fixture.run_for(8 * PURGE_MS);
    let left: Vec<&String> = carts.iter().filter(|cart| !holders(&fixture, 3, cart).is_empty()).collect();
    assert!(left.is_empty(), "{left:?} are still there");
    assert_eq!((1..=3).map(|node| status(&mut fixture, node).reaping.waiting).sum::<u64>(), 0);
    assert!(sessions.iter().all(|session| fixture.get(2, session) == ["token"]));
}

/// Rows that have not expired on one owner's slow clock must not block later batches (simulator seed 32105).
#[test]
fn disputed_rows_do_not_block_purging_others() {
    let (mut fixture, sessions, carts) = sessions_and_deleted_carts(60, 1_000);
    // Node 3's clock is a day behind.
    fixture.skews_ms.insert(3, -86_400_000);
    fixture.run_for(8 * PURGE_MS);
    let left: Vec<&String> = carts.iter().filter(|cart| !holders(&fixture, 3, cart).is_empty()).collect();
    assert!(left.is_empty(), "{left:?} are still there");
    assert!(sessions.iter().all(|session| holders(&fixture, 3, session).len() == 3));
    fixture.skews_ms.clear();
    fixture.run_for(8 * PURGE_MS);
    assert!(sessions.iter().all(|session| holders(&fixture, 3, session).is_empty()));
}

#[test]
fn clocks_do_not_grow_with_restarts() {
    let mut fixture = purging_cluster(3);
    fixture.put(1, "counter", "0");
    let mut longest = 0;
    let mut retired = 0;
    for round in 0..1_000 {
        let node = 1 + round % 3;
        retired += fixture.counters(node).retired_entries;
        fixture.stop(node);
        fixture.start(node);
        fixture.run_for(3_000);
        fixture.update(node, "counter", &format!("{round}"));
        let record = fixture.object(1, "counter").unwrap();
        longest = longest.max(record.clock.len());
        assert_eq!(record.siblings.len(), 1, "and nothing becomes a conflict by it: {record:?}");
    }
    assert!(longest <= SPARE_ENTRIES_MAX + 4, "{longest} entries after 1,000 restarts");
    assert!(retired > 0);
}

#[test]
fn long_clocks_are_truncated_and_counted() {
    let mut fixture = purging_cluster(4);
    // Clock entries cannot be retired while a member is down.
    let away = (1..=4).find(|node| !fixture.owners("counter").contains(node)).unwrap();
    fixture.stop(away);
    fixture.run_for(6_000);
    let owners = fixture.owners("counter");
    let mut truncated = 0;
    for round in 0..40 {
        let node = owners[round % 3];
        fixture.stop(node);
        fixture.start(node);
        fixture.run_for(3_000);
        fixture.update(node, "counter", &format!("{round}"));
        truncated += fixture.counters(node).truncated_entries;
    }
    assert_eq!(fixture.get(owners[0], "counter"), ["39"], "nothing is lost by it");
    assert!(truncated > 0);
    assert!(fixture.object(owners[0], "counter").unwrap().clock.len() <= 20);
}

#[test]
fn a_restore_is_detected_without_a_purge_epoch_gap() {
    let mut fixture = purging_cluster(3);
    fixture.stop(3);
    let old = fixture.backup(3);
    fixture.start(3);
    fixture.run_for(6_000);
    // Two owners acknowledge the write, and one of them loses it.
    fixture.split(1, 2);
    fixture.split(2, 3);
    fixture.put(1, "cart", "milk");
    fixture.stop(1);
    fixture.stop(3);
    fixture.restore(3, old);
    fixture.heal();
    fixture.start(3);
    fixture.run_for(5_000);
    let options = RequestOptions { r: Some(2), ..RequestOptions::default() };
    let failure = fixture.get_with(2, "cart", &options).unwrap_err();
    assert!(
        matches!(failure.code(), "quorum-not-met" | "deadline-passed"),
        "{failure}: what it lacks, it does not know"
    );
    fixture.start(1);
    fixture.run_for(10_000);
    let found = fixture.get_with(3, "cart", &options).map(|got| texts(&got));
    assert_eq!(found, Ok(vec!["milk".to_owned()]));
}
