//! Queues this node's proposals to change the cluster metadata, and runs them through consensus one at a
//! time.
//!
//! They come from administrators and from the node itself. A proposal that loses is drafted again
//! on the winning version, which may make it redundant or invalid. So one of two conflicting administrators
//! gets an error (rule P12).
//!
//! - If a proposal loses, its command is evaluated again on the winning version, so that its administrator learns of any
//!   conflict. Settings change by compare-and-set.
//! - A command is pursued for 8 s from its arrival, including its time in the queue.

mod outcomes;
mod request;
pub(crate) mod witness;

use std::collections::VecDeque;
use std::sync::Arc;

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::wire::admin::Done;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::plan::Author;

use super::{command, required_upgrade, upgrade};
use crate::context::Context;
use crate::ids::CallId;
use crate::interface::effect::{Effect, Notice, Reply};
use crate::interface::message::{Body, Delta};
use crate::metadata::consensus::{Answer, Ballot, Base, VoterSet};
use crate::metadata::difference::{Difference, differences};
use crate::metadata::{ClusterMetadata, ClusterState};
use crate::metadata_sync::proposer::{Absent, Proposer, Verdict};
use crate::time::Instant;
use crate::view::View;
use outcomes::{Decided, Outcomes};
use request::{Attempt, Request, no_majority};

/// How long a command or an internal change is pursued. Kept short because an administrator is waiting for the result.
const TIMEOUT_MS: u64 = 8_000;

/// The maximum number of queued commands.
const QUEUED_MAX: usize = 64;

/// How long a losing proposal waits for the winning version to arrive.
const CATCH_UP_MS: u64 = 50;

/// The pause between internal changes while an undecided change blocks them. Each attempt costs every voter a sync.
const BLOCKED_PAUSE_MS: u64 = 30_000;

/// Why a node proposes a version by itself.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Purpose {
    /// A step of a ring change, a new storage id or address, or the required upgrade. The warning is logged if it gets no majority.
    Step { warning: &'static str },
    /// An unchanged successor, which ends an abandoned round of this proposer.
    Settle { proposer: NodeId },
}

#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "a node has one")]
enum Proposal {
    Command { request: Request, attempt: Attempt, needs_majority: bool },
    Internal(Purpose),
}

/// The proposal queue.
#[derive(Debug, Default)]
pub(crate) struct Proposals {
    queue: VecDeque<Request>,
    active: Option<(Proposal, Proposer)>,
    outcomes: Outcomes,
    not_before: Instant,
    blocked_until: Instant,
    /// The undecided change that has blocked a proposal under the current version.
    blocker: Option<Difference>,
}

/// A decided version, which the caller must persist.
pub(crate) type Decision = Arc<ClusterMetadata>;

impl Proposals {
    /// Queues an administrator's request.
    pub(crate) fn submit(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        call: CallId,
        author: Author,
        command: Command,
    ) {
        let expires_at = cx.now.monotonic.plus_ms(TIMEOUT_MS);
        let request = Request { call, author, command, expires_at, offered: Vec::new() };
        if request.is_override() {
            // Without a majority, whatever is ahead of an override would first have to time out.
            let is_ahead = |(proposal, _): &(Proposal, Proposer)| match proposal {
                Proposal::Command { request, .. } => !request.is_override(),
                Proposal::Internal(_) => true,
            };
            if self.active.as_ref().is_some_and(is_ahead) {
                self.end(cx, view, Verdict::Superseded);
            }
        }
        if self.queue.len() >= QUEUED_MAX + 2 * usize::from(request.is_override()) {
            let node = cx.name();
            return cx.reply(call, Reply::Command(Err(Failure::Busy { node, cause: None })));
        }
        let place = if request.is_override() { 0 } else { self.queue.len() };
        self.queue.insert(place, request);
    }

    /// Whether an internal change would be proposed now.
    pub(crate) fn is_ready(&self, now: Instant) -> bool {
        self.is_idle() && now >= self.not_before.max(self.blocked_until)
    }

    /// Proposes an internal change, unless the queue is busy.
    pub(crate) fn propose(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        above: Option<Ballot>,
        next: ClusterState,
        purpose: Purpose,
    ) {
        if self.is_ready(cx.now.monotonic) {
            let expires_at = cx.now.monotonic.plus_ms(TIMEOUT_MS);
            let mut proposer =
                Proposer::begin(cx, view.base, VoterSet::of(view.state()), above, next, expires_at);
            proposer.yields = matches!(purpose, Purpose::Settle { .. });
            self.active = Some((Proposal::Internal(purpose), proposer));
        }
    }

    /// Whether no proposal is running or queued.
    pub(crate) fn is_idle(&self) -> bool {
        self.active.is_none() && self.queue.is_empty()
    }

    /// Resends unanswered messages, and starts the next proposal. `above` is the highest ballot that this
    /// node has promised.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, view: View<'_>, above: Option<Ballot>) {
        if let Some((_, proposer)) = &mut self.active
            && let Some(verdict) = proposer.tick(cx, view)
        {
            self.end(cx, view, verdict);
        }
        let now = cx.now.monotonic;
        while let Some(expired) = self.queue.iter().position(|request| now >= request.expires_at) {
            if let Some(request) = self.queue.remove(expired) {
                self.expire(cx, view, request);
            }
        }
        while self.active.is_none()
            && now >= self.not_before
            && let Some(request) = self.queue.pop_front()
        {
            self.begin(cx, view, above, request);
        }
    }

    /// When this module needs its next tick.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        let active = self.active.as_ref().map(|(_, proposer)| proposer.deadline());
        active.or_else(|| (!self.queue.is_empty()).then_some(self.not_before))
    }

    /// Handles an acceptor's response. Returns the version if it is now decided.
    pub(crate) fn on_message(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        from: NodeId,
        answer: Answer,
    ) -> Option<Decision> {
        let (_, proposer) = self.active.as_mut()?;
        let verdict = proposer.on_message(cx, view, from, answer)?;
        self.end(cx, view, verdict)
    }

    /// A voter that is back may show that an undecided change can be discarded.
    pub(crate) fn on_peer_up(&mut self) {
        self.blocked_until = Instant::default();
    }

    pub(crate) fn metadata_changed(&mut self, view: View<'_>) {
        self.outcomes.recent.push(view);
        self.blocked_until = Instant::default();
        self.blocker = None;
    }

    /// Describes the undecided change that blocks all others, if there is one.
    pub(crate) fn blocker(&self) -> Option<String> {
        self.blocker.as_ref().map(describe_blocker)
    }

    /// Reports the outcomes that have become known. `is_provisional`: the current version may still be discarded.
    pub(crate) fn report_outcomes(&mut self, cx: &mut Context<'_>, view: View<'_>, is_provisional: bool) {
        self.outcomes.advance(cx, view, is_provisional);
    }

    /// Responds to every command, because this node is no longer a member. `refusal` is for those that changed nothing.
    pub(crate) fn evicted(&mut self, cx: &mut Context<'_>, view: View<'_>, refusal: &Failure) {
        self.end(cx, view, Verdict::Superseded);
        for request in self.queue.drain(..) {
            let failure = if request.offered.is_empty() {
                refusal.clone()
            } else {
                no_majority(view.state(), &Absent::of(view, |voter| voter == cx.me.node))
            };
            cx.reply(request.call, Reply::Command(Err(failure)));
        }
        self.outcomes.evicted(cx);
    }

    fn begin(&mut self, cx: &mut Context<'_>, view: View<'_>, above: Option<Ballot>, request: Request) {
        let Some(request) = self.unless_decided(view, request) else { return };
        let state = view.state();
        let mut next = state.successor(view.base.hash);
        let attempt = match draft(cx, view, &mut next, &request) {
            Ok(attempt) => attempt,
            // The error would claim that nothing was changed.
            Err(_) if request.may_yet_be_decided(state) => return self.requeue(cx, request),
            Err(failure) => return cx.reply(request.call, Reply::Command(Err(failure))),
        };
        let is_confirmation = |blocker| differences(state, &next).contains(blocker);
        if state.requires_upgrade()
            && !required_upgrade::is_way_out(&request.command)
            && !self.blocker.as_ref().is_some_and(is_confirmation)
        {
            let reason = required_upgrade::explain(cx.me, view, self.blocker());
            return cx.reply(request.call, Reply::Command(Err(Failure::Refused { reason })));
        }
        let voter_set =
            if request.is_override() { reachable_voters(view, &next) } else { VoterSet::of(state) };
        let reachable = next.voters().filter(|&voter| view.members.is_not_down(voter)).count();
        let needs_majority = next.voters().eq(state.voters()) || reachable >= next.majority();
        let proposer = Proposer::begin(cx, view.base, voter_set, above, next, request.expires_at);
        self.active = Some((Proposal::Command { request, attempt, needs_majority }, proposer));
    }

    /// Returns a request, unless another proposer has completed it.
    fn unless_decided(&mut self, view: View<'_>, request: Request) -> Option<Request> {
        let Some(attempt) = request.decided(view.state(), &self.outcomes.recent) else {
            return Some(request);
        };
        let done = attempt.done.clone();
        let version_id = view.base.version_id;
        self.outcomes.await_majority(Decided { request, done, version_id, needs_majority: true });
        None
    }

    /// Ends a request whose time ran out between two rounds.
    fn expire(&mut self, cx: &mut Context<'_>, view: View<'_>, request: Request) {
        let Some(request) = self.unless_decided(view, request) else { return };
        if view.reaches_quorum() && !request.may_yet_be_decided(view.state()) {
            let reason =
                "too many concurrent changes to the cluster metadata; nothing was changed, try again";
            return cx
                .reply(request.call, Reply::Command(Err(Failure::Conflict { reason: reason.to_owned() })));
        }
        let absent = Absent::of(view, |voter| view.reaches(voter));
        self.outcomes.give_up(cx, request, no_majority(view.state(), &absent));
    }

    fn end(&mut self, cx: &mut Context<'_>, view: View<'_>, verdict: Verdict) -> Option<Decision> {
        let (proposal, proposer) = self.active.take()?;
        let decision = match &verdict {
            Verdict::Decided(state) => Some(announce(cx, view, state)),
            Verdict::Blocked(change) => {
                self.blocked_until = cx.now.monotonic.plus_ms(BLOCKED_PAUSE_MS);
                self.blocker = Some(change.clone());
                cx.publish(Notice::Blocked(describe_blocker(change)));
                None
            }
            Verdict::Superseded | Verdict::NoMajority(_) => None,
        };
        if let Verdict::Decided(decided) = &verdict {
            note_settlement(cx, view, &proposal, &proposer, decided);
        }
        match (proposal, verdict) {
            (Proposal::Command { mut request, attempt, needs_majority }, verdict) => {
                if proposer.has_offered_own {
                    request.offered.push(attempt.clone());
                }
                match verdict {
                    Verdict::Decided(state) if proposer.is_own(&state) => {
                        let version_id = state.version_id();
                        self.outcomes.await_majority(Decided {
                            request,
                            done: attempt.done,
                            version_id,
                            needs_majority,
                        });
                    }
                    Verdict::Decided(state)
                        if let Some(done) = confirmed_commit(&request, &proposer, &state) =>
                    {
                        let version_id = state.version_id();
                        self.outcomes.await_majority(Decided { request, done, version_id, needs_majority });
                    }
                    Verdict::Decided(_) | Verdict::Superseded => self.requeue(cx, request),
                    Verdict::Blocked(change) => {
                        let reason = format!("nothing was changed: {}", describe_blocker(&change));
                        cx.reply(request.call, Reply::Command(Err(Failure::Refused { reason })));
                    }
                    Verdict::NoMajority(absent) => {
                        self.outcomes.give_up(cx, request, no_majority(view.state(), &absent));
                    }
                }
            }
            (Proposal::Internal(Purpose::Step { warning }), Verdict::NoMajority(absent)) => {
                cx.publish(Notice::Warning(format!("{warning}: {}", no_majority(view.state(), &absent))));
            }
            // Internal changes are recomputed anyway.
            (Proposal::Internal(_), _) => {}
        }
        decision
    }

    /// Requeues a losing request, to be redrafted on the winning version.
    fn requeue(&mut self, cx: &Context<'_>, request: Request) {
        self.not_before = cx.now.monotonic.plus_ms(CATCH_UP_MS);
        self.queue.push_front(request);
    }
}

/// Applies a request to the next version.
fn draft(
    cx: &mut Context<'_>,
    view: View<'_>,
    next: &mut ClusterState,
    request: &Request,
) -> Result<Attempt, Failure> {
    let done = command::draft(cx, view, next, &request.author, &request.command)?;
    let (needs, hash) = next.protocol_and_hash();
    if needs > next.protocol {
        return Err(upgrade::unfinished(needs, next.protocol));
    }
    if request.is_override() {
        check_survivors(view, next)?;
    }
    Ok(Attempt { version: Base { version_id: next.version_id(), hash }, done })
}

/// Refuses an override without a majority of the voters that it keeps. Two of those could fork the survivors' metadata.
fn check_survivors(view: View<'_>, next: &ClusterState) -> Result<(), Failure> {
    let (up, absent): (Vec<NodeId>, Vec<NodeId>) =
        next.voters().partition(|&voter| view.members.is_up(voter));
    if up.len() >= next.majority() {
        return Ok(());
    }
    let describe = |&node: &NodeId| {
        format!(
            "{} does not respond, and the plan leaves no majority without it: start it, or declare it lost too",
            next.name_of(node)
        )
    };
    Err(Failure::Blocked { reasons: absent.iter().map(describe).collect() })
}

/// The response to a commit that has completed an undecided commit of the same plan: an override, or one from an older release.
fn confirmed_commit(request: &Request, proposer: &Proposer, decided: &ClusterState) -> Option<Done> {
    let (Command::Commit(commit), Some((ballot, _))) = (&request.command, &proposer.found) else {
        return None;
    };
    let transition = decided.transition.as_ref().filter(|transition| transition.plan == commit.plan)?;
    let is_confirmation = ballot.may_be_stale() || (request.is_override() && decided.is_override());
    is_confirmation.then_some(Done::Committed { version: decided.version, operation: transition.operation })
}

/// An override needs every reachable voter. A majority of only those would guarantee nothing.
fn reachable_voters(view: View<'_>, next: &ClusterState) -> VoterSet {
    let mut voters = VoterSet::of(view.state()).voters;
    voters.retain(|&voter| view.members.is_up(voter) && next.members.contains_key(&voter));
    if voters.is_empty() {
        voters.extend(next.voters().filter(|&joiner| view.members.is_up(joiner)));
    }
    VoterSet { needed: voters.len(), voters }
}

/// Sends a decided version to all members, which is how a joiner learns of its admission. Gossip covers lost
/// messages.
fn announce(cx: &mut Context<'_>, view: View<'_>, state: &ClusterState) -> Decision {
    let metadata = Arc::new(ClusterMetadata { state: state.clone(), secret: view.metadata.secret.clone() });
    let me = cx.me.node;
    // `metadata_sync/learning` sends an override once this node has stored it.
    if state.is_override() && !state.is_lost(me) {
        return metadata;
    }
    for (&node, member) in state.members.iter().filter(|(node, _)| **node != me && !state.is_expelled(**node))
    {
        if !view.state().members.contains_key(&node) {
            cx.effects.push(Effect::SetAddress(node, member.address));
        }
        cx.send(node, Body::Delta(Delta { metadata: Some(Arc::clone(&metadata)), actors: Vec::new() }));
    }
    metadata
}

/// Logs what became of another round's value, which this round has completed or displaced.
fn note_settlement(
    cx: &mut Context<'_>,
    view: View<'_>,
    proposal: &Proposal,
    proposer: &Proposer,
    decided: &ClusterState,
) {
    let notice = match (&proposer.found, proposal) {
        // A command that completes its own earlier attempt gets a response.
        (Some((ballot, _)), Proposal::Command { request, .. })
            if ballot.node == cx.me.node && !request.offered.is_empty() =>
        {
            None
        }
        (Some((_, found)), _) if proposer.is_own(found) => None,
        (Some((ballot, found)), _) => witness::settled(view.state(), decided, ballot.node, Some(found)),
        (None, &Proposal::Internal(Purpose::Settle { proposer })) => {
            witness::settled(view.state(), decided, proposer, None)
        }
        (None, _) => None,
    };
    if let Some(notice) = notice {
        cx.publish(notice);
    }
}

fn describe_blocker(change: &Difference) -> String {
    format!(
        "an earlier release left this change undecided, and a majority may have accepted it: {}. No other change can be \
         made before it. If a member is down, start it, which may discard the change. Otherwise export any data that you \
         need, and confirm the change with `dynamo-ctl {}`",
        change.what,
        change.command.as_deref().unwrap_or_default()
    )
}

/// Identifies a metadata version for consensus.
pub(crate) fn base_of(metadata: &ClusterMetadata) -> Base {
    Base { version_id: metadata.state.version_id(), hash: metadata.state.hash() }
}
