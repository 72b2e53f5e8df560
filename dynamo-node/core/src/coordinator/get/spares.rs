//! Hedge targets (*spares*): the replicas that a lean get queries only if needed. The quorum is still R.

use std::cmp::Reverse;

use shared::id::NodeId;

use super::super::lean::Lean;
use super::Get;
use crate::context::Context;
use crate::ids::OpId;
use crate::view::View;

impl Get {
    /// Keeps all but the nearest and quickest back, if this is an ordinary get of owners that are all asked. Nobody else has been asked yet.
    pub(in crate::coordinator) fn leave_spares(&mut self, view: View<'_>, lean: &Lean) {
        let are_owners = self.others.iter().all(|target| target.stands_in_for.is_none());
        let is_whole = are_owners && self.others.len() + 1 == self.list.readers.len();
        // One at least, so that a stale copy here is still noticed.
        let asked = usize::from(self.tally.needed()).saturating_sub(1).max(1);
        let is_ordinary = self.hedge_at.is_some() && !self.is_for_repair && !self.log.is_kept();
        if is_whole && is_ordinary && asked < self.others.len() {
            self.others.sort_by_key(|target| {
                (view.members.is_far(target.node), Reverse(lean.was_quick(target.node)))
            });
            self.spares = self.others.drain(asked..).collect();
            // A round trip and a quarter for jitter: a hedge is cheaper than waiting for a retransmission.
            self.spares_at = self.spares_at.plus_ms(self.allowance_ms(view) * 5 / 8);
        }
    }

    /// Who has just shown to be quicker than others.
    pub(in crate::coordinator) fn take_quick(&mut self) -> Option<NodeId> {
        self.quick.take()
    }

    /// Asks the spares if they are needed, and awaits them no more once it is clear that they are not.
    pub(super) fn consider_spares(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        if self.spares.is_empty() {
            return;
        }
        let asked = self.others.iter().map(|target| target.node).chain([cx.me.node]);
        let awaited = asked.filter(|node| self.tally.awaits(*node)).count();
        let all_count = usize::from(self.tally.reached()) + awaited > self.others.len();
        let first = self.answers.values().next();
        let agree = self.answers.values().all(|answer| Some(answer) == first);
        let is_late = self.caller.is_some() && cx.now.monotonic >= self.spares_at;
        if !all_count || !agree || is_late || !self.misplaced.is_empty() {
            let spares = std::mem::take(&mut self.spares);
            self.others.extend_from_slice(&spares);
            // If not, the others are still to be asked, and the spares with them.
            if self.hedge_at.is_none() {
                self.read_at(cx, view, op, |node| spares.iter().any(|spare| spare.node == node));
            }
        } else if awaited == 0 {
            self.spares.drain(..).for_each(|spare| self.tally.discount(spare.node));
        }
    }
}
