//! Starts a repair or verify task on several nodes, and reports each outcome.

use dynamo_types::wire::node::StoreIntegrity;
use dynamo_types::wire::repair::{Task, TaskKind};

use crate::cluster::partial::partial_failure;
use crate::command::repair::integrity;
use crate::command::repair::scope::{Assignment, ScopeArgs};
use crate::command::repair::wait::wait;
use crate::operation::WaitArgs;
use crate::prelude::*;
use crate::problem::StateAfter;
use crate::schema::repair::{ScopeForm, TaskForm};
use crate::units::percent;

/// Whether to wait, and how.
#[derive(Debug, Args)]
pub(super) struct TaskArgs {
    /// Wait until all nodes are done.
    #[arg(short, long)]
    pub(super) wait: bool,
    #[command(flatten)]
    pub(super) progress: WaitArgs,
    /// Only show which nodes would run the task.
    #[arg(short = 'n', long)]
    pub(super) dry_run: bool,
}

/// Starts the task on the selected nodes, and waits for it with --wait.
pub(super) async fn begin(
    app: &mut App,
    kind: TaskKind,
    scope_args: &ScopeArgs,
    peer: Option<&NodeRef>,
    how: &TaskArgs,
) -> Result<Exit, Stop> {
    let members = Members::find(app).await?;
    let map = members.map().await?;
    let Assignment { scope, nodes } = scope_args.find(&members, &map, peer).await?;
    let head = TasksHead { task: kind, dry_run: how.dry_run, scope: ScopeForm::new(&scope, &map) };
    if how.dry_run {
        let would = nodes.iter().map(|node| TaskRow::new(node, Outcome::WouldBegin)).collect();
        print(&mut app.output, head, would)?;
        return Ok(Exit::Ok);
    }
    let change = match kind {
        TaskKind::Repair => Command::Repair(scope),
        TaskKind::Verify => Command::Verify(scope),
    };
    let answers = members.command_each(app, &nodes, &change).await?;
    let mut lines = Vec::new();
    let mut begun = Vec::new();
    for (node, answer) in nodes.iter().zip(answers) {
        match answer {
            Ok(Done::Begun) => {
                lines.push(TaskRow::new(node, Outcome::Begun));
                begun.push(node.clone());
            }
            Ok(_) => lines.push(TaskRow::failed(node, unexpected_response())),
            Err(problem) => lines.push(TaskRow::failed(node, problem)),
        }
    }
    let observer = members.observer().clone();
    let result = if how.wait && !begun.is_empty() {
        wait(app, members, kind, scope, begun, &how.progress, &mut lines).await?
    } else {
        Ok(())
    };
    for (node, line) in nodes.iter().zip(&mut lines) {
        line.form = line.task.as_ref().map(|task| TaskForm::new(task, &map));
        if kind == TaskKind::Verify && matches!(line.outcome, Outcome::Done | Outcome::Incomplete) {
            match integrity::fetch(&observer, node).await {
                Ok(integrity) => line.integrity = Some(integrity),
                Err(_) => line.outcome = Outcome::Silent,
            }
        }
    }
    let checked = check_outcomes(&lines);
    let is_left = !how.wait && lines.iter().any(|line| line.outcome == Outcome::Begun);
    print(&mut app.output, head, lines)?;
    if is_left {
        app.output.note("running in the background; check progress with `dynamo-ctl repair status`");
    }
    result?;
    checked.map(|()| Exit::Ok).map_err(Stop::from)
}

/// The state of the task on one node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Outcome {
    /// Dry run.
    WouldBegin,
    /// Running.
    Begun,
    /// Completed.
    Done,
    /// Ended with some of its work undone.
    Incomplete,
    /// Failed to start.
    Failed,
    /// May or may not have started.
    Unknown,
    /// Aborted by a restart of the node.
    Lost,
    /// Replaced by a newer task.
    Superseded,
    /// The node stopped responding.
    Silent,
}

impl Outcome {
    fn describe(self) -> &'static str {
        match self {
            Self::WouldBegin => "would start",
            Self::Begun => "started",
            Self::Done => "done",
            Self::Incomplete => "incomplete",
            Self::Failed => "not started",
            Self::Unknown => "unknown",
            Self::Lost => "aborted: the node restarted",
            Self::Superseded => "superseded by another task",
            Self::Silent => "unreachable",
        }
    }
}

/// The task's result on one node.
#[derive(Debug, Serialize)]
pub(crate) struct TaskRow {
    node: String,
    #[serde(skip)]
    pub(super) id: NodeId,
    pub(super) outcome: Outcome,
    #[serde(skip)]
    pub(super) task: Option<Task>,
    /// The last reported state of the task; null if there was no report.
    #[serde(rename = "told")]
    form: Option<TaskForm>,
    code: Option<&'static str>,
    error: Option<String>,
    #[serde(skip)]
    problem: Option<Problem>,
    /// Only after a verification has ended.
    integrity: Option<StoreIntegrity>,
}

impl TaskRow {
    pub(super) fn new(node: &NodeView, outcome: Outcome) -> Self {
        Self {
            node: node.name.to_string(),
            id: node.node,
            outcome,
            task: None,
            form: None,
            code: None,
            error: None,
            problem: None,
            integrity: None,
        }
    }

    fn failed(node: &NodeView, problem: Problem) -> Self {
        let outcome = match problem.outcome {
            StateAfter::Unknown => Outcome::Unknown,
            StateAfter::Unchanged | StateAfter::Changed => Outcome::Failed,
        };
        let error = problem.why().to_owned();
        let code = Some(problem.code);
        Self { code, error: Some(error), problem: Some(problem), ..Self::new(node, outcome) }
    }
}

/// Fails if any node did not start or complete the task, or if corruption remains.
fn check_outcomes(lines: &[TaskRow]) -> Result<(), Problem> {
    let failed: Vec<&Problem> = lines.iter().filter_map(|line| line.problem.as_ref()).collect();
    if let Some(first) = failed.first() {
        // If every node failed, the cause is more useful than the count.
        return Err(if failed.len() == lines.len() {
            (*first).clone()
        } else {
            partial_failure(failed.len(), lines.len(), "failed to start the task", first)
        });
    }
    let is_gone = |line: &&TaskRow| {
        use Outcome::{Incomplete, Lost, Silent, Superseded};
        matches!(line.outcome, Incomplete | Lost | Silent | Superseded)
    };
    let gone: Vec<&TaskRow> = lines.iter().filter(is_gone).collect();
    if let Some(first) = gone.first() {
        let is_over = first.outcome == Outcome::Incomplete;
        let stall_reason =
            if is_over { first.task.as_ref().and_then(|task| task.stalled.as_deref()) } else { None };
        let why = format!("{}: {}", first.node, stall_reason.unwrap_or(first.outcome.describe()));
        let why = Problem::new(Exit::Partly, "task-lost", why);
        return Err(partial_failure(gone.len(), lines.len(), "did not complete the task", &why)
            .with_hint("run the command again; completed repairs are kept"));
    }
    for line in lines {
        line.integrity.iter().try_for_each(|integrity| integrity::check(&line.node, integrity))?;
    }
    let tasks = || lines.iter().filter_map(|line| line.task.as_ref());
    let left: u64 = tasks().map(|task| task.damaged.saturating_sub(task.refilled)).sum();
    if left > 0 {
        return Err(Problem::new(
            Exit::Degraded,
            "damage-left",
            format!("corrupt records not repaired: {left}"),
        )
        .because("no reachable replica has a copy")
        .with_hint("retry when all replicas are up; the node's log lists the records"));
    }
    Ok(())
}

/// The parameters of the task.
#[derive(Debug, Serialize)]
struct TasksHead {
    task: TaskKind,
    dry_run: bool,
    #[serde(flatten)]
    scope: ScopeForm,
}

fn print(output: &mut Output, head: TasksHead, items: Vec<TaskRow>) -> Result<(), Stop> {
    let lines = vec![format!("{} of {}", variant_name(&head.task), head.scope.describe())];
    output.document(&Document { kind: "tasks", head, lines, items })?;
    Ok(())
}

impl Item for TaskRow {
    const KIND: &str = "task";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("NODE", |row| cell(&row.node)),
        Column::new("OUTCOME", |row| {
            let words = cell(row.outcome.describe());
            match row.outcome {
                Outcome::Done => words.good(),
                Outcome::WouldBegin | Outcome::Begun => words,
                Outcome::Failed | Outcome::Unknown => words.bad(),
                Outcome::Incomplete | Outcome::Lost | Outcome::Superseded | Outcome::Silent => {
                    words.warning()
                }
            }
        }),
        Column::new("DONE", |row| or_dash(row.form.as_ref().map(|form| percent(form.permille())))),
        Column::new("RECORDS", |row| or_dash(row.form.as_ref().map(|form| form.records))),
        Column::new("BYTES", |row| or_dash(row.form.as_ref().map(|form| format_bytes(form.bytes)))),
        Column::new("FOUND", |row| {
            let found = row.form.as_ref().map(|form| {
                let mut parts = vec![form.found()];
                parts.extend(row.integrity.iter().flat_map(integrity::describe).chain(form.stalled.clone()));
                parts.join("; ")
            });
            or_dash(row.error.clone().or(found))
        }),
    ];
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::sample;

    fn line(node: usize, outcome: Outcome) -> TaskRow {
        TaskRow::new(&sample::view().nodes[node], outcome)
    }

    #[test]
    fn partial_and_total_failures_are_distinguished() {
        let down =
            || Problem::new(Exit::NoNode, "no-node-reachable", "no node can be reached").because("no answer");
        let failed = |node: usize| TaskRow::failed(&sample::view().nodes[node], down());
        assert_eq!(check_outcomes(&[line(0, Outcome::Begun), line(1, Outcome::Done)]), Ok(()));
        let partial_failure = check_outcomes(&[line(0, Outcome::Begun), failed(1)]).unwrap_err();
        assert_eq!(
            (partial_failure.exit.code(), partial_failure.error.as_str()),
            (3, "1 of 2 nodes failed to start the task")
        );
        assert_eq!(partial_failure.cause.unwrap(), "no answer");
        assert_eq!(check_outcomes(&[failed(0), failed(1)]).unwrap_err().exit.code(), 12);
        let lost = check_outcomes(&[line(0, Outcome::Done), line(1, Outcome::Lost)]).unwrap_err();
        assert_eq!(lost.cause.unwrap(), "node-2: aborted: the node restarted");
        let half =
            Task { stalled: Some("node-3 does not answer".into()), ..sample::repair().tasks[0].clone() };
        let half =
            check_outcomes(&[TaskRow { task: Some(half), ..line(0, Outcome::Incomplete) }]).unwrap_err();
        assert_eq!(half.cause.unwrap(), "node-1: node-3 does not answer");
    }

    #[test]
    fn unrepaired_corruption_is_an_error() {
        let verified = |damaged: u64, refilled: u64| {
            let task = Task { damaged, refilled, ..sample::repair().tasks[0].clone() };
            TaskRow { task: Some(task), ..line(0, Outcome::Done) }
        };
        assert_eq!(check_outcomes(&[verified(3, 3)]), Ok(()));
        let left = check_outcomes(&[verified(3, 3), verified(2, 1)]).unwrap_err();
        assert_eq!((left.exit.code(), left.error.as_str()), (10, "corrupt records not repaired: 1"));
    }
}
