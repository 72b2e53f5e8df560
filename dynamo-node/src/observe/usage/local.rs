//! Reads the usage and the largest keys of this node's partitions.

use std::time::{Duration, Instant};

use dynamo_core::metadata::ClusterState;
use dynamo_types::error::Failure;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::usage::{LargestKeysPage, LargestKeysQuery, PartitionUsage};

use super::Sources;

/// Shorter pauses accumulate, since each sleep has an overhead of its own.
const PAUSE_MIN: Duration = Duration::from_millis(5);

impl Sources {
    pub(crate) async fn sum(
        &self,
        state: &ClusterState,
        mut share: Vec<PartitionId>,
    ) -> Result<PartitionUsage, Failure> {
        share.sort_unstable();
        share.dedup();
        share.iter().try_for_each(|&partition| self.check_replica(state, partition))?;
        let with_quota =
            state.buckets.keys().copied().filter(|&id| state.options_of(id).quota.is_set()).collect();
        let mut usage =
            self.store.sum(state.partitions, share, with_quota).await.ok_or_else(|| self.stopping(state))?;
        let served = state.served_by(self.me).count();
        usage.is_estimate |= (self.health.borrow().caught_up as usize) < served;
        Ok(usage)
    }

    /// The stored bytes of each of this node's partitions, and the disk space that writes may still use.
    pub(crate) async fn sizes(
        &self,
        state: &ClusterState,
    ) -> Result<(Vec<(PartitionId, u64)>, u64), Failure> {
        let served = state.served_by(self.me).collect();
        self.store.sizes(state.partitions, served).await.ok_or_else(|| self.stopping(state))
    }

    pub(crate) async fn largest(
        &self,
        state: &ClusterState,
        query: LargestKeysQuery,
    ) -> Result<LargestKeysPage, Failure> {
        self.check_replica(state, query.partition)?;
        let mut scan_at = self.scan_at.lock().await;
        if *scan_at > Instant::now() + PAUSE_MIN {
            tokio::time::sleep_until((*scan_at).into()).await;
        }
        let (page, pause) =
            self.store.largest(state.partitions, query).await.ok_or_else(|| self.stopping(state))?;
        *scan_at = Instant::now().max(*scan_at) + pause;
        page.map_err(|corruption| Failure::StoreFailed { node: state.name_of(self.me), reason: corruption.0 })
    }

    fn check_replica(&self, state: &ClusterState, partition: PartitionId) -> Result<(), Failure> {
        let is_served = partition.0 < state.partitions.count()
            && state.placed(partition).readers().contains(&self.me)
            && !self.health.borrow().lacking.contains(&partition);
        if is_served { Ok(()) } else { Err(Failure::PartitionUnreachable { partition: partition.0 }) }
    }

    fn stopping(&self, state: &ClusterState) -> Failure {
        Failure::Stopping { node: state.name_of(self.me) }
    }
}
