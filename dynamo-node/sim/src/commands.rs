//! Clients that run the gateway's commands on last-writer-wins keys, through any node and with skewed clocks.
//!
//! Where writes are ordered, DEL and EXPIRE are updates. Elsewhere [`dynamo_core::gateway`] makes a read and a put of them.
//! A silent node is retried elsewhere, as the Rust client does, which leaves late duplicates behind.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_core::gateway::{Command, Condition, Entry, Expiry, Next, Retries};
use dynamo_core::ids::CallId;
use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::input::Input;
use dynamo_core::record::row::Row;
use dynamo_types::error::{Failure, Outcome};
use dynamo_types::id::RequestId;
use dynamo_types::key::{Key, Value};
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::client::{Get, Got, Put};
use dynamo_types::wire::rpc::{Answer, Request, Stamping, Verb};
use dynamo_types::wire::update::{self, Convergent, Output, Update, Updated};

use crate::check::sequential::{Change, Observation, Stored, contradiction};
use crate::check::{Check, Violation};
use crate::clock::EPOCH_MS;
use crate::event::Alarm;
use crate::mutant::Mutant;
use crate::setup::LWW;
use crate::world::exemptions::clocks;
use crate::world::{Access, World};

/// Clients change keys this often, so that a key rests long enough for its tombstone to be purged.
const KEY_PERIOD_US: u64 = 7_000_000;

const TIMEOUT_MS: u32 = 1_200;
const TIMEOUT_US: u64 = TIMEOUT_MS as u64 * 1_000;

/// Operation n sets a TTL of n such units. They are so long that the number can be read back whatever the clocks do.
const TTL_UNIT_MS: u64 = 1 << 44;

#[derive(Debug)]
struct Operation {
    number: u64,
    key: u64,
    began_us: u64,
    machine: usize,
    /// Decided after the read. `None` for a GET, or once the put is in flight.
    command: Option<Command>,
}

/// A request of an operation.
#[derive(Debug)]
struct Running {
    operation: Operation,
    retries: Retries,
    /// `None` during a pause.
    call: Option<CallId>,
}

#[derive(Debug, Default)]
struct KeyHistory {
    /// By operation.
    changes: BTreeMap<u64, Change>,
    reads: Vec<Observation>,
    /// When each update of the TTL with an unknown outcome began, and that TTL. It may apply to any value.
    unknown_ttls: Vec<(u64, Option<u64>)>,
    /// The puts that were outranked by something that their coordinator had missed.
    outranked_elsewhere: BTreeSet<u64>,
}

impl KeyHistory {
    fn possible_changes(&self, has_sites: bool) -> Vec<Change> {
        let values = self
            .changes
            .values()
            .filter(|change| !change.changes_ttl_only)
            .filter_map(|change| change.result);
        let unknown = values.flat_map(|stored| {
            self.unknown_ttls.iter().map(move |&(began_us, ttl)| Change {
                began_us,
                acknowledged_us: None,
                result: Some(Stored { ttl, ..stored }),
                changes_ttl_only: true,
            })
        });
        let mut changes: Vec<_> = self.changes.values().copied().chain(unknown).collect();
        if has_sites {
            changes.extend(clocks::renewals_of_unseen_puts(&self.changes));
        }
        changes
    }

    fn note_update(&mut self, operation: &Operation, result: &Result<Answer, Failure>, ended_us: u64) {
        let &Operation { number, began_us, command: Some(ref command), .. } = operation else { return };
        let change = match (result, command) {
            (Ok(Answer::Updated(updated)), _) => {
                let found = stored_before(updated);
                self.reads.push(Observation { began_us, ended_us, found });
                expected(command, operation, found)
                    .map(|change| Change { acknowledged_us: Some(ended_us), ..change })
            }
            (Err(failure), _) if failure.outcome() == Outcome::Unchanged => None,
            (_, Command::Expire(expiry, _)) => {
                return self.unknown_ttls.push((began_us, (*expiry != Expiry::Never).then_some(number)));
            }
            _ => expected(command, operation, None),
        };
        self.changes.extend(change.map(|change| (number, change)));
    }
}

/// The clients and their histories.
#[derive(Debug, Default)]
pub(crate) struct Commands {
    /// Keyed by the alarm that each client waits for. `None` for an idle client.
    clients: BTreeMap<u64, Option<Running>>,
    alarms: u64,
    operations: u64,
    keys: BTreeMap<u64, KeyHistory>,
}

impl Commands {
    pub(crate) fn start(&mut self, world: &mut World, clients: usize) {
        (0..clients).for_each(|_| self.think(world));
    }

    pub(crate) fn alarm(&mut self, world: &mut World, alarm: u64, may_begin: bool) {
        match self.clients.remove(&alarm) {
            Some(None) if may_begin => self.begin(world),
            Some(Some(running @ Running { call: None, .. })) => self.attempt(world, running),
            Some(Some(mut running)) => {
                running.operation.machine = any_member(world);
                self.answered(world, running, Err(Failure::OutcomeUnknown { needed: 1, reached: 0 }));
            }
            _ => {}
        }
    }

    pub(crate) fn on_reply(&mut self, world: &mut World, call: CallId, reply: &Reply) {
        let awaits =
            |client: &Option<Running>| client.as_ref().is_some_and(|running| running.call == Some(call));
        let waiting = self.clients.extract_if(.., |_, client| awaits(client)).next();
        if let (Some((_, Some(running))), Reply::Client(response)) = (waiting, reply) {
            self.answered(world, running, response.result.clone());
        }
    }

    /// Reads every key once more, after healing.
    pub(crate) fn read_all(&mut self, world: &mut World) {
        for key in self.keys.keys().copied().collect::<Vec<_>>() {
            let operation = Operation {
                number: 0,
                key,
                began_us: world.now_us,
                machine: any_member(world),
                command: None,
            };
            self.read(world, operation);
        }
    }

    /// While a copy of a key is missing, the owner that two quorums share may lack a write. So a write in that time
    /// counts as one with an unknown outcome, and a read is not checked.
    pub(crate) fn check(&self, world: &mut World) -> Option<Violation> {
        self.keys.iter().find_map(|(key, history)| {
            let row = Row::new(LWW, key_of(*key));
            let losses = world.losses_of(&row);
            let end_us = world.beyond_repair_us(&row);
            let is_excused =
                |began_us, ended_us| ended_us >= end_us || losses.may_hide_writes(began_us, ended_us);
            let has_sites = world.setup.sites.iter().any(|&site| site > 0);
            let mut changes = history.possible_changes(has_sites);
            let mut reads = history.reads.clone();
            if has_sites {
                for put in history.outranked_elsewhere.iter().filter_map(|put| history.changes.get(put)) {
                    clocks::excuse_missed_ttl(put, &changes, &mut reads);
                }
            }
            let answered =
                |changes: &[Change]| changes.iter().filter(|change| change.acknowledged_us.is_some()).count();
            let all = reads.len() + answered(&changes);
            for Change { began_us, acknowledged_us, .. } in &mut changes {
                acknowledged_us.take_if(|ended_us| is_excused(*began_us, *ended_us));
            }
            reads.retain(|read| !is_excused(read.began_us, read.ended_us));
            world.coverage.add_operations(all, reads.len() + answered(&changes));
            reads.iter().find_map(|read| {
                world.coverage.count("command checked against the sequential model");
                let message = format!("{}: {}", key_of(*key), contradiction(&changes, read)?);
                Some(Violation { check: Check::Sequential, at_us: read.ended_us, message })
            })
        })
    }

    fn begin(&mut self, world: &mut World) {
        self.operations += 1;
        let number = self.operations;
        let value = Value::from(number.to_string());
        let ttl = Expiry::After(number * TTL_UNIT_MS);
        let command = match world.rng.below(12) {
            0..2 => Some(Command::Set { value, expiry: Some(Expiry::Never), context: None }),
            2..4 => Some(Command::Set { value, expiry: Some(ttl), context: None }),
            4 => Some(Command::Delete),
            5 => Some(Command::TAKE),
            6..9 => Some(Command::Expire(ttl, Condition::Always)),
            9 => Some(Command::Expire(Expiry::Never, Condition::HasTtl)),
            _ => None,
        };
        let key = world.now_us / KEY_PERIOD_US % 2;
        let operation =
            Operation { number, key, began_us: world.now_us, machine: any_member(world), command };
        let write = operation.command.as_ref().and_then(as_update);
        if let Some(write) = write
            && is_ordered(world, operation.machine)
            && !world.setup.has_commands_as_puts
        {
            self.update(world, operation, write);
        } else if operation.command.as_ref().is_none_or(Command::reads_first) {
            self.read(world, operation);
        } else {
            self.write(world, operation, None);
        }
    }

    fn update(&mut self, world: &mut World, operation: Operation, write: update::Operation) {
        let mut quorums = Convergent::default();
        let majority = world.scale().n() / 2 + 1;
        [quorums.r, quorums.w] = [Access::Read, Access::Write].map(|access| world.at_least(access, majority));
        quorums.strict = Some(true);
        let mut update = Update::new(
            LWW,
            key_of(operation.key),
            vec![update::Operation::Get, update::Operation::GetExpiry, write],
        );
        update.convergent = Some(quorums);
        update.allows_resets = true;
        let id = RequestId(world.rng.draw_u128());
        let now_ms = cluster_time(world, operation.machine);
        let retries = Retries::new(Request::new(id, now_ms, TIMEOUT_MS, Verb::Update(update)));
        self.attempt(world, Running { operation, retries, call: None });
    }

    fn read(&mut self, world: &mut World, operation: Operation) {
        let r = world.at_least(Access::Read, 2);
        let get = Get { bucket: LWW, key: key_of(operation.key), r, strict: Some(true) };
        let request =
            Request::new(RequestId(0), skewed_time(world, operation.machine), TIMEOUT_MS, Verb::Get(get));
        self.attempt(world, Running { operation, retries: Retries::new(request), call: None });
    }

    fn write(&mut self, world: &mut World, mut operation: Operation, got: Option<&Got>) {
        let Some(command) = operation.command.take() else { return self.think(world) };
        let now_ms = skewed_time(world, operation.machine);
        let change = expected(&command, &operation, got.and_then(stored));
        let mutation = command
            .decide(got, ConflictPolicy::Lww, now_ms * 1_000)
            .expect("last-writer-wins leaves one sibling");
        let changes = &mut self.keys.entry(operation.key).or_default().changes;
        let Some(mutation) = mutation else {
            changes.extend(
                change.map(|change| {
                    (operation.number, Change { acknowledged_us: Some(world.now_us), ..change })
                }),
            );
            return self.think(world);
        };
        changes.extend(change.map(|change| (operation.number, change)));
        let stamping = if world.mutant == Some(Mutant::TtlChangeIsAWrite) {
            Stamping::At(now_ms * 1_000)
        } else {
            mutation.stamping
        };
        // Writes are ordered only if their quorums overlap (rule P5).
        let w = world.at_least(Access::Write, world.scale().n() / 2 + 1);
        let put = Put { w, strict: Some(true), ..mutation.into_put(LWW, key_of(operation.key)) };
        let mut request = Request::new(RequestId(world.rng.draw_u128()), now_ms, TIMEOUT_MS, Verb::Put(put));
        request.options.stamping = stamping;
        self.attempt(world, Running { operation, retries: Retries::new(request), call: None });
    }

    fn attempt(&mut self, world: &mut World, mut running: Running) {
        let Operation { number, machine, .. } = running.operation;
        let request = running.retries.request(running.operation.left_ms(world));
        world.trace.line(world.now_us, Some(machine), || format!("command {number}: {request:?}"));
        let intake = running.retries.intake();
        running.call = Some(world.ask(machine, |call| Input::Request(call, request, intake)));
        let timeout_us = world.rng.between(60_000, 700_000);
        self.wait(world, timeout_us, Some(running));
    }

    fn answered(&mut self, world: &mut World, mut running: Running, result: Result<Answer, Failure>) {
        let Operation { number, key, began_us, .. } = running.operation;
        world.trace.line(world.now_us, None, || format!("command {number}: {result:?}"));
        world.coverage.add("write outranked", matches!(result, Ok(Answer::Outranked(_))).into());
        let history = self.keys.entry(key).or_default();
        let request = running.retries.request(0);
        let is_update = matches!(request.verb, Verb::Update(_));
        if matches!(result, Ok(Answer::Outranked(_))) && world.coordination.unopposed.contains(&request.id) {
            history.outranked_elsewhere.insert(number);
        }
        match running.retries.next(result, running.operation.left_ms(world)) {
            Next::Again(pause_ms) => {
                return self.wait(world, pause_ms * 1_000, Some(Running { call: None, ..running }));
            }
            Next::Done(result) if is_update => history.note_update(&running.operation, &result, world.now_us),
            Next::Done(Ok(Answer::Got(got))) => {
                history.reads.push(Observation { began_us, ended_us: world.now_us, found: stored(&got) });
                return self.write(world, running.operation, Some(&got));
            }
            Next::Done(Ok(_)) => {
                history
                    .changes
                    .entry(number)
                    .and_modify(|change| change.acknowledged_us = Some(world.now_us));
            }
            Next::Done(Err(failure)) if failure.outcome() == Outcome::Unchanged => {
                history.changes.remove(&number);
            }
            Next::Done(Err(_)) => {}
        }
        self.think(world);
    }

    fn think(&mut self, world: &mut World) {
        let longest_us = world.rng.pick(&[2_000, 2_000, 600_000]);
        let think_us = world.rng.between(1, longest_us);
        self.wait(world, think_us, None);
    }

    fn wait(&mut self, world: &mut World, for_us: u64, client: Option<Running>) {
        self.alarms += 1;
        self.clients.insert(self.alarms, client);
        world.alarm(for_us, Alarm::Command(self.alarms));
    }
}

impl Operation {
    fn left_ms(&self, world: &World) -> u64 {
        (self.began_us + TIMEOUT_US).saturating_sub(world.now_us) / 1_000
    }
}

/// What a single Redis server would do with a command, given what the key holds.
fn expected(command: &Command, operation: &Operation, before: Option<Stored>) -> Option<Change> {
    let ttl = |expiry| (expiry != Expiry::Never).then_some(operation.number);
    let (result, changes_ttl_only) = match *command {
        Command::Set { expiry, .. } => {
            (Some(Stored { value: operation.number, ttl: expiry.and_then(ttl) }), false)
        }
        Command::Delete => (None, false),
        Command::Expire(Expiry::At(0), _) => before.map(|_| (None, false))?,
        Command::Expire(_, Condition::HasTtl) if before?.ttl.is_none() => return None,
        Command::Expire(expiry, _) => (Some(Stored { ttl: ttl(expiry), ..before? }), true),
    };
    Some(Change { began_us: operation.began_us, acknowledged_us: None, result, changes_ttl_only })
}

fn stored(got: &Got) -> Option<Stored> {
    let entry = Entry::of(got).expect("last-writer-wins leaves one sibling")?;
    Some(parse(&entry.value, entry.expires_ms))
}

fn stored_before(updated: &Updated) -> Option<Stored> {
    match updated.results.as_slice() {
        [Ok(Output::Value(value)), Ok(Output::Expires(at_ms)), _] => Some(parse(value, *at_ms)),
        _ => None,
    }
}

fn parse(value: &Value, expires_ms: Option<u64>) -> Stored {
    Stored {
        value: String::from_utf8_lossy(value.as_bytes()).parse().expect("every value is a number"),
        ttl: expires_ms.map(|at_ms| (at_ms + TTL_UNIT_MS / 2 - EPOCH_MS) / TTL_UNIT_MS),
    }
}

/// [`Command::TAKE`] has no such form. It stands for a client that deletes what it has read.
fn as_update(command: &Command) -> Option<update::Operation> {
    match *command {
        Command::Delete => Some(update::Operation::Delete),
        Command::Set { .. } | Command::Expire(Expiry::At(0), _) => None,
        Command::Expire(expiry, condition) => Some(update::Operation::Expire(expiry, condition)),
    }
}

/// A stopped gateway chooses nothing. Its client ends up at another, which knows the cluster.
pub(crate) fn is_ordered(world: &World, position: usize) -> bool {
    let metadata = world.machine(position).node.as_ref().and_then(|node| node.metadata());
    metadata.map_or(world.current_state(), |metadata| &metadata.state).is_ordered(LWW)
}

fn key_of(number: u64) -> Key {
    Key::new(format!("command-{number}")).expect("a short key")
}

/// With local quorums, a member of site 0.
pub(crate) fn any_member(world: &mut World) -> usize {
    member_in(world, 0)
}

/// # Panics
/// If the site has no member.
pub(crate) fn member_in(world: &mut World, site: usize) -> usize {
    let members = world.members_in(site);
    world.rng.pick(&members)
}

/// A node's cluster time, with a skew that is too small to be corrected.
pub(crate) fn skewed_time(world: &mut World, position: usize) -> u64 {
    cluster_time(world, position)
        .saturating_add_signed(world.rng.pick(&[0, 0, 0, 0, 2, -2, 20, -20, 300, -4_000]))
}

pub(crate) fn cluster_time(world: &World, position: usize) -> u64 {
    let machine = world.machine(position);
    let now = machine.now(world.now_us);
    machine.node.as_ref().map_or(now.wall, |node| node.cluster_time(now)).0
}
