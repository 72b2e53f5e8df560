//! Finishes a round of Paxos that its proposer has abandoned (rule P12).
//!
//! A value can be accepted only after a majority has promised, so every majority has a voter that knows of the round. That voter
//! proposes an unchanged successor. Paxos then decides the abandoned value if it may have been chosen, and otherwise discards it.

use super::durable_state::DurableState;
use crate::context::Context;
use crate::metadata::ClusterState;
use crate::metadata::consensus::{Ballot, Base};
use crate::time::Instant;
use crate::view::View;

/// How long a vote may wait for its decision.
const DELAY_MS: u64 = 2_000;

/// The same while its proposer responds, and so may merely be slow.
const DELAY_FOR_LIVE_PROPOSER_MS: u64 = 5_000;

/// Watches this node's vote on the next version.
#[derive(Debug, Default)]
pub(crate) struct Settlement {
    /// The vote as last seen, and since when it is unchanged.
    last_vote: Option<(VoteState, Instant)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct VoteState {
    base: Base,
    promised: Ballot,
    accepted: Option<Ballot>,
}

impl Settlement {
    /// Drafts an unchanged successor, if this node's vote has waited for too long and a quorum responds.
    pub(crate) fn tick(
        &mut self,
        cx: &Context<'_>,
        durable_state: &DurableState,
        view: View<'_>,
    ) -> Option<ClusterState> {
        let vote = durable_state.submitted()?.vote.as_ref().filter(|vote| vote.base == view.base)?;
        let accepted = vote.accepted.as_ref().map(|(ballot, _)| *ballot);
        let current = VoteState { base: vote.base, promised: vote.promised, accepted };
        let now = cx.now.monotonic;
        self.last_vote.take_if(|(last, _)| *last != current);
        let (_, since) = *self.last_vote.get_or_insert((current, now));

        let state = view.state();
        let is_proposer_live = view.members.liveness.is_reachable(vote.promised.node);
        let delay_ms = if is_proposer_live { DELAY_FOR_LIVE_PROPOSER_MS } else { DELAY_MS };
        let allowance_ms = 2 * (cx.farthest_ms + state.pause_ms());
        if now < since.plus_ms(delay_ms + allowance_ms) || !view.reaches_quorum() {
            return None;
        }
        Some(state.successor(view.base.hash))
    }
}
