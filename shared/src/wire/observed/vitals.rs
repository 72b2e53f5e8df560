//! Diagnostic data: a node's host, its recent events, and its unresponsive peers.
//!
//! Times are in Unix milliseconds, by the clock of the reporting node.

use serde::{Deserialize, Serialize};

use crate::id::NodeId;
use crate::wire::conflict::Conflict;

/// The part of a node's status that exists only for diagnostics.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vitals {
    /// The time of the response.
    pub wall_ms: u64,
    /// The node's own host.
    pub machine: Machine,
    /// Peers that were seen since the node started, but are not up now.
    pub absentees: Vec<Absentee>,
    /// The events of the last hour, oldest first.
    pub episodes: Vec<Episode>,
    /// A few disk usage readings from the last hour, oldest first.
    pub disk: Vec<DiskReading>,
    /// The keys that are closest to their sibling limit.
    pub crowded: Vec<Conflict>,
    /// The mean sync latency in the last second that had any syncs, in microseconds. Zero if there were none
    /// recently.
    pub sync_us: u64,
    /// When the node adopted its current metadata version.
    pub adopted_ms: u64,
}

/// The host details that an operator needs to fix a node. Members exchange them, so that they remain
/// available when the node is down.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Machine {
    /// The host name.
    pub host: String,
    /// The node's process id.
    pub pid: u32,
    /// The systemd unit that runs it.
    pub unit: Option<String>,
    /// The command line that starts the node. Empty if it is embedded in another program.
    pub start: Vec<String>,
    /// The path of the data directory.
    pub data_dir: String,
    /// The path of the certificate.
    pub certificate_file: String,
    /// The path of the private key.
    pub key_file: String,
    /// The certificate in use.
    pub certificate: CertificateSummary,
    /// The free space below which the node rejects writes, in bytes.
    pub disk_free_bytes_min: u64,
    /// Whether free space is below that minimum.
    pub is_disk_full: bool,
    /// The cause of the data loss, if the node is rebuilding.
    pub loss: Option<Loss>,
    /// The reason why the node exited, if it was able to report one.
    pub last_words: Option<LastWords>,
}

/// The certificate fields that diagnostics use.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateSummary {
    /// The serial number.
    pub serial: String,
    /// The name of the issuing CA.
    pub issuer: String,
    /// The expiry time.
    pub until_ms: u64,
}

/// The reason why a node exited.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LastWords {
    /// It was shut down on request.
    Stopped,
    /// Its store failed, for this reason.
    Failed(String),
}

/// The cause of a node's data loss.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Loss {
    /// Its data directory was empty.
    Empty,
    /// Its data directory was an older copy.
    OldCopy,
    /// Files were corrupt, or an earlier rebuild was interrupted.
    Incomplete,
}

impl Loss {
    /// A description that follows the node's name in a sentence.
    pub fn words(self) -> &'static str {
        match self {
            Self::Empty => "restarted with an empty store",
            Self::OldCopy => "restarted with an old copy of its data",
            Self::Incomplete => "found its store incomplete",
        }
    }
}

/// A member that is not up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Absentee {
    /// The member.
    pub node: NodeId,
    /// The time of the last contact.
    pub heard_ms: u64,
    /// The host details that it last reported.
    pub machine: Option<Machine>,
}

/// An ongoing or past period of abnormal operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Episode {
    /// The kind of episode.
    pub kind: EpisodeKind,
    /// When it began.
    pub from_ms: u64,
    /// When it ended; `None` while it lasts.
    pub until_ms: Option<u64>,
}

/// The kind of an [`Episode`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum EpisodeKind {
    /// The process was stalled or suspended.
    Pause,
    /// The node was rebuilding lost data.
    Refill(Loss),
    /// The node rejected writes.
    RefusedWrites,
    /// Disk syncs were slow.
    SlowDisk,
    /// Another member restarted.
    Restart {
        /// The member that restarted.
        node: NodeId,
        /// Whether it had been stopped on purpose.
        was_stopped: bool,
    },
}

/// A measurement of disk usage.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskReading {
    /// The time of the measurement.
    pub at_ms: u64,
    /// Free space, in bytes.
    pub free_bytes: u64,
    /// The size of the store, in bytes.
    pub used_bytes: u64,
}
