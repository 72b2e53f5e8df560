//! DBSIZE. Counters answer for the partitions whose owners agree and whose keys never expire. The others are listed.

use std::collections::BTreeMap;

use bytes::Bytes;
use dynamo_types::error::Failure;
use dynamo_types::id::BucketId;
use dynamo_types::token::{PartitionId, Partitions};
use dynamo_types::wire::client::KEYS_PAGE_MAX;
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::scan::RecordScan;

use super::codec::{Outcome, Reply};
use super::database::Database;
use super::keyspace::next_keys;
use crate::gateway::backend::{Backend, unexpected_response};
use crate::gateway::listing::KeyScanner;

/// Listing this many keys costs about as much as starting another listing.
const KEYS_PER_LISTING: u64 = 200;

type Counts = BTreeMap<PartitionId, u64>;

pub(super) async fn size(database: &Database, _: &[Bytes]) -> Outcome {
    let Some(bucket) = database.existing_bucket().await? else { return Ok(Reply::Integer(0)) };
    let backend = &database.backend;
    let partitions = backend.metadata()?.state.partitions;
    let counts = key_counts(backend, bucket.id).await?;
    // Between distant zones, a listing costs round trips instead.
    let keys_per_listing = if backend.has_far_members() { KEYS_PAGE_MAX.into() } else { KEYS_PER_LISTING };
    let (mut keys, ranges) = plan(partitions, &counts, keys_per_listing);
    for (first, last) in ranges {
        let mut scanner = KeyScanner::starting_at(bucket.id, partitions.first_token(first))
            .ending_at(partitions.last_token(last));
        while let Some(page) = next_keys(database, &mut scanner, KEYS_PAGE_MAX).await? {
            keys += page.len() as u64;
        }
    }
    Ok(Reply::Integer(i64::try_from(keys).unwrap_or(i64::MAX)))
}

async fn key_counts(backend: &Backend, bucket: BucketId) -> Result<Counts, Failure> {
    let mut counts = Counts::new();
    let mut scan = RecordScan::new(vec![bucket]);
    loop {
        let Answer::Digests(page) = backend.request(Verb::Digests(scan.clone())).await? else {
            return Err(unexpected_response());
        };
        counts.extend(page.key_counts);
        let Some(next) = page.next else { return Ok(counts) };
        scan.first = next;
    }
}

/// The inclusive ranges of partitions to list, and the number of keys outside them. A range spans gaps with few keys.
fn plan(
    partitions: Partitions,
    counts: &Counts,
    keys_per_listing: u64,
) -> (u64, Vec<(PartitionId, PartitionId)>) {
    let mut ranges: Vec<(PartitionId, PartitionId)> = Vec::new();
    let mut counted = 0;
    let mut gap = 0;
    for partition in partitions.iter() {
        if let Some(keys) = counts.get(&partition) {
            gap += keys;
            continue;
        }
        match ranges.last_mut() {
            Some((_, last)) if gap < keys_per_listing => *last = partition,
            _ => {
                counted += gap;
                ranges.push((partition, partition));
            }
        }
        gap = 0;
    }
    (counted + gap, ranges)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_partition_is_either_counted_or_listed() {
        let partitions = Partitions::new(8).unwrap();
        let counts =
            [(0, 5), (2, 9), (4, 10), (7, 1)].map(|(partition, keys)| (PartitionId(partition), keys));
        let ranges = vec![(PartitionId(1), PartitionId(3)), (PartitionId(5), PartitionId(6))];
        assert_eq!(plan(partitions, &counts.into(), 10), (5 + 10 + 1, ranges));
        assert_eq!(plan(partitions, &Counts::new(), 10), (0, vec![(PartitionId(0), PartitionId(7))]));
    }
}
