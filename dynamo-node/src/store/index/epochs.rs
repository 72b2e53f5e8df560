//! The applied purge epochs, cached in memory.
//!
//! Each shard updates those of its own partitions. An epoch is committed in the batch of the operation that
//! raised it.

use std::collections::BTreeMap;
use std::sync::{PoisonError, RwLock};

use dynamo_core::store::PurgeEpoch;
use dynamo_types::token::PartitionId;

/// Partitions that were never raised are absent.
pub(crate) struct Epochs(RwLock<BTreeMap<PartitionId, PurgeEpoch>>);

impl Epochs {
    pub(crate) fn new(committed: BTreeMap<PartitionId, PurgeEpoch>) -> Self {
        Self(RwLock::new(committed))
    }

    pub(crate) fn get(&self, partition: PartitionId) -> PurgeEpoch {
        let epochs = self.0.read().unwrap_or_else(PoisonError::into_inner);
        epochs.get(&partition).copied().unwrap_or_default()
    }

    pub(crate) fn set(&self, partition: PartitionId, epoch: PurgeEpoch) {
        self.0.write().unwrap_or_else(PoisonError::into_inner).insert(partition, epoch);
    }

    pub(crate) fn all(&self) -> BTreeMap<PartitionId, PurgeEpoch> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).clone()
    }
}
