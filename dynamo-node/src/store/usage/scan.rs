//! Reads the sizes of records, a page at a time.

use dynamo_core::record::Record;
use dynamo_core::record::row::Row;
use dynamo_core::store::{Corrupt, TokenRange};
use dynamo_types::token::{PartitionId, Partitions};
use dynamo_types::wire::usage::{KeySize, LARGEST_KEYS_MAX, LargestKeysPage, LargestKeysQuery, Usage};

use crate::store::StoreState;
use crate::store::format::encoding;
use crate::store::index::collections::CollectionSize;
use crate::store::index::usage::{adjust, usage_of};
use crate::store::read::prefetch::Prefetch;
use crate::store::read::scan::ScanRange;

/// Rows and bytes. The shard's writes wait for this page, so it is prefetched.
const RECOUNT_PAGE: (usize, usize) = (128, 128 << 10);

const LARGEST_PAGE: (usize, usize) = (4_096, 4 << 20);

struct Size {
    usage: Usage,
    siblings: u64,
    collection: Option<CollectionSize>,
}

struct Page {
    rows: Vec<(Row, Size)>,
    next: Option<Row>,
}

impl StoreState {
    /// Advances one recount by a page. Returns whether it could.
    pub(in crate::store) fn recount_usage(&self) -> bool {
        (0..self.usage.len())
            .any(|shard| self.recount_page(shard).or_else(|| self.count_deadlines(shard)).is_some())
    }

    fn next_page(&self, shard: usize) -> Option<Prefetch> {
        let usage = self.usage(shard);
        let partitions = usage.partitions?;
        let (&partition, recount) = usage.recounts.first_key_value()?;
        let range =
            TokenRange { first: partitions.first_token(partition), last: partitions.last_token(partition) };
        Some(Prefetch::Objects { range, after: recount.cursor.clone(), limits: RECOUNT_PAGE })
    }

    fn recount_page(&self, shard: usize) -> Option<()> {
        self.prefetch(&self.next_page(shard)?);
        let _running = self.repair.try_running()?;
        let usage = &mut *self.usage(shard);
        let mut entry = usage.recounts.first_entry()?;
        let partition = *entry.key();
        let recount = entry.get_mut();
        // A failed scan queues its block for repair, and is retried later.
        let page =
            self.size_page(usage.partitions?, partition, recount.cursor.as_ref(), RECOUNT_PAGE).ok()?;
        for (row, size) in page.rows {
            adjust(&mut recount.counts, row.bucket(), Usage::default(), size.usage);
            usage.collections.replace(&row, size.collection);
        }
        recount.cursor = page.next;
        if recount.cursor.is_none() {
            usage.counts.insert(partition, entry.remove().counts);
        }
        Some(())
    }

    pub(super) fn largest_keys(
        &self,
        partitions: Partitions,
        query: LargestKeysQuery,
    ) -> Result<LargestKeysPage, Corrupt> {
        let _running = self.repair.running();
        let after = query.after.map(|(bucket, key)| Row::new(bucket, key));
        let page = self.size_page(partitions, query.partition, after.as_ref(), LARGEST_PAGE)?;
        let mut largest = LargestKeysPage::default();
        for (row, Size { usage, siblings, .. }) in page.rows {
            if usage.bytes >= query.bytes_min.max(1)
                && query.bucket.is_none_or(|bucket| bucket == row.bucket())
            {
                largest.keys.push(KeySize::new(row.bucket(), row.key().clone(), usage.bytes, siblings));
            }
        }
        KeySize::keep_largest(&mut largest.keys, query.limit.min(LARGEST_KEYS_MAX));
        largest.next = page.next.map(|row| (row.bucket(), row.key().clone()));
        Ok(largest)
    }

    fn size_page(
        &self,
        partitions: Partitions,
        partition: PartitionId,
        after: Option<&Row>,
        limits: (usize, usize),
    ) -> Result<Page, Corrupt> {
        let measure = |row: &Row, record: &Record| Size {
            usage: usage_of(row, record),
            siblings: record.siblings.len() as u64,
            collection: CollectionSize::of(row, record),
        };
        let bytes = |size: &Size| usize::try_from(size.usage.bytes).unwrap_or(limits.1);
        let range =
            ScanRange::objects(partitions.first_token(partition), partitions.last_token(partition), after);
        let overlaid = self.overlaid(&range, |overlay| &overlay.objects).into_iter().map(|(row, last)| {
            let size = last.map(|object| measure(&row, &object.record));
            (row, size)
        });
        let rows = self.scan_page(&range, overlaid.collect(), limits, bytes, |row, value| {
            encoding::decode_record(value).map(|record| measure(row, &record))
        })?;
        let is_full =
            rows.len() >= limits.0 || rows.iter().map(|(_, size)| bytes(size)).sum::<usize>() >= limits.1;
        let next = if is_full { rows.last().map(|(row, _)| row.clone()) } else { None };
        Ok(Page { rows, next })
    }
}
