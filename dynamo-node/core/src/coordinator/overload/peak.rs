//! The highest recent value of a measurement.

use crate::time::Instant;

const PERIOD_MS: u64 = 10_000;

/// The maximum of the last one or two periods.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Peak {
    current: u64,
    previous: u64,
    period_began: Instant,
}

impl Peak {
    /// Old values expire only here, so record zero while there is nothing to measure.
    pub(super) fn record(&mut self, now: Instant, value: u64) {
        if let periods @ 1.. = now.since_ms(self.period_began) / PERIOD_MS {
            *self =
                Self { current: 0, previous: if periods == 1 { self.current } else { 0 }, period_began: now };
        }
        self.current = self.current.max(value);
    }

    pub(super) fn get(self) -> u64 {
        self.current.max(self.previous)
    }
}
