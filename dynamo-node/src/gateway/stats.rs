//! Counters of the Redis port, for `INFO`.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

#[derive(Debug)]
pub(super) struct Stats {
    pub(super) started: Instant,
    pub(super) connected: AtomicU64,
    pub(super) connections: AtomicU64,
    pub(super) commands: AtomicU64,
    /// Connections that were closed to free memory.
    pub(super) evicted: AtomicU64,
}

/// Counts as an open connection until it is dropped.
pub(super) struct Connected<'a>(&'a Stats);

impl Stats {
    pub(super) fn new() -> Self {
        let [connected, connections, commands, evicted] = Default::default();
        Self { started: Instant::now(), connected, connections, commands, evicted }
    }

    pub(super) fn connect(&self) -> Connected<'_> {
        self.connections.fetch_add(1, Relaxed);
        self.connected.fetch_add(1, Relaxed);
        Connected(self)
    }
}

impl Drop for Connected<'_> {
    fn drop(&mut self) {
        self.0.connected.fetch_sub(1, Relaxed);
    }
}
