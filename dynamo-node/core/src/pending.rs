//! Tracks submitted store operations and the module that waits for each.

mod steps;

use std::collections::BTreeMap;

use shared::token::PartitionId;

use crate::config::Config;
use crate::ids::{CallId, OpId};
use crate::in_flight::InFlight;
use crate::store::Ticket;
use crate::time::Instant;

pub(crate) use steps::{
    About, AfterSync, ExchangeStep, HandoffStep, Origin, Page, ReapStep, RepairStep, ReplicaStep, RetireStep,
    ScanStep, VoteKind, VoteStep,
};

/// How many bytes of values may wait for the store before new writes are refused.
const BACKLOG_BYTES_MAX: usize = 256 << 20;

/// Which module waits for a ticket's completions, and for what.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Pending {
    /// The coordinator, for one of its operations.
    Coordinator(OpId),
    /// The replica, for something that another node asked of it.
    Replica(ReplicaStep),
    /// The replica, for a batch of a scan.
    Scan(Box<ScanStep>),
    /// The acceptor, for a vote on a key.
    Acceptor(Box<VoteStep>),
    /// The hand-off of hints.
    Handoff(HandoffStep),
    /// The comparison of replicas.
    Exchange(ExchangeStep),
    /// The storing of what this node knows of itself.
    Keep(Box<AfterSync>),
    /// The giving up of an old copy.
    Sweep(PartitionId),
    /// What lies here of partitions that are held by others.
    Leftovers(Vec<PartitionId>),
    /// The reaping of what was deleted.
    Reap(ReapStep),
    /// The removal of what deleted buckets left.
    Retire(RetireStep),
    /// The answer to an onlooker.
    Look(CallId),
    /// An onlooker's question for what is kept here for others.
    LookAtHints(CallId),
    /// A page for an onlooker.
    Page(Box<Page>),
    /// What an administrator wants done here.
    Repair(RepairStep),
    /// Nobody: a repair, or a hint that no client waits for.
    Nobody,
}

impl Pending {
    /// Whether a shard waits for it.
    pub(crate) fn is_of_shard(&self) -> bool {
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

/// Everything that the store has not finished.
#[derive(Debug, Default)]
pub(crate) struct PendingTable {
    /// What requests wait for. One shard has given out all these tickets.
    of_requests: InFlight<Entry>,
    others: BTreeMap<Ticket, Entry>,
    value_bytes: usize,
}

impl PendingTable {
    /// The store is given work that holds so many bytes of values in memory.
    pub(crate) fn insert(&mut self, ticket: Ticket, pending: Pending, since: Instant, value_bytes: usize) {
        self.value_bytes += value_bytes;
        let entry = Entry { pending, since, value_bytes };
        if ticket.is_of_shard() {
            self.of_requests.insert(ticket.number(), entry);
        } else {
            self.others.insert(ticket, entry);
        }
    }

    /// Who waits for a ticket.
    pub(crate) fn get_mut(&mut self, ticket: Ticket) -> Option<&mut Pending> {
        let entry = if ticket.is_of_shard() {
            self.of_requests.get_mut(ticket.number())
        } else {
            self.others.get_mut(&ticket)
        };
        entry.map(|entry| &mut entry.pending)
    }

    /// The store has finished: who has waited, and since when.
    pub(crate) fn remove(&mut self, ticket: Ticket) -> Option<(Pending, Instant)> {
        let entry = if ticket.is_of_shard() {
            self.of_requests.remove(ticket.number())
        } else {
            self.others.remove(&ticket)
        }?;
        self.value_bytes -= entry.value_bytes;
        Some((entry.pending, entry.since))
    }

    /// Forgets work of the node whose completion nobody is to hear of.
    pub(crate) fn retain(&mut self, is_awaited: impl Fn(&Pending) -> bool) {
        self.others.retain(|_, entry| is_awaited(&entry.pending));
        self.value_bytes = self.others.values().map(|entry| entry.value_bytes).sum();
    }

    /// Since when the store has had the oldest work that a single-key request waits for.
    pub(crate) fn oldest_request(&self) -> Option<Instant> {
        self.of_requests
            .iter()
            .find(|(_, entry)| !matches!(entry.pending, Pending::Scan(_)))
            .map(|(_, entry)| entry.since)
    }

    /// Whether the store is so far behind with this shard that one more write would only take memory.
    pub(crate) fn is_backlogged(&self, config: &Config) -> bool {
        self.value_bytes >= BACKLOG_BYTES_MAX / config.shards.get()
            || (self.value_bytes > 0 && self.of_requests.len() >= config.shard_operations_max())
    }
}
