//! Traces and statistics of per-key consensus, which decides updates and all requests in a linearizable bucket.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::protocol::InfoSince;
use super::telemetry::Histogram;
use super::update::Updated;
use crate::error::Failure;
use crate::id::{BucketId, NodeId};

/// The rounds of one update, as its proposer saw them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct UpdateTrace {
    /// The owner that ran the rounds.
    pub proposer: NodeId,
    /// The key's owners, in order. During a ring change these are the old and the new ones.
    pub owners: Vec<NodeId>,
    /// The size of a majority, or W for a convergent update.
    pub needed: u8,
    /// What happened until the response, in order.
    pub events: Vec<RoundEvent>,
    /// The response that an untraced request would have had.
    pub result: Result<Updated, Failure>,
}

impl UpdateTrace {
    /// A trace without events.
    pub fn new(proposer: NodeId, owners: Vec<NodeId>, needed: u8, result: Result<Updated, Failure>) -> Self {
        Self { proposer, owners, needed, events: Vec::new(), result }
    }
}

/// One event of an [`UpdateTrace`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RoundEvent {
    /// Microseconds since the request reached the proposer.
    pub at_us: u64,
    /// The node that it concerns.
    pub node: NodeId,
    /// The phase that the round was in.
    pub phase: RoundPhase,
    /// What happened.
    pub step: RoundStep,
}

impl RoundEvent {
    /// Creates an event.
    pub fn new(at_us: u64, node: NodeId, phase: RoundPhase, step: RoundStep) -> Self {
        Self { at_us, node, phase, step }
    }
}

/// A phase of a consensus round.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum RoundPhase {
    /// Reads the owners. This is the only phase if they agree and nothing is to be written.
    Read,
    /// The owners promise to reject older proposals.
    Prepare,
    /// The owners accept the proposal. A majority decides it.
    Accept,
    /// The owners make the decided value visible.
    Commit,
    /// A convergent update was applied by its coordinator, and is replicated like a put. It follows the read.
    Replicate,
}

impl RoundPhase {
    /// The lowercase name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Prepare => "prepare",
            Self::Accept => "accept",
            Self::Commit => "commit",
            Self::Replicate => "replicate",
        }
    }
}

/// What happened in a [`RoundEvent`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum RoundStep {
    /// The node was sent the phase's request.
    Sent,
    /// Its response counts towards the majority.
    Acknowledged,
    /// It refused or is unreachable, for this reason.
    Failed(String),
    /// The phase has its majority.
    Majority,
    /// The proposer abandoned the round, and retries after this many microseconds.
    Retry(u64),
}

/// The requests that one node has proposed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ConditionalReport {
    /// Since the node started.
    pub total: ConditionalStats,
    /// In the last `window_ms`.
    pub recent: ConditionalStats,
    /// The length of the recent window: 10 to 20 seconds, or less after a start.
    pub window_ms: u64,
    /// The buckets that have had such requests since the node started.
    #[serde(default, with = "InfoSince::<5>")]
    pub buckets: BTreeSet<BucketId>,
}

/// Outcomes, contention and latency. Each request has one of the five outcomes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ConditionalStats {
    /// Requests that changed their key.
    pub applied: u64,
    /// Updates that changed nothing, usually because a condition was false.
    pub not_met: u64,
    /// Gets in linearizable buckets.
    pub reads: u64,
    /// Requests that failed with nothing written.
    pub failed: u64,
    /// Requests whose outcome is unknown.
    pub unknown: u64,
    /// Requests that waited for an earlier round on their key.
    pub queued: u64,
    /// How often a request's round was preempted by another proposer.
    pub retries: u64,
    /// The time from arrival at the proposer to the response.
    pub latency: Histogram,
}

impl ConditionalStats {
    /// The number of requests.
    pub fn requests(&self) -> u64 {
        self.applied + self.not_met + self.reads + self.failed + self.unknown
    }

    /// Adds the figures of another node or period.
    pub fn absorb(&mut self, other: &Self) {
        self.applied += other.applied;
        self.not_met += other.not_met;
        self.reads += other.reads;
        self.failed += other.failed;
        self.unknown += other.unknown;
        self.queued += other.queued;
        self.retries += other.retries;
        self.latency.absorb(&other.latency);
    }
}
