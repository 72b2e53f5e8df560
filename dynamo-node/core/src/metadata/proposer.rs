//! The Paxos proposer. It completes any value already accepted before proposing its own.
//!
//! A node runs one proposal at a time. It is decided, loses to another version, or finds no majority.

use std::collections::BTreeMap;
use std::sync::Arc;

use shared::id::NodeId;

use super::storage_id::VoterSet;
use crate::context::Context;
use crate::ids::OpId;
use crate::message::Body;
use crate::state::ClusterState;
use crate::state::consensus::{Answer, Ballot, Base, Consensus};
use crate::time::Instant;

/// The bounds of the resend interval. It doubles in the accept phase: a large ring is slow to store, and
/// copies must not arrive faster than acceptors can process them.
const RESEND_MS: u64 = 300;
const RESEND_MS_MAX: u64 = 2_400;

/// Kept short because an administrator is waiting for the result.
const TIMEOUT_MS: u64 = 8_000;

/// The minimum delay and random spread before a preempted proposer retries. The jitter prevents livelock
/// between two proposers.
const BACKOFF_MS: (u64, usize) = (20, 150);

/// The outcome of a proposal.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Verdict {
    /// A version was decided. `is_own` is false if it was another proposer's value.
    Decided { state: Arc<ClusterState>, is_own: bool },
    /// A newer version exists already.
    Superseded,
    /// The proposal timed out, with nothing known to be decided. Lists the voters that did not respond or did
    /// not count.
    NoMajority { silent: Vec<NodeId>, lost_votes: Vec<NodeId>, needed: usize, voters: usize },
}

/// A proposal in progress.
#[derive(Debug)]
pub(crate) struct Proposer {
    op: OpId,
    base: Base,
    voter_set: VoterSet,
    ballot: Ballot,
    value: Arc<ClusterState>,
    stage: ProposerState,
    retry_at: Instant,
    resend_ms: u64,
    expires_at: Instant,
}

#[derive(Debug)]
enum ProposerState {
    /// Phase 1: collecting promises.
    Preparing { promises: BTreeMap<NodeId, Promise> },
    /// Phase 2: collecting acceptances, each with whether its voter may have lost votes.
    Accepting { state: Arc<ClusterState>, accepted: BTreeMap<NodeId, bool> },
    /// Preempted, and waiting to retry with a higher ballot.
    BackingOff,
}

#[derive(Debug)]
struct Promise {
    accepted: Option<(Ballot, Arc<ClusterState>)>,
    lost_votes: bool,
}

impl Proposer {
    /// Starts phase 1. `above` is the highest ballot that this node knows of.
    pub(crate) fn begin(
        cx: &mut Context<'_>,
        base: Base,
        voter_set: VoterSet,
        above: Option<Ballot>,
        value: ClusterState,
    ) -> Self {
        let now = cx.now.monotonic;
        let ballot = Ballot { round: 0, node: cx.me.node, incarnation: cx.ids.incarnation() };
        let mut proposer = Self {
            op: cx.ids.operation(),
            base,
            voter_set,
            ballot,
            value: Arc::new(value),
            stage: ProposerState::BackingOff,
            retry_at: now,
            resend_ms: RESEND_MS,
            expires_at: now.plus_ms(TIMEOUT_MS),
        };
        proposer.prepare(cx, above.map_or(0, |above| above.round));
        proposer
    }

    /// When it needs its next tick.
    pub(crate) fn deadline(&self) -> Instant {
        self.retry_at.min(self.expires_at)
    }

    /// Handles an acceptor's response.
    pub(crate) fn on_message(
        &mut self,
        cx: &mut Context<'_>,
        from: NodeId,
        answer: Answer,
    ) -> Option<Verdict> {
        if !self.voter_set.voters.contains(&from) {
            return None;
        }
        match answer {
            Answer::Promise { op, accepted, lost_votes } if op == self.op => {
                if let ProposerState::Preparing { promises } = &mut self.stage {
                    promises.insert(from, Promise { accepted, lost_votes });
                    self.propose(cx);
                }
                None
            }
            Answer::Accepted { op, lost_votes } if op == self.op => {
                let ProposerState::Accepting { state, accepted } = &mut self.stage else { return None };
                accepted.insert(from, lost_votes);
                if !self.voter_set.is_quorum(accepted.values().copied()) {
                    return None;
                }
                let is_own = *state == self.value;
                Some(Verdict::Decided { state: state.clone(), is_own })
            }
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
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, base: Base) -> Option<Verdict> {
        let now = cx.now.monotonic;
        if base != self.base {
            return Some(Verdict::Superseded);
        }
        if now >= self.expires_at {
            let voters = || self.voter_set.voters.iter().copied();
            return Some(Verdict::NoMajority {
                silent: voters().filter(|&node| self.response_of(node).is_none()).collect(),
                lost_votes: voters().filter(|&node| self.response_of(node) == Some(true)).collect(),
                needed: self.voter_set.needed,
                voters: voters().count(),
            });
        }
        if now >= self.retry_at {
            if matches!(self.stage, ProposerState::BackingOff) {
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
        self.ballot.round = above.saturating_add(1);
        self.stage = ProposerState::Preparing { promises: BTreeMap::new() };
        self.resend_ms = RESEND_MS;
        self.send_requests(cx);
    }

    /// Starts phase 2 once a quorum has promised. The value accepted under the highest ballot takes
    /// precedence, since it may already be decided.
    fn propose(&mut self, cx: &mut Context<'_>) {
        let ProposerState::Preparing { promises } = &self.stage else { return };
        if !self.voter_set.is_quorum(promises.values().map(|promise| promise.lost_votes)) {
            return;
        }
        let accepted = promises.values().filter_map(|promise| promise.accepted.as_ref());
        let found = accepted.max_by_key(|(ballot, _)| *ballot);
        let state = match found {
            Some((_, found)) if !flaw!(cx.config, ignores_accepted) => found.clone(),
            _ => self.value.clone(),
        };
        self.stage = ProposerState::Accepting { state, accepted: BTreeMap::new() };
        self.send_requests(cx);
    }

    fn back_off(&mut self, cx: &mut Context<'_>, promised: Ballot) {
        self.ballot.round = self.ballot.round.max(promised.round);
        self.stage = ProposerState::BackingOff;
        let (min_ms, spread_ms) = BACKOFF_MS;
        // The rival needs two round trips to finish.
        let rival_ms = 2 * cx.farthest_ms;
        let wait_ms = min_ms + rival_ms + cx.entropy.draw_below(spread_ms) as u64;
        self.retry_at = cx.now.monotonic.plus_ms(wait_ms);
    }

    fn send_requests(&mut self, cx: &mut Context<'_>) {
        self.retry_at = cx.now.monotonic.plus_ms(self.resend_ms + cx.farthest_ms);
        if matches!(self.stage, ProposerState::Accepting { .. }) {
            self.resend_ms = (self.resend_ms * 2).min(RESEND_MS_MAX);
        }
        let (op, base, ballot) = (self.op, self.base, self.ballot);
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
