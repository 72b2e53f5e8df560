//! The operator's view of hinted handoff: the writes that a node holds for unavailable owners (Dynamo §4.6).

use serde::{Deserialize, Serialize};

use crate::id::NodeId;

/// One node's pending hints and `hint drop` tasks.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct HintsView {
    /// Pending hints by owner. Owners without hints are omitted.
    pub kept: Vec<HintsKept>,
    /// The latest drop for each owner.
    pub drops: Vec<HintDrop>,
}

/// The pending hints for one owner.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HintsKept {
    /// The target of the hints.
    pub owner: NodeId,
    /// The number of hints.
    pub count: u64,
    /// Their total size in bytes, if known. Marks, which only record that the owner lacks a row, take almost
    /// no space.
    pub bytes: Option<u64>,
    /// How long the queue has been non-empty, in milliseconds. This bounds the age of the hints.
    pub kept_ms: u64,
    /// Whether hints already existed when the node started, so that they may be older than `kept_ms`.
    pub is_older: bool,
    /// The number of hints that the current handoff has delivered. `None` if none is running.
    pub delivered: Option<u64>,
}

/// The progress of dropping the hints for one owner. It is not persisted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HintDrop {
    /// The target of the hints.
    pub owner: NodeId,
    /// Whether hints are deleted without confirmation from other owners.
    pub accepts_loss: bool,
    /// The start time by the node's clock, in Unix milliseconds.
    pub started_ms: u64,
    /// The end time. `None` while the drop is running.
    pub ended_ms: Option<u64>,
    /// The number of hints deleted.
    pub forgotten: u64,
    /// The number of hints retained because too few other owners confirmed them.
    pub stays: u64,
    /// Why hints were retained, or why the drop ended early.
    pub reason: Option<String>,
}
