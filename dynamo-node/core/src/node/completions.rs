//! Routes store completions to the modules that wait for them.

use dynamo_types::error::Failure;
use dynamo_types::level::Durability;

use super::{Coordinator, Effects, Node, Notice, Now, Purger, Reply, Ticket, cx, view};
use crate::interface::message::Body;
use crate::interface::pending::{AfterSync, ExchangeStep, Pending};
use crate::metadata::consensus::Consensus;
use crate::store::{Found, Outcome, StoreFailure};

impl Node {
    pub(super) fn applied(&mut self, now: Now, ticket: Ticket, outcome: Outcome, effects: &mut Effects) {
        let is_read = matches!(outcome, Outcome::Query(_));
        if let Some(Pending::Purge(step)) = self.pending.get_mut(ticket) {
            Purger::record_epoch(step, &outcome);
        }
        let pending =
            if is_read { self.take_pending(now, ticket) } else { self.pending.get_mut(ticket).cloned() };
        let (pending, outcome) = match (pending, outcome) {
            // A node that has left still answers queries.
            (Some(Pending::Query(call, query)), Outcome::Query(found)) => {
                return self.on_query(now, call, *query, Some(found), effects);
            }
            other => other,
        };
        let (Some(pending), Some(view)) = (pending, view!(self)) else { return };
        let mut cx = cx!(self, now, effects);
        match (pending, outcome) {
            (Pending::Handoff(step), outcome) => {
                self.hints.applied(&mut cx, view, step, outcome);
                self.record_hint_count();
            }
            (Pending::Exchange(step), outcome @ Outcome::Query(_)) => {
                let equal = self.anti_entropy.applied(&mut cx, view, step, outcome);
                self.on_exchanges_done(now, equal, effects);
            }
            // Noted only now, so that no count from before the write can release a leaving node.
            (Pending::Exchange(ExchangeStep::KeepAsHint { .. }), _) => cx.note_hints(1),
            (Pending::Sweep(partition), Outcome::Swept(swept)) => {
                self.transfers.swept(&mut cx, view, partition, Some(swept));
                self.advance_transfers(now, effects);
            }
            (Pending::Sweep(partition), Outcome::Query(_)) => self.transfers.has_turn(&mut cx, partition),
            (Pending::Leftovers(partitions), Outcome::Query(Found::Roots(roots))) => {
                let roots: Vec<u128> = roots.into_iter().map(|(root, _)| root).collect();
                self.transfers.found(&cx, view, &partitions, &roots);
                self.advance_transfers(now, effects);
            }
            (Pending::Purge(step), outcome) => {
                if let Some(partition) = Purger::quarantines(&step) {
                    self.anti_entropy.forget(partition);
                }
                if let Some((partition, peer_epoch)) = self.purger.applied(&mut cx, view, step, outcome) {
                    self.on_stale_epoch(now, partition, peer_epoch, effects);
                }
                self.finish_rounds(now, effects);
            }
            (Pending::Repair(step), outcome) => self.repairs.applied(&mut cx, view, &step, outcome),
            (Pending::Retire(step), outcome) => self.retirement.applied(&mut cx, view, step, outcome),
            _ => {}
        }
    }

    pub(super) fn synced(&mut self, now: Now, ticket: Ticket, durability: Durability, effects: &mut Effects) {
        let Some(pending) = self.take_pending(now, ticket) else { return };
        if let Pending::Keep(step) = pending {
            return self.on_state_synced(now, *step, effects);
        }
        let Some(view) = view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        match pending {
            Pending::Handoff(step) => self.hints.synced(&mut cx, view, &step, durability),
            Pending::Exchange(step) => {
                if let Some(equal) = self.anti_entropy.synced(&mut cx, view, &step, durability) {
                    self.on_exchanges_done(now, equal, effects);
                }
            }
            Pending::OldCopyBarrier { partition, epoch } => {
                self.transfers.barrier_ended(partition, epoch, true);
                self.advance_transfers(now, effects);
            }
            Pending::Purge(step) => Purger::synced(&mut cx, step),
            Pending::Retire(step) => self.retirement.synced(&mut cx, view, step),
            Pending::Repair(step) => self.repairs.synced(&mut cx, view, &step),
            _ => {}
        }
    }

    pub(super) fn failed(&mut self, now: Now, ticket: Ticket, failure: StoreFailure, effects: &mut Effects) {
        let is_corrupt = matches!(failure, StoreFailure::Corrupt(_));
        if is_corrupt {
            self.members.sync.on_corruption();
        }
        let behind = match failure {
            StoreFailure::Behind { partition, heard: peer_epoch, .. } => Some((partition, peer_epoch)),
            _ => None,
        };
        let mut was_awaited = false;
        if let Some(shard) = ticket.shard(self.config.shards) {
            let mut is_refusal = matches!(failure, StoreFailure::Full(_));
            self.in_shard(shard, now, effects, |mut scope| {
                is_refusal &= scope.is_replication(ticket);
                was_awaited = scope.failed(ticket, failure);
            });
            if is_refusal {
                self.members.replicas.refuse_write(now.monotonic);
            }
        } else if let Some(pending) = self.take_pending(now, ticket) {
            was_awaited = true;
            self.route_failure(now, pending, &failure, effects);
        }
        self.counters.damaged_records += u64::from(was_awaited && is_corrupt);
        if was_awaited && let Some((partition, peer_epoch)) = behind {
            self.on_stale_epoch(now, partition, peer_epoch, effects);
        }
    }

    fn route_failure(&mut self, now: Now, pending: Pending, failure: &StoreFailure, effects: &mut Effects) {
        let mut cx = cx!(self, now, effects);
        match (pending, view!(self)) {
            (Pending::Handoff(step), _) => self.hints.failed(now, &step),
            (Pending::Exchange(step), Some(view)) => {
                if matches!(failure, StoreFailure::Full(_)) && self.anti_entropy.is_transfer(&step) {
                    self.transfers.refused(now.monotonic);
                }
                let equal = self.anti_entropy.failed(&mut cx, view, step, failure);
                self.on_exchanges_done(now, equal, effects);
            }
            (Pending::OldCopyBarrier { partition, epoch }, _) => {
                self.transfers.barrier_ended(partition, epoch, false);
            }
            (Pending::Sweep(partition), Some(view)) => {
                self.transfers.swept(&mut cx, view, partition, None);
            }
            (Pending::Purge(step), Some(_)) => self.purger.failed(&step),
            (Pending::Retire(step), Some(_)) => self.retirement.failed(&cx, step),
            (Pending::Leftovers(_), Some(view)) => self.transfers.not_found(&mut cx, view),
            (Pending::Repair(step), view) => self.repairs.failed(&mut cx, view, &step, failure),
            (Pending::Query(call, _), _) => {
                let failure = Failure::StoreFailed { node: cx.name(), reason: failure.to_string() };
                cx.reply(call, Reply::Query(Err(failure)));
            }
            (Pending::Keep(_), _) => {
                let message = "failed to store the cluster metadata";
                cx.publish(Notice::Warning(format!("{message}: {failure}")));
            }
            _ => {}
        }
    }

    /// Removes a finished store operation, and returns its continuation.
    fn take_pending(&mut self, now: Now, ticket: Ticket) -> Option<Pending> {
        self.admission.ended(now.monotonic, ticket);
        self.pending.remove(ticket).map(|(pending, _)| pending)
    }

    /// Stores the highest known era, so that this node can serve it (rule P19).
    pub(super) fn store_era(&mut self, now: Now, effects: &mut Effects) {
        if view!(self).is_some_and(|view| view.state().has_epochs())
            && let Some(era) = self.members.eras.take_due(now.monotonic, self.config.retry_after_ms)
        {
            let mut cx = cx!(self, now, effects);
            self.durable_state.change(&mut cx, |persisted| persisted.era = era, AfterSync::Era(era));
        }
    }

    /// Runs the action that was waiting for the node state to be synced.
    fn on_state_synced(&mut self, now: Now, step: AfterSync, effects: &mut Effects) {
        match step {
            AfterSync::Nothing => {}
            AfterSync::Era(era) => {
                self.members.eras.on_synced(era);
                self.for_each_coordinator(now, effects, &Coordinator::hand_over_all);
            }
            AfterSync::Quarantine => {
                if let Some(view) = view!(self) {
                    self.purger.quarantine(&mut cx!(self, now, effects), view);
                }
            }
            AfterSync::Vote { to, answer } => {
                cx!(self, now, effects).send(to, Body::Consensus(Consensus::Answer(answer)));
            }
            AfterSync::Adopt { metadata, origin } => self.on_metadata_synced(now, metadata, origin, effects),
        }
    }
}
