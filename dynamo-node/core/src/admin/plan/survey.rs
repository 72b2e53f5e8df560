//! Measures a ring: live replicas during the change, zone spread and balance.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::{Name, NodeId};
use dynamo_types::quorum::Quorum;
use dynamo_types::token::PartitionId;

use super::draft::{Draft, candidates};
use super::input::PlannerInput;
use crate::interface::message::Integrity;
use crate::metadata::Member;
use crate::ring::Ring;
use crate::ring::sites::Sites;

/// The maximum number of partitions listed as examples.
pub(super) const EXAMPLES_MAX: usize = 5;

/// The minimum number of live replicas of any partition during the change, and examples of partitions at that
/// minimum.
///
/// Both the old and the new list are checked, since each serves reads in turn. A replica is live unless its
/// node is down, rebuilding or declared lost. With sites, the one with the fewest counts, unless it has none.
pub(super) fn live_replicas_least(
    input: &PlannerInput<'_>,
    draft: &Draft<'_>,
    after: &Ring,
) -> (u8, Vec<PartitionId>) {
    let is_live = |&&node: &&NodeId| {
        !draft.lost.contains(&node)
            && input.is_not_down(node)
            && input.integrity(node) != Integrity::Rebuilding
    };
    let has_sites = super::sites::are_involved(input, draft);
    let site_of = |node: &NodeId| {
        if !has_sites {
            return None;
        }
        let member = draft.members.get(node).or_else(|| input.members.get(node));
        member.map(|member| &member.zone)
    };
    let live = |list: &[NodeId]| {
        let sites = list.chunk_by(|one, other| site_of(one) == site_of(other));
        sites.map(|owners| owners.iter().filter(is_live).count()).filter(|&live| live > 0).min().unwrap_or(0)
    };
    let both = input.ring.lists().iter().zip(after.lists());
    let least_of: Vec<usize> = both.map(|(before, after)| live(before).min(live(after))).collect();
    let least = least_of.iter().copied().min().unwrap_or(0);
    let examples = (0..).zip(&least_of).filter(|&(_, &live)| live == least);
    let examples = examples.take(EXAMPLES_MAX).map(|(partition, _)| PartitionId(partition));
    (u8::try_from(least).unwrap_or(u8::MAX), examples.collect())
}

pub(super) fn median_weight(members: &BTreeMap<NodeId, Member>) -> u32 {
    let mut weights: Vec<u32> = members.values().map(|member| member.weight).collect();
    weights.sort_unstable();
    weights.get(weights.len() / 2).copied().unwrap_or(1)
}

pub(super) fn zone_count(members: &BTreeMap<NodeId, Member>) -> usize {
    members.values().map(|member| &member.zone).collect::<BTreeSet<&Name>>().len()
}

/// Counts the partitions whose replicas span as many zones as possible.
pub(super) fn zoned(ring: &Ring, members: &BTreeMap<NodeId, Member>, n: u8) -> u32 {
    let most = zone_count(members).min(usize::from(n));
    let zones = |list: &&Vec<NodeId>| {
        let zones = list.iter().filter_map(|node| members.get(node)).map(|member| &member.zone);
        zones.collect::<BTreeSet<&Name>>().len() >= most
    };
    u32::try_from(ring.lists().iter().filter(zones).count()).unwrap_or(u32::MAX)
}

/// The largest excess of any node over its ideal share, in thousandths of that share.
pub(super) fn skew_permille(ring: &Ring, ideal_millireplicas: &BTreeMap<NodeId, u64>) -> u32 {
    let held = ring.replica_counts();
    let over = ideal_millireplicas.iter().filter(|&(_, &ideal)| ideal > 0).map(|(node, &ideal)| {
        let held = held.get(node).copied().unwrap_or(0);
        (held * 1_000_000 / ideal).saturating_sub(1_000)
    });
    u32::try_from(over.max().unwrap_or(0)).unwrap_or(u32::MAX)
}

/// The ideal shares of the current members, in thousandths of a replica.
pub(super) fn ideals_before(input: &PlannerInput<'_>) -> BTreeMap<NodeId, u64> {
    let candidates = candidates(input.members);
    let n = replicas(input.quorum, candidates.len());
    Sites::of(candidates, input.local_quorums).ideal_millireplicas(input.ring, n)
}

/// N, capped at the number of nodes.
pub(super) fn replicas(quorum: Quorum, nodes: usize) -> u8 {
    u8::try_from(nodes).unwrap_or(u8::MAX).min(quorum.n())
}
