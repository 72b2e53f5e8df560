//! `dynamo-bench expiry`: records and disk space under a stream of short-lived keys.

use std::fs;
use std::time::{Duration, Instant};

use clap::Args;

use super::{disk_usage, peak_memory};
use crate::BoxError;
use crate::options::{Locations, count};
use crate::report::{begin_table, machine, print_line, row};
use crate::system::dev::DevCluster;

/// Fits several rounds of tombstone collection into a few minutes.
const SHORT_GRACE_PERIOD: &str = "\n[core]\nrequest_timeout_max_ms = 5000\nreap_after_ms = 20000\n";
const SAMPLE_INTERVAL: Duration = Duration::from_secs(20);

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Number of keys to write.
    #[arg(long, value_name = "COUNT", default_value_t = 200_000, value_parser = count())]
    keys: u32,
    /// Writes per second.
    #[arg(long, value_name = "RATE", value_parser = count())]
    load: u32,
    #[command(flatten)]
    locations: Locations,
}

pub(crate) async fn measure(options: &Options) -> Result<(), BoxError> {
    let Options { keys, load, locations } = options;
    let (programs, directory) = (locations.programs()?, locations.scratch()?);
    let mut cluster = DevCluster::start(&programs, directory.path(), &[]).await?;
    cluster.stop();
    for node in 1..=3 {
        let config = cluster.path(node, "node.toml");
        fs::write(&config, fs::read_to_string(&config)? + SHORT_GRACE_PERIOD)?;
    }
    let cluster = DevCluster::start(&programs, directory.path(), &[]).await?;
    cluster.ctl("bucket set sessions --ttl 5s").await?;

    begin_table(&format!("{load} writes/s; {}", machine()), &["time", "records of one node", "its disk"]);
    let began = Instant::now();
    let mut writer = cluster.spawn_ctl(&format!(
        "bench --bucket sessions --keys {keys} --count {keys} --rate {load}/s --distribution sequential \
         --reads 0 --no-fill --warm-up 0s"
    ))?;
    while writer.is_running()? {
        tokio::time::sleep(SAMPLE_INTERVAL).await;
        let records = cluster.ctl_number("status", ".items[0].records").await?;
        row(&[format!("{} s", began.elapsed().as_secs()), records.to_string(), disk_usage(&cluster)?]);
    }
    print_line(&format!("\n{}{}", writer.log()?, peak_memory(&cluster)?));
    Ok(())
}
