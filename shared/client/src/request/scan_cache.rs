//! What the scans of one client have recently learned.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// How long the entries of a [`ScanCache`] stay valid.
const CACHE_TTL: Duration = Duration::from_secs(10);

/// Cluster conditions that a scan has detected, cached so that it need not rediscover them for every
/// partition.
#[derive(Debug, Default)]
pub(crate) struct ScanCache {
    /// A page failed despite retries. Later pages then get one attempt, and skip the nodes that timed out.
    pub(crate) outage: Recent,
    /// Only nodes before protocol 3 could list.
    pub(crate) legacy: Recent,
}

#[derive(Debug, Default)]
pub(crate) struct Recent(Mutex<Option<Instant>>);

impl Recent {
    pub(crate) fn note(&self) {
        *self.lock() = Some(Instant::now());
    }

    pub(crate) fn holds(&self) -> bool {
        self.lock().is_some_and(|at| at.elapsed() < CACHE_TTL)
    }

    fn lock(&self) -> MutexGuard<'_, Option<Instant>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
