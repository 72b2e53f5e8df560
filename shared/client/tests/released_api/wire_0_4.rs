//! What release 0.4 added to `shared`.

mod clients {
    use dynamo_types::wire::clients::ClientErrors;

    released! { open struct ClientErrors { message: Option<String> }}
}

mod control {
    use dynamo_types::id::{BucketId, Name, NodeId, OperationId};
    use dynamo_types::key::Key;
    use dynamo_types::map::ClusterMap;
    use dynamo_types::wire::access::{AccessToken, Grant, SecretHash};
    use dynamo_types::wire::admin::{BucketExpects, Commit, Init, RevokedCertificate};
    use dynamo_types::wire::audit::AuditLine;
    use dynamo_types::wire::cluster::{ClusterView, RingView};
    use dynamo_types::wire::conflict::{ConflictsAsked, ConflictsPage};
    use dynamo_types::wire::control::{Command, Query, Report};
    use dynamo_types::wire::hint::HintsView;
    use dynamo_types::wire::node::NodeReport;
    use dynamo_types::wire::operation::Transfer;
    use dynamo_types::wire::options::TokenOptions;
    use dynamo_types::wire::plan::{Objective, Proposal};
    use dynamo_types::wire::protocol::Protocol;
    use dynamo_types::wire::repair::{QuarantinePage, RepairStatus, Scope};
    use dynamo_types::wire::replication::PlanQuery;
    use dynamo_types::wire::settings::{BucketConfig, BucketConfigPatch, ClusterConfig};
    use dynamo_types::wire::status::Whoami;
    use dynamo_types::wire::telemetry::{Page, Since};
    use std::collections::BTreeMap;

    released! { open enum Query {
        Whoami, Map, Status, Cluster, Ring, Propose { objective: Objective, moves_max: Option<u32> },
        Transfers, Telemetry(Since), Audit { after: u64, limit: u32 }, Conflicts(ConflictsAsked), Repair,
        Quarantine { after: Option<(BucketId, Key)>, limit: u32 }, Hints, Tokens, Settings, Buckets,
    }}
    released! { open enum Report {
        Whoami(Whoami), Map(Box<ClusterMap>), Status(Box<NodeReport>), Cluster(Box<ClusterView>),
        Ring(Box<RingView>), Proposals(Vec<Proposal>), Transfers(Vec<Transfer>), Telemetry(Box<Page>),
        Audit(Vec<AuditLine>), Conflicts(Box<ConflictsPage>), Repair(Box<RepairStatus>),
        Quarantine(Box<QuarantinePage>), Hints(Box<HintsView>), Tokens(Vec<(AccessToken, TokenOptions)>),
        Settings(ClusterConfig), Buckets(BTreeMap<BucketId, BucketConfig>),
    }}
    released! { open enum Command {
        AcknowledgeLoss, IssueToken((SecretHash, Grant, TokenOptions)), Init(Init), Stage(PlanQuery),
        Clear { numbers: Vec<u64> }, Commit(Commit), Cancel { operation: OperationId },
        Limit { bytes_per_second: Option<u64>, partitions_at_once: Option<u32> }, Pause { pause: bool },
        ConfigureBucket { name: Name, expects: BucketExpects, patch: Box<BucketConfigPatch> },
        DeleteBucket { bucket: BucketId }, Repair(Scope), Verify(Scope),
        DropQuarantined { keys: Vec<(BucketId, Key)> }, SendHints { owner: Option<NodeId> },
        DropHints { owner: NodeId, accepts_loss: bool }, Drain { drain: bool },
        SetCluster { before: ClusterConfig, version: Option<u64>, after: ClusterConfig },
        Revoke { certificates: Vec<RevokedCertificate> }, FinishUpgrade(Protocol), RevokeToken(Name),
    }}
}

mod error {
    use dynamo_types::error::{ErrorCode, Failure};
    use std::fmt::{Debug, Display};
    use std::hash::Hash;

    released! { impl ErrorCode {
        fn from_name(&str) -> Option<ErrorCode>;
        fn as_str(ErrorCode) -> &'static str;
    }}
    released! { impl Failure {
        fn kind(&Failure) -> ErrorCode;
    }}
    released! { open enum ErrorCode {
        Malformed, NotAuthorised, Waiting, UnknownBucket, ValueTooLong, BadQuorum, ContextForged,
        ContextForeign, QuorumNotMet, OutcomeUnknown, DeadlinePassed, StoreFailed, Full, Busy, Stopping,
        Conflict, Refused, PartitionUnreachable, NoMajority, Blocked, Left, TooManySiblings, SiblingsTooLarge,
        OverQuota, Unauthenticated, RateLimited, ConnectionLimit, RefusedCommand, Siblings, NotFound,
        PreconditionFailed, WrongType, NotAnInteger, Overflow, CollectionTooLarge, BucketKeepsSiblings,
        ScriptLimit, TlsHandshake, Other,
    }}
    released! { ErrorCode: Debug + Display + Copy + Ord + Hash }
    const _: &[ErrorCode] = ErrorCode::ALL;
    const _: &str = ErrorCode::Busy.as_str();
}

mod node {
    use dynamo_types::token::PartitionId;
    use dynamo_types::wire::node::{
        NodeReport, PeerLink, ProcessUsage, PurgeBlocker, SendQueue, StoreIntegrity, UnrecoveredLoss,
    };
    use dynamo_types::wire::repair::{Comparison, Reaping};
    use dynamo_types::wire::status::{Counters, DrainStatus, Liveness, StoreStatus, Whoami};
    use dynamo_types::wire::vitals::Vitals;
    use serde::Serialize;
    use serde::de::DeserializeOwned;
    use std::fmt::Debug;
    use std::net::SocketAddr;

    released! { open struct NodeReport {
        integrity: StoreIntegrity, process: ProcessUsage, whoami: Whoami, partitions_owned: u32,
        partitions_compared: u32, reaping: Reaping, store: StoreStatus, counters: Counters,
        drain: Option<DrainStatus>, comparisons: Vec<Comparison>, lacking: Vec<PartitionId>,
        background_percent: Option<u8>, vitals: Option<Box<Vitals>>,
    }}
    released! { impl NodeReport {
        fn is_measured(&NodeReport) -> bool;
    }}
    released! { open struct ProcessUsage {
        cpu_us: Option<u64>, disk_read_bytes: Option<u64>, disk_write_bytes: Option<u64>,
    }}
    released! { open struct StoreIntegrity {
        missing_path: Option<String>, corruptions: u64, last_corruption: Option<String>,
        loss: Option<UnrecoveredLoss>,
    }}
    released! { open struct UnrecoveredLoss { at_ms: Option<u64>, partitions: Vec<PartitionId> }}
    released! { open struct PeerLink {
        liveness: Liveness, since_ms: u64, hints: u64, state_version: Option<u64>,
        machines: Option<[SocketAddr; 2]>, purge_blocker: Option<PurgeBlocker>, queue: Option<SendQueue>,
    }}
    released! { open struct SendQueue { delay_us: u64, full_seconds: u64, expired: u64 }}
    released! { open enum PurgeBlocker { Unreachable, NoResponse }}
    released! { ProcessUsage: Debug + Copy + Default + Eq + Serialize + DeserializeOwned }
    released! { StoreIntegrity: Debug + Clone + Default + Eq + Serialize + DeserializeOwned }
    released! { UnrecoveredLoss: Debug + Clone + Default + Eq + Serialize + DeserializeOwned }
    released! { SendQueue: Debug + Copy + Default + Eq + Serialize + DeserializeOwned }
    released! { PurgeBlocker: Debug + Copy + Eq + Serialize + DeserializeOwned }
}

mod options {
    use dynamo_types::wire::options::TokenOptions;

    released! { open struct TokenOptions { denies_flush: bool }}
}

mod scan {
    use dynamo_types::wire::scan::Scan;

    released! { open struct Scan { prefix: Vec<u8> }}
}

mod settings {
    use dynamo_types::id::Name;
    use dynamo_types::level::Durability;
    use dynamo_types::map::ConflictPolicy;
    use dynamo_types::wire::background::BackgroundSettings;
    use dynamo_types::wire::options::Quota;
    use dynamo_types::wire::settings::{BucketConfig, BucketConfigPatch, ClusterConfig};
    use dynamo_types::wire::types::CollectionLimits;
    use serde::Serialize;
    use serde::de::DeserializeOwned;
    use std::collections::BTreeSet;
    use std::fmt::Debug;

    released! { open struct ClusterConfig {
        r: u8, w: u8, strict: bool, durability: Durability, value_bytes_max: u64, siblings_max: u32,
        background: Option<BackgroundSettings>, no_primary_zones: Option<BTreeSet<Name>>,
    }}
    released! { open struct BucketConfig {
        name: Name, r: Option<u8>, w: Option<u8>, strict: Option<bool>, durability: Option<Durability>,
        conflict_policy: ConflictPolicy, value_bytes_max: Option<u64>, time_to_live_ms: Option<u64>,
        siblings_max: Option<u32>, quota: Quota, linearizable: bool, collection_limits: CollectionLimits,
    }}
    released! { open struct BucketConfigPatch {
        r: Option<Option<u8>>, w: Option<Option<u8>>, strict: Option<Option<bool>>,
        durability: Option<Option<Durability>>, conflict_policy: Option<ConflictPolicy>,
        value_bytes_max: Option<Option<u64>>, time_to_live_ms: Option<Option<u64>>,
        siblings_max: Option<Option<u32>>, quota_bytes: Option<Option<u64>>, quota_keys: Option<Option<u64>>,
        linearizable: Option<bool>, collection_entries_max: Option<Option<u64>>,
        collection_bytes_max: Option<Option<u64>>,
    }}
    released! { impl BucketConfigPatch {
        fn apply(&BucketConfigPatch, &BucketConfig) -> BucketConfig;
    }}
    released! { ClusterConfig: Debug + Clone + Default + Eq + Serialize + DeserializeOwned }
    released! { BucketConfig: Debug + Clone + Eq + Serialize + DeserializeOwned }
    released! { BucketConfigPatch: Debug + Clone + Default + Eq + Serialize + DeserializeOwned }
}

mod status {
    use dynamo_types::wire::status::{
        CompactionStatus, Counters, DrainStatus, Liveness, StoreStatus, Whoami,
    };

    released! { Whoami: Default }
    const _: fn(CompactionStatus, Counters, DrainStatus, Liveness, StoreStatus) = |_, _, _, _, _| ();
}

mod types {
    use dynamo_types::wire::types::CollectionLimits;
    use serde::Serialize;
    use serde::de::DeserializeOwned;
    use std::fmt::Debug;

    released! { open struct CollectionLimits { entries: Option<u64>, bytes: Option<u64> }}
    released! { CollectionLimits: Debug + Copy + Default + Eq + Serialize + DeserializeOwned }
}

mod update {
    use dynamo_types::error::ErrorCode;
    use dynamo_types::wire::update::OperationError;

    released! { impl OperationError {
        fn kind(OperationError) -> ErrorCode;
    }}
}
