//! Estimates how many bytes of values the object tables hold, live or not.

use std::collections::BTreeMap;
use std::fs::File;

use lsm_tree::table::{Block, DataBlock};
use lsm_tree::{AbstractTree, CompressionType, SeqNo, Table, TableId};

use super::Engine;
use crate::store::format::layout::Space;

/// A row's type, sequence number and lengths, less the prefix that it shares with the row before it.
const ROW_OVERHEAD_BYTES: u64 = 8;

/// Remembers each table's uncompressed size, which takes a read to find.
#[derive(Default)]
pub(crate) struct TableContents(BTreeMap<TableId, u64>);

impl TableContents {
    /// The uncompressed size of all values. Keys are ordered by their hash, so the tables' first and last ones are a random sample.
    pub(crate) fn value_bytes(&mut self, engine: &Engine) -> u64 {
        let version = engine.tree(Space::Objects).current_version();
        let size = |table: &Table| self.0.get(&table.id()).copied().or_else(|| uncompressed_bytes(table));
        self.0 = version.iter_tables().filter_map(|table| Some((table.id(), size(table)?))).collect();
        let mut rows = 0;
        let mut sampled = 0;
        let mut sample_bytes = 0;
        for table in version.iter_tables() {
            let keys = &table.metadata.key_range;
            rows += table.metadata.item_count;
            sampled += 2;
            sample_bytes += (keys.min().len() + keys.max().len()) as u64;
        }
        let row_bytes = sample_bytes.checked_div(sampled).unwrap_or(0) + ROW_OVERHEAD_BYTES;
        self.0.values().sum::<u64>().saturating_sub(rows * row_bytes)
    }
}

fn uncompressed_bytes(table: &Table) -> Option<u64> {
    let block =
        Block::from_file(&File::open(&**table.path).ok()?, table.regions.metadata, CompressionType::None);
    let property = DataBlock::new(block.ok()?).point_read(b"user_data_size", SeqNo::MAX)?;
    Some(u64::from_le_bytes((*property.value).try_into().ok()?))
}
