//! Forwards a request to a node that should coordinate it, and relays the response.
//!
//! The request keeps its id, so a retry on the next owner cannot write twice (rule P3). A request is
//! forwarded one hop at most. Any owner may coordinate a plain get or put, so it goes to the nearest,
//! unless the put takes turns with updates (rule P19).

use dynamo_types::error::{BusyCause, Failure, Outcome};
use dynamo_types::id::{NodeId, RequestId};
use dynamo_types::wire::client;
use dynamo_types::wire::frame::Traffic;
use dynamo_types::wire::rpc::{Request, Response, Stamping, Verb};
use dynamo_types::wire::trace::Traced;

use super::deadline::{deadline_of, left_ms};
use super::order::POLL_MS;
use super::resent::lacks_pin;
use super::settings::{Overrides, Settings};
use super::silence::Silence;
use super::update::{is_conditional, runs_in_rounds};
use super::{Event, Step};
use crate::collections::small::NodeSet;
use crate::context::{Caller, Context};
use crate::ids::OpId;
use crate::interface::message::{Body, Turn, transfer_ms};
use crate::record::row::Row;
use crate::ring::preference::PreferenceList;
use crate::time::Instant;
use crate::view::View;

/// The state of one forwarded request.
#[derive(Debug)]
pub(super) struct Forward {
    caller: Option<Caller>,
    request: Request,
    /// The untried coordinators, in reverse order of preference.
    candidates: Vec<NodeId>,
    asked: NodeSet,
    current: Option<NodeId>,
    /// Whether an earlier attempt may have taken effect.
    may_be_applied: bool,
    /// The last coordinator that was not told that the put is resent.
    unmarked: Option<NodeId>,
    last_failure: Option<Failure>,
    /// The start time, if this is a put that takes turns on its key.
    queued_since: Option<Instant>,
    began: Instant,
    /// When the current coordinator is left if it is lagging, and when in any case.
    check_at: Instant,
    next_at: Instant,
    deadline: Instant,
}

/// How many fallbacks are tried as coordinator when no owner is up. Any of them may be out of space.
const FALLBACKS_TRIED_MAX: usize = 3;

/// The time reserved for a trace to travel back.
const TRACE_RETURN_MAX_MS: u64 = 100;

impl Forward {
    /// `candidates` has the best coordinator first.
    pub(super) fn new(
        cx: &Context<'_>,
        caller: Caller,
        request: Request,
        mut candidates: Vec<NodeId>,
    ) -> Box<Self> {
        let deadline = deadline_of(cx, &request);
        candidates.reverse();
        Box::new(Self {
            caller: Some(caller),
            request,
            candidates,
            asked: NodeSet::default(),
            current: None,
            may_be_applied: false,
            unmarked: None,
            last_failure: None,
            queued_since: None,
            began: cx.now.monotonic,
            check_at: cx.now.monotonic,
            next_at: cx.now.monotonic,
            deadline,
        })
    }

    /// A put that may have to wait for its turn. It stays with a responsive coordinator for longer than other requests.
    pub(super) fn to_queue(
        cx: &Context<'_>,
        caller: Caller,
        request: Request,
        owners: Vec<NodeId>,
    ) -> Box<Self> {
        let mut forward = Self::new(cx, caller, request, owners);
        forward.queued_since = Some(cx.now.monotonic);
        forward
    }

    /// The start time of an unanswered put from [`Self::to_queue`].
    pub(super) fn queued_since(&self) -> Option<Instant> {
        self.caller.and(self.queued_since)
    }

    /// The caller, and the failure to report on abort: a put may have been written.
    pub(super) fn into_caller(self) -> (Option<Caller>, Failure) {
        (self.caller, Failure::OutcomeUnknown { needed: 1, reached: 0 })
    }

    /// The coordinator whose response it waits for.
    pub(super) fn awaited(&self) -> Option<NodeId> {
        self.current
    }

    pub(super) fn request_id(&self) -> RequestId {
        self.request.id
    }

    /// Makes a put try the silent nodes last.
    pub(super) fn avoid(&mut self, silence: &Silence) {
        if self.may_leave_early() && silence.is_anyone_silent() {
            self.request.options.has_failed_over |=
                self.candidates.last().is_some_and(|&first| silence.is_silent(first));
            self.candidates.sort_by_key(|&node| !silence.is_silent(node));
        }
    }

    /// Has a put's coordinator watched for silence.
    pub(super) fn watch(&self, cx: &Context<'_>, view: View<'_>, silence: &mut Silence) {
        if let (Verb::Put(put), Some(node)) = (&self.request.verb, self.current) {
            silence.expect(cx, view, node, || Row::new(put.bucket, put.key.clone()));
        }
    }

    fn may_leave_early(&self) -> bool {
        matches!(self.request.verb, Verb::Put(_)) && !self.candidates.is_empty()
    }

    /// A conditional put can conflict with its own duplicate, and would then have an unknown outcome.
    fn is_conditional(&self, view: View<'_>) -> bool {
        put_of(&self.request.verb).is_some_and(|put| is_conditional(view, put))
    }

    pub(super) fn start(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) -> Step {
        self.try_next(cx, view, op)
    }

    /// Goes on under a new operation id, because a coordinator drops a put that arrives twice.
    pub(super) fn restart(&mut self, cx: &mut Context<'_>, view: View<'_>) -> (OpId, Step) {
        let op = cx.ids.operation();
        (op, self.try_next(cx, view, op))
    }

    pub(super) fn on(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId, event: Event) -> Step {
        let now = cx.now.monotonic;
        match event {
            Event::Forwarded { from, response } if self.asked.contains(&from) => {
                self.on_response(cx, view, op, from, *response)
            }
            Event::Unreachable { node } if self.current == Some(node) => self.try_next(cx, view, op),
            Event::Unresponsive { node } if self.current == Some(node) && self.may_fail_over() => {
                self.try_next(cx, view, op)
            }
            Event::Silent { node }
                if self.current == Some(node) && self.may_leave_early() && !self.is_conditional(view) =>
            {
                self.request.options.has_failed_over = true;
                self.try_next(cx, view, op)
            }
            Event::Timer if now >= self.deadline => self.give_up(cx, view),
            Event::Timer if self.has_only_failed_candidates(view) => self.give_up(cx, view),
            Event::Timer if self.needs_fallback(view) => self.give_up(cx, view),
            Event::Timer if self.has_prompter_candidate(view) => self.try_next(cx, view, op),
            Event::Timer if now < self.next_at || self.may_be_queued(cx, view) => self.check_soon(cx),
            Event::Timer => self.try_next(cx, view, op),
            _ => self.wait(),
        }
    }

    fn wait(&self) -> Step {
        Step::Wait(self.check_at.min(self.deadline))
    }

    fn check_soon(&mut self, cx: &Context<'_>) -> Step {
        self.check_at = cx.now.monotonic.plus_ms(POLL_MS);
        self.wait()
    }

    fn has_prompter_candidate(&self, view: View<'_>) -> bool {
        self.may_fail_over()
            && self.current.is_some_and(|node| !view.members.is_prompt(node))
            && self.candidates.iter().any(|&node| view.members.is_prompt(node))
    }

    /// Whether the last candidate is unresponsive, although an earlier one has answered and may do better on a retry.
    fn has_only_failed_candidates(&self, view: View<'_>) -> bool {
        self.candidates.is_empty()
            && self.last_failure.is_some()
            && self.current.is_some_and(|node| !view.members.is_responsive(node))
    }

    /// Whether all coordinators of a sloppy put are suspect. Its retry goes to a fallback, long before they are down.
    fn needs_fallback(&self, view: View<'_>) -> bool {
        let Verb::Put(put) = &self.request.verb else { return false };
        let overrides = Overrides { strict: put.strict, ..Overrides::default() };
        !self.asked.iter().chain(&self.candidates).any(|&node| view.members.is_up(node))
            && !runs_in_rounds(view, &self.request.verb)
            && Settings::of(view.state(), put.bucket, overrides).is_ok_and(|settings| !settings.strict)
    }

    /// A trace stays with its coordinator, whose view it reports.
    fn may_fail_over(&self) -> bool {
        !self.candidates.is_empty() && !matches!(self.request.verb, Verb::Trace(_))
    }

    /// Whether a put stays with its coordinator, which may be waiting for the key's turn or for its own links. A turn is
    /// kept for up to `suspect_after_ms`.
    fn may_be_queued(&self, cx: &Context<'_>, view: View<'_>) -> bool {
        let wait_ms = cx.config.suspect_after_ms + cx.config.forward_after_ms + 4 * cx.farthest_ms;
        let since = self.queued_since.or(self.value_bytes().map(|_| self.began));
        since.is_some_and(|since| cx.now.monotonic.since_ms(since) < wait_ms)
            && self.current.is_some_and(|node| view.members.is_prompt(node))
    }

    fn on_response(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        from: NodeId,
        mut response: Response,
    ) -> Step {
        // That node's metadata predates the bucket.
        if response.result == Err(Failure::UnknownBucket) && response.state_version < view.state().version {
            response.result = Err(Failure::QuorumNotMet { needed: 1, reached: 0, uncompared: 0 });
        }
        let is_current = self.current == Some(from);
        if is_current && response.result.is_err() {
            self.current = None;
        }
        let is_full = matches!(response.result, Err(Failure::Full { .. }));
        if is_full && self.is_last_resort(view) && !flaw!(cx.config, drained_never_coordinates) {
            self.candidates.push(cx.me.node);
        }
        // The value would cross the network again, to a coordinator that needs the same links and replicas.
        let is_overloaded = matches!(response.result, Err(Failure::Busy { .. }))
            && put_of(&self.request.verb).is_some()
            && !view.members.responses.is_outlier(from);
        match response.result {
            // A coordinator that was left may have been fenced by the next, whose response is still to come.
            Err(failure) if !is_current && self.current.is_some() && failure.is_worth_retrying() => {
                self.record_failure(failure);
                self.wait()
            }
            Err(failure) if failure.is_worth_retrying() && !self.candidates.is_empty() && !is_overloaded => {
                self.record_failure(failure);
                if is_current {
                    return self.try_next(cx, view, op);
                }
                self.wait()
            }
            Err(failure) => {
                self.record_failure(failure);
                self.fail(cx, view, response.is_final)
            }
            // Another coordinator may hold a duplicate, so this one has to pin the id (rule P3).
            Ok(_) if self.unmarked == Some(from) && lacks_pin(cx, view, &self.request) => {
                self.may_be_applied = true;
                self.unmarked = None;
                self.candidates.extend(self.current.take().into_iter().chain([from]));
                Step::Restart
            }
            result => {
                self.release_turns(cx, from);
                if let Some(caller) = self.caller.take() {
                    cx.answer(caller, response.state_version, result);
                }
                Step::Done
            }
        }
    }

    /// A coordinator that was left may still run the put, and would then keep the key's turn for a second round.
    fn release_turns(&self, cx: &mut Context<'_>, responder: NodeId) {
        if self.queued_since.is_none() {
            return;
        }
        let Some(put) = put_of(&self.request.verb) else { return };
        for &node in self.asked.iter().filter(|&&node| node != responder) {
            let row = Row::new(put.bucket, put.key.clone());
            cx.send(node, Body::Turn(Turn::Completed { row, put: self.request.id }));
        }
    }

    /// Whether this node is a draining or slow owner with no candidates left. It then coordinates the put itself.
    fn is_last_resort(&self, view: View<'_>) -> bool {
        let me = view.members.me;
        let owns =
            |put: &client::Put| view.local_readers_of(&Row::new(put.bucket, put.key.clone())).contains(&me);
        self.candidates.is_empty()
            && !self.asked.contains(&me)
            && (view.members.is_draining(me) || view.members.responses.is_outlier(me))
            && put_of(&self.request.verb).is_some_and(owns)
    }

    fn record_failure(&mut self, failure: Failure) {
        self.may_be_applied |= failure.outcome() == Outcome::Unknown;
        self.last_failure = Some(failure);
    }

    /// Tries the next candidate. The previous one may have applied the write, which the next recognises by
    /// its id if it was replicated.
    fn try_next(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) -> Step {
        let now = cx.now.monotonic;
        if !self.asked.is_empty() && left_ms(cx, view, self.began, self.deadline) == 0 {
            // After a pause of this node, the response may already be waiting.
            self.candidates.clear();
        }
        self.may_be_applied |= self.current.is_some();
        if let Some(bytes) = self.value_bytes() {
            let is_full = |node: &mut NodeId| view.members.is_link_full(*node, Traffic::Values, bytes);
            while self.candidates.pop_if(is_full).is_some() {
                self.last_failure.get_or_insert_with(|| cx.busy(BusyCause::Link));
            }
        }
        let Some(node) = self.candidates.pop() else {
            // No candidates are left, but the last one may still respond. If one was fenced, a retry is likelier to succeed.
            let was_interrupted =
                self.last_failure.as_ref().is_some_and(|failure| failure.outcome() == Outcome::Unknown);
            self.next_at = self.deadline;
            return if !was_interrupted && self.current.is_some_and(|node| view.members.is_not_down(node)) {
                self.check_soon(cx)
            } else {
                self.give_up(cx, view)
            };
        };
        self.request.options.is_resent |= self.may_be_applied;
        if !self.request.options.is_resent {
            self.unmarked = Some(node);
        }
        let mut request = self.request.clone();
        request.options.has_failed_over |=
            self.current.replace(node).is_some_and(|last| !view.members.is_prompt(last));
        self.asked.insert(node);
        // A request to this node itself would otherwise be overdue within the same tick.
        let left_ms = self.deadline.since_ms(now).max(1);
        // A trace is returned only when the operation ends, possibly at its deadline. So reserve time for the
        // response, and do not treat silence as a failure.
        let is_traced = matches!(self.request.verb, Verb::Trace(_));
        let return_ms = if is_traced {
            (TRACE_RETURN_MAX_MS + view.members.round_trip_ms(node)).min(left_ms / 10)
        } else {
            0
        };
        request.shorten_to(u32::try_from(left_ms).unwrap_or(u32::MAX));
        request.timeout_ms = u32::try_from(left_ms - return_ms).unwrap_or(u32::MAX);
        cx.send(node, Body::Forward { op, request: Box::new(request), sent_us: Some(now.0) });
        self.next_at = if is_traced { self.deadline } else { now.plus_ms(self.wait_ms(cx, view, node)) };
        // A request that has waited before has less time to spare.
        let options = self.request.options;
        let has_waited = options.has_failed_over || matches!(options.stamping, Stamping::Above(_));
        let timeout_ms = if has_waited { POLL_MS } else { cx.config.reroute_after_ms / 2 };
        self.check_at = now.plus_ms((timeout_ms + 2 * cx.quorum_rtt_ms).max(1)).min(self.next_at);
        self.wait()
    }

    /// How long a coordinator may take before the next is asked. Even a near one has to wait for far replicas.
    fn wait_ms(&self, cx: &Context<'_>, view: View<'_>, coordinator: NodeId) -> u64 {
        let wait_ms = cx.config.forward_after_ms
            + view.members.responses.jitter_ms()
            + view.members.queueing_ms(coordinator);
        // Consensus has three phases, and a plain request one. One more allows for a lost packet.
        let needs_votes = cx.farthest_ms > 0 && runs_in_rounds(view, &self.request.verb);
        let rounds_ms = if needs_votes { 4 * cx.farthest_ms } else { 2 * cx.quorum_rtt_ms };
        if rounds_ms == 0 {
            return wait_ms;
        }
        let distance_ms = view.members.round_trip_ms(coordinator) + rounds_ms;
        wait_ms + distance_ms + transfer_ms(self.value_bytes().unwrap_or(0) as u64)
    }

    /// `None` unless the request is a put.
    fn value_bytes(&self) -> Option<usize> {
        put_of(&self.request.verb).map(|put| put.value.as_ref().map_or(0, dynamo_types::key::Value::len))
    }

    fn give_up(&mut self, cx: &mut Context<'_>, view: View<'_>) -> Step {
        self.fail(cx, view, false)
    }

    fn fail(&mut self, cx: &mut Context<'_>, view: View<'_>, is_final: bool) -> Step {
        let Some(caller) = self.caller.take() else { return Step::Done };
        self.may_be_applied |= self.current.is_some();
        let is_write = !matches!(self.request.verb, Verb::Get(_) | Verb::Trace(Traced::Get(_)));
        let silence = Failure::QuorumNotMet { needed: 1, reached: 0, uncompared: 0 };
        let failure = match self.last_failure.take() {
            Some(failure) if failure.outcome() == Outcome::Unknown => failure,
            _ if is_write && self.may_be_applied => Failure::OutcomeUnknown { needed: 1, reached: 0 },
            Some(failure) => failure,
            None => silence,
        };
        let mut response = Response::new(view.state().version, Err(failure));
        response.is_final = is_final;
        cx.respond(caller, response);
        Step::Done
    }
}

/// The put in a request, traced or not.
pub(super) fn put_of(verb: &Verb) -> Option<&client::Put> {
    match verb {
        Verb::Put(put) | Verb::Trace(Traced::Put(put)) => Some(put),
        _ => None,
    }
}

/// The given peers that are not down, the best coordinator first. Ties go to the nearest.
fn reachable(view: View<'_>, nodes: &[NodeId]) -> Vec<NodeId> {
    let members = view.members;
    let mut others: Vec<NodeId> =
        nodes.iter().copied().filter(|&node| node != members.me && members.is_not_down(node)).collect();
    others.sort_by_key(|&node| (members.coordinator_rank(node, nodes), members.round_trip_ms(node)));
    others
}

/// A node that owns no replica leaves a get to a near owner, which needs only digests from far ones. If those fail, it coordinates.
fn near_readers(view: View<'_>, asked: &client::Get) -> Option<Vec<NodeId>> {
    let members = view.members;
    let readers = view.local_readers_of(&Row::new(asked.bucket, asked.key.clone()));
    if readers.contains(&members.me) || !readers.iter().any(|&owner| members.is_far(owner)) {
        return None;
    }
    let near = readers
        .iter()
        .copied()
        .filter(|&owner| members.is_available(owner) && members.is_prompt(owner) && !members.is_far(owner));
    Some(near.chain([members.me]).collect::<Vec<_>>()).filter(|nodes| nodes.len() > 1)
}

/// The first fallbacks that could coordinate a write while no owner responds.
pub(super) fn minting_fallbacks(view: View<'_>, list: &PreferenceList) -> Vec<NodeId> {
    let can_mint = |node: &NodeId| {
        view.members.is_up(*node) && !view.members.is_remote(*node) && view.state().may_mint_for_others(*node)
    };
    let mut fallbacks: Vec<NodeId> =
        list.fallbacks(&view.state().ring).filter(can_mint).take(FALLBACKS_TRIED_MAX).collect();
    // Without the purge epoch, this node could not store its own hint.
    if view.members.unknown_epochs.contains(list.partition) {
        fallbacks.retain(|&node| node != view.members.me);
    }
    fallbacks
}

/// The other owners of a put's key. `None`: all of them are down.
pub(super) fn other_owners(view: View<'_>, verb: &Verb) -> Option<Vec<NodeId>> {
    let put = put_of(verb)?;
    let owners = reachable(view, view.local_readers_of(&Row::new(put.bucket, put.key.clone())));
    (!owners.is_empty()).then_some(owners)
}

/// The nodes that may coordinate a request instead of this one, in order; `None`: this node may.
pub(super) fn coordinators(cx: &Context<'_>, view: View<'_>, verb: &Verb) -> Option<Vec<NodeId>> {
    let state = view.state();
    let me = cx.me.node;
    // A draining or slow node leaves coordination to the other owners if it can.
    let drain_targets = |owners: &[NodeId]| -> Option<Vec<NodeId>> {
        let is_available = |node: &NodeId| *node != me && view.members.is_available(*node);
        let others = (view.members.is_draining(me) || view.members.is_slow_among(me, owners))
            .then(|| reachable(view, owners).into_iter().filter(is_available).collect::<Vec<_>>());
        others.filter(|others| !others.is_empty())
    };
    match verb {
        Verb::Get(asked) if view.members.is_draining(me) => {
            let row = Row::new(asked.bucket, asked.key.clone());
            drain_targets(view.local_readers_of(&row))
        }
        Verb::Get(asked) | Verb::Trace(Traced::Get(asked)) if cx.quorum_rtt_ms > 0 => {
            near_readers(view, asked)
        }
        Verb::Put(asked) | Verb::Trace(Traced::Put(asked)) => {
            let overrides = Overrides { w: asked.w, strict: asked.strict, ..Overrides::default() };
            // An invalid put stays here, and fails when it starts.
            let settings = Settings::of(state, asked.bucket, overrides).ok()?;
            let row = Row::new(asked.bucket, asked.key.clone());
            let readers = view.local_readers_of(&row);
            if readers.contains(&me) {
                return drain_targets(readers);
            }
            let list = view.preference_list(&row);
            let is_any_up = list.readers.iter().any(|&owner| view.members.is_up(owner));
            if is_any_up || settings.strict {
                return Some(reachable(view, &list.readers));
            }
            // No owner is up, so the first fallback coordinates, which may be this node (rule P8). If it
            // fails, the next one does.
            let fallbacks = minting_fallbacks(view, &list);
            let is_first = fallbacks.first().is_none_or(|&node| node == me);
            (!is_first).then_some(fallbacks)
        }
        // Any node can coordinate a read.
        _ => None,
    }
}
