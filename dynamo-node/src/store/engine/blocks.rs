//! Finds corrupt blocks in tables, and patches them in place.
//!
//! The engine cannot skip a corrupt block: every scan and compaction of the table fails there. So the block
//! is overwritten with a filler of the same length. Every key that it may have held gets a tombstone first,
//! or older versions in lower levels would reappear.
//!
//! The lost rows then look absent. The caller must report the loss before any read sees that.

use std::collections::BTreeSet;
use std::fs::{File, OpenOptions};
use std::io;
use std::ops::Bound;
use std::os::unix::fs::FileExt;

use byteview::ByteView;
use fjall::{AbstractTree, LsmError, SeqNo, Slice};
use lsm_tree::table::block::BlockType;
use lsm_tree::table::block::decoder::ParsedItem;
use lsm_tree::table::filter::standard_bloom::Builder as Filter;
use lsm_tree::table::{Block, BlockHandle, DataBlock, IndexBlock, KeyedBlockHandle};
use lsm_tree::{AnyTree, CompressionType, Table, TableId};

use super::error::is_unreadable;
use super::filler::filler;
use super::{Engine, EngineError, EngineResult, Rows};
use crate::store::format::layout::Space;

/// Keys can be 4 KiB long.
const TOMBSTONES_PER_BATCH: usize = 1_024;

/// Where to search for corruption.
#[derive(Debug, Clone)]
pub(crate) enum Suspect {
    /// An inclusive key range, unbounded above if `None`.
    Keys(Vec<u8>, Option<Vec<u8>>),
    /// Somewhere in these tables.
    Tables(BTreeSet<TableId>),
    /// In these tables, or in the others outside these key prefixes.
    Outside(BTreeSet<TableId>, &'static [&'static [u8]]),
}

impl Suspect {
    /// The keys that a scan reads.
    pub(crate) fn between((from, to): (Bound<Vec<u8>>, Bound<Vec<u8>>)) -> Self {
        let key = |bound| match bound {
            Bound::Included(key) | Bound::Excluded(key) => Some(key),
            Bound::Unbounded => None,
        };
        Self::Keys(key(from).unwrap_or_default(), key(to))
    }
}

/// A block that cannot be read.
pub(crate) struct CorruptBlock {
    table: Table,
    handle: BlockHandle,
    /// The last key of the previous block, if there is one.
    after: Option<Slice>,
    last: Slice,
}

#[derive(Default)]
pub(crate) struct Corruption {
    pub(crate) blocks: Vec<CorruptBlock>,
    /// Tables with a corrupt index or filter block. Compaction reads neither.
    pub(crate) tables: Vec<TableId>,
}

impl Corruption {
    #[cfg(test)]
    pub(crate) fn is_none(&self) -> bool {
        self.blocks.is_empty() && self.tables.is_empty()
    }
}

/// Verifies the suspected blocks.
pub(crate) fn find_corrupt(engine: &Engine, space: Space, suspect: &Suspect) -> EngineResult<Corruption> {
    find_in_tree(engine.tree(space), suspect)
}

pub(super) fn find_in_tree(tree: &AnyTree, suspect: &Suspect) -> EngineResult<Corruption> {
    let mut corruption = Corruption::default();
    for table in tree.current_version().iter_tables() {
        let range = &table.metadata.key_range;
        let is_suspect = match suspect {
            Suspect::Keys(from, to) => {
                **range.max() >= **from && to.as_ref().is_none_or(|to| **range.min() <= **to)
            }
            Suspect::Tables(ids) => ids.contains(&table.id()),
            Suspect::Outside(ids, prefixes) => {
                ids.contains(&table.id()) || !is_within(prefixes, range.min(), range.max())
            }
        };
        if is_suspect {
            check_table(table, suspect, &mut corruption)?;
        }
    }
    Ok(corruption)
}

/// Verifies the suspected blocks of objects, and then the range that `around` gives for each corrupt one.
pub(crate) fn find_corrupt_around(
    engine: &Engine,
    suspect: &Suspect,
    around: impl Fn(&CorruptBlock) -> Suspect,
) -> EngineResult<Corruption> {
    let mut corruption = find_corrupt(engine, Space::Objects, suspect)?;
    let mut seen = 0;
    while let Some(block) = corruption.blocks.get(seen) {
        let near = find_corrupt(engine, Space::Objects, &around(block))?.blocks;
        let known: BTreeSet<_> = corruption.blocks.iter().map(CorruptBlock::place).collect();
        corruption.blocks.extend(near.into_iter().filter(|block| !known.contains(&block.place())));
        seen += 1;
    }
    Ok(corruption)
}

fn check_table(table: &Table, suspect: &Suspect, corruption: &mut Corruption) -> Result<(), LsmError> {
    let file = File::open(&**table.path)?;
    let blocks = blocks(table, &file);
    if !is_filter_intact(table, &file)? || blocks.is_err() {
        corruption.tables.push(table.id());
    }
    let mut after: Option<Slice> = None;
    for block in blocks.unwrap_or_default() {
        let last = block.end_key().clone();
        let is_suspect = match suspect {
            Suspect::Keys(from, to) => {
                let begins_before_end =
                    after.as_ref().zip(to.as_ref()).is_none_or(|(after, to)| **after < **to);
                *last >= **from && begins_before_end
            }
            Suspect::Tables(_) => true,
            Suspect::Outside(ids, prefixes) => {
                ids.contains(&table.id())
                    || after.as_ref().is_none_or(|after| !is_within(prefixes, after, &last))
            }
        };
        let handle = block.into_inner();
        if is_suspect && !is_intact(&file, handle, BlockType::Data, table.metadata.data_block_compression)? {
            corruption.blocks.push(CorruptBlock { table: table.clone(), handle, after, last: last.clone() });
        }
        after = Some(last);
    }
    Ok(())
}

fn is_within(prefixes: &[&[u8]], first: &[u8], last: &[u8]) -> bool {
    prefixes.iter().any(|prefix| first.starts_with(prefix) && last.starts_with(prefix))
}

fn is_filter_intact(table: &Table, file: &File) -> Result<bool, LsmError> {
    let parts = match table.regions.filter_tli.map(|top| read_index(file, top)) {
        Some(Ok(parts)) => parts.into_iter().map(KeyedBlockHandle::into_inner).collect(),
        Some(Err(_)) => return Ok(false),
        None => Vec::from_iter(table.regions.filter),
    };
    parts.into_iter().try_fold(true, |all, part| {
        Ok(all && is_intact(file, part, BlockType::Filter, CompressionType::None)?)
    })
}

/// An error means that the block's state is unknown.
fn is_intact(
    file: &File,
    handle: BlockHandle,
    kind: BlockType,
    compression: CompressionType,
) -> Result<bool, LsmError> {
    match Block::from_file(file, handle, compression) {
        Ok(block) => Ok(block.header.block_type == kind),
        Err(LsmError::Io(error)) if !is_unreadable(&error) => Err(error.into()),
        Err(_) => Ok(false),
    }
}

/// The data blocks of a table, in order.
fn blocks(table: &Table, file: &File) -> Result<Vec<KeyedBlockHandle>, LsmError> {
    let top = read_index(file, table.regions.tli)?;
    if table.regions.index.is_none() {
        return Ok(top);
    }
    // The index is partitioned.
    let parts: Result<Vec<_>, _> = top.into_iter().map(|part| read_index(file, part.into_inner())).collect();
    Ok(parts?.into_iter().flatten().collect())
}

fn read_index(file: &File, handle: BlockHandle) -> Result<Vec<KeyedBlockHandle>, LsmError> {
    let index = IndexBlock::new(Block::from_file(file, handle, CompressionType::None)?);
    Ok(index.iter().map(|item| item.materialize(index.as_slice())).collect())
}

/// Corrupt blocks, each with the keys that it may have held and that no newer table has.
pub(crate) type Affected = Vec<(CorruptBlock, Vec<ByteView>)>;

/// Finds the affected keys by reading the overlapping tables.
pub(crate) fn affected(engine: &Engine, space: Space, blocks: Vec<CorruptBlock>) -> EngineResult<Affected> {
    blocks
        .into_iter()
        .map(|block| {
            let keys = block.affected_keys(engine.tree(space))?;
            Ok((block, keys))
        })
        .collect()
}

/// Patches corrupt blocks. No other thread may write meanwhile, and `commit` must sync.
pub(crate) fn patch(
    engine: &Engine,
    space: Space,
    blocks: &Affected,
    commit: &dyn Fn(Rows) -> EngineResult<()>,
) -> EngineResult<()> {
    blocks.iter().try_for_each(|(block, keys)| block.patch(engine, space, keys, commit))
}

impl CorruptBlock {
    /// A lower bound of the block's keys.
    pub(crate) fn first(&self) -> &[u8] {
        self.after.as_ref().unwrap_or(self.table.metadata.key_range.min())
    }

    pub(crate) fn last(&self) -> &[u8] {
        &self.last
    }

    /// The path of the block's table.
    pub(crate) fn path(&self) -> String {
        self.table.path.display().to_string()
    }

    fn place(&self) -> (TableId, u64) {
        (self.table.id(), *self.handle.offset())
    }

    fn affected_keys(&self, tree: &AnyTree) -> Result<Vec<ByteView>, LsmError> {
        let version = tree.current_version();
        // Tables are ordered from newest to oldest.
        let mut newer = BTreeSet::new();
        let mut older = BTreeSet::new();
        let mut has_passed = false;
        for table in version.iter_tables() {
            if table.id() == self.table.id() {
                has_passed = true;
            } else {
                let keys = if has_passed { &mut older } else { &mut newer };
                self.add_keys_of(table, keys)?;
            }
        }
        // The table's Bloom filter rules out most keys that the block did not hold.
        older.retain(|key| !matches!(self.table.get(key, SeqNo::MAX, Filter::get_hash(key)), Ok(None)));
        // Otherwise the block before it has the newest row of that key.
        if self.after.as_ref() != Some(&self.last) {
            older.insert(self.last.clone());
        }
        Ok(older.difference(&newer).cloned().map(Into::into).collect())
    }

    /// Adds the keys of another table that may have been in the block.
    fn add_keys_of(&self, table: &Table, keys: &mut BTreeSet<Slice>) -> Result<(), LsmError> {
        let range = &table.metadata.key_range;
        let first = self.table.metadata.key_range.min();
        let is_after = |key: &Slice| self.after.as_ref().map_or(key >= first, |after| key > after);
        if range.min() > &self.last || !is_after(range.max()) {
            return Ok(());
        }
        let file = File::open(&**table.path)?;
        let mut before: Option<Slice> = None;
        for block in blocks(table, &file)? {
            let end = block.end_key().clone();
            let is_apart = !is_after(&end) || before.is_some_and(|before| before > self.last);
            before = Some(end);
            if is_apart {
                continue;
            }
            match Block::from_file(&file, block.into_inner(), table.metadata.data_block_compression) {
                Ok(block) => {
                    let rows = DataBlock::new(block);
                    let found = rows.iter().map(|row| row.materialize(rows.as_slice()).key.user_key);
                    keys.extend(found.filter(|key| is_after(key) && *key <= self.last));
                }
                Err(LsmError::Io(error)) if !is_unreadable(&error) => return Err(error.into()),
                // Corrupt as well, so its rows cannot reappear.
                Err(_) => {}
            }
        }
        Ok(())
    }

    /// Deletes the affected keys that were not written since, then overwrites the block.
    fn patch(
        &self,
        engine: &Engine,
        space: Space,
        affected: &[ByteView],
        commit: &dyn Fn(Rows) -> EngineResult<()>,
    ) -> EngineResult<()> {
        let tree = engine.tree(space);
        let compression = self.table.metadata.data_block_compression;
        let filler = filler(self.handle.size() as usize, &self.last, compression).ok_or_else(|| {
            io::Error::other(format!("cannot build a replacement for the corrupt block in {}", self.path()))
        })?;
        for keys in affected.chunks(TOMBSTONES_PER_BATCH) {
            let mut tombstones = Rows::new();
            for key in keys {
                match tree.get_internal_entry(key, SeqNo::MAX).map_err(EngineError::from) {
                    Ok(Some(row)) if row.key.seqno > self.table.get_highest_seqno() => {}
                    Err(error) if !error.is_corruption() => return Err(error),
                    _ => _ = tombstones.insert((space, key.clone()), None),
                }
            }
            commit(tombstones)?;
        }
        Ok(self.overwrite(tree, &filler)?)
    }

    /// Replaces the block on disk, then in the block cache.
    fn overwrite(&self, tree: &AnyTree, bytes: &[u8]) -> Result<(), LsmError> {
        let file = OpenOptions::new().write(true).open(&**self.table.path)?;
        file.write_all_at(bytes, *self.handle.offset())?;
        file.sync_data()?;
        let block = Block::from_reader(&mut &*bytes, self.table.metadata.data_block_compression)?;
        self.table.cache.insert_block((tree.id(), self.table.id()).into(), self.handle.offset(), block);
        Ok(())
    }
}
