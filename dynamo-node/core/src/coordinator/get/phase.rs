//! The states of a get. It collects responses for its caller, and then for read repair.

use dynamo_types::id::NodeId;

use super::super::reading::Reader;
use super::super::resend::ResendTimer;
use crate::context::Caller;
use crate::time::Instant;

#[derive(Debug)]
pub(super) enum Phase {
    /// The caller waits for the quorum.
    Collecting(Collection),
    /// The caller has its response. Late replicas are awaited until this time, and then the stale ones are repaired.
    Repairing { until: Instant },
}

/// What a get needs only until it responds.
#[derive(Debug)]
pub(super) struct Collection {
    pub(super) caller: Caller,
    pub(super) reader: Reader,
    pub(super) deadline: Instant,
    pub(super) resend: ResendTimer,
    /// The nodes that were asked again because of their silence.
    pub(super) resent: Vec<NodeId>,
}

impl Phase {
    pub(super) fn is_collecting(&self) -> bool {
        matches!(self, Self::Collecting(_))
    }
}
