//! Paces a loop that waits for a condition.

use std::time::{Duration, Instant};

/// The interval and the time limit of such a loop.
pub(crate) struct Poller {
    started: Instant,
    interval: Duration,
    limit: Option<Duration>,
}

impl Poller {
    /// Starts the clock. Without a limit the loop may go on for ever.
    pub(crate) fn new(interval: Duration, limit: Option<Duration>) -> Self {
        Self { started: Instant::now(), interval, limit }
    }

    /// The time until the limit.
    pub(crate) fn left(&self) -> Option<Duration> {
        self.limit.map(|limit| limit.saturating_sub(self.started.elapsed()))
    }

    /// Whether the limit has passed.
    pub(crate) fn is_over(&self) -> bool {
        self.left() == Some(Duration::ZERO)
    }

    /// Sleeps until the next attempt, or returns `false` if the time is up. The last attempt is made at the limit.
    pub(crate) async fn again(&self) -> bool {
        if self.is_over() {
            return false;
        }
        tokio::time::sleep(self.left().map_or(self.interval, |left| left.min(self.interval))).await;
        true
    }
}
