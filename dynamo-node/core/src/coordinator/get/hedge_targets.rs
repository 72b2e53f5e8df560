//! Hedge targets: the replicas that a hedged read queries only if needed. The quorum is still R.

use std::cmp::Reverse;

use dynamo_types::id::NodeId;

use super::super::hedging::Hedging;
use super::Get;
use crate::context::Context;
use crate::ids::OpId;
use crate::ring::preference::Target;
use crate::view::View;

/// How long a get waits for a replica before it queries more. While all nodes are busy, an early hedge only adds to their load.
pub(super) fn hedge_after_ms(cx: &Context<'_>, view: View<'_>) -> u64 {
    cx.config.hedge_after_ms + view.members.responses.jitter_ms().min(4 * cx.config.hedge_after_ms)
}

impl Get {
    /// Holds back all but the nearest and fastest replicas. Applies only to an ordinary get that targets all
    /// owners and has not yet sent its reads.
    pub(in crate::coordinator) fn reserve_hedge_targets(&mut self, view: View<'_>, hedging: &Hedging) {
        let are_owners = self.others.iter().all(|target| target.fallback_for.is_none());
        let is_whole = are_owners && self.others.len() + 1 == self.list.readers.len();
        // Query at least one, so that a stale local copy is still detected.
        let asked = usize::from(self.tally.needed()).saturating_sub(1).max(1);
        let is_ordinary = self.hedge_at.is_some() && !self.is_for_repair && !self.log.is_enabled();
        if is_whole && is_ordinary && asked < self.others.len() {
            self.others.sort_by_key(|&Target { node, .. }| {
                (
                    !view.members.is_prompt(node),
                    view.members.is_far(node),
                    Reverse(hedging.last_fast_at(node)),
                )
            });
            self.hedge_targets = self.others.drain(asked..).collect();
            self.is_hedged = true;
            // A round trip and a quarter for jitter: a hedge is cheaper than waiting for a retransmission.
            self.hedge_targets_at = self.hedge_targets_at.plus_ms(self.allowance_ms(view) * 5 / 8);
        }
    }

    /// Takes the replica that has just responded faster than the rest.
    pub(in crate::coordinator) fn take_fast_replica(&mut self) -> Option<NodeId> {
        self.fast_replica.take()
    }

    /// Queries the hedge targets if they are needed, or removes them from the tally once they cannot be.
    pub(super) fn hedge_if_needed(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        if self.hedge_targets.is_empty() {
            return;
        }
        let asked = self.others.iter().map(|target| target.node).chain([cx.me.node]);
        let awaited = asked.filter(|node| self.tally.awaits(*node)).count();
        let all_count = usize::from(self.tally.reached()) + awaited > self.others.len();
        let first = self.answers.values().next();
        let agree = self.answers.values().all(|answer| Some(answer) == first);
        let is_late = self.caller.is_some() && cx.now.monotonic >= self.hedge_targets_at;
        if !all_count || !agree || is_late || !self.misplaced.is_empty() {
            let hedge_targets = std::mem::take(&mut self.hedge_targets);
            self.others.extend(&hedge_targets);
            // Otherwise the first reads are still to be sent, and will include these targets.
            if self.hedge_at.is_none() {
                self.send_reads(cx, view, op, |node| hedge_targets.iter().any(|hedge| hedge.node == node));
            }
        } else if awaited == 0 {
            self.hedge_targets.drain(..).for_each(|hedge| self.tally.discount(hedge.node));
        }
    }
}
