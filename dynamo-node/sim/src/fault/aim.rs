//! Aims faults at protocol events. A sync or the gap between two rounds lasts a few milliseconds, so a fault at a
//! random time rarely falls into one.

use super::{Class, FaultScope, Scheduled};
use crate::rng::Rng;
use crate::world::World;

/// The longest that a stall outlasts its fault.
const STALL_US: u64 = 1_000_000;

/// An event on one node. `world::moments` recognises them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Moment {
    /// It has started.
    Start,
    /// It declares that it has caught up.
    CaughtUp,
    /// It begins to store a vote on the metadata, or other state of its own.
    StateWrite,
    /// It is the first to know that a metadata version is decided.
    Decision,
    /// The same, for a version that adds or removes members.
    MembershipDecision,
    /// It begins to store a metadata version.
    MetadataWrite,
    /// It requests a partition that it is to own.
    Transfer,
    /// It reports a complete transfer.
    Transferred,
    /// It adopts a version that hands a partition over.
    Handover,
    /// Its disk has written a batch, and has yet to sync it.
    Sync,
    /// It asks for the second round of a put.
    Outranked,
    /// It votes on a key.
    KeyVote,
    /// It deletes a hint or an old copy.
    Release,
    /// It advances a purge epoch.
    Purge,
}

impl Moment {
    pub(crate) const OF_RING_CHANGES: [Self; 6] = [
        Self::Decision,
        Self::MembershipDecision,
        Self::MetadataWrite,
        Self::Transfer,
        Self::Transferred,
        Self::Handover,
    ];

    pub(crate) const ALL: [Self; 14] = [
        Self::Start,
        Self::CaughtUp,
        Self::StateWrite,
        Self::Decision,
        Self::MembershipDecision,
        Self::MetadataWrite,
        Self::Transfer,
        Self::Transferred,
        Self::Handover,
        Self::Sync,
        Self::Outranked,
        Self::KeyVote,
        Self::Release,
        Self::Purge,
    ];
}

/// Faults that each wait for a time, and then for their moment.
#[derive(Debug, Default)]
pub(crate) struct Aims {
    waiting: Vec<(u64, Moment, Class)>,
    /// The node that the last one hit.
    victim: Option<usize>,
    /// When one last took data from a disk.
    loss_us: Option<u64>,
}

impl Aims {
    pub(crate) fn draw(aims: &[(Moment, Class)], scope: &FaultScope, rng: &mut Rng) -> Self {
        let mut waiting = Vec::new();
        for &(moment, class) in aims {
            for _ in 0..rng.between(1, scope.often) {
                waiting.push((rng.below(scope.duration_us * 7 / 10), moment, class));
            }
        }
        Self { waiting, ..Self::default() }
    }

    /// The faults for this event, if one is waiting. Recovery is the least tested code, so a fault often comes with a
    /// stall that slows the recovery, and with another fault that waits for one of its steps.
    pub(crate) fn fire(
        &mut self,
        (moment, machine): (Moment, usize),
        scope: &FaultScope,
        world: &mut World,
    ) -> Option<Vec<Scheduled>> {
        let at = self
            .waiting
            .iter()
            .position(|&(from_us, wanted, _)| wanted == moment && from_us <= world.now_us)?;
        let &(.., class) = self.waiting.get(at)?;
        if !world.rng.chance(600) {
            return None;
        }
        let other = world.rng.index(scope.nodes);
        let victim =
            world.rng.pick(&[machine, machine, machine, machine, self.victim.unwrap_or(machine), other]);
        // A loss of this same instant is scheduled, but does not show on the disks yet.
        if class.loses_data() && (self.loss_us == Some(world.now_us) || !world.can_spare_disk(victim)) {
            return None;
        }
        if class == Class::Restore && world.machine(victim).copy.is_none() {
            world.back_up(victim);
            return None;
        }
        self.waiting.swap_remove(at);
        self.victim = Some(victim);
        self.loss_us = class.loses_data().then_some(world.now_us).or(self.loss_us);
        world.coverage.count("fault aimed at a protocol event");
        let rng = &mut world.rng;
        let now_us = world.now_us;
        let [delay_us, longest_us] =
            [[0, 0, 3_000, 50_000], [5_000, 5_000, 300_000, 2_000_000]].map(|us| rng.pick(&us));
        // A later loss could meet another that was allowed meanwhile.
        let at_us = if class.loses_data() { now_us } else { now_us + rng.below(delay_us) };
        let for_us = rng.between(1, longest_us * scope.stretch);
        let mut faults = vec![(
            class,
            victim,
            at_us,
            if class == Class::Stall { rng.between(1, STALL_US) } else { for_us },
        )];
        while rng.chance(550) {
            faults.push((
                Class::Stall,
                rng.pick(&[victim, victim, other]),
                now_us,
                for_us + rng.below(STALL_US),
            ));
        }
        if rng.chance(300) {
            self.waiting.push((
                now_us,
                rng.pick(&Moment::ALL),
                rng.pick(&[Class::PowerCut, Class::SlowDisk]),
            ));
        }
        let schedule = |(class, victim, at_us, for_us)| {
            Some(Scheduled {
                at_us,
                for_us,
                class,
                what: super::draw(class, scope, victim, at_us..at_us + for_us, rng)?,
            })
        };
        faults.into_iter().map(schedule).collect()
    }
}
