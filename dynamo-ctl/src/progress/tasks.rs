//! Progress of tasks that each node runs independently.

use dynamo_types::wire::repair::TaskKind;
use serde::Serialize;

use crate::progress::{Gauge, Progress};
use crate::text::variant_name;
use crate::units::{count, format_bytes, format_duration, percent};

/// The combined progress of all nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct TasksReport {
    pub task: TaskKind,
    pub is_over: bool,
    /// The units of work: (partition, peer) pairs to repair, or partitions to verify.
    pub total: u64,
    pub done: u64,
    pub permille: u64,
    /// Records received by a repair, or read by a verification.
    pub records: u64,
    /// The total size of their values.
    pub bytes: u64,
    /// Estimated at the current rate. Null if unknown.
    pub time_left_ms: Option<u64>,
    pub nodes: Vec<NodeReport>,
}

/// The progress of one node. Fields shared with [`TasksReport`] have the same meaning.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct NodeReport {
    pub node: String,
    pub is_over: bool,
    pub total: u32,
    pub done: u32,
    pub permille: u64,
    pub records: u64,
    pub bytes: u64,
    /// Corrupt records found.
    pub damaged: u64,
    /// The reason for a stall, if known.
    pub stalled: Option<String>,
    /// How long the node has not responded.
    pub silent_ms: Option<u64>,
}

impl TasksReport {
    /// The text after the overall bar.
    fn text(&self) -> String {
        let mut parts = vec![format!("{} of {}", self.done, self.total), amount(self.records, self.bytes)];
        parts.extend(super::report::format_rate_and_eta(None, self.time_left_ms));
        parts.join("  ")
    }
}

impl NodeReport {
    fn text(&self) -> String {
        let mut parts = vec![format!("{}/{}", self.done, self.total), amount(self.records, self.bytes)];
        parts.extend((self.damaged > 0).then(|| format!("{} corrupt", self.damaged)));
        parts.extend(self.stalled.iter().map(|reason| format!("stalled: {reason}")));
        parts.extend(self.silent_ms.map(|ms| format!("no response for {}", format_duration(ms))));
        parts.join("  ")
    }
}

impl Progress for TasksReport {
    const PARTS: &'static str = "nodes";

    fn is_over(&self) -> bool {
        self.is_over
    }

    fn lines(&self) -> Vec<String> {
        let mut lines =
            vec![format!("{}  {}  {}", variant_name(&self.task), percent(self.permille), self.text())];
        lines.extend(Gauge::table(self.parts()));
        lines
    }

    fn whole(&self) -> Gauge {
        Gauge { name: variant_name(&self.task), permille: Some(self.permille), text: self.text() }
    }

    fn parts(&self) -> Vec<Gauge> {
        let gauge = |node: &NodeReport| Gauge {
            name: node.node.clone(),
            permille: Some(node.permille),
            text: node.text(),
        };
        self.nodes.iter().filter(|node| !node.is_over).map(gauge).collect()
    }
}

fn amount(records: u64, bytes: u64) -> String {
    format!("{}, {}", count(records, "record"), format_bytes(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str, done: u32) -> NodeReport {
        NodeReport {
            node: name.into(),
            is_over: done == 8,
            total: 8,
            done,
            permille: u64::from(done) * 125,
            records: 3,
            bytes: 2048,
            damaged: 0,
            stalled: None,
            silent_ms: None,
        }
    }

    #[test]
    fn finished_nodes_are_hidden() {
        let slow = NodeReport {
            stalled: Some("node-3 is down".into()),
            silent_ms: Some(5000),
            ..node("node-10", 2)
        };
        let report = TasksReport {
            task: TaskKind::Repair,
            is_over: false,
            total: 16,
            done: 10,
            permille: 625,
            records: 6,
            bytes: 4096,
            time_left_ms: Some(61_000),
            nodes: vec![node("node-1", 8), slow],
        };
        let text = "2/8  3 records, 2.0KiB  stalled: node-3 is down  no response for 5s";
        assert_eq!(
            report.lines(),
            [
                "repair  62.5%  10 of 16  6 records, 4.0KiB  1m1s left".to_owned(),
                format!("  node-10  25.0%  {text}"),
            ]
        );
        let parts = report.parts();
        assert_eq!(parts, [Gauge { name: "node-10".into(), permille: Some(250), text: text.into() }]);
    }
}
