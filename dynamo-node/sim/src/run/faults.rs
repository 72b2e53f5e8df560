//! Injects the faults that depend on what the cluster is doing, and notes which features each fault overlaps.

use dynamo_core::record::row::Row;
use dynamo_types::key::{Key, Value};

use super::Run;
use crate::coverage::Feature;
use crate::fault::{Class, Fault, FaultScope};
use crate::gateway::Kind;
use crate::setup::LWW;
use crate::typed::Usage;

const BURST_WRITES: u64 = 40;
const BURST_VALUE_BYTES: usize = 8_000;

impl Run {
    /// Fires the faults that wait for an event of the latest step.
    pub(super) fn aim_faults(&mut self, scope: &FaultScope) {
        while let Some(moment) = self.world.moments.pop() {
            for fault in self.aims.fire(moment, scope, &mut self.world).into_iter().flatten() {
                self.schedule.add(fault, &mut self.world);
            }
        }
    }

    pub(super) fn begin_fault(&mut self, number: usize) {
        self.schedule.begin(number, &mut self.world);
        if let Some(&Fault::Burst(machine)) = self.schedule.scheduled.get(number).map(|fault| &fault.what) {
            let value = Value::from(vec![b'x'; BURST_VALUE_BYTES]);
            for write in 0..BURST_WRITES {
                let row = Row::new(LWW, Key::new(format!("burst-{}", write % 4)).expect("a short key"));
                let in_us = self.world.rng.below(100_000);
                self.gateways.send(&mut self.world, in_us, machine, (Kind::Set, row, value.clone()));
            }
        }
    }

    pub(super) fn show_symptoms(&mut self) {
        self.options.gray.iter().for_each(|profile| profile.apply(&mut self.world));
        if self.is_over {
            return;
        }
        for fault in self.schedule.active() {
            if let Fault::Gray(profile) = &fault.what {
                profile.apply(&mut self.world);
            }
        }
    }

    pub(super) fn note_pairs(&mut self) {
        let world = &self.world;
        let mut faults: Vec<Class> = self.schedule.active().map(|fault| fault.class).collect();
        let has_lost = world
            .machines
            .iter()
            .any(|one| one.is_destroyed && world.current_state().members.contains_key(&one.me.node));
        let is_rebuilding =
            self.zone_loss.is_some() && world.machines.iter().any(|machine| machine.lacks_data);
        let is_destroyed = |zone| {
            let members = world.members_in_zone(zone);
            !members.is_empty() && members.into_iter().all(|at| world.machine(at).is_destroyed)
        };
        faults.extend((is_rebuilding || (0..world.setup.zones).any(is_destroyed)).then_some(Class::ZoneLoss));
        faults.extend(has_lost.then_some(Class::Disaster));
        if faults.is_empty() {
            return;
        }
        let has_reservation = self.conditional.keys.iter().any(|key| key.reservation.is_some());
        let of_clients = [
            (Feature::ConditionalWrite, !self.conditional.is_idle()),
            (Feature::Reservation, !self.conditional.is_idle() && has_reservation),
            (Feature::TypedUpdate, !self.typed.is_idle()),
            (Feature::SlidingTtl, self.typed.is_using(Usage::Sliding)),
            (Feature::Ttl, self.options.client_workload.expires_per_mille > 0),
            (
                Feature::Failover,
                self.options.client_workload.changes_site && world.current_state().has_sites(),
            ),
        ];
        for (feature, _) in
            Feature::of_cluster(world).into_iter().chain(of_clients).filter(|(_, is_used)| *is_used)
        {
            self.world.coverage.pairs.add(feature, &faults);
        }
    }
}
