//! The look plane: what a node says of itself. Nothing asked here changes anything.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::error::Failure;
use crate::id::{Boot, BucketId, ClusterId, Name, NodeId};
use crate::key::Key;
use crate::map::ClusterMap;
use crate::token::PartitionId;
use crate::wire::access::AccessToken;
use crate::wire::audit::AuditLine;
use crate::wire::cluster::{ClusterView, Program, RingView};
use crate::wire::conflict::{ConflictsAsked, ConflictsPage};
use crate::wire::hint::HintsView;
use crate::wire::operation::Transfer;
use crate::wire::plan::{Change, Objective, Plan, Proposal};
use crate::wire::protocol::{InfoSince, MessageSince, Protocol};
use crate::wire::repair::{Comparison, QuarantinePage, Reaping, RepairStatus};
use crate::wire::telemetry::{Page, Since};
use crate::wire::vitals::Vitals;

/// What an onlooker may ask.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Look {
    /// Who the node is; answered even while it waits for a cluster.
    Whoami,
    /// The declared state.
    Map,
    /// The node's own view of itself and of the others.
    Status,
    /// Members, waiting nodes, staged changes, operations and limits, as this node knows them.
    Cluster,
    /// Which nodes hold each partition, and in which phase it is.
    Ring,
    /// What a plan would do.
    Plan {
        /// Of these changes on top of what is staged; empty: of what is staged.
        changes: Vec<Change>,
    },
    /// Ways to balance what is there, side by side.
    Propose {
        /// What counts.
        objective: Objective,
        /// At most so many replicas may move; `None`: as many as it takes.
        moves_max: Option<u32>,
    },
    /// The partitions that this node takes in or gives up at this moment.
    Transfers,
    /// What the node measured, second by second; answered even while it waits for a cluster.
    Telemetry(Since),
    /// The node's audit: administrative changes and refusals; answered even while it waits for a cluster.
    Audit {
        /// Lines after the one of this number; zero: from the first that is kept.
        after: u64,
        /// At most so many; fewer if they are long.
        limit: u32,
    },
    /// The keys with siblings that this node holds.
    Conflicts(ConflictsAsked),
    /// How this node's repairs stand, and what holds up the reaping of deleted keys.
    Repair,
    /// Records that this node has set aside.
    Quarantine {
        /// Only those after this one, in the order of the ring.
        after: Option<(BucketId, Key)>,
        /// At most so many.
        limit: u32,
    },
    /// What this node keeps for absent owners.
    Hints,
    /// The access tokens that are in force.
    Tokens(#[serde(with = "MessageSince::<2>")] ()),
}

/// What it is told.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Seen {
    /// To [`Look::Whoami`].
    Whoami(Whoami),
    /// To [`Look::Map`].
    Map(Box<ClusterMap>),
    /// To [`Look::Status`].
    Status(Box<NodeStatus>),
    /// To [`Look::Cluster`].
    Cluster(Box<ClusterView>),
    /// To [`Look::Ring`].
    Ring(Box<RingView>),
    /// To [`Look::Plan`].
    Plan(Box<Plan>),
    /// To [`Look::Propose`], at least two.
    Proposals(Vec<Proposal>),
    /// To [`Look::Transfers`], by partition.
    Transfers(Vec<Transfer>),
    /// To [`Look::Telemetry`].
    Telemetry(Box<Page>),
    /// To [`Look::Audit`], in order; empty: there are no more.
    Audit(Vec<AuditLine>),
    /// To [`Look::Conflicts`].
    Conflicts(Box<ConflictsPage>),
    /// To [`Look::Repair`].
    Repair(Box<RepairStatus>),
    /// To [`Look::Quarantine`].
    Quarantine(Box<QuarantinePage>),
    /// To [`Look::Hints`].
    Hints(Box<HintsView>),
    /// To [`Look::Tokens`].
    Tokens(#[serde(with = "MessageSince::<2>")] Vec<AccessToken>),
}

/// The answer to a [`Look`].
pub type LookResult = Result<Seen, Failure>;

/// Who a node is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Whoami {
    /// Its cluster, by its certificate.
    pub cluster: ClusterId,
    /// Its id, by its certificate.
    pub node: NodeId,
    /// Its name, by its certificate.
    pub name: Name,
    /// Where it says that others reach it.
    pub address: SocketAddr,
    /// Its failure zone, by its configuration.
    pub zone: Name,
    /// Which start of it this is.
    pub boot: Boot,
    /// The version of the declared state that it has; `None`: it waits, with an empty store.
    pub state_version: Option<u64>,
    /// The version of the program.
    pub program: String,
    /// The serial number of the certificate that it shows, lower-case hexadecimal digits; filled in by whoever has it.
    pub serial: Option<String>,
    /// The newest protocol that it speaks.
    #[serde(with = "InfoSince::<2>")]
    pub speaks: Protocol,
}

impl Whoami {
    /// The release that it runs.
    pub fn release(&self) -> Program {
        Program { version: self.program.clone(), speaks: self.speaks }
    }
}

/// What one node observes of another. Its own observation, never gossiped as truth.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Liveness {
    /// It answers.
    Up,
    /// It has missed an answer.
    Suspect,
    /// It has not answered for longer than the bound.
    Down,
}

/// A node's status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeStatus {
    /// Who.
    pub whoami: Whoami,
    /// For how long it has been running, in milliseconds.
    pub uptime_ms: u64,
    /// How it sees every other member.
    pub peers: Vec<PeerStatus>,
    /// How many partitions it holds a replica of.
    pub partitions_owned: u32,
    /// In how many of them its "not found" counts (rule P7).
    pub partitions_compared: u32,
    /// What of the deleted waits to be reaped, and what holds it up.
    pub reaping: Reaping,
    /// What it keeps, and what it could keep.
    pub store: StoreStatus,
    /// What happened since it started.
    pub counters: Counters,
    /// `Some`: it was told to leave its work to others.
    pub drain: Option<DrainStatus>,
    /// Comparisons with other nodes that it has under way, the oldest first.
    #[serde(default)]
    pub comparisons: Vec<Comparison>,
    /// Partitions in which nothing that it answers counts: it lost what it held of them, and is not refilled yet (rule P7).
    #[serde(default)]
    pub lacking: Vec<PartitionId>,
    /// How much of the time its store gives to what no client waits for, in percent; it depends on what requests need. `None`: it is of an
    /// older release.
    #[serde(default, with = "InfoSince::<2>")]
    pub background_percent: Option<u8>,
    /// Its machine and its recent past. `None`: it is of an older release.
    #[serde(default, with = "InfoSince::<2>")]
    pub vitals: Option<Box<Vitals>>,
}

/// How far a node is that leaves its work to others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrainStatus {
    /// For how long it has done so, in milliseconds.
    pub since_ms: u64,
    /// Requests that it still coordinates.
    pub coordinating: u64,
    /// Hints that it still keeps for members that answer, and that are on their way to them.
    pub hints: u64,
}

impl DrainStatus {
    /// Whether nothing is left to wait for: hints for members that are away stay on its disk.
    pub fn is_drained(&self) -> bool {
        self.coordinating == 0 && self.hints == 0
    }
}

/// How one node sees another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerStatus {
    /// The other.
    pub node: NodeId,
    /// What is observed.
    pub liveness: Liveness,
    /// Since when it has been so, in milliseconds.
    pub since_ms: u64,
    /// How many hints are kept for it here.
    pub hints: u64,
    /// The version of the declared state that it was last heard to have.
    pub state_version: Option<u64>,
    /// Two machines speak as this node, by turns: where they say that they are.
    #[serde(default, with = "InfoSince::<2>")]
    pub machines: Option<[SocketAddr; 2]>,
}

/// A node's store.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct StoreStatus {
    /// Records held as an owner, tombstones included.
    pub records: u64,
    /// Bytes of these records, without their keys: what would travel if all of them moved.
    pub stored_bytes: u64,
    /// Keys that have siblings.
    pub conflicts: u64,
    /// Hints held for others.
    pub hints: u64,
    /// Records that were set aside.
    pub quarantined: u64,
    /// Bytes that the store takes on the disk.
    pub disk_used_bytes: u64,
    /// Bytes that are free on that disk.
    pub disk_free_bytes: u64,
    /// Why writes are refused, where they are.
    pub refuses_writes: Option<String>,
    /// What the storage engine does behind the writes.
    #[serde(default)]
    pub compaction: CompactionStatus,
}

/// What a storage engine does behind the writes: compactions, and what it has still to write out of memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct CompactionStatus {
    /// How many compactions run now.
    pub running: u32,
    /// How many have ended since the node started.
    pub ended: u64,
    /// How long all of these took together, in milliseconds.
    pub ended_ms: u64,
    /// How many sealed memtables wait to be written to the disk.
    pub flushes_waiting: u32,
    /// How many journals lie on the disk; those that are full go when everything in them is written elsewhere.
    pub journals: u32,
}

/// Counts since the node started. Only ever grows in fields.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Counters {
    /// Gets coordinated.
    pub gets: u64,
    /// Puts and deletes coordinated.
    pub puts: u64,
    /// Requests that failed.
    pub failures: u64,
    /// Requests refused as malformed, oversized, out of range, forged or foreign.
    pub refused_requests: u64,
    /// Connections refused: no certificate, another authority, a wrong role, expired.
    pub refused_connections: u64,
    /// Streams closed because they carried what is no frame.
    pub malformed_frames: u64,
    /// Puts that left a key with siblings.
    pub siblings_made: u64,
    /// Stale replicas that a get sent the newest record to.
    pub read_repairs: u64,
    /// Hints taken in for others.
    pub hints_kept: u64,
    /// Hints delivered to their owner, confirmed and forgotten.
    pub hints_delivered: u64,
    /// Puts coordinated here as a fallback, no owner being reachable.
    pub fallback_puts: u64,
    /// Retries recognised by their request id, and not written twice.
    pub duplicate_requests: u64,
    /// Values lost to last-writer-wins.
    pub lww_losses: u64,
    /// Superseded request ids forgotten before the hint window was over.
    pub superseded_overflow: u64,
    /// Damaged records met.
    pub damaged_records: u64,
    /// Answers from replicas that were not allowed to count (rule P7).
    pub uncompared_answers: u64,
    /// Requests of other nodes refused because they were of an older phase of a moving partition (rule P14).
    pub misplaced_requests: u64,
    /// Records taken in by transfers.
    pub transferred_records: u64,
    /// Bytes of values taken in by transfers.
    pub transferred_bytes: u64,
    /// Records of old copies given up.
    pub swept_records: u64,
    /// Hints delivered to present owners, their own being one no more.
    pub hints_rerouted: u64,
    /// Comparisons with other owners begun, on a schedule or on demand.
    pub exchanges: u64,
    /// Records taken in by such comparisons.
    pub repaired_records: u64,
    /// Deleted or expired records reaped: gone from every owner (rule P9).
    pub reaped_records: u64,
    /// Entries of dead actors retired from clocks (rule P6).
    pub retired_entries: u64,
    /// Entries cut off clocks that had grown too long: each may make siblings of what is none (Dynamo §4.4).
    pub truncated_entries: u64,
    /// Writes refused because their key has as many siblings as it may have.
    pub sibling_refusals: u64,
    /// Records of other nodes refused because they were read before a reap epoch (rule P9).
    pub outdated_records: u64,
    /// Records set aside.
    pub quarantined_records: u64,
    /// Records of deleted buckets removed.
    pub dropped_records: u64,
}

impl Counters {
    /// What was counted since an earlier reading of the same start of the node.
    #[must_use]
    pub fn since(&self, earlier: &Self) -> Self {
        self.combine(earlier, u64::saturating_sub)
    }

    /// Both together.
    #[must_use]
    pub fn plus(&self, other: &Self) -> Self {
        self.combine(other, u64::saturating_add)
    }

    fn combine(&self, other: &Self, with: impl Fn(u64, u64) -> u64) -> Self {
        // Every field by name: one that is added and forgotten here does not compile.
        Self {
            gets: with(self.gets, other.gets),
            puts: with(self.puts, other.puts),
            failures: with(self.failures, other.failures),
            refused_requests: with(self.refused_requests, other.refused_requests),
            refused_connections: with(self.refused_connections, other.refused_connections),
            malformed_frames: with(self.malformed_frames, other.malformed_frames),
            siblings_made: with(self.siblings_made, other.siblings_made),
            read_repairs: with(self.read_repairs, other.read_repairs),
            hints_kept: with(self.hints_kept, other.hints_kept),
            hints_delivered: with(self.hints_delivered, other.hints_delivered),
            fallback_puts: with(self.fallback_puts, other.fallback_puts),
            duplicate_requests: with(self.duplicate_requests, other.duplicate_requests),
            lww_losses: with(self.lww_losses, other.lww_losses),
            superseded_overflow: with(self.superseded_overflow, other.superseded_overflow),
            damaged_records: with(self.damaged_records, other.damaged_records),
            uncompared_answers: with(self.uncompared_answers, other.uncompared_answers),
            misplaced_requests: with(self.misplaced_requests, other.misplaced_requests),
            transferred_records: with(self.transferred_records, other.transferred_records),
            transferred_bytes: with(self.transferred_bytes, other.transferred_bytes),
            swept_records: with(self.swept_records, other.swept_records),
            hints_rerouted: with(self.hints_rerouted, other.hints_rerouted),
            exchanges: with(self.exchanges, other.exchanges),
            repaired_records: with(self.repaired_records, other.repaired_records),
            reaped_records: with(self.reaped_records, other.reaped_records),
            retired_entries: with(self.retired_entries, other.retired_entries),
            truncated_entries: with(self.truncated_entries, other.truncated_entries),
            sibling_refusals: with(self.sibling_refusals, other.sibling_refusals),
            outdated_records: with(self.outdated_records, other.outdated_records),
            quarantined_records: with(self.quarantined_records, other.quarantined_records),
            dropped_records: with(self.dropped_records, other.dropped_records),
        }
    }
}
