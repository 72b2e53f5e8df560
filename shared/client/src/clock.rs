//! The timestamp source for last-writer-wins writes: the local clock, corrected if it is far from cluster
//! time.

use std::sync::atomic::AtomicI64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{SystemTime, UNIX_EPOCH};

/// A smaller difference may be network delay, and is not corrected.
const SKEW_MAX_MS: u64 = 5_000;

/// The local time, in Unix milliseconds.
pub fn now_ms() -> u64 {
    now_us() / 1_000
}

/// The local time, in Unix microseconds.
pub(crate) fn now_us() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_micros()).unwrap_or(u64::MAX)
}

/// Nodes take a write's time as given, so that all its retries have one stamp. The client therefore bounds its own skew.
#[derive(Debug, Default)]
pub(crate) struct StampClock {
    correction_ms: AtomicI64,
}

impl StampClock {
    pub(crate) fn observe(&self, local_ms: u64, cluster_ms: u64) {
        let skew_ms = cluster_ms.checked_signed_diff(local_ms).filter(|ms| ms.unsigned_abs() > SKEW_MAX_MS);
        self.correction_ms.store(skew_ms.unwrap_or(0), Relaxed);
    }

    pub(crate) fn correct(&self, local_us: u64) -> u64 {
        local_us.saturating_add_signed(self.correction_ms.load(Relaxed).saturating_mul(1_000))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_clock_that_is_far_off_is_corrected() {
        let clock = StampClock::default();
        for (local_ms, expected) in [(900_000, 100_010), (0, 100_010), (101_000, 101_010)] {
            clock.observe(local_ms, 100_000);
            assert_eq!(clock.correct((local_ms + 10) * 1_000), expected * 1_000);
        }
    }
}
