//! Runs a node's store operations and delivers their completions.

use std::collections::BTreeSet;

use dynamo_core::interface::input::Input;
use dynamo_core::record::row::Row;
use dynamo_core::record::{Garbage, Motion, Record, RecordHash};
use dynamo_core::store::{
    HintBody, OpKind, Outcome, QuarantineProgress, StoreOp, StoreQuery, Ticket, WriteResult,
};
use dynamo_core::time::Timestamp;
use dynamo_core::version::Dot;
use dynamo_types::id::NodeId;
use dynamo_types::wire::cluster::Phase;

use super::{World, quorum_of};
use crate::disk::{Reached, Task};
use crate::event::Local;
use crate::fault::Moment;
use crate::machine::Machine;
use crate::mutant::{self, Mutant};

impl World {
    pub(super) fn store(&mut self, position: usize, ticket: Ticket, op: StoreOp) {
        let partitions = self.metadata.state.partitions;
        let task = match op {
            StoreOp::Row(mut op) => {
                if matches!(op.kind, OpKind::Coordinate { .. }) && self.registry.purged.contains_key(&op.row)
                {
                    self.coverage.count("key written again after a purge");
                }
                if let OpKind::Coordinate { write, .. } = &op.kind {
                    let held = self.machine(position).disk.live.objects.get(&op.row).cloned();
                    self.coordination.on_put(write, held.as_deref());
                }
                self.coordination.on_store(self.now_us, position, &op);
                self.observer.on_store(position, ticket, &op, &mut self.coverage);
                if let Some(mutant) = self.mutant {
                    mutant::storing(mutant, &mut op);
                }
                if matches!(op.kind, OpKind::DropCorrupt) {
                    self.note_dropped_row(&op.row);
                }
                if let OpKind::DeleteHint { owner, hash } = op.kind {
                    self.before_hint_deletion(position, ticket, &op.row, owner, hash);
                }
                if let OpKind::Vote { motion, .. } = &op.kind
                    && let Motion::Commit(ballot, _) = &**motion
                {
                    self.note_decision(&op.row, *ballot);
                }
                Task::Run(op)
            }
            StoreOp::Sweep(step) => Task::Sweep(step),
            StoreOp::Raise(raise) => Task::Raise(raise),
            StoreOp::Quarantine(step) => Task::Quarantine(step),
            StoreOp::DeleteQuarantined { row } => Task::DeleteQuarantined(partitions.of(row.token()), row),
            StoreOp::RepairLeaf { partition, leaf } => Task::RepairLeaf(partition, leaf),
            StoreOp::Barrier { partition, .. } => Task::Barrier(partition),
            StoreOp::Query(query) => return self.read_soon(position, ticket, query),
            StoreOp::Keep(mut persisted) => {
                let noted = self
                    .machine(position)
                    .disk
                    .persisted
                    .as_ref()
                    .is_some_and(|persisted| persisted.lacks_data);
                persisted.lacks_data |= noted && self.mutant == Some(Mutant::LackStaysNoted);
                if persisted.lacks_data {
                    self.check_data_loss_flag(position);
                }
                self.machine_mut(position).disk.keep(ticket, persisted);
                return self.begin_commit(position);
            }
        };
        let Self { machines, rng, now_us, .. } = self;
        let Some(machine) = machines.get_mut(position) else { return };
        let incarnation = machine.incarnation;
        let (lane, at_us) = machine.disk.submit(ticket, task, *now_us, rng);
        let in_us = at_us - *now_us;
        self.schedule_event(position, incarnation, in_us, Local::Lane(lane));
    }

    fn read_soon(&mut self, position: usize, ticket: Ticket, query: StoreQuery) {
        let Self { machines, rng, .. } = self;
        let Some(machine) = machines.get_mut(position) else { return };
        let incarnation = machine.incarnation;
        let in_us = machine.disk.read_us(rng) + machine.disk.read_lag.at(self.now_us);
        self.schedule_event(position, incarnation, in_us, Local::Read(ticket, Box::new(query)));
    }

    pub(super) fn run_lane(&mut self, position: usize, lane: usize) {
        let hint = self.machine(position).disk.before_hint_deletion(lane);
        let row = self.machine(position).disk.next_row(lane);
        let purged = self.machine(position).disk.before_purge(lane);
        let motion = self.machine(position).disk.before_vote(lane);
        let authorship = self.next_authorship(position, lane);
        self.before_sweep(position, lane);
        let typed = self.before_typed(position, lane);
        let wall = self.machine(position).now(self.now_us).wall;
        self.machine_mut(position).disk.tamper(lane, wall);
        let unquarantined = self.machine(position).disk.before_quarantine(lane);
        let Some(executed) = self.machine_mut(position).disk.execute(lane) else { return };
        // On a disk that was never replaced, a quarantine must lose nothing.
        if let Some(before) = unquarantined
            && self.machine(position).was_wiped
        {
            self.note_differences(position, &before);
        }
        if let (Some((owner, row, Some(record))), Ok(Some(Outcome::Row(WriteResult { forgot: true, .. })))) =
            (hint, &executed.result)
        {
            self.check_hint_deletion(position, executed.ticket, owner, &row, &record);
        }
        let ticket = executed.ticket;
        match executed.result {
            Ok(outcome) => {
                // A member that was declared lost can run again, but nobody takes its rows.
                if self.machine(position).was_lost {
                    self.note_lost(position, row.clone());
                }
                if let Some(row) = &row
                    && self.setup.has_updates
                {
                    if let Some(motion) = motion {
                        self.note_motion(position, row, &motion);
                    }
                    self.check_visible(position, row);
                    self.note_author(position, row, authorship, outcome.as_ref());
                    if let Some(pending) = typed {
                        let has_removed =
                            matches!(outcome, Some(Outcome::Row(WriteResult { removed: true, .. })));
                        self.after_typed(position, row, pending, has_removed);
                    }
                }
                match (&outcome, purged) {
                    (Some(Outcome::Row(WriteResult { removed: true, record, .. })), Some((row, before))) => {
                        self.note_owners_at_purge(position, &row);
                        self.purged(row, &before, record.as_deref());
                    }
                    (Some(Outcome::QuarantineProgress(put)), _) => self.quarantine(position, *put),
                    _ => {}
                }
                if let Some(Outcome::Row(write_result)) = &outcome {
                    if write_result.losses.superseded_overflow > 0 {
                        self.overflowed_rows.extend(row.clone().map(|row| (row, self.now_us)));
                    }
                    if write_result.losses.truncated_entries > 0 {
                        self.truncated_rows.extend(row);
                    }
                    self.observer.on_write_result(position, ticket, write_result, &mut self.coverage);
                }
                self.begin_commit(position);
                if let Some(outcome) = outcome {
                    self.handle_input(position, Input::Applied(ticket, outcome));
                }
                if let Some(durability) = executed.synced_early {
                    self.handle_input(position, Input::Synced(ticket, durability));
                }
            }
            Err(failure) => self.handle_input(position, Input::Failed(ticket, failure)),
        }
    }

    /// Records the clock entries that a purge has removed from a disk.
    fn purged(&mut self, row: Row, before: &Record, left: Option<&Record>) {
        if matches!(before.garbage(), Some(Garbage::Dead { from }) if from > Timestamp(0)) {
            self.coverage.count("expired value purged");
        }
        if left.is_some_and(|left| left.siblings.len() < before.siblings.len()) {
            self.coverage.count("expired sibling let go");
        }
        if before.votes.is_some() && left.is_none() {
            self.note_purge(&row, before);
        }
        let clock = self.registry.purged.entry(row).or_default();
        for (dot, at) in before.clock.entries() {
            if left.is_none_or(|left| !left.clock.contains(dot)) {
                clock.insert(dot, at);
            }
        }
    }

    fn quarantine(&mut self, position: usize, put: QuarantineProgress) {
        self.note_disruption();
        self.trim_snapshots(position);
        if !put.more {
            self.coverage.count("partition set aside after a restore");
        }
    }

    /// Checks that the owner has synced a deleted hint, unless it has lost that row. For a hint that was
    /// rerouted, because the owner changed or the holder could not wait, W current owners suffice.
    pub(super) fn check_hint_deletion(
        &mut self,
        at: usize,
        ticket: Ticket,
        owner: NodeId,
        row: &Row,
        record: &Record,
    ) {
        let was_rerouted = self.rerouted.remove(&(at, ticket));
        let Some(home) = self.position_of(owner).filter(|&home| !self.has_lost(home, row)) else {
            return;
        };
        let is_delivered = self.has_synced(home, row, record) || self.has_handed_over(owner, row, record);
        if was_rerouted || self.is_truncated(row) || is_delivered {
            return;
        }
        let message =
            format!("{} lacks of {row:?} what a forgotten hint for it held", self.machine(home).me.name);
        self.hint_lost.get_or_insert(message);
    }

    /// Whether a former owner's successors all have a record. It may have dropped its copy since it acknowledged the hint.
    pub fn has_handed_over(&self, owner: NodeId, row: &Row, record: &Record) -> bool {
        let state = self.current_state();
        let placed = state.placed(state.partitions.of(row.token()));
        let has = |node| self.position_of(node).is_some_and(|at| self.has_synced(at, row, record));
        !placed.is_holder(owner) && placed.holders().into_iter().all(has)
    }

    /// Marks a hint's deletion as safe if enough of the current owners, in the holder's view, or their
    /// fallbacks have its data.
    fn before_hint_deletion(
        &mut self,
        at: usize,
        ticket: Ticket,
        row: &Row,
        owner: NodeId,
        hash: RecordHash,
    ) {
        let machine = self.machine(at);
        let hint = machine.disk.live.hinted(owner, row).filter(|hint| hint.hash() == hash);
        let own = machine.node.as_ref().and_then(|node| node.metadata()).map(|own| &own.state);
        let (Some(record), Some(state)) = (hint, own) else { return };
        let has = |node: &NodeId| {
            let position = self.position_of(*node)?;
            let has = self.has_lost(position, row) || self.has_synced(position, row, &record);
            has.then_some(position)
        };
        let placed = state.placed(state.partitions.of(row.token()));
        // Each disk counts once, whether as an owner or as a fallback.
        let enough = |list: &[NodeId]| {
            let w = usize::from(quorum_of(state, list).w());
            let stand_in = list.iter().filter(|node| has(node).is_none());
            let keepers = stand_in.flat_map(|&owner| self.other_hint_holders(at, owner, row, &record));
            list.iter().filter_map(has).chain(keepers).collect::<BTreeSet<usize>>().len() >= w
        };
        let enough =
            |list| self.responsible_for(self.setup.site_of(at), list).iter().all(|owners| enough(owners));
        // Writes that the old owners accepted before they learned of a move are transferred after the fence.
        let fills = placed.phase == Phase::Joint && enough(placed.current);
        if state.ring_version > 1 && (fills || placed.lists().all(enough)) {
            self.rerouted.insert((at, ticket));
        }
    }

    /// The machines other than `at` with a synced hint for `owner` that covers the record.
    fn other_hint_holders(&self, at: usize, owner: NodeId, row: &Row, record: &Record) -> Vec<usize> {
        let keeps = |machine: &Machine| {
            let persisted = machine.disk.durable.hinted(owner, row);
            persisted.is_some_and(|persisted| {
                let mut merged = Record::clone(&persisted);
                merged.merge(record);
                merged == *persisted
            })
        };
        let others = self.machines.iter().enumerate().filter(|(position, _)| *position != at);
        others.filter(|(_, machine)| keeps(machine)).map(|(position, _)| position).collect()
    }

    /// Whether a machine's synced row covers a record, ignoring purged writes.
    pub(super) fn has_synced(&self, position: usize, row: &Row, record: &Record) -> bool {
        let persisted = self.machine(position).disk.durable.objects.get(row);
        persisted.is_some_and(|persisted| self.covers(persisted, row, record))
    }

    /// Whether some disk has synced a record as a full hint for an owner.
    pub(super) fn has_fallback_synced(&self, owner: NodeId, row: &Row, record: &Record) -> bool {
        let mut hints =
            self.machines.iter().filter_map(|machine| machine.disk.durable.hints.get(&owner)?.get(row));
        hints.any(|hint| matches!(hint, HintBody::Full(hint) if self.covers(hint, row, record)))
    }

    fn covers(&self, persisted: &Record, row: &Row, record: &Record) -> bool {
        let mut merged = Record::clone(persisted);
        merged.merge(record);
        let was_purged =
            |dot: &Dot| persisted.clock.get(dot.actor) == 0 && self.registry.was_purged(row, *dot);
        let purged: Vec<Dot> = merged.clock.iter().filter(was_purged).collect();
        purged.iter().for_each(|dot| merged.clock.forget(dot.actor));
        merged == *persisted
    }

    pub(super) fn begin_commit(&mut self, position: usize) {
        let Self { machines, rng, .. } = self;
        let Some(machine) = machines.get_mut(position) else { return };
        let incarnation = machine.incarnation;
        if machine.disk.begin_commit() {
            let (write_us, sync_us) = machine.disk.commit_us(rng);
            self.schedule_event(position, incarnation, write_us, Local::Written(sync_us));
        }
    }

    pub(super) fn commit_written(&mut self, position: usize, sync_us: u64) {
        let machine = self.machine_mut(position);
        let incarnation = machine.incarnation;
        let (reached, wants_sync) = machine.disk.written();
        if wants_sync {
            self.moments.push((Moment::Sync, position));
            let sync_us = sync_us + self.machine(position).disk.sync_lag.at(self.now_us);
            self.schedule_event(position, incarnation, sync_us, Local::Synced);
        } else {
            self.schedule_event(position, incarnation, 700_000, Local::Flush);
        }
        self.notify_durability(position, reached);
        if !wants_sync {
            self.begin_commit(position);
        }
    }

    /// Runs the periodic sync of buffered writes.
    pub(super) fn begin_sync(&mut self, position: usize) {
        let machine = self.machine_mut(position);
        if let Some(reached) = machine.disk.flush() {
            self.notify_durability(position, reached);
        }
    }

    pub(super) fn commit_synced(&mut self, position: usize) {
        let reached = self.machine_mut(position).disk.synced();
        self.notify_durability(position, reached);
        self.begin_commit(position);
    }

    pub(super) fn notify_durability(&mut self, position: usize, reached: Vec<Reached>) {
        for (ticket, durability) in reached {
            let durability = mutant::reached(self.mutant, durability);
            self.handle_input(position, Input::Synced(ticket, durability));
        }
    }
}
