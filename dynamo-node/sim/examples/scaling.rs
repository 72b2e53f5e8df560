//! Counts what decides how a cluster scales: messages per request, the busiest node's share, and the data that a join moves.
//!
//! `cargo run -p dynamo-sim --features benchmarks --example scaling`

#![expect(clippy::print_stdout, clippy::cast_precision_loss, reason = "it prints rounded figures")]

use std::cell::RefCell;
use std::error::Error;
use std::rc::Rc;

use dynamo_core::interface::message::Body;
use dynamo_sim::Cluster;
use dynamo_sim::setup::Setup;
use dynamo_types::wire::plan::Change;

const PARTITIONS: u32 = 4_096;
const PUTS: usize = 500;
const KEYS: usize = 200_000;

fn main() -> Result<(), Box<dyn Error>> {
    println!("| nodes | messages per request | busiest node to mean | moved to minimum |\n|---|---|---|---|");
    for nodes in [3, 6, 12, 24, 100] {
        let mut cluster =
            Cluster::with_setup(Setup { spares: 1, partitions: PARTITIONS, ..Setup::of(nodes) });
        let messages = messages_per_request(&mut cluster, nodes);
        let owners =
            |cluster: &Cluster| (0..KEYS).map(|key| cluster.owners(&key.to_string())).collect::<Vec<_>>();
        let before = owners(&cluster);
        let load = |node| before.iter().filter(|owners| owners.contains(&node)).count();
        let busiest = (1..=nodes).map(load).max().unwrap_or(0);

        let join = Change::Join { node: format!("n{}", nodes + 1).parse()?, weight: 1, zone: None };
        cluster.limit(1, 256);
        let operation = cluster.change(1, vec![join])?;
        cluster.await_operation(operation).then_some(()).ok_or("the join did not finish")?;
        let gained = |(after, before): (Vec<usize>, &Vec<usize>)| {
            after.iter().filter(|node| !before.contains(node)).count()
        };
        let moved = owners(&cluster).into_iter().zip(&before).map(gained).sum();
        let to_share = |replicas: usize, nodes: usize| (replicas * nodes) as f64 / (3 * KEYS) as f64;
        println!(
            "| {nodes} | {messages:.1} | {:.2} | {:.2} |",
            to_share(busiest, nodes),
            to_share(moved, nodes + 1)
        );
    }
    Ok(())
}

/// Half of the requests are gets. They arrive at any node, as through a gateway.
fn messages_per_request(cluster: &mut Cluster, nodes: usize) -> f64 {
    let count = Rc::new(RefCell::new(0));
    let counted = Rc::clone(&count);
    cluster.hold(move |_, _, body| {
        use Body::{Forward, Forwarded, Read, ReadReply, Replicate, ReplicateEncoded, Stored};
        *counted.borrow_mut() += u32::from(matches!(
            body,
            Forward { .. }
                | Forwarded { .. }
                | Read { .. }
                | ReadReply { .. }
                | Replicate(_)
                | ReplicateEncoded(_)
                | Stored { .. }
        ));
        false
    });
    for key in 0..PUTS {
        cluster.node(1 + key % nodes).put(&key.to_string(), "value");
        cluster.node(1 + key % nodes).get(&key.to_string());
    }
    f64::from(count.take()) / (2 * PUTS) as f64
}
