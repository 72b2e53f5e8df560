//! Clients of counters, sets and maps (rule P18).
//!
//! They come in short bursts on one key, like those of conditional writes. A key takes a bounded number of
//! requests, and is then followed by another of its kind.

mod choice;
pub(crate) mod element;
mod history;
mod profile;

use std::collections::BTreeMap;

use dynamo_core::gateway::{Next, Retries};
use dynamo_core::ids::CallId;
use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::input::{Input, Intake};
use dynamo_core::record::row::Row;
use dynamo_types::error::Failure;
use dynamo_types::id::RequestId;
use dynamo_types::key::Key;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::rpc::{Answer, Request, Stamping, Verb};
use dynamo_types::wire::update::Operation;

use crate::commands::{any_member, cluster_time, is_ordered, member_in, skewed_time};
use crate::event::Alarm;
use crate::mutant::Mutant;
use crate::setup::LWW;
use crate::world::{Access, World};

use choice::Chooser;
use element::REQUESTS_MAX;
pub(crate) use history::{Command, Entry, KeyHistory, Quorums, Response};
pub use profile::{Profile, Shape, Usage};

/// The most clients on one key.
const CLIENTS_MAX: usize = 4;

/// A new key takes over after this many requests. The remaining capacity is for bursts during a purge or
/// move.
const REQUESTS_PER_KEY: usize = 22;

/// Below the time for which simulated clusters keep request ids (rule P9).
const TIMEOUT_US: u64 = 1_200_000;

#[derive(Debug)]
struct Client {
    key: usize,
    /// The position of its latest request in the key's history.
    entry: Option<usize>,
    /// How many requests follow.
    left: u64,
    /// `None` between two requests.
    request: Option<Sending>,
}

#[derive(Debug)]
struct Sending {
    machine: usize,
    deadline_us: u64,
    retries: Retries,
    /// The R and W in the request.
    asked: [Option<u8>; 2],
    /// The oldest metadata version that it can be coordinated by.
    oldest_version: u64,
    /// `None` during a pause.
    call: Option<CallId>,
}

/// The clients and their histories.
#[derive(Debug, Default)]
pub(crate) struct Clients {
    pub(crate) keys: Vec<KeyHistory>,
    /// A partition whose owners are the target of faults. Every other key lies in it.
    pub(crate) target: Option<PartitionId>,
    /// The latest key of each kind.
    current: BTreeMap<usize, usize>,
    /// Keyed by the alarm that each client waits for.
    running: BTreeMap<u64, Client>,
    alarms: u64,
    conditional_per_mille: u64,
    changes_actors: bool,
}

impl Clients {
    pub(crate) fn new(profile: &Profile) -> Self {
        let Profile { conditional_per_mille, changes_actors, .. } = *profile;
        Self { conditional_per_mille, changes_actors, ..Self::default() }
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.running.is_empty()
    }

    pub(crate) fn is_using(&self, usage: Usage) -> bool {
        self.running.values().any(|client| self.history(client.key).usage == usage)
    }

    /// The current key of this kind, created if needed. `None` until its bucket exists.
    pub(crate) fn key_of(&mut self, world: &World, profile: &Profile, kind: usize) -> Option<usize> {
        let is_usable =
            |&key: &usize| self.clients_on(key) > 0 || self.history(key).is_open(REQUESTS_PER_KEY);
        if let Some(key) = self.current.get(&kind).copied().filter(is_usable) {
            return Some(key);
        }
        let &(usage, shape) = profile.kinds.get(kind)?;
        let key = self.create(world, usage, shape)?;
        self.current.insert(kind, key);
        Some(key)
    }

    fn create(&mut self, world: &World, usage: Usage, shape: Shape) -> Option<usize> {
        let key = self.keys.len();
        let partitions = world.current_state().partitions;
        let bucket = if usage == Usage::Linearizable {
            world.linearizable_bucket()?
        } else {
            world.setup.local_conditions.unwrap_or(LWW)
        };
        let row = |suffix| Row::new(bucket, Key::new(format!("typed-{key}-{suffix}")).expect("a short key"));
        let target = if key.is_multiple_of(2) { self.target } else { None };
        let row = (0..u32::MAX)
            .map(row)
            .find(|row| target.is_none_or(|target| partitions.of(row.token()) == target))?;
        self.keys.push(KeyHistory { row, usage, shape, entries: Vec::new() });
        Some(key)
    }

    /// Starts a few clients on one key.
    pub(crate) fn burst(&mut self, world: &mut World, key: usize) {
        let KeyHistory { usage, entries, .. } = self.history(key);
        let is_alone =
            matches!(usage, Usage::Sequential | Usage::Sliding) || (usage.has_setup() && entries.is_empty());
        let (clients, most, requests) =
            if is_alone { (1, 1, 8) } else { (world.rng.pick(&[1, 2, 3]), CLIENTS_MAX, 4) };
        for _ in 0..clients.min(most - self.clients_on(key)) {
            let left = world.rng.between(1, requests);
            self.proceed(world, Client::new(key, left));
        }
    }

    /// Sends one request to all owners of a key, after the replicas have converged.
    pub(crate) fn finish(&mut self, world: &mut World, key: usize, command: Command) {
        let quorums = Quorums::strict(world.scale().n());
        let entry = Entry { is_final: true, ..Entry::new(command, quorums, world.now_us) };
        let machine = any_member(world);
        self.begin(world, Client::new(key, 0), entry, machine, TIMEOUT_US);
    }

    /// Increments a new counter through this machine, with the cluster's quorums. Returns its key.
    pub(crate) fn probe(&mut self, world: &mut World, machine: usize, timeout_us: u64) -> Option<usize> {
        let key = self.create(world, Usage::Edits, Shape::Counter)?;
        let quorum = world.scale();
        let operations = vec![Operation::Increment(element::amount(0))];
        let command = Command::Update { operations, is_convergent: true, version: None };
        let quorums = Quorums { r: quorum.r(), w: quorum.w(), is_strict: world.setup.strict };
        self.begin(
            world,
            Client::new(key, 0),
            Entry::new(command, quorums, world.now_us),
            machine,
            timeout_us,
        );
        Some(key)
    }

    pub(crate) fn alarm(&mut self, world: &mut World, alarm: u64) {
        let Some(mut client) = self.running.remove(&alarm) else { return };
        match &mut client.request {
            None => self.proceed(world, client),
            Some(Sending { call: None, .. }) => self.attempt(world, client),
            Some(sending) => {
                let site = world.setup.site_of(sending.machine);
                if !world.members_in(site).is_empty() {
                    sending.machine = member_in(world, site);
                }
                self.answered(world, client, Err(Failure::OutcomeUnknown { needed: 1, reached: 0 }));
            }
        }
    }

    pub(crate) fn on_reply(&mut self, world: &mut World, call: CallId, reply: &Reply) {
        let awaits = |client: &Client| client.request.as_ref().is_some_and(|sent| sent.call == Some(call));
        let waiting = self.running.extract_if(.., |_, client| awaits(client)).next();
        if let (Some((_, client)), Reply::Client(response)) = (waiting, reply) {
            self.answered(world, client, response.result.clone());
        }
    }

    fn history(&self, key: usize) -> &KeyHistory {
        self.keys.get(key).expect("the position of a key")
    }

    fn clients_on(&self, key: usize) -> usize {
        self.running.values().filter(|client| client.key == key).count()
    }

    fn proceed(&mut self, world: &mut World, client: Client) {
        let key = self.history(client.key);
        let Some(left) = client.left.checked_sub(1) else { return };
        if !key.is_open(REQUESTS_MAX) {
            return;
        }
        if self.changes_actors {
            let partition = world.current_state().partitions.of(key.row.token());
            world.machines.iter_mut().for_each(|machine| _ = machine.disk.minters.remove(&partition));
        }
        let mut chooser = Chooser {
            key,
            previous: client.entry,
            quorum: world.scale(),
            conditional_per_mille: self.conditional_per_mille,
            restores_by_increment: world.mutant == Some(Mutant::RestoresByIncrement),
            rng: &mut world.rng,
        };
        let (command, quorums) = chooser.next();
        // The other usages need one order, which only consensus gives across sites.
        let spans_sites = matches!(
            key.usage,
            Usage::Edits | Usage::Resets | Usage::Sliding | Usage::Lock | Usage::Linearizable
        );
        let machine = if spans_sites {
            let members = world.members();
            world.rng.pick(&members)
        } else {
            any_member(world)
        };
        let entry =
            Entry { site: world.setup.site_of(machine), ..Entry::new(command, quorums, world.now_us) };
        self.begin(world, Client { left, ..client }, entry, machine, TIMEOUT_US);
    }

    fn begin(
        &mut self,
        world: &mut World,
        mut client: Client,
        entry: Entry,
        machine: usize,
        timeout_us: u64,
    ) {
        let Some(key) = self.keys.get_mut(client.key) else { return };
        // The checks must know when a TTL starts.
        let is_skewed = matches!(entry.command, Command::Put { ttl_ms: None, .. });
        let sent_ms = if is_skewed { skewed_time(world, machine) } else { cluster_time(world, machine) };
        // Only the default is a quorum of every list while N changes.
        let is_default = |count| world.setup.changes_replicas() && count == world.scale().w();
        let asked = [entry.quorums.r, entry.quorums.w]
            .map(|count| (!is_default(count)).then(|| world.explicit(count)));
        let mut verb = entry.command.verb(&key.row, &key.entries, asked, Some(entry.quorums.is_strict));
        if let (Verb::Update(update), Usage::Sliding, Shape::Counter) = (&mut verb, key.usage, key.shape) {
            update.allows_resets = is_ordered(world, machine);
        }
        let timeout_ms = u32::try_from(timeout_us / 1_000).expect("a few seconds");
        let mut request = Request::new(RequestId(world.rng.draw_u128()), sent_ms, timeout_ms, verb);
        request.options.reads_collections = true;
        if matches!(entry.command, Command::Put { .. }) {
            request.options.stamping = Stamping::At(sent_ms * 1_000);
        }
        let deadline_us = world.now_us + timeout_us;
        let retries = Retries::new(request);
        let oldest_version = world.oldest_version();
        client.request = Some(Sending { machine, deadline_us, retries, asked, oldest_version, call: None });
        client.entry = Some(key.entries.len());
        key.entries.push(entry);
        self.attempt(world, client);
    }

    fn attempt(&mut self, world: &mut World, mut client: Client) {
        let Client { key, entry: Some(entry), request: Some(sending), .. } = &mut client else { return };
        let machine = sending.machine;
        let left_ms = sending.left_ms(world);
        let request = sending.retries.request(left_ms);
        world.trace.line(world.now_us, Some(machine), || format!("typed-{key} request {entry}: {request:?}"));
        // Gets and puts are retried elsewhere after a silence, which leaves late duplicates behind.
        let is_update = matches!(request.verb, Verb::Update(_));
        let timeout_ms = if is_update { left_ms + 50 } else { world.rng.between(100, 1_200) };
        // A relayed update gets another coordinator than the usual one.
        let is_relayed = is_update && world.rng.chance(300);
        let intake = if is_relayed { Intake::Relayed } else { sending.retries.intake() };
        sending.call = Some(world.ask(machine, |call| Input::Request(call, request, intake)));
        self.wait(world, timeout_ms * 1_000, client);
    }

    fn answered(&mut self, world: &mut World, mut client: Client, result: Result<Answer, Failure>) {
        let Client { key, entry: Some(entry), request: Some(sending), .. } = &mut client else { return };
        world.trace.line(world.now_us, None, || format!("typed-{key} request {entry}: {result:?}"));
        let Some(KeyHistory { row, entries, .. }) = self.keys.get_mut(*key) else { return };
        let Some(entry) = entries.get_mut(*entry) else { return };
        entry.response = match sending.retries.next(result, sending.left_ms(world)) {
            Next::Again(pause_ms) => {
                sending.call = None;
                return self.wait(world, pause_ms * 1_000, client);
            }
            Next::Done(result) => Response::of(result),
        };
        let known = world.registry.states.iter().map(|known| &known.state).chain([world.current_state()]);
        for state in known.filter(|state| state.version >= sending.oldest_version) {
            entry.may_be_local |= state.has_local_conditions(row.bucket());
            entry.may_be_global |= !state.has_local_conditions(row.bucket());
        }
        if !matches!(entry.response, Response::Unknown) {
            entry.ended_us = world.now_us;
            let counted =
                |access, asked| world.counted(access, asked, sending.oldest_version, Some(row.token()));
            let [r, w] = sending.asked;
            // The cluster's N may have changed since the client chose them.
            entry.quorums.r = entry.quorums.r.min(counted(Access::Read, r));
            entry.quorums.w = entry.quorums.w.min(counted(Access::Write, w));
        }
        let longest_us = if client.left == 0 { 1 } else { world.rng.pick(&[10, 10, 3_000, 60_000]) };
        let think_us = world.rng.between(1, longest_us);
        self.wait(world, think_us, Client { request: None, ..client });
    }

    fn wait(&mut self, world: &mut World, for_us: u64, client: Client) {
        self.alarms += 1;
        self.running.insert(self.alarms, client);
        world.alarm(for_us, Alarm::Typed(self.alarms));
    }
}

impl Client {
    fn new(key: usize, left: u64) -> Self {
        Self { key, entry: None, left, request: None }
    }
}

impl Sending {
    fn left_ms(&self, world: &World) -> u64 {
        self.deadline_us.saturating_sub(world.now_us) / 1_000
    }
}
