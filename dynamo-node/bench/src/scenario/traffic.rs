//! Light clients of a Redis port, which leave the processors to the nodes.

use std::net::SocketAddr;
use std::ops::Range;
use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep, sleep_until};

use crate::BoxError;
use crate::report::{print_error, rounded};
use crate::system::redis::{WorkerSession, command};

const PIPELINES: usize = 8;
const PIPELINE_BYTES: usize = 256 * 1024;
const PIPELINE_DEPTH: usize = 128;
const RETRIES: u32 = 60;

/// As long as a key with a UUID.
pub(super) fn key(number: usize) -> Vec<u8> {
    format!("cart:{number:036}").into_bytes()
}

pub(super) fn get(number: usize) -> Vec<u8> {
    command(&[b"GET", &key(number)])
}

pub(super) fn set(number: usize, value: &[u8]) -> Vec<u8> {
    command(&[b"SET", &key(number), value])
}

/// Sends a request for each number as fast as possible. Retries, because a node refuses writes while compaction lags.
pub(super) async fn send_all(
    address: SocketAddr,
    numbers: Range<usize>,
    request: impl Fn(usize) -> Vec<u8>,
) -> Result<(), BoxError> {
    let depth = (PIPELINE_BYTES / request(numbers.start).len()).clamp(1, PIPELINE_DEPTH);
    let client = async |client: usize| -> Result<(), BoxError> {
        let mut session = WorkerSession::connect(address).await?;
        for first in numbers.clone().step_by(depth).skip(client).step_by(PIPELINES) {
            let batch: Vec<_> = (first..numbers.end).take(depth).map(&request).collect();
            let mut retries = 0..RETRIES;
            while let Err(error) = session.pipeline(&batch).await {
                if retries.next().is_none() {
                    return Err(error);
                }
                print_error(&format!("retrying: {error}"));
                sleep(Duration::from_secs(1)).await;
            }
        }
        Ok(())
    };
    try_join_all((0..PIPELINES).map(client)).await.map(drop)
}

/// Clients with one request in flight each.
#[derive(Clone, Copy)]
pub(super) struct Traffic {
    pub(super) address: SocketAddr,
    pub(super) clients: usize,
    /// The most requests per second, of all clients together.
    pub(super) rate: Option<u32>,
    pub(super) duration: Duration,
}

pub(super) struct Outcome {
    /// Sorted, and including those of failed requests.
    latencies: Vec<Duration>,
    pub(super) errors: usize,
    took: Duration,
}

impl Traffic {
    /// Sends requests with distinct numbers from 0 on, and prints the first error.
    pub(super) async fn run(self, request: impl Fn(usize) -> Vec<u8>) -> Result<Outcome, BoxError> {
        let began = Instant::now();
        let client = async |client: usize| {
            let mut session = WorkerSession::connect(self.address).await?;
            let mut results = Vec::new();
            for number in (client..).step_by(self.clients) {
                if let Some(rate) = self.rate {
                    sleep_until(began + self.duration.min(Duration::from_secs(number as u64) / rate)).await;
                }
                if began.elapsed() >= self.duration {
                    break;
                }
                let sent = Instant::now();
                results.push((session.pipeline(&[request(number)]).await.err(), sent.elapsed()));
            }
            Ok::<_, BoxError>(results)
        };
        let results = try_join_all((0..self.clients).map(client)).await?;
        let (errors, mut latencies): (Vec<_>, Vec<_>) = results.into_iter().flatten().unzip();
        if let Some(error) = errors.iter().flatten().next() {
            print_error(&error.to_string());
        }
        latencies.sort_unstable();
        Ok(Outcome { latencies, errors: errors.iter().flatten().count(), took: began.elapsed() })
    }
}

impl Outcome {
    /// Successful requests per second.
    pub(super) fn rate(&self) -> String {
        ((self.latencies.len() - self.errors) as u128 * 1000 / self.took.as_millis().max(1)).to_string()
    }

    pub(super) fn p99(&self) -> String {
        millis(self.latencies.get(self.latencies.len() * 99 / 100))
    }

    pub(super) fn slowest(&self) -> String {
        millis(self.latencies.iter().rev().take(3))
    }
}

fn millis<'a>(latencies: impl IntoIterator<Item = &'a Duration>) -> String {
    let numbers: Vec<_> = latencies.into_iter().map(|latency| rounded(latency.as_secs_f64() * 1e3)).collect();
    format!("{} ms", numbers.join(", "))
}
