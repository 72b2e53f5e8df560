//! The command line, which selects systems, workloads and rounds.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser, Subcommand, ValueEnum};
use shared::quantity;

use crate::workload::{Cell, Workload};

/// What a put and a get cost, beside the baseline, etcd and Redis.
///
/// Starts three nodes of each system on loopback, puts the same load on one after the other, round by round, and prints what an operation
/// costs all three nodes together. Without --workload, --value-size and --in-flight it measures a standard set;
/// with any of them, every combination of what is named. The cas workloads run only on dynamo, unshared and etcd;
/// the counter and set workloads only on dynamo, unshared, resp and redis.
#[derive(Debug, Parser)]
#[command(version, args_conflicts_with_subcommands = true)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) verb: Option<Verb>,
    #[command(flatten)]
    pub(crate) options: Options,
}

/// Other measurements, and what the benchmark starts by itself.
#[derive(Debug, Subcommand)]
pub(crate) enum Verb {
    /// Measure latency, traffic between zones, listings and backups on six nodes in three distant zones.
    ///
    /// All clients are in one zone. catch_up.py measures how fast a zone recovers.
    WideArea(WideArea),
    /// One node of the baseline.
    #[command(hide = true)]
    BaselineNode(BaselineNode),
}

/// The options of `wide-area`.
#[derive(Debug, Args)]
pub(crate) struct WideArea {
    /// One-way delay between zones.
    #[arg(long, value_name = "DURATION", default_value = "40ms", value_parser = quantity::duration)]
    pub(crate) latency: Duration,
    /// Number of ring partitions.
    #[arg(long, value_name = "COUNT", default_value_t = 1024)]
    pub(crate) partitions: u32,
    /// Number of requests behind each figure.
    #[arg(long, value_name = "COUNT", default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub(crate) requests: u32,
    /// Number of keys to list and back up.
    #[arg(long, value_name = "COUNT", default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub(crate) keys: u32,
    /// The pause after each series of requests, in which the replicas outside the quorum finish.
    #[arg(long, value_name = "DURATION", default_value = "1s", value_parser = quantity::duration)]
    pub(crate) settle: Duration,
    /// The directory with dynamo-node and dynamo-ctl [default: where this program is].
    #[arg(long, value_name = "DIR")]
    pub(crate) programs: Option<PathBuf>,
    /// Where the temporary data directory is created [default: the system's temporary directory].
    #[arg(long, value_name = "DIR")]
    pub(crate) dir: Option<PathBuf>,
}

/// Where a node of the baseline is, and the others.
#[derive(Debug, Args)]
pub(crate) struct BaselineNode {
    /// Where it listens.
    #[arg(long)]
    pub(crate) listen: SocketAddr,
    /// The other two.
    #[arg(long, value_delimiter = ',')]
    pub(crate) others: Vec<SocketAddr>,
    /// Where its data lies.
    #[arg(long)]
    pub(crate) data: PathBuf,
    /// Where the certificate and the key of all of them lie.
    #[arg(long)]
    pub(crate) identity: PathBuf,
}

/// A system under test.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Choice {
    /// A minimal replicated store that does only the network and disk work.
    Baseline,
    /// This store.
    Dynamo,
    /// This store, with a client of its own for each operation in flight, as the Redis protocol has it.
    Unshared,
    /// This store, through its Redis port.
    Resp,
    /// etcd, if it is installed.
    Etcd,
    /// Redis, if it is installed.
    Redis,
}

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// The systems to measure.
    #[arg(
        long = "system",
        value_name = "SYSTEM",
        value_delimiter = ',',
        default_value = "baseline,dynamo,unshared,resp,etcd,redis"
    )]
    pub(crate) systems: Vec<Choice>,
    /// The directory with the dynamo-node to measure [default: where this program is].
    #[arg(long, value_name = "DIR")]
    pub(crate) programs: Option<PathBuf>,
    /// A directory with another dynamo-node: both are measured, and how the first one does beside this one is printed.
    #[arg(long, value_name = "DIR")]
    pub(crate) before: Option<PathBuf>,
    /// The workloads to run.
    #[arg(long = "workload", value_name = "WORKLOAD", value_delimiter = ',')]
    workloads: Vec<Workload>,
    /// Value sizes, such as 16 or 1KiB.
    #[arg(long = "value-size", value_name = "SIZE", value_delimiter = ',', value_parser = quantity::size)]
    value_sizes: Vec<u64>,
    /// How many operations are in flight.
    #[arg(long = "in-flight", value_name = "COUNT", value_delimiter = ',', value_parser = clap::value_parser!(u32).range(1..=65_536))]
    in_flights: Vec<u32>,
    /// After each cell, offer so many percent of the throughput that it reached, whether answers come or not: 200 is overload.
    #[arg(long = "offer", value_name = "PERCENT", value_delimiter = ',', value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub(crate) offers: Vec<u32>,
    /// Keep the servers on these processors, as taskset names them. Start the benchmark on the others, so that it can overload them.
    #[arg(long, value_name = "LIST")]
    pub(crate) server_cpus: Option<String>,
    /// Freeze the last server of each system in the second half of each turn.
    #[arg(long)]
    pub(crate) freeze: bool,
    /// At the end, run redis-benchmark against each system that speaks its protocol.
    #[arg(long)]
    pub(crate) redis_benchmark: bool,
    /// How often each system has its turn.
    #[arg(long, value_name = "COUNT", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub(crate) rounds: u32,
    /// How long a turn is timed, after a quarter of it that warms up.
    #[arg(long, value_name = "DURATION", default_value = "3s", value_parser = turn)]
    pub(crate) duration: Duration,
    /// Where all data lies, in a directory that is removed at the end: the disk that is measured [default: the system's temporary directory].
    #[arg(long, value_name = "DIR")]
    pub(crate) dir: Option<PathBuf>,
}

const SIZE: u64 = 1024;
const IN_FLIGHT: u32 = 64;

impl Options {
    /// The benchmarks to run, in order.
    pub(crate) fn cells(&self) -> Vec<Cell> {
        if self.workloads.is_empty() && self.value_sizes.is_empty() && self.in_flights.is_empty() {
            return standard();
        }
        let workloads = or_else(&self.workloads, Workload::value_variants());
        let (sizes, in_flights) =
            (or_else(&self.value_sizes, &[SIZE]), or_else(&self.in_flights, &[IN_FLIGHT]));
        let mut cells = Vec::new();
        for &value_bytes in sizes {
            for &in_flight in in_flights {
                cells.extend(workloads.iter().map(|&workload| Cell { workload, value_bytes, in_flight }));
            }
        }
        cells
    }
}

/// Every workload at the default settings, then puts and gets with one parameter varied at a time.
fn standard() -> Vec<Cell> {
    let middle = Workload::value_variants().iter();
    let middle = middle.map(|&workload| Cell { workload, value_bytes: SIZE, in_flight: IN_FLIGHT });
    let around = [(16, IN_FLIGHT), (64 * 1024, IN_FLIGHT), (SIZE, 1), (SIZE, 1024)];
    let around = around.into_iter().flat_map(|(value_bytes, in_flight)| {
        [Workload::New, Workload::Get].map(|workload| Cell { workload, value_bytes, in_flight })
    });
    middle.chain(around).collect()
}

/// Linux counts the CPU of a process in hundredths of a second, so a shorter turn measures nothing.
fn turn(text: &str) -> Result<Duration, String> {
    match quantity::duration(text) {
        Ok(turn) if turn < Duration::from_millis(10) => Err("a turn takes 10ms at least".to_owned()),
        parsed => parsed.map_err(|error| error.to_string()),
    }
}

fn or_else<'a, T>(chosen: &'a [T], usual: &'a [T]) -> &'a [T] {
    if chosen.is_empty() { usual } else { chosen }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cells(words: &[&str]) -> Vec<Cell> {
        Cli::try_parse_from([&["dynamo-bench"], words].concat()).unwrap().options.cells()
    }

    #[test]
    fn what_is_named_is_combined_and_the_rest_is_usual() {
        let named = cells(&["--workload", "new,get", "--in-flight", "1,64"]);
        let cell = |workload, in_flight| Cell { workload, value_bytes: 1024, in_flight };
        let (new, get) = (Workload::New, Workload::Get);
        assert_eq!(named, [cell(new, 1), cell(get, 1), cell(new, 64), cell(get, 64)]);
        assert_eq!(cells(&["--value-size", "64KiB"]).len(), Workload::value_variants().len());
    }

    #[test]
    fn a_turn_that_is_too_short_to_measure_is_refused() {
        let refusal = Cli::try_parse_from(["dynamo-bench", "--duration", "0s"]).err().unwrap().to_string();
        assert!(refusal.contains("'0s'") && refusal.contains("10ms at least"), "{refusal}");
    }

    #[test]
    fn the_table_has_every_workload_and_size_and_number_in_flight() {
        let cells = cells(&[]);
        for workload in Workload::value_variants() {
            assert!(cells.iter().any(|cell| cell.workload == *workload));
        }
        for (value_bytes, in_flight) in [(16, 64), (65_536, 64), (1024, 1), (1024, 1024)] {
            assert!(cells.iter().any(|cell| (cell.value_bytes, cell.in_flight) == (value_bytes, in_flight)));
        }
    }
}
