//! Reads the monotonic and wall clocks for the core, which has no clock of its own.

use std::pin::Pin;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use dynamo_core::time::{self, Now, Timestamp};
use tokio::time::Sleep;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Clocks {
    start: Instant,
}

impl Clocks {
    pub(crate) fn new() -> Self {
        Self { start: Instant::now() }
    }

    pub(crate) fn now(self) -> Now {
        let micros = u64::try_from(self.start.elapsed().as_micros()).unwrap_or(u64::MAX);
        Now { monotonic: time::Instant(micros), wall: wall() }
    }

    /// Converts a core instant to a tokio instant.
    pub(crate) fn at(self, instant: time::Instant) -> tokio::time::Instant {
        (self.start + Duration::from_micros(instant.0)).into()
    }
}

/// The current wall-clock time.
pub(crate) fn wall() -> Timestamp {
    let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Timestamp(u64::try_from(since_1970.as_millis()).unwrap_or(u64::MAX))
}

/// A timer that may fire early, but never late. A spurious wake-up is cheaper than resetting it for every
/// deadline.
pub(crate) struct Alarm {
    sleep: Pin<Box<Sleep>>,
    is_set: bool,
}

impl Alarm {
    pub(crate) fn new() -> Self {
        Self { sleep: Box::pin(tokio::time::sleep(Duration::ZERO)), is_set: false }
    }

    pub(crate) fn set(&mut self, deadline: tokio::time::Instant) {
        if !self.is_set || self.sleep.is_elapsed() || deadline < self.sleep.deadline() {
            self.sleep.as_mut().reset(deadline);
            self.is_set = true;
        }
    }

    /// Waits until the timer fires, or forever if it is not set.
    pub(crate) async fn wait(&mut self) {
        if !self.is_set {
            return std::future::pending().await;
        }
        self.sleep.as_mut().await;
        self.is_set = false;
    }
}
