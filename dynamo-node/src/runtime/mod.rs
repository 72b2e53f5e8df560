//! Feeds inputs to the core and executes its effects. All protocol decisions are the core's.
//!
//! Each shard has a task (`worker`), and these run in parallel. One more task drives the rest of the node,
//! with exclusive access during its short, infrequent turns. A turn handles a batch of inputs before it
//! executes any effect, so that effects are batched too.

mod estimate;
mod notices;
mod reporting;
mod worker;

use std::collections::HashMap;
use std::sync::atomic::Ordering::{Relaxed, Release};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use dynamo_core::ids::CallId;
use dynamo_core::interface::effect::Service;
use dynamo_core::interface::effect::{Effect, Effects, Reply};
use dynamo_core::interface::input::Input;
use dynamo_core::interface::load::Load;
use dynamo_core::interface::measure::Measure;
use dynamo_core::interface::message::{Body, Envelope};
use dynamo_core::node::Node;
use dynamo_core::time;
use dynamo_transport::Endpoint;
use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::wire::control::{Command, FromReport, Query};
use dynamo_types::wire::observed::checkup::StartFailure;
use dynamo_types::wire::observed::vitals::{LastWords, Machine};
use dynamo_types::wire::operation::Transfer;
use dynamo_types::wire::plan::Author;
use tokio::sync::{RwLock, mpsc};
use tokio::task::JoinSet;

use crate::audit::{PendingEntry, result_text};
use crate::clocks::{Alarm, Clocks};
use crate::context::ServerContext;
use crate::context::inbox::{BATCH_MAX, Inbox, Inboxes, NodeEvent, NodeRequest, ReportTo};
use crate::control::{PendingCommand, Turn, send_report};
use crate::observe::archiver::Archiver;
use crate::observe::incidents::Monitor;
use crate::observe::telemetry::Recorder;
use crate::peers::Peers;
use crate::store::Store;

use worker::StoreWork;
pub(crate) use worker::Worker;

/// How long requests in flight may continue after a stop.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// How often the core gets the store's size and free space. These feed ring plans, which operators review for
/// minutes, and the disk figures are a second old anyway.
const LOAD_INTERVAL_MS: u64 = 5_000;

/// The shortest interval between two readings of the send queues. Under load, the failure detector wakes the node often
/// enough for them.
const BACKLOG_INTERVAL_MS: u64 = 10;

/// Call ids reserved for the runtime's telemetry queries, made once a second. External calls use the ids in
/// between.
const TELEMETRY_STATUS_CALL: CallId = CallId(0);
const TELEMETRY_TRANSFERS_CALL: CallId = CallId(u64::MAX);
const TELEMETRY_CONFLICTS_CALL: CallId = CallId(u64::MAX - 1);

/// Why the runtime exited.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum StopReason {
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
    /// The requests that await the core's reply.
    pub(crate) queries: HashMap<CallId, ReportTo>,
    pub(crate) commands: HashMap<CallId, PendingCommand>,
    /// The audit entries of the commands whose outcome is not known yet.
    pub(crate) unknown_outcomes: HashMap<CallId, PendingEntry>,
    pub(crate) reloads: mpsc::UnboundedSender<crate::control::ReloadRequest>,
    pub(crate) calls: u64,
    /// Marks the end of each second. The workers' recorders hold the measurements.
    pub(crate) recorder: Recorder,
    pub(crate) archiver: Archiver,
    /// The transfers as of the end of the last second.
    pub(crate) transfers: Vec<Transfer>,
    pub(crate) monitor: Box<Monitor>,
    /// The machine description last sent to peers.
    pub(crate) sent_machine: Machine,
    /// When the next load report is due.
    pub(crate) next_load_report: time::Instant,
    pub(crate) next_backlog_report: time::Instant,
    /// The deadline for finishing requests in flight, or `None` if no stop was requested.
    pub(crate) stop_deadline: Option<tokio::time::Instant>,
}

impl Runtime {
    /// Runs until it is stopped or the store fails. Returns the store for the caller to close.
    pub(crate) async fn run(mut self, inboxes: Inboxes) -> (StopReason, Store) {
        self.apply_metadata();
        self.execute_effects();
        self.lend_shards();
        let runtime = Arc::new(RwLock::new(self));
        let mut workers = JoinSet::new();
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
        if let StopReason::Poisoned(reason) = &ended {
            runtime.monitor.machine.last_words = Some(LastWords::Failed(reason.clone()));
            runtime.broadcast_machine();
        }
        // Let the final machine description reach the peers before the runtime drops its connections.
        tokio::time::sleep(Duration::from_millis(50)).await;
        (ended, runtime.store)
    }

    /// Runs one turn of the node, with exclusive access to its shards.
    fn take_turn(&mut self, batch: &mut Vec<NodeEvent>) -> Option<StopReason> {
        let mut shards = Vec::with_capacity(self.workers.len());
        for worker in self.workers.iter_mut().map(worker_of) {
            shards.extend(worker.shard.take());
            worker.heard.drain(..).for_each(|(node, boot, at)| self.monitor.on_message(at, node, boot));
        }
        self.node.return_shards(shards);
        if let Some(ended) = self.handle_events(batch) {
            return Some(ended);
        }
        self.execute_effects();
        let has_turns = self.node.has_turns();
        self.lend_shards();
        let is_idle =
            || !has_turns && self.calls_under_way() == 0 && self.server.dispatcher.has_no_queued_requests();
        (self.stop_deadline.is_some() && is_idle()).then_some(StopReason::Stopped)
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
        let in_shards: usize = self.workers.iter().map(|worker| worker::lock(worker).calls.len()).sum();
        self.queries.len() + self.commands.len() + in_shards
    }

    /// Reports the store's size and free space to the core, if a report is due.
    fn report_load(&mut self, now: time::Now) {
        if now.monotonic < self.next_load_report {
            return;
        }
        let store = self.store.status();
        let load = Load {
            stored_bytes: store.stored_bytes,
            free_bytes: store.disk_free_bytes,
            free_bytes_min: self.store.disk_free_bytes_min(),
        };
        self.node.handle(now, Input::Load(load), &mut self.effects);
        self.next_load_report = now.monotonic.plus_ms(LOAD_INTERVAL_MS);
    }

    /// Tells the core and the gateway about changed round-trip times.
    fn report_round_trips(&mut self, now: time::Now) {
        let zone_of = |node| Some(&self.node.metadata()?.state.members.get(&node)?.zone);
        let changed = self.peers.take_round_trips(|node| zone_of(node) == zone_of(self.server.node));
        for (node, round_trip_us) in changed {
            self.node.handle(now, Input::RoundTrip(node, round_trip_us), &mut self.effects);
        }
        let farthest_ms = if self.node.has_far_links() { self.node.farthest_rtt_ms() } else { 0 };
        self.server.farthest_rtt_ms.store(farthest_ms, Relaxed);
    }

    /// Tells the core about changed send queues, if a reading is due.
    fn report_backlogs(&mut self, now: time::Now) {
        if now.monotonic >= self.next_backlog_report {
            self.next_backlog_report = now.monotonic.plus_ms(BACKLOG_INTERVAL_MS);
            for (node, backlog) in self.peers.take_backlogs() {
                self.node.handle(now, Input::Backlog(node, backlog), &mut self.effects);
            }
        }
    }

    /// Feeds timers, store completions and a batch of events to the core.
    fn handle_events(&mut self, batch: &mut Vec<NodeEvent>) -> Option<StopReason> {
        let now = self.clocks.now();
        self.report_load(now);
        self.report_round_trips(now);
        self.report_backlogs(now);
        self.monitor.on_turn(now);
        self.check_data_loss(now);
        self.store.throttle_compaction(self.node.background_percent());
        if let Some(mut second) = self.recorder.roll(now) {
            let workers = self.workers.iter_mut().map(worker_of);
            workers.filter_map(|worker| worker.take_second(now)).for_each(|counted| second.add(counted));
            let percent = self.node.background_percent();
            let conflicts = self.store.status().conflicts;
            let scan = self.monitor.sibling_scan.next(conflicts, percent < 100, now.monotonic);
            let ring_version = self.node.metadata().map_or(0, |metadata| metadata.state.ring_version);
            self.archiver.run(move |state| {
                state.partitions.add(ring_version, std::mem::take(&mut second.partitions));
                state.conditional.add(&second.conditional);
                state.conditional.report.buckets.append(&mut second.conditional_buckets);
                state.archive.add(second);
            });
            self.server.lifecycle.heartbeat();
            self.report_upgrade();
            let mut query = |call, query| self.node.handle(now, Input::Query(call, query), &mut self.effects);
            if let Some(page) = scan {
                query(TELEMETRY_CONFLICTS_CALL, Query::Conflicts(page));
            }
            query(TELEMETRY_TRANSFERS_CALL, Query::Transfers);
            // The status comes last: it completes the second's sample.
            query(TELEMETRY_STATUS_CALL, Query::Status);
        }
        if self.node.deadline().is_some_and(|deadline| deadline <= now.monotonic) {
            self.node.handle(now, Input::Tick, &mut self.effects);
        }
        for completion in self.server.dispatcher.completions.take_all().into_iter().flatten() {
            match completion.into_input() {
                Ok(input) => self.node.handle(now, input, &mut self.effects),
                Err(reason) => return Some(StopReason::Poisoned(reason)),
            }
        }
        for event in batch.drain(..) {
            if let Some(input) = self.handle_event(now, event) {
                self.node.handle(now, input, &mut self.effects);
            }
        }
        let correction_ms = self.node.cluster_time(now).0.checked_signed_diff(now.wall.0);
        self.server.clock_correction_ms.store(correction_ms.unwrap_or(0), Relaxed);
        if self.node.service() != Service::Checking {
            self.server.has_checked_clock.store(true, Release);
        }
        None
    }

    /// Returns the resulting input for the core, if there is one.
    fn handle_event(&mut self, now: time::Now, event: NodeEvent) -> Option<Input> {
        match event {
            NodeEvent::Woken => {}
            NodeEvent::Messages(all) => all.into_iter().for_each(|one| self.handle_message(now, one)),
            NodeEvent::Request(request) => return self.handle_request(*request),
            NodeEvent::Connected { node, connection } => {
                if self.peers.on_connected(node, &connection) {
                    tracing::info!(peer = %self.name_of(node), "peer connected");
                    self.send_machine_to(node);
                    return Some(Input::Connected(node));
                }
            }
            NodeEvent::Disconnected(node) => {
                return self.peers.on_disconnected(node).then_some(Input::Disconnected(node));
            }
            NodeEvent::IncomingOpened(node) => self.peers.on_incoming_opened(node),
            NodeEvent::IncomingActive { node, connection } => self.peers.on_incoming_active(node, connection),
            NodeEvent::SeedDiscovered { node, address } => self.peers.on_discovered(node, address),
            NodeEvent::PeerCannotStart { node, remote, failure } => {
                let peer = self.name_of(node);
                // Beside a running original, each refused start of a clone is new. `doctor` then reports the repeats.
                if let Some(StartFailure { cause, .. }) = self.monitor.on_start_failure(now, node, failure) {
                    tracing::warn!(%peer, %remote, cause, "peer cannot start");
                }
            }
            NodeEvent::Moved(address) => {
                self.node.set_address(address);
                self.peers.seeds.set_advertised(address);
            }
            NodeEvent::CertificateRenewed(certificate) => {
                self.monitor.machine.certificate = certificate;
                self.broadcast_machine();
            }
            NodeEvent::Reconfigured(config) => self.node.reconfigure(*config),
            NodeEvent::Drain => {
                let author = Author { name: self.server.name.to_string(), serial: self.endpoint.serial() };
                return Some(Input::Command(self.next_call(), author, Command::Drain { drain: true }));
            }
            NodeEvent::Stop => {
                self.monitor.machine.last_words = Some(LastWords::Stopped);
                self.broadcast_machine();
                self.stop_deadline = Some(tokio::time::Instant::now() + STOP_TIMEOUT);
            }
        }
        None
    }

    fn handle_message(&mut self, now: time::Now, envelope: Envelope) {
        self.peers.on_message(envelope.from, envelope.boot);
        self.monitor.on_message(now, envelope.from, envelope.boot);
        let Body::Machine(machine) = envelope.body else {
            return self.node.handle(now, Input::Peer(envelope), &mut self.effects);
        };
        if let Some(news) = self.monitor.on_machine(envelope.from, *machine) {
            self.server.auditor.note_of_peer(self.name_of(envelope.from), news);
        }
    }

    fn handle_request(&mut self, request: NodeRequest) -> Option<Input> {
        let Self { server, store, archiver, reloads, node, .. } = &*self;
        let measure = &|| self.measurements();
        let turn = Turn { server, store, archiver, reloads, measure, has_left: node.has_left() };
        let request = turn.dispatch(request)?;
        let call = self.next_call();
        Some(match request {
            NodeRequest::Query(query, to) => {
                self.queries.insert(call, to);
                Input::Query(call, query)
            }
            NodeRequest::Command(audited, to) => {
                self.commands.insert(call, PendingCommand(audited.entry, to));
                Input::Command(call, audited.author, audited.command)
            }
        })
    }

    /// Checks for missing data on every turn, because a rebuild can finish within a second.
    fn check_data_loss(&mut self, now: time::Now) {
        self.monitor.set_missing_data(now, self.node.lacks_data(), self.node.boot());
        if self.monitor.machine.loss != self.sent_machine.loss {
            self.broadcast_machine();
        }
    }

    /// Sends the machine description to connected peers if it has changed.
    fn broadcast_machine(&mut self) {
        if self.sent_machine != self.monitor.machine {
            self.sent_machine = self.monitor.machine.clone();
            self.peers.connected_nodes().for_each(|node| self.send_machine_to(node));
        }
    }

    fn send_machine_to(&self, to: NodeId) {
        let from = self.node.me().node;
        let boot = self.node.boot();
        let body = Body::Machine(Box::new(self.sent_machine.clone()));
        self.peers.send_optional(&Envelope { from, boot, to, version_id: None, is_draining: false, body });
    }

    fn next_call(&mut self) -> CallId {
        self.calls += 1;
        CallId(self.calls)
    }

    /// Executes the core's effects. Store cache hits are fed straight back, until no effects remain.
    fn execute_effects(&mut self) {
        let mut effects = std::mem::take(&mut self.effects);
        let mut work = StoreWork::default();
        while !effects.is_empty() {
            for effect in effects.drain() {
                match effect {
                    Effect::SetAddress(node, address) => self.peers.add_peer(node, address),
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
            Measure::Served { .. } | Measure::Counted { .. } | Measure::Conditional { .. } => 0,
        };
        if let Some(worker) = self.workers.get_mut(index) {
            worker_of(worker).recorder.measure(measure);
        }
    }

    fn reply(&mut self, call: CallId, reply: Reply) {
        match (call, reply) {
            (TELEMETRY_STATUS_CALL, reply) => self.observe(contents(reply)),
            (TELEMETRY_TRANSFERS_CALL, reply) => self.transfers = contents(reply).unwrap_or_default(),
            (TELEMETRY_CONFLICTS_CALL, reply) => {
                let page = contents(reply).zip(self.node.metadata().map(|metadata| &metadata.state));
                self.monitor.sibling_scan.read(page, self.clocks.now().monotonic);
            }
            (call, Reply::Client(response)) => {
                if let Some(worker) = self.workers.get_mut(Worker::index_of(call)) {
                    worker_of(worker).reply(call, response, &self.server.records);
                }
            }
            (call, Reply::Query(result)) => {
                let Some(to) = self.queries.remove(&call) else { return };
                send_report(to, result.map(|report| self.complete(report)));
            }
            (call, Reply::Command(result)) => {
                let Some(pending) = self.commands.remove(&call) else { return };
                tracing::info!(result = result_text(&result), "admin request completed");
                if matches!(result, Err(Failure::NoMajority { .. })) {
                    self.unknown_outcomes.insert(call, pending.0.clone());
                }
                pending.finish(&self.server, &result);
            }
        }
    }

    /// Propagates the current cluster metadata, if any, to the server, the endpoint and the peer table.
    fn apply_metadata(&mut self) {
        let Some(metadata) = self.node.metadata() else { return };
        self.server.state_version.store(metadata.state.version, Relaxed);
        self.monitor.on_metadata(self.clocks.now(), |node| metadata.state.members.contains_key(&node));
        self.server.metadata.send_replace(Some(Arc::clone(metadata)));
        self.endpoint.revoke(metadata.state.revoked.keys().cloned().collect());
        if metadata.state.revoked.contains_key(&self.endpoint.serial()) {
            tracing::error!("the node certificate was revoked, so peers reject this node; issue a new one");
        }
        self.peers.set_members(&self.node.addresses());
    }

    fn name_of(&self, node: NodeId) -> String {
        self.node.metadata().map_or_else(|| node.to_string(), |metadata| metadata.state.name_of(node))
    }
}

/// The event loop of the node's task.
async fn serve(runtime: &RwLock<Runtime>, mut inbox: Inbox) -> StopReason {
    let mut batch = Vec::with_capacity(BATCH_MAX);
    let mut alarm = Alarm::new();
    loop {
        let is_full = batch.len() >= BATCH_MAX;
        let stop_deadline = {
            let mut runtime = runtime.write().await;
            if let Some(ended) = runtime.take_turn(&mut batch) {
                return ended;
            }
            let own = runtime.next_load_report.min(runtime.recorder.rolls_at());
            alarm.set(runtime.clocks.at(runtime.node.deadline().map_or(own, |deadline| deadline.min(own))));
            runtime.stop_deadline
        };
        if is_full {
            tokio::task::yield_now().await;
        }
        tokio::select! {
            biased;
            () = sleep_until_deadline(stop_deadline) => return StopReason::Stopped,
            event = inbox.recv() => match event {
                Some(event) => batch.push(event),
                None => return StopReason::Stopped,
            },
            () = alarm.wait() => {}
        }
        inbox.drain_ready(&mut batch);
    }
}

/// The contents of a successful query's report.
fn contents<T: FromReport>(reply: Reply) -> Option<T> {
    if let Reply::Query(Ok(report)) = reply { T::from_report(report) } else { None }
}

fn worker_of(worker: &mut Mutex<Worker>) -> &mut Worker {
    worker.get_mut().unwrap_or_else(PoisonError::into_inner)
}

/// Sleeps until the deadline, or forever if there is none.
async fn sleep_until_deadline(until: Option<tokio::time::Instant>) {
    match until {
        Some(until) => tokio::time::sleep_until(until).await,
        None => std::future::pending().await,
    }
}
