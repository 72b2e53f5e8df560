//! The counters of one connection.

use std::fmt::Display;
use std::net::SocketAddr;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Instant;

use bytes::Bytes;
use dynamo_types::error::ErrorCode;
use dynamo_types::id::{BucketId, Name};
use dynamo_types::wire::observed::clients::{ClientId, Credential, Port};
use dynamo_types::wire::service::ServiceReport;

use super::counts::Counts;
use super::{Clients, lock};
use crate::clocks::wall;

/// Distinct errors that a tally holds before it is flushed early.
const ERRORS_MAX: usize = 8;

const MESSAGE_CHARS_MAX: usize = 200;

/// The errors of operations that ran, which the coordinator's own metrics count too.
const COORDINATED: [ErrorCode; 7] = [
    ErrorCode::QuorumNotMet,
    ErrorCode::OutcomeUnknown,
    ErrorCode::DeadlinePassed,
    ErrorCode::StoreFailed,
    ErrorCode::Full,
    ErrorCode::TooManySiblings,
    ErrorCode::SiblingsTooLarge,
];

/// The key that errors are grouped by. The command name is static, so it cannot contain client input.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ErrorKey {
    pub(crate) code: ErrorCode,
    pub(crate) bucket: Option<BucketId>,
    pub(crate) command: Option<&'static str>,
}

impl ErrorKey {
    pub(crate) fn new(code: ErrorCode, bucket: Option<BucketId>) -> Self {
        Self { code, bucket, command: None }
    }

    pub(crate) fn with_message(self, message: &dyn Display) -> ClientError<'_> {
        ClientError { key: self, message: Some(message) }
    }
}

/// An error to count. Its message is formatted only for the first of its kind in a tally.
#[derive(Clone, Copy)]
pub(crate) struct ClientError<'a> {
    key: ErrorKey,
    message: Option<&'a dyn Display>,
}

impl From<ErrorKey> for ClientError<'_> {
    fn from(key: ErrorKey) -> Self {
        Self { key, message: None }
    }
}

/// The connection state shown by `CLIENT LIST`.
#[derive(Debug, Clone, Default)]
pub(crate) struct RedisSession {
    pub(crate) id: u64,
    pub(crate) name: Option<Bytes>,
    pub(crate) database: usize,
    pub(crate) is_resp3: bool,
    pub(crate) command: Option<&'static str>,
}

/// A connection's identity, and its counters since the last flush.
#[derive(Debug)]
pub(crate) struct Tally {
    pub(crate) id: ClientId,
    pub(crate) from: SocketAddr,
    pub(crate) opened_ms: u64,
    pub(crate) active_ms: u64,
    pub(crate) redis: RedisSession,
    pub(super) counts: Counts,
    pub(super) service: ServiceReport,
    pub(super) errors: Vec<(ErrorKey, u64, Option<String>)>,
}

impl Tally {
    pub(super) fn new(credential: Credential, from: SocketAddr, port: Port) -> Self {
        let id = ClientId::new(credential, Some(from.ip().to_canonical()), port);
        let now_ms = wall().0;
        Self {
            id,
            from,
            opened_ms: now_ms,
            active_ms: now_ms,
            redis: RedisSession::default(),
            counts: Counts::default(),
            service: ServiceReport::default(),
            errors: Vec::new(),
        }
    }

    /// Counts requests that succeeded or failed together.
    pub(super) fn count(&mut self, requests: u64, error: Option<ClientError<'_>>) {
        let traffic = &mut self.counts.traffic;
        traffic.requests += requests;
        let Some(ClientError { key: error, message }) = error else { return };
        traffic.errors += requests;
        if !COORDINATED.contains(&error.code) {
            traffic.rejected += requests;
        }
        if let Some((_, count, _)) = self.errors.iter_mut().find(|(known, ..)| *known == error) {
            *count += requests;
        } else {
            let sample = message.map(|message| message.to_string().chars().take(MESSAGE_CHARS_MAX).collect());
            self.errors.push((error, requests, sample));
        }
    }
}

/// Counts as an open connection until it is dropped.
#[derive(Debug)]
pub(crate) struct Meter {
    pub(super) clients: Arc<Clients>,
    /// Unique on this node, from 1.
    pub(crate) number: u64,
    tally: Arc<Mutex<Tally>>,
    /// The requests to the core that have begun, and those that have ended.
    begun: AtomicU64,
    ended: AtomicU64,
}

/// Counts as a request in flight until it is dropped.
#[derive(Debug)]
pub(crate) struct InFlight {
    meter: Arc<Meter>,
    /// How many requests had ended when it began.
    ended_before: u64,
}

impl InFlight {
    /// Whether no other request of the connection has overlapped with it so far.
    pub(crate) fn is_alone(&self) -> bool {
        self.meter.begun.load(Relaxed) <= self.ended_before + 1
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        self.meter.ended.fetch_add(1, Relaxed);
    }
}

impl Clients {
    pub(crate) fn connect(
        self: &Arc<Self>,
        credential: Credential,
        from: SocketAddr,
        port: Port,
    ) -> Arc<Meter> {
        let number = self.next_connection.fetch_add(1, Relaxed) + 1;
        let mut tally = Tally::new(credential, from, port);
        tally.redis.id = number;
        let tally = Arc::new(Mutex::new(tally));
        lock(&self.connections).insert(number, Arc::clone(&tally));
        let mut ledger = lock(&self.ledger);
        let counts = ledger.ports.entry(port).or_default();
        counts.open += 1;
        counts.accepted += 1;
        Arc::new(Meter {
            clients: Arc::clone(self),
            number,
            tally,
            begun: AtomicU64::new(0),
            ended: AtomicU64::new(0),
        })
    }
}

impl Meter {
    pub(crate) fn begin_request(self: &Arc<Self>) -> InFlight {
        self.begun.fetch_add(1, Relaxed);
        InFlight { meter: Arc::clone(self), ended_before: self.ended.load(Relaxed) }
    }

    pub(crate) fn tally(&self) -> MutexGuard<'_, Tally> {
        lock(&self.tally)
    }

    /// Attributes subsequent requests to `credential`.
    pub(crate) fn identify(&self, credential: Credential) {
        let mut tally = self.tally();
        // If no request has been counted, the bytes so far belong to the request that carries this
        // credential.
        if tally.id.credential != credential && tally.counts.traffic.requests > 0 {
            self.clients.flush(&mut tally, self.clients.now());
        }
        tally.id.credential = credential;
    }

    /// Like `identify`, but does not allocate if the credential is unchanged.
    pub(crate) fn identify_token(&self, name: &Name) {
        if !matches!(&self.tally().id.credential, Credential::Token(known) if known == name) {
            self.identify(Credential::Token(name.clone()));
        }
    }

    pub(crate) fn identify_certificate(&self, name: &Name) {
        if !matches!(&self.tally().id.credential, Credential::Certificate(known) if known == name) {
            self.identify(Credential::Certificate(name.clone()));
        }
    }

    pub(crate) fn count(&self, requests: u64, error: Option<ClientError<'_>>) {
        self.count_in(&mut self.tally(), requests, error);
    }

    pub(super) fn count_in(&self, tally: &mut Tally, requests: u64, error: Option<ClientError<'_>>) {
        tally.count(requests, error);
        if tally.errors.len() >= ERRORS_MAX {
            self.clients.flush(tally, self.clients.now());
        }
    }

    /// Adds the duration of `compute`, which must not wait, to the client's work.
    pub(crate) fn charge<T>(&self, compute: impl FnOnce() -> T) -> T {
        let began = Instant::now();
        let result = compute();
        let us = u32::try_from(began.elapsed().as_micros()).unwrap_or(u32::MAX);
        self.tally().counts.traffic.work_us += u64::from(us);
        result
    }

    pub(crate) fn received(&self, bytes: usize) {
        self.tally().counts.traffic.bytes_in += bytes as u64;
    }

    pub(crate) fn sent(&self, bytes: usize) {
        self.tally().counts.traffic.bytes_out += bytes as u64;
    }
}

impl Drop for Meter {
    fn drop(&mut self) {
        let port = {
            let mut tally = self.tally();
            self.clients.flush(&mut tally, self.clients.now());
            tally.id.port
        };
        lock(&self.clients.connections).remove(&self.number);
        lock(&self.clients.ledger).ports.entry(port).or_default().open -= 1;
    }
}
