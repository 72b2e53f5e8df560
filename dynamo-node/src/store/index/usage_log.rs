//! Logs how each write changes the usage counters, so that a crash causes no recount.
//!
//! Every batch overwrites one index row with its entries. The journal keeps all versions of that row, and a flush drops them. The
//! log may have gaps: it is used only if it leads from a partition's saved Merkle root to its current one.

use std::collections::BTreeMap;

use dynamo_core::store::change::leaf_ends;
use dynamo_types::id::BucketId;
use dynamo_types::token::{PartitionId, Partitions};
use dynamo_types::wire::protocol::{decode_plain, with_plain};
use dynamo_types::wire::usage::Usage;
use serde::{Deserialize, Serialize};

use super::usage::{ByBucket, adjust};
use crate::store::engine::{Engine, RowWrite};
use crate::store::format::layout::{self, Space};

/// The write of one object.
#[derive(Serialize, Deserialize)]
pub(crate) struct Entry {
    leaf: u32,
    /// What it added to the low half of that leaf.
    delta: u64,
    /// The object's usage before and after, if they differ.
    change: Option<(BucketId, Usage, Usage)>,
}

impl Entry {
    pub(crate) fn new(leaf: u32, delta: u128, change: (BucketId, Usage, Usage)) -> Self {
        Self { leaf, delta: low_half(delta), change: (change.1 != change.2).then_some(change) }
    }
}

pub(crate) fn row(entries: &[Entry]) -> RowWrite {
    ((Space::Index, layout::USAGE_LOG.into()), Some(with_plain(&entries, |bytes| bytes.into())))
}

/// The entries that were replayed from the journal, newest first.
#[derive(Default)]
pub(crate) struct UsageLog(BTreeMap<PartitionId, Vec<Entry>>);

impl UsageLog {
    pub(crate) fn read(engine: &Engine, partitions: Partitions) -> Self {
        let mut log = Self::default();
        for row in engine.unflushed_versions(Space::Index, layout::USAGE_LOG) {
            for entry in decode_plain::<Vec<Entry>>("usage log", &row).unwrap_or_default().into_iter().rev() {
                log.0.entry(partitions.of(leaf_ends(entry.leaf).0)).or_default().push(entry);
            }
        }
        log
    }

    /// Advances a partition's counts from one Merkle root to another. Returns whether it could.
    pub(crate) fn replay(&self, partition: PartitionId, from: u128, to: u128, counts: &mut ByBucket) -> bool {
        let entries = self.0.get(&partition).map_or(&[][..], Vec::as_slice);
        let mut missing = low_half(to.wrapping_sub(from));
        let mut since = Vec::new();
        for entry in entries {
            if missing == 0 {
                break;
            }
            missing = missing.wrapping_sub(entry.delta);
            since.extend(entry.change);
        }
        if missing == 0 {
            since.into_iter().rev().for_each(|(bucket, before, after)| adjust(counts, bucket, before, after));
        }
        missing == 0
    }
}

#[expect(clippy::cast_possible_truncation, reason = "64 bits of a hash are enough")]
fn low_half(sum: u128) -> u64 {
    sum as u64
}
