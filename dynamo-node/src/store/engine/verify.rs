//! Verifies tables before a compaction reads them: corruption met by one of fjall's workers is fatal.

use std::collections::BTreeSet;
use std::path::Path;

use lsm_tree::{AbstractTree, AnyTree, Table};

use super::blocks::{self, Suspect};
use super::compaction::{LEVEL0_TABLES_MAX, due};
use super::throttle::ThrottledWork;
use super::{Engine, EngineResult, manifest};
use crate::store::format::layout::{self, Space};

/// The directories of the keyspaces that startup does not scan in full.
const DIRECTORIES: [(&str, Space); 2] = [("1", Space::Objects), ("3", Space::Index)];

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

/// The input of the first compaction, and the tables that startup scans.
fn read_at_open(tree: &AnyTree, space: Space) -> Suspect {
    let is_scanned = |table: &&Table| {
        let keys = &table.metadata.key_range;
        let holds_only = |kind: &[u8]| keys.min().starts_with(kind) && keys.max().starts_with(kind);
        match space {
            Space::Objects => false,
            Space::Hints => true,
            // These two grow with the number of keys.
            Space::Index => !holds_only(layout::KEY) && !holds_only(layout::GARBAGE),
        }
    };
    let mut tables = due(tree, LEVEL0_TABLES_MAX).map(|due| due.tables).unwrap_or_default();
    tables.extend(tree.current_version().iter_tables().filter(is_scanned).map(Table::id));
    Suspect::Tables(tables)
}

impl Engine {
    /// The tables of a keyspace that are read right after opening.
    pub(crate) fn read_at_open(&self, space: Space) -> Suspect {
        read_at_open(&self.tree(space), space)
    }

    /// Reads tables in full, throttled, and returns those whose file checksum does not match.
    pub(crate) fn verify_tables(&self, space: Space, ids: &BTreeSet<u64>) -> Suspect {
        let (tree, mut work) = (self.tree(space), ThrottledWork::begin(&self.throttle));
        let mismatches = |table: &&Table| {
            ids.contains(&table.id())
                && !manifest::is_intact(&table.path, table.checksum().into_u128(), &mut || work.pause())
                    .unwrap_or(false)
        };
        Suspect::Tables(tree.current_version().iter_tables().filter(mismatches).map(Table::id).collect())
    }
}
