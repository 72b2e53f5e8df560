//! Follows a long-running operation of the cluster, and prints it.

use std::time::Instant;

use dynamo_types::id::OperationId;
use dynamo_types::wire::cluster::Status;
use dynamo_types::wire::observed::background::JobKind;
use dynamo_types::wire::operation::{Operation, OperationState, Transfer};
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::status::Liveness;

use crate::app::Origin;
use crate::poll::Poller;
use crate::prelude::*;
use crate::progress::tracker::Tracker;
use crate::progress::{Display, Mode};
use crate::schema::operation::OperationForm;

/// Prints one operation.
pub(crate) fn print(output: &mut Output, form: OperationForm) -> Result<(), Stop> {
    let lines = form.lines();
    let name = form.operation.clone();
    output.summary("operation", form, lines, &name)?;
    Ok(())
}

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The timeout of one poll, unless DYNAMO_TIMEOUT is set.
pub(crate) const POLL_TIMEOUT: Duration = Duration::from_secs(2);

/// The timeout for a member's transfer report, so that a dead node does not stall the progress bars.
const TRANSFERS_TIMEOUT: Duration = Duration::from_millis(700);

/// Stop waiting once no member has reported the operation for this long. The operation itself continues.
const UNREACHABLE_TIMEOUT: Duration = Duration::from_mins(2);

/// How to wait.
#[derive(Debug, Args)]
pub(crate) struct WaitArgs {
    /// Progress display.
    #[arg(long, value_name = "HOW", default_value = "auto")]
    pub progress: Mode,
}

/// The limits of the whole wait, which `--timeout` sets, and of one poll.
pub(crate) fn timeouts(app: &App) -> (Option<Duration>, Duration) {
    match app.origin("timeout") {
        Origin::Flag => (Some(app.timeout()), POLL_TIMEOUT),
        Origin::Environment => (None, app.timeout()),
        _ => (None, POLL_TIMEOUT),
    }
}

/// Follows an operation, and prints how it ended.
pub(crate) async fn wait(
    app: &mut App,
    members: Members,
    id: OperationId,
    how: &WaitArgs,
) -> Result<Exit, Stop> {
    let (operation, members) = follow(app, members, id, how).await?;
    // The outcome is known, so a member that fails now must not change the exit status.
    let form = OperationForm::fetch(&operation, &members).await;
    print(&mut app.output, form.unwrap_or_else(|_| OperationForm::new(&operation, &members.view)))?;
    exit_of(&operation)
}

/// Polls an operation until it ends, showing its progress.
pub(crate) async fn follow(
    app: &mut App,
    members: Members,
    id: OperationId,
    how: &WaitArgs,
) -> Result<(Operation, Members), Stop> {
    let resume_hint = format!("follow it with `dynamo-ctl op wait {id}`");
    app.if_interrupted = Some(format!("operation {id} continues in the cluster; {resume_hint}"));
    let (wait_max, poll_timeout) = timeouts(app);
    let mut display = Display::new(how.progress, &app.output);
    let poller = Poller::new(POLL_INTERVAL, wait_max);
    let mut watch = Watch::new(id, members.with_timeout(poll_timeout));
    loop {
        watch.poll().await.map_err(|problem| problem.with_hint(&resume_hint))?;
        if let Some(operation) = watch.operation.clone() {
            let mut report = watch.report(&operation);
            let activity =
                if report.is_over { None } else { watch.members.activity(JobKind::Transfer).await };
            if let Some(activity) = &activity {
                // Polling misses partitions that move between two polls; the nodes count them all.
                report.bytes_per_second = activity.bytes_per_second.or(report.bytes_per_second);
                report.time_left_ms = activity.time_left_ms;
            }
            display.show_with(&report, activity.as_ref(), &mut app.output)?;
            if operation.state.is_over() {
                display.clear();
                name_departed(&mut app.output, &operation, &watch.members.view);
                return Ok((operation, watch.members));
            }
        }
        if !poller.again().await {
            display.clear();
            return Err(not_finished(id, watch.operation.as_ref()).with_hint(resume_hint).into());
        }
    }
}

/// A name may have returned as a new member since.
fn name_departed(output: &mut Output, operation: &Operation, view: &ClusterView) {
    let is_gone =
        |name: &Name| view.nodes.iter().all(|node| node.name != *name || node.status == Status::Left);
    for change in &operation.changes {
        if let Change::Leave { node } = change
            && is_gone(node)
        {
            output.note(&format!("{node} has left the cluster, and can be stopped"));
        }
    }
}

/// The polling state for one operation.
struct Watch {
    id: OperationId,
    members: Members,
    tracker: Tracker,
    /// The operation's last reported state.
    operation: Option<Operation>,
    started: Instant,
    /// When a member last reported the operation.
    last_report: Instant,
    /// The partition counts when the ring was last fetched: waiting, joint, handed over, settled.
    counted: Option<[u32; 4]>,
}

impl Watch {
    fn new(id: OperationId, members: Members) -> Self {
        let now = Instant::now();
        Self {
            id,
            members,
            tracker: Tracker::default(),
            operation: None,
            started: now,
            last_report: now,
            counted: None,
        }
    }

    /// Fetches progress from any reachable member. Fails after [`UNREACHABLE_TIMEOUT`] without a report.
    async fn poll(&mut self) -> Result<(), Problem> {
        if let Err(problem) = self.members.refresh().await {
            let is_fatal =
                self.last_report.elapsed() > UNREACHABLE_TIMEOUT || problem.exit == Exit::NotAuthorised;
            return if is_fatal { Err(problem) } else { Ok(()) };
        }
        let known = self.members.view.operations.iter().find(|operation| operation.id == self.id).cloned();
        let Some(operation) = known else { return self.check_history() };
        self.last_report = Instant::now();
        let counts = [operation.waiting, operation.joint, operation.handed_over, operation.settled];
        if self.counted != Some(counts)
            && let Ok(ring) = self.members.ring().await
        {
            self.tracker.record_ring(&operation, &self.members.view, &ring);
            self.counted = Some(counts);
        }
        if !operation.state.is_over() {
            let is_reachable = |node: &NodeView| node.liveness != Some(Liveness::Down);
            let answers = self.members.transfers_of(TRANSFERS_TIMEOUT, is_reachable).await;
            let transfers: Vec<Transfer> =
                answers.into_iter().filter_map(|(_, answer)| answer.ok()).flatten().collect();
            self.tracker.record_transfers(self.id, &transfers);
        }
        self.operation = Some(operation);
        Ok(())
    }

    /// Handles an operation that is missing from the member's list. It is done if the ring history has it;
    /// otherwise the member may not know of it yet.
    fn check_history(&mut self) -> Result<(), Problem> {
        let in_history = self.members.view.history.iter().any(|change| change.operation == Some(self.id));
        if let (true, Some(operation)) = (in_history, &mut self.operation) {
            operation.state = OperationState::Done;
            return Ok(());
        }
        if self.last_report.elapsed() <= UNREACHABLE_TIMEOUT {
            return Ok(());
        }
        Err(Problem::new(
            Exit::NotFound,
            "unknown-operation",
            format!("no member has a record of operation {}", self.id),
        ))
    }

    fn report(&mut self, operation: &Operation) -> crate::progress::report::Report {
        let silent = self.last_report.elapsed();
        let silent_ms = (silent > 2 * POLL_TIMEOUT).then(|| in_ms(silent));
        self.tracker.report(in_ms(self.started.elapsed()), operation, &self.members.view, silent_ms)
    }
}

pub(crate) fn exit_of(operation: &Operation) -> Result<Exit, Stop> {
    match operation.state {
        OperationState::Cancelled => Err(Problem::new(
            Exit::OperationFailed,
            "operation-cancelled",
            format!("operation {} was cancelled", operation.id),
        )
        .with_hint("run `dynamo-ctl ring show` to see the current ring")
        .into()),
        _ => Ok(Exit::Ok),
    }
}

fn not_finished(id: OperationId, operation: Option<&Operation>) -> Problem {
    let problem = Problem::new(Exit::NotFinished, "not-finished", format!("operation {id} is still running"));
    match operation {
        None => problem.because("no member reported progress"),
        Some(Operation { stalled: Some(reason), .. }) => problem.because(format!("stalled: {reason}")),
        Some(Operation { handed_over, settled, partitions, .. }) => {
            problem.because(format!("{} of {partitions} partitions handed off", handed_over + settled))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::sample;

    #[test]
    fn a_timeout_reports_the_progress() {
        let mut operation = sample::operation();
        let problem = not_finished(operation.id, Some(&operation));
        assert_eq!(problem.exit.code(), 8);
        assert_eq!(problem.cause.unwrap(), "1 of 2 partitions handed off");
        operation.stalled = Some("n1 is down".into());
        assert_eq!(not_finished(operation.id, Some(&operation)).cause.unwrap(), "stalled: n1 is down");
    }
}
