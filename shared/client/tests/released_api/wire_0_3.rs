//! The types that release 0.3 added to `dynamo_types::wire`.

mod background {
    use dynamo_types::id::{Name, NodeId};
    use dynamo_types::wire::background::{BackgroundSettings, BackgroundStatus, Job, JobKind, Limit};

    released! { open struct BackgroundSettings {
        latency_objective_ms: u32, min_percent: u8, max_percent: u8,
    }}
    released! { open struct BackgroundStatus {
        node: NodeId, name: Name, percent: u8, p99_us: Option<u64>, limit: Limit, jobs: Vec<Job>,
    }}
    released! { open enum JobKind { Rebuild, Handoff, Transfer, Repair }}
    released! { open struct Job {
        kind: JobKind, remaining: u64, records_per_second: Option<u64>, bytes_per_second: Option<u64>,
        remaining_ms: Option<u64>, senders: Vec<NodeId>, limit: Limit,
    }}
    released! { open enum Limit {
        Hardware, Maximum { percent: u8 },
        Objective { p99_us: Option<u64>, objective_ms: u32, node: String },
        TransferRate { bytes_per_second: u64 }, Unreachable { node: String }, Paused,
    }}
}

mod clients {
    use dynamo_types::id::Name;
    use dynamo_types::wire::clients::{
        ClientErrors, ClientId, ClientStats, ClientsReport, Credential, Occurrences, Port, PortStats, Traffic,
    };
    use dynamo_types::wire::telemetry::Histogram;
    use std::net::IpAddr;

    released! { open enum Port { Quic, Http, Redis }}
    released! { open enum Credential { Anonymous, Certificate(Name), Token(Name), RevokedToken(Name), Other }}
    released! { open struct ClientId { credential: Credential, address: Option<IpAddr>, port: Port }}
    released! { open struct Traffic {
        requests: u64, errors: u64, rejected: u64, bytes_in: u64, bytes_out: u64,
    }}
    released! { open struct ClientStats {
        id: ClientId, connections: u64, total: Traffic, recent: Traffic, per_kilosecond: Traffic,
        latency: Histogram, bucket: Option<Name>, last_ms: u64,
    }}
    released! { open struct ClientErrors {
        client: ClientId, code: String, bucket: Option<Name>, command: Option<String>, total: u64,
        recent: u64, last_ms: u64,
    }}
    released! { open struct PortStats {
        port: Port, open: u64, max: Option<u64>, is_capped_by_descriptors: bool, accepted: u64,
        refused: Occurrences, accept_errors: Occurrences,
    }}
    released! { open struct Occurrences { total: u64, recent: u64, last_ms: u64 }}
    released! { open struct ClientsReport {
        now_ms: u64, started_ms: u64, recent_ms: u64, ports: Vec<PortStats>, clients: Vec<ClientStats>,
        errors: Vec<ClientErrors>, tokens_used: Vec<(Name, u64)>,
    }}
}

mod conditional {
    use dynamo_types::error::Failure;
    use dynamo_types::id::NodeId;
    use dynamo_types::wire::conditional::{
        ConditionalReport, ConditionalStats, RoundEvent, RoundPhase, RoundStep, UpdateTrace,
    };
    use dynamo_types::wire::telemetry::Histogram;
    use dynamo_types::wire::update::Updated;

    released! { open struct UpdateTrace {
        proposer: NodeId, owners: Vec<NodeId>, needed: u8, events: Vec<RoundEvent>,
        result: Result<Updated, Failure>,
    }}
    released! { open struct RoundEvent { at_us: u64, node: NodeId, phase: RoundPhase, step: RoundStep }}
    released! { open enum RoundPhase { Read, Prepare, Accept, Commit, Replicate }}
    released! { open enum RoundStep { Sent, Acknowledged, Failed(String), Majority, Retry(u64) }}
    released! { open struct ConditionalReport {
        total: ConditionalStats, recent: ConditionalStats, window_ms: u64,
    }}
    released! { open struct ConditionalStats {
        applied: u64, not_met: u64, reads: u64, failed: u64, unknown: u64, queued: u64, retries: u64,
        latency: Histogram,
    }}
}

mod control {
    use dynamo_types::id::{BucketId, Name};
    use dynamo_types::map::ClusterSettings;
    use dynamo_types::token::PartitionId;
    use dynamo_types::wire::admin::{BucketExpects, BucketPatch};
    use dynamo_types::wire::background::{BackgroundSettings, BackgroundStatus};
    use dynamo_types::wire::clients::ClientsReport;
    use dynamo_types::wire::conditional::ConditionalReport;
    use dynamo_types::wire::control::{Command, Query, Report, Tuning};
    use dynamo_types::wire::node::{BackupRecord, ConfigurationReport, NodeReport};
    use dynamo_types::wire::options::{BucketOptions, BucketOptionsPatch, TokenOptions};
    use dynamo_types::wire::plan::{Change, Plan};
    use dynamo_types::wire::replication::{PlanQuery, ReplicationReport};
    use dynamo_types::wire::slowlog::{SlowLogPage, SlowLogQuery};
    use dynamo_types::wire::usage::{LargestKeysPage, LargestKeysQuery, PartitionUsage, UsageReport};
    use std::collections::BTreeMap;

    type Received = dynamo_types::wire::control::Received<u8, Query>;

    released! { enum Received { Base(u8), Extension(Query) }}
    released! { open enum Query {
        Tuning, Background, BucketOptions, TokenOptions, BucketUsage, PartitionUsage(Vec<PartitionId>),
        LargestKeys(LargestKeysQuery), Conditional, Node, Configuration, BackupCompleted(BackupRecord),
        Clients, SlowLog(SlowLogQuery), Replication, Plan(PlanQuery),
    }}
    released! { open enum Report {
        Tuning(Tuning), Background(BackgroundStatus), BucketOptions(BTreeMap<BucketId, BucketOptions>),
        TokenOptions(BTreeMap<Name, TokenOptions>), BucketUsage(UsageReport), PartitionUsage(PartitionUsage),
        LargestKeys(LargestKeysPage), Conditional(ConditionalReport), Node(Box<NodeReport>),
        Configuration(ConfigurationReport), Recorded, Clients(ClientsReport), SlowLog(SlowLogPage),
        Replication(ReplicationReport), Plan(Box<Plan>),
    }}
    released! { open enum Command {
        Configure { version: Option<u64>, before: (ClusterSettings, Tuning), after: (ClusterSettings, Tuning) },
        SetBucket { name: Name, expects: BucketExpects, patch: Box<BucketPatch>, options: BucketOptionsPatch },
        SetToken { name: Name, options: TokenOptions }, Reload,
        StageReplicas { changes: Vec<Change>, replicas: u8 },
    }}
    released! { open struct Tuning { background: BackgroundSettings }}
}

mod inspect {
    use dynamo_types::id::NodeId;
    use dynamo_types::key::Value;
    use dynamo_types::wire::client::{ClockEntry, Sibling};
    use dynamo_types::wire::inspect::{Contribution, Element, Inspection, Replica, Stored, TtlChange};
    use dynamo_types::wire::types::DataType;
    use dynamo_types::wire::update::Contents;

    released! { open struct Inspection { replicas: Vec<Replica>, merged: Stored }}
    released! { open struct Replica {
        node: NodeId, is_owner: bool, is_current: bool, stored: Result<Stored, String>,
    }}
    released! { open struct Stored {
        data_type: Option<DataType>, contents: Contents, base: Vec<Sibling>, entries: Vec<Contribution>,
        ttl: Option<TtlChange>, clock: Vec<ClockEntry>, bytes: u64,
    }}
    released! { open struct Contribution { element: Element, dot: ClockEntry }}
    released! { open enum Element { Total(i128), Field(Value, Value), Member(Value) }}
    released! { open struct TtlChange { expires_ms: Option<u64>, dot: ClockEntry }}
}

mod node {
    use dynamo_types::id::NodeId;
    use dynamo_types::wire::look::CompactionStatus;
    use dynamo_types::wire::node::{
        BackupRecord, ConfigurationReport, NodeReport, Outage, OutageKind, PacketLoss, PeerLink, Probe,
        Reload, Setting,
    };

    released! { open struct NodeReport {
        wall_ms: u64, uptime_ms: u64, disk_used_bytes: u64, disk_free_bytes: u64, memory_bytes: Option<u64>,
        memory_limit_bytes: Option<u64>, descriptors_open: Option<u64>, descriptors_limit: Option<u64>,
        compaction: CompactionStatus, compaction_backlog: u64, peers: Vec<PeerLink>,
        backups: Vec<BackupRecord>, pending_restart: Vec<String>, reload_error: Option<String>,
    }}
    released! { open struct PeerLink {
        node: NodeId, name: String, rtt_us: Option<u64>, mtu: Option<u16>, recent: PacketLoss,
        total: PacketLoss, probe: Option<Probe>, outages: Vec<Outage>, outages_total: u64,
        crashes_total: u64, base_rtt_us: Option<u64>, sent_bytes: u64, sent_bytes_per_second: u64,
    }}
    released! { open struct PacketLoss { sent: u64, lost: u64, seconds: u64, lossy_seconds: u64 }}
    released! { open enum Probe { Passes, SmallOnly, NoAnswer }}
    released! { open struct Outage { kind: OutageKind, from_ms: u64, until_ms: Option<u64> }}
    released! { open enum OutageKind { Unreachable, Crash, Stopped }}
    released! { open struct BackupRecord {
        at_ms: u64, began_ms: u64, keys: u64, bytes: u64, is_partial: bool,
    }}
    released! { open struct ConfigurationReport {
        file: Option<String>, settings: Vec<Setting>, reload: Option<Reload>,
    }}
    released! { open struct Setting {
        name: String, value: String, pending: Option<String>, is_default: bool, is_reloadable: bool,
        is_per_node: bool,
    }}
    released! { open struct Reload { at_ms: u64, applied: Vec<String>, error: Option<String> }}
}

mod options {
    use dynamo_types::wire::options::{BucketOptions, BucketOptionsPatch, Quota, TokenOptions};
    use std::num::NonZeroU32;

    released! { open struct BucketOptions { quota: Quota, linearizable: bool }}
    released! { open struct Quota { bytes: Option<u64>, keys: Option<u64> }}
    released! { open struct BucketOptionsPatch {
        quota_bytes: Option<Option<u64>>, quota_keys: Option<Option<u64>>, linearizable: Option<bool>,
    }}
    released! { open struct TokenOptions { requests_per_second: Option<NonZeroU32> }}
}

mod replication {
    use dynamo_types::id::OperationId;
    use dynamo_types::quorum::Quorum;
    use dynamo_types::wire::plan::{Author, Change};
    use dynamo_types::wire::replication::{PlanQuery, ReplicasChange, ReplicationReport, StagedReplicas};
    use std::collections::BTreeMap;

    released! { open struct ReplicationReport {
        quorum: Quorum, staged: Option<StagedReplicas>, partitions: BTreeMap<Quorum, u32>,
        operations: BTreeMap<OperationId, ReplicasChange>,
    }}
    released! { open struct StagedReplicas { number: u64, replicas: u8, author: Author, staged_ms: u64 }}
    released! { open struct ReplicasChange { from: u8, to: u8 }}
    released! { open struct PlanQuery { changes: Vec<Change>, replicas: Option<u8> }}
}

mod rpc {
    use dynamo_types::error::Failure;
    use dynamo_types::id::RequestId;
    use dynamo_types::map::{ClusterMap, ConflictPolicy};
    use dynamo_types::wire::client::{Get, Got, Keys, KeysPage, Listed, Listing, Put, Written};
    use dynamo_types::wire::conditional::UpdateTrace;
    use dynamo_types::wire::inspect::Inspection;
    use dynamo_types::wire::rpc::{
        Answer, BatchItem, BatchOutcome, Options, Origin, Rank, Request, Response, Stamping, Verb,
    };
    use dynamo_types::wire::scan::{DigestPage, RecordPage, RecordScan, Scan, ScanPage};
    use dynamo_types::wire::trace::{Trace, Traced};
    use dynamo_types::wire::update::{Update, Updated};
    use std::sync::Arc;

    released! { open struct Request {
        id: RequestId, sent_ms: u64, timeout_ms: u32, verb: Verb, sent_once: Vec<RequestId>,
        options: Options,
    }}
    released! { open struct Options {
        stamping: Stamping, is_poll: bool, confirms_metadata: bool, reads_collections: bool,
    }}
    released! { open enum Stamping { Coordinator, At(u64), Above(Rank), Backdated(Origin) }}
    released! { open struct Origin { wall_ms: u64, policy: ConflictPolicy }}
    released! { open enum Verb {
        Get(Get), Put(Put), Keys(Keys), Map { known_version: u64 }, Trace(Traced), Listing(Listing),
        Scan(Scan), Records(RecordScan), Digests(RecordScan), Batch(Vec<BatchItem>), Update(Update),
        TraceUpdate(Update), Inspect(Get),
    }}
    released! { open struct Response {
        state_version: u64, is_draining: bool, result: Result<Answer, Failure>, retry_after_ms: Option<u64>,
        wall_ms: Option<u64>, timing: Option<dynamo_types::wire::slowlog::Timing>, farthest_rtt_ms: u32,
    }}
    released! { open enum Answer {
        Got(Got), Written(Written), Keys(KeysPage), Map(Option<Arc<ClusterMap>>), Traced(Box<Trace>),
        Listed(Listed), Outranked(Rank), Scanned(ScanPage), Records(RecordPage), Digests(DigestPage),
        Batch(Vec<BatchOutcome>), Updated(Updated), UpdateTraced(Box<UpdateTrace>),
        Inspected(Box<Inspection>),
    }}
    released! { open enum BatchItem { Get(Get), Put(RequestId, Stamping, Put) }}
    released! { open enum BatchOutcome {
        Got(Got), Written(Written), Outranked(Rank), Failed(Failure), Unknown,
    }}
}

mod scan {
    use dynamo_types::id::BucketId;
    use dynamo_types::key::Key;
    use dynamo_types::token::{PartitionId, Token};
    use dynamo_types::wire::client::Got;
    use dynamo_types::wire::scan::{
        Digest, DigestPage, RecordPage, RecordScan, Scan, ScanPage, ScannedRecord,
    };

    released! { open struct Scan {
        bucket: BucketId, first: Token, last: Token, seek: Option<Key>, limit: u32, r: Option<u8>,
    }}
    released! { open struct ScanPage { keys: Vec<Key>, next: Option<Token> }}
    released! { open struct RecordScan {
        buckets: Vec<BucketId>, prefix: Vec<u8>, first: Token, last: Token, limit: u32, r: Option<u8>,
        majority: bool,
    }}
    released! { open struct ScannedRecord { bucket: BucketId, key: Key, got: Option<Got> }}
    released! { open struct RecordPage { records: Vec<ScannedRecord>, next: Option<Token> }}
    released! { open struct Digest { partition: PartitionId, root: u128, reap_epoch: u64 }}
    released! { open struct DigestPage { digests: Vec<Digest>, next: Option<Token> }}
}

mod slowlog {
    use bytes::Bytes;
    use dynamo_types::id::{Name, NodeId};
    use dynamo_types::wire::clients::ClientId;
    use dynamo_types::wire::slowlog::{SlowLogPage, SlowLogQuery, SlowRequest, Timing};

    released! { open struct Timing {
        disk_us: u32, network_us: u32, replica: Option<NodeId>, forwarded_to: Option<NodeId>,
    }}
    released! { open struct SlowRequest {
        id: u64, at_ms: u64, node: String, client: ClientId, operation: String, bucket: Option<Name>,
        key: Option<Bytes>, key_bytes: u32, value_bytes: u64, total_us: u64, queue_us: u64, disk_us: u64,
        network_us: u64, replica: Option<String>, forwarded_to: Option<String>, error: Option<String>,
    }}
    released! { open struct SlowLogQuery { after: u64, from_ms: u64, to_ms: Option<u64>, limit: Option<u32> }}
    released! { open struct SlowLogPage {
        entries: Vec<SlowRequest>, cursor: u64, threshold_us: u64, total: u64,
    }}
}

mod types {
    use dynamo_types::key::Value;
    use dynamo_types::wire::types::{Collection, DataType};
    use std::collections::{BTreeMap, BTreeSet};

    released! { open enum DataType { String, Counter, Map, Set }}
    released! { open enum Collection { Set(BTreeSet<Value>), Map(BTreeMap<Value, Value>) }}
}

mod update {
    use dynamo_types::context::Context;
    use dynamo_types::id::BucketId;
    use dynamo_types::key::{Key, Value};
    use dynamo_types::level::Durability;
    use dynamo_types::wire::types::{Collection, DataType};
    use dynamo_types::wire::update::{
        Contents, Convergent, Expiry, Operation, OperationError, Output, Precondition, SetCondition,
        TtlCondition, Update, Updated, Version,
    };

    released! { open struct Update {
        bucket: BucketId, key: Key, preconditions: Vec<Precondition>, operations: Vec<Operation>,
        returns_contents: bool, is_all_or_nothing: bool, convergent: Option<Convergent>,
    }}
    released! { open struct Convergent {
        r: Option<u8>, w: Option<u8>, strict: Option<bool>, durability: Option<Durability>,
    }}
    released! { open enum Precondition { Absent, Present, OneOf(Vec<Version>), NoneOf(Vec<Version>) }}
    released! { open struct Updated {
        is_applied: bool, is_written: bool, results: Vec<Result<Output, OperationError>>, version: Version,
        context: Option<Context>, contents: Option<Contents>, now_ms: u64,
    }}
    released! { open enum Contents {
        Absent, Value(Value, Option<u64>), Siblings(usize), Collection(Collection, Option<u64>),
    }}
    released! { open enum Operation {
        Get, Exists, Length, GetRange(i64, i64), GetExpiry, Put(Value, Expiry), Delete,
        Set { value: Value, expiry: Option<Expiry>, condition: SetCondition, returns_old: bool },
        Expire(Expiry, TtlCondition), GetAndExpire(Expiry), Increment(i64), IncrementFloat(Value),
        Append(Value), SetRange(u64, Value), Type, Replace(Collection, Expiry), AddMembers(Vec<Value>),
        RemoveMembers(Vec<Value>), PopMembers { count: u64, seed: u64 }, Members, HasMembers(Vec<Value>),
        CountMembers, SetFields(Vec<(Value, Value)>), SetFieldIfAbsent(Value, Value),
        RemoveFields(Vec<Value>), IncrementField(Value, i64), IncrementFieldFloat(Value, Value), Fields,
        GetFields(Vec<Value>), CountFields,
    }}
    released! { open enum SetCondition { Always, Absent, Present, Equals(Value) }}
    released! { open enum Expiry { BucketDefault, Never, After(u64), At(u64) }}
    released! { open enum TtlCondition { Always, HasNoTtl, HasTtl, Later, Earlier, HasTtlAndEarlier }}
    released! { open enum Output {
        Absent, Flag(bool), Integer(i64), Value(Value), Expires(Option<u64>), Type(DataType),
        Members(Vec<Value>), Flags(Vec<bool>), Fields(Vec<(Value, Value)>), Values(Vec<Option<Value>>),
    }}
    released! { open enum OperationError {
        Siblings(usize), NotAnInteger, Overflow, NotAFloat, NotFinite, TooLong { bytes: u64, max: u64 },
        Unsupported, WrongType(DataType), FieldNotAnInteger, FieldNotAFloat,
        TooManyEntries { entries: u64, max: u64 }, CollectionTooLarge { bytes: u64, max: u64 },
        BucketKeepsSiblings,
    }}
}

mod usage {
    use dynamo_types::id::{BucketId, Name};
    use dynamo_types::key::Key;
    use dynamo_types::token::PartitionId;
    use dynamo_types::wire::options::BucketOptions;
    use dynamo_types::wire::usage::{
        BucketUsage, KeySize, LargestKeysPage, LargestKeysQuery, PartitionUsage, Usage, UsageReport,
    };
    use std::collections::BTreeMap;

    released! { open struct Usage { keys: u64, bytes: u64, expiring: u64 }}
    released! { open struct UsageReport { buckets: Vec<BucketUsage>, is_estimate: bool }}
    released! { open struct BucketUsage { id: BucketId, name: Name, usage: Usage, options: BucketOptions }}
    released! { open struct PartitionUsage { buckets: BTreeMap<BucketId, Usage>, is_estimate: bool }}
    released! { open struct LargestKeysQuery {
        partition: PartitionId, limit: u16, bucket: Option<BucketId>, bytes_min: u64,
        after: Option<(BucketId, Key)>,
    }}
    released! { open struct LargestKeysPage { keys: Vec<KeySize>, next: Option<(BucketId, Key)> }}
    released! { open struct KeySize { bucket: BucketId, key: Key, bytes: u64, siblings: u64 }}
}
