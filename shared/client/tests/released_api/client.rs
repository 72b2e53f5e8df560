//! The released types of `dynamo-client`.

mod peer_cache {
    use dynamo_client::peer_cache::LastSeen;
    use dynamo_types::id::Name;
    use std::net::SocketAddr;

    released! { struct LastSeen {
        name: Name, address: SocketAddr, at_ms: Option<u64>, host: Option<String>, start: Option<String>,
    }}
}

mod conflicts {
    use dynamo_client::conflicts::{KnownConflict, NodeConflicts};
    use dynamo_client::error::ClientError;
    use dynamo_types::id::BucketId;
    use dynamo_types::key::Key;
    use dynamo_types::token::Token;
    use dynamo_types::wire::conflict::ConflictNote;
    use std::net::SocketAddr;

    released! { struct KnownConflict {
        token: Token, bucket: BucketId, key: Key, note: ConflictNote, known: Vec<(usize, ConflictNote)>,
    }}
    released! { struct NodeConflicts { address: SocketAddr, uncompared: Result<u32, ClientError> }}
}

mod error {
    use dynamo_client::error::{Attempt, AttemptError, Attempts, ClientError};
    use dynamo_client::profile::ProfileError;
    use dynamo_transport::error::LinkError;
    use dynamo_types::error::Failure;
    use dynamo_types::id::Name;
    use std::net::SocketAddr;
    use std::time::Duration;

    released! { enum ClientError {
        Profile(ProfileError), NoAddress, BadAddress { address: String, reason: String }, Endpoint(LinkError),
        NoNodeReachable { attempts: Attempts }, NotAuthorised { attempts: Attempts },
        UnknownBucket { name: Name, near: Vec<Name>, known: Vec<Name> },
        Failed { failure: Failure, attempts: Attempts }, NoAnswer { attempts: Attempts },
        OutcomeUnknown { attempts: Attempts }, UnexpectedResponse { address: SocketAddr, reason: String },
        NoRandomness(getrandom::Error),
    }}
    released! { enum AttemptError { Link(LinkError), Failure(Failure), Silent(Duration), UnexpectedResponse(String) }}
    released! { struct Attempt { node: String, cause: AttemptError }}
    released!(struct Attempts(Vec<Attempt>));
}

mod findings {
    use dynamo_client::findings::codes::Code;
    use dynamo_client::findings::{Finding, Risk, Severity, Step};

    released! { enum Severity { Critical, Warning, Note }}
    released! { struct Finding {
        severity: Severity, code: Code, node: Option<String>, what: String, evidence: Vec<String>,
        advice: &'static str, command: String, steps: Vec<Step>, risk: Option<Risk>, is_symptom: bool,
        since_ms: Option<u64>, until_ms: Option<u64>,
    }}
    released! { enum Step { Ctl(String), Shell { host: Option<String>, line: String } }}
    released! { enum Risk { Reversible(&'static str), Irreversible(&'static str) }}
}

mod findings_clocks {
    use dynamo_client::findings::clocks::WrongClock;
    use dynamo_types::id::Name;

    released! { struct WrongClock { node: Name, ahead_ms: i64, middle_ms: i64 }}
}

mod findings_codes {
    use dynamo_client::findings::codes::Code;

    released! { enum Code {
        NoQuorum, ShortQuorum, NoOverlap, Down, AllDown, Restarts, Refill, Unreachable, CutOff, Twin,
        EmptyMember, OldState, Refuses, Uncompared, Late, Clock, OwnClock, Drained, NotAdmitted, Stranger,
        Staged, Operation, Paused, Stalled, StalledTransfer, StalledRepair, Hints, ManySiblings, SiblingLimit,
        TruncatedClocks, DamagedRecords, ComparisonOverdue, Quarantine, Reaping, Disk, Skew, HotRange, HotKey,
        SlowReplica, Failures, Objective, Notice, CertificateEnds, AuthorityEnds, AuthorityChange, Upgrade,
    }}
}

mod findings_facts {
    use dynamo_client::findings::facts::{
        AuthorityFacts, Background, CertificateFacts, DiskTrend, Facts, NodeFacts, Recent, SelfReport,
    };
    use dynamo_client::findings::thresholds::Thresholds;
    use dynamo_client::findings::viewpoint::Viewpoint;
    use dynamo_types::id::{BucketId, Name, NodeId};
    use dynamo_types::map::Bucket;
    use dynamo_types::quorum::Quorum;
    use dynamo_types::token::PartitionId;
    use dynamo_types::wire::cluster::{PartitionView, Program, Revoked, Status};
    use dynamo_types::wire::look::{DrainStatus, PeerStatus, StoreStatus};
    use dynamo_types::wire::operation::{Operation, Transfer};
    use dynamo_types::wire::plan::Change;
    use dynamo_types::wire::protocol::Protocol;
    use dynamo_types::wire::repair::{Reaping, RepairStatus};
    use dynamo_types::wire::telemetry::Sample;
    use dynamo_types::wire::vitals::{Machine, Vitals};
    use std::net::SocketAddr;
    use std::path::PathBuf;

    released! { struct Facts {
        now_ms: u64, thresholds: Thresholds, siblings_max: u32, quorum: Quorum, strict: bool,
        state_version: u64, ring: Vec<PartitionView>, buckets: Vec<Bucket>, nodes: Vec<NodeFacts>,
        waiting: Vec<Name>, former: Vec<Name>, operation: Option<Operation>, operation_ended_ms: Option<u64>,
        is_paused: bool, certificates: Vec<CertificateFacts>, authorities: Vec<AuthorityFacts>,
        protocol: Protocol, bucket_ids: Vec<BucketId>, staged: Vec<Change>, viewpoint: Viewpoint,
    }}
    released! { struct NodeFacts {
        node: NodeId, name: Name, status: Status, replicas: u32, ideal_millireplicas: u64,
        told: Result<Box<SelfReport>, String>, background: Background,
    }}
    released! { struct Background {
        address: Option<SocketAddr>, machine: Option<Machine>, heard_ms: Option<u64>,
        is_heard_by_others: bool,
    }}
    released! { struct SelfReport {
        program: Option<Program>, state_version: Option<u64>, uptime_ms: u64, peers: Vec<PeerStatus>,
        partitions_owned: u32, partitions_compared: u32, lacking: Vec<PartitionId>, reaping: Reaping,
        store: StoreStatus, damaged_records: u64, drain: Option<DrainStatus>, repair: Option<RepairStatus>,
        transfers: Vec<Transfer>, recent: Recent, vitals: Option<Vitals>,
    }}
    released! { struct Recent {
        sum: Sample, disk: Option<DiskTrend>, ahead_ms: Option<i64>, failing_seconds: usize,
    }}
    released! { struct DiskTrend { over_ms: u64, lost_bytes: i64, steady_bytes: i64, own_bytes: i64 }}
    released! { struct CertificateFacts {
        whose: String, node: Option<Name>, file: PathBuf, until_ms: Option<u64>, authority: Option<String>,
        revoked: Option<Revoked>,
    }}
    released! { struct AuthorityFacts { name: String, file: PathBuf, since_ms: u64, until_ms: u64 }}
}

mod findings_thresholds {
    use dynamo_client::findings::thresholds::{Adjustment, Knob, NotAThreshold, Thresholds};
    use dynamo_client::findings::units::Unit;

    released! { struct Knob { name: &'static str, unit: Unit, default: u64, about: &'static str }}
    released! { enum NotAThreshold {
        Unknown { name: String, near: Option<String> },
        Value { name: &'static str, text: String, reason: String }, NoPair(String),
    }}
    released! { struct Adjustment { knob: &'static Knob, value: u64 }}
    released! { struct Thresholds {
        recent_ms: u64, compared_within_ms: u64, clock_difference_ms: u64, late_ms: u64, hints_age_ms: u64,
        conflicts_least: u64, conflicts_share_permille: u64, comparison_intervals_permille: u64,
        reaping_age_ms: u64, disk_runway_ms: u64, disk_urgent_ms: u64, disk_free_permille: u64,
        disk_trend_ms: u64, skew_permille: u64, skew_least_bytes: u64, hot_range_permille: u64,
        hot_ranges_least: u64, hot_rate: u64, hot_key_permille: u64, slow_permille: u64, slow_least_ms: u64,
        slow_answers_least: u64, objective_ms: u64, certificate_ends_ms: u64, certificate_urgent_ms: u64,
    }}
}

mod findings_units {
    use dynamo_client::findings::units::Unit;

    released! { enum Unit { Time, Bytes, Share, Times, Count, Rate }}
}

mod findings_viewpoint {
    use dynamo_client::findings::facts::{AuthorityFacts, CertificateFacts};
    use dynamo_client::findings::viewpoint::Viewpoint;
    use dynamo_client::peer_cache::LastSeen;
    use dynamo_types::id::NodeId;
    use dynamo_types::wire::vitals::CertificateSummary;
    use std::collections::BTreeMap;
    use std::path::PathBuf;

    released! { struct Viewpoint {
        host: String, utc_offset_s: i32, authority_dir: Option<PathBuf>, certificates: Vec<CertificateFacts>,
        authorities: Vec<AuthorityFacts>, issued: BTreeMap<NodeId, (PathBuf, CertificateSummary)>,
        last_seen: Vec<LastSeen>,
    }}
}

mod health {
    use dynamo_client::health::{Demand, PartitionHealth, Presence, Service};
    use dynamo_types::id::NodeId;
    use dynamo_types::token::PartitionId;

    released! { enum Presence { Up, Full, Down }}
    released! { struct Demand { r: u8, w: u8, strict: bool }}
    released! { enum Service { Owners, Fallbacks, Refused }}
    released! { struct PartitionHealth {
        partition: PartitionId, owners: Vec<NodeId>, missing: Vec<NodeId>, lacking: Vec<NodeId>,
        full: Vec<NodeId>, reads: Service, writes: Service,
    }}
}

mod keys {
    use dynamo_client::error::ClientError;
    use dynamo_client::keys::PartitionMissing;
    use dynamo_types::token::PartitionId;

    released! { struct PartitionMissing { partition: PartitionId, error: ClientError }}
}

mod options {
    use bytes::Bytes;
    use dynamo_client::options::{DeleteOptions, GetOptions, KeysOptions, PutOptions, UpdateOptions};
    use dynamo_types::context::Context;
    use dynamo_types::key::Key;
    use dynamo_types::level::Durability;
    use std::time::Duration;

    released! { struct GetOptions { r: Option<u8>, strict: Option<bool>, timeout: Option<Duration> }}
    released! { struct PutOptions {
        context: Option<Context>, w: Option<u8>, strict: Option<bool>, durability: Option<Durability>,
        time_to_live: Option<Duration>, timeout: Option<Duration>,
    }}
    released! { struct DeleteOptions {
        context: Option<Context>, w: Option<u8>, strict: Option<bool>, durability: Option<Durability>,
        timeout: Option<Duration>,
    }}
    released! { struct UpdateOptions { get: GetOptions, put: PutOptions, rounds_max: u32 }}
    released! { struct KeysOptions { prefix: Bytes, after: Option<Key>, timeout: Option<Duration> }}
}

mod profile {
    use dynamo_client::profile::{Pair, Profile, ProfileError};
    use dynamo_transport::credentials::CredentialsError;
    use dynamo_transport::identity::Role;
    use dynamo_types::id::Name;
    use std::io;
    use std::path::PathBuf;

    released! { enum ProfileError {
        NoHome, File { verb: &'static str, path: PathBuf, source: io::Error },
        Malformed { path: PathBuf, place: String, reason: String }, BadName(dynamo_types::id::NotAName),
        NoneCurrent { path: PathBuf, is_there: bool, names: Vec<Name> },
        Unknown { name: Name, path: PathBuf, names: Vec<Name> },
        NoCertificate { wanted: &'static str, roles: &'static [Role] }, Credentials(CredentialsError),
    }}
    released! { struct Pair { cert: PathBuf, key: PathBuf }}
    released! { struct Profile {
        addresses: Vec<String>, ca: PathBuf, protected: bool, admin: Option<Pair>, operator: Option<Pair>,
        client: Option<Pair>,
    }}
}

mod settings {
    use dynamo_client::settings::Settings;
    use std::time::Duration;

    released! { struct Settings {
        timeout: Duration, attempt_max: Duration, dial_max: Duration, quiet_max: Duration, rounds_max: u32,
        pause_min: Duration, avoid_min: Duration, avoid_max: Duration, spare_for: Duration,
        link: dynamo_transport::Settings,
    }}
}
