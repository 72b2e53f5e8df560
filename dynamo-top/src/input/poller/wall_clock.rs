//! A monotonic wall clock that catches up after the host resumes from suspend.

use std::time::SystemTime;

use tokio::time::Instant;

/// A larger difference from the system clock is a jump rather than jitter.
const LEAP_MS: u64 = 2_000;

#[derive(Debug)]
pub struct WallClock {
    read: Instant,
    read_ms: u64,
}

impl WallClock {
    /// The system clock's Unix time.
    pub fn machine_ms() -> u64 {
        let since_1970 = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        u64::try_from(since_1970.as_millis()).unwrap_or(u64::MAX)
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
    pub fn follow(&mut self, machine_ms: u64) {
        if machine_ms > self.now_ms().saturating_add(LEAP_MS) {
            *self = Self::new(machine_ms);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_wakes_with_the_machine_and_never_goes_back() {
        let mut wall = WallClock::new(100_000);
        wall.follow(101_000);
        assert!(wall.now_ms() < 3_700_000);
        wall.follow(3_700_000);
        assert!(wall.now_ms() >= 3_700_000, "the machine slept for an hour");
        wall.follow(50_000);
        assert!(wall.now_ms() >= 3_700_000);
    }
}
