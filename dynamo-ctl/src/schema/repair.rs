//! The output schema of a node's repair tasks, scheduled repairs and tombstone collection.

use dynamo_types::map::ClusterMap;
use dynamo_types::wire::cluster::NodeView;
use dynamo_types::wire::repair::{
    Comparison, ComparisonPurpose, HeldUp, Reaping, RepairStatus, Round, Scope, Task, TaskKind,
};
use serde::Serialize;

use crate::output::{Cell, Column, Item, cell};
use crate::schema::conflict::bucket_label;
use crate::text::variant_name;
use crate::units::{count, format_bytes, format_duration, format_timestamp, percent};

/// The scope of a task. A null field does not restrict it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ScopeForm {
    pub bucket: Option<String>,
    pub partition: Option<u32>,
    pub peer: Option<String>,
}

impl ScopeForm {
    /// Converts a scope, resolving names in `map`.
    pub fn new(scope: &Scope, map: &ClusterMap) -> Self {
        Self {
            bucket: scope.bucket.map(|id| bucket_label(map, id)),
            partition: scope.partition.map(|partition| partition.0),
            peer: scope.peer.map(|peer| map.name_of(peer)),
        }
    }

    /// For example `all data`, or `bucket carts, partition 7, with node-2`.
    pub fn describe(&self) -> String {
        let parts = [
            self.bucket.as_ref().map(|bucket| format!("bucket {bucket}")),
            self.partition.map(|partition| format!("partition {partition}")),
            self.peer.as_ref().map(|peer| format!("with {peer}")),
        ];
        let parts: Vec<String> = parts.into_iter().flatten().collect();
        if parts.is_empty() { "all data".to_owned() } else { parts.join(", ") }
    }
}

/// A repair or verification task on one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct TaskForm {
    pub task: TaskKind,
    #[serde(flatten)]
    pub scope: ScopeForm,
    pub started: String,
    /// Null while the task is running.
    pub ended: Option<String>,
    pub total: u32,
    pub done: u32,
    pub records: u64,
    pub bytes: u64,
    pub damaged: u64,
    pub refilled: u64,
    pub leaves_mended: u64,
    pub stalled: Option<String>,
}

impl TaskForm {
    /// Converts a task, resolving names in `map`.
    pub fn new(task: &Task, map: &ClusterMap) -> Self {
        Self {
            task: task.kind,
            scope: ScopeForm::new(&task.scope, map),
            started: format_timestamp(task.started_ms),
            ended: task.ended_ms.map(format_timestamp),
            total: task.total,
            done: task.done,
            records: task.records,
            bytes: task.bytes,
            damaged: task.damaged,
            refilled: task.refilled,
            leaves_mended: task.leaves_mended,
            stalled: task.stalled.clone(),
        }
    }

    /// The progress in thousandths.
    pub fn permille(&self) -> u64 {
        let when_empty = if self.ended.is_some() { 1000 } else { 0 };
        (u64::from(self.done) * 1000).checked_div(self.total.into()).unwrap_or(when_empty)
    }

    /// The task's state as a table cell.
    fn cell(&self) -> Cell {
        match (&self.ended, &self.stalled) {
            (None, Some(_)) => cell(format!("stalled at {}", percent(self.permille()))).warning(),
            (None, None) => cell(format!("running, {}", percent(self.permille()))),
            (Some(_), _) if self.damaged > self.refilled => cell(format!("{} corrupt", self.damaged)).bad(),
            (Some(_), _) if self.done < self.total => {
                cell(format!("ended at {}", percent(self.permille()))).warning()
            }
            (Some(_), _) => cell("done").good(),
        }
    }

    /// Summarises the task's results.
    pub fn found(&self) -> String {
        let records = format!("{}, {}", count(self.records, "record"), format_bytes(self.bytes));
        match self.task {
            TaskKind::Repair => format!("{records} received"),
            TaskKind::Verify => format!(
                "{records} read, {} corrupt, {} repaired, {} Merkle leaves fixed",
                self.damaged, self.refilled, self.leaves_mended
            ),
        }
    }

    fn row(&self, node: &str) -> Vec<String> {
        let state = match (&self.ended, &self.stalled) {
            (Some(ended), None) => format!("ended {ended}"),
            (Some(ended), Some(reason)) => format!("ended {ended}: {reason}"),
            (None, Some(reason)) => format!("stalled: {reason}"),
            (None, None) => format!("since {}", self.started),
        };
        let progress = format!("{} of {}", self.done, self.total);
        vec![node.to_owned(), variant_name(&self.task), self.scope.describe(), progress, self.found(), state]
    }
}

/// The last scheduled anti-entropy round with a peer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RoundForm {
    pub peer: String,
    pub partitions: u32,
    /// Null before the first round has ended.
    pub ended_ms_ago: Option<u64>,
    pub differed: u32,
    pub records: u64,
}

impl RoundForm {
    fn new(round: &Round, map: &ClusterMap) -> Self {
        Self {
            peer: map.name_of(round.peer),
            partitions: round.partitions,
            ended_ms_ago: round.ended_ms_ago,
            differed: round.differed,
            records: round.records,
        }
    }

    fn row(&self, node: &str) -> Vec<String> {
        let ended = self.ended_ms_ago.map_or_else(
            || "not compared yet".to_owned(),
            |ms| format!("compared {} ago", format_duration(ms)),
        );
        vec![
            node.to_owned(),
            format!("with {}", self.peer),
            ended,
            count(self.partitions.into(), "partition"),
            format!("{} differed", self.differed),
            format!("{} received", self.records),
        ]
    }
}

/// A running anti-entropy exchange.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ExchangeForm {
    pub peer: String,
    pub purpose: ComparisonPurpose,
    pub partitions: u32,
    pub age_ms: u64,
}

impl ExchangeForm {
    fn new(comparison: &Comparison, map: &ClusterMap) -> Self {
        Self {
            peer: map.name_of(comparison.peer),
            purpose: comparison.purpose,
            partitions: comparison.partitions,
            age_ms: comparison.age_ms,
        }
    }

    fn row(&self, node: &str) -> Vec<String> {
        let purpose = match self.purpose {
            ComparisonPurpose::CatchUp => "catch-up after startup",
            ComparisonPurpose::Fill => "partition transfer",
            ComparisonPurpose::Verify => "check before deleting an old copy",
            ComparisonPurpose::Scheduled => "scheduled",
            ComparisonPurpose::Invited => "peer found a difference",
            ComparisonPurpose::Demanded => "manual",
        };
        vec![
            node.to_owned(),
            format!("with {}", self.peer),
            format!("comparing for {}", format_duration(self.age_ms)),
            format!("{} left", count(self.partitions.into(), "partition")),
            purpose.to_owned(),
        ]
    }
}

/// The backlog of tombstone collection, and what blocks it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PurgeStatusForm {
    pub waiting: u64,
    pub waiting_ms: u64,
    pub held_up: Vec<PurgeBlockerForm>,
}

/// A reason why tombstone collection is blocked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PurgeBlockerForm {
    /// Null if no single node is responsible.
    pub node: Option<String>,
    /// It names the node, if there is one.
    pub reason: String,
}

impl PurgeStatusForm {
    /// Converts the status, resolving node names in `map`.
    pub fn new(reaping: &Reaping, map: &ClusterMap) -> Self {
        let held_up = |held: &HeldUp| PurgeBlockerForm {
            node: held.node.map(|node| map.name_of(node)),
            reason: held.reason.clone(),
        };
        Self {
            waiting: reaping.waiting,
            waiting_ms: reaping.waiting_ms,
            held_up: reaping.held_up.iter().map(held_up).collect(),
        }
    }
}

/// One line for each distinct blocker of tombstone collection, with the age of the oldest affected tombstone.
pub fn held_up<'a>(all: impl IntoIterator<Item = &'a PurgeStatusForm>) -> Vec<String> {
    let mut known: Vec<(String, u64)> = Vec::new();
    for reaping in all {
        for held in &reaping.held_up {
            let why = held.reason.clone();
            match known.iter_mut().find(|(known, _)| *known == why) {
                Some((_, waiting_ms)) => *waiting_ms = (*waiting_ms).max(reaping.waiting_ms),
                None => known.push((why, reaping.waiting_ms)),
            }
        }
    }
    let line = |(why, waiting_ms): (String, u64)| {
        let oldest = format_duration(waiting_ms);
        format!("tombstone collection is blocked (oldest tombstone {oldest}): {why}")
    };
    known.into_iter().map(line).collect()
}

/// A node's repair status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RepairForm {
    pub node: String,
    pub id: String,
    pub interval_ms: u64,
    pub tasks: Vec<TaskForm>,
    pub rounds: Vec<RoundForm>,
    pub comparisons: Vec<ExchangeForm>,
    pub reaping: PurgeStatusForm,
    pub quarantined: u64,
}

impl RepairForm {
    pub fn new(node: &NodeView, status: &RepairStatus, map: &ClusterMap) -> Self {
        Self {
            node: node.name.to_string(),
            id: node.node.to_string(),
            interval_ms: status.interval_ms,
            tasks: status.tasks.iter().map(|task| TaskForm::new(task, map)).collect(),
            rounds: status.rounds.iter().map(|round| RoundForm::new(round, map)).collect(),
            comparisons: status.comparisons.iter().map(|one| ExchangeForm::new(one, map)).collect(),
            reaping: PurgeStatusForm::new(&status.reaping, map),
            quarantined: status.quarantined,
        }
    }

    /// A table row for each task.
    pub fn task_rows(&self) -> impl Iterator<Item = Vec<String>> {
        self.tasks.iter().map(|task| task.row(&self.node))
    }

    /// A table row for each running anti-entropy exchange.
    pub fn exchange_rows(&self) -> impl Iterator<Item = Vec<String>> {
        self.comparisons.iter().map(|comparison| comparison.row(&self.node))
    }

    /// A table row for each peer's last round.
    pub fn round_rows(&self) -> impl Iterator<Item = Vec<String>> {
        self.rounds.iter().map(|round| round.row(&self.node))
    }

    fn task_cell(&self, kind: TaskKind) -> Cell {
        self.tasks.iter().find(|task| task.task == kind).map_or_else(|| cell("-"), TaskForm::cell)
    }
}

impl Item for RepairForm {
    const KIND: &str = "repair";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("NODE", |row| cell(&row.node)),
        Column::new("REPAIR", |row| row.task_cell(TaskKind::Repair)),
        Column::new("VERIFY", |row| row.task_cell(TaskKind::Verify)),
        Column::new("COMPARED", |row| {
            let compared = row.rounds.iter().filter(|round| round.ended_ms_ago.is_some()).count();
            let peers = count(row.rounds.len() as u64, "peer");
            cell(format!("with {compared} of {peers}")).dash_if(row.rounds.is_empty())
        }),
        Column::new("TOMBSTONES", |row: &Self| {
            let rows = count(row.reaping.waiting, "key");
            let since = format_duration(row.reaping.waiting_ms);
            let waiting = cell(format!("{rows}, oldest {since}")).warning_if(!row.reaping.held_up.is_empty());
            waiting.dash_if(row.reaping.waiting == 0)
        }),
        Column::new("QUARANTINED", |row| cell(row.quarantined).warning_if(row.quarantined > 0)),
        Column::wide("ID", |row| cell(&row.id)),
    ];
}

#[cfg(test)]
mod tests {
    use dynamo_types::id::{BucketId, NodeId};
    use dynamo_types::token::PartitionId;

    use super::*;
    use crate::output::tests::captured;
    use crate::output::{Document, Format};
    use crate::schema::sample;
    use crate::text::aligned;

    #[test]
    fn describes_task_scope() {
        let map = sample::map();
        let words = |scope: Scope| ScopeForm::new(&scope, &map).describe();
        assert_eq!(words(Scope::default()), "all data");
        let scope =
            Scope { bucket: Some(BucketId(1)), partition: Some(PartitionId(7)), peer: Some(NodeId(2)) };
        assert_eq!(words(scope), "bucket default, partition 7, with node-2");
        let gone = Scope { bucket: Some(BucketId(0xdead)), ..Scope::default() };
        assert_eq!(words(gone), "bucket 000000000000dead");
    }

    #[test]
    fn purge_blockers_are_deduplicated_with_the_longest_wait() {
        let map = sample::map();
        let mut long = sample::repair().reaping;
        long.waiting_ms *= 2;
        let forms = [sample::repair().reaping, long].map(|reaping| PurgeStatusForm::new(&reaping, &map));
        assert_eq!(
            held_up(&forms),
            ["tombstone collection is blocked (oldest tombstone 2h0m): node-3 does not answer"]
        );
        assert_eq!(held_up(&[PurgeStatusForm::new(&Reaping::default(), &map)]), [] as [String; 0]);
    }

    #[test]
    fn a_node_is_a_line_and_its_tasks_and_rounds_are_more() {
        let map = sample::map();
        let view = sample::view();
        let form = RepairForm::new(&view.nodes[0], &sample::repair(), &map);
        let rows: Vec<Vec<String>> = form.task_rows().collect();
        let rounds: Vec<Vec<String>> = form.round_rows().collect();
        let more: Vec<String> = aligned(&rows).into_iter().chain(aligned(&rounds)).collect();
        let (mut output, out, _) = captured(Some(Format::Table), false);
        let document = Document { kind: "repairs", head: (), lines: Vec::new(), items: vec![form] };
        output.document_with_footer(&document, &more).unwrap();
        insta::assert_snapshot!(out.text());
    }
}
