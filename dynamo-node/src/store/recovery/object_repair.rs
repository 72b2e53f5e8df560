//! Drops the objects of corrupt blocks and updates what is derived from them.
//!
//! Before a block is patched, the node durably records that it lacks data and zeroes the affected Merkle
//! leaves. After a crash at any point, it still restores them from other replicas.

use std::collections::{BTreeMap, BTreeSet};

use byteview::ByteView;
use dynamo_core::durable::PersistentState;
use dynamo_core::store::TokenRange;
use dynamo_core::store::change::{leaf_ends, leaf_of};
use dynamo_types::wire::telemetry::range_of;

use crate::store::StoreState;
use crate::store::completion::Completion;
use crate::store::engine::blocks::{self, Affected, CorruptBlock, Corruption, Suspect};
use crate::store::engine::{Engine, EngineResult, RowWrite, Rows};
use crate::store::format::encoding;
use crate::store::format::layout::{self, Space};
use crate::store::format::sizes::SizeDelta;
use crate::store::index::keys;
use crate::store::index::leaf_log::LeafLog;
use crate::store::index::recount::{self, Recount};
use crate::store::read::row_cache::RowCache;

/// The most object data to read while shards are paused.
const READ_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// The token range that a block may have covered.
pub(crate) fn arc_of(block: &CorruptBlock) -> TokenRange {
    recount::arc_of(block.first(), block.last())
}

/// The keys of all leaves that overlap a block.
fn read_around(block: &CorruptBlock) -> Suspect {
    let whole = recount::whole_leaves(arc_of(block));
    let beyond = whole.last.0.checked_add(1).map(|beyond| beyond.to_be_bytes().to_vec());
    Suspect::Keys(whole.first.0.to_be_bytes().to_vec(), beyond)
}

/// Finds corrupt blocks. For objects that includes the neighbours which are read to recompute Merkle leaves.
pub(crate) fn find(engine: &Engine, space: Space, suspect: &Suspect) -> EngineResult<Corruption> {
    match space {
        Space::Objects => blocks::find_corrupt_around(engine, suspect, read_around),
        Space::Hints | Space::Index => blocks::find_corrupt(engine, space, suspect),
    }
}

/// The row that holds the node state.
pub(crate) fn kept_row(persisted: &PersistentState) -> RowWrite {
    let (_, row) = encoding::encode_state(persisted);
    ((Space::Index, ByteView::from(layout::KEPT)), Some(row))
}

/// Patches object blocks and returns the new non-zero leaves. `lacking` is the node state with `lacks_data`
/// set.
pub(crate) fn drop_objects(
    engine: &Engine,
    leaf_log: &mut LeafLog,
    blocks: &Affected,
    lacking: Option<&PersistentState>,
    commit: impl Fn(Rows) -> EngineResult<()>,
) -> EngineResult<BTreeMap<u32, u128>> {
    let zero: Vec<_> = touched(leaf_log, blocks).into_iter().map(|leaf| (leaf, 0)).collect();
    let mut rows = leaf_log.correct(&zero, &[]);
    rows.extend(lacking.map(kept_row));
    rows.extend([keys::invalidation()]);
    commit(rows)?;
    blocks::patch(engine, Space::Objects, blocks, &commit)?;
    let mut rows = Rows::new();
    let mut sums = BTreeMap::new();
    for (block, _) in blocks {
        let arc = arc_of(block);
        rows.extend(recount::stale_entries(engine, arc)?);
        rows.extend(recount::index_entries(engine, arc)?);
        sums.extend(recount::count(engine, recount::whole_leaves(arc))?.leaves);
    }
    rows.extend(leaf_log.correct(&sums.iter().map(|(&leaf, &sum)| (leaf, sum)).collect::<Vec<_>>(), &[]));
    commit(rows)?;
    Ok(sums)
}

/// The non-zero leaves that overlap the blocks.
fn touched(leaf_log: &LeafLog, blocks: &Affected) -> BTreeSet<u32> {
    let arcs = blocks.iter().map(|(block, _)| arc_of(block));
    let leaves = arcs.flat_map(|arc| leaf_of(arc.first)..=leaf_of(arc.last));
    leaves.filter(|&leaf| leaf_log.leaves().get(leaf as usize).is_some_and(|&sum| sum != 0)).collect()
}

impl StoreState {
    /// Patches object blocks. Shards must be paused.
    pub(crate) fn drop_objects(&self, blocks: &Affected) -> EngineResult<()> {
        let lacking = self.repair.begin_loss();
        self.row_cache.iter().for_each(RowCache::clear);
        self.keys.reset();
        for (block, _) in blocks {
            // Report first, even if the repair then fails.
            (self.complete)(vec![Completion::Lost(arc_of(block))]);
        }
        for leaf in touched(&self.leaf_log(), blocks) {
            let (token, _) = leaf_ends(leaf);
            self.usage(self.shard_of(token)).invalidate(token);
            self.leaves.add(leaf, 0_u128.wrapping_sub(self.leaves.get(leaf)));
        }
        let commit = |rows| self.commit_synced(rows);
        let sums = drop_objects(&self.engine, &mut self.leaf_log(), blocks, lacking.as_ref(), commit)?;
        for (leaf, sum) in sums {
            self.leaves.add(leaf, sum);
        }
        self.recount(blocks.iter().map(|(block, _)| arc_of(block)))
    }

    /// Reports the losses of the pre-open check. Call this before starting the shards.
    pub(crate) fn report_pre_open_losses(&self, arcs: &[TokenRange]) {
        for arc in arcs {
            (self.complete)(vec![Completion::Lost(*arc)]);
        }
        if let Err(error) = self.recount(arcs.iter().copied()) {
            self.suspect(Space::Objects, || Suspect::Keys(Vec::new(), None), &error);
        }
    }

    /// Recounts conflicts, and the sizes of the affected ranges up to a read limit.
    fn recount(&self, arcs: impl Iterator<Item = TokenRange>) -> EngineResult<()> {
        let ranges: BTreeSet<u8> = arcs.flat_map(|arc| range_of(arc.first)..=range_of(arc.last)).collect();
        if ranges.is_empty() {
            return Ok(());
        }
        self.recount_entries()?;
        let sizes = self.sizes.by_range();
        let mut left_bytes = READ_BYTES_MAX;
        for range in ranges {
            let size = sizes.get(usize::from(range)).copied().unwrap_or_default();
            let Some(left) = left_bytes.checked_sub(size.bytes) else { break };
            left_bytes = left;
            let Recount { size: is, .. } = recount::count(&self.engine, recount::tokens_of_range(range))?;
            self.sizes.grow(SizeDelta::between(range, size, is));
            let rows = self.leaf_log().correct(&[], &[(range, is)]);
            self.commit_synced(rows)?;
        }
        Ok(())
    }
}
