//! Requests that await a response, by correlation id. Dropping a request's handle frees its slot.

use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use foldhash::HashMap;
use tokio::sync::oneshot;

/// The response payload, or the peer's reason for rejecting the request.
pub(crate) type Outcome = Result<Bytes, String>;

#[derive(Debug, Default)]
pub(crate) struct Pending {
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    waiting: HashMap<u64, oneshot::Sender<Outcome>>,
    last_correlation: u64,
    closed: bool,
}

/// A registered request. Dropping it frees its slot.
pub(crate) struct PendingRequest<'a> {
    pending: &'a Pending,
    pub(crate) correlation: u64,
    pub(crate) outcome: oneshot::Receiver<Outcome>,
}

impl Pending {
    /// Allocates a correlation id. Returns `None` after [`Self::close`].
    pub(crate) fn register(&self) -> Option<PendingRequest<'_>> {
        let (sender, outcome) = oneshot::channel();
        let mut state = self.lock();
        if state.closed {
            return None;
        }
        state.last_correlation += 1;
        let correlation = state.last_correlation;
        state.waiting.insert(correlation, sender);
        Some(PendingRequest { pending: self, correlation, outcome })
    }

    /// Completes a request. Ignores the outcome if the request was cancelled.
    pub(crate) fn resolve(&self, correlation: u64, outcome: Outcome) {
        let waiting = self.lock().waiting.remove(&correlation);
        if let Some(waiting) = waiting {
            // The request may have been cancelled since the lookup.
            let _ = waiting.send(outcome);
        }
    }

    /// Fails all pending requests and rejects new ones.
    pub(crate) fn close(&self) {
        let waiting = {
            let mut state = self.lock();
            state.closed = true;
            std::mem::take(&mut state.waiting)
        };
        drop(waiting);
    }

    pub(crate) fn len(&self) -> usize {
        self.lock().waiting.len()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // Poisoning is harmless, because no update can panic partway.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for PendingRequest<'_> {
    fn drop(&mut self) {
        self.pending.lock().waiting.remove(&self.correlation);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn resolves_by_correlation_id_and_frees_slot_on_drop() {
        let pending = Pending::default();
        let mut one = pending.register().unwrap();
        let two = pending.register().unwrap();
        pending.resolve(two.correlation, Err("no".into()));
        pending.resolve(one.correlation, Ok(Bytes::from_static(b"yes")));
        assert_eq!((&mut one.outcome).await.unwrap(), Ok(Bytes::from_static(b"yes")));
        let three = pending.register().unwrap();
        assert_eq!(pending.len(), 1);
        drop(three);
        assert_eq!(pending.len(), 0);
    }

    #[tokio::test]
    async fn close_fails_pending_and_new_requests() {
        let pending = Pending::default();
        let mut request = pending.register().unwrap();
        pending.close();
        assert!((&mut request.outcome).await.is_err());
        assert!(pending.register().is_none());
    }
}
