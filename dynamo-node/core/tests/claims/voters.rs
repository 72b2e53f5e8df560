//! Consensus on the cluster metadata: majorities, competing proposals, and voters that lost their state.

use shared::error::Failure;
use shared::id::NodeId;
use shared::quorum::Quorum;
use shared::wire::admin::{Admin, Commit, Done};
use shared::wire::cluster::Status;
use shared::wire::operation::OperationState;
use shared::wire::plan::Change;

use crate::fixture::Fixture;
use crate::ring::{fill, join, name, status};

#[test]
fn a_minority_decides_nothing_unless_it_is_overridden() {
    let mut fixture = Fixture::of(5);
    fill(&mut fixture, 20);
    fixture.arrive(6);
    for lost in [3, 4, 5] {
        fixture.stop(lost);
    }
    fixture.pass(6_000);
    let refused = fixture.admin(1, Admin::Stage { changes: vec![Change::Remove { node: name(5) }] });
    assert!(matches!(refused, Err(Failure::NoMajority { .. })), "{refused:?}");
    let changes: Vec<Change> = [3, 4].into_iter().map(|node| Change::Remove { node: name(node) }).collect();
    let changes = [changes, vec![Change::Replace { node: name(5), by: name(6) }]].concat();
    let Ok(shared::wire::look::Seen::Plan(plan)) =
        fixture.look(1, shared::wire::look::Look::Plan { changes: changes.clone() })
    else {
        panic!("no plan")
    };
    let commit = Commit { plan: plan.id, insist: true, without_majority: Some(changes) };
    let done = fixture.admin(1, Admin::Commit(commit));
    let Ok(Done::Committed { operation, .. }) = done else { panic!("{done:?}") };
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
    fixture.start(3);
    fixture.pass(3_000);
    assert_eq!(status(&mut fixture, 1, 3), Some(Status::Left), "the other side is not taken back in");
}

#[test]
fn of_two_administrators_who_commit_in_one_moment_one_is_told() {
    let mut fixture = Fixture::of(5);
    fixture.arrive(6);
    fixture.admin(1, Admin::Stage { changes: vec![join(6)] }).unwrap();
    let plan = fixture.plan(1).id;
    let commit = || Admin::Commit(Commit { plan, insist: false, without_majority: None });
    let answers = fixture.admins(&[(1, commit()), (4, commit())]);
    let committed = answers.iter().filter(|answer| matches!(answer, Ok(Done::Committed { .. }))).count();
    let told = answers.iter().filter(|answer| matches!(answer, Err(Failure::Conflict { .. }))).count();
    assert_eq!((committed, told), (1, 1), "{answers:?}");
}

#[test]
fn a_proposer_that_dies_leaves_nothing_stuck() {
    let mut fixture = Fixture::of(5);
    fixture.arrive(6);
    for other in [2, 3] {
        fixture.split(1, other);
    }
    fixture.split(4, 5);
    // The first member reaches two of five: what it wishes for is accepted by a minority, and it dies.
    fixture.pass(6_000);
    let cut = fixture.admin(1, Admin::Stage { changes: vec![join(6)] });
    assert!(matches!(cut, Ok(Done::Staged { .. }) | Err(Failure::NoMajority { .. })), "{cut:?}");
    fixture.stop(1);
    fixture.heal();
    fixture.pass(6_000);
    let next = fixture.admin(2, Admin::Pause { pause: true });
    assert!(matches!(next, Ok(Done::Set { .. })), "{next:?}");
    let versions: Vec<u64> = (2..=5).map(|node| fixture.cluster(node).version).collect();
    assert!(versions.iter().all(|version| *version == versions[0]), "{versions:?}");
}

/// Versions that two nodes have in force, and whether they are the same line of the same versions.
fn versions(fixture: &Fixture, nodes: &[u64]) -> Vec<u64> {
    nodes.iter().map(|&node| fixture.declared(node).unwrap().state.version).collect()
}

/// Of three voters, 1 and 3 decided a version while 2 was away; then 3 lost its store, and heard the version before from 2. With 3's
/// vote, given anew, 2 could have decided another one after it.
#[test]
fn a_voter_that_lost_its_votes_decides_nothing_over_again() {
    let mut fixture = Fixture::of(3);
    fixture.split(1, 2);
    fixture.split(2, 3);
    let first = fixture.admin(1, Admin::Pause { pause: true });
    assert!(matches!(first, Ok(Done::Set { .. })), "{first:?}");
    assert_eq!(versions(&fixture, &[1, 2, 3]), [2, 1, 2]);
    [1, 3].into_iter().for_each(|node| fixture.stop(node));
    fixture.wipe(3);
    fixture.heal();
    fixture.start(3);
    fixture.pass(4_000);
    assert_eq!(versions(&fixture, &[2, 3]), [1, 1], "3 has the version before");
    let second = fixture.admin(2, Admin::Limit { bytes_per_second: Some(1), partitions_at_once: None });
    let Err(Failure::NoMajority { silent, .. }) = &second else { panic!("{second:?}") };
    assert!(silent.contains("node-1") && silent.contains("node-3 (lost its voting state"), "{silent}");

    fixture.start(1);
    fixture.pass(60_000);
    let declared: Vec<_> = [1, 2, 3].into_iter().map(|node| fixture.declared(node).unwrap()).collect();
    assert!(declared[0].state.limits.is_paused, "what was decided stands");
    assert!(declared.iter().all(|other| *other == declared[0]));
    assert!(declared[0].state.memories.contains_key(&NodeId(3)), "3 votes again");
    fixture.stop(1);
    fixture.pass(6_000);
    let third = fixture.admin(2, Admin::Pause { pause: false });
    assert!(matches!(third, Ok(Done::Set { .. })), "and its vote counts: {third:?}");
}

/// With everybody there, nothing is stuck: neither where one of two voters lost its votes, nor two of three, nor a second time.
#[test]
fn voters_that_lost_their_votes_are_named_once_all_are_there() {
    for (nodes, lost) in [(2, vec![2]), (3, vec![2, 3]), (5, vec![1, 2, 3, 4])] {
        let quorum = if nodes == 2 { Quorum::new(2, 1, 2).unwrap() } else { Quorum::DEFAULT };
        let mut fixture = Fixture::with(nodes, quorum);
        for round in 1..=2 {
            lost.iter().for_each(|&node| fixture.stop(node));
            lost.iter().for_each(|&node| fixture.wipe(node));
            lost.iter().for_each(|&node| fixture.start(node));
            fixture.pass(20_000);
            let set = fixture.admin(nodes, Admin::Pause { pause: round == 1 });
            assert!(matches!(set, Ok(Done::Set { .. })), "{nodes} nodes, {lost:?} lost: {set:?}");
            fixture.pass(120_000);
            let state = &fixture.declared(nodes).unwrap().state;
            assert!(
                lost.iter().all(|node| state.memories.contains_key(&NodeId(*node))),
                "{:?}",
                state.memories
            );
        }
    }
}

/// The incident (seed 2567 of the simulator): two of three members decided a version that the third did not hear of. Then the power
/// went everywhere. One of the two came back with a copy of its disk from before, and the third, restarted as well, had forgotten
/// that it had ever met a later start of it; so nobody told it, it gave its vote anew, and together they decided another version
/// with the same number. Who has met whose start is kept on the disk now.
#[test]
fn a_vote_out_of_a_copy_does_not_count_though_everybody_was_restarted() {
    let mut fixture = Fixture::of(3);
    fixture.pass(2_000);
    let old = fixture.backup(1);
    fixture.stop(1);
    fixture.start(1);
    fixture.pass(2_000);
    fixture.stop(2);
    let decided = fixture.admin(1, Admin::Pause { pause: true });
    assert!(matches!(decided, Ok(Done::Set { .. })), "{decided:?}");
    let version = fixture.declared(3).unwrap().state.version;
    fixture.stop(1);
    fixture.stop(3);
    fixture.restore(1, old);
    fixture.start(1);
    fixture.start(2);
    fixture.pass(5_000);
    let limit = Admin::Limit { bytes_per_second: Some(1_000), partitions_at_once: None };
    let refused = fixture.admin(2, limit.clone());
    assert!(matches!(refused, Err(Failure::NoMajority { .. })), "{refused:?}");
    fixture.start(3);
    fixture.pass(40_000);
    let set = fixture.admin(2, limit);
    assert!(matches!(set, Ok(Done::Set { .. })), "{set:?}");
    fixture.pass(2_000);
    let [one, two, three] = [1, 2, 3].map(|node| fixture.declared(node).unwrap().state.clone());
    assert!(one.version > version && one.limits.is_paused, "what was decided first stands: {one:?}");
    assert_eq!((&one, &one), (&two, &three));
}

/// A joiner cannot tell that it is new and not wiped; it is named while it takes its share in, so that its vote counts at once.
#[test]
fn a_joiner_s_vote_counts_as_soon_as_it_has_one() {
    let mut fixture = Fixture::of(3);
    fixture.arrive(4);
    let operation = fixture.change(1, &[join(4)]);
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
    let state = fixture.declared(1).unwrap().state.clone();
    assert!(state.voters().any(|voter| voter == NodeId(4)));
    assert!(state.memories.contains_key(&NodeId(4)), "{:?}", state.memories);
    fixture.pass(5_000);
    assert_eq!(fixture.declared(1).unwrap().state.version, state.version, "nothing is left to be decided");
}
