//! The counters and histograms of the current second.

use dynamo_core::interface::measure::{Ending, Kind};
use dynamo_types::id::NodeId;
use dynamo_types::quorum::Quorum;
use dynamo_types::token::Token;
use dynamo_types::wire::telemetry::{
    AnswerSample, Histogram, OperationSample, PeerSample, RangeSample, Sample, range_of,
};
use hdrhistogram::Histogram as Hdr;

/// The histograms' upper bound. Requests time out earlier, and longer latencies are clamped to it.
const LATENCY_US_MAX: u64 = 60_000_000;

/// The histograms' precision, in significant decimal digits.
const DIGITS: u8 = 2;

/// The number of peers tracked individually per second, each taking up to 20 KiB. A node shares partitions
/// with far fewer, unless the cluster has hundreds of nodes.
pub(super) const PEERS_MAX: usize = 64;

/// A latency histogram, allocated on first use.
#[derive(Debug, Default)]
pub(super) struct Latencies(Option<Hdr<u32>>);

impl Latencies {
    pub(super) fn record(&mut self, after_us: u64) {
        self.0.get_or_insert_with(empty).saturating_record(after_us.clamp(1, LATENCY_US_MAX));
    }

    fn add(&mut self, other: Self) {
        match (&mut self.0, other.0) {
            (Some(ours), Some(theirs)) => ours.add(theirs).expect("both have the same bounds"),
            (ours @ None, theirs) => *ours = theirs,
            (Some(_), None) => {}
        }
    }

    pub(super) fn into_sample(self) -> Histogram {
        let Some(histogram) = self.0 else { return Histogram::default() };
        let upper_us = |bound| u32::try_from(bound).unwrap_or(u32::MAX);
        let buckets = histogram
            .iter_recorded()
            .map(|bucket| (upper_us(bucket.value_iterated_to()), bucket.count_since_last_iteration()));
        Histogram::new(buckets.collect())
            .expect("recorded buckets are not empty, and are visited in ascending order")
    }
}

fn empty() -> Hdr<u32> {
    let empty = Hdr::new_with_bounds(1, LATENCY_US_MAX, DIGITS);
    empty.expect("valid bounds")
}

#[derive(Debug, Default)]
struct Operation {
    done: u64,
    failed: u64,
    unknown: u64,
    bytes: u64,
    latencies: Latencies,
    in_vain: Latencies,
    /// The latency of the first, second and later replica responses, up to the maximum replication factor.
    ranks: Vec<Latencies>,
}

impl Operation {
    fn record_replica_response(&mut self, rank: u8, after_us: u64) {
        let index = usize::from(rank.clamp(1, Quorum::N_MAX)) - 1;
        if self.ranks.len() <= index {
            self.ranks.resize_with(index + 1, Latencies::default);
        }
        if let Some(times) = self.ranks.get_mut(index) {
            times.record(after_us);
        }
    }

    fn record_reply(&mut self, ending: Ending, bytes: u64, after_us: u64) {
        self.bytes += bytes;
        match ending {
            Ending::Done => {
                self.done += 1;
                return self.latencies.record(after_us);
            }
            Ending::Failed => self.failed += 1,
            Ending::Unknown => self.unknown += 1,
        }
        self.in_vain.record(after_us);
    }

    fn add(&mut self, other: Self) {
        let Self { done, failed, unknown, bytes, latencies, in_vain, ranks } = other;
        self.done += done;
        self.failed += failed;
        self.unknown += unknown;
        self.bytes += bytes;
        self.latencies.add(latencies);
        self.in_vain.add(in_vain);
        self.ranks.resize_with(ranks.len().max(self.ranks.len()), Latencies::default);
        self.ranks.iter_mut().zip(ranks).for_each(|(ours, theirs)| ours.add(theirs));
    }

    fn into_sample(self) -> OperationSample {
        OperationSample {
            done: self.done,
            failed: self.failed,
            unknown: self.unknown,
            bytes: self.bytes,
            latencies: self.latencies.into_sample(),
            in_vain: self.in_vain.into_sample(),
            ranks: self.ranks.into_iter().map(Latencies::into_sample).collect(),
        }
    }
}

#[derive(Debug, Default)]
struct Answers {
    times: Latencies,
    decided: u64,
}

impl Answers {
    fn add(&mut self, other: Self) {
        self.times.add(other.times);
        self.decided += other.decided;
    }

    fn into_sample(self) -> AnswerSample {
        AnswerSample { latencies: self.times.into_sample(), decided: self.decided }
    }
}

#[derive(Debug)]
struct Peer {
    node: NodeId,
    gets: Answers,
    puts: Answers,
}

/// The measurements of the current second.
#[derive(Debug)]
pub(super) struct Live {
    gets: Operation,
    puts: Operation,
    /// Searched linearly, since it holds only the nodes that share partitions with this one.
    peers: Vec<Peer>,
    peers_left_out: u64,
    ranges: Vec<RangeSample>,
}

impl Live {
    pub(super) fn new() -> Self {
        let idle = |range| RangeSample { range, gets: 0, puts: 0, read_bytes: 0, written_bytes: 0 };
        Self {
            gets: Operation::default(),
            puts: Operation::default(),
            peers: Vec::new(),
            peers_left_out: 0,
            ranges: (0..=u8::MAX).map(idle).collect(),
        }
    }

    /// Records a replica response that counted towards a quorum.
    pub(super) fn record_replica_response(
        &mut self,
        kind: Kind,
        node: NodeId,
        rank: u8,
        decided: bool,
        after_us: u64,
    ) {
        self.operation(kind).record_replica_response(rank, after_us);
        self.record_served(kind, node, decided, after_us);
    }

    /// Adds a response to a replica's load.
    pub(super) fn record_served(&mut self, kind: Kind, node: NodeId, decided: bool, after_us: u64) {
        let Some(peer) = self.peer(node) else {
            self.peers_left_out += 1;
            return;
        };
        let answers = match kind {
            Kind::Get => &mut peer.gets,
            Kind::Put => &mut peer.puts,
        };
        answers.times.record(after_us);
        answers.decided += u64::from(decided);
    }

    /// Records a response to a client.
    pub(super) fn record_reply(
        &mut self,
        kind: Kind,
        ending: Ending,
        token: Token,
        bytes: u64,
        after_us: u64,
    ) {
        self.operation(kind).record_reply(ending, bytes, after_us);
        let Some(range) = self.ranges.get_mut(usize::from(range_of(token))) else { return };
        let (operations, moved_bytes) = match kind {
            Kind::Get => (&mut range.gets, &mut range.read_bytes),
            Kind::Put => (&mut range.puts, &mut range.written_bytes),
        };
        *operations += 1;
        *moved_bytes += bytes;
    }

    /// Merges the measurements of another shard.
    pub(super) fn add(&mut self, other: Self) {
        self.gets.add(other.gets);
        self.puts.add(other.puts);
        self.peers_left_out += other.peers_left_out;
        for Peer { node, gets, puts } in other.peers {
            if let Some(peer) = self.peer(node) {
                peer.gets.add(gets);
                peer.puts.add(puts);
            } else {
                self.peers_left_out +=
                    [gets, puts].iter().flat_map(|answers| &answers.times.0).map(Hdr::len).sum::<u64>();
            }
        }
        for (ours, theirs) in self.ranges.iter_mut().zip(other.ranges) {
            ours.gets += theirs.gets;
            ours.puts += theirs.puts;
            ours.read_bytes += theirs.read_bytes;
            ours.written_bytes += theirs.written_bytes;
        }
    }

    fn peer(&mut self, node: NodeId) -> Option<&mut Peer> {
        let known = self.peers.iter().position(|peer| peer.node == node);
        if known.is_none() && self.peers.len() < PEERS_MAX {
            self.peers.push(Peer { node, gets: Answers::default(), puts: Answers::default() });
            return self.peers.last_mut();
        }
        self.peers.get_mut(known?)
    }

    /// Writes the measurements into `sample`.
    pub(super) fn fill(self, sample: &mut Sample) {
        sample.gets = self.gets.into_sample();
        sample.puts = self.puts.into_sample();
        sample.peers = self.peers.into_iter().map(Peer::into_sample).collect();
        sample.peers.sort_by_key(|peer| peer.node);
        sample.peers_left_out = self.peers_left_out;
        sample.ranges = self.ranges.into_iter().filter(|range| range.gets + range.puts > 0).collect();
    }

    fn operation(&mut self, kind: Kind) -> &mut Operation {
        match kind {
            Kind::Get => &mut self.gets,
            Kind::Put => &mut self.puts,
        }
    }
}

impl Peer {
    fn into_sample(self) -> PeerSample {
        PeerSample { node: self.node, gets: self.gets.into_sample(), puts: self.puts.into_sample() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filled(live: Live) -> Sample {
        let mut sample = Sample::default();
        live.fill(&mut sample);
        sample
    }

    #[test]
    fn latencies_have_one_percent_precision() {
        for after_us in [1, 2, 99, 255, 256, 1_001, 123_456, 9_999_999, 59_999_999] {
            let mut times = Latencies::default();
            times.record(after_us);
            let reported = u64::from(times.into_sample().max_us().unwrap());
            assert!(
                reported >= after_us && (reported - after_us) * 100 <= after_us,
                "{reported} for {after_us}"
            );
        }
        let mut times = Latencies::default();
        times.record(0);
        times.record(u64::MAX);
        let bounds: Vec<u32> = times.into_sample().buckets().iter().map(|bucket| bucket.0).collect();
        assert_eq!(bounds[0], 1);
        assert!((60_000_000..60_600_000).contains(&bounds[1]), "{bounds:?}");
    }

    #[test]
    fn responses_are_counted_by_rank_and_peer() {
        let mut live = Live::new();
        for (node, rank, decided, after_us) in
            [(1, 1, false, 10), (2, 2, true, 20), (3, 3, false, 30), (2, 1, false, 5)]
        {
            live.record_replica_response(Kind::Put, NodeId(node), rank, decided, after_us);
        }
        let sample = filled(live);
        let ranks: Vec<u64> = sample.puts.ranks.iter().map(Histogram::count).collect();
        assert_eq!(ranks, [2, 1, 1]);
        assert_eq!(sample.gets.ranks, []);
        let of_peer = |peer: &PeerSample| (peer.node.0, peer.puts.latencies.count(), peer.puts.decided);
        let peers: Vec<_> = sample.peers.iter().map(of_peer).collect();
        assert_eq!(peers, [(1, 1, 0), (2, 2, 1), (3, 1, 0)]);
    }

    #[test]
    fn latency_covers_only_successful_requests() {
        let mut live = Live::new();
        let token = Token(5 << 120);
        live.record_reply(Kind::Get, Ending::Done, token, 100, 10);
        live.record_reply(Kind::Get, Ending::Failed, token, 0, 5_000_000);
        live.record_reply(Kind::Get, Ending::Unknown, token, 0, 5_000_000);
        live.record_reply(Kind::Put, Ending::Done, token, 7, 20);
        let sample = filled(live);
        assert_eq!((sample.gets.done, sample.gets.failed, sample.gets.unknown), (1, 1, 1));
        assert_eq!((sample.gets.count(), sample.gets.bytes), (3, 100));
        assert_eq!(sample.gets.latencies.buckets(), [(10, 1)]);
        assert_eq!(sample.gets.in_vain.count(), 2);
        let range = RangeSample { range: 5, gets: 3, puts: 1, read_bytes: 100, written_bytes: 7 };
        assert_eq!(sample.ranges, [range]);
    }

    #[test]
    fn peers_beyond_the_bound_are_counted_together() {
        let mut live = Live::new();
        let many = u64::try_from(PEERS_MAX).unwrap() + 5;
        for node in 0..many {
            live.record_replica_response(Kind::Get, NodeId(node), 1, true, 10);
        }
        let sample = filled(live);
        assert_eq!((sample.peers.len(), sample.peers_left_out), (PEERS_MAX, 5));
        assert_eq!(sample.gets.ranks[0].count(), many);
    }

    #[test]
    fn idle_second_yields_an_empty_sample() {
        assert_eq!(filled(Live::new()), Sample::default());
    }

    #[test]
    fn out_of_range_ranks_are_clamped() {
        let mut live = Live::new();
        live.record_replica_response(Kind::Get, NodeId(1), 0, false, 1);
        live.record_replica_response(Kind::Get, NodeId(1), u8::MAX, false, 1);
        let ranks = filled(live).gets.ranks;
        assert_eq!((ranks.len(), ranks[0].count(), ranks[15].count()), (16, 1, 1));
    }
}
