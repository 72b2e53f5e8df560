//! A pool with one shared connection per address and plane, reopened when it is lost.
//!
//! Failed attempts back off exponentially with jitter. During the back-off, callers that cannot wait get the
//! last error.

use std::collections::hash_map::RandomState;
use std::hash::{BuildHasher, Hasher};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use dynamo_types::wire::Plane;
use foldhash::HashMap;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::error::LinkError;
use crate::link::connection::Connection;
use crate::link::endpoint::Endpoint;

/// Connections by address and plane. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Pool {
    endpoint: Endpoint,
    entries: Arc<Mutex<HashMap<(SocketAddr, Plane), Entry>>>,
}

/// The connection state for one address and plane.
#[derive(Debug)]
enum Entry {
    /// Connected, though the connection may have closed since.
    Live(Connection),
    /// A dial is in progress. The channel closes when it completes.
    Dialling { done: watch::Receiver<()>, failures: u32 },
    /// The last dial failed.
    Failed { error: LinkError, failures: u32, retry_at: Instant },
}

impl Entry {
    fn usable(&self) -> Option<Connection> {
        match self {
            Self::Live(connection) if connection.is_open() && !connection.is_ageing() => {
                Some(connection.clone())
            }
            _ => None,
        }
    }
}

/// What a caller does next.
enum Step {
    Use(Connection),
    Await(watch::Receiver<()>),
    BackOff { until: Instant, error: LinkError },
}

impl Pool {
    /// Creates an empty pool that dials from `endpoint`.
    pub fn new(endpoint: Endpoint) -> Self {
        Self { endpoint, entries: Arc::default() }
    }

    /// The underlying endpoint.
    pub fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// Returns the pooled connection, dialling if necessary. Concurrent callers share one attempt and its
    /// error.
    ///
    /// During back-off, waits for the next attempt if it starts before the deadline. Otherwise fails
    /// immediately with the last error.
    pub async fn connection(
        &self,
        addr: SocketAddr,
        plane: Plane,
        deadline: Instant,
    ) -> Result<Connection, LinkError> {
        loop {
            match self.step((addr, plane)) {
                Step::Use(connection) => return Ok(connection),
                Step::BackOff { until, error } if until >= deadline => return Err(error),
                Step::BackOff { until, .. } => sleep_until(until).await,
                Step::Await(mut done) => {
                    // The channel carries no value. Closing it is the signal.
                    if timeout_at(deadline, done.changed()).await.is_err() {
                        return Err(LinkError::Deadline { addr });
                    }
                    if let Some(error) = self.failure((addr, plane)) {
                        return Err(error);
                    }
                }
            }
        }
    }

    /// Returns a usable pooled connection, without dialling.
    pub fn standing(&self, addr: SocketAddr, plane: Plane) -> Option<Connection> {
        self.lock().get(&(addr, plane)).and_then(Entry::usable)
    }

    /// Sends a request over the pooled connection.
    pub async fn ask(
        &self,
        addr: SocketAddr,
        plane: Plane,
        payload: Bytes,
        deadline: Instant,
    ) -> Result<Bytes, LinkError> {
        self.connection(addr, plane, deadline).await?.ask(payload, deadline).await
    }

    /// Removes an address from the pool. Its connections close when their last clone is dropped.
    pub fn forget(&self, addr: SocketAddr) {
        let forgotten: Vec<Entry> = {
            let mut entries = self.lock();
            Plane::ALL.into_iter().filter_map(|plane| entries.remove(&(addr, plane))).collect()
        };
        // Dropping a connection closes it, so do that outside the lock.
        drop(forgotten);
    }

    fn step(&self, key: (SocketAddr, Plane)) -> Step {
        let mut entries = self.lock();
        if let Some(connection) = entries.get(&key).and_then(Entry::usable) {
            return Step::Use(connection);
        }
        let failures = match entries.get(&key) {
            Some(Entry::Dialling { done, .. }) => return Step::Await(done.clone()),
            Some(Entry::Failed { error, retry_at, .. }) if *retry_at > Instant::now() => {
                return Step::BackOff { until: *retry_at, error: error.clone() };
            }
            Some(Entry::Failed { failures, .. }) => *failures,
            Some(Entry::Live(_)) | None => 0,
        };
        let (done_sender, done) = watch::channel(());
        entries.insert(key, Entry::Dialling { done: done.clone(), failures });
        // Use a separate task, so that cancelling one caller does not abort the dial for the others.
        tokio::spawn(self.clone().dial(key, done_sender));
        Step::Await(done)
    }

    async fn dial(self, key: (SocketAddr, Plane), done_sender: watch::Sender<()>) {
        let dialled = self.endpoint.dial(key.0, key.1).await;
        let mut entries = self.lock();
        // If the address was removed in the meantime, discard the result. Waiters will dial again.
        if let Some(Entry::Dialling { failures, .. }) = entries.get(&key) {
            let failures = *failures;
            let entry = match dialled {
                Ok(connection) => Entry::Live(connection),
                Err(error) => {
                    let retry_at = Instant::now() + self.back_off(failures);
                    Entry::Failed { error, failures: failures.saturating_add(1), retry_at }
                }
            };
            entries.insert(key, entry);
        }
        drop(entries);
        drop(done_sender);
    }

    fn failure(&self, key: (SocketAddr, Plane)) -> Option<LinkError> {
        match self.lock().get(&key) {
            Some(Entry::Failed { error, .. }) => Some(error.clone()),
            _ => None,
        }
    }

    fn back_off(&self, failures: u32) -> Duration {
        let settings = self.endpoint.settings();
        let doubled = settings.back_off_min.saturating_mul(1 << failures.min(16));
        jittered(doubled.min(settings.back_off_max))
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<(SocketAddr, Plane), Entry>> {
        // Poisoning is harmless, because no update can panic partway.
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A random duration between 50% and 100% of the input.
fn jittered(back_off: Duration) -> Duration {
    // Each `RandomState` has different keys, which is random enough for jitter.
    let random = RandomState::new().build_hasher().finish();
    let part = u32::try_from(random % 1024).unwrap_or(0);
    back_off / 2 + back_off / 2048 * part
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jitter_stays_within_bounds() {
        let back_off = Duration::from_secs(2);
        for _ in 0..200 {
            let jittered = jittered(back_off);
            assert!(jittered >= back_off / 2 && jittered <= back_off, "{jittered:?}");
        }
    }
}
