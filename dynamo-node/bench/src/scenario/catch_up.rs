//! `dynamo-bench catch-up`: how long a zone takes to receive the keys that it missed.

use std::time::{Duration, Instant, SystemTime};

use clap::{Args, ValueEnum};
use dynamo_types::quantity;
use tokio::time::sleep;

use super::DOCUMENTS;
use super::background::{self, Load};
use crate::options::{Locations, count};
use crate::report::{begin_table, machine, print_line, row};
use crate::system::dev::{DevCluster, JOB_TIMEOUT};
use crate::{BoxError, data};

/// The nodes of zone c, and a jq filter for their status.
const ZONE_NODES: [usize; 2] = [3, 6];
const IN_ZONE: &str = r#".items[] | select(.name == "node-3" or .name == "node-6")"#;

/// Long enough for the other nodes to mark the zone down.
const FAILURE_DETECTION: Duration = Duration::from_secs(6);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// The jobs to run. Their order is fixed [default: all].
    #[arg(value_name = "JOB")]
    jobs: Vec<Job>,
    /// Number of keys missed in each job.
    #[arg(long, value_name = "COUNT", default_value_t = 100_000, value_parser = count())]
    keys: u32,
    /// Writes per second while the zone catches up.
    #[arg(long, value_name = "RATE", default_value_t = 200, value_parser = count())]
    load: u32,
    /// One-way delay between zones.
    #[arg(long, value_name = "DURATION", default_value = "40ms", value_parser = quantity::duration)]
    latency: Duration,
    /// Number of ring partitions.
    #[arg(long, value_name = "COUNT", default_value_t = 256)]
    partitions: u32,
    #[command(flatten)]
    locations: Locations,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Job {
    /// The zone's nodes are killed, and receive hints.
    Hints,
    /// The same after `hint drop`, so that they compare Merkle trees.
    NoHints,
    /// The zone is cut off and the hints are dropped, so that scheduled repair finds the keys.
    Cut,
    /// The zone's nodes lose their disks, with the keys of the earlier jobs.
    Wiped,
}

impl Job {
    fn name(self) -> String {
        self.to_possible_value().map_or_default(|value| value.get_name().to_owned())
    }
}

struct Timing {
    job: Job,
    total: Duration,
    from_first_key: Duration,
}

pub(crate) async fn measure(options: &Options) -> Result<(), BoxError> {
    let near = run_jobs(options, Duration::ZERO).await?;
    let far = run_jobs(options, options.latency).await?;
    let title = format!("{} missed keys; {}", options.keys, machine());
    begin_table(&title, &["job", "no delay", &format!("{:?} one way", options.latency), "ratio"]);
    let print = |name, near: Duration, far: Duration| {
        let near = near.as_secs_f64();
        let far = far.as_secs_f64();
        row(&[name, format!("{near:.2} s"), format!("{far:.2} s"), format!("{:.2}", far / near)]);
    };
    for (near, far) in near.iter().zip(far) {
        print(near.job.name(), near.total, far.total);
        print(format!("{}, from the first key", near.job.name()), near.from_first_key, far.from_first_key);
    }
    Ok(())
}

async fn run_jobs(options: &Options, latency: Duration) -> Result<Vec<Timing>, BoxError> {
    print_line(&if latency.is_zero() { "no delay".to_owned() } else { format!("{latency:?} one way") });
    let programs = options.locations.programs()?;
    let directory = options.locations.scratch()?;
    let cluster =
        DevCluster::start_in_zones(&programs, directory.path(), latency, options.partitions).await?;
    background::fill(&cluster).await?;
    let mut zones = Zones { cluster, keys: background::KEYS };
    let mut timings = Vec::new();
    for &job in
        Job::value_variants().iter().filter(|job| options.jobs.is_empty() || options.jobs.contains(job))
    {
        zones.fall_behind(job, options.keys).await?;
        let load = Load::start(&zones.cluster, options.load, 0)?;
        sleep(Duration::from_secs(3)).await;
        let began = SystemTime::now();
        let timing = zones.catch_up(job, options.keys).await?;
        let writes = load.finish(began, timing.total).await?;
        print_line(&format!("  {}: {:.2} s; writes: {writes}", job.name(), timing.total.as_secs_f64()));
        timings.push(timing);
    }
    Ok(timings)
}

struct Zones {
    cluster: DevCluster,
    /// The number of keys written so far.
    keys: u32,
}

impl Zones {
    async fn fall_behind(&mut self, job: Job, missed: u32) -> Result<(), BoxError> {
        let cluster = &mut self.cluster;
        if job == Job::Cut {
            cluster.dev("cut c").await?;
        } else {
            ZONE_NODES.into_iter().try_for_each(|node| cluster.kill_node(node))?;
        }
        cluster.await_status(POLL_INTERVAL, &format!("[{IN_ZONE} | .records] == [null, null]")).await?;
        sleep(FAILURE_DETECTION).await;
        if job != Job::Wiped || self.keys == background::KEYS {
            data::write_documents(&cluster.home.join(DOCUMENTS), &format!("{}:", job.name()), missed)?;
            cluster.ctl(&format!("import {DOCUMENTS} --concurrency 1024 --timeout 60s")).await?;
            self.keys += missed;
        }
        if job != Job::Hints {
            for node in ZONE_NODES {
                // The result is partial, because the zone's other node does not report its hints.
                let line =
                    format!("hint drop --owner node-{node} --confirm=node-{node} --timeout {JOB_TIMEOUT:?}");
                cluster.ctl_partial(&line).await?;
            }
            cluster.await_status(POLL_INTERVAL, "([.items[].hints] | add) == 0").await?;
        }
        if job == Job::Wiped {
            ZONE_NODES
                .into_iter()
                .try_for_each(|node| std::fs::remove_dir_all(cluster.path(node, "data")))?;
        }
        Ok(())
    }

    async fn catch_up(&mut self, job: Job, missed: u32) -> Result<Timing, BoxError> {
        let cluster = &mut self.cluster;
        let keys = self.keys;
        let began = Instant::now();
        if job == Job::Cut {
            cluster.dev("heal").await?;
        } else {
            for node in ZONE_NODES {
                cluster.spawn_node(node)?;
            }
        }
        let records = format!("([{IN_ZONE} | .records] | add)");
        let kept = if job == Job::Wiped { 0 } else { keys - missed };
        cluster.await_status(POLL_INTERVAL, &format!("{records} > {kept}")).await?;
        let first_key = Instant::now();
        let caught_up = format!("{records} >= {keys} and [{IN_ZONE} | .partitions_uncompared] == [0, 0]");
        cluster.await_status(POLL_INTERVAL, &caught_up).await?;
        Ok(Timing { job, total: began.elapsed(), from_first_key: first_key.elapsed() })
    }
}
