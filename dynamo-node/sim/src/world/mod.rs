//! The simulated environment: machines, network and event queue, on one thread.
//!
//! The caller supplies clients and faults. It drives [`World::step`], which returns the events that concern
//! them.

mod addressing;
mod authors;
mod catch_up;
mod connections;
mod consensus;
mod coordination;
mod delivery;
mod dispatch;
mod distance;
pub(crate) mod exemptions;
mod joins;
mod lanes;
mod lifecycle;
mod loss_periods;
mod losses;
mod moments;
mod outcomes;
mod replication;
mod ring_checks;
mod sites;
mod status_checks;
mod storage;
mod streams;
mod warnings;
mod zones;

pub(crate) use addressing::AddressBook;
pub(crate) use authors::Authored;
pub(crate) use catch_up::Snapshot;
pub(crate) use exemptions::low_quorums::{Access, quorum_of};
pub(crate) use losses::RowLosses;
pub(crate) use streams::Impairment;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use dynamo_core::durable::{PersistentState, Recovery};
use dynamo_core::ids::CallId;
use dynamo_core::interface::effect::{Effects, Reply};
use dynamo_core::interface::input::Input;
use dynamo_core::interface::message::Envelope;
use dynamo_core::metadata::ClusterMetadata;
use dynamo_core::record::Record;
use dynamo_core::record::row::Row;
use dynamo_core::store::Ticket;
use dynamo_types::id::{ClusterId, NodeId};
use dynamo_types::wire::Protocol;
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::status::Counters;

use crate::check::Check;
use crate::clock::Clock;
use crate::coverage::Coverage;
use crate::digest::Digest;
use crate::disk::Disk;
use crate::event::{Alarm, Event, Local, Queue};
use crate::fault::Moment;
use crate::links::Links;
use crate::machine::{Machine, identity_at, name};
use crate::mutant::Mutant;
use crate::network::{Hold, Network, NetworkFault, Rule, Side};
use crate::observer::Observer;
use crate::registry::Registry;
use crate::rng::Rng;
use crate::setup::Setup;
use crate::trace::Trace;

/// The call id of the simulator's own status requests.
const POLL: CallId = CallId(0);

/// The interval between those requests.
pub(crate) const POLL_US: u64 = 400_000;

/// How many times faster than a link a disk is.
const DISK_TO_LINK: u64 = 10;

/// The result of a step, for the driver.
#[derive(Debug)]
pub enum StepResult {
    Replied(CallId, Box<Reply>),
    Alarm(Alarm),
    /// An internal event that needs no action.
    Internal,
}

/// A simulated cluster and its environment.
#[derive(Debug)]
pub struct World {
    /// The simulated time.
    pub now_us: u64,
    /// How many events have happened.
    pub events: u64,
    /// The time of the last crash, data loss or placement change.
    pub stable_since_us: u64,
    /// The time by which all delayed messages and all events for paused nodes will have been delivered.
    pub late_until_us: u64,
    /// The number of records sent between nodes.
    pub records_sent: u64,
    /// The total size of all peer messages.
    pub bytes_sent: u64,
    /// When each link finishes sending its queued records, by sender and receiver.
    busy_until_us: BTreeMap<(usize, usize), u64>,
    pub(crate) lanes: lanes::Lanes,
    streams: streams::Streams,
    pub(crate) coordination: coordination::Coordination,
    pub(crate) authors: authors::Authors,
    /// The latency of each open call from another zone, in microseconds.
    far_calls: BTreeMap<CallId, u64>,
    /// The source of all randomness.
    pub rng: Rng,
    pub machines: Vec<Machine>,
    pub network: Network,
    pub setup: Setup,
    /// The initial cluster metadata, or the template for bootstrap.
    pub metadata: ClusterMetadata,
    pub coverage: Coverage,
    pub trace: Trace,
    pub observer: Observer,
    pub mutant: Option<Mutant>,
    /// The first violation of `Check::Conduct`.
    pub contract_violation: Option<String>,
    /// A hint that was deleted before its owner had it.
    pub hint_lost: Option<String>,
    /// A node that falsely claimed to have caught up.
    pub behind: Option<String>,
    /// Other violations that the driver has not collected yet.
    pub pending_violations: Vec<(Check, String)>,
    pub registry: Registry,
    losses: losses::Losses,
    /// The protocol events of the latest step, with their machines.
    pub(crate) moments: Vec<(Moment, usize)>,
    /// Whether any fault has been injected.
    pub had_faults: bool,
    /// Whether downgrades have stopped.
    pub(crate) is_upgraded: bool,
    /// The proposals and decisions of per-key consensus.
    consensus: BTreeMap<Row, consensus::Rounds>,
    /// The latest states of each row that has had a typed part.
    typed_states: BTreeMap<Row, VecDeque<Arc<Record>>>,
    voiding: exemptions::consensus::Voiding,
    pub(crate) clock_errors: exemptions::clocks::ClockErrors,
    warnings: warnings::Warnings,
    /// Rows whose clocks were ever truncated, and so do not fully reflect causality.
    pub truncated_rows: BTreeSet<Row>,
    /// When each row last dropped a superseded request id.
    pub overflowed_rows: BTreeMap<Row, u64>,
    /// Pending hint deletions that are safe because the current owners have the data.
    rerouted: BTreeSet<(usize, Ticket)>,
    hold: Option<Hold>,
    /// The messages that `hold` has intercepted, with their senders and receivers.
    pub(crate) held: Vec<(usize, usize, Envelope)>,
    queue: Queue,
    links: Links,
    digest: Digest,
    calls: u64,
    counters: BTreeMap<(usize, u64), Counters>,
    /// Each node's latest status, by machine index.
    statuses: BTreeMap<usize, Box<NodeReport>>,
    spare: Effects,
}

impl World {
    /// Creates the machines without starting them.
    pub fn new(seed: u64, setup: Setup, mutant: Option<Mutant>, trace: Trace) -> Self {
        let mut rng = Rng::new(seed);
        let cluster = ClusterId(rng.draw_u128());
        let mut machines = Vec::new();
        for position in 0..setup.nodes + setup.spares {
            machines.push(new_machine(position, cluster, &setup, mutant, &mut rng));
        }
        let founders = machines.iter().take(setup.nodes);
        let members: Vec<_> = founders.map(|machine| machine.me.clone()).collect();
        let metadata = setup.initial_metadata(cluster, &members, &mut rng);
        if setup.founded {
            for machine in machines.iter_mut().take(setup.nodes) {
                machine.recovery = Recovery::Intact;
                machine.disk.persisted = Some(PersistentState::of(Arc::new(metadata.clone())));
            }
        }
        let mut network = Network::default();
        let usual = NetworkFault::Delay { min_us: 100, max_us: setup.delay_max_us };
        network.add(Rule { from: Side::ALL, to: Side::ALL, what: usual });
        Self {
            now_us: 0,
            events: 0,
            stable_since_us: 0,
            late_until_us: 0,
            records_sent: 0,
            bytes_sent: 0,
            busy_until_us: BTreeMap::new(),
            lanes: lanes::Lanes::default(),
            streams: streams::Streams::default(),
            coordination: coordination::Coordination::default(),
            authors: authors::Authors::default(),
            far_calls: BTreeMap::new(),
            rng,
            machines,
            network,
            setup,
            metadata,
            coverage: Coverage::default(),
            trace,
            observer: Observer::default(),
            mutant,
            contract_violation: None,
            hint_lost: None,
            behind: None,
            pending_violations: Vec::new(),
            registry: Registry::default(),
            losses: losses::Losses::default(),
            moments: Vec::new(),
            had_faults: false,
            is_upgraded: false,
            consensus: BTreeMap::new(),
            typed_states: BTreeMap::new(),
            voiding: exemptions::consensus::Voiding::default(),
            clock_errors: exemptions::clocks::ClockErrors::default(),
            warnings: warnings::Warnings::default(),
            truncated_rows: BTreeSet::new(),
            overflowed_rows: BTreeMap::new(),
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

    /// Runs the next event. `None` if the queue is empty.
    pub fn step(&mut self) -> Option<StepResult> {
        let (at_us, event) = self.queue.pop()?;
        self.now_us = self.now_us.max(at_us);
        self.events += 1;
        self.digest.absorb(at_us);
        self.moments.clear();
        self.note_repairs();
        Some(match event {
            Event::Local { machine, incarnation, what } => {
                self.local(machine, incarnation, what);
                StepResult::Internal
            }
            Event::Connect(pair) => {
                self.connect(pair);
                StepResult::Internal
            }
            Event::Disconnect(pair) => {
                self.disconnect(pair);
                StepResult::Internal
            }
            Event::Replied(call, reply) => StepResult::Replied(call, reply),
            Event::Alarm(alarm) => StepResult::Alarm(alarm),
        })
    }

    /// A hash of all events so far.
    pub fn hash(&self) -> u64 {
        self.digest.value()
    }

    /// Adds one of the driver's observations to the hash.
    pub fn absorb(&mut self, number: u64) {
        self.digest.absorb(number);
    }

    /// Sets an alarm that fires after `in_us`.
    pub fn alarm(&mut self, in_us: u64, alarm: Alarm) {
        self.queue.push(self.now_us + in_us, Event::Alarm(alarm));
    }

    /// Sends a client, status or admin request to a machine. It may never get a reply.
    pub fn ask(&mut self, machine: usize, question: impl FnOnce(CallId) -> Input) -> CallId {
        self.ask_in(0, machine, question)
    }

    /// [`Self::ask`] by the node's own gateway.
    pub(crate) fn ask_in_process(
        &mut self,
        machine: usize,
        question: impl FnOnce(CallId) -> Input,
    ) -> CallId {
        let call = self.next_call();
        self.local(machine, self.machine(machine).incarnation, Local::Ask(Box::new(question(call))));
        call
    }

    fn ask_in(&mut self, latency_us: u64, machine: usize, question: impl FnOnce(CallId) -> Input) -> CallId {
        let call = self.next_call();
        let delay_us = latency_us + self.rng.between(50, 800);
        let incarnation = self.machine(machine).incarnation;
        self.schedule_event(machine, incarnation, delay_us, Local::Ask(Box::new(question(call))));
        call
    }

    fn next_call(&mut self) -> CallId {
        self.calls += 1;
        CallId(self.calls)
    }

    pub fn machine(&self, position: usize) -> &Machine {
        self.machines.get(position).expect("a position of a machine")
    }

    pub fn machine_mut(&mut self, position: usize) -> &mut Machine {
        self.machines.get_mut(position).expect("a position of a machine")
    }

    /// The index of a node's machine.
    pub fn position_of(&self, node: NodeId) -> Option<usize> {
        self.machines.iter().position(|machine| machine.me.node == node)
    }

    /// The machines that own a row, in order.
    pub(crate) fn owners_of(&self, row: &Row) -> impl Iterator<Item = usize> {
        let state = self.current_state();
        state
            .ring
            .owners(state.partitions.of(row.token()))
            .iter()
            .filter_map(|&owner| self.position_of(owner))
    }

    fn deliver_at(
        &mut self,
        machine: usize,
        incarnation: u64,
        at_us: u64,
        (protocol, bytes): (Protocol, Bytes),
    ) {
        self.late_until_us = self.late_until_us.max(at_us);
        self.schedule_event(machine, incarnation, at_us - self.now_us, Local::Deliver(protocol, bytes));
    }

    fn schedule_event(&mut self, machine: usize, incarnation: u64, in_us: u64, what: Local) {
        self.queue.push(self.now_us + in_us, Event::Local { machine, incarnation, what });
    }
}

fn new_machine(
    position: usize,
    cluster: ClusterId,
    setup: &Setup,
    mutant: Option<Mutant>,
    rng: &mut Rng,
) -> Machine {
    let mut me = identity_at(position, cluster, NodeId(rng.draw()));
    if setup.zones > 0 {
        me.zone = name(&format!("z{}", setup.zone_of(position) + 1));
    }
    let clock =
        Clock { monotonic_offset_us: rng.below(1 << 40), drift_ppm: rng.below(300), wall_offset_ms: 0 };
    let mut disk = Disk::new(setup.lanes, mutant);
    disk.slowness = setup.disk_slowness;
    disk.record_us = setup.record_us / DISK_TO_LINK;
    Machine::new(me, disk, clock)
}
