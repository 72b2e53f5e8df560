//! Previews staged ring changes (Dynamo §4.9).
//!
//! These are pure functions of a [`PlannerInput`]: [`check_with`] validates changes, [`make`] computes their plan, and
//! [`propose()`] suggests alternatives. Local observations affect only estimates and blockers, so every node
//! computes the same ring and plan id (invariant M2).

mod arrange;
mod blockers;
mod check;
mod draft;
mod estimate;
mod holders;
mod input;
mod propose;
mod rejection;
mod risk;
mod sites;
mod survey;
mod takeover;
mod warnings;
mod weights;
mod zone_loss;

#[cfg(test)]
mod tests;

pub(crate) use check::check_with;
pub(crate) use input::{ListRules, Observed, PlannerInput, WaitingNode};
pub(crate) use propose::propose;
pub(crate) use risk::{Evidence, loss_risk};
pub(crate) use takeover::indispensable;

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::error::Failure;
use dynamo_types::id::{NodeId, PlanId};
use dynamo_types::wire::plan::{Change, Plan};
use dynamo_types::wire::protocol::encode_oldest;
use dynamo_types::wire::replication::PlanQuery;

use crate::metadata::Member;
use crate::ring::Ring;
use draft::Draft;
use estimate::Movement;
use rejection::Rejection;

/// The result of planning.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Target {
    /// The final members.
    pub(crate) members: BTreeMap<NodeId, Member>,
    /// New members, including replacements.
    pub(crate) joining: BTreeSet<NodeId>,
    /// Members that hand over their data and leave.
    pub(crate) leaving: BTreeSet<NodeId>,
    /// Members that are replaced or removed.
    pub(crate) lost: BTreeSet<NodeId>,
    /// The final replica lists.
    pub(crate) ring: Ring,
    /// The final replication factor.
    pub(crate) replicas: u8,
    /// The summary for operators, with estimates.
    pub(crate) plan: Plan,
}

/// Plans these changes. With no changes, the plan only rebalances the ring.
///
/// # Errors
///
/// [`Failure::Conflict`] or [`Failure::Refused`] if the changes are invalid under the current metadata.
pub(crate) fn make(input: &PlannerInput<'_>, changes: &[Change]) -> Result<Target, Failure> {
    let failure = |rejection: Rejection| rejection.into_failure("nothing was planned");
    let draft = Draft::of(input, changes.iter()).and_then(Draft::validated).map_err(failure)?;
    let assigned = arrange::assigned_lists(input, &draft).map_err(failure)?;
    let (mut ring, ideals) = arrange::arrange(input, &draft)
        .map_err(|none| Failure::Refused { reason: format!("{none}: nothing was planned") })?;
    for (partition, list) in assigned {
        ring.replace(partition, list);
    }
    let ring = ring.without_primaries(|node| arrange::is_excluded(input, &draft, node));
    let plan = plan(input, changes, &draft, &ring, &ideals);
    let Draft { members, joining, leaving, lost, quorum, .. } = draft;
    Ok(Target { members, joining, leaving, lost, ring, replicas: quorum.n(), plan })
}

/// The plan of further changes on top of the staged ones.
pub(crate) fn preview<'a>(
    mut input: PlannerInput<'a>,
    mut staged: Vec<Change>,
    new: &'a PlanQuery,
) -> Result<Plan, Failure> {
    input.local_quorums |= new.assumes_local_quorums;
    if *new != PlanQuery::default() {
        check_with(&mut input, &staged, new)?;
        staged.extend_from_slice(&new.changes);
    }
    Ok(make(&input, &staged)?.plan)
}

fn plan(
    input: &PlannerInput<'_>,
    changes: &[Change],
    draft: &Draft<'_>,
    after: &Ring,
    ideal_millireplicas: &BTreeMap<NodeId, u64>,
) -> Plan {
    let n = draft.quorum.n();
    let movement = Movement::between(input, draft, after);
    let (live_replicas_least, live_replicas_examples) = survey::live_replicas_least(input, draft, after);
    let risk = loss_risk(input, &draft.lost);
    Plan {
        id: id(input, draft, after),
        cluster: input.cluster,
        base_ring_version: input.ring_version,
        changes: changes.to_vec(),
        shares: movement.shares(input, draft),
        pairs: movement.pairs(),
        replicas_moved: movement.replicas_moved(),
        replicas_moved_least: movement.replicas_moved_least(),
        time_ms: movement.time_ms(input.limits.bytes_per_second),
        live_replicas_least,
        live_replicas_examples,
        zoned_before: survey::zoned(input.ring, input.members, input.quorum.n()),
        zoned_after: survey::zoned(after, &draft.members, n),
        skew_before_permille: survey::skew_permille(input.ring, &survey::ideals_before(input)),
        skew_after_permille: survey::skew_permille(after, ideal_millireplicas),
        blockers: blockers::blockers(input, draft, &movement, risk.as_ref()),
        warnings: takeover::warning(input, draft)
            .into_iter()
            .chain(warnings::warnings(input, draft, &movement, after))
            .collect(),
        moves: movement.moves,
        risk,
    }
}

/// The first 64 bits of a hash of the base version, changes and resulting ring. Changes are hashed in
/// canonical order, so the order of staging does not affect the id.
fn id(input: &PlannerInput<'_>, draft: &Draft<'_>, after: &Ring) -> PlanId {
    let named = (input.cluster, input.ring_version, &draft.steps, after.lists());
    let hash = blake3::hash(&match input.superseded.and_then(|state| state.transition.as_ref()) {
        // Other partitions may go on moving while the operator reads the plan.
        Some(old) => encode_oldest(&(old.operation, old.is_cancelled, &draft.steps)).1,
        None => encode_oldest(&named).1,
    });
    PlanId(u64::from_be_bytes(*hash.as_bytes().first_chunk().expect("a hash has 32 bytes")))
}
