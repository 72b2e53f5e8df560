//! Impairs one node at a time while clients race, and lets the cluster recover in between.

use super::Run;
use crate::check::Violation;
use crate::races::Outage;

/// Races follow each other closely for this long around the start and the end of an outage.
const EDGE_US: u64 = 15_000;

/// How long a node remembers the delays of its peers.
const MEMORY_US: u64 = 10_000_000;

impl Run {
    /// Returns a line that describes the outage.
    pub(super) fn race_through_outage(&mut self) -> Result<String, Violation> {
        let victim = self.victim();
        let mut peers = self.world.members_in(0);
        peers.retain(|&peer| peer != victim);
        let peer = self.world.rng.pick(&peers);
        let mut outage = Outage::draw(victim, peer, &mut self.world.rng);
        if outage.slows_disk() {
            outage.is_masked = self.world.now_us < self.races.slow_disk_until_us;
            self.races.slow_disk_until_us = self.world.now_us + outage.for_us + MEMORY_US;
        }
        self.races.outage = Some(outage);
        self.race_every(10_000, EDGE_US)?;
        let line = format!("at {} us, {outage}", self.world.now_us);
        outage.begin(&mut self.world);
        let edge_us = EDGE_US.min(outage.for_us / 2);
        self.race_every(15_000, edge_us)?;
        self.race_every(outage.for_us / 4, outage.for_us - 2 * edge_us)?;
        self.race_every(15_000, edge_us)?;
        outage.end(&mut self.world);
        self.race_every(15_000, EDGE_US)?;
        self.race_every(300_000, 600_000)?;
        self.await_that("the races end", |run| Ok(run.races.is_idle()))?;
        self.await_ready(victim)?;
        for machine in self.world.members_in(0) {
            self.await_members(machine)?;
        }
        self.await_late_messages(0)?;
        // The node may or may not coordinate again by the next outage.
        let rest_us = self.world.rng.pick(&[300_000, 1_500_000, 4_000_000]);
        self.race_every(rest_us, rest_us)?;
        self.await_that("the races end", |run| Ok(run.races.is_idle()))?;
        self.world.coverage.count("raced through an outage");
        Ok(line)
    }

    /// An owner of a raced key in the clients' site, usually the first.
    fn victim(&mut self) -> usize {
        let world = &mut self.world;
        let partition = world.rng.pick(&self.races.partitions());
        let rank = world.rng.pick(&[0, 0, 0, 0, 1, 2]);
        let owners = world.owners_in(0, world.current_state().ring.owners(partition));
        owners.get(rank).and_then(|&owner| world.position_of(owner)).expect("three owners")
    }

    /// Begins races at random intervals of up to `gap_us`, for exactly `for_us`.
    fn race_every(&mut self, gap_us: u64, for_us: u64) -> Result<(), Violation> {
        let until_us = self.world.now_us + for_us;
        while self.world.now_us < until_us {
            let partition = self.world.rng.pick(&self.races.partitions());
            self.races.race_in(&mut self.world, partition);
            let pause_us = self.world.rng.between(1_000, gap_us);
            self.pause(pause_us.min(until_us - self.world.now_us))?;
        }
        Ok(())
    }
}
