//! `dynamo-bench recovery`: import, backup, hinted handoff, rebuild and join on three nodes.

use std::time::{Duration, SystemTime};

use clap::{Args, ValueEnum};
use tokio::time::sleep;

use super::background::{self, Load};
use super::{DOCUMENTS, disk_usage, peak_memory, poll, start_extra_node, timed};
use crate::options::{Locations, count};
use crate::report::{begin_table, machine, row};
use crate::system::dev::{DevCluster, JOB_TIMEOUT};
use crate::system::redis;
use crate::{BoxError, data};

/// The node that is killed.
const VICTIM: usize = 3;

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// The jobs to run. Their order is fixed.
    #[arg(value_name = "JOB", required = true)]
    jobs: Vec<Job>,
    /// Number of keys to import.
    #[arg(long, value_name = "COUNT", default_value_t = 200_000, value_parser = count())]
    keys: u32,
    /// Requests per second during handoff, rebuild and join, or `half` for half of saturation.
    #[arg(long, value_name = "RATE", default_value = "0", value_parser = rate)]
    load: Rate,
    #[command(flatten)]
    locations: Locations,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Job {
    /// Restart a node that missed the import.
    Handoff,
    /// Take a full backup, then one with no changes.
    Backup,
    /// Restart a node without its data.
    Rebuild,
    /// Join a fourth node.
    Join,
    /// For comparison, resync a Redis replica with the same data. Needs redis-server.
    Redis,
}

#[derive(Debug, Clone, Copy)]
enum Rate {
    PerSecond(u32),
    HalfOfSaturation,
}

fn rate(text: &str) -> Result<Rate, &'static str> {
    match text {
        "half" => Ok(Rate::HalfOfSaturation),
        _ => text.parse().map(Rate::PerSecond).map_err(|_| "expected a number or `half`"),
    }
}

pub(crate) async fn measure(options: &Options) -> Result<(), BoxError> {
    if options.jobs.contains(&Job::Backup) && options.jobs.contains(&Job::Handoff) {
        return Err("run backup and handoff separately".into());
    }
    begin_table(&format!("{} keys; {}", options.keys, machine()), &["job", "time", "rate", "notes"]);
    if options.jobs.iter().any(|job| *job != Job::Redis) {
        run_jobs(options).await?;
    }
    if options.jobs.contains(&Job::Redis) {
        redis_resync(options).await?;
    }
    Ok(())
}

async fn run_jobs(options: &Options) -> Result<(), BoxError> {
    let directory = options.locations.scratch()?;
    let keys = options.keys;
    data::write_documents(&directory.path().join(DOCUMENTS), "", keys)?;
    let cluster = &mut DevCluster::start(&options.locations.programs()?, directory.path(), &[]).await?;
    background::fill(cluster).await?;
    let rate = match options.load {
        Rate::PerSecond(rate) => rate,
        Rate::HalfOfSaturation => background::saturation(cluster).await? / 2,
    };
    let import = format!("import {DOCUMENTS}");
    if options.jobs.contains(&Job::Handoff) {
        kill(cluster).await?;
        cluster.ctl(&import).await?;
        under_load(cluster, "hinted handoff", keys, rate, async |cluster| restart(cluster, keys).await)
            .await?;
    } else {
        report("import", keys, timed(cluster.ctl(&import)).await?, "");
    }
    if options.jobs.contains(&Job::Backup) {
        sleep(Duration::from_secs(5)).await;
        for name in ["full backup", "unchanged backup"] {
            report(name, keys, timed(cluster.ctl("backup create backups")).await?, &disk_usage(cluster)?);
        }
    }
    if options.jobs.contains(&Job::Rebuild) {
        kill(cluster).await?;
        std::fs::remove_dir_all(cluster.path(VICTIM, "data"))?;
        under_load(cluster, "rebuild", keys, rate, async |cluster| restart(cluster, keys).await).await?;
    }
    if options.jobs.contains(&Job::Join) {
        join(cluster, keys, rate).await?;
    }
    Ok(())
}

async fn kill(cluster: &mut DevCluster) -> Result<(), BoxError> {
    cluster.kill_node(VICTIM)?;
    sleep(Duration::from_secs(2)).await;
    Ok(())
}

/// Restarts the killed node, and waits until it has all keys.
async fn restart(cluster: &mut DevCluster, keys: u32) -> Result<(), BoxError> {
    cluster.spawn_node(VICTIM)?;
    let records = keys + background::KEYS;
    let has_all = format!(r#"any(.items[]; .name == "node-{VICTIM}" and .records >= {records})"#);
    cluster.await_status(Duration::from_millis(200), &has_all).await
}

async fn join(cluster: &mut DevCluster, keys: u32, rate: u32) -> Result<(), BoxError> {
    let _node = start_extra_node(cluster, 4, &[]).await?;
    cluster.ctl("node join node-4").await?;
    let commit = format!("plan commit --yes --wait --timeout {JOB_TIMEOUT:?}");
    // With three replicas on four nodes, the new one receives three quarters of the keys.
    under_load(cluster, "join", keys * 3 / 4, rate, async |cluster| cluster.ctl(&commit).await.map(drop))
        .await
}

/// Reports the rate of a job, and the latency of the requests that were due while it ran.
async fn under_load(
    cluster: &mut DevCluster,
    name: &str,
    keys: u32,
    rate: u32,
    job: impl AsyncFnOnce(&mut DevCluster) -> Result<(), BoxError>,
) -> Result<(), BoxError> {
    let load = (rate > 0).then(|| Load::start(cluster, rate, 50)).transpose()?;
    sleep(Duration::from_secs(4)).await;
    let began = SystemTime::now();
    let took = timed(job(cluster)).await?;
    let note = match load {
        Some(load) => format!("{rate} requests/s: {}", load.finish(began, took).await?),
        None => "idle".to_owned(),
    };
    report(name, keys, took, &format!("{note}; {}", peak_memory(cluster)?));
    Ok(())
}

async fn redis_resync(options: &Options) -> Result<(), BoxError> {
    let directory = options.locations.scratch()?;
    let (_primary, address, mut primary) = redis::start_standalone(&directory.path().join("primary")).await?;
    let (mut process, _, mut replica) = redis::start_standalone(&directory.path().join("replica")).await?;
    for (key, value) in data::documents(options.keys) {
        primary.put(&key, &value.into()).await?;
    }
    replica.call(&format!("REPLICAOF {} {}", address.ip(), address.port())).await?;
    let expected = [options.keys.to_string()];
    // DBSIZE fails while the replica loads its snapshot.
    let resync = poll("the Redis replica", async || {
        Ok(process.is_running()? && replica.call("DBSIZE").await.is_ok_and(|size| size == expected))
    });
    report("Redis full resync", options.keys, timed(resync).await?, "");
    Ok(())
}

fn report(name: &str, keys: u32, took: Duration, note: &str) {
    let seconds = took.as_secs_f64();
    row(&[name, &format!("{seconds:.2} s"), &format!("{:.0} keys/s", f64::from(keys) / seconds), note]);
}
