//! Runs steady load past one impaired node, until it has healed and coordinates again.
//!
//! The clients of ordinary runs take part too, through all nodes. Only their safety is checked.

use dynamo_core::record::row::Row;
use dynamo_types::key::Value;
use dynamo_types::wire::rpc::Answer;
use dynamo_types::wire::types::Collection;
use dynamo_types::wire::update::Contents;

use super::Run;
use crate::check::gray::Observed;
use crate::check::{Check, Violation};
use crate::event::Alarm;
use crate::gateway::{Kind, TIMEOUT_US};
use crate::gray::load::{Load, counters};
use crate::gray::{ONSET_US, Profile};

const SECOND_US: u64 = 1_000_000;
const WARM_UP_US: u64 = 3 * SECOND_US;

/// The healed node must coordinate all its writes for `STEADY_US`, within `RETURN_US`.
const STEADY_US: u64 = 3 * SECOND_US;
const RETURN_US: u64 = 60 * SECOND_US;

/// The load while a run waits for that.
const QUIET_PER_SECOND: u64 = 20;

impl Run {
    pub(super) fn play_gray(&mut self, profile: &Profile) -> Result<(), Violation> {
        self.start_with_skew(profile.skew_ms);
        self.pause(ONSET_US - WARM_UP_US)?;
        self.world.had_faults = true;
        self.workload.wake_all(&mut self.world);
        let mut load = Load::new(profile);
        for period in profile.periods() {
            let [start_us, end_us] = [period.start, period.end].map(|at_us| at_us - self.world.now_us);
            self.world.alarm(start_us, Alarm::Symptoms);
            self.world.alarm(end_us, Alarm::Symptoms);
            // These are caught at every stage, and held beyond their deadline.
            for _ in 0..if end_us - start_us > TIMEOUT_US { 8 } else { 0 } {
                let in_us = start_us - 3_000 + self.world.rng.below(12_000);
                load.write_twice(&mut self.world, &mut self.gateways, in_us);
            }
        }
        self.offer_until_return(profile, &mut load)?;
        self.is_over = true;
        self.await_gateways()?;
        self.pause(self.world.late_until_us.saturating_sub(self.world.now_us))?;
        self.converge()?;
        let observed = Observed::new(&self.world, profile, &self.gateways);
        for (check, message) in observed.violations() {
            self.violations.push(self.violation(check, message));
        }
        self.world.coverage.latencies = observed.latencies();
        self.check_final_reads()?;
        self.world.collect_counters();
        self.check_histories();
        counters().try_for_each(|row| self.check_counter(&row))?;
        load.rewrites.iter().try_for_each(|&writes| self.check_rewrite(writes))
    }

    fn offer_until_return(&mut self, profile: &Profile, load: &mut Load<'_>) -> Result<(), Violation> {
        loop {
            let now_us = self.world.now_us;
            let mut commands = profile.requests_per_second;
            if now_us < profile.healed_us {
                let in_us = self.world.rng.below(SECOND_US);
                load.write_twice(&mut self.world, &mut self.gateways, in_us);
            } else if now_us >= profile.healed_us + STEADY_US {
                let observed = Observed::new(&self.world, profile, &self.gateways);
                let Some(bypass) = observed.bypass_since(now_us - STEADY_US) else { return Ok(()) };
                if now_us >= profile.healed_us + RETURN_US {
                    let message = format!("the healed node does not coordinate: {bypass}");
                    self.violations.push(self.violation(Check::Recovery, message));
                    return Ok(());
                }
                commands = commands.min(QUIET_PER_SECOND);
            }
            load.offer(&mut self.world, &mut self.gateways, commands);
            load.probe(&mut self.world, &mut self.gateways);
            self.pause(SECOND_US)?;
        }
    }

    fn check_counter(&mut self, row: &Row) -> Result<(), Violation> {
        let value = self.read_value(row)?;
        let sum = value.map_or(Ok(0), |value| String::from_utf8_lossy(value.as_bytes()).parse::<usize>());
        let increments =
            || self.gateways.sent.iter().filter(|sent| sent.kind == Kind::Incr && sent.row == *row);
        let least = increments().filter(|sent| sent.is_served()).count();
        let most = increments().filter(|sent| !sent.is_refused()).count();
        let check = match sum {
            Ok(sum) if sum > most => Check::AppliedOnce,
            Ok(sum) if sum >= least => return Ok(()),
            _ => Check::AdditionSurvives,
        };
        Err(self.violation(check, format!("{row:?} is {sum:?} after {least} to {most} increments")))
    }

    fn check_rewrite(&mut self, writes: [usize; 2]) -> Result<(), Violation> {
        let Some(second) = self.gateways.sent.get(writes[1]).filter(|sent| sent.is_served()) else {
            return Ok(());
        };
        let row = second.row.clone();
        let value = second.value.clone();
        if self.read_value(&row)? == Some(value) {
            return Ok(());
        }
        let writes: Vec<_> = writes.iter().filter_map(|&at| self.gateways.sent.get(at)).collect();
        let lines = crate::gateway::examples(&writes, &self.world, ONSET_US);
        Err(self
            .violation(Check::Undone, format!("a write replaced one that began after its deadline{lines}")))
    }

    /// Waits until all commands are answered, or should have been long ago.
    pub(super) fn await_gateways(&mut self) -> Result<(), Violation> {
        let until_us = self.world.now_us + 4 * TIMEOUT_US;
        while !self.gateways.is_idle() && self.world.now_us < until_us {
            self.pause(5_000)?;
        }
        Ok(())
    }

    /// Reads a string, a counter or the only field of a hash.
    fn read_value(&mut self, row: &Row) -> Result<Option<Value>, Violation> {
        let number = self.gateways.send(&mut self.world, 0, 0, (Kind::Get, row.clone(), "".into()));
        let until_us = self.world.now_us + 2 * TIMEOUT_US;
        loop {
            match self.gateways.sent.get(number).and_then(|sent| sent.result.as_ref()) {
                None if self.world.now_us < until_us => self.step()?,
                Some((_, Ok(Answer::Got(got)))) => {
                    return Ok(match Contents::of(&got.siblings) {
                        Contents::Value(value, _) => Some(value),
                        Contents::Collection(Collection::Map(fields), _) => fields.into_values().next(),
                        _ => None,
                    });
                }
                other => {
                    return Err(self.violation(Check::Availability, format!("reading {row:?} got {other:?}")));
                }
            }
        }
    }
}
