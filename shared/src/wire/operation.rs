//! Ring change operations, which the cluster runs, and their partition transfers (Dynamo §4.9).

use serde::{Deserialize, Serialize};

use crate::id::{NodeId, OperationId, PlanId};
use crate::token::PartitionId;
use crate::wire::plan::{Author, Change};

/// The state of an operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum OperationState {
    /// Partitions are moving or queued.
    Running,
    /// The operation is being rolled back.
    Cancelling,
    /// All partitions have moved, and their old copies are deleted.
    Done,
    /// The operation was cancelled. Partitions that were not handed over are with their old owners.
    Cancelled,
}

impl OperationState {
    /// Whether this is a final state.
    pub fn is_over(&self) -> bool {
        matches!(self, Self::Done | Self::Cancelled)
    }
}

/// A long-running ring change. The cluster executes it independently of the client that started it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operation {
    /// The operation id.
    pub id: OperationId,
    /// The plan being executed.
    pub plan: PlanId,
    /// The plan's membership changes.
    pub changes: Vec<Change>,
    /// The administrator who committed the plan.
    pub author: Author,
    /// The start time, in Unix milliseconds, by the clock of the node that handled the commit.
    pub started_ms: u64,
    /// The end time, in Unix milliseconds, by the clock of the node that recorded it.
    pub ended_ms: Option<u64>,
    /// The current state.
    pub state: OperationState,
    /// The total number of partitions to move.
    pub partitions: u32,
    /// Partitions that have not started moving.
    pub waiting: u32,
    /// Partitions whose new owners are receiving data, while the old owners still serve reads.
    pub joint: u32,
    /// Partitions that the new owners serve, while old copies still exist.
    pub handed_over: u32,
    /// Partitions that have finished moving.
    pub settled: u32,
    /// Nodes that still have old copies to delete.
    pub dropping: Vec<NodeId>,
    /// The reason why the operation is stalled, if known.
    pub stalled: Option<String>,
}

impl Operation {
    /// The share of partitions that the new owners serve, in thousandths. `None` if no partition moves.
    pub fn done_permille(&self) -> Option<u64> {
        ((u64::from(self.handed_over) + u64::from(self.settled)) * 1000).checked_div(self.partitions.into())
    }

    /// The progress that every tool shows, in thousandths. `None` if no partition moves.
    pub fn progress_permille(&self) -> Option<u64> {
        (u64::from(self.partitions_done()) * 1000).checked_div(self.partitions.into())
    }

    /// The number of partitions that need no further transfer. In a cancellation, those that need not move back.
    pub fn partitions_done(&self) -> u32 {
        if matches!(self.state, OperationState::Cancelling | OperationState::Cancelled) {
            // One that is moving back also counts as settled.
            return self
                .partitions
                .saturating_sub(self.settled.max(self.waiting + self.joint + self.handed_over));
        }
        self.handed_over + self.settled
    }
}

/// One node's progress in moving one partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transfer {
    /// The partition.
    pub partition: PartitionId,
    /// The operation that the transfer belongs to.
    pub operation: OperationId,
    /// The node that is currently sending the data, or dropping its old copy.
    pub source: Option<NodeId>,
    /// The receiving node, which reports this transfer.
    pub target: NodeId,
    /// The current stage.
    pub stage: TransferStage,
    /// Records received or deleted.
    pub records: u64,
    /// Bytes received or deleted.
    pub bytes: u64,
    /// The partition's size in bytes, estimated from the other owners' reports.
    pub bytes_expected: u64,
    /// The time spent in this stage, in milliseconds.
    pub stage_ms: u64,
}

/// The stage of a partition transfer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TransferStage {
    /// Waiting behind other transfers.
    Queued,
    /// Waiting until enough old owners reject requests of the old phase.
    Fencing,
    /// Receiving records.
    Filling,
    /// Transfers are paused.
    Paused,
    /// Making no progress.
    Stalled {
        /// The cause of the stall.
        reason: String,
    },
    /// All records have arrived, and the handover is pending.
    Filled,
    /// The new owners are repairing from an old copy one last time before it is deleted.
    Verifying,
    /// An old copy is being deleted.
    Dropping,
}
