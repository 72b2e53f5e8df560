//! Restores the contents of a corrupt index block, from objects or from memory. Quarantined records and the
//! actors of release 0.1 cannot be restored.

use byteview::ByteView;
use dynamo_core::store::TokenRange;
use dynamo_core::store::change::{leaf_ends, leaf_of};
use dynamo_types::wire::telemetry::range_of;

use super::object_repair::kept_row;
use crate::store::StoreState;
use crate::store::engine::blocks::{Affected, CorruptBlock};
use crate::store::engine::{Engine, EngineResult, Rows};
use crate::store::format::encoding;
use crate::store::format::layout::{self, Space};
use crate::store::format::sizes::RangeSize;
use crate::store::index::keys;
use crate::store::index::leaf_log::LeafLog;
use crate::store::index::recount::{self, Recount, arc_in, leaves_in, part_of};

/// The most object data to read while shards are paused.
const READ_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// Derives the lost rows from objects. Purge epochs come back from peers. If the node state is lost, the
/// incarnation is deleted too, so that recovery reports data loss.
pub(crate) fn from_objects(engine: &Engine, blocks: &Affected) -> EngineResult<Rows> {
    let mut rows = Rows::new();
    let mut leaf_log = LeafLog::default();
    if have_part(blocks, layout::RANGE) || have_part(blocks, layout::LEAF_LOG) {
        (0..=u8::MAX).try_for_each(|range| count_range(engine, range, &mut leaf_log))?;
        rows.extend(leaf_log.plain_rows(std::iter::empty(), 0..=u8::MAX));
    }
    if have_part(blocks, layout::LEAF_LOG) {
        rows.extend(leaf_log.rewrite_all());
    }
    for (block, _) in blocks {
        if let Some(leaves) = leaves_in(block) {
            let recounts = count_readable(engine, *leaves.start(), *leaves.end())?;
            let sums: Vec<_> = recounts.into_iter().flat_map(|recount| recount.leaves).collect();
            leaf_log.set(&sums, &[]);
            rows.extend(leaf_log.plain_rows(sums.iter().map(|&(leaf, _)| leaf), std::iter::empty()));
        }
        for arc in [layout::CONFLICT, layout::GARBAGE].into_iter().filter_map(|kind| arc_in(block, kind)) {
            rows.extend(recount::index_entries(engine, arc)?);
        }
    }
    rows.extend(have_keys(blocks).then(keys::invalidation));
    if have_part(blocks, layout::KEPT) && !has_kept(engine)? {
        rows.insert((Space::Index, layout::BOOT.into()), None);
    }
    Ok(rows)
}

/// Counts an inclusive range of leaves, and skips those with unreadable objects. Their repair counts them.
fn count_readable(engine: &Engine, first: u32, last: u32) -> EngineResult<Vec<Recount>> {
    match recount::count(engine, TokenRange { first: leaf_ends(first).0, last: leaf_ends(last).1 }) {
        Err(error) if error.is_corruption() && first < last => {
            let middle = first.midpoint(last);
            let mut recounts = count_readable(engine, first, middle)?;
            recounts.extend(count_readable(engine, middle + 1, last)?);
            Ok(recounts)
        }
        Err(error) if error.is_corruption() => Ok(Vec::new()),
        counted => Ok(vec![counted?]),
    }
}

fn count_range(engine: &Engine, range: u8, leaf_log: &mut LeafLog) -> EngineResult<()> {
    let arc = recount::tokens_of_range(range);
    let recounts = count_readable(engine, leaf_of(arc.first), leaf_of(arc.last))?;
    let size = RangeSize::sum(&recounts.iter().map(|recount| recount.size).collect::<Vec<_>>());
    let leaves: Vec<_> = recounts.into_iter().flat_map(|recount| recount.leaves).collect();
    leaf_log.set(&leaves, &[(range, size)]);
    Ok(())
}

/// Whether any of the blocks may have held rows of a kind.
fn have_part(blocks: &Affected, kind: &[u8]) -> bool {
    blocks.iter().any(|(block, _)| part_of(block, kind).is_some())
}

/// Whether the key index is affected.
fn have_keys(blocks: &Affected) -> bool {
    have_part(blocks, layout::KEY) || have_part(blocks, layout::KEYS_BUILT)
}

/// Whether the node state is still readable.
fn has_kept(engine: &Engine) -> EngineResult<bool> {
    match engine.get(Space::Index, layout::KEPT) {
        Err(error) if error.is_corruption() => Ok(false),
        persisted => Ok(persisted?.is_some()),
    }
}

impl StoreState {
    /// Rewrites the rows of corrupt index blocks. Shards must be paused.
    pub(crate) fn restore(&self, blocks: &Affected) -> EngineResult<()> {
        if have_keys(blocks) {
            self.keys.reset();
            self.commit_synced(Rows::from([keys::invalidation()]))?;
        }
        if have_part(blocks, layout::LEAF_LOG) {
            let rows = self.leaf_log().rewrite_all();
            self.commit_synced(rows)?;
        }
        blocks.iter().try_for_each(|(block, _)| self.restore_block(block))
    }

    fn restore_block(&self, block: &CorruptBlock) -> EngineResult<()> {
        let (persisted, is_boot_stored) = self.repair.persisted();
        let mut rows = self.leaf_log().plain_rows(leaves_in(block).into_iter().flatten(), 0..=u8::MAX);
        rows.extend(persisted.as_ref().map(kept_row));
        let mut put = |key: Vec<u8>, value: &[u8]| {
            rows.insert((Space::Index, key.into()), Some(ByteView::from(value)));
        };
        if is_boot_stored {
            put(layout::BOOT.to_vec(), &self.boot.0.to_be_bytes());
        }
        for (partition, epoch) in self.epochs.all() {
            put(layout::epoch_key(partition), &encoding::encode_epoch(epoch));
        }
        let sizes = self.sizes.by_range();
        for arc in [layout::CONFLICT, layout::GARBAGE].into_iter().filter_map(|kind| arc_in(block, kind)) {
            let ranges = usize::from(range_of(arc.first))..=usize::from(range_of(arc.last));
            if RangeSize::sum(sizes.get(ranges).unwrap_or_default()).bytes <= READ_BYTES_MAX {
                rows.extend(recount::index_entries(&self.engine, arc)?);
            } else {
                tracing::warn!(
                    "some conflicts and tombstones will not be listed until their keys are written again"
                );
            }
        }
        self.commit_synced(rows)
    }
}
