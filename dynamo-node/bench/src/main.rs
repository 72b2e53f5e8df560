//! Measures the cost of puts and gets, and compares it with etcd, Redis, Cassandra or another build.
//!
//! ```console
//! $ cargo build --release -p dynamo-node -p dynamo-ctl -p dynamo-bench --features dynamo-bench/benchmarks
//! $ target/release/dynamo-bench
//! ```
//!
//! | module | purpose |
//! |---|---|
//! | `options` | command-line options |
//! | `data` | generates values |
//! | `workload` | generates operations and their keys |
//! | `system/` | the three-node clusters under test, and their clients |
//! | `load` | closed-loop or fixed-rate load, and its latencies |
//! | `cost` | CPU, memory and disk usage |
//! | `report` | the result tables |
//! | `rounds` | short turns of single workloads |
//! | `ycsb/` | sustained mixed workloads on large stores |
//! | `features/` | every feature, relative to a plain get or put |
//! | `compare` | repeated runs of two builds |
//! | `scenario/` | recovery, growth, slow disks, impaired nodes and local quorums |
//! | `wide_area/` | a separate run on three distant zones |
//!
//! Each system takes one *turn* per round, so a slowdown of the machine affects all of them. Only figures
//! from the same run are comparable.

mod compare;
mod cost;
mod data;
mod features;
mod load;
mod options;
mod report;
mod rounds;
mod scenario;
mod system;
mod wide_area;
mod workload;
mod ycsb;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use tokio::signal::unix::{SignalKind, signal};

use crate::options::{Options, WideArea};
use crate::scenario::{catch_up, faults, growth, recovery, sites, store};

// Clients share the processors with the servers, so they should cost little.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

pub(crate) type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// Benchmark Dynamo against etcd and Redis.
///
/// Starts three nodes of each system on loopback, runs the same load on each in turn, and prints what an operation
/// costs all three nodes together. Without --workload, --value-size and --in-flight it measures a standard set;
/// with any of them, every combination of what is named. The cas workloads run only on dynamo, unshared and etcd;
/// the counter and set workloads only on dynamo, unshared, resp and redis.
#[derive(Debug, Parser)]
#[command(version, args_conflicts_with_subcommands = true)]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    options: Options,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Measure YCSB's mixes A and B beside etcd, Redis and Cassandra, with values of 1 KiB and 64 clients. Needs cc.
    ///
    /// Prints throughput, CPU and disk writes including compaction, and the latency of reads and writes at fixed
    /// rates. Stalls of over 50 ms are compared with a separate process that syncs to the same disk.
    Ycsb(ycsb::Options),
    /// Measure every feature through each interface, on a small input and on one ten times as large.
    ///
    /// One client sends one request at a time. Prints its time and the CPU of all servers and tools, relative to a plain get
    /// or put and to Redis or etcd. The worst gap comes first.
    Features(features::Options),
    /// Print the CPU per operation of one dynamo-node divided by that of another, over several runs.
    Compare(compare::Options),
    /// Measure recovery and bulk work on three nodes, with JSON values of about 1 KiB.
    Recovery(recovery::Options),
    /// Measure latency, traffic between zones, listings and backups on six nodes in three distant zones.
    ///
    /// All clients are in one zone.
    WideArea(WideArea),
    /// Measure how long a zone takes to catch up, with and without delay between three zones of two nodes.
    ///
    /// In each job, zone c misses new keys of about 1 KiB and returns under continuing writes. The job ends when the
    /// zone has every key and both its nodes have caught up. It is timed from the restart or the healing, and also from
    /// the first key, which leaves out the time to start and reconnect.
    CatchUp(catch_up::Options),
    /// Measure errors and latency with local quorums: in two sites, while one is retired, alone, while it is added, and cut off.
    ///
    /// The clients are in the site that stays. Each interface sends gets, puts of 1 KiB and updates of counters, sets
    /// and maps, timed from when they were due. At the end, the other site must have every increment once.
    Sites(sites::Options),
    /// Measure crash recovery, reads and memory with cold files as one node grows. Needs cc.
    Growth(growth::Options),
    /// Measure the store with emulated processors and disk latency. Needs cc.
    Store(store::Options),
    /// Measure errors and latency while one node is impaired, and bursts of writes on narrow links. Needs cc.
    ///
    /// Each fault starts under load. Each row is 40 requests per second, timed from when they were due. Redis clients use
    /// the healthy nodes, and the Rust client chooses among all. Updates are DEL, INCR, HSET and SET NX. A write that may
    /// have been applied counts as unknown. The Rust client is the one in this program, whatever --programs says.
    Faults(faults::Options),
    /// The process that `ycsb` starts as a control.
    #[command(name = ycsb::control::SUBCOMMAND, hide = true)]
    Control { file: PathBuf },
}

fn main() -> ExitCode {
    let cli = Cli::parse();
    let ended = match cli.command {
        Some(Command::Ycsb(options)) => run(ycsb::measure(&options)),
        Some(Command::Features(options)) => run(features::measure(&options)),
        Some(Command::Compare(options)) => run(compare::measure(&options)),
        Some(Command::Recovery(options)) => run(recovery::measure(&options)),
        Some(Command::WideArea(options)) => run(wide_area::measure(&options)),
        Some(Command::CatchUp(options)) => run(catch_up::measure(&options)),
        Some(Command::Sites(options)) => run(sites::measure(&options)),
        Some(Command::Growth(options)) => run(growth::measure(&options)),
        Some(Command::Store(options)) => run(store::measure(&options)),
        Some(Command::Faults(options)) => run(faults::measure(&options)),
        Some(Command::Control { file }) => ycsb::control::run(&file),
        None => run(rounds::measure(&cli.options)),
    };
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            report::print_error(&format!("dynamo-bench: {error}"));
            ExitCode::FAILURE
        }
    }
}

fn run(measurement: impl Future<Output = Result<(), BoxError>>) -> Result<(), BoxError> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(async {
        let mut interrupt = signal(SignalKind::interrupt())?;
        let mut terminate = signal(SignalKind::terminate())?;
        tokio::select! {
            ended = measurement => ended,
            // Dropping the measurement stops its servers and removes their directory.
            _ = interrupt.recv() => Err("interrupted; all servers are stopped".into()),
            _ = terminate.recv() => Err("terminated; all servers are stopped".into()),
        }
    })
}
