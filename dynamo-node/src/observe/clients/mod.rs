//! Per-client accounting, token rate limits and the slow log, for all three protocols.
//!
//! | module | purpose |
//! |---|---|
//! | `meter` | the counters of one connection |
//! | `operation` | times one read or write |
//! | `command` | counts a whole command, which may have several of those |
//! | `work` | estimates what a request costs |
//! | `ledger`, `top`, `window`, `counts` | the node's bounded totals |
//! | `report`, `metrics` | the same for tools and for Prometheus |
//! | `service` | how many requests succeeded in time |
//! | `key_sample` | the clients of hot keys |
//! | `request_sample` | some of the recent commands, for comparison |
//! | `slow_log` | the slow requests |
//! | `tokens` | rate limits, and the names of revoked tokens |
//!
//! A request locks only its own connection's tally. Tallies move to the ledger once a second, before a report,
//! and when their connection closes. The lock order is connections, tally, ledger.
//!
//! To keep accounting cheap, a request updates only its connection's counters, which move to bounded tables once a second.
//! Replicas report their disk time in each response. Work is estimated from each response with fixed weights, and only Lua
//! is timed.

mod command;
mod counts;
mod key_sample;
mod ledger;
mod meter;
mod metrics;
mod operation;
mod report;
mod request_sample;
mod service;
pub(crate) mod slow_log;
#[cfg(test)]
mod tests;
mod tokens;
mod top;
mod window;
mod work;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use dynamo_core::metadata::ClusterMetadata;
use dynamo_types::error::ErrorCode;
use dynamo_types::id::{BucketId, Name};
use dynamo_types::wire::observed::clients::{Credential, Port};
use tokio::sync::watch;

pub(crate) use self::command::{Command, Steps};
use self::key_sample::KeySample;
use self::ledger::Ledger;
pub(crate) use self::meter::{ErrorKey, Meter, RedisSession, Tally};
pub(crate) use self::operation::Operation;
use self::request_sample::RequestSample;
pub(crate) use self::service::RequestKind;
use self::slow_log::SlowLog;
use self::tokens::Tokens;
use self::window::Moment;
use crate::clocks::wall;
use crate::observe::descriptors::Budget;

/// Counts are collected just before each second ends. Otherwise a window would include the second before it.
const COLLECT_AT: Duration = Duration::from_millis(950);

/// The node's client accounting, rate limiters and slow log.
#[derive(Debug)]
pub(crate) struct Clients {
    pub(crate) slow_log: SlowLog,
    pub(crate) tokens: Tokens,
    node: Name,
    metadata: watch::Receiver<Option<Arc<ClusterMetadata>>>,
    started: Instant,
    connections: Mutex<BTreeMap<u64, Arc<Mutex<Tally>>>>,
    next_connection: AtomicU64,
    connections_max: AtomicUsize,
    ledger: Mutex<Ledger>,
    key_sample: Mutex<KeySample>,
    request_sample: RequestSample,
    /// Since the last reading of the node's resources.
    longest_stall_us: AtomicU64,
    /// Indexed by status code.
    http_responses: Vec<AtomicU64>,
}

/// Counters stay usable after a panic.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Clients {
    pub(crate) fn new(node: Name, metadata: watch::Receiver<Option<Arc<ClusterMetadata>>>) -> Arc<Self> {
        let clients = Self {
            slow_log: SlowLog::new(wall().0),
            tokens: Tokens::default(),
            node,
            metadata,
            started: Instant::now(),
            connections: Mutex::default(),
            next_connection: AtomicU64::new(0),
            connections_max: AtomicUsize::new(usize::MAX),
            ledger: Mutex::default(),
            key_sample: Mutex::default(),
            request_sample: RequestSample::new(Instant::now()),
            longest_stall_us: AtomicU64::new(0),
            http_responses: (0..600).map(|_| AtomicU64::new(0)).collect(),
        };
        clients.listens_on(Port::Quic);
        Arc::new(clients)
    }

    /// Collects the tallies and follows the cluster metadata, until it is dropped.
    pub(crate) async fn maintain(&self) {
        let mut metadata = self.metadata.clone();
        let mut seconds =
            tokio::time::interval_at((self.started + COLLECT_AT).into(), Duration::from_secs(1));
        metadata.mark_changed();
        loop {
            let began = Instant::now();
            tokio::select! {
                () = tokio::time::sleep(service::PULSE) => {}
                _ = seconds.tick() => self.collect(|_| {}),
                Ok(()) = metadata.changed() => self.adopt_tokens(),
            }
            self.pulse(began.elapsed());
            self.request_sample.advance(Instant::now());
        }
    }

    fn adopt_tokens(&self) {
        let Some(metadata) = self.metadata.borrow().clone() else { return };
        for revoked in self.tokens.adopt(&metadata.state) {
            lock(&self.ledger).tokens_used.remove(&revoked);
        }
    }

    /// Flushes the tallies of all open connections to the ledger, and calls `visit` with each.
    pub(crate) fn collect(&self, mut visit: impl FnMut(&Tally)) {
        let tallies: Vec<_> = lock(&self.connections).values().cloned().collect();
        let now = self.now();
        for tally in tallies {
            let mut tally = lock(&tally);
            self.flush(&mut tally, now);
            visit(&tally);
        }
    }

    fn flush(&self, tally: &mut Tally, now: Moment) {
        if !tally.counts.is_empty() || tally.service.has_clients() {
            lock(&self.ledger).take(tally, now);
        }
    }

    fn now(&self) -> Moment {
        Moment {
            uptime_ms: u64::try_from(self.started.elapsed().as_millis()).unwrap_or(0),
            wall_ms: wall().0,
        }
    }

    fn bucket_name(&self, bucket: Option<BucketId>) -> Option<Name> {
        let id = bucket?;
        let metadata = self.metadata.borrow();
        let state = &metadata.as_ref()?.state;
        state.buckets.get(&id).map(|bucket| &bucket.name).or_else(|| state.retired.get(&id)).cloned()
    }

    /// The bucket of this name, or else a deleted one.
    pub(crate) fn bucket_id(&self, name: &str) -> Option<BucketId> {
        let metadata = self.metadata.borrow();
        let state = &metadata.as_ref()?.state;
        let mut names = state.buckets.iter().map(|(id, bucket)| (id, &bucket.name)).chain(&state.retired);
        names.find(|(_, known)| known.as_str() == name).map(|(id, _)| *id)
    }

    pub(crate) fn listens_on(&self, port: Port) {
        lock(&self.ledger).ports.entry(port).or_default();
    }

    /// Sets `gateway.connections_max`. Open connections stay.
    pub(crate) fn set_connections_max(&self, max: usize) {
        self.connections_max.store(max, Relaxed);
    }

    /// The limit in force for each gateway port.
    pub(crate) fn connections_max(&self) -> usize {
        self.connections_max.load(Relaxed).min(Budget::current().connections)
    }

    pub(crate) fn refused_connection(&self, port: Port, from: SocketAddr) {
        let mut tally = Tally::new(Credential::Anonymous, from, port);
        let now = self.now();
        tally.count(1, Some(ErrorKey::new(ErrorCode::ConnectionLimit, None).into()));
        tally.service.refused_connections = 1;
        let mut ledger = lock(&self.ledger);
        ledger.take(&mut tally, now);
        ledger.ports.entry(port).or_default().refused.add(&1, now);
    }

    pub(crate) fn accept_failed(&self, port: Port) {
        lock(&self.ledger).ports.entry(port).or_default().accept_errors.add(&1, self.now());
    }

    pub(crate) fn http_response(&self, status: u16) {
        if let Some(count) = self.http_responses.get(usize::from(status)) {
            count.fetch_add(1, Relaxed);
        }
    }
}
