//! The messages between nodes.
//!
//! Every handler tolerates loss, duplication, delay and reordering. An acknowledgement is sent only after the
//! durability that it reports is reached.

mod scan;
mod stream;
mod turn;
mod vote;

use std::net::SocketAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use shared::error::Failure;
use shared::id::{Boot, Name, NodeId};
use shared::level::Durability;
use shared::token::PartitionId;
use shared::wire::cluster::Program;
use shared::wire::protocol::{InfoSince, MessageSince, Protocol};
use shared::wire::rpc::{Request, Response};
use shared::wire::vitals::Machine;

use crate::ids::OpId;
use crate::load::Load;
use crate::record::{Encoded, Record, RecordHash};
use crate::row::Row;
use crate::state::consensus::{Base, Consensus};
use crate::state::{Declared, Edition};
use crate::store::{ReapEpoch, Reaped, Span};
use crate::time::Timestamp;
use crate::version::{Actor, Stamp};

pub use scan::*;
pub use stream::{StreamReply, StreamRequest};
pub use turn::Turn;
pub use vote::{KeyVote, Question, VoteReply, VoteRequest};

/// A message with its ends. The link's certificate has to name `from`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Envelope {
    /// Who says it.
    pub from: NodeId,
    /// Which start of that node.
    pub boot: Boot,
    /// To whom.
    pub to: NodeId,
    /// The version of the cluster metadata that it has stored.
    pub edition: Option<Edition>,
    /// Whether it would rather have others asked: it is to be stopped.
    pub is_draining: bool,
    /// What.
    pub body: Body,
}

/// What nodes say.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Body {
    /// Take this record: as an owner, or as a hint. Wants [`Body::Stored`] or [`Body::NotStored`].
    Replicate(Replicate),
    /// The record of that operation is stored, at this durability (rule P11).
    Stored {
        /// Of the one who asked.
        op: OpId,
        /// The absent owner for whom it was kept, if it was.
        stands_in_for: Option<NodeId>,
        /// What was reached.
        durability: Durability,
        /// A higher last-writer-wins stamp that is stored here (rule P5).
        #[serde(with = "InfoSince::<3>")]
        outranked_by: Option<Stamp>,
        /// How long the store took, in microseconds.
        #[serde(with = "InfoSince::<3>")]
        disk_us: u32,
    },
    /// The record of that operation was refused; nothing was stored.
    NotStored {
        /// Of the one who asked.
        op: OpId,
        /// Why, in words.
        reason: String,
    },
    /// That operation was asked under another placement of the partition than is known here (rule P14): nothing was done.
    /// Whichever of the two is behind learns the newer state by gossip, and the question is asked again.
    Misplaced {
        /// Of the one who asked.
        op: OpId,
    },
    /// The record of that operation was read before this reap epoch, at which the partition stands here (rule P9): nothing was
    /// stored. It is read and sent again.
    Outdated {
        /// Of the one who asked.
        op: OpId,
        /// Where it stands here.
        raised: u64,
    },
    /// What do you hold of this row? Wants [`Body::Holding`].
    Read {
        /// Of the one who asks.
        op: OpId,
        /// Which.
        row: Row,
        /// The epoch of the row's partition, as the asker knows it.
        epoch: u64,
        /// The hash of what the asker holds: a replica that holds the same says so without the value (rule P10).
        known: Option<RecordHash>,
        /// The read only watches for a change, and is no foreground load.
        #[serde(with = "InfoSince::<3>")]
        is_poll: bool,
        /// The asker expects the value from a nearer replica, so [`Held::Digest`] will do.
        #[serde(with = "InfoSince::<3>")]
        wants_digest: bool,
    },
    /// The answer to [`Body::Read`].
    Holding {
        /// Of the one who asked.
        op: OpId,
        /// What is held.
        held: Held,
        /// What that answer is worth.
        standing: Standing,
        /// The reap epoch before it was read.
        stamped: u64,
        /// How long the store took, in microseconds.
        #[serde(with = "InfoSince::<3>")]
        disk_us: u32,
    },
    /// Coordinate this request for a client of mine; you are an owner, or no owner can be reached.
    Forward {
        /// Of the one who forwards.
        op: OpId,
        /// The client's request, under its own id.
        request: Box<Request>,
    },
    /// What came of a forwarded request.
    Forwarded {
        /// Of the one who forwarded.
        op: OpId,
        /// For the client.
        response: Box<Response>,
    },
    /// Are you there? Wants [`Body::Pong`].
    Ping,
    /// I am.
    Pong,
    /// What I know; you may lack it. One round of gossip.
    Digest(Box<Digest>),
    /// What your digest lacked.
    Delta(Delta),
    /// Do you keep hints for me? Wants [`Body::HintsHeld`], and again when the last is delivered.
    AskHints {
        /// 64 random bits of this start.
        life: u64,
    },
    /// So many are kept for you here.
    HintsHeld {
        /// Zero: none, or none any more.
        count: u64,
        /// The highest start of the addressee that the sender has heard of, and the random bits of the first incarnation that it heard
        /// under it.
        your_start: Option<(Boot, u64)>,
    },
    /// You are no member any more, by this version of the cluster metadata.
    Farewell {
        /// Which.
        version: u64,
        /// Whether it is for good: the node is a former member. If not, it may wait to be admitted again.
        for_good: bool,
    },
    /// Part of a comparison of replicas.
    Compare(Compare),
    /// Part of the making of a cluster.
    Founding(Founding),
    /// Part of the agreement on a version.
    Consensus(Consensus),
    /// Part of the moving of partitions.
    Transfer(Transfer),
    /// Part of the reaping of what was deleted.
    Reap(Reap),
    /// The sender's machine, for the day when it cannot answer. Daemons send and keep it; the core passes over it.
    Machine(#[serde(with = "MessageSince::<2>")] Box<Machine>),
    /// As [`Body::Replicate`], to an owner: from the coordinator of a put, or as a hint.
    ReplicateEncoded(#[serde(with = "MessageSince::<2>")] ReplicateEncoded),
    /// Read rows for a scan. Wants [`Body::Scanned`] or [`Body::Misplaced`].
    Scan(#[serde(with = "MessageSince::<3>")] Box<ScanRead>),
    /// The rows for that operation, or why the store could not read them.
    Scanned(#[serde(with = "MessageSince::<3>")] (OpId, Result<Box<ScanBatch>, String>)),
    /// Asks for the wall clock. Wants [`Body::Clock`].
    AskClock(#[serde(with = "MessageSince::<3>")] OpId),
    /// The sender's own wall clock, uncorrected.
    Clock(#[serde(with = "MessageSince::<3>")] (OpId, Timestamp)),
    /// Asks which version of the cluster metadata is known. Wants [`Body::Version`].
    AskVersion(#[serde(with = "MessageSince::<3>")] OpId),
    /// The answer to [`Body::AskVersion`].
    Version(#[serde(with = "MessageSince::<3>")] (OpId, KnownVersion)),
    /// Part of the consensus on a key. Wants [`Body::Voted`].
    AskVote(#[serde(with = "MessageSince::<3>")] Box<VoteRequest>),
    /// The answer to [`Body::AskVote`].
    Voted(#[serde(with = "MessageSince::<3>")] Box<VoteReply>),
    /// Part of a change of coordinator.
    Turn(#[serde(with = "MessageSince::<4>")] Turn),
}

/// How far a member's cluster metadata is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownVersion {
    /// The newest version that it knows to be decided.
    pub decided: u64,
    /// Whether it has accepted a proposal for the next one.
    pub has_accepted_next: bool,
}

/// A record on its way to a replica.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Replicate {
    /// Of the one who sends; comes back in the acknowledgement.
    pub op: OpId,
    /// Which row.
    pub row: Row,
    /// The epoch of the row's partition, as the sender knows it.
    pub epoch: u64,
    /// The whole merged record, never the bare write (rule P1).
    pub record: Arc<Record>,
    /// Keep it as a hint for this absent owner; `None`: you are an owner.
    pub stands_in_for: Option<NodeId>,
    /// What has to be reached before it is acknowledged.
    pub durability: Durability,
    /// Whether the record lacks nothing acknowledged, so that a damaged one may be set aside for it.
    pub refills: bool,
    /// The reap epoch before the record was read, wherever that was (rule P9).
    pub stamped: u64,
}

/// A record on its way to an owner, as its coordinator stored it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ReplicateEncoded {
    /// Of the one who sends; comes back in the acknowledgement.
    pub op: OpId,
    /// Which row.
    pub row: Row,
    /// The epoch of the row's partition, as the sender knows it.
    pub epoch: u64,
    /// The whole merged record (rule P1).
    pub encoded: Encoded,
    /// What has to be reached before it is acknowledged.
    pub durability: Durability,
    /// The reap epoch before the record was read (rule P9).
    pub stamped: u64,
}

/// What a replica holds of a row.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Held {
    /// The record whose hash was given.
    Same,
    /// This one.
    Record(Arc<Record>),
    /// Nothing.
    Nothing,
    /// It cannot be read. Never counts.
    Unreadable,
    /// A record with this hash. It counts only once the asker has that record (rule P10).
    Digest(#[serde(with = "MessageSince::<3>")] RecordHash),
}

/// What a replica's answer is worth (rule P7).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Standing {
    /// An owner that was compared since it started: every answer counts.
    Compared,
    /// An owner that was not compared yet: its "not found" does not count.
    Uncompared,
    /// An owner that lost data and was not refilled yet: none of its answers count.
    LostData,
    /// Not an owner: its "not found" does not count.
    Fallback,
}

/// What a node knows of what is gossiped.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Digest {
    /// The cluster metadata: version and hash; `None`: it waits for one.
    pub state: Option<Base>,
    /// The lines that its state branched off.
    pub ancestors: Vec<Edition>,
    /// The actors that it knows.
    pub actors: ActorsKnown,
    /// Who says it: a node without a state knows nobody, and nobody knows it.
    pub sender: Newcomer,
    /// The highest start of the addressee that it has heard of: one that was wiped counts on from there (invariant M4).
    pub your_boot: Boot,
    /// Waiting nodes that it has heard of lately, and how long ago, in milliseconds.
    pub waiting: Vec<(NodeId, Newcomer, u64)>,
    /// Members that it has heard from another address than the declared one.
    #[serde(with = "InfoSince::<2>")]
    pub moved: Vec<(NodeId, SocketAddr)>,
}

/// How a node that may be no member describes itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Newcomer {
    /// Its name.
    pub name: Name,
    /// Where it can be reached.
    pub address: SocketAddr,
    /// Its failure zone, by its configuration.
    pub zone: Name,
    /// What it holds, and what room it has; `None`: it does not know yet.
    pub load: Option<Load>,
    /// The release that it runs; `None`: one that does not say so, or that is what whoever passed this on runs.
    #[serde(with = "InfoSince::<2>")]
    pub program: Option<Program>,
}

/// The actors that a node knows, said briefly as long as that is enough.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ActorsKnown {
    /// A hash over all counts.
    Tag(u64),
    /// How many of each node; said when tags differ.
    Counts(Vec<(NodeId, u32)>),
}

/// What another node's digest lacked.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Delta {
    /// A newer cluster metadata.
    pub declared: Option<Arc<Declared>>,
    /// All known actors of the members of whom the digest had another number.
    pub actors: Vec<(NodeId, Vec<Actor>)>,
}

/// How moving partitions are talked about.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Transfer {
    /// How far are you? Wants [`Transfer::Progress`].
    Ask,
    /// So far.
    Progress(Progress),
    /// An old copy of this partition is here, and is to go: compare yourself with it once more. Wants [`Transfer::Verified`].
    Verify {
        /// Of the one who has the copy.
        op: OpId,
        /// Which.
        partition: PartitionId,
    },
    /// Everything in it is here, synced.
    Verified {
        /// Of the one who asked.
        op: OpId,
    },
}

/// What a node has done of a transition.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Progress {
    /// Partitions of which everything is here, with the epoch in which that was found.
    pub filled: Vec<(PartitionId, u64)>,
    /// Old copies that are still here.
    pub copies: u32,
    /// Of those: that wait for an owner that this node sees down.
    pub copies_waiting: u32,
    /// Hints for others that are still here.
    pub hints: u64,
    /// Why this node does not get on, where that is known.
    pub stalled: Option<String>,
    /// Which memory of its votes this node has, where that is not its first.
    pub memory: Option<u64>,
}

/// How what was deleted is reaped (rule P9). The node that leads asks; it asks again what is not answered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reap {
    /// Do you stand at these epochs, or beyond? If not, go there. Wants [`Reap::Stand`].
    Raise {
        /// Of the one who leads.
        op: OpId,
        /// Partitions with the epoch that is wanted.
        to: Vec<(PartitionId, u64)>,
    },
    /// Here is where I stand, durably.
    Stand {
        /// Of the one who leads.
        op: OpId,
        /// Those that were asked for and are safe here.
        epochs: Vec<(PartitionId, ReapEpoch)>,
        /// Those that cannot follow: this store was brought back from a copy, and sets them aside first.
        behind: Vec<PartitionId>,
    },
    /// Which of these do you hold as I do, as one of their owners, synced? Wants [`Reap::Agreed`].
    Agree {
        /// Of the one who leads.
        op: OpId,
        /// Which partition.
        partition: PartitionId,
        /// The epoch of its placement: nothing is agreed on while it moves.
        placement: u64,
        /// Rows and hashes.
        rows: Vec<(Row, RecordHash)>,
    },
    /// These.
    Agreed {
        /// Of the one who leads.
        op: OpId,
        /// Which partition.
        partition: PartitionId,
        /// Those that are the same here, and what of each may go by the clock here.
        rows: Vec<(Row, Reaped)>,
        /// Where the partition stood after they were read.
        epoch: ReapEpoch,
    },
    /// Every member stands at this epoch: these may go. Wants [`Reap::Gone`].
    Go {
        /// Of the one who leads.
        op: OpId,
        /// Which partition.
        partition: PartitionId,
        /// Where all stand.
        epoch: u64,
        /// Rows, with the hashes that were agreed on, and what of them goes.
        rows: Vec<(Row, RecordHash, Reaped)>,
    },
    /// They are gone here, or something newer stays.
    Gone {
        /// Of the one who leads.
        op: OpId,
        /// Which partition.
        partition: PartitionId,
    },
}

/// The conversation of one comparison: roots, then sums of ever smaller spans of leaves, then hashes, then records.
///
/// The one who asks learns what it lacks; it tells the other nothing but sums. Each side asks for itself.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Compare {
    /// Whose roots differ from these? Wants [`Compare::Differ`].
    Roots {
        /// Of the one who asks.
        op: OpId,
        /// Partitions with the asker's roots and reap epochs.
        roots: Vec<(PartitionId, u128, u64)>,
        /// Whether the asker fills these partitions for a ring change, which an owner that stays does in a resize.
        #[serde(with = "InfoSince::<3>")]
        is_fill: bool,
    },
    /// These.
    Differ {
        /// Of the one who asked.
        op: OpId,
        /// Out of those that were asked for.
        partitions: Vec<PartitionId>,
        /// Whether the one who answers lost data and was not refilled yet: being its equal then proves nothing.
        lacks_data: bool,
        /// Those of which it has no whole copy: they were not compared.
        absent: Vec<PartitionId>,
        /// Where the others stand, if that is another reap epoch than the asker's.
        epochs: Vec<(PartitionId, u64)>,
        /// Whether it answers [`Compare::Stream`].
        #[serde(with = "InfoSince::<3>")]
        streams: bool,
    },
    /// Under which children of these spans does something lie that may differ from what I have? Wants [`Compare::Apart`].
    Sums {
        /// Of the one who asks.
        op: OpId,
        /// Of which partition.
        partition: PartitionId,
        /// Spans of its leaves.
        under: Vec<Span>,
        /// The asker's sums of the children of each ([`Span::children`]), one after another.
        sums: Vec<u128>,
    },
    /// Under these.
    Apart {
        /// Of the one who asked.
        op: OpId,
        /// Places in the list of sums.
        places: Vec<u16>,
    },
    /// Which rows lie in these spans? Wants [`Compare::Rows`].
    List {
        /// Of the one who asks.
        op: OpId,
        /// Of which partition.
        partition: PartitionId,
        /// Spans of its leaves, in the order of the ring.
        spans: Vec<Span>,
        /// Only rows after this one.
        after: Option<Row>,
    },
    /// These, and where to go on.
    Rows {
        /// Of the one who asked.
        op: OpId,
        /// With the hashes of their records.
        rows: Vec<(Row, RecordHash)>,
        /// More rows come after this one.
        next: Option<Row>,
    },
    /// Give me these. Wants [`Compare::Records`].
    Fetch {
        /// Of the one who asks.
        op: OpId,
        /// The partition that they lie in.
        partition: PartitionId,
        /// Which.
        rows: Vec<Row>,
    },
    /// Here they are.
    Records {
        /// Of the one who asked.
        op: OpId,
        /// Those that are held.
        records: Vec<(Row, Arc<Record>)>,
        /// The reap epoch before they were read.
        stamped: u64,
    },
    /// It cannot be answered now.
    Unable {
        /// Of the one who asked.
        op: OpId,
        /// Why.
        reason: String,
    },
    /// These differed from yours, and I have taken in what I lacked: you may lack something too. No answer is wanted.
    Invite {
        /// Which.
        partitions: Vec<PartitionId>,
    },
    /// Send the records of these spans. Wants [`Compare::Page`].
    Stream(#[serde(with = "MessageSince::<3>")] Box<StreamRequest>),
    /// The next of them.
    Page(#[serde(with = "MessageSince::<3>")] Box<StreamReply>),
}

/// How a first cluster metadata is agreed on by nodes that have none.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Founding {
    /// Do you wait with an empty store? Wants [`Founding::Waiting`] or [`Founding::Refused`].
    Ask {
        /// Of the initiator.
        op: OpId,
        /// Where the initiator can be reached.
        address: SocketAddr,
    },
    /// Yes, and no other initiator is promised.
    Waiting {
        /// Of the initiator.
        op: OpId,
        /// The newest protocol that it speaks.
        #[serde(with = "InfoSince::<2>")]
        speaks: Protocol,
    },
    /// Adopt this; all have said that they wait. Wants [`Founding::Adopted`] or [`Founding::Refused`].
    Adopt {
        /// Of the initiator.
        op: OpId,
        /// The first version.
        declared: Box<Declared>,
    },
    /// It is stored, synced.
    Adopted {
        /// Of the initiator.
        op: OpId,
    },
    /// No.
    Refused {
        /// Of the initiator.
        op: OpId,
        /// Why.
        failure: Failure,
    },
}

impl Compare {
    /// The question that it asks or answers; `None`: it does neither.
    pub(crate) fn op(&self) -> Option<OpId> {
        match self {
            Self::Roots { op, .. }
            | Self::Differ { op, .. }
            | Self::Sums { op, .. }
            | Self::Apart { op, .. }
            | Self::List { op, .. }
            | Self::Rows { op, .. }
            | Self::Fetch { op, .. }
            | Self::Records { op, .. }
            | Self::Unable { op, .. } => Some(*op),
            Self::Stream(request) => Some(request.op),
            Self::Page(reply) => Some(reply.op),
            Self::Invite { .. } => None,
        }
    }
}
