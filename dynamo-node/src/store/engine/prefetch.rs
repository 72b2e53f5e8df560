//! Loads the blocks that a lookup needs into the block cache, with or without waiting for the disk.
//!
//! The engine has no lookup that gives up at a cache miss, so this follows its path through the tables. Blocks are verified as the
//! engine verifies them, and every error is left for its own lookup to report.

use std::fs::File;
use std::sync::Arc;

use byteview::ByteView;
use lsm_tree::table::block::BlockType;
use lsm_tree::table::block::decoder::ParsedItem;
use lsm_tree::table::filter::block::FilterBlock;
use lsm_tree::table::filter::standard_bloom::Builder as Filter;
use lsm_tree::table::{Block, BlockHandle, DataBlock, GlobalTableId, IndexBlock};
use lsm_tree::{AbstractTree, AnyTree, CompressionType, InternalValue, SeqNo, Table};

use super::partitioning::is_cacheable;
use super::{Engine, EngineResult};
use crate::store::format::layout::Space;

/// A lookup needs a block that it cannot bring into the cache.
#[derive(Debug, PartialEq)]
pub(crate) struct Cold;

impl Engine {
    /// A lookup that does without the disk. Blocks that the page cache has are loaded on the way.
    pub(crate) fn get_in_memory(&self, space: Space, key: &[u8]) -> Result<Option<ByteView>, Cold> {
        #[cfg(test)]
        self.lookups.count(space);
        let tree = self.tree(space);
        // Rows move from the active memtable to a sealed one, and then to a table. Looking in that order misses none.
        let mut row = tree.active_memtable().get(key, SeqNo::MAX);
        if row.is_none() {
            let is_flushing = tree.sealed_memtable_count() > 0;
            row = Lookup { tree, key, may_wait: false }.run()?;
            if is_flushing {
                // Only the engine can read sealed memtables.
                return self.get(space, key).map_err(|_| Cold);
            }
        }
        Ok(row.filter(|row| !row.is_tombstone()).map(|row| row.value.into()))
    }

    /// A lookup that leaves its blocks in the cache.
    ///
    /// The cache keeps a block for long only if it is used twice. This uses indexes and filters twice and values once, so that
    /// values do not displace them.
    pub(crate) fn prefetch(&self, space: Space, key: &[u8]) -> EngineResult<Option<ByteView>> {
        _ = Lookup { tree: self.tree(space), key, may_wait: true }.run();
        self.get(space, key)
    }

    /// Whether anything has been flushed.
    pub(crate) fn has_tables(&self) -> bool {
        self.database.keyspaces.iter().any(|keyspace| keyspace.table_count() > 0)
    }
}

/// A search of the tables. Its steps return `None` at a block that they cannot bring into the cache.
struct Lookup<'a> {
    tree: &'a AnyTree,
    key: &'a [u8],
    /// Such a lookup ends before the first block of values.
    may_wait: bool,
}

impl Lookup<'_> {
    /// The key's newest row, which may be a tombstone.
    fn run(&self) -> Result<Option<InternalValue>, Cold> {
        let version = self.tree.current_version();
        let hash = Filter::get_hash(self.key);
        for level in version.iter_levels() {
            for table in level.iter().filter_map(|run| run.get_for_key(self.key)) {
                if self.passes_filter(table, hash).ok_or(Cold)?
                    && let Some(row) = self.data_block(table).ok_or(Cold)?.point_read(self.key, SeqNo::MAX)
                {
                    return Ok(Some(row));
                }
            }
        }
        Ok(None)
    }

    fn passes_filter(&self, table: &Table, hash: u64) -> Option<bool> {
        let handle = match (&table.pinned_filter_block, table.regions.filter_tli) {
            (Some(pinned), _) => return pinned.maybe_contains_hash(hash).ok(),
            (None, Some(top)) => self.child(table, top)?,
            (None, None) => table.regions.filter?,
        };
        FilterBlock::new(self.load(table, handle, BlockType::Filter)?).maybe_contains_hash(hash).ok()
    }

    fn data_block(&self, table: &Table) -> Option<DataBlock> {
        let mut handle = self.child(table, table.regions.tli)?;
        if table.regions.index.is_some() {
            handle = self.child(table, handle)?;
        }
        if self.may_wait {
            return None;
        }
        self.load(table, handle, BlockType::Data).map(DataBlock::new)
    }

    /// The block that an index block names for the key.
    fn child(&self, table: &Table, index: BlockHandle) -> Option<BlockHandle> {
        let index = IndexBlock::new(self.load(table, index, BlockType::Index)?);
        let mut entries = index.iter();
        entries.seek(self.key, SeqNo::MAX);
        Some(entries.next()?.materialize(index.as_slice()).into_inner())
    }

    fn load(&self, table: &Table, handle: BlockHandle, kind: BlockType) -> Option<Block> {
        let id = GlobalTableId::from((self.tree.id(), table.id()));
        if let Some(block) = table.cache.get_block(id, handle.offset()) {
            return Some(block);
        }
        let file = self.file(id)?;
        if !is_cacheable(handle, table.cache.capacity()) {
            return None;
        }
        let compression = if kind == BlockType::Data {
            table.metadata.data_block_compression
        } else {
            CompressionType::None
        };
        let block = if self.may_wait {
            Block::from_file(&file, handle, compression)
        } else {
            Block::from_reader(&mut read_from_page_cache(&file, handle)?.as_slice(), compression)
        };
        let block = block.ok().filter(|block| block.header.block_type == kind)?;
        table.cache.insert_block(id, handle.offset(), block.clone());
        Some(block)
    }

    /// A table that is not open yet is left to the engine.
    fn file(&self, id: GlobalTableId) -> Option<Arc<File>> {
        self.tree.tree_config().descriptor_table.as_ref()?.access_for_table(&id)
    }
}

/// Also `None` on file systems that cannot tell, such as ZFS.
#[cfg(target_os = "linux")]
fn read_from_page_cache(file: &File, handle: BlockHandle) -> Option<Vec<u8>> {
    use std::io::IoSliceMut;

    use rustix::io::{ReadWriteFlags, preadv2};

    let mut bytes = vec![0; handle.size() as usize];
    let read = preadv2(file, &mut [IoSliceMut::new(&mut bytes)], *handle.offset(), ReadWriteFlags::NOWAIT);
    (read == Ok(bytes.len())).then_some(bytes)
}

#[cfg(not(target_os = "linux"))]
fn read_from_page_cache(_: &File, _: BlockHandle) -> Option<Vec<u8>> {
    None
}

#[cfg(test)]
mod tests {
    use dynamo_types::level::Durability;

    use super::*;
    use crate::store::engine::inspect::bytes_read_by_thread;

    #[test]
    fn a_lookup_in_memory_finds_the_newest_version_wherever_it_is() {
        let dir = tempfile::tempdir().unwrap();
        let engine = Engine::open_uncompressed(dir.path());
        let objects = engine.space(Space::Objects);
        let check = || {
            for key in 0..=u8::MAX {
                let expected = engine.prefetch(Space::Objects, &[key]).unwrap();
                // A prefetch loads no values for a key that a sealed memtable has.
                let found = engine.get_in_memory(Space::Objects, &[key]);
                assert!(
                    found == Ok(expected) || (found.is_err() && !engine.is_flushed(Space::Objects)),
                    "{key}"
                );
            }
        };
        for step in [2_u8, 3, 5, 7] {
            let row =
                |key: u8| ((Space::Objects, [key].into()), (key / step % 4 < 3).then(|| [step; 999].into()));
            engine.commit((0..250).step_by(step.into()).map(row).collect(), Durability::Buffered).unwrap();
            check();
            let flushing = objects.tree.get_flush_lock();
            objects.tree.rotate_memtable();
            check();
            objects.tree.flush(&flushing, 0).unwrap();
            engine.open_tables();
            check();
        }
    }

    #[test]
    fn a_lookup_reads_no_file_after_its_prefetch() {
        let dir = tempfile::tempdir().unwrap();
        let engine = Engine::open_uncompressed(dir.path());
        for step in [2, 7] {
            let row =
                |number: u32| ((Space::Objects, number.to_be_bytes().into()), Some(ByteView::from([7; 999])));
            engine.commit((0..10_000).step_by(step).map(row).collect(), Durability::Buffered).unwrap();
            engine.space(Space::Objects).rotate_memtable_and_wait().unwrap();
        }
        engine.open_tables();
        for number in (0..10_000_u32).step_by(37) {
            let key = number.to_be_bytes();
            if number % 3 == 0 || engine.get_in_memory(Space::Objects, &key).is_err() {
                engine.prefetch(Space::Objects, &key).unwrap();
            }
            let before = bytes_read_by_thread();
            assert!(engine.get_in_memory(Space::Objects, &key).is_ok());
            assert_eq!(
                engine.get(Space::Objects, &key).unwrap().is_some(),
                number % 2 == 0 || number % 7 == 0
            );
            // Reading the counter counts too.
            assert!(bytes_read_by_thread() - before < 256, "{number}");
        }
    }
}
