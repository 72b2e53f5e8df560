//! Faults that never heal: members are destroyed, and plain writes must still succeed.

use std::collections::BTreeSet;

use dynamo_core::interface::input::Input;
use dynamo_types::wire::cluster::Phase;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::plan::Author;

use super::Run;
use crate::administrators::Administrators;
use crate::check::{Check, Violation};
use crate::client_workload::{ClientAction, Job};
use crate::disk::Stop;
use crate::event::Alarm;
use crate::fault::corrupt;
use crate::world::World;
use crate::world::exemptions::moving_nodes::{has_write_quorum, staying};

impl Run {
    /// Destroys a member if enough others remain. A later call revives it once it has been declared lost.
    pub(super) fn lose_a_member(&mut self) {
        let world = &mut self.world;
        let members = world.members();
        let lost = world.machines.iter().position(|machine| machine.is_destroyed);
        if let Some(lost) = lost {
            let node = world.machine(lost).me.node;
            if world.registry.former.contains(&node) {
                if world.rng.chance(300) {
                    world.wipe(lost);
                }
                return world.revive(lost);
            }
        } else if world.machines.iter().any(|machine| machine.was_lost) {
            return;
        } else {
            let lost = world.rng.pick(&members);
            if world.is_dispensable(lost) {
                world.destroy(lost);
            }
        }
        let in_us = world.rng.between(500_000, 3_000_000);
        world.alarm(in_us, Alarm::Loss);
    }

    /// Destroys a zone, a site or a few members, whatever the ring is doing, and may damage the disks of others. The
    /// administrators then only recover.
    pub(super) fn strike(&mut self) {
        let world = &mut self.world;
        let members = world.members();
        if members.iter().all(|&at| world.machine(at).copy.is_none()) {
            members.iter().for_each(|&at| world.back_up(at));
            delay_copies(world, &members);
            let in_us = world.rng.pick(&[10_000, 300_000, 1_500_000]);
            return world.alarm(in_us, Alarm::Disaster);
        }
        let zone = world.rng.index(world.setup.zones);
        let mut lost = world.members_in_zone(zone);
        if lost.is_empty() || world.rng.chance(600) {
            lost = (0..world.rng.between(1, 3)).map(|_| world.rng.pick(&members)).collect();
        }
        let is_joiner = |at: &usize| world.current_state().is_joining(world.machine(*at).me.node);
        let joiner = members.iter().copied().find(is_joiner);
        if let Some(joiner) = joiner
            && world.rng.chance(400)
        {
            lost.push(joiner);
        }
        let is_too_calm = world.current_state().transition.as_ref().is_none_or(|change| {
            !change.moves.is_empty() && change.moves.values().all(|one| one.phase == Phase::Old)
        });
        let others: Vec<usize> = members.iter().copied().filter(|at| !lost.contains(at)).collect();
        let count = if others.is_empty() { 0 } else { world.rng.pick(&[0, 1, 1, 2]) };
        let damaged: BTreeSet<usize> = (0..count).map(|_| world.rng.pick(&others)).collect();
        let victims: Vec<usize> = lost.iter().chain(&damaged).copied().collect();
        if !is_recoverable(world, &victims) || (is_too_calm && world.rng.chance(990)) {
            return world.alarm(10_000, Alarm::Disaster);
        }
        world
            .coverage
            .add("members destroyed during a ring change", world.current_state().transition.is_some().into());
        world
            .coverage
            .add("joiner destroyed in a disaster", joiner.is_some_and(|at| lost.contains(&at)).into());
        lost.into_iter().for_each(|at| world.destroy(at));
        let may_restore = !world.are_all_voters_among(&damaged);
        damaged.into_iter().for_each(|at| damage(world, at, may_restore));
        world.note_survivors();
        self.administrators.iter_mut().for_each(Administrators::start_cleanup);
        self.had_disaster = true;
    }

    /// Writes every key before anything is repaired, with the lost members still missing. If there are none, one
    /// member may stay down instead.
    pub(super) fn write_while_members_are_gone(&mut self) -> Result<(), Violation> {
        let world = &mut self.world;
        let mut gone: Vec<usize> =
            world.members().into_iter().filter(|&at| world.machine(at).is_destroyed).collect();
        if gone.is_empty() && world.current_state().transition.is_some() && world.rng.chance(500) {
            let members = world.members();
            gone.push(world.rng.pick(&members));
        }
        if gone.is_empty() || !has_write_quorum(world, &gone) {
            return Ok(());
        }
        world.had_faults = true;
        gone.iter().for_each(|&at| world.stop(at, Stop::Killed));
        self.await_late_messages(self.options.setup.config.down_after_ms * 1_000 + 500_000)?;
        // Behind a burst on a slow link, the resends of that wait have formed another queue.
        for _ in 0..5 {
            if self.world.longest_link_queue_us() > 1_000_000 {
                self.await_late_messages(0)?;
            }
        }
        for test_key in 0..self.test_keys().min(4) {
            let before = self.answered();
            let timeout_ms = 3 * self.timeout_ms();
            let action = ClientAction::Write {
                context: None,
                deletes: false,
                ttl_ms: None,
                durability: None,
                is_forged: false,
            };
            let job = Job { test_key, action, strict: Some(false), quorum: None, timeout_ms };
            // A ring change may provide the quorum only after the last attempt, so the write gets another chance.
            if !has_write_quorum(&self.world, &gone) {
                self.job(job.clone())?;
            }
            self.job(job)?;
            if self.answered() > before {
                self.world.coverage.count("written while members were gone");
            } else if has_write_quorum(&self.world, &gone) {
                let message = format!("key {test_key} cannot be written {}", self.without(&gone));
                return Err(self.violation(Check::Writable, message));
            }
        }
        gone.into_iter().for_each(|at| self.world.start(at));
        Ok(())
    }
}

/// May fill disks or slow down the handoff of hints before a disaster, so that more writes have only their W copies.
fn delay_copies(world: &mut World, members: &[usize]) {
    for _ in 0..world.rng.pick(&[0, 0, 1, 2]) {
        world.had_faults = true;
        world.coverage.count("disk full in a disaster");
        let machine = world.rng.pick(members);
        world.machine_mut(machine).disk.fill();
    }
    if world.rng.chance(300) {
        world.coverage.count("handoff slow in a disaster");
        let machine = world.rng.pick(members);
        let author = Author { name: "admin-of-limits".to_owned(), serial: "98".to_owned() };
        let limit = Command::Limit { bytes_per_second: Some(200), partitions_at_once: None };
        world.ask(machine, |call| Input::Command(call, author, limit));
    }
}

/// Wipes, restores or corrupts the disk of a member that survives a disaster.
fn damage(world: &mut World, machine: usize, may_restore: bool) {
    let way = world.rng.below(3);
    if way == 0 {
        world.coverage.count("disk corrupted in a disaster");
        return corrupt(world, machine);
    }
    world.stop(machine, Stop::PowerLost);
    if way == 1 && may_restore && world.machine(machine).copy.is_some() {
        world.coverage.count("disk restored in a disaster");
        world.restore(machine);
    } else {
        world.coverage.count("disk wiped in a disaster");
        world.wipe(machine);
    }
    let away_us = world.rng.pick(&[10_000, 500_000, 3_000_000]);
    world.alarm(away_us, Alarm::Restart(machine));
}

/// Whether the first site, where the final checks run, keeps a member. Its metadata may be outdated.
fn is_recoverable(world: &World, lost: &[usize]) -> bool {
    // The last step of an operation may already have evicted the members that do not stay.
    let is_moving = world.current_state().transition.as_ref().is_some_and(|change| {
        change.moves.values().any(|one| one.phase != Phase::Handover) && !change.is_cancelled
    });
    let survivors = if is_moving { world.members_in(0) } else { staying(world, lost) };
    // A joiner may know only of an earlier admission, from which it was dismissed.
    let has_metadata = |at: usize| {
        let machine = world.machine(at);
        machine.version_id.is_some()
            && machine.disk.persisted.as_ref().is_some_and(|own| own.eviction_notice.is_none())
    };
    survivors.into_iter().any(|at| !lost.contains(&at) && has_metadata(at))
}
