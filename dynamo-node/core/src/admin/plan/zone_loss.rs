//! Warns if the loss of a single zone would stop requests or metadata changes.

use std::collections::BTreeSet;

use dynamo_types::id::{Name, NodeId};

use super::draft::Draft;
use crate::ring::Ring;
use crate::ring::phase::majority_of;

/// The warnings for the ring after the plan. With one zone there is nothing to choose.
pub(super) fn warnings(draft: &Draft<'_>, after: &Ring) -> Vec<String> {
    let zones: BTreeSet<&Name> = draft.members.values().map(|member| &member.zone).collect();
    if zones.len() < 2 {
        return Vec::new();
    }
    let zone_of = |node: &NodeId| draft.members.get(node).map(|member| &member.zone);
    let quorum = draft.quorum;
    let members = draft.members.len();
    let mut without_quorum = Vec::new();
    let mut without_majority = Vec::new();
    let mut most = 0;
    for zone in zones {
        let survivors = |list: &[NodeId]| list.iter().filter(|node| zone_of(node) != Some(zone)).count();
        let needed = usize::from(quorum.r().max(quorum.w()));
        let short = after.lists().iter().filter(|list| survivors(list) < needed).count();
        if short > 0 {
            without_quorum.push(zone.as_str());
            most = most.max(short);
        }
        if draft.members.values().filter(|member| member.zone != *zone).count() < majority_of(members) {
            without_majority.push(zone.as_str());
        }
    }
    let quorums = (!without_quorum.is_empty()).then(|| {
        format!(
            "losing zone {} would leave up to {most} of {} partitions without a quorum of replicas ({quorum})",
            without_quorum.join(" or "),
            after.lists().len()
        )
    });
    // One of two sites always has at least half.
    let advice = if draft.sites().iter().len() == 2 {
        ""
    } else {
        ": keep fewer than half of the members in each zone"
    };
    let majority = (!without_majority.is_empty()).then(|| {
        format!(
            "losing zone {} would lose the metadata majority ({} of {members} members), which ring, bucket \
             and token changes need{advice}",
            without_majority.join(" or "),
            majority_of(members)
        )
    });
    quorums.into_iter().chain(majority).collect()
}
