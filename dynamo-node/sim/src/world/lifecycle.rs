//! Starts, stops, pauses and wipes machines, and collects their counters.

use dynamo_core::durable::Recovery;
use dynamo_core::interface::input::Input;
use dynamo_core::node::Node;
use dynamo_core::store::MemoryStore;
use dynamo_types::id::Boot;
use dynamo_types::wire::cluster::Program;
use dynamo_types::wire::control::Query;
use dynamo_types::wire::protocol::{Protocol, encode_for};

use super::{AddressBook, POLL, POLL_US, World};
use crate::disk::Stop;
use crate::event::{Event, Local};
use crate::fault::Moment;
use crate::links::Pair;
use crate::mutant::{self, Mutant};
use crate::network::Side;

impl World {
    /// Starts a machine's node from its disk.
    pub fn start(&mut self, position: usize) {
        if self.machine(position).is_running() || self.machine(position).is_destroyed {
            return;
        }
        self.snapshot_peers(position);
        if self.setup.mixes_releases() {
            self.install(position);
        }
        let drawn = self.rng.draw_seed();
        let mut config = self.setup.config.clone();
        let mutant = self.mutant;
        let now_us = self.now_us;
        if mutant == Some(Mutant::GossipsWithoutPause) {
            config.gossip_interval_ms = 1;
        }
        let partitions = self.metadata.state.partitions;
        let mut effects = std::mem::take(&mut self.spare);
        let machine = self.machine_mut(position);
        let first = *machine.first_seed.get_or_insert(drawn);
        let seed = if mutant == Some(Mutant::SeedReused) { first } else { drawn };
        machine.incarnation += 1;
        machine.wake_us = None;
        machine.book = AddressBook::default();
        machine.boot_reported = Boot(0);
        let durable = machine.durable(mutant);
        machine.recovery = Recovery::Intact;
        if mutant == Some(Mutant::ActorReused) {
            machine.disk.minters = mutant::minters_from_disk(&machine.disk.live, machine.me.node, |row| {
                partitions.of(row.token())
            });
        }
        let now = machine.now(now_us);
        let node = Node::new(now, machine.me.clone(), config, durable, seed, &mut effects);
        machine.node = Some(Box::new(node));
        let incarnation = machine.incarnation;
        self.schedule_event(position, incarnation, POLL_US, Local::Poll);
        self.trace.line(now_us, Some(position), || "starts".to_owned());
        if self.setup.has_streams {
            // A new process has reported no distance yet.
            self.streams.distances.retain(|&(from, _), _| from != position);
            self.schedule_event(position, incarnation, 0, Local::Measure);
        }
        self.moments.push((Moment::Start, position));
        self.note_start(position);
        self.execute_effects(position, effects);
        self.arm_timer(position);
        self.update_links();
    }

    /// Installs the newest or the former release. A downgrade needs a disk that the former one can read, and an
    /// upgrade that is not final.
    fn install(&mut self, position: usize) {
        // The operator recovers with the newest release.
        let goes_back = !self.is_upgraded && self.are_losses_declared() && self.rng.chance(300);
        let persisted = self.machine(position).disk.persisted.as_ref();
        let speaks = Protocol::OLDEST_LIVE;
        let former = Program { version: format!("0.{}.0", speaks.number()), speaks };
        // The real former release serves under older metadata, which this core cannot imitate.
        let state = persisted.map_or(self.current_state(), |persisted| &persisted.metadata.state);
        let can_open = state.protocol >= speaks
            && persisted.is_none_or(|persisted| encode_for(speaks, persisted).is_ok());
        let program = if goes_back && can_open { former } else { Program::this() };
        let before = std::mem::replace(&mut self.machine_mut(position).me.program, program);
        if before != self.machine(position).me.program {
            self.coverage.count("release exchanged");
        }
    }

    /// Whether all running machines have the newest release. Once true, downgrades stop.
    pub fn is_ready_to_finish_upgrade(&mut self) -> bool {
        let mut running = self.machines.iter().filter(|machine| machine.is_running());
        self.is_upgraded |= running.all(|machine| machine.me.program == Program::this());
        self.is_upgraded
    }

    /// Restarts one node that runs the former release. Returns whether there was one.
    pub(crate) fn upgrade_next(&mut self) -> bool {
        let old = self.machines.iter().position(|one| one.is_running() && one.me.program != Program::this());
        let Some(old) = old else { return false };
        self.had_faults = true;
        self.stop(old, Stop::Killed);
        self.start(old);
        true
    }

    /// Crashes a machine's node.
    pub fn stop(&mut self, position: usize, how: Stop) {
        let Self { machines, rng, .. } = self;
        let Some(machine) = machines.get_mut(position).filter(|machine| machine.is_running()) else { return };
        machine.node = None;
        machine.incarnation += 1;
        machine.frozen_until_us = 0;
        machine.deferred_until_us = 0;
        machine.busy_until_us = 0;
        machine.waiting.clear();
        let forgotten = machine.disk.stop(how, rng);
        self.stable_since_us = self.now_us;
        self.note_stop(position);
        if forgotten > 0 {
            self.coverage.count("crash lost unsynced writes");
        }
        self.trace
            .line(self.now_us, Some(position), || format!("{how:?}, {forgotten} unsafe writes forgotten"));
        self.update_links();
    }

    /// Stops a machine's node and closes its connections, so that its peers need no timeout to notice. Like the daemon, it
    /// lets its last messages arrive first.
    pub(crate) fn shut_down(&mut self, position: usize) {
        self.had_faults = true;
        for peer in (0..self.machines.len()).filter(|&peer| peer != position) {
            let pair = Pair::of(position, peer);
            self.links.expect_disconnect(pair);
            self.queue.push(self.now_us + self.setup.delay_max_us + 1, Event::Disconnect(pair));
        }
        self.stop(position, Stop::Killed);
    }

    /// Erases a stopped machine's disk, so that it starts with a fresh store.
    pub fn wipe(&mut self, position: usize) {
        let answers = {
            let state = self.current_state();
            let me = self.machine(position).me.node;
            state.served_by(me).next().is_some()
        };
        self.note_differences(position, &MemoryStore::default());
        self.machine_mut(position).disk.wipe();
        self.replaced(position, Boot(0));
        self.machine_mut(position).lacks_data = answers;
        self.machine_mut(position).recovery = Recovery::Fresh;
        self.coverage.count("disk was wiped");
        self.trace.line(self.now_us, Some(position), || "the disk is wiped".to_owned());
    }

    /// Backs up the synced contents of a machine's disk.
    pub fn back_up(&mut self, position: usize) {
        let machine = self.machine_mut(position);
        machine.copy = Some((machine.disk.copy(), machine.boot));
        self.trace.line(self.now_us, Some(position), || "the disk is copied".to_owned());
    }

    /// Rolls a stopped machine back to its backup, if it has one.
    ///
    /// Runs that change the ring or addresses model a file-by-file copy, which the store detects on opening.
    /// Other runs model a disk snapshot, which only peers can detect. If none of them is reachable, the node
    /// could vote twice and fork a metadata version (see `shared/docs/internals/contributing.md`).
    pub fn restore(&mut self, position: usize) {
        let Some((copy, boot)) = self.machine_mut(position).copy.take() else { return };
        let is_known = self.setup.spares > 0 || self.setup.learns_addresses;
        let before = self.machine(position).disk.live.clone();
        self.machine_mut(position).disk.restore(copy, is_known);
        self.note_differences(position, &before);
        self.replaced(position, boot);
        if !is_known {
            self.note_rollback(position, boot);
        }
        self.coverage.count("disk was restored from a copy");
        self.trace.line(self.now_us, Some(position), || "the disk is restored from its copy".to_owned());
    }

    /// Updates the checks' state after a wipe or a restore.
    fn replaced(&mut self, position: usize, boot: Boot) {
        let machine = self.machine_mut(position);
        machine.boot = boot;
        machine.version_id = None;
        machine.was_wiped = true;
        machine.may_lack_data = true;
        machine.lacks_data = false;
        self.retake_snapshots(position);
        self.note_data_loss(position);
        self.note_disruption();
        self.forget_versions_without_trace();
    }

    /// Records that values which clients have read may have been lost.
    pub fn note_disruption(&mut self) {
        self.stable_since_us = self.now_us;
    }

    /// Stops a machine and makes it and its disk unavailable.
    pub fn destroy(&mut self, position: usize) {
        self.had_faults = true;
        self.stop(position, Stop::PowerLost);
        self.note_differences(position, &MemoryStore::default());
        let machine = self.machine_mut(position);
        machine.is_destroyed = true;
        machine.was_lost = true;
        self.note_lost_epochs();
        self.coverage.count("machine lost for good");
        self.trace.line(self.now_us, Some(position), || "is lost for good".to_owned());
    }

    /// Starts a new machine in a site, unless the last one has not had the time to be seen.
    pub(crate) fn provide_spare(&mut self, site: usize) {
        let position = self.machines.len();
        if self.machines.last().is_some_and(|last| self.now_us < last.started_us + 1_500_000)
            || position == Side::MACHINES_MAX
        {
            return;
        }
        self.setup.spares += 1;
        self.setup.sites.extend(self.setup.has_local_quorums().then_some(site));
        let machine = super::new_machine(
            position,
            self.metadata.state.cluster,
            &self.setup,
            self.mutant,
            &mut self.rng,
        );
        self.machines.push(machine);
        if self.setup.learns_addresses {
            self.relocate(position);
        }
        self.start(position);
    }

    /// Brings a destroyed machine back and starts it.
    pub fn revive(&mut self, position: usize) {
        self.machine_mut(position).is_destroyed = false;
        self.coverage.count("lost machine came back");
        self.start(position);
    }

    /// Pauses a machine's process.
    pub fn freeze(&mut self, position: usize, for_us: u64) {
        let now_us = self.now_us;
        let machine = self.machine_mut(position);
        // Events are already deferred until the earlier deadline, so a second pause must not shorten it.
        machine.frozen_until_us = machine.frozen_until_us.max(now_us + for_us);
        self.late_until_us = self.late_until_us.max(now_us + for_us);
        self.coverage.count("node frozen");
        self.trace.line(self.now_us, Some(position), || format!("frozen for {} ms", for_us / 1_000));
    }

    /// Requests a node's status, and schedules the next poll.
    pub(super) fn poll(&mut self, position: usize) {
        let incarnation = self.machine(position).incarnation;
        self.schedule_event(position, incarnation, POLL_US, Local::Poll);
        if self.setup.learns_addresses {
            self.ask_seed(position);
        }
        self.handle_input(position, Input::Query(POLL, Query::Status));
    }

    /// Adds the counters of all incarnations to the coverage.
    pub fn collect_counters(&mut self) {
        for counters in std::mem::take(&mut self.counters).values() {
            self.coverage.add_counters(counters);
        }
    }
}
