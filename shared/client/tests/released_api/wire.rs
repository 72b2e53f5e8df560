//! The released types of `dynamo_types::wire`.

mod root {
    use dynamo_types::wire::{NotAMessage, Plane};

    released! { enum Plane { Peer, Client, Look, Admin }}
    released! { enum NotAMessage {
        Malformed { what: &'static str, reason: String }, Trailing { what: &'static str, bytes: usize },
    }}
}

mod access {
    use dynamo_types::id::Name;
    use dynamo_types::wire::access::{AccessToken, Grant};

    released! { struct Grant { name: Name, buckets: Vec<Name>, is_read_only: bool }}
    released! { struct AccessToken { grant: Grant, issued_ms: u64, issued_by: String }}
}

mod admin {
    use dynamo_types::id::{BucketId, Name, NodeId, OperationId, PlanId};
    use dynamo_types::key::Key;
    use dynamo_types::level::Durability;
    use dynamo_types::map::{ClusterSettings, ConflictPolicy};
    use dynamo_types::quorum::Quorum;
    use dynamo_types::token::Partitions;
    use dynamo_types::wire::access::{Grant, SecretHash};
    use dynamo_types::wire::admin::{
        Admin, BucketExpects, BucketPatch, Commit, Done, Init, InitMember, RevokedCertificate,
    };
    use dynamo_types::wire::plan::Change;
    use dynamo_types::wire::protocol::Protocol;
    use dynamo_types::wire::repair::Scope;
    use std::net::SocketAddr;

    released! { enum Admin {
        Init(Init), Stage { changes: Vec<Change> }, Clear { numbers: Vec<u64> }, Commit(Commit),
        Cancel { operation: OperationId },
        Limit { bytes_per_second: Option<u64>, partitions_at_once: Option<u32> }, Pause { pause: bool },
        SetBucket { name: Name, expects: BucketExpects, patch: Box<BucketPatch> },
        DeleteBucket { bucket: BucketId }, Repair(Scope), Verify(Scope),
        DropQuarantined { keys: Vec<(BucketId, Key)> }, SendHints { owner: Option<NodeId> },
        DropHints { owner: NodeId, accepts_loss: bool }, Drain { drain: bool },
        SetCluster { before: ClusterSettings, version: Option<u64>, after: ClusterSettings },
        Revoke { certificates: Vec<RevokedCertificate> }, FinishUpgrade(Protocol),
        IssueToken((SecretHash, Grant)), RevokeToken(Name),
    }}
    released! { struct RevokedCertificate { serial: String, holder: Option<String> }}
    released! { enum BucketExpects { Absent, Present, Either }}
    released! { struct BucketPatch {
        r: Option<Option<u8>>, w: Option<Option<u8>>, strict: Option<Option<bool>>,
        durability: Option<Option<Durability>>, conflict_policy: Option<ConflictPolicy>,
        value_bytes_max: Option<Option<u64>>, time_to_live_ms: Option<Option<u64>>,
        siblings_max: Option<Option<u32>>,
    }}
    released! { struct Commit { plan: PlanId, insist: bool, without_majority: Option<Vec<Change>> }}
    released! { struct Init {
        name: Name, quorum: Quorum, partitions: Partitions, strict: bool, durability: Durability,
        value_bytes_max: u64, buckets: Vec<Name>, members: Vec<InitMember>,
    }}
    released! { struct InitMember { node: NodeId, name: Name, address: SocketAddr, zone: Name, weight: u32 }}
    released! { enum Done {
        Initialised { version: u64 }, Staged { version: u64, numbers: Vec<u64> },
        Cleared { version: u64, numbers: Vec<u64> }, Committed { version: u64, operation: OperationId },
        Cancelling { version: u64 }, Set { version: u64 },
        BucketSet { version: u64, id: BucketId, is_new: bool }, BucketDeleted { version: u64 }, Begun,
        Dropped { records: u64 },
    }}
}

mod audit {
    use dynamo_types::wire::audit::{AuditEntry, AuditEvent, AuditKind, AuditLine, Break};

    released! { struct AuditLine { sequence: u64, text: String }}
    released! { struct AuditEntry<u8> {
        sequence: u64, previous: String, at: String, at_ms: u64, event: AuditEvent<u8>,
    }}
    released! { struct AuditEvent<u8> {
        kind: AuditKind, who: Option<String>, serial: Option<String>, from: Option<String>, what: String,
        request: Option<u8>, of: Option<u64>, state_before: Option<u64>, state_after: Option<u64>,
        outcome: Option<String>, detail: Option<String>, times: Option<u64>,
    }}
    released! { enum AuditKind { Asked, Answered, Refused, Note }}
    released! { enum Break {
        NotALine { sequence: u64 }, Gap { sequence: u64, expected: u64 }, OtherLineBefore { sequence: u64 },
    }}
}

mod client {
    use dynamo_types::context::Context;
    use dynamo_types::error::Failure;
    use dynamo_types::id::{BucketId, NodeId, RequestId};
    use dynamo_types::key::{Key, Value};
    use dynamo_types::level::Durability;
    use dynamo_types::map::{ClusterMap, ConflictPolicy};
    use dynamo_types::token::PartitionId;
    use dynamo_types::wire::client::{
        Answer, ClockEntry, Get, Got, Keys, KeysPage, Listed, Listing, Put, Request, Response, Sibling, Verb,
        Written,
    };
    use dynamo_types::wire::conflict::Circumstances;
    use dynamo_types::wire::trace::{Trace, Traced};
    use std::sync::Arc;

    released! { struct Request {
        id: RequestId, sent_ms: u64, timeout_ms: u32, verb: Verb, sent_once: Vec<RequestId>,
    }}
    released! { enum Verb {
        Get(Get), Put(Put), Keys(Keys), Map { known_version: u64 }, Trace(Traced), Listing(Listing),
    }}
    released! { struct Get { bucket: BucketId, key: Key, r: Option<u8>, strict: Option<bool> }}
    released! { struct Put {
        bucket: BucketId, key: Key, value: Option<Value>, context: Option<Context>, w: Option<u8>,
        strict: Option<bool>, durability: Option<Durability>, time_to_live_ms: Option<u64>,
    }}
    released! { struct Keys { bucket: BucketId, partition: PartitionId, after: Option<Key>, limit: u32 }}
    released! { struct Listing {
        bucket: BucketId, partitions: Vec<PartitionId>, after: Option<Key>, limit: u32,
    }}
    released! { struct Response {
        state_version: u64, is_draining: bool, result: Result<Answer, Failure>, retry_after_ms: Option<u64>,
    }}
    released! { enum Answer {
        Got(Got), Written(Written), Keys(KeysPage), Map(Option<Arc<ClusterMap>>), Traced(Box<Trace>),
        Listed(Listed),
    }}
    released! { struct Got { context: Context, siblings: Vec<Sibling>, clock: Vec<ClockEntry>, replicas: u8 }}
    released! { struct Sibling {
        value: Option<Value>, dot: ClockEntry, wall_ms: u64, expires_ms: Option<u64>, policy: ConflictPolicy,
        circumstances: Circumstances,
    }}
    released! { struct ClockEntry { actor: u64, node: Option<NodeId>, counter: u64, wall_ms: u64 }}
    released! { struct Written {
        context: Option<Context>, siblings: u32, siblings_max: u32, replicas: u8, fallbacks: u8,
        durability: Durability,
    }}
    released! { struct KeysPage { keys: Vec<Key>, next: Option<Key> }}
    released! { struct Listed {
        keys: Vec<(PartitionId, Vec<Key>)>, unlisted: Vec<PartitionId>,
        next: Option<(PartitionId, Option<Key>)>,
    }}
}

mod cluster {
    use dynamo_types::id::{Boot, ClusterId, Name, NodeId, OperationId};
    use dynamo_types::quorum::Quorum;
    use dynamo_types::token::PartitionId;
    use dynamo_types::wire::cluster::{
        ClusterView, NodeView, PartitionView, Phase, Program, Revoked, RingChange, RingView, Status,
        TransferLimits,
    };
    use dynamo_types::wire::look::Liveness;
    use dynamo_types::wire::operation::Operation;
    use dynamo_types::wire::plan::{Change, Staged};
    use dynamo_types::wire::protocol::Protocol;
    use std::net::SocketAddr;

    released! { enum Status { Waiting, Joining, Active, Leaving, Lost, Left }}
    released! { struct ClusterView {
        cluster: ClusterId, name: Name, lineage: String, version: u64, ring_version: u64, quorum: Quorum,
        partitions: u32, nodes: Vec<NodeView>, staged: Vec<Staged>, operations: Vec<Operation>,
        limits: TransferLimits, history: Vec<RingChange>, revoked: Vec<Revoked>, protocol: Protocol,
    }}
    released! { struct Revoked { serial: String, holder: Option<String>, at_ms: u64, by: String }}
    released! { struct NodeView {
        node: NodeId, name: Name, address: SocketAddr, zone: Name, weight: u32, status: Status,
        liveness: Option<Liveness>, since_ms: u64, replicas: u32, first_replicas: u32,
        ideal_millireplicas: u64, state_version: Option<u64>, boot: Option<Boot>, is_draining: bool,
        stored_bytes: Option<u64>, disk_free_bytes: Option<u64>, program: Option<Program>,
    }}
    released! { struct Program { version: String, speaks: Protocol }}
    released! { struct TransferLimits { bytes_per_second: u64, partitions_at_once: u32, is_paused: bool }}
    released! { struct RingChange {
        ring_version: u64, at_ms: u64, author: String, operation: Option<OperationId>, changes: Vec<Change>,
        replicas_moved: u32, before: Vec<(PartitionId, Vec<NodeId>)>,
    }}
    released! { struct RingView { ring_version: u64, partitions: Vec<PartitionView> }}
    released! { struct PartitionView { owners: Vec<NodeId>, next: Option<Vec<NodeId>>, phase: Phase }}
    released! { enum Phase { Old, Joint, Handover }}
}

mod conflict {
    use dynamo_types::id::BucketId;
    use dynamo_types::key::Key;
    use dynamo_types::wire::conflict::{
        Cause, Circumstances, Conflict, ConflictNote, ConflictsAsked, ConflictsPage,
    };

    released! { struct Circumstances { blind: bool, apart: bool, truncated: bool }}
    released! { enum Cause { TruncatedClock, Split, NoContext, ConcurrentClients }}
    released! { struct ConflictNote {
        siblings: u32, tombstones: u32, bytes: u64, since_ms: u64, newest_ms: u64, cause: Cause,
    }}
    released! { struct ConflictsAsked {
        bucket: Option<BucketId>, prefix: Vec<u8>, siblings_min: u32, since_ms: Option<u64>,
        until_ms: Option<u64>, after: Option<(BucketId, Key)>, limit: u32,
    }}
    released! { struct Conflict { bucket: BucketId, key: Key, note: ConflictNote }}
    released! { struct ConflictsPage {
        conflicts: Vec<Conflict>, next: Option<(BucketId, Key)>, uncompared: u32,
    }}
}

mod frame {
    use bytes::Bytes;
    use dynamo_types::wire::frame::{Frame, Kind, NotAFrame};

    released! { enum Kind { Ask, Answer, Tell, Refusal }}
    released! { struct Frame { kind: Kind, correlation: u64, payload: Bytes }}
    released! { enum NotAFrame { TooLong { bytes: usize, max: usize }, TooShort(usize), UnknownKind(u8) }}
}

mod hint {
    use dynamo_types::id::NodeId;
    use dynamo_types::wire::hint::{HintDrop, HintsKept, HintsView};

    released! { struct HintsView { kept: Vec<HintsKept>, drops: Vec<HintDrop> }}
    released! { struct HintsKept {
        owner: NodeId, count: u64, bytes: Option<u64>, kept_ms: u64, is_older: bool, delivered: Option<u64>,
    }}
    released! { struct HintDrop {
        owner: NodeId, accepts_loss: bool, started_ms: u64, ended_ms: Option<u64>, forgotten: u64, stays: u64,
        reason: Option<String>,
    }}
}

mod look {
    use dynamo_types::id::{Boot, BucketId, ClusterId, Name, NodeId};
    use dynamo_types::key::Key;
    use dynamo_types::map::ClusterMap;
    use dynamo_types::token::PartitionId;
    use dynamo_types::wire::access::AccessToken;
    use dynamo_types::wire::audit::AuditLine;
    use dynamo_types::wire::cluster::{ClusterView, RingView};
    use dynamo_types::wire::conflict::{ConflictsAsked, ConflictsPage};
    use dynamo_types::wire::hint::HintsView;
    use dynamo_types::wire::look::{
        CompactionStatus, Counters, DrainStatus, Liveness, Look, NodeStatus, PeerStatus, Seen, StoreStatus,
        Whoami,
    };
    use dynamo_types::wire::operation::Transfer;
    use dynamo_types::wire::plan::{Change, Objective, Plan, Proposal};
    use dynamo_types::wire::protocol::Protocol;
    use dynamo_types::wire::repair::{Comparison, QuarantinePage, Reaping, RepairStatus};
    use dynamo_types::wire::telemetry::{Page, Since};
    use dynamo_types::wire::vitals::Vitals;
    use std::net::SocketAddr;

    released! { enum Look {
        Whoami, Map, Status, Cluster, Ring, Plan { changes: Vec<Change> },
        Propose { objective: Objective, moves_max: Option<u32> }, Transfers, Telemetry(Since),
        Audit { after: u64, limit: u32 }, Conflicts(ConflictsAsked), Repair,
        Quarantine { after: Option<(BucketId, Key)>, limit: u32 }, Hints, Tokens(()),
    }}
    released! { enum Seen {
        Whoami(Whoami), Map(Box<ClusterMap>), Status(Box<NodeStatus>), Cluster(Box<ClusterView>),
        Ring(Box<RingView>), Plan(Box<Plan>), Proposals(Vec<Proposal>), Transfers(Vec<Transfer>),
        Telemetry(Box<Page>), Audit(Vec<AuditLine>), Conflicts(Box<ConflictsPage>), Repair(Box<RepairStatus>),
        Quarantine(Box<QuarantinePage>), Hints(Box<HintsView>), Tokens(Vec<AccessToken>),
    }}
    released! { struct Whoami {
        cluster: ClusterId, node: NodeId, name: Name, address: SocketAddr, zone: Name, boot: Boot,
        state_version: Option<u64>, program: String, serial: Option<String>, speaks: Protocol,
    }}
    released! { enum Liveness { Up, Suspect, Down }}
    released! { struct NodeStatus {
        whoami: Whoami, uptime_ms: u64, peers: Vec<PeerStatus>, partitions_owned: u32,
        partitions_compared: u32, reaping: Reaping, store: StoreStatus, counters: Counters,
        drain: Option<DrainStatus>, comparisons: Vec<Comparison>, lacking: Vec<PartitionId>,
        background_percent: Option<u8>, vitals: Option<Box<Vitals>>,
    }}
    released! { struct DrainStatus { since_ms: u64, coordinating: u64, hints: u64 }}
    released! { struct PeerStatus {
        node: NodeId, liveness: Liveness, since_ms: u64, hints: u64, state_version: Option<u64>,
        machines: Option<[SocketAddr; 2]>,
    }}
    released! { struct StoreStatus {
        records: u64, stored_bytes: u64, conflicts: u64, hints: u64, quarantined: u64, disk_used_bytes: u64,
        disk_free_bytes: u64, refuses_writes: Option<String>, compaction: CompactionStatus,
    }}
    released! { struct CompactionStatus {
        running: u32, ended: u64, ended_ms: u64, flushes_waiting: u32, journals: u32,
    }}
    released! { struct Counters {
        gets: u64, puts: u64, failures: u64, refused_requests: u64, refused_connections: u64,
        malformed_frames: u64, siblings_made: u64, read_repairs: u64, hints_kept: u64, hints_delivered: u64,
        fallback_puts: u64, duplicate_requests: u64, lww_losses: u64, superseded_overflow: u64,
        damaged_records: u64, uncompared_answers: u64, misplaced_requests: u64, transferred_records: u64,
        transferred_bytes: u64, swept_records: u64, hints_rerouted: u64, exchanges: u64,
        repaired_records: u64, reaped_records: u64, retired_entries: u64, truncated_entries: u64,
        sibling_refusals: u64, outdated_records: u64, quarantined_records: u64, dropped_records: u64,
    }}
}

mod operation {
    use dynamo_types::id::{NodeId, OperationId, PlanId};
    use dynamo_types::token::PartitionId;
    use dynamo_types::wire::operation::{Operation, OperationState, Transfer, TransferStage};
    use dynamo_types::wire::plan::{Author, Change};

    released! { enum OperationState { Running, Cancelling, Done, Cancelled }}
    released! { struct Operation {
        id: OperationId, plan: PlanId, changes: Vec<Change>, author: Author, started_ms: u64,
        ended_ms: Option<u64>, state: OperationState, partitions: u32, waiting: u32, joint: u32,
        handed_over: u32, settled: u32, dropping: Vec<NodeId>, stalled: Option<String>,
    }}
    released! { struct Transfer {
        partition: PartitionId, operation: OperationId, source: Option<NodeId>, target: NodeId,
        stage: TransferStage, records: u64, bytes: u64, bytes_expected: u64, stage_ms: u64,
    }}
    released! { enum TransferStage {
        Queued, Fencing, Filling, Paused, Stalled { reason: String }, Filled, Verifying, Dropping,
    }}
}

mod plan {
    use dynamo_types::id::{ClusterId, Name, NodeId, PlanId};
    use dynamo_types::token::PartitionId;
    use dynamo_types::wire::plan::{
        Author, Blocker, Change, Move, Objective, Pair, Plan, Proposal, Share, Staged,
    };

    released! { enum Change {
        Join { node: Name, weight: u32, zone: Option<Name> }, Leave { node: Name },
        Replace { node: Name, by: Name }, Remove { node: Name }, Weight { node: Name, weight: u32 },
        Zone { node: Name, zone: Name, is_new: bool },
    }}
    released! { struct Author { name: String, serial: String }}
    released! { struct Staged { number: u64, change: Change, author: Author, staged_ms: u64 }}
    released! { struct Plan {
        id: PlanId, cluster: ClusterId, base_ring_version: u64, changes: Vec<Change>, shares: Vec<Share>,
        pairs: Vec<Pair>, moves: Vec<Move>, replicas_moved: u32, replicas_moved_least: u32,
        time_ms: Option<u64>, live_replicas_least: u8, live_replicas_examples: Vec<PartitionId>,
        zoned_before: u32, zoned_after: u32, skew_before_permille: u32, skew_after_permille: u32,
        blockers: Vec<Blocker>, warnings: Vec<String>,
    }}
    released! { struct Share {
        node: NodeId, name: Name, zone: Name, weight_before: u32, weight_after: u32, replicas_before: u32,
        replicas_after: u32, replicas_in: u32, replicas_out: u32, bytes_in: u64, bytes_out: u64,
        disk_peak_bytes: Option<u64>, disk_free_bytes: Option<u64>,
    }}
    released! { struct Pair { source: NodeId, target: NodeId, partitions: u32, bytes: u64 }}
    released! { struct Move { partition: PartitionId, before: Vec<NodeId>, after: Vec<NodeId> }}
    released! { struct Blocker {
        node: Option<Name>, code: String, reason: String, partitions: Vec<PartitionId>, may_insist: bool,
    }}
    released! { enum Objective { Load, Bytes, Moves }}
    released! { struct Proposal { title: String, why: String, plan: Plan }}
}

mod protocol {
    use dynamo_types::wire::protocol::{Protocol, TooOld};

    released! { struct TooOld { needs: Protocol, spoken: Protocol }}
}

mod repair {
    use dynamo_types::id::{BucketId, NodeId};
    use dynamo_types::key::{Key, Value};
    use dynamo_types::token::PartitionId;
    use dynamo_types::wire::repair::{
        Comparison, ComparisonPurpose, HeldUp, QuarantinePage, Quarantined, QuarantinedValue, Reaping,
        RepairStatus, Round, Scope, Task, TaskKind,
    };

    released! { struct Scope {
        bucket: Option<BucketId>, partition: Option<PartitionId>, peer: Option<NodeId>,
    }}
    released! { enum TaskKind { Repair, Verify }}
    released! { struct Task {
        kind: TaskKind, scope: Scope, started_ms: u64, ended_ms: Option<u64>, total: u32, done: u32,
        records: u64, bytes: u64, damaged: u64, refilled: u64, leaves_mended: u64, stalled: Option<String>,
    }}
    released! { struct RepairStatus {
        tasks: Vec<Task>, interval_ms: u64, rounds: Vec<Round>, comparisons: Vec<Comparison>,
        reaping: Reaping, quarantined: u64,
    }}
    released! { struct Comparison { peer: NodeId, purpose: ComparisonPurpose, partitions: u32, age_ms: u64 }}
    released! { enum ComparisonPurpose { CatchUp, Fill, Verify, Scheduled, Invited, Demanded }}
    released! { struct Round {
        peer: NodeId, partitions: u32, ended_ms_ago: Option<u64>, differed: u32, records: u64,
    }}
    released! { struct Reaping { waiting: u64, waiting_ms: u64, held_up: Vec<HeldUp> }}
    released! { struct HeldUp { node: Option<NodeId>, reason: String }}
    released! { struct Quarantined {
        bucket: BucketId, key: Key, at_ms: u64, values: Vec<QuarantinedValue>, bytes: u64,
    }}
    released! { struct QuarantinedValue { value: Option<Value>, wall_ms: u64, expires_ms: Option<u64> }}
    released! { struct QuarantinePage { records: Vec<Quarantined>, next: Option<(BucketId, Key)> }}
}

mod telemetry {
    use bytes::Bytes;
    use dynamo_types::id::{Boot, BucketId, NodeId};
    use dynamo_types::token::Token;
    use dynamo_types::wire::look::{Counters, Liveness, StoreStatus};
    use dynamo_types::wire::operation::Transfer;
    use dynamo_types::wire::repair::Comparison;
    use dynamo_types::wire::telemetry::{
        AnswerSample, Cursor, Histogram, HotKey, NotAHistogram, OperationSample, OtherSample, Packed, Page,
        PeerSample, RangeSample, Resolution, SampleWith, Since, Start, StateSample, StoredRange,
    };

    released! { enum Resolution { Second, Ten }}
    released! { struct Cursor { boot: Boot, sequence: u64 }}
    released! { enum Start { Oldest, Newest(u32), After(Cursor), Time(u64) }}
    released! { struct Since { resolution: Resolution, start: Start }}
    released! { struct Packed { sequence: u64, wall_ms: u64, body: Bytes }}
    released! { struct Page {
        node: NodeId, boot: Boot, resolution: Resolution, oldest: u64, newest: u64, reached: u64,
        has_more: bool, samples: Vec<Packed>,
    }}
    released! { struct NotAHistogram { place: usize }}
    released! { struct SampleWith<u8> {
        sequence: u64, wall_ms: u64, seconds: u32, gap_seconds: u64, late_us: u64, gets: OperationSample,
        puts: OperationSample, peers: u8, peers_left_out: u64, ranges: Vec<RangeSample>,
        stored: Vec<StoredRange>, hottest: Vec<HotKey>, counters: Counters, envelopes_dropped: u64,
        state: Option<StateSample>,
    }}
    released! { struct OperationSample {
        done: u64, failed: u64, unknown: u64, bytes: u64, latencies: Histogram, in_vain: Histogram,
        ranks: Vec<Histogram>,
    }}
    released! { struct PeerSample { node: NodeId, gets: AnswerSample, puts: AnswerSample }}
    released! { struct AnswerSample { latencies: Histogram, decided: u64 }}
    released! { struct RangeSample { range: u8, gets: u64, puts: u64, read_bytes: u64, written_bytes: u64 }}
    released! { struct StoredRange { range: u8, records: u64, bytes: u64 }}
    released! { struct HotKey {
        bucket: BucketId, token: Token, key: Bytes, key_bytes: u32, per_kilosecond: u64,
        puts_per_kilosecond: u64, bytes_per_second: u64,
    }}
    released! { struct StateSample {
        state_version: u64, ring_version: u64, others: u32, noted: Vec<OtherSample>, partitions_owned: u32,
        partitions_compared: u32, store: StoreStatus, transfers: Vec<Transfer>, transfers_total: u32,
        comparisons: Vec<Comparison>, is_draining: bool, calls_under_way: u32, resident_bytes: Option<u64>,
        telemetry_bytes: u64,
    }}
    released! { struct OtherSample {
        node: NodeId, liveness: Liveness, since_ms: u64, hints: u64, hints_ms: u64,
        state_version: Option<u64>,
    }}
}

mod trace {
    use dynamo_types::error::Failure;
    use dynamo_types::id::NodeId;
    use dynamo_types::level::Durability;
    use dynamo_types::wire::client::{ClockEntry, Get, Got, Put, Written};
    use dynamo_types::wire::trace::{Trace, TraceEvent, TraceStep, Traced, TracedAnswer};

    released! { enum Traced { Get(Get), Put(Put) }}
    released! { struct Trace {
        coordinator: NodeId, owners: Vec<NodeId>, needed: u8, events: Vec<TraceEvent>,
        result: Result<TracedAnswer, Failure>,
    }}
    released! { enum TracedAnswer { Got(Got), Written(Written) }}
    released! { struct TraceEvent { at_us: u64, node: NodeId, step: TraceStep }}
    released! { enum TraceStep {
        Asked { stands_in_for: Option<NodeId> },
        Answered {
            clock: Vec<ClockEntry>, dots: Vec<ClockEntry>, same: bool, counts: bool, note: Option<String>,
        },
        Minted { dot: Option<ClockEntry>, clock: Vec<ClockEntry> },
        Stored { stands_in_for: Option<NodeId>, durability: Durability, counts: bool },
        Failed { reason: String }, Quorum { reached: u8 }, Repaired, Hinted,
    }}
}

mod vitals {
    use dynamo_types::id::NodeId;
    use dynamo_types::wire::conflict::Conflict;
    use dynamo_types::wire::vitals::{
        Absentee, CertificateSummary, DiskReading, Episode, EpisodeKind, LastWords, Loss, Machine, Vitals,
    };

    released! { struct Vitals {
        wall_ms: u64, machine: Machine, absentees: Vec<Absentee>, episodes: Vec<Episode>,
        disk: Vec<DiskReading>, crowded: Vec<Conflict>, sync_us: u64, adopted_ms: u64,
    }}
    released! { struct Machine {
        host: String, pid: u32, unit: Option<String>, start: Vec<String>, data_dir: String,
        certificate_file: String, key_file: String, certificate: CertificateSummary, disk_free_bytes_min: u64,
        is_disk_full: bool, loss: Option<Loss>, last_words: Option<LastWords>,
    }}
    released! { struct CertificateSummary { serial: String, issuer: String, until_ms: u64 }}
    released! { enum LastWords { Stopped, Failed(String) }}
    released! { enum Loss { Empty, OldCopy, Incomplete }}
    released! { struct Absentee { node: NodeId, heard_ms: u64, machine: Option<Machine> }}
    released! { struct Episode { kind: EpisodeKind, from_ms: u64, until_ms: Option<u64> }}
    released! { enum EpisodeKind {
        Pause, Refill(Loss), RefusedWrites, SlowDisk, Restart { node: NodeId, was_stopped: bool },
    }}
    released! { struct DiskReading { at_ms: u64, free_bytes: u64, used_bytes: u64 }}
}
