//! `transfer list`: lists running transfers.

use std::collections::BTreeMap;

use dynamo_ops::findings::background::Activity;
use dynamo_types::wire::cluster::TransferLimits;
use dynamo_types::wire::operation::{Transfer, TransferStage};

use crate::members::name_of;
use crate::output::Format;
use crate::prelude::*;
use crate::schema::transfer::limits_line;

/// The timeout after which a member is left out.
const QUERY_TIMEOUT: Duration = Duration::from_secs(2);

/// List the running transfers, by pair of nodes.
///
/// The first lines give the rate, time remaining and limit of each running ring change, rebuild, hinted
/// handoff and repair.
///
/// BYTES shows the amount copied, and the total that the other owners report. TIME is the share of time that
/// the receiving node allows for background work. -o wide and machine output list each partition. Exits 3 if
/// a member does not respond.
#[derive(Debug, Args)]
pub(super) struct TransferList {}

impl Subcommand for TransferList {
    const EFFECT: Effect = Effect::Monitors;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Partly]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl transfer list",
        "dynamo-ctl transfer list -o wide",
        "dynamo-ctl transfer list -o json | jq '.items[] | select(.stage == \"stalled\").reason'",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let mut transfers = Vec::new();
        let mut silent = Vec::new();
        for (address, answer) in members.transfers_of(QUERY_TIMEOUT, |_| true).await {
            match answer {
                Ok(answer) => transfers.extend(answer),
                Err(error) => silent.push(error.cause().unwrap_or_else(|| format!("{address}: {error}"))),
            }
        }
        transfers.sort_by_key(|transfer| (transfer.target, transfer.partition));
        let is_busy = |node: &NodeView| transfers.iter().any(|transfer| transfer.target == node.node);
        let (statuses, background) =
            tokio::join!(members.statuses_of(QUERY_TIMEOUT, is_busy), members.activities());
        let shares = statuses.into_iter().filter_map(|(_, status)| {
            let status = status.ok()?;
            Some((status.whoami.node, status.background_percent?))
        });
        print(&mut app.output, &members.view, &transfers, &shares.collect(), background)?;
        let Some(first) = silent.first() else { return Ok(Exit::Ok) };
        let who = count(silent.len() as u64, "member");
        let error = format!("{who} did not report transfers");
        Err(Problem::new(Exit::Partly, "members-missing", error).because(first).into())
    }
}

/// The percentage of time that each node allows for background work.
type Shares = BTreeMap<NodeId, u8>;

fn print(
    output: &mut Output,
    view: &ClusterView,
    transfers: &[Transfer],
    shares: &Shares,
    background: Vec<Activity>,
) -> Result<(), Stop> {
    let form = |one: &Transfer| TransferRow::new(one, view, shares.get(&one.target).copied());
    let items: Vec<TransferRow> = transfers.iter().map(form).collect();
    let mut lines = vec![limits_line(view.limits)];
    lines.extend(background.iter().flat_map(Activity::lines));
    if items.is_empty() && background.is_empty() {
        lines.push("no active transfers".to_owned());
    }
    let head = TransfersHead { limits: view.limits, background };
    let whole = Document { kind: "transfers", head, lines, items };
    if output.format() == Format::Table {
        output.set_condition_input(&whole)?;
        let head = ();
        let items = by_pair(&whole.items);
        let lines = whole.lines;
        output.document(&Document { kind: "transfers", head, lines, items })?;
    } else {
        output.document(&whole)?;
    }
    Ok(())
}

#[derive(Debug, Serialize)]
struct TransfersHead {
    #[serde(flatten)]
    limits: TransferLimits,
    background: Vec<Activity>,
}

/// The transfer of one partition.
#[derive(Debug, Clone, Serialize)]
struct TransferRow {
    partition: u32,
    operation: String,
    source: Option<String>,
    target: String,
    stage: &'static str,
    reason: Option<String>,
    records: u64,
    bytes: u64,
    bytes_expected: u64,
    stage_ms: u64,
    background_percent: Option<u8>,
}

impl TransferRow {
    fn new(transfer: &Transfer, view: &ClusterView, background_percent: Option<u8>) -> Self {
        let (stage, reason) = stage(&transfer.stage);
        Self {
            partition: transfer.partition.0,
            operation: transfer.operation.to_string(),
            source: transfer.source.map(|source| name_of(view, source)),
            target: name_of(view, transfer.target),
            stage,
            reason,
            records: transfer.records,
            bytes: transfer.bytes,
            bytes_expected: transfer.bytes_expected,
            stage_ms: transfer.stage_ms,
            background_percent,
        }
    }
}

fn stage(stage: &TransferStage) -> (&'static str, Option<String>) {
    match stage {
        TransferStage::Queued => ("queued", None),
        TransferStage::Fencing => ("fencing", None),
        TransferStage::Filling => ("filling", None),
        TransferStage::Paused => ("paused", None),
        TransferStage::Stalled { reason } => ("stalled", Some(reason.clone())),
        TransferStage::Filled => ("filled", None),
        TransferStage::Verifying => ("verifying", None),
        TransferStage::Dropping => ("dropping", None),
    }
}

/// Formats a background share, or a dash if it is unknown.
fn percent(percent: Option<u8>) -> String {
    percent.map_or_else(|| "-".to_owned(), |percent| format!("{percent}%"))
}

/// Formats "copied of expected", or only the copied bytes once they reach the estimate.
fn format_progress(bytes: u64, expected: u64) -> String {
    if expected <= bytes {
        return format_bytes(bytes);
    }
    format!("{} of {}", format_bytes(bytes), format_bytes(expected))
}

impl Item for TransferRow {
    const KIND: &str = "transfer";
    const OPTIONAL: &[&str] = &["OPERATION", "RECORDS", "FOR"];
    const COLUMNS: &[Column<Self>] = &[
        Column::new("PARTITION", |row| cell(row.partition)),
        Column::new("FROM", |row| cell(row.ends().0)),
        Column::new("TO", |row| cell(row.ends().1)),
        Column::new("STAGE", |row| match row.stage {
            "stalled" | "paused" => cell(row.stage).warning(),
            "filled" => cell(row.stage).good(),
            _ => cell(row.stage),
        }),
        Column::new("FOR", |row| cell(format_duration(row.stage_ms))),
        Column::new("RECORDS", |row| cell(row.records)),
        Column::new("BYTES", |row| cell(format_progress(row.bytes, row.bytes_expected))),
        Column::new("TIME", |row| cell(percent(row.background_percent))),
        Column::new("OPERATION", |row| cell(&row.operation)),
        Column::new("REASON", |row: &Self| or_dash(row.reason.as_ref())),
    ];
}

impl TransferRow {
    /// The source and target to display. An old copy that is being verified or dropped has no target.
    fn ends(&self) -> (String, String) {
        let dash = || "-".to_owned();
        if matches!(self.stage, "verifying" | "dropping") {
            return (self.target.clone(), dash());
        }
        (self.source.clone().unwrap_or_else(dash), self.target.clone())
    }
}

/// The totals of all transfers between two nodes.
#[derive(Debug, Default, Serialize)]
struct PairRow {
    source: String,
    target: String,
    partitions: u64,
    bytes: u64,
    bytes_expected: u64,
    /// Partition counts by stage.
    stages: BTreeMap<&'static str, u64>,
    background_percent: Option<u8>,
    reason: Option<String>,
}

fn by_pair(transfers: &[TransferRow]) -> Vec<PairRow> {
    let mut pairs: BTreeMap<(String, String), PairRow> = BTreeMap::new();
    for transfer in transfers {
        let (source, target) = transfer.ends();
        let pair = pairs.entry((source.clone(), target.clone())).or_default();
        pair.source = source;
        pair.target = target;
        pair.partitions += 1;
        pair.bytes += transfer.bytes;
        pair.bytes_expected += transfer.bytes_expected;
        pair.background_percent = transfer.background_percent;
        *pair.stages.entry(transfer.stage).or_default() += 1;
        if pair.reason.is_none() {
            pair.reason.clone_from(&transfer.reason);
        }
    }
    pairs.into_values().collect()
}

impl Item for PairRow {
    const KIND: &str = "pair";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("FROM", |row| cell(&row.source)),
        Column::new("TO", |row| cell(&row.target)),
        Column::new("PARTITIONS", |row| cell(row.partitions)),
        Column::new("BYTES", |row| cell(format_progress(row.bytes, row.bytes_expected))),
        Column::new("TIME", |row| cell(percent(row.background_percent))),
        Column::new("STAGES", |row| {
            let stages = row.stages.iter().map(|(stage, count)| format!("{count} {stage}"));
            cell(stages.collect::<Vec<_>>().join(", ")).warning_if(row.reason.is_some())
        }),
        Column::new("REASON", |row: &Self| or_dash(row.reason.as_ref())),
    ];

    fn name(&self) -> String {
        format!("{} -> {}", self.source, self.target)
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::token::PartitionId;

    use super::*;
    use crate::output::tests::captured;
    use crate::schema::sample;

    fn printed(format: Format) -> String {
        let stalled = Transfer {
            partition: PartitionId(2),
            stage: TransferStage::Stalled { reason: "node-3 does not answer".into() },
            ..sample::transfer(0)
        };
        let (mut output, out, _) = captured(Some(format), false);
        let shares = Shares::from([(sample::transfer(0).target, 35)]);
        print(&mut output, &sample::view(), &[sample::transfer(600), stalled], &shares, Vec::new()).unwrap();
        out.text()
    }

    #[test]
    fn people_see_pairs_and_whoever_wants_more_sees_partitions() {
        insta::assert_snapshot!(printed(Format::Table) + "\n" + &printed(Format::Wide));
        assert_eq!(printed(Format::Name), "1\n2\n");
        let json: serde_json::Value = serde_json::from_str(&printed(Format::Json)).unwrap();
        assert_eq!(json["items"][1]["reason"], "node-3 does not answer");
        assert_eq!(json["bytes_per_second"], 32 << 20);
    }
}
