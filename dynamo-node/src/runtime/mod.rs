//! Feeds inputs to the core and executes its effects. All protocol decisions are the core's.
//!
//! Each shard has a task (`worker`), and these run in parallel. One more task drives the rest of the node,
//! with exclusive access during its short, infrequent turns. A turn handles a batch of inputs before it
//! executes any effect, so that effects are batched too.

mod estimate;
mod info;
mod reporting;
mod worker;

use std::collections::HashMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use dynamo_core::effect::{Effect, Effects, Reply};
use dynamo_core::ids::CallId;
use dynamo_core::input::Input;
use dynamo_core::load::Load;
use dynamo_core::measure::Measure;
use dynamo_core::message::{Body, Envelope};
use dynamo_core::node::Node;
use dynamo_core::time;
use dynamo_transport::Endpoint;
use shared::id::NodeId;
use shared::wire::admin::{Admin, AdminResult};
use shared::wire::background::BackgroundStatus;
use shared::wire::control::Received;
use shared::wire::look::{Look, Seen};
use shared::wire::operation::Transfer;
use shared::wire::plan::Author;
use shared::wire::vitals::{LastWords, Machine};
use tokio::sync::RwLock;
use tokio::task::JoinSet;

use crate::audit::{Asked, Auditor};
use crate::clocks::{Alarm, Clocks};
use crate::inbox::{Ask, BATCH_MAX, Inbox, Inboxes, NodeEvent, ReplyTo, answer};
use crate::peers::Peers;
use crate::server::ServerContext;
use crate::store::Store;
use crate::telemetry::conditional::Conditional;
use crate::telemetry::{Archiver, Recorder};
use crate::vitals::Monitor;

use worker::StoreWork;
pub(crate) use worker::Worker;

/// How long requests in flight may continue after a stop.
const FINISH_WITHIN: Duration = Duration::from_secs(5);

/// How often the core gets the store's size and free space. These feed ring plans, which operators review for
/// minutes, and the disk figures are a second old anyway.
const LOAD_EVERY_MS: u64 = 5_000;

/// Call ids reserved for the runtime's telemetry queries, made once a second. External calls use the ids in
/// between.
const OWN_STATUS: CallId = CallId(0);
const OWN_TRANSFERS: CallId = CallId(u64::MAX);
const OWN_CONFLICTS: CallId = CallId(u64::MAX - 1);

/// Why the runtime exited.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Ended {
    /// It was asked to stop, and the requests in flight have finished or timed out.
    Stopped,
    /// The store failed with this error.
    Poisoned(String),
}

/// The core, and the I/O components that execute its effects.
pub(crate) struct Runtime {
    pub(crate) node: Node,
    pub(crate) store: Store,
    pub(crate) peers: Peers,
    pub(crate) endpoint: Endpoint,
    pub(crate) server: Arc<ServerContext>,
    pub(crate) clocks: Clocks,
    /// One per shard. Only the shard's task locks it, so the mutex is uncontended.
    pub(crate) workers: Vec<Mutex<Worker>>,
    /// Effects awaiting execution, initially those from constructing the core.
    pub(crate) effects: Effects,
    /// Status and admin calls in flight.
    pub(crate) waiting: HashMap<CallId, ReplyTo>,
    pub(crate) calls: u64,
    /// Marks the end of each second. The workers' recorders hold the measurements.
    pub(crate) recorder: Recorder,
    pub(crate) archiver: Archiver,
    /// The transfers as of the end of the last second.
    pub(crate) transfers: Vec<Transfer>,
    pub(crate) background: Option<BackgroundStatus>,
    pub(crate) conditional: Conditional,
    pub(crate) auditor: Auditor,
    /// The audit entries of the admin calls in flight.
    pub(crate) audited: HashMap<CallId, Asked>,
    pub(crate) monitor: Box<Monitor>,
    /// The machine description last sent to peers.
    pub(crate) described: Machine,
    /// When the next load report is due.
    pub(crate) load_at: time::Instant,
    /// The deadline for finishing requests in flight, or `None` if no stop was requested.
    pub(crate) stop_by: Option<tokio::time::Instant>,
}

impl Runtime {
    /// Runs until it is stopped or the store fails. Returns the store for the caller to close.
    pub(crate) async fn run(mut self, inboxes: Inboxes) -> (Ended, Store) {
        self.adopt();
        self.perform();
        self.lend_shards();
        let (runtime, mut workers) = (Arc::new(RwLock::new(self)), JoinSet::new());
        for (shard, inbox) in inboxes.shards {
            workers.spawn(worker::work(Arc::clone(&runtime), shard, inbox));
        }
        let ended = tokio::select! {
            biased;
            ended = serve(&runtime, inboxes.node) => ended,
            Some(Err(died)) = workers.join_next() => std::panic::resume_unwind(Box::new(died.to_string())),
        };
        workers.shutdown().await;
        let mut runtime = Arc::into_inner(runtime).expect("the workers have ended").into_inner();
        if let Ended::Poisoned(reason) = &ended {
            runtime.monitor.machine.last_words = Some(LastWords::Failed(reason.clone()));
            runtime.describe();
        }
        // Let the final machine description reach the peers before the runtime drops its connections.
        tokio::time::sleep(Duration::from_millis(50)).await;
        (ended, runtime.store)
    }

    /// Runs one turn of the node, with exclusive access to its shards.
    fn take_turn(&mut self, batch: &mut Vec<NodeEvent>) -> Option<Ended> {
        let mut shards = Vec::with_capacity(self.workers.len());
        for worker in self.workers.iter_mut().map(worker_of) {
            shards.extend(worker.shard.take());
            worker.heard.drain(..).for_each(|(node, boot, at)| self.monitor.heard(at, node, boot));
        }
        self.node.return_shards(shards);
        if let Some(ended) = self.take(batch) {
            return Some(ended);
        }
        self.perform();
        let has_turns = self.node.has_turns();
        self.lend_shards();
        let is_idle = || !has_turns && self.calls_under_way() == 0 && self.server.dispatcher.has_no_calls();
        (self.stop_by.is_some() && is_idle()).then_some(Ended::Stopped)
    }

    fn lend_shards(&mut self) {
        let workers = self.workers.iter_mut().map(worker_of);
        for (worker, shard) in workers.zip(self.node.lend_shards()) {
            if shard.deadline().is_some_and(|deadline| worker.wakes_at.is_none_or(|at| deadline < at)) {
                self.server.dispatcher.wake_shard(worker.id);
            }
            worker.shard = Some(shard);
        }
    }

    fn calls_under_way(&self) -> usize {
        self.waiting.len() + self.workers.iter().map(|worker| worker::lock(worker).calls.len()).sum::<usize>()
    }

    /// Reports the store's size and free space to the core, if a report is due.
    fn tell_load(&mut self, now: time::Now) {
        if now.monotonic < self.load_at {
            return;
        }
        let store = self.store.status();
        let load = Load { stored_bytes: store.stored_bytes, free_bytes: store.disk_free_bytes };
        self.node.handle(now, Input::Load(load), &mut self.effects);
        self.load_at = now.monotonic.plus_ms(LOAD_EVERY_MS);
    }

    /// Tells the core and the gateway about changed round-trip times.
    fn tell_round_trips(&mut self, now: time::Now) {
        let zone_of = |node| Some(&self.node.declared()?.state.members.get(&node)?.zone);
        let changed = self.peers.take_round_trips(|node| zone_of(node) == zone_of(self.server.node));
        for (node, round_trip_us) in changed {
            self.node.handle(now, Input::RoundTrip(node, round_trip_us), &mut self.effects);
        }
        self.server.farthest_rtt_ms.store(self.node.farthest_rtt_ms(), Relaxed);
    }

    /// Feeds timers, store completions and a batch of events to the core.
    fn take(&mut self, batch: &mut Vec<NodeEvent>) -> Option<Ended> {
        let now = self.clocks.now();
        self.tell_load(now);
        self.tell_round_trips(now);
        self.monitor.awake(now);
        self.note_loss(now);
        self.store.pace_merges(self.node.background_percent());
        if let Some(mut second) = self.recorder.roll(now) {
            let workers = self.workers.iter_mut().map(worker_of);
            workers.filter_map(|worker| worker.take_second(now)).for_each(|counted| second.add(counted));
            let (percent, conflicts) = (self.node.background_percent(), self.store.status().conflicts);
            if let Some(asked) = self.monitor.sibling_scan.next(conflicts, percent < 100, now.monotonic) {
                self.node.handle(now, Input::Look(OWN_CONFLICTS, Look::Conflicts(asked)), &mut self.effects);
            }
            self.conditional.add(&second.conditional);
            self.archiver.add(second);
            self.server.lifecycle.heartbeat();
            // The status comes last: it completes the second's sample.
            self.node.handle(now, Input::Look(OWN_TRANSFERS, Look::Transfers), &mut self.effects);
            self.node.handle(now, Input::Look(OWN_STATUS, Look::Status), &mut self.effects);
        }
        if self.node.deadline().is_some_and(|deadline| deadline <= now.monotonic) {
            self.node.handle(now, Input::Tick, &mut self.effects);
        }
        for completion in self.server.dispatcher.completions.take_all().into_iter().flatten() {
            match completion.into_input() {
                Ok(input) => self.node.handle(now, input, &mut self.effects),
                Err(reason) => return Some(Ended::Poisoned(reason)),
            }
        }
        for happened in batch.drain(..) {
            let input = match happened {
                NodeEvent::Woken => continue,
                NodeEvent::Said(envelopes) => {
                    envelopes.into_iter().for_each(|envelope| self.hear(now, envelope));
                    continue;
                }
                NodeEvent::Asked(asked) => {
                    self.ask(now, asked.0, asked.1);
                    continue;
                }
                NodeEvent::Linked { node, connection } => {
                    if !self.peers.linked(node, connection) {
                        continue;
                    }
                    tracing::info!(peer = %self.name_of(node), "peer connected");
                    self.describe_to(node);
                    Input::Linked(node)
                }
                NodeEvent::Unlinked(node) => {
                    if !self.peers.unlinked(node) {
                        continue;
                    }
                    Input::Unlinked(node)
                }
                NodeEvent::Called(node) => {
                    self.peers.called(node);
                    continue;
                }
                NodeEvent::Speaks { node, connection } => {
                    self.peers.speaks(node, connection);
                    continue;
                }
                NodeEvent::Found { node, address } => {
                    self.peers.found(node, address);
                    continue;
                }
                NodeEvent::Renewed(certificate) => {
                    self.monitor.machine.certificate = certificate;
                    self.describe();
                    continue;
                }
                NodeEvent::Reconfigured(config) => {
                    self.node.reconfigure(*config);
                    continue;
                }
                NodeEvent::Drain => {
                    self.calls += 1;
                    let author =
                        Author { name: self.server.name.to_string(), serial: self.endpoint.serial() };
                    Input::Admin(CallId(self.calls), author, Admin::Drain { drain: true })
                }
                NodeEvent::Stop => {
                    self.monitor.machine.last_words = Some(LastWords::Stopped);
                    self.describe();
                    self.stop_by = Some(tokio::time::Instant::now() + FINISH_WITHIN);
                    continue;
                }
            };
            self.node.handle(now, input, &mut self.effects);
        }
        let correction_ms = self.node.cluster_time(now).0.checked_signed_diff(now.wall.0);
        self.server.clock_correction_ms.store(correction_ms.unwrap_or(0), Relaxed);
        None
    }

    fn hear(&mut self, now: time::Now, envelope: Envelope) {
        self.peers.heard(envelope.from, envelope.boot);
        self.monitor.heard(now, envelope.from, envelope.boot);
        let Body::Machine(machine) = envelope.body else {
            return self.node.handle(now, Input::Peer(envelope), &mut self.effects);
        };
        if let Some(news) = self.monitor.described(envelope.from, *machine) {
            self.auditor.note(format!("{} {news}", self.name_of(envelope.from)));
        }
    }

    fn ask(&mut self, now: time::Now, ask: Ask, responder: ReplyTo) {
        let Some((ask, responder)) = self.serve_info(ask, responder) else { return };
        let input = match (ask, responder) {
            (Ask::Look(Look::Telemetry(since)), ReplyTo::Link(responder)) => {
                return self.archiver.answer(since, responder);
            }
            (Ask::Query(query), ReplyTo::Link(responder))
                if crate::usage::local::handles(&query) && !self.node.has_left() =>
            {
                let server = Arc::clone(&self.server);
                tokio::spawn(async move {
                    answer(responder, &server.usage.answer(server.name.to_string(), query).await);
                });
                return;
            }
            (Ask::Query(query), ReplyTo::Link(responder)) => {
                let report = self.report(now, &query, responder.protocol());
                return answer(responder, &report);
            }
            // The gateway sends no queries.
            (Ask::Query(_), _) => return,
            (Ask::Look(look), to) => Input::Look(self.call(to), look),
            (Ask::Admin(change), to) => {
                let (call, (author, request, asked)) = (self.call(to), *change);
                self.audited.insert(call, asked);
                match request {
                    Received::Base(admin) => Input::Admin(call, author, admin),
                    Received::Extension(command) => Input::Command(call, author, command),
                }
            }
        };
        self.node.handle(now, input, &mut self.effects);
    }

    /// Checks for missing data on every turn, because a rebuild can finish within a second.
    fn note_loss(&mut self, now: time::Now) {
        self.monitor.lacks_data(now, self.node.lacks_data(), self.node.boot());
        if self.monitor.machine.loss != self.described.loss {
            self.describe();
        }
    }

    /// Sends the machine description to connected peers if it has changed.
    fn describe(&mut self) {
        if self.described != self.monitor.machine {
            self.described = self.monitor.machine.clone();
            self.peers.linked_nodes().into_iter().for_each(|node| self.describe_to(node));
        }
    }

    fn describe_to(&self, to: NodeId) {
        let (from, boot) = (self.node.me().node, self.node.boot());
        let body = Body::Machine(Box::new(self.described.clone()));
        self.peers.offer(&Envelope { from, boot, to, edition: None, is_draining: false, body });
    }

    fn call(&mut self, responder: ReplyTo) -> CallId {
        self.calls += 1;
        let call = CallId(self.calls);
        self.waiting.insert(call, responder);
        call
    }

    /// Executes the core's effects. Store cache hits are fed straight back, until no effects remain.
    fn perform(&mut self) {
        let (mut effects, mut work) = (std::mem::take(&mut self.effects), StoreWork::default());
        while !effects.is_empty() {
            for effect in effects.drain() {
                match effect {
                    Effect::Introduce(node, address) => self.peers.meet(node, address),
                    Effect::Send(envelope) => self.peers.send(&envelope),
                    Effect::Store(ticket, op) => work.add(&self.store, ticket, op),
                    Effect::Reply(call, reply) => self.reply(call, reply),
                    Effect::Publish(notice) => self.publish(&notice),
                    Effect::Measure(measure) => self.measure(&measure),
                }
            }
            let now = self.clocks.now();
            work.submit(&self.store).for_each(|input| self.node.handle(now, input, &mut effects));
        }
        // Reuse the allocation.
        self.effects = effects;
    }

    /// Routes a measurement to a worker's recorder, so that each key is counted by only one.
    fn measure(&mut self, measure: &Measure) {
        let index = match measure {
            Measure::Answered { token, .. } => self.server.dispatcher.shards.of(*token).index(),
            Measure::Counted { .. } | Measure::Conditional { .. } => 0,
        };
        if let Some(worker) = self.workers.get_mut(index) {
            worker_of(worker).recorder.measure(measure);
        }
    }

    fn reply(&mut self, call: CallId, reply: Reply) {
        match (call, reply) {
            (OWN_STATUS, Reply::Look(Ok(Seen::Status(status)))) => self.observe(Some(*status)),
            (OWN_STATUS, _) => self.observe(None),
            (OWN_TRANSFERS, Reply::Look(Ok(Seen::Transfers(transfers)))) => self.transfers = transfers,
            (OWN_TRANSFERS, _) => self.transfers.clear(),
            (OWN_CONFLICTS, Reply::Look(Ok(Seen::Conflicts(page)))) => {
                let page = self.node.declared().map(|declared| (*page, &declared.state));
                self.monitor.sibling_scan.read(page, self.clocks.now().monotonic);
            }
            (OWN_CONFLICTS, _) => self.monitor.sibling_scan.read(None, self.clocks.now().monotonic),
            (call, Reply::Client(response)) => {
                if let Some(worker) = self.workers.get_mut(Worker::index_of(call)) {
                    worker_of(worker).reply(call, response);
                }
            }
            (call, reply) => self.reply_to_caller(call, reply),
        }
    }

    fn reply_to_caller(&mut self, call: CallId, reply: Reply) {
        let Some(to) = self.waiting.remove(&call) else { return };
        match (reply, to) {
            (Reply::Admin(result), to) => self.tell_administrator(call, &result, to),
            (Reply::Look(result), ReplyTo::Link(responder)) => self.show(result, responder),
            (reply, to) => to.send(reply),
        }
    }

    /// Sends an admin response once its result is in the audit log.
    fn tell_administrator(&mut self, call: CallId, result: &AdminResult, to: ReplyTo) {
        tracing::info!(?result, "admin request completed");
        let Some(asked) = self.audited.remove(&call) else { return };
        let (told, version) = (result.clone(), self.server.state_version.load(Relaxed));
        self.auditor.answered(asked, result, version, move || to.send(Reply::Admin(told)));
    }

    /// Propagates the current cluster metadata, if any, to the server, the endpoint and the peer table.
    fn adopt(&mut self) {
        let Some(declared) = self.node.declared() else { return };
        self.server.state_version.store(declared.state.version, Relaxed);
        self.monitor.adopted(self.clocks.now(), |node| declared.state.members.contains_key(&node));
        self.server.declared.send_replace(Some(Arc::clone(declared)));
        self.endpoint.revoke(declared.state.revoked.keys().cloned().collect());
        if declared.state.revoked.contains_key(&self.endpoint.serial()) {
            tracing::error!("the node certificate was revoked, so peers reject this node; issue a new one");
        }
        self.peers.set_members(&self.node.addresses());
    }

    fn name_of(&self, node: NodeId) -> String {
        let members = self.node.declared().map(|declared| &declared.state.members);
        members
            .and_then(|members| members.get(&node))
            .map_or_else(|| node.to_string(), |member| member.name.to_string())
    }
}

/// The event loop of the node's task.
async fn serve(runtime: &RwLock<Runtime>, mut inbox: Inbox) -> Ended {
    let (mut batch, mut alarm) = (Vec::with_capacity(BATCH_MAX), Alarm::new());
    loop {
        let is_full = batch.len() >= BATCH_MAX;
        let stop_by = {
            let mut runtime = runtime.write().await;
            if let Some(ended) = runtime.take_turn(&mut batch) {
                return ended;
            }
            let own = runtime.load_at.min(runtime.recorder.rolls_at());
            alarm.set(runtime.clocks.at(runtime.node.deadline().map_or(own, |deadline| deadline.min(own))));
            runtime.stop_by
        };
        if is_full {
            tokio::task::yield_now().await;
        }
        tokio::select! {
            biased;
            () = patience(stop_by) => return Ended::Stopped,
            happened = inbox.first() => match happened {
                Some(happened) => batch.push(happened),
                None => return Ended::Stopped,
            },
            () = alarm.rings() => {}
        }
        inbox.rest(&mut batch);
    }
}

fn worker_of(worker: &mut Mutex<Worker>) -> &mut Worker {
    worker.get_mut().unwrap_or_else(PoisonError::into_inner)
}

/// Sleeps until the deadline, or forever if there is none.
async fn patience(until: Option<tokio::time::Instant>) {
    match until {
        Some(until) => tokio::time::sleep_until(until).await,
        None => std::future::pending().await,
    }
}
