//! The envelopes of the client plane. They grow by new variants and by new [`Options`].

mod batch;

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::error::Failure;
use crate::id::RequestId;
use crate::map::{ClusterMap, ConflictPolicy};
use crate::wire::client::{Get, Got, Put, Written};
use crate::wire::conditional::UpdateTrace;
use crate::wire::conflict::Circumstances;
use crate::wire::inspect::Inspection;
use crate::wire::protocol::{InfoSince, Never, Protocol};
use crate::wire::scan::{DigestPage, RecordPage, RecordScan, Scan, ScanPage};
use crate::wire::trace::{Trace, Traced};
use crate::wire::update::{Update, Updated};
pub use batch::{BATCH_ITEMS_MAX, BatchItem, BatchOutcome};

/// A client request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Request {
    /// The request id, which retries reuse (rule P3).
    pub id: RequestId,
    /// The client's wall clock at the first attempt, in Unix milliseconds (rule P5).
    pub sent_ms: u64,
    /// The client's remaining timeout, in milliseconds.
    pub timeout_ms: u32,
    /// The operation.
    pub verb: Verb,
    /// Earlier puts that succeeded on this node at their only attempt
    /// ([`SentOnce`](crate::sent_once::SentOnce)).
    pub sent_once: Vec<RequestId>,
    /// Request modifiers.
    pub options: Options,
}

impl Request {
    /// A request with default options.
    pub fn new(id: RequestId, sent_ms: u64, timeout_ms: u32, verb: Verb) -> Self {
        Self { id, sent_ms, timeout_ms, verb, sent_once: Vec::new(), options: Options::default() }
    }

    /// Accounts for a wait, after which this much of the timeout is left.
    pub fn shorten_to(&mut self, left_ms: u32) {
        let waited_ms = self.timeout_ms.saturating_sub(left_ms);
        self.options.age_ms = self.options.age_ms.saturating_add(waited_ms);
        self.timeout_ms = left_ms;
    }
}

/// Modifiers of a [`Request`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "independent flags")]
pub struct Options {
    /// How a put gets its last-writer-wins stamp.
    pub stamping: Stamping,
    /// A get that only watches for a change. It does not count as foreground load.
    pub is_poll: bool,
    /// A [`Verb::Map`] is answered only after the node has checked with other members that its metadata is current.
    pub confirms_metadata: bool,
    /// The sender can decode [sets and maps](super::types). Otherwise a get of one is refused, and a scan returns only its key.
    pub reads_collections: bool,
    /// The sender has given up on a put's first coordinator, so the next one must not wait for that node again. For an
    /// update, an earlier attempt has failed for another reason than load.
    pub has_failed_over: bool,
    /// How long ago a node first received the command, over all queues, hops and attempts. See [`LATE_MS`].
    #[serde(with = "InfoSince::<8>")]
    pub age_ms: u32,
    /// The sender also handles [`Answer::Outranked`] in response to [`Stamping::Above`].
    #[serde(with = "InfoSince::<8>")]
    pub repeats_rounds: bool,
    /// An earlier attempt of this put may have taken effect, so the record has to keep its id (rule P3). If that attempt
    /// succeeds after all, the sender still needs one with this flag to succeed, unless the bucket is last-writer-wins.
    #[serde(with = "InfoSince::<8>")]
    pub is_resent: bool,
    /// An earlier wait that dates the write as `age_ms` does, but does not make it late. Nodes set it.
    #[serde(with = "InfoSince::<8>")]
    pub queued_ms: u32,
}

/// A write of this age is *late*. It must not undo one that began this long after it (rule P22). The promise to users is
/// half a second, which leaves the rest for differences between the nodes' clocks.
pub const LATE_MS: u64 = 400;

impl From<Stamping> for Options {
    fn from(stamping: Stamping) -> Self {
        Self { stamping, ..Self::default() }
    }
}

/// How a put gets its last-writer-wins stamp (rule P5).
///
/// Only the sender knows that a request is still unanswered, so the sender decides on a higher stamp. A late duplicate then never
/// outranks the attempt that was acknowledged.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Stamping {
    /// The sender does not handle [`Answer::Outranked`], so the coordinator decides.
    #[default]
    Coordinator,
    /// First round: at this time, in Unix microseconds. The answer may be [`Answer::Outranked`].
    At(u64),
    /// Second round: above this stamp. It is the last, unless the key has changed its coordinator meanwhile.
    Above(Rank),
    /// Rewrites an existing version. It replaces the versions that its context covers, and nothing newer.
    Backdated(Origin),
}

/// A last-writer-wins stamp, which the sender only passes back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rank(pub u64, pub u32);

/// When and how a version was first written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Origin {
    /// The original write time, in Unix milliseconds.
    pub wall_ms: u64,
    /// The conflict policy to write it under.
    pub policy: ConflictPolicy,
    /// The conditions of the original write, which explain a conflict. If `None`, those of this write are recorded.
    pub circumstances: Option<Circumstances>,
}

impl Origin {
    /// Creates an origin.
    pub fn new(wall_ms: u64, policy: ConflictPolicy) -> Self {
        Self { wall_ms, policy, circumstances: None }
    }
}

/// The operations of the client plane.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Verb {
    /// Reads every sibling of a key (Dynamo §4.5).
    Get(Get),
    /// Writes a value or a tombstone.
    Put(Put),
    /// Retired.
    Retired2(Never),
    /// Fetches the [`ClusterMap`] if it is newer than the client's.
    Map {
        /// The version that the client has; 0 for none.
        known_version: u64,
    },
    /// Traces a get or a put.
    Trace(Traced),
    /// Retired.
    Retired5(Never),
    /// Lists a page of a token range from a quorum.
    Scan(Scan),
    /// Reads a page of records from a quorum.
    Records(RecordScan),
    /// Fetches the digests of the partitions that [`Verb::Records`] would read.
    Digests(RecordScan),
    /// Runs up to [`BATCH_ITEMS_MAX`] gets and puts concurrently.
    Batch(Vec<BatchItem>),
    /// Reads and changes one key atomically (rules P17, P18). Send it again only after a failure that changed nothing, never after silence.
    Update(Update),
    /// Traces an update.
    TraceUpdate(Update),
    /// Asks every reachable member what it stores for a key. The quorum of the [`Get`] is ignored.
    Inspect(Get),
}

/// The response to a [`Request`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Response {
    /// The version of the node's cluster metadata, so that a client notices a stale map.
    pub state_version: u64,
    /// The node is about to stop, so others should be asked first.
    pub is_draining: bool,
    /// The outcome.
    pub result: Result<Answer, Failure>,
    /// If the node is overloaded, the delay before a retry, in milliseconds.
    pub retry_after_ms: Option<u64>,
    /// The cluster's time as the node estimates it, in Unix milliseconds.
    pub wall_ms: Option<u64>,
    /// The coordinator's latency breakdown. Sent only between nodes.
    pub timing: Option<super::observed::slowlog::Timing>,
    /// The round-trip time from the node to its farthest peer in milliseconds, or 0 if that is below [`FAR_RTT_US`].
    pub farthest_rtt_ms: u32,
    /// Whether the error will outlast a prompt retry on this node.
    pub is_final: bool,
    /// Whether N, R and W apply within each zone, so that a client must stay in one.
    pub has_local_quorums: bool,
    /// The protocol that every member supports. From 8 on, a put may leave a silent node early (rules P3, P19).
    #[serde(with = "InfoSince::<8>")]
    pub cluster_protocol: Protocol,
}

/// The base round-trip time from which a link is *far*, in microseconds. Routing and timeouts ignore shorter distances.
pub const FAR_RTT_US: u64 = 5_000;

impl Response {
    /// A response that carries only an outcome.
    pub fn new(state_version: u64, result: Result<Answer, Failure>) -> Self {
        Self {
            state_version,
            is_draining: false,
            result,
            retry_after_ms: None,
            wall_ms: None,
            timing: None,
            farthest_rtt_ms: 0,
            is_final: false,
            has_local_quorums: false,
            cluster_protocol: Protocol::default(),
        }
    }
}

/// The result of a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Answer {
    /// The response to [`Verb::Get`].
    Got(Got),
    /// The response to [`Verb::Put`].
    Written(Written),
    /// Retired.
    Retired2(Never),
    /// The response to [`Verb::Map`]: the newer map, or `None` if the client's is the newest.
    Map(Option<Arc<ClusterMap>>),
    /// The response to [`Verb::Trace`].
    Traced(Box<Trace>),
    /// Retired.
    Retired5(Never),
    /// The response to a put with [`Stamping::At`]: a replica holds this higher stamp. Repeat the request
    /// with [`Stamping::Above`]. If that fails, the outcome is unknown.
    Outranked(Rank),
    /// The response to [`Verb::Scan`].
    Scanned(ScanPage),
    /// The response to [`Verb::Records`].
    Records(RecordPage),
    /// The response to [`Verb::Digests`].
    Digests(DigestPage),
    /// The response to [`Verb::Batch`], in the order of its items.
    Batch(Vec<BatchOutcome>),
    /// The response to [`Verb::Update`].
    Updated(Updated),
    /// The response to [`Verb::TraceUpdate`].
    UpdateTraced(Box<UpdateTrace>),
    /// The response to [`Verb::Inspect`].
    Inspected(Box<Inspection>),
}
