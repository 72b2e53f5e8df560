//! The largest sets and maps of each bucket, which every write updates in memory.
//!
//! The store does not know the limits, so it ranks by entries and by bytes. A collection that was left out is
//! considered again at its next write or recount.

use std::collections::BTreeMap;

use dynamo_core::record::Record;
use dynamo_core::record::row::Row;
use dynamo_types::id::BucketId;

/// How many are kept by each measure, for each bucket and shard.
const KEPT: usize = 8;

#[derive(Debug, Clone)]
pub(crate) struct CollectionSize {
    pub(crate) row: Row,
    pub(crate) entries: u64,
    pub(crate) bytes: u64,
    pub(crate) expires_ms: Option<u64>,
}

impl CollectionSize {
    /// `None` unless the record is a set or a map.
    pub(crate) fn of(row: &Row, record: &Record) -> Option<Self> {
        let (entries, bytes) = record.collection_size()?;
        Some(Self { row: row.clone(), entries, bytes, expires_ms: record.visible_until().map(|time| time.0) })
    }
}

#[derive(Default)]
pub(crate) struct LargestCollections(BTreeMap<BucketId, Vec<CollectionSize>>);

impl LargestCollections {
    /// Accounts for a record that was written, removed or recounted. Returns whether it is new among the largest.
    pub(crate) fn replace(&mut self, row: &Row, size: Option<CollectionSize>) -> bool {
        let kept = self.0.get_mut(&row.bucket());
        let was_kept = kept.is_some_and(|kept| kept.extract_if(.., |size| size.row == *row).count() > 0);
        let Some(size) = size else { return false };
        let kept = self.0.entry(row.bucket()).or_default();
        if is_outranked(kept, size.entries, size.bytes, KEPT) {
            return false;
        }
        kept.push(size);
        // Each one also counts itself.
        while let Some(at) =
            kept.iter().position(|size| is_outranked(kept, size.entries, size.bytes, KEPT + 1))
        {
            kept.swap_remove(at);
        }
        !was_kept
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &CollectionSize> {
        self.0.values().flatten()
    }
}

/// Whether, by each measure, `count` of those kept are at least as large.
fn is_outranked(kept: &[CollectionSize], entries: u64, bytes: u64, count: usize) -> bool {
    kept.iter().filter(|size| size.entries >= entries).count() >= count
        && kept.iter().filter(|size| size.bytes >= bytes).count() >= count
}
