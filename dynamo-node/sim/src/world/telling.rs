//! Feeds inputs to a node and executes its effects.

use dynamo_core::effect::{Effect, Effects, Notice, Reply};
use dynamo_core::input::Input;
use dynamo_core::message::{Body, Envelope};
use dynamo_core::store::Outcome;
use shared::id::Boot;
use shared::wire::look::Seen;
use shared::wire::protocol::{Protocol, decode_from};

use super::{POLL, World};
use crate::event::{Event, Local};
use crate::mutant::{self, Mutant};
use crate::witness::Witness;
use crate::words;

/// A node is busy-looping if this many ticks in a row do not advance its deadline.
const IDLE_TICKS_MAX: u32 = 2_000;

impl World {
    pub(super) fn local(&mut self, position: usize, life: u64, what: Local) {
        let machine = self.machine(position);
        if machine.life != life || !machine.is_running() {
            return;
        }
        if machine.frozen_until_us > self.now_us {
            let thaw_us = machine.frozen_until_us;
            self.queue.push(thaw_us, Event::Local { machine: position, life, what });
            return;
        }
        let is_called = matches!(what, Local::Next);
        if let Some(what) = self.in_turn(position, what) {
            self.happen(position, what);
        }
        // The first queued event schedules a `Next`, and each `Next` schedules the following one.
        let machine = self.machine(position);
        let calls = machine.waiting.len() == 1 || (is_called && !machine.waiting.is_empty());
        if calls {
            let free_in_us = machine.busy_until_us.saturating_sub(self.now_us);
            self.arrange(position, life, free_in_us, Local::Next);
        }
    }

    /// Returns the event to run now: this one, or the head of the queue for `Next`. If the node is busy,
    /// queues it and returns `None`.
    fn in_turn(&mut self, position: usize, what: Local) -> Option<Local> {
        let now_us = self.now_us;
        let machine = self.machine_mut(position);
        if matches!(what, Local::Next) {
            return machine.waiting.pop_front();
        }
        if machine.busy_until_us <= now_us && machine.waiting.is_empty() {
            return Some(what);
        }
        machine.waiting.push_back(what);
        self.sometimes.count("something waited for a busy node");
        None
    }

    fn happen(&mut self, position: usize, what: Local) {
        self.digest.absorb(position as u64);
        match what {
            Local::Deliver(protocol, bytes) => self.deliver(position, protocol, &bytes),
            Local::Ask(input) => self.tell(position, *input),
            Local::Wake => self.wake(position),
            Local::Poll => self.poll(position),
            Local::Lane(lane) => self.run_lane(position, lane),
            Local::Read(ticket, query) => {
                let input = match self.machine(position).disk.read(ticket, &query) {
                    Ok(found) => Input::Applied(ticket, Outcome::Query(found)),
                    Err(failure) => Input::Failed(ticket, failure),
                };
                self.tell(position, input);
            }
            Local::Written(sync_us) => self.commit_written(position, sync_us),
            Local::Synced => self.commit_synced(position),
            Local::Flush => self.begin_sync(position),
            Local::Next => {}
        }
    }

    pub(super) fn deliver(&mut self, position: usize, protocol: Protocol, bytes: &[u8]) {
        self.digest.absorb_bytes(bytes);
        match decode_from::<Envelope>(protocol, "envelope", bytes) {
            Ok(mut envelope) => {
                let told = match &envelope.body {
                    Body::Digest(digest) => digest.your_boot,
                    _ => Boot(0),
                };
                mutant::hearing(self.mutant, &mut envelope);
                self.tell(position, Input::Peer(envelope));
                let machine = self.machine_mut(position);
                if machine.node.as_ref().is_some_and(|node| !node.has_left()) {
                    machine.boot_heard = machine.boot_heard.max(told);
                }
            }
            Err(error) => self.misbehaves(position, &format!("sent what is no envelope: {error}")),
        }
    }

    pub(super) fn wake(&mut self, position: usize) {
        let now_us = self.now_us;
        let machine = self.machine_mut(position);
        if machine.wake_us.is_some_and(|wake_us| wake_us <= now_us) {
            machine.wake_us = None;
        }
        let deadline = machine.node.as_ref().and_then(|node| node.deadline());
        if deadline.is_some_and(|deadline| machine.clock.world_us_at(deadline) <= now_us) {
            self.tell(position, Input::Tick);
        } else {
            self.arm(position);
        }
    }

    /// Passes one input to a node, and executes its effects.
    pub(super) fn tell(&mut self, position: usize, input: Input) {
        let now_us = self.now_us;
        Witness::told(&input, &mut self.sometimes);
        if let Input::Linked(peer) = input {
            self.report_round_trip(position, peer);
        }
        self.trace.line(now_us, Some(position), || format!("<- {}", words::of_input(&input)));
        let mut effects = std::mem::take(&mut self.spare);
        let Some(machine) = self.machines.get_mut(position) else { return };
        let now = machine.now(now_us);
        machine.idle_ticks = if matches!(input, Input::Tick) { machine.idle_ticks + 1 } else { 0 };
        let Some(node) = machine.node.as_mut() else { return };
        node.handle(now, input, &mut effects);
        machine.busy_until_us = machine.busy_until_us.max(now_us) + self.setup.handle_us;
        self.watch(position);
        self.note_time(position);
        self.perform(position, effects);
        self.arm(position);
    }

    /// Schedules a tick for the node's next deadline.
    pub(super) fn arm(&mut self, position: usize) {
        let now_us = self.now_us;
        let machine = self.machine_mut(position);
        let Some(deadline) = machine.node.as_ref().and_then(|node| node.deadline()) else { return };
        let at_us = machine.clock.world_us_at(deadline).max(now_us + 1);
        if at_us > now_us + 1 {
            machine.idle_ticks = 0;
        }
        let spins = machine.idle_ticks > IDLE_TICKS_MAX;
        if machine.wake_us.is_none_or(|wake_us| wake_us > at_us) {
            machine.wake_us = Some(at_us);
            let life = machine.life;
            self.arrange(position, life, at_us - now_us, Local::Wake);
        }
        if spins {
            self.misbehaves(position, "spins: its deadline stays in the past");
        }
    }

    pub(super) fn perform(&mut self, position: usize, mut effects: Effects) {
        for effect in effects.drain() {
            self.trace.line(self.now_us, Some(position), || format!("-> {}", words::of_effect(&effect)));
            match effect {
                Effect::Send(envelope) => self.send(position, envelope),
                Effect::Store(ticket, op) => self.store(position, ticket, op),
                Effect::Reply(POLL, Reply::Look(Ok(Seen::Status(status)))) => {
                    let life = self.machine(position).life;
                    self.counters.insert((position, life), status.counters.clone());
                    if !status.reaping.held_up.is_empty() {
                        self.sometimes.count("reaping held up");
                    }
                    if self.mutant != Some(Mutant::StatusGrowsOld) || !self.statuses.contains_key(&position) {
                        self.statuses.insert(position, status);
                    }
                }
                Effect::Reply(call, mut reply) => {
                    mutant::replying(self.mutant, &mut reply);
                    if matches!(&reply, Reply::Client(response) if response.is_draining) {
                        self.sometimes.count("answered by a drained node");
                    }
                    let delay_us = self.far_calls.remove(&call).unwrap_or(0) + self.rng.between(50, 800);
                    self.queue.push(self.now_us + delay_us, Event::Replied(call, Box::new(reply)));
                }
                Effect::Publish(notice) => self.note(position, &notice),
                Effect::Introduce(node, address) => self.introduce(position, node, address),
                Effect::Measure(_) => {}
            }
        }
        self.spare = effects;
    }

    pub(super) fn note(&mut self, position: usize, notice: &Notice) {
        match notice {
            Notice::Forked { .. } => {
                self.misbehaves(position, "met a state of another lineage; there is only one here");
            }
            &Notice::Liveness { node, liveness } => self.observes(position, node, liveness),
            Notice::Defect(what) => self.misbehaves(position, what),
            Notice::Adopted { .. } => self.adopt_addresses(position),
            Notice::Compared => self.says_it_is_compared(position),
            _ => {}
        }
    }

    pub(super) fn misbehaves(&mut self, position: usize, what: &str) {
        let name = &self.machine(position).me.name;
        let what = format!("{name} {what}");
        self.misbehaviour.get_or_insert(what);
    }
}
