//! Naive checks of a ring's invariants.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::{Name, NodeId};
use proptest::prelude::*;

use super::super::Candidate;
use crate::ring::Ring;

/// How many partitions each node holds.
pub(super) fn loads(ring: &Ring) -> BTreeMap<NodeId, u32> {
    let mut loads = BTreeMap::new();
    for list in ring.lists() {
        let nodes: BTreeSet<_> = list.iter().copied().collect();
        nodes.into_iter().for_each(|node| *loads.entry(node).or_default() += 1);
    }
    loads
}

/// How many lists each pair of nodes shares.
pub(super) fn partners(ring: &Ring) -> BTreeMap<NodeId, BTreeMap<NodeId, u32>> {
    let mut partners: BTreeMap<NodeId, BTreeMap<NodeId, u32>> = BTreeMap::new();
    for list in ring.lists() {
        for &node in list {
            for &other in list.iter().filter(|&&other| other != node) {
                *partners.entry(node).or_default().entry(other).or_default() += 1;
            }
        }
    }
    partners
}

pub(super) fn zones(members: &[Candidate]) -> BTreeSet<&Name> {
    members.iter().map(|member| &member.zone).collect()
}

/// The maximum replicas of a partition in one zone: a minority, if that is feasible.
pub(super) fn zone_max(members: &[Candidate], n: u8) -> u8 {
    let minority = usize::from((n - 1) / 2);
    let of_zone = |zone: &Name| members.iter().filter(|member| member.zone == *zone).take(minority).count();
    if zones(members).into_iter().map(of_zone).sum::<usize>() >= usize::from(n) { (n - 1) / 2 } else { n }
}

/// Checks that every list has N distinct members in as many zones as possible, within the limit per zone.
pub(super) fn check_constraints(ring: &Ring, members: &[Candidate], n: u8) -> Result<(), TestCaseError> {
    let zone_of: BTreeMap<NodeId, &Name> = members.iter().map(|member| (member.node, &member.zone)).collect();
    for list in ring.lists() {
        prop_assert!(list.iter().all(|node| zone_of.contains_key(node)), "strangers on {list:?}");
        let nodes: BTreeSet<_> = list.iter().collect();
        prop_assert_eq!((list.len(), nodes.len()), (usize::from(n), usize::from(n)));
        let spanned: BTreeSet<_> = list.iter().map(|node| zone_of[node]).collect();
        prop_assert_eq!(spanned.len(), zones(members).len().min(usize::from(n)), "{:?}", list);
        let fullest =
            spanned.iter().map(|&zone| list.iter().filter(|node| zone_of[node] == zone).count()).max();
        prop_assert!(fullest <= Some(zone_max(members, n).into()), "{:?}", list);
    }
    Ok(())
}

/// Checks that each node is the primary of 1/N of its partitions, up to rounding.
pub(super) fn check_primaries(ring: &Ring, n: u8) -> Result<(), TestCaseError> {
    let firsts = ring.lists().iter().filter_map(|list| list.first());
    for (node, load) in loads(ring) {
        let first = u32::try_from(firsts.clone().filter(|&&first| first == node).count()).unwrap();
        let n = u32::from(n);
        prop_assert!(
            (load / n..=load.div_ceil(n)).contains(&first),
            "{} is first on {} of {}",
            node,
            first,
            load
        );
    }
    Ok(())
}

/// Checks that the nodes that stay on a list keep their order, except for a new primary.
pub(super) fn check_order(before: &Ring, after: &Ring) -> Result<(), TestCaseError> {
    for (before, after) in before.lists().iter().zip(after.lists()) {
        let stayed = |list: &[NodeId], other: &[NodeId]| -> Vec<NodeId> {
            list.iter().filter(|node| other.contains(node)).copied().collect()
        };
        let mut old = stayed(before, after);
        let new = stayed(after, before);
        if let Some(at) = old.iter().position(|node| Some(node) == after.first()) {
            old[..=at].rotate_right(1);
        }
        prop_assert_eq!(old, new);
    }
    Ok(())
}

/// The number of replicas moved, and the lower bound for these loads.
pub(super) fn moves(before: &Ring, after: &Ring) -> (u32, u32) {
    let pairs = before.lists().iter().zip(after.lists());
    let moved = pairs.flat_map(|(before, after)| after.iter().filter(|node| !before.contains(node)));
    let held = loads(before);
    let gained = |(node, load): (NodeId, u32)| load.saturating_sub(held.get(&node).copied().unwrap_or(0));
    (u32::try_from(moved.count()).unwrap(), loads(after).into_iter().map(gained).sum())
}

pub(super) fn count(number: usize) -> f64 {
    f64::from(u32::try_from(number).unwrap())
}

/// Computes the ideal shares from their definition, by bisection. A share is the weight times a common level,
/// capped at one replica per partition. A zone outside its bounds has its own level.
pub(super) fn ideal(members: &[Candidate], partitions: usize, n: u8) -> BTreeMap<NodeId, f64> {
    let most = f64::from(zone_max(members, n));
    let cap = count(partitions);
    let n = f64::from(n);
    let zone_count = count(zones(members).len());
    let share = |member: &Candidate, level: f64| (f64::from(member.weight) * level).min(cap);
    let of_zone =
        |zone: &Name| -> Vec<&Candidate> { members.iter().filter(|member| member.zone == *zone).collect() };
    let held =
        |zone: &Name, level: f64| of_zone(zone).into_iter().map(|member| share(member, level)).sum::<f64>();
    let bounds = |zone: &Name| {
        if zone_count >= n {
            (0.0, cap)
        } else {
            (cap, cap * count(of_zone(zone).len()).min(n - zone_count + 1.0).min(most))
        }
    };
    let bounded = |zone: &Name, level: f64| {
        let (least, most) = bounds(zone);
        held(zone, level).clamp(least, most)
    };
    let level =
        bisect(|level| zones(members).into_iter().map(|zone| bounded(zone, level)).sum(), n * cap, cap);
    let mut ideal = BTreeMap::new();
    for zone in zones(members) {
        let total = bounded(zone, level);
        let level = bisect(|level| held(zone, level), total, cap);
        ideal.extend(of_zone(zone).into_iter().map(|member| (member.node, share(member, level))));
    }
    ideal
}

/// Finds where an increasing function reaches `value`, between 0 and twice `bound`.
fn bisect(held: impl Fn(f64) -> f64, value: f64, bound: f64) -> f64 {
    let mut low = 0.0;
    let mut high = 2.0 * bound;
    for _ in 0..100 {
        let middle = f64::midpoint(low, high);
        if held(middle) < value { low = middle } else { high = middle }
    }
    high
}
