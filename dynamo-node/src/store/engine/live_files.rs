//! Detects that files of the open database were removed, renamed or replaced.
//!
//! Writes and syncs of an unlinked file succeed, so only a lookup by path shows whether a restart would find them.
//!
//! A read-only node cannot store cluster metadata either. After the next change it serves only as a replica for tools and
//! Rust clients, and fails the Redis health check. Its gateways keep the old buckets and tokens until the restart.
//!
//! A deleted table is readable only through an open descriptor. The node keeps tables open with a quarter of its open file
//! limit, or with up to half of it to reach 900. The packaged limit is enough for 1 TiB. In a larger store, reads of the
//! remaining tables fail over to other replicas.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError};

use lsm_tree::{AbstractTree, GlobalTableId};
#[cfg(target_os = "linux")]
use rustix::fs::{AtFlags, CWD, StatxFlags, makedev, statx};

use super::Engine;
use super::manifest::numbered;
use crate::store::format::layout::Space;

/// A device and an inode.
type FileId = (u64, u64);

/// The identities of the database directory and of the active journal.
pub(super) struct LiveFiles {
    /// Keeps its inode number from being reused. The engine does that for the journal.
    _directory: File,
    directory_id: FileId,
    pub(super) journal: u64,
    journal_id: FileId,
}

impl LiveFiles {
    pub(super) fn of(database: &Path) -> io::Result<Self> {
        let journal = numbered(database, "", ".jnl")?.pop_last().unwrap_or_default();
        Ok(Self {
            _directory: File::open(database)?,
            directory_id: id_of(database)?,
            journal,
            journal_id: id_of(&journal_path(database, journal))?,
        })
    }
}

impl Engine {
    /// The active journal or the database directory, if it is gone. Costs two path lookups.
    pub(crate) fn missing_journal(&self) -> Option<PathBuf> {
        let mut live = self.live_files.lock().unwrap_or_else(PoisonError::into_inner);
        let path = journal_path(&self.path, live.journal);
        // In this order: the engine deletes a journal only after it has created the next.
        let is_missing = is_replaced(&path, live.journal_id);
        let next = id_of(&journal_path(&self.path, live.journal + 1)).ok();
        if (is_missing || next.is_some()) && is_replaced(&self.path, live.directory_id) {
            return Some(self.path.clone());
        }
        if let Some(id) = next {
            live.journal += 1;
            live.journal_id = id;
            return None;
        }
        is_missing.then_some(path)
    }

    /// Any journal or table that is gone. Lists the database's directories.
    pub(crate) fn missing_file(&self) -> Option<PathBuf> {
        let journal = self.missing_journal();
        if journal.is_some() {
            return journal;
        }
        let lacks_journal = |_| {
            let expected = self.database.fjall.journal_count();
            numbered(&self.path, "", ".jnl")
                .is_ok_and(|found| found.len() < expected.min(self.database.fjall.journal_count()))
        };
        // One listing can race with a rotation.
        if (0..3).all(lacks_journal) {
            return Some(self.path.join("*.jnl"));
        }
        Space::ALL.into_iter().find_map(|space| self.missing_table(space))
    }

    fn missing_table(&self, space: Space) -> Option<PathBuf> {
        let tree = self.tree(space);
        let directory = self.path(space).join("tables");
        // The engine deletes no table of a version that is in use.
        let version = tree.current_version();
        let found = match numbered(&directory, "", "") {
            Ok(found) => found,
            Err(error) => return is_gone(&error).then_some(directory),
        };
        let unlisted = version.iter_tables().filter(|table| !found.contains(&table.id()));
        unlisted
            .map(|table| table.path.to_path_buf())
            .find(|path| id_of(path).is_err_and(|error| is_gone(&error)))
    }

    /// Opens all tables, if the descriptor cache can hold them. The engine opens a table at its first read, which
    /// is too late once the file is deleted.
    pub(crate) fn open_tables(&self) {
        if self.flush_progress().1 > self.descriptors_max || self.missing_journal().is_some() {
            return;
        }
        for space in Space::ALL {
            let tree = self.tree(space);
            let Some(cache) = &tree.tree_config().descriptor_table else { continue };
            for table in tree.current_version().iter_tables() {
                let id = GlobalTableId::from((tree.id(), table.id()));
                if cache.access_for_table(&id).is_none()
                    && let Ok(file) = File::open(&**table.path)
                {
                    cache.insert_for_table(id, Arc::new(file));
                }
            }
        }
    }
}

pub(super) fn journal_path(database: &Path, number: u64) -> PathBuf {
    database.join(format!("{number}.jnl"))
}

/// Asks for no timestamps: reading them can make the kernel update the inode at the next write.
fn id_of(path: &Path) -> io::Result<FileId> {
    #[cfg(target_os = "linux")]
    match statx(CWD, path, AtFlags::empty(), StatxFlags::INO) {
        Ok(file) => return Ok((makedev(file.stx_dev_major, file.stx_dev_minor), file.stx_ino)),
        Err(rustix::io::Errno::NOSYS) => {}
        Err(error) => return Err(error.into()),
    }
    fs::metadata(path).map(|file| (file.dev(), file.ino()))
}

fn is_replaced(path: &Path, id: FileId) -> bool {
    id_of(path).map_or_else(|error| is_gone(&error), |found| found != id)
}

/// Other errors, such as a lack of descriptors, say nothing about the file.
fn is_gone(error: &io::Error) -> bool {
    use io::ErrorKind::{NotADirectory, NotFound, StaleNetworkFileHandle};
    matches!(error.kind(), NotFound | NotADirectory | StaleNetworkFileHandle)
}
