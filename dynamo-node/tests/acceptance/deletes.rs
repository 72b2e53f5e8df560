//! Deleted values stay deleted. Tombstones are purged only when no node can resurrect the value (rule P9).

use std::fs;
use std::time::Duration;

use dynamo_testkit::await_until;
use dynamo_testkit::disk::copy_dir;
use dynamo_types::wire::repair::Reaping;
use dynamo_types::wire::status::Liveness;

use crate::admin::LONG_TIMEOUT;
use crate::fixture::{Fixture, NODES};
use crate::inspection::FAST_PURGE;
use crate::ring::check_history;
use crate::shoppers::{ShopperConfig, Shoppers};

const KEYS: usize = 80;

/// A tombstone of this age would have been purged if all members were up.
const PURGEABLE_AGE_MS: u64 = 6_000;

/// Keys are deleted under load while nodes are paused and killed in turn, so that each misses some deletions.
/// After recovery, deleted keys leave no record and recreated ones have only their new value. A stopped node
/// then blocks purging, and is named as the cause, until it returns.
#[test]
fn deletes_survive_faults_and_purging_waits_for_all_members() {
    let mut fixture = Fixture::with_config(&["--nodes", "5", "--partitions", "64"], FAST_PURGE);
    let kept = fixture.write("kept", KEYS);
    let early = fixture.write("early", KEYS);
    let config = ShopperConfig { clients: 10, keys: 20, every: Duration::from_millis(100) };
    let shoppers = Shoppers::start(&fixture, config);

    shoppers.log_event("node-2 is frozen");
    fixture.cluster.freeze(2);
    fixture.await_node(2, "it is down", |node| node.liveness == Some(Liveness::Down));
    fixture.delete(&early);
    let late = fixture.write("late", KEYS);
    shoppers.log_event("node-2 is thawed, node-3 is killed");
    fixture.cluster.thaw(2);
    fixture.cluster.kill9(3);
    let (again, rewritten) = early.split(|index| index % 2 == 0);
    let again = again.rewritten("created again");
    fixture.replace(&again);
    fixture.delete(&late);
    shoppers.log_event("node-3 is started, node-4 is frozen");
    fixture.cluster.restart(3);
    fixture.cluster.freeze(4);
    let last = fixture.write("last", KEYS);
    fixture.await_node(4, "it is down", |node| node.liveness == Some(Liveness::Down));
    fixture.delete(&last);
    shoppers.log_event("node-4 is thawed");
    fixture.cluster.thaw(4);
    shoppers.await_more(config.clients * 10);
    let history = shoppers.finish(&fixture);

    fixture.await_healthy();
    let carts = fixture.alive(history.keys());
    fixture.await_copies(kept.len() + again.len() + carts);
    fixture.await_purged();
    let expected = kept.clone().and(again.clone());
    let members = fixture.members();
    check_history(&fixture, &members, &history, &expected);
    for &n in &members {
        for gone in [&rewritten, &late, &last] {
            fixture.assert_absent_at(n, gone, 3);
        }
    }
    let purged: u64 = members.iter().map(|n| fixture.status(*n).unwrap().counters.reaped_records).sum();
    assert!(purged >= 3 * last.len() as u64, "{purged} records were reaped since node-4 was thawed");

    // No state is left of the purged keys that could conflict with new writes.
    let rewritten = rewritten.rewritten("recreated");
    fixture.runtime.block_on(rewritten.write(&fixture.client, &fixture.bucket));
    for &n in &members {
        fixture.read_back_at(n, &rewritten, 3, true);
    }
    fixture.await_copies(expected.len() + rewritten.len() + carts);

    let away = 5;
    fixture.stop(away);
    fixture.await_node(away, "it is down", |node| node.liveness == Some(Liveness::Down));
    let others: Vec<usize> = members.into_iter().filter(|n| *n != away).collect();
    let before = fixture.copies(&others);
    fixture.delete(&kept);
    let name = Fixture::name(away);
    let id = fixture.id_of(away);
    fixture.await_purge_status(
        &others,
        "deleted keys have waited for long, and it is said for whom",
        |reported| {
            let waiting: Vec<_> = reported.iter().filter(|reaping| reaping.waiting > 0).collect();
            let blames = |reaping: &&Reaping| {
                let held_up = reaping.held_up.as_slice();
                matches!(held_up, [held] if held.node == Some(id) && held.reason.contains(&name))
            };
            !waiting.is_empty()
                && waiting.iter().all(blames)
                && waiting.iter().any(|reaping| reaping.waiting_ms > PURGEABLE_AGE_MS)
        },
    );
    assert_eq!(fixture.copies(&others), before, "somebody let go");
    fixture.cluster.restart(away);
    fixture.await_healthy();
    fixture.await_copies(again.len() + rewritten.len() + carts);
    fixture.await_purged();
    for n in fixture.members() {
        fixture.assert_absent_at(n, &kept, 3);
    }
}

/// A node is restored from a copy of its data directory that predates some purges. No deleted key reappears,
/// and all others have their latest values. Records that only the backup has are quarantined, where an
/// operator can list and restore them.
#[test]
fn restored_backup_does_not_resurrect_deleted_keys() {
    let mut fixture = Fixture::with_config(&["--partitions", "64"], FAST_PURGE);
    let kept = fixture.write("kept", KEYS);
    let gone = fixture.write("gone", KEYS);
    let changed = fixture.write("changed", KEYS / 2);
    fixture.await_settled(&NODES, kept.len() + gone.len() + changed.len());

    let data = fixture.cluster.node(3).join("data");
    let backup = fixture.cluster.node(3).join("backup");
    fixture.stop(3);
    copy_dir(&data, &backup);
    fixture.cluster.restart(3);
    fixture.await_healthy();
    fixture.delete(&gone);
    let changed = changed.rewritten("changed since");
    fixture.replace(&changed);
    let later = fixture.write("later", KEYS / 2);
    let dataset = kept.and(changed).and(later);
    fixture.await_copies(dataset.len());
    fixture.await_purged();

    fixture.stop(3);
    fs::remove_dir_all(&data).unwrap();
    fs::rename(&backup, &data).unwrap();
    fixture.cluster.restart(3);
    // Peers ignore the node's stale incarnation at first. Its reads may fail, but must not be wrong.
    fixture.runtime.block_on(gone.assert_absent(&fixture.client, &fixture.bucket));
    fixture.read_back(&dataset);
    let node_client = fixture.node_client(3);
    let mut last = Ok(());
    let has_answered = await_until(LONG_TIMEOUT, || {
        last = fixture.runtime.block_on(gone.try_assert_absent_at(&node_client, 2));
        last.is_ok()
    });
    assert!(has_answered, "node-3 still says {last:?}");
    fixture.await_healthy();
    fixture.await_settled(&NODES, dataset.len());
    for n in NODES {
        fixture.assert_absent_at(n, &gone, 3);
        fixture.read_back_at(n, &dataset, 3, true);
    }
    fixture.await_quarantined(3, &gone);
    assert_eq!(fixture.status(3).unwrap().store.quarantined, gone.len() as u64);
    for n in [1, 2] {
        assert!(fixture.quarantined_at(n).is_empty(), "node-{n}");
    }

    let (mistaken, gone) = gone.split(|index| index == 0);
    let (key, value) = mistaken.iter().next().unwrap();
    let listed = fixture.ctl_ok(&["repair", "quarantine", "list", "-o", "name"]);
    assert!(listed.lines().count() == gone.len() + 1 && listed.lines().any(|line| line == key), "{listed}");
    fixture.ctl_ok(&["repair", "quarantine", "restore", key]);
    for n in NODES {
        fixture.read_back_at(n, &mistaken, 3, true);
    }
    assert_eq!(fixture.ctl_ok(&["get", key]), value);
    fixture.await_quarantined(3, &gone);
    fixture.ctl_ok(&["repair", "quarantine", "drop", "--all", "--yes"]);
    assert!(fixture.quarantined_at(3).is_empty());
    fixture.await_settled(&NODES, dataset.len() + 1);
    for n in NODES {
        fixture.assert_absent_at(n, &gone, 3);
    }
}
