//! Decides what this node proposes as the next metadata version, and reports what became of it.

use super::progress::{StoreWrites, progress};
use super::{Effects, Node, Now, cx, metadata_view};
use crate::admin::proposals::Purpose;
use crate::interface::effect::Service;
use crate::metadata_sync::acceptor;

impl Node {
    /// Advances metadata proposals. Admin requests go first, then the required upgrade or else ring change steps, storage id
    /// registration, address changes and abandoned rounds.
    pub(super) fn advance_proposals(&mut self, now: Now, effects: &mut Effects) {
        let Some(view) = metadata_view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        let above = acceptor::promised(&self.durable_state, view.base);
        self.proposals.tick(&mut cx, view, above);
        if self.proposals.is_idle() {
            let (main, warning) = if view.state().requires_upgrade() {
                // A version decided by nodes that were declared lost, or on an override that is then discarded, would be a fork.
                let is_safe =
                    view.members.service == Service::AwaitingUpgrade && !self.learning.is_provisional(view);
                let next = if is_safe { self.required_upgrade.tick(&cx, view) } else { None };
                (next, "cannot upgrade the cluster metadata")
            } else {
                let writes = StoreWrites::of(&cx, view);
                let own_progress = || progress(&self.transfers, &self.hints, &self.shards, view, writes);
                self.rebalance.stalls.tick(&mut cx, view, own_progress);
                (self.rebalance.tick(&mut cx, view, own_progress), "the ring change is stalled")
            };
            let step = |warning| Purpose::Step { warning };
            if let Some(next) = main {
                self.proposals.propose(&mut cx, view, above, next, step(warning));
            } else if let Some(next) = self.registration.tick(&mut cx, &mut self.durable_state, view) {
                let warning = "this node lost its voting state with its data, and its votes on cluster metadata \
                     do not count yet";
                self.proposals.propose(&mut cx, view, above, next, step(warning));
            } else if let Some(next) = self.relocation.tick(&mut cx, view) {
                let warning = "cannot record changed member addresses in the cluster metadata, so clients still \
                     see the old ones";
                self.proposals.propose(&mut cx, view, above, next, step(warning));
            } else if let Some(promised) = above
                && self.proposals.is_ready(now.monotonic)
                && !flaw!(cx.config, never_settles)
                && let Some(next) = self.settlement.tick(&cx, &self.durable_state, view)
            {
                self.proposals.propose(
                    &mut cx,
                    view,
                    above,
                    next,
                    Purpose::Settle { proposer: promised.node },
                );
            }
        }
        self.advance_learning(now, effects);
    }

    /// Sends the responses, eviction notices and audit entries that waited for a majority to store a version.
    pub(super) fn advance_learning(&mut self, now: Now, effects: &mut Effects) {
        let Some(view) = metadata_view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        self.learning.advance(&mut cx, view);
        let is_provisional = self.learning.is_provisional(view);
        self.proposals.report_outcomes(&mut cx, view, is_provisional);
        self.witness.tick(&mut cx, view, is_provisional);
    }
}
