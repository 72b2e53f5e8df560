//! A raced request in its node's gateway, which retries it whether or not the client still waits.

use dynamo_core::gateway::{Next, Retries, check_not_overtaken};
use dynamo_core::ids::CallId;
use dynamo_core::interface::input::Input;
use dynamo_core::time::LONG_PAUSE_MS;
use dynamo_types::error::Failure;
use dynamo_types::id::RequestId;
use dynamo_types::wire::client::Get;
use dynamo_types::wire::rpc::{Answer, Request, Response, Stamping, Verb};
use dynamo_types::wire::update::{Operation, Update};

use super::{Mix, RacedKey};
use crate::commands::{cluster_time, skewed_time};
use crate::gateway::{TIMEOUT_MS, TIMEOUT_US, needs_majority};
use crate::setup::LWW;
use crate::typed::Command;
use crate::world::World;

/// The outcome of a request that the gateway's node never answers.
const NO_RESPONSE: Failure = Failure::OutcomeUnknown { needed: 1, reached: 0 };

pub(super) enum Progress {
    /// It waits for a response, or until `wake_us`.
    Open,
    Done(Result<Answer, Failure>),
}

#[derive(Debug)]
pub(super) struct Sending {
    /// Its position in the key's history.
    pub(super) entry: usize,
    pub(super) id: RequestId,
    pub(super) machine: usize,
    /// When to call [`Self::wake`], unless a response arrives first.
    pub(super) wake_us: u64,
    /// `None` during a pause.
    pub(super) call: Option<CallId>,
    name: String,
    incarnation: u64,
    deadline_us: u64,
    retries: Retries,
    /// A put that waits for the context of the running get.
    put: Option<Request>,
}

impl Sending {
    /// The next request on a key, through this machine.
    pub(super) fn new(world: &mut World, key: &RacedKey, command: &Command, machine: usize) -> Self {
        // The model must know when a TTL starts, and late writes are judged by their stamps.
        let is_skewed = matches!(command, Command::Put { ttl_ms: None, .. }) && !key.meets_outages;
        let sent_ms = if is_skewed { skewed_time(world, machine) } else { cluster_time(world, machine) };
        // A get that a fallback serves shows nothing about the order.
        let strict = (key.meets_outages && matches!(command, Command::Get)).then_some(true);
        let mut verb = command.verb(&key.row, &key.entries, [None; 2], strict);
        if let Verb::Update(update) = &mut verb {
            route(update);
        }
        let id = RequestId(world.rng.draw_u128());
        let mut request = Request::new(id, sent_ms, TIMEOUT_MS, verb);
        request.options.reads_collections = true;
        let mut put = None;
        if matches!(command, Command::Put { .. }) {
            request.options.stamping = Stamping::At(sent_ms * 1_000);
            if key.mix == Mix::Siblings {
                let get = Get { bucket: key.row.bucket(), key: key.row.key().clone(), r: None, strict: None };
                let read = Request::new(RequestId(0), sent_ms, TIMEOUT_MS, Verb::Get(get));
                put = Some(std::mem::replace(&mut request, read));
            }
        }
        Self {
            entry: key.entries.len(),
            id,
            machine,
            wake_us: world.now_us,
            call: None,
            name: format!("{} request {}", key.row.key(), key.entries.len()),
            incarnation: world.machine(machine).incarnation,
            deadline_us: world.now_us + TIMEOUT_US,
            retries: Retries::new(request),
            put,
        }
    }

    /// Whether its gateway has been killed.
    pub(super) fn is_lost(&self, world: &World) -> bool {
        world.machine(self.machine).incarnation != self.incarnation
    }

    pub(super) fn wake(&mut self, world: &mut World) -> Progress {
        let paused_us = world.machine(self.machine).frozen_until_us.saturating_sub(world.now_us);
        // A long pause closes the daemon's connections, and ends the retries of their requests.
        if self.call.is_some() || self.is_lost(world) || paused_us >= LONG_PAUSE_MS * 1_000 {
            world.trace.line(world.now_us, None, || format!("{}: no response", self.name));
            return Progress::Done(Err(NO_RESPONSE));
        }
        if paused_us > 0 {
            self.wake_us = world.now_us + paused_us;
            return Progress::Open;
        }
        let left_ms = self.left_ms(world);
        let request = self.retries.request(left_ms);
        world.trace.line(world.now_us, Some(self.machine), || format!("{}: {request:?}", self.name));
        let intake = self.retries.intake();
        self.call = Some(world.ask(self.machine, |call| Input::Request(call, request, intake)));
        self.wake_us = world.now_us + (left_ms + 50) * 1_000;
        Progress::Open
    }

    pub(super) fn on_response(&mut self, world: &mut World, mut response: Response) -> Progress {
        if world
            .mutant
            .is_some_and(|mutant| !mutant.reaches_gateway(world, &self.retries.request(0), &mut response))
        {
            return Progress::Open;
        }
        world.trace.line(world.now_us, None, || format!("{}: {:?}", self.name, response.result));
        self.call = None;
        let result = match self.retries.on_response(response, self.left_ms(world)) {
            Next::Again(pause_ms) => {
                self.wake_us = world.now_us + pause_ms * 1_000;
                return Progress::Open;
            }
            Next::Done(result) => result,
        };
        if let Ok(Answer::Got(got)) = &result
            && let Some(mut request) = self.put.take()
            && let Verb::Put(put) = &mut request.verb
        {
            put.context = Some(got.context.clone());
            let age_ms = self.retries.request(self.left_ms(world)).options.age_ms;
            if let Err(failure) = check_not_overtaken(got, request.sent_ms, age_ms) {
                return Progress::Done(Err(failure));
            }
            self.retries = Retries::new(request);
            return self.wake(world);
        }
        Progress::Done(result)
    }

    fn left_ms(&self, world: &World) -> u64 {
        self.deadline_us.saturating_sub(world.now_us) / 1_000
    }
}

/// Sets an update's options as the Redis gateway does.
fn route(update: &mut Update) {
    let Some(convergent) = &mut update.convergent else { return };
    convergent.needs_majority = update.operations.iter().any(needs_majority);
    update.allows_resets = update.bucket == LWW
        && matches!(update.operations.as_slice(), [only] if only.is_plain_write() || matches!(only, Operation::Expire(..)));
}
