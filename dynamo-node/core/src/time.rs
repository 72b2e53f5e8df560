//! Time types. The caller supplies the time; the core never reads a clock (rule P5).

use serde::{Deserialize, Serialize};

/// Input that waited through a pause of this length is not run. It is below the two seconds after which clients are
/// advised to give up on a node.
pub const LONG_PAUSE_MS: u64 = 1_500;

/// A monotonic time, in microseconds since an arbitrary origin.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Instant(pub u64);

impl Instant {
    #[must_use]
    pub fn plus_ms(self, ms: u64) -> Self {
        Self(self.0.saturating_add(ms.saturating_mul(1_000)))
    }

    /// Milliseconds since an earlier instant; zero if it is not earlier.
    pub fn since_ms(self, earlier: Self) -> u64 {
        self.0.saturating_sub(earlier.0) / 1_000
    }
}

/// A wall clock time, in milliseconds since the Unix epoch. It may jump in either direction.
///
/// Used only for last-writer-wins stamps, expiry and display.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct Timestamp(pub u64);

/// Both clocks, read once for each input.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Now {
    /// For timeouts and failure detection.
    pub monotonic: Instant,
    /// For timestamps.
    pub wall: Timestamp,
}
