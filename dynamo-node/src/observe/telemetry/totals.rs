//! Cumulative metrics since startup, with fixed histogram buckets for Prometheus.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;
use dynamo_types::wire::status::Counters;
use dynamo_types::wire::telemetry::{
    AnswerSample, Histogram, OperationSample, Sample, StateSample, StoredRange,
};

/// The upper bounds of the histogram buckets. An overflow bucket follows the last.
pub(super) const BOUNDS_US: [u32; 14] = [
    500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000,
    5_000_000, 10_000_000,
];

/// Cumulative metrics since startup.
#[derive(Debug, Default)]
pub(super) struct Totals {
    pub(super) gets: Operations,
    pub(super) puts: Operations,
    pub(super) peers: BTreeMap<NodeId, Peer>,
    /// Get and put counts per token range.
    pub(super) ranges: BTreeMap<u8, (u64, u64)>,
    pub(super) counters: Counters,
    pub(super) envelopes_dropped: u64,
    /// The latest gauges.
    pub(super) state: Option<StateSample>,
    pub(super) stored: Vec<StoredRange>,
}

/// Operations of one kind.
#[derive(Debug, Default)]
pub(super) struct Operations {
    pub(super) done: u64,
    pub(super) failed: u64,
    pub(super) unknown: u64,
    pub(super) bytes: u64,
    pub(super) times: Latencies,
    /// The latency of the first, second and later replica responses.
    pub(super) ranks: Vec<Latencies>,
}

/// The response statistics of one replica.
#[derive(Debug, Default)]
pub(super) struct Peer {
    pub(super) gets: Answers,
    pub(super) puts: Answers,
}

/// A replica's responses to one kind of operation.
#[derive(Debug, Default)]
pub(super) struct Answers {
    pub(super) times: Latencies,
    pub(super) decided: u64,
}

/// A latency histogram with fixed buckets.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(super) struct Latencies {
    /// Non-cumulative counts per bucket, ending with the overflow bucket.
    pub(super) counts: [u64; BOUNDS_US.len() + 1],
    pub(super) sum_us: u64,
}

impl Totals {
    /// Adds a one-second sample.
    pub(super) fn add(&mut self, sample: &Sample) {
        self.gets.add(&sample.gets);
        self.puts.add(&sample.puts);
        for peer in &sample.peers {
            let total = self.peers.entry(peer.node).or_default();
            total.gets.add(&peer.gets);
            total.puts.add(&peer.puts);
        }
        for range in &sample.ranges {
            let (gets, puts) = self.ranges.entry(range.range).or_default();
            *gets = gets.saturating_add(range.gets);
            *puts = puts.saturating_add(range.puts);
        }
        self.counters = self.counters.plus(&sample.counters);
        self.envelopes_dropped = self.envelopes_dropped.saturating_add(sample.envelopes_dropped);
        self.state.clone_from(&sample.state);
        if !sample.stored.is_empty() {
            self.stored.clone_from(&sample.stored);
        }
    }
}

impl Operations {
    fn add(&mut self, sample: &OperationSample) {
        self.done = self.done.saturating_add(sample.done);
        self.failed = self.failed.saturating_add(sample.failed);
        self.unknown = self.unknown.saturating_add(sample.unknown);
        self.bytes = self.bytes.saturating_add(sample.bytes);
        self.times.add(&sample.latencies);
        if self.ranks.len() < sample.ranks.len() {
            self.ranks.resize(sample.ranks.len(), Latencies::default());
        }
        self.ranks.iter_mut().zip(&sample.ranks).for_each(|(rank, sample)| rank.add(sample));
    }
}

impl Answers {
    fn add(&mut self, sample: &AnswerSample) {
        self.times.add(&sample.latencies);
        self.decided = self.decided.saturating_add(sample.decided);
    }
}

impl Latencies {
    pub(super) fn add(&mut self, histogram: &Histogram) {
        for &(upper_us, count) in histogram.buckets() {
            let step = BOUNDS_US.partition_point(|&bound| bound < upper_us);
            if let Some(of_step) = self.counts.get_mut(step) {
                *of_step = of_step.saturating_add(count);
            }
            self.sum_us = self.sum_us.saturating_add(u64::from(upper_us).saturating_mul(count));
        }
    }
}
