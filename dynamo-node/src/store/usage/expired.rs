//! Takes expired values out of the usage of buckets with a quota.

use std::collections::BTreeSet;

use dynamo_core::record::row::Row;
use dynamo_core::store::StoreView;
use dynamo_types::id::BucketId;
use dynamo_types::token::{PartitionId, Partitions};
use dynamo_types::wire::usage::PartitionUsage;

use crate::store::StoreState;
use crate::store::index::expired::{Expired, due_ms};
use crate::store::index::usage::usage_of;
use crate::store::read::view::ShardView;

/// The shard's writes wait for a page, so it is small and prefetched.
const PAGE_ROWS: usize = 128;
const PAGE_BYTES: u64 = 128 << 10;

impl StoreState {
    /// Like [`Self::sum_usage`]. The first call for some buckets starts counting their deadlines.
    pub(in crate::store) fn sum_unexpired(
        &self,
        partitions: Partitions,
        wanted: &[PartitionId],
        buckets: &BTreeSet<BucketId>,
        now_ms: u64,
    ) -> PartitionUsage {
        let mut sum = self.sum_usage(partitions, wanted);
        let wanted = wanted.iter().collect::<BTreeSet<_>>();
        for shard in 0..self.usage.len() {
            let usage = &mut *self.usage(shard);
            if usage.expired.buckets != *buckets {
                usage.expired = Expired { buckets: buckets.clone(), ..Expired::default() };
            }
            if buckets.is_empty() {
                continue;
            }
            // Also those that another replica reports, since they are needed as soon as it fails.
            for (partition, counts) in &usage.counts {
                if counts.iter().any(|(bucket, held)| held.expiring > 0 && buckets.contains(bucket)) {
                    let expired = usage.expired.partitions.entry(*partition).or_default().advance(now_ms);
                    if !wanted.contains(partition) {
                        continue;
                    }
                    for (&bucket, &expired) in expired {
                        sum.buckets.entry(bucket).and_modify(|usage| *usage -= expired);
                    }
                }
            }
        }
        sum
    }

    /// Counts the next page of deadlines in a shard, if any is left.
    pub(super) fn count_deadlines(&self, shard: usize) -> Option<()> {
        let _running = self.repair.try_running()?;
        let (partitions, partition, cursor, buckets) = {
            let usage = self.usage(shard);
            let (&partition, next) =
                usage.expired.partitions.iter().find(|(_, deadlines)| !deadlines.is_complete)?;
            (usage.partitions?, partition, next.cursor.clone(), usage.expired.buckets.clone())
        };
        let read_page = || {
            let first = partitions.first_token(partition);
            let last = partitions.last_token(partition);
            let rows = ShardView::new(self).garbage(first, last, cursor.as_ref(), PAGE_ROWS).ok()?;
            let mut next: Option<Row> = rows.get(PAGE_ROWS - 1).map(|(row, _)| row.clone());
            let mut page = Vec::new();
            let mut bytes = 0;
            for (row, _) in rows.into_iter().filter(|(row, _)| buckets.contains(&row.bucket())) {
                let Ok(Some(object)) = self.read_object(&row, false) else { continue };
                page.push((row.bucket(), due_ms(&object.record), usage_of(&row, &object.record)));
                bytes += object.bytes;
                if bytes >= PAGE_BYTES {
                    next = Some(row);
                    break;
                }
            }
            Some((page, next))
        };
        read_page()?;
        let mut usage = self.usage(shard);
        let deadlines = usage
            .expired
            .partitions
            .get_mut(&partition)
            .filter(|next| !next.is_complete && next.cursor == cursor)?;
        let (page, next) = read_page()?;
        page.into_iter().for_each(|(bucket, due_ms, usage)| deadlines.add(bucket, due_ms, usage));
        deadlines.is_complete = next.is_none();
        deadlines.cursor = next;
        Some(())
    }
}
