//! Checks an idle, healed cluster: it reports itself healthy, stays quiet and tolerates one wrong clock.

use crate::check::{Check, Violation};
use crate::client_workload::{ClientAction, Job};
use crate::world::World;

use super::{Run, owners};

/// How long the cluster may take to fall back to idle traffic.
const SECONDS_MAX: usize = 30;

/// The required number of consecutive quiet seconds.
const QUIET_SECONDS: usize = 3;

/// The idle budget per second for probes and gossip from one member to another.
const IDLE_BYTES_MAX: u64 = 19_000;

/// The additional budget for each partition's Merkle root.
const ROOT_BYTES_MAX: u64 = 60;

/// The time allowed for rebuilds and address updates. It exceeds the longest backoff of 30 seconds.
const RECOVERY_TIMEOUT_US: u64 = 45_000_000;

const HOUR_MS: i64 = 3_600_000;

impl Run {
    /// Checks that a converged cluster sends no records and runs no requests, and that no member reports missing data.
    pub(super) fn idle(&mut self) -> Result<(), Violation> {
        let mut quiet = 0;
        let mut loud = String::new();
        for _ in 0..SECONDS_MAX {
            let records = self.world.records_sent;
            let bytes = self.world.bytes_sent;
            self.pause(1_000_000)?;
            let records = self.world.records_sent - records;
            let bytes = self.world.bytes_sent - bytes;
            let members = self.world.members().len() as u64;
            let roots = ROOT_BYTES_MAX * u64::from(self.options.setup.partitions);
            let most = (IDLE_BYTES_MAX + roots) * members * members;
            let nodes = self.world.machines.iter().filter_map(|machine| machine.node.as_ref());
            let requests: usize = nodes.map(|node| node.coordinating()).sum();
            quiet = if records == 0 && bytes <= most && requests == 0 { quiet + 1 } else { 0 };
            if quiet == QUIET_SECONDS {
                break;
            }
            loud = format!(
                "an idle cluster sends {records} records and {bytes} bytes in a second, and runs {requests} requests"
            );
        }
        if quiet < QUIET_SECONDS {
            self.violations.push(self.violation(Check::Quiet, loud));
        }
        let wrong = self.world.member_with_wrong_status(None);
        if let Some(message) = self.world.member_flagged_incomplete().or(wrong) {
            self.violations.push(self.violation(Check::Belief, message));
        }
        Ok(())
    }

    /// Waits until the probe finds no problem, and fails `check` on a timeout.
    pub(super) fn await_resolved(
        &mut self,
        check: Check,
        wrong: fn(&World) -> Option<String>,
    ) -> Result<(), Violation> {
        let until_us = self.world.now_us + RECOVERY_TIMEOUT_US;
        while let Some(message) = wrong(&self.world) {
            if self.world.now_us > until_us {
                return Err(self.violation(check, message));
            }
            self.pause(500_000)?;
        }
        Ok(())
    }

    /// Checks that a key with a one-hour TTL stays visible while one member's clock is off by two hours.
    pub(super) fn wrong_clock(&mut self) -> Result<(), Violation> {
        let members = self.world.members();
        let test_key = 0;
        let wrong = self.world.rng.pick(&members);
        let by_ms = self.world.rng.pick(&[2 * HOUR_MS, -2 * HOUR_MS]);
        self.world.jump_clock(wrong, by_ms);
        // If all owners' clocks agree that it has expired, purging it is correct.
        let owners =
            self.workload.history.test_keys.get(test_key).map(|test_key| owners(&self.world, test_key));
        let owners = members.iter().filter(|&&member| owners.is_some_and(|owners| owners.contains(member)));
        let is_excused = self.world.are_all_ahead(owners.copied());
        let write = self.workload.history.writes.len();
        let ttl_ms = Some(HOUR_MS.unsigned_abs());
        let action =
            ClientAction::Write { context: None, deletes: false, ttl_ms, durability: None, is_forged: false };
        // Write to all owners, since each one's listing is checked below.
        let quorum = Some(self.world.scale().n());
        self.job(Job { test_key, action, strict: Some(true), quorum, timeout_ms: 4_000 })?;
        for _ in 0..2 * members.len() {
            let read = self.workload.history.reads.len();
            let before = self.answered();
            self.read(test_key)?;
            let seen = self.workload.history.reads.get(read).map(|read| &read.siblings);
            let is_seen =
                seen.is_some_and(|seen| seen.iter().any(|seen| seen.write.is_some_and(|of| of.0 == write)));
            if self.answered() > before && !is_seen && !is_excused {
                let name = &self.world.machine(wrong).me.name;
                let message = format!(
                    "the clock of {name} is off by {} h, and a key that lives is not there",
                    by_ms / HOUR_MS
                );
                self.violations.push(self.violation(Check::WrongClock, message));
                break;
            }
        }
        if let Some(message) = self.omits(test_key)?
            && !is_excused
        {
            let name = &self.world.machine(wrong).me.name;
            let message = format!("the clock of {name} is off by {} h, and {message}", by_ms / HOUR_MS);
            self.violations.push(self.violation(Check::Listing, message));
        }
        self.world.jump_clock(wrong, -by_ms);
        Ok(())
    }
}
