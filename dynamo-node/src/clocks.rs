//! Reads the monotonic and wall clocks for the core, which has no clock of its own.

use std::pin::Pin;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use dynamo_core::time::{self, Now, Timestamp};
use tokio::time::Sleep;

/// Both clocks.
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

    /// When the monotonic clock will show that.
    pub(crate) fn at(self, instant: time::Instant) -> tokio::time::Instant {
        (self.start + Duration::from_micros(instant.0)).into()
    }
}

/// What the wall clock shows.
pub(crate) fn wall() -> Timestamp {
    let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Timestamp(u64::try_from(since_1970.as_millis()).unwrap_or(u64::MAX))
}

/// A timer that rings no later than it was told to. One that rings early costs a waking; setting it each time would cost more.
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

    /// Waits until it rings; for ever if it is not set.
    pub(crate) async fn rings(&mut self) {
        if !self.is_set {
            return std::future::pending().await;
        }
        self.sleep.as_mut().await;
        self.is_set = false;
    }
}
