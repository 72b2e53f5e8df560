//! Tests of the conditions that block a commit.

use dynamo_types::id::OperationId;
use dynamo_types::wire::plan::{Blocker, Change};
use dynamo_types::wire::status::Liveness;

use super::fixture::*;

fn blocker(fixture: &Fixture, changes: &[Change], code: &str) -> Option<Blocker> {
    fixture.plan(changes).blockers.into_iter().find(|blocker| blocker.code == code)
}

#[test]
fn a_running_operation_blocks_and_cannot_be_forced() {
    let mut fixture = Fixture::of(4, 16, (3, 2, 2));
    fixture.moving = Some(OperationId(0xabc));
    let blocker = blocker(&fixture, &[leave(1)], "transfer").unwrap();
    assert!(blocker.node.is_none() && !blocker.may_insist);
    assert!(blocker.reason.contains("0000000000000abc"), "{}", blocker.reason);
}

#[test]
fn unreachable_nodes_block_and_only_members_can_be_forced() {
    let fixture = Fixture::of(4, 16, (3, 2, 2)).with_waiting(5, "z5");
    let gone = fixture.clone().seen(5, Liveness::Suspect);
    let joiner = blocker(&gone, &[join(5)], "unreachable").unwrap();
    assert_eq!((joiner.node, joiner.may_insist), (Some(node_name(5)), false));
    let leaver = blocker(&fixture.clone().down(1), &[leave(1)], "unreachable").unwrap();
    assert_eq!((leaver.node, leaver.may_insist), (Some(node_name(1)), true));
    assert!(!leaver.partitions.is_empty() && leaver.reason.contains("drop a dead node"), "{}", leaver.reason);
    assert_eq!(blocker(&fixture.down(4), &[remove(4)], "unreachable"), None, "the dead take no part");
}

#[test]
fn an_unobserved_member_counts_as_unreachable() {
    let mut fixture = Fixture::of(4, 16, (3, 2, 2)).with_waiting(5, "z5");
    fixture.observed.clear();
    let plan = fixture.plan(&[join(5)]);
    assert!(plan.blockers.iter().all(|blocker| blocker.code == "unreachable" && blocker.may_insist));
    assert!(
        plan.blockers.iter().all(|blocker| blocker.node != Some(node_name(5))),
        "who waits was heard of lately"
    );
    assert!(plan.blockers[0].reason.contains("has not responded"), "{:?}", plan.blockers);
}

#[test]
fn a_disk_that_is_too_small_blocks() {
    let fixture = Fixture::of(4, 16, (3, 2, 2)).with_waiting(5, "z5").down(4);
    let fixture = (1..=3).fold(fixture, |fixture, node| fixture.reports(node, 12_000, 1_000_000));
    let small = blocker(&fixture.clone().reports(5, 0, 13_000), &[replace(4, 5)], "disk").unwrap();
    assert_eq!((small.node, small.may_insist), (Some(node_name(5)), false));
    assert!(small.reason.contains("12000") && small.reason.contains("11700"), "{}", small.reason);
    assert_eq!(small.partitions.len(), 5);
    let fixture = fixture.reports(5, 0, 14_000);
    assert_eq!(blocker(&fixture, &[replace(4, 5)], "disk"), None);
    let fixture = fixture.with_low_water_mark(13_000);
    assert!(blocker(&fixture, &[replace(4, 5)], "disk").is_some());
    assert!(blocker(&fixture, &[join(5)], "disk").unwrap().may_insist, "a join can be cancelled");
}

#[test]
fn shrinking_below_n_must_be_forced_once() {
    let fixture = Fixture::of(3, 16, (3, 2, 2));
    let fewer = blocker(&fixture, &[leave(3)], "replicas").unwrap();
    assert!(fewer.node.is_none() && fewer.may_insist);
    let target = fixture.target(&[leave(3)]);
    let two = Fixture { ring: target.ring, members: target.members, ..fixture };
    assert_eq!(blocker(&two, &[set_weight(1, 2)], "replicas"), None, "that was insisted on before");
    assert!(two.plan(&[set_weight(1, 2)]).warnings.iter().any(|warning| warning.contains("2 of 3 replicas")));
}

#[test]
fn too_few_source_replicas_block() {
    let fixture = Fixture::of(5, 16, (3, 2, 2)).down(4);
    assert_eq!(blocker(&fixture, &[remove(4)], "sources"), None, "any two of three meet every write");
    let two_down = fixture.down(5);
    let sources = blocker(&two_down, &[remove(4), remove(5)], "sources").unwrap();
    assert!(sources.may_insist && sources.reason.contains("n4, n5"), "{}", sources.reason);
    let held_by_both = |&partition: &_| {
        let owners = two_down.ring.owners(partition);
        owners.contains(&dynamo_types::id::NodeId(4)) && owners.contains(&dynamo_types::id::NodeId(5))
    };
    assert!(!sources.partitions.is_empty() && sources.partitions.iter().all(held_by_both));
}

#[test]
fn losing_two_nodes_blocks_although_they_share_no_partition() {
    let fixture = Fixture::of(8, 16, (3, 2, 2)).down(1).down(5);
    let is_shared = |list: &Vec<_>| [1, 5].iter().all(|&node| list.contains(&dynamo_types::id::NodeId(node)));
    assert!(!fixture.ring.lists().iter().any(is_shared));
    let sources = blocker(&fixture, &[remove(1), remove(5)], "sources").unwrap();
    assert!(sources.may_insist && sources.reason.contains("n1, n5"), "{}", sources.reason);
}

#[test]
fn a_rebuilding_owner_is_no_source() {
    let fixture = Fixture::of(4, 16, (3, 2, 2)).rebuilding(3);
    assert_eq!(blocker(&fixture, &[leave(4)], "sources"), None);
    let fixture = fixture.down(4);
    let sources = blocker(&fixture, &[remove(4)], "sources").unwrap();
    assert!(sources.may_insist && sources.reason.contains("n3, n4 lost or rebuilding"), "{}", sources.reason);
    assert_eq!(fixture.plan(&[remove(4)]).live_replicas_least, 1);
}

#[test]
fn removing_a_live_node_blocks() {
    let fixture = Fixture::of(4, 16, (3, 2, 2));
    let back = blocker(&fixture, &[remove(4)], "alive").unwrap();
    assert_eq!((back.node, back.may_insist), (Some(node_name(4)), true));
    assert!(back.reason.contains("node leave n4"), "{}", back.reason);
    assert_eq!(blocker(&fixture.down(4), &[remove(4)], "alive"), None);
}

#[test]
fn too_few_zones_only_warn() {
    let fixture = Fixture::of(4, 16, (3, 2, 2)).in_zone(4, "z3");
    let plan = fixture.plan(&[leave(1)]);
    assert!(
        plan.warnings.iter().any(|warning| warning.contains("zones (2, down from 3)")),
        "{:?}",
        plan.warnings
    );
    assert!(plan.blockers.is_empty(), "{:?}", plan.blockers);
}

#[test]
fn paused_transfers_are_mentioned() {
    let mut fixture = Fixture::of(4, 16, (3, 2, 2));
    fixture.limits.is_paused = true;
    assert!(fixture.plan(&[leave(1)]).warnings.iter().any(|warning| warning.contains("paused")));
}

#[test]
fn a_plan_warns_if_one_zone_holds_a_quorum_or_the_metadata_majority() {
    let warnings = |zones: &[&str], replicas| {
        let mut fixture = Fixture::of(zones.len() as u64, 16, (3, 2, 2));
        fixture = (1..).zip(zones).fold(fixture, |fixture, (node, zone)| fixture.in_zone(node, zone));
        fixture.replicas = replicas;
        let mut warnings = fixture.plan(&[]).warnings;
        warnings.retain(|warning| warning.starts_with("losing zone"));
        warnings
    };
    assert_eq!(warnings(&["a", "b", "c", "a", "b", "c"], None), [] as [String; 0]);
    assert_eq!(warnings(&["a", "b", "c", "a", "b", "c", "a", "b", "c"], Some(5)), [] as [String; 0]);
    assert!(warnings(&["a", "a", "a"], None).is_empty(), "one zone leaves no choice");
    let two_sites = warnings(&["a", "b", "a", "b"], None);
    assert!(two_sites[0].contains("a or b would leave up to 8 of 16 partitions"), "{two_sites:?}");
    assert!(two_sites[1].contains("a or b would lose the metadata majority (3 of 4"), "{two_sites:?}");
    let uneven = warnings(&["a", "a", "a", "b", "c"], None);
    assert!(matches!(&uneven[..], [only] if only.contains("zone a would lose the metadata")), "{uneven:?}");
}
