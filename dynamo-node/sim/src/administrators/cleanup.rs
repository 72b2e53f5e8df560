//! What an operator does to make the cluster healthy again, following the advice that the product prints.

use std::collections::VecDeque;

use dynamo_core::metadata::Member;
use dynamo_types::id::{Name, NodeId};
use dynamo_types::wire::plan::Change;

use super::{AdminAction, gone, has_staged, tuning};
use crate::rng::Rng;
use crate::world::World;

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

/// The actions that the cluster still needs.
pub(super) fn next_actions(world: &mut World, restores_replicas: bool) -> VecDeque<AdminAction> {
    if !world.are_losses_declared() {
        return follow_advice(world).unwrap_or_default();
    }
    let state = world.current_state();
    let limits = state.limits;
    if limits.is_paused {
        return [AdminAction::Pause(false)].into();
    }
    let takes_too_long = state.partitions.count() / limits.partitions_at_once.max(1) > 16;
    if limits.bytes_per_second != 0 || takes_too_long {
        return [AdminAction::Limit(0, 64)].into();
    }
    if state.transition.is_some() {
        return VecDeque::new();
    }
    if !restores_replicas || tuning::reset(world).is_some() {
        return tuning::reset(world).into_iter().collect();
    }
    let clear = has_staged(world).then_some(AdminAction::Clear);
    clear.into_iter().chain([AdminAction::Plan, AdminAction::Commit { insist: true }]).collect()
}

/// The operator knows only which machines are gone. It asks any member, and acts if the advice names just those.
fn follow_advice(world: &mut World) -> Option<VecDeque<AdminAction>> {
    let asked = super::pick_machine(world);
    let gone = gone(world);
    let prefers_cancelling = world.rng.chance(500);
    let machine = world.machine(asked);
    let node = machine.node.as_ref()?;
    let now = machine.now(world.now_us);
    let advice = node.recovery(now)?;
    let state = &node.metadata()?.state;
    let is_named = |name: &Name| advice.changes.iter().any(|change| change.node() == name);
    let is_right = |(&id, member): (&NodeId, &Member)| {
        state.is_lost(id) || is_named(&member.name) == gone.contains(&member.name)
    };
    if !state.members.iter().all(is_right) {
        return None;
    }
    if let Some(transition) = &state.transition {
        // An operation that does not say that it waits has to end by itself.
        let Some(stall) = node.stall(now) else {
            return (state.limits.bytes_per_second != 0).then(|| [AdminAction::Limit(0, 64)].into());
        };
        if stall.contains("transfer resume") {
            return Some([AdminAction::Pause(false)].into());
        }
        if stall.contains("op cancel") && prefers_cancelling {
            return Some([AdminAction::Cancel(transition.operation)].into());
        }
    }
    if let Some((name, _)) = advice.unreplaced.first() {
        let site = world.setup.site_of(world.machines.iter().position(|machine| machine.me.name == *name)?);
        world.provide_spare(site);
        return None;
    }
    if !advice.has_majority {
        return Some([AdminAction::PlanOverride { insist: advice.may_lose_writes }].into());
    }
    let commit = [
        AdminAction::Stage(advice.changes),
        AdminAction::Plan,
        AdminAction::Commit { insist: advice.may_lose_writes },
    ];
    Some(advice.must_clear.then_some(AdminAction::Clear).into_iter().chain(commit).collect())
}
