//! Measures large clusters: the idle cost of gossip and the core, planning time, and how fast a metadata
//! version spreads.
//!
//! `cargo run --release -p dynamo-sim --features benchmarks --example size -- 1000x16384`
//!
//! All nodes run in one process, without clients or faults. *By pairs alone* delivers only digests and
//! deltas, so only each round's random pair spreads the version. *By everything* also delivers probes, which
//! carry their sender's version. The resolution is 20 ms.

#![expect(clippy::indexing_slicing, reason = "positions are those of the nodes that were made")]

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::net::{Ipv4Addr, SocketAddr};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use dynamo_core::config::Config;
use dynamo_core::durable::{Durable, NodeIdentity, PersistentState, Recovery};
use dynamo_core::ids::CallId;
use dynamo_core::interface::effect::{Effect, Effects, Reply};
use dynamo_core::interface::input::Input;
use dynamo_core::interface::message::{Body, Delta, Envelope};
use dynamo_core::metadata::ClusterMetadata;
use dynamo_core::node::Node;
use dynamo_core::store::{MemoryStore, Outcome, StoreOp, answer};
use dynamo_core::time::{Instant, Now, Timestamp};
use dynamo_sim::rng::Rng;
use dynamo_sim::setup::Setup;
use dynamo_types::id::{Boot, ClusterId, NodeId};
use dynamo_types::token::Partitions;
use dynamo_types::wire;
use dynamo_types::wire::cluster::Program;
use dynamo_types::wire::control::Query;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::replication::PlanQuery;

/// The length of the idle measurement, and of the warm-up before it.
const IDLE_US: u64 = 5_000_000;

/// How long to wait for the new version to spread.
const TIMEOUT_US: u64 = 60_000_000;

#[derive(Clone, Copy)]
struct Size {
    nodes: usize,
    partitions: u32,
}

struct Measurement {
    spread_us: u64,
    gossip_bytes: u64,
    probe_bytes: u64,
    core_time: Duration,
}

struct Simulation {
    now_us: u64,
    rng: Rng,
    nodes: Vec<Node>,
    positions: BTreeMap<NodeId, usize>,
    queue: BinaryHeap<Reverse<(u64, u64, usize)>>,
    inputs: BTreeMap<u64, Input>,
    wakes: Vec<u64>,
    next_sequence: u64,
    store: MemoryStore,
    gossip_only: bool,
    gossip_bytes: u64,
    probe_bytes: u64,
    /// Real time spent in all cores.
    core_time: Duration,
}

fn main() -> ExitCode {
    let sizes: Result<Vec<Size>, String> =
        std::env::args().skip(1).map(|size| parse_size(&size).ok_or(size)).collect();
    let sizes = sizes.inspect_err(|size| print_line(&format!("error: '{size}' is no size of a cluster")));
    let Some(sizes) = sizes.ok().filter(|sizes| !sizes.is_empty()) else {
        print_line(
            "usage: size NODESxPARTITIONS..., with 3 nodes or more and a power of two, such as 100x4096",
        );
        return ExitCode::from(2);
    };
    print_line(
        "| nodes | partitions | gossip a second | probes a second | core, a second | a plan | news, by pairs alone | by everything |",
    );
    print_line("|---|---|---|---|---|---|---|---|");
    for size in sizes {
        let alone = measure(&mut Simulation::new(size, true));
        let mut simulation = Simulation::new(size, false);
        let all = measure(&mut simulation);
        let each = |all: u64| all / (size.nodes as u64) / (IDLE_US / 1_000_000);
        let seconds = |us: u64| format!("{}.{:02} s", us / 1_000_000, us / 10_000 % 100);
        print_line(&format!(
            "| {} | {} | {} B | {} B | {} us | {} ms | {} | {} |",
            size.nodes,
            size.partitions,
            each(all.gossip_bytes),
            each(all.probe_bytes),
            each(u64::try_from(all.core_time.as_micros()).unwrap_or(u64::MAX)),
            simulation.plan().as_millis(),
            seconds(alone.spread_us),
            seconds(all.spread_us),
        ));
    }
    ExitCode::SUCCESS
}

fn parse_size(text: &str) -> Option<Size> {
    let (nodes, partitions) = text.split_once('x')?;
    let size = Size { nodes: nodes.parse().ok()?, partitions: partitions.parse().ok()? };
    (size.nodes >= 3 && Partitions::new(size.partitions).is_ok()).then_some(size)
}

#[expect(clippy::print_stdout, reason = "it prints what it measures")]
fn print_line(line: &str) {
    println!("{line}");
}

fn measure(simulation: &mut Simulation) -> Measurement {
    simulation.advance(IDLE_US);
    (simulation.gossip_bytes, simulation.probe_bytes, simulation.core_time) = Default::default();
    simulation.advance(IDLE_US);
    let Simulation { gossip_bytes, probe_bytes, core_time, now_us: began_us, .. } = *simulation;
    simulation.publish_version();
    while !simulation.has_propagated() && simulation.now_us < began_us + TIMEOUT_US {
        simulation.advance(20_000);
    }
    Measurement { spread_us: simulation.now_us - began_us, gossip_bytes, probe_bytes, core_time }
}

impl Simulation {
    fn new(Size { nodes: size, partitions }: Size, gossip_only: bool) -> Self {
        let mut rng = Rng::new(size as u64);
        let cluster = ClusterId(1);
        let me = |position: usize, node: NodeId| NodeIdentity {
            cluster,
            node,
            name: format!("n{position}").parse().expect("a plain name"),
            address: SocketAddr::from((Ipv4Addr::LOCALHOST, u16::try_from(position).unwrap_or(0))),
            zone: format!("z{}", position % 3).parse().expect("a plain name"),
            program: Program::this(),
        };
        let all: Vec<NodeIdentity> = (0..size).map(|position| me(position, NodeId(rng.draw()))).collect();
        let metadata =
            Arc::new(Setup { partitions, ..Setup::of(size) }.initial_metadata(cluster, &all, &mut rng));
        let positions = all.iter().enumerate().map(|(position, me)| (me.node, position)).collect();
        let mut simulation = Self {
            now_us: 0,
            rng,
            nodes: Vec::new(),
            positions,
            queue: BinaryHeap::new(),
            inputs: BTreeMap::new(),
            wakes: vec![u64::MAX; size],
            next_sequence: 0,
            store: MemoryStore::default(),
            gossip_only,
            gossip_bytes: 0,
            probe_bytes: 0,
            core_time: Duration::ZERO,
        };
        for (position, me) in all.into_iter().enumerate() {
            let persisted = Some(PersistentState::of(Arc::clone(&metadata)));
            let durable =
                Durable { boot: Boot(1), recovery: Recovery::Intact, persisted, actors: Vec::new() };
            let mut effects = Effects::default();
            let seed = simulation.rng.draw_seed();
            let node =
                Node::new(simulation.now(position), me, Config::default(), durable, seed, &mut effects);
            simulation.nodes.push(node);
            simulation.execute_effects(position, effects);
            // Stagger the starts.
            let at_us = simulation.rng.below(1_000_000);
            simulation.schedule_event(at_us, position, Input::Tick);
        }
        simulation
    }

    fn now(&self, position: usize) -> Now {
        Now {
            monotonic: Instant(1_000_000 + self.now_us + position as u64),
            wall: Timestamp(self.now_us / 1_000),
        }
    }

    fn schedule_event(&mut self, in_us: u64, position: usize, input: Input) {
        self.next_sequence += 1;
        self.queue.push(Reverse((self.now_us + in_us, self.next_sequence, position)));
        self.inputs.insert(self.next_sequence, input);
    }

    fn advance(&mut self, for_us: u64) {
        let until_us = self.now_us + for_us;
        while let Some(&Reverse((at_us, number, position))) = self.queue.peek()
            && at_us <= until_us
        {
            self.queue.pop();
            self.now_us = at_us;
            let Some(input) = self.inputs.remove(&number) else { continue };
            if matches!(input, Input::Tick) {
                self.wakes[position] = u64::MAX;
            }
            let mut effects = Effects::default();
            let now = self.now(position);
            let began = std::time::Instant::now();
            self.nodes[position].handle(now, input, &mut effects);
            self.core_time += began.elapsed();
            self.execute_effects(position, effects);
            self.arm_timer(position);
        }
        self.now_us = until_us;
    }

    fn arm_timer(&mut self, position: usize) {
        let Some(deadline) = self.nodes[position].deadline() else { return };
        let in_us = deadline.0.saturating_sub(self.now(position).monotonic.0).max(1_000);
        if self.now_us + in_us < self.wakes[position] {
            self.wakes[position] = self.now_us + in_us;
            self.schedule_event(in_us, position, Input::Tick);
        }
    }

    fn execute_effects(&mut self, position: usize, mut effects: Effects) {
        for effect in effects.drain() {
            match effect {
                Effect::Send(envelope) => self.send(envelope),
                Effect::Store(ticket, StoreOp::Keep(_)) => {
                    let persisted = Input::Synced(ticket, dynamo_types::level::Durability::Synced);
                    self.schedule_event(1_000, position, persisted);
                }
                Effect::Store(ticket, StoreOp::Query(query)) => {
                    if let Ok(found) = answer(&query, &self.store) {
                        self.schedule_event(50, position, Input::Applied(ticket, Outcome::Query(found)));
                    }
                }
                _ => {}
            }
        }
    }

    fn send(&mut self, envelope: Envelope) {
        let is_gossip = matches!(envelope.body, Body::Digest(_) | Body::Delta(_));
        let bytes = wire::encode(&envelope).len() as u64;
        if is_gossip {
            self.gossip_bytes += bytes;
        } else {
            self.probe_bytes += bytes;
        }
        if is_gossip || !self.gossip_only {
            let in_us = self.rng.between(100, 900);
            let to = self.positions[&envelope.to];
            self.schedule_event(in_us, to, Input::Peer(envelope));
        }
    }

    /// Times the first node's plan for doubling another node's weight.
    fn plan(&mut self) -> Duration {
        let changes = vec![Change::Weight { node: self.nodes[1].me().name.clone(), weight: 2 }];
        let now = self.now(0);
        let mut effects = Effects::default();
        let began = std::time::Instant::now();
        self.nodes[0].handle(
            now,
            Input::Query(CallId(1), Query::Plan(PlanQuery::new(changes, None))),
            &mut effects,
        );
        let took = began.elapsed();
        assert!(
            effects.drain().any(|effect| matches!(effect, Effect::Reply(_, Reply::Query(Ok(_))))),
            "no plan"
        );
        took
    }

    /// Delivers the next metadata version to the first node, as if from the second.
    fn publish_version(&mut self) {
        let metadata = Arc::clone(self.nodes[0].metadata().expect("a member"));
        let state = metadata.state.successor(metadata.state.hash());
        let newer = Arc::new(ClusterMetadata { state, secret: metadata.secret.clone() });
        let from = self.nodes[1].me().node;
        let to = self.nodes[0].me().node;
        let body = Body::Delta(Delta { metadata: Some(newer), actors: Vec::new() });
        let envelope = Envelope { from, boot: Boot(1), to, version_id: None, is_draining: false, body };
        self.schedule_event(0, 0, Input::Peer(envelope));
    }

    fn has_propagated(&self) -> bool {
        self.nodes.iter().all(|node| node.metadata().is_some_and(|metadata| metadata.state.version > 1))
    }
}
