//! Status and admin requests: a [`Query`] returns a [`Report`], and a [`Command`] changes the cluster or a node.
//!
//! Variants are encoded by position, so new ones go last. [`envelope`](super::envelope) encodes requests.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::access::{AccessToken, Grant, SecretHash};
use super::admin::{BucketExpects, Commit, Init, RevokedCertificate};
use super::audit::{AuditLine, BulkResolve, MassDeletion};
use super::balance::LoadReport;
use super::cluster::{ClusterView, RingView};
use super::conditional::ConditionalReport;
use super::conflict::{ConflictsAsked, ConflictsPage};
use super::hint::HintsView;
use super::node::{BackupRecord, ConfigurationReport, NodeReport, RenewalRequest};
use super::observed::background::BackgroundStatus;
use super::observed::checkup::{RepeatedWarning, StartCheck, StartFailure};
use super::observed::clients::ClientsReport;
use super::observed::evidence::Evidence;
use super::observed::slowlog::{SlowLogPage, SlowLogQuery};
use super::operation::Transfer;
use super::options::TokenOptions;
use super::plan::{Change, Objective, Plan, Proposal};
use super::protocol::{MessageSince, Never, Protocol};
use super::repair::{QuarantinePage, RepairStatus, Scope};
use super::replication::{PlanQuery, ReplicationReport};
use super::risk::LossRisk;
use super::scan::{RecordPage, RecordScan};
use super::service::ServiceReport;
use super::settings::{BucketConfig, BucketConfigPatch, ClusterConfig, Declarations};
use super::status::Whoami;
use super::telemetry::{Page, Since};
use super::usage::{LargestKeysPage, LargestKeysQuery, PartitionUsage, UsageReport};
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
    /// Retired.
    Retired0(Never),
    /// The node's background work.
    Background,
    /// Retired.
    Retired2(Never),
    /// Retired.
    Retired3(Never),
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
    DeletionStarting(MassDeletion),
    /// The node's identity. Available before the node has joined a cluster.
    Whoami,
    /// The cluster map.
    Map,
    /// The complete [`NodeReport`] of a member.
    Status,
    /// Members, waiting nodes, staged changes, operations and limits, as this node knows them.
    Cluster,
    /// Which nodes hold each partition, and in which phase it is.
    Ring,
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
    Tokens,
    /// The cluster-wide settings.
    Settings,
    /// The settings of all buckets.
    Buckets,
    /// The node's load by partition.
    Load {
        /// How far to look back, at most.
        seconds: u32,
    },
    /// The public key for the node's next certificate. It stays the same until that is installed or the node restarts.
    Renewal,
    /// What cluster files have declared.
    Declarations,
    /// Runs the node's start-up checks on its files as they are now, without side effects.
    StartCheck,
    /// The warnings and errors that keep repeating in the node's log.
    Warnings,
    /// The latest results and notes in the node's audit log. The response is a [`Report::Audit`].
    AuditTail,
    /// Adds a bulk resolve that is about to start to the audit log. Client certificates may send it.
    ResolveStarting(BulkResolve),
    /// Like [`Query::Map`], but a node that has been removed responds too.
    StoredMap,
    /// The live records in this node's own store and hints, without a quorum. A node that has been removed responds too.
    StoredRecords(RecordScan),
    /// How the node has served its own clients.
    Service {
        /// How far to look back, at most.
        seconds: u32,
    },
    /// Tells the node why the sender, another node, cannot start. The response is a [`Report::Recorded`].
    CannotStart(StartFailure),
    /// The node's purge epoch of each partition. It rises before tombstones are purged. A node that has been removed responds too.
    PurgeEpochs(#[serde(with = "MessageSince::<8>")] ()),
    /// The acknowledged writes that would be at risk if these members were lost.
    LossRisk(#[serde(with = "MessageSince::<8>")] Vec<NodeId>),
    /// A sample of the node's recent requests, and the history of its resources.
    Evidence(#[serde(with = "MessageSince::<8>")] ()),
}

/// The result of a [`Query`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Report {
    /// Retired.
    Retired0(Never),
    /// The response to [`Query::Background`].
    Background(BackgroundStatus),
    /// Retired.
    Retired2(Never),
    /// Retired.
    Retired3(Never),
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
    Whoami(Whoami),
    /// The response to [`Query::Map`].
    Map(Box<ClusterMap>),
    /// The response to [`Query::Status`].
    Status(Box<NodeReport>),
    /// The response to [`Query::Cluster`].
    Cluster(#[serde(deserialize_with = "super::protocol_7::cluster_view")] Box<ClusterView>),
    /// The response to [`Query::Ring`].
    Ring(Box<RingView>),
    /// The response to [`Query::Propose`], best first.
    Proposals(Vec<Proposal>),
    /// The response to [`Query::Transfers`], by partition.
    Transfers(Vec<Transfer>),
    /// The response to [`Query::Telemetry`].
    Telemetry(Box<Page>),
    /// The response to [`Query::Audit`], in order. Empty at the end of the log.
    Audit(Vec<AuditLine>),
    /// The response to [`Query::Conflicts`].
    Conflicts(Box<ConflictsPage>),
    /// The response to [`Query::Repair`].
    Repair(Box<RepairStatus>),
    /// The response to [`Query::Quarantine`].
    Quarantine(Box<QuarantinePage>),
    /// The response to [`Query::Hints`].
    Hints(Box<HintsView>),
    /// The response to [`Query::Tokens`].
    Tokens(Vec<(AccessToken, TokenOptions)>),
    /// The response to [`Query::Settings`].
    Settings(ClusterConfig),
    /// The response to [`Query::Buckets`].
    Buckets(BTreeMap<BucketId, BucketConfig>),
    /// The response to [`Query::Load`].
    Load(LoadReport),
    /// The response to [`Query::Renewal`].
    Renewal(RenewalRequest),
    /// The response to [`Query::Declarations`].
    Declarations(Declarations),
    /// The response to [`Query::StartCheck`].
    StartCheck(StartCheck),
    /// The response to [`Query::Warnings`].
    Warnings(Vec<RepeatedWarning>),
    /// The response to [`Query::StoredRecords`]. A corrupt record has no value.
    StoredRecords(RecordPage),
    /// The response to [`Query::Service`].
    Service(ServiceReport),
    /// The response to [`Query::PurgeEpochs`], indexed by partition.
    PurgeEpochs(#[serde(with = "MessageSince::<8>")] Vec<u64>),
    /// The response to [`Query::LossRisk`].
    LossRisk(#[serde(with = "MessageSince::<8>")] Option<LossRisk>),
    /// The response to [`Query::Evidence`].
    Evidence(#[serde(with = "MessageSince::<8>")] Box<Evidence>),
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
    StoredRecords: RecordPage, Service: ServiceReport, PurgeEpochs: Vec<u64>, LossRisk: Option<LossRisk>,
}

from_report! { |boxed| *boxed;
    Node | Status: NodeReport, Plan: Plan, Map: ClusterMap, Cluster: ClusterView, Ring: RingView,
    Telemetry: Page, Conflicts: ConflictsPage, Repair: RepairStatus, Quarantine: QuarantinePage,
    Hints: HintsView, Evidence: Evidence,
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
    /// Retired.
    Retired0(Never),
    /// Retired.
    Retired1(Never),
    /// Replaces a token's options, except [`TokenOptions::denies_flush`].
    SetToken {
        /// The token.
        name: Name,
        /// Its new options.
        options: TokenOptions,
    },
    /// Makes the node reload its configuration file.
    Reload,
    /// Retired.
    Retired4(Never),
    /// Makes the node stop reporting its [`UnrecoveredLoss`](super::node::UnrecoveredLoss).
    AcknowledgeLoss,
    /// Issues an access token whose secret has this hash.
    IssueToken((SecretHash, Grant, TokenOptions)),
    /// Bootstraps a cluster from uninitialised nodes with empty stores.
    Init(Init),
    /// Stages ring changes, all or none. The returned numbers are in the order of the fields.
    Stage(PlanQuery),
    /// Discards the staged changes with these numbers, or all of them if the list is empty.
    Clear {
        /// [`crate::wire::plan::Staged::number`].
        numbers: Vec<u64>,
    },
    /// Commits the plan of the staged changes, and starts moving partitions.
    Commit(Commit),
    /// Cancels a running operation. Partitions that were not handed over stay with their old owners.
    Cancel {
        /// The operation to cancel.
        operation: OperationId,
    },
    /// Changes the transfer limits with immediate effect. `None` keeps a limit unchanged.
    Limit {
        /// The maximum rate at which each node receives data. Zero is unlimited.
        bytes_per_second: Option<u64>,
        /// Maximum number of partitions that move concurrently in the cluster. At least 1.
        partitions_at_once: Option<u32>,
    },
    /// Pauses or resumes transfers.
    Pause {
        /// `false` resumes them.
        pause: bool,
    },
    /// Creates a bucket, or changes its settings.
    ConfigureBucket {
        /// The bucket name.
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
        bucket: BucketId,
    },
    /// Starts an anti-entropy repair between the receiving node and the other owners of its partitions.
    Repair(Scope),
    /// Makes the receiving node read and verify its stored records.
    Verify(Scope),
    /// Deletes quarantined records on the receiving node.
    DropQuarantined {
        /// The records to delete.
        keys: Vec<(BucketId, Key)>,
    },
    /// Starts hinted handoff on the receiving node now. Owners that are down are skipped.
    SendHints {
        /// Only hints for this owner.
        owner: Option<NodeId>,
    },
    /// Drops the receiving node's hints for an unavailable owner.
    DropHints {
        /// The target of the hints.
        owner: NodeId,
        /// If `false`, W other owners must first acknowledge each record. If `true`, hints are deleted
        /// unconditionally, which loses any acknowledged write that has no other copy.
        accepts_loss: bool,
    },
    /// Drains the receiving node: other nodes take over its work where they can, so that it can stop without
    /// affecting clients. A restart ends the drain.
    Drain {
        /// `false` returns the node to service.
        drain: bool,
    },
    /// Changes the cluster-wide defaults.
    SetCluster {
        /// The expected current settings. A mismatch is a conflict.
        before: ClusterConfig,
        /// The expected metadata version. A mismatch is a conflict; `None` accepts any version.
        version: Option<u64>,
        /// The new settings.
        after: ClusterConfig,
    },
    /// Revokes certificates permanently.
    Revoke {
        /// The certificates to revoke.
        certificates: Vec<RevokedCertificate>,
    },
    /// Finishes an upgrade. Every member must then support this protocol, so rolling back is impossible.
    FinishUpgrade(Protocol),
    /// Revokes the access token with this name.
    RevokeToken(Name),
    /// Makes the node store and use this PEM certificate, with the key of [`Query::Renewal`].
    InstallCertificate(String),
    /// Replaces the record of what cluster files have declared.
    Declare(Declarations),
    /// Like [`Command::Init`], with [`ClusterConfig::local_quorums`].
    InitLocalQuorums(Init),
    /// Stops reporting what the commits of these operations have put at risk.
    AcknowledgeRisks(#[serde(with = "MessageSince::<8>")] Vec<OperationId>),
}

impl Command {
    /// Stages changes of members and of the replication factor.
    pub fn stage(changes: Vec<Change>, replicas: Option<u8>) -> Self {
        Self::Stage(PlanQuery::new(changes, replicas))
    }
}
