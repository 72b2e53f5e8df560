//! A node's status, resources, links, backups and configuration.
//!
//! Times are milliseconds since 1970, by the clock of the node that reports them.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use super::observed::checkup::ReceivedStartFailure;
use super::observed::vitals::Vitals;
use super::protocol::InfoSince;
use super::repair::{Comparison, Reaping};
use super::status::{CompactionStatus, Counters, DrainStatus, Liveness, StoreStatus, Whoami};
use crate::id::{BucketId, NodeId};
use crate::key::Key;
use crate::token::PartitionId;

/// A node's status.
///
/// The fields up to `process`, and the traffic of each link, are *measurements*. They are at most a second old.
/// [`Query::Node`](super::control::Query::Node) returns only these, and leaves the others at their defaults.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NodeReport {
    /// When it was measured.
    pub wall_ms: u64,
    /// Time since the process started.
    pub uptime_ms: u64,
    /// The size of the store.
    pub disk_used_bytes: u64,
    /// Free space on its file system.
    pub disk_free_bytes: u64,
    /// Resident memory; `None` if the system does not report it.
    pub memory_bytes: Option<u64>,
    /// The cgroup's memory limit, or else the machine's memory.
    pub memory_limit_bytes: Option<u64>,
    /// Open file descriptors; `None` if the system does not report them.
    pub descriptors_open: Option<u64>,
    /// The open file limit; `None` if there is none.
    pub descriptors_limit: Option<u64>,
    /// Running compactions and pending flushes.
    pub compaction: CompactionStatus,
    /// Level 0 tables and sealed memtables. A few for each keyspace are normal.
    pub compaction_backlog: u64,
    /// The link to each other member.
    pub peers: Vec<PeerLink>,
    /// The last eight complete and eight partial backups reported to this node, oldest first.
    pub backups: Vec<BackupRecord>,
    /// Settings that the last successful reload could not apply.
    pub pending_restart: Vec<String>,
    /// Why the last reload failed, if it did.
    pub reload_error: Option<String>,
    /// Missing files, corruption and data loss.
    #[serde(with = "InfoSince::<4>")]
    pub integrity: StoreIntegrity,
    /// CPU and disk I/O per second, averaged over the last five seconds.
    #[serde(default, with = "InfoSince::<4>")]
    pub process: ProcessUsage,
    /// The node's identity.
    #[serde(default, with = "InfoSince::<4>")]
    pub whoami: Whoami,
    /// The number of partitions that the node replicates.
    #[serde(default, with = "InfoSince::<4>")]
    pub partitions_owned: u32,
    /// The number of those that have caught up, so that a "not found" counts towards R (rule P7).
    #[serde(default, with = "InfoSince::<4>")]
    pub partitions_compared: u32,
    /// The backlog and blockers of tombstone collection.
    #[serde(default, with = "InfoSince::<4>")]
    pub reaping: Reaping,
    /// Storage usage and capacity.
    #[serde(default, with = "InfoSince::<4>")]
    pub store: StoreStatus,
    /// Event counts since the node started.
    #[serde(default, with = "InfoSince::<4>")]
    pub counters: Counters,
    /// Drain progress, if the node is draining.
    #[serde(default, with = "InfoSince::<4>")]
    pub drain: Option<DrainStatus>,
    /// Running anti-entropy exchanges, oldest first.
    #[serde(default, with = "InfoSince::<4>")]
    pub comparisons: Vec<Comparison>,
    /// Partitions that lost data and have not been rebuilt yet. The node's responses for them do not count
    /// (rule P7).
    #[serde(default, with = "InfoSince::<4>")]
    pub lacking: Vec<PartitionId>,
    /// The percentage of the store's time available to background work, which adapts to the request load.
    /// `None` in old recordings.
    #[serde(default, with = "InfoSince::<4>")]
    pub background_percent: Option<u8>,
    /// Host details and recent events. `None` in old recordings.
    #[serde(default, with = "InfoSince::<4>")]
    pub vitals: Option<Box<Vitals>>,
    /// Operations that failed and have not succeeded since.
    #[serde(default, with = "InfoSince::<4>")]
    pub failing: Vec<FailingOperation>,
    /// What the node offers to applications: its open gateway ports, and the settings that change their behaviour.
    #[serde(default, with = "InfoSince::<4>")]
    pub services: BTreeMap<String, String>,
    /// The validity of the node's certificate.
    #[serde(default, with = "InfoSince::<4>")]
    pub certificate: Option<ValidityPeriod>,
    /// The validity of the gateway's certificate, if it has its own.
    #[serde(default, with = "InfoSince::<4>")]
    pub gateway_certificate: Option<ValidityPeriod>,
    /// The fullest of the sets and maps that are near a limit.
    #[serde(default, with = "InfoSince::<4>")]
    pub large_collections: Vec<LargeCollection>,
    /// With local quorums: the node refuses data requests, because its site is being added or removed.
    #[serde(default, with = "InfoSince::<5>")]
    pub is_site_incomplete: bool,
    /// The members and removed nodes whose cluster metadata has diverged from this node's. It exchanges no records with them.
    #[serde(default, with = "InfoSince::<6>")]
    pub diverged: Vec<String>,
    /// While the node waits for other sites to deliver the writes from before its start: the hints that they hold for it.
    #[serde(default, with = "InfoSince::<6>")]
    pub awaited_hints: Option<u64>,
    /// The node lost its votes on the cluster metadata with its data. It counts towards no majority until it is recorded again.
    #[serde(default, with = "InfoSince::<7>")]
    pub lacks_votes: bool,
    /// After a data loss, the partitions that have yet to recover and the members that have yet to respond (rule P14).
    #[serde(default, with = "InfoSince::<7>")]
    pub awaited_after_loss: u32,
    /// The node serves no requests, because nodes whose metadata has diverged from its own have declared it lost.
    #[serde(default, with = "InfoSince::<7>")]
    pub is_suspended: bool,
}

/// A set or map, and the limits of its bucket.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LargeCollection {
    /// The bucket.
    pub bucket: BucketId,
    /// The key.
    pub key: Key,
    /// The number of members or fields.
    pub entries: u64,
    /// The limit on `entries`.
    pub entries_max: u64,
    /// Their total size.
    pub bytes: u64,
    /// The limit on `bytes`.
    pub bytes_max: u64,
}

impl LargeCollection {
    /// How full it is, by the nearer limit.
    pub fn percent(&self) -> u64 {
        self.entries_percent().max(self.bytes.saturating_mul(100) / self.bytes_max.max(1))
    }

    /// How full it is, by its number of entries.
    pub fn entries_percent(&self) -> u64 {
        self.entries.saturating_mul(100) / self.entries_max.max(1)
    }
}

/// An operation whose last attempt failed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailingOperation {
    /// Completes "the node cannot ...".
    pub operation: String,
    /// The last error.
    pub error: String,
    /// The time of the first failure.
    pub since_ms: u64,
    /// The number of failures in a row.
    pub attempts: u64,
    /// Whether startup would fail in the same way.
    pub prevents_start: bool,
}

/// When a certificate is valid.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ValidityPeriod {
    /// The start of validity.
    pub since_ms: u64,
    /// The expiry time.
    pub until_ms: u64,
}

impl ValidityPeriod {
    /// Converts from Unix seconds.
    pub fn from_seconds(not_before: u64, not_after: u64) -> Self {
        Self { since_ms: not_before.saturating_mul(1000), until_ms: not_after.saturating_mul(1000) }
    }

    /// The length of the period.
    pub fn lifetime_ms(self) -> u64 {
        self.until_ms.saturating_sub(self.since_ms)
    }

    /// How long before expiry to warn: `most_ms`, or less for a short-lived certificate. Automation usually renews when a third is left.
    pub fn warning_ms(self, most_ms: u64) -> u64 {
        most_ms.min(self.lifetime_ms() / 4)
    }

    /// Like [`Self::warning_ms`], for the time when renewal is urgent.
    pub fn urgent_ms(self, most_ms: u64) -> u64 {
        most_ms.min(self.lifetime_ms() / 10)
    }
}

/// What a CA needs to renew a node's certificate. The private key stays on the node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RenewalRequest {
    /// The certificate in use.
    pub certificate_pem: String,
    /// The new Ed25519 public key.
    pub public_key: Vec<u8>,
    /// The subjects of the CAs that the node trusts.
    pub trusted: Vec<String>,
}

impl NodeReport {
    /// Whether the report has measurements. Old recordings have none.
    pub fn is_measured(&self) -> bool {
        self.wall_ms != 0
    }
}

/// The CPU time and disk I/O of a node's process in some period. A field is `None` if the system does not
/// report it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ProcessUsage {
    /// User and system time of all threads, in microseconds.
    pub cpu_us: Option<u64>,
    /// Bytes read from storage. Page cache hits do not count.
    pub disk_read_bytes: Option<u64>,
    /// Bytes written to storage.
    pub disk_write_bytes: Option<u64>,
}

/// Problems with a node's stored data. The default value has none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct StoreIntegrity {
    /// A file or directory of the open store that was removed or replaced. The node is read-only until it restarts.
    pub missing_path: Option<String>,
    /// Corrupt or missing blocks and files that were found during or since startup.
    pub corruptions: u64,
    /// A description of the latest.
    pub last_corruption: Option<String>,
    /// Loss that no operator has acknowledged yet. It survives restarts.
    pub loss: Option<UnrecoveredLoss>,
}

/// Data that a node lost while no intact replica was left to rebuild it from.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct UnrecoveredLoss {
    /// When it was first detected; `None` if the record of it is corrupt.
    pub at_ms: Option<u64>,
    /// The partitions that are known to be affected, in order.
    pub partitions: Vec<PartitionId>,
}

/// The link to one peer, as this node sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PeerLink {
    /// The peer.
    pub node: NodeId,
    /// The peer's name.
    pub name: String,
    /// Smoothed round-trip time in microseconds; `None` without a connection.
    pub rtt_us: Option<u64>,
    /// The largest UDP payload in use, at least 1,200; `None` without a connection.
    pub mtu: Option<u16>,
    /// Packets sent to the peer in the last 30 seconds, outages excluded.
    pub recent: PacketLoss,
    /// Packets sent to the peer since this node started, outages excluded.
    pub total: PacketLoss,
    /// The result of path probes. They are sent only while the peer is silent or packets are lost.
    pub probe: Option<Probe>,
    /// The peer's outages in the last hour, oldest first; at most 64.
    pub outages: Vec<Outage>,
    /// Outages of kind [`OutageKind::Unreachable`] that have ended since this node started.
    pub outages_total: u64,
    /// Outages of kind [`OutageKind::Crash`] since this node started.
    pub crashes_total: u64,
    /// The lowest recent round-trip time in microseconds: the distance, without queueing. It is kept while the
    /// peer is down; `None` if it was never connected.
    pub base_rtt_us: Option<u64>,
    /// UDP payload sent to the peer since this node started.
    pub sent_bytes: u64,
    /// The send rate over the last few seconds.
    pub sent_bytes_per_second: u64,
    /// The peer's liveness.
    #[serde(default, with = "InfoSince::<4>")]
    pub liveness: Liveness,
    /// The time since `liveness` last changed, in milliseconds.
    #[serde(default, with = "InfoSince::<4>")]
    pub since_ms: u64,
    /// The number of hints held for the peer.
    #[serde(default, with = "InfoSince::<4>")]
    pub hints: u64,
    /// The peer's last known metadata version.
    #[serde(default, with = "InfoSince::<4>")]
    pub state_version: Option<u64>,
    /// The advertised addresses of two hosts that alternately use this identity, which indicates a cloned
    /// node.
    #[serde(default, with = "InfoSince::<4>")]
    pub machines: Option<[SocketAddr; 2]>,
    /// Set if the peer's absence held up the last round of tombstone collection.
    #[serde(default, with = "InfoSince::<4>")]
    pub purge_blocker: Option<PurgeBlocker>,
    /// How long requests wait to be sent to the peer. `None` in old recordings.
    #[serde(default, with = "InfoSince::<4>")]
    pub queue: Option<SendQueue>,
    /// Set while this node lets others coordinate, because the peer responds much later than they do.
    #[serde(default, with = "InfoSince::<5>")]
    pub outlier: Option<Outlier>,
    /// With local quorums, the peer's zone if it is not this node's.
    #[serde(default, with = "InfoSince::<5>")]
    pub remote_site: Option<String>,
    /// How long this node has held hints for the peer without a break, in milliseconds. A restart resets it.
    #[serde(default, with = "InfoSince::<5>")]
    pub hinted_ms: u64,
    /// Why the peer cannot start, unless it has sent a message since it reported that.
    #[serde(default, with = "InfoSince::<7>")]
    pub start_failure: Option<Box<ReceivedStartFailure>>,
}

/// How a peer compares with the others of its site. All times are in milliseconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Outlier {
    /// Whether its store was last the cause, rather than its network or process.
    pub is_disk: bool,
    /// How long it has been an outlier.
    pub since_ms: u64,
    /// For how much of that time it was late.
    pub late_ms: u64,
    /// The time since it was last late.
    pub last_late_ms: u64,
    /// Its longest delay in that time.
    pub delay_ms: u64,
    /// The median of the other nodes' longest recent delays at that moment.
    pub usual_ms: u64,
}

/// The queue of requests and values for one peer. Background traffic does not count.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SendQueue {
    /// The longest delay in the last five seconds, in microseconds.
    pub delay_us: u64,
    /// In how many of the last 30 seconds the queue was full, so that writes became hints or were refused.
    pub full_seconds: u64,
    /// Messages that expired in the queue since this node started.
    pub expired: u64,
}

/// How a peer's absence held up tombstone collection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum PurgeBlocker {
    /// It was not up when the round began.
    Unreachable,
    /// It did not respond during the round.
    NoResponse,
}

impl PeerLink {
    /// A link without measurements.
    pub fn new(node: NodeId, name: String) -> Self {
        Self {
            remote_site: None,
            hinted_ms: 0,
            node,
            name,
            rtt_us: None,
            mtu: None,
            recent: PacketLoss::default(),
            total: PacketLoss::default(),
            probe: None,
            outages: Vec::new(),
            outages_total: 0,
            crashes_total: 0,
            base_rtt_us: None,
            sent_bytes: 0,
            sent_bytes_per_second: 0,
            liveness: Liveness::Up,
            since_ms: 0,
            hints: 0,
            state_version: None,
            machines: None,
            purge_blocker: None,
            queue: None,
            outlier: None,
            start_failure: None,
        }
    }

    /// Whether the path carries small packets, but not the 1,200 bytes that QUIC requires.
    pub fn is_mtu_black_hole(&self) -> bool {
        self.probe == Some(Probe::SmallOnly)
    }

    /// The last hour's outages of one kind.
    pub fn outages_of(&self, kind: OutageKind) -> impl Iterator<Item = &Outage> {
        self.outages.iter().filter(move |outage| outage.kind == kind)
    }
}

/// Packets sent and lost in some period.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PacketLoss {
    /// Packets sent.
    pub sent: u64,
    /// Packets lost. MTU discovery does not count.
    pub lost: u64,
    /// Seconds measured.
    pub seconds: u64,
    /// Seconds in which at least 5% were lost.
    pub lossy_seconds: u64,
}

impl PacketLoss {
    /// Adds one second's packets.
    pub fn add_second(&mut self, sent: u64, lost: u64) {
        self.sent += sent;
        self.lost += lost;
        self.seconds += 1;
        self.lossy_seconds += u64::from(lost > 0 && lost * 20 >= sent);
    }

    /// The share lost, from 0 to 100.
    #[allow(clippy::cast_precision_loss, reason = "a ratio")]
    pub fn percent(&self) -> f64 {
        (100.0 * self.lost as f64 / self.sent.max(1) as f64).min(100.0)
    }

    /// Whether [`PeerLink::recent`] shows sustained loss. A burst, as when a socket buffer overflows, does not count.
    pub fn is_lossy(&self) -> bool {
        self.lossy_seconds >= 8 && self.percent() >= 5.0
    }
}

/// Which path probes a peer echoes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Probe {
    /// Small packets and those of 1,200 bytes.
    Passes,
    /// Only small packets: an MTU black hole in at least one direction.
    SmallOnly,
    /// None: the path is cut, or the peer is not running.
    NoAnswer,
}

/// A period in which a peer was down, or restarted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Outage {
    /// The cause, as far as it is known.
    pub kind: OutageKind,
    /// The time of the last contact before the outage.
    pub from_ms: u64,
    /// When the peer returned. `None` while it is down.
    pub until_ms: Option<u64>,
}

impl Outage {
    /// Creates an outage record.
    pub fn new(kind: OutageKind, from_ms: u64, until_ms: Option<u64>) -> Self {
        Self { kind, from_ms, until_ms }
    }
}

/// The cause of an [`Outage`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum OutageKind {
    /// The peer was marked down and has not restarted since: a network fault or a pause.
    Unreachable,
    /// It restarted without an orderly shutdown.
    Crash,
    /// It was shut down on purpose.
    Stopped,
}

/// A completed backup.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct BackupRecord {
    /// When it was reported. The node sets this.
    pub at_ms: u64,
    /// When it began, by the tool's clock. It is the same on all nodes.
    pub began_ms: u64,
    /// The number of keys.
    pub keys: u64,
    /// The size in bytes.
    pub bytes: u64,
    /// Whether it was limited to some buckets or to one node.
    pub is_partial: bool,
}

/// A node's effective configuration. It names key files, but holds no secrets.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ConfigurationReport {
    /// The configuration file.
    pub file: Option<String>,
    /// The settings, sorted by name.
    pub settings: Vec<Setting>,
    /// The last reload since the node started.
    pub reload: Option<Reload>,
}

/// One setting. Values are in TOML syntax, without quotes around a lone string.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Setting {
    /// Its dotted name, such as `log.level`.
    pub name: String,
    /// The value in effect; empty if it is unset.
    pub value: String,
    /// The value after a restart, if the last successful reload found a different one.
    pub pending: Option<String>,
    /// Whether the value in effect is the default.
    pub is_default: bool,
    /// Whether a reload applies it.
    pub is_reloadable: bool,
    /// Whether it is expected to differ between nodes, like an address or a path.
    pub is_per_node: bool,
}

/// The result of a reload.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Reload {
    /// The time of the reload.
    pub at_ms: u64,
    /// The settings that it changed.
    pub applied: Vec<String>,
    /// Why it failed. No setting was changed then.
    pub error: Option<String>,
}
