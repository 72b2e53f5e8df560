//! The state that each module needs to resume after a store operation.

use std::sync::Arc;

use dynamo_types::id::{NodeId, RequestId};
use dynamo_types::token::PartitionId;

use crate::ids::{CallId, OpId};
use crate::interface::exchange::ExchangeResult;
use crate::interface::message::{Epoch, KeyVote, ReadValidity, ScanBatch, ScanRead};
use crate::metadata::ClusterMetadata;
use crate::metadata::consensus::Answer;
use crate::record::row::Row;
use crate::record::{Ballot, RecordHash};
use crate::store::{PurgeEpoch, Purged};
use crate::version::Stamp;

/// The response that a replica sends when its store operation completes.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum ReplicaStep {
    /// The acknowledgement of a write.
    Store {
        to: NodeId,
        op: OpId,
        row: Row,
        fallback_for: Option<NodeId>,
        outranked_by: Option<Stamp>,
        /// A resent put, for as long as it may have been replaced here.
        replaced: Option<RequestId>,
        fence: Option<Epoch>,
    },
    /// The result of a read.
    Read {
        to: NodeId,
        op: OpId,
        row: Row,
        known: Option<RecordHash>,
        validity: ReadValidity,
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
    pub(crate) fence: Option<Epoch>,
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

/// A store operation of hinted handoff.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum HandoffStep {
    /// Lists the nodes that have hints here, at startup and periodically.
    Owners,
    /// Stores a new hint.
    Store,
    /// Reads a page of one owner's hints.
    Page { owner: NodeId },
    /// Merges a hint for a former owner into this node's own replica.
    Merge { owner: NodeId, op: OpId },
    /// Deletes a delivered hint.
    Delete { owner: NodeId, row: Row },
}

/// A store operation of anti-entropy.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum ExchangeStep {
    /// A read for an exchange that this node started.
    Own { exchange: OpId },
    /// Merges a fetched record.
    Merge { exchange: OpId, row: Row },
    /// A sync barrier at the end of an exchange, because matching rows that are only applied can still be
    /// lost.
    Barrier { equal: ExchangeResult },
    /// Turns an object of an old copy into a hint, as part of this batch.
    KeepAsHint { batch: OpId },
    /// A read for a peer's request.
    Answer { to: NodeId, op: OpId, about: PeerRequest },
}

/// The anti-entropy request that a read serves.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum PeerRequest {
    /// The peer's Merkle roots, whether this node lacks data, and the partitions of which it has no complete
    /// copy.
    Roots { theirs: Vec<(PartitionId, u128, u64)>, lacks_data: bool, absent: Vec<PartitionId> },
    /// The peer's sums of spans.
    Sums { theirs: Vec<u128> },
    /// A listing of row hashes.
    Rows,
    /// A fetch of records.
    Records,
    /// A page of a stream, and whether this node lacked data before it was read.
    Page { partition: PartitionId, lacks_data: bool },
}

/// A store operation of tombstone collection.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum PurgeStep {
    /// Advances to a peer's purge epoch.
    Follow { partition: PartitionId, heard: u64 },
    /// Advances to the epoch that the leader requested, and responds after the sync.
    RaiseEpoch { to: NodeId, op: OpId, partition: PartitionId, epoch: Option<PurgeEpoch> },
    /// Lists the purge candidates of a partition that this node leads.
    Garbage { partition: PartitionId, limit: usize },
    /// Compares local records with the leader's.
    Agree { to: NodeId, op: OpId, partition: PartitionId },
    /// Syncs the matching records before responding.
    AgreeSynced { to: NodeId, op: OpId, partition: PartitionId, rows: Vec<(Row, Purged)>, epoch: PurgeEpoch },
    /// Purges from one row. Carries the numbers of records and clock entries removed.
    Delete { records: u64, entries: u64 },
    /// Waits for all purges before responding.
    Deleted { to: NodeId, op: OpId, partition: PartitionId },
    /// Quarantines one batch of a partition.
    Quarantine { partition: PartitionId },
    /// Finds the quarantined records that other owners had too.
    PruneQuarantine { partition: PartitionId },
}

/// A store operation of bucket removal. `pass` identifies the pass, so that completions of earlier ones are
/// ignored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RetireStep {
    /// Reads Merkle roots to find the non-empty partitions.
    Roots { pass: u64 },
    /// Waits for a partition's writes in flight.
    Barrier { pass: u64 },
    /// Lists a page of rows.
    Page { pass: u64 },
    /// Deletes a record.
    Drop { pass: u64 },
}

/// A store operation of a repair task.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum RepairStep {
    /// Deletes a quarantined record.
    Delete { call: CallId },
    /// Verifies a page of records.
    Page { task: u64 },
    /// Recomputes a Merkle leaf.
    Leaf { task: u64 },
    /// Checks which corrupt rows have been repaired.
    CheckRepaired { task: u64 },
}

/// The action to run once the node state is synced.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum AfterSync {
    /// Activate a metadata version.
    Adopt {
        metadata: Arc<ClusterMetadata>,
        origin: Origin,
    },
    /// Send a vote to its proposer.
    Vote {
        to: NodeId,
        answer: Answer,
    },
    /// Quarantine the partitions whose purge epoch is too far behind.
    Quarantine,
    /// Serve the epochs of this era.
    Era(u32),
    Nothing,
}

/// Where a metadata version came from.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Origin {
    /// This node is bootstrapping the cluster.
    Initiator,
    /// Another node is bootstrapping the cluster, and awaits an acknowledgement.
    Bootstrapped { initiator: NodeId, op: OpId },
    /// Gossip, or this node's own successful proposal.
    Decided,
    /// The lineage that this node's unconfirmed override was to replace.
    Restored,
}
