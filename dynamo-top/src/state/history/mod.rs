//! Telemetry history in bounded memory. Charts use two time series: 15 minutes at 1 s resolution and 6 hours
//! at 10 s. Everything else uses the full samples in [`snapshots`].
//!
//! Missing samples are gaps, never zeros, and duplicates are ignored. [`crate::state::node`] corrects clock
//! skew before samples are inserted.

pub mod series;
pub mod slot;
pub mod snapshots;

use std::borrow::Cow;
use std::sync::Arc;

use dynamo_types::id::NodeId;
use dynamo_types::wire::telemetry::{Resolution, Sample};

pub use series::Series;
pub use slot::{Acks, NodeCell, OpStats, Slot};
pub use snapshots::Snapshots;

use crate::state::replica_stats::ReplicaStats;
use crate::stats::digest::Digest;

/// The memory budget for full samples, chosen to keep the whole process under 32 MB with 32 nodes.
const SNAPSHOT_BYTES_MAX: usize = 6 * 1024 * 1024;

const TEN_MS: u64 = 10_000;

/// Bounds memory use on bad input. A real cluster has at most a few hundred nodes.
const NODES_MAX: usize = 4_096;

/// The telemetry history of all nodes.
#[derive(Debug, Clone)]
pub struct History {
    nodes: Vec<NodeId>,
    seconds: Series,
    tens: Series,
    snapshots: Snapshots,
    /// The earliest known start of a node.
    started_ms: u64,
}

impl Default for History {
    fn default() -> Self {
        Self {
            nodes: Vec::new(),
            started_ms: u64::MAX,
            seconds: Series::new(1_000, to_usize(Resolution::Second.kept())),
            tens: Series::new(TEN_MS, to_usize(Resolution::Ten.kept())),
            snapshots: Snapshots::new(SNAPSHOT_BYTES_MAX),
        }
    }
}

/// The result of inserting a sample.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Insertion {
    /// The sample is a duplicate or too old.
    Ignored,
    /// Added to the time series.
    New,
    /// Also stored as a snapshot, which rounded it in place.
    Snapshotted,
}

/// The data of one column of the time axis.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Column<'a> {
    /// The merged slots. Acknowledgements are not merged.
    pub slot: Cow<'a, Slot>,
    /// The seconds that have data. Divide counts by this to get rates.
    pub seconds: f64,
}

impl History {
    /// Inserts a sample into slot `number`, counted in steps of `resolution` from the Unix epoch. Rounds the
    /// sample if it is stored as a snapshot.
    pub fn insert(
        &mut self,
        node: NodeId,
        resolution: Resolution,
        number: u64,
        sample: &mut Sample,
        replica_stats: &Arc<ReplicaStats>,
    ) -> Insertion {
        let Some(index) = self.intern(node) else { return Insertion::Ignored };
        for (replica, _) in replica_stats.tallies() {
            self.intern(replica);
        }
        if resolution == Resolution::Second && sample.sequence == 1 {
            self.started_ms = self.started_ms.min(number.saturating_mul(1_000));
        }
        let nodes = &self.nodes;
        let series = match resolution {
            Resolution::Second => &mut self.seconds,
            Resolution::Ten => &mut self.tens,
        };
        if !series.insert(index, number, (sample, replica_stats), |node| position_of(nodes, node)) {
            return Insertion::Ignored;
        }
        let is_snapshotted = self.snapshots.insert(node, resolution, number, sample, replica_stats);
        if is_snapshotted { Insertion::Snapshotted } else { Insertion::New }
    }

    /// The data for a range of Unix time, if any. Uses 1 s samples where available and 10 s samples before
    /// that.
    pub fn column(&self, from_ms: u64, to_ms: u64) -> Option<Column<'_>> {
        let Some(first_ms) = self.seconds.first_ms() else { return self.tens.column(from_ms, to_ms) };
        if first_ms <= from_ms {
            return self.seconds.column(from_ms, to_ms);
        }
        let tens = self.tens.column(from_ms, to_ms).filter(|tens| {
            // If the nodes started within this 10 s slot, it does not describe the time before their start.
            let end_ms = (from_ms / TEN_MS + 1) * TEN_MS;
            let known_ms = end_ms.saturating_sub(first_ms);
            let covered_ms = tens.slot.nodes.iter().map(|cell| u64::from(cell.seconds) * 1_000).max();
            to_ms > first_ms || known_ms == 0 || (covered_ms > Some(known_ms) && self.started_ms != first_ms)
        });
        tens.or_else(|| self.seconds.column(from_ms, to_ms))
    }

    /// Get and put acknowledgements over a range of Unix time.
    pub fn acks(&self, from_ms: u64, to_ms: u64) -> [Acks; 2] {
        let slots = self.slots(from_ms, to_ms);
        let nodes = self.nodes.len();
        let gets = Acks::sum(&slots.clone().map(|slot| &slot.acks[0]), nodes);
        [gets, Acks::sum(&slots.map(|slot| &slot.acks[1]), nodes)]
    }

    /// Get and put latencies over a range of Unix time. A sum of columns would repeat a 10 s sample in each of them.
    pub fn latencies(&self, from_ms: u64, to_ms: u64) -> [Digest; 2] {
        let slots = self.slots(from_ms, to_ms);
        let gets = Digest::sum(slots.clone().map(|slot| &slot.reads.digest));
        [gets, Digest::sum(slots.map(|slot| &slot.writes.digest))]
    }

    /// The gets and the puts that failed on their coordinators over a range of Unix time.
    pub fn failures(&self, from_ms: u64, to_ms: u64) -> [u64; 2] {
        let slots = self.slots(from_ms, to_ms);
        let gets = slots.clone().map(|slot| slot.reads.failed).fold(0, u64::saturating_add);
        [gets, slots.map(|slot| slot.writes.failed).fold(0, u64::saturating_add)]
    }

    /// Uses 1 s samples where available and 10 s samples before that.
    fn slots(&self, from_ms: u64, to_ms: u64) -> impl Iterator<Item = &Slot> + Clone {
        let step_ms = Resolution::Ten.seconds() * 1_000;
        // Split at a 10 s boundary, so that the overlap of the two series is not counted twice.
        let first_ms = self.seconds.first_ms().unwrap_or(to_ms).div_ceil(step_ms) * step_ms;
        let middle_ms = first_ms.clamp(from_ms, to_ms.max(from_ms));
        let tens = self.tens.between(from_ms, middle_ms);
        // No 10 s samples may have arrived yet.
        let has_tens = tens.clone().next().is_some();
        tens.chain(self.seconds.between(if has_tens { middle_ms } else { from_ms }, to_ms))
    }

    /// The inverse of [`History::index_of`].
    pub fn node_at(&self, index: u16) -> Option<NodeId> {
        self.nodes.get(usize::from(index)).copied()
    }

    /// Every node that sent a sample or appears in one.
    pub fn nodes(&self) -> &[NodeId] {
        &self.nodes
    }

    /// The Unix time at the end of the node's latest slot that begins at or before `at_ms`.
    pub fn last_sample_ms(&self, node: NodeId, at_ms: u64) -> Option<u64> {
        let index = self.index_of(node)?;
        let second = self.seconds.last_with(index, at_ms);
        second.max(self.tens.last_with(index, at_ms))
    }

    /// A node's index, as stored in [`NodeCell::node`].
    pub fn index_of(&self, node: NodeId) -> Option<u16> {
        position_of(&self.nodes, node)
    }

    /// Full samples at selected times.
    pub fn snapshots(&self) -> &Snapshots {
        &self.snapshots
    }

    /// The Unix time at which the first slot begins, if there is one.
    pub fn first_ms(&self) -> Option<u64> {
        let first_ms = [&self.tens, &self.seconds].into_iter().filter_map(Series::first_ms).min()?;
        let began_within =
            self.seconds.first_ms() == Some(self.started_ms) && self.started_ms < first_ms + TEN_MS;
        Some(if began_within { self.started_ms } else { first_ms })
    }

    /// The earliest Unix time that can be displayed: the end of the first slot.
    pub fn oldest_ms(&self) -> Option<u64> {
        let all_series = [(&self.tens, Resolution::Ten), (&self.seconds, Resolution::Second)];
        let ends =
            all_series.map(|(series, resolution)| Some(series.first_ms()? + resolution.seconds() * 1_000));
        ends.into_iter().flatten().min()
    }

    /// Memory use, excluding allocator overhead.
    pub fn bytes(&self) -> usize {
        self.seconds.bytes() + self.tens.bytes() + self.snapshots.bytes()
    }

    fn intern(&mut self, node: NodeId) -> Option<u16> {
        if let Some(index) = self.index_of(node) {
            return Some(index);
        }
        if self.nodes.len() >= NODES_MAX {
            return None;
        }
        self.nodes.push(node);
        self.index_of(node)
    }
}

fn position_of(nodes: &[NodeId], node: NodeId) -> Option<u16> {
    let position = nodes.iter().position(|known| *known == node)?;
    u16::try_from(position).ok()
}

fn to_usize(count: u64) -> usize {
    usize::try_from(count).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::telemetry::{Histogram, Packed};

    use super::*;

    fn sample(gets: u64) -> Sample {
        let mut sample = Sample { seconds: 1, ..Sample::default() };
        sample.gets.done = gets;
        sample
    }

    #[test]
    fn columns_sum_slots_and_preserve_gaps() {
        let mut history = History::default();
        for (node, number, gets) in [(1, 100, 5), (2, 100, 7), (1, 101, 1), (1, 104, 9)] {
            let insertion =
                history.insert(NodeId(node), Resolution::Second, number, &mut sample(gets), &Arc::default());
            assert_ne!(insertion, Insertion::Ignored);
        }
        let done = |from_s: u64, to_s: u64| {
            history.column(from_s * 1_000, to_s * 1_000).map(|column| column.slot.reads.done)
        };
        assert_eq!(done(100, 101), Some(12));
        assert_eq!(done(101, 102), Some(1));
        assert_eq!(done(102, 104), None, "nobody was heard");
        assert_eq!(done(100, 105), Some(22));
        assert_eq!(done(90, 99), None);
    }

    #[test]
    fn ignores_duplicate_samples() {
        let mut history = History::default();
        let mut insert =
            || history.insert(NodeId(1), Resolution::Second, 100, &mut sample(5), &Arc::default());
        assert_eq!(insert(), Insertion::Snapshotted);
        assert_eq!(insert(), Insertion::Ignored);
        assert_eq!(history.column(100_000, 101_000).unwrap().slot.reads.done, 5);
    }

    #[test]
    fn falls_back_to_ten_second_samples() {
        let mut history = History::default();
        let mut ten = sample(50);
        ten.seconds = 10;
        history.insert(NodeId(1), Resolution::Ten, 10, &mut ten, &Arc::default());
        history.insert(NodeId(1), Resolution::Second, 110, &mut sample(3), &Arc::default());
        let column = history.column(104_000, 105_000).unwrap();
        assert_eq!((column.slot.reads.done, column.seconds), (50, 10.0));
        assert_eq!(history.column(110_000, 111_000).unwrap().slot.reads.done, 3);
        assert_eq!(history.oldest_ms(), Some(110_000));
        assert_eq!(history.last_sample_ms(NodeId(1), 109_000), Some(110_000));
        assert_eq!(history.last_sample_ms(NodeId(1), 500_000), Some(111_000));
        assert_eq!(history.last_sample_ms(NodeId(2), 500_000), None);
    }

    #[test]
    fn latencies_count_each_request_once() {
        let mut history = History::default();
        for (resolution, number) in
            [(Resolution::Ten, 10), (Resolution::Second, 109), (Resolution::Second, 110)]
        {
            let mut sample =
                Sample { seconds: resolution.seconds().try_into().unwrap(), ..Sample::default() };
            sample.gets.latencies = Histogram::new(vec![(900, resolution.seconds())]).unwrap();
            history.insert(NodeId(1), resolution, number, &mut sample, &Arc::default());
        }
        assert_eq!(history.latencies(100_000, 111_000)[0].count(), 11);
    }

    #[test]
    fn no_data_before_first_start() {
        let mut history = History::default();
        let mut ten = sample(50);
        ten.seconds = 4;
        history.insert(NodeId(1), Resolution::Ten, 10, &mut ten, &Arc::default());
        for number in 106..110 {
            history.insert(NodeId(1), Resolution::Second, number, &mut sample(3), &Arc::default());
        }
        assert_eq!(history.column(102_000, 103_000), None);
        assert_eq!(history.column(106_000, 107_000).unwrap().slot.reads.done, 3);
    }

    #[test]
    fn thirty_two_busy_nodes_fit_the_memory_budget() {
        const SECONDS: u64 = 12;
        let mut history = History::default();
        for number in 0..SECONDS {
            for node in 1..=32 {
                let (mut sample, replica_stats) = Packed::new(&busy(node)).unpack_with().unwrap().split();
                let number = 100_000 + number;
                history.insert(
                    NodeId(node),
                    Resolution::Second,
                    number,
                    &mut sample,
                    &Arc::new(replica_stats),
                );
            }
        }
        // Snapshots have their own budget.
        let all_series = (history.bytes() - history.snapshots.bytes()) as u64;
        let whole = all_series / SECONDS * (Resolution::Second.kept() + Resolution::Ten.kept());
        assert!(whole < 9 * 1024 * 1024, "{whole} bytes");
    }

    fn busy(node: u64) -> Sample {
        use dynamo_types::wire::telemetry::{AnswerSample, PeerSample, RangeSample};
        let histogram = Histogram::new(
            (1..60).map(|position| (position * position * 37, 5 + u64::from(position))).collect(),
        )
        .unwrap();
        let mut sample = sample(900 + node);
        sample.gets.latencies = histogram.clone();
        sample.puts = sample.gets.clone();
        sample.gets.ranks = vec![histogram.clone(); 3];
        let replica_stats = AnswerSample { latencies: histogram, decided: 3 };
        sample.peers = (1..=32)
            .map(|peer| PeerSample {
                node: NodeId(peer),
                gets: replica_stats.clone(),
                puts: replica_stats.clone(),
            })
            .collect();
        sample.ranges = (0..=255)
            .map(|range| RangeSample { range, gets: 3, puts: 2, read_bytes: 3_000, written_bytes: 2_000 })
            .collect();
        sample
    }
}
