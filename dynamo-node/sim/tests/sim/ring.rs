//! Scripted ring changes: joins, departures, lost nodes and competing administrators.

use dynamo_core::interface::message::Body;
use dynamo_sim::Cluster;
use dynamo_sim::scenario::RequestOptions;
use dynamo_sim::setup::Setup;
use dynamo_types::error::Failure;
use dynamo_types::id::RequestId;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::admin::{Commit, Done};
use dynamo_types::wire::control::Command;
use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::plan::Change;

fn join(number: usize) -> Change {
    Change::Join { node: name(number), weight: 1, zone: None }
}

fn leave(number: usize) -> Change {
    Change::Leave { node: name(number) }
}

fn name(number: usize) -> dynamo_types::id::Name {
    format!("n{number}").parse().expect("a plain name")
}

/// Reads and writes through every running member for `ms`. Every request must succeed, with one retry at
/// another member under the same id in case the first has just left.
fn run_load(t: &mut Cluster, ms: u64, count: &mut u32) {
    let until = t.now_ms() + ms;
    while t.now_ms() < until {
        for number in t.running() {
            let key = format!("key-{}", *count % 7);
            let value = format!("value-{count}");
            let got = t.node(number).read(&key, &RequestOptions::default());
            let got = got.or_else(|_| t.another(number).read(&key, &RequestOptions::default()));
            let context = Some(got.expect("the get is answered").context);
            let options = RequestOptions {
                context,
                id: Some(RequestId(u128::from(*count))),
                ..RequestOptions::default()
            };
            let put = t.node(number).write(&key, Some(&value), options.clone());
            let put = put.or_else(|_| t.another(number).write(&key, Some(&value), options));
            put.expect("the put is acknowledged");
            assert_eq!(t.another(number).get(&key), [value]);
            *count += 1;
        }
        t.advance(50);
    }
}

/// Asserts that the cluster converges with these members, and that every key has its latest value.
fn assert_converged(t: &mut Cluster, members: &[usize], count: u32) {
    t.settle();
    assert_eq!(t.members(), members);
    assert_eq!(t.differences(), None);
    for last in count.saturating_sub(7)..count {
        let key = format!("key-{}", last % 7);
        for &member in members {
            assert_eq!(t.node(member).get(&key), [format!("value-{last}")]);
        }
    }
}

#[test]
fn three_grow_to_six_and_shrink_to_four_under_load_without_a_failed_request() {
    let mut t = Cluster::with_spares(3, 3);
    let mut count = 0;
    run_load(&mut t, 500, &mut count);
    let grows = t.change(1, vec![join(4), join(5), join(6)]).unwrap();
    while t.operation(grows) != OperationState::Done {
        run_load(&mut t, 200, &mut count);
    }
    assert_converged(&mut t, &[1, 2, 3, 4, 5, 6], count);
    let shrinks = t.change(4, vec![leave(1), leave(5)]).unwrap();
    while t.operation(shrinks) != OperationState::Done {
        run_load(&mut t, 200, &mut count);
    }
    run_load(&mut t, 500, &mut count);
    assert_converged(&mut t, &[2, 3, 4, 6], count);
    for number in [1, 5] {
        assert!(matches!(
            t.node(number).read("key-1", &RequestOptions::default()),
            Err(Failure::Left { .. })
        ));
        assert_eq!(t.node(number).holds("key-1"), Vec::<String>::new(), "its space came back");
    }
}

#[test]
fn join_can_be_cancelled_after_the_joiner_dies() {
    let mut t = Cluster::with_spares(4, 1);
    let mut count = 0;
    run_load(&mut t, 300, &mut count);
    t.limit(1, 1);
    let joins = t.change(2, vec![join(5)]).unwrap();
    t.advance(300);
    t.node(5).lose_power();
    run_load(&mut t, 3_000, &mut count);
    assert_eq!(t.operation(joins), OperationState::Running);
    t.admin(1, Command::Cancel { operation: joins }).unwrap();
    assert!(t.await_operation(joins), "it is taken back though the joiner is down");
    assert_eq!(t.operation(joins), OperationState::Cancelled);
    assert_converged(&mut t, &[1, 2, 3, 4], count);
}

#[test]
fn rebalance_coordinator_fails_over() {
    let mut t = Cluster::with_spares(5, 1);
    let mut count = 0;
    run_load(&mut t, 300, &mut count);
    t.limit(1, 1);
    let joins = t.change(3, vec![join(6)]).unwrap();
    t.advance(300);
    let coordinator = t.first_voter();
    t.node(coordinator).stop();
    t.advance(6_000);
    t.limit(t.members()[usize::from(t.members()[0] == coordinator)], 64);
    t.advance(3_000);
    t.node(coordinator).start();
    assert!(t.await_operation(joins));
    assert_eq!(t.operation(joins), OperationState::Done);
    assert_converged(&mut t, &[1, 2, 3, 4, 5, 6], count);
}

#[test]
fn one_of_two_concurrent_commits_conflicts() {
    let mut t = Cluster::with_spares(3, 1);
    let changes = vec![join(4)];
    t.admin(1, Command::stage(changes, None)).unwrap();
    let plan = t.plan(1);
    let commit = || Command::Commit(Commit { plan, insist: false, without_majority: None });
    let results = t.admins([(1, commit()), (2, commit())]);
    let done = results.iter().filter(|results| matches!(results, Ok(Done::Committed { .. }))).count();
    let conflicts = results.iter().filter(|results| matches!(results, Err(Failure::Conflict { .. }))).count();
    assert_eq!((done, conflicts), (1, 1), "{results:?}");
}

#[test]
fn minority_commits_only_by_forcing_a_new_lineage() {
    let mut t = Cluster::of(5);
    t.node(1).put("cart", "milk");
    t.split(&[1, 2]);
    t.advance(5_000);
    let changes = vec![Change::Weight { node: name(1), weight: 2 }];
    let refused = t.admin(1, Command::stage(changes, None));
    assert!(matches!(refused, Err(Failure::NoMajority { .. })), "{refused:?}");

    let lost: Vec<Change> = (3..=5).map(|number| Change::Remove { node: name(number) }).collect();
    let plan = t.plan_of(1, lost.clone());
    let commit = Commit { plan, insist: true, without_majority: Some(lost) };
    let results = t.admin(1, Command::Commit(commit));
    let Ok(Done::Committed { operation, .. }) = results else { panic!("{results:?}") };
    assert!(t.await_operation(operation));
    assert_eq!(t.members(), [1, 2]);

    t.heal();
    t.advance(10_000);
    assert_eq!(t.members(), [1, 2], "the other side is not taken back in");
    for number in 3..=5 {
        let served = t.node(number).read("cart", &RequestOptions::default());
        assert!(matches!(served, Err(Failure::Left { .. })), "{served:?}");
    }
    assert_eq!(t.node(1).get("cart"), ["milk"]);
}

#[test]
fn a_removed_node_that_comes_back_with_old_data_stays_out() {
    let mut t = Cluster::of(4);
    t.node(1).put("cart", "milk");
    t.advance(1_000);
    t.node(4).lose_power();
    t.advance(4_000);
    let removes = t.change(1, vec![Change::Remove { node: name(4) }]).unwrap();
    assert!(t.await_operation(removes));
    let got = t.node(1).read("cart", &RequestOptions::default()).unwrap();
    let seen = RequestOptions { context: Some(got.context), ..RequestOptions::default() };
    t.node(1).write("cart", None, seen).unwrap();
    t.node(4).start();
    t.advance(5_000);
    assert_eq!(t.members(), [1, 2, 3]);
    assert!(matches!(t.node(4).read("cart", &RequestOptions::default()), Err(Failure::Left { .. })));
    t.settle();
    for number in 1..=3 {
        assert_eq!(t.node(number).get("cart"), ["(deleted)"]);
    }
    let again = t.admin(1, Command::stage(vec![join(4)], None));
    assert!(again.is_err(), "its id is not used again");
}

#[test]
fn leaving_node_hands_its_hints_to_current_owners() {
    let mut t = Cluster::of(5);
    let owners = t.owners("cart");
    let others = t.others("cart");
    t.node(owners[2]).stop();
    t.advance(3_000);
    t.node(owners[0]).put("cart", "milk");
    t.advance(1_000);
    let hint_holder =
        others.iter().copied().find(|&other| t.node(other).hints() > 0).expect("somebody stands in");
    let leaves = t.change_insisting(owners[0], vec![leave(hint_holder)]).unwrap();
    t.advance(5_000);
    assert_eq!(
        t.operation_at(owners[0], leaves),
        OperationState::Running,
        "what it gives up waits for the absent owner"
    );
    t.node(owners[2]).start();
    assert!(t.await_operation(leaves));
    assert_eq!(t.node(hint_holder).hints(), 0);
    t.settle();
    assert_eq!(t.differences(), None);
    for owner in t.owners("cart") {
        assert_eq!(t.node(owner).holds("cart"), ["milk"]);
    }
}

/// An owner is cut off while partitions move. Clients write through it after it returns, before it learns of
/// the moves.
#[test]
fn write_from_a_stale_phase_is_not_acknowledged() {
    let mut t = Cluster::with_spares(3, 3);
    t.split(&[3]);
    t.advance(3_000);
    let joins = (4..=6).map(|number| Change::Join { node: name(number), weight: 2, zone: None });
    t.change_insisting(1, joins.collect()).unwrap();
    t.advance(10_000);
    let keys: Vec<String> = (0..2_000).map(|number| format!("key-{number}")).collect();
    t.heal();
    assert!(t.puts(3, &keys) > 0);
    assert_eq!(t.world.pending_violations, []);
}

/// The backup predates a decision that needed this node's vote, and the other voters are unreachable after
/// the restore.
#[test]
fn restored_node_does_not_vote_twice() {
    let mut t = Cluster::with_spares(5, 1);
    let limit = |partitions| Command::Limit { bytes_per_second: None, partitions_at_once: Some(partitions) };
    t.node(1).back_up();
    t.split(&[1, 3, 4]);
    t.admin(1, limit(7)).expect("three of five decide");
    t.node(1).restore();
    t.world.network.heal();
    t.split(&[1, 2, 5]);
    t.node(1).start();
    t.advance(1_000);
    t.admin(2, limit(9)).expect_err("one of the three has forgotten its vote");
    t.heal();
    t.settle();
    assert_eq!(t.world.current_state().limits.partitions_at_once, 7);
    t.admin(1, limit(9)).expect("it votes again");
}

/// The node contacts only the members that it knows, and they have all left.
#[test]
fn removed_node_is_evicted_after_all_its_peers_left() {
    let mut t = Cluster::with_spares(3, 3);
    t.node(1).stop();
    t.advance(3_000);
    let replace = Change::Replace { node: name(1), by: name(4) };
    for (at, changes) in [(2, vec![replace]), (4, vec![join(5), join(6)]), (4, vec![leave(2), leave(3)])] {
        let operation = t.change_insisting(at, changes).unwrap();
        assert!(t.await_operation(operation));
        t.advance(2_000);
    }
    t.node(1).start();
    t.advance(10_000);
    let refused = t.node(1).read("cart", &RequestOptions::default());
    assert!(matches!(refused, Err(Failure::Left { .. })), "{refused:?}");
}

/// If all old copies were verified concurrently, every exchange would time out and restart forever.
#[test]
fn slow_nodes_drop_many_old_copies_without_livelock() {
    let mut setup = Setup { partitions: 512, spares: 1, handle_us: 3_000, ..Setup::of(4) };
    setup.config.retry_after_ms = 250;
    let mut t = Cluster::with_setup(setup);
    t.limit(1, 512);
    let operation = t.change(1, vec![join(5)]).unwrap();
    t.advance(500);
    t.admin(1, Command::Cancel { operation }).unwrap();
    assert!(t.await_operation(operation));
}

/// If an isolated joiner acknowledged a delete as a fallback, cancelling the join would lose it and resurrect
/// the value (seed 86007487).
#[test]
fn isolated_joiners_do_not_act_as_fallbacks() {
    let mut t = Cluster::with_setup(Setup { partitions: 64, spares: 2, ..Setup::of(4) });
    let keys: Vec<String> = (0..200).map(|number| format!("key-{number}")).collect();
    t.limit(1, 1);
    let joins = t.change(1, vec![join(5), join(6)]).unwrap();
    let owns = |t: &Cluster, joiner| keys.iter().any(|key| t.owners(key).contains(&joiner));
    while !owns(&t, 5) || !owns(&t, 6) {
        t.advance(100);
    }
    t.advance(1_000);
    t.split(&[5, 6]);
    t.advance(5_000);
    assert_eq!(t.operation(joins), OperationState::Running);
    let foreign: Vec<_> = keys.iter().filter(|key| t.owners(key).iter().all(|&owner| owner < 5)).collect();
    assert!(foreign.len() > 20);
    for key in foreign {
        let written = t.node(5).write(key, Some("milk"), RequestOptions::default());
        assert!(matches!(written, Err(Failure::QuorumNotMet { .. })), "{key}: {written:?}");
    }
}

/// The only voter decides its own departure, and the message about it is lost. If it stopped responding, its
/// successor would wait for its vote forever (seed 530001174).
#[test]
fn the_last_voter_leaves_only_once_its_successor_knows() {
    let quorum = Quorum::majority(1).unwrap();
    let mut t = Cluster::with_setup(Setup { quorum, spares: 1, ..Setup::of(1) });
    t.node(1).put("cart", "milk");
    t.hold(|_, _, body| {
        let Body::Delta(delta) = body else { return false };
        delta.metadata.as_ref().is_some_and(|metadata| !metadata.state.left.is_empty())
    });
    t.change(1, vec![join(2), leave(1)]).unwrap();
    t.advance(5_000);
    t.lose_held();
    t.hold(|_, _, _| false);
    assert!(t.until(|t| t.members() == [2]));
    t.settle();
    assert_eq!(t.node(2).get("cart"), ["milk"]);
    assert!(matches!(t.node(1).read("cart", &RequestOptions::default()), Err(Failure::Left { .. })));
}
