//! Blocks: where a table cannot be read any more, and what takes the place of that.
//!
//! A table is a run of blocks, each with a checksum of its own. The engine can neither pass over a damaged one nor let its table go
//! without reading it: a scan ends there, and so does every merge of the table. So the block is overwritten where it lies, by a filler of
//! the same length. Each key that may have been in it is removed first. Without that, older rows of these keys, further down, would be
//! back.
//!
//! What was in the block is lost by that as it was before, but it looks like an absence now. Whoever has this done sees to it that
//! nobody takes it for one (`mending`).

use std::collections::BTreeSet;
use std::fs::{File, OpenOptions};
use std::io;
use std::ops::Bound;
use std::os::unix::fs::FileExt;

use fjall::{AbstractTree, LsmError, SeqNo, Slice};
use lsm_tree::table::block::BlockType;
use lsm_tree::table::block::decoder::ParsedItem;
use lsm_tree::table::filter::standard_bloom::Builder as Filter;
use lsm_tree::table::{Block, BlockHandle, DataBlock, IndexBlock, KeyedBlockHandle};
use lsm_tree::{AnyTree, CompressionType, Table, TableId};

use super::engine::{Engine, Rows};
use super::filler::filler;
use super::layout::Space;

/// Keys have up to 4 KiB.
const REMOVALS_A_BATCH: usize = 1_024;

/// Where damage may lie.
#[derive(Debug, Clone)]
pub(super) enum Suspect {
    /// Where these keys are read from, both ends included; `None`: to the end.
    Keys(Vec<u8>, Option<Vec<u8>>),
    /// Somewhere in these tables.
    Tables(BTreeSet<TableId>),
}

impl Suspect {
    /// Whatever a scan of these keys reads.
    pub(super) fn between((from, to): (Bound<Vec<u8>>, Bound<Vec<u8>>)) -> Self {
        let key = |bound| match bound {
            Bound::Included(key) | Bound::Excluded(key) => Some(key),
            Bound::Unbounded => None,
        };
        Self::Keys(key(from).unwrap_or_default(), key(to))
    }
}

/// A block that cannot be read.
pub(super) struct Unreadable {
    table: Table,
    handle: BlockHandle,
    /// The last key before it; `None`: it is the first of its table.
    after: Option<Slice>,
    /// The last key in it.
    pub(super) last: Slice,
}

/// What was found.
#[derive(Default)]
pub(super) struct Damage {
    pub(super) blocks: Vec<Unreadable>,
    /// Tables of which something else cannot be read: the index of their blocks, or the filter of their keys. Merges need neither.
    pub(super) tables: Vec<TableId>,
}

impl Damage {
    #[cfg(test)]
    pub(super) fn is_none(&self) -> bool {
        self.blocks.is_empty() && self.tables.is_empty()
    }
}

/// Whether an error says that something on the disk is not what was written.
pub(super) fn is_damage(error: &fjall::Error) -> bool {
    match error {
        fjall::Error::Io(error) | fjall::Error::Storage(LsmError::Io(error)) => is_unreadable(error),
        fjall::Error::Storage(_) => true,
        _ => false,
    }
}

fn is_unreadable(error: &io::Error) -> bool {
    let is_io = error.raw_os_error() == Some(rustix::io::Errno::IO.raw_os_error());
    is_io || matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::InvalidData)
}

/// Reads back what a suspicion is about.
pub(super) fn look(tree: &AnyTree, suspect: &Suspect) -> Result<Damage, LsmError> {
    let mut damage = Damage::default();
    for table in tree.current_version().iter_tables() {
        let range = &table.metadata.key_range;
        let is_meant = match suspect {
            Suspect::Keys(from, to) => {
                **range.max() >= **from && to.as_ref().is_none_or(|to| **range.min() <= **to)
            }
            Suspect::Tables(ids) => ids.contains(&table.id()),
        };
        if is_meant {
            look_at(table, suspect, &mut damage)?;
        }
    }
    Ok(damage)
}

/// Reads back what a suspicion is about, and around all damage what has to be counted anew: as far as `around` says.
pub(super) fn look_around(
    tree: &AnyTree,
    suspect: &Suspect,
    around: impl Fn(&Unreadable) -> Suspect,
) -> Result<Damage, LsmError> {
    let mut damage = look(tree, suspect)?;
    let mut seen = 0;
    while let Some(block) = damage.blocks.get(seen) {
        let near = look(tree, &around(block))?.blocks;
        let known: BTreeSet<_> = damage.blocks.iter().map(Unreadable::place).collect();
        damage.blocks.extend(near.into_iter().filter(|block| !known.contains(&block.place())));
        seen += 1;
    }
    Ok(damage)
}

fn look_at(table: &Table, suspect: &Suspect, damage: &mut Damage) -> Result<(), LsmError> {
    let file = File::open(&**table.path)?;
    let filter = table.regions.filter.filter(|_| table.regions.filter_tli.is_none());
    let is_filter_whole = match filter {
        Some(filter) => is_whole(&file, filter, BlockType::Filter, CompressionType::None)?,
        None => true,
    };
    let blocks = blocks(table, &file);
    if !is_filter_whole || blocks.is_err() {
        damage.tables.push(table.id());
    }
    let mut after: Option<Slice> = None;
    for block in blocks.unwrap_or_default() {
        let last = block.end_key().clone();
        let is_meant = match suspect {
            Suspect::Keys(from, to) => {
                let begins_before_end =
                    after.as_ref().zip(to.as_ref()).is_none_or(|(after, to)| **after < **to);
                *last >= **from && begins_before_end
            }
            Suspect::Tables(_) => true,
        };
        let handle = block.into_inner();
        if is_meant && !is_whole(&file, handle, BlockType::Data, table.metadata.data_block_compression)? {
            damage.blocks.push(Unreadable { table: table.clone(), handle, after, last: last.clone() });
        }
        after = Some(last);
    }
    Ok(())
}

/// Whether a block can be read. An error says nothing about the block.
fn is_whole(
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

/// The blocks of rows, in order.
fn blocks(table: &Table, file: &File) -> Result<Vec<KeyedBlockHandle>, LsmError> {
    let top = listed(file, table.regions.tli)?;
    if table.regions.index.is_none() {
        return Ok(top);
    }
    // A large table's list is itself cut into blocks.
    let parts: Result<Vec<_>, _> = top.into_iter().map(|part| listed(file, part.into_inner())).collect();
    Ok(parts?.into_iter().flatten().collect())
}

fn listed(file: &File, handle: BlockHandle) -> Result<Vec<KeyedBlockHandle>, LsmError> {
    let index = IndexBlock::new(Block::from_file(file, handle, CompressionType::None)?);
    Ok(index.iter().map(|item| item.materialize(index.as_slice())).collect())
}

/// Damaged blocks, each with the keys that may have been in it and that no newer table has.
pub(super) type Doubtful = Vec<(Unreadable, Vec<Slice>)>;

/// Reads the tables above and below damaged blocks.
pub(super) fn doubtful(tree: &AnyTree, blocks: Vec<Unreadable>) -> Result<Doubtful, LsmError> {
    blocks.into_iter().map(|block| block.doubtful_keys(tree).map(|keys| (block, keys))).collect()
}

/// Takes damaged blocks out of their tables. Nobody else may write meanwhile, and `commit` has to sync.
pub(super) fn take_out(
    engine: &Engine,
    space: Space,
    blocks: &Doubtful,
    commit: &dyn Fn(Rows) -> fjall::Result<()>,
) -> fjall::Result<()> {
    blocks.iter().try_for_each(|(block, keys)| block.take_out(engine, space, keys, commit))
}

impl Unreadable {
    /// A key before all others in it, or the first.
    pub(super) fn first(&self) -> Slice {
        self.after.clone().unwrap_or_else(|| self.table.metadata.key_range.min().clone())
    }

    /// The name of that table's file.
    pub(super) fn path(&self) -> String {
        self.table.path.display().to_string()
    }

    fn place(&self) -> (TableId, u64) {
        (self.table.id(), *self.handle.offset())
    }

    fn doubtful_keys(&self, tree: &AnyTree) -> Result<Vec<Slice>, LsmError> {
        let version = tree.current_version();
        // A row in a table that comes first is newer than one of the same key in a table that comes later.
        let (mut newer, mut older) = (BTreeSet::new(), BTreeSet::new());
        let mut has_passed = false;
        for table in version.iter_tables() {
            if table.id() == self.table.id() {
                has_passed = true;
            } else {
                let keys = if has_passed { &mut older } else { &mut newer };
                self.add_keys_of(table, keys)?;
            }
        }
        // Of nearly all keys that were not in it the table's filter knows that.
        older.retain(|key| !matches!(self.table.get(key, SeqNo::MAX, Filter::get_hash(key)), Ok(None)));
        // Otherwise the block before it has the newest row of that key.
        if self.after.as_ref() != Some(&self.last) {
            older.insert(self.last.clone());
        }
        Ok(older.difference(&newer).cloned().collect())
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
                // It is damaged, too: what was in it is nowhere any more.
                Err(_) => {}
            }
        }
        Ok(())
    }

    /// Removes the doubtful keys that were not written since, and overwrites the block.
    fn take_out(
        &self,
        engine: &Engine,
        space: Space,
        doubtful: &[Slice],
        commit: &dyn Fn(Rows) -> fjall::Result<()>,
    ) -> fjall::Result<()> {
        let tree = &*engine.tree(space);
        let compression = self.table.metadata.data_block_compression;
        let filler = filler(self.handle.size() as usize, &self.last, compression).ok_or_else(|| {
            io::Error::other(format!("no block fits in the place of the one in {}", self.path()))
        })?;
        for keys in doubtful.chunks(REMOVALS_A_BATCH) {
            let mut removals = Rows::new();
            for key in keys {
                match tree.get_internal_entry(key, SeqNo::MAX).map_err(fjall::Error::from) {
                    Ok(Some(row)) if row.key.seqno > self.table.get_highest_seqno() => {}
                    Err(error) if !is_damage(&error) => return Err(error),
                    _ => _ = removals.insert((space, key.clone()), None),
                }
            }
            commit(removals)?;
        }
        Ok(self.overwrite(tree, &filler)?)
    }

    /// On the disk first. The engine may still have it in its cache as it was.
    fn overwrite(&self, tree: &AnyTree, bytes: &[u8]) -> Result<(), LsmError> {
        let file = OpenOptions::new().write(true).open(&**self.table.path)?;
        file.write_all_at(bytes, *self.handle.offset())?;
        file.sync_data()?;
        let block = Block::from_reader(&mut &*bytes, self.table.metadata.data_block_compression)?;
        self.table.cache.insert_block((tree.id(), self.table.id()).into(), self.handle.offset(), block);
        Ok(())
    }
}
