//! What was deleted stays deleted. Rule P9: it is reaped when nobody can bring it back, and not before.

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

/// A deletion that has waited so long would have been reaped, but for somebody who is away.
const RIPE_MS: u64 = 6_000;

/// Five nodes. Keys are written and deleted while one node is frozen and then another is dead, so that each of these has
/// values of which it missed the deletion; others want a few keys all the time and delete them too. When all are well, what
/// was deleted is gone through every node, and leaves no record anywhere; what was created again has its new value only.
/// Then a node stops, and keys are deleted: they wait for that node, by name, and go when it is back.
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

    // Nothing of them is left that a new history could meet.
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

/// A node's folder is copied while the node is stopped. Later, keys are deleted, and reaped; then the copy is put in the
/// folder's place, as an operator does who has lost a disk and has a backup. Nothing that was deleted is read anywhere;
/// everything else is, and is what it became meanwhile. What the backup alone has is set aside, can be looked at, and one
/// that was deleted by mistake is put back by hand.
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
    // At first the others take the node for its own past, and do not answer it: it may fail, and may not be wrong.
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
