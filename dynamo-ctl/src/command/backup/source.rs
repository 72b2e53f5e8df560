//! Reads buckets for a backup: by quorum, and with retries while nodes restart or the ring changes.

use std::collections::BTreeMap;

use dynamo_client::keys::RecordCursor;
use dynamo_client::{Client, ClientError, GetOptions};
use shared::map::Bucket;
use shared::token::PartitionId;
use shared::wire::client::Got;
use shared::wire::scan::{Digest, RecordScan};

use crate::poll::Poller;
use crate::prelude::*;

const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// Digests only save work, so they are not worth a long wait.
const DIGEST_TIMEOUT: Duration = Duration::from_secs(2);
const DIGEST_ROUND_TRIPS: u32 = 8;

/// At least a majority: a bucket may trade freshness for speed, but its backup and restore do not.
pub(super) fn read_quorum(map: &ClusterMap, bucket: &Bucket) -> u8 {
    bucket.r.unwrap_or(map.quorum.r()).max(map.quorum.n() / 2 + 1)
}

/// The cluster that is being backed up.
pub(super) struct Source<'a> {
    pub(super) client: &'a Client,
    /// The map at the start of the backup.
    pub(super) map: &'a ClusterMap,
    pub(super) page_keys: u16,
    pub(super) retry_for: Duration,
}

impl Source<'_> {
    /// A scan from the first to the last of these partitions; `None` if there is nothing to read.
    fn scan(&self, buckets: &[BucketId], partitions: &[PartitionId]) -> Option<RecordScan> {
        let mut scan = RecordScan::new(buckets.to_vec()).over(
            self.map.partitions,
            *partitions.first()?,
            *partitions.last()?,
        );
        // A fixed R would go stale if the replication factor changed during the backup.
        scan.majority = true;
        self.drop_deleted(&mut scan);
        (!scan.buckets.is_empty()).then_some(scan)
    }

    /// Removes the buckets that are known to be deleted. Returns whether there were any.
    fn drop_deleted(&self, scan: &mut RecordScan) -> bool {
        let (map, before) = (self.client.map(), scan.buckets.len());
        scan.buckets.retain(|id| map.buckets.contains_key(id));
        scan.buckets.len() < before
    }

    /// The digests that are available now. A partition without one has to be read.
    pub(super) async fn digests(
        &self,
        buckets: &[BucketId],
        partitions: &[PartitionId],
    ) -> BTreeMap<PartitionId, Digest> {
        let Some(scan) = self.scan(buckets, partitions) else {
            return BTreeMap::new();
        };
        let timeout = DIGEST_TIMEOUT + DIGEST_ROUND_TRIPS * self.client.farthest_rtt();
        let digests = self.client.digests(scan, Some(timeout)).await.unwrap_or_default();
        digests.into_iter().map(|digest| (digest.partition, digest)).collect()
    }

    /// The records of adjacent partitions; `None` if there is nothing to read.
    pub(super) fn pages(&self, buckets: &[BucketId], partitions: &[PartitionId]) -> Option<Pages<'_>> {
        let mut scan = self.scan(buckets, partitions)?;
        scan.limit = self.page_keys.into();
        Some(Pages { source: self, cursor: self.client.records(scan.clone(), &GetOptions::default()), scan })
    }
}

/// A scan that retries, and that continues without buckets that are deleted meanwhile.
pub(super) struct Pages<'a> {
    source: &'a Source<'a>,
    scan: RecordScan,
    cursor: RecordCursor,
}

impl Pages<'_> {
    pub(super) async fn next(&mut self) -> Result<Option<Vec<(BucketId, Key, Got)>>, Problem> {
        let (client, poller) = (self.source.client, Poller::new(RETRY_INTERVAL, Some(self.source.retry_for)));
        while let Some(position) = self.cursor.position() {
            self.scan.first = position;
            let page = self.cursor.next_page().await.and_then(|records| {
                records.into_iter().map(|record| Ok((record.bucket, record.key, record.got?))).collect()
            });
            let error = match page {
                Ok(page) => return Ok(Some(page)),
                Err(error) => error,
            };
            let exit = Exit::of(&error);
            if exit == Exit::NotFound {
                // A bucket was deleted, or the node does not know it yet. If the refresh fails, so does the
                // next attempt.
                _ = client.refresh().await;
            }
            let is_transient = matches!(
                exit,
                Exit::NotFound | Exit::NoNode | Exit::Unavailable | Exit::Quorum | Exit::Unknown
            );
            let retries = self.source.drop_deleted(&mut self.scan) || (is_transient && poller.again().await);
            if !retries {
                return Err(self.failed(error));
            }
            self.cursor = client.records(self.scan.clone(), &GetOptions::default());
        }
        Ok(None)
    }

    fn failed(&self, error: ClientError) -> Problem {
        let problem = Problem::from(error);
        let (cause, partition) = (problem.why().to_owned(), self.source.map.partitions.of(self.scan.first));
        let map = self.source.client.map();
        let quorums = self.scan.buckets.iter().filter_map(|id| Some(read_quorum(&map, map.buckets.get(id)?)));
        let replicas = count(quorums.max().unwrap_or(map.quorum.r()).into(), "replica");
        Problem { error: format!("cannot read partition {partition} from {replicas}"), ..problem }
            .because(cause)
            .with_hint(
                "no backup was created; check `dynamo-ctl health`, then run the same command to resume",
            )
    }
}
