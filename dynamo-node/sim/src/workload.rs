//! Simulated clients. Each runs one request at a time on a few contended keys.
//!
//! A timeout or retryable error causes a retry through another node with the same request id. At the deadline
//! the outcome is unknown.

use std::collections::BTreeMap;

use dynamo_core::ids::CallId;
use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::input::Input;
use dynamo_core::record::row::Row;
use dynamo_core::time::Timestamp;
use dynamo_core::version::{Actor, Dot, context};
use dynamo_types::context::Context;
use dynamo_types::error::{Failure, Outcome};
use dynamo_types::id::RequestId;
use dynamo_types::key::{Key, Value};
use dynamo_types::level::Durability;
use dynamo_types::sent_once::SentOnce;
use dynamo_types::token::Token;
use dynamo_types::wire::client::{Ancestry, Get, Got, Put, Written};
use dynamo_types::wire::rpc::{Answer, Request, Response, Verb};

use crate::administrators::Tuning;
use crate::client_workload::{ClientAction, ClientWorkload, Job, SavedContext, SavedContexts};
use crate::clock::EPOCH_MS;
use crate::event::Alarm;
use crate::history::{
    History, Read, ReadId, SeenSibling, TestKey, WriteEntry, WriteId, WriteOutcome, value_of, write_of,
};
use crate::mutant::Mutant;
use crate::setup::{LWW, SIBLINGS, TUNED};
use crate::world::exemptions::fallbacks;
use crate::world::{Access, World};

/// Per key, a client keeps its newest contexts and its `FIRST_MAX` oldest, so that some are used long after
/// their versions are gone.
const NEWEST_MAX: usize = 4;
const FIRST_MAX: usize = 2;

/// How long a client that changes site stays in one.
const STAY_US: u64 = 1_700_000;

#[derive(Debug, Clone, Copy)]
enum OperationId {
    Write(WriteId),
    Read(ReadId),
}

/// The inputs for deriving how many replicas a request waited for.
#[derive(Debug, Clone, Copy)]
struct QuorumRequest {
    quorum: Option<u8>,
    token: Token,
    oldest_version: u64,
}

impl QuorumRequest {
    fn counted(self, world: &World, access: Access) -> u8 {
        world.counted(access, self.quorum, self.oldest_version, Some(self.token))
    }

    /// The normalised number of owners that acknowledged a write.
    fn owners(self, world: &World, written: &Written) -> u8 {
        let owners = written.replicas.saturating_sub(written.fallbacks);
        match written.fallbacks {
            _ if !world.setup.changes_replicas() => owners,
            0 => self.counted(world, Access::Write),
            _ => owners.min(1),
        }
    }

    fn outcome(self, world: &World, written: &Written) -> WriteOutcome {
        let Written { replicas, durability, .. } = *written;
        WriteOutcome::Done { replicas, owners: self.owners(world, written), durability }
    }
}

#[derive(Debug)]
struct Operation {
    job: Job,
    site: usize,
    asked: QuorumRequest,
    request: Request,
    number: OperationId,
    call: CallId,
    at: usize,
    /// Whether an attempt may have taken effect.
    maybe_done: bool,
    is_retried: bool,
    deadline_us: u64,
}

#[derive(Debug, Default)]
struct Client {
    contexts: SavedContexts,
    current: Option<Operation>,
    /// Puts that were never retried, by the machine that acknowledged them.
    sent_once: BTreeMap<usize, SentOnce>,
}

/// The plain clients and their history.
#[derive(Debug)]
pub struct Workload {
    pub history: History,
    /// The time and description of a write whose forged context was accepted.
    pub forgery: Option<(u64, String)>,
    /// Machines that retries avoid, as a real client's failure detector would. A first attempt may still go there.
    pub unreachable: Vec<usize>,
    profile: ClientWorkload,
    clients: Vec<Client>,
    calls: BTreeMap<CallId, usize>,
    /// Every request id under which a write was sent.
    requests: BTreeMap<RequestId, WriteId>,
    late: BTreeMap<CallId, (WriteId, QuorumRequest)>,
}

impl Workload {
    pub fn new(profile: ClientWorkload) -> Self {
        let test_key = |number: usize| TestKey {
            bucket: SIBLINGS,
            key: Key::new(format!("key-{number}")).expect("a short key"),
            keeps_siblings: true,
            was_truncated: false,
            dropped_request_ids: false,
        };
        let mut history =
            History { test_keys: (0..profile.keys).map(test_key).collect(), ..History::default() };
        let key = Key::new("last-writer-wins").expect("a short key");
        history.test_keys.push(TestKey { bucket: LWW, key, keeps_siblings: false, ..test_key(0) });
        let clients = (0..profile.clients).map(|_| Client::default()).collect();
        Self {
            history,
            forgery: None,
            unreachable: Vec::new(),
            profile,
            clients,
            calls: BTreeMap::new(),
            requests: BTreeMap::new(),
            late: BTreeMap::new(),
        }
    }

    /// Adds keys in the bucket whose settings change.
    pub(crate) fn add_tuned_keys(&mut self, tuning: Tuning) {
        let keeps_siblings = tuning != Tuning::Policy;
        let keys = self.history.test_keys.iter().take(2).map(|key| TestKey {
            bucket: TUNED,
            keeps_siblings,
            ..key.clone()
        });
        self.history.test_keys.extend(keys.collect::<Vec<_>>());
    }

    /// The first client stays in its site, since it runs the final checks.
    fn site_of(&self, world: &World, client: usize) -> usize {
        let moves = if self.profile.changes_site && client > 0 { world.now_us / STAY_US } else { 0 };
        world.setup.site_of_client(client + usize::try_from(moves).unwrap_or(0))
    }

    /// Whether a client has no request in flight.
    pub fn is_idle(&self, client: usize) -> bool {
        self.clients.get(client).is_none_or(|client| client.current.is_none())
    }

    /// Schedules each client's first request.
    pub fn wake_all(&mut self, world: &mut World) {
        for client in 0..self.clients.len() {
            self.think(world, client);
        }
    }

    /// Starts a random request if the client is idle.
    pub fn act(&mut self, world: &mut World, client: usize) {
        if self.is_idle(client) {
            let contexts = self.clients.get(client).map(|client| &client.contexts);
            let job = self.profile.choose_next(world, self.history.test_keys.len(), contexts);
            self.begin(world, client, job);
        }
    }

    /// Starts the given request.
    pub fn begin(&mut self, world: &mut World, client: usize, job: Job) {
        let Some(test_key) = self.history.test_keys.get(job.test_key) else { return };
        let id = RequestId(world.rng.draw_u128());
        let bucket = test_key.bucket;
        let key = test_key.key.clone();
        let token = Token::of(bucket, &key);
        let quorum = job.quorum.map(|count| world.explicit(count));
        let asked = QuorumRequest { quorum, token, oldest_version: world.oldest_version() };
        let site = self.site_of(world, client);
        let (number, verb) = match &job.action {
            ClientAction::Read { is_final } => {
                let owners_only = fallbacks::are_excluded(world, job.strict);
                let read = self.history.begin_read(Read {
                    site,
                    at_us: world.now_us,
                    client,
                    test_key: job.test_key,
                    r: 0,
                    owners_only,
                    is_final: *is_final,
                    stable_since_us: 0,
                    siblings: Vec::new(),
                    ancestors: Vec::new(),
                });
                (OperationId::Read(read), Verb::Get(Get { bucket, key, r: quorum, strict: job.strict }))
            }
            ClientAction::Write { context, deletes, ttl_ms, durability, is_forged } => {
                let seen = context.as_ref().map_or_default(|context| context.seen.clone());
                // Clocks show whole milliseconds.
                let expires_us = ttl_ms.map(|ttl_ms| (world.now_us / 1_000 + ttl_ms) * 1_000);
                let write = self.history.begin_write(WriteEntry {
                    site,
                    at_us: world.now_us,
                    test_key: job.test_key,
                    request: id,
                    has_duplicates: false,
                    is_pinned: false,
                    lost_copies: 0,
                    has_survived: false,
                    deletes: *deletes,
                    expires_us,
                    purged_us: None,
                    seen,
                    outcome: WriteOutcome::Unknown,
                });
                let context = context.as_ref().map(|context| context.context.clone());
                let context = context.map(|context| forge_if(world, *is_forged, token, context));
                let value = (!deletes).then(|| Value::from(value_of(write)));
                let w = quorum;
                let strict = job.strict;
                let durability = *durability;
                let put = Put {
                    bucket,
                    key,
                    value,
                    context,
                    w,
                    strict,
                    durability,
                    time_to_live_ms: *ttl_ms,
                    ancestry: Ancestry::Context,
                    protects_unseen: false,
                };
                (OperationId::Write(write), Verb::Put(put))
            }
        };
        let sends_time = world.mutant != Some(Mutant::OwnClockDecides);
        let sent_ms = if sends_time { EPOCH_MS + world.now_us / 1_000 } else { 0 };
        let request = Request::new(id, sent_ms, 0, verb);
        let deadline_us = world.now_us + job.timeout_ms * 1_000;
        let operation = Operation {
            job,
            site,
            asked,
            request,
            number,
            call: CallId(0),
            at: 0,
            maybe_done: false,
            is_retried: false,
            deadline_us,
        };
        self.attempt(world, client, operation);
    }

    pub fn attempt_timed_out(&mut self, world: &mut World, client: usize, call: CallId) {
        let Some(mut operation) = self.take(client, call) else { return };
        operation.maybe_done |= self.calls.remove(&call).is_some();
        self.retry(world, client, operation);
    }

    pub fn on_reply(&mut self, world: &mut World, call: CallId, reply: Reply) {
        let Reply::Client(Response { result, .. }) = reply else { return };
        let Some(client) = self.calls.remove(&call) else { return self.on_late_reply(world, call, &result) };
        let Some(operation) = self.take(client, call) else {
            return self.on_late_reply(world, call, &result);
        };
        world.absorb(u64::from(result.is_ok()));
        match result {
            Ok(answer) => self.succeeded(world, client, &operation, answer),
            Err(failure) => self.failed(world, client, operation, &failure),
        }
    }

    fn take(&mut self, client: usize, call: CallId) -> Option<Operation> {
        self.clients.get_mut(client)?.current.take_if(|operation| operation.call == call)
    }

    /// A late response to an abandoned attempt still acknowledges the write.
    fn on_late_reply(&mut self, world: &World, call: CallId, result: &Result<Answer, Failure>) {
        if let (Some((write, asked)), Ok(Answer::Written(written))) = (self.late.remove(&call), result) {
            self.history.end_write(world.now_us, write, asked.outcome(world, written));
        }
    }

    fn attempt(&mut self, world: &mut World, client: usize, mut operation: Operation) {
        let left_ms = operation.deadline_us.saturating_sub(world.now_us) / 1_000;
        operation.request.timeout_ms = u32::try_from(left_ms).unwrap_or(u32::MAX);
        operation.request.options.is_resent = operation.maybe_done && operation.is_retried;
        let setup = &world.setup;
        let zone = if setup.has_local_quorums() { operation.site } else { setup.zone_of(client) };
        let prefers_zone = world.setup.wan.is_some() && operation.call == CallId(0) && world.rng.chance(900);
        let nearest = if prefers_zone { world.nearest(zone, operation.asked.token) } else { None };
        operation.at = nearest.unwrap_or_else(|| pick_machine(world, zone, operation.at));
        while operation.call != CallId(0) && self.unreachable.contains(&operation.at) {
            operation.at = pick_machine(world, zone, operation.at);
        }
        let sent_once = self.sent_once(client, &operation).map(|(puts, token)| puts.take(token));
        let mut request = operation.request.clone();
        request.sent_once = sent_once.unwrap_or_default();
        operation.call = world.ask_from(zone, operation.at, |call| Input::Client(call, request));
        let distance_ms = 2 * world.setup.round_trip_max_us() / 1_000;
        let timeout_ms = (world.rng.between(60, 700) + distance_ms).min(left_ms.max(1));
        world.alarm(timeout_ms * 1_000, Alarm::Attempt(client, operation.call));
        self.calls.insert(operation.call, client);
        if let OperationId::Write(write) = operation.number {
            self.late.insert(operation.call, (write, operation.asked));
            self.requests.insert(operation.request.id, write);
        }
        let call = operation.call;
        let text = || format!("client {client} {call:?} {:?} {:?}", operation.number, operation.request);
        world.trace.line(world.now_us, Some(operation.at), text);
        if let Some(client) = self.clients.get_mut(client) {
            client.current = Some(operation);
        }
    }

    /// The client's never-retried puts for this put's target machine, and the put's token.
    fn sent_once(&mut self, client: usize, operation: &Operation) -> Option<(&mut SentOnce, Token)> {
        let Verb::Put(put) = &operation.request.verb else { return None };
        let puts = self.clients.get_mut(client)?.sent_once.entry(operation.at).or_default();
        Some((puts, Token::of(put.bucket, &put.key)))
    }

    /// Retries through another node, or records the outcome if the deadline is near.
    fn retry(&mut self, world: &mut World, client: usize, mut operation: Operation) {
        if world.now_us + 5_000 < operation.deadline_us {
            world.coverage.count("request retried");
            operation.is_retried = world.mutant != Some(Mutant::RetrySaidToBeSentOnce);
            if world.mutant == Some(Mutant::RetryRenamed) {
                operation.request.id = RequestId(world.rng.draw_u128());
            }
            return self.attempt(world, client, operation);
        }
        if let OperationId::Write(write) = operation.number {
            let outcome = if operation.maybe_done { WriteOutcome::Unknown } else { WriteOutcome::Refused };
            self.history.end_write(world.now_us, write, outcome);
            world.coverage.count(if operation.maybe_done { "outcome unknown" } else { "put refused" });
        }
        self.think(world, client);
    }

    fn failed(&mut self, world: &mut World, client: usize, mut operation: Operation, failure: &Failure) {
        world.trace.line(world.now_us, None, || format!("client {client} is told: {failure}"));
        operation.maybe_done |= failure.outcome() == Outcome::Unknown;
        let is_forged = matches!(operation.job.action, ClientAction::Write { is_forged: true, .. });
        if is_forged && matches!(failure, Failure::ContextForged | Failure::ContextForeign) {
            world.coverage.count("forged context refused");
        }
        if !failure.is_worth_retrying() {
            operation.deadline_us = 0;
        }
        let pause_us = world.rng.between(2_000, 60_000);
        world.alarm(pause_us, Alarm::Again(client, operation.call));
        if let Some(client) = self.clients.get_mut(client) {
            client.current = Some(operation);
        }
    }

    /// Retries after the backoff that follows a failed attempt.
    pub fn retry_now(&mut self, world: &mut World, client: usize, call: CallId) {
        if let Some(operation) = self.take(client, call) {
            self.retry(world, client, operation);
        }
    }

    fn succeeded(&mut self, world: &mut World, client: usize, operation: &Operation, answer: Answer) {
        let test_key = operation.job.test_key;
        let asked = operation.asked;
        let is_resizing = world.is_resizing(asked.token);
        match (operation.number, answer) {
            (OperationId::Read(read), Answer::Got(got)) => {
                let siblings = self.siblings(world, &got);
                world.trace.line(world.now_us, None, || format!("client {client} {read:?} saw {siblings:?}"));
                if siblings.iter().any(|sibling| sibling.is_tombstone) {
                    world.coverage.count("tombstone read");
                }
                let seen = siblings.iter().filter_map(|sibling| sibling.write).collect();
                let saved = SavedContext { context: got.context, seen };
                let r = asked.counted(world, Access::Read);
                world.coverage.add("quorum read while N changed", (is_resizing && r > 1).into());
                world.coverage.add("ancestor read", got.ancestors.len() as u64);
                self.history.end_read(world.now_us, world.stable_since_us, read, r, siblings, got.ancestors);
                let is_final = matches!(operation.job.action, ClientAction::Read { is_final: true });
                let clears = self.profile.clear(world, test_key, &saved);
                self.save_context(client, test_key, saved);
                if let Some(job) = clears
                    && !is_final
                {
                    return self.begin(world, client, job);
                }
            }
            (OperationId::Write(write), Answer::Written(written)) => {
                world
                    .trace
                    .line(world.now_us, None, || format!("client {client} {write:?} done {written:?}"));
                if let Some((puts, token)) = self.sent_once(client, operation)
                    && !operation.is_retried
                {
                    puts.add(token, operation.request.id);
                }
                if written.fallbacks > 0 {
                    world.coverage.count("put acknowledged with a fallback");
                }
                let is_forged = matches!(&operation.job.action, ClientAction::Write { is_forged: true, .. });
                if is_forged && world.mutant != Some(Mutant::ForgedContextBelieved) {
                    self.forgery = Some((world.now_us, format!("{write:?} was done")));
                }
                let owners = asked.owners(world, &written);
                world.coverage.add("quorum write while N changed", (is_resizing && owners > 1).into());
                if let Some(test_key) = self.history.test_keys.get(test_key)
                    && written.durability == Durability::Synced
                {
                    let row = Row::new(test_key.bucket, test_key.key.clone());
                    let dots = world.observer.dots.get(&operation.request.id).cloned().unwrap_or_default();
                    let began_us = operation.deadline_us - operation.job.timeout_ms * 1_000;
                    if let Some(write_entry) = self.history.writes.get_mut(write.0) {
                        write_entry.is_pinned =
                            operation.maybe_done && world.keeps_pins_since(&row, began_us);
                    }
                    world.note_durable_write(&row, &dots, written.replicas);
                    world.acknowledged(operation.at, row, dots, owners, began_us);
                }
                self.history.end_write(world.now_us, write, asked.outcome(world, &written));
                if let Some(context) = written.context
                    && self.profile.chains
                {
                    self.save_context(client, test_key, SavedContext { context, seen: vec![write] });
                }
            }
            (number, answer) => {
                let what = format!("{number:?} was answered with {answer:?}");
                world.contract_violation.get_or_insert(what);
            }
        }
        self.think(world, client);
    }

    /// Adds the facts that clients cannot observe to the history.
    pub fn settle(&mut self, world: &World) {
        for test_key in &mut self.history.test_keys {
            let row = Row::new(test_key.bucket, test_key.key.clone());
            test_key.was_truncated = world.is_truncated(&row);
            test_key.dropped_request_ids = world.overflowed_rows.contains_key(&row);
        }
        for write_entry in &mut self.history.writes {
            let Some(test_key) = self.history.test_keys.get(write_entry.test_key) else { continue };
            let row = Row::new(test_key.bucket, test_key.key.clone());
            let at_us = write_entry.at_us;
            write_entry.purged_us = write_entry
                .expires_us
                .and_then(|expires_us| world.purged_as_expired_us(&row, at_us, expires_us));
            write_entry.has_survived = world
                .observer
                .dots
                .get(&write_entry.request)
                .is_some_and(|dots| world.has_survived(&row, dots));
            write_entry.lost_copies = world.normalise_loss(world.losses_of(&row).copies(at_us, u64::MAX));
        }
        for (request, write) in &self.requests {
            if let Some(write_entry) = self.history.writes.get_mut(write.0) {
                write_entry.has_duplicates |=
                    world.observer.dots.get(request).is_some_and(|dots| dots.len() > 1);
            }
        }
    }

    /// The write that a request was sent for.
    pub fn write_of(&self, request: RequestId) -> Option<WriteId> {
        self.requests.get(&request).copied()
    }

    /// Maps siblings to writes. A tombstone has no value, so its dot identifies it.
    fn siblings(&self, world: &World, got: &Got) -> Vec<SeenSibling> {
        let seen = |sibling: &dynamo_types::wire::client::Sibling| {
            let dot = Dot { actor: Actor(sibling.dot.actor), counter: sibling.dot.counter };
            let by_dot = || {
                let request = world.observer.minted.get(&dot)?;
                self.requests.get(request).copied()
            };
            let write = sibling.value.as_ref().map_or_else(by_dot, |value| write_of(value.as_bytes()));
            SeenSibling { write, dot, is_tombstone: sibling.value.is_none() }
        };
        got.siblings.iter().map(seen).collect()
    }

    /// A client's newest context for a key.
    pub(crate) fn newest_context(&self, client: usize, test_key: usize) -> Option<SavedContext> {
        self.clients.get(client)?.contexts.get(&test_key)?.front().cloned()
    }

    fn save_context(&mut self, client: usize, test_key: usize, saved: SavedContext) {
        let Some(client) = self.clients.get_mut(client) else { return };
        let contexts = client.contexts.entry(test_key).or_default();
        contexts.push_front(saved);
        if contexts.len() > NEWEST_MAX + FIRST_MAX {
            contexts.remove(NEWEST_MAX);
        }
    }

    fn think(&mut self, world: &mut World, client: usize) {
        let think_us = world.rng.between(500, self.profile.think_ms * 1_000);
        world.alarm(think_us, Alarm::Client(client));
    }
}

/// Picks a machine other than `last` if possible. It may be down.
///
/// In runs with ring changes, it is usually a current member.
fn pick_machine(world: &mut World, zone: usize, last: usize) -> usize {
    if world.setup.has_local_quorums() {
        let others: Vec<usize> = world.members_in(zone).into_iter().filter(|&at| at != last).collect();
        return world.rng.pick(&if others.is_empty() { world.setup.machines_in(zone) } else { others });
    }
    if world.setup.spares > 0 && world.rng.chance(900) {
        let members = world.members();
        let others: Vec<usize> =
            members.iter().copied().filter(|&at| at != last || members.len() == 1).collect();
        return if others.is_empty() { last } else { world.rng.pick(&others) };
    }
    let at = world.rng.index(world.machines.len());
    if at == last { (at + 1) % world.machines.len() } else { at }
}

/// Tampers with a context if `is_forged` is set.
fn forge_if(world: &mut World, is_forged: bool, token: Token, context: Context) -> Context {
    if !is_forged {
        return context;
    }
    if world.mutant == Some(Mutant::ForgedContextBelieved) {
        let secret = &world.metadata.secret;
        let mut past = context::open(secret, token, &context).unwrap_or_default();
        world.observer.minted.keys().for_each(|&dot| past.clock.insert(dot, Timestamp(EPOCH_MS)));
        return context::seal(secret, token, past).unwrap_or(context);
    }
    let mut bytes = context.as_bytes().to_vec();
    let at = world.rng.index(bytes.len());
    if let Some(byte) = bytes.get_mut(at) {
        *byte ^= 1 << world.rng.below(8);
    }
    Context::new(bytes).unwrap_or(context)
}
