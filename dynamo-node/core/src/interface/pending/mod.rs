//! Tracks submitted store operations and the module that waits for each.

mod steps;

use std::collections::BTreeMap;

use dynamo_types::token::PartitionId;
use dynamo_types::wire::control::Query;

use crate::collections::in_flight::InFlight;
use crate::config::Config;
use crate::ids::{CallId, OpId};
use crate::store::Ticket;
use crate::time::Instant;

pub(crate) use steps::{
    AfterSync, ExchangeStep, HandoffStep, Origin, PeerRequest, PurgeStep, RepairStep, ReplicaStep,
    RetireStep, ScanStep, VoteKind, VoteStep,
};

/// New writes are rejected once this many bytes of values are queued for the store.
const BACKLOG_BYTES_MAX: usize = 256 << 20;

/// The continuation of a store operation: the module that receives its completions, and the state to resume
/// with.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Pending {
    /// An operation that this node coordinates.
    Coordinator(OpId),
    /// A peer's read or write.
    Replica(ReplicaStep),
    /// A batch of a scan.
    Scan(Box<ScanStep>),
    /// A vote on a key.
    Acceptor(Box<VoteStep>),
    /// Hinted handoff.
    Handoff(HandoffStep),
    /// Anti-entropy.
    Exchange(ExchangeStep),
    /// A write of the node state.
    Keep(Box<AfterSync>),
    /// The sync barrier before an old copy is verified under this placement version.
    OldCopyBarrier { partition: PartitionId, epoch: u64 },
    /// The deletion of an old copy.
    Sweep(PartitionId),
    /// A check for leftover rows in partitions that this node does not own.
    Leftovers(Vec<PartitionId>),
    /// Tombstone collection.
    Purge(PurgeStep),
    /// The removal of deleted buckets' data.
    Retire(RetireStep),
    /// A status request.
    Query(CallId, Box<Query>),
    /// A repair task that an administrator requested.
    Repair(RepairStep),
    /// No continuation: a repair or hint that no client waits for.
    Ignored,
}

impl Pending {
    /// Whether a shard waits for it.
    pub(crate) fn belongs_to_shard(&self) -> bool {
        matches!(self, Self::Coordinator(_) | Self::Replica(_) | Self::Scan(_) | Self::Acceptor(_))
    }

    /// Whether no client waits for it.
    pub(crate) fn is_background(&self) -> bool {
        matches!(
            self,
            Self::Handoff(_)
                | Self::Exchange(_)
                | Self::Sweep(_)
                | Self::Repair(RepairStep::Page { .. })
                | Self::Retire(RetireStep::Page { .. })
        )
    }
}

#[derive(Debug)]
struct Entry {
    pending: Pending,
    since: Instant,
    value_bytes: usize,
}

/// The store operations in flight.
#[derive(Debug, Default)]
pub(crate) struct PendingTable {
    /// Operations that requests wait for. All these tickets come from one shard.
    requests: InFlight<Entry>,
    others: BTreeMap<Ticket, Entry>,
    value_bytes: usize,
}

impl PendingTable {
    /// Registers an operation that holds `value_bytes` of values in memory.
    pub(crate) fn insert(&mut self, ticket: Ticket, pending: Pending, since: Instant, value_bytes: usize) {
        self.value_bytes += value_bytes;
        let entry = Entry { pending, since, value_bytes };
        if ticket.belongs_to_shard() {
            self.requests.insert(ticket.number(), entry);
        } else {
            self.others.insert(ticket, entry);
        }
    }

    pub(crate) fn get_mut(&mut self, ticket: Ticket) -> Option<&mut Pending> {
        let entry = if ticket.belongs_to_shard() {
            self.requests.get_mut(ticket.number())
        } else {
            self.others.get_mut(&ticket)
        };
        entry.map(|entry| &mut entry.pending)
    }

    /// Removes a finished operation. Returns its continuation and submission time.
    pub(crate) fn remove(&mut self, ticket: Ticket) -> Option<(Pending, Instant)> {
        let entry = if ticket.belongs_to_shard() {
            self.requests.remove(ticket.number())
        } else {
            self.others.remove(&ticket)
        }?;
        self.value_bytes -= entry.value_bytes;
        Some((entry.pending, entry.since))
    }

    /// Filters the node's operations. The completions of removed ones are ignored.
    pub(crate) fn retain(&mut self, is_awaited: impl Fn(&Pending) -> bool) {
        self.others.retain(|_, entry| is_awaited(&entry.pending));
        self.value_bytes = self.others.values().map(|entry| entry.value_bytes).sum();
    }

    /// Whether one of the node's operations in flight matches.
    pub(crate) fn any(&self, matches: impl Fn(&Pending) -> bool) -> bool {
        self.others.values().any(|entry| matches(&entry.pending))
    }

    /// The submission time of the oldest operation that a single-key request waits for.
    pub(crate) fn oldest_request(&self) -> Option<Instant> {
        self.requests
            .iter()
            .find(|(_, entry)| !matches!(entry.pending, Pending::Scan(_)))
            .map(|(_, entry)| entry.since)
    }

    /// Whether this shard's store backlog is full, so that further writes would only consume memory.
    pub(crate) fn is_backlogged(&self, config: &Config) -> bool {
        self.value_bytes >= BACKLOG_BYTES_MAX / config.shards.get()
            || (self.value_bytes > 0 && self.requests.len() >= config.shard_operations_max())
    }
}
