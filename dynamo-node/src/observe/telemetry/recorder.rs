//! Collects measurements, and hands them over at the end of each second.
//!
//! This is the only part of telemetry that runs in the runtime's tasks, so it never blocks. The
//! [`super::archive`] builds the samples on its own thread (`archiver`).
//!
//! A second without any input or tick produces no sample, and leaves a gap in the sequence numbers.
//!
//! The costs below are from `telemetry_cost` on one of two busy 2.5 GHz cores: five nodes, three replicas,
//! 5,000 operations per second on 100,000 keys, and latencies that vary more than tenfold.
//!
//! | step | cost |
//! |---|---|
//! | one [`Measure`] | 58 ns |
//! | one operation: three replica responses and the reply | 230 ns |
//! | ending a second, in the runtime | 11 us |
//! | ending a second, in the archive thread | 550 us |

use std::cmp::Reverse;
use std::collections::BTreeSet;

use dynamo_core::interface::measure::Measure;
use dynamo_core::metadata::ClusterState;
use dynamo_core::time::{Instant, Now};
use dynamo_types::id::BucketId;
use dynamo_types::token::Token;
use dynamo_types::wire::conditional::ConditionalStats;
use dynamo_types::wire::rpc::Verb;
use dynamo_types::wire::telemetry::Sample;

use super::conditional::Counts;
use super::hottest::{HotKeys, REPORTED_MAX};
use super::live::Live;
use super::partitions::{Active, ByPartition};

const SECOND_US: u64 = 1_000_000;

/// Aggregates measurements per second.
#[derive(Debug)]
pub struct Recorder {
    live: Live,
    hottest: HotKeys,
    conditional: Counts,
    conditional_buckets: BTreeSet<BucketId>,
    partitions: ByPartition,
    /// The index of the current second, starting at 0.
    second: u64,
    /// The wall-clock start of the current second.
    began_ms: u64,
    /// The number of seconds skipped just before the current one.
    gap_seconds: u64,
}

/// The measurements of a completed second.
#[derive(Debug)]
pub struct Second {
    live: Live,
    /// The sample's timing and hot keys. The measurements are still in `live`.
    sample: Sample,
    pub(crate) conditional: ConditionalStats,
    pub(crate) conditional_buckets: BTreeSet<BucketId>,
    pub(crate) partitions: Active,
}

impl Recorder {
    pub fn new(now: Now) -> Self {
        Self {
            live: Live::new(),
            hottest: HotKeys::new(),
            conditional: Counts::default(),
            conditional_buckets: BTreeSet::new(),
            partitions: ByPartition::default(),
            second: second_of(now.monotonic),
            began_ms: began_ms(now),
            gap_seconds: 0,
        }
    }

    /// Records a measurement in the current second.
    pub fn measure(&mut self, measure: &Measure) {
        match *measure {
            Measure::Conditional { bucket, decision, was_queued, retries, after_us } => {
                self.conditional_buckets.insert(bucket);
                self.conditional.record(decision, was_queued, retries, after_us);
            }
            Measure::Served { kind, partition, node, after_us } => {
                self.partitions.of(partition).responses += 1;
                self.live.record_served(kind, node, false, after_us);
            }
            Measure::Counted { kind, partition, node, rank, decided, after_us } => {
                self.partitions.of(partition).responses += 1;
                self.live.record_replica_response(kind, node, rank, decided, after_us);
            }
            Measure::Answered { kind, ending, token, partition, ref row, bytes, after_us } => {
                self.partitions.of(partition).requests += 1;
                self.live.record_reply(kind, ending, token, bytes, after_us);
                self.hottest.count(kind, row, bytes);
            }
        }
    }

    /// Counts a gateway's request if it need not go to the primary, so that a change of primary would not move it.
    pub(crate) fn count_pinned(&mut self, state: &ClusterState, verb: &Verb, has_far_links: bool) {
        let (bucket, key, is_local) = match verb {
            Verb::Get(get) => (get.bucket, &get.key, !has_far_links),
            Verb::Put(put) if !state.is_ordered(put.bucket) => (put.bucket, &put.key, false),
            _ => return,
        };
        if !state.is_linearizable(bucket) {
            let traffic = self.partitions.of(state.partitions.of(Token::of(bucket, key)));
            *(if is_local { &mut traffic.local } else { &mut traffic.as_owner }) += 1;
        }
    }

    /// Advances to `now`, and returns the previous second if it has ended. Call it before recording
    /// measurements made at `now`.
    pub fn roll(&mut self, now: Now) -> Option<Second> {
        let second = second_of(now.monotonic);
        if second <= self.second {
            return None;
        }
        let sample = Sample {
            sequence: self.second + 1,
            wall_ms: self.began_ms,
            seconds: 1,
            gap_seconds: self.gap_seconds,
            late_us: now.monotonic.0 - (self.second + 1) * SECOND_US,
            hottest: self.hottest.top(),
            ..Sample::default()
        };
        let live = std::mem::replace(&mut self.live, Live::new());
        // Cap the decay steps: after a long pause, no key is still hot anyway.
        (self.second..second).take(100).for_each(|_| self.hottest.decay());
        self.gap_seconds = second - self.second - 1;
        self.second = second;
        self.began_ms = began_ms(now);
        let conditional = std::mem::take(&mut self.conditional).into_stats();
        let conditional_buckets = std::mem::take(&mut self.conditional_buckets);
        Some(Second { live, sample, conditional, conditional_buckets, partitions: self.partitions.take() })
    }

    /// When the current second ends.
    pub fn rolls_at(&self) -> Instant {
        Instant((self.second + 1) * SECOND_US)
    }
}

impl Second {
    /// Merges the same second from another recorder, which must cover different keys.
    pub(crate) fn add(&mut self, other: Self) {
        self.live.add(other.live);
        self.conditional.absorb(&other.conditional);
        self.conditional_buckets.extend(other.conditional_buckets);
        self.partitions.extend(other.partitions);
        let hottest = &mut self.sample.hottest;
        hottest.extend(other.sample.hottest);
        hottest.sort_by_key(|key| (Reverse(key.per_kilosecond), key.token));
        hottest.truncate(REPORTED_MAX);
    }

    /// Converts to a sample without gauges.
    pub(super) fn into_sample(mut self) -> Sample {
        self.live.fill(&mut self.sample);
        self.sample
    }
}

fn second_of(instant: Instant) -> u64 {
    instant.0 / SECOND_US
}

/// The wall-clock start of the second that contains `now`.
fn began_ms(now: Now) -> u64 {
    now.wall.0.saturating_sub(now.monotonic.0 % SECOND_US / 1_000)
}

#[cfg(test)]
pub(super) mod tests {
    use dynamo_core::interface::measure::{Ending, Kind};
    use dynamo_core::record::row::Row;
    use dynamo_core::time::Timestamp;
    use dynamo_types::id::{BucketId, NodeId};
    use dynamo_types::key::Key;
    use dynamo_types::token::PartitionId;

    use super::*;

    /// The wall-clock time at monotonic time zero.
    pub(in crate::observe::telemetry) const WALL_MS: u64 = 1_700_000_000_000;

    pub(in crate::observe::telemetry) fn at_ms(ms: u64) -> Now {
        Now { monotonic: Instant(ms * 1_000), wall: Timestamp(WALL_MS + ms) }
    }

    /// A put of ten bytes.
    pub(in crate::observe::telemetry) fn answered(key: &str, after_us: u64) -> Measure {
        let row = Row::new(BucketId(1), Key::new(key.to_owned()).unwrap());
        let kind = Kind::Put;
        let ending = Ending::Done;
        let token = row.token();
        Measure::Answered { kind, ending, token, partition: PartitionId(0), row, bytes: 10, after_us }
    }

    #[test]
    fn a_vote_is_load_but_no_quorum_response() {
        let mut recorder = Recorder::new(at_ms(0));
        let node = NodeId(7);
        recorder.measure(&Measure::Served { kind: Kind::Put, partition: PartitionId(0), node, after_us: 80 });
        let sample = recorder.roll(at_ms(1_000)).unwrap().into_sample();
        assert_eq!((sample.peers[0].puts.latencies.count(), sample.puts.ranks.len()), (1, 0));
    }

    #[test]
    fn roll_returns_and_resets_measurements() {
        let mut recorder = Recorder::new(at_ms(0));
        recorder.measure(&answered("cart", 100));
        let kind = Kind::Put;
        let node = NodeId(7);
        recorder.measure(&Measure::Counted {
            kind,
            partition: PartitionId(0),
            node,
            rank: 1,
            decided: true,
            after_us: 80,
        });
        assert!(recorder.roll(at_ms(999)).is_none());
        let first = recorder.roll(at_ms(1_002)).unwrap().into_sample();
        assert_eq!((first.sequence, first.wall_ms, first.seconds, first.late_us), (1, WALL_MS, 1, 2_000));
        assert_eq!((first.puts.done, first.puts.latencies.count(), first.puts.ranks.len()), (1, 1, 1));
        assert_eq!((first.peers[0].node, first.peers[0].puts.decided), (NodeId(7), 1));
        assert_eq!((first.ranges.len(), first.ranges[0].written_bytes), (1, 10));
        assert_eq!(first.hottest[0].key, "cart");
        let second = recorder.roll(at_ms(2_000)).unwrap().into_sample();
        assert_eq!((second.sequence, second.wall_ms, second.gap_seconds), (2, WALL_MS + 1_000, 0));
        assert_eq!((second.puts.count(), second.peers), (0, Vec::new()));
    }

    #[test]
    fn merged_recorders_equal_a_single_one() {
        let [mut whole, mut one, mut other] = [(); 3].map(|()| Recorder::new(at_ms(0)));
        for number in 0..60_u8 {
            let part = if number % 3 == 0 { &mut one } else { &mut other };
            let after_us = u64::from(number) * 50;
            let node = NodeId((number % 4).into());
            let counted = Measure::Counted {
                kind: Kind::Get,
                partition: PartitionId(0),
                node,
                rank: number % 3,
                decided: true,
                after_us,
            };
            for measure in [answered(&format!("key {}", number % 9), after_us), counted] {
                whole.measure(&measure);
                part.measure(&measure);
            }
        }
        let [whole, mut one, other] =
            [whole, one, other].map(|mut recorder| recorder.roll(at_ms(1_000)).unwrap());
        one.add(other);
        assert_eq!(one.into_sample(), whole.into_sample());
    }

    #[test]
    fn pause_leaves_a_gap() {
        let mut recorder = Recorder::new(at_ms(4_100));
        recorder.measure(&answered("cart", 100));
        // The process is paused from the middle of the fifth second to the middle of the 38th.
        let before = recorder.roll(at_ms(37_500)).unwrap().into_sample();
        assert_eq!((before.sequence, before.gap_seconds, before.late_us), (5, 0, 32_500_000));
        assert_eq!((before.puts.done, before.wall_ms), (1, WALL_MS + 4_000));
        let after = recorder.roll(at_ms(38_000)).unwrap().into_sample();
        assert_eq!((after.sequence, after.gap_seconds, after.late_us), (38, 32, 0));
        assert_eq!((after.puts.done, after.wall_ms), (0, WALL_MS + 37_000));
        assert_eq!(after.hottest, [], "half a minute later nothing of before is hot");
    }

    #[test]
    fn rolls_at_the_next_whole_second() {
        let mut recorder = Recorder::new(at_ms(0));
        assert_eq!(recorder.rolls_at(), at_ms(1_000).monotonic);
        recorder.roll(at_ms(7_400));
        assert_eq!(recorder.rolls_at(), at_ms(8_000).monotonic);
    }
}
