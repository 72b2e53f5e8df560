//! Three healthy nodes on a simulated clock, which count the work of client requests.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use dynamo_core::config::Config;
use dynamo_core::durable::{Durable, NodeIdentity, Recovery};
use dynamo_core::ids::{CallId, ShardCount};
use dynamo_core::interface::effect::{Effect, Effects, Reply};
use dynamo_core::interface::input::{Input, shard_of_body};
use dynamo_core::interface::message::Envelope;
use dynamo_core::metadata::ClusterMetadata;
use dynamo_core::node::Node;
use dynamo_core::store::op::Minters;
use dynamo_core::store::{MemoryStore, Outcome, StoreOp, Ticket, answer, run};
use dynamo_core::time::{Instant, Now, Timestamp};
use dynamo_types::id::{Boot, ClusterId, NodeId};
use dynamo_types::level::Durability;
use dynamo_types::quorum::Quorum;
use dynamo_types::token::Partitions;
use dynamo_types::wire::admin::{Init, InitMember};
use dynamo_types::wire::cluster::Program;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::plan::Author;
use dynamo_types::wire::protocol::{Protocol, decode_from, encode_for};

const LINK_US: u64 = 100;
const STORE_US: u64 = 20;
const SYNC_US: u64 = 500;

/// Totals of all nodes, without background work.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct Counts {
    pub(crate) messages: u64,
    pub(crate) message_bytes: u64,
    pub(crate) store_reads: u64,
    pub(crate) store_writes: u64,
    pub(crate) allocations: u64,
    pub(crate) allocated_bytes: u64,
}

impl Counts {
    fn allocations_of<T>(&mut self, work: impl FnOnce() -> T) -> T {
        let mut result = None;
        let counted = allocation_counter::measure(|| result = Some(work()));
        self.allocations += counted.count_total;
        self.allocated_bytes += counted.bytes_total;
        result.unwrap()
    }
}

struct Machine {
    node: Node,
    store: MemoryStore,
    minters: Minters,
}

/// Why an input exists. Its effects inherit that.
#[derive(Clone, Copy)]
enum Cause {
    Request,
    Background,
}

#[derive(Default)]
pub(crate) struct Cluster {
    now_us: u64,
    machines: BTreeMap<NodeId, Machine>,
    /// By arrival time and sequence number.
    queue: BTreeMap<(u64, u64), (NodeId, Input, Cause)>,
    sequence: u64,
    /// Reused, as in the daemon.
    effects: Effects,
    /// By cause.
    counts: [Counts; 2],
    pub(crate) replies: Vec<(CallId, Reply)>,
}

impl Cluster {
    /// Bootstraps a cluster with the default configuration and quorums.
    pub(crate) fn new() -> Self {
        let mut cluster = Self { now_us: 1_800_000_000_000_000, ..Self::default() };
        let members = (1..=3).map(|number| cluster.start(number)).collect();
        cluster.command(Command::Init(Init {
            name: "budgets".parse().unwrap(),
            quorum: Quorum::DEFAULT,
            partitions: Partitions::new(16).unwrap(),
            strict: false,
            durability: Durability::Synced,
            value_bytes_max: dynamo_types::key::VALUE_BYTES_MAX as u64,
            buckets: Vec::new(),
            members,
        }));
        cluster
    }

    fn start(&mut self, number: u8) -> InitMember {
        let id = NodeId(number.into());
        let me = NodeIdentity {
            cluster: ClusterId(7),
            node: id,
            name: format!("node-{number}").parse().unwrap(),
            address: SocketAddr::from(([127, 0, 0, number], 7000)),
            zone: "zone".parse().unwrap(),
            program: Program::this(),
        };
        let member = InitMember {
            node: id,
            name: me.name.clone(),
            address: me.address,
            zone: me.zone.clone(),
            weight: 1,
        };
        let durable =
            Durable { boot: Boot(1), recovery: Recovery::Fresh, persisted: None, actors: Vec::new() };
        let node = Node::new(self.now(), me, Config::default(), durable, [number; 32], &mut self.effects);
        self.machines
            .insert(id, Machine { node, store: MemoryStore::default(), minters: Minters::default() });
        self.perform(id, Cause::Background);
        member
    }

    pub(crate) fn command(&mut self, command: Command) {
        let author = Author { name: "admin".to_owned(), serial: "01".to_owned() };
        self.enqueue(0, NodeId(1), Input::Command(CallId(0), author, command), Cause::Background);
        self.run_for(3_000_000);
        let reply = self.replies.pop();
        assert!(matches!(reply, Some((_, Reply::Command(Ok(_))))), "{reply:?}");
    }

    pub(crate) fn metadata(&self) -> &ClusterMetadata {
        self.machines[&NodeId(1)].node.metadata().unwrap()
    }

    pub(crate) fn now(&self) -> Now {
        Now { monotonic: Instant(self.now_us), wall: Timestamp(self.now_us / 1000) }
    }

    pub(crate) fn submit(&mut self, node: NodeId, request: Input) {
        self.enqueue(0, node, request, Cause::Request);
    }

    pub(crate) fn take_counts(&mut self) -> Counts {
        std::mem::take(&mut self.counts)[Cause::Request as usize]
    }

    /// Delivers the inputs that arrive in this time. Timers fire on whole milliseconds, as in the daemon.
    pub(crate) fn run_for(&mut self, us: u64) {
        let end = self.now_us + us;
        while self.now_us < end {
            let until = (self.now_us + 1).next_multiple_of(1000).min(end);
            while let Some(entry) = self.queue.first_entry().filter(|entry| entry.key().0 <= until) {
                let ((due, _), (node, input, cause)) = entry.remove_entry();
                self.now_us = due;
                self.handle(node, input, cause);
            }
            self.now_us = until;
            if !until.is_multiple_of(1000) {
                return;
            }
            for node in (1..=3).map(NodeId) {
                if self.machines[&node].node.deadline().is_some_and(|deadline| deadline.0 <= until) {
                    self.handle(node, Input::Tick, Cause::Background);
                }
            }
        }
    }

    fn enqueue(&mut self, after_us: u64, node: NodeId, input: Input, cause: Cause) {
        self.sequence += 1;
        self.queue.insert((self.now_us + after_us, self.sequence), (node, input, cause));
    }

    fn handle(&mut self, node: NodeId, input: Input, cause: Cause) {
        let now = self.now();
        let machine = self.machines.get_mut(&node).unwrap();
        self.counts[cause as usize].allocations_of(|| machine.node.handle(now, input, &mut self.effects));
        self.perform(node, cause);
    }

    fn perform(&mut self, node: NodeId, cause: Cause) {
        let mut effects = std::mem::take(&mut self.effects);
        for effect in effects.drain() {
            match effect {
                Effect::Send(envelope) => self.send(&envelope, cause),
                Effect::Store(ticket, op) => self.store(node, ticket, op, cause),
                Effect::Reply(call, reply) => self.replies.push((call, reply)),
                Effect::Publish(_) | Effect::SetAddress(..) | Effect::Measure(_) => {}
            }
        }
        self.effects = effects;
    }

    fn send(&mut self, envelope: &Envelope, cause: Cause) {
        // A timer may hedge or resend for a request.
        let cause = shard_of_body(&envelope.body, ShardCount::ONE).map_or(cause, |_| Cause::Request);
        let counts = &mut self.counts[cause as usize];
        let bytes = counts.allocations_of(|| encode_for(Protocol::NEWEST, envelope).unwrap());
        let received = counts.allocations_of(|| decode_from(Protocol::NEWEST, "envelope", &bytes).unwrap());
        counts.messages += 1;
        counts.message_bytes += bytes.len() as u64;
        self.enqueue(LINK_US, envelope.to, Input::Peer(received), cause);
    }

    fn store(&mut self, node: NodeId, ticket: Ticket, op: StoreOp, cause: Cause) {
        let Machine { store, minters, .. } = self.machines.get_mut(&node).unwrap();
        let counts = &mut self.counts[cause as usize];
        let (outcome, durability) = match op {
            StoreOp::Query(query) => {
                (Some(Outcome::Query(counts.allocations_of(|| answer(&query, &*store).unwrap()))), None)
            }
            StoreOp::Row(op) => {
                let durability = op.durability;
                let (result, changes) = counts.allocations_of(|| run(op, &*store, minters).unwrap());
                changes.iter().for_each(|change| store.apply(change));
                (Some(Outcome::Row(result)), Some(durability))
            }
            StoreOp::Keep(_) | StoreOp::Barrier { .. } => (None, Some(Durability::Synced)),
            other => panic!("unexpected in a healthy cluster without deletions: {other:?}"),
        };
        counts.store_reads += u64::from(durability.is_none());
        counts.store_writes += u64::from(durability.is_some());
        if let Some(outcome) = outcome {
            self.enqueue(STORE_US, node, Input::Applied(ticket, outcome), cause);
        }
        if let Some(durability) = durability {
            self.enqueue(SYNC_US, node, Input::Synced(ticket, durability), cause);
        }
    }
}
