//! Ring changes under load, with nodes killed during the transfers.

use std::fs;
use std::time::Duration;

use dynamo_types::wire::cluster::ClusterView;
use dynamo_types::wire::status::Liveness;

use crate::admin::CANCELLED;
use crate::dataset::Dataset;
use crate::fixture::Fixture;
use crate::history::History;
use crate::load::Load;
use crate::shoppers::{ShopperConfig, Shoppers};

/// The number of idle keys that give transfers something to move.
const PRELOADED_KEYS: usize = 200;

/// Clients with short pauses.
const BUSY: ShopperConfig = ShopperConfig { clients: 16, keys: 30, every: Duration::from_millis(100) };

/// Forty clients share ten keys while two nodes join and two leave. One node is killed and restarted in each
/// transfer: the joiner, a source, the leaver and the rebalance coordinator. No request fails, no write is
/// lost or resurrected, and clients read their own writes.
#[test]
fn joins_and_leaves_survive_a_crash_in_each_transfer() {
    let mut fixture = Fixture::with_config(&["--nodes", "5", "--partitions", "64"], "");
    let preloaded = fixture.write_long("ballast", PRELOADED_KEYS);
    let shoppers =
        Shoppers::start(&fixture, ShopperConfig { clients: 40, keys: 10, every: Duration::from_secs(1) });

    let six = fixture.add(None);
    change(&mut fixture, &shoppers, &["join", &Fixture::name(six)], |_| six, DuringOutage::Stalls);
    let seven = fixture.add(None);
    let source = |fixture: &Fixture| fixture.await_source_of(seven);
    change(&mut fixture, &shoppers, &["join", &Fixture::name(seven)], source, DuringOutage::Continues);
    // The rebalance coordinator must not be one of the leavers.
    let rebalance_coordinator = fixture.rebalance_coordinator();
    let leavers: Vec<usize> = fixture.members().into_iter().filter(|n| *n != rebalance_coordinator).collect();
    let old = leavers[0];
    let new = leavers[leavers.len() - 1];
    change(&mut fixture, &shoppers, &["leave", &Fixture::name(old)], |_| old, DuringOutage::Stalls);
    change(
        &mut fixture,
        &shoppers,
        &["leave", &Fixture::name(new)],
        |_| rebalance_coordinator,
        DuringOutage::Continues,
    );

    shoppers.await_more(40);
    shoppers.log_event("the end");
    let history = shoppers.finish(&fixture);
    assert_eq!(fixture.members().len(), 5);
    settle_and_check(&fixture, &history, &preloaded);
}

/// Some of the plans add or remove several nodes.
#[test]
fn cluster_grows_and_shrinks_without_failed_requests() {
    let mut fixture = Fixture::of(&["--partitions", "64"]);
    let preloaded = fixture.write_long("ballast", PRELOADED_KEYS);
    let shoppers = Shoppers::start(&fixture, BUSY);
    let [four, five, six] = [(); 3].map(|()| Fixture::name(fixture.add(None)));
    for change in [&["join", &four][..], &["join", &five, &six], &["leave", "node-1", &five]] {
        shoppers.log_event(change.join(" "));
        fixture.apply_change(change);
        shoppers.log_event("done");
        shoppers.await_more(200);
    }
    let history = shoppers.finish(&fixture);
    assert_eq!(fixture.members(), [2, 3, 4, 6]);
    settle_and_check(&fixture, &history, &preloaded);
}

/// All members and the joiner are killed under load. After they restart, the operation resumes and no
/// acknowledged write is missing.
#[test]
fn transfer_resumes_after_all_nodes_crash() {
    let mut fixture = Fixture::of(&["--partitions", "64"]);
    let preloaded = fixture.write_long("ballast", PRELOADED_KEYS);
    let four = fixture.add(None);
    let load = Load::start(&fixture);
    fixture.slow_down();
    let operation = fixture.commit(&["join", &Fixture::name(four)]);
    fixture.await_mid_transfer(&operation);
    load.await_more(100);
    for n in 1..=four {
        fixture.cluster.kill9(n);
    }
    let report = load.abandon(&fixture);
    assert!(
        report.errors.is_empty() && report.wrong_reads.is_empty(),
        "{:#?}",
        (&report.errors, &report.wrong_reads)
    );
    for n in 1..=four {
        fixture.cluster.restart(n);
    }
    fixture.await_mid_transfer(&operation);
    fixture.speed_up();
    fixture.await_operation(&operation);
    assert_eq!(fixture.members(), [1, 2, 3, 4]);
    fixture.await_healthy();
    for n in fixture.members() {
        report.read_back_at(&fixture, n);
        fixture.read_back_at(n, &preloaded, 2, false);
    }
}

/// A joiner dies during its transfer, and the join is cancelled. It restarts with its partial data as a
/// waiting node, and joins successfully.
#[test]
fn join_of_a_dead_node_is_cancelled_without_failed_requests() {
    let mut fixture = Fixture::of(&["--partitions", "64"]);
    let preloaded = fixture.write_long("ballast", PRELOADED_KEYS);
    let shoppers = Shoppers::start(&fixture, BUSY);
    let four = fixture.add(None);
    fixture.slow_down();
    let operation = fixture.commit(&["join", &Fixture::name(four)]);
    fixture.await_mid_transfer(&operation);
    fixture.cluster.kill9(four);
    shoppers.log_event("the joiner is killed");
    fixture.ctl_ok(&["op", "cancel", &operation]);
    fixture.await_end(&operation, CANCELLED);
    shoppers.log_event("it is taken back");
    assert_eq!(fixture.members(), [1, 2, 3]);
    fixture.await_healthy();
    shoppers.await_more(200);

    fixture.cluster.restart(four);
    fixture.await_waiting(four);
    fixture.speed_up();
    fixture.apply_change(&["join", &Fixture::name(four)]);
    shoppers.log_event("it has joined after all");
    shoppers.await_more(200);
    let history = shoppers.finish(&fixture);
    settle_and_check(&fixture, &history, &preloaded);
}

/// A joiner is wiped during its transfer. The transfer starts over, and it ends up with its full share.
#[test]
fn wiped_joiner_restarts_its_transfer() {
    let mut fixture = Fixture::of(&["--partitions", "64"]);
    let preloaded = fixture.write_long("ballast", PRELOADED_KEYS);
    let shoppers = Shoppers::start(&fixture, BUSY);
    let four = fixture.add(None);
    fixture.slow_down();
    let operation = fixture.commit(&["join", &Fixture::name(four)]);
    fixture.await_mid_transfer(&operation);
    fixture.await_view("some partitions are done with", |view| view.operations[0].settled > 0);
    fixture.cluster.kill9(four);
    fs::remove_dir_all(fixture.cluster.node(four).join("data")).unwrap();
    fixture.cluster.restart(four);
    fixture.speed_up();
    fixture.await_operation(&operation);
    shoppers.await_more(100);
    let history = shoppers.finish(&fixture);
    assert_eq!(fixture.members(), [1, 2, 3, 4]);
    settle_and_check(&fixture, &history, &preloaded);
}

/// The replacement runs under load.
#[test]
fn a_dead_node_is_replaced_and_no_request_fails() {
    let mut fixture = Fixture::of(&["--partitions", "64"]);
    let preloaded = fixture.write_long("ballast", PRELOADED_KEYS);
    let shoppers = Shoppers::start(&fixture, BUSY);
    let lost = Fixture::name(2);
    shoppers.log_event("node-2 dies");
    fixture.cluster.kill9(2);
    fixture.await_node(2, "it is down", |node| node.liveness == Some(Liveness::Down));
    let four = Fixture::name(fixture.add(None));
    shoppers.log_event("node-4 takes its place");
    fixture.apply_change(&["replace", &lost, "--by", &four, &format!("--confirm={lost}")]);
    shoppers.log_event("done");
    shoppers.await_more(200);
    let history = shoppers.finish(&fixture);
    fixture.cluster.restart(2);
    fixture.await_departed(2);
    assert_eq!(fixture.members(), [1, 3, 4]);
    settle_and_check(&fixture, &history, &preloaded);
}

/// A transfer proceeds while a member is paused. The member resumes with stale metadata and catches up,
/// without losing any write.
#[test]
fn member_paused_during_a_transfer_loses_no_writes() {
    let mut fixture = Fixture::of(&["--partitions", "64"]);
    let preloaded = fixture.write_long("ballast", PRELOADED_KEYS);
    let shoppers = Shoppers::start(&fixture, BUSY);
    let four = fixture.add(None);
    fixture.slow_down();
    let operation = fixture.commit(&["join", &Fixture::name(four)]);
    fixture.await_mid_transfer(&operation);
    shoppers.log_event("node-2 is frozen");
    fixture.cluster.freeze(2);
    fixture.await_node(2, "it is down", |node| node.liveness == Some(Liveness::Down));
    let moved = |view: &ClusterView| view.operations[0].handed_over + view.operations[0].settled;
    let before = moved(&fixture.view().unwrap());
    fixture.speed_up();
    fixture.await_view("it goes on without node-2", |view| moved(view) > before + 8);
    shoppers.log_event("node-2 is thawed");
    fixture.cluster.thaw(2);
    fixture.await_operation(&operation);
    shoppers.log_event("done");
    shoppers.await_more(200);
    let history = shoppers.finish(&fixture);
    settle_and_check(&fixture, &history, &preloaded);
}

/// How an operation behaves while the killed node is down.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum DuringOutage {
    Continues,
    /// It waits, and reports the node as the cause.
    Stalls,
}

/// Changes the ring under load, and kills and restarts a node during the transfer.
fn change(
    fixture: &mut Fixture,
    shoppers: &Shoppers,
    words: &[&str],
    victim: impl FnOnce(&Fixture) -> usize,
    during_outage: DuringOutage,
) {
    fixture.await_healthy();
    fixture.slow_down();
    shoppers.log_event(words.join(" "));
    let operation = fixture.commit(words);
    fixture.await_mid_transfer(&operation);
    let victim = victim(fixture);
    shoppers.log_event(format!("kill {}", Fixture::name(victim)));
    fixture.cluster.kill9(victim);
    fixture.await_mid_transfer(&operation);
    match during_outage {
        DuringOutage::Continues => shoppers.await_more(40),
        DuringOutage::Stalls => fixture.await_stall(&operation, victim),
    }
    shoppers.log_event(format!("start {}", Fixture::name(victim)));
    fixture.cluster.restart(victim);
    fixture.speed_up();
    fixture.await_operation(&operation);
    shoppers.log_event("done");
}

/// Waits until all members are healthy and each key has exactly three copies, then checks reads through every
/// member.
fn settle_and_check(fixture: &Fixture, history: &History, dataset: &Dataset) {
    fixture.await_healthy();
    fixture.await_copies(history.keys().len() + dataset.len());
    check_history(fixture, &fixture.members(), history, dataset);
}

/// Checks all keys through each of these nodes.
pub(crate) fn check_history(fixture: &Fixture, nodes: &[usize], history: &History, dataset: &Dataset) {
    for &n in nodes {
        let node_client = fixture.node_client(n);
        let mut violations = Vec::new();
        for key in history.keys() {
            let last = fixture.runtime.block_on(node_client.get(&key, 2, false)).unwrap();
            violations.extend(history.violations_of(&key, &last.into_iter().collect()));
        }
        assert!(violations.is_empty(), "by {}: {violations:#?}", Fixture::name(n));
        fixture.read_back_at(n, dataset, 2, false);
    }
}
