//! `slowlog`: the slow requests of all nodes.

use std::collections::BTreeMap;

use dynamo_ops::clients::merge_slow_logs;
use dynamo_types::wire::observed::slowlog::{SlowLogPage, SlowLogQuery, SlowRequest};

use crate::args::clients::{Who, is_selected};
use crate::cluster::reports::Reports;
use crate::output::Format;
use crate::output::Layout;
use crate::prelude::*;
use crate::stdio;
use crate::units::format_micros;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// List slow reads and writes, and where their time went.
///
/// The node that a client is connected to logs what takes at least `log.slow_request_ms`. QUEUE is the wait in
/// that node, DISK the time in the stores of the coordinator and of REPLICA, which completed the quorum, and
/// NETWORK the rest of the wait for other nodes.
///
/// Each node keeps its latest 1,024 entries in memory, and the three slowest of earlier seconds. Values are
/// never logged. Exits 3 if some members do not respond.
#[derive(Debug, Args)]
pub(super) struct SlowLog {
    /// Keep printing new entries, as a table or as JSON Lines.
    #[arg(short, long)]
    follow: bool,
    /// Show the newest N entries; 0 for all.
    #[arg(short = 'n', long, value_name = "N", default_value_t = 50)]
    limit: usize,
    /// Only entries since this time: a duration before now, or an RFC 3339 timestamp.
    #[arg(long, value_name = "WHEN", value_parser = units::since)]
    since: Option<u64>,
    /// Only requests that took at least this long.
    #[arg(long, value_name = "DURATION", value_parser = units::duration)]
    min: Option<Duration>,
    /// Only this token, certificate or IP address.
    #[arg(long, value_name = "WHO")]
    client: Option<String>,
    /// Only this bucket.
    #[arg(short, long, value_name = "NAME")]
    bucket: Option<Name>,
    /// Only requests that this node received.
    #[arg(long, value_name = "NAME")]
    node: Option<Name>,
}

#[derive(Debug, Serialize)]
struct Head {
    /// The lowest threshold of any node.
    threshold_us: u64,
    left_out: usize,
    silent: Vec<Name>,
}

type Cursors = BTreeMap<Name, u64>;

impl Subcommand for SlowLog {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Partly, Exit::Refused]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl slowlog",
        "dynamo-ctl slowlog --since 10m --min 500ms --bucket default -o wide",
        "dynamo-ctl slowlog --follow --client shop",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        if self.follow && matches!(app.output.format(), Format::Csv | Format::Name) {
            return Err(Problem::usage("--follow prints a table or JSON Lines")
                .with_hint("use -o jsonl")
                .into());
        }
        app.check_may_monitor()?;
        let members = Members::find(app).await?;
        let mut cursors = Cursors::new();
        let pages = self.read(&members, &mut cursors).await?.any()?;
        let mut rows = self.rows(&pages);
        let left_out = if self.limit == 0 { 0 } else { rows.len().saturating_sub(self.limit) };
        rows.drain(..left_out);
        let threshold_us = pages.iter().map(|page| page.threshold_us).min().unwrap_or(0);
        if rows.is_empty() {
            let threshold = units::format_duration_exact(threshold_us / 1_000);
            app.output.note(&format!("no matching slow requests; the threshold is {threshold}"));
        }
        if self.follow {
            return tokio::select! {
                result = self.keep_printing(&mut app.output, members, cursors, rows) => result,
                () = stdio::stdout_closed() => Err(Stop::ClosedPipe),
            };
        }
        app.output.list("slowlog", Head { threshold_us, left_out, silent: pages.silent() }, rows)?;
        if left_out > 0 {
            app.output.note(&format!("{left_out} earlier entries omitted; use --limit 0 to show all"));
        }
        pages.exit()
    }
}

impl SlowLog {
    async fn read(&self, members: &Members, cursors: &mut Cursors) -> Result<Reports<SlowLogPage>, Problem> {
        let query = |node: &Name| {
            let mut query = SlowLogQuery::default();
            query.after = cursors.get(node).copied().unwrap_or(0);
            query.from_ms = self.since.unwrap_or(0);
            Query::SlowLog(query)
        };
        let pages = Reports::<SlowLogPage>::ask(members, self.node.as_ref(), query).await?;
        cursors.extend(pages.answers.iter().map(|(node, page)| (node.clone(), page.cursor)));
        Ok(pages)
    }

    fn rows(&self, pages: &Reports<SlowLogPage>) -> Vec<SlowRow> {
        let is_wanted = |entry: &SlowRequest| {
            is_selected(&entry.client, self.client.as_deref())
                && (self.bucket.is_none() || entry.bucket == self.bucket)
                && self.min.is_none_or(|min| Duration::from_micros(entry.total_us) >= min)
        };
        merge_slow_logs(pages.iter()).into_iter().filter(is_wanted).map(SlowRow::from).collect()
    }

    async fn keep_printing(
        &self,
        output: &mut Output,
        mut members: Members,
        mut cursors: Cursors,
        mut rows: Vec<SlowRow>,
    ) -> Result<Exit, Stop> {
        let mut layout = Layout::default();
        let mut silent = Vec::new();
        loop {
            output.stream(rows, &mut layout)?;
            tokio::time::sleep(POLL_INTERVAL).await;
            // If no node responds, keep using the last known members.
            _ = members.refresh().await;
            let pages = self.read(&members, &mut cursors).await?;
            for (node, problem) in pages.failures.iter().filter(|(node, _)| !silent.contains(node)) {
                output.note(&format!("cannot read the slow log of {node}: {}", problem.why()));
            }
            rows = self.rows(&pages);
            silent = pages.silent();
        }
    }
}

#[derive(Debug, Serialize)]
struct SlowRow {
    at: String,
    at_ms: u64,
    node: String,
    #[serde(flatten)]
    who: Who,
    operation: String,
    bucket: Option<Name>,
    /// The first 128 bytes of the key; null for a scan.
    key: Option<JsonBytes>,
    key_bytes: u32,
    value_bytes: u64,
    total_us: u64,
    queue_us: u64,
    disk_us: u64,
    network_us: u64,
    replica: Option<String>,
    forwarded_to: Option<String>,
    error: Option<String>,
}

impl From<SlowRequest> for SlowRow {
    fn from(entry: SlowRequest) -> Self {
        Self {
            at: format_timestamp(entry.at_ms),
            at_ms: entry.at_ms,
            node: entry.node,
            who: Who::from(&entry.client),
            operation: entry.operation,
            bucket: entry.bucket,
            key: entry.key.as_deref().map(JsonBytes::from),
            key_bytes: entry.key_bytes,
            value_bytes: entry.value_bytes,
            total_us: entry.total_us,
            queue_us: entry.queue_us,
            disk_us: entry.disk_us,
            network_us: entry.network_us,
            replica: entry.replica,
            forwarded_to: entry.forwarded_to,
            error: entry.error,
        }
    }
}

impl SlowRow {
    fn key(&self, characters_max: usize) -> Cell {
        or_dash(self.key.as_ref().and_then(|key| key.bytes().ok()).map(|key| preview(&key, characters_max)))
    }

    /// Highlights the part that took most of the time.
    fn part(&self, us: u64) -> Cell {
        cell(format_micros(us)).warning_if(us > self.total_us / 2)
    }
}

impl Item for SlowRow {
    const KIND: &str = "slow-request";
    const OPTIONAL: &[&str] = &["SIZE", "OP", "BUCKET", "AT", "CLIENT"];
    const COLUMNS: &[Column<Self>] = &[
        Column::new("AT", |row| cell(&row.at)),
        Column::wide("NODE", |row| cell(&row.node)),
        Column::new("CLIENT", |row| or_dash(row.who.client.as_ref())),
        Column::wide("ADDRESS", |row| or_dash(row.who.address.as_ref())),
        Column::wide("PROTOCOL", |row| or_dash(row.who.protocol)),
        Column::new("OP", |row| cell(&row.operation)),
        Column::new("BUCKET", |row| or_dash(row.bucket.as_ref())),
        Column::narrow("KEY", |row| row.key(24)),
        Column::wide("KEY", |row| row.key(127)),
        Column::new("SIZE", |row| cell(format_bytes(row.value_bytes))),
        Column::new("TOTAL", |row| cell(format_micros(row.total_us))),
        Column::new("QUEUE", |row| row.part(row.queue_us)),
        Column::new("DISK", |row| row.part(row.disk_us)),
        Column::new("NETWORK", |row| row.part(row.network_us)),
        Column::new("REPLICA", |row| or_dash(row.replica.as_ref())),
        Column::wide("FORWARDED TO", |row| or_dash(row.forwarded_to.as_ref())),
        Column::new("ERROR", |row| or_dash(row.error.as_ref()).bad_if(row.error.is_some())),
    ];
}
