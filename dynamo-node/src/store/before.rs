//! Before: what is looked at before the engine's own workers run. They begin to merge as soon as it is open, and end it for good if a
//! table that they take is damaged; every start would end the same way.
//!
//! So the tables that they would take first are read back, and what opening the store reads in any case. Only if something is damaged,
//! the engine is opened without workers to mend it.

use std::path::Path;

use dynamo_core::durable::Kept;
use dynamo_core::store::TokenRange;
use fjall::{AbstractTree, PersistMode};
use lsm_tree::{AnyTree, Config, SequenceNumberCounter, Table};

use super::blocks::{self, Doubtful, Suspect};
use super::config::StoreConfig;
use super::engine::{Engine, LEVEL0_TABLES_MAX, due_of};
use super::layout::{self, Space};
use super::ledger::Ledger;
use super::losing;
use super::{form, restoring};

/// The folder of the objects, which were created first. Whatever else there is is read from front to end when the store is opened.
const OBJECTS: &str = "1";

/// What was lost by that.
pub(super) struct LostBefore {
    /// Where objects were lost.
    pub(super) arcs: Vec<TokenRange>,
    /// What the node had kept of itself. On the disk that says that it lacks data, until it has heard of this.
    pub(super) kept: Option<Kept>,
}

/// Mends what would be met first. What cannot be looked at is told when the database is opened.
pub(super) fn mend(database: &Path, config: &StoreConfig) -> Option<LostBefore> {
    if !is_damaged(&database.join("keyspaces")).unwrap_or_default() {
        return None;
    }
    let mended = try_mend(database, config);
    if let Err(error) = &mended {
        tracing::warn!(%error, "a damaged table cannot be mended before the store is opened");
    }
    mended.unwrap_or_default()
}

fn is_damaged(keyspaces: &Path) -> fjall::Result<bool> {
    for keyspace in std::fs::read_dir(keyspaces)? {
        let path = keyspace?.path();
        // A keyspace without it was not made to its end, or has lost its list of tables: that is for others to find out. The first is the
        // engine's own.
        if path.ends_with("0") || !path.join("current").try_exists()? {
            continue;
        }
        let is_objects = path.ends_with(OBJECTS);
        let (next, visible) = (SequenceNumberCounter::default(), SequenceNumberCounter::default());
        let tree = Config::new(path, next, visible).open()?;
        if !blocks::look(&tree, &met_first(&tree, is_objects))?.blocks.is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The tables that are merged first, and all of what is read at once.
fn met_first(tree: &AnyTree, is_objects: bool) -> Suspect {
    let due = || due_of(tree, LEVEL0_TABLES_MAX).map(|due| due.tables).unwrap_or_default();
    Suspect::Tables(if is_objects {
        due()
    } else {
        tree.current_version().iter_tables().map(Table::id).collect()
    })
}

fn try_mend(database: &Path, config: &StoreConfig) -> fjall::Result<Option<LostBefore>> {
    let engine = Engine::try_open(database, config, 0)?;
    let commit = |rows| engine.commit(rows, PersistMode::SyncData);
    // Objects last: what is told of them goes into the index.
    let hints = damaged(&engine, Space::Hints)?;
    blocks::take_out(&engine, Space::Hints, &hints, &commit)?;
    let index = damaged(&engine, Space::Index)?;
    commit(restoring::from_objects(&engine, &index)?)?;
    blocks::take_out(&engine, Space::Index, &index, &commit)?;
    let objects = damaged(&engine, Space::Objects)?;
    for (block, _) in hints.iter().chain(&index).chain(&objects) {
        tracing::warn!(
            table = block.path(),
            "a damaged block is taken out of a table before the store is opened"
        );
    }
    if objects.is_empty() {
        return Ok(None);
    }
    let kept = engine.space(Space::Index).get(layout::KEPT)?;
    let kept = kept.and_then(|row| form::decode_kept(&row));
    let lacking = kept.clone().map(|kept| Kept { lacks_data: true, ..kept });
    // An index that cannot be read is made anew afterwards.
    let mut ledger = Ledger::read(&engine).unwrap_or_default();
    losing::lose(&engine, &mut ledger, &objects, lacking.as_ref(), commit)?;
    Ok(Some(LostBefore { arcs: objects.iter().map(|(block, _)| losing::arc_of(block)).collect(), kept }))
}

/// The damaged blocks of a keyspace that would be met first.
fn damaged(engine: &Engine, space: Space) -> fjall::Result<Doubtful> {
    let tree = &*engine.tree(space);
    let suspect = met_first(tree, space == Space::Objects);
    let damage = match space {
        Space::Objects => blocks::look_around(tree, &suspect, losing::read_around)?,
        Space::Hints | Space::Index => blocks::look(tree, &suspect)?,
    };
    Ok(blocks::doubtful(tree, damage.blocks)?)
}
