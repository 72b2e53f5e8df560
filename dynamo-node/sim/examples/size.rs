//! Measures large clusters: the idle cost of gossip and the core, planning time, and how fast a metadata
//! version spreads. `shared/docs/performance.md` has the command and its figures.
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
use dynamo_core::durable::{Durable, Kept, Me, Recovery};
use dynamo_core::effect::{Effect, Effects, Reply};
use dynamo_core::ids::CallId;
use dynamo_core::input::Input;
use dynamo_core::message::{Body, Delta, Envelope};
use dynamo_core::node::Node;
use dynamo_core::state::Declared;
use dynamo_core::store::{MemoryStore, Outcome, StoreOp, answer};
use dynamo_core::time::{Instant, Now, Timestamp};
use dynamo_sim::rng::Rng;
use dynamo_sim::setup::Setup;
use shared::id::{Boot, ClusterId, NodeId};
use shared::token::Partitions;
use shared::wire;
use shared::wire::cluster::Program;
use shared::wire::look::Look;
use shared::wire::plan::Change;

/// The length of the idle measurement, and of the warm-up before it.
const PEACE_US: u64 = 5_000_000;

/// How long to wait for the new version to spread.
const PATIENCE_US: u64 = 60_000_000;

#[derive(Clone, Copy)]
struct Size {
    nodes: usize,
    partitions: u32,
}

struct Measured {
    spread_us: u64,
    gossip_bytes: u64,
    probe_bytes: u64,
    in_cores: Duration,
}

struct Town {
    now_us: u64,
    rng: Rng,
    nodes: Vec<Node>,
    positions: BTreeMap<NodeId, usize>,
    queue: BinaryHeap<Reverse<(u64, u64, usize)>>,
    inputs: BTreeMap<u64, Input>,
    wakes: Vec<u64>,
    arranged: u64,
    store: MemoryStore,
    pairs_alone: bool,
    gossip_bytes: u64,
    probe_bytes: u64,
    /// Real time spent in all cores.
    in_cores: Duration,
}

fn main() -> ExitCode {
    let sizes: Result<Vec<Size>, String> =
        std::env::args().skip(1).map(|size| parse_size(&size).ok_or(size)).collect();
    let sizes = sizes.inspect_err(|size| say(&format!("error: '{size}' is no size of a cluster")));
    let Some(sizes) = sizes.ok().filter(|sizes| !sizes.is_empty()) else {
        say("usage: size NODESxPARTITIONS..., with 3 nodes or more and a power of two, such as 100x4096");
        return ExitCode::from(2);
    };
    say(
        "| nodes | partitions | gossip a second | probes a second | core, a second | a plan | news, by pairs alone | by everything |",
    );
    say("|---|---|---|---|---|---|---|---|");
    for size in sizes {
        let alone = measure(&mut Town::new(size, true));
        let mut town = Town::new(size, false);
        let all = measure(&mut town);
        let each = |all: u64| all / (size.nodes as u64) / (PEACE_US / 1_000_000);
        let seconds = |us: u64| format!("{}.{:02} s", us / 1_000_000, us / 10_000 % 100);
        say(&format!(
            "| {} | {} | {} B | {} B | {} us | {} ms | {} | {} |",
            size.nodes,
            size.partitions,
            each(all.gossip_bytes),
            each(all.probe_bytes),
            each(u64::try_from(all.in_cores.as_micros()).unwrap_or(u64::MAX)),
            town.plan().as_millis(),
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
fn say(line: &str) {
    println!("{line}");
}

fn measure(town: &mut Town) -> Measured {
    town.pass(PEACE_US);
    (town.gossip_bytes, town.probe_bytes, town.in_cores) = Default::default();
    town.pass(PEACE_US);
    let Town { gossip_bytes, probe_bytes, in_cores, now_us: began_us, .. } = *town;
    town.tell_news();
    while !town.is_everywhere() && town.now_us < began_us + PATIENCE_US {
        town.pass(20_000);
    }
    Measured { spread_us: town.now_us - began_us, gossip_bytes, probe_bytes, in_cores }
}

impl Town {
    fn new(Size { nodes: size, partitions }: Size, pairs_alone: bool) -> Self {
        let mut rng = Rng::new(size as u64);
        let cluster = ClusterId(1);
        let me = |position: usize, node: NodeId| Me {
            cluster,
            node,
            name: format!("n{position}").parse().expect("a plain name"),
            address: SocketAddr::from((Ipv4Addr::LOCALHOST, u16::try_from(position).unwrap_or(0))),
            zone: format!("z{}", position % 3).parse().expect("a plain name"),
            program: Program::this(),
        };
        let all: Vec<Me> = (0..size).map(|position| me(position, NodeId(rng.draw()))).collect();
        let declared = Arc::new(Setup { partitions, ..Setup::of(size) }.declare(cluster, &all, &mut rng));
        let positions = all.iter().enumerate().map(|(position, me)| (me.node, position)).collect();
        let mut town = Self {
            now_us: 0,
            rng,
            nodes: Vec::new(),
            positions,
            queue: BinaryHeap::new(),
            inputs: BTreeMap::new(),
            wakes: vec![u64::MAX; size],
            arranged: 0,
            store: MemoryStore::default(),
            pairs_alone,
            gossip_bytes: 0,
            probe_bytes: 0,
            in_cores: Duration::ZERO,
        };
        for (position, me) in all.into_iter().enumerate() {
            let kept = Some(Kept::of(Arc::clone(&declared)));
            let durable = Durable { boot: Boot(1), recovery: Recovery::Intact, kept, actors: Vec::new() };
            let mut effects = Effects::default();
            let seed = town.rng.draw_seed();
            let node = Node::new(town.now(position), me, Config::default(), durable, seed, &mut effects);
            town.nodes.push(node);
            town.perform(position, effects);
            // Stagger the starts.
            let at_us = town.rng.below(1_000_000);
            town.arrange(at_us, position, Input::Tick);
        }
        town
    }

    fn now(&self, position: usize) -> Now {
        Now {
            monotonic: Instant(1_000_000 + self.now_us + position as u64),
            wall: Timestamp(self.now_us / 1_000),
        }
    }

    fn arrange(&mut self, in_us: u64, position: usize, input: Input) {
        self.arranged += 1;
        self.queue.push(Reverse((self.now_us + in_us, self.arranged, position)));
        self.inputs.insert(self.arranged, input);
    }

    fn pass(&mut self, for_us: u64) {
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
            self.in_cores += began.elapsed();
            self.perform(position, effects);
            self.arm(position);
        }
        self.now_us = until_us;
    }

    fn arm(&mut self, position: usize) {
        let Some(deadline) = self.nodes[position].deadline() else { return };
        let in_us = deadline.0.saturating_sub(self.now(position).monotonic.0).max(1_000);
        if self.now_us + in_us < self.wakes[position] {
            self.wakes[position] = self.now_us + in_us;
            self.arrange(in_us, position, Input::Tick);
        }
    }

    fn perform(&mut self, position: usize, mut effects: Effects) {
        for effect in effects.drain() {
            match effect {
                Effect::Send(envelope) => self.send(envelope),
                Effect::Store(ticket, StoreOp::Keep(_)) => {
                    let kept = Input::Synced(ticket, shared::level::Durability::Synced);
                    self.arrange(1_000, position, kept);
                }
                Effect::Store(ticket, StoreOp::Query(query)) => {
                    if let Ok(found) = answer(&query, &self.store) {
                        self.arrange(50, position, Input::Applied(ticket, Outcome::Query(found)));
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
        if is_gossip || !self.pairs_alone {
            let in_us = self.rng.between(100, 900);
            let to = self.positions[&envelope.to];
            self.arrange(in_us, to, Input::Peer(envelope));
        }
    }

    /// Times the first node's plan for doubling another node's weight.
    fn plan(&mut self) -> Duration {
        let changes = vec![Change::Weight { node: self.nodes[1].me().name.clone(), weight: 2 }];
        let (now, mut effects, began) = (self.now(0), Effects::default(), std::time::Instant::now());
        self.nodes[0].handle(now, Input::Look(CallId(1), Look::Plan { changes }), &mut effects);
        let took = began.elapsed();
        assert!(
            effects.drain().any(|effect| matches!(effect, Effect::Reply(_, Reply::Look(Ok(_))))),
            "no plan"
        );
        took
    }

    /// Delivers the next metadata version to the first node, as if from the second.
    fn tell_news(&mut self) {
        let declared = Arc::clone(self.nodes[0].declared().expect("a member"));
        let state = declared.state.successor(declared.state.hash());
        let newer = Arc::new(Declared { state, secret: declared.secret.clone() });
        let (from, to) = (self.nodes[1].me().node, self.nodes[0].me().node);
        let body = Body::Delta(Delta { declared: Some(newer), actors: Vec::new() });
        let envelope = Envelope { from, boot: Boot(1), to, edition: None, is_draining: false, body };
        self.arrange(0, 0, Input::Peer(envelope));
    }

    fn is_everywhere(&self) -> bool {
        self.nodes.iter().all(|node| node.declared().is_some_and(|declared| declared.state.version > 1))
    }
}
