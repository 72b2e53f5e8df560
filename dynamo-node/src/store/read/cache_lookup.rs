//! Point reads served from memory on the caller's thread.
//!
//! They may miss queued writes. That is safe, because a write is acknowledged only after it is applied.

use dynamo_core::store::{Found, StoreQuery, short_leaf};
use dynamo_types::token::leaf_of;

use crate::store::StoreState;

impl StoreState {
    /// Returns `None` if a shard has to answer.
    pub(crate) fn query_cached(&self, query: &StoreQuery) -> Option<Found> {
        let (row, partition, known, known_leaf) = match query {
            StoreQuery::Held { row, partition } => (row, *partition, None, None),
            StoreQuery::HeldUnless { row, partition, known, known_leaf } => {
                (row, *partition, Some(*known), *known_leaf)
            }
            _ => return None,
        };
        // A read includes hinted records, which may be on disk.
        if self.counters.has_full_hints() || self.poison.get().is_some() {
            return None;
        }
        // Read the epoch first: a record's epoch may be too old, but never too new. Writes update it last.
        let purge_epoch = self.epochs.get(partition).raised;
        if known_leaf.is_some() && short_leaf(self.leaves.get(leaf_of(row.token()))) == known_leaf {
            return Some(Found::Same { purge_epoch });
        }
        let object = match self.pending_object(row) {
            Some(last) => last,
            None => Some(self.row_cache(row).get(row).ok()?),
        };
        Some(match object {
            Some(object) if known == Some(object.hash) => Found::Same { purge_epoch },
            object => Found::Held {
                hash: object.as_ref().map(|object| object.hash),
                record: object.map(|object| object.record),
                // A write may be running, so the leaf could be that of another version.
                leaf: None,
                purge_epoch,
            },
        })
    }
}
