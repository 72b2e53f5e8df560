//! Verifies tables before a compaction reads them: corruption met by one of fjall's workers is fatal.

use std::collections::BTreeSet;
use std::path::Path;

use lsm_tree::{AbstractTree, AnyTree, Table};

use super::blocks::{self, Suspect};
use super::compaction::{LEVEL0_TABLES_MAX, due};
use super::throttle::ThrottledWork;
use super::{Engine, EngineResult, manifest};
use crate::store::format::layout::Space;

/// The directory of the objects keyspace. The other keyspaces are scanned in full at startup.
const OBJECTS: &str = "1";

/// Whether a closed database has a corrupt block that would be read right after opening it.
pub(crate) fn is_corrupt(keyspaces: &Path) -> EngineResult<bool> {
    for keyspace in std::fs::read_dir(keyspaces)? {
        let path = keyspace?.path();
        // Skip the meta keyspace. A missing `current` is left to keyspace recovery.
        if path.ends_with("0") || !path.join("current").try_exists()? {
            continue;
        }
        let is_objects = path.ends_with(OBJECTS);
        let tree = manifest::open(&path)?;
        if !blocks::find_in_tree(&tree, &read_at_open(&tree, is_objects))?.blocks.is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The input of the first compaction for objects, and every table otherwise.
fn read_at_open(tree: &AnyTree, is_objects: bool) -> Suspect {
    let due = || due(tree, LEVEL0_TABLES_MAX).map(|due| due.tables).unwrap_or_default();
    Suspect::Tables(if is_objects {
        due()
    } else {
        tree.current_version().iter_tables().map(Table::id).collect()
    })
}

impl Engine {
    /// The tables of a keyspace that are read right after opening.
    pub(crate) fn read_at_open(&self, space: Space) -> Suspect {
        read_at_open(&self.tree(space), space == Space::Objects)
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
