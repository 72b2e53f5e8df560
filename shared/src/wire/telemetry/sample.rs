//! One or ten seconds of a node's metrics: the counts in that interval, and the state at its end.
//!
//! An operation is measured on its coordinator, after any forwarding. A replica's part appears in the
//! coordinator's per-peer figures.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::Histogram;
use crate::id::{BucketId, NodeId};
use crate::token::Token;
use crate::wire::operation::Transfer;
use crate::wire::repair::Comparison;
use crate::wire::status::{Counters, Liveness, StoreStatus};

/// The number of equal token ranges for load statistics.
pub const RANGES: usize = 256;

/// The range that contains a token: its leading eight bits.
pub fn range_of(token: Token) -> u8 {
    u8::try_from(token.0 >> (u128::BITS - u8::BITS)).unwrap_or(u8::MAX)
}

/// One or ten seconds of a node's metrics.
pub type Sample = SampleWith<Vec<PeerSample>>;

/// A [`Sample`] with a custom type for [`Sample::peers`], so that this largest field can be reduced while it
/// is decoded.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct SampleWith<P> {
    /// The number of the interval since the node started, from 1. Missing numbers are gaps.
    pub sequence: u64,
    /// The start of the interval by the node's clock, in Unix milliseconds.
    pub wall_ms: u64,
    /// The number of seconds covered, excluding gaps. Divide counts by this to get rates.
    pub seconds: u32,
    /// The number of seconds missing just before or within the sample.
    pub gap_seconds: u64,
    /// The scheduling delay in closing the interval, in microseconds; the maximum for a ten-second sample. A
    /// few milliseconds is normal.
    pub late_us: u64,
    /// Gets that the node coordinated.
    pub gets: OperationSample,
    /// Puts and deletes that the node coordinated.
    pub puts: OperationSample,
    /// The responses that counted for these operations, by replica, including this node.
    pub peers: P,
    /// Responses that are in no [`PeerSample`], because there were too many peers to track individually.
    pub peers_left_out: u64,
    /// Coordinated operations by token range. Idle ranges are omitted.
    pub ranges: Vec<RangeSample>,
    /// Stored data by token range, if known. Empty ranges are omitted. Present only in ten-second samples and
    /// in every tenth one-second sample.
    pub stored: Vec<StoredRange>,
    /// An estimate of the keys with the most coordinated operations, hottest first. At most 20.
    pub hottest: Vec<HotKey>,
    /// The increase of the [`Counters`] in this interval.
    pub counters: Counters,
    /// Peer messages dropped for lack of a connection or because a queue was full.
    pub envelopes_dropped: u64,
    /// The state at the end of the interval. `None` if the node has not joined a cluster, or was too busy to
    /// report it.
    pub state: Option<StateSample>,
}

/// Statistics for one kind of operation.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct OperationSample {
    /// Operations that succeeded.
    pub done: u64,
    /// Operations that failed without changing anything.
    pub failed: u64,
    /// Operations with an unknown outcome.
    pub unknown: u64,
    /// Bytes of values that were read or written.
    pub bytes: u64,
    /// The latencies of successful operations.
    pub latencies: Histogram,
    /// The latencies of all other operations.
    pub in_vain: Histogram,
    /// The time from the start of an operation to its first replica response, to its second, and so on.
    pub ranks: Vec<Histogram>,
}

/// The response statistics of one replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerSample {
    /// The replica.
    pub node: NodeId,
    /// Responses to gets.
    pub gets: AnswerSample,
    /// Responses to puts.
    pub puts: AnswerSample,
}

/// One replica's responses to one kind of operation.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AnswerSample {
    /// The time from the start of the operation to the response.
    pub latencies: Histogram,
    /// The number of responses that completed a quorum.
    pub decided: u64,
}

/// Operations on one range of the ring.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeSample {
    /// The range number: see [`range_of`].
    pub range: u8,
    /// Gets, including failed ones.
    pub gets: u64,
    /// Puts and deletes, including failed ones.
    pub puts: u64,
    /// Bytes of values that were read.
    pub read_bytes: u64,
    /// Bytes of values that were written.
    pub written_bytes: u64,
}

/// The data stored in one range of the ring.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredRange {
    /// The range number: see [`range_of`].
    pub range: u8,
    /// Records, tombstones included.
    pub records: u64,
    /// The size of the records' canonical encoding, without their keys.
    pub bytes: u64,
}

/// A frequently accessed key. Its rates are exponential moving averages with a time constant of about eight
/// seconds, and may be slightly overestimated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HotKey {
    /// The key's bucket.
    pub bucket: BucketId,
    /// The key's token, which identifies it even if `key` is truncated.
    pub token: Token,
    /// The key, truncated to 128 bytes.
    pub key: Bytes,
    /// The full length of the key.
    pub key_bytes: u32,
    /// Operations per 1,000 seconds.
    pub per_kilosecond: u64,
    /// Puts and deletes per 1,000 seconds.
    pub puts_per_kilosecond: u64,
    /// Value bytes read or written per second.
    pub bytes_per_second: u64,
}

/// A node's state at the end of a sample.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct StateSample {
    /// The metadata version.
    pub state_version: u64,
    /// The version in which the replica lists last changed.
    pub ring_version: u64,
    /// The number of other members.
    pub others: u32,
    /// Peers that are not up, have pending hints or have another metadata version, sorted by id. All other
    /// peers are up.
    pub noted: Vec<OtherSample>,
    /// The number of partitions that the node replicates.
    pub partitions_owned: u32,
    /// The number of those that have caught up, so that a "not found" counts towards R.
    pub partitions_compared: u32,
    /// Storage usage and capacity.
    pub store: StoreStatus,
    /// Up to 32 of the node's transfers, with queued ones last.
    pub transfers: Vec<Transfer>,
    /// The total number of transfers.
    pub transfers_total: u32,
    /// Up to 32 running anti-entropy exchanges, oldest first.
    #[serde(default)]
    pub comparisons: Vec<Comparison>,
    /// Whether the node is draining.
    pub is_draining: bool,
    /// The number of requests in flight.
    pub calls_under_way: u32,
    /// The process's resident memory in bytes, if the system reports it.
    pub resident_bytes: Option<u64>,
    /// The node's estimate of the memory that telemetry uses, in bytes.
    pub telemetry_bytes: u64,
}

/// A peer's state at the end of a sample.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtherSample {
    /// The peer.
    pub node: NodeId,
    /// The peer's liveness.
    pub liveness: Liveness,
    /// The time since `liveness` last changed, in milliseconds.
    pub since_ms: u64,
    /// The number of hints held for the peer.
    pub hints: u64,
    /// How long the peer's hint queue has been non-empty, in milliseconds.
    pub hints_ms: u64,
    /// The peer's last known metadata version.
    pub state_version: Option<u64>,
}

impl<P> SampleWith<P> {
    /// Separates [`Sample::peers`] from the rest of the sample.
    pub fn split(self) -> (Sample, P) {
        let sample = Sample {
            sequence: self.sequence,
            wall_ms: self.wall_ms,
            seconds: self.seconds,
            gap_seconds: self.gap_seconds,
            late_us: self.late_us,
            gets: self.gets,
            puts: self.puts,
            peers: Vec::new(),
            peers_left_out: self.peers_left_out,
            ranges: self.ranges,
            stored: self.stored,
            hottest: self.hottest,
            counters: self.counters,
            envelopes_dropped: self.envelopes_dropped,
            state: self.state,
        };
        (sample, self.peers)
    }
}

impl Sample {
    /// Merges a later sample: adds its counts and takes its state. The sequence number and start time are
    /// unchanged.
    pub fn absorb(&mut self, later: &Self) {
        self.seconds = self.seconds.saturating_add(later.seconds);
        self.gap_seconds = self.gap_seconds.saturating_add(later.gap_seconds);
        self.late_us = self.late_us.max(later.late_us);
        self.gets.absorb(&later.gets);
        self.puts.absorb(&later.puts);
        absorb_all(&mut self.peers, &later.peers, |peer| peer.node, PeerSample::absorb);
        self.peers_left_out = self.peers_left_out.saturating_add(later.peers_left_out);
        absorb_all(&mut self.ranges, &later.ranges, |range| range.range, RangeSample::absorb);
        if !later.stored.is_empty() {
            self.stored.clone_from(&later.stored);
        }
        self.hottest.clone_from(&later.hottest);
        self.counters = self.counters.plus(&later.counters);
        self.envelopes_dropped = self.envelopes_dropped.saturating_add(later.envelopes_dropped);
        if later.state.is_some() {
            self.state.clone_from(&later.state);
        }
    }

    /// Subtracts the counts of a sample that was merged earlier. `late_us` and the state are unchanged.
    pub fn release(&mut self, earlier: &Self) {
        self.seconds = self.seconds.saturating_sub(earlier.seconds);
        self.gap_seconds = self.gap_seconds.saturating_sub(earlier.gap_seconds);
        self.gets.release(&earlier.gets);
        self.puts.release(&earlier.puts);
        release_all(&mut self.peers, &earlier.peers, |peer| peer.node, PeerSample::release);
        self.peers.retain(|peer| !peer.is_empty());
        self.peers_left_out = self.peers_left_out.saturating_sub(earlier.peers_left_out);
        release_all(&mut self.ranges, &earlier.ranges, |range| range.range, RangeSample::release);
        self.ranges.retain(|range| !range.is_empty());
        self.counters = self.counters.since(&earlier.counters);
        self.envelopes_dropped = self.envelopes_dropped.saturating_sub(earlier.envelopes_dropped);
    }

    /// Rounds every histogram up (see [`Histogram::coarsen`]). Latencies are then overstated by at most 1/32,
    /// and per-peer ones by 1/16.
    pub fn coarsen(&mut self) {
        for operation in [&mut self.gets, &mut self.puts] {
            let ranks = operation.ranks.iter_mut();
            [&mut operation.latencies, &mut operation.in_vain]
                .into_iter()
                .chain(ranks)
                .for_each(|it| it.coarsen(5));
        }
        for peer in &mut self.peers {
            [&mut peer.gets.latencies, &mut peer.puts.latencies].into_iter().for_each(|it| it.coarsen(4));
        }
    }
}

impl OperationSample {
    /// The total number of operations, regardless of outcome.
    pub fn count(&self) -> u64 {
        self.done.saturating_add(self.failed).saturating_add(self.unknown)
    }

    fn absorb(&mut self, later: &Self) {
        self.done = self.done.saturating_add(later.done);
        self.failed = self.failed.saturating_add(later.failed);
        self.unknown = self.unknown.saturating_add(later.unknown);
        self.bytes = self.bytes.saturating_add(later.bytes);
        self.latencies.absorb(&later.latencies);
        self.in_vain.absorb(&later.in_vain);
        if self.ranks.len() < later.ranks.len() {
            self.ranks.resize(later.ranks.len(), Histogram::default());
        }
        self.ranks.iter_mut().zip(&later.ranks).for_each(|(rank, later)| rank.absorb(later));
    }
}

impl OperationSample {
    fn release(&mut self, earlier: &Self) {
        self.done = self.done.saturating_sub(earlier.done);
        self.failed = self.failed.saturating_sub(earlier.failed);
        self.unknown = self.unknown.saturating_sub(earlier.unknown);
        self.bytes = self.bytes.saturating_sub(earlier.bytes);
        self.latencies.release(&earlier.latencies);
        self.in_vain.release(&earlier.in_vain);
        self.ranks.iter_mut().zip(&earlier.ranks).for_each(|(rank, earlier)| rank.release(earlier));
        while self.ranks.pop_if(|rank| rank.is_empty()).is_some() {}
    }
}

impl PeerSample {
    fn release(&mut self, earlier: &Self) {
        for (answers, earlier) in [(&mut self.gets, &earlier.gets), (&mut self.puts, &earlier.puts)] {
            answers.latencies.release(&earlier.latencies);
            answers.decided = answers.decided.saturating_sub(earlier.decided);
        }
    }

    fn is_empty(&self) -> bool {
        [&self.gets, &self.puts].iter().all(|answers| answers.latencies.is_empty() && answers.decided == 0)
    }

    fn absorb(&mut self, later: &Self) {
        for (answers, later) in [(&mut self.gets, &later.gets), (&mut self.puts, &later.puts)] {
            answers.latencies.absorb(&later.latencies);
            answers.decided = answers.decided.saturating_add(later.decided);
        }
    }
}

impl RangeSample {
    fn release(&mut self, earlier: &Self) {
        self.gets = self.gets.saturating_sub(earlier.gets);
        self.puts = self.puts.saturating_sub(earlier.puts);
        self.read_bytes = self.read_bytes.saturating_sub(earlier.read_bytes);
        self.written_bytes = self.written_bytes.saturating_sub(earlier.written_bytes);
    }

    fn is_empty(&self) -> bool {
        self.gets == 0 && self.puts == 0 && self.read_bytes == 0 && self.written_bytes == 0
    }

    fn absorb(&mut self, later: &Self) {
        self.gets = self.gets.saturating_add(later.gets);
        self.puts = self.puts.saturating_add(later.puts);
        self.read_bytes = self.read_bytes.saturating_add(later.read_bytes);
        self.written_bytes = self.written_bytes.saturating_add(later.written_bytes);
    }
}

/// Merges entries with equal keys, and inserts new ones in key order.
fn absorb_all<T: Clone, K: Ord>(
    ours: &mut Vec<T>,
    later: &[T],
    key: impl Fn(&T) -> K,
    absorb: impl Fn(&mut T, &T),
) {
    // Fast path: consecutive samples usually have the same keys in the same order.
    if ours.len() == later.len() && ours.iter().zip(later).all(|(our, later)| key(our) == key(later)) {
        return ours.iter_mut().zip(later).for_each(|(our, later)| absorb(our, later));
    }
    let mut by_key: BTreeMap<K, T> = std::mem::take(ours).into_iter().map(|one| (key(&one), one)).collect();
    for one in later {
        match by_key.get_mut(&key(one)) {
            Some(ours) => absorb(ours, one),
            None => _ = by_key.insert(key(one), one.clone()),
        }
    }
    *ours = by_key.into_values().collect();
}

/// Subtracts entries with equal keys. Both slices must be sorted by key.
fn release_all<T, K: Ord>(
    ours: &mut [T],
    earlier: &[T],
    key: impl Fn(&T) -> K,
    release: impl Fn(&mut T, &T),
) {
    let mut ours = ours.iter_mut().peekable();
    for one in earlier {
        while ours.next_if(|our| key(our) < key(one)).is_some() {}
        if let Some(our) = ours.next_if(|our| key(our) == key(one)) {
            release(our, one);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peer(node: u64, upper_us: u32) -> PeerSample {
        let latencies = Histogram::new(vec![(upper_us, 1)]).unwrap();
        let gets = AnswerSample { latencies, decided: 1 };
        PeerSample { node: NodeId(node), gets, puts: AnswerSample::default() }
    }

    fn range(range: u8) -> RangeSample {
        RangeSample { range, gets: 1, puts: 2, read_bytes: 3, written_bytes: 4 }
    }

    #[test]
    fn release_undoes_absorb() {
        let sample = |node: u64, upper_us: u32| Sample {
            seconds: 1,
            gets: OperationSample {
                done: node,
                ranks: vec![Histogram::new(vec![(upper_us, 3)]).unwrap(); usize::try_from(node).unwrap()],
                ..OperationSample::default()
            },
            peers: vec![peer(node, upper_us), peer(9, upper_us)],
            ranges: vec![range(u8::try_from(node).unwrap()), range(77)],
            ..Sample::default()
        };
        let all = [sample(3, 10), sample(1, 20), sample(2, 10), sample(3, 30)];
        let sum = |all: &[Sample]| {
            let mut sum = Sample::default();
            all.iter().for_each(|one| sum.absorb(one));
            sum
        };
        let mut rest = sum(&all);
        for gone in 0..3 {
            rest.release(&all[gone]);
            assert_eq!(rest, sum(&all[gone + 1..]));
        }
    }

    #[test]
    fn absorb_adds_counts_and_takes_latest_state() {
        let state = |state_version| Some(StateSample { state_version, ..StateSample::default() });
        let mut sum = Sample {
            sequence: 1,
            wall_ms: 5_000,
            seconds: 1,
            late_us: 9,
            peers: vec![peer(1, 10), peer(3, 10)],
            ranges: vec![range(0), range(255)],
            state: state(1),
            ..Sample::default()
        };
        sum.gets.done = 2;
        let mut later = Sample {
            sequence: 4,
            wall_ms: 8_000,
            seconds: 1,
            gap_seconds: 2,
            peers: vec![peer(2, 10), peer(3, 20)],
            ranges: vec![range(7), range(255)],
            state: state(2),
            ..Sample::default()
        };
        later.gets.done = 3;
        later.gets.ranks = vec![Histogram::new(vec![(10, 3)]).unwrap()];
        later.counters.read_repairs = 5;
        sum.absorb(&later);
        assert_eq!((sum.sequence, sum.wall_ms, sum.seconds, sum.gap_seconds), (1, 5_000, 2, 2));
        assert_eq!((sum.late_us, sum.gets.done, sum.counters.read_repairs), (9, 5, 5));
        assert_eq!(sum.gets.ranks, later.gets.ranks);
        assert_eq!(sum.peers.iter().map(|peer| peer.node.0).collect::<Vec<_>>(), [1, 2, 3]);
        assert_eq!(sum.peers[2].gets.latencies.buckets(), [(10, 1), (20, 1)]);
        assert_eq!(sum.peers[2].gets.decided, 2);
        let twice = RangeSample { range: 255, gets: 2, puts: 4, read_bytes: 6, written_bytes: 8 };
        assert_eq!(sum.ranges, [range(0), range(7), twice]);
        assert_eq!(sum.state, state(2));
    }

    #[test]
    fn absorbing_sample_without_state_keeps_previous_state() {
        let mut sum = Sample { state: Some(StateSample::default()), ..Sample::default() };
        sum.absorb(&Sample::default());
        assert!(sum.state.is_some());
    }

    #[test]
    fn ranges_are_the_leading_bits_of_the_ring() {
        assert_eq!(range_of(Token(0)), 0);
        assert_eq!(range_of(Token(1 << 120)), 1);
        assert_eq!(range_of(Token(u128::MAX)), 255);
    }
}
