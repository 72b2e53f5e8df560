//! The largest sets and maps of each bucket, which every write updates in memory.
//!
//! The store does not know the limits, so it ranks by entries and by bytes. A collection that was left out is
//! considered again at its next write.

use std::collections::BTreeMap;

use dynamo_core::record::Record;
use dynamo_core::row::Row;
use shared::id::BucketId;

/// How many are kept by each measure, for each bucket and shard.
const KEPT: usize = 8;

#[derive(Debug, Clone)]
pub(crate) struct CollectionSize {
    pub(crate) row: Row,
    pub(crate) entries: u64,
    pub(crate) bytes: u64,
    pub(crate) expires_ms: Option<u64>,
}

#[derive(Default)]
pub(crate) struct LargestCollections(BTreeMap<BucketId, Vec<CollectionSize>>);

impl LargestCollections {
    /// Accounts for a write, or for a removal without a record.
    pub(crate) fn replace(&mut self, row: &Row, record: Option<&Record>) {
        if let Some(kept) = self.0.get_mut(&row.bucket()) {
            kept.retain(|size| size.row != *row);
        }
        let Some((entries, bytes)) = record.and_then(Record::collection_size) else { return };
        let kept = self.0.entry(row.bucket()).or_default();
        if is_outranked(kept, entries, bytes, KEPT) {
            return;
        }
        let expires_ms = record.and_then(Record::expires).map(|time| time.0);
        kept.push(CollectionSize { row: row.clone(), entries, bytes, expires_ms });
        // Each one also counts itself.
        while let Some(at) =
            kept.iter().position(|size| is_outranked(kept, size.entries, size.bytes, KEPT + 1))
        {
            kept.swap_remove(at);
        }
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
