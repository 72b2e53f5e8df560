//! Schedules the typed workload, and reads and deletes its keys after healing.

use dynamo_types::token::{PartitionId, Token};

use super::Run;
use super::conditional::{PROBE_TIMEOUT_US, PROBES_MAX};
use crate::check::typed::{Limits, check};
use crate::check::{Check, Violation};
use crate::event::Alarm;
use crate::typed::{Command, Entry};

/// How often a final request is sent before its key counts as unavailable.
const ATTEMPTS_MAX: usize = 8;

impl Run {
    pub(super) fn schedule_typed_bursts(&mut self) {
        let Some(profile) = self.options.typed.clone() else { return };
        self.schedule_alarms(profile.pause_ms, profile.aimed_per_mille, Alarm::TypedBurst);
        // Both sides of a fault coordinate updates only once they have given up on each other.
        let noticed_us = self.options.setup.config.down_after_ms * 1_000;
        for fault in self.schedule.scheduled.iter().filter(|fault| fault.for_us > noticed_us) {
            if self.world.rng.chance(3 * profile.aimed_per_mille) {
                let at_us = fault.at_us + self.world.rng.between(noticed_us, fault.for_us);
                self.world.alarm(at_us, Alarm::TypedBurst);
            }
        }
        let test_key = self.workload.history.test_keys.first();
        let partitions = self.world.current_state().partitions;
        self.typed.target = test_key.map(|test_key| partitions.of(Token::of(test_key.bucket, &test_key.key)));
    }

    pub(super) fn typed_burst(&mut self) {
        let Some(profile) = &self.options.typed else { return };
        let turn = usize::try_from(self.world.now_us / 1_000 / profile.turn_ms).unwrap_or(0);
        if let Some(key) = self.typed.key_of(&self.world, profile, turn % profile.kinds.len()) {
            self.typed.burst(&mut self.world, key);
        }
    }

    /// May start bursts on the keys of a partition that is being purged or moved.
    pub(super) fn aim_typed_burst(&mut self, partition: PartitionId) {
        let Some(profile) = &self.options.typed else { return };
        let partitions = self.world.current_state().partitions;
        for key in 0..self.typed.keys.len() {
            if self.typed.keys.get(key).is_some_and(|key| partitions.of(key.row.token()) == partition)
                && self.world.rng.chance(profile.aimed_per_mille)
            {
                self.typed.burst(&mut self.world, key);
            }
        }
    }

    /// Checks that a convergent update succeeds through a member that is not in `away`.
    pub(super) fn increment_without(&mut self, away: &[usize]) -> Result<(), Violation> {
        if self.options.typed.is_none() {
            return Ok(());
        }
        let members: Vec<usize> =
            self.world.members_in(0).into_iter().filter(|member| !away.contains(member)).collect();
        for _ in 0..PROBES_MAX {
            let member = self.world.rng.pick(&members);
            let key = self.typed.probe(&mut self.world, member, PROBE_TIMEOUT_US);
            self.await_typed_clients()?;
            if key.is_some_and(|key| self.is_acknowledged(key)) {
                self.world.coverage.count("convergent update applied with a member away");
                return Ok(());
            }
        }
        Err(self.violation(Check::Progress, format!("no counter can be incremented {}", self.without(away))))
    }

    /// Sends a request on every typed key to all its owners.
    pub(super) fn finish_typed(&mut self, command: &Command) -> Result<(), Violation> {
        for key in 0..self.typed.keys.len() {
            if !self.is_finished(key, command)? {
                let message = format!("typed-{key} does not answer {command:?} after healing");
                return Err(self.violation(Check::Availability, message));
            }
        }
        Ok(())
    }

    fn is_finished(&mut self, key: usize, command: &Command) -> Result<bool, Violation> {
        for _ in 0..ATTEMPTS_MAX {
            self.await_typed_clients()?;
            self.typed.finish(&mut self.world, key, command.clone());
            self.await_typed_clients()?;
            if self.is_acknowledged(key) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn is_acknowledged(&self, key: usize) -> bool {
        self.typed.keys.get(key).and_then(|key| key.entries.last()).is_some_and(Entry::is_acknowledged)
    }

    fn await_typed_clients(&mut self) -> Result<(), Violation> {
        while !self.typed.is_idle() {
            self.step()?;
        }
        Ok(())
    }

    pub(super) fn check_typed(&mut self) {
        for key in &self.typed.keys {
            let world = &self.world;
            let limits = Limits {
                conditions: self.conditions(),
                losses: world.losses_of(&key.row).clone(),
                beyond_repair_us: world.beyond_repair_us(&key.row),
                always_had_sites: world.current_state().merges_across_sites(key.row.bucket())
                    && world
                        .registry
                        .states
                        .iter()
                        .all(|known| known.state.merges_across_sites(key.row.bucket())),
                void_us: world.void_us(&key.row),
                clock_jumped_us: world.skew().unbounded_from_us(),
                skew_ms: world.skew().ms_at(world.skew().unbounded_from_us().saturating_sub(1)),
            };
            self.violations.extend(check(key, &limits, &mut self.world.coverage));
        }
    }
}
