//! Contents: what a store reads of its database before the first operation.

use std::collections::BTreeMap;
use std::ops::Bound;

use dynamo_core::durable::Kept;
use dynamo_core::store::ReapEpoch;
use dynamo_core::version::Actor;
use fjall::{Guard, Slice};
use shared::id::Boot;
use shared::token::PartitionId;

use super::engine::Engine;
use super::form;
use super::layout::{self, Space};
use super::ledger::Ledger;
use super::tally::Tally;

/// What the index keeps.
#[derive(Default)]
pub(super) struct Index {
    pub(super) kept: Option<Kept>,
    pub(super) ledger: Ledger,
    pub(super) conflicts: u64,
    pub(super) quarantined: u64,
    pub(super) epochs: BTreeMap<PartitionId, ReapEpoch>,
    pub(super) actors: Vec<Actor>,
}

/// How many starts the database has counted; `None`: none yet.
pub(super) fn counted(engine: &Engine) -> Result<Option<Boot>, String> {
    let count = engine.space(Space::Index).get(layout::BOOT).map_err(|error| error.to_string())?;
    let decode = |count: Slice| form::decode_u64(&count).map(Boot).ok_or("the count of starts is damaged");
    Ok(count.map(decode).transpose()?)
}

/// Reads the index, but for what could be reaped: there may be much of it, and nothing has to be known of it.
pub(super) fn read_index(engine: &Engine) -> Result<Index, String> {
    let mut index = Index { ledger: Ledger::read(engine)?, ..Index::default() };
    // Whatever lies between the kinds that are passed over.
    let passed_over = [layout::GARBAGE, layout::LEAF, layout::RANGE, layout::LEDGER];
    let begins = passed_over.map(|kind| match layout::beyond(kind) {
        Bound::Excluded(end) => Bound::Included(end),
        other => other,
    });
    let ends = passed_over.map(|kind| Bound::Excluded(kind.to_vec()));
    for keys in [Bound::Unbounded].into_iter().chain(begins).zip(ends.into_iter().chain([Bound::Unbounded])) {
        for guard in engine.space(Space::Index).range(keys) {
            let (key, value) = guard.into_inner().map_err(|error| error.to_string())?;
            let read = index.take(&key, &value);
            read.ok_or_else(|| format!("the index has a damaged row, `{}`", key.escape_ascii()))?;
        }
    }
    Ok(index)
}

impl Index {
    /// Takes in one row; `None`: it is none that was ever written.
    fn take(&mut self, key: &[u8], value: &[u8]) -> Option<()> {
        if key == layout::BOOT {
            // It was read before.
        } else if key == layout::KEPT {
            self.kept = Some(form::decode_kept(value)?);
        } else if key.starts_with(layout::ACTOR) {
            self.actors.push(form::decode_actor(value)?);
        } else if let Some(partition) = key.strip_prefix(layout::EPOCH) {
            let partition = PartitionId(u32::from_be_bytes(partition.try_into().ok()?));
            self.epochs.insert(partition, form::decode_epoch(value)?);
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

/// Counts the hints. One that cannot be read hides others from whoever comes from the same side, so they are counted from
/// both. `false`: some could not be counted.
pub(super) fn count_hints(engine: &Engine, tally: &Tally) -> bool {
    let mut last = None;
    for row in engine.space(Space::Hints).range::<&[u8], _>(..).map(Guard::into_inner) {
        let Some(key) = row.ok().and_then(|(key, value)| count_hint(tally, key, &value)) else {
            let behind = (last.map_or(Bound::Unbounded, Bound::Excluded), Bound::<Slice>::Unbounded);
            let rows = engine.space(Space::Hints).range(behind).rev().map(Guard::into_inner);
            rows.map_while(Result::ok).for_each(|(key, value)| _ = count_hint(tally, key, &value));
            return false;
        };
        last = Some(key);
    }
    true
}

/// Counts one; gives its key back if it names an owner.
fn count_hint(tally: &Tally, key: Slice, value: &[u8]) -> Option<Slice> {
    let (owner, _) = layout::split_owner(&key).ok()?;
    tally.hint(owner, None, Some(value.len() as u64));
    Some(key)
}
