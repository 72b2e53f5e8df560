//! The thread that answers usage queries, and recounts partitions whose counters may be wrong.

mod collections;
mod expired;
mod scan;
mod snapshot;

use std::collections::BTreeSet;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender};
use std::time::{Duration, Instant};

use dynamo_core::store::Corrupt;
use dynamo_types::id::BucketId;
use dynamo_types::token::{PartitionId, Partitions};
use dynamo_types::wire::telemetry::range_of;
use dynamo_types::wire::usage::{LargestKeysPage, LargestKeysQuery, PartitionUsage};
use tokio::sync::oneshot;

use super::StoreState;
use super::index::usage_log::UsageLog;

/// Limits what has to be recounted after a crash, and the error until then.
const SAVE_INTERVAL: Duration = Duration::from_mins(1);

const IDLE_INTERVAL: Duration = Duration::from_secs(1);

/// How many pages are recounted without a pause when counting begins, so that a small store's first figures are exact.
const INITIAL_PAGES: usize = 256;

/// The pause after a page, which keeps a scan to a fifth of one thread.
fn scan_pause(took: Duration) -> Duration {
    (took * 4).min(IDLE_INTERVAL)
}

/// `None` stops the thread.
type Job = Option<Box<dyn FnOnce(&StoreState) + Send>>;

/// Queries a store without keeping it open. Results are `None` once it is closed.
#[derive(Debug, Clone)]
pub(crate) struct UsageReader(pub(super) Sender<Job>);

impl UsageReader {
    /// Sums the counters of some partitions. The first call starts the counting.
    pub(crate) async fn sum(
        &self,
        partitions: Partitions,
        wanted: Vec<PartitionId>,
        with_quota: BTreeSet<BucketId>,
    ) -> Option<PartitionUsage> {
        self.run(move |state| state.sum_unexpired(partitions, &wanted, &with_quota, crate::clocks::wall().0))
            .await
    }

    /// The stored bytes of the partitions that the store holds, given in order, and the space above the low-water mark.
    pub(crate) async fn sizes(
        &self,
        partitions: Partitions,
        held: Vec<PartitionId>,
    ) -> Option<(Vec<(PartitionId, u64)>, u64)> {
        self.run(move |state| {
            let free = state.counters.disk_free_bytes.load(Relaxed);
            let mark = state.counters.disk_free_bytes_min.load(Relaxed);
            (state.partition_sizes(partitions, &held), free.saturating_sub(mark))
        })
        .await
    }

    /// Reads one page, and returns the pause that is due after it.
    pub(crate) async fn largest(
        &self,
        partitions: Partitions,
        query: LargestKeysQuery,
    ) -> Option<(Result<LargestKeysPage, Corrupt>, Duration)> {
        self.run(move |state| {
            let began = Instant::now();
            (state.largest_keys(partitions, query), scan_pause(began.elapsed()))
        })
        .await
    }

    async fn run<T: Send + 'static>(&self, job: impl FnOnce(&StoreState) -> T + Send + 'static) -> Option<T> {
        let (sender, result) = oneshot::channel();
        self.0.send(Some(Box::new(|state| drop(sender.send(job(state)))))).ok()?;
        result.await.ok()
    }

    pub(super) fn stop(&self) {
        _ = self.0.send(None);
    }
}

pub(super) fn work(state: &StoreState, jobs: &Receiver<Job>) {
    let mut scan_at = Instant::now();
    let mut saved_at = Instant::now();
    let mut saved_root = None;
    let mut is_idle = false;
    let mut replay_start = state.engine.replay_start();
    state.recount_initial_pages();
    loop {
        match jobs.recv_timeout(scan_at.saturating_duration_since(Instant::now())) {
            Ok(Some(job)) => job(state),
            Ok(None) | Err(RecvTimeoutError::Disconnected) => return,
            Err(RecvTimeoutError::Timeout) => {}
        }
        let began = Instant::now();
        // A job may have started a recount.
        if is_idle || began >= scan_at {
            scan_at = began + IDLE_INTERVAL;
            is_idle = !state.recount_usage();
            if !is_idle {
                scan_at = Instant::now() + scan_pause(began.elapsed());
                saved_root = None;
            }
        }
        // The usage log has to reach back to the saved counters.
        let is_log_cut = std::mem::replace(&mut replay_start, state.engine.replay_start()) != replay_start;
        if is_log_cut || saved_at.elapsed() >= SAVE_INTERVAL {
            saved_at = began;
            let root = state.leaves.sum(0, dynamo_core::store::change::LEAVES - 1);
            if saved_root.replace(root) != Some(root) {
                state.save_usage();
            }
        }
    }
}

impl StoreState {
    fn recount_initial_pages(&self) {
        _ = (0..INITIAL_PAGES).all(|_| self.recount_usage());
    }

    /// Stored bytes are counted by token range. Partitions that share a range split it by their logical sizes.
    fn partition_sizes(&self, partitions: Partitions, held: &[PartitionId]) -> Vec<(PartitionId, u64)> {
        let ranges_of = |&partition: &PartitionId| {
            let range = |token| usize::from(range_of(token));
            range(partitions.first_token(partition))..=range(partitions.last_token(partition))
        };
        let logical = |&partition: &PartitionId| {
            let buckets = self.sum_usage(partitions, &[partition]).buckets;
            1 + buckets.values().map(|usage| u128::from(usage.bytes)).sum::<u128>()
        };
        let ranges = self.sizes.by_range();
        let mut sizes = Vec::new();
        for group in held.chunk_by(|one, other| ranges_of(one) == ranges_of(other)) {
            let shared = group.first().and_then(|first| ranges.get(ranges_of(first))).unwrap_or_default();
            let stored: u128 = shared.iter().map(|range| u128::from(range.bytes)).sum();
            let parts: Vec<u128> = group.iter().map(logical).collect();
            let all: u128 = parts.iter().sum();
            let size = |part: u128| u64::try_from(stored * part / all).unwrap_or(u64::MAX);
            sizes.extend(group.iter().copied().zip(parts.into_iter().map(size)));
        }
        sizes
    }

    pub(super) fn sum_usage(&self, partitions: Partitions, wanted: &[PartitionId]) -> PartitionUsage {
        if self.usage(0).partitions != Some(partitions) {
            self.reset_usage(partitions, snapshot::Saved::new(), &UsageLog::default());
            self.recount_initial_pages();
        }
        let mut sum = PartitionUsage::default();
        for partition in wanted {
            let usage = self.usage(self.shard_of(partitions.first_token(*partition)));
            sum.is_estimate |= usage.recounts.contains_key(partition);
            for (&bucket, &usage) in usage.counts.get(partition).into_iter().flatten() {
                *sum.buckets.entry(bucket).or_default() += usage;
            }
        }
        sum
    }
}
