//! The Paxos proposer. It completes a value that may have been chosen before proposing its own.
//!
//! A node runs one proposal at a time. It is decided, loses to another version, or finds no majority.

use std::collections::BTreeMap;
use std::sync::Arc;

use dynamo_types::id::NodeId;

use super::choice::{self, Choice, Promise, Promises};
use crate::context::Context;
use crate::ids::OpId;
use crate::interface::message::Body;
use crate::metadata::ClusterState;
use crate::metadata::consensus::{Answer, Ballot, Base, Consensus, VoterSet};
use crate::metadata::difference::Difference;
use crate::time::Instant;
use crate::view::View;

/// The bounds of the resend interval. It doubles in the accept phase: a large ring is slow to store, and
/// copies must not arrive faster than acceptors can process them.
const RESEND_MS: u64 = 300;
const RESEND_MS_MAX: u64 = 2_400;

/// The minimum delay before a preempted proposer retries.
const BACKOFF_MS: u64 = 20;

/// The bounds of the random delay that is added to it. The spread doubles with each preemption, until the rivals leave
/// one another the time for a whole round.
const SPREAD_MS: usize = 150;
const SPREAD_MS_MAX: usize = 2_400;

/// The outcome of a proposal.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Verdict {
    /// A version was decided, which may be another proposer's value.
    Decided(Arc<ClusterState>),
    /// A newer version exists already, or a rival is about to decide one.
    Superseded,
    /// This undecided change can be neither discarded nor completed unasked.
    Blocked(Difference),
    /// The proposal timed out, with nothing known to be decided.
    NoMajority(Absent),
}

/// The members that did not respond or did not count.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Absent {
    pub(crate) silent: Vec<NodeId>,
    pub(crate) lost_votes: Vec<NodeId>,
    pub(crate) joiners: Vec<NodeId>,
    pub(crate) needed: usize,
    pub(crate) voters: usize,
}

impl Absent {
    /// The voters of the current version that do not match or have lost their votes.
    pub(crate) fn of(view: View<'_>, responds: impl Fn(NodeId) -> bool) -> Self {
        let state = view.state();
        let (mut responding, silent): (Vec<NodeId>, Vec<NodeId>) =
            state.voters().partition(|&voter| responds(voter));
        responding.retain(|voter| view.members.without_votes.contains(voter));
        let joiners = view.unheard_joiners(responding.len());
        Self {
            silent,
            lost_votes: responding,
            joiners,
            needed: state.majority(),
            voters: state.voters().count(),
        }
    }
}

/// A proposal in progress.
#[derive(Debug)]
pub(crate) struct Proposer {
    op: OpId,
    base: Base,
    voter_set: VoterSet,
    ballot: Ballot,
    value: Arc<ClusterState>,
    /// Whether it ends when it is preempted, because the rival's round serves its purpose too.
    pub(crate) yields: bool,
    /// Whether voters were asked to accept `value`.
    pub(crate) has_offered_own: bool,
    /// The value of an earlier round that it completes or displaces.
    pub(crate) found: Option<(Ballot, Arc<ClusterState>)>,
    stage: ProposerState,
    retry_at: Instant,
    resend_ms: u64,
    spread_ms: usize,
    expires_at: Instant,
}

#[derive(Debug)]
enum ProposerState {
    /// Phase 1: collecting promises.
    Preparing { promises: Promises },
    /// Phase 2: collecting acceptances, each with whether its voter may have lost votes.
    Accepting { state: Arc<ClusterState>, accepted: BTreeMap<NodeId, bool> },
    /// Preempted, and waiting to retry with a higher ballot.
    BackingOff,
}

impl Proposer {
    /// Starts phase 1. `above` is the highest ballot that this node knows of.
    pub(crate) fn begin(
        cx: &mut Context<'_>,
        base: Base,
        voter_set: VoterSet,
        above: Option<Ballot>,
        value: ClusterState,
        expires_at: Instant,
    ) -> Self {
        let now = cx.now.monotonic;
        let ballot = Ballot { round: 0, node: cx.me.node, incarnation: cx.ids.incarnation() };
        let mut proposer = Self {
            op: cx.ids.operation(),
            base,
            voter_set,
            ballot,
            value: Arc::new(value),
            yields: false,
            has_offered_own: false,
            found: None,
            stage: ProposerState::BackingOff,
            retry_at: now,
            resend_ms: RESEND_MS,
            spread_ms: SPREAD_MS,
            expires_at,
        };
        proposer.prepare(cx, above.map_or(0, |above| above.round));
        proposer
    }

    /// When it needs its next tick.
    pub(crate) fn deadline(&self) -> Instant {
        self.retry_at.min(self.expires_at)
    }

    pub(crate) fn is_own(&self, state: &Arc<ClusterState>) -> bool {
        *state == self.value
    }

    /// Handles an acceptor's response.
    pub(crate) fn on_message(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        from: NodeId,
        answer: Answer,
    ) -> Option<Verdict> {
        if !self.voter_set.voters.contains(&from) {
            return None;
        }
        match answer {
            Answer::Promise { op, accepted, lost_votes } if op == self.op => {
                let ProposerState::Preparing { promises } = &mut self.stage else { return None };
                promises.insert(from, Promise { accepted, lost_votes });
                self.propose(cx, view)
            }
            Answer::Accepted { op, lost_votes } if op == self.op => {
                let ProposerState::Accepting { state, accepted } = &mut self.stage else { return None };
                accepted.insert(from, lost_votes);
                if !self.voter_set.is_quorum(accepted.values().copied()) {
                    return None;
                }
                Some(Verdict::Decided(Arc::clone(state)))
            }
            Answer::Preempted { op, .. } if op == self.op && self.yields => Some(Verdict::Superseded),
            Answer::Preempted { op, promised } if op == self.op => {
                self.back_off(cx, promised);
                None
            }
            Answer::WrongBase { op, version_id } if op == self.op => version_id
                .filter(|theirs| theirs.version > self.base.version_id.version)
                .map(|_| Verdict::Superseded),
            _ => None,
        }
    }

    /// Resends unanswered messages. Ends the proposal on timeout, or if the current version has changed.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, view: View<'_>) -> Option<Verdict> {
        let now = cx.now.monotonic;
        if view.base != self.base {
            return Some(Verdict::Superseded);
        }
        if now >= self.expires_at {
            let voters = || self.voter_set.voters.iter().copied();
            let lost_votes: Vec<NodeId> =
                voters().filter(|&node| self.response_of(node) == Some(true)).collect();
            return Some(Verdict::NoMajority(Absent {
                silent: voters().filter(|&node| self.response_of(node).is_none()).collect(),
                joiners: view.unheard_joiners(lost_votes.len()),
                lost_votes,
                needed: self.voter_set.needed,
                voters: voters().count(),
            }));
        }
        // A voter that the choice waits for may have gone down, or a joiner may be back.
        if let Some(verdict) = self.propose(cx, view) {
            return Some(verdict);
        }
        if now >= self.retry_at {
            if matches!(self.stage, ProposerState::BackingOff) {
                self.spread_ms = (self.spread_ms * 2).min(SPREAD_MS_MAX);
                self.prepare(cx, self.ballot.round);
            } else {
                self.send_requests(cx);
            }
        }
        None
    }

    /// Whether a voter may have lost votes, or `None` if it has not responded in this phase.
    fn response_of(&self, node: NodeId) -> Option<bool> {
        match &self.stage {
            ProposerState::Preparing { promises } => promises.get(&node).map(|promise| promise.lost_votes),
            ProposerState::Accepting { accepted, .. } => accepted.get(&node).copied(),
            ProposerState::BackingOff => None,
        }
    }

    /// Starts phase 1 under a new operation id, so that responses to earlier ballots are ignored.
    fn prepare(&mut self, cx: &mut Context<'_>, above: u64) {
        self.op = cx.ids.operation();
        self.ballot.round = above.saturating_add(1).max(Ballot::FIRST_ROUND);
        self.stage = ProposerState::Preparing { promises: BTreeMap::new() };
        self.resend_ms = RESEND_MS;
        self.send_requests(cx);
    }

    /// Starts phase 2 once a quorum has promised, unless the proposal has expired.
    fn propose(&mut self, cx: &mut Context<'_>, view: View<'_>) -> Option<Verdict> {
        let ProposerState::Preparing { promises } = &self.stage else { return None };
        let is_quorum = self.voter_set.is_quorum(promises.values().map(|promise| promise.lost_votes));
        let is_override = self.value.lineage != self.base.version_id.lineage;
        let without_votes = promises.values().filter(|promise| promise.lost_votes).count();
        let awaits_joiner = !is_override && !view.unheard_joiners(without_votes).is_empty();
        if !is_quorum || awaits_joiner || cx.now.monotonic >= self.expires_at {
            return None;
        }
        let state = match choice::choose(view, &self.value, promises) {
            Choice::Found(found) if !flaw!(cx.config, ignores_accepted) => found,
            Choice::Blocked(change) => {
                // Any further promise may show that the change was not chosen.
                let is_awaited = |voter: &NodeId| !promises.contains_key(voter) && view.reaches(*voter);
                let is_final = !self.voter_set.voters.iter().any(is_awaited);
                return is_final.then_some(Verdict::Blocked(change));
            }
            Choice::Own | Choice::Found(_) => Arc::clone(&self.value),
        };
        let completed = choice::highest(promises, |found| *found == *state);
        self.found = completed.or_else(|| choice::highest(promises, |_| true)).cloned();
        self.has_offered_own |= self.is_own(&state);
        self.stage = ProposerState::Accepting { state, accepted: BTreeMap::new() };
        self.send_requests(cx);
        None
    }

    fn back_off(&mut self, cx: &mut Context<'_>, promised: Ballot) {
        self.ballot.round = self.ballot.round.max(promised.round);
        self.stage = ProposerState::BackingOff;
        // The rival needs two round trips to finish.
        let rival_ms = 2 * cx.farthest_ms;
        let wait_ms = BACKOFF_MS + rival_ms + cx.entropy.draw_below(self.spread_ms) as u64;
        self.retry_at = cx.now.monotonic.plus_ms(wait_ms);
    }

    fn send_requests(&mut self, cx: &mut Context<'_>) {
        self.retry_at = cx.now.monotonic.plus_ms(self.resend_ms + cx.farthest_ms);
        if matches!(self.stage, ProposerState::Accepting { .. }) {
            self.resend_ms = (self.resend_ms * 2).min(RESEND_MS_MAX);
        }
        let op = self.op;
        let base = self.base;
        let ballot = self.ballot;
        for &voter in self.voter_set.voters.iter().filter(|&&voter| self.response_of(voter).is_none()) {
            let message = match &self.stage {
                ProposerState::Preparing { .. } => Consensus::Prepare { op, base, ballot },
                ProposerState::Accepting { state, .. } => {
                    Consensus::Accept { op, base, ballot, state: state.clone() }
                }
                ProposerState::BackingOff => continue,
            };
            cx.send(voter, Body::Consensus(message));
        }
    }
}
