//! Losing: what follows when damaged blocks of objects are taken out of their tables.
//!
//! Before a block is touched the disk says that this node lacks data, and the leaves of what was in it are zero, as no other owner has
//! them. So wherever the process may end, its next start answers for nothing until it is refilled.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_core::durable::Kept;
use dynamo_core::store::TokenRange;
use dynamo_core::store::change::leaf_of;
use fjall::Slice;
use shared::wire::telemetry::range_of;

use super::blocks::{self, Doubtful, Suspect, Unreadable};
use super::completion::Completion;
use super::engine::{Engine, Rows};
use super::layout::{self, Space};
use super::ledger::Ledger;
use super::recent::Recent;
use super::sizes::Growth;
use super::survey::{self, Survey};
use super::{Inner, form};

/// Up to so many bytes of objects are read to count something anew, while lanes stand still.
const READ_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// Where the objects lay that may have been in a block.
pub(super) fn arc_of(block: &Unreadable) -> TokenRange {
    survey::arc_of(&block.first(), &block.last)
}

/// What is read when a block of objects was taken out: the leaves that it had a part in.
pub(super) fn read_around(block: &Unreadable) -> Suspect {
    let whole = survey::whole_leaves(arc_of(block));
    let beyond = whole.last.0.checked_add(1).map(|beyond| beyond.to_be_bytes().to_vec());
    Suspect::Keys(whole.first.0.to_be_bytes().to_vec(), beyond)
}

/// The row of what a node keeps of itself.
pub(super) fn kept_row(kept: &Kept) -> ((Space, Slice), Option<Slice>) {
    let (_, row) = form::encode_kept(kept);
    ((Space::Index, Slice::from(layout::KEPT)), Some(row))
}

/// Takes blocks of objects out, and says what the leaves are then that are not zero. `lacking`: what the node keeps of itself, with the
/// word that it lacks data.
pub(super) fn lose(
    engine: &Engine,
    ledger: &mut Ledger,
    blocks: &Doubtful,
    lacking: Option<&Kept>,
    commit: impl Fn(Rows) -> fjall::Result<()>,
) -> fjall::Result<BTreeMap<u32, u128>> {
    let zero: Vec<_> = touched(ledger, blocks).into_iter().map(|leaf| (leaf, 0)).collect();
    let mut rows = ledger.change(&zero, &[]);
    rows.extend(lacking.map(kept_row));
    commit(rows)?;
    blocks::take_out(engine, Space::Objects, blocks, &commit)?;
    let (mut rows, mut sums) = (Rows::new(), BTreeMap::new());
    for (block, _) in blocks {
        let arc = arc_of(block);
        rows.extend(survey::stale_places(engine, arc)?);
        rows.extend(survey::places(engine, arc)?);
        sums.extend(survey::count(engine, survey::whole_leaves(arc))?.leaves);
    }
    rows.extend(ledger.change(&sums.iter().map(|(&leaf, &sum)| (leaf, sum)).collect::<Vec<_>>(), &[]));
    commit(rows)?;
    Ok(sums)
}

/// The leaves that blocks of objects had a part in, as far as they are not zero.
fn touched(ledger: &Ledger, blocks: &Doubtful) -> BTreeSet<u32> {
    let arcs = blocks.iter().map(|(block, _)| arc_of(block));
    let leaves = arcs.flat_map(|arc| leaf_of(arc.first)..=leaf_of(arc.last));
    leaves.filter(|&leaf| ledger.leaves().get(leaf as usize).is_some_and(|&sum| sum != 0)).collect()
}

impl Inner {
    /// Takes blocks of objects out while lanes stand still.
    pub(super) fn lose(&self, blocks: &Doubtful) -> fjall::Result<()> {
        let lacking = self.mending.begin_loss();
        self.recent.iter().for_each(Recent::clear);
        for (block, _) in blocks {
            // Whatever comes of the rest: what is read from now on is read without it.
            (self.complete)(vec![Completion::Lost(arc_of(block))]);
        }
        for leaf in touched(&self.ledger(), blocks) {
            self.leaves.add(leaf, 0_u128.wrapping_sub(self.leaves.get(leaf)));
        }
        let commit = |rows| self.commit_synced(rows);
        let sums = lose(&self.engine, &mut self.ledger(), blocks, lacking.as_ref(), commit)?;
        for (leaf, sum) in sums {
            self.leaves.add(leaf, sum);
        }
        self.recount(blocks.iter().map(|(block, _)| arc_of(block)))
    }

    /// Tells what was lost before the store was open; to be done before the first lane begins.
    pub(super) fn tell_earlier_losses(&self) {
        let arcs = self.engine.lost_before().map_or(&[][..], |lost| &lost.arcs);
        for arc in arcs {
            (self.complete)(vec![Completion::Lost(*arc)]);
        }
        if let Err(error) = self.recount(arcs.iter().copied()) {
            self.suspect(Space::Objects, || Suspect::Keys(Vec::new(), None), &error);
        }
    }

    /// Counts anew how much there is where objects were lost, unless it is too much to be read now, and how many conflicts.
    fn recount(&self, arcs: impl Iterator<Item = TokenRange>) -> fjall::Result<()> {
        let ranges: BTreeSet<u8> = arcs.flat_map(|arc| range_of(arc.first)..=range_of(arc.last)).collect();
        if ranges.is_empty() {
            return Ok(());
        }
        self.recount_places()?;
        let sizes = self.sizes.by_range();
        let mut left_bytes = READ_BYTES_MAX;
        for range in ranges {
            let size = sizes.get(usize::from(range)).copied().unwrap_or_default();
            let Some(left) = left_bytes.checked_sub(size.bytes) else { break };
            left_bytes = left;
            let Survey { size: is, .. } = survey::count(&self.engine, survey::arc_of_range(range))?;
            self.sizes.grow(Growth::between(range, size, is));
            let rows = self.ledger().change(&[], &[(range, is)]);
            self.commit_synced(rows)?;
        }
        Ok(())
    }
}
