//! Ring changes under load, with nodes killed during the transfers.

use std::fs;
use std::time::Duration;

use shared::wire::cluster::ClusterView;
use shared::wire::look::Liveness;

use crate::fixture::Fixture;
use crate::history::History;
use crate::ledger::Ledger;
use crate::load::Load;
use crate::shoppers::{Crowd, Shoppers};
use crate::steward::CANCELLED;

/// The number of idle keys that give transfers something to move.
const BALLAST: usize = 200;

/// Clients with short pauses.
const BUSY: Crowd = Crowd { clients: 16, keys: 30, every: Duration::from_millis(100) };

/// Forty clients share ten keys while two nodes join and two leave. One node is killed and restarted in each
/// transfer: the joiner, a source, the leaver and the rebalance coordinator. No request fails, no write is
/// lost or resurrected, and clients read their own writes.
#[test]
fn two_join_and_two_leave_with_a_kill_in_each_transfer_and_nothing_is_lost_or_comes_back() {
    let mut fixture = Fixture::tuned(&["--nodes", "5", "--partitions", "64"], "");
    let ballast = fixture.write_long("ballast", BALLAST);
    let shoppers = Shoppers::start(&fixture, Crowd { clients: 40, keys: 10, every: Duration::from_secs(1) });

    let six = fixture.add(None);
    change(&mut fixture, &shoppers, &["join", &Fixture::name(six)], |_| six, Without::Stalls);
    let seven = fixture.add(None);
    let source = |fixture: &Fixture| fixture.await_source_of(seven);
    change(&mut fixture, &shoppers, &["join", &Fixture::name(seven)], source, Without::GoesOn);
    // The rebalance coordinator must not be one of the leavers.
    let conductor = fixture.conductor();
    let leavers: Vec<usize> = fixture.members().into_iter().filter(|n| *n != conductor).collect();
    let (old, new) = (leavers[0], leavers[leavers.len() - 1]);
    change(&mut fixture, &shoppers, &["leave", &Fixture::name(old)], |_| old, Without::Stalls);
    change(&mut fixture, &shoppers, &["leave", &Fixture::name(new)], |_| conductor, Without::GoesOn);

    shoppers.await_more(40);
    shoppers.happens("the end");
    let history = shoppers.finish(&fixture);
    assert_eq!(fixture.members().len(), 5);
    settle_and_judge(&fixture, &history, &ballast);
}

/// Some of the plans add or remove several nodes.
#[test]
fn a_cluster_of_three_grows_to_six_and_shrinks_to_four_and_no_request_fails() {
    let mut fixture = Fixture::of(&["--partitions", "64"]);
    let ballast = fixture.write_long("ballast", BALLAST);
    let shoppers = Shoppers::start(&fixture, BUSY);
    let [four, five, six] = [(); 3].map(|()| Fixture::name(fixture.add(None)));
    for change in [&["join", &four][..], &["join", &five, &six], &["leave", "node-1", &five]] {
        shoppers.happens(change.join(" "));
        fixture.carry_out(change);
        shoppers.happens("done");
        shoppers.await_more(200);
    }
    let history = shoppers.finish(&fixture);
    assert_eq!(fixture.members(), [2, 3, 4, 6]);
    settle_and_judge(&fixture, &history, &ballast);
}

/// All members and the joiner are killed under load. After they restart, the operation resumes and no
/// acknowledged write is missing.
#[test]
fn all_are_killed_in_the_midst_of_a_transfer_and_it_goes_on_when_they_are_back() {
    let mut fixture = Fixture::of(&["--partitions", "64"]);
    let ballast = fixture.write_long("ballast", BALLAST);
    let four = fixture.add(None);
    let load = Load::start(&fixture);
    fixture.slow_down();
    let operation = fixture.commit(&["join", &Fixture::name(four)]);
    fixture.await_midst(&operation);
    load.await_more(100);
    for n in 1..=four {
        fixture.cluster.kill9(n);
    }
    let report = load.abandon(&fixture);
    assert!(report.errors.is_empty() && report.lies.is_empty(), "{:#?}", (&report.errors, &report.lies));
    for n in 1..=four {
        fixture.cluster.restart(n);
    }
    fixture.await_midst(&operation);
    fixture.speed_up();
    fixture.await_operation(&operation);
    assert_eq!(fixture.members(), [1, 2, 3, 4]);
    fixture.await_calm();
    for n in fixture.members() {
        report.read_back_at(&fixture, n);
        fixture.read_back_at(n, &ballast, 2, false);
    }
}

/// A joiner dies during its transfer, and the join is cancelled. It restarts with its partial data as a
/// waiting node, and joins successfully.
#[test]
fn a_join_is_taken_back_when_its_joiner_is_dead_and_nobody_notices() {
    let mut fixture = Fixture::of(&["--partitions", "64"]);
    let ballast = fixture.write_long("ballast", BALLAST);
    let shoppers = Shoppers::start(&fixture, BUSY);
    let four = fixture.add(None);
    fixture.slow_down();
    let operation = fixture.commit(&["join", &Fixture::name(four)]);
    fixture.await_midst(&operation);
    fixture.cluster.kill9(four);
    shoppers.happens("the joiner is killed");
    fixture.do_with_ctl(&["op", "cancel", &operation]);
    fixture.await_end(&operation, CANCELLED);
    shoppers.happens("it is taken back");
    assert_eq!(fixture.members(), [1, 2, 3]);
    fixture.await_calm();
    shoppers.await_more(200);

    fixture.cluster.restart(four);
    fixture.await_waiting(four);
    fixture.speed_up();
    fixture.carry_out(&["join", &Fixture::name(four)]);
    shoppers.happens("it has joined after all");
    shoppers.await_more(200);
    let history = shoppers.finish(&fixture);
    settle_and_judge(&fixture, &history, &ballast);
}

/// A joiner is wiped during its transfer. The transfer starts over, and it ends up with its full share.
#[test]
fn a_joiner_that_loses_its_disk_on_the_way_is_filled_again() {
    let mut fixture = Fixture::of(&["--partitions", "64"]);
    let ballast = fixture.write_long("ballast", BALLAST);
    let shoppers = Shoppers::start(&fixture, BUSY);
    let four = fixture.add(None);
    fixture.slow_down();
    let operation = fixture.commit(&["join", &Fixture::name(four)]);
    fixture.await_midst(&operation);
    fixture.await_view("some partitions are done with", |view| view.operations[0].settled > 0);
    fixture.cluster.kill9(four);
    fs::remove_dir_all(fixture.cluster.node(four).join("data")).unwrap();
    fixture.cluster.restart(four);
    fixture.speed_up();
    fixture.await_operation(&operation);
    shoppers.await_more(100);
    let history = shoppers.finish(&fixture);
    assert_eq!(fixture.members(), [1, 2, 3, 4]);
    settle_and_judge(&fixture, &history, &ballast);
}

/// The replacement runs under load.
#[test]
fn a_dead_node_is_replaced_and_no_request_fails() {
    let mut fixture = Fixture::of(&["--partitions", "64"]);
    let ballast = fixture.write_long("ballast", BALLAST);
    let shoppers = Shoppers::start(&fixture, BUSY);
    let lost = Fixture::name(2);
    shoppers.happens("node-2 dies");
    fixture.cluster.kill9(2);
    fixture.await_node(2, "it is down", |node| node.liveness == Some(Liveness::Down));
    let four = Fixture::name(fixture.add(None));
    shoppers.happens("node-4 takes its place");
    fixture.carry_out(&["replace", &lost, "--by", &four, &format!("--confirm={lost}")]);
    shoppers.happens("done");
    shoppers.await_more(200);
    let history = shoppers.finish(&fixture);
    fixture.cluster.restart(2);
    fixture.await_departed(2);
    assert_eq!(fixture.members(), [1, 3, 4]);
    settle_and_judge(&fixture, &history, &ballast);
}

/// A transfer proceeds while a member is paused. The member resumes with stale metadata and catches up,
/// without losing any write.
#[test]
fn a_member_that_has_slept_through_a_transfer_does_no_harm() {
    let mut fixture = Fixture::of(&["--partitions", "64"]);
    let ballast = fixture.write_long("ballast", BALLAST);
    let shoppers = Shoppers::start(&fixture, BUSY);
    let four = fixture.add(None);
    fixture.slow_down();
    let operation = fixture.commit(&["join", &Fixture::name(four)]);
    fixture.await_midst(&operation);
    shoppers.happens("node-2 is frozen");
    fixture.cluster.freeze(2);
    fixture.await_node(2, "it is down", |node| node.liveness == Some(Liveness::Down));
    let moved = |view: &ClusterView| view.operations[0].handed_over + view.operations[0].settled;
    let before = moved(&fixture.view().unwrap());
    fixture.speed_up();
    fixture.await_view("it goes on without node-2", |view| moved(view) > before + 8);
    shoppers.happens("node-2 is thawed");
    fixture.cluster.thaw(2);
    fixture.await_operation(&operation);
    shoppers.happens("done");
    shoppers.await_more(200);
    let history = shoppers.finish(&fixture);
    settle_and_judge(&fixture, &history, &ballast);
}

/// How an operation behaves while the killed node is down.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Without {
    GoesOn,
    /// It waits, and reports the node as the cause.
    Stalls,
}

/// Changes the ring under load, and kills and restarts a node during the transfer.
fn change(
    fixture: &mut Fixture,
    shoppers: &Shoppers,
    words: &[&str],
    victim: impl FnOnce(&Fixture) -> usize,
    without: Without,
) {
    fixture.await_calm();
    fixture.slow_down();
    shoppers.happens(words.join(" "));
    let operation = fixture.commit(words);
    fixture.await_midst(&operation);
    let victim = victim(fixture);
    shoppers.happens(format!("kill {}", Fixture::name(victim)));
    fixture.cluster.kill9(victim);
    fixture.await_midst(&operation);
    match without {
        Without::GoesOn => shoppers.await_more(40),
        Without::Stalls => fixture.await_stall(&operation, victim),
    }
    shoppers.happens(format!("start {}", Fixture::name(victim)));
    fixture.cluster.restart(victim);
    fixture.speed_up();
    fixture.await_operation(&operation);
    shoppers.happens("done");
}

/// Waits until all members are healthy and each key has exactly three copies, then checks reads through every
/// member.
fn settle_and_judge(fixture: &Fixture, history: &History, ledger: &Ledger) {
    fixture.await_calm();
    fixture.await_copies(history.keys().len() + ledger.len());
    judge(fixture, &fixture.members(), history, ledger);
}

/// Checks all keys through each of these nodes.
pub(crate) fn judge(fixture: &Fixture, nodes: &[usize], history: &History, ledger: &Ledger) {
    for &n in nodes {
        let door = fixture.door(n);
        let mut wrongs = Vec::new();
        for key in history.keys() {
            let last = fixture.runtime.block_on(door.get(&key, 2, false)).unwrap();
            wrongs.extend(history.wrongs_of(&key, &last.into_iter().collect()));
        }
        assert!(wrongs.is_empty(), "by {}: {wrongs:#?}", Fixture::name(n));
        fixture.read_back_at(n, ledger, 2, false);
    }
}
