//! Counts traffic by partition, for `dynamo-ctl rebalance`. The token ranges of samples are too coarse for that.

use std::collections::VecDeque;

use dynamo_types::token::PartitionId;
use dynamo_types::wire::balance::{LoadReport, PartitionTraffic, WINDOW_SECONDS_MAX};

/// Counts without the idle partitions.
pub(crate) type Active = Vec<(PartitionId, PartitionTraffic)>;

/// Counts, indexed by partition.
#[derive(Debug, Default)]
pub(super) struct ByPartition(Vec<PartitionTraffic>);

impl ByPartition {
    pub(super) fn of(&mut self, partition: PartitionId) -> &mut PartitionTraffic {
        let index = partition.0 as usize;
        if self.0.len() <= index {
            self.0.resize(index + 1, PartitionTraffic::default());
        }
        self.0.get_mut(index).expect("it was just extended")
    }

    /// Returns and resets the counts.
    pub(super) fn take(&mut self) -> Active {
        let all = (0..).map(PartitionId).zip(self.0.drain(..));
        all.filter(|(_, traffic)| *traffic != PartitionTraffic::default()).collect()
    }
}

/// The last minute's counts. A ring change discards them, because it changes which node coordinates what.
#[derive(Debug, Default)]
pub(crate) struct Window {
    ring_version: u64,
    /// Newest first.
    seconds: VecDeque<Active>,
}

impl Window {
    pub(crate) fn add(&mut self, ring_version: u64, second: Active) {
        if std::mem::replace(&mut self.ring_version, ring_version) == ring_version {
            self.seconds.push_front(second);
            self.seconds.truncate(WINDOW_SECONDS_MAX as usize);
        } else {
            self.seconds.clear();
        }
    }

    /// A report with only the traffic.
    pub(crate) fn report(&self, ring_version: u64, seconds: u32) -> LoadReport {
        let mut report = LoadReport::default();
        let mut sum = ByPartition::default();
        if self.ring_version == ring_version {
            for second in self.seconds.iter().take(seconds as usize) {
                report.seconds += 1;
                second.iter().for_each(|&(partition, traffic)| sum.of(partition).absorb(traffic));
            }
        }
        LoadReport { traffic: sum.take(), ..report }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_window_ends_at_a_minute_or_a_ring_change() {
        let second =
            |requests| vec![(PartitionId(9), PartitionTraffic { requests, ..PartitionTraffic::default() })];
        let mut window = Window::default();
        (1..=100).for_each(|requests| window.add(1, second(requests)));
        assert_eq!(window.report(1, 2).traffic, second(199));
        assert_eq!((window.report(1, 500).seconds, window.report(2, 500).seconds), (60, 0));
        (1..=3).for_each(|requests| window.add(2, second(requests)));
        assert_eq!(window.report(2, 60).traffic, second(5));
    }
}
