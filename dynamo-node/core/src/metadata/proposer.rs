//! The Paxos proposer. It completes any value already accepted before proposing its own.
//!
//! A node runs one proposal at a time. It is decided, loses to another version, or finds no majority.

use std::collections::BTreeMap;
use std::sync::Arc;

use shared::id::NodeId;

use super::memory::Electorate;
use crate::context::Context;
use crate::ids::OpId;
use crate::message::Body;
use crate::state::ClusterState;
use crate::state::consensus::{Answer, Ballot, Base, Consensus};
use crate::time::Instant;

/// After how long what was not answered is said again, in milliseconds. A state is said again after twice as long each time, up to this: that
/// of a large ring takes its time to be stored, and copies must not come faster than they can be looked at.
const AGAIN_MS: u64 = 300;
const AGAIN_MS_MAX: u64 = 2_400;

/// How long a proposal is tried for, in milliseconds: an administrator waits for it.
const TIMEOUT_MS: u64 = 8_000;

/// How long an outbid proposer waits at least, and at most, before it tries again, in milliseconds. Drawn anew each time, so
/// that two proposers do not outbid each other for ever.
const BACKOFF_MS: (u64, usize) = (20, 150);

/// What came of a proposal.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Verdict {
    /// This version is decided. `is_own`: it is the one that was wanted.
    Decided { state: Arc<ClusterState>, is_own: bool },
    /// Another version is in force by now.
    Overtaken,
    /// Too few voters have answered; nothing is known to be decided. These were silent, and these do not count.
    NoMajority { silent: Vec<NodeId>, forgetful: Vec<NodeId>, needed: usize, voters: usize },
}

/// A proposal under way.
#[derive(Debug)]
pub(crate) struct Proposer {
    op: OpId,
    base: Base,
    electorate: Electorate,
    ballot: Ballot,
    wanted: Arc<ClusterState>,
    stage: ProposerState,
    again_at: Instant,
    pause_ms: u64,
    until: Instant,
}

#[derive(Debug)]
enum ProposerState {
    /// Promises, with what each had accepted.
    Preparing { promises: BTreeMap<NodeId, Promise> },
    /// Votes for this version, and whether who gave them is forgetful.
    Accepting { state: Arc<ClusterState>, accepted: BTreeMap<NodeId, bool> },
    /// Outbid; begun again at the next waking.
    BackingOff,
}

/// What one voter has promised.
#[derive(Debug)]
struct Promise {
    accepted: Option<(Ballot, Arc<ClusterState>)>,
    forgetful: bool,
}

impl Proposer {
    /// Begins. `above`: the highest ballot that this node knows of.
    pub(crate) fn begin(
        cx: &mut Context<'_>,
        base: Base,
        electorate: Electorate,
        above: Option<Ballot>,
        wanted: ClusterState,
    ) -> Self {
        let now = cx.now.monotonic;
        let ballot = Ballot { round: 0, node: cx.me.node, life: cx.ids.life() };
        let mut proposer = Self {
            op: cx.ids.operation(),
            base,
            electorate,
            ballot,
            wanted: Arc::new(wanted),
            stage: ProposerState::BackingOff,
            again_at: now,
            pause_ms: AGAIN_MS,
            until: now.plus_ms(TIMEOUT_MS),
        };
        proposer.prepare(cx, above.map_or(0, |above| above.round));
        proposer
    }

    /// When it needs its next tick.
    pub(crate) fn deadline(&self) -> Instant {
        self.again_at.min(self.until)
    }

    /// An acceptor has answered.
    pub(crate) fn hear(&mut self, cx: &mut Context<'_>, from: NodeId, answer: Answer) -> Option<Verdict> {
        if !self.electorate.voters.contains(&from) {
            return None;
        }
        match answer {
            Answer::Promise { op, accepted, forgetful } if op == self.op => {
                if let ProposerState::Preparing { promises } = &mut self.stage {
                    promises.insert(from, Promise { accepted, forgetful });
                    self.propose(cx);
                }
                None
            }
            Answer::Accepted { op, forgetful } if op == self.op => {
                let ProposerState::Accepting { state, accepted } = &mut self.stage else { return None };
                accepted.insert(from, forgetful);
                if !self.electorate.is_enough(accepted.values().copied()) {
                    return None;
                }
                let is_own = *state == self.wanted;
                Some(Verdict::Decided { state: state.clone(), is_own })
            }
            Answer::Outbid { op, promised } if op == self.op => {
                self.back_off(cx, promised);
                None
            }
            Answer::OtherBase { op, edition } if op == self.op => edition
                .filter(|theirs| theirs.version > self.base.edition.version)
                .map(|_| Verdict::Overtaken),
            _ => None,
        }
    }

    /// Says again what was not answered; gives up after a while, or when another version is in force.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, base: Base) -> Option<Verdict> {
        let now = cx.now.monotonic;
        if base != self.base {
            return Some(Verdict::Overtaken);
        }
        if now >= self.until {
            let voters = || self.electorate.voters.iter().copied();
            return Some(Verdict::NoMajority {
                silent: voters().filter(|&node| self.answer_of(node).is_none()).collect(),
                forgetful: voters().filter(|&node| self.answer_of(node) == Some(true)).collect(),
                needed: self.electorate.needed,
                voters: voters().count(),
            });
        }
        if now >= self.again_at {
            if matches!(self.stage, ProposerState::BackingOff) {
                self.prepare(cx, self.ballot.round);
            } else {
                self.say(cx);
            }
        }
        None
    }

    /// Whether a voter that has answered is forgetful; `None`: it has not answered.
    fn answer_of(&self, node: NodeId) -> Option<bool> {
        match &self.stage {
            ProposerState::Preparing { promises } => promises.get(&node).map(|promise| promise.forgetful),
            ProposerState::Accepting { accepted, .. } => accepted.get(&node).copied(),
            ProposerState::BackingOff => None,
        }
    }

    /// Under a new name, so that an answer to an earlier ballot is not taken for one to this.
    fn prepare(&mut self, cx: &mut Context<'_>, above: u64) {
        self.op = cx.ids.operation();
        self.ballot.round = above.saturating_add(1);
        self.stage = ProposerState::Preparing { promises: BTreeMap::new() };
        self.pause_ms = AGAIN_MS;
        self.say(cx);
    }

    /// With a majority of promises: what was accepted under the highest ballot may be decided already, and is finished.
    fn propose(&mut self, cx: &mut Context<'_>) {
        let ProposerState::Preparing { promises } = &self.stage else { return };
        if !self.electorate.is_enough(promises.values().map(|promise| promise.forgetful)) {
            return;
        }
        let accepted = promises.values().filter_map(|promise| promise.accepted.as_ref());
        let found = accepted.max_by_key(|(ballot, _)| *ballot);
        let state = match found {
            Some((_, found)) if !cx.config.flaws.ignores_accepted => found.clone(),
            _ => self.wanted.clone(),
        };
        self.stage = ProposerState::Accepting { state, accepted: BTreeMap::new() };
        self.say(cx);
    }

    fn back_off(&mut self, cx: &mut Context<'_>, promised: Ballot) {
        self.ballot.round = self.ballot.round.max(promised.round);
        self.stage = ProposerState::BackingOff;
        let (least_ms, spread_ms) = BACKOFF_MS;
        // The rival needs two round trips to finish.
        let rival_ms = 2 * cx.farthest_ms;
        let wait_ms = least_ms + rival_ms + cx.entropy.draw_below(spread_ms) as u64;
        self.again_at = cx.now.monotonic.plus_ms(wait_ms);
    }

    fn say(&mut self, cx: &mut Context<'_>) {
        self.again_at = cx.now.monotonic.plus_ms(self.pause_ms + cx.farthest_ms);
        if matches!(self.stage, ProposerState::Accepting { .. }) {
            self.pause_ms = (self.pause_ms * 2).min(AGAIN_MS_MAX);
        }
        let (op, base, ballot) = (self.op, self.base, self.ballot);
        for &voter in self.electorate.voters.iter().filter(|&&voter| self.answer_of(voter).is_none()) {
            let said = match &self.stage {
                ProposerState::Preparing { .. } => Consensus::Prepare { op, base, ballot },
                ProposerState::Accepting { state, .. } => {
                    Consensus::Accept { op, base, ballot, state: state.clone() }
                }
                ProposerState::BackingOff => continue,
            };
            cx.send(voter, Body::Consensus(said));
        }
    }
}
