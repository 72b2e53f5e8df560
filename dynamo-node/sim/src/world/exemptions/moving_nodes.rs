//! The [limit](../../../../../shared/docs/reference/concepts.md#limits) "Ring changes":
//!
//! > Nodes that are leaving do not count towards the two that a write needs.
//!
//! One of the two must not be about to receive the key's partition.

use dynamo_core::metadata::Status;

use crate::world::{World, quorum_of};

/// The members of the first site that stay, however the running operation ends.
pub(crate) fn staying(world: &World, gone: &[usize]) -> Vec<usize> {
    let status =
        |at: usize| world.current_state().members.get(&world.machine(at).me.node).map(|member| member.status);
    world
        .members_in(0)
        .into_iter()
        .filter(|at| !gone.contains(at) && status(*at) == Some(Status::Active))
        .collect()
}

/// Whether plain writes must succeed without these machines.
pub(crate) fn has_write_quorum(world: &World, gone: &[usize]) -> bool {
    let state = world.current_state();
    let mut left: Vec<_> = staying(world, gone).into_iter().map(|at| world.machine(at).me.node).collect();
    let is_cancelled = state.transition.as_ref().is_some_and(|transition| transition.is_cancelled);
    let is_joiner = |&at: &usize| {
        !is_cancelled
            && state
                .members
                .get(&world.machine(at).me.node)
                .is_some_and(|member| member.status == Status::Joining)
    };
    let joiners = world.members_in(0).into_iter().filter(|at| !gone.contains(at)).filter(is_joiner);
    let writers = left.len() + joiners.count();
    // Coordinators are found along the ring, and a new owner does not coordinate (X1).
    left.retain(|node| state.ring.lists().iter().any(|list| list.contains(node)));
    let has_coordinators =
        state.partitions.iter().map(|partition| state.placed(partition)).all(|placed| {
            left.iter().any(|node| placed.readers().contains(node) || !placed.is_holder(*node))
        });
    let of_buckets = state.buckets.values().filter_map(|bucket| bucket.w);
    has_coordinators
        && world
            .lists()
            .map(|list| quorum_of(state, list).w())
            .chain(of_buckets)
            .all(|w| usize::from(w) <= writers)
}
