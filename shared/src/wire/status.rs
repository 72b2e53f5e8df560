//! The parts of a [`NodeReport`](super::node::NodeReport): identity, liveness, store and counters.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::id::{Boot, ClusterId, Name, NodeId};
use crate::wire::cluster::Program;
use crate::wire::protocol::{InfoSince, Protocol};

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

/// A placeholder, for a report that holds only measurements.
impl Default for Whoami {
    fn default() -> Self {
        let name: Name = "unknown".parse().expect("a valid name");
        Self {
            cluster: ClusterId(0),
            node: NodeId(0),
            zone: name.clone(),
            name,
            address: ([0; 4], 0).into(),
            boot: Boot(0),
            state_version: None,
            program: String::new(),
            serial: None,
            speaks: Protocol::FIRST,
        }
    }
}

impl Whoami {
    /// The release that it runs.
    pub fn release(&self) -> Program {
        Program { version: self.program.clone(), speaks: self.speaks }
    }
}

/// A peer's state according to one node's failure detector. It is a local observation, never gossiped as
/// fact.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Liveness {
    /// The peer responds.
    #[default]
    Up,
    /// The peer has missed a response.
    Suspect,
    /// The peer has not responded within the failure timeout.
    Down,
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
