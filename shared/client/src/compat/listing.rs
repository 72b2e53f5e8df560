//! A scan of nodes before protocol 3. Each lists only its own store, so the client takes the union of R owners.
//!
//! Their pages have no versions: a key is listed if any of them has a value, even one that has missed a deletion.

use std::collections::BTreeMap;

use dynamo_types::error::Failure;
use dynamo_types::key::Key;
use dynamo_types::token::{PartitionId, Token};
use dynamo_types::wire::client::{KEYS_PAGE_MAX, Keys};
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::scan::{Scan, ScanPage};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::client::{Client, unexpected_response};
use crate::error::ClientError;
use crate::keys::is_transient;
use crate::request::call::{Completed, failed};
use crate::request::route::{self, Candidate};

/// After a partition with at most this many keys, the next `CONCURRENT_PARTITIONS` are listed in parallel.
const SMALL_PARTITION_KEYS: usize = 1_024;
const CONCURRENT_PARTITIONS: usize = 32;

/// Keys, and the last token that they cover.
type Covered = (Vec<Key>, Token);

impl Client {
    /// One page, which may exceed the scan's limit.
    pub(crate) async fn legacy_page(&self, scan: &Scan, deadline: Instant) -> Result<ScanPage, ClientError> {
        let partitions = self.map().partitions;
        let list =
            |partition| self.clone().union(scan.clone().within(partitions, partition), partition, deadline);
        let first = partitions.of(scan.first);
        let (mut keys, mut until) = list(first).await?;
        if keys.len() <= SMALL_PARTITION_KEYS && until == partitions.last_token(first) {
            let mut tasks = JoinSet::new();
            for partition in
                (first.0 + 1..=partitions.of(scan.last).0).take(CONCURRENT_PARTITIONS).map(PartitionId)
            {
                let listing = list(partition);
                tasks.spawn(async move { (partition, listing.await) });
            }
            for (partition, listed) in BTreeMap::from_iter(tasks.join_all().await) {
                // The next page starts at a partition that has failed, and reports it.
                let Ok((more, end)) = listed else { break };
                keys.extend(more);
                until = end;
                if end < partitions.last_token(partition) {
                    break;
                }
            }
        }
        Ok(ScanPage::new(keys, (until < scan.last).then(|| Token(until.0 + 1))))
    }

    /// The union of R owners' pages, up to the last token that all of them cover.
    async fn union(
        self,
        scan: Scan,
        partition: PartitionId,
        deadline: Instant,
    ) -> Result<Covered, ClientError> {
        let map = self.local_map();
        let needed = scan.r.or_else(|| map.buckets.get(&scan.bucket)?.r).unwrap_or(map.quorum.r());
        let owners = self.skip_timed_out(route::owners(&map, partition), partition)?.into_iter();
        let mut tasks: JoinSet<_> =
            owners.map(|owner| self.clone().page_of(owner, scan.clone(), partition, deadline)).collect();
        let mut union = BTreeMap::new();
        let mut until = scan.last;
        let mut reached = 0;
        let mut uncompared = 0;
        while reached < needed {
            match tasks.join_next().await {
                Some(Ok(Ok((keys, end)))) => {
                    union.extend(keys.into_iter().map(|key| (Token::of(scan.bucket, &key), key)));
                    until = until.min(end);
                    reached += 1;
                }
                Some(Ok(Err(error))) if !is_transient(&error) => return Err(error),
                Some(Ok(Err(error))) => {
                    uncompared +=
                        u8::from(matches!(error.failure(), Some(Failure::PartitionUnreachable { .. })));
                }
                Some(Err(_)) | None => {
                    return Err(failed(Failure::QuorumNotMet { needed, reached, uncompared }));
                }
            }
        }
        union.retain(|token, _| (scan.first..=until).contains(token));
        Ok((union.into_values().collect(), until))
    }

    /// An owner's first page that reaches the start of the range.
    async fn page_of(
        self,
        owner: Candidate,
        scan: Scan,
        partition: PartitionId,
        deadline: Instant,
    ) -> Result<Covered, ClientError> {
        let bucket = scan.bucket;
        let mut after = scan.seek;
        loop {
            let verb = Verb::Keys(Keys { bucket, partition, after, limit: KEYS_PAGE_MAX });
            let page = match self.ask_any(vec![owner.clone()], verb, deadline).await? {
                Completed { answer: Answer::Keys(page), .. } => page,
                other => return Err(unexpected_response(&other)),
            };
            match page.next.as_ref().map(|key| Token::of(bucket, key)) {
                Some(end) if end < scan.first => after = page.next,
                end => return Ok((page.keys, end.unwrap_or(scan.last))),
            }
        }
    }
}
