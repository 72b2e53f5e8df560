//! Nodes that were declared lost, and come back.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_core::interface::effect::Notice;
use dynamo_core::interface::message::Body;
use dynamo_core::metadata::consensus::{Answer, Consensus};
use dynamo_types::error::Failure;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::control::{Command, Query, Report};
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::rpc::Verb;
use dynamo_types::wire::scan::RecordScan;

use super::commands::{issue_token, overriding};
use crate::fixture::requests::texts;
use crate::fixture::trap::Fault;
use crate::fixture::{Fixture, RequestOptions};
use crate::ring::name;

fn remove(nodes: &[u64]) -> Vec<Change> {
    nodes.iter().map(|&node| Change::Remove { node: name(node) }).collect()
}

fn declare_lost(fixture: &mut Fixture, through: u64, lost: &[u64]) {
    let command = overriding(fixture, through, remove(lost));
    fixture.admin(through, command).unwrap();
    fixture.run_for(5_000);
}

fn cut(fixture: &mut Fixture, side: &[u64], others: &[u64]) {
    for &node in side {
        others.iter().for_each(|&other| fixture.split(node, other));
    }
}

fn serves(fixture: &mut Fixture, node: u64) -> bool {
    fixture.put_with(node, "cart", Some("milk"), &RequestOptions::default()).is_ok()
}

/// Seven nodes, of which 1 to 3 have declared the others lost during a network partition.
fn split_by_override() -> Fixture {
    let mut fixture = Fixture::of(7);
    cut(&mut fixture, &[1, 2, 3], &[4, 5, 6, 7]);
    fixture.run_for(6_000);
    declare_lost(&mut fixture, 1, &[4, 5, 6, 7]);
    fixture
}

#[test]
fn a_lost_majority_serves_nothing_while_the_survivors_are_slow_to_respond() {
    let mut fixture = split_by_override();
    (4..=7).for_each(|node| fixture.stop(node));
    (4..=7).for_each(|node| fixture.start(node));
    let put = Verb::Put(fixture.put_of("cart", Some("milk"), &RequestOptions::default()));
    let calls = [4, 5, 6, 7].map(|node| fixture.begin(10_000, node, None, put.clone()));
    fixture.run_for(2_000);
    fixture.heal();
    fixture.run_for(500);
    for call in calls {
        assert!(matches!(fixture.take_result(call), Some(Err(Failure::Left { .. }))));
    }
}

#[test]
fn the_new_owners_of_a_wholly_lost_partition_report_it() {
    let mut fixture = Fixture::of(6);
    let state = fixture.metadata(1).unwrap().state.clone();
    let owners = state.ring.lists()[0].clone();
    let lost: Vec<u64> = owners.iter().map(|owner| owner.0).collect();
    lost.iter().for_each(|&node| fixture.stop(node));
    fixture.run_for(6_000);
    declare_lost(&mut fixture, (1..=6).find(|node| !lost.contains(node)).unwrap(), &lost);

    let is_lost = |&at: &PartitionId| state.ring.owners(at).iter().all(|owner| owners.contains(owner));
    let reported = fixture.notices.iter().flat_map(|(_, notice)| match notice {
        Notice::Unrecovered(partitions) => partitions.clone(),
        _ => Vec::new(),
    });
    assert_eq!(reported.collect::<BTreeSet<_>>(), state.partitions.iter().filter(is_lost).collect());
}

/// Every live key that a node stores, with its values, read in pages of two rows.
fn stored(fixture: &mut Fixture, node: u64) -> BTreeMap<String, Vec<String>> {
    let mut scan = changed!(RecordScan::new(vec![fixture.bucket()]); limit: 2);
    let mut all = BTreeMap::new();
    loop {
        let Ok(Report::StoredRecords(page)) = fixture.query(node, Query::StoredRecords(scan.clone())) else {
            panic!("node {node} exports nothing")
        };
        for record in page.records {
            assert_eq!(all.insert(record.key.to_string(), texts(&record.got.unwrap())), None);
        }
        let Some(next) = page.next else { return all };
        scan.first = next;
    }
}

#[test]
fn an_evicted_node_exports_its_records_and_hints() {
    let mut fixture = Fixture::of(5);
    fixture.put(1, "gone", "milk");
    fixture.delete(1, "gone");
    cut(&mut fixture, &[4, 5], &[1, 2, 3]);
    fixture.run_for(6_000);
    let keys: Vec<String> = (0..40).map(|key| format!("key-{key}")).collect();
    keys.iter().for_each(|key| drop(fixture.put(4, key, "eggs")));
    assert!((1..=3).any(|owner| fixture.hints(4, owner) > 0));
    let removal = fixture.change(1, &remove(&[4, 5]));
    fixture.wait(1, removal);
    fixture.heal();
    fixture.run_for(2_000);
    fixture.stop(4);
    fixture.start(4);
    assert!(fixture.has_left(4) && fixture.has_left(5));
    let expected: BTreeMap<_, _> = keys.into_iter().map(|key| (key, vec!["eggs".to_owned()])).collect();
    assert_eq!(stored(&mut fixture, 4), expected);
    assert_eq!(stored(&mut fixture, 5), expected);
}

#[test]
fn a_node_serves_once_a_serving_peer_has_responded_or_none_has_in_time() {
    let mut fixture = Fixture::of(3);
    [2, 3].into_iter().for_each(|node| fixture.stop(node));
    fixture.start(2);
    fixture.settle();
    assert!(serves(&mut fixture, 2));

    [1, 2].into_iter().for_each(|node| fixture.stop(node));
    fixture.start(2);
    let alone = RequestOptions { w: Some(1), ..RequestOptions::default() };
    let put = Verb::Put(fixture.put_of("cart", Some("eggs"), &alone));
    let [hurried, patient] =
        [2_000, 10_000].map(|timeout_ms| fixture.begin(timeout_ms, 2, None, put.clone()));
    fixture.run_for(1_500);
    assert!(matches!(fixture.take_result(hurried), Some(Err(Failure::QuorumNotMet { .. }))));
    fixture.run_for(2_000);
    assert!(matches!(fixture.take_result(patient), Some(Ok(_))));
}

#[test]
fn a_lost_side_with_versions_of_its_own_is_suspended_until_the_other_stops() {
    let mut fixture = split_by_override();
    fixture.admin(4, issue_token("shop")).unwrap();
    fixture.heal();
    fixture.run_for(20_000);
    for node in 4..=7 {
        assert!(!fixture.has_left(node) && !serves(&mut fixture, node));
        assert_eq!(fixture.status(node).diverged, ["node-1", "node-2", "node-3"]);
    }
    assert!(matches!(fixture.admin(4, issue_token("other")), Err(Failure::Refused { .. })));
    assert!(serves(&mut fixture, 1));
    assert_eq!(fixture.status(1).diverged, ["node-4", "node-5", "node-6", "node-7"]);

    (1..=3).for_each(|node| fixture.stop(node));
    fixture.run_for(7_000);
    assert!((4..=7).all(|node| serves(&mut fixture, node)));
}

#[test]
fn two_sides_that_have_removed_each_other_are_both_suspended() {
    let mut fixture = split_by_override();
    declare_lost(&mut fixture, 4, &[1, 2, 3]);
    assert!(fixture.metadata(4).unwrap().state.transition.is_none());
    fixture.heal();
    fixture.run_for(20_000);
    assert!((1..=7).all(|node| fixture.status(node).is_suspended && !serves(&mut fixture, node)));

    (4..=7).for_each(|node| fixture.stop(node));
    fixture.run_for(7_000);
    assert!((1..=3).all(|node| serves(&mut fixture, node) && fixture.status(node).diverged.is_empty()));
}

/// Node 1 stores an override that node 2 never learns. The majority discards it, and node 1 has to follow.
#[test]
fn an_override_that_only_its_proposer_has_stored_is_discarded() {
    let mut fixture = Fixture::of(5);
    fixture.put(1, "cart", "milk");
    (3..=5).for_each(|node| fixture.stop(node));
    fixture.run_for(6_000);
    let command = overriding(&mut fixture, 1, remove(&[3, 4, 5]));
    fixture.is_lost = |body| matches!(body, Body::Delta(_));
    fixture.submit_command(command);
    fixture.settle();
    fixture.strike(1, Fault::Cut);
    fixture.is_lost = |_| false;
    assert_ne!(fixture.metadata(1).unwrap().state.lineage, fixture.metadata(2).unwrap().state.lineage);
    (3..=5).for_each(|node| fixture.start(node));
    fixture.run_for(10_000);
    fixture.recover(1, Fault::Cut);
    fixture.run_for(10_000);
    for node in 1..=5 {
        assert_eq!(fixture.metadata(node), fixture.metadata(3));
        assert_eq!(fixture.get(node, "cart"), ["milk"]);
        assert_eq!(fixture.lacks_data(node), Some(false));
    }
}

/// The voters of the override have accepted a value that the majority has chosen. It must outlive the failed override.
#[test]
fn a_failed_override_does_not_erase_a_chosen_value() {
    let mut fixture = Fixture::of(5);
    cut(&mut fixture, &[3], &[4, 5]);
    fixture.is_lost = |body| matches!(body, Body::Delta(_));
    fixture.admin(3, Command::Pause { pause: true }).unwrap_err();
    (3..=5).for_each(|node| fixture.stop(node));
    fixture.is_lost = |body| matches!(body, Body::Consensus(Consensus::Answer(Answer::Accepted { .. })));
    fixture.run_for(6_000);
    let command = overriding(&mut fixture, 1, remove(&[3, 4, 5]));
    fixture.admin(1, command).unwrap_err();
    fixture.is_lost = |_| false;
    (4..=5).for_each(|node| fixture.start(node));
    fixture.run_for(10_000);
    let state = &fixture.metadata(4).unwrap().state;
    assert!(state.limits.is_paused && state.ancestors.is_empty());
}
