//! `dynamo-bench growth`: memory, CPU and restart time as one node is filled in steps.

use std::time::Instant;

use clap::Args;
use shared::quantity;

use super::steps;
use crate::BoxError;
use crate::cost::Cost;
use crate::options::{Locations, count};
use crate::report::{begin_table, machine, row};
use crate::system::dev::DevCluster;

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// The total number of keys at each step, such as 1000000,10000000.
    #[arg(long, value_name = "COUNT", required = true, value_delimiter = ',', value_parser = count())]
    keys: Vec<u32>,
    /// The size of each value, such as 16 or 1KiB.
    #[arg(long, value_name = "SIZE", default_value = "100", value_parser = quantity::size)]
    value_size: u64,
    /// Number of ring partitions.
    #[arg(long, value_name = "COUNT", default_value_t = 1024)]
    partitions: u32,
    #[command(flatten)]
    locations: Locations,
}

pub(crate) async fn measure(options: &Options) -> Result<(), BoxError> {
    let steps = steps(&options.keys)?;
    let (programs, directory) = (options.locations.programs()?, options.locations.scratch()?);
    let arguments = ["--nodes", "1", "--partitions", &options.partitions.to_string()];
    let mut cluster = DevCluster::start(&programs, directory.path(), &arguments).await?;
    cluster.stop();
    cluster.start_node(1).await?;
    begin_table(
        &machine(),
        &["keys", "memory", "CPU of a get", "of a get and a put", "kill -9 to first answer"],
    );
    for (total, added) in steps {
        let bench = format!("bench --prefix {total}: --keys {added} --value-size {}", options.value_size);
        cluster.ctl(&format!("{bench} --concurrency 256 --count 1")).await?;
        let get = cpu_per_operation(&cluster, &bench, 100).await?;
        let put = cpu_per_operation(&cluster, &bench, 0).await?;
        let memory = format!("{} MiB", Cost::of(&[cluster.pid(1)?]).memory_bytes >> 20);
        cluster.kill_node(1)?;
        let began = Instant::now();
        cluster.start_node(1).await?;
        cluster.ctl(&format!("get {total}:0")).await?;
        row(&[total.to_string(), memory, get, put, format!("{} ms", began.elapsed().as_millis())]);
    }
    Ok(())
}

async fn cpu_per_operation(cluster: &DevCluster, bench: &str, read_percent: u8) -> Result<String, BoxError> {
    let line = format!("{bench} --no-fill --concurrency 64 --duration 5s --reads {read_percent}");
    let node = [cluster.pid(1)?];
    let before = Cost::of(&node);
    let operations = cluster.ctl_number(&line, ".items[0].done").await?;
    let cpu = Cost::of(&node).since(before).cpu.checked_div(operations).ok_or("no operation succeeded")?;
    Ok(format!("{} us", cpu.as_micros()))
}
