//! A monotonic wall clock that catches up after the host resumes from suspend.

use std::time::SystemTime;

use tokio::time::Instant;

/// From this much on the machine's clock has leapt, milliseconds; less is how clocks tremble.
const LEAP_MS: u64 = 2_000;

/// The time of day.
#[derive(Debug)]
pub struct WallClock {
    read: Instant,
    read_ms: u64,
}

impl WallClock {
    /// What the machine's clock says, Unix milliseconds.
    pub fn machine_ms() -> u64 {
        let since_1970 = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        u64::try_from(since_1970.as_millis()).unwrap_or(u64::MAX)
    }

    /// It is so late, Unix milliseconds.
    pub fn new(now_ms: u64) -> Self {
        Self { read: Instant::now(), read_ms: now_ms }
    }

    /// Unix milliseconds.
    pub fn now_ms(&self) -> u64 {
        let ran_ms = u64::try_from(self.read.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.read_ms.saturating_add(ran_ms)
    }

    /// Follows where the machine's clock has leapt ahead: while a machine sleeps, steady clocks stand. It is
    /// never set back, as what was heard is to stay in order.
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
