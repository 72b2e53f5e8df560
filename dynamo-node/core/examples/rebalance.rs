//! Measures how long `dynamo-ctl rebalance` plans, for Zipf traffic on 100,000 keys and uneven data, with N=3.
//!
//! `cargo run --release -p dynamo-core --features benchmarks --example rebalance`
#![expect(clippy::print_stdout, reason = "it prints its results")]
#![expect(clippy::unwrap_used, clippy::indexing_slicing, reason = "a benchmark")]
#![expect(clippy::disallowed_types, clippy::disallowed_methods, reason = "it reads the clock")]

use std::collections::BTreeMap;
use std::time::Instant;

use dynamo_core::ring::placement::{Candidate, place};
use dynamo_types::balance::{FULL_EFFORT, Input, Measure, Node, NodeLoad, balance};
use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::key::Key;
use dynamo_types::token::{Partitions, Token};
use dynamo_types::wire::balance::PartitionLoad;

fn main() {
    for (nodes, partitions) in [(5, 1_024), (100, 4_096), (1_000, 65_536)] {
        // With the larger offset, no single key exceeds a node's share.
        for rank_offset in [0, nodes] {
            measure(nodes, Partitions::new(partitions).unwrap(), rank_offset);
        }
    }
}

fn measure(count: u64, partitions: Partitions, rank_offset: u64) {
    let zone = |number| format!("z{}", number % 5).parse().unwrap();
    let node = |at| Node {
        id: NodeId(at),
        zone: zone(at),
        share: 1,
        spare_bytes: u64::MAX,
        nearby_permille: 0,
        may_be_primary: true,
    };
    let candidates: Vec<_> =
        (0..count).map(|at| Candidate { node: NodeId(at), zone: zone(at), weight: 1 }).collect();
    let ring = place(&candidates, partitions, 3).unwrap();
    let mut load = vec![PartitionLoad::default(); ring.lists().len()];
    for rank in 1..=100_000 {
        let token = Token::of(BucketId(1), &Key::new(rank.to_string()).unwrap());
        let of = &mut load[partitions.of(token).0 as usize];
        of.requests += 10_000_000 / (rank + rank_offset);
        of.responses = 3 * of.requests;
        of.bytes += if rank % (20_000 / count) == 0 { (20 << 30) / count } else { 1 << 20 };
    }
    let began = Instant::now();
    let outcome = balance(&Input {
        nodes: &(0..count).map(node).collect::<Vec<_>>(),
        current: ring.lists(),
        start: ring.lists(),
        load: &load,
        pinned: &BTreeMap::new(),
        measures: &Measure::ALL,
        moves_max: u32::MAX,
        effort: FULL_EFFORT,
    })
    .unwrap();
    let elapsed_ms = began.elapsed().as_millis();
    let lists = outcome.lists.iter().zip(ring.lists());
    let moved = lists.flat_map(|(after, before)| after.iter().filter(|node| !before.contains(node))).count();
    println!(
        "{count} nodes, {} partitions, rank offset {rank_offset}: {elapsed_ms} ms, {moved} moves",
        load.len()
    );
    for measure in Measure::ALL {
        let peak = |loads: &[NodeLoad]| loads.iter().map(|node| node.permille(measure) / 10).max().unwrap();
        println!("  {measure:?}: peak {}% -> {}%", peak(&outcome.before), peak(&outcome.after));
    }
}
