//! `repair status`: shows repair progress and what blocks tombstone collection.

use dynamo_ops::poll;

use crate::cluster::partial::partial_failure;
use crate::output::fitted;
use crate::prelude::*;
use crate::schema::repair::{RepairForm, held_up};

/// The default timeout, after which a member is left out.
const QUERY_TIMEOUT: Duration = Duration::from_secs(2);

/// Show the state of anti-entropy repair, tombstone collection and quarantine.
///
/// REPAIR and VERIFY show each node's latest task of that kind. A restart clears them and triggers a full
/// repair. COMPARED counts the peers with which a scheduled repair has completed. TOMBSTONES counts deleted
/// keys waiting to be purged. Purging needs all members, so that no deleted key reappears; any member that
/// blocks it is listed. Exits 3 if some members do not respond.
#[derive(Debug, Args)]
pub(super) struct RepairStatus {}

impl Subcommand for RepairStatus {
    const EFFECT: Effect = Effect::Monitors;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Partly]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl repair status",
        "dynamo-ctl repair status -o json | jq '.items[].reaping'",
        "dynamo-ctl repair status -o jsonl | jq -c 'select(.quarantined > 0) | {node, quarantined}'",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let timeout = app.global.timeout.unwrap_or(QUERY_TIMEOUT);
        let members = Members::find_within(app, timeout).await?;
        let map = members.map().await?;
        let mut nodes: Vec<_> = members.members().cloned().collect();
        nodes.sort_by(|one, other| one.name.cmp(&other.name));
        let answers = members.observer().repair_of_each(&poll::each(&nodes, timeout)).await;
        let mut items = Vec::new();
        let mut silent = Vec::new();
        for (node, (_, answer)) in nodes.iter().zip(answers) {
            match answer {
                Ok(status) => items.push(RepairForm::new(node, &status, &map)),
                Err(error) => silent.push((node.name.to_string(), Problem::from(error))),
            }
        }
        let (document, more) = document(items, &silent);
        app.output.document_with_footer(&document, &more)?;
        let Some((_, first)) = silent.first() else { return Ok(Exit::Ok) };
        Err(partial_failure(silent.len(), nodes.len(), "did not respond", first).into())
    }
}

#[derive(Debug, Serialize)]
struct RepairsHead {
    /// The nodes that block tombstone collection, with the reasons.
    held_up: Vec<String>,
    /// Members that did not respond.
    silent: Vec<String>,
}

/// Returns the document, and the detail lines to print below its table.
fn document(
    items: Vec<RepairForm>,
    silent: &[(String, Problem)],
) -> (Document<RepairsHead, RepairForm>, Vec<String>) {
    let held_up = held_up(items.iter().map(|form| &form.reaping));
    let mut lines = Vec::new();
    if let Some(interval_ms) = items.iter().map(|form| form.interval_ms).max() {
        let every = units::format_duration_exact(interval_ms);
        lines.push(format!("anti-entropy repair runs every {every}"));
    }
    lines.extend(held_up.iter().map(|line| format!("! {line}")));
    let quarantined: u64 = items.iter().map(|form| form.quarantined).sum();
    if quarantined > 0 {
        lines.push(format!("! quarantined records: {quarantined}; see `dynamo-ctl repair quarantine list`"));
    }
    lines.extend(silent.iter().map(|(node, problem)| format!("! cannot query {node}: {}", problem.why())));
    let tasks: Vec<Vec<String>> = items.iter().flat_map(RepairForm::task_rows).collect();
    let rounds: Vec<Vec<String>> = items.iter().flat_map(RepairForm::round_rows).collect();
    let comparing: Vec<Vec<String>> = items.iter().flat_map(RepairForm::exchange_rows).collect();
    let blocks =
        [fitted(&tasks), fitted(&rounds), fitted(&comparing)].into_iter().filter(|block| !block.is_empty());
    let more = blocks.flat_map(|block| std::iter::once(String::new()).chain(block)).collect();
    let silent = silent.iter().map(|(node, _)| node.clone()).collect();
    (Document { kind: "repairs", head: RepairsHead { held_up, silent }, lines, items }, more)
}
