//! Deleted values stay deleted. Tombstones are purged only when no node can resurrect the value (rule P9).

use std::fs;
use std::time::Duration;

use dynamo_testkit::await_until;
use dynamo_testkit::disk::copy_folder;
use shared::wire::look::Liveness;
use shared::wire::repair::Reaping;

use crate::fixture::{Fixture, NODES};
use crate::onlooker::REAPS_SOON;
use crate::ring::judge;
use crate::shoppers::{Crowd, Shoppers};
use crate::steward::LONG;

const KEYS: usize = 80;

/// A tombstone of this age would have been purged if all members were up.
const RIPE_MS: u64 = 6_000;

/// Keys are deleted under load while nodes are paused and killed in turn, so that each misses some deletions.
/// After recovery, deleted keys leave no record and recreated ones have only their new value. A stopped node
/// then blocks purging, and is named as the cause, until it returns.
#[test]
fn what_is_deleted_while_nodes_die_and_freeze_is_gone_for_good_and_nobody_may_miss_it() {
    let mut fixture = Fixture::tuned(&["--nodes", "5", "--partitions", "64"], REAPS_SOON);
    let kept = fixture.write("kept", KEYS);
    let early = fixture.write("early", KEYS);
    let crowd = Crowd { clients: 10, keys: 20, every: Duration::from_millis(100) };
    let shoppers = Shoppers::start(&fixture, crowd);

    shoppers.happens("node-2 is frozen");
    fixture.cluster.freeze(2);
    fixture.await_node(2, "it is down", |node| node.liveness == Some(Liveness::Down));
    fixture.delete(&early);
    let late = fixture.write("late", KEYS);
    shoppers.happens("node-2 is thawed, node-3 is killed");
    fixture.cluster.thaw(2);
    fixture.cluster.kill9(3);
    let (again, anew) = early.split(|place| place % 2 == 0);
    let again = again.anew("created again");
    fixture.replace(&again);
    fixture.delete(&late);
    shoppers.happens("node-3 is started, node-4 is frozen");
    fixture.cluster.restart(3);
    fixture.cluster.freeze(4);
    let last = fixture.write("last", KEYS);
    fixture.await_node(4, "it is down", |node| node.liveness == Some(Liveness::Down));
    fixture.delete(&last);
    shoppers.happens("node-4 is thawed");
    fixture.cluster.thaw(4);
    shoppers.await_more(crowd.clients * 10);
    let history = shoppers.finish(&fixture);

    fixture.await_calm();
    let carts = fixture.alive(history.keys());
    fixture.await_copies(kept.len() + again.len() + carts);
    fixture.await_reaped();
    let judged = kept.clone().and(again.clone());
    let everybody = fixture.members();
    judge(&fixture, &everybody, &history, &judged);
    for &n in &everybody {
        for gone in [&anew, &late, &last] {
            fixture.miss_at(n, gone, 3);
        }
    }
    let reaped: u64 = everybody.iter().map(|n| fixture.status(*n).unwrap().counters.reaped_records).sum();
    assert!(reaped >= 3 * last.len() as u64, "{reaped} records were reaped since node-4 was thawed");

    // No state is left of the purged keys that could conflict with new writes.
    let anew = anew.anew("created anew");
    fixture.runtime.block_on(anew.write(&fixture.client, &fixture.bucket));
    for &n in &everybody {
        fixture.read_back_at(n, &anew, 3, true);
    }
    fixture.await_copies(judged.len() + anew.len() + carts);

    let away = 5;
    fixture.stop(away);
    fixture.await_node(away, "it is down", |node| node.liveness == Some(Liveness::Down));
    let others: Vec<usize> = everybody.into_iter().filter(|n| *n != away).collect();
    let before = fixture.copies(&others);
    fixture.delete(&kept);
    let name = Fixture::name(away);
    let id = fixture.id_of(away);
    fixture.await_reaping(&others, "deleted keys have waited for long, and it is said for whom", |told| {
        let waiting: Vec<_> = told.iter().filter(|reaping| reaping.waiting > 0).collect();
        let blames = |reaping: &&Reaping| {
            let held_up = reaping.held_up.as_slice();
            matches!(held_up, [held] if held.node == Some(id) && held.reason.contains(&name))
        };
        !waiting.is_empty()
            && waiting.iter().all(blames)
            && waiting.iter().any(|reaping| reaping.waiting_ms > RIPE_MS)
    });
    assert_eq!(fixture.copies(&others), before, "somebody let go");
    fixture.cluster.restart(away);
    fixture.await_calm();
    fixture.await_copies(again.len() + anew.len() + carts);
    fixture.await_reaped();
    for n in fixture.members() {
        fixture.miss_at(n, &kept, 3);
    }
}

/// A node is restored from a copy of its data directory that predates some purges. No deleted key reappears,
/// and all others have their latest values. Records that only the backup has are quarantined, where an
/// operator can list and restore them.
#[test]
fn a_backup_that_is_put_back_brings_nothing_back_by_itself() {
    let mut fixture = Fixture::tuned(&["--partitions", "64"], REAPS_SOON);
    let kept = fixture.write("kept", KEYS);
    let gone = fixture.write("gone", KEYS);
    let changed = fixture.write("changed", KEYS / 2);
    fixture.await_settled(&NODES, kept.len() + gone.len() + changed.len());

    let data = fixture.cluster.node(3).join("data");
    let backup = fixture.cluster.node(3).join("backup");
    fixture.stop(3);
    copy_folder(&data, &backup);
    fixture.cluster.restart(3);
    fixture.await_calm();
    fixture.delete(&gone);
    let changed = changed.anew("changed since");
    fixture.replace(&changed);
    let later = fixture.write("later", KEYS / 2);
    let ledger = kept.and(changed).and(later);
    fixture.await_copies(ledger.len());
    fixture.await_reaped();

    fixture.stop(3);
    fs::remove_dir_all(&data).unwrap();
    fs::rename(&backup, &data).unwrap();
    fixture.cluster.restart(3);
    // Peers ignore the node's stale incarnation at first. Its reads may fail, but must not be wrong.
    fixture.runtime.block_on(gone.miss(&fixture.client, &fixture.bucket));
    fixture.read_back(&ledger);
    let (door, mut last) = (fixture.door(3), Ok(()));
    let has_answered = await_until(LONG, || {
        last = fixture.runtime.block_on(gone.try_miss_at(&door, 2));
        last.is_ok()
    });
    assert!(has_answered, "node-3 still says {last:?}");
    fixture.await_calm();
    fixture.await_settled(&NODES, ledger.len());
    for n in NODES {
        fixture.miss_at(n, &gone, 3);
        fixture.read_back_at(n, &ledger, 3, true);
    }
    fixture.await_quarantined(3, &gone);
    assert_eq!(fixture.status(3).unwrap().store.quarantined, gone.len() as u64);
    for n in [1, 2] {
        assert!(fixture.quarantined_at(n).is_empty(), "node-{n}");
    }

    let (mistaken, gone) = gone.split(|place| place == 0);
    let (key, value) = mistaken.iter().next().unwrap();
    let listed = fixture.do_with_ctl(&["repair", "quarantine", "list", "-o", "name"]);
    assert!(listed.lines().count() == gone.len() + 1 && listed.lines().any(|line| line == key), "{listed}");
    fixture.do_with_ctl(&["repair", "quarantine", "restore", key]);
    for n in NODES {
        fixture.read_back_at(n, &mistaken, 3, true);
    }
    assert_eq!(fixture.do_with_ctl(&["get", key]), value);
    fixture.await_quarantined(3, &gone);
    fixture.do_with_ctl(&["repair", "quarantine", "drop", "--all", "--yes"]);
    assert!(fixture.quarantined_at(3).is_empty());
    fixture.await_settled(&NODES, ledger.len() + 1);
    for n in NODES {
        fixture.miss_at(n, &gone, 3);
    }
}
