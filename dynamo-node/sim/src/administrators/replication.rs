//! How administrators change the replication factor, and cancel such a change.

use std::collections::VecDeque;

use dynamo_core::metadata::ClusterState;
use dynamo_types::id::NodeId;
use dynamo_types::wire::cluster::Phase;
use dynamo_types::wire::plan::{Change, Plan};

use super::{AdminAction, Administrators, healthy, lost, remove_or_replace, waiting};
use crate::disk::Stop;
use crate::event::Alarm;
use crate::world::World;

/// How often an administrator polls an operation for its [`Point`].
const POLL_US: u64 = 10_000;

/// Where an operation is cancelled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Point {
    /// A partition is in this phase.
    Phase(Phase),
    /// A partition has moved.
    Settled,
    /// A partition has moved, and a former owner is then stopped so that it cannot move back.
    FormerOwnerDown,
}

impl Administrators {
    /// The reason why the final checks cannot assume a fixed ring and N yet, if any.
    pub fn unfinished(&self, world: &World) -> Option<&'static str> {
        if super::tuning::reset(world).is_some() {
            return Some("a bucket has its own quorums");
        }
        if self.all.iter().any(|administrator| administrator.pending_call.is_some()) {
            return Some("an administrator waits for a response");
        }
        self.restores_replicas(world).then_some("the replica lists differ in length")
    }

    /// Whether a plan has to give all lists the cluster's N again.
    pub(super) fn restores_replicas(&self, world: &World) -> bool {
        // Below N=3 a majority is all replicas, so no request can ask for all of a longer list.
        let may_stay = self.leaves_mixed && world.current_state().quorum.n() >= 3;
        world.setup.changes_replicas() && !may_stay && world.has_mixed_factors()
    }

    /// Cancels the running operation if it has reached `point`, and otherwise polls again.
    pub(super) fn interrupt(&mut self, world: &mut World, number: usize, point: Point) {
        let Some(administrator) = self.all.get_mut(number) else { return };
        let state = world.current_state();
        let transition = match &state.transition {
            Some(transition) if !state.limits.is_paused => transition,
            _ => return self.done(world, number),
        };
        let is_reached = match point {
            Point::Phase(phase) => transition.moves.values().any(|moving| moving.phase == phase),
            Point::Settled | Point::FormerOwnerDown => !transition.settled.is_empty(),
        };
        if !is_reached {
            return world.alarm(POLL_US, Alarm::Administrator(number));
        }
        administrator.queue = [AdminAction::Cancel(transition.operation)].into();
        let victim = former_owner(state).and_then(|node| world.position_of(node));
        let mut wait_us = 0;
        if let Some(victim) = victim
            && point == Point::FormerOwnerDown
            && self.has_faults
        {
            wait_us = world.setup.config.down_after_ms * 1_000 + 300_000;
            world.had_faults = true;
            world.stop(victim, Stop::Killed);
            world.alarm(wait_us + 1_500_000, Alarm::Restart(victim));
        }
        world.alarm(wait_us, Alarm::Administrator(number));
    }
}

/// The N that a plan leads to. Its own lists are shorter if it has too few members.
pub(super) fn planned_factor(world: &World, plan: &Plan) -> usize {
    let state = world.current_state();
    let wanted = state.replication.staged.as_ref().map_or(state.quorum.n(), |staged| staged.replicas);
    let replicas: u32 = plan.shares.iter().map(|share| share.replicas_after).sum();
    usize::from(wanted).max((replicas / state.partitions.count()) as usize)
}

/// A node that has given up a partition in the running operation.
fn former_owner(state: &ClusterState) -> Option<NodeId> {
    state.transition.as_ref()?.settled.iter().find_map(|(&partition, before)| {
        before.iter().copied().find(|node| !state.ring.owners(partition).contains(node))
    })
}

/// The steps of a change of N, if an administrator wants one now.
pub(super) fn choose_next(world: &mut World) -> Option<VecDeque<AdminAction>> {
    let state = world.current_state();
    if !world.setup.changes_replicas() || state.transition.is_some() || state.limits.is_paused {
        return None;
    }
    let commit = [AdminAction::Plan, AdminAction::Commit { insist: world.rng.chance(500) }];
    if world.has_mixed_factors() && world.rng.chance(300) {
        return Some(commit.into());
    }
    let stage = stage(world)?;
    if !world.rng.chance(700) {
        return None;
    }
    Some(interrupted(world, stage, commit))
}

/// The steps of an operation that may be cancelled at some point.
pub(super) fn interrupted(
    world: &mut World,
    stage: AdminAction,
    commit: [AdminAction; 2],
) -> VecDeque<AdminAction> {
    let points =
        [Point::Phase(Phase::Joint), Point::Phase(Phase::Handover), Point::Settled, Point::FormerOwnerDown];
    let point = points.get(world.rng.index(2 * points.len())).copied();
    // A few partitions at a time leave some in every phase.
    let is_limited = point.is_some() && world.rng.chance(500);
    let limit = is_limited.then(|| AdminAction::Limit(0, world.rng.pick(&[2, 4])));
    limit.into_iter().chain([stage]).chain(commit).chain(point.map(AdminAction::Interrupt)).collect()
}

/// Stages a different N with the joins that it needs, and sometimes other membership changes.
fn stage(world: &mut World) -> Option<AdminAction> {
    let lost = lost(world);
    let mut healthy = healthy(world);
    let mut waiting = waiting(world);
    let mut factors = world.setup.replication_factors.clone();
    factors.retain(|&n| {
        n != world.current_state().quorum.n() && usize::from(n) <= healthy.len() + waiting.len()
    });
    let rng = &mut world.rng;
    let replicas = *factors.get(rng.index(factors.len()))?;
    let n = usize::from(replicas);
    if !lost.is_empty() {
        return Some(AdminAction::StageReplicas(
            remove_or_replace(rng, &lost, &healthy, &waiting, n),
            replicas,
        ));
    }
    let joins = (n.saturating_sub(healthy.len()) + usize::from(rng.chance(200))).min(waiting.len());
    let mut changes: Vec<Change> =
        waiting.drain(..joins).map(|node| Change::Join { node, weight: 1, zone: None }).collect();
    while !healthy.is_empty() && healthy.len() + joins > n && rng.chance(250) {
        changes.push(Change::Leave { node: healthy.swap_remove(rng.index(healthy.len())) });
    }
    Some(AdminAction::StageReplicas(changes, replicas))
}
