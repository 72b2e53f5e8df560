//! Tests of staged lists, and of plans after a rebalance.

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::balance::{Assignment, PartitionLoad, Reassignment};

use super::super::check::check;
use super::fixture::*;
use crate::ring::Ring;

fn assign(mut fixture: Fixture, partition: u32, owners: &[u64]) -> Fixture {
    let owners = owners.iter().copied().map(node_name).collect();
    let lists = vec![Assignment { partition: PartitionId(partition), owners, bytes: Some(5_000) }];
    fixture.reassignments.push(Reassignment { lists, load: Vec::new() });
    fixture
}

/// The busiest replica's requests, in percent of the mean.
fn peak(ring: &Ring, load: &[PartitionLoad]) -> u64 {
    let served = |node: NodeId| -> u64 {
        ring.lists()
            .iter()
            .zip(load)
            .filter(|(list, _)| list.contains(&node))
            .map(|(_, load)| load.requests)
            .sum()
    };
    let loads: Vec<u64> = ring.replica_counts().into_keys().map(served).collect();
    loads.iter().max().unwrap() * 100 * loads.len() as u64 / loads.iter().sum::<u64>()
}

#[test]
fn a_staged_list_changes_only_its_partition() {
    let fixture = assign(Fixture::of(5, 64, (3, 2, 2)), 0, &[5, 2, 3]);
    let plan = fixture.plan(&[]);
    assert_eq!((plan.moves.len(), share(&plan, 5).bytes_in), (1, 5_000));
    assert_eq!(plan.moves[0].after, [5, 2, 3].map(NodeId));
    assert_eq!(fixture.reports(5, 0, 4_000).plan(&[]).blockers[0].code, "disk");
}

#[test]
fn invalid_lists_are_refused() {
    for (partition, owners, changes, why) in [
        (0, &[1, 2, 5][..], vec![], "spread over the zones"),
        (0, &[1, 2, 2], vec![], "3 distinct owners"),
        (0, &[1, 2], vec![], "3 distinct owners"),
        (0, &[1, 2, 9], vec![], "n9 would not be a member"),
        (0, &[1, 2, 4], vec![leave(4)], "n4 would not be a member"),
        (64, &[1, 2, 4], vec![], "only 64 partitions"),
    ] {
        let fixture = assign(Fixture::of(5, 64, (3, 2, 2)).in_zone(5, "z1"), partition, owners);
        let error = check(&fixture.input(), &[], &changes).unwrap_err().to_string();
        assert!(error.contains(why) && error.contains("nothing was staged"), "{error}");
    }
}

#[test]
fn joins_and_decommissions_keep_the_load_balanced() {
    let mut worst_by_count = 0;
    for stride in [1, 2, 3, 4, 6, 7, 8] {
        let by_count = Fixture::of(5, 256, (3, 2, 2)).with_waiting(6, "z6");
        let mut load = vec![PartitionLoad { requests: 10, responses: 30, bytes: 1 << 20 }; 256];
        load.iter_mut().step_by(stride).take(30).for_each(|hot| {
            hot.requests = 1_000;
            hot.responses = 3_000;
        });
        let by_load = Fixture { load: load.clone(), ..by_count.clone() };
        for changes in [[join(6)], [leave(2)]] {
            let plain = by_count.target(&changes);
            let balanced = by_load.target(&changes);
            worst_by_count = peak(&plain.ring, &load).max(worst_by_count);
            assert!(
                peak(&balanced.ring, &load) <= 110,
                "{stride} {changes:?}: {}",
                peak(&balanced.ring, &load)
            );
            assert!(balanced.plan.replicas_moved <= plain.plan.replicas_moved * 9 / 8 + 4);
        }
    }
    assert!(worst_by_count > 115, "this load is balanced by counts alone: {worst_by_count}");
}

#[test]
fn a_replacement_does_not_undo_a_rebalance() {
    let mut fixture = Fixture::of(5, 64, (3, 2, 2)).with_waiting(6, "z5").down(5);
    fixture.ring = fixture.clone().with_weight(1, 2).target(&[]).ring;
    fixture.load = vec![PartitionLoad::default(); 64];
    assert_eq!(fixture.plan(&[]).moves, []);
    let plan = fixture.plan(&[replace(5, 6)]);
    assert!(plan.moves.iter().all(|moved| moved.before.contains(&NodeId(5))));
    assert_eq!(plan.replicas_moved, share(&plan, 5).replicas_before);
}

#[test]
fn a_joiner_with_a_far_lower_weight_gets_a_warning() {
    let warns = |weight| {
        let fixture = (1..=4).fold(Fixture::of(4, 64, (3, 2, 2)), |all, node| all.with_weight(node, weight));
        let warnings = fixture.with_waiting(5, "z5").plan(&[join(5)]).warnings;
        warnings.iter().any(|warning| warning.contains(&format!("`node join n5 --weight {weight}`")))
    };
    assert_eq!([1, 2, 100].map(warns), [false, false, true]);
}
