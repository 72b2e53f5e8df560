//! Status and admin requests: a [`Query`] returns a [`Report`], and a [`Command`] changes the cluster or a node.
//!
//! Variants are encoded by position, so new ones go last. The client translates requests for nodes of older releases.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::access::{AccessToken, Grant, SecretHash};
use super::admin::{BucketExpects, Commit, Init, RevokedCertificate};
use super::audit::{AuditLine, BulkResolve, MassDeletion};
use super::background::BackgroundStatus;
use super::balance::LoadReport;
use super::checkup::{RepeatedWarning, StartCheck, StartFailure};
use super::clients::ClientsReport;
use super::cluster::{ClusterView, RingView};
use super::conditional::ConditionalReport;
use super::conflict::{ConflictsAsked, ConflictsPage};
use super::hint::HintsView;
use super::node::{BackupRecord, ConfigurationReport, NodeReport, RenewalRequest};
use super::operation::Transfer;
use super::options::TokenOptions;
use super::plan::{Change, Objective, Plan, Proposal};
use super::protocol::{MessageSince, Protocol, UnitSince};
use super::repair::{QuarantinePage, RepairStatus, Scope};
use super::replication::{PlanQuery, ReplicationReport};
use super::scan::{RecordPage, RecordScan};
use super::service::ServiceReport;
use super::settings::{BucketConfig, BucketConfigPatch, ClusterConfig, Declarations};
use super::slowlog::{SlowLogPage, SlowLogQuery};
use super::status::Whoami;
use super::telemetry::{Page, Since};
use super::usage::{LargestKeysPage, LargestKeysQuery, PartitionUsage, UsageReport};
pub use crate::compat::envelope::{AdminRequest, Extension, Received};
pub use crate::compat::settings::Tuning;
use crate::compat::settings::{BucketOptions, BucketOptionsPatch, BucketPatch, ClusterSettings};
use crate::error::Failure;
use crate::id::{BucketId, Name, NodeId, OperationId};
use crate::key::Key;
use crate::map::ClusterMap;
use crate::token::PartitionId;

/// A status request. The response is a [`QueryResult`].
///
/// No query changes data or settings. Some record an event, because they come from clients, which may not send a
/// [`Command`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Query {
    /// Superseded by [`Query::Settings`].
    Tuning,
    /// The node's background work.
    Background,
    /// Superseded by [`Query::Buckets`].
    BucketOptions,
    /// Superseded by [`Query::Tokens`].
    TokenOptions,
    /// Keys and bytes per bucket, for the whole cluster.
    BucketUsage,
    /// Keys and bytes per bucket in these partitions of the node. Members send it to each other.
    PartitionUsage(Vec<PartitionId>),
    /// The largest keys in a part of a partition.
    LargestKeys(LargestKeysQuery),
    /// Statistics of the conditional operations that the node coordinates.
    Conditional,
    /// Only the measurements in a [`NodeReport`]. A node responds even if it is not a member.
    Node,
    /// The node's effective configuration.
    Configuration,
    /// Records a completed backup. It is on this plane because client certificates may take backups.
    BackupCompleted(BackupRecord),
    /// The node's clients.
    Clients,
    /// The node's slow requests.
    SlowLog(SlowLogQuery),
    /// The replication factor and its changes.
    Replication,
    /// Previews the plan of the staged changes and these.
    Plan(PlanQuery),
    /// Adds a deletion that is about to start to the audit log. Client certificates may send it.
    DeletionStarting(#[serde(with = "MessageSince::<4>")] MassDeletion),
    /// The node's identity. Available before the node has joined a cluster.
    #[serde(with = "UnitSince::<4>")]
    Whoami,
    /// The cluster map.
    #[serde(with = "UnitSince::<4>")]
    Map,
    /// The complete [`NodeReport`] of a member.
    #[serde(with = "UnitSince::<4>")]
    Status,
    /// Members, waiting nodes, staged changes, operations and limits, as this node knows them.
    #[serde(with = "UnitSince::<4>")]
    Cluster,
    /// Which nodes hold each partition, and in which phase it is.
    #[serde(with = "UnitSince::<4>")]
    Ring,
    /// Alternative plans for rebalancing the ring.
    Propose {
        /// The goal to optimise for.
        #[serde(with = "MessageSince::<4>")]
        objective: Objective,
        /// Maximum number of replicas to move. `None` is unlimited.
        moves_max: Option<u32>,
    },
    /// The node's current incoming and outgoing partition transfers.
    #[serde(with = "UnitSince::<4>")]
    Transfers,
    /// The node's per-second metrics. Available before the node has joined a cluster.
    Telemetry(#[serde(with = "MessageSince::<4>")] Since),
    /// The node's audit log of administrative changes and rejections. Available before the node has joined a
    /// cluster.
    Audit {
        /// Only lines after this sequence number. Zero starts at the oldest retained line.
        #[serde(with = "MessageSince::<4>")]
        after: u64,
        /// Maximum number of lines. Fewer are returned if they are long.
        limit: u32,
    },
    /// The keys with siblings that this node holds.
    Conflicts(#[serde(with = "MessageSince::<4>")] ConflictsAsked),
    /// The status of the node's repairs and tombstone collection.
    #[serde(with = "UnitSince::<4>")]
    Repair,
    /// The node's quarantined records.
    Quarantine {
        /// Only keys after this one in token order.
        #[serde(with = "MessageSince::<4>")]
        after: Option<(BucketId, Key)>,
        /// The page size.
        limit: u32,
    },
    /// The hints that the node holds for unavailable owners.
    #[serde(with = "UnitSince::<4>")]
    Hints,
    /// The valid access tokens.
    #[serde(with = "UnitSince::<4>")]
    Tokens,
    /// The cluster-wide settings.
    #[serde(with = "UnitSince::<4>")]
    Settings,
    /// The settings of all buckets.
    #[serde(with = "UnitSince::<4>")]
    Buckets,
    /// The node's load by partition.
    Load {
        /// How far to look back, at most.
        #[serde(with = "MessageSince::<4>")]
        seconds: u32,
    },
    /// The public key for the node's next certificate. It stays the same until that is installed or the node restarts.
    #[serde(with = "UnitSince::<4>")]
    Renewal,
    /// What cluster files have declared.
    #[serde(with = "UnitSince::<5>")]
    Declarations,
    /// Runs the node's start-up checks on its files as they are now, without side effects.
    #[serde(with = "UnitSince::<5>")]
    StartCheck,
    /// The warnings and errors that keep repeating in the node's log.
    #[serde(with = "UnitSince::<5>")]
    Warnings,
    /// The latest results and notes in the node's audit log. The response is a [`Report::Audit`].
    #[serde(with = "UnitSince::<5>")]
    AuditTail,
    /// Adds a bulk resolve that is about to start to the audit log. Client certificates may send it.
    ResolveStarting(#[serde(with = "MessageSince::<6>")] BulkResolve),
    /// Like [`Query::Map`], but a node that has been removed responds too.
    #[serde(with = "UnitSince::<7>")]
    StoredMap,
    /// The live records in this node's own store and hints, without a quorum. A node that has been removed responds too.
    StoredRecords(#[serde(with = "MessageSince::<7>")] RecordScan),
    /// How the node has served its own clients.
    Service {
        /// How far to look back, at most.
        #[serde(with = "MessageSince::<7>")]
        seconds: u32,
    },
    /// Tells the node why the sender, another node, cannot start. The response is a [`Report::Recorded`].
    CannotStart(#[serde(with = "MessageSince::<7>")] StartFailure),
}

/// The result of a [`Query`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Report {
    /// The response to [`Query::Tuning`].
    Tuning(Tuning),
    /// The response to [`Query::Background`].
    Background(BackgroundStatus),
    /// The response to [`Query::BucketOptions`].
    BucketOptions(BTreeMap<BucketId, BucketOptions>),
    /// The response to [`Query::TokenOptions`].
    TokenOptions(BTreeMap<Name, TokenOptions>),
    /// The response to [`Query::BucketUsage`].
    BucketUsage(UsageReport),
    /// The response to [`Query::PartitionUsage`].
    PartitionUsage(PartitionUsage),
    /// The response to [`Query::LargestKeys`].
    LargestKeys(LargestKeysPage),
    /// The response to [`Query::Conditional`].
    Conditional(ConditionalReport),
    /// The response to [`Query::Node`].
    Node(Box<NodeReport>),
    /// The response to [`Query::Configuration`].
    Configuration(ConfigurationReport),
    /// The response to a query that records an event.
    Recorded,
    /// The response to [`Query::Clients`].
    Clients(ClientsReport),
    /// The response to [`Query::SlowLog`].
    SlowLog(SlowLogPage),
    /// The response to [`Query::Replication`].
    Replication(ReplicationReport),
    /// The response to [`Query::Plan`].
    Plan(Box<Plan>),
    /// The response to [`Query::Whoami`].
    Whoami(#[serde(with = "MessageSince::<4>")] Whoami),
    /// The response to [`Query::Map`].
    Map(#[serde(with = "MessageSince::<4>")] Box<ClusterMap>),
    /// The response to [`Query::Status`].
    Status(#[serde(with = "MessageSince::<4>")] Box<NodeReport>),
    /// The response to [`Query::Cluster`].
    Cluster(#[serde(deserialize_with = "super::protocol_7::cluster_view")] Box<ClusterView>),
    /// The response to [`Query::Ring`].
    Ring(#[serde(with = "MessageSince::<4>")] Box<RingView>),
    /// The response to [`Query::Propose`], best first.
    Proposals(#[serde(with = "MessageSince::<4>")] Vec<Proposal>),
    /// The response to [`Query::Transfers`], by partition.
    Transfers(#[serde(with = "MessageSince::<4>")] Vec<Transfer>),
    /// The response to [`Query::Telemetry`].
    Telemetry(#[serde(with = "MessageSince::<4>")] Box<Page>),
    /// The response to [`Query::Audit`], in order. Empty at the end of the log.
    Audit(#[serde(with = "MessageSince::<4>")] Vec<AuditLine>),
    /// The response to [`Query::Conflicts`].
    Conflicts(#[serde(with = "MessageSince::<4>")] Box<ConflictsPage>),
    /// The response to [`Query::Repair`].
    Repair(#[serde(with = "MessageSince::<4>")] Box<RepairStatus>),
    /// The response to [`Query::Quarantine`].
    Quarantine(#[serde(with = "MessageSince::<4>")] Box<QuarantinePage>),
    /// The response to [`Query::Hints`].
    Hints(#[serde(with = "MessageSince::<4>")] Box<HintsView>),
    /// The response to [`Query::Tokens`].
    Tokens(#[serde(with = "MessageSince::<4>")] Vec<(AccessToken, TokenOptions)>),
    /// The response to [`Query::Settings`].
    Settings(#[serde(with = "MessageSince::<4>")] ClusterConfig),
    /// The response to [`Query::Buckets`].
    Buckets(#[serde(with = "MessageSince::<4>")] BTreeMap<BucketId, BucketConfig>),
    /// The response to [`Query::Load`].
    Load(#[serde(with = "MessageSince::<4>")] LoadReport),
    /// The response to [`Query::Renewal`].
    Renewal(#[serde(with = "MessageSince::<4>")] RenewalRequest),
    /// The response to [`Query::Declarations`].
    Declarations(#[serde(with = "MessageSince::<5>")] Declarations),
    /// The response to [`Query::StartCheck`].
    StartCheck(#[serde(with = "MessageSince::<5>")] StartCheck),
    /// The response to [`Query::Warnings`].
    Warnings(#[serde(with = "MessageSince::<5>")] Vec<RepeatedWarning>),
    /// The response to [`Query::StoredRecords`]. A corrupt record has no value.
    StoredRecords(#[serde(with = "MessageSince::<7>")] RecordPage),
    /// The response to [`Query::Service`].
    Service(#[serde(with = "MessageSince::<7>")] ServiceReport),
}

/// The response to a [`Query`].
pub type QueryResult = Result<Report, Failure>;

/// The contents of one kind of [`Report`].
pub trait FromReport: Sized + Send + 'static {
    /// `None` if the report is of another kind.
    fn from_report(report: Report) -> Option<Self>;
}

macro_rules! from_report {
    (|$contents:ident| $value:expr; $($($variant:ident)|+: $type:ty),* $(,)?) => {
        $(impl FromReport for $type {
            fn from_report(report: Report) -> Option<Self> {
                if let $(Report::$variant($contents))|+ = report { Some($value) } else { None }
            }
        })*
    };
}

from_report! { |contents| contents;
    Background: BackgroundStatus, BucketUsage: UsageReport, PartitionUsage: PartitionUsage, Whoami: Whoami,
    LargestKeys: LargestKeysPage, Conditional: ConditionalReport, Configuration: ConfigurationReport,
    Clients: ClientsReport, SlowLog: SlowLogPage, Replication: ReplicationReport, Proposals: Vec<Proposal>,
    Transfers: Vec<Transfer>, Audit: Vec<AuditLine>, Tokens: Vec<(AccessToken, TokenOptions)>,
    Load: LoadReport, Settings: ClusterConfig, Buckets: BTreeMap<BucketId, BucketConfig>, Renewal: RenewalRequest,
    Declarations: Declarations, StartCheck: StartCheck, Warnings: Vec<RepeatedWarning>,
    StoredRecords: RecordPage, Service: ServiceReport,
}

from_report! { |boxed| *boxed;
    Node | Status: NodeReport, Plan: Plan, Map: ClusterMap, Cluster: ClusterView, Ring: RingView,
    Telemetry: Page, Conflicts: ConflictsPage, Repair: RepairStatus, Quarantine: QuarantinePage,
    Hints: HintsView,
}

impl FromReport for Report {
    fn from_report(report: Report) -> Option<Self> {
        Some(report)
    }
}

/// A change. The response is an [`AdminResult`](super::admin::AdminResult).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Command {
    /// Superseded by [`Command::SetCluster`].
    Configure {
        /// A conflict unless the cluster metadata has this version. `None`: any.
        version: Option<u64>,
        /// The settings that were read; a conflict if they have changed since.
        before: (ClusterSettings, Tuning),
        /// The new settings.
        after: (ClusterSettings, Tuning),
    },
    /// Superseded by [`Command::ConfigureBucket`].
    SetBucket {
        /// The bucket.
        name: Name,
        /// Whether it must exist.
        expects: BucketExpects,
        /// The settings to change.
        patch: Box<BucketPatch>,
        /// The options to change.
        options: BucketOptionsPatch,
    },
    /// Replaces a token's options, except [`TokenOptions::denies_flush`].
    SetToken {
        /// The token.
        name: Name,
        /// Its new options.
        options: TokenOptions,
    },
    /// Makes the node reload its configuration file.
    Reload,
    /// Superseded by [`Command::Stage`].
    StageReplicas {
        /// Changes of members; may be empty.
        changes: Vec<Change>,
        /// The new N.
        replicas: u8,
    },
    /// Makes the node stop reporting its [`UnrecoveredLoss`](super::node::UnrecoveredLoss).
    #[serde(with = "UnitSince::<4>")]
    AcknowledgeLoss,
    /// Issues an access token whose secret has this hash.
    IssueToken(#[serde(with = "MessageSince::<4>")] (SecretHash, Grant, TokenOptions)),
    /// Bootstraps a cluster from uninitialised nodes with empty stores.
    Init(#[serde(with = "MessageSince::<4>")] Init),
    /// Stages ring changes, all or none. The returned numbers are in the order of the fields.
    Stage(#[serde(with = "MessageSince::<4>")] PlanQuery),
    /// Discards the staged changes with these numbers, or all of them if the list is empty.
    Clear {
        /// [`crate::wire::plan::Staged::number`].
        #[serde(with = "MessageSince::<4>")]
        numbers: Vec<u64>,
    },
    /// Commits the plan of the staged changes, and starts moving partitions.
    Commit(#[serde(with = "MessageSince::<4>")] Commit),
    /// Cancels a running operation. Partitions that were not handed over stay with their old owners.
    Cancel {
        /// The operation to cancel.
        #[serde(with = "MessageSince::<4>")]
        operation: OperationId,
    },
    /// Changes the transfer limits with immediate effect. `None` keeps a limit unchanged.
    Limit {
        /// The maximum rate at which each node receives data. Zero is unlimited.
        #[serde(with = "MessageSince::<4>")]
        bytes_per_second: Option<u64>,
        /// Maximum number of partitions that move concurrently in the cluster. At least 1.
        partitions_at_once: Option<u32>,
    },
    /// Pauses or resumes transfers.
    Pause {
        /// `false` resumes them.
        #[serde(with = "MessageSince::<4>")]
        pause: bool,
    },
    /// Creates a bucket, or changes its settings.
    ConfigureBucket {
        /// The bucket name.
        #[serde(with = "MessageSince::<4>")]
        name: Name,
        /// Whether the bucket must be new (or else a conflict), must exist (or else not found), or may be
        /// either.
        expects: BucketExpects,
        /// The settings to change.
        patch: Box<BucketConfigPatch>,
    },
    /// Deletes a bucket and its data. Its id is never reused, even by a new bucket of the same name.
    DeleteBucket {
        /// An id rather than a name, so that a concurrently recreated bucket is not deleted.
        #[serde(with = "MessageSince::<4>")]
        bucket: BucketId,
    },
    /// Starts an anti-entropy repair between the receiving node and the other owners of its partitions.
    Repair(#[serde(with = "MessageSince::<4>")] Scope),
    /// Makes the receiving node read and verify its stored records.
    Verify(#[serde(with = "MessageSince::<4>")] Scope),
    /// Deletes quarantined records on the receiving node.
    DropQuarantined {
        /// The records to delete.
        #[serde(with = "MessageSince::<4>")]
        keys: Vec<(BucketId, Key)>,
    },
    /// Starts hinted handoff on the receiving node now. Owners that are down are skipped.
    SendHints {
        /// Only hints for this owner.
        #[serde(with = "MessageSince::<4>")]
        owner: Option<NodeId>,
    },
    /// Drops the receiving node's hints for an unavailable owner.
    DropHints {
        /// The target of the hints.
        #[serde(with = "MessageSince::<4>")]
        owner: NodeId,
        /// If `false`, W other owners must first acknowledge each record. If `true`, hints are deleted
        /// unconditionally, which loses any acknowledged write that has no other copy.
        accepts_loss: bool,
    },
    /// Drains the receiving node: other nodes take over its work where they can, so that it can stop without
    /// affecting clients. A restart ends the drain.
    Drain {
        /// `false` returns the node to service.
        #[serde(with = "MessageSince::<4>")]
        drain: bool,
    },
    /// Changes the cluster-wide defaults.
    SetCluster {
        /// The expected current settings. A mismatch is a conflict.
        #[serde(with = "MessageSince::<4>")]
        before: ClusterConfig,
        /// The expected metadata version. A mismatch is a conflict; `None` accepts any version.
        version: Option<u64>,
        /// The new settings.
        after: ClusterConfig,
    },
    /// Revokes certificates permanently.
    Revoke {
        /// The certificates to revoke.
        #[serde(with = "MessageSince::<4>")]
        certificates: Vec<RevokedCertificate>,
    },
    /// Finishes an upgrade. Every member must then support this protocol, so rolling back is impossible.
    FinishUpgrade(#[serde(with = "MessageSince::<4>")] Protocol),
    /// Revokes the access token with this name.
    RevokeToken(#[serde(with = "MessageSince::<4>")] Name),
    /// Makes the node store and use this PEM certificate, with the key of [`Query::Renewal`].
    InstallCertificate(#[serde(with = "MessageSince::<4>")] String),
    /// Replaces the record of what cluster files have declared.
    Declare(#[serde(with = "MessageSince::<5>")] Declarations),
    /// Like [`Command::Init`], with [`ClusterConfig::local_quorums`].
    InitLocalQuorums(#[serde(with = "MessageSince::<5>")] Init),
}

impl Command {
    /// Stages changes of members and of the replication factor.
    pub fn stage(changes: Vec<Change>, replicas: Option<u8>) -> Self {
        Self::Stage(PlanQuery::new(changes, replicas))
    }
}
