//! Destroys a zone during the faults, and checks after healing that the cluster serves without one.

use dynamo_core::metadata::Status;
use dynamo_types::id::NodeId;

use super::Run;
use crate::check::Violation;
use crate::disk::Stop;
use crate::event::Alarm;
use crate::machine::Machine;
use crate::world::{World, quorum_of};

/// The replicas lost with a destroyed zone.
#[derive(Debug, Clone, Copy)]
pub(super) struct Loss {
    /// The most owners of one key, normalised.
    pub(super) owners: usize,
    pub(super) disks: usize,
}

impl Run {
    /// Destroys the disks of all members in a zone. They restart empty, or administrators replace them.
    pub(super) fn lose_a_zone(&mut self) {
        let world = &mut self.world;
        let zone = world.rng.index(world.setup.zones);
        let lost = world.members_in_zone(zone);
        if lost.is_empty() || !tolerates_loss_of(world, zone) {
            return world.alarm(200_000, Alarm::ZoneLoss);
        }
        world.trace.line(world.now_us, None, || format!("zone {zone} is destroyed"));
        let owners = world.lists().map(|list| inside(world, zone, list)).max().unwrap_or(0);
        let is_replaced = self.administrators.is_some() && can_replace(world, &lost) && world.rng.chance(700);
        self.zone_loss = Some(Loss {
            // Fewer than a quorum of every list.
            owners: if world.setup.changes_replicas() { 1 } else { owners },
            disks: lost.len(),
        });
        world.coverage.count(if is_replaced { "zone lost for good" } else { "zone wiped" });
        world.coverage.add("zone with several members destroyed", (lost.len() > 1).into());
        world.had_faults = true;
        for at in lost {
            if is_replaced {
                world.destroy(at);
            } else {
                world.stop(at, Stop::PowerLost);
                world.wipe(at);
                let in_us = world.rng.between(100_000, 3_000_000);
                world.alarm(in_us, Alarm::Restart(at));
            }
        }
    }

    /// Cuts a zone off: the others must serve every kind of request. Returns whether the layout allowed it.
    pub(super) fn zone_absence(&mut self) -> Result<bool, Violation> {
        let world = &mut self.world;
        if world.setup.wan.is_none() || world.setup.has_local_quorums() || world.rng.chance(400) {
            return Ok(false);
        }
        // The client that checks is in the first zone.
        let zone = 1 + world.rng.index(world.setup.zones - 1);
        let keeps_quorums = world.lists().all(|list| {
            let quorum = quorum_of(world.current_state(), list);
            let needed = quorum.r().max(quorum.w()).max(quorum.n() / 2 + 1);
            list.len() - inside(world, zone, list) >= usize::from(needed)
        });
        if !keeps_quorums {
            return Ok(false);
        }
        world.trace.line(world.now_us, None, || format!("zone {zone} is cut off"));
        world.had_faults = true;
        world.cut_off(zone);
        let away = world.setup.machines_in(zone);
        self.workload.unreachable.clone_from(&away);
        self.pause(self.options.setup.config.down_after_ms * 1_000 + 500_000)?;
        if self.serve(&format!("zone {zone} is cut off"))? {
            self.world.coverage.count("served with a zone cut off");
        }
        self.update_all(None, &away)?;
        self.increment_without(&away)?;
        self.workload.unreachable.clear();
        self.world.network.heal();
        self.world.update_links();
        Ok(true)
    }
}

/// How many of these nodes are in a zone.
fn inside(world: &World, zone: usize, nodes: &[NodeId]) -> usize {
    let positions = nodes.iter().filter_map(|&node| world.position_of(node));
    positions.filter(|&at| world.setup.zone_of(at) == zone).count()
}

/// Whether every quorum of every list, and a majority of the voters, has a member outside a zone.
fn tolerates_loss_of(world: &World, zone: usize) -> bool {
    let state = world.current_state();
    let voters: Vec<NodeId> = state.voters().collect();
    let survives = |list: &[NodeId]| {
        let quorum = quorum_of(state, list);
        let lost = inside(world, zone, list);
        lost < usize::from(quorum.r().min(quorum.w())) && 2 * lost < list.len()
    };
    // The lists of a running operation are still to change.
    state.transition.is_none()
        && state.members.values().all(|member| member.status == Status::Active)
        && 2 * inside(world, zone, &voters) < voters.len()
        && world.lists().all(survives)
}

/// Whether N machines remain without these, counting those that wait to join.
fn can_replace(world: &World, lost: &[usize]) -> bool {
    let state = world.current_state();
    let is_usable = |machine: &&Machine| !state.left.contains_key(&machine.me.node);
    world.machines.iter().filter(is_usable).count() - lost.len() >= usize::from(state.quorum.n())
}
