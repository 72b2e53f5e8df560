//! The mutants that alter a store's operations or results.

use std::sync::Arc;

use dynamo_core::record::Record;
use dynamo_core::record::row::Row;
use dynamo_core::store::change::{leaf_of, leaf_share};
use dynamo_core::store::op::Minters;
use dynamo_core::store::{
    Change, MemoryStore, OpKind, PurgeEpoch, Raised, RowOp, StoreFailure, StoreQuery, StoreView, Ticket,
    WriteResult,
};
use dynamo_core::version::actor::Minter;
use dynamo_core::version::{Actor, Dot};
use dynamo_types::id::NodeId;
use dynamo_types::level::Durability;
use dynamo_types::token::PartitionId;

use super::{Mutant, decoded, typed};

/// An empty store with the mutant's bugs enabled.
pub(crate) fn empty_store(mutant: Option<Mutant>) -> MemoryStore {
    let mut store = MemoryStore::default();
    store.corruption_is_absence = mutant == Some(Mutant::DamageIsAbsence);
    store.forgets_leaves = mutant == Some(Mutant::LeavesForgotten);
    store
}

pub(super) type Done = Result<(WriteResult, Vec<Change>), StoreFailure>;

/// Runs a lane's operation as the mutant would, if there is one.
pub(crate) fn run(
    mutant: Option<Mutant>,
    mut op: RowOp,
    contents: &mut MemoryStore,
    minters: &mut Minters,
    run: impl Fn(RowOp, &MemoryStore, &mut Minters) -> Done,
) -> Done {
    let partition = op.partition;
    let minter = minters.get(&partition).copied();
    match (mutant, &mut op.kind) {
        (Some(Mutant::CutsTypedClocks), OpKind::Update { .. }) => {
            return typed::run_and_cut(op, contents, minters, run);
        }
        (Some(Mutant::PlainVectors), OpKind::Coordinate { write, .. }) => {
            if let Some(Minter { actor, minted: counter @ 1.. }) = minter {
                write.past.clock.insert(Dot { actor, counter }, write.wall);
            }
        }
        (Some(Mutant::RestampsDuplicates), OpKind::Coordinate { write, .. }) if write.circumstances.blind => {
            let held = contents.objects.get(&op.row).and_then(|record| record.lww_stamp());
            write.stamp = write.stamp.max(held.map(|stamp| stamp.next_write(write.request)));
        }
        (Some(Mutant::MergeOverwrites), OpKind::Merge { record, .. }) => overwrite(contents, &op.row, record),
        (Some(Mutant::MergeOverwrites), OpKind::MergeEncoded { encoded, .. }) => {
            overwrite(contents, &op.row, &decoded(encoded));
        }
        (Some(Mutant::ForgetsWhatCameSince), OpKind::DeleteHint { owner, hash }) => {
            *hash = contents.hinted(*owner, &op.row).map_or(*hash, |record| record.hash());
        }
        (
            Some(mutant),
            OpKind::Merge { purge_epoch, .. }
            | OpKind::MergeEncoded { purge_epoch, .. }
            | OpKind::Repair { purge_epoch, .. }
            | OpKind::StoreHint { purge_epoch, .. },
        ) => {
            let raised = contents.epoch(partition).raised;
            match mutant {
                Mutant::StampsIgnored => *purge_epoch = raised.max(*purge_epoch),
                Mutant::RestoresUnnoticed if *purge_epoch > raised => {
                    contents.apply(&raise_to(partition, *purge_epoch));
                }
                _ => {}
            }
        }
        _ => {}
    }
    let forgets = matches!(op.kind, OpKind::DeleteHint { .. });
    let mut done = run(op, contents, minters);
    if let (Some(mutant), Ok((_, changes))) = (mutant, &mut done) {
        changes.retain(|change| !is_forgotten(mutant, change));
    }
    if let (Some(Mutant::MinterOutlivesForgetting), true, Some(minter)) = (mutant, forgets, minter) {
        minters.insert(partition, minter);
    }
    done
}

fn is_forgotten(mutant: Mutant, change: &Change) -> bool {
    match change {
        Change::Conflict { .. } => mutant == Mutant::ConflictsForgotten,
        Change::Garbage { .. } => mutant == Mutant::GarbageForgotten,
        _ => false,
    }
}

/// Raises a partition's epoch as the mutant would.
pub(crate) fn raising(
    mutant: Option<Mutant>,
    to: u64,
    partition: PartitionId,
    done: &mut (Raised, Vec<Change>),
) {
    let (raised, changes) = done;
    if mutant == Some(Mutant::RestoresUnnoticed) && raised.is_behind {
        let epoch = PurgeEpoch { raised: to, had_leftovers: false };
        *raised = Raised { epoch, is_behind: false };
        changes.push(raise_to(partition, to));
    }
}

fn raise_to(partition: PartitionId, to: u64) -> Change {
    Change::Epoch { partition, epoch: PurgeEpoch { raised: to, had_leftovers: false } }
}

/// Whether the mutant serves this read from synced instead of applied rows.
pub(crate) fn lags(mutant: Option<Mutant>, query: &StoreQuery, ticket: Ticket) -> bool {
    mutant == Some(Mutant::ReadsLagBehind)
        && matches!(query, StoreQuery::Held { .. } | StoreQuery::HeldUnless { .. })
        && ticket.0.count_ones().is_multiple_of(2)
}

/// Removes the stored row, so that merging `record` overwrites it.
fn overwrite(contents: &mut MemoryStore, row: &Row, record: &Arc<Record>) {
    let emptied = Change::Leaf {
        leaf: leaf_of(row.token()),
        delta: contents.objects.get(row).map_or(0, |before| leaf_share(row, before.hash()).wrapping_neg()),
    };
    if contents.objects.get(row) != Some(record) {
        contents.apply(&emptied);
        contents.objects.remove(row);
    }
}

/// Recovers each partition's latest local actor and counter from the stored clocks.
pub(crate) fn minters_from_disk(
    contents: &MemoryStore,
    me: NodeId,
    partition_of: impl Fn(&Row) -> PartitionId,
) -> Minters {
    let mut minters = Minters::new();
    for (row, record) in &contents.objects {
        let own = record.clock.entries().filter(|(dot, _)| dot.actor.tag() == Actor::tag_of(me));
        if let Some((dot, _)) = own.max_by_key(|(_, at)| *at) {
            minters.insert(partition_of(row), Minter::new(dot.actor));
        }
    }
    for (row, record) in &contents.objects {
        if let Some(minter) = minters.get_mut(&partition_of(row)) {
            minter.minted = minter.minted.max(record.clock.get(minter.actor));
        }
    }
    minters
}

/// Applies the mutant to a submitted store operation.
pub(crate) fn storing(mutant: Mutant, op: &mut RowOp) {
    if mutant == Mutant::BufferedSaidToBeSynced {
        op.durability = Durability::Buffered;
    }
}

/// Applies the mutant to the durability that the store reports.
pub(crate) fn reached(mutant: Option<Mutant>, durability: Durability) -> Durability {
    if mutant == Some(Mutant::BufferedSaidToBeSynced) { Durability::Synced } else { durability }
}
