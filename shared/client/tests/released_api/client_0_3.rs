//! What release 0.3 added to `dynamo-client` and `dynamo-transport`, and the methods that send requests.

mod admin {
    use dynamo_client::admin::Administrator;
    use dynamo_client::error::ClientError;
    use dynamo_client::profile::Profile;
    use dynamo_client::settings::Settings;
    use dynamo_transport::credentials::Credentials;
    use dynamo_types::wire::admin::{Admin, Done, Init};
    use dynamo_types::wire::control::Command;
    use dynamo_types::wire::replication::PlanQuery;
    use std::net::SocketAddr;
    use std::time::Duration;

    released! { impl Administrator {
        fn connect(&Profile).await -> Result<Administrator, ClientError>;
        fn connect_with(&[String], &Credentials, &Settings).await -> Result<Administrator, ClientError>;
        fn with_timeout(Administrator, Duration) -> Administrator;
        fn close(&Administrator, Duration).await -> ();
        fn addresses(&Administrator) -> &[SocketAddr];
        fn init(&Administrator, SocketAddr, Init).await -> Result<u64, ClientError>;
        fn ask(&Administrator, SocketAddr, &Admin).await -> Result<Done, ClientError>;
        fn ask_first_of(&Administrator, &[SocketAddr], &Admin).await -> Result<Done, ClientError>;
        fn command(&Administrator, &[SocketAddr], &Command).await -> Result<Done, ClientError>;
        fn stage(&Administrator, &[SocketAddr], PlanQuery).await -> Result<Done, ClientError>;
    }}
}

mod batch {
    use dynamo_client::batch::BatchWrite;
    use dynamo_client::client::Client;
    use dynamo_client::error::ClientError;
    use dynamo_client::options::{GetOptions, PutOptions};
    use dynamo_types::id::Name;
    use dynamo_types::key::{Key, Value};
    use dynamo_types::wire::client::{Got, Written};
    use dynamo_types::wire::rpc::Origin;

    released! { open struct BatchWrite {
        bucket: Name, key: Key, value: Option<Value>, options: PutOptions, origin: Option<Origin>,
        needs_first_owner: bool,
    }}
    released! { impl BatchWrite {
        fn new(Name, Key, Option<Value>, PutOptions) -> BatchWrite;
    }}
    released! { impl Client {
        fn get_batch(&Client, &[(Name, Key)], &GetOptions).await -> Vec<Result<Got, ClientError>>;
        fn get_any_batch(&Client, &[(Name, Key)], &GetOptions).await -> Vec<Result<Got, ClientError>>;
        fn write_batch(&Client, Vec<BatchWrite>).await -> Vec<Result<Written, ClientError>>;
    }}
}

mod poll {
    use dynamo_client::poll::Remembered;
    use dynamo_client::status::{Answers, Observer};
    use dynamo_types::wire::look::{Look, NodeStatus, Seen, Whoami};
    use dynamo_types::wire::operation::Transfer;
    use dynamo_types::wire::repair::RepairStatus;
    use dynamo_types::wire::telemetry::Since;
    use std::net::SocketAddr;
    use std::time::Duration;

    released! { impl Observer {
        fn ask_each(&Observer, &[(SocketAddr, Duration)], &Look).await -> Answers<Seen>;
        fn status_of_each(&Observer, &[(SocketAddr, Duration)]).await -> Answers<NodeStatus>;
        fn repair_of_each(&Observer, &[(SocketAddr, Duration)]).await -> Answers<RepairStatus>;
        fn whoami_of_each(&Observer, &[(SocketAddr, Duration)]).await -> Answers<Whoami>;
        fn transfers_of_each(&Observer, &[(SocketAddr, Duration)]).await -> Answers<Vec<Transfer>>;
        fn memory_of_each(&Observer, &[(SocketAddr, Duration)], Since).await -> Vec<Remembered>;
    }}
}

mod client {
    use dynamo_client::client::Client;
    use dynamo_client::error::ClientError;
    use dynamo_client::options::{DeleteOptions, GetOptions, PutOptions};
    use dynamo_client::profile::Profile;
    use dynamo_client::settings::Settings;
    use dynamo_transport::credentials::Credentials;
    use dynamo_types::id::Name;
    use dynamo_types::key::{Key, Value};
    use dynamo_types::map::ClusterMap;
    use dynamo_types::wire::client::{Got, Written};
    use dynamo_types::wire::rpc::Origin;
    use std::sync::Arc;
    use std::time::Duration;

    released! { impl Client {
        fn connect(&Profile).await -> Result<Client, ClientError>;
        fn connect_with(&[String], &Credentials, Settings).await -> Result<Client, ClientError>;
        fn prefer_zone(&Client, &Name) -> bool;
        fn farthest_rtt(&Client) -> Duration;
        fn map(&Client) -> Arc<ClusterMap>;
        fn close(&Client, Duration).await -> ();
        fn refresh(&Client).await -> Result<Arc<ClusterMap>, ClientError>;
        fn get(&Client, &Name, &Key, &GetOptions).await -> Result<Got, ClientError>;
        fn put(&Client, &Name, &Key, Value, &PutOptions).await -> Result<Written, ClientError>;
        fn put_backdated(&Client, &Name, &Key, Option<Value>, Origin, &PutOptions).await -> Result<Written, ClientError>;
        fn delete(&Client, &Name, &Key, &DeleteOptions).await -> Result<Written, ClientError>;
    }}
}

mod conditional {
    use dynamo_client::client::Client;
    use dynamo_client::conditional::{Conditional, ConditionalOptions};
    use dynamo_client::error::ClientError;
    use dynamo_types::id::Name;
    use dynamo_types::key::{Key, Value};
    use dynamo_types::wire::conditional::UpdateTrace;
    use dynamo_types::wire::update::{Operation, Precondition, Updated, Version};
    use std::time::Duration;

    released! { enum Conditional { Applied(Version), NotMet(Version) }}
    released! { open struct ConditionalOptions { time_to_live: Option<Duration>, timeout: Option<Duration> }}
    released! { impl Conditional {
        fn is_applied(Conditional) -> bool;
    }}
    released! { impl ConditionalOptions {
        fn with_time_to_live(ConditionalOptions, Duration) -> ConditionalOptions;
        fn with_timeout(ConditionalOptions, Duration) -> ConditionalOptions;
    }}
    released! { impl Client {
        fn put_if_absent(&Client, &Name, &Key, Value, &ConditionalOptions).await -> Result<Conditional, ClientError>;
        fn put_if(&Client, &Name, &Key, Value, Precondition, &ConditionalOptions).await -> Result<Conditional, ClientError>;
        fn delete_if(&Client, &Name, &Key, Precondition, &ConditionalOptions).await -> Result<Conditional, ClientError>;
        fn apply(&Client, &Name, &Key, Vec<Precondition>, Vec<Operation>, &ConditionalOptions).await -> Result<Updated, ClientError>;
        fn trace_apply(&Client, &Name, &Key, Vec<Precondition>, Vec<Operation>, &ConditionalOptions).await -> Result<UpdateTrace, ClientError>;
    }}
}

mod conflicts {
    use dynamo_client::conflicts::ConflictStream;
    use dynamo_client::status::Observer;
    use dynamo_types::wire::conflict::ConflictsAsked;
    use std::net::SocketAddr;
    use std::time::Duration;

    released! { impl Observer {
        fn conflicts_of_all(&Observer, &[SocketAddr], &ConflictsAsked) -> ConflictStream;
        fn conflicts_of_each(&Observer, &[(SocketAddr, Duration)], &ConflictsAsked) -> ConflictStream;
    }}
}

mod background {
    use dynamo_client::findings::background::Activity;

    released! { open struct Activity {
        work: String, nodes: Vec<String>, remaining: u64, unit: String, records_per_second: Option<u64>,
        bytes_per_second: Option<u64>, time_left_ms: Option<u64>, limit: String, limit_node: Option<String>,
        limit_p99_us: Option<u64>, reason: String,
    }}
}

mod keys {
    use bytes::Bytes;
    use dynamo_client::client::Client;
    use dynamo_client::error::ClientError;
    use dynamo_client::keys::{KeyStream, PartitionMissing, Record, RecordCursor, ScanOptions};
    use dynamo_client::options::{GetOptions, KeysOptions};
    use dynamo_types::id::{BucketId, Name};
    use dynamo_types::key::Key;
    use dynamo_types::token::{PartitionId, Token};
    use dynamo_types::wire::client::{Got, KeysPage};
    use dynamo_types::wire::scan::{Digest, RecordScan};
    use std::time::Duration;

    released! { open struct ScanOptions {
        prefix: Bytes, after: Option<Key>, partition: Option<PartitionId>, r: Option<u8>,
        timeout: Option<Duration>,
    }}
    released! { impl KeyStream {
        fn next_if_there(&mut KeyStream) -> Option<Result<Key, PartitionMissing>>;
        fn next(&mut KeyStream).await -> Option<Result<Key, PartitionMissing>>;
    }}
    released! { impl Client {
        fn scan(&Client, &Name, &ScanOptions).await -> Result<KeyStream, ClientError>;
        fn keys(&Client, &Name, &KeysOptions).await -> Result<KeyStream, ClientError>;
        fn keys_page(&Client, &Name, PartitionId, Option<Key>, Option<Duration>).await -> Result<KeysPage, ClientError>;
        fn keys_by_quorum(&Client, &Name, PartitionId, u8).await -> Result<Vec<Key>, ClientError>;
    }}
    released! { open struct Record { bucket: BucketId, key: Key, got: Result<Got, ClientError> }}
    released! { impl RecordCursor {
        fn position(&RecordCursor) -> Option<Token>;
        fn next_page(&mut RecordCursor).await -> Result<Vec<Record>, ClientError>;
    }}
    released! { impl Client {
        fn records(&Client, RecordScan, &GetOptions) -> RecordCursor;
        fn digests(&Client, RecordScan, Option<Duration>).await -> Result<Vec<Digest>, ClientError>;
    }}
}

mod largest {
    use dynamo_client::error::ClientError;
    use dynamo_client::largest::LargestKeys;
    use dynamo_types::wire::usage::KeySize;

    released! { open struct LargestKeys {
        keys: Vec<KeySize>, partitions_read: u32, error: Option<ClientError>,
    }}
}

mod look {
    use dynamo_client::error::ClientError;
    use dynamo_client::profile::Profile;
    use dynamo_client::settings::Settings;
    use dynamo_client::status::{Answers, Observer};
    use dynamo_transport::credentials::Credentials;
    use dynamo_transport::identity::Identity;
    use dynamo_types::id::BucketId;
    use dynamo_types::key::Key;
    use dynamo_types::map::ClusterMap;
    use dynamo_types::wire::cluster::{ClusterView, RingView};
    use dynamo_types::wire::control::{Query, Report};
    use dynamo_types::wire::look::{Look, NodeStatus, Seen, Whoami};
    use dynamo_types::wire::operation::Transfer;
    use dynamo_types::wire::plan::{Change, Objective, Plan, Proposal};
    use dynamo_types::wire::repair::{QuarantinePage, RepairStatus};
    use dynamo_types::wire::replication::{PlanQuery, ReplicationReport};
    use dynamo_types::wire::telemetry::{Page, Since};
    use std::net::SocketAddr;
    use std::time::Duration;

    released! { impl Observer {
        fn connect(&Profile).await -> Result<Observer, ClientError>;
        fn connect_with(&[String], &Credentials, &Settings).await -> Result<Observer, ClientError>;
        fn with_timeout(Observer, Duration) -> Observer;
        fn addresses(&Observer) -> &[SocketAddr];
        fn close(&Observer, Duration).await -> ();
        fn whoami(&Observer, SocketAddr).await -> Result<Whoami, ClientError>;
        fn map(&Observer, SocketAddr).await -> Result<ClusterMap, ClientError>;
        fn status(&Observer, SocketAddr).await -> Result<NodeStatus, ClientError>;
        fn telemetry(&Observer, SocketAddr, Since).await -> Result<Page, ClientError>;
        fn certificate_until(&Observer, SocketAddr).await -> Option<u64>;
        fn identity(&Observer, SocketAddr).await -> Option<Identity>;
        fn ask(&Observer, SocketAddr, Look).await -> Result<Seen, ClientError>;
        fn query(&Observer, SocketAddr, &Query).await -> Result<Report, ClientError>;
        fn ask_all(&Observer, &[SocketAddr], &Look).await -> Answers<Seen>;
        fn whoami_of_all(&Observer, &[SocketAddr]).await -> Answers<Whoami>;
        fn status_of_all(&Observer, &[SocketAddr]).await -> Answers<NodeStatus>;
        fn map_of_all(&Observer, &[SocketAddr]).await -> Answers<ClusterMap>;
        fn find_map(&Observer).await -> Result<ClusterMap, ClientError>;
        fn newest_cluster(&Observer, &[SocketAddr]).await -> Result<(ClusterView, Vec<SocketAddr>), ClientError>;
        fn map_of_any(&Observer, &[SocketAddr]).await -> Result<ClusterMap, ClientError>;
        fn ring_of_any(&Observer, &[SocketAddr]).await -> Result<RingView, ClientError>;
        fn plan_of_any(&Observer, &[SocketAddr], Vec<Change>).await -> Result<Plan, ClientError>;
        fn preview_of_any(&Observer, &[SocketAddr], PlanQuery).await -> Result<Plan, ClientError>;
        fn replication_of_any(&Observer, &[SocketAddr]).await -> Result<ReplicationReport, ClientError>;
        fn proposals_of_any(&Observer, &[SocketAddr], Objective, Option<u32>).await -> Result<Vec<Proposal>, ClientError>;
        fn transfers_of_all(&Observer, &[SocketAddr]).await -> Answers<Vec<Transfer>>;
        fn repair_of_all(&Observer, &[SocketAddr]).await -> Answers<RepairStatus>;
        fn quarantine(&Observer, SocketAddr, Option<(BucketId, Key)>, u32).await -> Result<QuarantinePage, ClientError>;
    }}
}

mod trace {
    use dynamo_client::client::Client;
    use dynamo_client::error::ClientError;
    use dynamo_client::options::{GetOptions, PutOptions};
    use dynamo_types::id::Name;
    use dynamo_types::key::{Key, Value};
    use dynamo_types::wire::trace::Trace;

    released! { impl Client {
        fn trace_get(&Client, &Name, &Key, &GetOptions).await -> Result<Trace, ClientError>;
        fn trace_get_any(&Client, &Name, &Key, &GetOptions).await -> Result<Trace, ClientError>;
        fn trace_put(&Client, &Name, &Key, Value, &PutOptions).await -> Result<Trace, ClientError>;
    }}
}

mod types {
    use dynamo_client::client::Client;
    use dynamo_client::error::ClientError;
    use dynamo_client::options::GetOptions;
    use dynamo_client::types::{ConvergentOptions, Counter, Map, Set, TypedError};
    use dynamo_types::error::Outcome;
    use dynamo_types::id::Name;
    use dynamo_types::key::{Key, Value};
    use dynamo_types::level::Durability;
    use dynamo_types::wire::client::Got;
    use dynamo_types::wire::conditional::UpdateTrace;
    use dynamo_types::wire::inspect::Inspection;
    use dynamo_types::wire::update::{Operation, OperationError, Updated};
    use std::collections::{BTreeMap, BTreeSet};
    use std::time::Duration;

    released! { open struct ConvergentOptions {
        r: Option<u8>, w: Option<u8>, strict: Option<bool>, durability: Option<Durability>,
        time_to_live: Option<Duration>, keeps_time_to_live: bool, timeout: Option<Duration>,
    }}
    released! { impl ConvergentOptions {
        fn with_r(ConvergentOptions, u8) -> ConvergentOptions;
        fn with_w(ConvergentOptions, u8) -> ConvergentOptions;
        fn with_strict(ConvergentOptions, bool) -> ConvergentOptions;
        fn with_durability(ConvergentOptions, Durability) -> ConvergentOptions;
        fn with_time_to_live(ConvergentOptions, Duration) -> ConvergentOptions;
        fn with_initial_time_to_live(ConvergentOptions, Duration) -> ConvergentOptions;
        fn with_timeout(ConvergentOptions, Duration) -> ConvergentOptions;
    }}
    released! { impl Client {
        fn apply_convergent(&Client, &Name, &Key, Vec<Operation>, &ConvergentOptions).await -> Result<Updated, ClientError>;
        fn trace_apply_convergent(&Client, &Name, &Key, Vec<Operation>, &ConvergentOptions).await -> Result<UpdateTrace, ClientError>;
    }}
    released! { impl Client {
        fn counter_at(&Client, &Name, &Key) -> Counter;
    }}
    released! { impl Counter {
        fn with_options(Counter, ConvergentOptions) -> Counter;
        fn increment(&Counter, i64).await -> Result<i64, TypedError>;
        fn get(&Counter).await -> Result<i64, TypedError>;
        fn delete(&Counter).await -> Result<(), TypedError>;
    }}
    released! { open enum TypedError { Request(ClientError), Rejected(OperationError) }}
    released! { impl TypedError {
        fn code(&TypedError) -> &'static str;
        fn outcome(&TypedError) -> Outcome;
        fn hint(&TypedError) -> Option<String>;
    }}
    released! { impl Client {
        fn map_at(&Client, &Name, &Key) -> Map;
    }}
    released! { impl Map {
        fn with_options(Map, ConvergentOptions) -> Map;
        fn fields(&Map).await -> Result<BTreeMap<Value, Value>, TypedError>;
        fn delete(&Map).await -> Result<(), TypedError>;
    }}
    released! { impl Client {
        fn get_any(&Client, &Name, &Key, &GetOptions).await -> Result<Got, ClientError>;
        fn inspect(&Client, &Name, &Key, Option<Duration>).await -> Result<Inspection, ClientError>;
    }}
    released! { impl Client {
        fn set_at(&Client, &Name, &Key) -> Set;
    }}
    released! { impl Set {
        fn with_options(Set, ConvergentOptions) -> Set;
        fn members(&Set).await -> Result<BTreeSet<Value>, TypedError>;
        fn delete(&Set).await -> Result<(), TypedError>;
    }}
}

mod zones {
    use dynamo_client::zones::{LinkState, Topology, Zone, ZoneLink};

    released! { open struct Topology { zones: Vec<Zone>, links: Vec<ZoneLink> }}
    released! { open struct Zone { name: String, nodes: Vec<String>, nodes_up: usize, hints: u64 }}
    released! { open struct ZoneLink {
        from: String, to: String, state: LinkState, rtt_us: Option<u64>, base_rtt_us: Option<u64>,
        sent_bytes_per_second: Option<u64>, hints: u64, hints_age_ms: Option<u64>, catch_up_partitions: u64,
    }}
    released! { open enum LinkState { Down, Partial, Up }}
}

mod connection {
    use dynamo_transport::connection::PathStats;
    use std::time::Duration;
    use tokio::time::Instant;

    released! { open struct PathStats {
        opened: Instant, sent: u64, lost: u64, mtu: u16, sent_bytes: u64, min_rtt: Duration, rtt: Duration,
    }}
}

mod findings {
    use dynamo_client::findings::Check;

    released! { open enum Check {
        NoQuorum, ShortQuorum, NoOverlap, Down, AllDown, Restarts, Refill, Unreachable, CutOff, Twin,
        EmptyMember, OldState, Refuses, Uncompared, Late, Clock, OwnClock, Drained, NotAdmitted, Stranger,
        Staged, Operation, Paused, Stalled, StalledTransfer, StalledRepair, Hints, ManySiblings, SiblingLimit,
        TruncatedClocks, DamagedRecords, ComparisonOverdue, Quarantine, Reaping, Disk, Skew, HotRange, HotKey,
        SlowReplica, Failures, Objective, Notice, CertificateEnds, AuthorityEnds, AuthorityChange, Upgrade,
        Flapping, LossyLink, MtuBlackHole, Connections, Descriptors, RejectedTokens, RejectedRequests, Quota,
        ClientErrors, StaleBackup, ReplicationFactor, PendingRestart, MixedReplication, ZoneDown,
        ZoneIsolated,
    }}
}
