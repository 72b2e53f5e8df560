//! What the store has done, on its way to the room that asked for it.

use shared::level::Durability;
use shared::wire::look::Seen;

use super::{Effects, Failure, Node, Notice, Now, Reaper, Reply, Ticket, cx, look, view};
use crate::message::Body;
use crate::pending::{AfterSync, Pending, ReplicaStep};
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
            (Pending::Coordinator(op), outcome) => {
                // A put may have left a hint here that a look came before.
                if !is_read && view.state().is_leaving(cx.me.node) {
                    self.hints.recount();
                }
                self.coordinator.applied(&mut cx, view, op, outcome);
            }
            (Pending::Replica(step), outcome) => crate::replica::applied(&mut cx, view, &step, outcome),
            (Pending::Handoff(step), outcome) => self.hints.applied(&mut cx, view, step, outcome),
            (Pending::Exchange(step), outcome) => {
                let equal = self.anti_entropy.applied(&mut cx, view, step, outcome);
                self.compared(now, equal, effects);
            }
            (Pending::Sweep(partition), Outcome::Swept(swept)) => {
                self.transfers.swept(&mut cx, view, partition, Some(swept));
            }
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
                    coordinating: self.coordinator.under_way(),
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
            Pending::Coordinator(op) => self.coordinator.synced(&mut cx, view, op, durability),
            Pending::Replica(step) => crate::replica::synced(&mut cx, &step, durability),
            Pending::Handoff(step) => self.hints.synced(&mut cx, view, &step, durability),
            Pending::Exchange(step) => {
                let equal = self.anti_entropy.synced(&mut cx, view, &step, durability);
                self.compared(now, equal, effects);
            }
            Pending::Reap(step) => Reaper::synced(&mut cx, step),
            Pending::Retire(step) => self.retirement.synced(&mut cx, view, step),
            Pending::Repair(step) => self.repairs.synced(&mut cx, view, &step),
            _ => {}
        }
    }

    pub(super) fn failed(&mut self, now: Now, ticket: Ticket, failure: StoreFailure, effects: &mut Effects) {
        let Some(pending) = self.ended(now, ticket) else { return };
        let mut cx = cx!(self, now, effects);
        cx.counters.damaged_records += u64::from(matches!(failure, StoreFailure::Damaged(_)));
        let behind = match failure {
            StoreFailure::Behind { partition, heard, .. } => Some((partition, heard)),
            _ => None,
        };
        match (pending, view!(self)) {
            (Pending::Coordinator(op), Some(view)) => self.coordinator.failed(&mut cx, view, op, failure),
            (Pending::Replica(step), view) => {
                if let (ReplicaStep::Read { row, .. }, StoreFailure::Damaged(_), Some(view)) =
                    (&step, &failure, view)
                {
                    self.coordinator.damaged(&mut cx, view, row);
                }
                crate::replica::failed(&mut cx, &step, &failure);
            }
            (Pending::Handoff(step), _) => self.hints.failed(now, &step),
            (Pending::Exchange(step), Some(view)) => {
                let equal = self.anti_entropy.failed(&mut cx, view, step, &failure);
                self.compared(now, equal, effects);
            }
            (Pending::Sweep(partition), Some(view)) => {
                self.transfers.swept(&mut cx, view, partition, None);
            }
            (Pending::Reap(step), Some(_)) => self.reaper.failed(&step),
            (Pending::Retire(step), Some(_)) => self.retirement.failed(&cx, step),
            (Pending::Leftovers(_), Some(view)) => self.transfers.not_found(&mut cx, view),
            (Pending::Repair(step), view) => self.repairs.failed(&mut cx, view, &step, &failure),
            (Pending::Page(page), _) => {
                let failure = Failure::StoreFailed { node: cx.name(), reason: failure.to_string() };
                cx.reply(page.call(), Reply::Look(Err(failure)));
            }
            (Pending::Look(call) | Pending::LookAtHints(call), _) => {
                let failure = Failure::StoreFailed { node: cx.name(), reason: failure.to_string() };
                cx.reply(call, Reply::Look(Err(failure)));
            }
            (Pending::Keep(_), _) => {
                let what = "what this node knows of the cluster could not be stored";
                cx.publish(Notice::Warning(format!("{what}: {failure}")));
            }
            _ => {}
        }
        if let Some((partition, heard)) = behind {
            self.behind(now, partition, heard, effects);
        }
    }

    /// The store is done with something. Says for which room it was.
    fn ended(&mut self, now: Now, ticket: Ticket) -> Option<Pending> {
        self.admission.ended(now.monotonic, ticket);
        let (pending, at) = self.pending.remove(ticket)?;
        if matches!(pending, Pending::Coordinator(_) | Pending::Replica(_)) {
            self.admission.answered(now.monotonic, at);
        }
        Some(pending)
    }

    /// What was to be kept is kept, and may be told.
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
