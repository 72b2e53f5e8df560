//! Waits for repair or verify tasks to finish on each node.

use std::time::Instant;

use dynamo_types::wire::observed::background::JobKind;
use dynamo_types::wire::repair::{RepairStatus, Scope, Task, TaskKind};

use crate::command::repair::begin::{Outcome, TaskRow};
use crate::operation::{POLL_TIMEOUT, WaitArgs, timeouts};
use crate::poll::Poller;
use crate::prelude::*;
use crate::progress::Display;
use crate::progress::rate::Rate;
use crate::progress::tasks::{NodeReport, TasksReport};

const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// Stop waiting for a node that is unreachable for this long, since its task has probably died with it.
const UNREACHABLE_TIMEOUT: Duration = Duration::from_secs(20);

/// Polls the nodes until their tasks end, and records the outcomes in `lines`. The inner error means that the
/// wait timed out.
pub(super) async fn wait(
    app: &mut App,
    members: Members,
    kind: TaskKind,
    scope: Scope,
    nodes: Vec<NodeView>,
    how: &WaitArgs,
    lines: &mut [TaskRow],
) -> Result<Result<(), Stop>, Stop> {
    let resume_hint = "check progress with `dynamo-ctl repair status`";
    app.if_interrupted = Some(format!("the task continues in the background; {resume_hint}"));
    let (wait_max, poll_timeout) = timeouts(app);
    let mut display = Display::new(how.progress, &app.output);
    let poller = Poller::new(POLL_INTERVAL, wait_max);
    let mut watch = Watch::new(kind, scope, nodes);
    let members = members.with_timeout(poll_timeout);
    let result = loop {
        watch.poll(&members).await;
        let is_repairing = kind == TaskKind::Repair && !watch.is_over();
        let activity = if is_repairing { members.activity(JobKind::Repair).await } else { None };
        display.show_with(&watch.report(), activity.as_ref(), &mut app.output)?;
        if watch.is_over() {
            break Ok(());
        }
        if !poller.again().await {
            break Err(watch.not_finished().with_hint(resume_hint).into());
        }
    };
    display.clear();
    app.if_interrupted = None;
    for watched in watch.nodes {
        if let Some(line) = lines.iter_mut().find(|line| line.id == watched.node.node) {
            line.outcome = watched.outcome;
            line.task = watched.task;
        }
    }
    Ok(result)
}

/// The polling state for the tasks of all nodes.
struct Watch {
    kind: TaskKind,
    scope: Scope,
    started: Instant,
    nodes: Vec<WatchedTask>,
    pace: Rate,
}

/// A node and the last reported state of its task.
struct WatchedTask {
    node: NodeView,
    outcome: Outcome,
    task: Option<Task>,
    /// When the node last responded.
    last_response: Instant,
}

impl WatchedTask {
    fn is_over(&self) -> bool {
        self.outcome != Outcome::Begun
    }

    /// Updates the outcome from the node's repair status.
    fn note(&mut self, kind: TaskKind, scope: &Scope, status: &RepairStatus) {
        self.last_response = Instant::now();
        let latest = status.tasks.iter().filter(|task| task.kind == kind).max_by_key(|task| task.started_ms);
        let is_same = |task: &Task| {
            let since = self.task.as_ref().map_or(task.started_ms, |known| known.started_ms);
            task.scope == *scope && task.started_ms == since
        };
        match latest {
            None => self.outcome = Outcome::Lost,
            Some(task) if !is_same(task) => self.outcome = Outcome::Superseded,
            Some(task) => {
                if task.ended_ms.is_some() {
                    self.outcome = if task.done < task.total { Outcome::Incomplete } else { Outcome::Done };
                }
                self.task = Some(task.clone());
            }
        }
    }

    fn report(&self) -> NodeReport {
        let silent = self.last_response.elapsed();
        let is_silent = !self.is_over() && silent > 2 * POLL_TIMEOUT;
        let counter = |read: fn(&Task) -> u64| self.task.as_ref().map_or(0, read);
        let number = |read: fn(&Task) -> u32| self.task.as_ref().map_or(0, read);
        let total = number(|task| task.total);
        let done = number(|task| task.done);
        let of_nothing = if self.is_over() { 1000 } else { 0 };
        NodeReport {
            node: self.node.name.to_string(),
            is_over: self.is_over(),
            total,
            done,
            permille: (u64::from(done) * 1000).checked_div(total.into()).unwrap_or(of_nothing),
            records: counter(|task| task.records),
            bytes: counter(|task| task.bytes),
            damaged: counter(|task| task.damaged),
            stalled: self.task.as_ref().and_then(|task| task.stalled.clone()),
            silent_ms: is_silent.then(|| in_ms(silent)),
        }
    }
}

impl Watch {
    fn new(kind: TaskKind, scope: Scope, nodes: Vec<NodeView>) -> Self {
        let started = Instant::now();
        let watched =
            |node| WatchedTask { node, outcome: Outcome::Begun, task: None, last_response: started };
        let nodes = nodes.into_iter().map(watched).collect();
        Self { kind, scope, started, nodes, pace: Rate::default() }
    }

    fn is_over(&self) -> bool {
        self.nodes.iter().all(WatchedTask::is_over)
    }

    /// Polls every node whose task is still running.
    async fn poll(&mut self, members: &Members) {
        let running: Vec<_> = self.nodes.iter_mut().filter(|watched| !watched.is_over()).collect();
        let addresses: Vec<_> = running.iter().map(|watched| watched.node.address).collect();
        let answers = members.observer().repair_of_all(&addresses).await;
        for (watched, (_, answer)) in running.into_iter().zip(answers) {
            match answer {
                Ok(status) => watched.note(self.kind, &self.scope, &status),
                Err(_) if watched.last_response.elapsed() > UNREACHABLE_TIMEOUT => {
                    watched.outcome = Outcome::Silent;
                }
                Err(_) => {}
            }
        }
    }

    fn report(&mut self) -> TasksReport {
        let nodes: Vec<NodeReport> = self.nodes.iter().map(WatchedTask::report).collect();
        let sum = |read: fn(&NodeReport) -> u64| nodes.iter().map(read).sum::<u64>();
        let total = sum(|node| node.total.into());
        let done = sum(|node| node.done.into());
        self.pace.note(in_ms(self.started.elapsed()), done);
        let is_over = self.is_over();
        TasksReport {
            task: self.kind,
            is_over,
            total,
            done,
            permille: (done * 1000).checked_div(total).unwrap_or(if is_over { 1000 } else { 0 }),
            records: sum(|node| node.records),
            bytes: sum(|node| node.bytes),
            time_left_ms: if is_over { None } else { self.pace.left_ms(total) },
            nodes,
        }
    }

    fn not_finished(&self) -> Problem {
        let left: Vec<&WatchedTask> = self.nodes.iter().filter(|watched| !watched.is_over()).collect();
        let who = count(left.len() as u64, "node");
        let error = format!("{} is still running on {who}", variant_name(&self.kind));
        let stalled = left.iter().find_map(|watched| {
            let reason = watched.task.as_ref()?.stalled.as_ref()?;
            Some(format!("{} is stalled: {reason}", watched.node.name))
        });
        Problem { cause: stalled, ..Problem::new(Exit::NotFinished, "not-finished", error) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::sample;

    fn watched() -> WatchedTask {
        let node = sample::view().nodes[0].clone();
        WatchedTask { node, outcome: Outcome::Begun, task: None, last_response: Instant::now() }
    }

    fn status_with(tasks: Vec<Task>) -> RepairStatus {
        RepairStatus { tasks, ..RepairStatus::default() }
    }

    #[test]
    fn a_task_is_tracked_and_not_confused_with_others() {
        let running = sample::repair().tasks[0].clone();
        let follow = |tasks: &[Vec<Task>]| {
            let mut watched = watched();
            for tasks in tasks {
                watched.note(TaskKind::Verify, &Scope::default(), &status_with(tasks.clone()));
            }
            (watched.outcome, watched.report().permille)
        };
        assert_eq!(follow(&[vec![running.clone()]]), (Outcome::Begun, 250));
        let done = Task { done: 16, ended_ms: Some(1), ..running.clone() };
        assert_eq!(follow(&[vec![running.clone()], vec![done.clone()]]), (Outcome::Done, 1000));
        assert_eq!(follow(&[vec![Task { done: 8, ..done.clone() }]]), (Outcome::Incomplete, 500));
        assert_eq!(follow(&[vec![running.clone()], vec![]]).0, Outcome::Lost);
        let later = Task { started_ms: running.started_ms + 1, ..done };
        assert_eq!(follow(&[vec![running.clone()], vec![later]]).0, Outcome::Superseded);
        let elsewhere = Scope { partition: Some(dynamo_types::token::PartitionId(1)), ..Scope::default() };
        assert_eq!(follow(&[vec![Task { scope: elsewhere, ..running }]]).0, Outcome::Superseded);
    }

    #[test]
    fn a_timeout_reports_the_stall_reason() {
        let mut watch = Watch::new(TaskKind::Verify, Scope::default(), sample::view().nodes[..2].to_vec());
        let stalled = Task { stalled: Some("node-3 is down".into()), ..sample::repair().tasks[0].clone() };
        watch.nodes[0].note(TaskKind::Verify, &Scope::default(), &status_with(vec![stalled]));
        let problem = watch.not_finished();
        assert_eq!((problem.exit.code(), problem.error.as_str()), (8, "verify is still running on 2 nodes"));
        assert_eq!(problem.cause.unwrap(), "node-1 is stalled: node-3 is down");
        let report = watch.report();
        assert_eq!((report.total, report.done, report.permille, report.is_over), (16, 4, 250, false));
    }
}
