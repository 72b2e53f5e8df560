//! Saves the counters in the file `USAGE`, each partition with its Merkle root.
//!
//! Counts whose root still matches are exact, whatever happened in between: a crash, data loss, or a release
//! that ignores the file. The others are advanced by the usage log, or serve as estimates until they are recounted.

use std::collections::BTreeMap;

use dynamo_core::store::change::leaf_of;
use dynamo_types::token::{PartitionId, Partitions};
use dynamo_types::wire::protocol::{decode_plain, encode_plain};

use crate::store::StoreState;
use crate::store::format::encoding;
use crate::store::index::usage::{ByBucket, ShardUsage};
use crate::store::index::usage_log::UsageLog;

const FILE: &str = "USAGE";

/// Estimates have no root.
pub(super) type Saved = BTreeMap<PartitionId, (Option<u128>, ByBucket)>;

impl StoreState {
    /// Call this before the shards start. A missing or corrupt file only causes a recount.
    pub(in crate::store) fn load_usage(&self) {
        let has_collections = self.load_collections();
        if let Ok(file) = std::fs::read(self.dir.join(FILE))
            && let Ok(bytes) = encoding::decode_hashed(&file)
            && let Ok((partitions, mut saved)) = decode_plain::<(Partitions, Saved)>("usage", bytes)
        {
            // Release 0.3 kept no list of the largest collections. A recount finds them.
            if !has_collections {
                saved.values_mut().for_each(|(root, _)| *root = None);
            }
            self.reset_usage(partitions, saved, &UsageLog::read(&self.engine, partitions));
        }
    }

    pub(super) fn reset_usage(&self, partitions: Partitions, mut saved: Saved, log: &UsageLog) {
        let _running = self.repair.running();
        for shard in 0..self.usage.len() {
            let mut usage = self.usage(shard);
            let collections = std::mem::take(&mut usage.collections);
            *usage = ShardUsage { partitions: Some(partitions), collections, ..ShardUsage::default() };
            for partition in
                partitions.iter().filter(|&id| self.shard_of(partitions.first_token(id)) == shard)
            {
                let root = self.root(partitions, partition);
                if root != 0 {
                    let (saved_root, mut counts) = saved.remove(&partition).unwrap_or_default();
                    let is_exact =
                        saved_root.is_some_and(|saved| log.replay(partition, saved, root, &mut counts));
                    usage.counts.insert(partition, counts);
                    if !is_exact {
                        usage.invalidate(partitions.first_token(partition));
                    }
                }
            }
        }
    }

    pub(in crate::store) fn save_usage(&self) {
        let Some(partitions) = self.usage(0).partitions else { return };
        if !self.has_space() || !self.check_journal() {
            return;
        }
        let of_partition = |partition| {
            let usage = self.usage(self.shard_of(partitions.first_token(partition)));
            let root = (!usage.recounts.contains_key(&partition)).then(|| self.root(partitions, partition));
            (partition, (root, usage.counts.get(&partition).cloned().unwrap_or_default()))
        };
        let saved: Saved = partitions.iter().map(of_partition).collect();
        let bytes = encoding::encode_hashed(&encode_plain(&(partitions, saved)));
        // First, since a saved root prevents the recount that would find them.
        self.save_collections();
        if let Err(error) = self.directory.replace_by(FILE, |_| bytes) {
            tracing::warn!(%error, "cannot save the bucket usage; it will be recounted after a restart");
        }
    }

    fn root(&self, partitions: Partitions, partition: PartitionId) -> u128 {
        self.leaves.sum(leaf_of(partitions.first_token(partition)), leaf_of(partitions.last_token(partition)))
    }
}
