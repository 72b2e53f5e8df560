//! The observed state of one node, and the alignment of its samples to the shared time axis.
//!
//! Nodes number their samples with a monotonic clock. [`NodeState`] maps those numbers to wall time, keeping
//! consecutive samples adjacent. If a node's clock is badly skewed, arrival time is used instead.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use shared::id::{Boot, NodeId};
use shared::token::Token;
use shared::wire::conflict::ConflictsPage;
use shared::wire::look::NodeStatus;
use shared::wire::repair::RepairStatus;
use shared::wire::telemetry::{Page, Resolution, Sample, SampleWith, StoredRange, range_of};

use crate::state::replica_stats::{ReplicaStats, ReplicaWindow};
use crate::stats::freshness::Freshness;

/// The window for current rates and percentiles.
pub const SPAN_S: u64 = 5;

/// Clock skew above this is corrected.
const OFF_MAX_MS: u64 = 5_000;

/// Everything observed about one node.
#[derive(Debug, Clone, Default)]
pub struct NodeState {
    /// `None` until the node is identified.
    pub node: Option<NodeId>,
    /// The latest incarnation seen.
    pub boot: Option<Boot>,
    /// The Unix time at which the last new sample arrived.
    pub heard_ms: Option<u64>,
    /// The error of the last poll, if it failed.
    pub trouble: Option<String>,
    /// The latest status.
    pub status: Option<Box<NodeStatus>>,
    /// The latest repair status.
    pub repair: Option<Box<RepairStatus>>,
    /// How far its clock lags ours; zero if the skew is small.
    pub behind_ms: i64,
    /// The latest reported size of each range.
    pub stored: Vec<StoredRange>,
    pub siblings: Siblings,
    /// The samples of the last [`SPAN_S`] seconds.
    recent: VecDeque<AlignedSample>,
    /// The cached sum of `recent`, without replica responses. Shared with frames to avoid copying.
    sum: Option<Arc<Sample>>,
    anchors: [Option<Anchor>; 2],
}

/// The ranges in which a node has keys with siblings, gathered page by page.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Siblings {
    known: BTreeSet<u8>,
    gathering: BTreeSet<u8>,
}

impl Siblings {
    pub fn ranges(&self) -> impl Iterator<Item = u8> {
        self.known.iter().copied()
    }

    /// Adds a page. The last page of a pass also drops the ranges that the pass did not find.
    pub fn ingest(&mut self, page: &ConflictsPage) {
        let ranges = page.conflicts.iter().map(|found| range_of(Token::of(found.bucket, &found.key)));
        self.gathering.extend(ranges);
        if page.next.is_none() {
            self.known = std::mem::take(&mut self.gathering);
        } else {
            self.known.extend(&self.gathering);
        }
    }
}

/// A sample assigned to a time slot.
#[derive(Debug, Clone, PartialEq)]
pub struct AlignedSample {
    /// The slot, in steps since the Unix epoch.
    pub number: u64,
    /// Excludes replica responses.
    pub sample: Sample,
    pub answers: Arc<ReplicaStats>,
}

/// Ties one of a node's sequence numbers to a slot. Other samples are placed relative to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Anchor {
    boot: Boot,
    sequence: u64,
    number: u64,
}

impl NodeState {
    pub fn freshness(&self, now_ms: u64) -> Freshness {
        Freshness::of_age(self.age_ms(now_ms))
    }

    /// The time since the last new sample arrived.
    pub fn age_ms(&self, now_ms: u64) -> Option<u64> {
        self.heard_ms.map(|heard_ms| now_ms.saturating_sub(heard_ms))
    }

    /// Records a failed request.
    pub fn mark_unreachable(&mut self, trouble: String) {
        self.trouble = Some(trouble);
    }

    /// Records a successful response of any kind.
    pub fn answered(&mut self, status: Option<Box<NodeStatus>>) {
        self.trouble = None;
        if let Some(status) = status {
            self.node = Some(status.whoami.node);
            self.status = Some(status);
        }
    }

    /// Aligns the samples of a page received at Unix time `at_ms`. Undecodable samples are skipped and become
    /// gaps.
    pub fn ingest(&mut self, at_ms: u64, page: &Page) -> Vec<AlignedSample> {
        self.node = Some(page.node);
        self.trouble = None;
        if self.boot.replace(page.boot).is_some_and(|known| known != page.boot) {
            self.recent.clear();
            self.sum = None;
        }
        let unpacked = page.samples.iter().filter_map(|packed| packed.unpack_with().ok());
        let samples: Vec<(Sample, ReplicaStats)> = unpacked.map(SampleWith::split).collect();
        let newest = samples.last().map(|(last, _)| last).filter(|last| last.sequence == page.newest);
        if let (Some(newest), Resolution::Second) = (newest, page.resolution) {
            self.correct_skew(at_ms, newest);
            self.heard_ms = Some(at_ms);
        }
        let placed: Vec<AlignedSample> = samples
            .into_iter()
            .map(|(sample, answers)| AlignedSample {
                number: self.place(page.boot, page.resolution, &sample),
                sample,
                answers: Arc::new(answers),
            })
            .collect();
        if let Some(last) = placed.iter().rev().find(|one| !one.sample.stored.is_empty()) {
            self.stored.clone_from(&last.sample.stored);
        }
        placed
    }

    /// The summed samples and replica responses of the last [`SPAN_S`] seconds; `None` without samples.
    pub fn present(&self) -> Option<(Arc<Sample>, ReplicaWindow)> {
        let answers = self.recent.iter().map(|recent| recent.answers.clone());
        Some((self.sum.clone()?, ReplicaWindow::of(answers.collect())))
    }

    /// The latest reported number of keys with siblings.
    pub fn conflicts(&self) -> u64 {
        let sampled = self.sum.as_ref().and_then(|sum| sum.state.as_ref()).map(|state| state.store.conflicts);
        sampled.or(self.status.as_ref().map(|status| status.store.conflicts)).unwrap_or(0)
    }

    /// Adds a sample to the window of [`NodeState::present`]. Ignores out-of-order samples, which come from
    /// backfill.
    pub fn remember(&mut self, AlignedSample { number, sample, answers }: AlignedSample) {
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
        self.recent.push_back(AlignedSample { number, sample, answers });
        while let Some(old) = self.recent.pop_front_if(|old| old.number + SPAN_S <= number) {
            sum.release(&old.sample);
        }
        sum.late_us = self.recent.iter().map(|recent| recent.sample.late_us).max().unwrap_or(0);
    }

    /// Estimates clock skew from the arrival time of the newest sample.
    fn correct_skew(&mut self, at_ms: u64, newest: &Sample) {
        let end_ms = newest.wall_ms.saturating_add(u64::from(newest.seconds) * 1_000);
        let behind_ms = signed(at_ms).saturating_sub(signed(end_ms));
        let is_off = |behind_ms: i64| behind_ms.unsigned_abs() > OFF_MAX_MS;
        if behind_ms.abs_diff(self.behind_ms) > OFF_MAX_MS {
            self.behind_ms = if is_off(behind_ms) { behind_ms } else { 0 };
            self.anchors = [None, None];
        }
    }

    fn place(&mut self, boot: Boot, resolution: Resolution, sample: &Sample) -> u64 {
        let step_ms = resolution.seconds() * 1_000;
        let began_ms = sample.wall_ms.saturating_add_signed(self.behind_ms);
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
    use shared::wire::telemetry::Packed;

    use super::*;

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
        let placed = source.ingest(at_ms, page);
        placed.iter().cloned().for_each(|one| source.remember(one));
        placed
    }

    fn numbers(placed: &[AlignedSample]) -> Vec<u64> {
        placed.iter().map(|placed| placed.number).collect()
    }

    #[test]
    fn neighbours_stay_neighbours_although_the_clock_trembles() {
        let mut source = NodeState::default();
        let response =
            ingest(&mut source, 104_100, &page(&[(7, 100_999), (8, 102_001), (9, 102_998), (11, 105_000)]));
        assert_eq!(numbers(&response), [100, 101, 102, 104], "and a gap stays one");
        assert_eq!(source.present().map(|(sum, _)| sum.gets.done), Some(7 + 8 + 9 + 11));
        assert_eq!(source.freshness(106_000), Freshness::Live);
        assert_eq!(source.freshness(107_100), Freshness::Stale);
    }

    #[test]
    fn a_leap_of_the_clock_is_followed() {
        let mut source = NodeState::default();
        let response = ingest(&mut source, 700_000, &page(&[(7, 100_000), (8, 101_000), (9, 699_000)]));
        assert_eq!(numbers(&response), [100, 101, 699]);
        assert_eq!(source.behind_ms, 0);
    }

    #[test]
    fn a_node_whose_clock_is_off_is_moved_to_when_it_was_heard() {
        let mut source = NodeState::default();
        let response = ingest(&mut source, 1_000_500, &page(&[(7, 98_000), (8, 99_000)]));
        assert_eq!(numbers(&response), [998, 999]);
        assert_eq!(source.behind_ms, 900_500);
        let next = ingest(&mut source, 1_001_500, &page(&[(9, 100_000)]));
        assert_eq!(numbers(&next), [1_000]);
    }

    #[test]
    fn history_that_comes_later_is_not_the_present() {
        let mut source = NodeState::default();
        ingest(&mut source, 110_000, &page(&[(10, 109_000)]));
        let mut past = page(&[(3, 102_000), (4, 103_000)]);
        past.newest = 10;
        assert_eq!(numbers(&ingest(&mut source, 110_100, &past)), [102, 103]);
        assert_eq!(source.present().map(|(sum, _)| sum.gets.done), Some(10));
        assert_eq!(source.heard_ms, Some(110_000));
    }

    #[test]
    fn another_start_is_another_present() {
        let mut source = NodeState::default();
        ingest(&mut source, 110_000, &page(&[(10, 109_000)]));
        let mut restarted = page(&[(1, 111_000)]);
        restarted.boot = Boot(2);
        assert_eq!(numbers(&ingest(&mut source, 112_000, &restarted)), [111]);
        assert_eq!(source.present().map(|(sum, _)| sum.gets.done), Some(1));
    }
}
