//! Writeback: brings a table to the disk in steps while it is written.
//!
//! The engine syncs a table once, at its end. The journal's syncs would wait behind all of it, and every write with them.

use std::fs::File;
use std::io;
use std::path::PathBuf;

use lsm_tree::{AbstractTree, AnyTree, SequenceNumberCounter, TableId};

/// Where the tables of a keyspace are written. It holds no tree, so that the tree's own filter may hold it.
#[derive(Clone)]
pub(super) struct TableFiles {
    folder: PathBuf,
    ids: SequenceNumberCounter,
}

impl TableFiles {
    pub(super) fn of(tree: &AnyTree) -> Self {
        let ids = match tree {
            AnyTree::Standard(tree) => &tree.table_id_counter,
            AnyTree::Blob(tree) => &tree.index.table_id_counter,
        };
        Self { folder: tree.tree_config().path.join("tables"), ids: ids.clone() }
    }

    /// Where a table lies.
    pub(super) fn path(&self, table: TableId) -> PathBuf {
        self.folder.join(table.to_string())
    }
}

/// The tables that one flush or merge writes. The engine does not say which they are: they are among the new ones that grow.
pub(super) struct Writeback {
    files: TableFiles,
    /// The first table that was not looked for yet.
    next: TableId,
    /// With their lengths when they were last synced.
    growing: Vec<(File, u64)>,
    unsynced_bytes: u64,
}

impl Writeback {
    /// Before the first table is begun.
    pub(super) fn begin(files: TableFiles) -> Self {
        Self { next: files.ids.get(), files, growing: Vec::new(), unsynced_bytes: 0 }
    }

    /// A row is about to be written. Syncs those before it if they fill a step. An error fails the table: the engine's own sync may
    /// not be told of it again.
    pub(super) fn add_row(&mut self, row_bytes: usize, step_bytes: u64) -> io::Result<()> {
        if self.unsynced_bytes >= step_bytes {
            self.sync()?;
        }
        self.unsynced_bytes += row_bytes as u64;
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        let end = self.files.ids.get();
        let new = (self.next..end).filter_map(|table| File::open(self.files.path(table)).ok());
        self.growing.extend(new.map(|file| (file, 0)));
        (self.next, self.unsynced_bytes) = (end, 0);
        for (file, synced_bytes) in std::mem::take(&mut self.growing) {
            let bytes = file.metadata()?.len();
            if bytes > synced_bytes {
                file.sync_data()?;
            }
            // The first rows of a table are still in the engine's buffer.
            if bytes > synced_bytes || bytes == 0 {
                self.growing.push((file, bytes));
            }
        }
        Ok(())
    }
}
