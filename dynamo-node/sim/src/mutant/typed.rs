//! The mutants of counters, sets and maps (rule P18), and the runs that expose them.

use std::sync::Arc;

use dynamo_core::record::Record;
use dynamo_core::store::op::Minters;
use dynamo_core::store::{MemoryStore, OpKind, Purged, RowOp, WriteResult};
use dynamo_core::time::Timestamp;

use super::store::Done;
use super::{Mutant, decoded};
use crate::options::Options;
use crate::typed::{Profile, Shape, Usage};

impl Mutant {
    /// Replaces the plain workload by a typed one, if this mutant needs that.
    pub(super) fn expose_typed(self, options: &mut Options) {
        let kind = match self {
            Self::ResendsIncrements => (Usage::Edits, Shape::Counter),
            Self::RestampsTotals | Self::ExpiresDuringMerge => (Usage::Resets, Shape::Counter),
            Self::CutsTypedClocks => (Usage::Edits, Shape::Set),
            Self::RemovesUnseen => (Usage::Cart, Shape::Set),
            Self::SkipsRead | Self::KeepsEmptiedTtl => (Usage::Sequential, Shape::Set),
            Self::ResetsAtNow | Self::ReapsEntries => (Usage::Window, Shape::Counter),
            Self::RestoresByIncrement => (Usage::Restore, Shape::Counter),
            _ => return,
        };
        options.setup.has_updates = true;
        options.client_workload.clients = 1;
        options.client_workload.think_ms = 2_000;
        options.typed = Some(Profile {
            kinds: vec![kind],
            turn_ms: 1_000,
            pause_ms: 200,
            aimed_per_mille: 1_000,
            conditional_per_mille: 0,
            changes_actors: false,
        });
    }
}

/// Changes the next operation of a lane whose clock shows this time.
pub(crate) fn tamper(mutant: Mutant, kind: &mut OpKind, held: Option<&Record>, wall: Timestamp) {
    let (mut record, purge_epoch) = match kind {
        OpKind::Purge { what: what @ Purged::Expiry, .. } if mutant == Mutant::ReapsEntries => {
            return *what = Purged::Record;
        }
        OpKind::Coordinate { write, .. } if mutant == Mutant::SupersedesUnshown => {
            let siblings = held.into_iter().flat_map(|held| held.siblings.iter());
            let covered = siblings.filter(|(dot, _)| write.past.clock.contains(**dot));
            return write.past.requests.extend(covered.map(|(_, sibling)| sibling.request));
        }
        OpKind::Merge { record, purge_epoch } => (Arc::clone(record), *purge_epoch),
        OpKind::MergeEncoded { encoded, purge_epoch } => (decoded(encoded), *purge_epoch),
        _ => return,
    };
    match (mutant, held) {
        (Mutant::ExpiresDuringMerge, _) => _ = Arc::make_mut(&mut record).expire(wall),
        (Mutant::RemovesUnseen, Some(held)) if record.typed.is_some() => {
            Arc::make_mut(&mut record).clock.merge(&held.clock);
        }
        _ => return,
    }
    *kind = OpKind::Merge { record, purge_epoch };
}

/// Runs an update, and drops the clock entries of actors that own nothing in its result.
pub(super) fn run_and_cut(
    op: RowOp,
    contents: &MemoryStore,
    minters: &mut Minters,
    run: impl Fn(RowOp, &MemoryStore, &mut Minters) -> Done,
) -> Done {
    let (write_result, mut changes) = run(op.clone(), contents, minters)?;
    let mut updated = contents.clone();
    changes.iter().for_each(|change| updated.apply(change));
    let Some(record) = updated.objects.get(&op.row) else { return Ok((write_result, changes)) };
    let what = Purged::Entries(record.spare_entries().collect());
    let (cut, more) =
        run(RowOp { kind: OpKind::Purge { hash: record.hash(), what, epoch: 0 }, ..op }, &updated, minters)?;
    changes.extend(more);
    Ok((WriteResult { record: cut.record, encoded: None, ..write_result }, changes))
}
