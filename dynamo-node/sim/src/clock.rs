//! A machine's clocks. The monotonic clock drifts, and the wall clock jumps and may be years off. Nodes
//! cannot read the true simulated time.

use dynamo_core::time::{Instant, Now, Timestamp};

/// The wall time at which every run starts, in milliseconds since 1970.
pub const EPOCH_MS: u64 = 1_800_000_000_000;

/// The clocks of one machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Clock {
    /// The monotonic clock's reading at simulated time zero.
    pub monotonic_offset_us: u64,
    /// How fast the monotonic clock runs ahead. It never runs slow.
    pub drift_ppm: u64,
    /// How far the wall clock is off, in milliseconds.
    pub wall_offset_ms: i64,
}

impl Clock {
    /// Reads both clocks at a simulated time.
    pub fn read(&self, world_us: u64) -> Now {
        let monotonic_us = self.monotonic_offset_us + world_us + world_us * self.drift_ppm / 1_000_000;
        Now { monotonic: Instant(monotonic_us), wall: Timestamp(self.wall_ms(world_us)) }
    }

    /// The earliest simulated time at which the monotonic clock reaches `instant`.
    pub fn world_us_at(&self, instant: Instant) -> u64 {
        let passed_us = instant.0.saturating_sub(self.monotonic_offset_us);
        let mut world_us = passed_us.saturating_mul(1_000_000) / (1_000_000 + self.drift_ppm);
        while self.read(world_us).monotonic < instant {
            world_us += 1;
        }
        world_us
    }

    fn wall_ms(&self, world_us: u64) -> u64 {
        (EPOCH_MS + world_us / 1_000).saturating_add_signed(self.wall_offset_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn world_us_at_inverts_the_monotonic_clock() {
        let clock = Clock { monotonic_offset_us: 77, drift_ppm: 300, wall_offset_ms: -5 };
        for instant in [0, 77, 78, 1_000, 123_456_789].map(Instant) {
            let at_us = clock.world_us_at(instant);
            assert!(clock.read(at_us).monotonic >= instant);
            assert!(at_us == 0 || clock.read(at_us - 1).monotonic < instant);
        }
    }
}
