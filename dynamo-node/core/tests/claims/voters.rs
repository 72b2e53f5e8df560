//! Consensus on the cluster metadata: majorities, competing proposals, and voters that lost their state.

use dynamo_core::interface::effect::Notice;
use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::admin::{Commit, Done};
use dynamo_types::wire::cluster::Status;
use dynamo_types::wire::control::{Command, Query, Report};
use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::replication::PlanQuery;

use crate::fixture::Fixture;
use crate::ring::{fill, join, name, status};

#[test]
fn a_minority_commits_nothing_without_an_override() {
    let mut fixture = Fixture::of(5);
    fill(&mut fixture, 20);
    fixture.add_node(6);
    for lost in [3, 4, 5] {
        fixture.stop(lost);
    }
    fixture.run_for(6_000);
    let refused = fixture.admin(1, Command::stage(vec![Change::Remove { node: name(5) }], None));
    assert!(matches!(refused, Err(Failure::NoMajority { .. })), "{refused:?}");
    let changes: Vec<Change> = [3, 4].into_iter().map(|node| Change::Remove { node: name(node) }).collect();
    let changes = [changes, vec![Change::Replace { node: name(5), by: name(6) }]].concat();
    let Ok(Report::Plan(plan)) = fixture.query(1, Query::Plan(PlanQuery::new(changes.clone(), None))) else {
        panic!("no plan")
    };
    let commit = Commit { plan: plan.id, insist: true, without_majority: Some(changes) };
    let done = fixture.admin(1, Command::Commit(commit));
    let Ok(Done::Committed { operation, .. }) = done else { panic!("{done:?}") };
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
    fixture.start(3);
    fixture.run_for(3_000);
    assert_eq!(status(&mut fixture, 1, 3), Some(Status::Left), "a removed node cannot rejoin");
}

#[test]
fn one_of_two_concurrent_commits_gets_a_conflict() {
    let mut fixture = Fixture::of(5);
    fixture.add_node(6);
    fixture.admin(1, Command::stage(vec![join(6)], None)).unwrap();
    let plan = fixture.plan(1).id;
    let commit = || Command::Commit(Commit { plan, insist: false, without_majority: None });
    let answers = fixture.admins(&[(1, commit()), (4, commit())]);
    let committed = answers.iter().filter(|answer| matches!(answer, Ok(Done::Committed { .. }))).count();
    let conflicts = answers.iter().filter(|answer| matches!(answer, Err(Failure::Conflict { .. }))).count();
    assert_eq!((committed, conflicts), (1, 1), "{answers:?}");
}

#[test]
fn a_crashed_proposer_does_not_block_later_proposals() {
    let mut fixture = Fixture::of(5);
    fixture.add_node(6);
    for other in [2, 3] {
        fixture.split(1, other);
    }
    fixture.split(4, 5);
    // Node 1 is cut off from two members, proposes a change, and crashes.
    fixture.run_for(6_000);
    let cut = fixture.admin(1, Command::stage(vec![join(6)], None));
    assert!(matches!(cut, Ok(Done::Staged { .. }) | Err(Failure::NoMajority { .. })), "{cut:?}");
    fixture.stop(1);
    fixture.heal();
    fixture.run_for(6_000);
    let next = fixture.admin(2, Command::Pause { pause: true });
    assert!(matches!(next, Ok(Done::Set { .. })), "{next:?}");
    let versions: Vec<u64> = (2..=5).map(|node| fixture.cluster(node).version).collect();
    assert!(versions.iter().all(|version| *version == versions[0]), "{versions:?}");
}

#[test]
fn the_advice_does_not_count_a_wiped_voter() {
    let mut fixture = Fixture::of(5);
    fixture.admin(1, Command::Pause { pause: true }).unwrap();
    fixture.change(1, &[Change::Leave { node: name(5) }]);
    [3, 4, 5].into_iter().for_each(|node| fixture.stop(node));
    fixture.wipe(3);
    fixture.start(3);
    fixture.run_for(9_000);
    for node in 1..=3 {
        let advice = fixture.cluster(node).operations[0].stalled.clone().unwrap();
        assert!(advice.contains("run `dynamo-ctl plan commit --without-majority --force`"), "{advice}");
    }
}

/// The metadata version of each node.
fn versions(fixture: &Fixture, nodes: &[u64]) -> Vec<u64> {
    nodes.iter().map(|&node| fixture.metadata(node).unwrap().state.version).collect()
}

/// Nodes 1 and 3 decide a version without node 2. Node 3 is then wiped and learns the previous version from node 2.
/// If its vote counted, those two could decide a different version with the same number.
#[test]
fn a_wiped_voter_cannot_decide_a_version_twice() {
    let mut fixture = Fixture::of(3);
    fixture.split(1, 2);
    fixture.split(2, 3);
    let first = fixture.admin(1, Command::Pause { pause: true });
    assert!(matches!(first, Ok(Done::Set { .. })), "{first:?}");
    assert_eq!(versions(&fixture, &[1, 2, 3]), [2, 1, 2]);
    [1, 3].into_iter().for_each(|node| fixture.stop(node));
    fixture.wipe(3);
    fixture.heal();
    fixture.start(3);
    fixture.run_for(4_000);
    assert_eq!(versions(&fixture, &[2, 3]), [1, 1], "node 3 has the previous version");
    let second = fixture.admin(2, Command::Limit { bytes_per_second: Some(1), partitions_at_once: None });
    let Err(Failure::NoMajority { silent, .. }) = &second else { panic!("{second:?}") };
    assert!(silent.contains("node-1") && silent.contains("node-3 (lost its voting state"), "{silent}");

    fixture.start(1);
    fixture.run_for(60_000);
    let metadata: Vec<_> = [1, 2, 3].into_iter().map(|node| fixture.metadata(node).unwrap()).collect();
    assert!(metadata[0].state.limits.is_paused, "what was decided stands");
    assert!(metadata.iter().all(|other| *other == metadata[0]));
    assert!(metadata[0].state.storage_ids.contains_key(&NodeId(3)), "3 votes again");
    fixture.stop(1);
    fixture.run_for(6_000);
    let third = fixture.admin(2, Command::Pause { pause: false });
    assert!(matches!(third, Ok(Done::Set { .. })), "and its vote counts: {third:?}");
}

/// Nodes 2 and 3 are joining. Only node 2 has the last version when the sole voter is wiped, and it is down.
fn wipe_the_sole_voter_during_a_join() -> Fixture {
    let mut fixture = Fixture::with(1, Quorum::new(1, 1, 1).unwrap());
    fixture.add_node(2);
    fixture.add_node(3);
    fixture.admin(1, Command::Pause { pause: true }).unwrap();
    fixture.change(1, &[join(2), join(3)]);
    fixture.run_for(3_000);
    fixture.stop(3);
    fixture.admin(1, Command::Limit { bytes_per_second: Some(12_345), partitions_at_once: None }).unwrap();
    fixture.stop(2);
    fixture.stop(1);
    fixture.wipe(1);
    fixture.start(1);
    fixture.start(3);
    fixture.run_for(9_000);
    fixture
}

#[test]
fn a_wiped_majority_waits_for_a_joiner_that_may_have_a_newer_version() {
    let mut fixture = wipe_the_sole_voter_during_a_join();
    let resume = Command::Pause { pause: false };
    let refused = fixture.admin(1, resume.clone());
    let Err(Failure::NoMajority { silent, .. }) = &refused else { panic!("{refused:?}") };
    assert!(silent.contains("node-2 (is joining"), "{silent}");

    fixture.start(2);
    fixture.run_for(5_000);
    fixture.admin(1, resume).unwrap();
    fixture.run_for(60_000);
    let [one, two, three] = [1, 2, 3].map(|node| fixture.metadata(node).unwrap().state.clone());
    assert_eq!(one.limits.bytes_per_second, 12_345, "the acknowledged change stands");
    assert_eq!((&one, &one), (&two, &three));
    assert_eq!(one.voters().count(), 3);
}

#[test]
fn a_wiped_majority_can_declare_a_joiner_lost_as_advised() {
    let mut fixture = wipe_the_sole_voter_during_a_join();
    let advice = fixture.cluster(1).operations[0].stalled.clone().unwrap();
    assert!(advice.contains("run `dynamo-ctl plan commit --without-majority"), "{advice}");

    let Ok(Report::Plan(plan)) = fixture.query(1, Query::Plan(PlanQuery::overriding())) else {
        panic!("no plan")
    };
    let commit = Commit { plan: plan.id, insist: true, without_majority: Some(plan.changes.clone()) };
    let done = fixture.admin(1, Command::Commit(commit));
    let Ok(Done::Committed { operation, .. }) = done else { panic!("{done:?}") };
    fixture.admin(1, Command::Pause { pause: false }).unwrap();
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
    assert_eq!(status(&mut fixture, 1, 2), Some(Status::Left));
}

/// Even if a majority of the voters was wiped, and even a second time.
#[test]
fn wiped_voters_are_readmitted_once_all_members_respond() {
    for (nodes, lost) in [(2, vec![2]), (3, vec![2, 3]), (5, vec![1, 2, 3, 4])] {
        let quorum = if nodes == 2 { Quorum::new(2, 1, 2).unwrap() } else { Quorum::DEFAULT };
        let mut fixture = Fixture::with(nodes, quorum);
        for round in 1..=2 {
            lost.iter().for_each(|&node| fixture.stop(node));
            lost.iter().for_each(|&node| fixture.wipe(node));
            lost.iter().for_each(|&node| fixture.start(node));
            fixture.run_for(20_000);
            let set = fixture.admin(nodes, Command::Pause { pause: round == 1 });
            assert!(matches!(set, Ok(Done::Set { .. })), "{nodes} nodes, {lost:?} lost: {set:?}");
            fixture.run_for(120_000);
            let state = &fixture.metadata(nodes).unwrap().state;
            assert!(
                lost.iter().all(|node| state.storage_ids.contains_key(&NodeId(*node))),
                "{:?}",
                state.storage_ids
            );
        }
    }
}

/// Node 1 is restored from a copy that predates its last vote, and every node restarts. Node 2 must remember on disk
/// that it has seen a later incarnation of node 1, or the two could decide the same version number again.
#[test]
fn a_vote_from_a_restored_disk_does_not_count_after_all_nodes_restart() {
    let mut fixture = Fixture::of(3);
    fixture.run_for(2_000);
    let old = fixture.backup(1);
    fixture.stop(1);
    fixture.start(1);
    fixture.run_for(2_000);
    fixture.stop(2);
    let decided = fixture.admin(1, Command::Pause { pause: true });
    assert!(matches!(decided, Ok(Done::Set { .. })), "{decided:?}");
    let version = fixture.metadata(3).unwrap().state.version;
    fixture.stop(1);
    fixture.stop(3);
    fixture.restore(1, old);
    fixture.start(1);
    fixture.start(2);
    fixture.run_for(5_000);
    let limit = Command::Limit { bytes_per_second: Some(1_000), partitions_at_once: None };
    let refused = fixture.admin(2, limit.clone());
    assert!(matches!(refused, Err(Failure::NoMajority { .. })), "{refused:?}");
    fixture.start(3);
    fixture.run_for(40_000);
    let set = fixture.admin(2, limit);
    assert!(matches!(set, Ok(Done::Set { .. })), "{set:?}");
    fixture.run_for(2_000);
    let [one, two, three] = [1, 2, 3].map(|node| fixture.metadata(node).unwrap().state.clone());
    assert!(one.version > version && one.limits.is_paused, "what was decided first stands: {one:?}");
    assert_eq!((&one, &one), (&two, &three));
}

/// Only node 3 has seen the incarnations that node 1 forgets, and it is declared lost before it can say so.
#[test]
fn a_lost_node_that_returns_reveals_a_restored_disk() {
    let mut fixture = Fixture::of(4);
    fixture.run_for(2_000);
    let old = fixture.backup(1);
    fixture.stop(2);
    fixture.stop(4);
    for _ in 0..3 {
        fixture.stop(1);
        fixture.start(1);
        fixture.run_for(2_000);
    }
    fixture.stop(1);
    fixture.stop(3);
    fixture.restore(1, old);
    [1, 2, 4].into_iter().for_each(|node| fixture.start(node));
    fixture.run_for(9_000);
    fixture.admin(1, Command::Pause { pause: true }).unwrap();
    fixture.change(1, &[Change::Remove { node: name(3) }]);
    fixture.run_for(1_000);
    let has_noticed = |fixture: &Fixture| {
        let is_warning =
            |notice: &Notice| matches!(notice, Notice::Warning(text) if text.contains("was restored"));
        fixture.notices.iter().any(|(node, notice)| *node == 1 && is_warning(notice))
    };
    assert!(!has_noticed(&fixture));

    fixture.start(3);
    (1..=4).for_each(|node| fixture.connect(node));
    fixture.run_for(3_000);
    assert!(has_noticed(&fixture));
    assert!(fixture.has_left(3));
}

/// A new node looks like a wiped one, so it is admitted as a voter during its join.
#[test]
fn a_joiner_s_vote_counts_as_soon_as_it_is_a_voter() {
    let mut fixture = Fixture::of(3);
    fixture.add_node(4);
    let operation = fixture.change(1, &[join(4)]);
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
    let state = fixture.metadata(1).unwrap().state.clone();
    assert!(state.voters().any(|voter| voter == NodeId(4)));
    assert!(state.storage_ids.contains_key(&NodeId(4)), "{:?}", state.storage_ids);
    fixture.run_for(5_000);
    assert_eq!(fixture.metadata(1).unwrap().state.version, state.version, "nothing is left to be decided");
}
