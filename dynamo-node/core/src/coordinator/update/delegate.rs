//! Forwards an update to its coordinator. After silence it is never resent, because the first copy may still be applied.
//!
//! So an owner is probed first, and one that has just died costs a delay instead of an unknown outcome. A request that
//! only reads has no unknown outcome, so its sender retries it.

use std::collections::VecDeque;

use dynamo_types::error::{BusyCause, Failure, Outcome};
use dynamo_types::id::NodeId;
use dynamo_types::wire::rpc::{Answer, Request, Response};

use super::{UNKNOWN_AFTER_MS, convergent, may_write, unavailable, unknown, value_bytes};
use crate::context::{Caller, Context};
use crate::coordinator::deadline::left_ms;
use crate::coordinator::order::POLL_MS;
use crate::coordinator::{Event, Step};
use crate::ids::OpId;
use crate::interface::message::{Body, KeyVote, VoteRequest, traffic_by_size};
use crate::record::row::Row;
use crate::time::Instant;
use crate::view::View;

/// One forwarded update.
#[derive(Debug)]
pub(in crate::coordinator) struct Delegate {
    caller: Caller,
    row: Row,
    request: Request,
    /// If set, any live node can coordinate, even one that may not vote.
    is_convergent: bool,
    untried: VecDeque<NodeId>,
    /// Owners whose response to a probe is awaited.
    probed: Vec<NodeId>,
    /// The owner that has the update.
    proposer: Option<NodeId>,
    last_failure: Option<Failure>,
    began: Instant,
    /// From then on, an unresponsive or slow proposer makes the outcome unknown.
    doubts_at: Instant,
    wake: Instant,
    deadline: Instant,
}

impl Delegate {
    pub(in crate::coordinator) fn new(
        cx: &Context<'_>,
        view: View<'_>,
        caller: Caller,
        row: Row,
        request: Request,
        owners: Vec<NodeId>,
        deadline: Instant,
    ) -> Self {
        let untried = owners.into();
        let probed = Vec::new();
        Self {
            caller,
            row,
            is_convergent: convergent(view, &request.verb).is_some(),
            request,
            untried,
            probed,
            proposer: None,
            last_failure: None,
            began: cx.now.monotonic,
            doubts_at: deadline,
            wake: deadline,
            deadline,
        }
    }

    /// The caller, and the failure to report if `failure` aborts the operation.
    pub(in crate::coordinator) fn into_caller(self, failure: &Failure) -> (Option<Caller>, Failure) {
        let unknown = self.may_have_written().then_some(Failure::OutcomeUnknown { needed: 1, reached: 0 });
        (Some(self.caller), unknown.unwrap_or_else(|| failure.clone()))
    }

    fn may_have_written(&self) -> bool {
        self.proposer.is_some() && may_write(&self.request.verb)
    }

    pub(in crate::coordinator) fn on(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        event: Event,
    ) -> Step {
        match (event, self.proposer) {
            (Event::Forwarded { from, response }, Some(proposer)) if from == proposer => {
                self.responded(cx, view, op, *response)
            }
            (Event::Unreachable { node }, Some(proposer)) if node == proposer => self.give_up(cx, view),
            _ if cx.now.monotonic >= self.deadline => self.give_up(cx, view),
            (Event::Voted { from, reply }, None) if self.probed.contains(&from) => {
                self.probed.retain(|&node| node != from);
                if self.is_convergent || matches!(reply.vote, KeyVote::Granted { .. }) {
                    self.send(cx, view, op, from)
                } else {
                    self.try_next(cx, view, op, false)
                }
            }
            (Event::Unreachable { node }, None) if self.probed.contains(&node) => {
                self.probed.retain(|&probed| probed != node);
                self.try_next(cx, view, op, false)
            }
            (Event::Unresponsive { node }, None)
                if self.probed.last() == Some(&node) && !self.untried.is_empty() =>
            {
                self.try_next(cx, view, op, false)
            }
            (Event::Timer, None) if !self.untried.is_empty() => self.try_next(cx, view, op, false),
            (Event::Timer, None) => self.give_up(cx, view),
            (Event::Timer, Some(proposer)) => self.await_response(cx, view, proposer),
            _ => Step::Wait(self.wake),
        }
    }

    /// Tries the next owner, without a probe if it is known to be alive.
    pub(in crate::coordinator) fn try_next(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        is_alive: bool,
    ) -> Step {
        match self.untried.pop_front() {
            Some(owner) if is_alive => return self.send(cx, view, op, owner),
            Some(owner) => {
                cx.send(owner, Body::AskVote(Box::new(VoteRequest::probe(op, self.row.clone()))));
                self.probed.push(owner);
            }
            None if self.probed.is_empty() => return self.give_up(cx, view),
            None => {}
        }
        let wait_ms =
            if self.untried.is_empty() { cx.config.suspect_after_ms } else { cx.config.reroute_after_ms };
        // Otherwise a nearer owner would overtake the first, and the key would have two coordinators.
        let delay_ms = view.members.measured_delay_ms(self.probed.last().copied());
        self.wake = cx.now.monotonic.plus_ms(wait_ms + delay_ms).min(self.deadline);
        Step::Wait(self.wake)
    }

    fn send(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId, owner: NodeId) -> Step {
        let bytes = value_bytes(&self.request.verb);
        if view.members.is_link_full(owner, traffic_by_size(bytes), bytes) {
            return self.answer(cx, view, Err(cx.busy(BusyCause::Link)));
        }
        let left_ms = u64::from(left_ms(cx, view, self.began, self.deadline));
        if left_ms == 0 {
            return self.answer(cx, view, Err(cx.busy(BusyCause::Late)));
        }
        let mut request = Box::new(self.request.clone());
        // A failure that wrote nothing has to be back in time, or the outcome would be unknown.
        let travel_ms = view.members.round_trip_ms(owner).min(left_ms / 2);
        request.shorten_to(u32::try_from(left_ms).unwrap_or(u32::MAX));
        request.timeout_ms = u32::try_from(left_ms - travel_ms).unwrap_or(u32::MAX);
        cx.send(owner, Body::Forward { op, request, sent_us: Some(cx.now.monotonic.0) });
        self.untried.extend(self.probed.drain(..));
        self.proposer = Some(owner);
        self.doubts_at = cx.now.monotonic.plus_ms(UNKNOWN_AFTER_MS + view.members.allowance_ms([owner]));
        self.wake = self.doubts_at.min(self.deadline);
        Step::Wait(self.wake)
    }

    /// Waits for as long as the owner that has the update responds to probes, and keeps up with the others.
    fn await_response(&mut self, cx: &mut Context<'_>, view: View<'_>, owner: NodeId) -> Step {
        if cx.now.monotonic >= self.doubts_at {
            let is_slow = view.members.is_still_slow_among(cx, owner, view.local_readers_of(&self.row));
            if is_slow || view.members.has_been_silent(cx, owner, UNKNOWN_AFTER_MS) {
                return self.give_up(cx, view);
            }
            self.wake = cx.now.monotonic.plus_ms(POLL_MS).min(self.deadline);
        }
        Step::Wait(self.wake)
    }

    fn responded(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId, response: Response) -> Step {
        let failure = match response.result {
            Err(Failure::UnknownBucket) if response.state_version < view.state().version => unavailable(view),
            Err(failure) if failure.outcome() == Outcome::Unchanged && failure.is_worth_retrying() => failure,
            result => return self.answer(cx, view, result),
        };
        // A second proposer would only add to an overload.
        let is_final = matches!(failure, Failure::Busy { .. }) || cx.now.monotonic >= self.deadline;
        self.proposer = None;
        self.last_failure = Some(failure);
        if is_final { self.give_up(cx, view) } else { self.try_next(cx, view, op, false) }
    }

    fn give_up(&mut self, cx: &mut Context<'_>, view: View<'_>) -> Step {
        let failure = self.may_have_written().then(|| unknown(view)).or(self.last_failure.take());
        self.answer(cx, view, Err(failure.unwrap_or_else(|| unavailable(view))))
    }

    fn answer(&self, cx: &mut Context<'_>, view: View<'_>, result: Result<Answer, Failure>) -> Step {
        cx.answer(self.caller, view.state().version, result);
        Step::Done
    }
}
