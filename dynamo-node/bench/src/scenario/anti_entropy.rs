//! `dynamo-bench anti-entropy`: the time to repair two replicas as they are filled in steps.

use std::time::Duration;

use clap::Args;
use tokio::time::sleep;

use super::{steps, timed};
use crate::BoxError;
use crate::options::{Locations, count};
use crate::report::{begin_table, machine, row};
use crate::system::dev::{DevCluster, JOB_TIMEOUT};

const MISSED_KEYS: u32 = 1000;

/// Repair yields to client requests until some seconds after the last one.
const IDLE_PERIOD: Duration = Duration::from_secs(8);

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// The total number of keys at each step, such as 1000000,10000000.
    #[arg(long, value_name = "COUNT", required = true, value_delimiter = ',', value_parser = count())]
    keys: Vec<u32>,
    #[command(flatten)]
    locations: Locations,
}

pub(crate) async fn measure(options: &Options) -> Result<(), BoxError> {
    let steps = steps(&options.keys)?;
    let (programs, directory) = (options.locations.programs()?, options.locations.scratch()?);
    let mut cluster = DevCluster::start(&programs, directory.path(), &["--nodes", "2"]).await?;
    // One node then accepts writes alone, and the other must compare with it after a restart.
    cluster.ctl("cluster set --r 1 --w 1").await?;
    cluster.stop();
    cluster.start_node(1).await?;
    cluster.start_node(2).await?;
    begin_table(&machine(), &["keys", "equal replicas", &format!("{MISSED_KEYS} keys missing")]);
    for (total, added) in steps {
        fill(&cluster, &total.to_string(), added).await?;
        sleep(IDLE_PERIOD).await;
        cluster.ctl("repair start --wait").await?;
        let equal = timed(cluster.ctl("repair start --wait")).await?;

        cluster.stop_node(2);
        fill(&cluster, &format!("missed-{total}"), MISSED_KEYS).await?;
        // Hints would deliver the keys without a repair.
        cluster.ctl("hint drop --owner node-2 --accept-loss --confirm=node-2").await?;
        sleep(IDLE_PERIOD).await;
        let node = cluster.start_node(2).await?;
        let missing = timed(node.await_log("have caught up", JOB_TIMEOUT)).await?;
        row(&[total.to_string(), format!("{} ms", equal.as_millis()), format!("{} ms", missing.as_millis())]);
    }
    Ok(())
}

async fn fill(cluster: &DevCluster, prefix: &str, keys: u32) -> Result<(), BoxError> {
    let line = format!("bench --prefix {prefix}: --keys {keys} --value-size 16 --concurrency 512 --count 1");
    cluster.ctl(&line).await.map(drop)
}
