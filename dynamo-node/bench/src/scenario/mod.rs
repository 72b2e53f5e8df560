//! Benchmarks that drive a cluster with `dynamo-ctl` or through its Redis port.

mod background;
pub(crate) mod catch_up;
pub(crate) mod faults;
pub(crate) mod growth;
mod open_loop;
pub(crate) mod recovery;
pub(crate) mod rig;
mod sessions;
pub(crate) mod sites;
pub(crate) mod store;
mod traffic;

use std::time::{Duration, Instant};

use tokio::time::sleep;

use crate::BoxError;
use crate::cost::peak_memory_bytes;
use crate::system::dev::{DevCluster, JOB_TIMEOUT};
use crate::system::process::Process;

/// The file that is imported, in the cluster's home directory.
const DOCUMENTS: &str = "documents.jsonl";

async fn timed<T>(work: impl Future<Output = Result<T, BoxError>>) -> Result<Duration, BoxError> {
    let began = Instant::now();
    work.await?;
    Ok(began.elapsed())
}

async fn poll(
    subject: &str,
    mut is_done: impl AsyncFnMut() -> Result<bool, BoxError>,
) -> Result<(), BoxError> {
    let began = Instant::now();
    while !is_done().await? {
        if began.elapsed() > JOB_TIMEOUT {
            return Err(format!("timed out after {JOB_TIMEOUT:?} waiting for {subject}").into());
        }
        sleep(Duration::from_millis(100)).await;
    }
    Ok(())
}

/// Starts the node with the next number, and waits until it can be joined. Dropping the result stops it.
async fn start_extra_node(
    cluster: &DevCluster,
    number: usize,
    arguments: &[&str],
) -> Result<Process, BoxError> {
    let name = format!("node-{number}");
    let mut node = cluster.spawn_extra_node(number, arguments)?;
    poll(&name, async || {
        Ok(node.is_running()?
            && cluster.ctl_partial("node list").await.is_ok_and(|list| list.contains(&name)))
    })
    .await?;
    Ok(node)
}

/// The highest peak among the first three nodes.
fn peak_memory(cluster: &DevCluster) -> Result<String, BoxError> {
    let mut peak = 0;
    for node in 1..=3 {
        peak = peak_memory_bytes(cluster.pid(node)?)?.max(peak);
    }
    Ok(format!("peak memory {} MiB", peak >> 20))
}

/// The disk space of the first node.
fn disk_usage(cluster: &DevCluster) -> Result<String, BoxError> {
    let mib = |path| -> Result<u64, BoxError> {
        // The exit status is ignored, because compaction may delete a file while `du` runs.
        let output = std::process::Command::new("du").arg("-sm").arg(cluster.path(1, path)).output()?;
        let text = String::from_utf8_lossy(&output.stdout);
        Ok(text.split_whitespace().next().ok_or_else(|| format!("du cannot measure {path}"))?.parse()?)
    };
    Ok(format!("{} MiB on disk, {} MiB of it in tables", mib("data/db")?, mib("data/db/keyspaces")?))
}
