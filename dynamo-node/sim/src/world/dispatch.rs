//! Feeds inputs to a node and executes its effects.

use dynamo_core::interface::effect::{Departure, Effect, Effects, Notice, Reply};
use dynamo_core::interface::input::Input;
use dynamo_core::interface::message::{Body, Envelope};
use dynamo_core::store::Outcome;
use dynamo_core::time::LONG_PAUSE_MS;
use dynamo_types::id::Boot;
use dynamo_types::wire::control::Report;
use dynamo_types::wire::protocol::{Protocol, decode_from};
use dynamo_types::wire::rpc::Verb;

use super::{POLL, World};
use crate::event::{Event, Local};
use crate::mutant::{self, Mutant};
use crate::observer::Observer;
use crate::trace_format;

/// A node is busy-looping if this many ticks in a row do not advance its deadline.
const IDLE_TICKS_MAX: u32 = 2_000;

impl World {
    pub(super) fn local(&mut self, position: usize, incarnation: u64, mut what: Local) {
        let machine = self.machine(position);
        if machine.incarnation != incarnation || !machine.is_running() {
            return;
        }
        if machine.frozen_until_us > self.now_us {
            let thaw_us = machine.frozen_until_us;
            let is_long = thaw_us - self.now_us >= LONG_PAUSE_MS * 1_000;
            // Events keep their order only if they all wait for the same time.
            if machine.deferred_until_us <= self.now_us {
                self.machine_mut(position).deferred_until_us = thaw_us;
            }
            let until_us = self.machine(position).deferred_until_us;
            // The daemon counts the wait towards a write's age, and starts none after a long pause.
            if let Local::Ask(input) = &mut what
                && let Input::Client(_, request) | Input::Request(_, request, _) = &mut **input
                && matches!(request.verb, Verb::Put(_) | Verb::Update(_))
            {
                let waited_ms = u32::try_from((until_us - self.now_us) / 1_000).unwrap_or(u32::MAX);
                request.shorten_to(if is_long { 0 } else { request.timeout_ms.saturating_sub(waited_ms) });
            }
            self.queue.push(until_us, Event::Local { machine: position, incarnation, what });
            return;
        }
        let is_called = matches!(what, Local::Next);
        if let Some(what) = self.next_runnable(position, what) {
            self.dispatch(position, what);
        }
        // The first queued event schedules a `Next`, and each `Next` schedules the following one.
        let machine = self.machine(position);
        let calls = machine.waiting.len() == 1 || (is_called && !machine.waiting.is_empty());
        if calls {
            let free_in_us = machine.busy_until_us.saturating_sub(self.now_us);
            self.schedule_event(position, incarnation, free_in_us, Local::Next);
        }
    }

    /// Returns the event to run now: this one, or the head of the queue for `Next`. If the node is busy,
    /// queues it and returns `None`.
    fn next_runnable(&mut self, position: usize, what: Local) -> Option<Local> {
        let now_us = self.now_us;
        let machine = self.machine_mut(position);
        if matches!(what, Local::Next) {
            return machine.waiting.pop_front();
        }
        if machine.busy_until_us <= now_us && machine.waiting.is_empty() {
            return Some(what);
        }
        machine.waiting.push_back(what);
        self.coverage.count("something waited for a busy node");
        None
    }

    fn dispatch(&mut self, position: usize, what: Local) {
        self.digest.absorb(position as u64);
        match what {
            Local::Deliver(protocol, bytes) => self.deliver(position, protocol, &bytes),
            Local::Ask(input) => self.handle_input(position, *input),
            Local::Wake => self.wake(position),
            Local::Poll => self.poll(position),
            Local::Pump(to) => self.pump(position, to),
            Local::Measure => self.measure_distances(position),
            Local::Lane(lane) => self.run_lane(position, lane),
            Local::Read(ticket, query) => {
                let input = match self.machine(position).disk.read(ticket, &query) {
                    Ok(found) => Input::Applied(ticket, Outcome::Query(found)),
                    Err(failure) => Input::Failed(ticket, failure),
                };
                self.handle_input(position, input);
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
                let reported_boot = match &envelope.body {
                    Body::Digest(digest) => digest.your_boot,
                    _ => Boot(0),
                };
                mutant::receiving(self.mutant, &mut envelope);
                self.handle_input(position, Input::Peer(envelope));
                let machine = self.machine_mut(position);
                if machine.node.as_ref().is_some_and(|node| !node.has_left()) {
                    machine.boot_reported = machine.boot_reported.max(reported_boot);
                }
            }
            Err(error) => {
                self.report_contract_violation(position, &format!("sent what is no envelope: {error}"));
            }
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
            self.handle_input(position, Input::Tick);
        } else {
            self.arm_timer(position);
        }
    }

    /// Passes one input to a node, and executes its effects.
    pub(super) fn handle_input(&mut self, position: usize, input: Input) {
        let now_us = self.now_us;
        Observer::on_input(&input, &mut self.coverage);
        if let Input::Connected(peer) = input
            && !self.setup.has_streams
        {
            self.report_round_trip(position, peer);
        }
        self.trace.line(now_us, Some(position), || format!("<- {}", trace_format::of_input(&input)));
        let mut effects = std::mem::take(&mut self.spare);
        let Some(machine) = self.machines.get_mut(position) else { return };
        let now = machine.now(now_us);
        machine.idle_ticks = if matches!(input, Input::Tick) { machine.idle_ticks + 1 } else { 0 };
        let Some(node) = machine.node.as_mut() else { return };
        node.handle(now, input, &mut effects);
        machine.busy_until_us = machine.busy_until_us.max(now_us) + self.setup.handle_us;
        self.check_metadata(position);
        self.note_time(position);
        self.check_sync_point(position);
        self.execute_effects(position, effects);
        self.arm_timer(position);
    }

    /// Schedules a tick for the node's next deadline.
    pub(super) fn arm_timer(&mut self, position: usize) {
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
            let incarnation = machine.incarnation;
            self.schedule_event(position, incarnation, at_us - now_us, Local::Wake);
        }
        if spins {
            self.report_contract_violation(position, "spins: its deadline stays in the past");
        }
    }

    pub(super) fn execute_effects(&mut self, position: usize, mut effects: Effects) {
        for effect in effects.drain() {
            self.trace
                .line(self.now_us, Some(position), || format!("-> {}", trace_format::of_effect(&effect)));
            self.note_moment(position, &effect);
            match effect {
                Effect::Send(envelope) => self.send(position, envelope),
                Effect::Store(ticket, op) => self.store(position, ticket, op),
                Effect::Reply(POLL, Reply::Query(Ok(Report::Status(status)))) => {
                    let incarnation = self.machine(position).incarnation;
                    self.counters.insert((position, incarnation), status.counters.clone());
                    if !status.reaping.held_up.is_empty() {
                        self.coverage.count("purge held up");
                    }
                    if self.mutant != Some(Mutant::StatusGrowsOld) || !self.statuses.contains_key(&position) {
                        self.statuses.insert(position, status);
                    }
                }
                Effect::Reply(call, mut reply) => {
                    self.note_reply(position, call, &reply);
                    mutant::replying(self.mutant, &mut reply);
                    if matches!(&reply, Reply::Client(response) if response.is_draining) {
                        self.coverage.count("answered by a drained node");
                    }
                    let delay_us = self.far_calls.remove(&call).unwrap_or(0) + self.rng.between(50, 800);
                    self.queue.push(self.now_us + delay_us, Event::Replied(call, Box::new(reply)));
                }
                Effect::Publish(notice) => self.note(position, &notice),
                Effect::SetAddress(node, address) => self.introduce(position, node, address),
                Effect::Measure(_) => {}
            }
        }
        self.spare = effects;
    }

    pub(super) fn note(&mut self, position: usize, notice: &Notice) {
        match notice {
            &Notice::Forked { node } => self.check_fork(position, node),
            Notice::Left => self.check_eviction(position),
            Notice::Outcome { call, outcome } => self.note_outcome(*call, outcome),
            // A node that is no member learns no outcome. The voters log it.
            Notice::Dismissed => self.registry.unknown.retain(|_, (at, _)| *at != position),
            &Notice::Liveness { node, liveness } => self.note_liveness(position, node, liveness),
            Notice::Bug(what) => self.report_contract_violation(position, what),
            Notice::Adopted { .. } => self.adopt_addresses(position),
            Notice::Unrecovered(partitions) => self.note_reported_loss(partitions),
            &Notice::Departure(stage) => {
                self.machine_mut(position).is_departing = stage != Departure::Staying;
            }
            Notice::CaughtUp => self.check_caught_up(position),
            _ => {}
        }
    }

    pub(super) fn report_contract_violation(&mut self, position: usize, what: &str) {
        let name = &self.machine(position).me.name;
        let what = format!("{name} {what}");
        self.contract_violation.get_or_insert(what);
    }
}
