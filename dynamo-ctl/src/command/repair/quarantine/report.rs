//! Reports the outcome for each key that was to be restored or dropped.

use crate::command::repair::quarantine::read::QuarantinedKey;
use crate::prelude::*;
use crate::schema::conflict::bucket_label;

/// The result for one key.
#[derive(Debug, Serialize)]
pub(crate) struct OutcomeRow {
    bucket: String,
    key: JsonBytes,
    /// The nodes that had quarantined the key.
    nodes: Vec<String>,
    pub(super) outcome: Outcome,
    /// Values that were restored, or would be.
    pub(super) values_put: usize,
    /// Values that were skipped because they have expired.
    pub(super) values_expired: usize,
    code: Option<&'static str>,
    error: Option<String>,
    #[serde(skip)]
    name: String,
    #[serde(skip)]
    problem: Option<Problem>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Outcome {
    WouldRestore,
    WouldDrop,
    /// The unexpired values were written back, and the key has left the quarantine.
    Restored,
    /// The quarantined records were deleted.
    Dropped,
    /// The key is still quarantined.
    Failed,
}

impl OutcomeRow {
    pub(super) fn new(held: &QuarantinedKey, outcome: Outcome, map: &ClusterMap) -> Self {
        let nodes = held.nodes.iter().chain(&held.corrupt);
        Self {
            bucket: bucket_label(map, held.bucket),
            key: held.key.as_bytes().into(),
            nodes: nodes.map(|node| node.name.to_string()).collect(),
            outcome,
            values_put: 0,
            values_expired: 0,
            code: None,
            error: None,
            name: preview(held.key.as_bytes(), 80),
            problem: None,
        }
    }

    /// Marks the row as failed.
    pub(super) fn fail(&mut self, problem: Problem) {
        let why = problem.cause.as_ref().map_or_else(String::new, |cause| format!(": {cause}"));
        self.outcome = Outcome::Failed;
        self.code = Some(problem.code);
        self.error = Some(format!("{}{why}", problem.error));
        self.problem = Some(problem);
    }
}

#[derive(Debug, Serialize)]
struct OutcomesHead {
    dry_run: bool,
    failed: usize,
}

/// Prints the result for every key. Fails if any key failed or any node did not respond.
pub(super) fn print(
    output: &mut Output,
    kind: &'static str,
    dry_run: bool,
    items: Vec<OutcomeRow>,
    missing: Option<Problem>,
) -> Result<Exit, Stop> {
    let failed = items.iter().filter(|line| line.outcome == Outcome::Failed).count();
    let problem = problem(&items, failed).or(missing);
    output.list(kind, OutcomesHead { dry_run, failed }, items)?;
    problem.map_or(Ok(Exit::Ok), |problem| Err(problem.into()))
}

fn problem(items: &[OutcomeRow], failed: usize) -> Option<Problem> {
    let first = items.iter().find_map(|line| line.problem.as_ref().map(|problem| (line, problem)));
    let (line, first) = first?;
    if items.len() == 1 {
        return Some(first.clone());
    }
    let keys = count(items.len() as u64, "key");
    let error = format!("{failed} of {keys} still quarantined");
    let why = line.error.clone().unwrap_or_default();
    Some(Problem::new(Exit::Partly, "keys-failed", error).because(format!("`{}`: {why}", line.name)))
}

impl Item for OutcomeRow {
    const KIND: &str = "key";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("BUCKET", |row| cell(&row.bucket)),
        Column::new("KEY", |row| cell(&row.name)),
        Column::new("NODES", |row| cell(row.nodes.join(", "))),
        Column::new("OUTCOME", |row| match row.outcome {
            Outcome::WouldRestore => cell("would restore"),
            Outcome::WouldDrop => cell("would drop"),
            Outcome::Restored => cell("restored").good(),
            Outcome::Dropped => cell("dropped").good(),
            Outcome::Failed => cell("still quarantined").bad(),
        }),
        Column::new("VALUES", |row| cell(row.values_put)),
        Column::new("EXPIRED", |row| cell(row.values_expired)),
        Column::new("REASON", |row: &Self| or_dash(row.error.as_ref())),
    ];

    fn name(&self) -> String {
        self.name.clone()
    }
}
