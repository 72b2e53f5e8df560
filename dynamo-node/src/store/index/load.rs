//! Loads the index and the hint counts at startup.

use std::collections::BTreeMap;
use std::ops::Bound;

use byteview::ByteView;
use dynamo_core::durable::PersistentState;
use dynamo_core::store::PurgeEpoch;
use dynamo_core::version::Actor;
use dynamo_types::id::Boot;
use dynamo_types::token::PartitionId;

use super::counters::Counters;
use super::keys::decode_progress;
use super::leaf_log::LeafLog;
use crate::store::engine::{Engine, EngineResult};
use crate::store::format::encoding;
use crate::store::format::layout::{self, Space};

/// The state loaded from the index.
#[derive(Default)]
pub(crate) struct Index {
    pub(crate) persisted: Option<PersistentState>,
    pub(crate) leaf_log: LeafLog,
    /// How many segments of the key index are complete; `None` if it has to be built.
    pub(crate) keys_built: Option<u16>,
    pub(crate) conflicts: u64,
    pub(crate) quarantined: u64,
    pub(crate) epochs: BTreeMap<PartitionId, PurgeEpoch>,
    pub(crate) actors: Vec<Actor>,
}

/// Reads one index row at startup. Unlike a lookup, a scan reads no Bloom filter, so a corrupt filter cannot
/// prevent the start. It is repaired online.
pub(crate) fn read_row(engine: &Engine, key: &[u8]) -> EngineResult<Option<ByteView>> {
    let row = engine.range(Space::Index, key.to_vec()..=key.to_vec()).next().transpose()?;
    Ok(row.map(|(_, value)| value))
}

/// The last incarnation recorded in the database.
pub(crate) fn stored_boot(engine: &Engine) -> Result<Option<Boot>, String> {
    let count = read_row(engine, layout::BOOT).map_err(|error| error.to_string())?;
    let decode =
        |count: ByteView| encoding::decode_u64(&count).map(Boot).ok_or("the incarnation number is corrupt");
    Ok(count.map(decode).transpose()?)
}

/// Reads the index. Garbage and key entries are skipped, as they may be many and are not needed yet.
pub(crate) fn read_index(engine: &Engine) -> Result<Index, String> {
    let mut index = Index { leaf_log: LeafLog::read(engine)?, ..Index::default() };
    // Scan the gaps between the skipped prefixes.
    let skipped = [layout::GARBAGE, layout::KEY, layout::LEAF, layout::RANGE, layout::LEAF_LOG];
    let begins = skipped.map(|kind| match layout::beyond(kind) {
        Bound::Excluded(end) => Bound::Included(end),
        other => other,
    });
    let ends = skipped.map(|kind| Bound::Excluded(kind.to_vec()));
    for keys in [Bound::Unbounded].into_iter().chain(begins).zip(ends.into_iter().chain([Bound::Unbounded])) {
        for entry in engine.range(Space::Index, keys) {
            let (key, value) = entry.map_err(|error| error.to_string())?;
            let read = index.take(&key, &value);
            read.ok_or_else(|| format!("corrupt index row `{}`", key.escape_ascii()))?;
        }
    }
    Ok(index)
}

impl Index {
    /// Loads one row. Returns `None` if it is malformed.
    fn take(&mut self, key: &[u8], value: &[u8]) -> Option<()> {
        if key == layout::BOOT || key == layout::USAGE_LOG {
            // Read by `stored_boot` and `UsageLog`.
        } else if key == layout::KEPT {
            self.persisted = Some(encoding::decode_state(value)?);
        } else if key == layout::KEYS_BUILT {
            self.keys_built = decode_progress(value);
        } else if key.starts_with(layout::ACTOR) {
            self.actors.push(encoding::decode_actor(value)?);
        } else if let Some(partition) = key.strip_prefix(layout::EPOCH) {
            let partition = PartitionId(u32::from_be_bytes(partition.try_into().ok()?));
            self.epochs.insert(partition, encoding::decode_epoch(value)?);
        } else if key.starts_with(layout::CONFLICT) {
            self.conflicts += 1;
        } else if key.starts_with(layout::QUARANTINE) {
            self.quarantined += 1;
        } else {
            return None;
        }
        Some(())
    }
}

/// Counts the hints, from both ends if a scan fails. Returns `false` if some were unreadable.
pub(crate) fn count_hints(engine: &Engine, counters: &Counters) -> bool {
    let mut last = None;
    for row in engine.range(Space::Hints, ..) {
        let Some(key) = row.ok().and_then(|(key, value)| count_hint(counters, key, &value)) else {
            let behind = (last.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
            let rows = engine.range(Space::Hints, behind).rev();
            rows.map_while(Result::ok).for_each(|(key, value)| _ = count_hint(counters, key, &value));
            return false;
        };
        last = Some(key.to_vec());
    }
    true
}

/// Counts one hint. Returns its key if that is valid.
fn count_hint(counters: &Counters, key: ByteView, value: &[u8]) -> Option<ByteView> {
    let (owner, _) = layout::split_owner(&key).ok()?;
    counters.hint(owner, None, Some(value.len() as u64));
    Some(key)
}
