//! Metric events of operations. The daemon aggregates them.

use shared::id::NodeId;
use shared::token::Token;
use shared::wire::slowlog::Timing;

use crate::row::Row;

/// What kind of operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// A get.
    Get,
    /// A put or a delete.
    Put,
}

/// How an operation ended for its client.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Ending {
    /// As it was asked for.
    Done,
    /// Nothing was changed.
    Failed,
    /// It may have been done.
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

/// One thing that was measured by the coordinator of an operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Measure {
    /// A replica's answer counted.
    Counted {
        /// Towards what.
        kind: Kind,
        /// Whose, the coordinator's own included.
        node: NodeId,
        /// The how-manieth that counted, from 1.
        rank: u8,
        /// Whether it was the one that decided the quorum.
        decided: bool,
        /// Since the operation began, in microseconds.
        after_us: u64,
    },
    /// A proposer answered a request.
    Conditional {
        /// How it ended.
        decision: Decision,
        /// Whether it waited for an earlier round.
        was_queued: bool,
        /// How often its round was preempted.
        retries: u32,
        /// Since it arrived, in microseconds.
        after_us: u64,
    },
    /// A client was answered.
    Answered {
        /// What it had asked for.
        kind: Kind,
        /// How it ended.
        ending: Ending,
        /// Where on the ring.
        token: Token,
        /// Which row, for the hottest keys.
        row: Row,
        /// Bytes of values that were read or written.
        bytes: u64,
        /// Since the operation began, in microseconds.
        after_us: u64,
    },
}

/// What the handling of one input tells about time.
#[derive(Debug, Default)]
pub(crate) struct Observed {
    /// What the message being handled reports.
    pub(crate) reported: Option<Timing>,
    /// For an answer that is given now.
    pub(crate) so_far: Option<Timing>,
    pub(crate) has_sent: bool,
    pub(crate) has_answered: bool,
}
