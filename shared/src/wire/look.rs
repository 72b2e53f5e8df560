//! The look plane: read-only status requests.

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

/// A read-only status request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Look {
    /// The node's identity. Available before the node has joined a cluster.
    Whoami,
    /// The cluster map.
    Map,
    /// The node's own view of itself and of the others.
    Status,
    /// Members, waiting nodes, staged changes, operations and limits, as this node knows them.
    Cluster,
    /// Which nodes hold each partition, and in which phase it is.
    Ring,
    /// A preview of a ring change.
    Plan {
        /// Changes to apply on top of the staged ones. May be empty.
        changes: Vec<Change>,
    },
    /// Alternative plans for rebalancing the ring.
    Propose {
        /// The goal to optimise for.
        objective: Objective,
        /// Maximum number of replicas to move. `None` is unlimited.
        moves_max: Option<u32>,
    },
    /// The node's current incoming and outgoing partition transfers.
    Transfers,
    /// The node's per-second metrics. Available before the node has joined a cluster.
    Telemetry(Since),
    /// The node's audit log of administrative changes and rejections. Available before the node has joined a
    /// cluster.
    Audit {
        /// Only lines after this sequence number. Zero starts at the oldest retained line.
        after: u64,
        /// Maximum number of lines. Fewer are returned if they are long.
        limit: u32,
    },
    /// The keys with siblings that this node holds.
    Conflicts(ConflictsAsked),
    /// The status of the node's repairs and tombstone collection.
    Repair,
    /// The node's quarantined records.
    Quarantine {
        /// Only keys after this one in token order.
        after: Option<(BucketId, Key)>,
        /// The page size.
        limit: u32,
    },
    /// The hints that the node holds for unavailable owners.
    Hints,
    /// The valid access tokens.
    Tokens(#[serde(with = "MessageSince::<2>")] ()),
}

/// The result of a successful [`Look`] request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Seen {
    /// The response to [`Look::Whoami`].
    Whoami(Whoami),
    /// The response to [`Look::Map`].
    Map(Box<ClusterMap>),
    /// The response to [`Look::Status`].
    Status(Box<NodeStatus>),
    /// The response to [`Look::Cluster`].
    Cluster(Box<ClusterView>),
    /// The response to [`Look::Ring`].
    Ring(Box<RingView>),
    /// The response to [`Look::Plan`].
    Plan(Box<Plan>),
    /// The response to [`Look::Propose`]: at least two proposals.
    Proposals(Vec<Proposal>),
    /// The response to [`Look::Transfers`], by partition.
    Transfers(Vec<Transfer>),
    /// The response to [`Look::Telemetry`].
    Telemetry(Box<Page>),
    /// The response to [`Look::Audit`], in order. Empty at the end of the log.
    Audit(Vec<AuditLine>),
    /// The response to [`Look::Conflicts`].
    Conflicts(Box<ConflictsPage>),
    /// The response to [`Look::Repair`].
    Repair(Box<RepairStatus>),
    /// The response to [`Look::Quarantine`].
    Quarantine(Box<QuarantinePage>),
    /// The response to [`Look::Hints`].
    Hints(Box<HintsView>),
    /// The response to [`Look::Tokens`].
    Tokens(#[serde(with = "MessageSince::<2>")] Vec<AccessToken>),
}

/// The response to a [`Look`].
pub type LookResult = Result<Seen, Failure>;

/// A node's identity.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Whoami {
    /// The cluster id in the node's certificate.
    pub cluster: ClusterId,
    /// The node id in the certificate.
    pub node: NodeId,
    /// The node name in the certificate.
    pub name: Name,
    /// The advertised address.
    pub address: SocketAddr,
    /// The configured zone (failure domain).
    pub zone: Name,
    /// The current incarnation.
    pub boot: Boot,
    /// The node's metadata version. `None` if it is uninitialised, with an empty store.
    pub state_version: Option<u64>,
    /// The version of the program.
    pub program: String,
    /// The serial number of the node's certificate, in lowercase hexadecimal. Set by the layer that holds the
    /// certificate.
    pub serial: Option<String>,
    /// The newest supported protocol.
    #[serde(with = "InfoSince::<2>")]
    pub speaks: Protocol,
}

impl Whoami {
    /// The release that it runs.
    pub fn release(&self) -> Program {
        Program { version: self.program.clone(), speaks: self.speaks }
    }
}

/// A peer's state according to one node's failure detector. It is a local observation, never gossiped as
/// fact.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Liveness {
    /// The peer responds.
    Up,
    /// The peer has missed a response.
    Suspect,
    /// The peer has not responded within the failure timeout.
    Down,
}

/// A node's status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeStatus {
    /// The node's identity.
    pub whoami: Whoami,
    /// Uptime in milliseconds.
    pub uptime_ms: u64,
    /// The node's view of every other member.
    pub peers: Vec<PeerStatus>,
    /// The number of partitions that the node replicates.
    pub partitions_owned: u32,
    /// The number of those that have caught up, so that a "not found" counts towards R (rule P7).
    pub partitions_compared: u32,
    /// The backlog and blockers of tombstone collection.
    pub reaping: Reaping,
    /// Storage usage and capacity.
    pub store: StoreStatus,
    /// Event counts since the node started.
    pub counters: Counters,
    /// Drain progress, if the node is draining.
    pub drain: Option<DrainStatus>,
    /// Running anti-entropy exchanges, oldest first.
    #[serde(default)]
    pub comparisons: Vec<Comparison>,
    /// Partitions that lost data and have not been rebuilt yet. The node's responses for them do not count
    /// (rule P7).
    #[serde(default)]
    pub lacking: Vec<PartitionId>,
    /// The percentage of the store's time available to background work, which adapts to the request load.
    /// `None` for older releases.
    #[serde(default, with = "InfoSince::<2>")]
    pub background_percent: Option<u8>,
    /// Host details and recent events. `None` for older releases.
    #[serde(default, with = "InfoSince::<2>")]
    pub vitals: Option<Box<Vitals>>,
}

/// The progress of a draining node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrainStatus {
    /// The time since the drain started, in milliseconds.
    pub since_ms: u64,
    /// Requests that the node is still coordinating.
    pub coordinating: u64,
    /// Hints that it has yet to deliver to live members.
    pub hints: u64,
}

impl DrainStatus {
    /// Whether the drain is complete. Hints for members that are down stay on disk and do not count.
    pub fn is_drained(&self) -> bool {
        self.coordinating == 0 && self.hints == 0
    }
}

/// One node's view of a peer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerStatus {
    /// The peer.
    pub node: NodeId,
    /// The peer's liveness.
    pub liveness: Liveness,
    /// The time since `liveness` last changed, in milliseconds.
    pub since_ms: u64,
    /// The number of hints held for the peer.
    pub hints: u64,
    /// The peer's last known metadata version.
    pub state_version: Option<u64>,
    /// The advertised addresses of two hosts that alternately use this identity, which indicates a cloned
    /// node.
    #[serde(default, with = "InfoSince::<2>")]
    pub machines: Option<[SocketAddr; 2]>,
}

/// A node's storage statistics.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct StoreStatus {
    /// Records held as an owner, tombstones included.
    pub records: u64,
    /// The size of these records without their keys, which is the amount that moving them would transfer.
    pub stored_bytes: u64,
    /// Keys that have siblings.
    pub conflicts: u64,
    /// Hints held for other nodes.
    pub hints: u64,
    /// Quarantined records.
    pub quarantined: u64,
    /// The store's size on disk, in bytes.
    pub disk_used_bytes: u64,
    /// Free space on that disk, in bytes.
    pub disk_free_bytes: u64,
    /// The reason why the store rejects writes, if it does.
    pub refuses_writes: Option<String>,
    /// The storage engine's background activity.
    #[serde(default)]
    pub compaction: CompactionStatus,
}

/// The storage engine's compactions and pending flushes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct CompactionStatus {
    /// The number of running compactions.
    pub running: u32,
    /// The number of compactions completed since the node started.
    pub ended: u64,
    /// The total duration of the completed compactions, in milliseconds.
    pub ended_ms: u64,
    /// The number of sealed memtables waiting to be flushed.
    pub flushes_waiting: u32,
    /// The number of journal files. A full journal is deleted once all its writes are flushed.
    pub journals: u32,
}

/// Event counts since the node started. Fields are never removed.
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
    /// Connections rejected for a missing or expired certificate, an unknown CA or a wrong role.
    pub refused_connections: u64,
    /// Streams closed because of a framing error.
    pub malformed_frames: u64,
    /// Puts that left a key with siblings.
    pub siblings_made: u64,
    /// Read repairs sent to stale replicas.
    pub read_repairs: u64,
    /// Hints stored for other nodes.
    pub hints_kept: u64,
    /// Hints that their owner acknowledged, and that were then deleted.
    pub hints_delivered: u64,
    /// Puts coordinated as a fallback because no owner was reachable.
    pub fallback_puts: u64,
    /// Retries recognised by their request id, and not written twice.
    pub duplicate_requests: u64,
    /// Values lost to last-writer-wins.
    pub lww_losses: u64,
    /// Superseded request ids evicted before the end of the hint window.
    pub superseded_overflow: u64,
    /// Corrupt records found.
    pub damaged_records: u64,
    /// Replica responses that did not count towards the quorum (rule P7).
    pub uncompared_answers: u64,
    /// Peer requests rejected because they used an earlier phase of a moving partition (rule P14).
    pub misplaced_requests: u64,
    /// Records received in partition transfers.
    pub transferred_records: u64,
    /// Value bytes received in partition transfers.
    pub transferred_bytes: u64,
    /// Records deleted from old copies of moved partitions.
    pub swept_records: u64,
    /// Hints delivered to the current owners because their target was a former owner.
    pub hints_rerouted: u64,
    /// Anti-entropy exchanges started, scheduled or on demand.
    pub exchanges: u64,
    /// Records received in anti-entropy exchanges.
    pub repaired_records: u64,
    /// Deleted or expired records purged from every owner (rule P9).
    pub reaped_records: u64,
    /// Entries of dead actors retired from clocks (rule P6).
    pub retired_entries: u64,
    /// Entries truncated from oversized vector clocks. Each can create false siblings (Dynamo §4.4).
    pub truncated_entries: u64,
    /// Writes rejected at the sibling limit.
    pub sibling_refusals: u64,
    /// Records from peers rejected for an outdated purge epoch (rule P9).
    pub outdated_records: u64,
    /// Records quarantined.
    pub quarantined_records: u64,
    /// Records of deleted buckets removed.
    pub dropped_records: u64,
}

impl Counters {
    /// The increase since an earlier reading from the same incarnation.
    #[must_use]
    pub fn since(&self, earlier: &Self) -> Self {
        self.combine(earlier, u64::saturating_sub)
    }

    /// The sum of both sets of counters.
    #[must_use]
    pub fn plus(&self, other: &Self) -> Self {
        self.combine(other, u64::saturating_add)
    }

    fn combine(&self, other: &Self, with: impl Fn(u64, u64) -> u64) -> Self {
        // Every field is listed, so that omitting a new one is a compile error.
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
