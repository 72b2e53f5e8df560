//! The replication factor changes on a live cluster (rule P14).

use dynamo_core::interface::message::Body;
use dynamo_types::error::Failure;
use dynamo_types::id::OperationId;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::admin::{BucketExpects, Commit, Done};
use dynamo_types::wire::control::Command;
use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::plan::Change;

use crate::fixture::records::record_of;
use crate::fixture::requests::texts;
use crate::fixture::{Fixture, RequestOptions};

const KEYS: usize = 40;

fn cluster(nodes: u64, n: u8) -> Fixture {
    let mut fixture = Fixture::with(nodes, Quorum::majority(n).unwrap());
    for key in 0..KEYS {
        fixture.put(1, &format!("key-{key}"), &format!("value-{key}"));
    }
    fixture
}

fn join(node: u64) -> Change {
    Change::Join { node: format!("node-{node}").parse().unwrap(), weight: 1, zone: None }
}

fn stage(fixture: &mut Fixture, changes: &[Change], replicas: u8) -> Result<Done, Failure> {
    fixture.admin(1, Command::stage(changes.to_vec(), Some(replicas)))
}

fn commit(fixture: &mut Fixture) -> OperationId {
    let plan = fixture.plan(1).id;
    match fixture.admin(1, Command::Commit(Commit { plan, insist: false, without_majority: None })) {
        Ok(Done::Committed { operation, .. }) => operation,
        other => panic!("not committed: {other:?}"),
    }
}

fn set_bucket(fixture: &mut Fixture, r: Option<u8>, w: Option<u8>) -> Result<Done, Failure> {
    let patch = Box::new(patch!(r: Some(r), w: Some(w)));
    fixture.admin(
        1,
        Command::ConfigureBucket { name: "carts".parse().unwrap(), expects: BucketExpects::Either, patch },
    )
}

/// How many partitions have each replication factor.
fn factors(fixture: &Fixture) -> Vec<(u8, u32)> {
    let report = fixture.metadata(1).unwrap().state.replication_report();
    report.partitions.into_iter().map(|(quorum, partitions)| (quorum.n(), partitions)).collect()
}

fn assert_readable(fixture: &mut Fixture, through: u64) {
    for key in 0..KEYS {
        assert_eq!(fixture.get(through, &format!("key-{key}")), [format!("value-{key}")]);
    }
}

fn assert_copies(fixture: &mut Fixture, nodes: u64, n: u8) {
    fixture.run_for(1_000);
    assert_eq!(fixture.cluster(nodes).quorum, Quorum::majority(n).unwrap());
    assert_eq!((1..=nodes).map(|node| fixture.objects(node)).sum::<usize>(), usize::from(n) * KEYS);
    assert_readable(fixture, nodes);
}

#[test]
fn one_node_grows_to_three_and_five_replicas_and_back() {
    let mut fixture = cluster(1, 1);
    for (joining, nodes, n) in [(vec![2, 3], 3, 3), (vec![4, 5], 5, 5), (vec![], 5, 3), (vec![], 5, 1)] {
        joining.iter().for_each(|&node| fixture.add_node(node));
        let joins: Vec<Change> = joining.into_iter().map(join).collect();
        stage(&mut fixture, &joins, n).unwrap();
        let operation = commit(&mut fixture);
        assert_eq!(fixture.wait(1, operation), OperationState::Done);
        assert_copies(&mut fixture, nodes, n);
    }
}

#[test]
fn ideal_shares_are_those_of_the_factor_that_a_change_leads_to() {
    let mut fixture = cluster(3, 1);
    stage(&mut fixture, &[], 3).unwrap();
    commit(&mut fixture);
    let view = fixture.cluster(1);
    assert_eq!(view.quorum.n(), 1, "the change is still running");
    let every_partition = u64::from(view.partitions) * 1_000;
    assert!(view.nodes.iter().all(|node| node.ideal_millireplicas == every_partition), "{view:?}");
}

#[test]
fn shrinking_brings_every_staying_owner_the_writes_that_it_missed() {
    let mut fixture = Fixture::with(5, Quorum::majority(5).unwrap());
    stage(&mut fixture, &[], 3).unwrap();
    let partition = fixture.metadata(1).unwrap().state.partitions.of(fixture.row("cart").token());
    let moved = fixture.plan(1).moves.into_iter().find(|moved| moved.partition == partition).unwrap();
    let stale = &moved.after[1..];
    let record = record_of(1);
    for owner in moved.before.iter().filter(|owner| !stale.contains(owner)) {
        fixture.insert_record(owner.0, "cart", &record);
    }
    commit(&mut fixture);
    while fixture.metadata(1).unwrap().state.placed(partition).readers().len() == 5 {
        fixture.run_for(1);
    }
    // Without the former owners, so that their cleanup cannot make up for it.
    moved.before.iter().filter(|owner| !moved.after.contains(owner)).for_each(|owner| fixture.stop(owner.0));
    assert!(stale.iter().all(|owner| fixture.object(owner.0, "cart").is_some()));
}

#[test]
fn a_write_during_growth_needs_the_quorum_of_the_longer_list_too() {
    let mut fixture = cluster(5, 3);
    stage(&mut fixture, &[], 5).unwrap();
    fixture.is_lost = |body| matches!(body, Body::AntiEntropy(_));
    commit(&mut fixture);
    fixture.run_for(1_000);
    let owners = fixture.owners("cart");
    (1..=5).filter(|node| !owners[..2].contains(node)).for_each(|node| fixture.stop(node));
    let strict = RequestOptions { strict: Some(true), ..RequestOptions::default() };
    let written = fixture.put_with(owners[0], "cart", Some("milk"), &strict);
    assert!(matches!(written, Err(Failure::OutcomeUnknown { needed: 3, reached: 2 })), "{written:?}");
}

/// Starts a change from 5 to 3 replicas, and pauses it halfway.
fn half_shrunk() -> (Fixture, OperationId) {
    let mut fixture = cluster(5, 5);
    fixture.admin(1, Command::Limit { bytes_per_second: None, partitions_at_once: Some(1) }).unwrap();
    stage(&mut fixture, &[], 3).unwrap();
    let operation = commit(&mut fixture);
    while fixture.cluster(1).operations[0].settled < 6 {
        fixture.run_for(10);
    }
    fixture.admin(1, Command::Pause { pause: true }).unwrap();
    fixture.run_for(1_000);
    assert_eq!(factors(&fixture).len(), 2, "{:?}", factors(&fixture));
    (fixture, operation)
}

#[test]
fn a_cancelled_change_restores_the_replication_factor() {
    let (mut fixture, operation) = half_shrunk();
    assert_readable(&mut fixture, 2);
    fixture.admin(1, Command::Cancel { operation }).unwrap();
    fixture.admin(1, Command::Pause { pause: false }).unwrap();
    assert_eq!(fixture.wait(1, operation), OperationState::Cancelled);
    assert_copies(&mut fixture, 5, 5);
    assert!(fixture.metadata(1).unwrap().state.replication.other_factors.is_empty());
}

#[test]
fn partitions_that_cannot_move_back_keep_serving_until_the_next_plan() {
    let (mut fixture, operation) = half_shrunk();
    fixture.stop(5);
    fixture.run_for(6_000);
    fixture.admin(1, Command::Cancel { operation }).unwrap();
    fixture.admin(1, Command::Pause { pause: false }).unwrap();
    assert_eq!(fixture.wait(1, operation), OperationState::Cancelled);
    assert_eq!(factors(&fixture).iter().map(|&(n, _)| n).collect::<Vec<_>>(), [3, 5]);
    assert_readable(&mut fixture, 2);
    let majority = RequestOptions { r: Some(3), ..RequestOptions::default() };
    fixture.start(5);
    fixture.run_for(5_000);
    for key in 0..KEYS {
        let got = fixture.get_with(3, &format!("key-{key}"), &majority).unwrap();
        assert_eq!(texts(&got), [format!("value-{key}")]);
    }
    let refused = set_bucket(&mut fixture, Some(4), None).unwrap_err().to_string();
    assert!(refused.contains("bucket carts has R=4, above replication factor 3"), "{refused}");

    assert!(fixture.plan(1).warnings[0].ends_with("partitions return to replication factor 5"));
    let operation = commit(&mut fixture);
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
    assert_copies(&mut fixture, 5, 5);
}

#[test]
fn a_replication_factor_that_does_not_suit_the_cluster_is_refused() {
    let mut fixture = Fixture::of(5);
    let refusal = |fixture: &mut Fixture, n| stage(fixture, &[], n).unwrap_err().to_string();
    for (n, expected) in
        [(0, "between 1 and 16"), (17, "between 1 and 16"), (3, "already 3"), (6, "needs 6 members")]
    {
        let refused = refusal(&mut fixture, n);
        assert!(refused.contains(expected) && refused.contains("nothing was staged"), "{refused}");
    }
    set_bucket(&mut fixture, Some(2), Some(2)).unwrap();
    assert!(
        refusal(&mut fixture, 5).contains("bucket carts would have R=2 and W=2, so reads could miss writes")
    );
    assert!(refusal(&mut fixture, 1).contains("bucket carts has R=2, above replication factor 1"));

    set_bucket(&mut fixture, None, None).unwrap();
    let Ok(Done::Staged { numbers, .. }) = stage(&mut fixture, &[], 5) else { panic!("not staged") };
    let plan = fixture.plan(1).id;
    set_bucket(&mut fixture, Some(2), Some(2)).unwrap();
    let late = fixture.admin(1, Command::Commit(Commit { plan, insist: true, without_majority: None }));
    assert!(late.unwrap_err().to_string().contains("bucket carts"), "it is checked again at the commit");
    fixture.admin(1, Command::Clear { numbers }).unwrap();
    assert_eq!(fixture.plan(1).moves, []);
}

#[test]
fn a_change_that_replaces_every_member_ends_though_its_last_version_is_lost_at_first() {
    for n in [1, 3] {
        let mut fixture = cluster(n.into(), n);
        let old = u64::from(n);
        let mut changes = Vec::new();
        for node in 1..=old {
            fixture.add_node(old + node);
            changes
                .extend([join(old + node), Change::Leave { node: format!("node-{node}").parse().unwrap() }]);
        }
        fixture.is_lost = |body| matches!(body, Body::Delta(delta) if delta.metadata.as_ref().is_some_and(|it| !it.state.left.is_empty()));
        let operation = fixture.change(1, &changes);
        fixture.run_for(20_000);
        fixture.is_lost = |_| false;
        assert_eq!(fixture.wait(old + 1, operation), OperationState::Done);
        fixture.run_for(5_000);
        assert_readable(&mut fixture, old + 1);
        for node in 1..=old {
            let refused = fixture.put_with(node, "cart", Some("milk"), &RequestOptions::default());
            assert!(matches!(refused, Err(Failure::Left { .. })), "{refused:?}");
        }
    }
}

#[test]
fn writes_do_not_wait_for_joiners_that_have_not_heard_of_their_admission() {
    let mut fixture = cluster(1, 1);
    fixture.add_node(2);
    fixture.add_node(3);
    stage(&mut fixture, &[join(2), join(3)], 3).unwrap();
    fixture.is_lost = |body| matches!(body, Body::Delta(_));
    let operation = commit(&mut fixture);
    fixture.run_for(500);
    fixture.put(1, "cart", "milk");
    fixture.is_lost = |_| false;
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
    assert_eq!(fixture.get(3, "cart"), ["milk"]);
}
