//! The rules and warnings for plans of a cluster with local quorums (rule P20).

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::{Name, NodeId};

use super::draft::{Draft, Step};
use super::input::PlannerInput;
use super::rejection::Rejection;
use crate::metadata::Member;

fn zones(members: &BTreeMap<NodeId, Member>) -> BTreeSet<&Name> {
    members.values().map(|member| &member.zone).collect()
}

/// Whether there are several sites before, during or after the change.
pub(super) fn are_involved(input: &PlannerInput<'_>, draft: &Draft<'_>) -> bool {
    let during =
        input.members.iter().filter(|(node, _)| !draft.members.contains_key(node)).chain(&draft.members);
    input.local_quorums
        && (zones(input.members).len() > 1
            || !during.is_sorted_by(|(_, one), (_, other)| one.zone == other.zone))
}

/// Whether the plan adds or removes a site. Every owner that stays then takes part.
pub(super) fn are_changed(input: &PlannerInput<'_>, draft: &Draft<'_>) -> bool {
    are_involved(input, draft) && zones(input.members) != zones(&draft.members)
}

/// Refuses a change that no further change could make valid. Sites may be incomplete while their nodes are staged.
pub(super) fn check(input: &PlannerInput<'_>, draft: &Draft<'_>) -> Result<(), Rejection> {
    if !are_involved(input, draft) {
        return Ok(());
    }
    let refuse =
        |what: &str, hint: &str| Err(Rejection::refused(format!("with replicas per zone, {what}"), hint));
    let n = draft.quorum.n();
    let after = zones(&draft.members);
    if input.quorum.n() != n || input.lists.values().any(|rules| rules.n != n) {
        return refuse(
            "their number can change only while there is one zone",
            "change it in a plan of its own, without other sites",
        );
    }
    if draft.steps.iter().any(|step| matches!(step, Step::Zone { .. })) {
        return refuse(
            "a node cannot change its zone",
            "stage `node leave`, and join a new node in the other zone",
        );
    }
    let is_elsewhere = |(lost, by): (&NodeId, &NodeId)| {
        input.members.get(lost).map(|lost| &lost.zone) != input.waiting.get(by).map(|by| &by.zone)
    };
    if draft.replacements.iter().any(is_elsewhere) {
        return refuse(
            "a replacement must be in the zone of the node that it replaces",
            "set `zone` in its configuration",
        );
    }
    if after.iter().any(|zone| input.no_primary_zones.contains(zone)) {
        return refuse("every zone has primaries of its own", "clear `--no-primaries-in` with `cluster set`");
    }
    let is_complete = |zone: &&Name| {
        let is_in_zone = |node| input.members.get(node).is_some_and(|member| member.zone == **zone);
        input.ring.lists().iter().all(|list| list.iter().any(is_in_zone))
    };
    let mut survivors = input.members.iter().filter(|(node, _)| !draft.lost.contains(node));
    if !after.iter().any(is_complete) && survivors.any(|(_, member)| is_complete(&&member.zone)) {
        return refuse(
            "one complete site must stay, to serve requests",
            "add the new site first, and remove the old one in a second plan",
        );
    }
    Ok(())
}

/// What adding or removing a site means for applications.
pub(super) fn warnings(input: &PlannerInput<'_>, draft: &Draft<'_>) -> Vec<String> {
    if !are_changed(input, draft) {
        return Vec::new();
    }
    let before = zones(input.members);
    let after = zones(&draft.members);
    let all = if after.len() == 2 { "both sites" } else { "every site" };
    let added = after.difference(&before).map(|zone| {
        format!(
            "zone {zone} becomes a site: locks, scripts and other conditional operations will need {all}, and stop \
             while one is unreachable, unless their bucket has `--local-conditions`"
        )
    });
    let removed = before.difference(&after).map(|zone| {
        format!("zone {zone} refuses data requests as soon as this is committed: move its clients first")
    });
    added.chain(removed).collect()
}
