//! Runs a node's store operations and delivers their completions.

use std::collections::BTreeSet;

use dynamo_core::input::Input;
use dynamo_core::record::{Garbage, Motion, Record, RecordHash};
use dynamo_core::row::Row;
use dynamo_core::store::{Effected, OpKind, Outcome, QuarantineProgress, Query, StoreOp, Ticket};
use dynamo_core::time::Timestamp;
use dynamo_core::version::Dot;
use shared::id::NodeId;
use shared::wire::cluster::Phase;

use super::{World, quorum_of};
use crate::disk::{Reached, Task};
use crate::event::Local;
use crate::machine::Machine;
use crate::mutant::{self, Mutant};

impl World {
    pub(super) fn store(&mut self, position: usize, ticket: Ticket, op: StoreOp) {
        let partitions = self.declared.state.partitions;
        let task = match op {
            StoreOp::Lane(mut op) => {
                if matches!(op.kind, OpKind::Coordinate { .. }) && self.register.reaped.contains_key(&op.row)
                {
                    self.sometimes.count("key written again after a reaping");
                }
                self.witness.stores(position, ticket, &op, &mut self.sometimes);
                if let Some(mutant) = self.mutant {
                    mutant::storing(mutant, &mut op);
                }
                if let OpKind::ForgetIf { owner, hash } = op.kind {
                    self.about_to_forget(position, ticket, &op.row, owner, hash);
                }
                if let OpKind::Vote { motion, .. } = &op.kind
                    && let Motion::Commit(ballot, Some(proposal)) = &**motion
                {
                    self.note_decision(&op.row, *ballot, proposal);
                }
                Task::Run(op)
            }
            StoreOp::Sweep(step) => Task::Sweep(step),
            StoreOp::Raise(raise) => Task::Raise(raise),
            StoreOp::Quarantine(step) => Task::Quarantine(step),
            StoreOp::ForgetQuarantined { row } => Task::ForgetQuarantined(partitions.of(row.token()), row),
            StoreOp::MendLeaf { partition, leaf } => Task::MendLeaf(partition, leaf),
            StoreOp::Barrier { partition, .. } => Task::Barrier(partition),
            StoreOp::Query(query) => return self.read_soon(position, ticket, query),
            StoreOp::Keep(mut kept) => {
                let noted = self.machine(position).disk.kept.as_ref().is_some_and(|kept| kept.lacks_data);
                kept.lacks_data |= noted && self.mutant == Some(Mutant::LackStaysNoted);
                if kept.lacks_data {
                    self.notes_a_lack(position);
                }
                self.machine_mut(position).disk.keep(ticket, kept);
                return self.begin_commit(position);
            }
        };
        let Self { machines, rng, now_us, .. } = self;
        let Some(machine) = machines.get_mut(position) else { return };
        let life = machine.life;
        let (lane, at_us) = machine.disk.submit(ticket, task, *now_us, rng);
        let in_us = at_us - *now_us;
        self.arrange(position, life, in_us, Local::Lane(lane));
    }

    fn read_soon(&mut self, position: usize, ticket: Ticket, query: Query) {
        let Self { machines, rng, .. } = self;
        let Some(machine) = machines.get_mut(position) else { return };
        let (life, in_us) = (machine.life, machine.disk.read_us(rng));
        self.arrange(position, life, in_us, Local::Read(ticket, Box::new(query)));
    }

    pub(super) fn run_lane(&mut self, position: usize, lane: usize) {
        let hint = self.machine(position).disk.about_to_forget(lane);
        let row = self.machine(position).disk.next_row(lane);
        let reaped = self.machine(position).disk.about_to_reap(lane);
        let motion = self.machine(position).disk.about_to_vote(lane);
        self.about_to_sweep(position, lane);
        let typed = self.before_typed(position, lane);
        let wall = self.machine(position).now(self.now_us).wall;
        self.machine_mut(position).disk.tamper(lane, wall);
        let Some(executed) = self.machine_mut(position).disk.execute(lane) else { return };
        if let (Some((owner, row, Some(record))), Ok(Some(Outcome::Lane(Effected { forgot: true, .. })))) =
            (hint, &executed.result)
        {
            self.hint_forgotten(position, executed.ticket, owner, &row, &record);
        }
        let ticket = executed.ticket;
        match executed.result {
            Ok(outcome) => {
                if let Some(row) = row.as_ref().filter(|_| self.setup.has_updates) {
                    if let Some(motion) = motion {
                        self.note_motion(position, row, &motion);
                    }
                    self.check_visible(position, row);
                    if let Some(pending) = typed {
                        let has_removed =
                            matches!(outcome, Some(Outcome::Lane(Effected { removed: true, .. })));
                        self.after_typed(position, row, pending, has_removed);
                    }
                }
                match (&outcome, reaped) {
                    (Some(Outcome::Lane(Effected { removed: true, record, .. })), Some((row, before))) => {
                        self.note_owners_at_purge(position, &row);
                        self.reaped(row, &before, record.as_deref());
                    }
                    (Some(Outcome::QuarantineProgress(put)), _) => self.quarantine(position, *put),
                    _ => {}
                }
                if let Some(Outcome::Lane(effected)) = &outcome {
                    if effected.losses.superseded_overflow > 0 {
                        self.forgetful_rows.extend(row.clone());
                    }
                    if effected.losses.truncated_entries > 0 {
                        self.cut_rows.extend(row);
                    }
                    self.witness.effected(position, ticket, effected, &mut self.sometimes);
                }
                self.begin_commit(position);
                if let Some(outcome) = outcome {
                    self.tell(position, Input::Applied(ticket, outcome));
                }
                if let Some(durability) = executed.synced_at_once {
                    self.tell(position, Input::Synced(ticket, durability));
                }
            }
            Err(failure) => self.tell(position, Input::Failed(ticket, failure)),
        }
    }

    /// Records the clock entries that a purge has removed from a disk.
    fn reaped(&mut self, row: Row, before: &Record, left: Option<&Record>) {
        if matches!(before.garbage(), Some(Garbage::Dead { from }) if from > Timestamp(0)) {
            self.sometimes.count("expired value reaped");
        }
        if left.is_some_and(|left| left.siblings.len() < before.siblings.len()) {
            self.sometimes.count("expired sibling let go");
        }
        if before.votes.is_some() && left.is_none() {
            self.note_purge(&row, before);
        }
        let clock = self.register.reaped.entry(row).or_default();
        for (dot, at) in before.clock.entries() {
            if left.is_none_or(|left| !left.clock.contains(dot)) {
                clock.insert(dot, at);
            }
        }
    }

    fn quarantine(&mut self, position: usize, put: QuarantineProgress) {
        self.forgets();
        self.write_down_less(position);
        if !put.more {
            self.sometimes.count("partition set aside after a restore");
        }
    }

    /// Checks that the owner has synced a deleted hint, unless its disk was replaced. For a hint that was
    /// rerouted, because the owner changed or the holder could not wait, W current owners suffice.
    pub(super) fn hint_forgotten(
        &mut self,
        at: usize,
        ticket: Ticket,
        owner: NodeId,
        row: &Row,
        record: &Record,
    ) {
        let was_rerouted = self.rerouted.remove(&(at, ticket));
        let Some(home) = self.position_of(owner).filter(|&home| !self.machine(home).was_wiped) else {
            return;
        };
        if was_rerouted || !self.cut_rows.is_empty() || self.holds_safely(home, row, record) {
            return;
        }
        let what =
            format!("{} lacks of {row:?} what a forgotten hint for it held", self.machine(home).me.name);
        self.hint_lost.get_or_insert(what);
    }

    /// Marks a hint's deletion as safe if enough of the current owners, in the holder's view, or their
    /// fallbacks have its data.
    fn about_to_forget(&mut self, at: usize, ticket: Ticket, row: &Row, owner: NodeId, hash: RecordHash) {
        let machine = self.machine(at);
        let hint = machine.disk.live.hinted(owner, row).filter(|hint| hint.hash() == hash);
        let own = machine.node.as_ref().and_then(|node| node.declared()).map(|own| &own.state);
        let (Some(record), Some(state)) = (hint, own) else { return };
        let has = |node: &NodeId| {
            let position = self.position_of(*node)?;
            let has = self.machine(position).was_wiped || self.holds_safely(position, row, &record);
            has.then_some(position)
        };
        let placed = state.placed(state.partitions.of(row.token()));
        // Each disk counts once, whether as an owner or as a fallback.
        let enough = |list: &[NodeId]| {
            let w = usize::from(quorum_of(state, list).w());
            let stand_in = list.iter().filter(|node| has(node).is_none());
            let keepers = stand_in.flat_map(|&owner| self.keepers_but(at, owner, row, &record));
            list.iter().filter_map(has).chain(keepers).collect::<BTreeSet<usize>>().len() >= w
        };
        // Writes that the old owners accepted before they learned of a move are transferred after the fence.
        let fills = placed.phase == Phase::Joint && enough(placed.current);
        if state.ring_version > 1 && (fills || placed.lists().all(enough)) {
            self.rerouted.insert((at, ticket));
        }
    }

    /// The machines other than `at` with a synced hint for `owner` that covers the record.
    fn keepers_but(&self, at: usize, owner: NodeId, row: &Row, record: &Record) -> Vec<usize> {
        let keeps = |machine: &Machine| {
            let kept = machine.disk.durable.hinted(owner, row);
            kept.is_some_and(|kept| {
                let mut merged = Record::clone(&kept);
                merged.merge(record);
                merged == *kept
            })
        };
        let others = self.machines.iter().enumerate().filter(|(position, _)| *position != at);
        others.filter(|(_, machine)| keeps(machine)).map(|(position, _)| position).collect()
    }

    /// Whether a machine's synced row covers a record, ignoring purged writes.
    pub(super) fn holds_safely(&self, position: usize, row: &Row, record: &Record) -> bool {
        let Some(kept) = self.machine(position).disk.durable.objects.get(row) else { return false };
        let mut merged = Record::clone(kept);
        merged.merge(record);
        let was_reaped = |dot: &Dot| kept.clock.get(dot.actor) == 0 && self.register.was_reaped(row, *dot);
        let reaped: Vec<Dot> = merged.clock.iter().filter(was_reaped).collect();
        reaped.iter().for_each(|dot| merged.clock.forget(dot.actor));
        merged == **kept
    }

    pub(super) fn begin_commit(&mut self, position: usize) {
        let Self { machines, rng, .. } = self;
        let Some(machine) = machines.get_mut(position) else { return };
        let life = machine.life;
        if machine.disk.begin_commit() {
            let (write_us, sync_us) = machine.disk.commit_us(rng);
            self.arrange(position, life, write_us, Local::Written(sync_us));
        }
    }

    pub(super) fn commit_written(&mut self, position: usize, sync_us: u64) {
        let machine = self.machine_mut(position);
        let life = machine.life;
        let (reached, wants_sync) = machine.disk.written();
        if wants_sync {
            self.arrange(position, life, sync_us, Local::Synced);
        } else {
            self.arrange(position, life, 700_000, Local::Flush);
        }
        self.tell_reached(position, reached);
        if !wants_sync {
            self.begin_commit(position);
        }
    }

    /// Runs the periodic sync of buffered writes.
    pub(super) fn begin_sync(&mut self, position: usize) {
        let machine = self.machine_mut(position);
        if let Some(reached) = machine.disk.flush() {
            self.tell_reached(position, reached);
        }
    }

    pub(super) fn commit_synced(&mut self, position: usize) {
        let reached = self.machine_mut(position).disk.synced();
        self.tell_reached(position, reached);
        self.begin_commit(position);
    }

    pub(super) fn tell_reached(&mut self, position: usize, reached: Vec<Reached>) {
        for (ticket, durability) in reached {
            let durability = mutant::reached(self.mutant, durability);
            self.tell(position, Input::Synced(ticket, durability));
        }
    }
}
