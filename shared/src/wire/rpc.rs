//! The envelopes of the client plane. They grow by new variants and by new [`Options`].
//!
//! In protocols 1 and 2 they encode exactly like the released types of the same names in [`client`](super::client).

mod batch;

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::error::Failure;
use crate::id::RequestId;
use crate::map::{ClusterMap, ConflictPolicy};
use crate::wire::client::{Get, Got, Keys, KeysPage, Listed, Listing, Put, Written};
use crate::wire::conditional::UpdateTrace;
use crate::wire::inspect::Inspection;
use crate::wire::protocol::{InfoSince, MessageSince};
use crate::wire::scan::{DigestPage, RecordPage, RecordScan, Scan, ScanPage};
use crate::wire::trace::{Trace, Traced};
use crate::wire::update::{Update, Updated};
pub use batch::{BATCH_ITEMS_MAX, BatchItem, BatchOutcome};

/// A request of a client.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Request {
    /// The same at every retry (rule P3).
    pub id: RequestId,
    /// The client's wall clock at the first attempt, in milliseconds since 1970 (rule P5).
    pub sent_ms: u64,
    /// How long the client still waits, in milliseconds.
    pub timeout_ms: u32,
    /// The operation.
    pub verb: Verb,
    /// Earlier puts that were sent to this node alone, once, and have succeeded ([`SentOnce`](crate::sent_once::SentOnce)).
    #[serde(with = "InfoSince::<2>")]
    pub sent_once: Vec<RequestId>,
    /// Older nodes serve the request without them.
    #[serde(with = "InfoSince::<3>")]
    pub options: Options,
}

impl Request {
    /// A request with default options.
    pub fn new(id: RequestId, sent_ms: u64, timeout_ms: u32, verb: Verb) -> Self {
        Self { id, sent_ms, timeout_ms, verb, sent_once: Vec::new(), options: Options::default() }
    }
}

/// Modifiers of a [`Request`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Options {
    /// How a put gets its last-writer-wins stamp.
    pub stamping: Stamping,
    /// A get that only watches for a change. It does not count as foreground load.
    pub is_poll: bool,
    /// A [`Verb::Map`] is answered only after the node has checked with other members that its metadata is current.
    pub confirms_metadata: bool,
    /// The sender can decode [sets and maps](super::types). Otherwise a get of one is refused, and a scan returns only its key.
    pub reads_collections: bool,
}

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
    /// First round: at this time, in microseconds since 1970. The answer may be [`Answer::Outranked`].
    At(u64),
    /// Second and last round: above this stamp.
    Above(Rank),
    /// An existing version is written again. It replaces what its context saw, and nothing newer.
    Backdated(Origin),
}

/// A last-writer-wins stamp, which the sender only passes back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rank(pub u64, pub u32);

/// When and how a version was first written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Origin {
    /// In milliseconds since 1970.
    pub wall_ms: u64,
    /// The conflict policy to write it under.
    pub policy: ConflictPolicy,
}

impl Origin {
    /// A version of this time and policy.
    pub fn new(wall_ms: u64, policy: ConflictPolicy) -> Self {
        Self { wall_ms, policy }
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
    /// Lists a page of one partition's keys, in token order.
    Keys(Keys),
    /// Fetches the [`ClusterMap`] if it is newer than the client's.
    Map {
        /// The version that the client has; 0 for none.
        known_version: u64,
    },
    /// Traces a get or a put.
    Trace(Traced),
    /// Lists a page of the keys of several partitions.
    Listing(#[serde(with = "MessageSince::<2>")] Listing),
    /// Lists a page of a token range from a quorum.
    Scan(#[serde(with = "MessageSince::<3>")] Scan),
    /// Reads a page of records from a quorum. Refused while a member speaks a protocol before 3.
    Records(#[serde(with = "MessageSince::<3>")] RecordScan),
    /// Fetches the digests of the partitions that [`Verb::Records`] would read. Refused in the same case.
    Digests(#[serde(with = "MessageSince::<3>")] RecordScan),
    /// Runs up to [`BATCH_ITEMS_MAX`] gets and puts concurrently.
    Batch(#[serde(with = "MessageSince::<3>")] Vec<BatchItem>),
    /// Reads and changes one key atomically (rules P17, P18). Send it again only after a failure that changed nothing, never after silence.
    Update(#[serde(with = "MessageSince::<3>")] Update),
    /// Traces an update.
    TraceUpdate(#[serde(with = "MessageSince::<3>")] Update),
    /// Asks every reachable member what it stores for a key. The quorum of the [`Get`] is ignored.
    Inspect(#[serde(with = "MessageSince::<3>")] Get),
}

/// The answer to a [`Request`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Response {
    /// The version of the node's cluster metadata, so that a client notices a stale map.
    pub state_version: u64,
    /// The node is about to stop, so others should be asked first.
    pub is_draining: bool,
    /// The outcome.
    pub result: Result<Answer, Failure>,
    /// The node is overloaded, and asks for a pause of so many milliseconds.
    #[serde(with = "InfoSince::<2>")]
    pub retry_after_ms: Option<u64>,
    /// The cluster's time as the node estimates it, in milliseconds since 1970.
    #[serde(with = "InfoSince::<3>")]
    pub wall_ms: Option<u64>,
    /// What the coordinator waited for. It travels between nodes only.
    #[serde(with = "InfoSince::<3>")]
    pub timing: Option<super::slowlog::Timing>,
    /// The round-trip time from the node to its farthest peer in milliseconds, or 0 if that is below [`FAR_RTT_US`].
    #[serde(with = "InfoSince::<3>")]
    pub farthest_rtt_ms: u32,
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
        }
    }
}

/// The result of a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Answer {
    /// To [`Verb::Get`].
    Got(Got),
    /// To [`Verb::Put`].
    Written(Written),
    /// To [`Verb::Keys`].
    Keys(KeysPage),
    /// To [`Verb::Map`]: the newer map, or `None` if the client's is the newest.
    Map(Option<Arc<ClusterMap>>),
    /// To [`Verb::Trace`].
    Traced(Box<Trace>),
    /// To [`Verb::Listing`].
    Listed(#[serde(with = "MessageSince::<2>")] Listed),
    /// To a put with [`Stamping::At`]: a replica holds this higher stamp. Repeat the request with [`Stamping::Above`]. If that fails,
    /// the outcome is unknown.
    Outranked(#[serde(with = "MessageSince::<3>")] Rank),
    /// To [`Verb::Scan`].
    Scanned(#[serde(with = "MessageSince::<3>")] ScanPage),
    /// To [`Verb::Records`].
    Records(#[serde(with = "MessageSince::<3>")] RecordPage),
    /// To [`Verb::Digests`].
    Digests(#[serde(with = "MessageSince::<3>")] DigestPage),
    /// To [`Verb::Batch`], in the order of its items.
    Batch(#[serde(with = "MessageSince::<3>")] Vec<BatchOutcome>),
    /// To [`Verb::Update`].
    Updated(#[serde(with = "MessageSince::<3>")] Updated),
    /// To [`Verb::TraceUpdate`].
    UpdateTraced(#[serde(with = "MessageSince::<3>")] Box<UpdateTrace>),
    /// To [`Verb::Inspect`].
    Inspected(#[serde(with = "MessageSince::<3>")] Box<Inspection>),
}
