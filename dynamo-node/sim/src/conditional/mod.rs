//! Clients of conditional writes.
//!
//! A round of consensus is expensive to simulate. So clients come in short bursts on one key, many of them
//! timed to overlap with a fault, a purge or a step of a ring change.

mod key;
mod profile;

use std::collections::BTreeMap;

use dynamo_core::gateway::{Next, Retries};
use dynamo_core::ids::CallId;
use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::input::{Input, Intake};
use dynamo_types::error::{self, Failure};
use dynamo_types::id::RequestId;
use dynamo_types::wire::rpc::{Answer, Request, Stamping, Verb};

use crate::check::linearizable::{Action, Condition, Outcome};
use crate::commands::{any_member, skewed_time};
use crate::event::Alarm;
use crate::mutant::Mutant;
use crate::world::World;

pub(crate) use key::{Entry, KeyHistory};
use key::{Form, SESSION_STEPS};
pub use profile::{BucketKind, Profile, Usage};

/// The linearizability check is exponential in the number of concurrent clients.
const CLIENTS_MAX: usize = 6;

/// Below the time for which simulated clusters keep request ids (rule P9).
const TIMEOUT_MS: u32 = 1_200;
const TIMEOUT_US: u64 = TIMEOUT_MS as u64 * 1_000;

#[derive(Debug)]
struct Client {
    key: usize,
    /// The position of its request in the key's history.
    entry: usize,
    /// How many requests follow.
    left: u64,
    machine: usize,
    deadline_us: u64,
    retries: Retries,
    /// `None` during a pause.
    call: Option<CallId>,
    /// The second request of [`Mutant::ReadThenWrite`].
    write: Option<Request>,
}

/// The clients and their histories.
#[derive(Debug, Default)]
pub(crate) struct Clients {
    pub(crate) keys: Vec<KeyHistory>,
    /// Keyed by the alarm that each client waits for.
    running: BTreeMap<u64, Client>,
    alarms: u64,
}

impl Clients {
    pub(crate) fn new(profile: &Profile) -> Self {
        let keys =
            profile.keys.iter().enumerate().map(|(at, &(bucket, usage))| KeyHistory::new(at, bucket, usage));
        Self { keys: keys.collect(), ..Self::default() }
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.running.is_empty()
    }

    /// Starts a few clients on one key.
    pub(crate) fn burst(&mut self, world: &mut World, key: usize) {
        let is_session = self.keys.get(key).is_some_and(|key| key.usage == Usage::Session);
        let clients = world.rng.pick(if is_session { &[1, 1, 2] } else { &[1, 2, 3] });
        for _ in 0..clients.min(CLIENTS_MAX - self.running.len()) {
            let requests = if is_session { SESSION_STEPS } else { world.rng.between(1, 4) };
            self.proceed(world, key, requests);
        }
    }

    /// Sends one update without a condition. `None` writes a new value.
    pub(crate) fn probe(
        &mut self,
        world: &mut World,
        key: usize,
        action: Option<Action>,
        machine: usize,
        timeout_us: u64,
    ) {
        let Some(action) = action.or(self.keys.get(key).map(KeyHistory::next_write)) else { return };
        if let Some(client) = self.client(world, key, Form::If(Condition::Always), action) {
            self.attempt(world, Client { machine, deadline_us: world.now_us + timeout_us, ..client });
        }
    }

    pub(crate) fn alarm(&mut self, world: &mut World, alarm: u64) {
        match self.running.remove(&alarm) {
            Some(client @ Client { call: None, .. }) => self.attempt(world, client),
            Some(mut client) => {
                client.machine = any_member(world);
                self.answered(world, client, Err(Failure::OutcomeUnknown { needed: 1, reached: 0 }));
            }
            None => {}
        }
    }

    pub(crate) fn on_reply(&mut self, world: &mut World, call: CallId, reply: &Reply) {
        let waiting = self.running.extract_if(.., |_, client| client.call == Some(call)).next();
        if let (Some((_, client)), Reply::Client(response)) = (waiting, reply) {
            self.answered(world, client, response.result.clone());
        }
    }

    fn proceed(&mut self, world: &mut World, key: usize, requests: u64) {
        let (Some(history), Some(left)) = (self.keys.get(key), requests.checked_sub(1)) else { return };
        let (form, action) = history.choose(left, &mut world.rng);
        if let Some(client) = self.client(world, key, form, action) {
            self.attempt(world, Client { left, ..client });
        }
    }

    fn client(&mut self, world: &mut World, key: usize, form: Form, action: Action) -> Option<Client> {
        let history = self.keys.get_mut(key)?;
        // Consensus holds across sites.
        let is_local = form == Form::Plain && history.bucket != BucketKind::Linearizable;
        let members = if is_local { world.members_in(0) } else { world.members() };
        let entry = history.entries.len();
        let machine = world.rng.pick(&members);
        let verb = history.begin(world, history.bucket_id(world)?, form, action);
        let mut request =
            Request::new(RequestId(world.rng.draw_u128()), skewed_time(world, machine), TIMEOUT_MS, verb);
        // A put may also leave its stamp to the coordinator.
        if form == Form::Plain && (history.bucket != BucketKind::Linearizable || world.rng.chance(500)) {
            request.options.stamping = Stamping::At(request.sent_ms * 1_000);
        }
        let write = if world.mutant == Some(Mutant::ReadThenWrite) { split(&mut request) } else { None };
        let deadline_us = world.now_us + TIMEOUT_US;
        let retries = Retries::new(request);
        Some(Client { key, entry, left: 0, machine, deadline_us, retries, call: None, write })
    }

    fn attempt(&mut self, world: &mut World, mut client: Client) {
        let request = client.retries.request(client.left_ms(world));
        world.trace.line(world.now_us, Some(client.machine), || format!("{}: {request:?}", client.name()));
        // Gets and puts are retried elsewhere after a silence, which leaves late duplicates behind.
        let is_update = matches!(request.verb, Verb::Update(_));
        let timeout_ms = if is_update { client.left_ms(world) + 50 } else { world.rng.between(20, 700) };
        // The usual proposer passes a relayed update to another owner, so the two compete.
        let is_relayed = is_update && world.rng.chance(300);
        let intake = if is_relayed { Intake::Relayed } else { client.retries.intake() };
        client.call = Some(world.ask(client.machine, |call| Input::Request(call, request, intake)));
        self.wait(world, timeout_ms, client);
    }

    fn answered(&mut self, world: &mut World, mut client: Client, result: Result<Answer, Failure>) {
        world.trace.line(world.now_us, None, || format!("{}: {result:?}", client.name()));
        let Some(history) = self.keys.get_mut(client.key) else { return };
        let Some(entry) = history.entries.get_mut(client.entry) else { return };
        let is_unknown = result.as_ref().is_err_and(|failure| failure.outcome() == error::Outcome::Unknown);
        match client.retries.next(result, client.left_ms(world)) {
            Next::Again(pause_ms) => {
                if is_unknown
                    && history.bucket == BucketKind::Linearizable
                    && entry.operation.action != Action::Read
                {
                    world.coverage.count("linearizable put resent");
                }
                return self.wait(world, pause_ms, Client { call: None, ..client });
            }
            Next::Done(Ok(answer)) => {
                let holds = matches!(&answer, Answer::Updated(updated) if updated.is_applied);
                if let Some(write) = client.write.take()
                    && holds
                {
                    return self.attempt(world, Client { retries: Retries::new(write), ..client });
                }
                entry.answered(answer);
            }
            Next::Done(Err(failure)) if failure.outcome() == error::Outcome::Unchanged => {
                entry.operation.outcome = Outcome::NothingWritten;
                if matches!(failure, Failure::Conflict { .. }) {
                    world.coverage.count("linearizable put had a stale context");
                    entry.conflicted();
                }
            }
            Next::Done(Err(_)) => {}
        }
        entry.operation.ended = world.now_us;
        self.proceed(world, client.key, client.left);
    }

    fn wait(&mut self, world: &mut World, for_ms: u64, client: Client) {
        self.alarms += 1;
        self.running.insert(self.alarms, client);
        world.alarm(for_ms * 1_000, Alarm::Conditional(self.alarms));
    }
}

impl Client {
    fn left_ms(&self, world: &World) -> u64 {
        self.deadline_us.saturating_sub(world.now_us) / 1_000
    }

    fn name(&self) -> String {
        format!("conditional-{} request {}", self.key, self.entry)
    }
}

/// Leaves only the preconditions in an update, and returns its operations as a second request.
fn split(request: &mut Request) -> Option<Request> {
    let mut second = Request::new(RequestId(!request.id.0), request.sent_ms, 0, request.verb.clone());
    let (Verb::Update(read), Verb::Update(write)) = (&mut request.verb, &mut second.verb) else {
        return None;
    };
    read.operations.clear();
    write.preconditions.clear();
    Some(second)
}
