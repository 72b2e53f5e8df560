//! Moves a restored store's copy of a partition into quarantine (rule P9).
//!
//! It may hold deleted data whose tombstones were purged, so the partition is rebuilt from the other owners.
//! An administrator can inspect and restore the quarantined records.

use std::collections::BTreeMap;
use std::sync::Arc;

use shared::token::PartitionId;

use super::change::Change;
use super::op::Minters;
use super::sweep::{Sweep, sweep};
use super::types::{QuarantineEntry, ReapEpoch, StoreFailure, TokenRange};
use super::view::{HintBody, StoreView, joined};
use crate::row::Row;
use crate::time::Timestamp;

/// A step of setting a partition aside.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Quarantine {
    /// Which partition: its minter is dropped, so that its next write is minted by another actor (rule P1).
    pub partition: PartitionId,
    /// Its arc.
    pub arc: TokenRange,
    /// Where the others stand: its epoch when nothing is left of it.
    pub to: u64,
    /// So many rows at most, and one at least.
    pub rows_max: usize,
    /// When.
    pub at: Timestamp,
}

/// What a step did.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct QuarantineProgress {
    /// How many records were set aside.
    pub records: u64,
    /// Whether more is left. If not, the partition is empty and stands at the epoch that was wanted.
    pub more: bool,
}

/// Runs a step against what its lane can see.
pub fn quarantine<S: StoreView + ?Sized>(
    step: &Quarantine,
    store: &S,
    minters: &mut Minters,
) -> Result<(QuarantineProgress, Vec<Change>), StoreFailure> {
    let &Quarantine { partition, arc, to, rows_max, at } = step;
    let rows_max = rows_max.max(1);
    let gone = store.stored(arc.first, arc.last, None, rows_max)?;
    let (swept, mut changes) = sweep(&Sweep { partition, arc, after: None, rows_max }, store, minters)?;
    let mut aside: BTreeMap<Row, QuarantineEntry> = BTreeMap::new();
    for stored in gone {
        aside.insert(stored.row, QuarantineEntry { record: stored.record, bytes: stored.bytes, at });
    }
    if !swept.more {
        for (owner, _) in store.hinted_owners() {
            for (row, body) in store.hints_within(owner, arc.first, arc.last)? {
                // Marks go with the objects that they stand for: the sweep has them.
                let record = match body {
                    Some(HintBody::Mark) => continue,
                    Some(HintBody::Full(record)) => Some(record),
                    None => None,
                };
                changes.push(Change::Hint { owner, row: row.clone(), body: None, existed: true });
                let entry = aside.entry(row).or_insert(QuarantineEntry { record: None, bytes: 0, at });
                let Some(record) = record else { continue };
                let record = joined(entry.record.take(), &record);
                entry.bytes = record.to_canonical_bytes().len() as u64;
                entry.record = Some(record);
            }
        }
        changes.push(Change::Epoch { partition, epoch: ReapEpoch { raised: to, had_leftovers: false } });
    }
    // Votes mean nothing outside their replica.
    aside.retain(|_, entry| {
        entry
            .record
            .as_mut()
            .is_none_or(|record| Arc::make_mut(record).votes.take().is_none() || !record.is_empty())
    });
    let put = QuarantineProgress { records: aside.len() as u64, more: swept.more };
    for (row, mut entry) in aside {
        if let Some(before) = store.quarantine_entry(&row)?.and_then(|before| before.record) {
            entry.record = Some(joined(entry.record.take(), &before));
        }
        changes.push(Change::QuarantineEntry { row, entry: Some(entry) });
    }
    Ok((put, changes))
}
