//! Vitals: what a node knows of its machine, of its recent past, and of members that have fallen silent.
//!
//! All moments are milliseconds since 1970, by the clock of the node that reports them.

use serde::{Deserialize, Serialize};

use crate::id::NodeId;
use crate::wire::conflict::Conflict;

/// The part of a status that findings need beyond the protocol's own state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vitals {
    /// When it answered.
    pub wall_ms: u64,
    /// Its own machine.
    pub machine: Machine,
    /// Members that it has heard since it started, and that are not up now.
    pub absentees: Vec<Absentee>,
    /// What happened in the last hour, the oldest first.
    pub episodes: Vec<Episode>,
    /// Its disk at a few moments of the last hour, the oldest first.
    pub disk: Vec<DiskReading>,
    /// Its keys that are nearest to their limit of siblings.
    pub crowded: Vec<Conflict>,
    /// How long a sync took on average in the last second that had any, in microseconds; zero if there was none lately.
    pub sync_us: u64,
    /// Since when it has had its version of the declared state.
    pub adopted_ms: u64,
}

/// What a person needs to know at a node's machine. Members tell each other, so that it outlives the node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Machine {
    /// The host name.
    pub host: String,
    /// The node's process id.
    pub pid: u32,
    /// The systemd unit that runs it.
    pub unit: Option<String>,
    /// The words of the command that starts it; empty if it runs inside another program.
    pub start: Vec<String>,
    /// Its data directory.
    pub data_dir: String,
    /// The file of its certificate.
    pub certificate_file: String,
    /// The file of its key.
    pub key_file: String,
    /// The certificate that it shows.
    pub certificate: CertificateSummary,
    /// It refuses writes when less than this is free.
    pub disk_free_bytes_min: u64,
    /// Whether less is free.
    pub is_disk_full: bool,
    /// Why it is being refilled, if it is.
    pub loss: Option<Loss>,
    /// Why it ended, if it had the time to say so.
    pub last_words: Option<LastWords>,
}

/// What findings need of a certificate.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateSummary {
    /// Its serial number.
    pub serial: String,
    /// The name of its authority.
    pub issuer: String,
    /// When it ends.
    pub until_ms: u64,
}

/// Why a node ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LastWords {
    /// Somebody told it to.
    Stopped,
    /// Its store failed, for this reason.
    Failed(String),
}

/// How a node came to lack data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Loss {
    /// Its data directory was empty.
    Empty,
    /// Its data directory was an older copy.
    OldCopy,
    /// Files were damaged, or an earlier refill had not ended.
    Incomplete,
}

impl Loss {
    /// The words that follow the node's name.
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
    /// Which.
    pub node: NodeId,
    /// When it was last heard.
    pub heard_ms: u64,
    /// What it last said of its machine.
    pub machine: Option<Machine>,
}

/// Something that began, and may have ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Episode {
    /// What.
    pub kind: EpisodeKind,
    /// When it began.
    pub from_ms: u64,
    /// When it ended; `None` while it lasts.
    pub until_ms: Option<u64>,
}

/// What an [`Episode`] is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum EpisodeKind {
    /// The process did not run.
    Standstill,
    /// It lacked data.
    Refill(Loss),
    /// It refused writes.
    RefusedWrites,
    /// Its syncs were slow.
    SlowDisk,
    /// Another member ended and was started again.
    Restart {
        /// Which.
        node: NodeId,
        /// Whether it had been stopped on purpose.
        was_stopped: bool,
    },
}

/// A disk at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskReading {
    /// When.
    pub at_ms: u64,
    /// What was free.
    pub free_bytes: u64,
    /// What the store took.
    pub used_bytes: u64,
}
