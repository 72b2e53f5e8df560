//! `client list`: load, errors and latency by client.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use clap::ValueEnum;
use dynamo_ops::clients::merge_errors;
use dynamo_types::wire::observed::clients::{ClientId, ClientStats};

use crate::args::clients::Who;
use crate::cluster::reports::{Head, Reports};
use crate::prelude::*;
use crate::units::micros_short;

/// List clients with their connections, load, errors and latency, busiest first.
///
/// A client is a certificate or token at one address, over one protocol. Rates cover the last 5 to 10 seconds;
/// errors and latency cover the last minute. Each key of a bulk request counts as a request. Each node tracks
/// up to 256 of its busiest clients, and sums the rest by credential or as `other`. Exits 3 if some members do not respond.
///
/// WORK is a client's share of the last minute's work: an estimate of the CPU time that it cost all nodes. It counts reads, writes,
/// bytes, the keys that listings read, the size of updated sets and maps, and the running time of scripts, but no waiting.
///
/// SIBLINGS counts a client's puts and deletes that left their key with siblings, since the nodes started. NO CONTEXT, in the
/// wide table, counts those that had no context: that client writes without reading. Siblings that only meet later, as after a
/// network partition, are not counted.
#[derive(Debug, Args)]
pub(super) struct ClientList {
    /// Only the clients of this node.
    #[arg(long, value_name = "NAME")]
    node: Option<Name>,
    /// What one row stands for.
    #[arg(long, value_name = "WHAT", default_value = "client")]
    by: Grouping,
    /// Show the highest first.
    #[arg(long, value_name = "WHAT", default_value = "requests")]
    sort: Order,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Grouping {
    Client,
    Credential,
    Address,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Order {
    Requests,
    Errors,
    Connections,
    Bytes,
    Latency,
    Work,
    Siblings,
}

impl Subcommand for ClientList {
    const EFFECT: Effect = Effect::Monitors;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Partly, Exit::Refused]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl client list",
        "dynamo-ctl client list --sort work",
        "dynamo-ctl client list --sort siblings",
        "dynamo-ctl client list --by credential --sort errors -o wide",
        "dynamo-ctl client list --node node-1 --by address --sort connections",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        app.check_may_monitor()?;
        let reports = Reports::of_clients(&Members::find(app).await?, self.node.as_ref()).await?.any()?;
        let mut groups = BTreeMap::<Who, (ClientStats, BTreeMap<String, u64>)>::new();
        for client in reports.iter().flat_map(|report| &report.clients) {
            groups.entry(self.group(&client.id)).or_default().0.absorb(client);
        }
        for errors in merge_errors(reports.iter()).into_iter().filter(|errors| errors.recent > 0) {
            if let Some((_, codes)) = groups.get_mut(&self.group(&errors.client)) {
                *codes.entry(errors.code).or_default() += errors.recent;
            }
        }
        let mut groups = Vec::from_iter(groups);
        groups
            .sort_by_key(|(_, (stats, _))| Reverse((self.rank(stats), stats.recent.requests, stats.last_ms)));
        if groups.is_empty() {
            app.output.note("no client has connected since the nodes started");
        }
        let all_work_us =
            groups.iter().map(|(_, (stats, _))| stats.recent.work_us).fold(0, u64::saturating_add);
        let rows =
            groups.into_iter().map(|(who, (stats, codes))| ClientRow::new(who, stats, codes, all_work_us));
        let rows: Vec<_> = rows.collect();
        let footer = blind_writers(&rows);
        let head = Head { silent: reports.silent() };
        let document = Document { kind: "clients", head, lines: Vec::new(), items: rows };
        app.output.document_with_footer(
            &document,
            if matches!(self.sort, Order::Siblings) { &footer } else { &[] },
        )?;
        reports.exit()
    }
}

/// Names the clients that made the most siblings by writing without a context.
fn blind_writers(rows: &[ClientRow]) -> Vec<String> {
    let mut blind: Vec<_> = rows.iter().filter(|row| row.blind_sibling_writes > 0).collect();
    blind.sort_by_key(|row| Reverse(row.blind_sibling_writes));
    let line = |row: &&ClientRow| {
        let Who { client, address, protocol } = &row.who;
        let name: Vec<_> = [client.as_deref(), address.as_deref(), *protocol].into_iter().flatten().collect();
        format!("{}: {} without a context", name.join(" "), count(row.blind_sibling_writes, "sibling"))
    };
    blind.iter().take(5).map(line).collect()
}

impl ClientList {
    fn group(&self, id: &ClientId) -> Who {
        let who = Who::from(id);
        match self.by {
            Grouping::Client => who,
            Grouping::Address if who.address.is_some() => Who { client: None, protocol: None, ..who },
            Grouping::Credential | Grouping::Address => Who { address: None, protocol: None, ..who },
        }
    }

    fn rank(&self, stats: &ClientStats) -> u64 {
        match self.sort {
            Order::Requests => stats.per_kilosecond.requests,
            Order::Errors => stats.recent.errors,
            Order::Connections => stats.connections,
            Order::Bytes => stats.per_kilosecond.bytes_in.saturating_add(stats.per_kilosecond.bytes_out),
            Order::Latency => stats.latency.quantile_us(990_000).map_or(0, u64::from),
            Order::Work => stats.recent.work_us,
            Order::Siblings => stats.total.sibling_writes,
        }
    }
}

#[derive(Debug, Serialize)]
struct ClientRow {
    #[serde(flatten)]
    who: Who,
    connections: u64,
    requests_per_second: f64,
    bytes_in_per_second: u64,
    bytes_out_per_second: u64,
    recent_requests: u64,
    recent_errors: u64,
    top_error: Option<String>,
    p50_us: Option<u32>,
    p99_us: Option<u32>,
    bucket: Option<Name>,
    requests: u64,
    errors: u64,
    bytes_in: u64,
    bytes_out: u64,
    last_seen: Option<String>,
    recent_work_us: Option<u64>,
    work_share: Option<f64>,
    sibling_writes: u64,
    blind_sibling_writes: u64,
}

impl ClientRow {
    #[expect(clippy::cast_precision_loss, reason = "rates are far below 2^52")]
    fn new(who: Who, stats: ClientStats, codes: BTreeMap<String, u64>, all_work_us: u64) -> Self {
        let recent_work_us = (stats.total.work_us > 0).then_some(stats.recent.work_us);
        Self {
            who,
            connections: stats.connections,
            requests_per_second: stats.per_kilosecond.requests as f64 / 1_000.0,
            bytes_in_per_second: stats.per_kilosecond.bytes_in / 1_000,
            bytes_out_per_second: stats.per_kilosecond.bytes_out / 1_000,
            recent_requests: stats.recent.requests,
            recent_errors: stats.recent.errors,
            top_error: codes.into_iter().max_by_key(|(_, count)| *count).map(|(code, _)| code),
            p50_us: stats.latency.quantile_us(500_000),
            p99_us: stats.latency.quantile_us(990_000),
            bucket: stats.bucket,
            requests: stats.total.requests,
            errors: stats.total.errors,
            bytes_in: stats.total.bytes_in,
            bytes_out: stats.total.bytes_out,
            last_seen: (stats.last_ms > 0).then(|| format_timestamp(stats.last_ms)),
            recent_work_us,
            work_share: recent_work_us.map(|us| us as f64 / all_work_us.max(1) as f64),
            sibling_writes: stats.total.sibling_writes,
            blind_sibling_writes: stats.total.blind_sibling_writes,
        }
    }
}

impl Item for ClientRow {
    const KIND: &str = "client";
    const OPTIONAL: &[&str] = &["TOP ERROR", "PROTOCOL", "OUT/S", "IN/S", "P99"];
    const COLUMNS: &[Column<Self>] = &[
        Column::new("CLIENT", |row| or_dash(row.who.client.as_ref())),
        Column::new("ADDRESS", |row| or_dash(row.who.address.as_ref())),
        Column::new("PROTOCOL", |row| or_dash(row.who.protocol)),
        Column::new("CONNS", |row| cell(row.connections)),
        Column::new("REQ/S", |row| cell(format!("{:.1}", row.requests_per_second))),
        Column::new("WORK", |row| or_dash(row.work_share.map(|share| format!("{:.0}%", share * 100.0)))),
        Column::new("IN/S", |row| cell(format_bytes(row.bytes_in_per_second))),
        Column::new("OUT/S", |row| cell(format_bytes(row.bytes_out_per_second))),
        Column::wide("P50", |row| or_dash(row.p50_us.map(micros_short))),
        Column::new("P99", |row| or_dash(row.p99_us.map(micros_short))),
        Column::new("ERR/MIN", |row| cell(row.recent_errors).bad_if(row.recent_errors > 0)),
        Column::new("SIBLINGS", |row| cell(row.sibling_writes).warning_if(row.blind_sibling_writes > 0)),
        Column::wide("NO CONTEXT", |row| cell(row.blind_sibling_writes)),
        Column::new("TOP ERROR", |row| or_dash(row.top_error.as_ref())),
        Column::wide("BUCKET", |row| or_dash(row.bucket.as_ref())),
        Column::wide("REQUESTS", |row| cell(row.requests)),
        Column::wide("ERRORS", |row| cell(row.errors)),
        Column::wide("LAST SEEN", |row| or_dash(row.last_seen.as_ref())),
    ];

    fn name(&self) -> String {
        self.who.client.as_ref().or(self.who.address.as_ref()).cloned().unwrap_or_default()
    }
}
