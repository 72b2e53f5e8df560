//! Handles replicas that have no memory for a large record.

use dynamo_types::error::BusyCause;
use dynamo_types::id::NodeId;

use super::{Get, PLACEMENT_RETRY_MS, Phase, Step};
use crate::context::Context;
use crate::view::View;

/// A get that already holds the record asks again this often.
const REFUSALS_MAX: u8 = 16;

impl Get {
    /// Fails as `busy`. Asking the other replicas instead would load the same record over the network.
    pub(super) fn refuse_for_memory(&mut self, cx: &mut Context<'_>, view: View<'_>) -> Step {
        let failure = cx.busy(BusyCause::Memory);
        self.memory_refusals = u8::MAX;
        self.respond(cx, view, Err(failure.into()));
        Step::Done
    }

    /// Schedules another read of this replica. Returns false if the get should be refused instead.
    pub(super) fn ask_again_later(&mut self, cx: &Context<'_>, view: View<'_>, from: NodeId) -> bool {
        // It may have no memory only because its first response is still on the way.
        if let Phase::Collecting(collection) = &mut self.phase
            && collection.resent.contains(&from)
        {
            collection.resent.retain(|&node| node != from);
            return true;
        }
        self.attempt.misplaced.insert(from);
        self.attempt.retry_at.get_or_insert(cx.now.monotonic.plus_ms(PLACEMENT_RETRY_MS));
        // Only refusals that arrive after the record count toward the limit.
        self.memory_refusals =
            if self.attempt.merged.is_some() { self.memory_refusals.saturating_add(1) } else { 1 };
        let may_answer = |&node: &NodeId| {
            self.attempt.tally.awaits(node)
                && !self.attempt.misplaced.contains(&node)
                && view.members.is_responsive(node)
        };
        self.list.readers.iter().any(may_answer)
            || (self.attempt.merged.is_some() && self.memory_refusals < REFUSALS_MAX)
    }

    /// Lets the replicas that are asked again confirm a record instead of sending it. No local read can change the hash later.
    pub(super) fn offer_known_hash(&mut self, me: NodeId) {
        if self.memory_refusals > 0
            && self.attempt.known.is_none()
            && !self.list.readers.contains(&me)
            && !self.attempt.tally.awaits(me)
        {
            let is_found = self.attempt.merged.as_ref().is_some_and(|merged| !merged.clock.is_empty());
            if is_found && self.attempt.answers.len() == 1 {
                self.attempt.known = self.attempt.answers.values().find_map(|hash| *hash);
            }
        }
    }
}
