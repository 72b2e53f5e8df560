//! Submits requests to the local core. Like a QUIC client, it keeps the same request id across retries.

mod metadata;
mod update;

use std::net::SocketAddr;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::{Acquire, Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use dynamo_core::gateway::{Next, Retries, check_not_overtaken};
use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::input::Intake;
use dynamo_types::error::{BusyCause, Failure};
use dynamo_types::id::{BucketId, RequestId};
use dynamo_types::key::Key;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::sent_once::SentOnce;
use dynamo_types::token::Token;
use dynamo_types::wire::client::{Ancestry, Get, Got, Put, Sibling, Written};
use dynamo_types::wire::observed::slowlog::Timing;
use dynamo_types::wire::rpc::{Answer, Request, Response, Stamping, Verb};
use dynamo_types::wire::usage::UsageReport;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

use self::metadata::MetadataSync;
use super::arrival::Arrival;
use super::config::GatewayConfig;
use super::http::Watches;
use super::memory::Memory;
use super::redis::Scripts;
use super::stats::Stats;
use crate::audit::{Auditor, Caller, Refusal};
use crate::context::ServerContext;
use crate::context::inbox::{ClientCall, Closed, ReplyTo};
use crate::observe::clients::{Clients, Meter, Operation};
use crate::observe::lifecycle::Lifecycle;

/// How long a request may take, with its retries.
pub(super) const TIMEOUT: Duration = Duration::from_secs(5);

tokio::task_local! {
    /// The connection that a task serves. Its reads and writes are timed for that client.
    pub(super) static METER: Arc<Meter>;
    /// The deadline that all requests of one command share, such as a read and the write that follows it.
    pub(super) static DEADLINE: Instant;
}

/// State shared by all gateway connections.
#[derive(Debug)]
pub(super) struct Backend {
    pub(super) config: GatewayConfig,
    pub(super) memory: Memory,
    pub(super) stats: Stats,
    pub(super) watches: Watches,
    pub(super) scripts: Scripts,
    pub(super) endpoints: super::endpoints::Endpoints,
    pub(super) server: Arc<ServerContext>,
    seed: u64,
    requests: AtomicU64,
    sent_once: Mutex<SentOnce>,
    metadata: MetadataSync,
}

/// The bucket settings that requests need.
#[derive(Debug, Clone, Copy)]
pub(super) struct Bucket {
    pub(super) id: BucketId,
    pub(super) policy: ConflictPolicy,
    pub(super) value_bytes_max: u64,
}

impl Bucket {
    /// A get with the bucket's own settings.
    pub(super) fn get(self, key: Key) -> Get {
        Get { bucket: self.id, key, r: None, strict: None }
    }

    /// A put with the bucket's own settings. It is a delete unless the caller sets a value.
    pub(super) fn put(self, key: Key) -> Put {
        Put {
            bucket: self.id,
            key,
            value: None,
            context: None,
            w: None,
            strict: None,
            durability: None,
            time_to_live_ms: None,
            ancestry: Ancestry::Context,
            protects_unseen: false,
        }
    }
}

/// The result of a get, classified by sibling count.
pub(super) enum Found<'a> {
    Nothing,
    One(&'a Sibling),
    /// Includes a value that is concurrent with a tombstone.
    Several,
}

impl<'a> Found<'a> {
    pub(super) fn of(got: &'a Got) -> Self {
        match got.siblings.as_slice() {
            all if all.iter().all(|sibling| sibling.value.is_none()) => Self::Nothing,
            [one] => Self::One(one),
            _ => Self::Several,
        }
    }
}

/// The local wall clock, in milliseconds since the Unix epoch.
pub(super) fn now_ms() -> u64 {
    now_us() / 1_000
}

pub(super) fn now_us() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |since| u64::try_from(since.as_micros()).unwrap_or(u64::MAX))
}

/// The error for a response whose type does not match the request.
pub(super) fn unexpected_response() -> Failure {
    Failure::Refused { reason: "internal error: unexpected response type; please report this bug".to_owned() }
}

impl Backend {
    pub(super) fn new(config: GatewayConfig, server: Arc<ServerContext>, seed: u64) -> Self {
        Self {
            memory: Memory::new(config.memory_bytes_max, Arc::clone(&server.records)),
            stats: Stats::new(super::redis::command_count(), seed),
            watches: Watches::default(),
            scripts: Scripts::new(),
            endpoints: super::endpoints::Endpoints::default(),
            config,
            server,
            seed,
            requests: AtomicU64::new(0),
            sent_once: Mutex::default(),
            metadata: MetadataSync::new(),
        }
    }

    pub(super) fn lifecycle(&self) -> &Lifecycle {
        &self.server.lifecycle
    }

    pub(super) fn auditor(&self) -> &Auditor {
        &self.server.auditor
    }

    pub(super) fn clients(&self) -> &Arc<Clients> {
        &self.server.clients
    }

    /// Whether a quorum may need a distant member.
    pub(super) fn has_far_members(&self) -> bool {
        self.server.farthest_rtt_ms.load(Relaxed) > 0
    }

    /// The latest bucket usage, which may be a few seconds old.
    pub(super) fn usage(&self) -> Arc<UsageReport> {
        self.server.usage.latest()
    }

    pub(super) fn record_refusal(&self, from: SocketAddr, code: &str, reason: &str) {
        self.server.refused_requests.fetch_add(1, Relaxed);
        let caller = Caller::new(None, from);
        let what = "access the gateway".to_owned();
        let refusal = Refusal { caller, what, code: code.to_owned(), reason: reason.to_owned() };
        self.auditor().refused(refusal);
    }

    /// A number that is unique within this process.
    pub(super) fn next_number(&self) -> u64 {
        self.requests.fetch_add(1, Relaxed)
    }

    /// Waits after a start until clocks have been compared, for three seconds at most. Commands are dated before the core could hold them.
    pub(super) async fn await_clock(&self) {
        while !self.server.has_checked_clock.load(Acquire) && !self.server.is_stopping.load(Relaxed) {
            sleep(Duration::from_millis(2)).await;
        }
    }

    /// The cluster time, in milliseconds since the Unix epoch. Used for expiry and last-writer-wins.
    pub(super) fn now_ms(&self) -> u64 {
        self.now_us() / 1_000
    }

    /// The cluster time in microseconds.
    pub(super) fn now_us(&self) -> u64 {
        self.cluster_us(now_us())
    }

    /// The cluster time at which the current command arrived, in microseconds.
    pub(super) fn arrival_us(&self) -> u64 {
        self.cluster_us(Arrival::current().wall_us)
    }

    fn cluster_us(&self, local_us: u64) -> u64 {
        local_us.saturating_add_signed(self.server.clock_correction_ms.load(Relaxed).saturating_mul(1_000))
    }

    fn new_request(&self, verb: Verb) -> Request {
        let id = RequestId(RequestId::short(u128::from(self.seed) << 64).0 + u128::from(self.next_number()));
        Request::new(id, self.now_ms(), u32::MAX, verb)
    }

    pub(super) async fn get(&self, get: Get) -> Result<Got, Failure> {
        self.read(get, false).await
    }

    /// A get that only watches for a change, and does not count as foreground load.
    pub(super) async fn poll(&self, get: Get) -> Result<Got, Failure> {
        self.read(get, true).await
    }

    async fn read(&self, get: Get, is_poll: bool) -> Result<Got, Failure> {
        let attempt = || async {
            let mut request = self.new_request(Verb::Get(get.clone()));
            request.options.is_poll = is_poll;
            request.options.reads_collections = true;
            let Answer::Got(got) = self.run(request).await? else { return Err(unexpected_response()) };
            Ok(got)
        };
        self.memory.read(attempt).await.ok_or_else(|| self.busy(BusyCause::GatewayMemory))?
    }

    /// Call it before a write that replaces what the current command has read.
    pub(super) fn check_not_overtaken(&self, got: &Got) -> Result<(), Failure> {
        check_not_overtaken(got, self.arrival_us() / 1_000, Arrival::current().age_ms())
    }

    pub(super) async fn put(&self, bucket: Bucket, put: Put) -> Result<Written, Failure> {
        let (_, written) = self.put_stamped(bucket, put, Stamping::At(self.arrival_us())).await?;
        Ok(written)
    }

    /// The write's time and its TTL count from the arrival of the current command.
    pub(super) async fn put_stamped(
        &self,
        bucket: Bucket,
        put: Put,
        stamping: Stamping,
    ) -> Result<(RequestId, Written), Failure> {
        // The core acknowledges a late put that a later one has replaced. This one may really be the later of the two.
        if Arrival::current().is_uncertain && !self.keeps_siblings(bucket) {
            self.check_not_overtaken(&Box::pin(self.get(bucket.get(put.key.clone()))).await?)?;
        }
        let mut request = self.new_request(Verb::Put(put));
        request.sent_ms = self.arrival_us() / 1_000;
        request.options.stamping = stamping;
        let id = request.id;
        let Answer::Written(written) = self.run(request).await? else { return Err(unexpected_response()) };
        Ok((id, written))
    }

    pub(super) async fn request(&self, verb: Verb) -> Result<Answer, Failure> {
        self.run(self.new_request(verb)).await
    }

    async fn run(&self, request: Request) -> Result<Answer, Failure> {
        let began = Instant::now();
        let mut timing = Timing::default();
        let operation = METER.try_with(|meter| Operation::begin(meter, &request.verb, began.into_std()));
        let deadline = DEADLINE.try_get().unwrap_or(began + TIMEOUT);
        let result = self.retry(request, deadline, &mut timing).await;
        if let Ok(Some(operation)) = operation {
            operation.end(&result, timing);
        }
        result
    }

    /// `timing` becomes the sum over all attempts.
    async fn retry(
        &self,
        mut request: Request,
        deadline: Instant,
        timing: &mut Timing,
    ) -> Result<Answer, Failure> {
        let left_ms =
            || u64::try_from(deadline.duration_since(Instant::now()).as_millis()).unwrap_or(u64::MAX);
        let token =
            if let Verb::Put(put) = &request.verb { Some(Token::of(put.bucket, &put.key)) } else { None };
        request.timeout_ms = u32::try_from(left_ms()).unwrap_or(u32::MAX);
        if matches!(request.verb, Verb::Put(_) | Verb::Update(_)) {
            let arrival = Arrival::current();
            request.options.age_ms = arrival.age_ms();
            request.options.has_failed_over |= arrival.has_met_fault && token.is_none();
        }
        let id = request.id;
        let mut retries = Retries::new(request);
        let mut is_first = true;
        let in_flight = METER.try_with(Meter::begin_request).ok();
        let is_pipelined = || in_flight.as_ref().is_none_or(|request| !request.is_alone());
        loop {
            crate::context::pauses::checkpoint().await;
            let mut request = retries.request(left_ms());
            request.sent_once = token.map_or_default(|token| self.sent_once().take(token));
            retries.is_pipelined |= is_pipelined();
            let response = self.attempt(request, retries.intake()).await;
            let response = response.unwrap_or_else(|failure| Response::new(0, Err(failure)));
            let earlier = std::mem::replace(timing, response.timing.unwrap_or_default());
            timing.disk_us = timing.disk_us.saturating_add(earlier.disk_us);
            timing.network_us = timing.network_us.saturating_add(earlier.network_us);
            let is_written = matches!(response.result, Ok(Answer::Written(_)));
            if is_first
                && is_written
                && let Some(token) = token
            {
                self.sent_once().add(token, id);
            }
            is_first = false;
            // The first request of a pipeline was alone when it began.
            retries.is_pipelined |= is_pipelined();
            let next = retries.on_response(response, left_ms());
            if retries.has_met_fault() {
                super::arrival::note_fault();
            }
            match next {
                Next::Done(result) => return result,
                Next::Again(0) => {}
                Next::Again(pause_ms) => sleep(Duration::from_millis(pause_ms)).await,
            }
        }
    }

    async fn attempt(&self, request: Request, intake: Intake) -> Result<Response, Failure> {
        let submit = |to| self.server.dispatcher.request(vec![ClientCall { request, intake, to }]);
        match self.dispatch(submit).await? {
            Reply::Client(response) => Ok(response),
            _ => Err(unexpected_response()),
        }
    }

    pub(super) fn busy(&self, cause: BusyCause) -> Failure {
        Failure::busy(self.server.name.as_str(), cause)
    }

    fn sent_once(&self) -> MutexGuard<'_, SentOnce> {
        self.sent_once.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn dispatch<F>(&self, submit: impl FnOnce(ReplyTo) -> F) -> Result<Reply, Failure>
    where
        F: Future<Output = Result<(), Closed>>,
    {
        let (reply, replied) = oneshot::channel();
        let ServerContext { is_stopping, name, .. } = &*self.server;
        if is_stopping.load(Relaxed) || submit(ReplyTo::Gateway(reply)).await.is_err() {
            return Err(Failure::Stopping { node: name.to_string() });
        }
        replied.await.map_err(|_| Failure::OutcomeUnknown { needed: 1, reached: 0 })
    }
}
