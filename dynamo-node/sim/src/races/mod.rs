//! Clients that race plain, convergent and conditional writes on a few keys.
//!
//! In each race a few clients send a few requests to one key, each through a random node and with the
//! default quorums. A get then shows the result. In a run with outages, a client that times out moves to another
//! node, and its request keeps running.

mod choice;
mod outage;
mod profile;
mod sending;
mod service;

use std::collections::BTreeMap;

use dynamo_core::ids::CallId;
use dynamo_core::interface::effect::Reply;
use dynamo_core::record::row::Row;
use dynamo_types::error::Failure;
use dynamo_types::id::RequestId;
use dynamo_types::key::Key;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::rpc::Answer;

use self::sending::{Progress, Sending};
use crate::event::Alarm;
use crate::setup::LWW;
use crate::typed::{Command, Entry, Quorums, Response};
use crate::world::World;
use crate::world::exemptions::fallbacks;

pub(crate) use choice::Mix;
pub(crate) use outage::Outage;
pub use profile::{Maintenance, Profile};

/// No race begins on a key with more requests.
const REQUESTS_MAX: usize = 40;

/// The search for an order takes 64 requests, and the last is the final get.
const SEARCHED_MAX: usize = 63;

/// No race begins on a key with more open or unknown writes, since the search is exponential in them.
const UNKNOWN_MAX: usize = 4;

/// A key and all its requests, in the order in which they began.
#[derive(Debug)]
pub(crate) struct RacedKey {
    pub(crate) row: Row,
    pub(crate) mix: Mix,
    pub(crate) entries: Vec<Entry>,
    /// The id of each entry.
    pub(crate) ids: Vec<RequestId>,
    meets_outages: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Role {
    /// It sends this many requests after the current one.
    Racer(u64),
    /// It reads the result of a race.
    Reader,
    /// It reads after the replicas have converged.
    FinalReader,
    /// It has given up, and only its request remains.
    Gone,
}

#[derive(Debug)]
struct Client {
    key: usize,
    role: Role,
    request: Option<Sending>,
    /// When it gives up on that request.
    timeout_us: u64,
    /// The machine on which it last timed out.
    avoids: Option<usize>,
    /// The command that it sends again.
    repeats: Option<Command>,
}

impl Client {
    fn new(key: usize, role: Role) -> Self {
        Self { key, role, request: None, timeout_us: u64::MAX, avoids: None, repeats: None }
    }
}

/// The clients and their histories.
#[derive(Debug, Default)]
pub(crate) struct Clients {
    pub(crate) keys: Vec<RacedKey>,
    /// A machine that takes no new requests, because it is stopping or not ready yet.
    pub(crate) closed: Option<usize>,
    /// The latest outage. Requests through its node may fail.
    pub(crate) outage: Option<Outage>,
    /// Until then, a slow disk is part of what the nodes consider usual.
    pub(crate) slow_disk_until_us: u64,
    /// The key that is being raced in each partition.
    current: BTreeMap<PartitionId, usize>,
    is_racing: bool,
    may_expire: bool,
    has_outages: bool,
    /// Keyed by the alarm that each client waits for.
    running: BTreeMap<u64, Client>,
    alarms: u64,
}

impl Clients {
    pub(crate) fn new(world: &mut World, profile: &Profile) -> Self {
        let has_outages = profile.outages > 0;
        let may_expire = profile.skew_ms == 0 && !has_outages;
        let mut clients = Self { may_expire, has_outages, ..Self::default() };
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

    /// Begins one race in a partition, even if earlier ones are stuck.
    pub(crate) fn race_in(&mut self, world: &mut World, partition: PartitionId) {
        if let Some(&key) = self.current.get(&partition) {
            self.race(world, key);
        }
    }

    /// Reads every key once more.
    pub(crate) fn read_all(&mut self, world: &mut World) {
        (0..self.keys.len()).for_each(|key| self.think(world, Client::new(key, Role::FinalReader)));
    }

    pub(crate) fn alarm(&mut self, world: &mut World, alarm: u64) {
        let Some(mut client) = self.running.remove(&alarm) else { return };
        match &mut client.request {
            None => self.begin(world, client),
            Some(_) if client.timeout_us <= world.now_us => self.time_out(world, client),
            Some(sending) => {
                let progress = sending.wake(world);
                self.advance(world, client, progress);
            }
        }
    }

    pub(crate) fn on_reply(&mut self, world: &mut World, call: CallId, reply: &Reply) {
        let awaits =
            |client: &Client| client.request.as_ref().is_some_and(|sending| sending.call == Some(call));
        let waiting = self.running.extract_if(.., |_, client| awaits(client)).next();
        if let (Some((_, mut client)), Reply::Client(response)) = (waiting, reply)
            && let Some(sending) = &mut client.request
        {
            let progress = sending.on_response(world, response.clone());
            self.advance(world, client, progress);
        }
    }

    fn is_in_use(&self, key: usize) -> bool {
        self.running.values().any(|client| client.key == key)
    }

    fn add_key(&mut self, world: &mut World, partition: PartitionId) -> usize {
        let key = self.keys.len();
        let (bucket, mix) = choice::key(self.has_outages, &mut world.rng);
        let partitions = world.current_state().partitions;
        let row = (0..u32::MAX)
            .map(|suffix| Row::new(bucket, Key::new(format!("race-{key}-{suffix}")).expect("a short key")))
            .find(|row| partitions.of(row.token()) == partition)
            .expect("a key in every partition");
        if self.has_outages && bucket == LWW {
            world.authors.watch(row.clone());
        }
        let meets_outages = self.has_outages;
        self.keys.push(RacedKey { row, mix, entries: Vec::new(), ids: Vec::new(), meets_outages });
        self.current.insert(partition, key);
        key
    }

    fn race(&mut self, world: &mut World, mut key: usize) {
        let Some(RacedKey { row, entries, .. }) = self.keys.get(key) else { return };
        let unknown = entries.iter().filter(|entry| entry.is_unknown_write()).count();
        // Further races would overwrite whatever a late write does.
        let is_left_alone = unknown > 0 && world.rng.chance(300);
        if entries.len() > REQUESTS_MAX || unknown > UNKNOWN_MAX || is_left_alone {
            let partition = world.current_state().partitions.of(row.token());
            key = self.add_key(world, partition);
        }
        for _ in 0..world.rng.between(2, 4) {
            let left = world.rng.pick(&[0, 0, 1, 3]);
            self.think(world, Client::new(key, Role::Racer(left)));
        }
    }

    fn begin(&mut self, world: &mut World, mut client: Client) {
        let Some(key) = self.keys.get_mut(client.key) else { return };
        if key.entries.len() >= SEARCHED_MAX && client.role != Role::FinalReader {
            return;
        }
        let command = match (client.repeats.take(), client.role) {
            (Some(command), _) => command,
            (None, Role::Racer(_)) => choice::command(&key.entries, key.mix, self.may_expire, &mut world.rng),
            (None, _) => Command::Get,
        };
        let mut machines = world.members_in(0);
        machines.retain(|&at| ![self.closed, client.avoids].contains(&Some(at)));
        machines.retain(|&at| serves(world, at) && !world.machine(at).is_departing);
        let machine = world.rng.pick(&machines);
        let mut sending = Sending::new(world, key, &command, machine);
        let quorums = Quorums { r: world.scale().r(), w: world.scale().w(), is_strict: false };
        let is_final = client.role == Role::FinalReader;
        key.entries.push(Entry { is_final, ..Entry::new(command, quorums, world.now_us) });
        key.ids.push(sending.id);
        if self.has_outages && matches!(client.role, Role::Racer(_)) {
            client.timeout_us = world.now_us + world.rng.pick(&[500_000, 520_000, 1_000_000, 2_000_000]);
        }
        let progress = sending.wake(world);
        self.advance(world, Client { request: Some(sending), ..client }, progress);
    }

    /// The client moves to another node, where it usually repeats its command, and sends another.
    fn time_out(&mut self, world: &mut World, client: Client) {
        let Client { key, role: Role::Racer(left), request: Some(sending), .. } = client else { return };
        world.coverage.count("racing client timed out");
        let entry = self.keys.get(key).and_then(|key| key.entries.get(sending.entry));
        let repeats = if world.rng.chance(750) { entry.map(|entry| entry.command.clone()) } else { None };
        let role = Role::Racer(left.max(repeats.is_some().into()));
        self.think(world, Client { avoids: Some(sending.machine), repeats, ..Client::new(key, role) });
        if !sending.is_lost(world) {
            let gone = Client { request: Some(sending), ..Client::new(key, Role::Gone) };
            self.advance(world, gone, Progress::Open);
        }
    }

    fn advance(&mut self, world: &mut World, client: Client, progress: Progress) {
        let Client { key, role, request: Some(sending), timeout_us, avoids, .. } = &client else { return };
        let Progress::Done(result) = progress else {
            let for_us = sending.wake_us.min(*timeout_us).saturating_sub(world.now_us);
            return self.wait(world, for_us, client);
        };
        self.record(world, *key, sending, result);
        match *role {
            Role::Racer(left @ 1..) => {
                self.think(world, Client { avoids: *avoids, ..Client::new(*key, Role::Racer(left - 1)) });
            }
            Role::Racer(0) | Role::Gone if !self.is_in_use(*key) => {
                self.think(world, Client::new(*key, Role::Reader));
            }
            Role::Reader if self.is_racing => self.race(world, *key),
            _ => {}
        }
    }

    fn record(&mut self, world: &mut World, key: usize, sending: &Sending, result: Result<Answer, Failure>) {
        let Some(RacedKey { row, entries, .. }) = self.keys.get_mut(key) else { return };
        let is_overtaken = service::is_overtaken(entries, sending.entry);
        let Some(entry) = entries.get_mut(sending.entry) else { return };
        let is_healthy = serves(world, sending.machine)
            && self.outage.is_none_or(|outage| outage.victim != sending.machine);
        if is_healthy
            && let Some((check, what)) =
                service::judge(world, row, entry, &result, (self.outage, is_overtaken))
        {
            let node = sending.machine + 1;
            let what = format!("{} request {} through the healthy n{node} {what}", row.key(), sending.entry);
            world.pending_violations.push((check, what));
        }
        if self.has_outages && row.bucket() == LWW && fallbacks::have_acknowledged(world, &result) {
            return world.coverage.count("raced put acknowledged by a fallback");
        }
        entry.response = Response::of(result);
        if !matches!(entry.response, Response::Unknown) {
            entry.ended_us = world.now_us;
        }
    }

    fn think(&mut self, world: &mut World, client: Client) {
        let longest_us = world.rng.pick(&[10, 4_000]);
        let think_us = world.rng.between(1, longest_us);
        self.wait(world, think_us, client);
    }

    fn wait(&mut self, world: &mut World, for_us: u64, client: Client) {
        self.alarms += 1;
        self.running.insert(self.alarms, client);
        world.alarm(for_us, Alarm::Race(self.alarms));
    }
}

/// Whether a machine's node considers itself a member.
fn serves(world: &World, machine: usize) -> bool {
    world.machine(machine).node.as_ref().is_some_and(|node| node.metadata().is_some() && !node.has_left())
}
