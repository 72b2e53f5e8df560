//! The messages of anti-entropy repair.

use std::sync::Arc;

use dynamo_types::token::PartitionId;
use dynamo_types::wire::protocol::MessageSince;
use serde::{Deserialize, Serialize};

use super::{StreamReply, StreamRequest};
use crate::ids::OpId;
use crate::record::row::Row;
use crate::record::{Record, RecordHash};
use crate::store::Span;

/// The messages of an anti-entropy exchange: Merkle roots, then ever smaller spans of leaves, then row
/// hashes, then records.
///
/// Exchanges only pull: the requester sends no records. Each side runs its own.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum AntiEntropyMessage {
    /// Compares Merkle roots. Answered by [`AntiEntropyMessage::RootsReply`].
    Roots {
        op: OpId,
        /// Each partition with the requester's root and purge epoch.
        roots: Vec<(PartitionId, u128, u64)>,
        /// Whether this is a transfer for a ring change. When N changes, owners that stay also run one.
        is_fill: bool,
    },
    /// The response to [`AntiEntropyMessage::Roots`].
    RootsReply {
        op: OpId,
        /// The partitions whose roots differ.
        partitions: Vec<PartitionId>,
        /// Whether the responder is rebuilding, in which case matching it proves nothing.
        lacks_data: bool,
        /// Partitions that were skipped because the responder has no complete copy.
        absent: Vec<PartitionId>,
        /// The responder's purge epochs for the other partitions, where they differ from the requester's.
        epochs: Vec<(PartitionId, u64)>,
        /// Always true. A requester of release 0.7 sends no [`AntiEntropyMessage::Stream`] otherwise.
        streams: bool,
    },
    /// Compares one level of the Merkle tree. Answered by [`AntiEntropyMessage::SumsReply`].
    Sums {
        op: OpId,
        partition: PartitionId,
        /// The parent spans.
        under: Vec<Span>,
        /// The requester's sums for the [`Span::children`] of each parent, concatenated.
        sums: Vec<u128>,
    },
    /// The child spans in which the responder may have records that the requester lacks.
    SumsReply {
        op: OpId,
        /// Indices into the request's `sums`.
        places: Vec<u16>,
    },
    /// Lists the rows in these spans. Answered by [`AntiEntropyMessage::Rows`].
    List {
        op: OpId,
        partition: PartitionId,
        /// In ring order.
        spans: Vec<Span>,
        /// Resume after this row.
        after: Option<Row>,
    },
    /// A page of rows with their record hashes.
    Rows {
        op: OpId,
        rows: Vec<(Row, RecordHash)>,
        /// The row to resume after, if there are more.
        next: Option<Row>,
    },
    /// Requests records. Answered by [`AntiEntropyMessage::Records`].
    Fetch {
        op: OpId,
        partition: PartitionId,
        rows: Vec<Row>,
    },
    /// The response to [`AntiEntropyMessage::Fetch`].
    Records {
        op: OpId,
        /// The requested records that the responder has.
        records: Vec<(Row, Arc<Record>)>,
        /// The responder's purge epoch before the read.
        purge_epoch: u64,
    },
    /// The responder cannot serve the request now.
    Unavailable {
        op: OpId,
        reason: String,
    },
    /// Invites the receiver to pull these partitions, which differed in the sender's exchange. There is no
    /// response.
    Invite {
        partitions: Vec<PartitionId>,
    },
    /// Requests a page of streamed records. Answered by [`AntiEntropyMessage::Page`].
    Stream(Box<StreamRequest>),
    Page(Box<StreamReply>),
    /// Replaces [`AntiEntropyMessage::Fetch`] if the requester has no space. The holder of an old copy keeps these records
    /// as hints, and then sends an empty [`AntiEntropyMessage::Records`].
    KeepAsHints {
        #[serde(with = "MessageSince::<8>")]
        op: OpId,
        partition: PartitionId,
        rows: Vec<Row>,
    },
}

impl AntiEntropyMessage {
    /// The id of the request or response. An invitation has none.
    pub(crate) fn op(&self) -> Option<OpId> {
        match self {
            Self::Roots { op, .. }
            | Self::RootsReply { op, .. }
            | Self::Sums { op, .. }
            | Self::SumsReply { op, .. }
            | Self::List { op, .. }
            | Self::Rows { op, .. }
            | Self::Fetch { op, .. }
            | Self::KeepAsHints { op, .. }
            | Self::Records { op, .. }
            | Self::Unavailable { op, .. } => Some(*op),
            Self::Stream(request) => Some(request.op),
            Self::Page(reply) => Some(reply.op),
            Self::Invite { .. } => None,
        }
    }
}
