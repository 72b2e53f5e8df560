//! A queue bounded by count and bytes, which the reader drains in batches.
//!
//! Queued messages stay readable after a close. An empty queue accepts one oversized message, so that no
//! sender blocks forever.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

/// An item whose size counts towards a queue's byte limit.
pub(crate) trait ByteSize {
    /// The memory that the item retains.
    fn bytes(&self) -> usize;
}

/// A failed push, with the rejected message.
#[derive(Debug)]
pub(crate) enum PushError<T> {
    Full(T),
    Closed(T),
}

#[derive(Debug)]
pub(crate) struct Queue<T> {
    state: Mutex<State<T>>,
    filled: Notify,
    emptied: Notify,
    messages_max: usize,
    bytes_max: usize,
}

#[derive(Debug)]
struct State<T> {
    messages: VecDeque<T>,
    // Invariant: the sum of the bytes of `messages`.
    bytes: usize,
    closed: bool,
    // Whether a task is waiting on `emptied`.
    awaited: bool,
}

impl<T: ByteSize> Queue<T> {
    pub(crate) fn new(messages_max: usize, bytes_max: usize) -> Self {
        let state = State { messages: VecDeque::new(), bytes: 0, closed: false, awaited: false };
        Self {
            state: Mutex::new(state),
            filled: Notify::new(),
            emptied: Notify::new(),
            messages_max,
            bytes_max,
        }
    }

    /// Enqueues a message if there is capacity.
    pub(crate) fn try_push(&self, message: T) -> Result<(), PushError<T>> {
        self.put(message, false)
    }

    /// Enqueues a message regardless of capacity, for callers that have their own bound.
    pub(crate) fn force_push(&self, message: T) -> Result<(), PushError<T>> {
        self.put(message, true)
    }

    /// Enqueues a message, waiting for capacity. Returns it if the queue closes first.
    pub(crate) async fn push(&self, message: T) -> Result<(), T> {
        let mut message = match self.try_push(message) {
            Ok(()) => return Ok(()),
            Err(PushError::Closed(message)) => return Err(message),
            Err(PushError::Full(message)) => message,
        };
        loop {
            // Register before retrying, to avoid a lost wakeup.
            let mut emptied = std::pin::pin!(self.emptied.notified());
            emptied.as_mut().enable();
            self.lock().awaited = true;
            message = match self.try_push(message) {
                Ok(()) => return Ok(()),
                Err(PushError::Closed(message)) => return Err(message),
                Err(PushError::Full(message)) => message,
            };
            emptied.await;
        }
    }

    /// Waits until the queue has capacity or is closed.
    pub(crate) async fn capacity(&self) {
        if !self.is_full(&self.lock(), 0) {
            return;
        }
        loop {
            let mut emptied = std::pin::pin!(self.emptied.notified());
            emptied.as_mut().enable();
            {
                let mut state = self.lock();
                if state.closed || !self.is_full(&state, 0) {
                    return;
                }
                state.awaited = true;
            }
            emptied.await;
        }
    }

    /// Waits for a message, then drains into `out` until `bytes_max` is reached or the queue is empty.
    /// Returns false once the queue is closed and empty.
    pub(crate) async fn take(&self, out: &mut Vec<T>, bytes_max: usize) -> bool {
        loop {
            {
                let mut state = self.lock();
                if !state.messages.is_empty() {
                    state.drain_into(out, bytes_max);
                    self.notify_capacity(&mut state);
                    return true;
                }
                if state.closed {
                    return false;
                }
            }
            self.filled.notified().await;
        }
    }

    /// Tops up `out` to `bytes_max` without waiting.
    pub(crate) fn take_more(&self, out: &mut Vec<T>, bytes_max: usize) {
        let capacity = bytes_max.saturating_sub(out.iter().map(ByteSize::bytes).sum());
        let mut state = self.lock();
        state.drain_into(out, capacity);
        self.notify_capacity(&mut state);
    }

    /// The next message; `None` once the queue is closed and empty.
    pub(crate) async fn pop(&self) -> Option<T> {
        loop {
            {
                let mut state = self.lock();
                if let Some(message) = state.messages.pop_front() {
                    state.bytes -= message.bytes();
                    if !state.messages.is_empty() {
                        // Wake the next reader, if there is one.
                        self.filled.notify_one();
                    }
                    self.notify_capacity(&mut state);
                    return Some(message);
                }
                if state.closed {
                    self.filled.notify_one();
                    return None;
                }
            }
            self.filled.notified().await;
        }
    }

    /// The size of the queued messages.
    pub(crate) fn bytes(&self) -> usize {
        self.lock().bytes
    }

    /// Inspects the oldest message.
    pub(crate) fn front<R>(&self, inspect: impl FnOnce(&T) -> R) -> Option<R> {
        self.lock().messages.front().map(inspect)
    }

    /// Rejects further pushes. Queued messages remain readable.
    pub(crate) fn close(&self) {
        self.lock().closed = true;
        self.filled.notify_one();
        self.emptied.notify_waiters();
    }

    /// Closes the queue and discards its messages.
    pub(crate) fn clear(&self) {
        let messages = {
            let mut state = self.lock();
            state.closed = true;
            state.bytes = 0;
            std::mem::take(&mut state.messages)
        };
        self.filled.notify_one();
        self.emptied.notify_waiters();
        // Drop outside the lock, because dropping a request sends a rejection.
        drop(messages);
    }

    fn put(&self, message: T, force: bool) -> Result<(), PushError<T>> {
        let first = {
            let mut state = self.lock();
            if state.closed {
                return Err(PushError::Closed(message));
            }
            if !force && self.is_full(&state, message.bytes()) {
                return Err(PushError::Full(message));
            }
            state.bytes += message.bytes();
            state.messages.push_back(message);
            state.messages.len() == 1
        };
        if first {
            self.filled.notify_one();
        }
        Ok(())
    }

    fn is_full(&self, state: &State<T>, more_bytes: usize) -> bool {
        !state.messages.is_empty()
            && (state.messages.len() >= self.messages_max
                || state.bytes.saturating_add(more_bytes) > self.bytes_max)
    }

    fn notify_capacity(&self, state: &mut State<T>) {
        if std::mem::take(&mut state.awaited) {
            self.emptied.notify_waiters();
        }
    }

    fn lock(&self) -> MutexGuard<'_, State<T>> {
        // Poisoning is harmless, because no update can panic partway.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T: ByteSize> State<T> {
    fn drain_into(&mut self, out: &mut Vec<T>, bytes_max: usize) {
        let mut taken = 0;
        while taken < bytes_max {
            let Some(message) = self.messages.pop_front() else { break };
            taken += message.bytes();
            out.push(message);
        }
        self.bytes -= taken;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    impl ByteSize for usize {
        fn bytes(&self) -> usize {
            *self
        }
    }

    #[tokio::test]
    async fn enforces_limits_except_when_empty() {
        let queue = Queue::new(2, 10);
        queue.try_push(1).unwrap();
        queue.try_push(2).unwrap();
        assert!(matches!(queue.try_push(3), Err(PushError::Full(3))));
        assert_eq!(queue.pop().await, Some(1));
        assert!(matches!(queue.try_push(9), Err(PushError::Full(9))));
        assert_eq!(queue.pop().await, Some(2));
        queue.try_push(11).unwrap();
        assert!(matches!(queue.try_push(1), Err(PushError::Full(1))));
    }

    #[tokio::test]
    async fn a_batch_is_taken_in_order_up_to_its_bytes() {
        let queue = Queue::new(100, 1000);
        for bytes in 1..=5 {
            queue.try_push(bytes).unwrap();
        }
        let mut out = Vec::new();
        assert!(queue.take(&mut out, 3).await);
        assert_eq!(out, [1, 2]);
        assert!(queue.take(&mut out, 100).await);
        assert_eq!(out, [1, 2, 3, 4, 5]);
    }

    #[tokio::test]
    async fn blocked_push_wakes_on_pop_and_close() {
        let queue = Arc::new(Queue::new(1, 10));
        queue.try_push(1).unwrap();
        let waiting = tokio::spawn({
            let queue = Arc::clone(&queue);
            async move { queue.push(2).await }
        });
        assert_eq!(queue.pop().await, Some(1));
        assert_eq!(waiting.await.unwrap(), Ok(()));
        let waiting = tokio::spawn({
            let queue = Arc::clone(&queue);
            async move { queue.push(3).await }
        });
        queue.close();
        assert_eq!(waiting.await.unwrap(), Err(3));
        assert_eq!(queue.pop().await, Some(2));
        assert_eq!(queue.pop().await, None);
        let mut out = Vec::new();
        assert!(!queue.take(&mut out, 1).await);
    }
}
