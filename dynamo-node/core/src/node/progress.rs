//! This node's progress in a ring change, which decides when a leaving node is released.

use super::shard::Shard;
use crate::context::{Context, HintGeneration};
use crate::hint::Hints;
use crate::interface::effect::Departure;
use crate::interface::message::Progress;
use crate::interface::pending::{HandoffStep, Pending};
use crate::transfer::Transfers;
use crate::view::View;

/// The store writes that the counts of hints and old copies may not reflect.
#[derive(Debug, Clone, Copy)]
pub(super) struct StoreWrites {
    hint_generation: HintGeneration,
    /// A deletion that is not synced yet would be undone by a power failure.
    is_deleting_hint: bool,
    is_deleting_copy: bool,
}

impl StoreWrites {
    pub(super) fn of(cx: &Context<'_>, view: View<'_>) -> Self {
        // This runs on every tick, so search only during a ring change.
        let is_pending = |op: fn(&Pending) -> bool| view.state().transition.is_some() && cx.pending.any(op);
        Self {
            hint_generation: cx.hint_generation(),
            is_deleting_hint: is_pending(|op| matches!(op, Pending::Handoff(HandoffStep::Delete { .. }))),
            is_deleting_copy: is_pending(|op| matches!(op, Pending::Sweep(_))),
        }
    }
}

/// Writes in flight and an unfinished drain count as undelivered hints, so that a leaving node finishes them.
pub(super) fn progress(
    transfers: &Transfers,
    hints: &Hints,
    shards: &[Shard],
    view: View<'_>,
    writes: StoreWrites,
) -> Progress {
    let running = || shards.iter().map(|shard| shard.coordinator.writes_in_flight() as u64).sum::<u64>();
    let remaining = hints.count(writes.hint_generation).map_or(1, |count| count + running());
    let is_draining =
        view.members.departure.stage() != Departure::Drained && view.state().is_departing(view.members.me);
    let mut progress =
        transfers.progress(view, remaining.max((writes.is_deleting_hint || is_draining).into()));
    progress.copies = progress.copies.max(progress.copies_waiting + u32::from(writes.is_deleting_copy));
    let mut held_up = hints.held_up(view, writes.hint_generation);
    if held_up.is_none() && progress.copies == 0 {
        held_up = hints.refused_by_full_owner(view);
    }
    if progress.stalled.is_none()
        && let Some((reason, owners)) = held_up
    {
        progress.stalled = Some(reason);
        progress.stalled_on = owners;
    }
    progress
}
