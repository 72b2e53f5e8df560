//! Full samples kept for rewinding. They are thinned exponentially with age, and further when they exceed the
//! memory budget.
//!
//! Retention depends only on age, so a point in time is kept for all nodes or for none.

use std::collections::BTreeMap;
use std::sync::Arc;

use dynamo_types::id::NodeId;
use dynamo_types::wire::telemetry::{Histogram, Packed, Resolution, Sample};

use crate::state::replica_stats::{ReplicaStats, ReplicaWindow};

/// Every sample younger than this is kept while the budget allows.
const DENSE_S: u64 = 1_024;

/// The floor when halving [`DENSE_S`], so that the latest seconds are kept even over budget.
const DENSE_MIN_S: u64 = 4;

/// At this spacing between snapshots, 10 s samples replace 1 s samples.
const TENS_FROM_S: u64 = 16;

/// A resolution and a slot number.
type Key = (Resolution, u64);

/// A full sample, packed.
#[derive(Debug, Clone)]
struct StoredSample {
    /// Excludes replica responses.
    sample: Packed,
    replica_stats: Arc<ReplicaStats>,
}

/// Each node's samples, summed over a window.
pub type Sums = BTreeMap<NodeId, (Sample, ReplicaWindow)>;

/// Full samples at selected times.
#[derive(Debug, Clone)]
pub struct Snapshots {
    bytes_max: usize,
    bytes: usize,
    dense_s: u64,
    newest_s: u64,
    moments: BTreeMap<Key, Vec<(NodeId, StoredSample)>>,
    inserted: u64,
}

impl Snapshots {
    pub fn new(bytes_max: usize) -> Self {
        Self { bytes_max, bytes: 0, dense_s: DENSE_S, newest_s: 0, moments: BTreeMap::new(), inserted: 0 }
    }

    /// Stores a sample if its slot is retained, rounding it in place to the stored precision. Returns whether
    /// it was stored.
    pub fn insert(
        &mut self,
        node: NodeId,
        resolution: Resolution,
        number: u64,
        sample: &mut Sample,
        replica_stats: &Arc<ReplicaStats>,
    ) -> bool {
        let end_s = (number + 1) * resolution.seconds();
        self.newest_s = self.newest_s.max(end_s);
        if !self.is_retained((resolution, number)) {
            return false;
        }
        coarsen(sample);
        let kept = StoredSample { sample: Packed::new(sample), replica_stats: replica_stats.clone() };
        self.bytes += kept.bytes();
        self.moments.entry((resolution, number)).or_default().push((node, kept));
        self.inserted += 1;
        if self.inserted.is_multiple_of(64) || self.bytes > self.bytes_max {
            self.thin();
        }
        true
    }

    /// Returns the end time and per-node sums of the `span_s` seconds before Unix time `at_ms`. Falls back to
    /// the preceding 10 s snapshot if those seconds were evicted.
    pub fn at(&self, at_ms: u64, span_s: u64) -> (u64, Sums) {
        let last_s = at_ms / 1_000;
        let seconds = (Resolution::Second, last_s.saturating_sub(span_s))..(Resolution::Second, last_s);
        let mut end_s = 0;
        let mut samples = Vec::new();
        for ((_, number), node_samples) in self.moments.range(seconds) {
            end_s = number + 1;
            samples.extend(node_samples);
        }
        let ten = self.moments.range((Resolution::Ten, 0)..(Resolution::Ten, last_s / 10)).next_back();
        if let (true, Some(((_, number), node_samples))) = (samples.is_empty(), ten) {
            end_s = (number + 1) * 10;
            samples.extend(node_samples);
        }
        (end_s * 1_000, sums(samples))
    }

    /// Memory use.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Whether a slot of this age is retained.
    fn is_retained(&self, (resolution, number): Key) -> bool {
        let step_s = resolution.seconds();
        let age_s = self.newest_s.saturating_sub((number + 1) * step_s);
        let spacing_s = (age_s / self.dense_s).next_power_of_two();
        match resolution {
            Resolution::Second => spacing_s < TENS_FROM_S && number.is_multiple_of(spacing_s),
            Resolution::Ten => number.is_multiple_of((spacing_s / TENS_FROM_S).max(1)),
        }
    }

    /// Evicts snapshots that have aged out, and halves the dense window until the rest fit the budget.
    fn thin(&mut self) {
        loop {
            let mut moments = std::mem::take(&mut self.moments);
            moments.retain(|key, _| self.is_retained(*key));
            self.bytes = moments.values().flatten().map(|(_, kept)| kept.bytes()).sum();
            self.moments = moments;
            if self.bytes <= self.bytes_max || self.dense_s <= DENSE_MIN_S {
                return;
            }
            self.dense_s /= 2;
        }
    }
}

/// Rounds latencies to display precision, and drops the histograms that only time series show.
fn coarsen(sample: &mut Sample) {
    for operation in [&mut sample.gets, &mut sample.puts] {
        operation.latencies.coarsen(4);
        operation.in_vain = Histogram::default();
        operation.ranks = Vec::new();
    }
}

/// Sums time-ordered samples by node.
fn sums<'a>(samples: impl IntoIterator<Item = &'a (NodeId, StoredSample)>) -> Sums {
    let mut sums: BTreeMap<NodeId, (Sample, Vec<Arc<ReplicaStats>>)> = BTreeMap::new();
    for (node, kept) in samples {
        // Cannot fail, because `insert` packed it.
        let Ok(sample) = kept.sample.unpack() else { continue };
        match sums.get_mut(node) {
            Some((sum, replica_stats)) => {
                sum.absorb(&sample);
                replica_stats.push(kept.replica_stats.clone());
            }
            None => _ = sums.insert(*node, (sample, vec![kept.replica_stats.clone()])),
        }
    }
    sums.into_iter()
        .map(|(node, (sum, replica_stats))| (node, (sum, ReplicaWindow::of(replica_stats))))
        .collect()
}

impl StoredSample {
    /// Memory use.
    fn bytes(&self) -> usize {
        // The constant estimates the buffer's header and the map entry.
        self.sample.body.len() + 96 + self.replica_stats.bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(gets: u64) -> Sample {
        let mut sample = Sample { seconds: 1, ..Sample::default() };
        sample.gets.done = gets;
        sample
    }

    #[test]
    fn sums_samples_in_the_window() {
        let mut snapshots = Snapshots::new(1 << 20);
        for number in 100..110 {
            snapshots.insert(NodeId(1), Resolution::Second, number, &mut sample(number), &Arc::default());
        }
        let (end_ms, sums) = snapshots.at(105_000, 3);
        assert_eq!(end_ms, 105_000);
        assert_eq!(sums[&NodeId(1)].0.gets.done, 102 + 103 + 104);
        assert_eq!(sums[&NodeId(1)].0.seconds, 3);
        assert!(snapshots.at(90_000, 3).1.is_empty());
    }

    #[test]
    fn thins_by_age_equally_for_all_nodes() {
        let mut snapshots = Snapshots::new(64 * 1024);
        for number in 0..4_000 {
            for node in [1, 2] {
                snapshots.insert(NodeId(node), Resolution::Second, number, &mut sample(1), &Arc::default());
                if number % 10 == 9 {
                    snapshots.insert(
                        NodeId(node),
                        Resolution::Ten,
                        number / 10,
                        &mut sample(10),
                        &Arc::default(),
                    );
                }
            }
        }
        assert!(snapshots.bytes() <= 64 * 1024, "{}", snapshots.bytes());
        for at_s in [4_000, 3_990, 3_000, 1_000] {
            let (end_ms, sums) = snapshots.at(at_s * 1_000, 5);
            assert_eq!(sums.len(), 2, "both nodes, or neither");
            assert!(end_ms <= at_s * 1_000 && at_s * 1_000 - end_ms < 600_000, "{at_s} s: {end_ms}");
        }
        assert_eq!(snapshots.at(4_000_000, 1).0, 4_000_000, "the newest second is there");
    }
}
