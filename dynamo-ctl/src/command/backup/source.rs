//! Reads buckets for a backup: by quorum, and with retries while nodes restart or the ring changes.

use std::collections::BTreeMap;

use dynamo_client::internal::RecordCursor;
use dynamo_client::{Client, ClientError, GetOptions};
use dynamo_types::map::Bucket;
use dynamo_types::token::{PartitionId, leaf_ends};
use dynamo_types::wire::client::Got;
use dynamo_types::wire::scan::{Digest, DigestPage, RecordScan};

use super::leaves::{Leaves, leaves_of};
use crate::poll::Poller;
use crate::prelude::*;

pub(super) const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// Digests only save work, so they are not worth a long wait.
const DIGEST_TIMEOUT: Duration = Duration::from_secs(2);
const DIGEST_ROUND_TRIPS: u32 = 8;

/// At least a majority: a bucket may trade freshness for speed, but its backup and restore do not.
pub(super) fn read_quorum(map: &ClusterMap, bucket: &Bucket) -> u8 {
    bucket.r.unwrap_or(map.quorum.r()).max(map.quorum.n() / 2 + 1)
}

/// The state of a slice at one moment.
#[derive(Default)]
pub(super) struct Digests {
    pub(super) partitions: BTreeMap<PartitionId, Digest>,
    pub(super) leaves: Leaves,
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
    /// A scan from one leaf to another; `None` if there is nothing to read.
    fn scan(&self, buckets: &[BucketId], first: u32, last: u32) -> Option<RecordScan> {
        let mut scan = RecordScan::new(buckets.to_vec());
        scan.first = leaf_ends(first).0;
        scan.last = leaf_ends(last).1;
        // A fixed R would go stale if the replication factor changed during the backup.
        scan.majority = true;
        self.drop_deleted(&mut scan);
        (!scan.buckets.is_empty()).then_some(scan)
    }

    /// Removes the buckets that are known to be deleted. Returns whether there were any.
    fn drop_deleted(&self, scan: &mut RecordScan) -> bool {
        let map = self.client.map();
        let before = scan.buckets.len();
        scan.buckets.retain(|id| map.buckets.contains_key(id));
        scan.buckets.len() < before
    }

    /// The digests that are available now. What has none has to be read.
    pub(super) async fn digests(
        &self,
        buckets: &[BucketId],
        partitions: &[PartitionId],
        with_leaves: bool,
    ) -> Digests {
        let Some((&first, &last)) = partitions.first().zip(partitions.last()) else {
            return Digests::default();
        };
        let first = *leaves_of(self.map.partitions, first).start();
        let last = *leaves_of(self.map.partitions, last).end();
        let Some(mut scan) = self.scan(buckets, first, last) else { return Digests::default() };
        scan.wants_leaf_digests = with_leaves;
        let timeout = DIGEST_TIMEOUT + DIGEST_ROUND_TRIPS * self.client.farthest_rtt();
        let Ok(DigestPage { digests, leaves, .. }) = self.client.digest_pages(scan, Some(timeout)).await
        else {
            return Digests::default();
        };
        Digests {
            partitions: digests.into_iter().map(|digest| (digest.partition, digest)).collect(),
            leaves: if leaves.is_empty() {
                Leaves::default()
            } else {
                Leaves::reported(first..=last, &leaves)
            },
        }
    }

    /// The records in ascending ranges of leaves; `None` if there is nothing to read.
    pub(super) fn pages(&self, buckets: &[BucketId], leaves: &[(u32, u32)]) -> Option<Pages<'_>> {
        let mut scan = self.scan(buckets, leaves.first()?.0, leaves.last()?.1)?;
        if leaves.len() > 1 {
            scan.leaves = leaves.to_vec();
        }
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
        let client = self.source.client;
        let poller = Poller::new(RETRY_INTERVAL, Some(self.source.retry_for));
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
        let cause = problem.why().to_owned();
        let partition = self.source.map.partitions.of(self.scan.first);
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
