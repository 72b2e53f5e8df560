//! Background work (Dynamo §6.5): its cluster-wide settings, and the progress that each node reports.

use serde::{Deserialize, Serialize};

use crate::id::{Name, NodeId};

/// How nodes divide their time between requests and background work.
///
/// The defaults are part of the stored format: metadata that holds them omits them in older protocols.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct BackgroundSettings {
    /// Background work backs off while the p99 latency of requests is above this, in milliseconds.
    pub latency_objective_ms: u32,
    /// The share of time guaranteed to rebuild, hinted handoff and transfers.
    pub min_percent: u8,
    /// The largest share of time that background work may use.
    pub max_percent: u8,
}

impl Default for BackgroundSettings {
    fn default() -> Self {
        Self { latency_objective_ms: 30, min_percent: 25, max_percent: 100 }
    }
}

impl BackgroundSettings {
    /// Checks that all values are in range. The error names the first that is not.
    pub fn validate(&self) -> Result<(), String> {
        let Self { latency_objective_ms: objective, min_percent: min, max_percent: max } = *self;
        if !(1..=60_000).contains(&objective) {
            return Err(format!("the latency objective must be between 1ms and 60s, not {objective}ms"));
        }
        if let Some(share) = [min, max].into_iter().find(|share| !(1..=100).contains(share)) {
            return Err(format!("a background share must be between 1% and 100%, not {share}%"));
        }
        if min > max {
            return Err(format!("the minimum background share ({min}%) exceeds the maximum ({max}%)"));
        }
        Ok(())
    }
}

/// One node's background work.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct BackgroundStatus {
    /// The reporting node.
    pub node: NodeId,
    /// The node name.
    pub name: Name,
    /// The share of time that background work may use now.
    pub percent: u8,
    /// The recent p99 latency of requests, in microseconds; `None` when idle.
    pub p99_us: Option<u64>,
    /// What limits the rate at which this node sends data.
    pub limit: Limit,
    /// Unfinished work, at most one job of each kind.
    pub jobs: Vec<Job>,
}

impl BackgroundStatus {
    /// The status of an idle node.
    pub fn new(node: NodeId, name: Name) -> Self {
        Self { node, name, percent: 100, p99_us: None, limit: Limit::Hardware, jobs: Vec::new() }
    }
}

/// A kind of background work that moves data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub enum JobKind {
    /// The node fetches data that it lost.
    Rebuild,
    /// The node delivers hints.
    Handoff,
    /// The node receives partitions in a ring change.
    Transfer,
    /// The node runs a repair that an operator started.
    Repair,
}

impl JobKind {
    /// The stable name used in JSON and metrics.
    pub fn code(self) -> &'static str {
        match self {
            Self::Rebuild => "rebuild",
            Self::Handoff => "handoff",
            Self::Transfer => "transfer",
            Self::Repair => "repair",
        }
    }

    /// What [`Job::remaining`] counts, in the singular.
    pub fn unit(self) -> &'static str {
        match self {
            Self::Rebuild | Self::Transfer => "partition",
            Self::Handoff => "hint",
            Self::Repair => "comparison",
        }
    }
}

/// The progress of one kind of work.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Job {
    /// The kind of work.
    pub kind: JobKind,
    /// How much is left, in [`JobKind::unit`]s.
    pub remaining: u64,
    /// The recent rate; `None` until it has been measured.
    pub records_per_second: Option<u64>,
    /// The recent rate in bytes, if this kind of work counts them.
    pub bytes_per_second: Option<u64>,
    /// The estimated time to completion, in milliseconds; `None` while there is no progress.
    pub remaining_ms: Option<u64>,
    /// The nodes that send the data. Their [`BackgroundStatus::limit`] applies too.
    pub senders: Vec<NodeId>,
    /// What limits the rate, as far as the reporting node knows.
    pub limit: Limit,
}

impl Job {
    /// A job whose rate is not known yet.
    pub fn new(kind: JobKind, remaining: u64) -> Self {
        Self {
            kind,
            remaining,
            records_per_second: None,
            bytes_per_second: None,
            remaining_ms: None,
            senders: Vec::new(),
            limit: Limit::Hardware,
        }
    }
}

/// What limits a rate. Of several limits, the greatest is the one to report.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Limit {
    /// Only CPU, disk and network capacity.
    Hardware,
    /// [`BackgroundSettings::max_percent`].
    Maximum {
        /// The configured maximum.
        percent: u8,
    },
    /// A node has backed off to meet the latency objective.
    Objective {
        /// Its recent p99 latency, in microseconds.
        p99_us: Option<u64>,
        /// The objective, in milliseconds.
        objective_ms: u32,
        /// The node.
        node: String,
    },
    /// The transfer byte limit.
    TransferRate {
        /// The configured limit.
        bytes_per_second: u64,
    },
    /// A peer that the work needs does not answer.
    Unreachable {
        /// The peer.
        node: String,
    },
    /// An operator has paused transfers.
    Paused,
}

impl Limit {
    /// The stable name used in JSON and metrics.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Hardware => "hardware",
            Self::Maximum { .. } => "maximum",
            Self::Objective { .. } => "latency-objective",
            Self::TransferRate { .. } => "transfer-limit",
            Self::Unreachable { .. } => "unreachable",
            Self::Paused => "paused",
        }
    }
}
