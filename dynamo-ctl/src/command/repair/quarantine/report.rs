//! Reports the outcome for each key that was to be restored or dropped.

use crate::command::repair::quarantine::read::Held;
use crate::command::repair::scope::bucket_name;
use crate::prelude::*;
use crate::text::preview;

/// A key, and what came of it.
#[derive(Debug, Serialize)]
pub(crate) struct OutcomeRow {
    bucket: String,
    key: JsonBytes,
    /// Who had set it aside.
    nodes: Vec<String>,
    pub(super) outcome: Outcome,
    /// Values that were put back, or would be.
    pub(super) values_put: usize,
    /// Values that are not, having hidden meanwhile.
    pub(super) values_expired: usize,
    code: Option<&'static str>,
    error: Option<String>,
    #[serde(skip)]
    name: String,
    #[serde(skip)]
    problem: Option<Problem>,
}

/// What came of a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Outcome {
    WouldRestore,
    WouldDrop,
    /// Its values are there again, but for those that have expired, and it is set aside no more.
    Restored,
    /// It was forgotten.
    Dropped,
    /// It is set aside still.
    Failed,
}

impl OutcomeRow {
    pub(super) fn new(held: &Held, outcome: Outcome, map: &ClusterMap) -> Self {
        let nodes = held.nodes.iter().chain(&held.damaged);
        Self {
            bucket: bucket_name(map, held.bucket),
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

    /// The same, but it went wrong.
    pub(super) fn fail(&mut self, problem: Problem) {
        let why = problem.cause.as_ref().map_or_else(String::new, |cause| format!(": {cause}"));
        self.outcome = Outcome::Failed;
        self.code = Some(problem.code);
        self.error = Some(format!("{}{why}", problem.error));
        self.problem = Some(problem);
    }
}

/// The whole, for programs.
#[derive(Debug, Serialize)]
struct OutcomesHead {
    dry_run: bool,
    failed: usize,
}

/// Prints what came of every key, and says whether that is all that was asked for.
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
        Column::new("REASON", |row: &Self| or_dash(row.error.as_ref())).formerly("WHY"),
    ];

    fn name(&self) -> String {
        self.name.clone()
    }
}
