//! Checks after healing that a site with local quorums works by itself.

use super::Run;
use crate::check::Violation;
use crate::disk::Stop;

impl Run {
    /// Cuts the first site off, stops one of its nodes and restarts another. Returns whether the layout allowed it.
    pub(super) fn site_isolation(&mut self) -> Result<bool, Violation> {
        let world = &mut self.world;
        let state = world.current_state();
        let mut members = world.members_in(0);
        if !state.has_sites()
            || state.quorum.r().max(state.quorum.w()) == state.quorum.n()
            || world.rng.chance(400)
        {
            return Ok(false);
        }
        let stopped = members.swap_remove(world.rng.index(members.len()));
        let restarted = world.rng.pick(&members);
        world.trace.line(world.now_us, None, || "site 0 is cut off".to_owned());
        world.had_faults = true;
        world.cut_off(0);
        world.stop(stopped, Stop::Killed);
        world.stop(restarted, Stop::PowerLost);
        world.start(restarted);
        self.workload.unreachable = vec![stopped];
        self.pause(4_000_000 * self.options.setup.stretch())?;
        if self.serve("its site is cut off")? {
            self.world.coverage.count("site served by itself");
        }
        self.increment_without(&[stopped])?;
        self.workload.unreachable.clear();
        self.world.network.heal();
        self.world.start(stopped);
        // Conditional operations are refused until the sites have reconnected.
        self.pause(self.options.setup.config.down_after_ms * 1_000)?;
        self.converge()?;
        Ok(true)
    }
}
