//! Metric events of operations. The daemon aggregates them.

use dynamo_types::id::NodeId;
use dynamo_types::token::{PartitionId, Token};

use crate::record::row::Row;

/// The kind of a measured operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    Get,
    /// A put or a delete.
    Put,
}

/// How an operation ended for its client.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Ending {
    /// It succeeded.
    Done,
    /// It failed with nothing written.
    Failed,
    /// It may have been applied.
    Unknown,
}

/// How a request that needed consensus ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decision {
    /// It changed its key.
    Applied,
    /// It could have changed its key, and did not.
    NotMet,
    /// It only read.
    Read,
    /// It failed with nothing written.
    Failed,
    /// It may have been applied.
    Unknown,
}

/// A metric event from the coordinator of an operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Measure {
    /// This node's store did work that no coordinator counts: a vote, or a write from another site.
    Served { kind: Kind, partition: PartitionId, node: NodeId, after_us: u64 },
    /// A replica's response counted towards the quorum.
    Counted {
        kind: Kind,
        partition: PartitionId,
        /// The replica, which may be the coordinator.
        node: NodeId,
        /// The position among the counted responses, from 1.
        rank: u8,
        /// Whether this response completed the quorum.
        decided: bool,
        /// The time since the operation began.
        after_us: u64,
    },
    /// A proposer answered a request.
    Conditional {
        bucket: dynamo_types::id::BucketId,
        decision: Decision,
        /// Whether it waited for an earlier round.
        was_queued: bool,
        /// How often its round was preempted.
        retries: u32,
        /// The time since the request arrived.
        after_us: u64,
    },
    /// A response was sent to a client.
    Answered {
        kind: Kind,
        ending: Ending,
        token: Token,
        partition: PartitionId,
        /// For tracking hot keys.
        row: Row,
        /// Bytes of values that were read or written.
        bytes: u64,
        /// The time since the operation began.
        after_us: u64,
    },
}
