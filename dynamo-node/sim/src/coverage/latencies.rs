//! Adds up the slow requests of gray runs, since the objective of 99.9% holds over a batch.

use std::fmt;

use crate::world::exemptions::detection;

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Tally {
    /// Those that began beside an impaired node.
    pub requests: u64,
    /// Those that took over 300 ms.
    pub slow: u64,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Latencies {
    pub plain: Tally,
    pub updates: Tally,
}

impl Latencies {
    pub(super) fn merge(&mut self, other: Self) {
        for (own, other) in [(&mut self.plain, other.plain), (&mut self.updates, other.updates)] {
            own.requests += other.requests;
            own.slow += other.slow;
        }
    }

    /// Whether fewer than 99.9% of either kind took at most 300 ms.
    pub fn miss_objective(&self) -> bool {
        [self.plain, self.updates].iter().any(|tally| detection::are_too_many(tally.slow, tally.requests))
    }
}

impl fmt::Display for Latencies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { plain, updates } = self;
        write!(
            f,
            "over 300 ms beside an impaired node: {} of {} gets and puts, {} of {} updates",
            plain.slow, plain.requests, updates.slow, updates.requests
        )
    }
}
