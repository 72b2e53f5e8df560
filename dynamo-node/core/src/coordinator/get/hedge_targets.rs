//! Hedge targets: the replicas that a hedged read queries only if needed. The quorum is still R.

use std::cmp::Reverse;

use dynamo_types::id::NodeId;

use super::super::hedging::Hedging;
use super::{Get, Targets};
use crate::context::Context;
use crate::ids::OpId;
use crate::ring::preference::Target;
use crate::time::Instant;
use crate::view::View;

#[derive(Debug)]
pub(super) struct Hedge {
    /// Owners that are queried only if needed, and `at` this time at the latest.
    pub(super) targets: Targets,
    pub(super) at: Instant,
    /// Whether the get began with such targets.
    pub(super) is_planned: bool,
}

impl Hedge {
    pub(super) fn new(cx: &Context<'_>, view: View<'_>) -> Self {
        Self {
            targets: Targets::new(),
            at: cx.now.monotonic.plus_ms(hedge_after_ms(cx, view)),
            is_planned: false,
        }
    }
}

/// How long a get waits for a replica before it queries more. While all nodes are busy, an early hedge only adds to their load.
pub(super) fn hedge_after_ms(cx: &Context<'_>, view: View<'_>) -> u64 {
    cx.config.hedge_after_ms + view.members.responses.jitter_ms().min(4 * cx.config.hedge_after_ms)
}

impl Get {
    /// Holds back all but the nearest and fastest replicas. Applies only to an ordinary get that targets all
    /// owners and has not yet sent its reads.
    pub(in crate::coordinator) fn reserve_hedge_targets(
        &mut self,
        me: NodeId,
        view: View<'_>,
        hedging: &Hedging,
    ) {
        let are_owners = self.list.readers.contains(&me)
            && self.attempt.others.iter().all(|target| target.fallback_for.is_none());
        let is_whole = are_owners && self.attempt.others.len() + 1 == self.list.readers.len();
        // Query at least one, so that a stale local copy is still detected.
        let asked = usize::from(self.attempt.tally.needed()).saturating_sub(1).max(1);
        let is_ordinary =
            self.attempt.remote_reads_at.is_some() && !self.is_for_repair && !self.log.is_enabled();
        if is_whole && is_ordinary && asked < self.attempt.others.len() {
            self.attempt.others.sort_by_key(|&Target { node, .. }| {
                (
                    !view.members.is_prompt(node),
                    view.members.is_far(node),
                    Reverse(hedging.last_fast_at(node)),
                )
            });
            self.hedge.targets = self.attempt.others.drain(asked..).collect();
            self.hedge.is_planned = true;
            // A round trip and a quarter for jitter: a hedge is cheaper than waiting for a retransmission.
            self.hedge.at = self.hedge.at.plus_ms(self.allowance_ms(view) * 5 / 8);
        }
    }

    /// Takes the replica that has just responded faster than the rest.
    pub(in crate::coordinator) fn take_fast_replica(&mut self) -> Option<NodeId> {
        self.fast_replica.take()
    }

    /// Queries the hedge targets if they are needed, or removes them from the tally once they cannot be.
    pub(super) fn hedge_if_needed(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        if self.hedge.targets.is_empty() {
            return;
        }
        let asked = self.attempt.others.iter().map(|target| target.node).chain([cx.me.node]);
        let awaited = asked.filter(|node| self.attempt.tally.awaits(*node)).count();
        let all_count = usize::from(self.attempt.tally.reached()) + awaited > self.attempt.others.len();
        let first = self.attempt.answers.values().next();
        let agree = self.attempt.answers.values().all(|answer| Some(answer) == first);
        let is_late = self.phase.is_collecting() && cx.now.monotonic >= self.hedge.at;
        let is_doubtful = !self.attempt.misplaced.is_empty() || !self.attempt.refusing.is_empty();
        if !all_count || !agree || is_late || is_doubtful {
            let hedge_targets = std::mem::take(&mut self.hedge.targets);
            self.attempt.others.extend(&hedge_targets);
            // Otherwise the first reads are still to be sent, and will include these targets.
            if self.attempt.remote_reads_at.is_none() {
                self.send_reads(cx, view, op, |node| hedge_targets.iter().any(|hedge| hedge.node == node));
            }
        } else if awaited == 0 {
            self.hedge.targets.drain(..).for_each(|hedge| self.attempt.tally.discount(hedge.node));
        }
    }
}
