//! Checks availability after convergence, with one member down throughout and another restarted.

use dynamo_types::quorum::Quorum;

use crate::check::{Check, Violation};
use crate::client_workload::{ClientAction, Job};
use crate::disk::Stop;
use crate::disk_checks::differences_without;
use crate::network::{NetworkFault, Rule, Side};

use super::Run;
use crate::world::{POLL_US, quorum_of};

/// The request timeout with a member down, including retries. Slow links extend it.
const TIMEOUT_MS: u64 = 3_000;

/// How long the other members may take to converge, in half seconds.
const ROUNDS_MAX: usize = 40;

/// How a member is unavailable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Away {
    Stopped,
    /// It can neither send nor receive.
    CutOff,
    /// It can send but not receive.
    Deaf,
    /// It can receive but not send.
    Mute,
    FullDisk,
    SlowDisk,
}

impl Run {
    /// Takes one member down and restarts another. Every key must stay available at the cluster's R and W,
    /// and the remaining members must converge.
    pub(super) fn absence(&mut self) -> Result<(), Violation> {
        let state = self.world.current_state();
        let members = self.world.members();
        let needs_all = |quorum: Quorum| quorum.r().max(quorum.w()) >= quorum.n();
        if self.world.lists().any(|list| needs_all(quorum_of(state, list)))
            || members.len() < usize::from(state.quorum.n())
        {
            return Ok(());
        }
        let away = self.world.rng.pick(&members);
        let how = self.world.rng.pick(&[
            Away::Stopped,
            Away::Stopped,
            Away::Stopped,
            Away::CutOff,
            Away::Deaf,
            Away::Mute,
            Away::FullDisk,
            Away::SlowDisk,
        ]);
        self.make_unavailable(away, how);
        self.pause(self.options.setup.config.down_after_ms * 1_000 + 500_000)?;
        let others: Vec<usize> = members.into_iter().filter(|&member| member != away).collect();
        if self.world.rng.chance(700) {
            let restarted = self.world.rng.pick(&others);
            let stop = self.world.rng.pick(&[Stop::Killed, Stop::PowerLost]);
            self.world.stop(restarted, stop);
            self.pause(300_000)?;
            self.world.start(restarted);
            self.pause(4_000_000 * self.options.setup.stretch())?;
            self.world.coverage.count("restarted while another member was away");
        }
        if self.serve(&format!("{} is away ({how:?})", self.world.machine(away).me.name))? {
            self.world.coverage.count("served with a member away");
        }
        self.update_all(None, &[away])?;
        self.increment_without(&[away])?;
        if matches!(how, Away::Stopped | Away::CutOff) {
            self.pause(2 * POLL_US)?;
            if let Some(message) = self.world.member_with_wrong_status(Some(away)) {
                self.violations.push(self.violation(Check::Belief, message));
            }
        }
        if how == Away::Stopped {
            self.converge_without(away)?;
        }
        self.world.network.heal();
        let disk = &mut self.world.machine_mut(away).disk;
        disk.is_full = false;
        disk.slowness = 1;
        self.world.start(away);
        self.world.update_links();
        Ok(())
    }

    fn make_unavailable(&mut self, away: usize, how: Away) {
        let world = &mut self.world;
        world.trace.line(world.now_us, Some(away), || format!("goes away for good: {how:?}"));
        world.had_faults = true;
        let one = Side::of([away]);
        let cut = |from, to| Rule { from, to, what: NetworkFault::Cut };
        let hears = cut(one.others(), one);
        let speaks = cut(one, one.others());
        match how {
            Away::Stopped => world.stop(away, Stop::Killed),
            Away::CutOff => [hears, speaks].into_iter().for_each(|rule| _ = world.network.add(rule)),
            Away::Deaf => _ = world.network.add(hears),
            Away::Mute => _ = world.network.add(speaks),
            Away::FullDisk => {
                let disk = &mut world.machine_mut(away).disk;
                disk.is_full = true;
                disk.was_full = true;
            }
            Away::SlowDisk => world.machine_mut(away).disk.slowness = 300,
        }
        world.update_links();
    }

    pub(super) fn timeout_ms(&self) -> u64 {
        let setup = &self.options.setup;
        TIMEOUT_MS * setup.stretch() + (20 * setup.record_us + 10 * setup.round_trip_max_us()) / 1_000
    }

    /// Reads and writes every key with the cluster's R and W. Returns whether all requests succeeded.
    pub(super) fn serve(&mut self, circumstance: &str) -> Result<bool, Violation> {
        let timeout_ms = self.timeout_ms();
        for test_key in 0..self.test_keys() {
            let write = ClientAction::Write {
                context: None,
                deletes: false,
                ttl_ms: None,
                durability: None,
                is_forged: false,
            };
            for (action, message) in [(ClientAction::Read { is_final: false }, "read"), (write, "written")] {
                let before = self.answered();
                self.job(Job { test_key, action, strict: None, quorum: None, timeout_ms })?;
                if self.answered() == before {
                    let message = format!("place {test_key} cannot be {message} while {circumstance}");
                    self.violations.push(self.violation(Check::Service, message));
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    fn converge_without(&mut self, away: usize) -> Result<(), Violation> {
        let mut last_difference = String::new();
        for _ in 0..ROUNDS_MAX {
            self.pause(500_000)?;
            match differences_without(&self.world, Some(away)) {
                None => return Ok(()),
                Some(difference) => last_difference = difference,
            }
        }
        let name = &self.world.machine(away).me.name;
        let message = format!("while {name} is away: {last_difference}");
        self.violations.push(self.violation(Check::Convergence, message));
        Ok(())
    }
}
