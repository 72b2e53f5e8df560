//! `dynamo-bench ycsb`: YCSB's mixes A and B on large stores, at saturation and at fixed rates.
//!
//! Each cluster is loaded once, and Dynamo's two interfaces share its keys. Systems take turns, and each settles before
//! the next begins.

mod chart;
mod cluster;
mod figures;
mod summary;
mod threads;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use self::cluster::{Cluster, LOAD_HEADINGS};
use self::figures::Sample;
use crate::BoxError;
use crate::options::{Locations, SystemKind, count, turn};
use crate::report::{BEFORE, begin_table, machine, print_line};
use crate::system::{ETCD, System};
use crate::workload::Mix;

const DYNAMO: &str = "Dynamo";
const NODES: u8 = 3;
const CLIENTS: u32 = 64;
const VALUE_BYTES: u16 = 1024;

/// The percentage of gets in mixes A and B.
const MIXES: [u8; 2] = [50, 95];

/// The chart's loads besides a half, as multiples of etcd's rate.
const CHART_LOADS: [f64; 5] = [0.25, 0.75, 1.25, 2.0, 3.0];

const FIXED_RATE_TURN: Duration = Duration::from_secs(4);

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Number of keys.
    #[arg(long, value_name = "COUNT", default_value_t = 1_000_000, value_parser = count())]
    keys: u32,
    /// Batched puts of Zipf keys after the load, which take Dynamo through compactions [default: half of --keys].
    #[arg(long, value_name = "COUNT")]
    overwrites: Option<u32>,
    /// A directory with another dynamo-node and dynamo-ctl to compare with.
    #[arg(long, value_name = "DIR")]
    before: Option<PathBuf>,
    /// Skip etcd and Redis, and without --chart also the fixed rates.
    #[arg(long)]
    only_dynamo: bool,
    /// Give Dynamo's nodes the threads of a machine with this many processors [default: this machine's].
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..=256))]
    processors: Option<u32>,
    /// Measure mix A at further rates, and draw latency against load in this SVG file.
    #[arg(long, value_name = "FILE")]
    chart: Option<PathBuf>,
    /// Number of turns at saturation, and at half of etcd's rate.
    #[arg(long, value_name = "COUNT", default_value_t = 3, value_parser = count())]
    rounds: u32,
    /// The length of a turn at saturation. Together, the turns should include compactions.
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = turn)]
    duration: Duration,
    #[command(flatten)]
    locations: Locations,
}

struct Run {
    keys: u32,
    clusters: Vec<Cluster>,
    /// By percentage of gets, fixed rate and interface name.
    samples: BTreeMap<(u8, Option<u32>, String), Sample>,
}

pub(crate) async fn measure(options: &Options) -> Result<(), BoxError> {
    // A bad path should not cost a whole run.
    let create = |path: &PathBuf| File::create(path).map_err(|error| format!("{}: {error}", path.display()));
    let chart = options.chart.as_ref().map(create).transpose()?;
    let (directory, programs) = (options.locations.scratch()?, options.locations.programs()?);
    let emulated =
        options.processors.map(|count| format!("; Dynamo's nodes see {count}")).unwrap_or_default();
    print_line(&format!("{}{emulated}; {} keys of 1 KiB, {CLIENTS} clients", machine(), options.keys));

    // Must be dropped before their directory.
    let mut run = Run { keys: options.keys, clusters: Vec::new(), samples: BTreeMap::new() };
    run.clusters.push(Cluster::dynamo(DYNAMO, &programs, options).await?);
    if let Some(before) = &options.before {
        run.clusters.push(Cluster::dynamo(BEFORE, before, options).await?);
    }
    for kind in [SystemKind::Etcd, SystemKind::Redis].into_iter().filter(|_| !options.only_dynamo) {
        run.clusters.extend(System::start(kind, &programs, directory.path()).await?.map(Cluster::of));
    }
    begin_table("Loading, until the servers have settled", &LOAD_HEADINGS);
    for cluster in &mut run.clusters {
        cluster.load(options.keys, options.overwrites.unwrap_or(options.keys / 2)).await?;
    }

    let short = options.duration.min(FIXED_RATE_TURN);
    // A turn that is not measured fills the caches, and has each Rust client connect to every node.
    for cluster in &mut run.clusters {
        for interface in 0..cluster.interfaces.len() {
            cluster.turn(interface, Mix { get_percent: MIXES[0], keys: options.keys }, short, None).await?;
        }
    }
    summary::begin_turns();
    for gets in MIXES {
        run.rounds(options.rounds, gets, options.duration, None).await?;
    }
    for gets in MIXES.into_iter().filter(|_| !options.only_dynamo || chart.is_some()) {
        run.rounds(options.rounds, gets, short, Some(run.rate(gets, 0.5))).await?;
    }
    for load in CHART_LOADS.into_iter().filter(|_| chart.is_some()) {
        run.rounds(1, MIXES[0], short, Some(run.rate(MIXES[0], load))).await?;
    }
    summary::print(&run);
    chart.map_or(Ok(()), |mut file| Ok(file.write_all(chart::svg(&run.curves(MIXES[0])).as_bytes())?))
}

impl Run {
    async fn rounds(
        &mut self,
        rounds: u32,
        gets: u8,
        duration: Duration,
        rate: Option<u32>,
    ) -> Result<(), BoxError> {
        let mut order = Vec::new();
        for (at, cluster) in self.clusters.iter().enumerate() {
            for (interface, System { name, .. }) in cluster.interfaces.iter().enumerate() {
                // Beyond saturation, latency only tells how long the turn was.
                if rate.is_none_or(|rate| {
                    cluster.name != BEFORE && Some(f64::from(rate)) < self.saturation(gets, name)
                }) {
                    order.push((interface, at, name.clone()));
                }
            }
        }
        // The machine's speed drifts, so the same interface of two builds runs back to back.
        order.sort();
        for _ in 0..rounds {
            for (interface, at, name) in &order {
                let cluster = self.clusters.get_mut(*at).ok_or("there is no such cluster")?;
                let sample = cluster
                    .turn(*interface, Mix { get_percent: gets, keys: self.keys }, duration, rate)
                    .await?;
                summary::print_turn(name, gets, rate, &sample);
                self.samples.entry((gets, rate, name.clone())).or_default().add(sample);
            }
            order.reverse();
        }
        Ok(())
    }

    fn sample(&self, gets: u8, rate: Option<u32>, name: &str) -> Option<&Sample> {
        self.samples.get(&(gets, rate, name.to_owned()))
    }

    fn saturation(&self, gets: u8, name: &str) -> Option<f64> {
        Some(self.sample(gets, None, name)?.figures().per_second)
    }

    fn names(&self) -> impl Iterator<Item = &str> {
        self.clusters.iter().flat_map(|cluster| &cluster.interfaces).map(|system| system.name.as_str())
    }

    /// A multiple of etcd's rate, or without etcd, of the slowest system's.
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a rate is small and positive"
    )]
    fn rate(&self, gets: u8, multiple: f64) -> u32 {
        let slowest = self.names().filter_map(|name| self.saturation(gets, name)).reduce(f64::min);
        (self.saturation(gets, ETCD).or(slowest).unwrap_or_default() * multiple).max(1.0) as u32
    }

    /// Leaves out rates with failures, because a refusal is quick.
    fn curves(&self, gets: u8) -> Vec<chart::Curve<'_>> {
        let curve = |name| {
            let points = self.samples.iter().filter_map(|((mix, rate, interface), sample)| {
                let done = &sample.turn.done;
                let rate = rate.filter(|_| {
                    *mix == gets && interface == name && done.failed == 0 && done.successes() > 0
                })?;
                Some((f64::from(rate), done.ms_at(990)))
            });
            chart::Curve { name, points: points.collect() }
        };
        self.names().map(curve).filter(|curve| !curve.points.is_empty()).collect()
    }
}
