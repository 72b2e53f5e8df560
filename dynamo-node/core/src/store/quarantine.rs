//! Moves a restored store's copy of a partition into quarantine (rule P9).
//!
//! It may hold deleted data whose tombstones were purged, so the partition is rebuilt from the other owners.
//! An administrator can inspect and restore the quarantined records.

use std::collections::BTreeMap;
use std::sync::Arc;

use dynamo_types::token::PartitionId;

use super::change::Change;
use super::op::Minters;
use super::sweep::{Sweep, sweep};
use super::types::{PurgeEpoch, QuarantineEntry, StoreFailure, TokenRange};
use super::view::{HintBody, StoreView, joined};
use crate::record::Pins;
use crate::record::row::Row;
use crate::time::Timestamp;

/// One step of quarantining a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Quarantine {
    /// Its minter is dropped, so that the next write uses a new actor (rule P1).
    pub partition: PartitionId,
    pub arc: TokenRange,
    /// The peers' epoch, which the partition adopts once it is empty.
    pub to: u64,
    /// The maximum objects per step. Zero counts as one.
    pub rows_max: usize,
    /// The time to record in the entries.
    pub at: Timestamp,
}

/// The result of one step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct QuarantineProgress {
    /// The number of quarantined records.
    pub records: u64,
    /// Whether rows remain. If not, the partition is empty and at the target epoch.
    pub more: bool,
}

/// Computes the result and changes of one step.
pub fn quarantine(
    step: &Quarantine,
    store: &impl StoreView,
    minters: &mut Minters,
) -> Result<(QuarantineProgress, Vec<Change>), StoreFailure> {
    let &Quarantine { partition, arc, to, rows_max, at } = step;
    let rows_max = rows_max.max(1);
    let gone = store.stored(arc.first, arc.last, None, rows_max)?;
    let (swept, mut changes) = sweep(&Sweep { partition, arc, after: None, rows_max }, store, minters)?;
    let mut quarantined: BTreeMap<Row, QuarantineEntry> = BTreeMap::new();
    for stored in gone {
        quarantined.insert(stored.row, QuarantineEntry { record: stored.record, bytes: stored.bytes, at });
    }
    if !swept.more {
        for (owner, _) in store.hinted_owners() {
            for (row, body) in store.hints_within(owner, arc.first, arc.last)? {
                // The sweep deletes marks together with their objects.
                let record = match body {
                    Some(HintBody::Mark) => continue,
                    Some(HintBody::Full(record)) => Some(record),
                    None => None,
                };
                changes.push(Change::Hint { owner, row: row.clone(), body: None, existed: true });
                let entry = quarantined.entry(row).or_insert(QuarantineEntry { record: None, bytes: 0, at });
                let Some(record) = record else { continue };
                let record = joined(entry.record.take(), &record);
                entry.bytes = record.to_canonical_bytes().len() as u64;
                entry.record = Some(record);
            }
        }
        changes.push(Change::Epoch { partition, epoch: PurgeEpoch { raised: to, had_leftovers: false } });
    }
    // Votes mean nothing outside their replica.
    quarantined.retain(|_, entry| {
        entry
            .record
            .as_mut()
            .is_none_or(|record| Arc::make_mut(record).votes.take().is_none() || !record.is_empty())
    });
    let put = QuarantineProgress { records: quarantined.len() as u64, more: swept.more };
    for (row, mut entry) in quarantined {
        if let Some(before) = store.quarantine_entry(&row)?.and_then(|before| before.record) {
            entry.record = Some(joined(entry.record.take(), &before));
        }
        if let Some(record) = entry.record.as_mut().map(Arc::make_mut) {
            // Only its values are ever read, and its format has no place for these.
            record.pins = Pins::default();
            record.retirements = 0;
            record.siblings.values_mut().for_each(|sibling| sibling.lineage = None);
        }
        changes.push(Change::QuarantineEntry { row, entry: Some(entry) });
    }
    Ok((put, changes))
}

#[cfg(test)]
mod tests {
    use dynamo_types::id::{BucketId, RequestId};
    use dynamo_types::key::Key;
    use dynamo_types::token::Token;
    use dynamo_types::wire::protocol::{decode_plain, encode_plain};

    use super::*;
    use crate::record::Record;
    use crate::store::MemoryStore;

    #[test]
    fn a_record_with_pins_fits_the_format_of_the_quarantine() {
        let mut record = Record::default();
        record.pin(RequestId(1), 0);
        let mut store = MemoryStore::default();
        store.objects.insert(Row::new(BucketId(1), Key::new("cart").unwrap()), Arc::new(record));
        let arc = TokenRange { first: Token(0), last: Token(u128::MAX) };
        let step = Quarantine { partition: PartitionId(0), arc, to: 2, rows_max: 8, at: Timestamp(0) };
        let (_, changes) = quarantine(&step, &store, &mut Minters::new()).unwrap();
        let Some(Change::QuarantineEntry { entry: Some(entry), .. }) = changes.last() else {
            panic!("{changes:?}")
        };
        assert_eq!(decode_plain("entry", &encode_plain(entry)).as_ref(), Ok(entry));
    }
}
