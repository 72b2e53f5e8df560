//! The slow log: requests that took longer than a threshold, and where their time went.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::clients::ClientId;
use crate::id::{Name, NodeId};

/// What a coordinator waited for, along the path that completed the quorum.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Timing {
    /// Microseconds in the stores of the coordinator and of `replica`.
    pub disk_us: u32,
    /// The remaining microseconds of waiting for other nodes.
    pub network_us: u32,
    /// The replica whose response came last.
    pub replica: Option<NodeId>,
    /// The node that the request was forwarded to, if it was.
    pub forwarded_to: Option<NodeId>,
    /// The rows and digests that replicas sent for a scan, or an update's share of its collection's entries.
    pub merged_items: u32,
}

/// One slow read or write. It is logged by the node that the client is connected to.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SlowRequest {
    /// An id that increases on each node, even across restarts.
    pub id: u64,
    /// When it ended, in Unix milliseconds.
    pub at_ms: u64,
    /// The name of the node that logged it.
    pub node: String,
    /// The client that sent the request.
    pub client: ClientId,
    /// `get`, `put`, `delete`, `update`, `scan` or `script`.
    pub operation: String,
    /// The request's bucket.
    pub bucket: Option<Name>,
    /// The first 128 bytes of its key. `None` for a scan, and for roles that cannot read data.
    pub key: Option<Bytes>,
    /// The full length of the key.
    pub key_bytes: u32,
    /// The size of the values read or written.
    pub value_bytes: u64,
    /// The sum of `queue_us`, `disk_us` and `network_us`.
    pub total_us: u64,
    /// Waiting in this node's queues, and between retries.
    pub queue_us: u64,
    /// See [`Timing::disk_us`].
    pub disk_us: u64,
    /// See [`Timing::network_us`].
    pub network_us: u64,
    /// The name of the replica that completed the quorum; `None` if the request failed.
    pub replica: Option<String>,
    /// The name of the node that it was forwarded to.
    pub forwarded_to: Option<String>,
    /// The error code, if it failed.
    pub error: Option<String>,
}

/// Selects entries. The default selects all.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SlowLogQuery {
    /// Only entries with a higher id: the [`SlowLogPage::cursor`] of the same node.
    pub after: u64,
    /// Only entries from this time on, in Unix milliseconds.
    pub from_ms: u64,
    /// Only entries before this time.
    pub to_ms: Option<u64>,
    /// Only the newest entries, up to this count.
    pub limit: Option<u32>,
}

/// Entries of one node's slow log.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SlowLogPage {
    /// Oldest first. In a burst, only the slowest requests are kept.
    pub entries: Vec<SlowRequest>,
    /// The highest id so far.
    pub cursor: u64,
    /// The threshold in force.
    pub threshold_us: u64,
    /// Slow requests since the node started, including those that were not kept.
    pub total: u64,
}
