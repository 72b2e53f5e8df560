//! Options that select systems, workloads and rounds, and those that subcommands share.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use clap::builder::RangedI64ValueParser;
use clap::{Args, ValueEnum};
use dynamo_types::quantity;
use tempfile::TempDir;

use crate::workload::{Cell, Workload};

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
    #[command(flatten)]
    pub(crate) locations: Locations,
}

#[derive(Debug, Args)]
pub(crate) struct Locations {
    /// The directory with the dynamo-node to measure, and dynamo-ctl [default: where this program is].
    #[arg(long, value_name = "DIR")]
    programs: Option<PathBuf>,
    /// Where the temporary data directory is created, which selects the disk [default: the system's temporary directory].
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
}

impl Locations {
    pub(crate) fn programs(&self) -> io::Result<PathBuf> {
        self.programs.clone().map_or_else(|| Ok(std::env::current_exe()?.with_file_name("")), Ok)
    }

    /// A temporary directory. Servers in it must be dropped first.
    pub(crate) fn scratch(&self) -> io::Result<TempDir> {
        let parent = self.dir.clone().unwrap_or_else(std::env::temp_dir);
        tempfile::Builder::new().prefix("dynamo-bench-").tempdir_in(parent)
    }
}

/// Parses a count of at least 1. The upper limit keeps sums of a few counts within `u32`.
pub(crate) fn count() -> RangedI64ValueParser<u32> {
    clap::value_parser!(u32).range(1..=1_000_000_000)
}

/// A system under test.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum SystemKind {
    /// This store.
    Dynamo,
    /// This store, with a client of its own for each operation in flight, like Redis connections.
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
        default_value = "dynamo,unshared,resp,etcd,redis"
    )]
    pub(crate) systems: Vec<SystemKind>,
    /// A directory with another dynamo-node to measure and compare with.
    #[arg(long, value_name = "DIR")]
    pub(crate) before: Option<PathBuf>,
    /// The workloads to run [default: all].
    #[arg(long = "workload", value_name = "WORKLOAD", value_delimiter = ',')]
    workloads: Vec<Workload>,
    /// Value sizes, such as 16 or 1KiB.
    #[arg(long = "value-size", value_name = "SIZE", value_delimiter = ',', value_parser = quantity::size)]
    value_sizes: Vec<u64>,
    /// How many operations are in flight.
    #[arg(long = "in-flight", value_name = "COUNT", value_delimiter = ',', value_parser = clap::value_parser!(u32).range(1..=65_536))]
    in_flights: Vec<u32>,
    /// Number of turns for each system.
    #[arg(long, value_name = "COUNT", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub(crate) rounds: u32,
    /// The measured length of a turn, after a warm-up of up to half a second.
    #[arg(long, value_name = "DURATION", default_value = "3s", value_parser = turn)]
    pub(crate) duration: Duration,
    #[command(flatten)]
    pub(crate) locations: Locations,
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
        let sizes = or_else(&self.value_sizes, &[SIZE]);
        let in_flights = or_else(&self.in_flights, &[IN_FLIGHT]);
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
    let middle = Workload::value_variants().iter().copied();
    let middle = middle.map(|workload| Cell { workload, value_bytes: SIZE, in_flight: IN_FLIGHT });
    let around = [(16, IN_FLIGHT), (64 * 1024, IN_FLIGHT), (SIZE, 1), (SIZE, 1024)];
    let around = around.into_iter().flat_map(|(value_bytes, in_flight)| {
        [Workload::New, Workload::Get].map(|workload| Cell { workload, value_bytes, in_flight })
    });
    middle.chain(around).collect()
}

/// Linux counts the CPU of a process in hundredths of a second, so a shorter turn measures nothing.
pub(crate) fn turn(text: &str) -> Result<Duration, String> {
    match quantity::duration(text) {
        Ok(turn) if turn < Duration::from_millis(10) => Err("a turn takes 10ms at least".to_owned()),
        parsed => parsed.map_err(|error| error.to_string()),
    }
}

fn or_else<'a, T>(chosen: &'a [T], defaults: &'a [T]) -> &'a [T] {
    if chosen.is_empty() { defaults } else { chosen }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::Cli;

    fn cells(words: &[&str]) -> Vec<Cell> {
        Cli::try_parse_from([&["dynamo-bench"], words].concat()).unwrap().options.cells()
    }

    #[test]
    fn flags_are_combined_with_defaults() {
        let named = cells(&["--workload", "new,get", "--in-flight", "1,64"]);
        let cell = |workload, in_flight| Cell { workload, value_bytes: 1024, in_flight };
        let new = Workload::New;
        let get = Workload::Get;
        assert_eq!(named, [cell(new, 1), cell(get, 1), cell(new, 64), cell(get, 64)]);
        assert_eq!(cells(&["--value-size", "64KiB"]).len(), Workload::value_variants().len());
    }

    #[test]
    fn too_short_duration_is_rejected() {
        let refusal = Cli::try_parse_from(["dynamo-bench", "--duration", "0s"]).err().unwrap().to_string();
        assert!(refusal.contains("'0s'") && refusal.contains("10ms at least"), "{refusal}");
    }

    #[test]
    fn default_cells_cover_all_workloads_sizes_and_concurrency() {
        let cells = cells(&[]);
        for &workload in Workload::value_variants() {
            assert!(cells.iter().any(|cell| cell.workload == workload));
        }
        for (value_bytes, in_flight) in [(16, 64), (65_536, 64), (1024, 1), (1024, 1024)] {
            assert!(cells.iter().any(|cell| (cell.value_bytes, cell.in_flight) == (value_bytes, in_flight)));
        }
    }
}
