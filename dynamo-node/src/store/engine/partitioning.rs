//! Partitioned indexes and filters on every level.
//!
//! The block cache has four shards per processor, and refuses a block that takes most of a shard. Every lookup would then read a
//! table's whole index again. All releases read partitioned tables, so this needs no new store format.

use std::fs::{self, File};
use std::path::Path;
use std::sync::LazyLock;

use lsm_tree::table::{Block, BlockHandle};
use lsm_tree::{AbstractTree, CompressionType, Table};

use super::options::{Setting, by_level};
use super::{EngineResult, manifest};

static CACHE_SHARDS: LazyLock<u64> = LazyLock::new(|| {
    (std::thread::available_parallelism().map_or(1, usize::from) as u64 * 4).next_power_of_two()
});

/// Whether a block stays in a cache of this size, without displacing much of its shard.
pub(super) fn is_cacheable(block: BlockHandle, cache_bytes: u64) -> bool {
    u64::from(block.size()) <= cache_bytes / *CACHE_SHARDS / 4
}

/// Makes a keyspace write partitioned tables. Until compaction has replaced its other tables, their indexes and filters
/// are pinned in memory if the cache cannot hold them.
pub(super) fn settings(id: u64, keyspace: &Path, cache_bytes: u64) -> EngineResult<[Setting; 4]> {
    let yes = &[1];
    let pins = &[u8::from(needs_pinning(keyspace, cache_bytes)?)];
    Ok([
        (id, "index_block_partitioning_policy", by_level(&[yes])),
        (id, "filter_block_partitioning_policy", by_level(&[yes])),
        // fjall pins the first levels by default.
        (id, "index_block_pinning_policy", by_level(&[yes, yes, pins])),
        (id, "filter_block_pinning_policy", by_level(&[yes, pins])),
    ])
}

/// Pinned blocks may take as much memory as the cache. They must be intact, or the keyspace would not open.
fn needs_pinning(keyspace: &Path, cache_bytes: u64) -> EngineResult<bool> {
    // Opening the keyspace takes dozens of reads per table.
    let mut tables = fs::read_dir(keyspace.join("tables")).into_iter().flatten().flatten();
    if tables.all(|table| is_partitioned(&table.path())) {
        return Ok(false);
    }
    let version = manifest::open(keyspace)?.current_version();
    let blocks =
        || version.iter_tables().flat_map(|table| unpartitioned(table).map(move |block| (table, block)));
    let is_intact = |(table, block): (&Table, BlockHandle)| {
        File::open(&**table.path)
            .is_ok_and(|file| Block::from_file(&file, block, CompressionType::None).is_ok())
    };
    Ok(blocks().any(|(_, block)| !is_cacheable(block, cache_bytes))
        && blocks().map(|(_, block)| u64::from(block.size())).sum::<u64>() <= cache_bytes
        && blocks().all(is_intact))
}

fn is_partitioned(table: &Path) -> bool {
    sfa::Reader::new(table)
        .is_ok_and(|table| table.toc().section(b"index").and(table.toc().section(b"filter_tli")).is_some())
}

/// A table's index and filter, if they are single blocks.
fn unpartitioned(table: &Table) -> impl Iterator<Item = BlockHandle> + use<> {
    let regions = &table.regions;
    let index = regions.index.is_none().then_some(regions.tli);
    let filter = if regions.filter_tli.is_none() { regions.filter } else { None };
    index.into_iter().chain(filter)
}

#[cfg(test)]
mod tests {
    use byteview::ByteView;
    use dynamo_types::level::Durability;

    use super::*;
    use crate::store::StoreConfig;
    use crate::store::engine::Engine;
    use crate::store::engine::inspect::bytes_read_by_thread;
    use crate::store::format::layout::Space;

    const ROWS: u32 = 1_200;

    /// Each has a block of its own, so the index is too large for the cache even with one processor.
    fn key(number: u32) -> Vec<u8> {
        [&number.to_be_bytes()[..], &[0; 4_000]].concat()
    }

    fn bytes_read_per_get(engine: &Engine) -> u64 {
        let before = bytes_read_by_thread();
        (0..100).for_each(|number| assert!(engine.get(Space::Objects, &key(number * 11)).unwrap().is_some()));
        (bytes_read_by_thread() - before) / 100
    }

    #[test]
    fn a_get_reads_little_in_an_older_store_before_and_after_compaction() {
        let dir = tempfile::tempdir().unwrap();
        let value = ByteView::from([7; 200]);
        {
            let old = fjall::Database::builder(dir.path()).open().unwrap();
            let [objects, ..] = Space::ALL.map(|space| old.keyspace(space.name(), Default::default).unwrap());
            let mut ingestion = objects.start_ingestion().unwrap();
            (0..ROWS).for_each(|number| ingestion.write(key(number), &*value).unwrap());
            ingestion.finish().unwrap();
            objects.tree.compact(std::sync::Arc::new(lsm_tree::compaction::Leveled::default()), 0).unwrap();
        }
        let engine =
            Engine::open(dir.path(), &StoreConfig { cache_bytes: 0, ..StoreConfig::default() }).unwrap();
        let whole_blocks =
            || engine.tree(Space::Objects).current_version().iter_tables().flat_map(unpartitioned).count();
        assert_eq!(whole_blocks(), 2);
        assert!(bytes_read_per_get(&engine) < 32 << 10);

        engine.compact_all(Space::Objects).unwrap();
        engine.commit([((Space::Objects, key(0).into()), Some(value))].into(), Durability::Buffered).unwrap();
        engine.space(Space::Objects).rotate_memtable_and_wait().unwrap();
        assert_eq!(whole_blocks(), 0);
        assert!(bytes_read_per_get(&engine) < 32 << 10);
    }

    #[test]
    fn startup_does_not_open_partitioned_tables_to_check_them() {
        let dir = tempfile::tempdir().unwrap();
        let keyspace = {
            let engine = Engine::open(dir.path(), &StoreConfig::default()).unwrap();
            let row = |number| ((Space::Objects, key(number).into()), Some(ByteView::from([7; 200])));
            engine.commit((0..100).map(row).collect(), Durability::Buffered).unwrap();
            engine.space(Space::Objects).rotate_memtable_and_wait().unwrap();
            engine.compact_all(Space::Objects).unwrap();
            engine.path(Space::Objects)
        };
        let before = bytes_read_by_thread();
        assert!(!needs_pinning(&keyspace, 16 << 20).unwrap());
        let read = bytes_read_by_thread() - before;
        assert!(read < 2_048, "{read} bytes");
    }
}
