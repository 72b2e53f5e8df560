//! Measures the cost of telemetry: CPU time per measurement and per sample, and memory for the history.
//!
//! ```console
//! $ cargo run --release -p dynamo-node --features benchmarks --example telemetry_cost -- 5000 5
//! ```
//!
//! The arguments are the operations per second that the node coordinates, and the cluster size. Each
//! operation has three replicas, latencies resemble a disk with fsync, and keys are Zipf-distributed. The run
//! simulates six hours.

#![allow(clippy::print_stdout, clippy::cast_precision_loss, reason = "numbers for a person, by hand")]

use std::time::{Duration, Instant as Stopwatch};

use dynamo_core::interface::measure::{Ending, Kind, Measure};
use dynamo_core::record::row::Row;
use dynamo_core::time::{Instant, Now, Timestamp};
use dynamo_node::observe::telemetry::{Archive, Observed, Recorder};
use dynamo_types::id::{Boot, BucketId, NodeId};
use dynamo_types::key::Key;
use dynamo_types::token::Partitions;
use dynamo_types::wire;
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::telemetry::{Resolution, Since, Start};

type Failure = Box<dyn std::error::Error>;

/// The number of distinct keys.
const KEYS: u64 = 100_000;

/// The simulated duration. The traffic repeats every 20 seconds.
const SECONDS: u64 = 6 * 60 * 60;

/// A deterministic xorshift generator.
struct Random(u64);

impl Random {
    /// Returns a value below 2^32.
    fn next(&mut self) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 >> 32
    }

    fn unit(&mut self) -> f64 {
        self.next() as f64 / 4_294_967_296.0
    }

    /// A log-normal latency, mostly within a factor of two of the median. One in a hundred is six times
    /// longer.
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "microseconds are small and positive"
    )]
    fn time_us(&mut self, median_us: f64) -> u64 {
        let normal: f64 = (0..12).map(|_| self.unit()).sum::<f64>() - 6.0;
        let tail = if self.unit() < 0.01 { 6.0 } else { 1.0 };
        (median_us * (0.4 * normal).exp() * tail) as u64
    }

    /// A key index with an approximately Zipf distribution.
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "numbers of keys are small and positive"
    )]
    fn key(&mut self) -> u64 {
        ((KEYS as f64).powf(self.unit()) as u64).min(KEYS - 1)
    }
}

/// One second of traffic.
fn traffic(operations: u64, nodes: u64, rows: &[Row], random: &mut Random) -> Vec<Measure> {
    let mut measures = Vec::new();
    for _ in 0..operations {
        let Some(row) = usize::try_from(random.key()).ok().and_then(|number| rows.get(number)).cloned()
        else {
            continue;
        };
        let (kind, median_us) = if random.unit() < 0.5 { (Kind::Get, 600.0) } else { (Kind::Put, 2_500.0) };
        let mut times = [0; 3].map(|_| random.time_us(median_us));
        times.sort_unstable();
        let first = random.next() % nodes;
        let partition = Partitions::DEFAULT.of(row.token());
        for (rank, after_us) in (1..).zip(times) {
            let node = NodeId((first + u64::from(rank)) % nodes);
            measures.push(Measure::Counted { kind, partition, node, rank, decided: rank == 2, after_us });
        }
        let [_, after_us, _] = times;
        let ending = Ending::Done;
        let token = row.token();
        measures.push(Measure::Answered { kind, ending, token, partition, row, bytes: 1_000, after_us });
    }
    measures
}

fn at(second: u64) -> Now {
    Now { monotonic: Instant(second * 1_000_000), wall: Timestamp(1_700_000_000_000 + second * 1_000) }
}

fn observed() -> Observed {
    let mut status = NodeReport::default();
    status.whoami.state_version = Some(5);
    status.memory_bytes = Some(1 << 28);
    status.partitions_owned = 600;
    status.partitions_compared = 600;
    status.store.records = 1_000_000;
    status.store.disk_used_bytes = 1 << 33;
    Observed { status, ring_version: 1, calls_under_way: 30, ..Observed::default() }
}

fn main() -> Result<(), Failure> {
    let mut arguments = std::env::args().skip(1).map(|argument| argument.parse::<u64>());
    let operations = arguments.next().unwrap_or(Ok(5_000))?;
    let nodes = arguments.next().unwrap_or(Ok(5))?.max(1);
    let key = |number: u64| Ok(Row::new(BucketId(1), Key::new(format!("user:{number:08}:profile"))?));
    let rows = (0..KEYS).map(key).collect::<Result<Vec<Row>, Failure>>()?;
    let mut random = Random(88_172_645_463_325_252);
    let workload: Vec<Vec<Measure>> =
        (0..20).map(|_| traffic(operations, nodes, &rows, &mut random)).collect();
    let observed = observed();

    let mut recorder = Recorder::new(at(0));
    let mut archive = Archive::new(NodeId(1), Boot(1));
    let mut measuring = Duration::ZERO;
    let mut rolling = Duration::ZERO;
    let mut archiving = Duration::ZERO;
    let mut measured = 0;
    for (second, measures) in (1..=SECONDS).zip(workload.iter().cycle()) {
        let begun = Stopwatch::now();
        measures.iter().for_each(|measure| recorder.measure(measure));
        measuring += begun.elapsed();
        measured += measures.len();
        let observed = observed.clone();
        let begun = Stopwatch::now();
        let samples = recorder.roll(at(second));
        rolling += begun.elapsed();
        let begun = Stopwatch::now();
        samples.into_iter().for_each(|samples| archive.add(samples));
        archive.complete(at(second).monotonic, Some(observed));
        archiving += begun.elapsed();
    }
    let measure_ns = measuring.as_nanos() as f64 / measured as f64;
    println!("{operations} operations a second, {nodes} nodes");
    println!("a measure           {measure_ns:8.1} ns");
    println!("an operation        {:8.1} ns", measure_ns * 4.0);
    let each_us = |all: Duration| all.as_secs_f64() * 1e6 / SECONDS as f64;
    println!(
        "a second's end      {:8.1} us, and {:.1} us in the archive",
        each_us(rolling),
        each_us(archiving)
    );
    println!("history             {:8.1} MiB", archive.bytes() as f64 / f64::from(1 << 20));
    for resolution in [Resolution::Second, Resolution::Ten] {
        let begun = Stopwatch::now();
        let page = archive.page(Since { resolution, start: Start::Oldest });
        let bytes = wire::encode(&page).len();
        let elapsed = begun.elapsed();
        println!(
            "{resolution:?}: numbers {} to {}, {} bytes a sample, a page of {bytes} bytes in {elapsed:?}",
            page.oldest,
            page.newest,
            bytes / page.samples.len().max(1),
        );
    }
    Ok(())
}
