//! Queues requests in order while the core is overloaded. Redis clients do not retry, so a deep pipeline must
//! slow down rather than fail.
//!
//! Separate clients do not slow down together. If their overload lasts, the queue is limited to a second's worth of
//! them, so that it is gone soon after the overload.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{Semaphore, SemaphorePermit};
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

/// A wait of this length is a sign of overload. Signs that follow each other within it, for as long, prove one.
const WAIT_MAX: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct Queue {
    permits: Semaphore,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    throttled_until: Instant,
    /// The first and the last of the current signs of overload.
    signs: Option<(Instant, Instant)>,
    waiting: usize,
    /// The requests admitted in the current period of [`WAIT_MAX`], and in the one before.
    admitted: (usize, usize),
    period_began: Instant,
}

/// The request was not admitted.
#[derive(Debug)]
pub(super) struct Refused;

impl State {
    fn record_sign(&mut self, now: Instant) {
        let since = self.signs.filter(|&(_, last)| now - last < WAIT_MAX).map_or(now, |(since, _)| since);
        self.signs = Some((since, now));
    }

    fn is_overloaded(&self, now: Instant) -> bool {
        self.signs.is_some_and(|(since, last)| now - last < WAIT_MAX && last - since >= WAIT_MAX)
    }

    /// Counts a new request as waiting, unless the queue is too long for it.
    fn join(&mut self, now: Instant, is_pipelined: bool) -> Result<(), Refused> {
        let waiting_max = self.admitted.0.max(self.admitted.1).max(CONCURRENCY_MAX);
        if !is_pipelined && self.is_overloaded(now) && self.waiting >= waiting_max {
            self.record_sign(now);
            self.throttled_until = now + THROTTLE_DURATION;
            return Err(Refused);
        }
        self.waiting += 1;
        Ok(())
    }

    fn record_admission(&mut self, now: Instant, waited: Duration) {
        if now - self.period_began >= WAIT_MAX {
            (self.admitted, self.period_began) = ((0, self.admitted.0), now);
        }
        self.admitted.0 += 1;
        if waited >= WAIT_MAX {
            self.record_sign(now);
        }
    }
}

/// Counts a waiting request, also if it is cancelled.
struct Waiting<'a>(&'a Queue);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.state().waiting -= 1;
    }
}

impl Queue {
    pub(super) fn new() -> Self {
        let now = Instant::now();
        let state =
            State { throttled_until: now, signs: None, waiting: 0, admitted: (0, 0), period_began: now };
        Self { permits: Semaphore::new(CONCURRENCY_MAX * PERMITS as usize), state: Mutex::new(state) }
    }

    /// Records that the core rejected a request as busy. Returns whether that has been going on for a while.
    pub(super) fn record_busy(&self) -> bool {
        let (mut state, now) = (self.state(), Instant::now());
        state.throttled_until = now + THROTTLE_DURATION;
        state.record_sign(now);
        state.is_overloaded(now)
    }

    /// Waits for a permit, which must be held until the response arrives. `None` if no limit applies.
    pub(super) async fn acquire(
        &self,
        deadline: Instant,
        round_trip_ms: u64,
        is_pipelined: bool,
    ) -> Result<Option<SemaphorePermit<'_>>, Refused> {
        let began = Instant::now();
        let _waiting = {
            let mut state = self.state();
            if began >= state.throttled_until {
                return Ok(None);
            }
            state.join(began, is_pipelined)?;
            Waiting(self)
        };
        let steps = u32::try_from(1 + round_trip_ms / ROUND_TRIP_STEP_MS).unwrap_or(PERMITS);
        let permit = timeout_at(deadline, self.permits.acquire_many(PERMITS.div_ceil(steps))).await;
        let permit = permit.map_err(|_| Refused)?.ok();
        self.state().record_admission(Instant::now(), began.elapsed());
        Ok(permit)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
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
            let requests = join_all((0..1000).map(|_| queue.acquire(Instant::now(), round_trip_ms, false)));
            tokio::task::unconstrained(requests).await.iter().flatten().count()
        };
        assert_eq!(admitted(0).await, 1000);
        queue.record_busy();
        assert_eq!(admitted(0).await, CONCURRENCY_MAX);
        assert_eq!(admitted(80).await, 8 * CONCURRENCY_MAX);
    }

    /// Offers requests for 8 s to a core that serves two each millisecond. Returns how many were refused, and the wait
    /// of the last one served.
    fn overload(per_ms: usize, is_pipelined: bool) -> (usize, Duration) {
        let (queue, start) = (Queue::new(), Instant::now());
        let (mut state, mut waiting) = (queue.state(), std::collections::VecDeque::new());
        let (mut refused, mut waited) = (0, Duration::ZERO);
        for now in (0..8_000).map(|ms| start + Duration::from_millis(ms)) {
            for _ in 0..per_ms {
                match state.join(now, is_pipelined) {
                    Ok(()) => waiting.push_back(now),
                    Err(Refused) => refused += 1,
                }
            }
            for began in waiting.drain(..2) {
                waited = now - began;
                state.waiting -= 1;
                state.record_admission(now, waited);
            }
        }
        (refused, waited)
    }

    #[test]
    fn a_lasting_overload_leaves_a_short_queue_but_never_fails_a_pipeline() {
        assert_eq!(overload(2, false), (0, Duration::ZERO));
        let (refused, waited) = overload(4, false);
        assert!((1..16_000).contains(&refused) && waited <= WAIT_MAX, "{refused} {waited:?}");
        assert_eq!(overload(4, true).0, 0);
    }
}
