//! Starts, stops, pauses and wipes machines, and collects their counters.

use dynamo_core::durable::Recovery;
use dynamo_core::input::Input;
use dynamo_core::node::Node;
use shared::id::Boot;
use shared::wire::cluster::Program;
use shared::wire::look::Look;
use shared::wire::protocol::encode_for;

use super::{AddressBook, POLL, POLL_US, World};
use crate::disk::Stop;
use crate::event::{Event, Local};
use crate::links::Pair;
use crate::mutant::{self, Mutant};

impl World {
    /// Starts a machine's node with what its disk kept.
    pub fn start(&mut self, position: usize) {
        if self.machine(position).is_running() || self.machine(position).is_destroyed {
            return;
        }
        self.write_down_others(position);
        if self.setup.mixes_releases() {
            self.install(position);
        }
        let drawn = self.rng.draw_seed();
        let (mut config, mutant, now_us) = (self.setup.config.clone(), self.mutant, self.now_us);
        if mutant == Some(Mutant::GossipsWithoutPause) {
            config.gossip_interval_ms = 1;
        }
        let partitions = self.declared.state.partitions;
        let mut effects = std::mem::take(&mut self.spare);
        let machine = self.machine_mut(position);
        let first = *machine.first_seed.get_or_insert(drawn);
        let seed = if mutant == Some(Mutant::SeedReused) { first } else { drawn };
        machine.life += 1;
        machine.wake_us = None;
        machine.book = AddressBook::default();
        machine.boot_heard = Boot(0);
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
        let life = machine.life;
        self.arrange(position, life, POLL_US, Local::Poll);
        self.trace.line(now_us, Some(position), || "starts".to_owned());
        self.starts(position);
        self.perform(position, effects);
        self.arm(position);
        self.look_at_links();
    }

    /// Gives a machine the newest release, or the older one, as long as it can open its disk and nobody has said that all stay with the
    /// newest.
    fn install(&mut self, position: usize) {
        let goes_back = !self.is_upgraded && self.rng.chance(300);
        let kept = self.machine(position).disk.kept.as_ref();
        let speaks = self.setup.protocol;
        let older = Program { version: format!("0.{}.0", speaks.number()), speaks };
        let can_open = kept.is_none_or(|kept| encode_for(speaks, kept).is_ok());
        let program = if goes_back && can_open { older } else { Program::this() };
        let before = std::mem::replace(&mut self.machine_mut(position).me.program, program);
        if before != self.machine(position).me.program {
            self.sometimes.count("release exchanged");
            self.sometimes.add("release with consensus exchanged", (!self.setup.predates_consensus()).into());
        }
    }

    /// Whether every machine that runs has the newest release. From then on it stays so.
    pub fn is_ready_to_finish_upgrade(&mut self) -> bool {
        let mut running = self.machines.iter().filter(|machine| machine.is_running());
        self.is_upgraded |= running.all(|machine| machine.me.program == Program::this());
        self.is_upgraded
    }

    /// Stops a machine's node without a word.
    pub fn stop(&mut self, position: usize, how: Stop) {
        let Self { machines, rng, .. } = self;
        let Some(machine) = machines.get_mut(position).filter(|machine| machine.is_running()) else { return };
        machine.node = None;
        machine.life += 1;
        (machine.frozen_until_us, machine.busy_until_us) = (0, 0);
        machine.waiting.clear();
        let forgotten = machine.disk.stop(how, rng);
        self.calm_since_us = self.now_us;
        self.note_stop(position);
        if forgotten > 0 {
            self.sometimes.count("crash lost unsynced writes");
        }
        self.trace
            .line(self.now_us, Some(position), || format!("{how:?}, {forgotten} unsafe writes forgotten"));
        self.look_at_links();
    }

    /// Stops a machine's node and closes its connections, so that its peers need no timeout to notice.
    pub(crate) fn shut_down(&mut self, position: usize) {
        self.was_disturbed = true;
        self.stop(position, Stop::Killed);
        for peer in (0..self.machines.len()).filter(|&peer| peer != position) {
            self.queue.push(self.now_us + self.setup.delay_max_us + 1, Event::Fall(Pair::of(position, peer)));
        }
    }

    /// Empties the disk of a machine whose node does not run. It will start as if it had never been.
    pub fn wipe(&mut self, position: usize) {
        let answers = {
            let (state, me) = (self.in_force(), self.machine(position).me.node);
            state.answered_by(me).next().is_some()
        };
        self.machine_mut(position).disk.wipe();
        self.replaced(position, Boot(0));
        self.machine_mut(position).lacks_data = answers;
        self.machine_mut(position).recovery = Recovery::Fresh;
        self.sometimes.count("disk was wiped");
        self.trace.line(self.now_us, Some(position), || "the disk is wiped".to_owned());
    }

    /// Makes a copy of a machine's disk, as it is on the platter.
    pub fn back_up(&mut self, position: usize) {
        let machine = self.machine_mut(position);
        machine.copy = Some((machine.disk.copy(), machine.boot));
        self.trace.line(self.now_us, Some(position), || "the disk is copied".to_owned());
    }

    /// Puts the copy of its disk into a machine whose node does not run, if there is one. It will start as if it had not been since.
    ///
    /// Where the ring or addresses change, its files were copied one by one, which a store notices when it is opened. Elsewhere the whole disk is
    /// brought back to an earlier state, and only others can tell: votes that were given since would be given anew, and two versions of
    /// one number be decided, if nobody who knows is in reach (see `shared/docs/contributing.md`).
    pub fn restore(&mut self, position: usize) {
        let Some((copy, boot)) = self.machine_mut(position).copy.take() else { return };
        let is_known = self.setup.spares > 0 || self.setup.learns_addresses;
        self.machine_mut(position).disk.restore(copy, is_known);
        self.replaced(position, boot);
        if !is_known {
            self.note_rollback(position, boot);
        }
        self.sometimes.count("disk was restored from a copy");
        self.trace.line(self.now_us, Some(position), || "the disk is restored from its copy".to_owned());
    }

    /// A machine's disk is another now.
    fn replaced(&mut self, position: usize, boot: Boot) {
        let machine = self.machine_mut(position);
        machine.boot = boot;
        machine.edition = None;
        machine.was_wiped = true;
        machine.may_lack_data = true;
        machine.lacks_data = false;
        self.write_down_anew(position);
        self.note_data_loss(position);
        self.forgets();
        self.forget_versions_without_trace();
    }

    /// Something that was shown may be gone.
    pub fn forgets(&mut self) {
        self.calm_since_us = self.now_us;
    }

    /// A machine is lost for good, with its disk.
    pub fn destroy(&mut self, position: usize) {
        self.was_disturbed = true;
        self.stop(position, Stop::PowerLost);
        let machine = self.machine_mut(position);
        machine.is_destroyed = true;
        machine.was_lost = true;
        self.sometimes.count("machine lost for good");
        self.trace.line(self.now_us, Some(position), || "is lost for good".to_owned());
    }

    /// A machine that was lost for good is found again, and started.
    pub fn find_again(&mut self, position: usize) {
        self.machine_mut(position).is_destroyed = false;
        self.sometimes.count("lost machine came back");
        self.start(position);
    }

    /// Stops a machine's process for so many microseconds.
    pub fn freeze(&mut self, position: usize, for_us: u64) {
        let now_us = self.now_us;
        let machine = self.machine_mut(position);
        // What came meanwhile is held back until then: a second freeze does not thaw it earlier.
        machine.frozen_until_us = machine.frozen_until_us.max(now_us + for_us);
        self.late_until_us = self.late_until_us.max(now_us + for_us);
        self.sometimes.count("node frozen");
        self.trace.line(self.now_us, Some(position), || format!("frozen for {} ms", for_us / 1_000));
    }

    /// Asks a node what it has counted so far, now and again for as long as it lives.
    pub(super) fn poll(&mut self, position: usize) {
        let life = self.machine(position).life;
        self.arrange(position, life, POLL_US, Local::Poll);
        if self.setup.learns_addresses {
            self.ask_seed(position);
        }
        self.tell(position, Input::Look(POLL, Look::Status));
    }

    /// Adds up what the nodes have counted in all their lives.
    pub fn collect_counters(&mut self) {
        for counters in std::mem::take(&mut self.counters).values() {
            self.sometimes.add_counters(counters);
        }
    }
}
