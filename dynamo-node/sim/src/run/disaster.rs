//! Faults that never heal: members are destroyed, and plain writes must still succeed.

use dynamo_core::state::Status;
use shared::wire::cluster::Phase;

use super::Run;
use crate::administrators::Administrators;
use crate::check::{Check, Violation};
use crate::client_workload::{ClientAction, Job};
use crate::disk::Stop;
use crate::event::Alarm;
use crate::world::{World, quorum_of};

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

    /// Destroys a zone, a site or a few members, whatever the ring is doing. The administrators then only recover.
    pub(super) fn strike(&mut self) {
        let world = &mut self.world;
        let (members, zone) = (world.members(), world.rng.index(world.setup.zones));
        let mut lost = world.members_in_zone(zone);
        if lost.is_empty() || world.rng.chance(600) {
            lost = (0..world.rng.between(1, 3)).map(|_| world.rng.pick(&members)).collect();
        }
        let is_too_calm = world.current_state().transition.as_ref().is_none_or(|change| {
            !change.moves.is_empty() && change.moves.values().all(|one| one.phase == Phase::Old)
        });
        if !is_recoverable(world, &lost) || (is_too_calm && world.rng.chance(990)) {
            return world.alarm(10_000, Alarm::Disaster);
        }
        world
            .coverage
            .add("members destroyed during a ring change", world.current_state().transition.is_some().into());
        lost.into_iter().for_each(|at| world.destroy(at));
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
        for test_key in 0..self.test_keys().min(4) {
            let (before, timeout_ms) = (self.answered(), 3 * self.timeout_ms());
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

/// The members of the first site that stay, however the running operation ends.
fn staying(world: &World, gone: &[usize]) -> Vec<usize> {
    let status =
        |at: usize| world.current_state().members.get(&world.machine(at).me.node).map(|member| member.status);
    world
        .members_in(0)
        .into_iter()
        .filter(|at| !gone.contains(at) && status(*at) == Some(Status::Active))
        .collect()
}

fn has_write_quorum(world: &World, gone: &[usize]) -> bool {
    let state = world.current_state();
    let mut left: Vec<_> = staying(world, gone).into_iter().map(|at| world.machine(at).me.node).collect();
    // Fallbacks are found along the ring, and a new owner does not coordinate (X1).
    left.retain(|node| state.ring.lists().iter().any(|list| list.contains(node)));
    let has_coordinators =
        state.partitions.iter().map(|partition| state.placed(partition)).all(|placed| {
            left.iter().any(|node| placed.readers().contains(node) || !placed.is_holder(*node))
        });
    let of_buckets = state.buckets.values().filter_map(|bucket| bucket.w);
    has_coordinators
        && world
            .lists()
            .map(|list| quorum_of(state, list).w())
            .chain(of_buckets)
            .all(|w| usize::from(w) <= left.len())
}

/// Whether the first site, where the final checks run, keeps a member. Its metadata may be outdated.
fn is_recoverable(world: &World, lost: &[usize]) -> bool {
    // The last step of an operation may already have evicted the members that do not stay.
    let is_moving = world.current_state().transition.as_ref().is_some_and(|change| {
        change.moves.values().any(|one| one.phase != Phase::Handover) && !change.is_cancelled
    });
    let survivors = if is_moving { world.members_in(0) } else { staying(world, lost) };
    survivors.into_iter().any(|at| !lost.contains(&at) && world.machine(at).version_id.is_some())
}
