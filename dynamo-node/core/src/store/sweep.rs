//! Deletes the old copy of a moved partition in batches. The caller decides when that is safe (rule P14).
//!
//! Each object's Merkle contribution, conflict index entry and hint marks go with it. Full hints stay,
//! because they are replicas (rule P8).

use std::collections::BTreeSet;

use dynamo_types::token::{PartitionId, Token};

use super::change::{Change, leaf_ends, leaf_of};
use super::op::Minters;
use super::removal::sum_of_leaf;
use super::types::{StoreFailure, TokenRange};
use super::view::{HintBody, StoreView, Stored};
use crate::record::row::Row;

/// One step of deleting a partition's objects.
#[derive(Debug, Clone, PartialEq)]
pub struct Sweep {
    /// Its minter is dropped, so that the next write uses a new actor (rule P1).
    pub partition: PartitionId,
    /// The partition's token range. Nothing outside it is touched.
    pub arc: TokenRange,
    /// [`Swept::next`] of the previous step, or `None` for the start of the range. This is only an
    /// optimisation, which avoids rescanning the engine's tombstones at every step.
    pub after: Option<Row>,
    /// The maximum objects per step; zero counts as one. They form one batch, which blocks the shard.
    pub rows_max: usize,
}

/// The result of one step.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Swept {
    /// The number of deleted objects.
    pub rows: u64,
    /// Their total size ([`Stored::bytes`]).
    pub bytes: u64,
    /// Whether the range may have more objects. If not, all its leaves are zero.
    pub more: bool,
    /// The cursor for the next step. `None` with `more`: start over, because rows were written behind the
    /// cursor.
    pub next: Option<Row>,
}

/// Computes the result and changes of one step.
///
/// Corrupt objects are deleted too, and their leaf contributions are unknown. So leaves are recomputed
/// instead of decremented: a fully swept leaf is zero, and a partly swept one is the sum of its remaining
/// rows.
pub fn sweep(
    step: &Sweep,
    store: &impl StoreView,
    minters: &mut Minters,
) -> Result<(Swept, Vec<Change>), StoreFailure> {
    minters.remove(&step.partition);
    let limit = step.rows_max.max(1);
    let arc = step.arc;
    // Ignore a cursor from before this range.
    let after = step.after.as_ref().filter(|after| after.token() >= arc.first);
    let gone = store.stored(arc.first, arc.last, after, limit)?;
    let mut swept = Swept {
        rows: gone.len() as u64,
        bytes: gone.iter().map(|stored| stored.bytes).sum(),
        more: Stored::is_full_page(&gone, limit),
        next: None,
    };
    if swept.more {
        swept.next = gone.last().map(|stored| stored.row.clone());
    }
    let covered = SweptRange {
        first: after.map_or(arc.first, Row::token),
        last: swept.next.as_ref().map_or(arc.last, Row::token),
        begins_leaf: after.is_none(),
        ends_leaf: !swept.more,
    };

    let mut changes = Vec::new();
    for (owner, _) in store.hinted_owners() {
        for (row, body) in store.hints_within(owner, covered.first, covered.last)? {
            if body == Some(HintBody::Mark) {
                changes.push(Change::Hint { owner, row, body: None, existed: true });
            }
        }
    }
    let is_left_behind = sweep_leaves(step, store, &covered, &gone, &mut changes)?;
    for Stored { row, bytes, record } in gone {
        // A corrupt object may be in either index.
        if record.as_ref().is_none_or(|record| record.is_conflict()) {
            changes.push(Change::Conflict { row: row.clone(), note: None });
        }
        if record.is_none_or(|record| record.garbage().is_some()) {
            changes.push(Change::Garbage { row: row.clone(), garbage: None });
        }
        changes.push(Change::Gone { row, bytes });
    }
    swept.more |= is_left_behind;
    Ok((swept, changes))
}

/// The inclusive token range that a step covers.
struct SweptRange {
    first: Token,
    last: Token,
    /// Whether the step began at the start of the partition.
    begins_leaf: bool,
    /// Whether the step reached the end of the partition.
    ends_leaf: bool,
}

impl SweptRange {
    /// Whether the step covers the whole leaf.
    fn empties(&self, leaf: u32) -> bool {
        let (first, last) = leaf_ends(leaf);
        let begun = first > self.first || (first == self.first && self.begins_leaf);
        let ended = last < self.last || (last == self.last && self.ends_leaf);
        begun && ended
    }
}

/// Recomputes the leaves that a step covers. Returns whether this is the last step and rows remain, because
/// they were written behind the cursor.
fn sweep_leaves(
    step: &Sweep,
    store: &impl StoreView,
    covered: &SweptRange,
    gone: &[Stored],
    changes: &mut Vec<Change>,
) -> Result<bool, StoreFailure> {
    let gone: BTreeSet<&Row> = gone.iter().map(|stored| &stored.row).collect();
    let is_within = |leaf: u32| {
        let (first, last) = leaf_ends(leaf);
        first >= step.arc.first && last <= step.arc.last
    };
    let mut is_left_behind = false;
    for leaf in leaf_of(covered.first)..=leaf_of(covered.last) {
        let actual = store.leaf(leaf);
        let left =
            if covered.empties(leaf) { 0 } else { sum_of_leaf(store, leaf, |row| !gone.contains(row))? };
        if left != actual {
            changes.push(Change::Leaf { leaf, delta: left.wrapping_sub(actual) });
        }
        is_left_behind |= left != 0 && is_within(leaf);
    }
    let mut before = leaf_of(step.arc.first)..leaf_of(covered.first);
    is_left_behind |= before.any(|leaf| is_within(leaf) && store.leaf(leaf) != 0);
    Ok(is_left_behind && covered.ends_leaf)
}
