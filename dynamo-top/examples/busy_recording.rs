//! Generates a recording of a large, busy cluster, for measuring the dashboard's own CPU and memory use.
//!
//! ```console
//! $ cargo run -p dynamo-top --example busy_recording -- 32 120 busy.jsonl   # NODES SECONDS FILE
//! $ dynamo-top --replay busy.jsonl                                          # press i for CPU and memory
//! ```
//!
//! This is the worst case: every node coordinates all ranges and gets responses from all other nodes.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;

use dynamo_top::input::poller::Response;
use dynamo_top::input::recorder::Recorder;
use dynamo_top::input::recording::Header;
use shared::id::{Boot, ClusterId, NodeId};
use shared::level::Durability;
use shared::map::{ClusterMap, Member};
use shared::quorum::Quorum;
use shared::token::Partitions;
use shared::wire::control::Report;
use shared::wire::telemetry::{
    AnswerSample, Histogram, OperationSample, Packed, Page, PeerSample, RangeSample, Resolution, Sample,
    StateSample,
};

type Failure = Box<dyn std::error::Error>;

/// 2026-11-23 10:00:00 UTC.
const START_MS: u64 = 1_795_428_000_000;

fn main() -> Result<(), Failure> {
    let mut args = std::env::args().skip(1);
    let nodes: u64 = args.next().ok_or("missing argument NODES")?.parse()?;
    let seconds: u64 = args.next().ok_or("missing argument SECONDS")?.parse()?;
    let path = args.next().ok_or("missing argument FILE")?;
    let addresses = (1..=nodes).map(address).collect::<Result<Vec<_>, _>>()?;
    let header = Header::new("busy".into(), START_MS, addresses.clone());
    let mut recorder = Recorder::create(Path::new(&path), &header)?;
    let map = map(&addresses)?;
    for second in 0..seconds {
        for (node, from) in (1..).zip(&addresses) {
            let at_ms = START_MS + (second + 1) * 1_000 + node;
            let page = page(node, nodes, second)?;
            recorder.write(&Response::new(at_ms, *from, Ok(vec![Report::Telemetry(Box::new(page))])))?;
            if second == 0 {
                let answer = Ok(vec![Report::Map(Box::new(map.clone()))]);
                recorder.write(&Response::new(at_ms, *from, answer))?;
            }
        }
    }
    Ok(recorder.flush()?)
}

fn address(node: u64) -> Result<SocketAddr, std::net::AddrParseError> {
    format!("10.0.0.{node}:7700").parse()
}

fn map(addresses: &[SocketAddr]) -> Result<ClusterMap, Failure> {
    let mut members = BTreeMap::new();
    for (node, address) in (1..).zip(addresses) {
        let (name, zone) = (format!("node-{node}").parse()?, format!("zone-{}", node % 3).parse()?);
        members.insert(NodeId(node), Member { name, address: *address, zone });
    }
    let nodes: Vec<NodeId> = members.keys().copied().collect();
    let owners = |partition: usize| nodes.iter().cycle().skip(partition).take(3).copied().collect();
    Ok(ClusterMap {
        cluster: ClusterId(1),
        name: "busy".parse()?,
        version: 7,
        quorum: Quorum::DEFAULT,
        strict: false,
        durability: Durability::Synced,
        value_bytes_max: 1 << 20,
        siblings_max: 64,
        partitions: Partitions::DEFAULT,
        members,
        replicas: (0..1024).map(owners).collect(),
        buckets: BTreeMap::default(),
    })
}

fn page(node: u64, nodes: u64, second: u64) -> Result<Page, Failure> {
    let histogram = histogram(second + node)?;
    let operations = OperationSample {
        done: histogram.count(),
        latencies: histogram.clone(),
        ranks: vec![histogram.clone(); 3],
        ..OperationSample::default()
    };
    let answers = AnswerSample { latencies: histogram, decided: 40 };
    let peer = |peer| PeerSample { node: NodeId(peer), gets: answers.clone(), puts: answers.clone() };
    let sample = Sample {
        sequence: second + 1,
        wall_ms: START_MS + second * 1_000,
        seconds: 1,
        gets: operations.clone(),
        puts: operations,
        peers: (1..=nodes).map(peer).collect(),
        ranges: (0..=255)
            .map(|range| RangeSample { range, gets: 9, puts: 7, read_bytes: 9_000, written_bytes: 7_000 })
            .collect(),
        state: Some(StateSample { state_version: 7, ring_version: 7, ..StateSample::default() }),
        ..Sample::default()
    };
    Ok(Page {
        node: NodeId(node),
        boot: Boot(1),
        resolution: Resolution::Second,
        oldest: 1,
        newest: second + 1,
        reached: second + 1,
        has_more: false,
        samples: vec![Packed::new(&sample)],
    })
}

/// Latencies spanning three orders of magnitude, varied by `seed`.
fn histogram(seed: u64) -> Result<Histogram, Failure> {
    let bucket = |position: u32| {
        let shift = u32::try_from(seed % 7).unwrap_or(0);
        (position * position * 41 + shift, 1 + u64::from(60 - position) / 3)
    };
    Ok(Histogram::new((1..60).map(bucket).collect())?)
}
