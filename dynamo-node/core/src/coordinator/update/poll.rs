//! Collects the votes of one phase.
//!
//! The order of asking lets a wiped acceptor recover every vote that may still count. The proposer's own store is first,
//! since owners repair from it. New owners are last, after a majority of the old ones, from which they are filled.
//! Nobody repairs from a former owner's store, so its rounds need the vote of every owner instead.

use std::sync::Arc;

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::wire::conditional::{RoundPhase, RoundStep};
use smallvec::SmallVec;

use super::waiter::Waiter;
use super::{UNKNOWN_AFTER_MS, trace};
use crate::context::Context;
use crate::interface::message::{Body, Question, VoteRequest, transfer_ms};
use crate::record::{Motion, Record};
use crate::ring::Nodes;
use crate::ring::phase::majority_of;
use crate::time::{Instant, Timestamp};
use crate::view::View;

/// The time for gossip to settle a ring version mismatch.
const PLACEMENT_RETRY_MS: u64 = 25;

/// The state of one acceptor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Status {
    Unasked,
    /// The request is resent at this time.
    Asked(Instant),
    Granted,
    Abstains,
    Failed,
}

/// What the granted votes have reported.
#[derive(Debug, Default)]
pub(super) struct Findings {
    /// The merge of their records.
    pub(super) record: Option<Arc<Record>>,
    pub(super) records_differ: bool,
    /// Their earliest and latest clock.
    pub(super) clocks: Option<(Timestamp, Timestamp)>,
}

impl Findings {
    pub(super) fn add(&mut self, record: Option<Arc<Record>>, wall: Timestamp) {
        let (earliest, latest) = self.clocks.unwrap_or((wall, wall));
        self.clocks = Some((earliest.min(wall), latest.max(wall)));
        match (&mut self.record, record) {
            (None, record) => self.record = record,
            (Some(merged), Some(record)) if *merged != record => {
                Arc::make_mut(merged).merge(&record);
                self.records_differ = true;
            }
            _ => {}
        }
    }
}

/// One phase of a round.
#[derive(Debug)]
pub(super) struct Poll {
    pub(super) request: VoteRequest,
    pub(super) began: Instant,
    /// Whether other nodes may be asked.
    pub(super) is_released: bool,
    /// Acceptors that get the commit without its proposal.
    pub(super) have_proposal: Nodes,
    pub(super) found: Findings,
    /// The replica lists of every site, each of which must give a majority.
    lists: SmallVec<Nodes, 1>,
    /// How many of them have the old owners. These come first.
    old_lists: usize,
    /// The votes that no other can replace. An owner needs its own, because it asks others before its sync.
    required: Nodes,
    voters: SmallVec<(NodeId, Status), 4>,
}

impl Poll {
    pub(super) fn new(cx: &Context<'_>, view: View<'_>, request: VoteRequest) -> Self {
        let list = if flaw!(cx.config, ignores_sites_in_rounds) {
            view.whole_list(&request.row)
        } else {
            view.list_of_every_site(&request.row)
        };
        let old_lists = view.state().by_site(view.placed(&request.row).current).count();
        let mut lists = list.lists.clone();
        let mut holders = list.holders.clone();
        if flaw!(cx.config, old_list_quorum) {
            lists.truncate(old_lists);
            holders.retain(|node| *node == cx.me.node || lists.iter().any(|list| list.contains(node)));
        }
        if flaw!(cx.config, fallback_votes) {
            let targets = list.sloppy_targets(
                &list.holders,
                &view.state().ring,
                |node| view.members.is_up(node),
                |_, _| 0,
            );
            for node in lists.iter_mut().flatten().chain(&mut holders) {
                *node = targets
                    .iter()
                    .find(|target| target.fallback_for == Some(*node))
                    .map_or(*node, |target| target.node);
            }
        }
        let status = |node| if view.members.is_not_down(node) { Status::Unasked } else { Status::Failed };
        let voters = holders.into_iter().map(|node| (node, status(node))).collect();
        let owners = view.placed(&request.row).readers();
        let is_owner = owners.contains(&cx.me.node);
        let required = match is_owner {
            true if !flaw!(cx.config, sends_before_sync) => Nodes::from([cx.me.node]),
            false if !flaw!(cx.config, former_owner_needs_majority) => Nodes::from(owners),
            _ => Nodes::new(),
        };
        let is_released = match request.question {
            Question::Vote(Motion::Commit(..)) => true,
            Question::Vote(_) => !is_owner || flaw!(cx.config, sends_before_sync),
            Question::Probe | Question::Read => false,
        };
        let began = cx.now.monotonic;
        let have_proposal = Nodes::new();
        let found = Findings::default();
        Self { request, began, is_released, have_proposal, found, lists, old_lists, required, voters }
    }

    pub(super) fn phase(&self) -> RoundPhase {
        match self.request.question {
            Question::Probe | Question::Read => RoundPhase::Read,
            Question::Vote(Motion::Prepare(_)) => RoundPhase::Prepare,
            Question::Vote(Motion::Accept(..)) => RoundPhase::Accept,
            Question::Vote(Motion::Commit(..)) => RoundPhase::Commit,
        }
    }

    /// Sends the request to the acceptors that are next in order, and resends it to unresponsive ones.
    pub(super) fn ask(&mut self, cx: &mut Context<'_>, view: View<'_>, batch: &mut [Waiter]) {
        let me = cx.me.node;
        let now = cx.now.monotonic;
        let phase = self.phase();
        let old = self.lists.iter().take(self.old_lists);
        let asks_all = phase == RoundPhase::Commit
            || old.clone().all(|list| self.is_majority(list, |status| status == Status::Granted));
        let bytes = if let Question::Vote(motion) = &self.request.question { motion.bytes() } else { 0 };
        let wait_ms =
            cx.config.forward_after_ms.max(1) + transfer_ms(bytes as u64) + now.since_ms(self.began);
        // With local quorums, a restarted node is ready before other sites have let it vote.
        let asks_abstainers =
            view.members.has_remote() && self.wake().is_some_and(|resend_at| now >= resend_at);
        for (node, status) in &mut self.voters {
            let is_due = match *status {
                Status::Unasked => {
                    *node == me
                        || (self.is_released && (asks_all || old.clone().any(|list| list.contains(node))))
                }
                Status::Asked(retry_at) => now >= retry_at,
                Status::Abstains => asks_abstainers,
                _ => false,
            };
            if is_due {
                let wait_ms = wait_ms + view.members.measured_delay_ms([*node]);
                // The local store always responds.
                *status = Status::Asked(if *node == me { Instant(u64::MAX) } else { now.plus_ms(wait_ms) });
                let mut request = Box::new(self.request.clone());
                if view.members.is_remote(*node) {
                    // Each site has its own coordinator.
                    request.fence = None;
                }
                if let Question::Vote(Motion::Commit(_, proposal)) = &mut request.question
                    && self.have_proposal.contains(node)
                {
                    *proposal = None;
                }
                cx.send(*node, Body::AskVote(request));
                trace::note(cx, batch, *node, phase, || RoundStep::Sent);
            }
        }
    }

    /// The next resend time.
    pub(super) fn wake(&self) -> Option<Instant> {
        let retry_at =
            |&(_, status): &(NodeId, Status)| if let Status::Asked(at) = status { Some(at) } else { None };
        self.voters.iter().filter_map(retry_at).min()
    }

    pub(super) fn awaits(&self, node: NodeId) -> bool {
        self.with(|status| matches!(status, Status::Asked(_))).any(|voter| voter == node)
    }

    pub(super) fn set(&mut self, node: NodeId, status: Status) {
        self.voters.iter_mut().filter(|voter| voter.0 == node).for_each(|voter| voter.1 = status);
    }

    pub(super) fn retry_soon(&mut self, cx: &Context<'_>, node: NodeId) {
        self.set(node, Status::Asked(cx.now.monotonic.plus_ms(PLACEMENT_RETRY_MS)));
    }

    /// The acceptors whose status matches.
    pub(super) fn with(&self, is_wanted: impl Fn(Status) -> bool) -> impl Iterator<Item = NodeId> {
        self.voters.iter().filter(move |voter| is_wanted(voter.1)).map(|voter| voter.0)
    }

    pub(super) fn granted(&self) -> impl Iterator<Item = NodeId> {
        self.with(|status| status == Status::Granted)
    }

    pub(super) fn is_won(&self) -> bool {
        self.is_quorum(|status| status == Status::Granted)
    }

    pub(super) fn is_lost(&self) -> bool {
        !self.is_quorum(|status| !matches!(status, Status::Abstains | Status::Failed))
    }

    /// When a phase that has stored a proposal stops waiting for unresponsive owners.
    pub(super) fn doubts_at(&self, cx: &Context<'_>) -> Option<Instant> {
        let has_proposal = matches!(self.phase(), RoundPhase::Accept | RoundPhase::Commit);
        has_proposal.then(|| self.began.plus_ms(UNKNOWN_AFTER_MS + 2 * cx.farthest_ms))
    }

    pub(super) fn is_stalled(&self, cx: &Context<'_>, view: View<'_>) -> bool {
        let may_vote =
            |&node: &NodeId| view.members.is_responsive(node) || self.granted().any(|voter| voter == node);
        let lacks_majority =
            |list: &Nodes| list.iter().filter(|node| may_vote(node)).count() < majority_of(list.len());
        self.doubts_at(cx).is_some_and(|at| cx.now.monotonic >= at) && self.lists.iter().any(lacks_majority)
    }

    /// The failure to report without a majority.
    pub(super) fn failure(&self, view: View<'_>) -> Failure {
        let count = |wanted| u8::try_from(self.with(|status| status == wanted).count()).unwrap_or(u8::MAX);
        let needed = self.lists.iter().map(|list| view.state().factor_of(list)).fold(1, u8::max) / 2 + 1;
        Failure::QuorumNotMet {
            needed,
            reached: count(Status::Granted).min(needed - 1),
            uncompared: count(Status::Abstains),
        }
    }

    fn is_quorum(&self, counts: fn(Status) -> bool) -> bool {
        self.lists.iter().all(|list| self.is_majority(list, counts))
            && self.required.iter().all(|&required| self.with(counts).any(|node| node == required))
    }

    fn is_majority(&self, list: &[NodeId], counts: impl Fn(Status) -> bool) -> bool {
        self.with(counts).filter(|node| list.contains(node)).count() >= majority_of(list.len())
    }
}
