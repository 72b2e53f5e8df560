//! The latency and bandwidth of the links between up to three zones.

use crate::rng::Rng;

/// What a packet adds to a message, in bytes.
const HEADER_BYTES: u64 = 60;

/// The links between zones. All machines of a zone share them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Wan {
    /// The one-way latency between zones 0 and 1, 0 and 2, and 1 and 2, in microseconds.
    pub latencies_us: [u64; 3],
    /// The bandwidth of each link in each direction.
    pub bytes_per_second: u64,
}

impl Wan {
    /// Equally distant zones, or any mix from one campus to two continents.
    pub fn draw(rng: &mut Rng) -> Self {
        let mut latency_us = || rng.pick(&[1_000, 5_000, 15_000, 40_000, 40_000, 75_000]);
        let mixed = [latency_us(), latency_us(), latency_us()];
        Self {
            latencies_us: rng.pick(&[mixed, mixed, [40_000; 3]]),
            bytes_per_second: rng.pick(&[250_000, 1_250_000, 125_000_000]),
        }
    }

    /// The one-way latency between two zones, in microseconds.
    pub fn latency_us(&self, from: usize, to: usize) -> u64 {
        if from == to {
            return 0;
        }
        self.latencies_us.get(from + to - 1).copied().expect("at most three zones")
    }

    /// How long a message occupies its link, in microseconds.
    pub(crate) fn transmission_us(&self, bytes: usize) -> u64 {
        (bytes as u64 + HEADER_BYTES) * 1_000_000 / self.bytes_per_second
    }
}
