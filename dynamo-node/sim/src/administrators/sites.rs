//! Adds and removes sites and their nodes, and cancels those operations in each phase.

use std::collections::VecDeque;

use dynamo_types::wire::plan::Change;

use super::{AdminAction, has_staged, is_member, names, replication, waiting};
use crate::world::World;

/// The steps of a change to one site, if an administrator wants one now.
pub(super) fn choose_next(world: &mut World) -> Option<VecDeque<AdminAction>> {
    let state = world.current_state();
    if !state.local_quorums || state.transition.is_some() || state.limits.is_paused || world.rng.chance(300) {
        return None;
    }
    let clear = has_staged(world).then_some(AdminAction::Clear);
    let changes = changes(world);
    let commit = [AdminAction::Plan, AdminAction::Commit { insist: world.rng.chance(500) }];
    Some(
        clear
            .into_iter()
            .chain(replication::interrupted(world, AdminAction::Stage(changes), commit))
            .collect(),
    )
}

pub(super) fn changes(world: &mut World) -> Vec<Change> {
    let site = world.rng.index(world.setup.zones);
    let members = names(world, |at| world.setup.site_of(at) == site && is_member(world, at));
    let mut joiners = names(world, |at| world.setup.site_of(at) == site);
    joiners.retain(|name| waiting(world).contains(name));
    let is_leave = |change: &Change| matches!(change, Change::Leave { node } if members.contains(node));
    // The checks need site 0, and leaves that are staged one by one could retire it.
    let is_needed = site == 0
        && world.current_state().staged.iter().filter(|staged| is_leave(&staged.change)).count() + 2
            >= members.len();
    let rng = &mut world.rng;
    if members.is_empty() || (!joiners.is_empty() && rng.chance(700)) {
        joiners.into_iter().map(|node| Change::Join { node, weight: 1, zone: None }).collect()
    } else if site > 0 && rng.chance(500) {
        members.into_iter().map(|node| Change::Leave { node }).collect()
    } else if members.len() > 3 && rng.chance(700) && !is_needed {
        vec![Change::Leave { node: rng.pick(&members) }]
    } else {
        vec![Change::Weight { node: rng.pick(&members), weight: rng.pick(&[2, 3, 4]) }]
    }
}
