//! Request traces: the steps of one request, as recorded by its coordinator.

use serde::{Deserialize, Serialize};

use super::client::{ClockEntry, Get, Got, Put, Written};
use crate::error::Failure;
use crate::id::NodeId;
use crate::level::Durability;

/// A request to trace. It executes normally, but the response is delayed until the trace is complete.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Traced {
    /// A read.
    Get(Get),
    /// A write.
    Put(Put),
}

/// The trace of one request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trace {
    /// The coordinating node.
    pub coordinator: NodeId,
    /// The owners of the key, in order.
    pub owners: Vec<NodeId>,
    /// The required quorum, R or W.
    pub needed: u8,
    /// The events, in order.
    pub events: Vec<TraceEvent>,
    /// The response that an untraced request would have had.
    pub result: Result<TracedAnswer, Failure>,
}

/// The result of a successful traced request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TracedAnswer {
    /// A read.
    Got(Got),
    /// A write.
    Written(Written),
}

/// One event of a [`Trace`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TraceEvent {
    /// Microseconds since the coordinator began.
    pub at_us: u64,
    /// The node that the event concerns.
    pub node: NodeId,
    /// The kind of event, with its details.
    pub step: TraceStep,
}

/// The kind of a [`TraceEvent`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TraceStep {
    /// The node was sent a read or a write.
    Asked {
        /// If the node is a fallback, the unavailable owner that it replaces.
        stands_in_for: Option<NodeId>,
    },
    /// The node responded to a read.
    Answered {
        /// The vector clock of its record. Empty if it has none.
        clock: Vec<ClockEntry>,
        /// The dots of its siblings.
        dots: Vec<ClockEntry>,
        /// Whether its record equals the coordinator's.
        same: bool,
        /// Whether the response counts towards R.
        counts: bool,
        /// A short remark on the kind of response, or on why it does not count.
        note: Option<String>,
    },
    /// The node created the new version.
    Minted {
        /// The version's dot. `None` if the request was a duplicate, and was not applied again.
        dot: Option<ClockEntry>,
        /// The record's vector clock after the write.
        clock: Vec<ClockEntry>,
    },
    /// The node stored the record.
    Stored {
        /// If the record is a hint, the owner that it is for.
        stands_in_for: Option<NodeId>,
        /// The durability reached.
        durability: Durability,
        /// Whether it counts towards W.
        counts: bool,
    },
    /// The node rejected the request, failed or was unreachable.
    Failed {
        /// The cause.
        reason: String,
    },
    /// The quorum was reached. An untraced request would have returned here.
    Quorum {
        /// The number of responses that counted.
        reached: u8,
    },
    /// The node was stale, and was sent a read repair.
    Repaired,
    /// A hint was stored for the node.
    Hinted,
}
