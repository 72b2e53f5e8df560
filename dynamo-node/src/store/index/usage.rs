//! Keys and bytes per partition and bucket, which every write updates in memory.

use std::collections::BTreeMap;

use dynamo_core::record::Record;
use dynamo_core::record::row::Row;
use dynamo_core::store::TokenRange;
use dynamo_types::id::BucketId;
use dynamo_types::token::{PartitionId, Partitions, Token};
use dynamo_types::wire::usage::Usage;

use super::collections::LargestCollections;
use super::expired::Expired;

/// Only buckets with keys have an entry.
pub(crate) type ByBucket = BTreeMap<BucketId, Usage>;

/// A record's contribution to usage. It ignores expiry, so that a removal subtracts what the write added.
pub(crate) fn usage_of(row: &Row, record: &Record) -> Usage {
    if !record.has_value() {
        return Usage::default();
    }
    let bytes = row.key().as_bytes().len() + record.value_bytes();
    Usage::new(1, bytes as u64, record.visible_until().is_some().into())
}

/// The counters of one store shard.
#[derive(Default)]
pub(crate) struct ShardUsage {
    /// Nothing is counted until the partition count is known.
    pub(crate) partitions: Option<Partitions>,
    pub(crate) counts: foldhash::HashMap<PartitionId, ByBucket>,
    /// The partitions whose counts are only estimates.
    pub(crate) recounts: BTreeMap<PartitionId, Recount>,
    pub(crate) collections: LargestCollections,
    pub(crate) expired: Expired,
}

/// A scan in progress. Writes keep the part behind its cursor current.
#[derive(Default)]
pub(crate) struct Recount {
    pub(crate) cursor: Option<Row>,
    pub(crate) counts: ByBucket,
}

impl ShardUsage {
    /// Accounts for a write. `before` is `None` if the old record is unreadable.
    pub(crate) fn replace(&mut self, row: &Row, before: Option<Usage>, after: Usage) {
        let Some(before) = before else { return self.invalidate(row.token()) };
        if before == after {
            return;
        }
        let Some(partitions) = self.partitions else { return };
        let partition = partitions.of(row.token());
        adjust(self.counts.entry(partition).or_default(), row.bucket(), before, after);
        if let Some(recount) = self.recounts.get_mut(&partition)
            && Some(row) <= recount.cursor.as_ref()
        {
            adjust(&mut recount.counts, row.bucket(), before, after);
        }
    }

    /// See [`StoreView::count`](dynamo_core::store::StoreView::count).
    pub(crate) fn lasting_keys(
        &self,
        buckets: &[BucketId],
        partition: PartitionId,
        arc: TokenRange,
    ) -> Option<u64> {
        let partitions = self.partitions?;
        let counted =
            TokenRange { first: partitions.first_token(partition), last: partitions.last_token(partition) };
        if counted != arc || self.recounts.contains_key(&partition) {
            return None;
        }
        let usages = buckets.iter().filter_map(|bucket| self.counts.get(&partition)?.get(bucket));
        usages.map(|usage| (usage.expiring == 0).then_some(usage.keys)).sum()
    }

    /// Starts or restarts the recount of a token's partition.
    pub(crate) fn invalidate(&mut self, token: Token) {
        if let Some(partition) = self.partitions.map(|partitions| partitions.of(token)) {
            self.recounts.insert(partition, Recount::default());
            self.expired.partitions.remove(&partition);
        }
    }
}

pub(crate) fn adjust(counts: &mut ByBucket, bucket: BucketId, before: Usage, after: Usage) {
    let usage = counts.entry(bucket).or_default();
    *usage -= before;
    *usage += after;
    if usage.keys == 0 {
        counts.remove(&bucket);
    }
}
