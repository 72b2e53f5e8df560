//! Progress of a ring change, as text and JSON.

use dynamo_types::wire::operation::OperationState;
use serde::Serialize;

use crate::progress::{Gauge, Progress};
use crate::text::variant_name;
use crate::units::{count, format_bytes, format_duration, percent};

/// The most node pairs that a plain report lists.
const PAIRS_SHOWN_MAX: usize = 8;

/// The fixed-point scale of progress: this many units make one partition.
pub const PROGRESS_SCALE: u64 = 1_000_000;

/// The progress of an operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Report {
    /// The operation id.
    pub operation: String,
    pub state: OperationState,
    pub is_over: bool,
    /// The total number of partitions to move.
    pub partitions: u32,
    /// Partitions served by their new owners. During a cancellation, those with nothing left to move back.
    pub partitions_moved: u32,
    /// Partitions being copied.
    pub partitions_moving: u32,
    /// Bytes copied in the transfers that this process has observed.
    pub bytes: u64,
    /// Null until there are enough samples.
    pub bytes_per_second: Option<u64>,
    /// Estimated at the current rate. Null if unknown.
    pub time_left_ms: Option<u64>,
    pub permille: u64,
    /// The reason for a stall, if known.
    pub stalled: Option<String>,
    /// The nodes that still have old copies to delete.
    pub dropping: Vec<String>,
    /// How long no node has responded.
    pub silent_ms: Option<u64>,
    /// Each pair of nodes with something to copy.
    pub pairs: Vec<PairReport>,
}

/// The progress of transfers between two nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PairReport {
    /// The node that gives up its replica, or else the node that is read from.
    pub source: String,
    pub target: String,
    /// Partitions to copy.
    pub partitions: u32,
    pub partitions_copied: u32,
    /// Bytes copied in the transfers that this process has observed.
    pub bytes: u64,
    /// Null until there are enough samples.
    pub bytes_per_second: Option<u64>,
    /// Estimated at the current rate. Null if unknown.
    pub time_left_ms: Option<u64>,
    pub permille: u64,
    /// The reason for a stall, if known.
    pub stalled: Option<String>,
}

impl Progress for Report {
    const PARTS: &'static str = "pairs";

    fn is_over(&self) -> bool {
        self.is_over
    }

    fn lines(&self) -> Vec<String> {
        let mut lines =
            vec![format!("operation {}  {}  {}", self.operation, percent(self.permille), self.text())];
        let mut pairs = if self.is_over { Vec::new() } else { self.parts() };
        let more = pairs.split_off(pairs.len().min(PAIRS_SHOWN_MAX)).len();
        lines.extend(Gauge::table(pairs));
        lines.extend((more > 0).then(|| format!("  and {}", count(more as u64, "more pair"))));
        lines
    }

    fn whole(&self) -> Gauge {
        Gauge { name: "operation".to_owned(), permille: Some(self.permille), text: self.text() }
    }

    fn parts(&self) -> Vec<Gauge> {
        let active = self.pairs.iter().filter(|pair| pair.partitions_copied < pair.partitions);
        let gauge =
            |pair: &PairReport| Gauge { name: pair.name(), permille: Some(pair.permille), text: pair.text() };
        active.map(gauge).collect()
    }
}

impl Report {
    /// The text after the operation's bar.
    pub fn text(&self) -> String {
        let mut parts = vec![
            variant_name(&self.state),
            format!("{} of {}", self.partitions_moved, count(self.partitions.into(), "partition")),
        ];
        parts.extend(self.stalled.iter().map(|reason| format!("stalled: {reason}")));
        parts.extend(format_rate_and_eta(self.bytes_per_second, self.time_left_ms));
        if !self.dropping.is_empty() {
            parts.push(format!("cleanup pending on {}", self.dropping.join(", ")));
        }
        parts.extend(self.silent_ms.map(|ms| format!("no response for {}", format_duration(ms))));
        parts.join("  ")
    }
}

impl PairReport {
    /// `node-1 -> node-4`
    pub fn name(&self) -> String {
        format!("{} -> {}", self.source, self.target)
    }

    /// The text after the pair's bar.
    pub fn text(&self) -> String {
        let mut parts = vec![format!("{}/{}", self.partitions_copied, self.partitions)];
        parts.push(format_bytes(self.bytes));
        parts.extend(format_rate_and_eta(self.bytes_per_second, self.time_left_ms));
        parts.extend(self.stalled.iter().map(|reason| format!("stalled: {reason}")));
        parts.join("  ")
    }
}

/// Formats the rate and the time left, if known.
pub(super) fn format_rate_and_eta(
    bytes_per_second: Option<u64>,
    time_left_ms: Option<u64>,
) -> impl Iterator<Item = String> {
    let rate = bytes_per_second.map(|bytes| format!("{}/s", format_bytes(bytes)));
    let left = time_left_ms.filter(|ms| *ms > 0).map(|ms| format!("{} left", format_duration(ms.max(1000))));
    rate.into_iter().chain(left)
}
