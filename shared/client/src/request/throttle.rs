//! Adaptive limit on requests in flight. There is no limit until a node reports overload.
//!
//! The window then shrinks by a quarter and grows slowly with each response. Excess requests queue in the
//! client.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::Instant;

/// The initial window, which is effectively unlimited.
const WINDOW_MAX: usize = 1 << 24;
const WINDOW_MIN: usize = 32;

/// The window grows by one after this many completed requests.
const GROWS_AFTER: usize = 32;

#[derive(Debug)]
pub(crate) struct Throttle {
    free: Semaphore,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    window: usize,
    /// Slots in use beyond the window. They are discarded on release.
    excess: usize,
    ended: usize,
    /// Rejections before this time are ignored: their requests were sent before the window shrank.
    shrunk_until: Instant,
    /// The node that last reported overload.
    node: String,
}

/// A permit for one request in flight.
pub(crate) struct Slot<'a>(&'a Throttle);

impl Default for Throttle {
    fn default() -> Self {
        let state = State {
            window: WINDOW_MAX,
            excess: 0,
            ended: 0,
            shrunk_until: Instant::now(),
            node: String::new(),
        };
        Self { free: Semaphore::new(WINDOW_MAX), state: Mutex::new(state) }
    }
}

impl Throttle {
    /// Waits up to `max_wait` for a slot. The error is the name of the overloaded node.
    pub(crate) async fn slot(&self, max_wait: Duration) -> Result<Slot<'_>, String> {
        let mut permit = self.free.try_acquire().ok();
        if permit.is_none() && !max_wait.is_zero() {
            permit = tokio::time::timeout(max_wait, self.free.acquire()).await.ok().and_then(Result::ok);
        }
        permit.map(SemaphorePermit::forget).map(|()| Slot(self)).ok_or_else(|| self.lock().node.clone())
    }

    /// Shrinks the window after `node` reported overload with a retry delay of `pause`.
    pub(crate) fn shrink(&self, node: &str, pause: Duration, now: Instant) {
        let mut state = self.lock();
        if now < state.shrunk_until {
            return;
        }
        let used = state.window.saturating_sub(self.free.available_permits());
        let less = state.window - (used - used / 4).max(WINDOW_MIN);
        state.excess += less - self.free.forget_permits(less);
        state.window -= less;
        state.shrunk_until = now + pause * 2;
        node.clone_into(&mut state.node);
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        let mut state = self.0.lock();
        if state.excess > 0 {
            state.excess -= 1;
            return;
        }
        state.ended = (state.ended + 1) % GROWS_AFTER;
        let growth = usize::from(state.ended == 0 && state.window < WINDOW_MAX);
        state.window += growth;
        self.0.free.add_permits(1 + growth);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn take(throttle: &Throttle, most: usize) -> Vec<Slot<'_>> {
        let mut slots = Vec::new();
        for _ in 0..most {
            slots.extend(throttle.slot(Duration::ZERO).await.ok());
        }
        slots
    }

    #[tokio::test]
    async fn window_shrinks_once_per_burst_and_recovers() {
        let throttle = Throttle::default();
        let slots = take(&throttle, 400).await;
        let now = Instant::now();
        (0..50).for_each(|_| throttle.shrink("n1", Duration::from_millis(50), now));
        assert_eq!(throttle.slot(Duration::ZERO).await.err().as_deref(), Some("n1"));
        drop(slots);
        assert_eq!(take(&throttle, 400).await.len(), 300 + 300 / GROWS_AFTER);
        for _ in 0..10 {
            take(&throttle, 400).await;
        }
        assert_eq!(take(&throttle, 400).await.len(), 400);
    }
}
