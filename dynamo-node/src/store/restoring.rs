//! Restoring: writes anew what was in a damaged block of the index. All of it follows from objects or is in memory, but for records that
//! were set aside, and the names under which this node once wrote.

use dynamo_core::store::TokenRange;
use dynamo_core::store::change::{leaf_ends, leaf_of};
use fjall::Slice;
use shared::wire::telemetry::range_of;

use super::Inner;
use super::blocks::{Doubtful, Unreadable, is_damage};
use super::engine::{Engine, Rows};
use super::form;
use super::layout::{self, Space};
use super::ledger::Ledger;
use super::losing::kept_row;
use super::sizes::RangeSize;
use super::survey::{self, Survey, arc_in, leaves_in, part_of};

/// Up to so many bytes of objects are read for it while lanes stand still.
const READ_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// As far as objects tell. Of the rest reap epochs are learned from the other owners; and a store that does not know what the node kept of
/// itself does not know its starts either, so that it counts as one that has lost data.
pub(super) fn from_objects(engine: &Engine, blocks: &Doubtful) -> fjall::Result<Rows> {
    let (mut rows, mut ledger) = (Rows::new(), Ledger::default());
    if have_part(blocks, layout::RANGE) || have_part(blocks, layout::LEDGER) {
        (0..=u8::MAX).try_for_each(|range| count_range(engine, range, &mut ledger))?;
        rows.extend(ledger.plain_rows(std::iter::empty(), 0..=u8::MAX));
    }
    if have_part(blocks, layout::LEDGER) {
        rows.extend(ledger.repeat_all());
    }
    for (block, _) in blocks {
        if let Some(leaves) = leaves_in(block) {
            let arc = TokenRange { first: leaf_ends(*leaves.start()).0, last: leaf_ends(*leaves.end()).1 };
            let sums: Vec<_> = survey::count(engine, arc)?.leaves.into_iter().collect();
            ledger.set(&sums, &[]);
            rows.extend(ledger.plain_rows(sums.iter().map(|&(leaf, _)| leaf), std::iter::empty()));
        }
        for arc in [layout::CONFLICT, layout::GARBAGE].into_iter().filter_map(|kind| arc_in(block, kind)) {
            rows.extend(survey::places(engine, arc)?);
        }
    }
    if have_part(blocks, layout::KEPT) && !has_kept(engine)? {
        rows.insert((Space::Index, layout::BOOT.into()), None);
    }
    Ok(rows)
}

/// Leaves out the leaves whose objects cannot be read: they are counted when that is mended.
fn count_range(engine: &Engine, range: u8, ledger: &mut Ledger) -> fjall::Result<()> {
    let readable = |arc| match survey::count(engine, arc) {
        Err(error) if is_damage(&error) => Ok(None),
        counted => counted.map(Some),
    };
    let arc = survey::arc_of_range(range);
    let mut surveys: Vec<Survey> = readable(arc)?.into_iter().collect();
    if surveys.is_empty() {
        for (first, last) in (leaf_of(arc.first)..=leaf_of(arc.last)).map(leaf_ends) {
            surveys.extend(readable(TokenRange { first, last })?);
        }
    }
    let size = RangeSize::sum(&surveys.iter().map(|survey| survey.size).collect::<Vec<_>>());
    let leaves: Vec<_> = surveys.into_iter().flat_map(|survey| survey.leaves).collect();
    ledger.set(&leaves, &[(range, size)]);
    Ok(())
}

/// Whether any of the blocks may have held rows of a kind.
fn have_part(blocks: &Doubtful, kind: &[u8]) -> bool {
    blocks.iter().any(|(block, _)| part_of(block, kind).is_some())
}

/// Whether a row that is newer than any table says what the node kept.
fn has_kept(engine: &Engine) -> fjall::Result<bool> {
    match engine.space(Space::Index).get(layout::KEPT) {
        Err(error) if is_damage(&error) => Ok(false),
        kept => Ok(kept?.is_some()),
    }
}

impl Inner {
    /// Writes what was in blocks of the index, while lanes stand still.
    pub(super) fn restore(&self, blocks: &Doubtful) -> fjall::Result<()> {
        if have_part(blocks, layout::LEDGER) {
            let rows = self.ledger().repeat_all();
            self.commit_synced(rows)?;
        }
        blocks.iter().try_for_each(|(block, _)| self.restore_block(block))
    }

    fn restore_block(&self, block: &Unreadable) -> fjall::Result<()> {
        let (kept, is_counted) = self.mending.kept();
        let mut rows = self.ledger().plain_rows(leaves_in(block).into_iter().flatten(), 0..=u8::MAX);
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
