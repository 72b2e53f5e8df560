//! Load and errors by client, summed over all nodes.

use dynamo_types::wire::observed::clients::ClientStats;
use std::net::SocketAddr;

use dynamo_ops::clients::merge_clients;
use serde::Serialize;

use crate::state::clock::Mode;

use crate::model::latency::share;
use crate::model::scene::{Scene, per_second};
use crate::state::reports::ClientSummary;

/// The cluster's clients.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Clients {
    /// When they were reported, in Unix milliseconds.
    pub at_ms: u64,
    /// How many nodes reported.
    pub nodes: usize,
    /// The top clients, busiest first.
    pub rows: Vec<ClientRow>,
    /// How many others there are.
    pub omitted: usize,
}

/// All connections with the same credential, address and protocol.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct ClientRow {
    /// The credential, such as `token:shop`.
    pub client: String,
    /// The IP address; `None` in a sum over addresses.
    pub address: Option<String>,
    /// `quic`, `http` or `redis`.
    pub protocol: &'static str,
    /// Open connections.
    pub connections: u64,
    /// Requests, including those that failed.
    pub requests_per_s: f64,
    /// Requests that failed.
    pub errors_per_s: f64,
    /// Bytes received from it.
    pub bytes_in_per_s: f64,
    /// Bytes sent to it.
    pub bytes_out_per_s: f64,
    /// The 99th percentile of the last minute.
    pub p99_us: Option<u64>,
    /// The bucket on which it spends most time.
    pub bucket: Option<String>,
    /// The errors of the last minute, most frequent first.
    pub errors: Vec<ErrorCount>,
    /// Its share of all clients' estimated CPU time in the last minute. Recordings of releases before 0.5 have none.
    pub work_share: Option<f64>,
}

/// How often a client got one error.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct ErrorCount {
    /// The error code.
    pub code: String,
    /// The Redis command, if any.
    pub command: Option<String>,
    pub bucket: Option<String>,
    /// In the last minute.
    pub count: u64,
}

impl Clients {
    /// `None` if no node had reported any.
    pub fn of(scene: &Scene<'_>) -> Option<Self> {
        let (at_ms, summary) = scene.app.state.reports.clients.at(scene.reported_ms, &scene.app.state.latest);
        let rows = summary.clients.iter().map(|client| row(client, &summary)).collect();
        (summary.nodes > 0).then_some(Self { at_ms, nodes: summary.nodes, rows, omitted: summary.omitted })
    }
}

/// The clients of one node, busiest first. History holds only those of the whole cluster.
pub fn of_node(scene: &Scene<'_>, address: SocketAddr) -> Option<Vec<ClientRow>> {
    if scene.app.clock.mode() != Mode::Live {
        return None;
    }
    let report = scene.app.state.latest.source(address).clients()?;
    let clients = merge_clients([report]);
    let active = clients.iter().filter(|client| client.connections > 0 || client.recent.requests > 0);
    Some(active.map(|client| row(client, &ClientSummary::default())).collect())
}

fn row(client: &ClientStats, summary: &ClientSummary) -> ClientRow {
    let errors = summary.errors.iter().filter(|errors| errors.client == client.id).map(|errors| ErrorCount {
        code: errors.code.clone(),
        command: errors.command.clone(),
        bucket: errors.bucket.as_ref().map(ToString::to_string),
        count: errors.recent,
    });
    ClientRow {
        client: client.id.credential.to_string(),
        address: client.id.address.map(|address| address.to_string()),
        protocol: client.id.port.as_str(),
        connections: client.connections,
        requests_per_s: per_second(client.per_kilosecond.requests, 1_000),
        errors_per_s: per_second(client.per_kilosecond.errors, 1_000),
        bytes_in_per_s: per_second(client.per_kilosecond.bytes_in, 1_000),
        bytes_out_per_s: per_second(client.per_kilosecond.bytes_out, 1_000),
        p99_us: client.latency.quantile_us(990_000).map(u64::from),
        bucket: client.bucket.as_ref().map(ToString::to_string),
        errors: errors.collect(),
        work_share: (client.total.work_us > 0).then(|| share(client.recent.work_us, summary.work_us.max(1))),
    }
}
