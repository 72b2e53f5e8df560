//! Builds, retains and serves samples at resolutions of one and ten seconds.
//!
//! At 5,000 operations per second, the histories take 31 MiB in a cluster of 5 nodes and 86 MiB in one of 100
//! (`telemetry_cost`). They are capped by [`SECONDS_BYTES_MAX`] and [`TENS_BYTES_MAX`], so a busier node
//! retains less history.

use dynamo_core::time::Instant;
use dynamo_types::id::{Boot, NodeId};
use dynamo_types::wire::telemetry::{Packed, Page, Resolution, Sample, Since};

use super::exposition;
use super::history::History;
use super::recorder::Second;
use super::state::{Observed, StateSampler};
use super::totals::Totals;

/// The size limit of the one-second history.
pub const SECONDS_BYTES_MAX: usize = 32 * 1024 * 1024;

/// The size limit of the ten-second history.
pub const TENS_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The size limit of a sample, so that it fits in a page. A larger one loses detail.
const SAMPLE_BYTES_MAX: usize = 512 * 1024;

/// Above this size, the histograms of a one-second sample are coarsened.
const FINE_BYTES_MAX: usize = 128 * 1024;

/// The length of a rollup, in seconds.
const ROLLUP_SECONDS: u64 = 10;

/// A node's telemetry history and cumulative totals.
#[derive(Debug)]
pub struct Archive {
    node: NodeId,
    boot: Boot,
    sampler: StateSampler,
    /// The last second's sample, until its gauges arrive.
    pending: Option<Sample>,
    /// The ten-second rollup in progress.
    rollup: Option<Sample>,
    seconds: History,
    tens: History,
    totals: Totals,
}

impl Archive {
    /// Creates an empty archive.
    pub fn new(node: NodeId, boot: Boot) -> Self {
        Self {
            node,
            boot,
            sampler: StateSampler::default(),
            pending: None,
            rollup: None,
            seconds: History::new(Resolution::Second, SECONDS_BYTES_MAX),
            tens: History::new(Resolution::Ten, TENS_BYTES_MAX),
            totals: Totals::default(),
        }
    }

    /// Adds a completed second. Its sample is pending until `complete` or the next `add`.
    pub fn add(&mut self, second: Second) {
        self.finish();
        self.pending = Some(second.into_sample());
    }

    /// Adds the gauges, if known, to the pending sample and stores it. Does nothing if no sample is pending.
    pub fn complete(&mut self, now: Instant, observed: Option<Observed>) {
        let telemetry_bytes = self.bytes();
        if let (Some(sample), Some(observed)) = (&mut self.pending, observed) {
            let is_member =
                |node| node == self.node || observed.status.peers.iter().any(|peer| peer.node == node);
            self.totals.peers.retain(|&node, _| is_member(node));
            self.sampler.observe(now, observed, telemetry_bytes, sample);
        }
        self.finish();
    }

    /// Returns a page of the history.
    pub fn page(&self, since: Since) -> Page {
        let history = match since.resolution {
            Resolution::Second => &self.seconds,
            Resolution::Ten => &self.tens,
        };
        history.page(self.node, self.boot, since.start)
    }

    /// The metrics since startup, in the Prometheus text format.
    pub fn exposition(&self) -> String {
        exposition::text(self.node, self.boot, &self.totals)
    }

    /// The memory used by both histories.
    pub fn bytes(&self) -> usize {
        self.seconds.bytes() + self.tens.bytes()
    }

    /// Moves the pending sample into the totals, the rollup and the history.
    fn finish(&mut self) {
        let Some(mut sample) = self.pending.take() else { return };
        self.totals.add(&sample);
        if !sample.sequence.is_multiple_of(ROLLUP_SECONDS) {
            sample.stored.clear();
        }
        let ends_rollup = sample.sequence.is_multiple_of(ROLLUP_SECONDS);
        let number = (sample.sequence - 1) / ROLLUP_SECONDS + 1;
        if self.rollup.as_ref().is_some_and(|rollup| rollup.sequence != number) {
            self.finish_rollup();
        }
        match &mut self.rollup {
            Some(rollup) => rollup.absorb(&sample),
            None => self.rollup = Some(Sample { sequence: number, ..sample.clone() }),
        }
        if ends_rollup {
            self.finish_rollup();
        }
        self.seconds.push(pack(sample, FINE_BYTES_MAX));
    }

    fn finish_rollup(&mut self) {
        if let Some(rollup) = self.rollup.take() {
            self.tens.push(pack(rollup, 0));
        }
    }
}

/// Encodes a sample. Coarsens its histograms if it exceeds `fine_bytes_max`, and drops the per-peer ones if
/// it still does not fit in a page.
fn pack(mut sample: Sample, fine_bytes_max: usize) -> Packed {
    if fine_bytes_max > 0 {
        let fine = Packed::new(&sample);
        if fine.body.len() <= fine_bytes_max {
            return fine;
        }
    }
    sample.coarsen();
    let coarse = Packed::new(&sample);
    if coarse.body.len() <= SAMPLE_BYTES_MAX {
        return coarse;
    }
    let answers =
        sample.peers.drain(..).map(|peer| peer.gets.latencies.count() + peer.puts.latencies.count());
    sample.peers_left_out += answers.sum::<u64>();
    Packed::new(&sample)
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::telemetry::{AnswerSample, Histogram, PeerSample, Start, StoredRange};

    use super::super::recorder::Recorder;
    use super::super::recorder::tests::{WALL_MS, answered, at_ms};
    use super::super::state::tests::observed;
    use super::*;

    /// A node's telemetry without its threads.
    struct Telemetry {
        recorder: Recorder,
        archive: Archive,
    }

    impl Telemetry {
        fn new() -> Self {
            Self { recorder: Recorder::new(at_ms(0)), archive: Archive::new(NodeId(1), Boot(2)) }
        }

        /// Ends the current second, with the given gauges.
        fn end(&mut self, at: u64, observed: Option<Observed>) {
            self.archive.add(self.recorder.roll(at_ms(at)).unwrap());
            self.archive.complete(at_ms(at).monotonic, observed);
        }

        /// Simulates consecutive seconds with one put each.
        fn run(&mut self, seconds: std::ops::Range<u64>) {
            for second in seconds {
                self.recorder.measure(&answered("cart", 100 + second));
                self.end((second + 1) * 1_000 + 3, Some(observed(Vec::new())));
            }
        }

        /// The retained samples, oldest first.
        fn samples(&self, resolution: Resolution) -> Vec<Sample> {
            self.archive.page(Since { resolution, start: Start::Oldest }).unpack().unwrap()
        }
    }

    fn numbers(samples: &[Sample]) -> Vec<u64> {
        samples.iter().map(|sample| sample.sequence).collect()
    }

    #[test]
    fn sample_is_pending_until_gauges_or_next_second() {
        let mut telemetry = Telemetry::new();
        telemetry.archive.add(telemetry.recorder.roll(at_ms(1_000)).unwrap());
        assert_eq!(telemetry.samples(Resolution::Second), []);
        telemetry.archive.add(telemetry.recorder.roll(at_ms(2_000)).unwrap());
        assert_eq!(numbers(&telemetry.samples(Resolution::Second)), [1]);
        telemetry.archive.complete(at_ms(2_000).monotonic, Some(observed(Vec::new())));
        telemetry.archive.complete(at_ms(2_000).monotonic, None);
        let samples = telemetry.samples(Resolution::Second);
        assert_eq!(numbers(&samples), [1, 2]);
        assert_eq!((samples[0].state.is_some(), samples[1].state.is_some()), (false, true));
    }

    #[test]
    fn rollup_sums_ten_seconds() {
        let mut telemetry = Telemetry::new();
        telemetry.run(0..9);
        assert_eq!(telemetry.samples(Resolution::Ten), []);
        telemetry.run(9..25);
        let tens = telemetry.samples(Resolution::Ten);
        assert_eq!(numbers(&tens), [1, 2]);
        assert_eq!((tens[1].seconds, tens[1].puts.done, tens[1].wall_ms), (10, 10, WALL_MS + 10_000));
        let seconds = telemetry.samples(Resolution::Second);
        assert_eq!(tens[1].puts.bytes, seconds[10..20].iter().map(|second| second.puts.bytes).sum::<u64>());
        assert_eq!((tens[1].puts.latencies.count(), tens[1].gap_seconds), (10, 0));
    }

    #[test]
    fn pause_leaves_a_gap_in_both_histories() {
        let mut telemetry = Telemetry::new();
        telemetry.run(0..4);
        telemetry.recorder.measure(&answered("cart", 100));
        // The process is paused from the middle of the fifth second to the middle of the 38th.
        telemetry.end(37_500, Some(observed(Vec::new())));
        telemetry.run(37..41);
        let seconds = telemetry.samples(Resolution::Second);
        assert_eq!(numbers(&seconds), [1, 2, 3, 4, 5, 38, 39, 40, 41]);
        assert_eq!((seconds[4].gap_seconds, seconds[5].gap_seconds, seconds[6].gap_seconds), (0, 32, 0));
        let tens = telemetry.samples(Resolution::Ten);
        assert_eq!(numbers(&tens), [1, 4]);
        assert_eq!((tens[0].seconds, tens[0].puts.done, tens[0].gap_seconds), (5, 5, 0));
        assert_eq!((tens[1].seconds, tens[1].puts.done, tens[1].gap_seconds), (3, 3, 32));
    }

    #[test]
    fn range_sizes_are_sampled_every_ten_seconds() {
        let mut telemetry = Telemetry::new();
        for second in 1..=20 {
            let mut observed = observed(Vec::new());
            observed.stored = vec![StoredRange { range: 3, records: second, bytes: 100 * second }];
            telemetry.end(second * 1_000, Some(observed));
        }
        let records = |sample: &Sample| sample.stored.first().map(|stored| stored.records);
        let of_tens: Vec<_> = telemetry.samples(Resolution::Ten).iter().map(records).collect();
        let of_seconds: Vec<_> = telemetry.samples(Resolution::Second).iter().filter_map(records).collect();
        assert_eq!((of_tens, of_seconds), (vec![Some(10), Some(20)], vec![10, 20]));
    }

    #[test]
    fn rollups_outlive_one_second_samples() {
        let mut telemetry = Telemetry::new();
        telemetry.run(0..1_000);
        let page = |resolution| telemetry.archive.page(Since { resolution, start: Start::Oldest });
        let seconds = page(Resolution::Second);
        let tens = page(Resolution::Ten);
        assert_eq!((seconds.oldest, seconds.newest), (101, 1_000));
        assert_eq!((tens.oldest, tens.newest), (1, 100));
        let packed = [&seconds, &tens].into_iter().flat_map(|page| &page.samples);
        let bodies: usize = packed.map(|packed| packed.body.len()).sum();
        assert!(telemetry.archive.bytes() >= bodies, "{} of {bodies}", telemetry.archive.bytes());
    }

    #[test]
    fn a_sample_never_outgrows_its_page() {
        let upper_us = |n: u32| n * 50_000;
        let all = || Histogram::new((1..1_340).map(|n| (upper_us(n), 1_000_000)).collect()).unwrap();
        let peer = |node| {
            let answers = AnswerSample { latencies: all(), decided: 1 };
            PeerSample { node: NodeId(node), gets: answers.clone(), puts: answers }
        };
        let mut sample = Sample { peers: (0..4).map(peer).collect(), ..Sample::default() };
        let before = Packed::new(&sample).body.len();
        let coarse = pack(sample.clone(), 1_000);
        assert!(coarse.body.len() < before / 2, "{} of {before}", coarse.body.len());
        assert_eq!(coarse.unpack().unwrap().peers.len(), 4);

        sample.peers = (0..2_000).map(peer).collect();
        let least = pack(sample, FINE_BYTES_MAX);
        assert!(least.body.len() <= SAMPLE_BYTES_MAX, "{}", least.body.len());
        let least = least.unpack().unwrap();
        assert_eq!(least.peers, []);
        assert_eq!(least.peers_left_out, 2_000 * 2 * all().count());
    }
}
