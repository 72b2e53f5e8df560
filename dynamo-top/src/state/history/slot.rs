//! Cluster-wide chart data for one 1 s or 10 s interval.

use dynamo_types::id::NodeId;
use dynamo_types::wire::telemetry::{OperationSample, Sample};

use crate::state::replica_stats::{ReplicaStats, Tally};
use crate::stats::counts::Counts;
use crate::stats::digest::Digest;

/// The number of acknowledgement ranks kept, enough for any practical replication factor.
const RANKS_MAX: usize = 8;

/// Cluster-wide counts and latencies for one kind of operation.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct OpStats {
    /// Successful requests.
    pub done: u64,
    /// Requests that failed or have an unknown outcome.
    pub failed: u64,
    /// Latencies of the successful requests.
    pub digest: Digest,
}

/// One node's contribution to a slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NodeCell {
    /// The index from [`super::History::index_of`].
    pub node: u16,
    /// How many seconds its sample covers.
    pub seconds: u16,
}

/// Acknowledgements of one kind of operation.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Acks {
    /// Coarse latencies of the first, second and later acknowledgements.
    pub ranks: Vec<Digest>,
    /// Quorums completed by each replica, indexed by [`super::History::index_of`].
    pub decided: Counts,
}

/// The whole cluster's data for one interval.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Slot {
    /// Gets.
    pub reads: OpStats,
    /// Puts and deletes.
    pub writes: OpStats,
    /// The nodes that sent a sample.
    pub nodes: Vec<NodeCell>,
    /// The responses of each replica, indexed by [`super::History::index_of`].
    pub served: Counts,
    /// Acknowledgements of gets, and of puts and deletes.
    pub acks: [Acks; 2],
}

impl OpStats {
    fn insert(&mut self, operations: &OperationSample) {
        self.done = self.done.saturating_add(operations.done);
        self.failed = self.failed.saturating_add(operations.failed).saturating_add(operations.unknown);
        if !operations.latencies.is_empty() {
            self.digest.absorb(&Digest::of(&operations.latencies));
        }
    }

    fn absorb(&mut self, other: &Self) {
        self.done = self.done.saturating_add(other.done);
        self.failed = self.failed.saturating_add(other.failed);
        if !other.digest.is_empty() {
            self.digest.absorb(&other.digest);
        }
    }
}

impl Acks {
    /// Sums `all`. `nodes` is the number of node indexes in use.
    pub fn sum<'a>(all: &(impl Iterator<Item = &'a Self> + Clone), nodes: usize) -> Self {
        let ranks = all.clone().map(|acks| acks.ranks.len()).max().unwrap_or(0);
        let of_rank = |rank| all.clone().filter_map(move |acks| acks.ranks.get(rank));
        Self {
            ranks: (0..ranks).map(|rank| Digest::sum(of_rank(rank))).collect(),
            decided: Counts::sum(all.clone().map(|acks| &acks.decided), nodes),
        }
    }

    fn insert(&mut self, operations: &OperationSample, decided: impl Iterator<Item = (u16, u64)>) {
        let ranks = operations.ranks.len().min(RANKS_MAX);
        if self.ranks.len() < ranks {
            self.ranks.resize(ranks, Digest::default());
        }
        for (ours, theirs) in self.ranks.iter_mut().zip(&operations.ranks) {
            ours.absorb(&Digest::coarse(theirs));
        }
        self.decided.absorb(&decided.collect());
    }

    fn bytes(&self) -> usize {
        let ranks: usize = self.ranks.iter().map(Digest::bytes).sum();
        self.ranks.capacity() * size_of::<Digest>() + ranks + self.decided.bytes()
    }
}

impl Slot {
    /// Adds a node's sample, or returns false if the slot already has one. `index_of` maps replicas to their
    /// indexes.
    pub fn insert(
        &mut self,
        node: u16,
        (sample, replica_stats): (&Sample, &ReplicaStats),
        index_of: impl Fn(NodeId) -> Option<u16>,
    ) -> bool {
        if self.cell_of(node).is_some() {
            return false;
        }
        let mut tallies: Vec<(u16, [Tally; 2])> =
            replica_stats.tallies().filter_map(|(node, tallies)| Some((index_of(node)?, tallies))).collect();
        tallies.sort_by_key(|(index, _)| *index);
        let served =
            tallies.iter().map(|(index, [gets, puts])| (*index, gets.count.saturating_add(puts.count)));
        self.served.absorb(&served.collect());
        let [gets, puts] = &mut self.acks;
        gets.insert(&sample.gets, tallies.iter().map(|(index, [tally, _])| (*index, tally.decided)));
        puts.insert(&sample.puts, tallies.iter().map(|(index, [_, tally])| (*index, tally.decided)));
        self.reads.insert(&sample.gets);
        self.writes.insert(&sample.puts);
        self.nodes.push(NodeCell { node, seconds: u16::try_from(sample.seconds.max(1)).unwrap_or(u16::MAX) });
        true
    }

    /// A node's contribution, or `None` if it sent no sample.
    pub fn cell_of(&self, node: u16) -> Option<&NodeCell> {
        self.nodes.iter().find(|cell| cell.node == node)
    }

    /// Merges a later slot by summing its counts. Skips acknowledgements, which columns do not use.
    pub fn absorb(&mut self, other: &Self) {
        self.reads.absorb(&other.reads);
        self.writes.absorb(&other.writes);
        self.served.absorb(&other.served);
        for cell in &other.nodes {
            match self.nodes.iter_mut().find(|ours| ours.node == cell.node) {
                Some(ours) => ours.seconds = ours.seconds.saturating_add(cell.seconds),
                None => self.nodes.push(*cell),
            }
        }
    }

    /// Heap memory use.
    pub fn bytes(&self) -> usize {
        let acks: usize = self.acks.iter().map(Acks::bytes).sum();
        let nodes = self.nodes.capacity() * size_of::<NodeCell>();
        self.reads.digest.bytes() + self.writes.digest.bytes() + self.served.bytes() + nodes + acks
    }
}
