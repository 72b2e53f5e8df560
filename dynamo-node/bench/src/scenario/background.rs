//! Requests at a fixed rate beside a job, and their latency.

use std::path::PathBuf;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::BoxError;
use crate::system::dev::DevCluster;
use crate::system::process::Process;

pub(super) const KEYS: u32 = 2000;

fn bench(flags: &str) -> String {
    format!("bench --prefix load: --keys {KEYS} {flags}")
}

/// Writes the keys that the load uses.
pub(super) async fn fill(cluster: &DevCluster) -> Result<(), BoxError> {
    cluster.ctl(&bench("--count 1")).await.map(drop)
}

/// The requests per second of a closed loop.
pub(super) async fn saturation(cluster: &DevCluster) -> Result<u32, BoxError> {
    cluster.ctl_number(&bench("--no-fill --duration 4s"), ".items[0].per_second | floor").await
}

pub(super) struct Load {
    process: Process,
    timeline: PathBuf,
}

impl Load {
    pub(super) fn start(cluster: &DevCluster, rate: u32, read_percent: u8) -> Result<Self, BoxError> {
        let flags = format!(
            "--no-fill --reads {read_percent} --rate {rate}/s --duration 24h --warm-up 0s --timeline timeline"
        );
        Ok(Self { process: cluster.spawn_ctl(&bench(&flags))?, timeline: cluster.home.join("timeline") })
    }

    /// Stops the load, and summarises the requests that were due during a job.
    pub(super) async fn finish(mut self, began: SystemTime, took: Duration) -> Result<String, BoxError> {
        // Lets the last of those requests complete.
        tokio::time::sleep(Duration::from_secs(1)).await;
        if !self.process.is_running()? {
            return Err("the background load ended before the job".into());
        }
        drop(self.process);
        summary(&std::fs::read_to_string(self.timeline)?, began, took)
    }
}

fn summary(timeline: &str, began: SystemTime, took: Duration) -> Result<String, BoxError> {
    let mut latencies_us = Vec::<u32>::new();
    let mut failed = 0;
    for line in timeline.lines().skip(1) {
        let fields: Vec<&str> = line.split(',').collect();
        let [due_us, latency_us, _, outcome, ..] = fields.as_slice() else {
            return Err(format!("unexpected line in the timeline: {line}").into());
        };
        if (began..=began + took).contains(&(UNIX_EPOCH + Duration::from_micros(due_us.parse()?))) {
            latencies_us.push(latency_us.parse()?);
            failed += usize::from(*outcome != "ok");
        }
    }
    latencies_us.sort_unstable();
    let all = latencies_us.len();
    let ms = |per_mille: usize| latencies_us.get(all * per_mille / 1000).map(|&us| f64::from(us) / 1000.0);
    Ok(match ms(990).zip(ms(999)) {
        Some((p99, p999)) => format!("p99 {p99:.0} ms, p99.9 {p999:.0} ms, {failed} of {all} failed"),
        None => "no request was due".to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_requests_due_during_the_job_count() {
        let timeline = "header\n5,90000,put,ok\n10,7000,put,timeout\n20,2000,get,ok\n21,80000,get,timeout\n";
        let from = |us| {
            summary(timeline, UNIX_EPOCH + Duration::from_micros(us), Duration::from_micros(10)).unwrap()
        };
        assert_eq!(from(10), "p99 7 ms, p99.9 7 ms, 1 of 2 failed");
        assert_eq!(from(30), "no request was due");
    }
}
