//! Reports the collections that are near their limits, and saves the keys of the largest in the file `COLLECTIONS`.

use std::cmp::Reverse;

use dynamo_core::metadata::ClusterState;
use dynamo_core::record::row::Row;
use dynamo_types::id::BucketId;
use dynamo_types::key::Key;
use dynamo_types::wire::node::LargeCollection;
use dynamo_types::wire::protocol::{decode_plain, encode_plain};

use crate::store::StoreState;
use crate::store::format::encoding;
use crate::store::index::collections::CollectionSize;

const FILE: &str = "COLLECTIONS";

/// A collection is reported from this percentage of a limit.
const NEAR_PERCENT: u64 = 80;

const REPORTED_MAX: usize = 16;

/// Bounds the reads at startup.
const SAVED_MAX: usize = 256;

impl StoreState {
    /// The fullest first.
    pub(in crate::store) fn collections_near_limit(
        &self,
        cluster: &ClusterState,
        now_ms: u64,
    ) -> Vec<LargeCollection> {
        let describe = |size: &CollectionSize| {
            let bucket = size.row.bucket();
            let value_max = cluster.buckets.get(&bucket)?.value_bytes_max.unwrap_or(u64::MAX);
            let limits = cluster.collection_limits_of(bucket);
            let collection = LargeCollection {
                bucket,
                key: size.row.key().clone(),
                entries: size.entries,
                entries_max: limits.entries_max(),
                bytes: size.bytes,
                bytes_max: limits.bytes_max(value_max.min(cluster.value_bytes_max)),
            };
            let is_live = size.expires_ms.is_none_or(|expires_ms| expires_ms > now_ms);
            (is_live && collection.percent() >= NEAR_PERCENT).then_some(collection)
        };
        let mut near = Vec::new();
        for shard in 0..self.usage.len() {
            near.extend(self.usage(shard).collections.iter().filter_map(describe));
        }
        near.sort_by_key(|collection| Reverse(collection.percent()));
        near.truncate(REPORTED_MAX);
        near
    }

    /// Returns whether the file was readable. Sizes are read from the records, so a stale file does no harm.
    pub(super) fn load_collections(&self) -> bool {
        let Ok(file) = std::fs::read(self.dir.join(FILE)) else { return false };
        let keys = encoding::decode_hashed(&file)
            .ok()
            .and_then(|bytes| decode_plain::<Vec<(BucketId, Key)>>("collections", bytes).ok());
        let Some(keys) = keys else { return false };
        for (bucket, key) in keys {
            let row = Row::new(bucket, key);
            if let Ok(Some(object)) = self.read_object(&row, false) {
                self.usage(self.shard_of(row.token()))
                    .collections
                    .replace(&row, CollectionSize::of(&row, &object.record));
            }
        }
        true
    }

    pub(super) fn save_collections(&self) {
        let mut all = Vec::new();
        for shard in 0..self.usage.len() {
            all.extend(self.usage(shard).collections.iter().cloned());
        }
        // The default limits allow 64 bytes for each entry.
        all.sort_by_key(|size| Reverse(size.bytes.max(size.entries * 64)));
        let keys: Vec<_> =
            all.iter().take(SAVED_MAX).map(|size| (size.row.bucket(), size.row.key())).collect();
        let bytes = encoding::encode_hashed(&encode_plain(&keys));
        if let Err(error) = self.directory.replace_by(FILE, |_| bytes) {
            tracing::warn!(%error, "cannot save the keys of the largest collections");
        }
    }
}
