//! Reads objects back in pages and checks them against their Merkle leaves, without repairing anything.
//!
//! Pages end at leaf boundaries, so each row is read once.

use std::collections::BTreeMap;

use super::change::{leaf_of, leaf_share};
use super::found::Found;
use super::types::TokenRange;
use super::view::{Corrupt, StoreView, Stored};
use crate::record::row::Row;

pub(super) fn verify_page(
    store: &impl StoreView,
    arc: TokenRange,
    after: Option<&Row>,
    limit: usize,
) -> Result<Found, Corrupt> {
    let limit = limit.max(1);
    let mut stored = store.stored(arc.first, arc.last, after, limit)?;
    let is_last_page = !Stored::is_full_page(&stored, limit);
    let begun = after.map(|after| leaf_of(after.token()));
    // Leave the last, partial leaf to the next page, unless it is the only one.
    let partial_leaf =
        if is_last_page { None } else { stored.last().map(|stored| leaf_of(stored.row.token())) };
    let is_long =
        partial_leaf.is_some_and(|leaf| stored.iter().all(|stored| leaf_of(stored.row.token()) == leaf));
    if let Some(leaf) = partial_leaf
        && !is_long
    {
        stored.retain(|stored| leaf_of(stored.row.token()) != leaf);
    }
    let next = if is_last_page { None } else { stored.last().map(|stored| stored.row.clone()) };
    let first = begun.map_or(leaf_of(arc.first), |begun| begun + 1);
    let end = partial_leaf.unwrap_or(leaf_of(arc.last) + 1);
    let mut leaves = mismatched_leaves(store, first..end, &stored);
    // A leaf that spans several pages cannot be checked here. Report it for recomputation, once, in its first
    // page.
    leaves.extend(partial_leaf.filter(|leaf| is_long && begun != Some(*leaf)));
    let (whole, damaged): (Vec<_>, Vec<_>) = stored.into_iter().partition(|stored| stored.record.is_some());
    Ok(Found::Verified {
        records: whole.len() as u64,
        bytes: whole.iter().map(|stored| stored.bytes).sum(),
        damaged: damaged.into_iter().map(|stored| stored.row).collect(),
        leaves,
        next,
    })
}

/// The leaves that differ from the sum of their rows. One with a corrupt row is skipped, since repairing the
/// row recomputes it.
fn mismatched_leaves(store: &impl StoreView, leaves: std::ops::Range<u32>, stored: &[Stored]) -> Vec<u32> {
    let mut sums: BTreeMap<u32, Option<u128>> = BTreeMap::new();
    for Stored { row, record, .. } in stored {
        let sum = sums.entry(leaf_of(row.token())).or_insert(Some(0));
        let share = record.as_ref().map(|record| leaf_share(row, record.hash()));
        *sum = sum.zip(share).map(|(sum, share)| sum.wrapping_add(share));
    }
    let is_mismatched = |leaf: &u32| match sums.get(leaf) {
        None => store.leaf(*leaf) != 0,
        Some(sum) => sum.is_some_and(|sum| store.leaf(*leaf) != sum),
    };
    leaves.filter(is_mismatched).collect()
}
