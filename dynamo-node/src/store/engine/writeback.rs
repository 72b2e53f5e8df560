//! Syncs a table incrementally while it is written.
//!
//! The engine syncs a table once, at the end. Journal syncs, and so all writes, would queue behind that.

use std::fs::File;
use std::io;
use std::path::PathBuf;

use lsm_tree::{AbstractTree, AnyTree, SequenceNumberCounter, TableId};

/// Locates a keyspace's table files. It does not hold the tree, because the tree's compaction filter holds
/// it.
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

    pub(super) fn path(&self, table: TableId) -> PathBuf {
        self.folder.join(table.to_string())
    }
}

/// Tracks the output of one flush or compaction. The engine does not name those files, so every new table
/// that grows is synced.
pub(super) struct Writeback {
    files: TableFiles,
    /// The first table id not yet opened.
    next: TableId,
    /// With their lengths when they were last synced.
    growing: Vec<(File, u64)>,
    unsynced_bytes: u64,
}

impl Writeback {
    /// Call this before the first table is created.
    pub(super) fn begin(files: TableFiles) -> Self {
        Self { next: files.ids.get(), files, growing: Vec::new(), unsynced_bytes: 0 }
    }

    /// Syncs the earlier rows once they fill a step. An error must fail the table, since the engine's own
    /// sync may not see it again.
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
        self.next = end;
        self.unsynced_bytes = 0;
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
