//! What an operator does to make the cluster healthy again, following the advice that the product prints.

use std::collections::VecDeque;

use shared::id::Name;
use shared::wire::plan::Change;

use super::{AdminAction, has_staged, healthy, lost, names, tuning, waiting};
use crate::rng::Rng;
use crate::world::World;

/// How long an operation may run before the operator cancels it because a node is lost.
const CANCEL_AFTER_US: u64 = 10_000_000;

pub(super) fn remove_or_replace(
    rng: &mut Rng,
    lost: &[Name],
    healthy: &[Name],
    waiting: &[Name],
    n: usize,
) -> Vec<Change> {
    if lost.len() > 1 {
        // All in one plan, since a transfer would wait for any that stays.
        let needed = n.saturating_sub(healthy.len());
        let mut successors = waiting.iter().take(needed + rng.index(lost.len())).cloned();
        let change = |node: Name| match successors.next() {
            Some(by) => Change::Replace { node, by },
            None => Change::Remove { node },
        };
        return if waiting.len() < needed { Vec::new() } else { lost.iter().cloned().map(change).collect() };
    }
    let node = rng.pick(lost);
    if !waiting.is_empty() && (healthy.len() < n || rng.chance(500)) {
        vec![Change::Replace { node, by: rng.pick(waiting) }]
    } else if healthy.len() >= n {
        vec![Change::Remove { node }]
    } else {
        Vec::new()
    }
}

/// Replaces or removes the lost nodes of each site. A site that cannot keep N nodes is retired.
fn declare_lost(world: &mut World, n: usize) -> Vec<Change> {
    let mut changes = Vec::new();
    for site in 0..world.setup.zones.max(1) {
        let local = names(world, |at| world.setup.site_of(at) == site);
        let [lost, healthy, waiting] = [lost, healthy, waiting]
            .map(|all| all(world).into_iter().filter(|name| local.contains(name)).collect::<Vec<_>>());
        if site > 0 && healthy.len() + waiting.len() < n {
            changes.extend(lost.into_iter().map(|node| Change::Remove { node }));
            changes.extend(healthy.into_iter().map(|node| Change::Leave { node }));
        } else if !lost.is_empty() {
            changes.extend(remove_or_replace(&mut world.rng, &lost, &healthy, &waiting, n));
        }
    }
    changes
}

/// The actions that the cluster still needs.
pub(super) fn next_actions(
    world: &mut World,
    restores_replicas: bool,
    has_faults: bool,
) -> VecDeque<AdminAction> {
    let state = world.current_state();
    let (limits, n) = (state.limits, state.quorum.n());
    if world.has_lost_majority() {
        // During a network partition, both sides could be overridden.
        let may_override = state.transition.is_none() && !has_faults;
        return may_override
            .then(|| AdminAction::PlanOverride(declare_lost(world, n.into())))
            .into_iter()
            .collect();
    }
    if limits.is_paused {
        return [AdminAction::Pause(false)].into();
    }
    let takes_too_long = state.partitions.count() / limits.partitions_at_once.max(1) > 16;
    if limits.bytes_per_second != 0 || takes_too_long {
        return [AdminAction::Limit(0, 64)].into();
    }
    let has_lost = !lost(world).is_empty();
    if !has_lost && (!restores_replicas || tuning::reset(world).is_some()) {
        return tuning::reset(world).into_iter().collect();
    }
    if let Some(transition) = &state.transition {
        let began_us = world.registry.begun.get(&transition.operation).copied().unwrap_or(0);
        let may_cancel = world.now_us > began_us + CANCEL_AFTER_US
            && !world.are_losses_declared()
            && !transition.is_cancelled;
        return may_cancel.then_some(AdminAction::Cancel(transition.operation)).into_iter().collect();
    }
    let mut queue: VecDeque<AdminAction> =
        has_staged(world).then_some(AdminAction::Clear).into_iter().collect();
    if has_lost {
        let fits = |n: &u8| usize::from(*n) <= healthy(world).len() + waiting(world).len();
        // N may have grown after the loss, so that too few machines are left for it.
        let smaller =
            world.setup.replication_factors.iter().copied().filter(fits).max().filter(|_| !fits(&n));
        let changes = declare_lost(world, smaller.unwrap_or(n).into());
        queue.extend(smaller.and_then(|_| tuning::reset(world)));
        queue.push_back(match smaller {
            Some(replicas) => AdminAction::StageReplicas(changes, replicas),
            None => AdminAction::Stage(changes),
        });
    }
    queue.extend([AdminAction::Plan, AdminAction::Commit { insist: true }]);
    queue
}
