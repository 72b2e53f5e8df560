//! The requests that other modules make of anti-entropy, and their results.

use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::token::PartitionId;
use dynamo_types::wire::repair::ComparisonPurpose;

use crate::time::Instant;

/// The reason for an anti-entropy exchange.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Purpose {
    /// This node has restarted, and may have missed writes.
    CatchUp,
    /// This node is a new owner.
    Fill,
    /// The peer wants to drop an old copy.
    Verify,
    /// The repair interval has elapsed, or the peer is back up.
    Scheduled,
    /// The peer has found a difference.
    Invited,
    /// An administrator requested a repair.
    Demanded,
}

impl Purpose {
    pub(crate) fn is_transfer(self) -> bool {
        matches!(self, Self::Fill | Self::Verify)
    }

    pub(crate) fn is_repair(self) -> bool {
        matches!(self, Self::Scheduled | Self::Invited | Self::Demanded)
    }

    /// Converts to the type used in status reports.
    pub(crate) fn shown(self) -> ComparisonPurpose {
        match self {
            Self::CatchUp => ComparisonPurpose::CatchUp,
            Self::Fill => ComparisonPurpose::Fill,
            Self::Verify => ComparisonPurpose::Verify,
            Self::Scheduled => ComparisonPurpose::Scheduled,
            Self::Invited => ComparisonPurpose::Invited,
            Self::Demanded => ComparisonPurpose::Demanded,
        }
    }

    /// Whether the peer is invited to pull the differing partitions too. An invited node never invites back,
    /// or a persistent difference would loop forever.
    pub(crate) fn invites(self) -> bool {
        matches!(self, Self::CatchUp | Self::Scheduled | Self::Demanded)
    }
}

/// Another module's request for an exchange.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ExchangeRequest {
    pub(crate) peer: NodeId,
    pub(crate) partition: PartitionId,
    pub(crate) purpose: Purpose,
    /// The partition's placement version. A result from another version does not satisfy the request.
    pub(crate) epoch: u64,
    /// Whether the peer is to keep the missing records as hints, because this node has no space for them.
    pub(crate) wants_hints: bool,
}

/// The exchanges with one peer that an administrator requested.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RepairRequest {
    pub(crate) peer: NodeId,
    pub(crate) partitions: Vec<PartitionId>,
    pub(crate) bucket: Option<BucketId>,
}

/// The progress of a requested repair since the last report.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Report {
    pub(crate) compared: Vec<PartitionId>,
    /// Partitions of which the peer has no complete copy.
    pub(crate) absent: Vec<PartitionId>,
    pub(crate) course: ExchangeProgress,
    /// How many exchanges stalled and were abandoned.
    pub(crate) given_up: u32,
}

/// The result of a completed exchange for one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ExchangeResult {
    pub(crate) partition: PartitionId,
    pub(crate) peer: NodeId,
    pub(crate) purpose: Purpose,
    /// As in [`ExchangeRequest`]. Zero unless another module requested the exchange.
    pub(crate) epoch: u64,
    /// Whether the peer listed records that this node lacks, but did not send them.
    pub(crate) has_gaps: bool,
    /// False if the peer was itself rebuilding.
    pub(crate) is_peer_intact: bool,
    /// The metadata version that the peer was known to have stored when the exchange began.
    pub(crate) peer_version: u64,
    pub(crate) started_at: Instant,
}

/// The amount of data that an exchange has received.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct ExchangeProgress {
    pub(crate) records: u64,
    pub(crate) bytes: u64,
    /// Records that a new owner requested and the peer did not send.
    pub(crate) missing: u64,
    /// Whether a record could not be merged, because the local row is unreadable.
    pub(crate) is_unmerged: bool,
}

/// A partition whose exchange has finished.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Compared {
    pub(crate) partition: PartitionId,
    pub(crate) verdict: Verdict,
}

/// How a partition compared with the peer's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The replicas were identical.
    Same,
    /// They differed, and this node has now merged the peer's records.
    Differed,
    /// The peer has no complete copy.
    Absent,
}

impl Report {
    /// Adds the progress of an exchange.
    pub(crate) fn note(&mut self, compared: &[Compared], course: ExchangeProgress) {
        for Compared { partition, verdict } in compared {
            match verdict {
                Verdict::Absent => self.absent.push(*partition),
                Verdict::Same | Verdict::Differed => self.compared.push(*partition),
            }
        }
        self.course.records += course.records;
        self.course.bytes += course.bytes;
    }
}
