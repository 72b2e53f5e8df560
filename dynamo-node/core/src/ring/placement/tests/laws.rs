//! Properties that hold at every step of every history.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::NodeId;
use proptest::prelude::*;

use super::super::{Candidate, Placement, place, rearrange, rearrange_at_most};
use super::check::{check_constraints, check_order, check_primaries, count, ideal, loads, moves, zones};
use super::history::{Change, candidate, histories};
use super::optimum::fewest_moves;
use crate::ring::Ring;

fn config(cases: u32) -> ProptestConfig {
    ProptestConfig { cases, ..ProptestConfig::default() }
}

/// Checks that every node holds its quota, and that the quota is its rounded ideal share.
fn is_balanced(after: &Placement, members: &[Candidate], n: u8) -> Result<(), TestCaseError> {
    let loads = loads(&after.ring);
    let ideal = ideal(members, after.ring.lists().len(), n);
    for (node, &quota) in &after.quotas {
        prop_assert_eq!(loads.get(node).copied().unwrap_or(0), quota, "{}", node);
        let reported = f64::from(u32::try_from(after.ideal_millireplicas[node]).unwrap()) / 1000.0;
        prop_assert!(
            (reported - ideal[node]).abs() < 0.002,
            "{} of {} should be {}",
            node,
            reported,
            ideal[node]
        );
        prop_assert!((f64::from(quota) - ideal[node]).abs() < 1.0, "{} of {}", quota, ideal[node]);
    }
    prop_assert_eq!(after.quotas.len(), members.len());
    Ok(())
}

/// Replicas above quotas, over all nodes.
fn excess(placement: &Placement) -> u32 {
    loads(&placement.ring).iter().map(|(node, load)| load.saturating_sub(placement.quotas[node])).sum()
}

/// The number of replicas that must move in any valid ring of these members.
fn must_move(before: &Ring, members: &[Candidate], n: u8) -> u32 {
    let n = usize::from(n);
    let spare = n - n.min(zones(members).len());
    let wanted = |list: &Vec<NodeId>| {
        let stay: Vec<Candidate> =
            members.iter().filter(|member| list.contains(&member.node)).cloned().collect();
        n - n.min(stay.len()).min(zones(&stay).len() + spare)
    };
    u32::try_from(before.lists().iter().map(wanted).sum::<usize>()).unwrap()
}

/// The load of the fullest zone, as a fraction of the partition count.
fn fullest_zone(ring: &Ring, members: &[Candidate]) -> f64 {
    let loads = loads(ring);
    let mut held: BTreeMap<_, u32> = BTreeMap::new();
    for member in members {
        *held.entry(&member.zone).or_default() += loads.get(&member.node).copied().unwrap_or(0);
    }
    f64::from(held.into_values().max().unwrap_or(0)) / count(ring.lists().len())
}

/// Whether a member changed zones, which forces moves even if shares stay the same.
fn changes_a_zone(change: &Change) -> bool {
    let zones: BTreeMap<NodeId, _> =
        change.members_before.iter().map(|member| (member.node, &member.zone)).collect();
    change.members.iter().any(|member| zones.get(&member.node).is_some_and(|&zone| *zone != member.zone))
}

proptest! {
    #![proptest_config(config(150))]

    #[test]
    fn every_step_is_valid_balanced_and_near_minimal(history in histories(5, 3..=5)) {
        let n = history.n;
        check_constraints(&history.initial_ring(), &history.initial_members, n)?;
        check_primaries(&history.initial_ring(), n)?;
        for change in history.changes() {
            let before = &change.before;
            let after = &change.after;
            let members = &change.members;
            check_constraints(&after.ring, members, n)?;
            is_balanced(after, members, n)?;
            check_primaries(&after.ring, n)?;
            check_order(before, &after.ring)?;
            let (moved, least) = moves(before, &after.ring);
            prop_assert_eq!((after.replicas_moved, after.replicas_moved_least), (moved, least));
            let fewest = fewest_moves(before, members, n, &after.quotas);
            prop_assert!(fewest.is_some(), "the quotas cannot be met");
            // Undoing a move counts as free, although it would save one. In one of a few thousand rings that
            // costs an extra move, or two if zones change.
            let fewest = fewest.unwrap_or(0);
            let slack = if changes_a_zone(&change) { 4 } else { 2 };
            let most = (fewest * 21 / 20).max(fewest + slack);
            prop_assert!(moved <= most, "{} moved, {} would do", moved, fewest);
        }
    }

    #[test]
    fn the_order_of_the_candidates_does_not_matter(history in histories(4, 3..=6), turn in 0..20_usize) {
        for change in history.changes() {
            let mut shuffled = change.members.clone();
            shuffled.reverse();
            let turn = turn % shuffled.len();
            shuffled.rotate_left(turn);
            prop_assert_eq!(&rearrange(&change.before, &shuffled, history.n).unwrap(), &change.after);
        }
    }

    #[test]
    fn rearranging_is_idempotent(history in histories(4, 3..=6)) {
        for change in history.changes() {
            let again = rearrange(&change.after.ring, &change.members, history.n).unwrap();
            prop_assert_eq!((again.replicas_moved, &again.ring), (0, &change.after.ring));
        }
    }

    #[test]
    fn only_mandatory_moves_exceed_the_limit(history in histories(4, 3..=6), percent in 0..100_u32) {
        for change in history.changes() {
            let before = &change.before;
            let members = &change.members;
            let n = history.n;
            let limit = change.after.replicas_moved * percent / 100;
            let limited = rearrange_at_most(before, members, n, limit).unwrap();
            check_constraints(&limited.ring, members, n)?;
            check_primaries(&limited.ring, n)?;
            prop_assert!(limited.replicas_moved <= limit.max(must_move(before, members, n)));
            let unmoved = rearrange_at_most(before, members, n, 0).unwrap();
            prop_assert_eq!(unmoved.replicas_moved, must_move(before, members, n));
            prop_assert!(excess(&limited) <= excess(&unmoved));
        }
    }

    #[test]
    fn any_invalid_ring_is_repaired(
        lists in proptest::collection::vec(proptest::collection::vec(0..12_u64, 0..6), 1..40),
        members in proptest::collection::vec((0..4_u8, 1..5_u32), 4..10),
        n in 1..5_u8,
    ) {
        let before = Ring::new(lists.iter().map(|list| list.iter().copied().map(NodeId).collect()).collect());
        let members: Vec<Candidate> =
            members.iter().zip(1..).map(|(&(zone, weight), node)| candidate(node, zone, weight)).collect();
        let after = rearrange(&before, &members, n).unwrap();
        check_constraints(&after.ring, &members, n)?;
        is_balanced(&after, &members, n)?;
        check_primaries(&after.ring, n)?;
        prop_assert_eq!((after.replicas_moved, after.replicas_moved_least), moves(&before, &after.ring));
    }

    #[test]
    fn changing_n_moves_the_minimum(history in histories(6, 4..=6), n in 1..5_u8) {
        let before = history.initial_ring();
        let after = rearrange(&before, &history.initial_members, n).unwrap();
        check_constraints(&after.ring, &history.initial_members, n)?;
        is_balanced(&after, &history.initial_members, n)?;
        let fewest = fewest_moves(&before, &history.initial_members, n, &after.quotas).unwrap_or(0);
        prop_assert_eq!(after.replicas_moved, fewest);
    }
}

proptest! {
    #![proptest_config(config(60))]

    #[test]
    fn no_zone_gets_a_majority_of_five_or_more_replicas_if_the_others_are_large_enough(
        members in proptest::collection::vec((0..4_u8, 1..5_u32), 7..14),
        factors in proptest::collection::vec(3..8_u8, 1..4),
    ) {
        let members: Vec<Candidate> =
            members.iter().zip(1..).map(|(&(zone, weight), node)| candidate(node, zone, weight)).collect();
        // Placed without regard to zones, so that its lists break the rule.
        let anywhere: Vec<Candidate> = members.iter().map(|member| candidate(member.node.0, 0, 1)).collect();
        let mut ring = place(&anywhere, dynamo_types::token::Partitions::new(16).unwrap(), 5).unwrap();
        for n in factors {
            let after = rearrange(&ring, &members, n).unwrap();
            check_constraints(&after.ring, &members, n)?;
            is_balanced(&after, &members, n)?;
            let fewest = fewest_moves(&ring, &members, n, &after.quotas).unwrap();
            prop_assert!(after.replicas_moved <= fewest + 4, "{} moved, {} would do", after.replicas_moved, fewest);
            ring = after.ring;
        }
    }

    /// The bound is not always reachable if a zone is on nearly every list: a list without that zone must
    /// gain it, whether or not it contained the leaving node.
    #[test]
    fn moves_are_within_five_percent_of_the_bound_while_no_zone_is_nearly_everywhere(
        history in histories(8, 8..=10),
    ) {
        for change in history.changes().iter().filter(|change| !changes_a_zone(change)) {
            let fullest = fullest_zone(&change.before, &change.members_before);
            if fullest.max(fullest_zone(&change.after.ring, &change.members)) <= 0.65 {
                let Placement { replicas_moved: moved, replicas_moved_least: least, .. } = change.after;
                prop_assert!(f64::from(moved) <= f64::from(least) * 1.05, "{} moved, bound {}", moved, least);
            }
        }
    }

    #[test]
    fn a_cluster_of_as_many_zones_as_replicas_moves_exactly_the_bound(
        members in proptest::collection::vec(1..5_u32, 6..20),
        newcomers in proptest::collection::vec(1..5_u32, 1..4),
        gone in proptest::collection::btree_set(0..6_u64, 0..3),
    ) {
        let weights = members.iter().chain(&newcomers).copied();
        let all: Vec<Candidate> =
            weights.zip(0_u64..).map(|(weight, node)| candidate(node, u8::try_from(node % 3).unwrap(), weight)).collect();
        let before = place(&all[..members.len()], dynamo_types::token::Partitions::new(256).unwrap(), 3).unwrap();
        let gone: BTreeSet<NodeId> = gone.into_iter().filter(|node| node % 3 != 0).map(NodeId).collect();
        let after: Vec<Candidate> = all.into_iter().filter(|member| !gone.contains(&member.node)).collect();
        if zones(&after).len() == 3 {
            let placement = rearrange(&before, &after, 3).unwrap();
            prop_assert_eq!(placement.replicas_moved, placement.replicas_moved_least);
        }
    }
}
