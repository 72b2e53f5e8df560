//! The states of a put. Its local write, its rounds and its response advance independently.

use std::sync::Arc;

use dynamo_types::error::Failure;

use super::super::overtaking::Snapshot;
use super::super::ranking::FirstRound;
use super::super::resend::ResendTimer;
use crate::context::Caller;
use crate::record::{Record, Write};
use crate::time::Instant;
use crate::version::Dot;

/// How far the present round has come.
#[derive(Debug)]
pub(super) enum Phase {
    /// The local store is creating the version. Nothing has been sent.
    Storing,
    Replicating(Replication),
}

/// A record that is applied locally, and is being sent to the other replicas.
#[derive(Debug)]
pub(super) struct Replication {
    pub(super) record: Arc<Record>,
    /// `record` holds no write that began after this.
    pub(super) read_at: Instant,
    /// The write's dot, if this operation created the version.
    pub(super) minted: Option<Dot>,
    /// The purge epoch in which `record` was read (rule P9).
    pub(super) purge_epoch: u64,
    /// Whether a replica rejected that epoch, so that the record must be reread before it is resent.
    pub(super) is_outdated: bool,
    /// When to retry the nodes that reported a placement or epoch mismatch.
    pub(super) retry_at: Option<Instant>,
    pub(super) resend: ResendTimer,
}

impl Replication {
    pub(super) fn snapshot(&self) -> Snapshot {
        Snapshot { record: Arc::clone(&self.record), taken: self.read_at }
    }
}

impl Phase {
    pub(super) fn replication(&self) -> Option<&Replication> {
        match self {
            Self::Storing => None,
            Self::Replicating(replication) => Some(replication),
        }
    }

    pub(super) fn replication_mut(&mut self) -> Option<&mut Replication> {
        match self {
            Self::Storing => None,
            Self::Replicating(replication) => Some(replication),
        }
    }

    pub(super) fn is_replicating(&self) -> bool {
        matches!(self, Self::Replicating(_))
    }
}

/// A last-writer-wins put is written again if a replica has a later timestamp (rule P5).
#[derive(Debug, Default)]
pub(super) enum Round {
    /// No other round follows on this node.
    #[default]
    Only,
    First(FirstRound),
    /// The first was outranked, and this write is about to replace it.
    Outranked(Box<Write>),
    /// The first was written, which makes the outcome of any failure unknown.
    Second,
}

#[derive(Debug)]
pub(super) enum Response {
    Due(Caller),
    /// For [`Caller::Round`], until it is collected.
    Ready(Result<(), Failure>),
    Sent(Ending),
}

impl Response {
    /// Who still waits.
    pub(super) fn caller(&self) -> Option<Caller> {
        match *self {
            Self::Due(caller) => Some(caller),
            Self::Ready(_) | Self::Sent(_) => None,
        }
    }

    pub(super) fn is_due(&self) -> bool {
        matches!(self, Self::Due(_))
    }
}

/// The result reported to a put's sender.
#[derive(Debug, Clone)]
pub(in crate::coordinator) enum Ending {
    Written,
    /// The caller will send another round.
    Outranked {
        caller: Caller,
        is_first_round: bool,
        read: Snapshot,
    },
    /// No further round can succeed (rule P22).
    Overtaken,
    Failed,
}
