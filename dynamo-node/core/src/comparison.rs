//! The requests that other modules make of anti-entropy, and their results.

use shared::id::{BucketId, NodeId};
use shared::token::PartitionId;
use shared::wire::repair::ComparisonPurpose;

/// What a comparison is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// This node has started, and has to find out what it missed.
    CatchUp,
    /// This node is a new owner.
    Fill,
    /// The peer has an old copy that is to go.
    Verify,
    /// It is time, or the peer has returned.
    Scheduled,
    /// The peer has found a difference.
    Invited,
    /// An administrator wants it.
    Demanded,
}

impl Purpose {
    pub(crate) fn is_transfer(self) -> bool {
        matches!(self, Self::Fill | Self::Verify)
    }

    pub(crate) fn is_repair(self) -> bool {
        matches!(self, Self::Scheduled | Self::Invited | Self::Demanded)
    }

    /// The same, as an onlooker is told of it.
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

    /// Whether the peer is told what differed. One who was told does not tell back: what goes on differing would never end.
    pub(crate) fn invites(self) -> bool {
        matches!(self, Self::CatchUp | Self::Scheduled | Self::Demanded)
    }
}

/// A comparison that another module wants.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Want {
    pub(crate) peer: NodeId,
    pub(crate) partition: PartitionId,
    pub(crate) purpose: Purpose,
    /// The epoch of the partition that it is wanted in: what was found in another is no answer.
    pub(crate) epoch: u64,
}

/// Comparisons that an administrator wants.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Demand {
    pub(crate) peer: NodeId,
    pub(crate) partitions: Vec<PartitionId>,
    pub(crate) bucket: Option<BucketId>,
}

/// What became of them since the last report.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Report {
    pub(crate) compared: Vec<PartitionId>,
    /// Those of which the peer has no whole copy.
    pub(crate) absent: Vec<PartitionId>,
    pub(crate) course: Course,
    /// How often it did not get on.
    pub(crate) given_up: u32,
}

/// What a comparison has found out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Equal {
    pub(crate) partition: PartitionId,
    pub(crate) peer: NodeId,
    pub(crate) purpose: Purpose,
    /// As in [`Want`]; zero unless another module wanted it.
    pub(crate) epoch: u64,
    /// Whether the peer listed records that are lacking here and did not send them.
    pub(crate) has_gaps: bool,
    /// Whether the peer was not being rebuilt itself.
    pub(crate) is_peer_intact: bool,
    /// The metadata version that the peer was known to have stored when the comparison began.
    pub(crate) peer_version: u64,
}

/// How much a comparison has taken in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Course {
    pub(crate) records: u64,
    pub(crate) bytes: u64,
    /// Records that a new owner was to get, and the peer did not send.
    pub(crate) missing: u64,
}

/// A partition that is done with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Compared {
    pub(crate) partition: PartitionId,
    pub(crate) verdict: Verdict,
}

/// How a partition was found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The same as at the peer.
    Same,
    /// Other than at the peer; everything that the peer had is here by now.
    Differed,
    /// The peer has no whole copy of it.
    Absent,
}

impl Report {
    /// A comparison went on.
    pub(crate) fn note(&mut self, compared: &[Compared], course: Course) {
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
