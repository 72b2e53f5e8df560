//! Which acknowledged writes may be lost with some nodes (rule P24).

use serde::{Deserialize, Serialize};

use crate::id::OperationId;
use crate::token::PartitionId;

/// The writes that may exist only on nodes that are lost, down or rebuilding. Times are Unix milliseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LossRisk {
    /// The names of those nodes.
    pub holders: Vec<String>,
    /// Every partition is in one of these. The most serious comes first.
    pub periods: Vec<Period>,
    /// The hints that those nodes last reported.
    pub hints: u64,
    /// The last response of those that are down. A node that is only cut off accepts writes beyond that.
    pub last_response_ms: Option<u64>,
}

/// The partitions whose writes are at risk from about the same time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Period {
    /// In ascending order.
    pub partitions: Vec<PartitionId>,
    /// A survivor has every write from before this time. `None` if nothing proves that for any time.
    pub since_ms: Option<u64>,
    /// Whether too few of the nodes are owners to make a quorum, so that a loss needs one to have been a fallback.
    pub needs_fallback: bool,
}

/// A risk that a forced commit has accepted. It stays in the cluster metadata until it is acknowledged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptedRisk {
    /// The operation that the commit began.
    pub operation: OperationId,
    /// The time of the commit, from which the members ignore the lost nodes.
    pub at_ms: u64,
    /// As the committing node saw it.
    pub risk: LossRisk,
}

impl LossRisk {
    /// The period of a partition.
    pub fn period_of(&self, partition: PartitionId) -> Option<&Period> {
        self.periods.iter().find(|period| period.partitions.contains(&partition))
    }
}
