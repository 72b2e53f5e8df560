//! Carries the goal of a superseded operation into the plan that declares members lost.

use std::collections::BTreeSet;

use dynamo_types::id::{Name, NodeId};
use dynamo_types::wire::plan::Change;

use super::draft::Draft;
use super::input::PlannerInput;
use crate::metadata::Member;

/// Joiners keep joining and leavers keep leaving, unless that would leave a site with fewer than N members.
pub(super) fn inherit(input: &PlannerInput<'_>, draft: &mut Draft<'_>) {
    let Some((state, old)) = input.superseded.and_then(|state| Some((state, state.transition.as_ref()?)))
    else {
        return;
    };
    draft.lost.extend(state.members.keys().filter(|&&node| state.is_lost(node)));
    draft.members.retain(|node, _| !draft.lost.contains(node));
    if !old.is_cancelled
        && input.replicas.is_none()
        && let Some(resize) = state.replication.operations.get(&old.operation)
        && (resize.to < resize.from || usize::from(resize.to) <= draft.members.len())
    {
        draft.quorum = input.quorum.resized(resize.to).unwrap_or(input.quorum);
    }
    let goal = if old.is_cancelled { &old.origin } else { &old.target };
    let is_lasting = |site| {
        [&old.origin, goal].iter().all(|members| members.values().any(|one| input.site_of(one) == site))
    };
    let sites: BTreeSet<Option<&Name>> = draft.members.values().map(|member| input.site_of(member)).collect();
    let has_lasting_site = sites.iter().any(|&site| is_lasting(site));
    for site in sites {
        let local =
            draft.members.iter().filter(|(_, member)| input.site_of(member) == site).map(|(&node, _)| node);
        let (staying, departing): (Vec<NodeId>, Vec<NodeId>) =
            local.partition(|node| goal.contains_key(node) || draft.joining.contains(node));
        if staying.len() >= usize::from(draft.quorum.n()) {
            draft.leaving.extend(departing);
        } else if has_lasting_site && !is_lasting(site) {
            draft
                .leaving
                .extend(departing.into_iter().chain(staying).filter(|node| !draft.joining.contains(node)));
        }
    }
    draft.members.retain(|node, _| !draft.leaving.contains(node));
}

pub(super) fn warning(input: &PlannerInput<'_>, draft: &Draft<'_>) -> Option<String> {
    let state = input.superseded?;
    let old = state.transition.as_ref()?;
    let mut parts = vec![format!("this plan supersedes operation {}", old.operation)];
    for (&node, Member { name, .. }) in &state.members {
        if draft.leaving.contains(&node) {
            parts.push(format!("{name} leaves"));
        } else if draft.members.contains_key(&node)
            && old.origin.contains_key(&node) != old.target.contains_key(&node)
        {
            parts.push(format!("{name} will be a member"));
        }
    }
    Some(parts.join("; "))
}

/// The lost members that need a replacement, because their site would have fewer than N members without one.
pub(crate) fn indispensable(input: &PlannerInput<'_>, removals: &[Change]) -> Vec<NodeId> {
    let Ok(draft) = Draft::of(input, removals.iter()) else { return Vec::new() };
    let mut sites: Vec<Option<&Name>> = draft.members.values().map(|member| input.site_of(member)).collect();
    let mut needed = Vec::new();
    for (&node, member) in input.members.iter().filter(|(node, _)| draft.lost.contains(node)) {
        let site = input.site_of(member);
        if (1..usize::from(draft.quorum.n())).contains(&sites.iter().filter(|other| **other == site).count())
        {
            sites.push(site);
            needed.push(node);
        }
    }
    needed
}
