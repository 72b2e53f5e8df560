//! Verifies tables before a compaction reads them: corruption met by one of fjall's workers is fatal.

use std::collections::BTreeSet;
use std::path::Path;

use lsm_tree::{AbstractTree, AnyTree, Table};

use super::blocks::{self, Suspect};
use super::compaction::due;
use super::strategy::LEVEL0_TABLES;
use super::throttle::ThrottledWork;
use super::{Engine, EngineResult, manifest};
use crate::store::format::layout::{self, Space};

/// The directories of the keyspaces that startup does not scan in full.
const DIRECTORIES: [(&str, Space); 2] = [("1", Space::Objects), ("3", Space::Index)];

/// Smaller tables of the index cost little to verify in full.
const SMALL_TABLE_BYTES: u64 = 1024 * 1024;

/// Whether a closed database has a corrupt block that would be read right after opening it.
pub(crate) fn is_corrupt(keyspaces: &Path) -> EngineResult<bool> {
    for keyspace in std::fs::read_dir(keyspaces)? {
        let path = keyspace?.path();
        // Skip the meta keyspace. A missing `current` is left to keyspace recovery.
        if path.ends_with("0") || !path.join("current").try_exists()? {
            continue;
        }
        let space =
            DIRECTORIES.iter().find(|(name, _)| path.ends_with(name)).map_or(Space::Hints, |known| known.1);
        let tree = manifest::open(&path)?;
        if !blocks::find_in_tree(&tree, &read_at_open(&tree, space))?.blocks.is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The input of the first compaction, and the blocks that startup scans.
fn read_at_open(tree: &AnyTree, space: Space) -> Suspect {
    let mut tables = due(tree, space, LEVEL0_TABLES).map_or_default(|due| due.tables);
    match space {
        Space::Objects => Suspect::Tables(tables),
        Space::Hints => Suspect::Keys(Vec::new(), None),
        Space::Index => {
            let is_small = |table: &&Table| table.metadata.file_size < SMALL_TABLE_BYTES;
            tables.extend(tree.current_version().iter_tables().filter(is_small).map(Table::id));
            // These two grow with the number of keys.
            Suspect::Outside(tables, &[layout::GARBAGE, layout::KEY])
        }
    }
}

impl Engine {
    /// The parts of a keyspace that are read right after opening.
    pub(crate) fn read_at_open(&self, space: Space) -> Suspect {
        read_at_open(self.tree(space), space)
    }

    /// Reads tables in full, throttled, and returns those whose file checksum does not match.
    pub(crate) fn verify_tables(&self, space: Space, ids: &BTreeSet<u64>) -> Suspect {
        let tree = self.tree(space);
        let mut work = ThrottledWork::begin(&self.throttle);
        let mismatches = |table: &&Table| {
            ids.contains(&table.id())
                && !manifest::is_intact(&table.path, table.checksum().into_u128(), &mut || work.pause())
                    .unwrap_or(false)
        };
        Suspect::Tables(tree.current_version().iter_tables().filter(mismatches).map(Table::id).collect())
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::FileExt;

    use super::*;
    use crate::store::StoreConfig;
    use crate::store::engine::inspect::bytes_read_by_thread;

    #[test]
    fn startup_verifies_only_the_rows_around_the_key_index() {
        let dir = tempfile::tempdir().unwrap();
        let (table, end) = {
            let engine = Engine::open(dir.path(), &StoreConfig::default()).unwrap();
            let index = engine.space(Space::Index);
            let mut ingestion = index.start_ingestion().unwrap();
            for (kind, rows) in
                [(layout::EPOCH, 1_u32), (layout::GARBAGE, 2_000), (layout::KEY, 2_000), (layout::LEAF, 1)]
            {
                for row in 0..rows {
                    ingestion.write([kind, &row.to_be_bytes()].concat(), [7; 1_000]).unwrap();
                }
            }
            ingestion.finish().unwrap();
            engine.tables(Space::Index).remove(0)
        };
        let keyspaces = dir.path().join("keyspaces");
        let before = bytes_read_by_thread();
        assert!(!is_corrupt(&keyspaces).unwrap());
        let read = bytes_read_by_thread() - before;
        assert!(read < end / 20, "{read} of {end} bytes");

        let intact = std::fs::read(&table).unwrap();
        let file = std::fs::File::options().write(true).open(table).unwrap();
        for offset in [100, end - 100] {
            file.write_all_at(b"damage", offset).unwrap();
            assert!(is_corrupt(&keyspaces).unwrap(), "at byte {offset}");
            file.write_all_at(&intact, 0).unwrap();
        }
    }
}
