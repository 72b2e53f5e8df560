//! The output schema of a long-running operation.

use dynamo_types::id::OperationId;
use dynamo_types::wire::cluster::ClusterView;
use dynamo_types::wire::operation::{Operation, OperationState};
use dynamo_types::wire::replication::ReplicationReport;
use serde::Serialize;

use crate::members::{Members, name_of};
use crate::output::{Column, Item, cell, or_dash};
use crate::problem::Problem;
use crate::schema::change::{ChangeForm, describe};
use crate::text::variant_name;
use crate::units::{count, format_duration, format_timestamp, percent};

/// An operation, as reported by one member.
#[derive(Debug, Clone, Serialize)]
pub struct OperationForm {
    pub operation: String,
    pub plan: String,
    pub state: OperationState,
    pub changes: Vec<ChangeForm>,
    pub author: String,
    pub author_serial: String,
    pub started: String,
    pub ended: Option<String>,
    pub partitions: u32,
    pub waiting: u32,
    pub joint: u32,
    pub handed_over: u32,
    pub settled: u32,
    pub dropping: Vec<String>,
    pub stalled: Option<String>,
    #[serde(skip)]
    id: OperationId,
    #[serde(skip)]
    took_ms: Option<u64>,
    /// As in the plan. `None` unless the operation is done, and still in the ring's history.
    #[serde(skip)]
    replicas_moved: Option<u32>,
    /// The partitions that are done, and their share.
    #[serde(skip)]
    done: (u32, Option<u64>),
}

impl OperationForm {
    /// Converts an operation, resolving node names in `view`.
    pub fn new(operation: &Operation, view: &ClusterView) -> Self {
        let replicas_moved = match view.history.iter().find(|change| change.operation == Some(operation.id)) {
            Some(change) if operation.state == OperationState::Done => Some(change.replicas_moved),
            _ => None,
        };
        Self {
            replicas_moved,
            operation: operation.id.to_string(),
            plan: operation.plan.to_string(),
            state: operation.state.clone(),
            changes: operation.changes.iter().map(ChangeForm::from).collect(),
            author: operation.author.name.clone(),
            author_serial: operation.author.serial.clone(),
            started: format_timestamp(operation.started_ms),
            ended: operation.ended_ms.map(format_timestamp),
            partitions: operation.partitions,
            waiting: operation.waiting,
            joint: operation.joint,
            handed_over: operation.handed_over,
            settled: operation.settled,
            dropping: operation.dropping.iter().map(|node| name_of(view, *node)).collect(),
            stalled: operation.stalled.clone(),
            done: (operation.partitions_done(), operation.progress_permille()),
            id: operation.id,
            took_ms: operation.ended_ms.map(|ended_ms| ended_ms.saturating_sub(operation.started_ms)),
        }
    }

    /// An operation with all its changes.
    pub async fn fetch(operation: &Operation, members: &Members) -> Result<Self, Problem> {
        Ok(Self::new(operation, &members.view).with_replication(&members.replication().await?))
    }

    /// Adds the operation's change of the replication factor, if it has one.
    #[must_use]
    pub fn with_replication(mut self, report: &ReplicationReport) -> Self {
        self.changes.extend(ChangeForm::of_operation(self.id, report));
        self
    }

    /// A human-readable description.
    pub fn lines(&self) -> Vec<String> {
        let mut lines = vec![
            format!(
                "operation {}  {}  {}",
                self.operation,
                variant_name(&self.state),
                describe(&self.changes)
            ),
            format!("plan {}, committed by {} at {}", self.plan, self.author, self.started),
            format!(
                "{}: {} waiting, {} streaming, {} handed off, {} done",
                count(self.partitions.into(), "partition"),
                self.waiting,
                self.joint,
                self.handed_over,
                self.settled
            ),
        ];
        lines.extend(self.replicas_moved.map(|moved| format!("{} moved", count(moved.into(), "replica"))));
        if !self.dropping.is_empty() {
            lines.push(format!("old copies not yet deleted on {}", self.dropping.join(", ")));
        }
        if let Some(ended) = &self.ended {
            let took = self.took_ms.map_or_else(String::new, |ms| format!(" after {}", format_duration(ms)));
            lines.push(format!("ended at {ended}{took}"));
        }
        lines.extend(self.stalled.iter().map(|reason| format!("! stalled: {reason}")));
        lines
    }

    /// A one-line summary.
    pub fn line(&self) -> String {
        let stalled = self.stalled.as_ref().map_or_else(String::new, |reason| format!("  stalled: {reason}"));
        format!(
            "operation {}  {}  {}  {}{stalled}",
            self.operation,
            variant_name(&self.state),
            self.progress(),
            describe(&self.changes)
        )
    }

    fn progress(&self) -> String {
        let (moved, permille) = self.done;
        match permille {
            Some(permille) => format!("{} ({moved} of {})", percent(permille), self.partitions),
            None => "nothing to move".to_owned(),
        }
    }
}

impl Item for OperationForm {
    const KIND: &str = "operation";
    const OPTIONAL: &[&str] = &["BY", "STARTED"];
    const COLUMNS: &[Column<Self>] = &[
        Column::new("OPERATION", |row| cell(&row.operation)),
        Column::new("STATE", |row| {
            let word = cell(variant_name(&row.state));
            match (&row.state, &row.stalled) {
                (_, Some(_)) | (OperationState::Cancelling | OperationState::Cancelled, None) => {
                    word.warning()
                }
                (OperationState::Done, None) => word.good(),
                (OperationState::Running, None) => word,
            }
        }),
        Column::new("MOVED", |row| cell(row.progress())),
        Column::new("STARTED", |row| cell(&row.started)),
        Column::new("BY", |row| cell(&row.author)),
        Column::new("CHANGES", |row| cell(describe(&row.changes))),
        Column::wide("PLAN", |row| cell(&row.plan)),
        Column::wide("ENDED", |row| or_dash(row.ended.as_ref())),
        Column::wide("WAITING", |row| cell(row.waiting)),
        Column::wide("STREAMING", |row: &Self| cell(row.joint)),
        Column::wide("HANDED OFF", |row: &Self| cell(row.handed_over)),
        Column::wide("DONE", |row: &Self| cell(row.settled)),
        Column::wide("STALLED", |row| or_dash(row.stalled.as_ref())),
    ];
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::sample;

    #[test]
    fn an_operation_tells_how_far_it_is_and_why_it_is_not_further() {
        let view = sample::view();
        let mut operation = view.operations[0].clone();
        operation.stalled = Some("node-2 does not answer".into());
        insta::assert_snapshot!(OperationForm::new(&operation, &view).lines().join("\n"));
    }
}
