//! Starts and completes catch-up after a restart or data loss (rule P7).

use dynamo_types::token::PartitionId;

use super::{Caller, Effects, Members, Node, Notice, Now, Purger, cx, view};
use crate::interface::exchange::{ExchangeResult, Purpose};
use crate::interface::input::Intake;
use crate::interface::input::shard_of_request;
use crate::interface::pending::AfterSync;
use crate::store::TokenRange;

impl Node {
    /// Advances anti-entropy. Repairs that an administrator requested go first.
    pub(super) fn advance_anti_entropy(&mut self, now: Now, effects: &mut Effects) {
        let Some(view) = view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        for (peer, report) in self.anti_entropy.reports() {
            self.repairs.report(view, peer, &report);
        }
        let is_free = |peer| self.anti_entropy.is_free(now.monotonic, view, peer);
        for demand in self.repairs.tick(&mut cx, view, is_free) {
            self.anti_entropy.demand(&mut cx, view, demand);
        }
        if view.members.site_backlog.is_reported(now.monotonic) {
            self.anti_entropy.defer(self.hints.first_handoffs().chain(view.members.remote.iter().copied()));
        } else {
            self.anti_entropy.defer(self.hints.first_handoffs());
        }
        self.anti_entropy.tick(&mut cx, view);
    }

    /// Repairs the corrupt rows found locally, by reading them from their other owners.
    pub(super) fn repair_corrupt_rows(&mut self, now: Now, effects: &mut Effects) {
        let refills = self.repairs.refills(now, std::mem::take(&mut self.corrupt_rows));
        for refill in refills {
            self.in_shard(shard_of_request(&refill, self.config.shards), now, effects, |mut scope| {
                scope.run(|coordinator, cx, view| {
                    if let Some(view) = view {
                        coordinator.begin(cx, view, Caller::Internal, refill, Intake::Limited);
                    }
                });
            });
        }
    }

    /// Completes the proposals that hold up tombstone collection.
    pub(super) fn finish_rounds(&mut self, now: Now, effects: &mut Effects) {
        for row in std::mem::take(&mut self.purger.unfinished) {
            self.in_shard(self.config.shards.of(row.token()), now, effects, |mut scope| {
                scope.run(|coordinator, cx, view| {
                    if let Some(view) = view {
                        coordinator.finish_round(cx, view, row);
                    }
                });
            });
        }
    }

    /// Passes completed anti-entropy exchanges to transfers and catch-up.
    pub(super) fn on_exchanges_done(
        &mut self,
        now: Now,
        mut equal: Vec<ExchangeResult>,
        effects: &mut Effects,
    ) {
        // An exchange does not count if its records are about to be quarantined.
        if !flaw!(self.config, compares_before_quarantine) {
            equal.retain(|equal| !self.purger.is_quarantining(equal.partition));
        }
        self.members.replicas.received(now.monotonic, self.anti_entropy.take_received());
        if self.transfers.is_active() {
            for equal in &equal {
                self.transfers.compared(&mut cx!(self, now, effects), *equal);
            }
            self.advance_transfers(now, effects);
        }
        if equal.is_empty() && !self.anti_entropy.has_reports() {
            return;
        }
        let Some(view) = view!(self) else { return };
        // Only current owners count for catch-up, not old copies or joiners. A peer with newer metadata may
        // have given the partition up, so it is asked again once this node has that version.
        let counts = |equal: &ExchangeResult| {
            let is_ahead = view.version_of(equal.peer) > view.state().version;
            let is_incomplete_copy = equal.purpose == Purpose::Verify && !equal.is_peer_intact;
            view.state().placed(equal.partition).readers().contains(&equal.peer)
                && !is_ahead
                && !is_incomplete_copy
        };
        let counted: Vec<ExchangeResult> = equal.into_iter().filter(counts).collect();
        for equal in counted {
            let is_remote = self.members.is_remote(equal.peer);
            self.members.sync.record_repair(equal);
            self.members.replicas.record_exchange(&cx!(self, now, effects), equal, is_remote);
        }
        self.complete_catch_up(now, effects);
        self.advance_anti_entropy(now, effects);
    }

    /// Handles a purge epoch that is so far behind that the store must have been restored from a copy (rule
    /// P9). The data loss is persisted before the quarantine starts.
    pub(super) fn on_stale_epoch(
        &mut self,
        now: Now,
        partition: PartitionId,
        peer_epoch: u64,
        effects: &mut Effects,
    ) {
        if self.purger.behind(partition, peer_epoch) {
            let lacks_data = self.members.replicas.quarantine(partition);
            self.anti_entropy.forget(partition);
            let mut cx = cx!(self, now, effects);
            self.durable_state.change(
                &mut cx,
                |persisted| persisted.lacks_data |= lacks_data,
                AfterSync::Quarantine,
            );
        }
    }

    /// Handles records lost from the running store. The loss is persisted, and responses for the affected
    /// partitions do not count until they are rebuilt.
    pub(super) fn on_data_lost(&mut self, now: Now, arc: TokenRange, effects: &mut Effects) {
        let Some(partitions) = self.metadata.as_ref().map(|metadata| metadata.state.partitions) else {
            return;
        };
        for partition in (partitions.of(arc.first).0..=partitions.of(arc.last).0).map(PartitionId) {
            self.members.replicas.lose_data(partition);
            self.transfers.restart(now.monotonic, partition);
            self.anti_entropy.forget(partition);
        }
        self.durable_state.change(
            &mut cx!(self, now, effects),
            |persisted| persisted.lacks_data = true,
            AfterSync::Nothing,
        );
        self.advance_anti_entropy(now, effects);
        self.complete_catch_up(now, effects);
    }

    pub(super) fn complete_catch_up(&mut self, now: Now, effects: &mut Effects) {
        let Some(metadata) = view!(self).and(self.metadata.as_ref()) else { return };
        let Members { liveness, replicas, remote, .. } = &mut self.members;
        let settled = replicas.settle(&metadata.state, liveness.up().filter(|node| !remote.contains(node)));
        let mut cx = cx!(self, now, effects);
        if !settled.unrecovered.is_empty() {
            cx.publish(Notice::Unrecovered(settled.unrecovered));
        }
        if let Some(view) = view!(self) {
            settled.rebuilt.into_iter().for_each(|partition| Purger::refilled(&mut cx, view, partition));
        }
        if settled.is_complete {
            cx.publish(Notice::CaughtUp);
        }
        // Clear the persisted data loss once every partition has caught up and may vote. A version that is still
        // being written may have revealed a loss in partitions that this node does not serve yet.
        let is_loss_recorded = self.durable_state.submitted().is_some_and(|persisted| {
            let is_active = persisted.metadata.state.version_id() == metadata.state.version_id();
            persisted.lacks_data && (is_active || flaw!(cx.config, clears_loss_early))
        });
        if is_loss_recorded && !self.members.replicas.is_behind() && !self.members.replicas.lacks_votes() {
            self.durable_state.change(&mut cx, |persisted| persisted.lacks_data = false, AfterSync::Nothing);
        }
    }
}
