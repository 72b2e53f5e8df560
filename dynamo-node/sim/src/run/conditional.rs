//! Schedules the conditional workload, and checks that it makes progress and leaves nothing behind.

use dynamo_core::interface::input::Input;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::admin::BucketExpects;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::plan::Author;
use dynamo_types::wire::protocol::Protocol;
use dynamo_types::wire::settings::BucketConfigPatch;

use super::{PURGE_AFTER_MAX_MS, Run};
use crate::check::conditional::{Limits, check};
use crate::check::linearizable::{Action, Outcome};
use crate::check::{Check, Violation};
use crate::coverage::Coverage;
use crate::disk_checks::unpurged;
use crate::event::Alarm;
use crate::fault::{Class, Fault, Scheduled};
use crate::machine::name;

/// How often an update is sent before its key counts as unavailable, and how long each attempt may take.
pub(super) const PROBES_MAX: usize = 3;
pub(super) const PROBE_TIMEOUT_US: u64 = 5_000_000;

/// Creates or converts a bucket.
pub(super) fn make_linearizable(bucket: &str) -> Command {
    let mut patch = Box::<BucketConfigPatch>::default();
    patch.conflict_policy = Some(ConflictPolicy::Lww);
    patch.linearizable = Some(true);
    Command::ConfigureBucket { name: name(bucket), expects: BucketExpects::Either, patch }
}

impl Run {
    pub(super) fn schedule_bursts(&mut self) {
        let Some(profile) = &self.options.conditional else { return };
        if let Some(at_us) = profile.upgrade_us
            && self.options.setup.mixes_releases()
        {
            self.world.alarm(at_us, Alarm::Upgrade);
        }
        self.schedule_alarms(profile.pause_ms, profile.aimed_per_mille, Alarm::Burst(None));
    }

    /// Sets an alarm for bursts at random pauses, and for some that overlap with faults.
    pub(super) fn schedule_alarms(&mut self, pause_ms: u64, aimed_per_mille: u64, alarm: Alarm) {
        let mut at_us = 0;
        while at_us < self.options.duration_us {
            at_us += self.world.rng.between(1_000, pause_ms * 1_000);
            self.world.alarm(at_us, alarm);
        }
        let round_us = self.round_us();
        for fault in &self.schedule.scheduled {
            // Just before it begins, and while the cluster recovers from it.
            for (at_us, span_us) in
                [(fault.at_us.saturating_sub(round_us), round_us), (fault.at_us + fault.for_us, 200_000)]
            {
                if self.world.rng.chance(aimed_per_mille) {
                    let at_us = at_us + self.world.rng.below(span_us);
                    self.world.alarm(at_us, alarm);
                }
            }
        }
    }

    /// Roughly how long an update takes without faults.
    fn round_us(&self) -> u64 {
        let setup = &self.options.setup;
        4 * setup.delay_max_us + 2 * setup.round_trip_max_us() + 10_000 * setup.disk_slowness
    }

    pub(super) fn burst(&mut self, key: Option<usize>) {
        let Some(profile) = &self.options.conditional else { return };
        let turn = usize::try_from(self.world.now_us / 1_000 / profile.turn_ms).unwrap_or(0);
        self.conditional.burst(&mut self.world, key.unwrap_or(turn % profile.keys.len()));
    }

    /// Times a burst or a wipe to coincide with a partition's purge or move.
    pub(super) fn aim_at(&mut self, partition: PartitionId) {
        let round_us = self.round_us();
        let world = &mut self.world;
        let state = world.current_state();
        let mut rows = self.conditional.keys.iter().map(|key| key.row(world));
        let key = rows.position(|row| row.is_some_and(|row| state.partitions.of(row.token()) == partition));
        let (Some(profile), Some(_)) = (&self.options.conditional, key) else { return };
        let placed = state.placed(partition);
        let joiner = placed.next.into_iter().flatten().find(|node| !placed.current.contains(node));
        let joiner = joiner.and_then(|&node| world.position_of(node));
        let is_first = !self.schedule.scheduled.iter().any(|fault| matches!(fault.what, Fault::Wipe(_)));
        if let Some(joiner) = joiner
            && profile.wipes_joiner
            && is_first
            && world.rng.chance(700)
        {
            let longest_us = world.rng.pick(&[2 * round_us, 400_000]);
            let in_us = world.rng.below(longest_us);
            let for_us = world.rng.pick(&[1_000, 100_000, 2_000_000]);
            self.schedule.add(
                Scheduled {
                    at_us: world.now_us + in_us,
                    for_us,
                    class: Class::Wipe,
                    what: Fault::Wipe(joiner),
                },
                world,
            );
            world.alarm(in_us.saturating_sub(round_us), Alarm::Burst(key));
            world.alarm(in_us + for_us + round_us, Alarm::Burst(key));
        } else if world.rng.chance(2 * profile.aimed_per_mille) {
            self.burst(key);
        }
    }

    /// Takes the next step of a rolling upgrade.
    pub(super) fn upgrade(&mut self) {
        let world = &mut self.world;
        if world.current_state().protocol == Protocol::NEWEST {
            return;
        }
        world.is_upgraded = true;
        let author = Author { name: "admin-of-upgrades".to_owned(), serial: "98".to_owned() };
        let member = crate::commands::any_member(world);
        if !world.upgrade_next() {
            world.ask(member, |call| Input::Command(call, author, Command::FinishUpgrade(Protocol::NEWEST)));
        }
        world.alarm(300_000, Alarm::Upgrade);
    }

    /// Updates every key through a member that is not in `away`. `None` writes a new value.
    pub(super) fn update_all(&mut self, action: Option<Action>, away: &[usize]) -> Result<(), Violation> {
        for key in 0..self.conditional.keys.len() {
            let Some(row) = self.conditional.keys.get(key).and_then(|key| key.row(&self.world)) else {
                continue;
            };
            let mut is_updated = self.is_updated(key, action, away)?;
            if !is_updated && self.world.correct_isolated_clocks() {
                is_updated = self.is_updated(key, action, away)?;
            }
            if !is_updated {
                let when = if away.is_empty() { "after healing".to_owned() } else { self.without(away) };
                return Err(self.violation(Check::Progress, format!("{row:?} cannot be updated {when}")));
            }
            let state = self.world.current_state();
            let placed = state.placed(state.partitions.of(row.token()));
            if away.iter().any(|&away| placed.is_holder(self.world.machine(away).me.node)) {
                self.world.coverage.count("update applied with an owner away");
            }
        }
        Ok(())
    }

    fn is_updated(&mut self, key: usize, action: Option<Action>, away: &[usize]) -> Result<bool, Violation> {
        let members: Vec<usize> =
            self.world.members_in(0).into_iter().filter(|member| !away.contains(member)).collect();
        for _ in 0..PROBES_MAX {
            self.await_clients()?;
            let member = self.world.rng.pick(&members);
            self.conditional.probe(&mut self.world, key, action, member, PROBE_TIMEOUT_US);
            self.await_clients()?;
            let last = self.conditional.keys.get(key).and_then(|key| key.entries.last());
            if last.is_some_and(|entry| entry.operation.outcome == Outcome::Applied) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Names the unavailable machines, for a violation.
    pub(super) fn without(&self, away: &[usize]) -> String {
        let names: Vec<String> = away.iter().map(|&at| self.world.machine(at).me.name.to_string()).collect();
        format!("without {}", names.join(", "))
    }

    fn await_clients(&mut self) -> Result<(), Violation> {
        while !self.conditional.is_idle() {
            self.step()?;
        }
        Ok(())
    }

    /// Every key was deleted, and purging has ended: no row may be left, not even a promise.
    pub(super) fn check_purged(&mut self) {
        if self.options.setup.config.reap_after_ms > PURGE_AFTER_MAX_MS {
            return;
        }
        let conditional = self.conditional.keys.iter().filter_map(|key| key.row(&self.world));
        let mut rows = conditional.chain(self.typed.keys.iter().map(|key| key.row.clone()));
        if let Some(message) = rows.find_map(|row| unpurged(&self.world, &row)) {
            self.violations.push(self.violation(Check::Purged, message));
        }
    }

    pub(super) fn check_conditional(&mut self) {
        let world = &self.world;
        let mut coverage = Coverage::default();
        for key in &self.conditional.keys {
            let Some(row) = key.row(world) else { continue };
            let limits = Limits {
                void_us: world.void_us(&row),
                losses: world.losses_of(&row),
                skew: world.skew(),
                plain_void_us: world.beyond_repair_us(&row),
                clock_changes_us: &world.clock_errors.changes_us,
                is_truncated: world.may_forget_replaced_writes(&row),
            };
            self.violations.extend(check(key, &limits, &mut coverage));
        }
        self.world.coverage.merge(&coverage);
    }
}
