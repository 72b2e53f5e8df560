//! Response counts and latencies per coordinator and replica. There is an entry for every pair of nodes every
//! second and most panes need only the counts, so latencies stay packed until requested.

use std::fmt;
use std::sync::Arc;

use dynamo_types::id::NodeId;
use dynamo_types::wire::telemetry::{AnswerSample, PeerSample};
use serde::de::{SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

use crate::stats::buckets::Buckets;
use crate::stats::counts;
use crate::stats::op_kind::OpKind;

/// Overestimates latencies by at most one eighth.
const BUCKETS: Buckets = Buckets::new(3);

/// Replica responses to one coordinator during one sample.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ReplicaStats {
    replicas: Vec<Replica>,
    /// The packed histograms of all replicas, concatenated.
    times: Vec<u8>,
}

/// One replica's responses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Replica {
    node: NodeId,
    /// Gets, then puts.
    parts: [OpEntry; 2],
}

/// One replica's responses to one kind of operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct OpEntry {
    tally: Tally,
    /// The byte range of its packed histogram.
    from: u32,
    to: u32,
}

/// Response counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Tally {
    pub count: u64,
    /// Responses that completed a quorum.
    pub decided: u64,
}

impl Tally {
    fn add(&mut self, more: Self) {
        self.count = self.count.saturating_add(more.count);
        self.decided = self.decided.saturating_add(more.decided);
    }
}

impl ReplicaStats {
    /// Each replica's response counts for gets and puts.
    pub fn tallies(&self) -> impl Iterator<Item = (NodeId, [Tally; 2])> {
        self.replicas.iter().map(|replica| (replica.node, replica.parts.map(|part| part.tally)))
    }

    /// Memory use.
    pub fn bytes(&self) -> usize {
        size_of::<Self>() + self.replicas.capacity() * size_of::<Replica>() + self.times.capacity()
    }

    fn push(&mut self, peer: &PeerSample) {
        let parts = [&peer.gets, &peer.puts].map(|answers| OpEntry::pack(answers, &mut self.times));
        self.replicas.push(Replica { node: peer.node, parts });
    }

    fn latencies_of(&self, part: &OpEntry) -> counts::Iter<'_> {
        // The range is valid, because `OpEntry::pack` produced it.
        let bytes = usize::try_from(part.from).ok().zip(usize::try_from(part.to).ok());
        counts::unpack(bytes.and_then(|(from, to)| self.times.get(from..to)).unwrap_or_default())
    }
}

impl<'de> Deserialize<'de> for ReplicaStats {
    /// Reads a sequence of [`PeerSample`]s, holding only one unpacked at a time.
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(PeersVisitor)
    }
}

/// Packs peer samples while deserializing them.
struct PeersVisitor;

/// Caps preallocation from the untrusted length prefix. Nodes track no more peers than this.
const PEERS_EXPECTED_MAX: usize = 64;

impl<'de> Visitor<'de> for PeersVisitor {
    type Value = ReplicaStats;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a sequence of peer samples")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut peers: A) -> Result<ReplicaStats, A::Error> {
        let expected = peers.size_hint().unwrap_or(0).min(PEERS_EXPECTED_MAX);
        let mut replica_stats = ReplicaStats {
            replicas: Vec::with_capacity(expected),
            times: Vec::with_capacity(expected * 256),
        };
        while let Some(peer) = peers.next_element::<PeerSample>()? {
            replica_stats.push(&peer);
        }
        // Thousands of samples are retained, so spare capacity adds up.
        replica_stats.replicas.shrink_to_fit();
        replica_stats.times.shrink_to_fit();
        Ok(replica_stats)
    }
}

impl OpEntry {
    fn pack(answers: &AnswerSample, times: &mut Vec<u8>) -> Self {
        let position = |times: &Vec<u8>| u32::try_from(times.len()).unwrap_or(u32::MAX);
        let from = position(times);
        let buckets = answers.latencies.buckets().iter();
        counts::pack(buckets.map(|&(upper_us, count)| (BUCKETS.of(upper_us), count)), times);
        let tally = Tally { count: answers.latencies.count(), decided: answers.decided };
        Self { tally, from, to: position(times) }
    }
}

/// Replica responses to one coordinator over several samples.
#[derive(Debug, Clone, Default)]
pub struct ReplicaWindow {
    seconds: Vec<Arc<ReplicaStats>>,
    /// Totals, sorted by replica.
    tallies: Vec<(NodeId, [Tally; 2])>,
}

impl ReplicaWindow {
    pub fn of(seconds: Vec<Arc<ReplicaStats>>) -> Self {
        let mut responses = Self { seconds: Vec::new(), tallies: Vec::new() };
        for (position, (replica, more)) in
            seconds.iter().flat_map(|replica_stats| replica_stats.tallies().enumerate())
        {
            responses.add(position, replica, more);
        }
        Self { seconds, ..responses }
    }

    /// Each replica's response counts for gets and puts.
    pub fn tallies(&self) -> &[(NodeId, [Tally; 2])] {
        &self.tallies
    }

    /// A replica's response counts, or `None` if it sent no responses.
    pub fn tally_of(&self, replica: NodeId, kind: OpKind) -> Option<Tally> {
        self.tallies
            .get(self.position_of(replica).ok()?)
            .map(|(_, tallies)| *kind.of(tallies))
            .filter(|tally| tally.count > 0)
    }

    /// Adds to a replica's totals. Tries `position` before searching, because most samples list the same
    /// replicas in the same order.
    fn add(&mut self, position: usize, replica: NodeId, more: [Tally; 2]) {
        let is_match = self.tallies.get(position).is_some_and(|(node, _)| *node == replica);
        let position = if is_match { Ok(position) } else { self.position_of(replica) };
        match position.map(|position| self.tallies.get_mut(position)) {
            Ok(Some((_, sums))) => sums.iter_mut().zip(more).for_each(|(sum, more)| sum.add(more)),
            Ok(None) => {}
            Err(position) => self.tallies.insert(position, (replica, more)),
        }
    }

    fn position_of(&self, replica: NodeId) -> Result<usize, usize> {
        self.tallies.binary_search_by_key(&replica, |(node, _)| *node)
    }

    /// Adds a replica's response latencies to `to`.
    pub fn add_latencies(&self, replica: NodeId, kind: OpKind, to: &mut Latencies) {
        for replica_stats in &self.seconds {
            if let Some(replica) = replica_stats.replicas.iter().find(|one| one.node == replica) {
                to.add(replica_stats.latencies_of(kind.of(&replica.parts)));
            }
        }
    }
}

/// A histogram of response latencies.
#[derive(Debug, Clone)]
pub struct Latencies {
    counts: Vec<u64>,
}

impl Default for Latencies {
    fn default() -> Self {
        Self { counts: vec![0; BUCKETS.count()] }
    }
}

impl Latencies {
    /// The latency at a quantile given in parts per million; `None` if empty.
    pub fn quantile_us(&self, ppm: u32) -> Option<u64> {
        let all: u64 = self.counts.iter().sum();
        let wanted = (u128::from(all) * u128::from(ppm)).div_ceil(1_000_000);
        let mut sum = 0;
        let buckets = (0..).zip(&self.counts).filter(|(_, count)| **count > 0);
        let mut sums = buckets.map(|(bucket, count)| {
            sum += u128::from(*count);
            (bucket, sum)
        });
        sums.find(|(_, sum)| *sum >= wanted).map(|(bucket, _)| BUCKETS.end_us(bucket) - 1)
    }

    fn add(&mut self, times: counts::Iter<'_>) {
        for (bucket, count) in times {
            if let Some(sum) = self.counts.get_mut(usize::from(bucket)) {
                *sum = sum.saturating_add(count);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::telemetry::{Histogram, Packed, Sample};

    use super::*;

    fn replica_stats(buckets: &[(u32, u64)]) -> AnswerSample {
        AnswerSample { latencies: Histogram::new(buckets.to_vec()).unwrap(), decided: 2 }
    }

    fn second(node: u64, gets: &[(u32, u64)], puts: &[(u32, u64)]) -> Arc<ReplicaStats> {
        let peer = PeerSample { node: NodeId(node), gets: replica_stats(gets), puts: replica_stats(puts) };
        let peers = vec![peer.clone(), PeerSample { node: NodeId(9), ..peer }];
        let sample = Packed::new(&Sample { peers, ..Sample::default() });
        Arc::new(sample.unpack_with().unwrap().peers)
    }

    #[test]
    fn sums_samples_by_replica() {
        let seconds = vec![
            second(1, &[(100, 5), (30_000, 1)], &[]),
            second(2, &[(7, 1)], &[(u32::MAX, 300)]),
            second(1, &[(101, 4), (900, 40)], &[(0, 1)]),
        ];
        let responses = ReplicaWindow::of(seconds);
        let counts = |node| {
            let of = |kind| responses.tally_of(NodeId(node), kind).map(|tally| (tally.count, tally.decided));
            [of(OpKind::Reads), of(OpKind::Writes)]
        };
        assert_eq!(counts(1), [Some((50, 4)), Some((1, 4))]);
        assert_eq!(counts(2), [Some((1, 2)), Some((300, 2))]);
        assert_eq!(counts(9), [Some((51, 6)), Some((301, 6))]);
        assert_eq!(counts(3), [None, None]);
        let quantile_us = |node, kind, ppm| {
            let mut times = Latencies::default();
            responses.add_latencies(NodeId(node), kind, &mut times);
            times.quantile_us(ppm)
        };
        assert_eq!(quantile_us(1, OpKind::Reads, 100_000), Some(103));
        assert_eq!(quantile_us(1, OpKind::Reads, 500_000), Some(959));
        assert_eq!(quantile_us(1, OpKind::Reads, 1_000_000), Some(30_719));
        assert_eq!(quantile_us(2, OpKind::Reads, 990_000), Some(7));
        assert_eq!(quantile_us(2, OpKind::Writes, 1), Some(u64::from(u32::MAX)));
        assert_eq!(quantile_us(3, OpKind::Reads, 500_000), None);
    }
}
