//! Long messages that wait for space in a link's queue.
//!
//! A queue holds only three of the largest values. Dropping the fourth on a healthy link would stall its put until the client retries
//! at another owner, and each attempt would leave hints.

use std::sync::Arc;

use bytes::Bytes;
use dynamo_transport::{Connection, LinkError, QUICK_PAYLOAD_BYTES_MAX, Urgency};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;

/// The limit on waiting bytes, across all connections.
const BYTES_MAX: usize = 192 << 20;

#[derive(Debug)]
pub(super) struct Overflow {
    bytes: Arc<Semaphore>,
    runtime: Handle,
}

impl Overflow {
    pub(super) fn new() -> Self {
        Self { bytes: Arc::new(Semaphore::new(BYTES_MAX)), runtime: Handle::current() }
    }

    /// Queues a message without blocking. Returns `false` if it was dropped immediately.
    pub(super) fn send(&self, connection: &Connection, payload: Bytes, urgency: Urgency) -> bool {
        if payload.len() <= QUICK_PAYLOAD_BYTES_MAX {
            return connection.try_send(payload, urgency).is_ok();
        }
        match connection.try_send(payload.clone(), urgency) {
            Err(LinkError::Full { .. }) => self.wait(connection.clone(), payload, urgency),
            result => result.is_ok(),
        }
    }

    fn wait(&self, connection: Connection, payload: Bytes, urgency: Urgency) -> bool {
        let bytes = u32::try_from(payload.len()).unwrap_or(u32::MAX);
        let Ok(permit) = Arc::clone(&self.bytes).try_acquire_many_owned(bytes) else { return false };
        self.runtime.spawn(async move {
            if let Err(error) = connection.send(payload, urgency).await {
                tracing::debug!(%error, "large message dropped");
            }
            drop(permit);
        });
        true
    }
}
