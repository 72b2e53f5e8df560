//! Tests of the plan for each kind of change.

use std::collections::BTreeSet;

use dynamo_types::id::{NodeId, PlanId};
use dynamo_types::wire::plan::{Change, Plan};

use super::fixture::*;
use crate::admin::plan::{PlannerInput, make};
use crate::ring::Ring;

fn receivers(plan: &Plan) -> BTreeSet<u64> {
    plan.shares.iter().filter(|share| share.replicas_in > 0).map(|share| share.node.0).collect()
}

#[test]
fn a_joiner_receives_its_share() {
    let fixture = Fixture::of(4, 64, (3, 2, 2)).with_waiting(5, "z5");
    let target = fixture.target(&[join(5)]);
    let plan = &target.plan;
    assert_eq!((target.joining, target.members.len()), ([NodeId(5)].into(), 5));
    assert_eq!((share(plan, 5).weight_before, share(plan, 5).weight_after), (0, 1));
    assert!((36..=40).contains(&share(plan, 5).replicas_after), "64 * 3 / 5 = 38.4: {:?}", share(plan, 5));
    assert_eq!(plan.replicas_moved, plan.shares.iter().map(|share| share.replicas_in).sum::<u32>());
    assert!(plan.replicas_moved_least <= plan.replicas_moved);
    assert_eq!(plan.pairs.iter().map(|pair| pair.partitions).sum::<u32>(), plan.replicas_moved);
    assert_eq!((plan.live_replicas_least, plan.zoned_before, plan.zoned_after), (3, 64, 64));
    assert_eq!((plan.skew_before_permille, plan.base_ring_version), (0, 3));
    assert!(plan.blockers.is_empty(), "{:?}", plan.blockers);
    assert!(plan.warnings.iter().any(|warning| warning.contains("n5 adds a new zone, z5")));
}

#[test]
fn a_joiner_takes_the_zone_that_it_is_given() {
    let fixture = Fixture::of(4, 16, (3, 2, 2)).with_waiting(5, "z5");
    let join = Change::Join { node: node_name(5), weight: 2, zone: Some(name("z1")) };
    let member = fixture.target(&[join]).members[&NodeId(5)].clone();
    assert_eq!((member.zone, member.weight), (name("z1"), 2));
}

#[test]
fn a_leaving_node_streams_its_replicas() {
    let fixture = Fixture::of(5, 64, (3, 2, 2));
    let target = fixture.target(&[leave(2)]);
    let plan = &target.plan;
    assert_eq!((target.leaving, target.members.len()), ([NodeId(2)].into(), 4));
    let gone = share(plan, 2);
    assert_eq!((gone.replicas_after, gone.weight_after, gone.replicas_out), (0, 0, gone.replicas_before));
    let sent: u32 =
        plan.pairs.iter().filter(|pair| pair.source == NodeId(2)).map(|pair| pair.partitions).sum();
    assert!(sent > 0 && sent <= gone.replicas_out);
    assert_eq!(plan.live_replicas_least, 3);
    assert!(target.ring.lists().iter().flatten().all(|&node| node != NodeId(2)));
}

#[test]
fn a_replacement_inherits_partitions_weight_and_zone() {
    let fixture = Fixture::of(4, 16, (3, 2, 2)).with_waiting(5, "other").down(4);
    let target = fixture.target(&[replace(4, 5)]);
    let replacement = |node: &NodeId| if *node == NodeId(4) { NodeId(5) } else { *node };
    let expected: Vec<Vec<NodeId>> =
        fixture.ring.lists().iter().map(|list| list.iter().map(replacement).collect()).collect();
    assert_eq!(target.ring.lists(), expected, "in the same places, and nothing else moves");
    assert_eq!((target.lost, target.joining), ([NodeId(4)].into(), [NodeId(5)].into()));
    let member = &target.members[&NodeId(5)];
    assert_eq!((member.weight, &member.zone), (1, &name("z4")));
    let plan = &target.plan;
    assert_eq!((plan.replicas_moved, plan.replicas_moved_least, receivers(plan)), (12, 12, [5].into()));
    assert!(
        plan.pairs.iter().all(|pair| pair.source != NodeId(4)),
        "the dead send nothing: {:?}",
        plan.pairs
    );
    assert_eq!(plan.live_replicas_least, 2);
    assert!(
        plan.warnings
            .iter()
            .any(|warning| warning.contains("n5") && warning.contains("configured for zone other"))
    );
}

#[test]
fn removed_replicas_are_rebuilt_from_live_nodes() {
    let fixture = Fixture::of(5, 64, (3, 2, 2)).down(2);
    let target = fixture.target(&[remove(2)]);
    let plan = &target.plan;
    assert_eq!((target.lost, target.members.len()), ([NodeId(2)].into(), 4));
    assert_eq!(share(plan, 2).replicas_after, 0);
    assert_eq!(plan.pairs.iter().map(|pair| pair.partitions).sum::<u32>(), plan.replicas_moved);
    assert!(plan.pairs.iter().all(|pair| pair.source != NodeId(2)), "{:?}", plan.pairs);
    assert_eq!(plan.live_replicas_least, 2);
    let short = &plan.live_replicas_examples;
    assert!(!short.is_empty() && short.iter().all(|&partition| fixture.ring.is_owner(partition, NodeId(2))));
    assert!(plan.blockers.is_empty(), "two of three are enough: {:?}", plan.blockers);
}

#[test]
fn a_heavier_member_gets_more() {
    let plan = Fixture::of(6, 64, (3, 2, 2)).plan(&[set_weight(1, 2)]);
    let heavy = share(&plan, 1);
    assert_eq!((heavy.weight_before, heavy.weight_after), (1, 2));
    assert!(heavy.replicas_after > heavy.replicas_before + 15, "64 * 3 * 2 / 7 = 54.9: {heavy:?}");
}

#[test]
fn changing_zones_spreads_replicas() {
    let fixture = Fixture::of(4, 16, (2, 1, 1)).in_zone(2, "z1").in_zone(4, "z3");
    let plan = fixture.plan(&[rezone(2, "z3", false), rezone(4, "z1", false)]);
    assert!(plan.zoned_before < 16);
    assert_eq!(plan.zoned_after, 16);
    assert_eq!(share(&plan, 2).zone, name("z3"));
}

#[test]
fn bytes_disks_and_time_follow_from_reports() {
    let mut fixture = Fixture::of(4, 16, (3, 2, 2)).with_waiting(5, "z5").down(4).reports(5, 0, 5_000_000);
    for node in 1..=3 {
        fixture = fixture.reports(node, 12_000, 1_000_000);
    }
    fixture.limits.bytes_per_second = 1_000;
    let plan = fixture.plan(&[replace(4, 5)]);
    let replacement = share(&plan, 5);
    assert_eq!(
        (replacement.bytes_in, replacement.disk_peak_bytes, replacement.disk_free_bytes),
        (12_000, Some(12_000), Some(5_000_000))
    );
    assert_eq!(plan.pairs.iter().map(|pair| pair.bytes).sum::<u64>(), 12_000);
    assert_eq!(plan.time_ms, Some(12_000));
    assert_eq!((share(&plan, 1).bytes_in, share(&plan, 4).disk_peak_bytes), (0, None));
    assert!(plan.warnings.iter().any(|warning| warning.contains("not reported: n4")), "{:?}", plan.warnings);
    fixture.limits.bytes_per_second = 0;
    assert_eq!(fixture.plan(&[replace(4, 5)]).time_ms, None, "no limit, no estimate");
}

#[test]
fn below_n_members_every_node_holds_every_partition() {
    let fixture = Fixture::of(3, 16, (3, 2, 2)).with_waiting(5, "z5");
    let target = fixture.target(&[leave(3)]);
    let all: BTreeSet<NodeId> = target.members.keys().copied().collect();
    assert!(
        target.ring.lists().iter().all(|list| list.len() == 2 && list.iter().all(|node| all.contains(node)))
    );
    let grown = Fixture { ring: target.ring, members: target.members, ..fixture };
    let plan = grown.plan(&[join(5)]);
    assert_eq!((share(&plan, 5).replicas_after, plan.replicas_moved), (16, 16), "and grows back to N");
    assert_eq!(plan.pairs.iter().map(|pair| pair.partitions).sum::<u32>(), 16);
}

#[test]
fn nothing_staged_on_an_even_ring_moves_nothing() {
    let plan = Fixture::of(4, 16, (3, 2, 2)).plan(&[]);
    assert_eq!((plan.replicas_moved, plan.moves.len()), (0, 0));
    assert!(plan.warnings.iter().any(|warning| warning.contains("nothing to do")));
}

#[test]
fn the_plan_id_covers_cluster_version_and_changes() {
    let fixture = Fixture::of(4, 16, (3, 2, 2)).with_waiting(5, "z5").with_waiting(6, "z6");
    let id = |input, changes: &[Change]| -> PlanId { make(&input, changes).unwrap().plan.id };
    let first = id(fixture.input(), &[join(5)]);
    let mut later = fixture.input();
    later.ring_version += 1;
    let mut elsewhere = fixture.input();
    elsewhere.cluster.0 += 1;
    let others = [
        id(later, &[join(5)]),
        id(elsewhere, &[join(5)]),
        id(fixture.input(), &[join(6)]),
        id(fixture.input(), &[join(5), set_weight(1, 2)]),
    ];
    assert!(others.iter().all(|other| *other != first));
    assert_eq!(others.iter().collect::<BTreeSet<_>>().len(), others.len());
}

#[test]
fn changes_without_moves_still_affect_the_plan_id() {
    let fixture = Fixture::of(3, 16, (3, 2, 2));
    let heavier = fixture.plan(&[set_weight(1, 2)]);
    let heaviest = fixture.plan(&[set_weight(1, 3)]);
    assert_eq!(heavier.replicas_moved, 0, "of three nodes each holds everything");
    assert_ne!(heavier.id, heaviest.id);
}

#[test]
fn live_replicas_are_counted_in_the_site_that_has_the_fewest() {
    let mut fixture = Fixture::of(6, 4, (3, 2, 2)).down(6).with_waiting(7, "b");
    fixture = (1..=6).fold(fixture, |fixture, node| fixture.in_zone(node, if node <= 3 { "a" } else { "b" }));
    fixture.ring = Ring::new(vec![(1..=6).map(NodeId).collect(); 4]);
    let live = |changes: &[Change]| {
        let input = PlannerInput { local_quorums: true, ..fixture.input() };
        make(&input, changes).unwrap().plan.live_replicas_least
    };
    assert_eq!(live(&[replace(6, 7)]), 2);
    assert_eq!(live(&[4, 5, 6].map(remove)), 3);
}
