//! Restoring: writes anew what was in a damaged block of the index. All of it follows from objects or is in memory, but for records that
//! were set aside, and the names under which this node once wrote.

use dynamo_core::store::TokenRange;
use dynamo_core::store::change::leaf_ends;
use fjall::Slice;
use shared::wire::telemetry::range_of;

use super::Inner;
use super::blocks::Unreadable;
use super::engine::{Engine, Rows};
use super::form;
use super::layout::{self, Space};
use super::losing::kept_row;
use super::sizes::{RANGES_A_ROW, RangeSize};
use super::survey::{self, arc_in, leaves_in, part_of};

/// Up to so many bytes of objects are read for it while lanes stand still.
const READ_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// As far as objects tell. Of the rest reap epochs are learned from the other owners; and a store that does not know what the node kept of
/// itself does not know its starts either, so that it counts as one that has lost data.
pub(super) fn from_objects(engine: &Engine, block: &Unreadable) -> fjall::Result<Rows> {
    let mut rows = Rows::new();
    if let Some(leaves) = leaves_in(block) {
        let arc = TokenRange { first: leaf_ends(*leaves.start()).0, last: leaf_ends(*leaves.end()).1 };
        let sums = survey::count(engine, arc)?.leaves;
        rows.extend(sums.into_iter().map(|(leaf, sum)| survey::leaf_row(leaf, sum)));
    }
    for arc in [layout::CONFLICT, layout::GARBAGE].into_iter().filter_map(|kind| arc_in(block, kind)) {
        rows.extend(survey::places(engine, arc)?);
    }
    if part_of(block, layout::RANGE).is_some() {
        let sizes: fjall::Result<Vec<RangeSize>> =
            (0..=u8::MAX).map(|range| Ok(survey::count(engine, survey::arc_of_range(range))?.size)).collect();
        for (row, sizes) in (0..).zip(sizes?.chunks(RANGES_A_ROW)) {
            let sizes = Slice::from(form::encode_ranges(sizes));
            rows.insert((Space::Index, layout::ranges_key(row).into()), Some(sizes));
        }
    }
    if part_of(block, layout::KEPT).is_some() && !has_kept(engine)? {
        rows.insert((Space::Index, layout::BOOT.into()), None);
    }
    Ok(rows)
}

/// Whether a row that is newer than any table says what the node kept.
fn has_kept(engine: &Engine) -> fjall::Result<bool> {
    match engine.space(Space::Index).get(layout::KEPT) {
        Err(error) if super::blocks::is_damage(&error) => Ok(false),
        kept => Ok(kept?.is_some()),
    }
}

impl Inner {
    /// Writes what was in a block of the index, while lanes stand still.
    pub(super) fn restore(&self, block: &Unreadable) -> fjall::Result<()> {
        let (kept, is_counted) = self.mending.kept();
        let mut rows = self.size_rows();
        rows.extend(kept.as_ref().map(kept_row));
        let mut put = |key: Vec<u8>, value: &[u8]| {
            rows.insert((Space::Index, key.into()), Some(Slice::from(value)));
        };
        if is_counted {
            put(layout::BOOT.to_vec(), &self.boot.0.to_be_bytes());
        }
        for (partition, epoch) in self.epochs.all() {
            put(layout::epoch_key(partition), &form::encode_epoch(epoch));
        }
        let leaves = leaves_in(block).into_iter().flatten();
        rows.extend(leaves.map(|leaf| survey::leaf_row(leaf, self.leaves.get(leaf))));
        let sizes = self.sizes.by_range();
        for arc in [layout::CONFLICT, layout::GARBAGE].into_iter().filter_map(|kind| arc_in(block, kind)) {
            let ranges = usize::from(range_of(arc.first))..=usize::from(range_of(arc.last));
            if RangeSize::sum(sizes.get(ranges).unwrap_or_default()).bytes <= READ_BYTES_MAX {
                rows.extend(survey::places(&self.engine, arc)?);
            } else {
                tracing::warn!(
                    "some conflicts and deletions are not listed any more, until their keys are written again"
                );
            }
        }
        self.commit_synced(rows)
    }
}
