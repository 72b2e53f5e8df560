//! Scripted ring changes: joins, departures, lost nodes and competing administrators.

use dynamo_core::message::Body;
use dynamo_sim::Cluster;
use dynamo_sim::setup::Setup;
use dynamo_sim::story::Wish;
use shared::error::Failure;
use shared::id::RequestId;
use shared::quorum::Quorum;
use shared::wire::admin::{Admin, Commit, Done};
use shared::wire::operation::OperationState;
use shared::wire::plan::Change;

fn join(number: usize) -> Change {
    Change::Join { node: name(number), weight: 1, zone: None }
}

fn leave(number: usize) -> Change {
    Change::Leave { node: name(number) }
}

fn name(number: usize) -> shared::id::Name {
    format!("n{number}").parse().expect("a plain name")
}

/// Reads and writes through every running member for `ms`. Every request must succeed, with one retry at
/// another member under the same id in case the first has just left.
fn work(t: &mut Cluster, ms: u64, count: &mut u32) {
    let until = t.now_ms() + ms;
    while t.now_ms() < until {
        for number in t.running() {
            let (key, value) = (format!("key-{}", *count % 7), format!("value-{count}"));
            let got = t.node(number).read(&key, &Wish::default());
            let got = got.or_else(|_| t.another(number).read(&key, &Wish::default()));
            let context = Some(got.expect("the get is answered").context);
            let wish = Wish { context, id: Some(RequestId(u128::from(*count))), ..Wish::default() };
            let put = t.node(number).write(&key, Some(&value), wish.clone());
            let put = put.or_else(|_| t.another(number).write(&key, Some(&value), wish));
            put.expect("the put is acknowledged");
            assert_eq!(t.another(number).get(&key), [value]);
            *count += 1;
        }
        t.pass(50);
    }
}

/// Asserts that the cluster converges with these members, and that every key has its latest value.
fn rests(t: &mut Cluster, members: &[usize], count: u32) {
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
    work(&mut t, 500, &mut count);
    let grows = t.change(1, vec![join(4), join(5), join(6)]).unwrap();
    while t.operation(grows) != OperationState::Done {
        work(&mut t, 200, &mut count);
    }
    rests(&mut t, &[1, 2, 3, 4, 5, 6], count);
    let shrinks = t.change(4, vec![leave(1), leave(5)]).unwrap();
    while t.operation(shrinks) != OperationState::Done {
        work(&mut t, 200, &mut count);
    }
    work(&mut t, 500, &mut count);
    rests(&mut t, &[2, 3, 4, 6], count);
    for number in [1, 5] {
        assert!(matches!(t.node(number).read("key-1", &Wish::default()), Err(Failure::Left { .. })));
        assert_eq!(t.node(number).holds("key-1"), Vec::<String>::new(), "its space came back");
    }
}

#[test]
fn a_joiner_that_dies_in_the_middle_is_taken_back() {
    let mut t = Cluster::with_spares(4, 1);
    let mut count = 0;
    work(&mut t, 300, &mut count);
    t.limit(1, 1);
    let joins = t.change(2, vec![join(5)]).unwrap();
    t.pass(700);
    t.node(5).lose_power();
    work(&mut t, 3_000, &mut count);
    assert_eq!(t.operation(joins), OperationState::Running);
    t.admin(1, Admin::Cancel { operation: joins }).unwrap();
    assert!(t.ends(joins), "it is taken back though the joiner is down");
    assert_eq!(t.operation(joins), OperationState::Cancelled);
    rests(&mut t, &[1, 2, 3, 4], count);
}

#[test]
fn another_conducts_when_the_conductor_dies() {
    let mut t = Cluster::with_spares(5, 1);
    let mut count = 0;
    work(&mut t, 300, &mut count);
    t.limit(1, 1);
    let joins = t.change(3, vec![join(6)]).unwrap();
    t.pass(300);
    let conductor = t.first_voter();
    t.node(conductor).stop();
    t.pass(6_000);
    t.limit(t.members()[usize::from(t.members()[0] == conductor)], 64);
    t.pass(3_000);
    t.node(conductor).start();
    assert!(t.ends(joins));
    assert_eq!(t.operation(joins), OperationState::Done);
    rests(&mut t, &[1, 2, 3, 4, 5, 6], count);
}

#[test]
fn of_two_administrators_one_is_told() {
    let mut t = Cluster::with_spares(3, 1);
    let changes = vec![join(4)];
    t.admin(1, Admin::Stage { changes }).unwrap();
    let plan = t.plan(1);
    let commit = || Admin::Commit(Commit { plan, insist: false, without_majority: None });
    let told = t.admins([(1, commit()), (2, commit())]);
    let done = told.iter().filter(|told| matches!(told, Ok(Done::Committed { .. }))).count();
    let conflicts = told.iter().filter(|told| matches!(told, Err(Failure::Conflict { .. }))).count();
    assert_eq!((done, conflicts), (1, 1), "{told:?}");
}

#[test]
fn a_minority_cannot_commit_and_without_a_majority_a_new_line_begins() {
    let mut t = Cluster::of(5);
    t.node(1).put("cart", "milk");
    t.split(&[1, 2]);
    t.pass(5_000);
    let changes = vec![Change::Weight { node: name(1), weight: 2 }];
    let refused = t.admin(1, Admin::Stage { changes });
    assert!(matches!(refused, Err(Failure::NoMajority { .. })), "{refused:?}");

    let lost: Vec<Change> = (3..=5).map(|number| Change::Remove { node: name(number) }).collect();
    let plan = t.plan_of(1, lost.clone());
    let commit = Commit { plan, insist: true, without_majority: Some(lost) };
    let told = t.admin(1, Admin::Commit(commit));
    let Ok(Done::Committed { operation, .. }) = told else { panic!("{told:?}") };
    assert!(t.ends(operation));
    assert_eq!(t.members(), [1, 2]);

    t.heal();
    t.pass(10_000);
    assert_eq!(t.members(), [1, 2], "the other side is not taken back in");
    for number in 3..=5 {
        let served = t.node(number).read("cart", &Wish::default());
        assert!(matches!(served, Err(Failure::Left { .. })), "{served:?}");
    }
    assert_eq!(t.node(1).get("cart"), ["milk"]);
}

#[test]
fn a_removed_node_that_comes_back_with_old_data_stays_out() {
    let mut t = Cluster::of(4);
    t.node(1).put("cart", "milk");
    t.pass(1_000);
    t.node(4).lose_power();
    t.pass(4_000);
    let removes = t.change(1, vec![Change::Remove { node: name(4) }]).unwrap();
    assert!(t.ends(removes));
    let got = t.node(1).read("cart", &Wish::default()).unwrap();
    let seen = Wish { context: Some(got.context), ..Wish::default() };
    t.node(1).write("cart", None, seen).unwrap();
    t.node(4).start();
    t.pass(5_000);
    assert_eq!(t.members(), [1, 2, 3]);
    assert!(matches!(t.node(4).read("cart", &Wish::default()), Err(Failure::Left { .. })));
    t.settle();
    for number in 1..=3 {
        assert_eq!(t.node(number).get("cart"), ["(deleted)"]);
    }
    let again = t.admin(1, Admin::Stage { changes: vec![join(4)] });
    assert!(again.is_err(), "its id is not used again");
}

#[test]
fn hints_of_a_leaver_go_to_the_present_owners() {
    let mut t = Cluster::of(5);
    let (owners, others) = (t.owners("cart"), t.others("cart"));
    t.node(owners[2]).stop();
    t.pass(3_000);
    t.node(owners[0]).put("cart", "milk");
    t.pass(1_000);
    let keeper = others.iter().copied().find(|&other| t.node(other).hints() > 0).expect("somebody stands in");
    let leaves = t.change_insisting(owners[0], vec![leave(keeper)]).unwrap();
    t.pass(5_000);
    assert_eq!(
        t.operation_at(owners[0], leaves),
        OperationState::Running,
        "what it gives up waits for the absent owner"
    );
    t.node(owners[2]).start();
    assert!(t.ends(leaves));
    assert_eq!(t.node(keeper).hints(), 0);
    t.settle();
    assert_eq!(t.differences(), None);
    for owner in t.owners("cart") {
        assert_eq!(t.node(owner).holds("cart"), ["milk"]);
    }
}

/// An owner is cut off while partitions move. Clients write through it after it returns, before it learns of
/// the moves.
#[test]
fn a_write_of_an_old_phase_is_not_acknowledged_once_the_next_is_used() {
    let mut t = Cluster::with_spares(3, 3);
    t.split(&[3]);
    t.pass(3_000);
    let joins = (4..=6).map(|number| Change::Join { node: name(number), weight: 2, zone: None });
    t.change_insisting(1, joins.collect()).unwrap();
    t.pass(10_000);
    let keys: Vec<String> = (0..2_000).map(|number| format!("key-{number}")).collect();
    t.heal();
    assert!(t.puts(3, &keys) > 0);
    assert_eq!(t.world.broken, []);
}

/// The backup predates a decision that needed this node's vote, and the other voters are unreachable after
/// the restore.
#[test]
fn a_node_that_is_put_back_from_a_copy_does_not_give_its_vote_a_second_time() {
    let mut t = Cluster::with_spares(5, 1);
    let limit = |partitions| Admin::Limit { bytes_per_second: None, partitions_at_once: Some(partitions) };
    t.node(1).back_up();
    t.split(&[1, 3, 4]);
    t.admin(1, limit(7)).expect("three of five decide");
    t.node(1).restore();
    t.world.network.heal();
    t.split(&[1, 2, 5]);
    t.node(1).start();
    t.pass(1_000);
    t.admin(2, limit(9)).expect_err("one of the three has forgotten its vote");
    t.heal();
    t.settle();
    assert_eq!(t.world.in_force().limits.partitions_at_once, 7);
    t.admin(1, limit(9)).expect("it votes again");
}

/// The node contacts only the members that it knows, and they have all left.
#[test]
fn a_removed_node_learns_of_it_though_everybody_it_knew_has_left() {
    let mut t = Cluster::with_spares(3, 3);
    t.node(1).stop();
    t.pass(3_000);
    let replace = Change::Replace { node: name(1), by: name(4) };
    for (at, changes) in [(2, vec![replace]), (4, vec![join(5), join(6)]), (4, vec![leave(2), leave(3)])] {
        let operation = t.change_insisting(at, changes).unwrap();
        assert!(t.ends(operation));
        t.pass(2_000);
    }
    t.node(1).start();
    t.pass(10_000);
    let refused = t.node(1).read("cart", &Wish::default());
    assert!(matches!(refused, Err(Failure::Left { .. })), "{refused:?}");
}

/// If all old copies were verified concurrently, every exchange would time out and restart forever.
#[test]
fn slow_nodes_give_up_many_old_copies_without_drowning_each_other() {
    let mut setup = Setup { partitions: 512, spares: 1, handle_us: 3_000, ..Setup::of(4) };
    setup.config.retry_after_ms = 250;
    let mut t = Cluster::made_of(setup);
    t.limit(1, 512);
    let operation = t.change(1, vec![join(5)]).unwrap();
    t.pass(500);
    t.admin(1, Admin::Cancel { operation }).unwrap();
    assert!(t.ends(operation));
}

/// If an isolated joiner acknowledged a delete as a fallback, cancelling the join would lose it and resurrect
/// the value (seed 86007487).
#[test]
fn joiners_that_are_cut_off_acknowledge_nothing_in_the_place_of_its_owners() {
    let mut t = Cluster::made_of(Setup { partitions: 64, spares: 2, ..Setup::of(4) });
    let keys: Vec<String> = (0..200).map(|number| format!("key-{number}")).collect();
    t.limit(1, 1);
    let joins = t.change(1, vec![join(5), join(6)]).unwrap();
    let owns = |t: &Cluster, joiner| keys.iter().any(|key| t.owners(key).contains(&joiner));
    while !owns(&t, 5) || !owns(&t, 6) {
        t.pass(100);
    }
    t.pass(1_000);
    t.split(&[5, 6]);
    t.pass(5_000);
    assert_eq!(t.operation(joins), OperationState::Running);
    let foreign: Vec<_> = keys.iter().filter(|key| t.owners(key).iter().all(|&owner| owner < 5)).collect();
    assert!(foreign.len() > 20);
    for key in foreign {
        let written = t.node(5).write(key, Some("milk"), Wish::default());
        assert!(matches!(written, Err(Failure::QuorumNotMet { .. })), "{key}: {written:?}");
    }
}

/// The only voter decides its own departure, and the message about it is lost. If it stopped responding, its
/// successor would wait for its vote forever (seed 530001174).
#[test]
fn the_last_voter_leaves_only_once_its_successor_knows() {
    let quorum = Quorum::majority(1).unwrap();
    let mut t = Cluster::made_of(Setup { quorum, spares: 1, ..Setup::of(1) });
    t.node(1).put("cart", "milk");
    t.hold(|_, _, body| {
        let Body::Delta(delta) = body else { return false };
        delta.declared.as_ref().is_some_and(|declared| !declared.state.left.is_empty())
    });
    t.change(1, vec![join(2), leave(1)]).unwrap();
    t.pass(5_000);
    t.lose_held();
    t.hold(|_, _, _| false);
    assert!(t.until(|t| t.members() == [2]));
    t.settle();
    assert_eq!(t.node(2).get("cart"), ["milk"]);
    assert!(matches!(t.node(1).read("cart", &Wish::default()), Err(Failure::Left { .. })));
}
