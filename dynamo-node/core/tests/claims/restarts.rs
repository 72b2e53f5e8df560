//! How restarts, wipes and restores are told apart, and what a new member may do before it knows the purge
//! epochs.

use crate::fixture::requests::texts;
use crate::fixture::{Fixture, RequestOptions};
use dynamo_core::config::Config;
use dynamo_core::store::{Found, StoreQuery, answer};
use dynamo_types::id::NodeId;
use dynamo_types::quorum::Quorum;
use dynamo_types::token::Partitions;
use dynamo_types::wire::plan::Change;

const HOUR_MS: i64 = 3_600_000;

/// After a disk replacement, restarts must not reuse a boot number that peers have seen. The store would look
/// restored, and reads would fail while another member is down.
#[test]
fn a_rebuilt_node_restarts_without_false_data_loss() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    (0..3).for_each(|_| restart(&mut fixture, 3));
    fixture.stop(3);
    fixture.wipe(3);
    fixture.start(3);
    fixture.run_for(10_000);
    assert_eq!(fixture.lacks_data(3), Some(false), "it is refilled");
    fixture.stop(1);
    fixture.run_for(8_000);
    for start in 1..=5 {
        restart(&mut fixture, 3);
        assert_eq!(fixture.lacks_data(3), Some(false), "start {start} with the same disk");
        assert_eq!(fixture.get(2, "cart"), ["milk"], "start {start}");
    }
}

/// A restored fallback has an old purge epoch in a partition that it does not own. That must not leave data
/// loss recorded, or a later restart would treat all its data as lost.
#[test]
fn a_restored_fallback_clears_its_data_loss() {
    let mut fixture = purging_cluster(5);
    let key = "cart";
    let owners = fixture.owners(key);
    let fallback = (1..=5).find(|node| !owners.contains(node)).unwrap();
    fixture.put(owners[0], key, "milk");
    fixture.stop(owners[1]);
    fixture.run_for(8_000);
    fixture.put(owners[0], key, "eggs");
    fixture.run_for(500);
    let hint_holder = (1..=5).find(|&node| fixture.hints(node, owners[1]) > 0 && !owners.contains(&node));
    let copy = fixture.backup(hint_holder.unwrap_or(fallback));
    fixture.start(owners[1]);
    fixture.run_for(5_000);
    for _ in 0..2 {
        fixture.delete(owners[0], key);
        fixture.run_for(30_000);
        fixture.put(owners[0], key, "more");
    }
    let hint_holder = hint_holder.unwrap_or(fallback);
    fixture.stop(hint_holder);
    fixture.restore(hint_holder, copy);
    fixture.start(hint_holder);
    fixture.run_for(30_000);
    assert_eq!(
        fixture.lacks_data(hint_holder),
        Some(false),
        "everybody is there, and it is compared with all"
    );
}

/// A new member is cut off and acknowledges a write as a fallback. Without the current purge epoch, its hint
/// would look restored and be quarantined.
#[test]
fn a_new_member_learns_purge_epochs_before_storing_hints() {
    let mut fixture = purging_cluster(3);
    let keys: Vec<String> = (0..200).map(|number| format!("cart:{number}")).collect();
    for _ in 0..2 {
        keys.iter().for_each(|key| _ = fixture.put(1, key, "milk"));
        keys.iter().for_each(|key| _ = fixture.delete(1, key));
        fixture.run_for(40_000);
    }
    fixture.add_node(4);
    let join = Change::Join { node: "node-4".parse().unwrap(), weight: 1, zone: None };
    let operation = fixture.change(1, &[join]);
    fixture.wait(1, operation);
    fixture.run_for(2_000);
    let is_old = |key: &&String| fixture.owners(key).iter().all(|&owner| owner <= 3);
    let key = keys.iter().find(is_old).expect("some keys stay where they were").clone();
    (1..=3).for_each(|old| fixture.split(old, 4));
    fixture.run_for(8_000);
    fixture
        .put_with(4, &key, Some("eggs"), &RequestOptions { w: Some(1), ..RequestOptions::default() })
        .unwrap();
    fixture.heal();
    fixture.run_for(20_000);
    assert_eq!(fixture.get(1, &key), ["eggs"], "it was acknowledged");
}

/// A restored store answers a get with R=1, and a later response reveals the restore. The finished get must
/// not restart, which would leave an overdue timer and hang the node.
#[test]
fn a_get_answered_by_a_restored_store_terminates() {
    let mut fixture = purging_cluster(3);
    fixture.put(1, "cart", "milk");
    let copy = fixture.backup(1);
    for _ in 0..2 {
        fixture.delete(2, "cart");
        fixture.run_for(30_000);
        fixture.put(2, "cart", "eggs");
    }
    fixture.stop(1);
    fixture.restore(1, copy);
    fixture.start_serving(&[1]);
    let answered = fixture.get_with(1, "cart", &RequestOptions { r: Some(1), ..RequestOptions::default() });
    fixture.run_for(30_000);
    assert_eq!(texts(&answered.unwrap()), ["milk"], "the restored copy answers first");
    assert_eq!(fixture.get(1, "cart"), ["eggs"]);
}

#[test]
fn a_wrong_clock_does_not_hide_live_keys() {
    for hours in [2, -2] {
        let mut fixture = Fixture::of(3);
        fixture.skews_ms.insert(2, hours * HOUR_MS);
        let options =
            RequestOptions { time_to_live_ms: Some(HOUR_MS.unsigned_abs()), ..RequestOptions::default() };
        for writer in 1..=3 {
            let key = format!("session:{writer}");
            fixture.put_with(writer, &key, Some("token"), &options).unwrap();
            for reader in 1..=3 {
                let read = fixture.get(reader, &key);
                assert_eq!(read, ["token"], "written through {writer}, read through {reader}, {hours} h off");
            }
        }
    }
}

/// A page of large records bounded only by count would time out, and be resent from the start forever.
#[test]
fn hint_pages_are_bounded_in_bytes() {
    let mut fixture = Fixture::of(3);
    fixture.stop(3);
    fixture.run_for(8_000);
    let large = "x".repeat(1_500_000);
    (0..7).for_each(|number| _ = fixture.put(1, &format!("film:{number}"), &large));
    (0..20).for_each(|number| _ = fixture.put(1, &format!("cart:{number}"), "milk"));
    fixture.run_for(500);
    let mut after = None;
    let mut found = 0;
    let mut pages = 0;
    loop {
        let partitions = Partitions::new(16).unwrap();
        let query = StoreQuery::Hints { owner: NodeId(3), after: after.clone(), limit: 64, partitions };
        let Found::Hints(page) = answer(&query, fixture.store(1)).unwrap() else { panic!("no hints") };
        let Some((last, ..)) = page.last() else { break };
        after = Some(last.clone());
        let bytes: usize =
            page.iter().filter_map(|(_, record, _)| record.as_ref()).map(|of| of.value_bytes()).sum();
        assert!(bytes < 8_000_000, "{bytes} bytes in one page");
        found += page.len();
        pages += 1;
    }
    assert_eq!(found, 27);
    assert!(pages > 1);
    fixture.start(3);
    fixture.run_for(10_000);
    assert_eq!(fixture.hints(1, 3), 0, "and all of them go home");
}

fn restart(fixture: &mut Fixture, node: u64) {
    fixture.stop(node);
    fixture.start(node);
    fixture.run_for(5_000);
}

/// A cluster with short purge intervals.
fn purging_cluster(nodes: u64) -> Fixture {
    let config = Config { reap_interval_ms: 1_000, reap_after_ms: 5_000, ..Config::default() };
    Fixture::configured(nodes, Quorum::DEFAULT, config)
}
