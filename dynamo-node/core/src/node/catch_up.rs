//! Starts and completes catch-up after a restart or data loss (rule P7).

use shared::token::PartitionId;

use super::{Caller, Effects, Members, Node, Notice, Now, Reaper, cx, view};
use crate::comparison::Equal;
use crate::coordinator::Intake;
use crate::input::shard_of_request;
use crate::membership::caught_up::Coverage;
use crate::pending::AfterSync;
use crate::store::TokenRange;

impl Node {
    /// Advances anti-entropy. Repairs that an administrator requested go first.
    pub(super) fn compare(&mut self, now: Now, effects: &mut Effects) {
        let Some(view) = view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        for (peer, report) in self.anti_entropy.reports() {
            self.repairs.report(view, peer, &report);
        }
        let is_free = |peer| self.anti_entropy.is_free(now.monotonic, view, peer);
        for demand in self.repairs.tick(&mut cx, view, is_free) {
            self.anti_entropy.demand(&mut cx, view, demand);
        }
        self.anti_entropy.put_off(self.hints.on_their_way());
        self.anti_entropy.tick(&mut cx, view);
    }

    /// Repairs the corrupt rows found locally, by reading them from their other owners.
    pub(super) fn refill(&mut self, now: Now, effects: &mut Effects) {
        let refills = self.repairs.refills(now, std::mem::take(&mut self.damaged));
        for refill in refills {
            self.in_shard(shard_of_request(&refill, self.config.shards), now, effects, |mut turn| {
                turn.run(|coordinator, cx, view| {
                    if let Some(view) = view {
                        coordinator.begin(cx, view, Caller::Nobody, refill, Intake::Limited);
                    }
                });
            });
        }
    }

    /// Completes the proposals that hold up tombstone collection.
    pub(super) fn finish_rounds(&mut self, now: Now, effects: &mut Effects) {
        for row in std::mem::take(&mut self.reaper.unfinished) {
            self.in_shard(self.config.shards.of(row.token()), now, effects, |mut turn| {
                turn.run(|coordinator, cx, view| {
                    if let Some(view) = view {
                        coordinator.finish_round(cx, view, row);
                    }
                });
            });
        }
    }

    /// Passes completed anti-entropy exchanges to transfers and catch-up.
    pub(super) fn compared(&mut self, now: Now, mut equal: Vec<Equal>, effects: &mut Effects) {
        // An exchange does not count if its records are about to be quarantined.
        if !self.config.flaws.compares_before_quarantine {
            equal.retain(|equal| !self.reaper.is_quarantining(equal.partition));
        }
        self.members.caught_up.received(now.monotonic, self.anti_entropy.take_received());
        if self.transfers.is_active() {
            for equal in &equal {
                self.transfers.compared(&mut cx!(self, now, effects), *equal);
            }
            self.move_partitions(now, effects);
        }
        if equal.is_empty() && !self.anti_entropy.has_reports() {
            return;
        }
        let Some(view) = view!(self) else { return };
        // Only current owners count for catch-up, not old copies or joiners. A peer with newer metadata may
        // have given the partition up, so it is asked again once this node has that version.
        let is_evidence = |equal: &Equal| {
            let is_ahead = view.version_of(equal.peer) > view.state().version;
            view.state().placed(equal.partition).readers().contains(&equal.peer) && !is_ahead
        };
        let evidence: Vec<Equal> = equal.into_iter().filter(is_evidence).collect();
        for equal @ Equal { partition, peer, has_gaps, .. } in evidence {
            let again_at = now.monotonic.plus_ms(self.config.retry_after_ms);
            let coverage = if has_gaps { Coverage::Gaps { again_at } } else { Coverage::Whole };
            self.members.caught_up.compared_with(partition, peer, coverage);
            if equal.is_peer_intact && !has_gaps {
                self.members.caught_up.restored(partition);
            }
            self.members.caught_up.voting.repaired(equal);
            if self.config.flaws.votes_after_one_peer {
                self.members.caught_up.voting.resume(partition);
            }
        }
        self.settle(now, effects);
        self.compare(now, effects);
    }

    /// Handles a purge epoch that is so far behind that the store must have been restored from a copy (rule
    /// P9). The data loss is persisted before the quarantine starts.
    pub(super) fn behind(&mut self, now: Now, partition: PartitionId, heard: u64, effects: &mut Effects) {
        if self.reaper.behind(partition, heard) {
            let lacks_data = self.members.caught_up.quarantine(partition);
            self.anti_entropy.forget(partition);
            let mut cx = cx!(self, now, effects);
            self.durable_state.change(&mut cx, |kept| kept.lacks_data |= lacks_data, AfterSync::Quarantine);
        }
    }

    /// Handles records lost from the running store. The loss is persisted, and responses for the affected
    /// partitions do not count until they are rebuilt.
    pub(super) fn lost(&mut self, now: Now, arc: TokenRange, effects: &mut Effects) {
        let Some(partitions) = self.declared.as_ref().map(|declared| declared.state.partitions) else {
            return;
        };
        for partition in (partitions.of(arc.first).0..=partitions.of(arc.last).0).map(PartitionId) {
            self.members.caught_up.lose(partition);
            self.anti_entropy.forget(partition);
        }
        self.durable_state.change(
            &mut cx!(self, now, effects),
            |kept| kept.lacks_data = true,
            AfterSync::Nothing,
        );
        self.compare(now, effects);
        self.settle(now, effects);
    }

    pub(super) fn settle(&mut self, now: Now, effects: &mut Effects) {
        let Some(declared) = &self.declared else { return };
        let Members { liveness, caught_up, .. } = &mut self.members;
        let is_last = caught_up.settle(&declared.state, liveness.up());
        caught_up.settle_votes(&declared.state, self.me.node);
        let refilled = caught_up.take_refilled();
        let unrecovered = caught_up.unrecovered(&refilled);
        if !unrecovered.is_empty() {
            cx!(self, now, effects).publish(Notice::Unrecovered(unrecovered));
        }
        if let Some(view) = view!(self).filter(|_| !refilled.is_empty()) {
            let mut cx = cx!(self, now, effects);
            refilled.into_iter().for_each(|partition| Reaper::refilled(&mut cx, view, partition));
        }
        let mut cx = cx!(self, now, effects);
        if is_last {
            cx.publish(Notice::Compared);
        }
        // Clear the persisted data loss once every partition has caught up and may vote.
        let is_noted = self.durable_state.submitted().is_some_and(|kept| kept.lacks_data);
        if is_noted && !self.members.caught_up.is_waiting() && !self.members.caught_up.voting.lacks_votes() {
            self.durable_state.change(&mut cx, |kept| kept.lacks_data = false, AfterSync::Nothing);
        }
    }
}
