//! The messages between nodes.
//!
//! Every handler tolerates loss, duplication, delay and reordering. An acknowledgement is sent only after the
//! durability that it reports is reached.

mod anti_entropy;
mod scan;
mod stream;
mod traffic;
mod turn;
mod vote;

use std::net::SocketAddr;
use std::sync::Arc;

use dynamo_types::error::Failure;
use dynamo_types::id::{Boot, Name, NodeId, RequestId};
use dynamo_types::level::Durability;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::cluster::Program;
use dynamo_types::wire::observed::vitals::Machine;
use dynamo_types::wire::protocol::{DemandSince, InfoSince, MessageSince, Protocol};
use dynamo_types::wire::rpc::{Request, Response};
use serde::{Deserialize, Serialize};

use crate::durable::SyncPoint;
use crate::ids::OpId;
use crate::interface::load::Load;
use crate::metadata::consensus::{Base, Consensus};
use crate::metadata::{ClusterMetadata, VersionId};
use crate::record::row::Row;
use crate::record::{Encoded, Record, RecordHash};
use crate::store::{PurgeEpoch, Purged};
use crate::time::Timestamp;
use crate::version::{Actor, Stamp};

pub use anti_entropy::AntiEntropyMessage;
pub use scan::*;
pub use stream::{StreamReply, StreamRequest};
pub use traffic::{Backlog, expiry_ms};
pub(crate) use traffic::{traffic_by_size, transfer_ms};
pub use turn::{Epoch, Fenced, Turn};
pub use vote::{KeyVote, Question, VoteReply, VoteRequest};

/// A message with its header. `from` must match the connection's certificate.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Envelope {
    pub from: NodeId,
    /// The sender's boot number.
    pub boot: Boot,
    pub to: NodeId,
    /// The metadata version that the sender has stored.
    pub version_id: Option<VersionId>,
    /// Whether the sender is about to stop, so that other nodes should be preferred.
    pub is_draining: bool,
    pub body: Body,
}

/// A peer message. The sender of a request chooses its `op`, and the response echoes it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Body {
    /// Stores a record on an owner, or as a hint. Answered by [`Body::Stored`] or [`Body::NotStored`].
    Replicate(Replicate),
    /// Acknowledges a write (rule P11).
    Stored {
        op: OpId,
        /// The intended owner, if the record was stored as a hint.
        fallback_for: Option<NodeId>,
        /// The durability reached.
        durability: Durability,
        /// The replica's last-writer-wins stamp, if it is higher than the write's (rule P5).
        outranked_by: Option<Stamp>,
        /// The time spent in the store.
        disk_us: u32,
        /// Whether a reader has already replaced the put that [`Replicate::resent`] names.
        #[serde(with = "InfoSince::<8>")]
        is_replaced: bool,
    },
    /// Rejects a write. Nothing was stored.
    NotStored {
        op: OpId,
        reason: String,
    },
    /// Rejects a request whose placement version differs from the replica's (rule P14). The stale node
    /// catches up by gossip, and the request is retried.
    WrongPlacement {
        op: OpId,
    },
    /// Rejects a record that was read before the replica's purge epoch (rule P9). The sender rereads and
    /// resends it.
    Outdated {
        op: OpId,
        /// The replica's purge epoch.
        raised: u64,
    },
    /// Reads a row. Answered by [`Body::ReadReply`].
    Read {
        op: OpId,
        row: Row,
        /// The partition's placement version at the sender.
        epoch: u64,
        /// The hash of the sender's record. A replica with the same record omits the value (rule P10).
        known: Option<RecordHash>,
        /// The read only polls for a change, and does not count as foreground load.
        is_poll: bool,
        /// The sender expects the value from a nearer replica, so [`Held::Digest`] is enough.
        wants_digest: bool,
        /// The sender's shortened Merkle leaf at the time of `known`. A replica with the same leaf need not read its record.
        known_leaf: Option<u64>,
        /// The epoch of a coordinator that keeps the key's order (rule P19).
        #[serde(with = "DemandSince::<8>")]
        fence: Option<Epoch>,
    },
    /// The response to [`Body::Read`].
    ReadReply {
        op: OpId,
        held: Held,
        /// Whether this response counts towards the quorum.
        validity: ReadValidity,
        /// The replica's purge epoch before the read.
        purge_epoch: u64,
        /// The time spent in the store.
        disk_us: u32,
        /// Whether the replica may lack writes because its disk was full.
        #[serde(with = "InfoSince::<8>")]
        has_refused_writes: bool,
    },
    /// Forwards a client request to its coordinator: an owner, or a fallback if no owner is reachable.
    Forward {
        op: OpId,
        /// Keeps the client's request id.
        request: Box<Request>,
        /// The sender's monotonic time, from which the request's timeout counts.
        sent_us: Option<u64>,
    },
    /// The response to [`Body::Forward`].
    Forwarded {
        op: OpId,
        response: Box<Response>,
    },
    /// Ignored. It must decode, because a node of release 0.7 sends it while its cluster's protocol is below 5.
    Ping,
    /// Carries only its envelope, which announces the start or end of a drain.
    Pong,
    /// Starts a gossip round with a summary of the sender's knowledge.
    Digest(Box<Digest>),
    /// The updates that the receiver's digest lacked.
    Delta(Delta),
    /// Asks how many hints the receiver holds for the sender. Answered by [`Body::HintsHeld`], and again
    /// after the last hint is delivered.
    AskHints {
        /// The sender's incarnation id.
        incarnation: u64,
    },
    /// The number of hints that the sender holds for the receiver.
    HintsHeld {
        count: u64,
        /// The receiver's highest boot number known to the sender, and the first incarnation id seen with it.
        your_incarnation: Option<(Boot, u64)>,
        /// Whether a receiver in another site should stay unready after its start.
        is_awaited: bool,
    },
    /// Tells the receiver that it is not a member as of this version of its own lineage.
    EvictionNotice {
        version: u64,
        /// True for a former member. Otherwise the node may wait to join again.
        is_permanent: bool,
    },
    /// Anti-entropy.
    AntiEntropy(AntiEntropyMessage),
    /// Cluster bootstrap.
    Bootstrap(BootstrapMessage),
    /// Consensus on the cluster metadata.
    Consensus(Consensus),
    /// Partition transfers during a ring change.
    Transfer(Transfer),
    /// Tombstone collection.
    Purge(PurgeMessage),
    /// Describes the sender's machine, for diagnosing it when it is down. The daemon handles this, and the
    /// core ignores it.
    Machine(Box<Machine>),
    /// Like [`Body::Replicate`] with an encoded record. Sent to owners by puts and hinted handoff.
    ReplicateEncoded(ReplicateEncoded),
    /// Reads rows for a scan. Answered by [`Body::Scanned`] or [`Body::WrongPlacement`].
    Scan(Box<ScanRead>),
    /// The rows of a scan, or the store's error.
    Scanned((OpId, Result<Box<ScanBatch>, String>)),
    /// Requests the wall clock. Answered by [`Body::Clock`].
    AskClock(OpId),
    /// The sender's own wall clock, uncorrected, and its cluster time.
    Clock((OpId, Timestamp, ComparedTime)),
    /// Requests the newest known metadata version. Answered by [`Body::Version`].
    AskVersion(OpId),
    /// The response to [`Body::AskVersion`].
    Version((OpId, KnownVersion)),
    /// A request of per-key consensus. Answered by [`Body::Voted`].
    AskVote(Box<VoteRequest>),
    /// The response to [`Body::AskVote`].
    Voted(Box<VoteReply>),
    /// Hands a partition's writes from one coordinator to another.
    Turn(Turn),
    /// Ignored, like [`Body::Ping`].
    SlowDisk(u32),
    /// A probe, with the sender's monotonic time in microseconds. Answered by [`Body::ProbeReply`].
    Probe(u64),
    ProbeReply(ProbeReply),
    /// Rejects a read, write or vote for its epoch (rule P19).
    Fenced(#[serde(with = "MessageSince::<8>")] Fenced),
    /// The sender's sync point, when it changes and when the receiver returns (rule P24).
    SyncPoint(#[serde(with = "MessageSince::<8>")] Option<Arc<SyncPoint>>),
}

/// A node's cluster time, if it has compared its clock with others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ComparedTime(#[serde(with = "InfoSince::<8>")] pub Option<Timestamp>);

/// Reports the delays that a probe does not meet itself.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbeReply {
    /// From the probe.
    pub sent_us: u64,
    /// The sender's monotonic time.
    pub answered_us: u64,
    /// The age of the oldest store operation that a request waits for. Zero only if there is none.
    pub disk_ms: u64,
    /// The delay of the send queue to the receiver.
    pub queue_ms: u64,
    /// The near peer that the sender's own probes find slowest, if that is an outlier.
    pub outlier: Option<OutlierReport>,
    /// Whether the sender may have lost its votes on the cluster metadata (rule P12).
    pub lacks_votes: bool,
    /// Whether the sender has yet to confirm that it is still a member (rule P12).
    pub is_checking: bool,
    pub integrity: Integrity,
    /// The highest era that the sender knows (rule P19).
    #[serde(with = "InfoSince::<8>")]
    pub era: u32,
    /// The hints that the sender holds (rule P24).
    #[serde(with = "InfoSince::<8>")]
    pub hints: Option<HintSummary>,
}

/// A node's last count of its hints.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HintSummary {
    pub total: u64,
    /// Set if all are for one owner.
    pub sole_owner: Option<NodeId>,
    /// The ring version of the count. `None` if the node had old copies, or a ring change was running.
    pub settled_at: Option<u64>,
    /// The time since the count began.
    pub age_ms: u64,
}

/// How far a node has recovered from losing data (rule P7), in the partition that is furthest behind.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Integrity {
    #[default]
    Intact,
    /// It has its records back. It may lack votes and hints, because some members have not responded since.
    Abstaining,
    Rebuilding,
}

/// One node's verdict on another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutlierReport {
    pub node: NodeId,
    pub is_lagging: bool,
}

/// A member's newest metadata version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownVersion {
    /// The newest version that it knows to be decided.
    pub decided: u64,
    /// Whether it has accepted a proposal for the next one.
    pub has_accepted_next: bool,
}

/// A request to merge a record into a replica.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Replicate {
    pub op: OpId,
    pub row: Row,
    /// The partition's placement version at the sender.
    pub epoch: u64,
    /// The whole merged record, never the bare write (rule P1).
    pub record: Arc<Record>,
    /// Store the record as a hint for this owner. `None` if the receiver is an owner.
    pub fallback_for: Option<NodeId>,
    /// The durability required before acknowledging.
    pub durability: Durability,
    /// Always false. Protocol 7 has the field.
    pub refills: bool,
    /// The purge epoch of the record's source before it was read (rule P9).
    pub purge_epoch: u64,
    /// The epoch of a coordinator that keeps the key's order (rule P19).
    #[serde(with = "DemandSince::<8>")]
    pub fence: Option<Epoch>,
    /// A put that may have run at another coordinator, which the sender can have missed (rule P19).
    #[serde(with = "InfoSince::<8>")]
    pub resent: Option<RequestId>,
}

/// A request to merge a record into an owner, in the encoding that the sender stored.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ReplicateEncoded {
    pub op: OpId,
    pub row: Row,
    /// The partition's placement version at the sender.
    pub epoch: u64,
    /// The whole merged record (rule P1).
    pub encoded: Encoded,
    /// The durability required before acknowledging.
    pub durability: Durability,
    /// The purge epoch before the record was read (rule P9).
    pub purge_epoch: u64,
    /// The epoch of a coordinator that keeps the key's order (rule P19).
    #[serde(with = "DemandSince::<8>")]
    pub fence: Option<Epoch>,
}

/// The result of reading a row on a replica.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Held {
    /// The record matches the hash in the request.
    Same,
    Record(Arc<Record>),
    /// The row does not exist.
    Nothing,
    /// The read failed. This never counts towards a quorum.
    Unreadable,
    /// Only the record's hash. It counts once the coordinator has that record (rule P10).
    Digest(RecordHash),
}

/// Determines which of a replica's responses count towards a read quorum (rule P7).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ReadValidity {
    /// An owner that has caught up. Every response counts.
    CaughtUp,
    /// An owner that is still catching up. Its "not found" does not count.
    CatchingUp,
    /// An owner that lost data and is not yet rebuilt. No response counts.
    LostData,
    /// Not an owner: its "not found" does not count.
    Fallback,
}

/// A summary of a node's gossiped state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Digest {
    /// The version and hash of its metadata. `None` for a waiting node.
    pub state: Option<Base>,
    /// The lineages from which its metadata branched.
    pub ancestors: Vec<VersionId>,
    pub actors: ActorSummary,
    /// Describes the sender, since a waiting node is not in any metadata.
    pub sender: NodeInfo,
    /// The receiver's highest boot number known to the sender. A wiped node continues from it (invariant M4).
    pub your_boot: Boot,
    /// Recently seen waiting nodes, each with the milliseconds since it was seen.
    pub waiting: Vec<(NodeId, NodeInfo, u64)>,
    /// Members that advertise a different address than the metadata has.
    pub moved: Vec<(NodeId, SocketAddr)>,
}

/// A node's description of itself. It need not be a member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeInfo {
    pub name: Name,
    pub address: SocketAddr,
    /// From its configuration.
    pub zone: Name,
    /// Its storage usage, once known.
    pub load: Option<Load>,
    /// Its release.
    pub program: Option<Program>,
}

/// A summary of a node's actor directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ActorSummary {
    /// A hash over all counts.
    Tag(u64),
    /// The number of actors per node. Sent when the hashes differ.
    Counts(Vec<(NodeId, u32)>),
}

/// The updates that a peer's digest lacked.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Delta {
    /// Set if the sender's metadata is newer.
    pub metadata: Option<Arc<ClusterMetadata>>,
    /// All known actors of each member whose count in the digest was lower.
    pub actors: Vec<(NodeId, Vec<Actor>)>,
}

/// The messages of a ring change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Transfer {
    /// Polls a participant. Answered by [`Transfer::Progress`].
    Ask,
    Progress(Progress),
    /// Asks an owner to repair from the sender's old copy before that is dropped. Answered by
    /// [`Transfer::Verified`].
    Verify {
        op: OpId,
        partition: PartitionId,
    },
    /// The owner has synced every record of the old copy.
    Verified {
        op: OpId,
    },
}

/// A node's progress in a ring change.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Progress {
    /// Fully received partitions, each with the placement version in which it completed.
    pub filled: Vec<(PartitionId, u64)>,
    /// The number of old copies not yet dropped.
    pub copies: u32,
    /// How many of those are waiting for an owner that is down.
    pub copies_waiting: u32,
    /// The number of hints not yet delivered.
    pub hints: u64,
    /// Why the node is stalled, if known.
    pub stalled: Option<String>,
    /// The node's storage id, if it has drawn one (rule P12).
    pub storage_id: Option<u64>,
    /// The nodes that `stalled` names.
    #[serde(with = "InfoSince::<8>")]
    pub stalled_on: Vec<NodeId>,
}

/// The messages of tombstone collection (rule P9). The leader resends unanswered requests.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PurgeMessage {
    /// Advances purge epochs to at least these values. Answered by [`PurgeMessage::RaiseReply`].
    Raise {
        op: OpId,
        /// The target epoch of each partition.
        to: Vec<(PartitionId, u64)>,
    },
    /// Reports a member's synced purge epochs.
    RaiseReply {
        op: OpId,
        /// The requested partitions whose epochs are synced.
        epochs: Vec<(PartitionId, PurgeEpoch)>,
        /// Partitions that cannot advance, because the store was restored from a copy and must quarantine
        /// them first.
        behind: Vec<PartitionId>,
    },
    /// Asks an owner which of these exact records it has synced. Answered by [`PurgeMessage::Agreed`].
    Agree {
        op: OpId,
        partition: PartitionId,
        /// The placement version. Owners agree to nothing while the partition moves.
        placement: u64,
        rows: Vec<(Row, RecordHash)>,
    },
    /// The response to [`PurgeMessage::Agree`].
    Agreed {
        op: OpId,
        partition: PartitionId,
        /// The matching rows, and what may be purged from each by the owner's clock.
        rows: Vec<(Row, Purged)>,
        /// The owner's purge epoch after the read.
        epoch: PurgeEpoch,
    },
    /// Tells an owner to purge rows. Answered by [`PurgeMessage::Deleted`].
    Delete {
        op: OpId,
        partition: PartitionId,
        /// The purge epoch that every member has reached.
        epoch: u64,
        /// Each row, its agreed hash, and what to purge from it.
        rows: Vec<(Row, RecordHash, Purged)>,
    },
    /// The rows were purged, except those that had changed.
    Deleted { op: OpId, partition: PartitionId },
}

/// The messages by which waiting nodes agree on the first metadata version. `op` is always the initiator's.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum BootstrapMessage {
    /// Asks a waiting node for its promise. Answered by [`BootstrapMessage::Waiting`] or [`BootstrapMessage::Refused`].
    Ask {
        op: OpId,
        /// The initiator's address.
        address: SocketAddr,
    },
    /// The node has an empty store, and is now promised to this initiator alone.
    Waiting {
        op: OpId,
        /// The newest protocol that it supports.
        speaks: Protocol,
    },
    /// Delivers the first version once all nodes have promised. Answered by [`BootstrapMessage::Adopted`] or
    /// [`BootstrapMessage::Refused`].
    Adopt { op: OpId, metadata: Box<ClusterMetadata> },
    /// The node has synced the metadata.
    Adopted { op: OpId },
    /// Rejects the bootstrap. From the initiator, this releases the promise.
    Refused { op: OpId, failure: Failure },
}
