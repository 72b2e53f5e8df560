//! The simulated environment: machines, network and event queue, on one thread.
//!
//! The caller supplies clients and faults. It drives [`World::step`], which returns the events that concern
//! them.

mod addressing;
mod comparing;
mod exemptions;
mod expiry;
mod hearsay;
mod joins;
mod ledger;
mod life;
mod linking;
mod post;
mod quorums;
mod replication;
mod storage;
mod telling;
mod watching;
mod zones;

pub(crate) use addressing::AddressBook;
pub(crate) use comparing::Snapshot;
pub(crate) use quorums::{Access, quorum_of};

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use dynamo_core::durable::{Kept, Recovery};
use dynamo_core::effect::{Effects, Reply};
use dynamo_core::ids::CallId;
use dynamo_core::input::Input;
use dynamo_core::message::Envelope;
use dynamo_core::record::Record;
use dynamo_core::row::Row;
use dynamo_core::state::Declared;
use dynamo_core::store::Ticket;
use shared::id::{ClusterId, NodeId};
use shared::wire::Protocol;
use shared::wire::look::{Counters, NodeStatus};

use crate::check::Check;
use crate::clock::Clock;
use crate::digest::Digest;
use crate::disk::Disk;
use crate::event::{Alarm, Event, Local, Queue};
use crate::links::Links;
use crate::machine::{Machine, me_at, name};
use crate::mutant::Mutant;
use crate::network::{Hold, Network, Rule, Side, What};
use crate::register::Register;
use crate::rng::Rng;
use crate::setup::Setup;
use crate::sometimes::Sometimes;
use crate::trace::Trace;
use crate::witness::Witness;

/// The call by which the world itself looks at a node.
const POLL: CallId = CallId(0);

/// How often it does, in microseconds.
pub(crate) const POLL_US: u64 = 400_000;

/// How many times faster than a link a disk is.
const DISK_TO_LINK: u64 = 10;

/// What concerns whoever drives the world.
#[derive(Debug)]
pub enum Happening {
    /// A call was answered.
    Replied(CallId, Box<Reply>),
    /// An alarm went off.
    Alarm(Alarm),
    /// Something inside went on.
    Inside,
}

/// A cluster and everything around it.
#[derive(Debug)]
pub struct World {
    /// The world's time, in microseconds.
    pub now_us: u64,
    /// How many events have happened.
    pub events: u64,
    /// When a process last ended, a disk last lost anything, or a partition was last placed otherwise, in microseconds.
    pub calm_since_us: u64,
    /// Until when something arrives late that was said or held back so far, in microseconds: stragglers, and what waits for a frozen
    /// node.
    pub late_until_us: u64,
    /// How many records were sent from node to node, and how many bytes of all messages.
    pub records_sent: u64,
    /// The same in bytes, of all messages.
    pub bytes_sent: u64,
    /// Until when records are under way on each link, in microseconds, by sender and receiver.
    busy_until_us: BTreeMap<(usize, usize), u64>,
    /// The same for all messages between two zones.
    wan_busy_until_us: BTreeMap<(usize, usize), u64>,
    /// The latency of each open call from another zone, in microseconds.
    far_calls: BTreeMap<CallId, u64>,
    /// All chance.
    pub rng: Rng,
    /// Every machine.
    pub machines: Vec<Machine>,
    /// What becomes of messages.
    pub network: Network,
    /// What it is made of.
    pub setup: Setup,
    /// The declared state that the machines began with, or would be founded with.
    pub declared: Declared,
    /// What happened, how often.
    pub sometimes: Sometimes,
    /// A run as lines.
    pub trace: Trace,
    /// What the world learns behind the nodes' backs.
    pub witness: Witness,
    /// The mistake that is made.
    pub mutant: Option<Mutant>,
    /// What a node did that no node may do.
    pub misbehaviour: Option<String>,
    /// A hint that was forgotten before its owner had it.
    pub hint_lost: Option<String>,
    /// A node that called itself compared and was not.
    pub behind: Option<String>,
    /// What a change of the ring broke, and which check says so.
    pub broken: Vec<(Check, String)>,
    /// Which declared states came into force.
    pub register: Register,
    /// Whether rows were ever made unreadable: what cannot be read cannot be compared.
    pub was_damaged: bool,
    /// Whether any misfortune has begun.
    pub was_disturbed: bool,
    /// Whether nobody goes back to an older release any more.
    pub(crate) is_upgraded: bool,
    /// What consensus on keys has decided.
    ledger: BTreeMap<Row, ledger::Rounds>,
    /// The latest states of each row that has had a typed part.
    typed_states: BTreeMap<Row, VecDeque<Arc<Record>>>,
    pub(crate) exemptions: exemptions::Exemptions,
    expiries: expiry::Expiries,
    /// Rows whose clocks were ever cut short: who has seen what of them cannot be told from clocks any more.
    pub cut_rows: BTreeSet<Row>,
    /// Rows that ever forgot the id of a replaced request.
    pub forgetful_rows: BTreeSet<Row>,
    /// Hints that are being forgotten since the present owners have what they hold.
    rerouted: BTreeSet<(usize, Ticket)>,
    hold: Option<Hold>,
    /// The messages that it holds back, with their senders and receivers.
    pub(crate) held: Vec<(usize, usize, Envelope)>,
    queue: Queue,
    links: Links,
    digest: Digest,
    calls: u64,
    counters: BTreeMap<(usize, u64), Counters>,
    /// What each node said last of itself and of the others, by position.
    statuses: BTreeMap<usize, Box<NodeStatus>>,
    spare: Effects,
}

impl World {
    /// A world in which nothing runs yet.
    pub fn new(seed: u64, setup: Setup, mutant: Option<Mutant>, trace: Trace) -> Self {
        let mut rng = Rng::new(seed);
        let cluster = ClusterId(rng.draw_u128());
        let mut machines = Vec::new();
        for position in 0..setup.nodes + setup.spares {
            let mut me = me_at(position, cluster, NodeId(rng.draw()));
            if let Some(zone) = position.checked_rem(setup.zones) {
                me.zone = name(&format!("z{}", zone + 1));
            }
            let clock = Clock {
                monotonic_offset_us: rng.below(1 << 40),
                drift_ppm: rng.below(300),
                wall_offset_ms: 0,
            };
            let mut disk = Disk::new(setup.lanes, mutant);
            disk.slowness = setup.disk_slowness;
            disk.record_us = setup.record_us / DISK_TO_LINK;
            machines.push(Machine::new(me, disk, clock));
        }
        let founders = machines.iter().take(setup.nodes);
        let members: Vec<_> = founders.map(|machine| machine.me.clone()).collect();
        let declared = setup.declare(cluster, &members, &mut rng);
        if setup.founded {
            for machine in machines.iter_mut().take(setup.nodes) {
                machine.recovery = Recovery::Intact;
                machine.disk.kept = Some(Kept::of(Arc::new(declared.clone())));
            }
        }
        let mut network = Network::default();
        let usual = What::Delay { min_us: 100, max_us: setup.delay_max_us };
        network.add(Rule { from: Side::ALL, to: Side::ALL, what: usual });
        Self {
            now_us: 0,
            events: 0,
            calm_since_us: 0,
            late_until_us: 0,
            records_sent: 0,
            bytes_sent: 0,
            busy_until_us: BTreeMap::new(),
            wan_busy_until_us: BTreeMap::new(),
            far_calls: BTreeMap::new(),
            rng,
            machines,
            network,
            setup,
            declared,
            sometimes: Sometimes::default(),
            trace,
            witness: Witness::default(),
            mutant,
            misbehaviour: None,
            hint_lost: None,
            behind: None,
            broken: Vec::new(),
            register: Register::default(),
            was_damaged: false,
            was_disturbed: false,
            is_upgraded: false,
            ledger: BTreeMap::new(),
            typed_states: BTreeMap::new(),
            exemptions: exemptions::Exemptions::default(),
            expiries: expiry::Expiries::default(),
            cut_rows: BTreeSet::new(),
            forgetful_rows: BTreeSet::new(),
            rerouted: BTreeSet::new(),
            hold: None,
            held: Vec::new(),
            queue: Queue::default(),
            links: Links::default(),
            digest: Digest::default(),
            calls: 0,
            counters: BTreeMap::new(),
            statuses: BTreeMap::new(),
            spare: Effects::default(),
        }
    }

    /// Lets the next thing happen; `None`: nothing is arranged.
    pub fn step(&mut self) -> Option<Happening> {
        let (at_us, event) = self.queue.pop()?;
        self.now_us = self.now_us.max(at_us);
        self.events += 1;
        self.digest.absorb(at_us);
        Some(match event {
            Event::Local { machine, life, what } => {
                self.local(machine, life, what);
                Happening::Inside
            }
            Event::Rise(pair) => {
                self.rise(pair);
                Happening::Inside
            }
            Event::Fall(pair) => {
                self.fall(pair);
                Happening::Inside
            }
            Event::Replied(call, reply) => Happening::Replied(call, reply),
            Event::Alarm(alarm) => Happening::Alarm(alarm),
        })
    }

    /// One number for everything that has happened.
    pub fn hash(&self) -> u64 {
        self.digest.value()
    }

    /// Takes something that a driver learnt into the hash.
    pub fn absorb(&mut self, number: u64) {
        self.digest.absorb(number);
    }

    /// Arranges to be called in so many microseconds.
    pub fn alarm(&mut self, in_us: u64, alarm: Alarm) {
        self.queue.push(self.now_us + in_us, Event::Alarm(alarm));
    }

    /// Sends a client's, an onlooker's or an administrator's question to a machine. It may never be answered.
    pub fn ask(&mut self, machine: usize, question: impl FnOnce(CallId) -> Input) -> CallId {
        self.ask_in(0, machine, question)
    }

    fn ask_in(&mut self, latency_us: u64, machine: usize, question: impl FnOnce(CallId) -> Input) -> CallId {
        let call = self.next_call();
        let delay_us = latency_us + self.rng.between(50, 800);
        let life = self.machine(machine).life;
        self.arrange(machine, life, delay_us, Local::Ask(Box::new(question(call))));
        call
    }

    fn next_call(&mut self) -> CallId {
        self.calls += 1;
        CallId(self.calls)
    }

    /// A machine.
    pub fn machine(&self, position: usize) -> &Machine {
        self.machines.get(position).expect("a position of a machine")
    }

    /// A machine, to be changed.
    pub fn machine_mut(&mut self, position: usize) -> &mut Machine {
        self.machines.get_mut(position).expect("a position of a machine")
    }

    /// Where the machine of a node is.
    pub fn position_of(&self, node: NodeId) -> Option<usize> {
        self.machines.iter().position(|machine| machine.me.node == node)
    }

    fn deliver_at(&mut self, machine: usize, life: u64, at_us: u64, (protocol, bytes): (Protocol, Bytes)) {
        self.late_until_us = self.late_until_us.max(at_us);
        self.arrange(machine, life, at_us - self.now_us, Local::Deliver(protocol, bytes));
    }

    fn arrange(&mut self, machine: usize, life: u64, in_us: u64, what: Local) {
        self.queue.push(self.now_us + in_us, Event::Local { machine, life, what });
    }
}
