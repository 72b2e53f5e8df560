//! The state that each module needs to resume after a store operation.

use std::sync::Arc;

use shared::id::NodeId;
use shared::token::PartitionId;
use shared::wire::conflict::ConflictsAsked;

use crate::comparison::Equal;
use crate::ids::{CallId, OpId};
use crate::message::{KeyVote, ScanBatch, ScanRead, Standing};
use crate::record::{Ballot, RecordHash};
use crate::row::Row;
use crate::state::Declared;
use crate::state::consensus::Answer;
use crate::store::{ReapEpoch, Reaped};
use crate::version::Stamp;

/// What is owed to another node when the store is done.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum ReplicaStep {
    /// An acknowledgement.
    Store { to: NodeId, op: OpId, row: Row, stands_in_for: Option<NodeId>, outranked_by: Option<Stamp> },
    /// What is held of a row.
    Read {
        to: NodeId,
        op: OpId,
        row: Row,
        known: Option<RecordHash>,
        standing: Standing,
        is_poll: bool,
        wants_digest: bool,
    },
}

/// A vote that is owed to a proposer.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct VoteStep {
    pub(crate) to: NodeId,
    pub(crate) op: OpId,
    pub(crate) serial: u64,
    pub(crate) row: Row,
    pub(crate) epoch: u64,
    pub(crate) known: Option<RecordHash>,
    pub(crate) kind: VoteKind,
    /// The vote, between the store's two completions.
    pub(crate) unsynced: Option<KeyVote>,
}

/// What the proposer asked for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum VoteKind {
    Read,
    Prepare(Ballot),
    Accept(Ballot),
    Commit,
    /// A commit without its proposal.
    BareCommit(Ballot),
}

/// A batch that is being read for a scan.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ScanStep {
    pub(crate) to: NodeId,
    /// The request. Its first token advances with each read.
    pub(crate) asked: ScanRead,
    pub(crate) batch: ScanBatch,
    /// How many entries have a live value.
    pub(crate) live: usize,
    /// How many rows and bytes were read, of any bucket.
    pub(crate) rows: usize,
    pub(crate) bytes: u64,
}

/// What the hand-off awaits of the store.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum HandoffStep {
    /// For whom anything is kept, at the start and now and then.
    Owners,
    /// That something more is kept.
    Kept,
    /// A page of what is kept for an owner.
    Page { owner: NodeId },
    /// That this node, a present owner itself, has taken in what it kept for one that is none any more.
    Merge { owner: NodeId, op: OpId },
    /// That a delivered hint is forgotten.
    Forget { owner: NodeId, row: Row },
}

/// What a comparison awaits of the store.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum ExchangeStep {
    /// Something for a comparison of our own.
    Own { exchange: OpId },
    /// A record that a comparison of our own took in.
    Merge { exchange: OpId, row: Row },
    /// That everything is synced here that was found equal: what is only applied may still be lost.
    Barrier { equal: Equal },
    /// An answer to a peer's question.
    Answer { to: NodeId, op: OpId, about: About },
}

/// What a peer asked.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum About {
    /// Roots, with the peer's own; whether this node lacks data itself, and what it has no whole copy of.
    Roots { theirs: Vec<(PartitionId, u128, u64)>, lacks_data: bool, absent: Vec<PartitionId> },
    /// Sums of spans, with the peer's own.
    Sums { theirs: Vec<u128> },
    /// Rows of spans.
    Rows,
    /// Records.
    Records,
    /// A page of a stream, and whether this node lacked data before it was read.
    Page { lacks_data: bool },
}

/// What reaping awaits of the store.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum ReapStep {
    /// To follow another store to its epoch.
    Follow { partition: PartitionId, heard: u64 },
    /// To stand where a leader wants it, and to say so when it is safe.
    Stand { to: NodeId, op: OpId, partition: PartitionId, epoch: Option<ReapEpoch> },
    /// What of a partition that this node leads could go.
    Garbage { partition: PartitionId, limit: usize },
    /// What this node holds as a leader does.
    Agree { to: NodeId, op: OpId, partition: PartitionId },
    /// That this is safe.
    AgreeSynced { to: NodeId, op: OpId, partition: PartitionId, rows: Vec<(Row, Reaped)>, epoch: ReapEpoch },
    /// To let something of a row go: so many records, and so many entries of clocks.
    Go { records: u64, entries: u64 },
    /// That all of them are gone.
    Gone { to: NodeId, op: OpId, partition: PartitionId },
    /// To set a part of a partition aside.
    Quarantine { partition: PartitionId },
    /// What of it the others had too.
    Sift { partition: PartitionId },
}

/// What the removal of a bucket awaits of the store. Each names the look that it belongs to: completions of an earlier one are not counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RetireStep {
    /// Where anything lies at all.
    Roots { look: u64 },
    /// That everything is applied that was under way in a partition.
    Barrier { look: u64 },
    /// A page of it.
    Page { look: u64 },
    /// That a record is gone.
    Drop { look: u64 },
}

/// What a repair awaits of the store.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum RepairStep {
    /// To forget a record that was set aside.
    Forget { call: CallId },
    /// A page that is read back.
    Page { task: u64 },
    /// To set a leaf right.
    Mend { task: u64 },
    /// Which of the damaged rows can be read again.
    Refilled { task: u64 },
}

/// What follows when the node's own row is synced.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum AfterSync {
    /// A metadata version is in force.
    Adopt {
        /// Which.
        declared: Arc<Declared>,
        /// Where it came from.
        origin: Origin,
    },
    /// A vote may be told.
    Vote {
        /// To whom.
        to: NodeId,
        /// What.
        answer: Answer,
    },
    /// What this node's store holds of partitions in which it is too far behind may be set aside.
    Quarantine,
    /// Nothing.
    Nothing,
}

/// Where a metadata version came from.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Origin {
    /// This node founds the cluster.
    Initiator,
    /// An initiator, who wants to hear that it is adopted.
    Bootstrapped {
        /// Who.
        initiator: NodeId,
        /// Under which of its operations.
        op: OpId,
    },
    /// Gossip, or a vote that this node has won itself.
    Decided,
}

/// Who waits for a page, and of what.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Page {
    /// The conflict index.
    Conflicts(CallId, ConflictsAsked),
    /// What was set aside.
    Quarantine(CallId),
}

impl Page {
    /// Who waits for it.
    pub(crate) fn call(&self) -> CallId {
        match self {
            Self::Conflicts(call, _) | Self::Quarantine(call) => *call,
        }
    }
}
