//! Reads a bucket for a backup: by quorum, and with retries while nodes restart or the ring changes.

use dynamo_client::{Client, ClientError, GetOptions};
use shared::map::Bucket;
use shared::token::PartitionId;
use shared::wire::client::Got;

use super::folder::SavedBucket;
use crate::poll::Poller;
use crate::prelude::*;

const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// At least a majority: a bucket may trade freshness for speed, but its backup and restore do not.
pub(super) fn read_quorum(map: &ClusterMap, bucket: &Bucket) -> u8 {
    bucket.r.unwrap_or(map.quorum.r()).max(map.quorum.n() / 2 + 1)
}

/// A bucket in the cluster.
pub(super) struct Source<'a> {
    client: &'a Client,
    bucket: &'a SavedBucket,
    r: u8,
    retry_for: Duration,
}

impl<'a> Source<'a> {
    pub(super) fn new(client: &'a Client, bucket: &'a SavedBucket, retry_for: Duration) -> Self {
        Self { client, bucket, r: read_quorum(&client.map(), &bucket.settings), retry_for }
    }

    pub(super) fn name(&self) -> &Name {
        &self.bucket.settings.name
    }

    /// Whether the bucket is known to be deleted. Another one may have its name by now.
    pub(super) fn is_deleted(&self) -> bool {
        !self.client.map().buckets.keys().any(|id| id.to_string() == self.bucket.id)
    }

    pub(super) async fn keys(&self, partition: PartitionId) -> Result<Vec<Key>, Problem> {
        let keys = self.retry(|| self.client.keys_by_quorum(self.name(), partition, self.r)).await;
        keys.map_err(|error| self.failed(&format!("list partition {partition}"), error))
    }

    pub(super) async fn get(&self, key: &Key) -> Result<Got, Problem> {
        let options = GetOptions { r: Some(self.r), ..GetOptions::default() };
        let got = self.retry(|| self.client.get(self.name(), key, &options)).await;
        got.map_err(|error| self.failed("read a key", error))
    }

    async fn retry<T, F: Future<Output = Result<T, ClientError>>>(
        &self,
        request: impl Fn() -> F,
    ) -> Result<T, ClientError> {
        let poller = Poller::new(RETRY_INTERVAL, Some(self.retry_for));
        loop {
            let error = match request().await {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            let exit = Exit::of(&error);
            if exit == Exit::NotFound {
                // The bucket was deleted, or that node has not heard of it yet. If this fails, so does the next attempt.
                _ = self.client.refresh().await;
            }
            let is_transient = matches!(
                exit,
                Exit::NotFound | Exit::NoNode | Exit::Unavailable | Exit::Quorum | Exit::Unknown
            );
            if !is_transient || self.is_deleted() || !poller.again().await {
                return Err(error);
            }
        }
    }

    fn failed(&self, action: &str, error: ClientError) -> Problem {
        let problem = Problem::from(error);
        let cause = problem.why().to_owned();
        let error =
            format!("cannot {action} of bucket {} from {}", self.name(), count(self.r.into(), "replica"));
        Problem { error, ..problem }
            .because(cause)
            .try_this("no backup was added; check `dynamo-ctl health`, then run the same command to resume")
    }
}
