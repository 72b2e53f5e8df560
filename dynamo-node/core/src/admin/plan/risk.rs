//! Says which acknowledged writes may be lost if some members are given up (rule P24).
//!
//! Plans, `--force`, the advice after a failure and `health --if-lost` all ask [`loss_risk`].
//!
//! - A partition's period begins at the newest sync point of a survivor. Without one, it covers the whole history.
//! - It ends when the lost nodes stop. The survivors know only their last response, because nodes that are cut off still
//!   accept writes.
//! - A dismissed joiner counts among the W nodes until it has delivered its copies, or the survivors have sync points under
//!   the present ring.
//! - The commit stores the periods in the cluster metadata, where they stay until an administrator acknowledges them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::risk::{LossRisk, Period};
use dynamo_types::wire::status::Liveness;

use super::holders::{self, Holder, Standing};
use super::input::PlannerInput;
use crate::durable::SyncPoint;
use crate::interface::message::Integrity;
use crate::time::Now;
use crate::view::View;

/// What the members last told this node about their writes.
#[derive(Debug, Clone, Default)]
pub(crate) struct Evidence {
    pub(crate) sync_points: BTreeMap<NodeId, Arc<SyncPoint>>,
    pub(crate) hints: BTreeMap<NodeId, u64>,
    /// When each was last heard from, in cluster time.
    pub(crate) last_response_ms: BTreeMap<NodeId, u64>,
}

impl Evidence {
    pub(crate) fn of(view: View<'_>, now: Now) -> Self {
        let members = view.members;
        let now_ms = members.clocks.read(now).0;
        let mut evidence = Self { sync_points: members.sync.points.clone(), ..Self::default() };
        for &node in view.state().members.keys() {
            if let Some(summary) = members.sync.hints_of(node, now.monotonic) {
                evidence.hints.insert(node, summary.total);
            }
            if let Some(at) = members.liveness.last_response(node) {
                evidence.last_response_ms.insert(node, now_ms.saturating_sub(now.monotonic.since_ms(at)));
            }
        }
        evidence
    }
}

/// `None` if giving up these members loses no acknowledged write.
pub(crate) fn loss_risk(input: &PlannerInput<'_>, lost: &BTreeSet<NodeId>) -> Option<LossRisk> {
    let holders = sole_holders(input, lost);
    if holders.is_empty() {
        return None;
    }
    let mut periods: BTreeMap<(bool, bool), Period> = BTreeMap::new();
    for (partition, owners) in input.partitions() {
        let since_ms = sync_points(input, lost, partition).map(|point| point.at.0).max();
        let needs_fallback = !input.is_write_quorum(owners, |node| holders.contains(&node));
        let new = || Period { partitions: Vec::new(), since_ms, needs_fallback };
        let period = periods.entry((needs_fallback, since_ms.is_some())).or_insert_with(new);
        period.partitions.push(partition);
        period.since_ms = period.since_ms.min(since_ms);
    }
    let mut names: Vec<String> = holders.iter().map(|&node| input.name_of(node)).collect();
    names.sort();
    names.dedup();
    let evidence = input.evidence;
    let down = holders.iter().filter(|&&node| input.liveness(node) != Liveness::Up);
    Some(LossRisk {
        holders: names,
        periods: periods.into_values().collect(),
        hints: holders.iter().filter_map(|node| evidence.hints.get(node)).sum(),
        last_response_ms: down.filter_map(|node| evidence.last_response_ms.get(node).copied()).max(),
    })
}

/// The nodes that may have held every copy of an acknowledged write, if these members are given up.
pub(super) fn sole_holders(input: &PlannerInput<'_>, lost: &BTreeSet<NodeId>) -> BTreeSet<NodeId> {
    let write_quorum = input.ring.lists().iter().map(|list| input.rules(list).min_write_quorum).min();
    let is_in_new_site =
        |node| input.superseded.is_some_and(|state| state.is_in_new_site(state.transition.as_ref(), node));
    let members = input.members.iter().filter(|&(&node, _)| !is_in_new_site(node));
    let members: Vec<Holder<'_>> = members
        .map(|(&node, member)| Holder {
            node,
            site: input.site_of(member),
            standing: standing(input, lost, node),
        })
        .collect();
    // A dismissal changes the ring version, so a survivor with a later sync point has what the joiner shared with others.
    let has_synced_since = |(partition, _)| {
        sync_points(input, lost, partition).any(|point| point.ring_version == input.ring_version)
    };
    let is_settled = input.dismissed.is_empty() || input.partitions().all(has_synced_since);
    let dismissed = if is_settled { &BTreeSet::new() } else { &input.dismissed };
    holders::sole_holders(&members, dismissed, write_quorum.unwrap_or(1))
}

fn standing(input: &PlannerInput<'_>, lost: &BTreeSet<NodeId>, node: NodeId) -> Standing {
    if lost.contains(&node) {
        Standing::Lost
    } else if input.integrity(node) != Integrity::Intact {
        Standing::Rebuilding
    } else if input.liveness(node) != Liveness::Up {
        Standing::Unreachable
    } else {
        Standing::Intact
    }
}

/// The survivors' sync points for a partition. That of a former owner counts if an owner survives, since it deletes its
/// copy only after all owners have repaired from it.
fn sync_points<'a>(
    input: &'a PlannerInput<'_>,
    lost: &'a BTreeSet<NodeId>,
    partition: PartitionId,
) -> impl Iterator<Item = &'a SyncPoint> {
    let survives = |node: NodeId| standing(input, lost, node) == Standing::Intact;
    let has_owner = input.ring.owners(partition).iter().any(|&owner| survives(owner));
    let points = input.evidence.sync_points.iter().filter(move |&(&node, _)| has_owner && survives(node));
    points.map(|(_, point)| &**point).filter(move |point| point.partitions.binary_search(&partition).is_ok())
}
