//! Purges tombstones, removes the rows of deleted buckets, and corrects Merkle leaves.

use std::sync::Arc;

use dynamo_types::token::PartitionId;

use super::change::{Change, leaf_ends, leaf_of, leaf_share};
use super::op::{Done, Purged, WriteResult, put_object};
use super::types::StoreFailure;
use super::view::StoreView;
use crate::record::row::Row;
use crate::record::{Record, RecordHash};

/// Purges a row, unless the store is below the confirmed epoch or the record has changed. The next round then
/// retries.
pub(super) fn purge(
    store: &impl StoreView,
    row: &Row,
    partition: PartitionId,
    hash: RecordHash,
    what: Purged,
    epoch: u64,
) -> Done {
    let object = store.object(row)?;
    let agreed = object.as_ref().filter(|object| what.hash_in(store, row, object) == hash);
    let before = match agreed {
        Some(before) if store.epoch(partition).raised >= epoch => before,
        _ => return Ok((WriteResult::holding(object), Vec::new())),
    };
    let mut changes = Vec::new();
    let record = match what {
        Purged::Record => {
            remove_object(row, Some(before), leaf_share(row, hash), &mut changes);
            None
        }
        Purged::Entries(actors) => {
            Some(trim(store, row, before, before.without_entries(&actors), &mut changes)?)
        }
        Purged::Pins(floor) => Some(trim(store, row, before, before.without_pins(floor), &mut changes)?),
        Purged::Expiry => Some(trim(store, row, before, before.after_expiry(), &mut changes)?),
        Purged::Siblings(dots) => {
            Some(trim(store, row, before, before.without_siblings(&dots), &mut changes)?)
        }
    };
    Ok((WriteResult { removed: true, ..WriteResult::holding(record) }, changes))
}

fn trim(
    store: &impl StoreView,
    row: &Row,
    before: &Arc<Record>,
    trimmed: Record,
    changes: &mut Vec<Change>,
) -> Result<Arc<Record>, StoreFailure> {
    let trimmed = Arc::new(trimmed);
    put_object(store, row, Some(before), &trimmed, None, changes)?;
    Ok(trimmed)
}

/// Deletes a row of a deleted bucket. The partition keeps its actor: the row is never written again, and the
/// clocks of other keys are unaffected (rule P1).
pub(super) fn drop_object(store: &impl StoreView, row: &Row) -> Done {
    let mut changes = Vec::new();
    let removed = match store.object(row) {
        Ok(None) => false,
        Ok(Some(before)) => {
            let (hash, _) = store.fingerprint(row, &before);
            remove_object(row, Some(&before), leaf_share(row, hash), &mut changes);
            true
        }
        Err(_) => {
            let leaf = leaf_of(row.token());
            let others = sum_of_leaf(store, leaf, |other| other != row)?;
            remove_object(row, None, store.leaf(leaf).wrapping_sub(others), &mut changes);
            true
        }
    };
    Ok((WriteResult { removed, ..WriteResult::default() }, changes))
}

/// Deletes an object, its leaf contribution and its index entries. `before` is `None` if it is corrupt.
fn remove_object(row: &Row, before: Option<&Arc<Record>>, share: u128, changes: &mut Vec<Change>) {
    changes.push(Change::Leaf { leaf: leaf_of(row.token()), delta: 0_u128.wrapping_sub(share) });
    if before.is_none_or(|before| before.is_conflict()) {
        changes.push(Change::Conflict { row: row.clone(), note: None });
    }
    if before.is_none_or(|before| before.garbage().is_some()) {
        changes.push(Change::Garbage { row: row.clone(), garbage: None });
    }
    let bytes = before.map_or(0, |before| before.to_canonical_bytes().len() as u64);
    changes.push(Change::Gone { row: row.clone(), bytes });
}

/// Sets a leaf to the sum of its readable rows. Returns whether it was wrong.
pub fn repair_leaf(leaf: u32, store: &impl StoreView) -> Result<(bool, Vec<Change>), StoreFailure> {
    let actual = store.leaf(leaf);
    let expected = sum_of_leaf(store, leaf, |_| true)?;
    let delta = expected.wrapping_sub(actual);
    let changes = if delta == 0 { Vec::new() } else { vec![Change::Leaf { leaf, delta }] };
    Ok((delta != 0, changes))
}

/// The sum of a leaf's readable objects that match the predicate.
pub(super) fn sum_of_leaf(
    store: &impl StoreView,
    leaf: u32,
    counts: impl Fn(&Row) -> bool,
) -> Result<u128, StoreFailure> {
    let (first, last) = leaf_ends(leaf);
    let objects = store.objects(first, last, None, usize::MAX)?;
    let counted = objects.iter().filter(|(row, _)| counts(row));
    Ok(counted.fold(0, |sum, (row, record)| sum.wrapping_add(leaf_share(row, record.hash()))))
}
