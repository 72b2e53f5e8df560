//! Finds the largest keys, from one replica of each partition.

use std::collections::{BTreeSet, VecDeque};
use std::net::SocketAddr;

use dynamo_client::{Attempts, ClientError};
use dynamo_types::error::Failure;
use dynamo_types::id::BucketId;
use dynamo_types::map::ClusterMap;
use dynamo_types::wire::control::{Query, Report};
use dynamo_types::wire::usage::{KeySize, LargestKeysQuery};
use tokio::task::JoinSet;

use crate::status::Observer;

const CONCURRENT_PAGES: usize = 6;

/// The result of [`Observer::largest_keys`].
#[derive(Debug, Default)]
pub struct LargestKeys {
    /// Largest first.
    pub keys: Vec<KeySize>,
    /// How many partitions were read to their end.
    pub partitions_read: u32,
    /// The first error, if some partitions could not be read.
    pub error: Option<ClientError>,
}

impl Observer {
    /// Scans the cluster for its `limit` largest keys. Nodes pace the scan and send no values.
    ///
    /// Nodes in `down` are skipped. If an owner fails, the next continues where it stopped. `progress` gets the
    /// number of partitions read.
    pub async fn largest_keys(
        &self,
        map: &ClusterMap,
        bucket: Option<BucketId>,
        limit: u16,
        mut down: BTreeSet<SocketAddr>,
        mut progress: impl FnMut(u32),
    ) -> LargestKeys {
        let mut found = LargestKeys::default();
        let mut pages = JoinSet::new();
        let mut last_error = None;
        // Each query comes with the position of the owner to ask.
        let mut queue: VecDeque<_> =
            map.partitions.iter().map(|partition| (LargestKeysQuery::new(partition, limit), 0)).collect();
        loop {
            while pages.len() < CONCURRENT_PAGES
                && let Some((mut query, owner)) = queue.pop_front()
            {
                let owners = map
                    .owners(query.partition)
                    .iter()
                    .filter_map(|node| Some(map.members.get(node)?.address));
                let Some((owner, address)) =
                    owners.enumerate().skip(owner).find(|(_, address)| !down.contains(address))
                else {
                    let unreachable = || ClientError::Failed {
                        failure: Failure::PartitionUnreachable { partition: query.partition.0 },
                        attempts: Attempts::default(),
                    };
                    found.error.get_or_insert_with(|| last_error.take().unwrap_or_else(unreachable));
                    continue;
                };
                query.bucket = bucket;
                query.bytes_min =
                    found.keys.get(usize::from(limit.saturating_sub(1))).map_or(0, |last| last.bytes);
                let observer = self.clone();
                let request = Query::LargestKeys(query.clone());
                pages.spawn(async move { (query, owner, address, observer.query(address, &request).await) });
            }
            let Some(Ok((mut query, owner, address, report))) = pages.join_next().await else { return found };
            let Ok(Report::LargestKeys(page)) = report else {
                last_error = report.err();
                // A silent node should cost one timeout, not one for each partition.
                down.extend(last_error.as_ref().and_then(ClientError::failure).is_none().then_some(address));
                queue.push_front((query, owner + 1));
                continue;
            };
            found.keys.extend(page.keys.into_iter().filter(|key| map.buckets.contains_key(&key.bucket)));
            KeySize::keep_largest(&mut found.keys, limit);
            query.after = page.next;
            if query.after.is_some() {
                queue.push_front((query, owner));
            } else {
                found.partitions_read += 1;
                progress(found.partitions_read);
            }
        }
    }
}
