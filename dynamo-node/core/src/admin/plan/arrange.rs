//! Computes a plan's ring: by weights and zones, then by the load of the last rebalance, then by the staged lists.

use std::collections::BTreeMap;

use dynamo_types::balance::{Input, Measure, Node, balance};
use dynamo_types::id::{Name, NodeId};
use dynamo_types::token::PartitionId;
use dynamo_types::wire::balance::Assignment;

use super::draft::{Draft, Step};
use super::input::PlannerInput;
use super::rejection::Rejection;
use super::{sites, survey};
use crate::metadata::Member;
use crate::ring::Ring;
use crate::ring::placement::{Candidate, ListRule, NoPlacement, Placement, ideal_millireplicas, rearrange};

/// The node serves no requests while it plans, so the search gets some tens of milliseconds.
const EFFORT: u64 = 400_000;

/// The ring for the draft's members, and their ideal shares in thousandths of a replica.
pub(super) fn arrange(
    input: &PlannerInput<'_>,
    draft: &Draft<'_>,
) -> Result<(Ring, BTreeMap<NodeId, u64>), NoPlacement> {
    let sites = draft.sites();
    let before = draft.ring_with_replacements();
    sites.check(draft.quorum.n())?;
    let mut ring = Ring::default();
    let mut ideals = BTreeMap::new();
    for site in sites.iter() {
        let (lists, shares) = if sites::are_involved(input, draft) {
            let is_here = |member: &Member| site.iter().any(|candidate| candidate.zone == member.zone);
            let [old, new] =
                [input.members, &draft.members].map(|all| all.iter().filter(|(_, member)| is_here(member)));
            let is_untouched = !draft.steps.is_empty() && old.clone().eq(new.clone());
            let before = before.restricted_to(&old.chain(new).map(|(&node, _)| node).collect());
            arrange_site(input, draft, site, before, is_untouched)?
        } else {
            arrange_site(input, draft, site, before.clone(), false)?
        };
        ring = ring.concat(&lists);
        ideals.extend(shares);
    }
    Ok((ring, ideals))
}

/// `is_untouched`: the plan changes only other sites.
fn arrange_site(
    input: &PlannerInput<'_>,
    draft: &Draft<'_>,
    candidates: &[Candidate],
    before: Ring,
    is_untouched: bool,
) -> Result<(Ring, BTreeMap<NodeId, u64>), NoPlacement> {
    let n = survey::replicas(draft.quorum, candidates.len());
    // Replica counts that are uneven on purpose stay so, as long as the shares do.
    let is_deliberate = !input.partition_load.is_empty() || !input.reassignments.is_empty();
    if is_untouched || (is_deliberate && draft.steps.iter().all(|step| matches!(step, Step::Replace { .. })))
    {
        let rule = ListRule::new(candidates, n)?;
        if before.lists().iter().all(|list| rule.allows(list)) {
            let ideals = ideal_millireplicas(&before, candidates, n)?;
            return Ok((before, ideals));
        }
    }
    let mut placement = rearrange(&before, candidates, n)?;
    if !input.no_primary_zones.is_empty() {
        // Placement has given the excluded nodes their share of primaries, only for them to be taken away again.
        let is_same = |old: &[NodeId], new: &[NodeId]| {
            old.len() == new.len() && new.iter().all(|node| old.contains(node))
        };
        let lists = before.lists().iter().zip(placement.ring.lists());
        let ring =
            Ring::new(lists.map(|(old, new)| if is_same(old, new) { old } else { new }.clone()).collect());
        placement.ring = ring.without_primaries(|node| is_excluded(input, draft, node));
    }
    let ring = by_load(input, &before, candidates, &placement).unwrap_or(placement.ring);
    Ok((ring, placement.ideal_millireplicas))
}

/// Whether a node is in a zone without primaries.
pub(super) fn is_excluded(input: &PlannerInput<'_>, draft: &Draft<'_>, node: NodeId) -> bool {
    draft.members.get(&node).is_some_and(|member| input.no_primary_zones.contains(&member.zone))
}

/// Restores the balance of the last rebalance, if there was one. Its measurements may be outdated, so they justify
/// only a few extra moves.
fn by_load(
    input: &PlannerInput<'_>,
    before: &Ring,
    candidates: &[Candidate],
    placement: &Placement,
) -> Option<Ring> {
    if input.partition_load.is_empty() {
        return None;
    }
    let node = |candidate: &Candidate| Node {
        id: candidate.node,
        zone: candidate.zone.clone(),
        share: placement.ideal_millireplicas.get(&candidate.node).copied().unwrap_or(0),
        // Free space is a local observation, which only blockers may use.
        spare_bytes: u64::MAX,
        nearby_permille: 0,
        may_be_primary: !input.no_primary_zones.contains(&candidate.zone),
    };
    let outcome = balance(&Input {
        nodes: &candidates.iter().map(node).collect::<Vec<_>>(),
        current: before.lists(),
        start: placement.ring.lists(),
        load: input.partition_load,
        pinned: &BTreeMap::new(),
        measures: &Measure::ALL,
        moves_max: placement.replicas_moved + placement.replicas_moved / 8 + 4,
        effort: EFFORT,
    })?;
    Some(Ring::new(outcome.lists))
}

/// Resolves the staged lists, and checks them against the draft's members.
pub(super) fn assigned_lists(
    input: &PlannerInput<'_>,
    draft: &Draft<'_>,
) -> Result<Vec<(PartitionId, Vec<NodeId>)>, Rejection> {
    if input.reassignments.is_empty() {
        return Ok(Vec::new());
    }
    let partitions = input.ring.lists().len();
    let n = survey::replicas(draft.quorum, draft.members.len());
    if input.reassignments.iter().any(|change| ![0, partitions].contains(&change.load.len())) {
        let what = format!("the measured load does not cover the ring's {partitions} partitions");
        return Err(Rejection::refused(what, "run `rebalance` to measure it again"));
    }
    let rules: Vec<_> = draft.sites().iter().map(|site| ListRule::new(site, n)).collect();
    let ids: BTreeMap<&Name, NodeId> =
        draft.members.iter().map(|(&node, member)| (&member.name, node)).collect();
    let resolve = |Assignment { partition, owners, .. }: &Assignment| {
        let refuse = |why: String| {
            let names: Vec<&str> = owners.iter().map(Name::as_str).collect();
            Rejection::refused(
                format!("partition {partition} cannot move to {}, because {why}", names.join(" ")),
                "see `node list` for members and zones; if this move is staged, discard it with `plan clear`",
            )
        };
        if partition.0 as usize >= partitions {
            return Err(refuse(format!("the ring has only {partitions} partitions")));
        }
        let id = |name| ids.get(name).copied().ok_or_else(|| refuse(format!("{name} would not be a member")));
        let mut list: Vec<NodeId> = owners.iter().map(id).collect::<Result<_, _>>()?;
        if input.local_quorums {
            list.sort_by_key(|node| draft.members.get(node).map(|member| &member.zone));
        }
        let mut parts = list.chunks(n.into()).zip(&rules);
        if list.len() != usize::from(n) * rules.len()
            || !parts.all(|(owners, rule)| rule.as_ref().is_ok_and(|rule| rule.allows(owners)))
        {
            let spread = if input.local_quorums {
                " in each zone"
            } else {
                ", spread over the zones as far as possible"
            };
            return Err(refuse(format!("it needs {n} distinct owners{spread}")));
        }
        Ok((*partition, list))
    };
    input.reassignments.iter().flat_map(|change| &change.lists).map(resolve).collect()
}
