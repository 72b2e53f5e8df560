//! Queues requests in order while the core is overloaded. Redis clients do not retry, so a deep pipeline must
//! slow down rather than fail.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::error::Elapsed;
use tokio::time::{Instant, timeout_at};

/// The concurrency limit on a LAN. These requests bypass the core's load shedding.
const CONCURRENCY_MAX: usize = 64;

/// The limit grows by `CONCURRENCY_MAX` for each such step of round-trip time, so that latency does not cap
/// throughput.
const ROUND_TRIP_STEP_MS: u64 = 10;

/// The permits that one request takes on a LAN.
const PERMITS: u32 = 64;

/// How long the concurrency limit applies after the core rejects a request as busy.
const THROTTLE_DURATION: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(super) struct Queue {
    permits: Semaphore,
    until: Mutex<Instant>,
}

impl Queue {
    pub(super) fn new() -> Self {
        Self {
            permits: Semaphore::new(CONCURRENCY_MAX * PERMITS as usize),
            until: Mutex::new(Instant::now()),
        }
    }

    /// Records that the core rejected a request as busy.
    pub(super) fn record_busy(&self) {
        *self.until.lock().unwrap_or_else(PoisonError::into_inner) = Instant::now() + THROTTLE_DURATION;
    }

    /// Waits for a permit, which must be held until the response arrives. `None` if no limit applies.
    pub(super) async fn acquire(
        &self,
        deadline: Instant,
        round_trip_ms: u64,
    ) -> Result<Option<SemaphorePermit<'_>>, Elapsed> {
        if Instant::now() >= *self.until.lock().unwrap_or_else(PoisonError::into_inner) {
            return Ok(None);
        }
        let steps = u32::try_from(1 + round_trip_ms / ROUND_TRIP_STEP_MS).unwrap_or(PERMITS);
        timeout_at(deadline, self.permits.acquire_many(PERMITS.div_ceil(steps))).await.map(Result::ok)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;

    use super::*;

    #[tokio::test]
    async fn concurrency_is_limited_only_after_busy() {
        let queue = Queue::new();
        let admitted = async |round_trip_ms| {
            let requests = join_all((0..1000).map(|_| queue.acquire(Instant::now(), round_trip_ms)));
            tokio::task::unconstrained(requests).await.iter().flatten().count()
        };
        assert_eq!(admitted(0).await, 1000);
        queue.record_busy();
        assert_eq!(admitted(0).await, CONCURRENCY_MAX);
        assert_eq!(admitted(80).await, 8 * CONCURRENCY_MAX);
    }
}
