//! Previews staged ring changes (Dynamo §4.9).
//!
//! These are pure functions of a [`Ground`]: [`check_with`] validates changes, [`make`] computes their plan, and
//! [`propose()`] suggests alternatives. Local observations affect only estimates and blockers, so every node
//! computes the same ring and plan id (invariant M2).

mod blockers;
mod check;
mod draft;
mod estimate;
mod ground;
mod propose;
mod rejection;
mod survey;
mod warnings;
mod weights;
mod zone_loss;

#[cfg(test)]
mod tests;

pub(crate) use check::check_with;
pub(crate) use ground::{Ground, ListRules, Newcomer, Observed};
pub(crate) use propose::propose;

use std::collections::{BTreeMap, BTreeSet};

use shared::error::Failure;
use shared::id::{NodeId, PlanId};
use shared::wire::plan::{Change, Plan};
use shared::wire::protocol::encode_oldest;

use crate::ring::Ring;
use crate::ring::placement::{Placement, rearrange};
use crate::state::Member;
use draft::Draft;
use estimate::Flow;

/// Where changes lead.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Target {
    /// The members when all is done.
    pub(crate) members: BTreeMap<NodeId, Member>,
    /// Who becomes a member, successors included.
    pub(crate) joining: BTreeSet<NodeId>,
    /// Who hands over and goes.
    pub(crate) leaving: BTreeSet<NodeId>,
    /// Who is replaced or removed.
    pub(crate) lost: BTreeSet<NodeId>,
    /// Who is to hold what.
    pub(crate) ring: Ring,
    /// The same for people, with estimates.
    pub(crate) plan: Plan,
}

/// What these changes would do. Of no changes: evens out what is there, if anything.
///
/// # Errors
/// [`Failure::Conflict`] or [`Failure::Refused`] where they do not fit what is declared (any more).
pub(crate) fn make(ground: &Ground<'_>, changes: &[Change]) -> Result<Target, Failure> {
    let draft = Draft::of(ground, changes.iter())
        .and_then(Draft::validated)
        .map_err(|rejection| rejection.into_failure("nothing was planned"))?;
    let candidates = draft.candidates();
    let n = survey::replicas(draft.quorum, candidates.len());
    let placement = rearrange(&draft.inherited(), &candidates, n)
        .map_err(|none| Failure::Refused { reason: format!("{none}: nothing was planned") })?;
    let plan = plan(ground, changes, &draft, &placement);
    let Draft { members, joining, leaving, lost, .. } = draft;
    Ok(Target { members, joining, leaving, lost, ring: placement.ring, plan })
}

/// The plan of further changes on top of the staged ones.
pub(crate) fn preview(
    mut ground: Ground<'_>,
    mut staged: Vec<Change>,
    changes: &[Change],
    replicas: Option<u8>,
) -> Result<Plan, Failure> {
    if !changes.is_empty() || replicas.is_some() {
        check_with(&mut ground, &staged, changes, replicas)?;
        staged.extend_from_slice(changes);
    }
    Ok(make(&ground, &staged)?.plan)
}

fn plan(ground: &Ground<'_>, changes: &[Change], draft: &Draft<'_>, placement: &Placement) -> Plan {
    let (after, n) = (&placement.ring, draft.quorum.n());
    let flow = Flow::between(ground, draft, after);
    let (live_replicas_least, live_replicas_examples) = survey::live_replicas_least(ground, draft, after);
    Plan {
        id: id(ground, draft, after),
        cluster: ground.cluster,
        base_ring_version: ground.ring_version,
        changes: changes.to_vec(),
        shares: flow.shares(ground, draft),
        pairs: flow.pairs(),
        replicas_moved: flow.replicas_moved(),
        replicas_moved_least: flow.replicas_moved_least(),
        time_ms: flow.time_ms(ground.limits.bytes_per_second),
        live_replicas_least,
        live_replicas_examples,
        zoned_before: survey::zoned(ground.ring, ground.members, ground.quorum.n()),
        zoned_after: survey::zoned(after, &draft.members, n),
        skew_before_permille: survey::skew_permille(ground.ring, &survey::ideals_before(ground)),
        skew_after_permille: survey::skew_permille(after, &placement.ideal_millireplicas),
        blockers: blockers::blockers(ground, draft, &flow),
        warnings: warnings::warnings(ground, draft, &flow, after),
        moves: flow.moves,
    }
}

/// The first 64 bits of a hash over base, changes and result. Changes count in an order of their own, so that it is the
/// same plan whoever staged first.
fn id(ground: &Ground<'_>, draft: &Draft<'_>, after: &Ring) -> PlanId {
    let named = (ground.cluster, ground.ring_version, &draft.steps, after.lists());
    let hash = blake3::hash(&encode_oldest(&named).1);
    PlanId(u64::from_be_bytes(*hash.as_bytes().first_chunk().expect("a hash has 32 bytes")))
}
