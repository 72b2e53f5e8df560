//! Warnings about a plan that do not block its commit.

use std::collections::BTreeSet;

use dynamo_types::id::{Name, NodeId};

use super::draft::{Draft, Step};
use super::estimate::Movement;
use super::input::PlannerInput;
use super::survey::{median_weight, zone_count};
use super::{sites, zone_loss};
use crate::ring::Ring;

/// A joiner whose weight is this many times below the median is probably a mistake.
const LIGHT_FACTOR: u32 = 4;

/// Returns all warnings, most severe first.
pub(super) fn warnings(
    input: &PlannerInput<'_>,
    draft: &Draft<'_>,
    movement: &Movement,
    after: &Ring,
) -> Vec<String> {
    // The members and zones stay as they are, so there is nothing new to say about them.
    if draft.steps.is_empty() && !input.reassignments.is_empty() {
        return [resize(input, draft), paused(input, movement), unknown_sizes(input, movement)]
            .into_iter()
            .flatten()
            .collect();
    }
    let replicas = [resize(input, draft), few_replicas(draft), few_zones(input, draft)];
    let rest = [paused(input, movement), nothing(draft, movement)];
    let whole = replicas
        .into_iter()
        .flatten()
        .chain(sites::warnings(input, draft))
        .chain(zone_loss::warnings(draft, after))
        .chain(rest.into_iter().flatten());
    let replacements =
        draft.replacements.iter().filter_map(|(&lost, &replacement)| other_zone(input, lost, replacement));
    let zones = new_zones(input, draft);
    let joiners = draft.steps.iter().filter_map(|step| light_joiner(input, movement, step));
    whole.chain(joiners).chain(replacements).chain(zones).chain(unknown_sizes(input, movement)).collect()
}

/// Reports a plan that undoes an unfinished change of N.
fn resize(input: &PlannerInput<'_>, draft: &Draft<'_>) -> Option<String> {
    let n = draft.quorum.n();
    if n != input.quorum.n() {
        return None;
    }
    let resized = input.ring.lists().iter().filter(|list| draft.resizes(list)).count();
    (resized > 0 && input.moving.is_none())
        .then(|| format!("{resized} partitions return to replication factor {n}"))
}

fn few_replicas(draft: &Draft<'_>) -> Option<String> {
    let n = draft.quorum.n();
    let nodes = draft.members.len();
    (nodes < usize::from(n)).then(|| {
        format!("every partition will be under-replicated ({nodes} of {n} replicas): add more nodes")
    })
}

fn few_zones(input: &PlannerInput<'_>, draft: &Draft<'_>) -> Option<String> {
    let n = draft.quorum.n();
    let before = zone_count(input.members);
    let zones = zone_count(&draft.members);
    let fewer = if zones < before { format!("{zones}, down from {before}") } else { zones.to_string() };
    (!input.local_quorums && zones < usize::from(n) && draft.members.len() >= usize::from(n))
        .then(|| format!("too few zones ({fewer}) for replication factor {n}: replicas will share a zone"))
}

fn paused(input: &PlannerInput<'_>, movement: &Movement) -> Option<String> {
    (input.limits.is_paused && !movement.moves.is_empty())
        .then(|| "transfers are paused: nothing moves until `transfer resume`".to_owned())
}

fn nothing(draft: &Draft<'_>, movement: &Movement) -> Option<String> {
    draft.steps.is_empty().then(|| {
        if movement.moves.is_empty() {
            "nothing is staged, and the ring is balanced: there is nothing to do".to_owned()
        } else {
            "nothing is staged: this plan only rebalances the ring".to_owned()
        }
    })
}

/// The default weight is 1, whatever the members' weights are.
fn light_joiner(input: &PlannerInput<'_>, movement: &Movement, step: &Step) -> Option<String> {
    let &Step::Join { node, weight, .. } = step else { return None };
    let name = input.name_of(node);
    let median = median_weight(input.members);
    (weight * LIGHT_FACTOR <= median).then(|| {
        let all: usize = input.ring.lists().iter().map(Vec::len).sum();
        format!(
            "{name} joins with weight {weight}, far below the members' median of {median}, and gets {} of {all} \
             replicas: for an equal share, run `plan clear`, then `node join {name} --weight {median}`",
            movement.of(node).after
        )
    })
}

fn other_zone(input: &PlannerInput<'_>, lost: NodeId, replacement: NodeId) -> Option<String> {
    let lost = input.members.get(&lost)?;
    let replacement = input.waiting.get(&replacement)?;
    (lost.zone != replacement.zone).then(|| {
        format!(
            "{} replaces {} in zone {} but is configured for zone {}: if that is correct, stage `node \
             zone {} {}` afterwards",
            replacement.name, lost.name, lost.zone, replacement.zone, replacement.name, replacement.zone
        )
    })
}

fn new_zones(input: &PlannerInput<'_>, draft: &Draft<'_>) -> Vec<String> {
    let known: BTreeSet<&Name> = input.members.values().map(|member| &member.zone).collect();
    let new = draft.members.values().filter(|member| !input.local_quorums && !known.contains(&member.zone));
    new.map(|member| format!("{} adds a new zone, {}", member.name, member.zone)).collect()
}

/// Without a node's report, its replica sizes are estimated from other nodes and its free space is not
/// checked.
fn unknown_sizes(input: &PlannerInput<'_>, movement: &Movement) -> Option<String> {
    let involved = movement.moves.iter().flat_map(|moved| moved.before.iter().chain(&moved.after));
    let silent: BTreeSet<NodeId> = involved.copied().filter(|&node| input.load(node).is_none()).collect();
    let silent: Vec<String> = silent.into_iter().map(|node| input.name_of(node)).collect();
    (!silent.is_empty()).then(|| {
        format!(
            "sizes are estimated and free space is unchecked for nodes that have not reported: {}",
            silent.join(", ")
        )
    })
}
