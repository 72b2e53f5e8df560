//! The alignment of one node's samples to the shared time axis.
//!
//! Nodes number their samples with a monotonic clock. [`NodeState`] maps those numbers to wall time, keeping
//! consecutive samples adjacent.

use std::collections::VecDeque;
use std::sync::Arc;

use dynamo_types::id::{Boot, NodeId};
use dynamo_types::wire::telemetry::{Page, Resolution, Sample, SampleWith, StoredRange};

use crate::state::conflicts::Siblings;
use crate::state::replica_stats::{ReplicaStats, ReplicaWindow};

/// The window for current rates and percentiles.
pub const SPAN_S: u64 = 5;

/// What is derived from one node's pages.
#[derive(Debug, Clone, Default)]
pub struct NodeState {
    /// `None` until the node is identified.
    pub node: Option<NodeId>,
    /// The latest incarnation seen.
    pub boot: Option<Boot>,
    /// The Unix time at which the last new sample arrived.
    pub last_seen_ms: Option<u64>,
    /// The latest reported size of each range.
    pub stored: Vec<StoredRange>,
    pub siblings: Siblings,
    /// The samples of the last [`SPAN_S`] seconds.
    recent: VecDeque<AlignedSample>,
    /// The cached sum of `recent`, without replica responses. Shared with frames to avoid copying.
    sum: Option<Arc<Sample>>,
    anchors: [Option<Anchor>; 2],
    /// The clock correction that the anchors are based on.
    correction_ms: i64,
}

/// A sample assigned to a time slot.
#[derive(Debug, Clone, PartialEq)]
pub struct AlignedSample {
    /// The slot, in steps since the Unix epoch.
    pub number: u64,
    /// Excludes replica responses.
    pub sample: Sample,
    pub replica_stats: Arc<ReplicaStats>,
}

/// Ties one of a node's sequence numbers to a slot. Other samples are placed relative to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Anchor {
    boot: Boot,
    sequence: u64,
    number: u64,
}

impl NodeState {
    /// The time since the last new sample arrived.
    pub fn age_ms(&self, now_ms: u64) -> Option<u64> {
        self.last_seen_ms.map(|last_seen_ms| now_ms.saturating_sub(last_seen_ms))
    }

    /// Aligns the samples of a page received at Unix time `at_ms`. Undecodable samples are skipped and become
    /// gaps.
    pub fn ingest(&mut self, at_ms: u64, page: &Page, correction_ms: i64) -> Vec<AlignedSample> {
        self.node = Some(page.node);
        if self.correction_ms != correction_ms {
            self.correction_ms = correction_ms;
            self.anchors = [None, None];
        }
        if self.boot.replace(page.boot).is_some_and(|known| known != page.boot) {
            self.recent.clear();
            self.sum = None;
        }
        let unpacked = page.samples.iter().filter_map(|packed| packed.unpack_with().ok());
        let samples: Vec<(Sample, ReplicaStats)> = unpacked.map(SampleWith::split).collect();
        let has_newest = samples.last().is_some_and(|(last, _)| last.sequence == page.newest);
        if has_newest && page.resolution == Resolution::Second {
            self.last_seen_ms = Some(at_ms);
        }
        let aligned: Vec<AlignedSample> = samples
            .into_iter()
            .map(|(sample, replica_stats)| AlignedSample {
                number: self.align(page.boot, page.resolution, &sample),
                sample,
                replica_stats: Arc::new(replica_stats),
            })
            .collect();
        if let Some(last) = aligned.iter().rev().find(|entry| !entry.sample.stored.is_empty()) {
            self.stored.clone_from(&last.sample.stored);
        }
        aligned
    }

    /// The summed samples and replica responses of the last [`SPAN_S`] seconds; `None` without samples.
    pub fn current(&self) -> Option<(Arc<Sample>, ReplicaWindow)> {
        let replica_stats = self.recent.iter().map(|recent| recent.replica_stats.clone());
        Some((self.sum.clone()?, ReplicaWindow::of(replica_stats.collect())))
    }

    /// Adds a sample to the window of [`NodeState::current`]. Ignores out-of-order samples, which come from
    /// backfill.
    pub fn push_recent(&mut self, AlignedSample { number, sample, replica_stats }: AlignedSample) {
        if self.recent.back().is_some_and(|last| last.number >= number) {
            return;
        }
        let sum = self.sum.get_or_insert_default();
        let sum = Arc::make_mut(sum);
        if self.recent.is_empty() {
            sum.clone_from(&sample);
        } else {
            sum.absorb(&sample);
        }
        self.recent.push_back(AlignedSample { number, sample, replica_stats });
        while let Some(old) = self.recent.pop_front_if(|old| old.number + SPAN_S <= number) {
            sum.release(&old.sample);
        }
        sum.late_us = self.recent.iter().map(|recent| recent.sample.late_us).max().unwrap_or(0);
    }

    fn align(&mut self, boot: Boot, resolution: Resolution, sample: &Sample) -> u64 {
        let step_ms = resolution.seconds() * 1_000;
        let began_ms = sample.wall_ms.saturating_add_signed(self.correction_ms);
        let [of_seconds, of_tens] = &mut self.anchors;
        let anchor = if resolution == Resolution::Second { of_seconds } else { of_tens };
        if let Some(known) = anchor.filter(|known| known.boot == boot) {
            let ahead = signed(sample.sequence).saturating_sub(signed(known.sequence));
            let number = known.number.saturating_add_signed(ahead);
            // Keep the anchor unless the clock has jumped by more than 1.5 steps.
            let middle_ms = number.saturating_mul(step_ms).saturating_add(step_ms / 2);
            if middle_ms.abs_diff(began_ms) <= step_ms * 3 / 2 {
                return number;
            }
        }
        let number = began_ms / step_ms;
        *anchor = Some(Anchor { boot, sequence: sample.sequence, number });
        number
    }
}

fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use dynamo_ops::observe::Collector;
    use dynamo_types::wire::control::Report;
    use dynamo_types::wire::telemetry::Packed;

    use super::*;
    use crate::stats::freshness::Freshness;

    fn page(samples: &[(u64, u64)]) -> Page {
        let newest = samples.last().map_or(0, |(sequence, _)| *sequence);
        let sample = |&(sequence, wall_ms): &(u64, u64)| {
            let mut sample = Sample { sequence, wall_ms, seconds: 1, ..Sample::default() };
            sample.gets.done = sequence;
            Packed::new(&sample)
        };
        Page {
            node: NodeId(1),
            boot: Boot(1),
            resolution: Resolution::Second,
            oldest: 1,
            newest,
            reached: newest,
            has_more: false,
            samples: samples.iter().map(sample).collect(),
        }
    }

    fn ingest(source: &mut NodeState, at_ms: u64, page: &Page) -> Vec<AlignedSample> {
        let mut collector = Collector::default();
        let from = ([127, 0, 0, 1], 1).into();
        collector.record(at_ms, from, &Report::Telemetry(Box::new(page.clone())));
        let aligned = source.ingest(at_ms, page, collector.source(from).correction_ms);
        aligned.iter().cloned().for_each(|entry| source.push_recent(entry));
        aligned
    }

    fn numbers(aligned: &[AlignedSample]) -> Vec<u64> {
        aligned.iter().map(|aligned| aligned.number).collect()
    }

    #[test]
    fn samples_stay_adjacent_despite_clock_jitter() {
        let mut source = NodeState::default();
        let response =
            ingest(&mut source, 104_100, &page(&[(7, 100_999), (8, 102_001), (9, 102_998), (11, 105_000)]));
        assert_eq!(numbers(&response), [100, 101, 102, 104], "and a gap stays one");
        assert_eq!(source.current().map(|(sum, _)| sum.gets.done), Some(7 + 8 + 9 + 11));
        assert_eq!(Freshness::of_age(source.age_ms(106_000)), Freshness::Live);
        assert_eq!(Freshness::of_age(source.age_ms(107_100)), Freshness::Stale);
    }

    #[test]
    fn follows_clock_jumps() {
        let mut source = NodeState::default();
        let response = ingest(&mut source, 700_000, &page(&[(7, 100_000), (8, 101_000), (9, 699_000)]));
        assert_eq!(numbers(&response), [100, 101, 699]);
        assert_eq!(source.correction_ms, 0);
    }

    #[test]
    fn corrects_skew_using_arrival_time() {
        let mut source = NodeState::default();
        let response = ingest(&mut source, 1_000_500, &page(&[(7, 98_000), (8, 99_000)]));
        assert_eq!(numbers(&response), [998, 999]);
        assert_eq!(source.correction_ms, 900_500);
        let next = ingest(&mut source, 1_001_500, &page(&[(9, 100_000)]));
        assert_eq!(numbers(&next), [1_000]);
    }

    #[test]
    fn backfill_does_not_affect_current_window() {
        let mut source = NodeState::default();
        ingest(&mut source, 110_000, &page(&[(10, 109_000)]));
        let mut past = page(&[(3, 102_000), (4, 103_000)]);
        past.newest = 10;
        assert_eq!(numbers(&ingest(&mut source, 110_100, &past)), [102, 103]);
        assert_eq!(source.current().map(|(sum, _)| sum.gets.done), Some(10));
        assert_eq!(source.last_seen_ms, Some(110_000));
    }

    #[test]
    fn restart_clears_current_window() {
        let mut source = NodeState::default();
        ingest(&mut source, 110_000, &page(&[(10, 109_000)]));
        let mut restarted = page(&[(1, 111_000)]);
        restarted.boot = Boot(2);
        assert_eq!(numbers(&ingest(&mut source, 112_000, &restarted)), [111]);
        assert_eq!(source.current().map(|(sum, _)| sum.gets.done), Some(1));
    }
}
