//! `dynamo-bench cores`: one node's throughput on different numbers of processors.

use std::collections::BTreeMap;
use std::fs;

use clap::Args;

use crate::BoxError;
use crate::cost::Cost;
use crate::options::{Locations, count};
use crate::report::{begin_table, machine, row};
use crate::system::dev::DevCluster;
use crate::system::redis;

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// The numbers of processors to measure, such as 1,2,4.
    #[arg(long, value_name = "COUNT", required = true, value_delimiter = ',', value_parser = count())]
    processors: Vec<u32>,
    /// Number of rounds, of which the median is printed.
    #[arg(long, value_name = "COUNT", default_value_t = 5, value_parser = count())]
    rounds: u32,
    /// Number of GETs in a round. It has three SETs for every ten of them.
    #[arg(long, value_name = "COUNT", default_value_t = 200_000, value_parser = count())]
    requests: u32,
    #[command(flatten)]
    locations: Locations,
}

struct Sample {
    per_second: f64,
    busy_processors: f64,
}

pub(crate) async fn measure(options: &Options) -> Result<(), BoxError> {
    let (programs, directory) = (options.locations.programs()?, options.locations.scratch()?);
    let mut cluster = DevCluster::start(&programs, directory.path(), &["--nodes", "1"]).await?;
    cluster.stop();
    let path = cluster.path(1, "node.toml");
    let config = fs::read_to_string(&path)?;
    let config: String = config.split_inclusive('\n').filter(|line| !line.starts_with("threads")).collect();
    let mut samples: BTreeMap<(&str, u32), Vec<Sample>> = BTreeMap::new();
    for _ in 0..options.rounds {
        for &processors in &options.processors {
            fs::write(&path, format!("threads = {processors}\n{config}"))?;
            cluster.start_node_on(1, &format!("0-{}", processors - 1)).await?;
            for (command, requests) in [("SET", options.requests.div_ceil(10) * 3), ("GET", options.requests)]
            {
                samples
                    .entry((command, processors))
                    .or_default()
                    .push(sample(&cluster, command, requests).await?);
            }
            cluster.stop_node(1);
        }
    }

    begin_table(&machine(), &["processors", "command", "per second", "speedup", "processors busy"]);
    let mut first_rates = BTreeMap::new();
    for ((command, processors), mut rounds) in samples {
        rounds.sort_by(|a, b| a.per_second.total_cmp(&b.per_second));
        let Sample { per_second, busy_processors } = rounds.swap_remove(rounds.len() / 2);
        let speedup = per_second / *first_rates.entry(command).or_insert(per_second);
        row(&[
            processors.to_string(),
            command.to_owned(),
            format!("{per_second:.0}"),
            format!("{speedup:.2}"),
            format!("{busy_processors:.1}"),
        ]);
    }
    Ok(())
}

async fn sample(cluster: &DevCluster, command: &str, requests: u32) -> Result<Sample, BoxError> {
    let ([_, address], node) = (cluster.gateways(1)?, [cluster.pid(1)?]);
    let before = Cost::of(&node);
    let csv =
        redis::benchmark(address, &format!("-t {command} -n {requests} -r 5000 -d 100 -c 16 -P 32")).await?;
    let cpu = Cost::of(&node).since(before).cpu;
    let rate = csv.lines().last().and_then(|line| line.split(',').nth(1)?.trim_matches('"').parse().ok());
    let per_second: f64 = rate.ok_or_else(|| format!("unexpected output of redis-benchmark: {csv}"))?;
    Ok(Sample { per_second, busy_processors: cpu.as_secs_f64() * per_second / f64::from(requests) })
}
