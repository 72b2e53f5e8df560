//! Per-partition tombstone collection epochs, which fence off stale records (rule P9). `purge` advances them.
//!
//! A record is tagged with the epoch in effect before it was read, and a store rejects tags below its own
//! epoch. The cluster advances only when every member has durably reached the current epoch. So a store one
//! epoch behind simply follows. One further behind was restored from a copy, and may hold data whose
//! tombstones are gone.

use super::types::{PurgeEpoch, StoreFailure, TokenRange};
use dynamo_types::token::PartitionId;

use super::change::Change;
use super::view::{Corrupt, StoreView};

/// Advances a partition's purge epoch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Raise {
    pub partition: PartitionId,
    pub arc: TokenRange,
    /// The target epoch. A store at or above it is unchanged.
    pub to: u64,
    /// Whether this node is an owner: if not, objects of the partition are an old copy.
    pub is_owner: bool,
    /// Whether to advance from any epoch, and keep the partition's records.
    pub skips_epochs: bool,
}

/// The result of a [`Raise`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Raised {
    /// The partition's resulting epoch.
    pub epoch: PurgeEpoch,
    /// Whether the store is too far behind to advance, so that the partition must be quarantined first.
    pub is_behind: bool,
}

/// Computes the result and changes of a [`Raise`].
pub fn raise(raise: &Raise, store: &impl StoreView) -> Result<(Raised, Vec<Change>), StoreFailure> {
    let &Raise { partition, arc, to, is_owner, skips_epochs } = raise;
    let epoch = store.epoch(partition);
    let place = PartitionRole { partition, arc, is_owner };
    match step(store, place, to)? {
        Step::Unchanged => Ok((Raised { epoch, is_behind: false }, Vec::new())),
        Step::Behind if skips_epochs => {
            let epoch = PurgeEpoch { raised: to, had_leftovers: has_hints(store, arc)? };
            Ok((Raised { epoch, is_behind: false }, vec![Change::Epoch { partition, epoch }]))
        }
        Step::Behind => Ok((Raised { epoch, is_behind: true }, Vec::new())),
        Step::To(epoch) => Ok((Raised { epoch, is_behind: false }, vec![Change::Epoch { partition, epoch }])),
    }
}

/// A partition and this node's role in it.
#[derive(Debug, Clone, Copy)]
pub(super) struct PartitionRole {
    pub(super) partition: PartitionId,
    pub(super) arc: TokenRange,
    pub(super) is_owner: bool,
}

/// Checks an incoming record's epoch. The store advances to it if it is one behind, or has no data in the
/// partition.
pub(super) fn admit(
    store: &impl StoreView,
    place: PartitionRole,
    purge_epoch: u64,
) -> Result<Option<Change>, StoreFailure> {
    let raised = store.epoch(place.partition).raised;
    if purge_epoch < raised {
        return Err(StoreFailure::Outdated { purge_epoch, raised });
    }
    match step(store, place, purge_epoch)? {
        Step::Unchanged => Ok(None),
        Step::To(epoch) => Ok(Some(Change::Epoch { partition: place.partition, epoch })),
        Step::Behind => Err(StoreFailure::Behind { partition: place.partition, raised, heard: purge_epoch }),
    }
}

enum Step {
    Unchanged,
    To(PurgeEpoch),
    Behind,
}

fn step(store: &impl StoreView, place: PartitionRole, to: u64) -> Result<Step, Corrupt> {
    let raised = store.epoch(place.partition).raised;
    if to <= raised {
        return Ok(Step::Unchanged);
    }
    let has_hints = has_hints(store, place.arc)?;
    let has_objects = has_objects(store, place.arc)?;
    if to > raised + 1 && (has_hints || has_objects) {
        return Ok(Step::Behind);
    }
    let had_leftovers = has_hints || (has_objects && !place.is_owner);
    Ok(Step::To(PurgeEpoch { raised: to, had_leftovers }))
}

fn has_objects(store: &impl StoreView, arc: TokenRange) -> Result<bool, Corrupt> {
    Ok(!store.stored(arc.first, arc.last, None, 1)?.is_empty())
}

pub(super) fn has_hints(store: &impl StoreView, arc: TokenRange) -> Result<bool, Corrupt> {
    for (owner, _) in store.hinted_owners() {
        if !store.hints_within(owner, arc.first, arc.last)?.is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}
