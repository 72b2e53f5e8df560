//! Rebuilds the derived parts of the index from the objects: leaves, sizes, conflicts and garbage. The key
//! index is rebuilt later, in the background.
//!
//! After data loss the index would describe missing records, and anti-entropy would find nothing to repair.

use byteview::ByteView;
use dynamo_core::store::change::{LEAVES, leaf_of, leaf_share};
use dynamo_types::level::Durability;
use dynamo_types::wire::telemetry::{RANGES, range_of};

use super::keys;
use super::leaf_log::LeafLog;
use super::load::Index;
use super::recount::entries_of;
use crate::store::engine::{Engine, EngineResult, Rows};
use crate::store::format::encoding;
use crate::store::format::layout::{self, Space};
use crate::store::format::sizes::RangeSize;

const BATCH_ROWS: usize = 10_000;

/// Memtables are flushed at this size during a rebuild.
const MEMTABLE_BYTES: u64 = 64 * 1024 * 1024;

/// Whether the index counts more records than the engine can possibly hold.
pub(crate) fn counts_missing_rows(engine: &Engine, index: &Index) -> bool {
    let rows = engine.approximate_len(Space::Objects);
    RangeSize::sum(index.leaf_log.sizes()).records > rows
}

/// Salvages the rows of a corrupt index that cannot be derived, scanning from both ends.
pub(crate) fn readable(engine: &Engine) -> Rows {
    let mut rows = Rows::new();
    for prefix in [layout::ACTOR, layout::QUARANTINE, layout::EPOCH, b"m"] {
        let listed = || engine.range(Space::Index, layout::keys_of(prefix));
        let forwards = listed().map_while(Result::ok);
        let backwards = listed().rev().map_while(Result::ok);
        rows.extend(forwards.chain(backwards).map(|(key, value)| ((Space::Index, key), Some(value))));
    }
    rows
}

/// Rebuilds the index. Set `forgets_epochs` if deleted rows may have reappeared: peers then recognise a stale
/// replica.
pub(crate) fn derive(engine: &Engine, forgets_epochs: bool) -> EngineResult<()> {
    tracing::info!("rebuilding the index from the records");
    let mut writing = Writing { engine, rows: Rows::from([keys::invalidation()]) };
    let kinds = [layout::LEAF, layout::CONFLICT, layout::GARBAGE, layout::RANGE, layout::LEAF_LOG];
    for prefix in kinds.into_iter().chain(forgets_epochs.then_some(layout::EPOCH)) {
        for row in engine.range(Space::Index, layout::keys_of(prefix)) {
            writing.put(row?.0.to_vec(), None)?;
        }
    }
    writing.commit(Durability::Buffered)?;

    let mut leaves = vec![0_u128; LEAVES as usize];
    let mut sizes = vec![RangeSize::default(); RANGES];
    let mut records = 0_u64;
    for row in engine.range(Space::Objects, ..) {
        let (key, value) = row?;
        let Ok(row) = layout::parse_row_key(&key) else { continue };
        records += 1;
        if let Some(size) = sizes.get_mut(usize::from(range_of(row.token()))) {
            size.records += 1;
            size.bytes += encoding::record_bytes(value.len());
        }
        if let (Ok(hash), Some(sum)) =
            (encoding::decode_hash(&value), leaves.get_mut(leaf_of(row.token()) as usize))
        {
            *sum = sum.wrapping_add(leaf_share(&row, hash));
        }
        // A corrupt record gets no index entries.
        let Ok(record) = encoding::decode_record(&value) else { continue };
        entries_of(&row, &record).try_for_each(|(key, value)| writing.put(key, Some(value)))?;
    }
    let mut leaf_log = LeafLog::default();
    let sums: Vec<(u32, u128)> = (0..).zip(leaves).filter(|&(_, sum)| sum != 0).collect();
    leaf_log.set(&sums, &(0..=u8::MAX).zip(sizes).collect::<Vec<_>>());
    writing.rows.extend(leaf_log.plain_rows(sums.iter().map(|&(leaf, _)| leaf), 0..=u8::MAX));
    writing.commit(Durability::Synced)?;
    tracing::info!(records, "index rebuilt");
    Ok(())
}

/// Writes index rows in batches.
struct Writing<'a> {
    engine: &'a Engine,
    rows: Rows,
}

impl Writing<'_> {
    fn put(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) -> EngineResult<()> {
        self.rows.insert((Space::Index, ByteView::from(key)), value.map(ByteView::from));
        if self.rows.len() < BATCH_ROWS { Ok(()) } else { self.commit(Durability::Buffered) }
    }

    fn commit(&mut self, mode: Durability) -> EngineResult<()> {
        let rows = std::mem::take(&mut self.rows);
        self.engine.commit(rows, mode)?;
        if self.engine.memtable_bytes() > MEMTABLE_BYTES {
            self.engine.seal_memtables()?;
        }
        Ok(())
    }
}
