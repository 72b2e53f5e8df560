//! Reindex: makes anew what the index derives from objects: leaves, conflicts, garbage and sizes.
//!
//! In a sound store each batch keeps them right, and nothing is ever counted by a scan. After a loss they would tell of records that are
//! not there, and comparisons would find nothing to refill.

use dynamo_core::store::change::{LEAVES, leaf_of, leaf_share};
use fjall::{Guard, PersistMode, Slice};
use shared::wire::protocol::encode_plain;
use shared::wire::telemetry::{RANGES, range_of};

use super::contents::Index;
use super::engine::{Engine, Rows};
use super::form;
use super::layout::{self, Space};
use super::ledger::Ledger;
use super::sizes::RangeSize;

/// How many rows are written at once.
const BATCH_ROWS: usize = 10_000;

/// What lies in memory before it is brought to tables, in bytes.
const MEMTABLE_BYTES: u64 = 64 * 1024 * 1024;

/// Whether the index counts more records than there are rows, by the engine's own count, which is never too low.
pub(super) fn stands_for_missing(engine: &Engine, index: &Index) -> bool {
    let rows = engine.space(Space::Objects).approximate_len() as u64;
    RangeSize::sum(index.ledger.sizes()).records > rows
}

/// What can be read of an index that cannot be read to its end, but for what is derived: from both sides, up to the damage.
pub(super) fn readable(engine: &Engine) -> Rows {
    let mut rows = Rows::new();
    for prefix in [layout::ACTOR, layout::QUARANTINE, layout::EPOCH, b"m"] {
        let listed = || engine.space(Space::Index).prefix(prefix);
        let forwards = listed().map(Guard::into_inner).map_while(Result::ok);
        let backwards = listed().rev().map(Guard::into_inner).map_while(Result::ok);
        rows.extend(forwards.chain(backwards).map(|(key, value)| ((Space::Index, key), Some(value))));
    }
    rows
}

/// Derives everything from the objects. Where removed rows may be back, the reap epochs are forgotten, too: the others
/// know an old copy by them.
pub(super) fn derive(engine: &Engine, forgets_epochs: bool) -> Result<(), String> {
    tracing::info!("the index is made anew from the records");
    let mut writing = Writing { engine, rows: Rows::new() };
    let kinds = [layout::LEAF, layout::CONFLICT, layout::GARBAGE, layout::RANGE, layout::LEDGER];
    for prefix in kinds.into_iter().chain(forgets_epochs.then_some(layout::EPOCH)) {
        for row in engine.space(Space::Index).prefix(prefix) {
            writing.put(row.key().map_err(|error| error.to_string())?.to_vec(), None)?;
        }
    }
    writing.commit(PersistMode::Buffer)?;

    let (mut leaves, mut sizes) = (vec![0_u128; LEAVES as usize], vec![RangeSize::default(); RANGES]);
    let mut records = 0_u64;
    for row in engine.space(Space::Objects).range::<&[u8], _>(..) {
        let (key, value) = row.into_inner().map_err(|error| error.to_string())?;
        let Ok(row) = layout::parse_row_key(&key) else { continue };
        records += 1;
        if let Some(size) = sizes.get_mut(usize::from(range_of(row.token()))) {
            size.records += 1;
            size.bytes += form::record_bytes(value.len());
        }
        if let (Ok(hash), Some(sum)) =
            (form::decode_hash(&value), leaves.get_mut(leaf_of(row.token()) as usize))
        {
            *sum = sum.wrapping_add(leaf_share(&row, hash));
        }
        // Of a damaged record nothing more is known.
        let Ok(record) = form::decode_record(&value) else { continue };
        if let Some(note) = record.conflict() {
            writing.put(layout::conflict_key(&row), Some(encode_plain(&note).to_vec()))?;
        }
        if let Some(garbage) = record.garbage() {
            writing.put(layout::garbage_key(&row), Some(encode_plain(&garbage).to_vec()))?;
        }
    }
    let mut ledger = Ledger::default();
    let sums: Vec<(u32, u128)> = (0..).zip(leaves).filter(|&(_, sum)| sum != 0).collect();
    ledger.set(&sums, &(0..=u8::MAX).zip(sizes).collect::<Vec<_>>());
    writing.rows.extend(ledger.plain_rows(sums.iter().map(|&(leaf, _)| leaf), 0..=u8::MAX));
    writing.commit(PersistMode::SyncData)?;
    tracing::info!(records, "the index is made anew");
    Ok(())
}

/// Writes rows of the index, some at a time.
struct Writing<'a> {
    engine: &'a Engine,
    rows: Rows,
}

impl Writing<'_> {
    fn put(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) -> Result<(), String> {
        self.rows.insert((Space::Index, Slice::from(key)), value.map(Slice::from));
        if self.rows.len() < BATCH_ROWS { Ok(()) } else { self.commit(PersistMode::Buffer) }
    }

    fn commit(&mut self, mode: PersistMode) -> Result<(), String> {
        let rows = std::mem::take(&mut self.rows);
        self.engine.commit(rows, mode).map_err(|error| error.to_string())?;
        if self.engine.memtable_bytes() > MEMTABLE_BYTES {
            self.engine.seal_memtables().map_err(|error| error.to_string())?;
        }
        Ok(())
    }
}
