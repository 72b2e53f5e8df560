//! The pre-open check.
//!
//! The engine's workers start compacting as soon as it opens, so a corrupt table could fail every start. The
//! tables that are read first are verified beforehand. If one is corrupt, it is repaired with the workers
//! disabled.

use std::path::Path;

use dynamo_core::durable::PersistentState;
use dynamo_core::store::TokenRange;
use dynamo_types::level::Durability;

use super::corruption_log::CorruptionLog;
use super::{index_repair, object_repair};
use crate::store::config::StoreConfig;
use crate::store::engine::blocks::{self, Affected, Suspect};
use crate::store::engine::{Engine, EngineResult, verify};
use crate::store::format::encoding;
use crate::store::format::layout::{self, Space};
use crate::store::index::leaf_log::LeafLog;
use crate::store::index::load::read_row;

/// The objects lost to that repair.
pub(crate) struct PreOpenLoss {
    /// Where objects were lost.
    pub(crate) arcs: Vec<TokenRange>,
    /// The node state from before the repair. The copy on disk has `lacks_data` set.
    pub(crate) persisted: Option<PersistentState>,
}

/// Runs the check. Other errors are left for the real open to report.
pub(crate) fn repair(database: &Path, config: &StoreConfig, found: &CorruptionLog) -> Option<PreOpenLoss> {
    if !verify::is_corrupt(&database.join("keyspaces")).unwrap_or_default() {
        return None;
    }
    let repaired = try_repair(database, config, found);
    if let Err(error) = &repaired {
        tracing::warn!(%error, "cannot repair a corrupt table before opening the store");
    }
    repaired.unwrap_or_default()
}

fn try_repair(
    database: &Path,
    config: &StoreConfig,
    found: &CorruptionLog,
) -> EngineResult<Option<PreOpenLoss>> {
    let engine = Engine::open_with_workers(database, config, 0)?;
    let commit = |rows| engine.commit(rows, Durability::Synced);
    // Objects come last, because their repair writes to the index.
    let hints = corrupt_blocks(&engine, Space::Hints, found)?;
    blocks::patch(&engine, Space::Hints, &hints, &commit)?;
    let index = corrupt_blocks(&engine, Space::Index, found)?;
    commit(index_repair::from_objects(&engine, &index)?)?;
    blocks::patch(&engine, Space::Index, &index, &commit)?;
    let objects = corrupt_blocks(&engine, Space::Objects, found)?;
    for (block, _) in hints.iter().chain(&index).chain(&objects) {
        tracing::warn!(table = block.path(), "discarding a corrupt block before opening the store");
    }
    if objects.is_empty() {
        return Ok(None);
    }
    let persisted = read_row(&engine, layout::KEPT)?;
    let persisted = persisted.and_then(|row| encoding::decode_state(&row));
    let lacking = persisted.clone().map(|persisted| PersistentState { lacks_data: true, ..persisted });
    // An unreadable index is rebuilt later.
    let mut leaf_log = LeafLog::read(&engine).unwrap_or_default();
    object_repair::drop_objects(&engine, &mut leaf_log, &objects, lacking.as_ref(), commit)?;
    Ok(Some(PreOpenLoss {
        arcs: objects.iter().map(|(block, _)| object_repair::arc_of(block)).collect(),
        persisted,
    }))
}

/// Patches every corrupt block of objects, so that the index can be rebuilt from the others. Any that are left in the index hold
/// only rows that the rebuild replaces.
pub(super) fn discard_corrupt_blocks(engine: &Engine, found: &CorruptionLog) -> EngineResult<()> {
    [Space::Objects, Space::Index].into_iter().try_for_each(|space| {
        let corruption = blocks::find_corrupt(engine, space, &Suspect::Keys(Vec::new(), None))?;
        let affected = blocks::affected(engine, space, corruption.blocks)?;
        found.add_blocks(space, &affected);
        blocks::patch(engine, space, &affected, &|rows| engine.commit(rows, Durability::Synced))
    })
}

fn corrupt_blocks(engine: &Engine, space: Space, found: &CorruptionLog) -> EngineResult<Affected> {
    let corruption = object_repair::find(engine, space, &engine.read_at_open(space))?;
    blocks::affected(engine, space, corruption.blocks).inspect(|blocks| found.add_blocks(space, blocks))
}
