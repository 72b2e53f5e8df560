//! Routes store completions to the modules that wait for them.

use shared::error::Failure;
use shared::level::Durability;
use shared::wire::look::Seen;

use super::{Effects, Node, Notice, Now, Reaper, Reply, Ticket, cx, look, view};
use crate::message::Body;
use crate::pending::{AfterSync, Pending};
use crate::state::consensus::Consensus;
use crate::store::{Found, Outcome, StoreFailure};

impl Node {
    pub(super) fn applied(&mut self, now: Now, ticket: Ticket, outcome: Outcome, effects: &mut Effects) {
        let is_read = matches!(outcome, Outcome::Query(_));
        if let Some(Pending::Reap(step)) = self.pending.get_mut(ticket) {
            Reaper::stands(step, &outcome);
        }
        let pending = if is_read { self.ended(now, ticket) } else { self.pending.get_mut(ticket).cloned() };
        let (Some(pending), Some(view)) = (pending, view!(self)) else { return };
        let mut cx = cx!(self, now, effects);
        match (pending, outcome) {
            (Pending::Handoff(step), outcome) => self.hints.applied(&mut cx, view, step, outcome),
            (Pending::Exchange(step), outcome @ Outcome::Query(_)) => {
                let equal = self.anti_entropy.applied(&mut cx, view, step, outcome);
                self.compared(now, equal, effects);
            }
            (Pending::Sweep(partition), Outcome::Swept(swept)) => {
                self.transfers.swept(&mut cx, view, partition, Some(swept));
                self.move_partitions(now, effects);
            }
            (Pending::Sweep(partition), Outcome::Query(_)) => self.transfers.has_turn(&mut cx, partition),
            (Pending::Leftovers(partitions), Outcome::Query(Found::Roots(roots))) => {
                let roots: Vec<u128> = roots.into_iter().map(|(root, _)| root).collect();
                self.transfers.found(&cx, view, &partitions, &roots);
                self.move_partitions(now, effects);
            }
            (Pending::Reap(step), outcome) => {
                if let Some(partition) = Reaper::quarantines(&step) {
                    self.anti_entropy.forget(partition);
                }
                if let Some((partition, heard)) = self.reaper.applied(&mut cx, view, step, outcome) {
                    self.behind(now, partition, heard, effects);
                }
                self.finish_rounds(now, effects);
            }
            (Pending::Page(page), Outcome::Query(found)) => look::pages::found(&mut cx, view, *page, found),
            (Pending::Repair(step), outcome) => self.repairs.applied(&mut cx, view, &step, outcome),
            (Pending::Retire(step), outcome) => self.retirement.applied(&mut cx, view, step, outcome),
            (Pending::LookAtHints(call), Outcome::Query(Found::HintedOwners(owners))) => {
                let seen = Seen::Hints(Box::new(self.hints.show(now.monotonic, &owners)));
                cx.reply(call, Reply::Look(Ok(seen)));
            }
            (Pending::Look(call), Outcome::Query(Found::HintedOwners(hints))) => {
                let reaping = self.reaper.show(now.monotonic);
                let rest = look::Rest {
                    started: self.started,
                    reaping,
                    coordinating: self.shards.iter().map(|shard| shard.coordinator.under_way()).sum(),
                    comparisons: self.anti_entropy.under_way(now.monotonic),
                };
                look::status(&mut cx, view, call, &hints, rest);
            }
            _ => {}
        }
    }

    pub(super) fn synced(&mut self, now: Now, ticket: Ticket, durability: Durability, effects: &mut Effects) {
        let Some(pending) = self.ended(now, ticket) else { return };
        if let Pending::Keep(step) = pending {
            return self.kept(now, *step, effects);
        }
        let Some(view) = view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        match pending {
            Pending::Handoff(step) => self.hints.synced(&mut cx, view, &step, durability),
            Pending::Exchange(step) => {
                if let Some(equal) = self.anti_entropy.synced(&mut cx, view, &step, durability) {
                    self.compared(now, equal, effects);
                }
            }
            Pending::Reap(step) => Reaper::synced(&mut cx, step),
            Pending::Retire(step) => self.retirement.synced(&mut cx, view, step),
            Pending::Repair(step) => self.repairs.synced(&mut cx, view, &step),
            _ => {}
        }
    }

    pub(super) fn failed(&mut self, now: Now, ticket: Ticket, failure: StoreFailure, effects: &mut Effects) {
        let is_damaged = matches!(failure, StoreFailure::Damaged(_));
        let behind = match failure {
            StoreFailure::Behind { partition, heard, .. } => Some((partition, heard)),
            _ => None,
        };
        let mut was_awaited = false;
        if let Some(shard) = ticket.shard(self.config.shards) {
            self.in_shard(shard, now, effects, |mut turn| was_awaited = turn.failed(ticket, failure));
        } else if let Some(pending) = self.ended(now, ticket) {
            was_awaited = true;
            self.tell_failure(now, pending, &failure, effects);
        }
        self.counters.damaged_records += u64::from(was_awaited && is_damaged);
        if let Some((partition, heard)) = behind.filter(|_| was_awaited) {
            self.behind(now, partition, heard, effects);
        }
    }

    fn tell_failure(&mut self, now: Now, pending: Pending, failure: &StoreFailure, effects: &mut Effects) {
        let mut cx = cx!(self, now, effects);
        match (pending, view!(self)) {
            (Pending::Handoff(step), _) => self.hints.failed(now, &step),
            (Pending::Exchange(step), Some(view)) => {
                let equal = self.anti_entropy.failed(&mut cx, view, step, failure);
                self.compared(now, equal, effects);
            }
            (Pending::Sweep(partition), Some(view)) => {
                self.transfers.swept(&mut cx, view, partition, None);
            }
            (Pending::Reap(step), Some(_)) => self.reaper.failed(&step),
            (Pending::Retire(step), Some(_)) => self.retirement.failed(&cx, step),
            (Pending::Leftovers(_), Some(view)) => self.transfers.not_found(&mut cx, view),
            (Pending::Repair(step), view) => self.repairs.failed(&mut cx, view, &step, failure),
            (Pending::Page(page), _) => {
                let failure = Failure::StoreFailed { node: cx.name(), reason: failure.to_string() };
                cx.reply(page.call(), Reply::Look(Err(failure)));
            }
            (Pending::Look(call) | Pending::LookAtHints(call), _) => {
                let failure = Failure::StoreFailed { node: cx.name(), reason: failure.to_string() };
                cx.reply(call, Reply::Look(Err(failure)));
            }
            (Pending::Keep(_), _) => {
                let what = "failed to store the cluster metadata";
                cx.publish(Notice::Warning(format!("{what}: {failure}")));
            }
            _ => {}
        }
    }

    /// Removes a finished store operation, and returns its continuation.
    fn ended(&mut self, now: Now, ticket: Ticket) -> Option<Pending> {
        self.admission.ended(now.monotonic, ticket);
        self.pending.remove(ticket).map(|(pending, _)| pending)
    }

    /// Runs the action that was waiting for the node state to be synced.
    fn kept(&mut self, now: Now, step: AfterSync, effects: &mut Effects) {
        match step {
            AfterSync::Nothing => {}
            AfterSync::Quarantine => {
                if let Some(view) = view!(self) {
                    self.reaper.quarantine(&mut cx!(self, now, effects), view);
                }
            }
            AfterSync::Vote { to, answer } => {
                cx!(self, now, effects).send(to, Body::Consensus(Consensus::Answer(answer)));
            }
            AfterSync::Adopt { declared, origin } => self.adopted(now, declared, origin, effects),
        }
    }
}
