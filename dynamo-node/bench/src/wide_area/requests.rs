//! The latency of gets and puts, and how often their values cross zones.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use bytes::Bytes;
use dynamo_client::Client;
use futures_util::future::try_join_all;
use tokio::time::sleep;

use super::session::Session;
use super::{LOCAL_NODES, random_value};
use crate::BoxError;
use crate::report::{begin_table, percentiles, print_line, rounded, row};
use crate::system::dev::DevCluster;
use crate::system::redis;

/// Each has one request in flight.
const SESSIONS: usize = 4;
const SMALL_BYTES: usize = 1024;
const LARGE_BYTES: usize = 20_000;

#[derive(Clone, Copy)]
enum Interface {
    Quic,
    Http,
    Redis,
}

const INTERFACES: [(&str, Interface); 3] =
    [("QUIC", Interface::Quic), ("HTTP", Interface::Http), ("Redis", Interface::Redis)];

/// R and W, and the buckets that have them. QUIC and HTTP use a bucket with siblings; Redis uses last writer wins.
struct Level {
    quorum: u8,
    bucket: &'static str,
    database: u8,
}

const MAJORITY: Level = Level { quorum: 2, bucket: "majority", database: 0 };
const ONE: Level = Level { quorum: 1, bucket: "one", database: 1 };

#[derive(Clone, Copy)]
enum Step {
    Put,
    Get,
}

pub(super) async fn measure(cluster: &DevCluster, requests: u32, settle: Duration) -> Result<(), BoxError> {
    for Level { quorum, bucket, database } in [MAJORITY, ONE] {
        let flags = format!("--create --r {quorum} --w {quorum}");
        cluster.ctl(&format!("bucket set {bucket} {flags}")).await?;
        cluster.ctl(&format!("bucket set redis-{database} {flags} --conflicts lww")).await?;
    }
    let client = Client::connect(&cluster.profile).await?;
    let open = async |interface, level| Sessions::open(cluster, &client, interface, level, requests).await;

    let title = format!("p50 / p90 in ms; {requests} requests of 1 KiB, {SESSIONS} at a time");
    begin_table(&title, &["interface", "R=W", "put", "overwrite", "get"]);
    let value = random_value(SMALL_BYTES)?;
    for level in [&MAJORITY, &ONE] {
        for (name, interface) in INTERFACES {
            let mut sessions = open(interface, level).await?;
            let mut cells = vec![name.to_owned(), level.quorum.to_string()];
            for step in [Step::Put, Step::Put, Step::Get] {
                cells.push(percentiles(sessions.run(step, name, &value).await?, 90));
                sleep(settle).await;
            }
            row(&cells);
        }
    }

    let idle_per_second = idle_rate(cluster, settle * 3).await?;
    begin_table("Times that a value of 20 kB crosses zones, at R=W=2", &["interface", "put", "get"]);
    let value = random_value(LARGE_BYTES)?;
    for (name, interface) in INTERFACES {
        let mut sessions = open(interface, &MAJORITY).await?;
        let mut cells = vec![name.to_owned()];
        for step in [Step::Put, Step::Get] {
            let meter = Meter::start(cluster).await?;
            sessions.run(step, &format!("large-{name}"), &value).await?;
            sleep(settle).await;
            let (bytes, seconds) = meter.read().await?;
            let payload = f64::from(requests) * f64::from(u32::try_from(LARGE_BYTES)?);
            cells.push(format!("{:.2}", (bytes - idle_per_second * seconds).max(0.0) / payload));
        }
        row(&cells);
    }
    print_line(&format!(
        "\nThe counts include protocol overhead, but not the idle traffic of {} kB/s.",
        rounded(idle_per_second / 1000.0)
    ));
    Ok(())
}

/// Concurrent sessions of one interface, spread over the nodes of the clients' zone.
struct Sessions {
    sessions: Vec<Session>,
    requests: u32,
}

impl Sessions {
    async fn open(
        cluster: &DevCluster,
        client: &Client,
        interface: Interface,
        level: &Level,
        requests: u32,
    ) -> Result<Self, BoxError> {
        let mut sessions = Vec::new();
        for node in LOCAL_NODES.into_iter().cycle().take(SESSIONS) {
            let [address, redis] = cluster.gateways(node)?;
            let bucket = level.bucket.parse()?;
            sessions.push(match interface {
                Interface::Quic => Session::Quic { client: client.clone(), bucket, contexts: HashMap::new() },
                Interface::Http => Session::Http { address, bucket, contexts: HashMap::new() },
                Interface::Redis => {
                    let mut connection = redis::WorkerSession::connect(redis).await?;
                    connection.call(&format!("SELECT {}", level.database)).await?;
                    Session::Redis(connection)
                }
            });
        }
        Ok(Self { sessions, requests })
    }

    /// Sends one request for each key with this prefix, and returns the latencies.
    async fn run(&mut self, step: Step, prefix: &str, value: &Bytes) -> Result<Vec<Duration>, BoxError> {
        let requests = self.requests;
        let work = self.sessions.iter_mut().zip(0..).map(async |(session, first)| {
            let mut latencies = Vec::new();
            for number in (first..requests).step_by(SESSIONS) {
                let key = format!("{prefix}-{number}");
                let began = Instant::now();
                match step {
                    Step::Put => session.put(&key, value).await?,
                    Step::Get if session.get(&key).await? == value.len() => {}
                    Step::Get => {
                        return Err(BoxError::from(format!("{key} does not hold the value that was put")));
                    }
                }
                latencies.push(began.elapsed());
            }
            Ok(latencies)
        });
        Ok(try_join_all(work).await?.concat())
    }
}

/// Bytes per second between zones without requests.
async fn idle_rate(cluster: &DevCluster, period: Duration) -> Result<f64, BoxError> {
    let meter = Meter::start(cluster).await?;
    sleep(period).await;
    let (bytes, seconds) = meter.read().await?;
    Ok(bytes / seconds)
}

/// Counts the bytes between zones from its start.
struct Meter<'a> {
    cluster: &'a DevCluster,
    bytes: u64,
    began: Instant,
}

impl<'a> Meter<'a> {
    async fn start(cluster: &'a DevCluster) -> Result<Self, BoxError> {
        Ok(Self { cluster, bytes: cluster.bytes_between_zones().await?, began: Instant::now() })
    }

    /// Bytes and seconds.
    #[expect(clippy::cast_precision_loss, reason = "the result is a ratio")]
    async fn read(self) -> Result<(f64, f64), BoxError> {
        let bytes = self.cluster.bytes_between_zones().await? - self.bytes;
        Ok((bytes as f64, self.began.elapsed().as_secs_f64()))
    }
}
