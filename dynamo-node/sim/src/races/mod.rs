//! Clients that race plain, convergent and conditional writes on last-writer-wins keys of a healthy cluster.
//!
//! In each race a few clients send a few requests to one key, each through a random node and with the
//! default quorums. A get then shows the result, and the next race begins.

mod choice;
mod profile;

use std::collections::BTreeMap;

use dynamo_core::gateway::{Next, Retries};
use dynamo_core::ids::CallId;
use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::input::Input;
use dynamo_core::record::row::Row;
use dynamo_types::error::Failure;
use dynamo_types::id::RequestId;
use dynamo_types::key::Key;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::rpc::{Answer, Request, Stamping, Verb};
use dynamo_types::wire::update::Operation;

use crate::check::Check;
use crate::commands::{cluster_time, skewed_time};
use crate::event::Alarm;
use crate::setup::LWW;
use crate::typed::{Command, Entry, Quorums, Response, Shape};
use crate::world::World;

pub use profile::{Maintenance, Profile};

/// No race begins on a key with more requests, since the search for an order takes 64 at most.
const REQUESTS_MAX: usize = 40;

const TIMEOUT_US: u64 = 5_000_000;

/// A key and all its requests, in the order in which they began.
#[derive(Debug)]
pub(crate) struct RacedKey {
    pub(crate) row: Row,
    pub(crate) entries: Vec<Entry>,
    shape: Shape,
}

#[derive(Debug)]
struct Client {
    key: usize,
    /// How many requests follow. `None` for the get after a race.
    left: Option<u64>,
    request: Option<Sending>,
}

#[derive(Debug)]
struct Sending {
    /// Its position in the key's history.
    entry: usize,
    machine: usize,
    deadline_us: u64,
    retries: Retries,
    /// `None` during a pause.
    call: Option<CallId>,
}

/// The clients and their histories.
#[derive(Debug, Default)]
pub(crate) struct Clients {
    pub(crate) keys: Vec<RacedKey>,
    /// A machine that takes no new requests, because it is stopping or not ready yet.
    pub(crate) closed: Option<usize>,
    /// The key that is being raced in each partition.
    current: BTreeMap<PartitionId, usize>,
    is_racing: bool,
    has_true_time: bool,
    /// Keyed by the alarm that each client waits for.
    running: BTreeMap<u64, Client>,
    alarms: u64,
}

impl Clients {
    pub(crate) fn new(world: &mut World, profile: &Profile) -> Self {
        let mut clients = Self { has_true_time: profile.skew_ms == 0, ..Self::default() };
        for partition in world.current_state().partitions.iter().take(profile.keys).collect::<Vec<_>>() {
            clients.add_key(world, partition);
        }
        clients
    }

    pub(crate) fn partitions(&self) -> Vec<PartitionId> {
        self.current.keys().copied().collect()
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.running.is_empty()
    }

    /// Whether a request through this machine is open.
    pub(crate) fn uses(&self, machine: usize) -> bool {
        self.running.values().flat_map(|client| &client.request).any(|sending| sending.machine == machine)
    }

    /// Runs one race after another until [`Self::pause`].
    pub(crate) fn resume(&mut self, world: &mut World) {
        self.is_racing = true;
        for key in self.current.clone().into_values() {
            if !self.is_in_use(key) {
                self.race(world, key);
            }
        }
    }

    /// Lets the running races end.
    pub(crate) fn pause(&mut self) {
        self.is_racing = false;
    }

    /// Reads every key once more.
    pub(crate) fn read_all(&mut self, world: &mut World) {
        (0..self.keys.len()).for_each(|key| self.think(world, key, None));
    }

    pub(crate) fn alarm(&mut self, world: &mut World, alarm: u64) {
        let Some(client) = self.running.remove(&alarm) else { return };
        match &client.request {
            None => self.begin(world, client),
            Some(Sending { call: None, .. }) => self.attempt(world, client),
            Some(_) => self.answered(world, client, Err(Failure::OutcomeUnknown { needed: 1, reached: 0 })),
        }
    }

    pub(crate) fn on_reply(&mut self, world: &mut World, call: CallId, reply: &Reply) {
        let awaits =
            |client: &Client| client.request.as_ref().is_some_and(|sending| sending.call == Some(call));
        let waiting = self.running.extract_if(.., |_, client| awaits(client)).next();
        if let (Some((_, client)), Reply::Client(response)) = (waiting, reply) {
            self.answered(world, client, response.result.clone());
        }
    }

    fn is_in_use(&self, key: usize) -> bool {
        self.running.values().any(|client| client.key == key)
    }

    fn add_key(&mut self, world: &mut World, partition: PartitionId) -> usize {
        let key = self.keys.len();
        let partitions = world.current_state().partitions;
        let row = (0..u32::MAX)
            .map(|suffix| Row::new(LWW, Key::new(format!("race-{key}-{suffix}")).expect("a short key")))
            .find(|row| partitions.of(row.token()) == partition)
            .expect("a key in every partition");
        let shape = world.rng.pick(&[Shape::Counter, Shape::Counter, Shape::Counter, Shape::Set, Shape::Map]);
        self.keys.push(RacedKey { row, entries: Vec::new(), shape });
        self.current.insert(partition, key);
        key
    }

    fn race(&mut self, world: &mut World, mut key: usize) {
        if let Some(full) = self.keys.get(key).filter(|key| key.entries.len() > REQUESTS_MAX) {
            let partition = world.current_state().partitions.of(full.row.token());
            key = self.add_key(world, partition);
        }
        for _ in 0..world.rng.between(2, 4) {
            let left = world.rng.pick(&[0, 0, 1, 3]);
            self.think(world, key, Some(left));
        }
    }

    fn begin(&mut self, world: &mut World, mut client: Client) {
        let Some(RacedKey { row, entries, shape }) = self.keys.get_mut(client.key) else { return };
        let command = match client.left {
            Some(_) => choice::command(entries, *shape, self.has_true_time, &mut world.rng),
            None => Command::Get,
        };
        let mut machines = world.members_in(0);
        machines
            .retain(|&at| Some(at) != self.closed && serves(world, at) && !world.machine(at).is_departing);
        let machine = world.rng.pick(&machines);
        // The model must know when a TTL starts.
        let is_skewed = matches!(command, Command::Put { ttl_ms: None, .. });
        let sent_ms = if is_skewed { skewed_time(world, machine) } else { cluster_time(world, machine) };
        let mut verb = command.verb(row, entries, [None; 2], None);
        if let Verb::Update(update) = &mut verb {
            update.allows_resets = update.convergent.is_some()
                && matches!(update.operations.as_slice(), [only] if only.is_plain_write() || matches!(only, Operation::Expire(..)));
        }
        let mut request = Request::new(RequestId(world.rng.draw_u128()), sent_ms, 0, verb);
        request.options.reads_collections = true;
        if matches!(command, Command::Put { .. }) {
            request.options.stamping = Stamping::At(sent_ms * 1_000);
        }
        let deadline_us = world.now_us + TIMEOUT_US;
        let retries = Retries::new(request);
        client.request = Some(Sending { entry: entries.len(), machine, deadline_us, retries, call: None });
        let quorums = Quorums { r: world.scale().r(), w: world.scale().w(), is_strict: false };
        entries.push(Entry::new(command, quorums, world.now_us));
        self.attempt(world, client);
    }

    fn attempt(&mut self, world: &mut World, mut client: Client) {
        let Client { key, request: Some(sending), .. } = &mut client else { return };
        let entry = sending.entry;
        let machine = sending.machine;
        let left_ms = sending.left_ms(world);
        let request = sending.retries.request(left_ms);
        world.trace.line(world.now_us, Some(machine), || format!("race-{key} request {entry}: {request:?}"));
        sending.call = Some(world.ask(machine, |call| Input::Client(call, request)));
        self.wait(world, (left_ms + 50) * 1_000, client);
    }

    fn answered(&mut self, world: &mut World, mut client: Client, result: Result<Answer, Failure>) {
        let Client { key, left, request: Some(ref mut sending) } = client else { return };
        let position = sending.entry;
        world.trace.line(world.now_us, None, || format!("race-{key} request {position}: {result:?}"));
        let result = match sending.retries.next(result, sending.left_ms(world)) {
            Next::Again(pause_ms) => {
                sending.call = None;
                return self.wait(world, pause_ms * 1_000, client);
            }
            Next::Done(result) => result,
        };
        if let Err(failure) = &result
            && !sending.may_fail(world, failure)
        {
            let what = format!("race-{key} request {position} failed in a healthy cluster: {failure}");
            world.pending_violations.push((Check::Service, what));
        }
        let Some(entry) = self.keys.get_mut(key).and_then(|key| key.entries.get_mut(position)) else {
            return;
        };
        entry.response = Response::of(result);
        if !matches!(entry.response, Response::Unknown) {
            entry.ended_us = world.now_us;
        }
        match left {
            Some(left @ 1..) => self.think(world, key, Some(left - 1)),
            Some(0) if !self.is_in_use(key) => self.think(world, key, None),
            None if self.is_racing => self.race(world, key),
            _ => {}
        }
    }

    fn think(&mut self, world: &mut World, key: usize, left: Option<u64>) {
        let longest_us = world.rng.pick(&[10, 4_000]);
        let think_us = world.rng.between(1, longest_us);
        self.wait(world, think_us, Client { key, left, request: None });
    }

    fn wait(&mut self, world: &mut World, for_us: u64, client: Client) {
        self.alarms += 1;
        self.running.insert(self.alarms, client);
        world.alarm(for_us, Alarm::Race(self.alarms));
    }
}

impl Sending {
    /// Whether a healthy cluster may fail it in this way.
    fn may_fail(&self, world: &World, failure: &Failure) -> bool {
        // A linearizable bucket refuses a put with a stale context.
        let has_context = matches!(self.retries.request(0).verb, Verb::Put(put) if put.context.is_some());
        let is_stale = has_context
            && matches!(failure, Failure::Conflict { .. })
            && world.current_state().is_linearizable(LWW);
        is_stale || !serves(world, self.machine)
    }

    fn left_ms(&self, world: &World) -> u64 {
        self.deadline_us.saturating_sub(world.now_us) / 1_000
    }
}

/// Whether a machine's node considers itself a member.
fn serves(world: &World, machine: usize) -> bool {
    world.machine(machine).node.as_ref().is_some_and(|node| node.metadata().is_some() && !node.has_left())
}
