//! `dynamo-bench ycsb`: YCSB's mixes A and B on large stores, at saturation and at fixed rates.
//!
//! Each cluster is loaded once, and Dynamo's two interfaces share its keys. Systems take turns, and each settles before
//! the next begins. Cassandra's second configuration follows alone, because two of its clusters need too much memory.

mod chart;
mod cluster;
pub(crate) mod control;
mod figures;
mod stalls;
mod summary;
mod threads;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;

use self::cluster::{Cluster, Fault, Kind};
use self::figures::Sample;
use crate::BoxError;
use crate::load::OperationStats;
use crate::options::{Locations, SystemKind, count, turn};
use crate::report::{BEFORE, machine, print_line};
use crate::system::{CommitLog, ETCD, System};
use crate::workload::Mix;

const DYNAMO: &str = "Dynamo";
const NODES: u8 = 3;
const CLIENTS: u32 = 64;
const VALUE_BYTES: u16 = 1024;

/// The percentage of gets in mixes A and B. Latency is measured with the first.
const MIXES: [u8; 2] = [50, 95];

/// The loads of the latency table and of the chart's other points, as multiples of etcd's rate. At the lowest, every
/// system has CPU to spare.
const TABLE_LOAD: f64 = 0.5;
const CHART_LOADS: [f64; 2] = [0.25, 1.5];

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
    /// Include Cassandra 5 from this installation or directory of jars.
    ///
    /// Needs Java 17, 12 GiB of memory, and a build with `--features cassandra`.
    #[arg(long, value_name = "DIR", conflicts_with = "only_dynamo")]
    cassandra: Option<PathBuf>,
    /// Skip etcd, Redis and the turns with a failed replica, and without --chart also the fixed rates.
    #[arg(long)]
    only_dynamo: bool,
    /// Give Dynamo's nodes the threads of a machine with this many processors [default: this machine's].
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..=256))]
    processors: Option<u32>,
    /// Measure mix A at further rates, and draw latency against load in this SVG file.
    #[arg(long, value_name = "FILE")]
    chart: Option<PathBuf>,
    /// Number of turns at saturation.
    #[arg(long, value_name = "COUNT", default_value_t = 3, value_parser = count())]
    rounds: u32,
    /// The length of a turn at saturation. Together, the turns should include compactions.
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = turn)]
    duration: Duration,
    /// The length of the turn at each fixed rate. A shorter one misses flushes, compactions and deletions.
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = turn)]
    latency_duration: Duration,
    #[command(flatten)]
    locations: Locations,
}

struct Run<'a> {
    options: &'a Options,
    directory: &'a Path,
    /// The interfaces of all clusters so far.
    names: Vec<String>,
    /// By percentage of gets, fixed rate and interface name.
    samples: BTreeMap<(u8, Option<u32>, String), Sample>,
    faults: BTreeMap<(Fault, String), OperationStats>,
    /// The rate that all loads are multiples of.
    base_rate: Option<f64>,
}

pub(crate) async fn measure(options: &Options) -> Result<(), BoxError> {
    // A bad path should not cost a whole run.
    let create = |path: &PathBuf| File::create(path).map_err(|error| format!("{}: {error}", path.display()));
    let chart = options.chart.as_ref().map(create).transpose()?;
    let directory = options.locations.scratch()?;
    let emulated = options.processors.map_or_default(|count| format!("; Dynamo's nodes see {count}"));
    print_line(&format!("{}{emulated}; {} keys of 1 KiB, {CLIENTS} clients", machine(), options.keys));

    let mut run = Run {
        options,
        directory: directory.path(),
        names: Vec::new(),
        samples: BTreeMap::new(),
        faults: BTreeMap::new(),
        base_rate: None,
    };
    run.measure(start_clusters(options, directory.path()).await?).await?;
    if let Some(jars) = &options.cassandra {
        let system = System::cassandra(jars, CommitLog::Periodic, directory.path()).await?;
        run.measure(vec![Cluster::of(system, Kind::Cassandra)]).await?;
    }
    summary::print(&run);
    chart.map_or(Ok(()), |mut file| Ok(file.write_all(chart::svg(&run.curves()).as_bytes())?))
}

async fn start_clusters(options: &Options, directory: &Path) -> Result<Vec<Cluster>, BoxError> {
    let programs = options.locations.programs()?;
    let mut clusters = vec![Cluster::dynamo(Kind::Dynamo, &programs, options).await?];
    if let Some(before) = &options.before {
        clusters.push(Cluster::dynamo(Kind::Before, before, options).await?);
    }
    if !options.only_dynamo {
        for kind in [SystemKind::Etcd, SystemKind::Redis] {
            let system = System::start(kind, &programs, directory).await?;
            clusters.extend(system.map(|system| Cluster::of(system, Kind::Other)));
        }
    }
    if let Some(jars) = &options.cassandra {
        clusters
            .push(Cluster::of(System::cassandra(jars, CommitLog::Batch, directory).await?, Kind::Cassandra));
    }
    Ok(clusters)
}

impl Run<'_> {
    /// Takes these clusters through all turns, and stops them.
    async fn measure(&mut self, mut clusters: Vec<Cluster>) -> Result<(), BoxError> {
        let options = self.options;
        let interfaces = clusters.iter().flat_map(|cluster| &cluster.interfaces);
        self.names.extend(interfaces.map(|system| system.name.clone()));
        summary::begin_loading();
        for cluster in &mut clusters {
            cluster.load(options.keys, options.overwrites.unwrap_or(options.keys / 2)).await?;
        }
        for cluster in &mut clusters {
            cluster.warm_up(options).await?;
        }
        summary::begin_turns();
        for gets in MIXES {
            self.rounds(&mut clusters, options.rounds, gets, None).await?;
        }
        self.base_rate = self.base_rate.or_else(|| self.etcd_or_slowest_rate());
        if !options.only_dynamo || options.chart.is_some() {
            for cluster in &mut clusters {
                cluster.warm_up_at(self.rate(TABLE_LOAD), options).await?;
            }
            self.rounds(&mut clusters, 1, MIXES[0], Some(self.rate(TABLE_LOAD))).await?;
        }
        clusters.retain(|cluster| cluster.kind != Kind::Before);
        if options.chart.is_some() {
            for load in CHART_LOADS {
                self.rounds(&mut clusters, 1, MIXES[0], Some(self.rate(load))).await?;
            }
        }
        if !options.only_dynamo {
            clusters.retain(|cluster| cluster.kind != Kind::Other);
            for cluster in &mut clusters {
                let mix = Mix { get_percent: MIXES[0], keys: options.keys };
                self.faults.extend(cluster.fail_replica(mix, self.rate(TABLE_LOAD)).await?);
            }
        }
        Ok(())
    }

    async fn rounds(
        &mut self,
        clusters: &mut [Cluster],
        rounds: u32,
        gets: u8,
        rate: Option<u32>,
    ) -> Result<(), BoxError> {
        let mut order = Vec::new();
        for (at, cluster) in clusters.iter().enumerate() {
            for (interface, System { name, .. }) in cluster.interfaces.iter().enumerate() {
                // Beyond saturation, latency only tells how long the turn was.
                if rate.is_none_or(|rate| Some(f64::from(rate)) < self.saturation(gets, name)) {
                    order.push((interface, at, name.clone()));
                }
            }
        }
        // The machine's speed drifts, so the same interface of two builds runs back to back.
        order.sort();
        let options = self.options;
        let mix = Mix { get_percent: gets, keys: options.keys };
        for _ in 0..rounds {
            for (interface, at, name) in &order {
                let cluster = clusters.get_mut(*at).ok_or("there is no such cluster")?;
                let sample = match rate {
                    None => cluster.turn(*interface, mix, options.duration, None).await?,
                    Some(rate) => {
                        cluster
                            .latency_turn(*interface, mix, options.latency_duration, rate, self.directory)
                            .await?
                    }
                };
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

    fn etcd_or_slowest_rate(&self) -> Option<f64> {
        let slowest = self.names.iter().filter_map(|name| self.saturation(MIXES[0], name)).reduce(f64::min);
        self.saturation(MIXES[0], ETCD).or(slowest)
    }

    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a rate is small and positive"
    )]
    fn rate(&self, load: f64) -> u32 {
        (self.base_rate.unwrap_or_default() * load).max(1.0) as u32
    }

    /// Leaves out rates with failures, because a refusal is quick.
    fn curves(&self) -> Vec<chart::Curve<'_>> {
        let mut curves = Vec::new();
        for name in self.names.iter().filter(|name| !name.starts_with(BEFORE)) {
            let mut points = Vec::new();
            for ((_, rate, interface), sample) in &self.samples {
                let done = &sample.turn.done;
                if let Some(rate) = rate
                    && interface == name
                    && done.failed == 0
                    && done.successes() > 0
                {
                    points.push(chart::Point {
                        rate: f64::from(*rate),
                        get_ms: done.get_ms_at(999),
                        put_ms: done.put_ms_at(999),
                    });
                }
            }
            if !points.is_empty() {
                curves.push(chart::Curve { name, points });
            }
        }
        curves
    }
}
