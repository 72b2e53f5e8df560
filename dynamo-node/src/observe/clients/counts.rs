//! Fixed-size traffic counters and latency histogram.

use dynamo_types::id::BucketId;
use dynamo_types::wire::observed::clients::Traffic;
use dynamo_types::wire::telemetry::Histogram;

use super::window::Sum;

/// The histogram's bounds in its first decade. Round numbers make the count above a usual objective exact.
const STEPS_US: [u32; 10] = [125, 150, 200, 250, 300, 400, 500, 600, 800, 1_000];
const DECADES: [u32; 6] = [1, 10, 100, 1_000, 10_000, 100_000];

#[derive(Debug, Clone, Default)]
pub(super) struct Counts {
    pub(super) traffic: Traffic,
    latency: [[u32; STEPS_US.len()]; DECADES.len()],
    /// The leader of a majority vote (Boyer and Moore), weighted by time.
    pub(super) bucket: Option<BucketId>,
    lead_us: u64,
}

impl Counts {
    pub(super) fn is_empty(&self) -> bool {
        self.traffic == Traffic::default() && self.bucket.is_none()
    }

    pub(super) fn time(&mut self, bucket: Option<BucketId>, us: u64) {
        self.vote(bucket, us);
        let capped = us.min(100_000_000);
        let fits = |bound: u32| capped <= u64::from(bound);
        if let Some((scale, counts)) =
            DECADES.into_iter().zip(&mut self.latency).find(|(scale, _)| fits(scale * 1_000))
            && let Some((_, count)) = STEPS_US.into_iter().zip(counts).find(|(step, _)| fits(step * scale))
        {
            *count = count.saturating_add(1);
        }
    }

    fn vote(&mut self, bucket: Option<BucketId>, us: u64) {
        if bucket == self.bucket {
            self.lead_us = self.lead_us.saturating_add(us);
        } else if bucket.is_some() {
            if us >= self.lead_us {
                self.bucket = bucket;
            }
            self.lead_us = self.lead_us.abs_diff(us);
        }
    }

    pub(super) fn histogram(&self) -> Histogram {
        let bounds = DECADES.into_iter().flat_map(|scale| STEPS_US.map(|step| step * scale));
        let counts = self.latency.as_flattened().iter().map(|&count| u64::from(count));
        Histogram::new(bounds.zip(counts).filter(|(_, count)| *count > 0).collect()).unwrap_or_default()
    }
}

impl Sum for Counts {
    fn add(&mut self, other: &Self) {
        self.traffic.absorb(&other.traffic);
        self.vote(other.bucket, other.lead_us);
        for (sum, count) in self.latency.as_flattened_mut().iter_mut().zip(other.latency.as_flattened()) {
            *sum = sum.saturating_add(*count);
        }
    }
}
