//! The task of one shard. It handles the requests, messages and completions of the shard's partitions.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use dynamo_core::entropy::Entropy;
use dynamo_core::ids::{CallId, ShardId};
use dynamo_core::interface::effect::{Effect, Effects, Reply};
use dynamo_core::interface::input::Input;
use dynamo_core::interface::message::Envelope;
use dynamo_core::node::Shard;
use dynamo_core::store::{Found, Outcome, StoreOp, Ticket};
use dynamo_core::time::{Instant, Now};
use dynamo_types::id::{Boot, NodeId};
use dynamo_types::wire::rpc::Response;
use foldhash::HashMap;
use tokio::sync::RwLock;

use super::Runtime;
use crate::clocks::Alarm;
use crate::context::inbox::{BATCH_MAX, ClientCall, Inbox, NodeEvent, ReplyTo, ShardEvent};
use crate::observe::telemetry::Recorder;
use crate::observe::telemetry::recorder::Second;
use crate::peers::Outbox;
use crate::record_memory::RecordMemory;
use crate::store::Store;

/// A call id is a sequence number times this, plus the worker's index.
const CALL_ID_STRIDE: usize = 8;

/// The runtime state of one shard.
pub(crate) struct Worker {
    pub(super) id: ShardId,
    /// `None` during a turn of the node.
    pub(super) shard: Option<Shard>,
    /// The deadline by which the shard's task will wake.
    pub(super) wakes_at: Option<Instant>,
    /// Requests in flight.
    pub(super) calls: HashMap<CallId, ReplyTo>,
    /// The peers heard from since the node's last turn, with the time of each one's latest message.
    pub(super) heard: Vec<(NodeId, Boot, Now)>,
    pub(super) recorder: Recorder,
    /// The measurements of a completed second, until the node collects them.
    ended: Option<Second>,
    last_call: CallId,
    entropy: Entropy,
    effects: Effects,
    store_work: StoreWork,
    outbox: Outbox,
}

/// The event loop of a shard's task. Runs until it is aborted.
pub(super) async fn work(runtime: Arc<RwLock<Runtime>>, id: ShardId, mut inbox: Inbox<ShardEvent>) {
    let mut batch = Vec::with_capacity(BATCH_MAX);
    let mut alarm = Alarm::new();
    loop {
        tokio::select! {
            biased;
            event = inbox.recv() => match event {
                Some(event) => batch.push(event),
                None => return,
            },
            () = alarm.wait() => {}
        }
        let runtime = runtime.read().await;
        inbox.drain_ready(&mut batch);
        let is_full = batch.len() >= BATCH_MAX;
        let wakes_at =
            runtime.workers.get(id.index()).and_then(|worker| lock(worker).take_turn(&runtime, &mut batch));
        if let Some(wakes_at) = wakes_at {
            alarm.set(runtime.clocks.at(wakes_at));
        }
        drop(runtime);
        if is_full {
            tokio::task::yield_now().await;
        }
    }
}

/// Ignores poisoning: a worker panic stops the node, so inconsistent state is never used.
pub(super) fn lock(worker: &Mutex<Worker>) -> MutexGuard<'_, Worker> {
    worker.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Worker {
    /// Creates a worker without a shard. `seed` must be random.
    pub(crate) fn new(id: ShardId, now: Now, seed: [u8; 32]) -> Self {
        Self {
            id,
            shard: None,
            wakes_at: None,
            calls: HashMap::default(),
            heard: Vec::new(),
            recorder: Recorder::new(now),
            ended: None,
            last_call: CallId(id.index() as u64),
            entropy: Entropy::new(seed),
            effects: Effects::default(),
            store_work: StoreWork::default(),
            outbox: Outbox::default(),
        }
    }

    /// The index of the worker that accepted a request.
    pub(super) fn index_of(call: CallId) -> usize {
        usize::try_from(call.0 % CALL_ID_STRIDE as u64).unwrap_or_default()
    }

    /// Takes the measurements made before the current second.
    pub(super) fn take_second(&mut self, now: Now) -> Option<Second> {
        self.roll(now);
        self.ended.take()
    }

    fn roll(&mut self, now: Now) {
        if self.ended.is_none() {
            self.ended = self.recorder.roll(now);
        }
    }

    /// Feeds a batch of events to the shard and executes its effects. Returns the shard's next deadline.
    fn take_turn(&mut self, runtime: &Runtime, batch: &mut Vec<ShardEvent>) -> Option<Instant> {
        let now = runtime.clocks.now();
        let dispatcher = &runtime.server.dispatcher;
        self.roll(now);
        if self.shard.as_ref()?.deadline().is_some_and(|deadline| deadline <= now.monotonic) {
            self.handle(runtime, now, Input::Tick);
        }
        for completion in dispatcher.completions.take(self.id).into_iter().flatten() {
            if let Ok(input) = completion.into_input() {
                self.handle(runtime, now, input);
            }
        }
        let mut for_node = Vec::new();
        for event in batch.drain(..) {
            match event {
                ShardEvent::Woken => {}
                ShardEvent::Messages(envelopes) => {
                    for envelope in envelopes {
                        for_node.extend(self.handle_message(runtime, now, envelope));
                    }
                }
                ShardEvent::Request(requests, arrived) => {
                    let waited = arrived.elapsed();
                    for mut call in requests {
                        call.deduct(waited);
                        self.handle_request(runtime, now, call);
                    }
                }
            }
        }
        self.execute_effects(runtime, now);
        let shard = self.shard.as_ref()?;
        if !for_node.is_empty() || shard.needs_attention() || runtime.stop_deadline.is_some() {
            // Fails only if the node's task has exited.
            _ = dispatcher.control.send(NodeEvent::Messages(for_node));
        }
        self.wakes_at = shard.deadline();
        self.wakes_at
    }

    fn handle(&mut self, runtime: &Runtime, now: Now, input: Input) -> Option<Input> {
        self.shard.as_mut()?.handle(&runtime.node, &mut self.entropy, now, input, &mut self.effects)
    }

    /// Feeds a peer message to the shard. Returns it if it changes the sender's state, which only the node
    /// can handle.
    fn handle_message(&mut self, runtime: &Runtime, now: Now, envelope: Envelope) -> Option<Envelope> {
        let sender = envelope.from;
        let heard = (sender, envelope.boot, now);
        if let Some(Input::Peer(envelope)) = self.handle(runtime, now, Input::Peer(envelope)) {
            return Some(envelope);
        }
        match self.heard.iter_mut().find(|(node, ..)| *node == sender) {
            Some(known) => *known = heard,
            None => self.heard.push(heard),
        }
        None
    }

    /// Feeds a client's request to the shard, unless its bucket's quota refuses it.
    fn handle_request(&mut self, runtime: &Runtime, now: Now, call: ClientCall) {
        let refusal = runtime.node.metadata().and_then(|metadata| {
            let failure = runtime.server.usage.refusal(&metadata.state, &call.request)?;
            Some(Response::new(metadata.state.version, Err(failure)))
        });
        let input = self.register_call(runtime, call);
        match refusal {
            Some(response) => self.reply(self.last_call, response, &runtime.server.records),
            None => drop(self.handle(runtime, now, input)),
        }
    }

    /// Gives a request the next call id, and remembers where its response goes.
    fn register_call(&mut self, runtime: &Runtime, ClientCall { request, intake, to }: ClientCall) -> Input {
        if matches!(to, ReplyTo::Gateway(_))
            && let Some(metadata) = runtime.node.metadata()
        {
            self.recorder.count_pinned(&metadata.state, &request.verb, runtime.node.has_far_links());
        }
        self.last_call.0 += CALL_ID_STRIDE as u64;
        let call = self.last_call;
        tracing::trace!(call = call.0, request = %request.id, "request accepted");
        self.calls.insert(call, to);
        Input::Request(call, request, intake)
    }

    fn execute_effects(&mut self, runtime: &Runtime, now: Now) {
        let mut work = std::mem::take(&mut self.store_work);
        while !self.effects.is_empty() {
            let mut effects = std::mem::take(&mut self.effects);
            for effect in effects.drain() {
                match effect {
                    Effect::Send(envelope) => runtime.peers.enqueue(&envelope, &mut self.outbox),
                    Effect::Store(ticket, op) => work.add(&runtime.store, ticket, op),
                    Effect::Reply(call, Reply::Client(response)) => {
                        self.reply(call, response, &runtime.server.records);
                    }
                    Effect::Measure(measure) => self.recorder.measure(&measure),
                    Effect::Publish(notice) => runtime.log(&notice),
                    Effect::Reply(..) | Effect::SetAddress(..) => {
                        tracing::error!(
                            "internal error, please report this bug: a shard sent an admin reply or an address"
                        );
                    }
                }
            }
            // Reuse the allocation.
            self.effects = effects;
            for input in work.submit(&runtime.store) {
                self.handle(runtime, now, input);
            }
        }
        self.store_work = work;
        runtime.peers.flush(&mut self.outbox);
    }

    /// Sends a response to a client.
    pub(super) fn reply(&mut self, call: CallId, response: Response, memory: &RecordMemory) {
        if let Err(failure) = &response.result {
            tracing::debug!(call = call.0, code = failure.code(), %failure, "request failed");
        }
        if let Some(to) = self.calls.remove(&call) {
            to.respond(response, memory);
        }
    }
}

/// The store operations of one turn, batched so that each store shard is woken once.
#[derive(Default)]
pub(super) struct StoreWork {
    ops: Vec<(Ticket, StoreOp)>,
    found: Vec<(Ticket, Found)>,
}

impl StoreWork {
    pub(super) fn add(&mut self, store: &Store, ticket: Ticket, op: StoreOp) {
        let found = if let StoreOp::Query(query) = &op { store.query_cached(query) } else { None };
        match found {
            Some(found) => self.found.push((ticket, found)),
            None => self.ops.push((ticket, op)),
        }
    }

    /// Submits the queued operations, and returns the cache hits as inputs for the core.
    pub(super) fn submit(&mut self, store: &Store) -> impl Iterator<Item = Input> + use<'_> {
        if !self.ops.is_empty() {
            store.submit(self.ops.drain(..));
        }
        self.found.drain(..).map(|(ticket, found)| Input::Applied(ticket, Outcome::Query(found)))
    }
}
