//! Confirms that this node's cluster metadata is current, before a client is told that a bucket or a token does not exist.
//!
//! A majority of the voters has accepted every decided version. So no newer one exists if half of them have neither learnt nor accepted one.
//!
//! - Before reporting that a bucket or access token does not exist, a node has half of the voters confirm that they have
//!   neither learnt nor accepted a newer version. Otherwise the error is retryable. For 10 s after a start, the gateway
//!   also requires this to accept credentials. It then trusts its stored metadata, so that an isolated node stays writable.

use std::collections::BTreeMap;
use std::sync::Arc;

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::wire::rpc::Answer;

use super::{Event, RequestParams, Step};
use crate::context::{Caller, Context};
use crate::ids::OpId;
use crate::interface::message::{Body, KnownVersion};
use crate::time::Instant;
use crate::view::View;

/// The resend interval for voters that have not responded.
const RESEND_MS: u64 = 100;

/// The cluster map, if it is newer than the client's.
pub(super) fn map_after(view: View<'_>, known_version: u64) -> Answer {
    Answer::Map((known_version < view.state().version).then(|| Arc::new(view.state().to_map())))
}

/// The state of one confirmation.
#[derive(Debug)]
pub(super) struct Confirm {
    pub(super) caller: Caller,
    known_version: u64,
    answers: BTreeMap<NodeId, KnownVersion>,
    ask_at: Instant,
    deadline: Instant,
}

impl Confirm {
    pub(super) fn new(cx: &Context<'_>, params: &RequestParams, known_version: u64) -> Self {
        let now = cx.now.monotonic;
        let deadline = params.deadline.min(now.plus_ms(cx.config.retry_after_ms + cx.farthest_ms));
        Self { caller: params.caller, known_version, answers: BTreeMap::new(), ask_at: now, deadline }
    }

    pub(super) fn on(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId, event: &Event) -> Step {
        let state = view.state();
        let now = cx.now.monotonic;
        if let Event::Version { from, known } = *event {
            self.answers.insert(from, known);
        }
        if now >= self.ask_at {
            self.ask(cx, view, op);
        }
        let voters = state.voters().count();
        let needed = voters + 1 - state.majority();
        let answers = || state.voters().filter_map(|voter| self.answers.get(&voter));
        let reached = answers()
            .filter(|known| known.decided.saturating_add(known.has_accepted_next.into()) <= state.version)
            .count();
        // A voter may have stored an abandoned proposal that nobody finishes. If no voter has learnt it, nobody has acted on it.
        let is_unanimous = answers().filter(|known| known.decided <= state.version).count() == voters;
        let reachable = state.voters().filter(|&voter| view.members.is_not_down(voter)).count();
        let result = if reached >= needed || is_unanimous {
            Ok(map_after(view, self.known_version))
        } else if now >= self.deadline || reachable < needed {
            let [needed, reached] = [needed, reached].map(|count| u8::try_from(count).unwrap_or(u8::MAX));
            Err(Failure::QuorumNotMet { needed, reached, uncompared: 0 })
        } else {
            // Gossip fetches the newer version that an answer has revealed.
            return Step::Wait(self.ask_at.min(self.deadline));
        };
        cx.answer(self.caller, state.version, result);
        Step::Done
    }

    fn ask(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        self.ask_at = cx.now.monotonic.plus_ms(RESEND_MS + cx.farthest_ms);
        for voter in view.state().voters() {
            if !self.answers.contains_key(&voter) {
                cx.send(voter, Body::AskVersion(op));
            }
        }
    }
}
