//! The read-merge-write operations, as pure functions from rows to changes (rule P2).

use std::collections::BTreeMap;
use std::sync::Arc;

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::level::Durability;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::protocol::MessageSince;
use dynamo_types::wire::update::{Update, Updated};
use serde::{Deserialize, Serialize};

use super::change::{Change, leaf_of, leaf_share};
use super::coordinate::Coordinate;
use super::epoch::{PartitionRole, admit};
pub use super::removal::repair_leaf;
use super::removal::{drop_object, purge, sum_of_leaf};
use super::types::{StoreFailure, TokenRange};
use super::view::{HintBody, StoreView, joined};
use crate::record::row::Row;
use crate::record::{Bounds, Encoded, Losses, Motion, Record, RecordHash, UpdateBatch, Write};
use crate::version::actor::Minter;
use crate::version::{Actor, Dot, Stamp};

/// One operation on one row.
#[derive(Debug, Clone, PartialEq)]
pub struct RowOp {
    pub row: Row,
    /// The row's partition, which selects the minter and the purge epoch.
    pub partition: PartitionId,
    /// The partition's token range.
    pub arc: TokenRange,
    /// The durability required before `Synced` is reported (rule P11).
    pub durability: Durability,
    pub kind: OpKind,
}

#[derive(Debug, Clone, PartialEq)]
pub enum OpKind {
    /// Create a new version on the merge of the row's object and hints (rule P1), and store the result.
    Coordinate {
        write: Box<Write>,
        /// The actor to use if the partition has no minter, or must replace it.
        fresh: Actor,
        /// An owner stores the result as its object, with a mark for each absent owner. A fallback stores it
        /// as a full hint for the first absent owner.
        as_owner: bool,
        /// The unreachable owners that get a hint.
        absent: Vec<NodeId>,
        bounds: Bounds,
    },
    /// Like [`Self::Coordinate`], for convergent updates (rule P18).
    Update { batch: Box<UpdateBatch>, fresh: Actor, as_owner: bool, absent: Vec<NodeId> },
    /// Merge a replicated record into the object, as an owner.
    Merge {
        record: Arc<Record>,
        /// The sender's purge epoch before it read the record.
        purge_epoch: u64,
    },
    /// Like [`Self::Merge`], for a pre-encoded record. If the merge equals it, its bytes are stored as they
    /// are.
    ///
    /// A store need not report `Applied` unless there are losses or the record was outranked.
    MergeEncoded {
        encoded: Encoded,
        /// The sender's purge epoch before it read the record.
        purge_epoch: u64,
    },
    /// Like [`Self::Merge`], but replaces a corrupt object. The record must merge enough other owners to
    /// contain every acknowledged write (invariant D4).
    Repair {
        record: Arc<Record>,
        /// The purge epoch before those owners were read.
        purge_epoch: u64,
    },
    /// Merge a record into an owner's hint, or store a mark.
    StoreHint {
        owner: NodeId,
        body: HintBody,
        /// The purge epoch before the record was read.
        purge_epoch: u64,
    },
    /// Merge the object of an old copy into an owner's hint, so that the copy can be deleted (rule P14).
    HintObject { owner: NodeId },
    /// Delete a hint, unless it has changed since it was delivered.
    DeleteHint { owner: NodeId, hash: RecordHash },
    /// Replace the row's corrupt hints. The record must merge enough owners to contain every acknowledged
    /// write (invariant D4).
    RepairHints {
        record: Arc<Record>,
        /// The purge epoch before those owners were read.
        purge_epoch: u64,
    },
    /// Delete an unreadable hint. A mark of a corrupt object is always deleted, since other replicas have the
    /// row.
    DeleteCorruptHint {
        owner: NodeId,
        /// Whether to delete a corrupt hint too, which may lose an acknowledged write.
        accepts_loss: bool,
    },
    /// Purge garbage, if the object is still the one that the owners agreed on (rule P9).
    Purge {
        /// The hash that all owners agreed on.
        hash: RecordHash,
        what: Purged,
        /// The epoch that every member has confirmed. A store below it is not the one that confirmed, and
        /// purges nothing.
        epoch: u64,
    },
    /// Delete the object unconditionally, because its bucket was deleted.
    Drop,
    /// Deletes the object if it is still corrupt, because no replica can replace it (rule D4).
    DropCorrupt,
    /// Act as an acceptor (rule P17). The resulting record tells whether the motion was granted.
    Vote {
        motion: Box<Motion>,
        /// The purge epoch of the round.
        purge_epoch: u64,
    },
}

impl OpKind {
    /// The total size of the values that the operation carries.
    pub fn value_bytes(&self) -> usize {
        match self {
            Self::Coordinate { write, .. } => write.content.value_bytes(),
            Self::Update { batch, .. } => {
                let read = batch.read.as_ref().map_or(0, |(record, _)| record.payload_bytes());
                read + batch.updates.iter().map(Update::value_bytes).sum::<usize>()
            }
            Self::Merge { record, .. }
            | Self::Repair { record, .. }
            | Self::StoreHint { body: HintBody::Full(record), .. } => record.payload_bytes(),
            Self::Vote { motion, .. } => motion.bytes(),
            Self::MergeEncoded { encoded, .. } => encoded.bytes().len(),
            _ => 0,
        }
    }

    /// Whether the operation only deletes or prepares for that, and so is allowed on a full disk.
    pub fn frees_space(&self) -> bool {
        matches!(
            self,
            Self::HintObject { .. }
                | Self::DeleteHint { .. }
                | Self::DeleteCorruptHint { .. }
                | Self::Purge { .. }
                | Self::Drop
                | Self::DropCorrupt
        )
    }
}

/// The part of a record that a purge removes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Purged {
    /// The whole record.
    Record,
    /// The clock entries of these actors.
    Entries(Vec<Actor>),
    /// These expired siblings, while others remain.
    Siblings(Vec<Dot>),
    /// What expires at the next deadline of a typed key.
    Expiry,
    /// The pins from before this purge epoch. If it is zero, the round only ends the epoch of the newer ones.
    Pins(#[serde(with = "MessageSince::<8>")] u64),
}

impl Purged {
    /// The hash that the owners have to agree on. Pins have their own, because a busy key never stays unchanged.
    pub(super) fn hash_in(&self, store: &impl StoreView, row: &Row, record: &Arc<Record>) -> RecordHash {
        match self {
            Self::Pins(floor) => record.hash_of_pins(*floor),
            _ => store.fingerprint(row, record).0,
        }
    }

    /// Whether it removes request ids, and so has to wait until no attempt of those requests can start.
    pub(crate) fn needs_grace_period(&self) -> bool {
        matches!(self, Self::Record | Self::Pins(1..))
    }

    /// The smaller of two owners' purges of the same record. An owner with a slower clock allows less.
    #[must_use]
    pub fn intersect(self, other: Self) -> Self {
        match (self, other) {
            (Self::Record, less) | (less, Self::Record) => less,
            (Self::Siblings(ours), Self::Siblings(theirs)) if theirs.len() < ours.len() => {
                Self::Siblings(theirs)
            }
            (ours, _) => ours,
        }
    }
}

/// The result of a [`RowOp`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct WriteResult {
    /// The resulting object or hint, whichever the operation addressed. `None`: there is none.
    pub record: Option<Arc<Record>>,
    /// The dot that [`OpKind::Coordinate`] created. `None` for a duplicate request.
    pub minted: Option<Dot>,
    /// `record` as a [`OpKind::Coordinate`] or [`OpKind::Vote`] stored it, if it changed the object.
    pub encoded: Option<Encoded>,
    /// Whether [`OpKind::DeleteHint`] or [`OpKind::DeleteCorruptHint`] deleted the hint.
    pub forgot: bool,
    pub losses: Losses,
    /// The purge epoch before the operation.
    pub purge_epoch: u64,
    /// Whether a [`OpKind::Purge`] or [`OpKind::Drop`] removed anything.
    pub removed: bool,
    /// The last-writer-wins stamp here, if it exceeds that of the record that was merged or kept.
    pub outranked_by: Option<Stamp>,
    /// The results of an [`OpKind::Update`].
    pub updated: Vec<Result<Updated, Failure>>,
    /// Whether an [`OpKind::Update`] did nothing, because a put arrived after its read.
    pub needs_reread: bool,
}

impl WriteResult {
    /// A result with this record and nothing else to report.
    pub fn holding(record: Option<Arc<Record>>) -> Self {
        Self { record, ..Self::default() }
    }
}

/// The minter of each partition in a store shard. They are never persisted (rule P1).
pub type Minters = BTreeMap<PartitionId, Minter>;

/// Computes the result and changes of one operation.
///
/// On failure nothing is to be written. A storage error also drops the partition's minter, since an actor
/// that cannot read its own writes must not continue.
pub fn run(
    op: RowOp,
    store: &impl StoreView,
    minters: &mut Minters,
) -> Result<(WriteResult, Vec<Change>), StoreFailure> {
    let partition = op.partition;
    let purge_epoch = store.epoch(partition).raised;
    let done = run_kind(op, store, minters);
    if matches!(done, Err(StoreFailure::Corrupt(_) | StoreFailure::Full(_) | StoreFailure::Broken(_))) {
        minters.remove(&partition);
    }
    done.map(|(write_result, changes)| (WriteResult { purge_epoch, ..write_result }, changes))
}

fn run_kind(op: RowOp, store: &impl StoreView, minters: &mut Minters) -> Done {
    let RowOp { row, partition, arc, kind, .. } = op;
    let place = |is_owner| PartitionRole { partition, arc, is_owner };
    match kind {
        OpKind::Coordinate { write, fresh, as_owner, absent, bounds } => {
            Coordinate { row: &row, partition, fresh, as_owner, absent }.put(store, minters, *write, &bounds)
        }
        OpKind::Update { batch, fresh, as_owner, absent } => {
            let raised = match batch.read {
                Some((_, purge_epoch)) => admit(store, place(as_owner), purge_epoch)?,
                None => None,
            };
            let coordinate = Coordinate { row: &row, partition, fresh, as_owner, absent };
            with(raised, coordinate.update(store, minters, &batch))
        }
        OpKind::Merge { record, purge_epoch } => {
            let raised = admit(store, place(true), purge_epoch)?;
            with(raised, merge(store, store.object(&row)?.as_ref(), &row, &record, None))
        }
        OpKind::MergeEncoded { encoded, purge_epoch } => {
            let raised = admit(store, place(true), purge_epoch)?;
            let record = Arc::new(encoded.decode().map_err(|error| invalid_record(&row, &error))?);
            with(raised, merge(store, store.object(&row)?.as_ref(), &row, &record, Some(encoded)))
        }
        OpKind::Repair { record, purge_epoch } => {
            let raised = admit(store, place(true), purge_epoch)?;
            with(raised, repair(store, minters, &row, partition, &record))
        }
        OpKind::StoreHint { owner, body, purge_epoch } => {
            // A mark refers to the local object, so it needs no epoch check.
            let is_whole = matches!(body, HintBody::Full(_));
            let raised = if is_whole { admit(store, place(false), purge_epoch)? } else { None };
            with(raised, store_hint(store, &row, owner, body))
        }
        OpKind::HintObject { owner } => match store.object(&row)? {
            Some(record) => store_hint(store, &row, owner, HintBody::Full(record)),
            None => Ok((WriteResult::default(), Vec::new())),
        },
        OpKind::DeleteHint { owner, hash } => delete_hint(store, minters, &row, partition, owner, hash),
        OpKind::RepairHints { record, purge_epoch } => {
            let raised = admit(store, place(false), purge_epoch)?;
            with(raised, Ok(repair_hints(store, minters, &row, partition, &record)))
        }
        OpKind::DeleteCorruptHint { owner, accepts_loss } => {
            Ok(delete_corrupt_hint(store, minters, &row, partition, owner, accepts_loss))
        }
        OpKind::Purge { hash, what, epoch } => purge(store, &row, partition, hash, what, epoch),
        OpKind::Drop => drop_object(store, &row),
        OpKind::DropCorrupt if store.object(&row).is_ok() => Ok((WriteResult::default(), Vec::new())),
        OpKind::DropCorrupt => {
            // Discarding a record requires a new actor (rule P1).
            minters.remove(&partition);
            drop_object(store, &row)
        }
        OpKind::Vote { motion, purge_epoch } => {
            with(admit(store, place(true), purge_epoch)?, vote(store, &row, *motion))
        }
    }
}

/// Adds an epoch change to the batch of the record that caused it.
fn with(raised: Option<Change>, done: Done) -> Done {
    let (write_result, mut changes) = done?;
    changes.extend(raised);
    Ok((write_result, changes))
}

pub(super) type Done = Result<(WriteResult, Vec<Change>), StoreFailure>;

/// `encoded` is the encoding of `record`, if known.
fn merge(
    store: &impl StoreView,
    before: Option<&Arc<Record>>,
    row: &Row,
    record: &Arc<Record>,
    encoded: Option<Encoded>,
) -> Done {
    let mut losses = Losses::default();
    let object = match before {
        None => Arc::clone(record),
        Some(before) if before == record => Arc::clone(before),
        Some(before) => {
            let mut object = Record::clone(before);
            losses = object.merge(record);
            Arc::new(object)
        }
    };
    let mut changes = Vec::new();
    let is_reusable = encoded.is_some() && object == *record;
    let encoded = if is_reusable { encoded } else { None };
    put_object(store, row, before, &object, encoded, &mut changes)?;
    let outranked_by = outranking(&object, record);
    Ok((WriteResult { losses, outranked_by, ..WriteResult::holding(Some(object)) }, changes))
}

fn vote(store: &impl StoreView, row: &Row, motion: Motion) -> Done {
    let before = store.object(row)?;
    let mut record = before.as_deref().cloned().unwrap_or_default();
    record.vote(motion).map_err(|error| invalid_record(row, &error))?;
    let record = Arc::new(record);
    let mut changes = Vec::new();
    if !record.is_empty() {
        put_object(store, row, before.as_ref(), &record, None, &mut changes)?;
    }
    let encoded =
        if let Some(Change::Object { encoded, .. }) = changes.last() { Some(encoded.clone()) } else { None };
    Ok((WriteResult { encoded, ..WriteResult::holding(Some(record)) }, changes))
}

fn outranking(held: &Record, incoming: &Record) -> Option<Stamp> {
    let highest =
        held.lww_stamp().max(held.pending_stamp()).filter(|&stamp| Some(stamp) > incoming.lww_stamp())?;
    // Consensus dates its stamps back, but a late put has to learn how much later that write was (rule P22).
    let decided = held.clock.entries().find(|(dot, _)| dot.actor == Actor::CONSENSUS);
    Some(decided.map_or(highest, |(_, at)| highest.max(Stamp::at(at))))
}

fn repair(
    store: &impl StoreView,
    minters: &mut Minters,
    row: &Row,
    partition: PartitionId,
    record: &Arc<Record>,
) -> Done {
    if let Ok(before) = store.object(row) {
        return merge(store, before.as_ref(), row, record, None);
    }
    // Discarding a record requires a new actor (rule P1).
    minters.remove(&partition);
    let (write_result, mut changes) = merge(store, None, row, record, None)?;
    for change in &mut changes {
        if let Change::Leaf { leaf, delta } = change {
            // The corrupt row's contribution is unknown, so recompute the leaf from the other rows.
            let others = sum_of_leaf(store, *leaf, |other| other != row)?;
            *delta = delta.wrapping_add(others).wrapping_sub(store.leaf(*leaf));
        }
        if let Change::Object { replaces, .. } = change {
            // The old size is unknown here. A store that counts bytes looks it up itself.
            *replaces = Some(0);
        }
    }
    // The old index entries are unknown too, so overwrite them.
    changes.push(Change::Conflict { row: row.clone(), note: record.conflict() });
    changes.push(Change::Garbage { row: row.clone(), garbage: record.garbage() });
    Ok((write_result, changes))
}

fn store_hint(store: &impl StoreView, row: &Row, owner: NodeId, body: HintBody) -> Done {
    let mut changes = Vec::new();
    let mut outranked_by = None;
    let body = match (store.hint(owner, row)?, body) {
        (Some(HintBody::Full(kept)), HintBody::Full(record)) => {
            outranked_by = outranking(&kept, &record);
            HintBody::Full(joined(Some(kept), &record))
        }
        // A mark never replaces a full hint.
        (Some(HintBody::Full(kept)), HintBody::Mark) => HintBody::Full(kept),
        (_, body) => body,
    };
    let record = match &body {
        HintBody::Full(record) => Some(Arc::clone(record)),
        HintBody::Mark => store.object(row)?,
    };
    put_hint(store, row, owner, body, &mut changes)?;
    Ok((WriteResult { outranked_by, ..WriteResult::holding(record) }, changes))
}

fn delete_hint(
    store: &impl StoreView,
    minters: &mut Minters,
    row: &Row,
    partition: PartitionId,
    owner: NodeId,
    hash: RecordHash,
) -> Done {
    let Some(body) = store.hint(owner, row)? else { return Ok((WriteResult::default(), Vec::new())) };
    let now = match &body {
        HintBody::Full(record) => Some(Arc::clone(record)),
        HintBody::Mark => store.object(row)?,
    };
    if now.as_ref().is_some_and(|record| store.fingerprint(row, record).0 != hash) {
        return Ok((WriteResult::holding(now), Vec::new()));
    }
    if matches!(body, HintBody::Full(_)) {
        // Discarding a record requires a new actor (rule P1).
        minters.remove(&partition);
    }
    let forget = Change::Hint { owner, row: row.clone(), body: None, existed: true };
    Ok((WriteResult { forgot: true, ..WriteResult::default() }, vec![forget]))
}

fn repair_hints(
    store: &impl StoreView,
    minters: &mut Minters,
    row: &Row,
    partition: PartitionId,
    record: &Arc<Record>,
) -> (WriteResult, Vec<Change>) {
    let owners = store.hinted_owners().into_iter().map(|(owner, _)| owner);
    let repair = |owner| Change::Hint {
        owner,
        row: row.clone(),
        body: Some(HintBody::Full(Arc::clone(record))),
        existed: true,
    };
    let changes: Vec<Change> = owners.filter(|&owner| store.hint(owner, row).is_err()).map(repair).collect();
    if !changes.is_empty() {
        // The replaced hint may have had more writes, which requires a new actor (rule P1).
        minters.remove(&partition);
    }
    (WriteResult::default(), changes)
}

fn delete_corrupt_hint(
    store: &impl StoreView,
    minters: &mut Minters,
    row: &Row,
    partition: PartitionId,
    owner: NodeId,
    accepts_loss: bool,
) -> (WriteResult, Vec<Change>) {
    let should_delete = match store.hint(owner, row) {
        Ok(Some(HintBody::Mark)) => store.object(row).is_err(),
        Ok(_) => false,
        Err(_) => accepts_loss,
    };
    if !should_delete {
        return (WriteResult::default(), Vec::new());
    }
    // The hint may have had this node's own writes, which requires a new actor (rule P1).
    minters.remove(&partition);
    let forget = Change::Hint { owner, row: row.clone(), body: None, existed: true };
    (WriteResult { forgot: true, ..WriteResult::default() }, vec![forget])
}

/// Writes a changed object with its leaf and index entries. The object is the last change.
pub(super) fn put_object(
    store: &impl StoreView,
    row: &Row,
    before: Option<&Arc<Record>>,
    record: &Arc<Record>,
    encoded: Option<Encoded>,
    changes: &mut Vec<Change>,
) -> Result<(), StoreFailure> {
    if let Some(broken) = record.broken_invariant() {
        return Err(invalid_record(row, &broken));
    }
    if before == Some(record) {
        return Ok(());
    }
    let encoded = encoded.unwrap_or_else(|| Encoded::of(record));
    let old = before.map(|before| store.fingerprint(row, before));
    let old_share = old.map_or(0, |(old, _)| leaf_share(row, old));
    let delta = leaf_share(row, encoded.hash()).wrapping_sub(old_share);
    changes.push(Change::Leaf { leaf: leaf_of(row.token()), delta });
    let note = record.conflict();
    if before.and_then(|before| before.conflict()) != note {
        changes.push(Change::Conflict { row: row.clone(), note });
    }
    let garbage = record.garbage();
    if before.and_then(|before| before.garbage()) != garbage {
        changes.push(Change::Garbage { row: row.clone(), garbage });
    }
    changes.push(Change::Object {
        row: row.clone(),
        record: Arc::clone(record),
        encoded,
        replaces: old.map(|(_, bytes)| bytes),
    });
    Ok(())
}

fn invalid_record(row: &Row, why: &dyn std::fmt::Display) -> StoreFailure {
    StoreFailure::Corrupt(format!("refusing to store an invalid record for {row:?}: {why}"))
}

/// Writes a hint, unless it is unchanged.
pub(super) fn put_hint(
    store: &impl StoreView,
    row: &Row,
    owner: NodeId,
    body: HintBody,
    changes: &mut Vec<Change>,
) -> Result<(), StoreFailure> {
    let before = store.hint(owner, row)?;
    if before.as_ref() != Some(&body) {
        changes.push(Change::Hint { owner, row: row.clone(), body: Some(body), existed: before.is_some() });
    }
    Ok(())
}
