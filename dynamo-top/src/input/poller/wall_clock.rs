//! A monotonic wall clock that catches up after the host resumes from suspend.

use std::time::SystemTime;

use tokio::time::Instant;

/// A larger difference from the system clock is a jump rather than jitter.
const JUMP_MIN_MS: u64 = 2_000;

#[derive(Debug)]
pub struct WallClock {
    read: Instant,
    read_ms: u64,
}

impl WallClock {
    /// The system clock's Unix time.
    pub fn system_ms() -> u64 {
        let since_epoch = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        u64::try_from(since_epoch.as_millis()).unwrap_or(u64::MAX)
    }

    /// Starts the clock at the given Unix time.
    pub fn new(now_ms: u64) -> Self {
        Self { read: Instant::now(), read_ms: now_ms }
    }

    /// Unix milliseconds.
    pub fn now_ms(&self) -> u64 {
        let ran_ms = u64::try_from(self.read.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.read_ms.saturating_add(ran_ms)
    }

    /// Catches up if the system clock has jumped ahead, since `Instant` stops during suspend. Never goes
    /// back, so that responses stay in order.
    pub fn catch_up(&mut self, system_ms: u64) {
        if system_ms > self.now_ms().saturating_add(JUMP_MIN_MS) {
            *self = Self::new(system_ms);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn catches_up_after_suspend_and_is_monotonic() {
        let mut wall = WallClock::new(100_000);
        wall.catch_up(101_000);
        assert!(wall.now_ms() < 3_700_000);
        wall.catch_up(3_700_000);
        assert!(wall.now_ms() >= 3_700_000, "the machine slept for an hour");
        wall.catch_up(50_000);
        assert!(wall.now_ms() >= 3_700_000);
    }
}
