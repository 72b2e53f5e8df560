//! Answers queries about space and options.

use std::sync::Arc;
use std::time::{Duration, Instant};

use dynamo_core::state::ClusterState;
use shared::error::Failure;
use shared::token::PartitionId;
use shared::wire::control::{Query, QueryResult, Report};
use shared::wire::usage::{LargestKeysPage, LargestKeysQuery, PartitionUsage};

use super::{Sources, UsageService};

/// Shorter pauses accumulate, since each sleep has an overhead of its own.
const PAUSE_MIN: Duration = Duration::from_millis(5);

/// Whether [`UsageService::answer`] handles a query. Every role may send these, since each can already see keys.
pub(crate) fn handles(query: &Query) -> bool {
    matches!(
        query,
        Query::BucketOptions | Query::BucketUsage | Query::PartitionUsage(_) | Query::LargestKeys(_)
    )
}

impl UsageService {
    /// `node` is this node's name.
    pub(crate) async fn answer(&self, node: String, query: Query) -> QueryResult {
        let (sources, declared) = self.sources().ok_or(Failure::Waiting { node })?;
        let state = &declared.state;
        match query {
            Query::BucketOptions => Ok(Report::BucketOptions(state.bucket_options.clone())),
            Query::BucketUsage => Ok(Report::BucketUsage(Arc::unwrap_or_clone(self.report().await))),
            Query::PartitionUsage(share) => sources.sum(state, share).await.map(Report::PartitionUsage),
            Query::LargestKeys(query) => sources.largest(state, query).await.map(Report::LargestKeys),
            _ => Err(Failure::Malformed { reason: "unsupported query".to_owned() }),
        }
    }
}

impl Sources {
    pub(super) async fn sum(
        &self,
        state: &ClusterState,
        mut share: Vec<PartitionId>,
    ) -> Result<PartitionUsage, Failure> {
        share.sort_unstable();
        share.dedup();
        share.iter().try_for_each(|&partition| self.check_replica(state, partition))?;
        let mut usage = self.store.sum(state.partitions, share).await.ok_or_else(|| self.stopping(state))?;
        let served = state.answered_by(self.me).count();
        usage.is_estimate |= (self.health.borrow().caught_up as usize) < served;
        Ok(usage)
    }

    async fn largest(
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
        page.map_err(|damaged| Failure::StoreFailed { node: state.name_of(self.me), reason: damaged.0 })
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
